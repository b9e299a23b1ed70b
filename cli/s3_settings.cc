// SPDX-License-Identifier: Apache-2.0
//
// See s3_settings.h.
#include "cli/s3_settings.h"

#include <algorithm>
#include <cctype>
#include <fstream>
#include <initializer_list>
#include <map>
#include <string_view>

namespace zraft::cli {
namespace {

using Profile = std::map<std::string, std::string>;

std::string without_blanks(std::string_view text) {
  constexpr std::string_view blanks = " \t\r\n";
  const std::size_t begin = text.find_first_not_of(blanks);
  return begin == std::string::npos ? "" : std::string(text.substr(begin, text.find_last_not_of(blanks) + 1 - begin));
}

// Reads the section [NAME] or [KIND NAME] of an AWS configuration file. Tolerates byte order marks, quoted values and
// trailing comments. A nested key gets a name such as `s3.endpoint_url`.
Profile read_profile(const std::string& path, const std::string& name, const std::string& kind = "profile ") {
  constexpr std::string_view byte_order_mark = "\xEF\xBB\xBF";
  std::ifstream file(path);
  Profile profile;
  bool is_in_profile = false;
  std::string parent;
  std::size_t parent_indent = 0;
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with(byte_order_mark)) line.erase(0, byte_order_mark.size());
    for (const char* comment : {" #", " ;", "\t#", "\t;"}) line.erase(std::min(line.find(comment), line.size()));
    const std::size_t indent = line.find_first_not_of(" \t\r");
    if (indent <= parent_indent) parent.clear();
    line = without_blanks(line);
    if (line.starts_with('[') && line.ends_with(']')) {
      const std::string section = without_blanks(std::string_view(line).substr(1, line.size() - 2));
      is_in_profile =
          section == name || (section.starts_with(kind) && without_blanks(section.substr(kind.size())) == name);
    } else if (const std::size_t equals = line.find('='); is_in_profile && equals != std::string::npos) {
      std::string key = without_blanks(line.substr(0, equals));
      std::ranges::transform(key, key.begin(), [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
      std::string value = without_blanks(line.substr(equals + 1));
      const bool is_quoted =
          value.size() >= 2 && value.front() == value.back() && (value[0] == '"' || value[0] == '\'');
      profile[parent + key] = is_quoted ? value.substr(1, value.size() - 2) : value;
      if (value.empty() && parent.empty()) {
        parent = key + ".";
        parent_indent = indent;
      }
    }
  }
  return profile;
}

std::string first_of(std::initializer_list<std::string> values) {
  const auto* const found = std::ranges::find_if(values, [](const std::string& value) { return !value.empty(); });
  return found == values.end() ? "" : *found;
}

bool is_one_word(const std::string& text) {
  return std::ranges::all_of(text, [](char c) { return c > ' ' && c < '\x7f'; });
}

}  // namespace

Result<S3Settings> read_s3_settings(const Environment& environment) {
  const auto variable = [&environment](const char* name) { return without_blanks(environment(name)); };
  const std::string name = first_of({variable("AWS_PROFILE"), "default"});
  const std::string folder = variable("HOME") + "/.aws/";
  const std::string path = first_of({variable("AWS_SHARED_CREDENTIALS_FILE"), folder + "credentials"});
  Profile credentials = read_profile(path, name);
  const std::string config_path = first_of({variable("AWS_CONFIG_FILE"), folder + "config"});
  Profile config = read_profile(config_path, name);
  Profile services = read_profile(config_path, config["services"], "services ");
  S3Settings settings{
      .key_id = variable("AWS_ACCESS_KEY_ID"),
      .secret = variable("AWS_SECRET_ACCESS_KEY"),
      .token = variable("AWS_SESSION_TOKEN"),
      .region = first_of({variable("AWS_REGION"), variable("AWS_DEFAULT_REGION"), credentials["region"],
                          config["region"], "us-east-1"}),
      .endpoint = first_of({variable("AWS_ENDPOINT_URL_S3"), variable("AWS_ENDPOINT_URL"), services["s3.endpoint_url"],
                            credentials["endpoint_url"], config["s3.endpoint_url"], config["endpoint_url"]}),
      .ca_file = first_of({variable("AWS_CA_BUNDLE"), config["ca_bundle"]})};
  if (settings.key_id.empty() && settings.secret.empty()) {
    Profile& source = credentials.contains("aws_access_key_id") ? credentials : config;
    settings.key_id = source["aws_access_key_id"];
    settings.secret = source["aws_secret_access_key"];
    settings.token = source["aws_session_token"];
  }
  if (settings.key_id.empty() || settings.secret.empty()) {
    return fail(Code::denied,
                "there are no credentials for the bucket; set both AWS_ACCESS_KEY_ID and "
                "AWS_SECRET_ACCESS_KEY, or put them into the profile [" +
                    name + "] of " + path);
  }
  if (!is_one_word(settings.key_id) || !is_one_word(settings.token)) {
    return fail(Code::bad_request, "the key id or the session token has a blank or a special character; copy it again");
  }
  if (!is_s3_name(settings.region)) return fail(Code::bad_request, "the region is invalid; set AWS_REGION");
  while (settings.endpoint.ends_with('/')) settings.endpoint.pop_back();
  const bool is_http = settings.endpoint.starts_with("http://") || settings.endpoint.starts_with("https://");
  if (!settings.endpoint.empty() &&
      (!is_http || !is_one_word(settings.endpoint) || settings.endpoint.find_first_of("@?#") != std::string::npos)) {
    return fail(Code::bad_request, "the endpoint is invalid; set AWS_ENDPOINT_URL to https://HOST or http://HOST:PORT");
  }
  return settings;
}

bool is_s3_name(const std::string& name) {
  const auto is_allowed = [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '.' || c == '_'; };
  return !name.empty() && name.front() != '.' && std::ranges::all_of(name, is_allowed);
}

}  // namespace zraft::cli
