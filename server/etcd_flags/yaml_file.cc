// SPDX-License-Identifier: Apache-2.0
//
// See yaml_file.h. Only this file includes libyaml.
#include "server/etcd_flags/yaml_file.h"

#include <yaml.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cmath>
#include <cstdio>
#include <cstring>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <utility>

#include "server/etcd_flags/go_values.h"
#include "zraft/net/url.h"

namespace zraft::server::etcd_flags {
namespace {

// Maps a key of a TLS section to its client flag and its peer flag. An empty flag name: the key has no effect.
struct SecurityKey {
  std::string_view key;
  std::string_view of_clients;
  std::string_view of_peers;
};

constexpr std::array<SecurityKey, 10> security_keys{{
    {"cert-file", "cert-file", "peer-cert-file"},
    {"key-file", "key-file", "peer-key-file"},
    {"client-cert-file", "client-cert-file", "peer-client-cert-file"},
    {"client-key-file", "client-key-file", "peer-client-key-file"},
    {"client-cert-auth", "client-cert-auth", "peer-client-cert-auth"},
    {"trusted-ca-file", "trusted-ca-file", "peer-trusted-ca-file"},
    {"auto-tls", "auto-tls", "peer-auto-tls"},
    {"allowed-cn", "client-cert-allowed-cn", "peer-cert-allowed-cn"},
    {"allowed-hostname", "client-cert-allowed-hostname", "peer-cert-allowed-hostname"},
    {"skip-client-san-verification", "", "peer-skip-client-san-verification"},
}};

constexpr std::string_view client_section = "client-transport-security";
constexpr std::string_view peer_section = "peer-transport-security";
constexpr std::string_view socket_section = "socket-options";

constexpr std::string_view discovery_section = "discovery-config";
// etcd also accepts the next two section names, which are the Go names of untagged fields in its Config struct. In
// these sections, only the key CRLFile has an effect.
constexpr std::string_view client_fields = "clienttlsinfo";
constexpr std::string_view peer_fields = "peertlsinfo";

bool is_section(std::string_view key) {
  return key == client_section || key == peer_section || key == socket_section || key == discovery_section ||
         key == client_fields || key == peer_fields;
}

// True if the flag `key` can be set only inside a section of the YAML file. etcd ignores such a key at the top level.
bool belongs_to_section(std::string_view key) {
  const auto is_its_flag = [key](const SecurityKey& one) { return key == one.of_clients || key == one.of_peers; };
  return std::ranges::any_of(security_keys, is_its_flag) || key.ends_with("-crl-file") || key == "discovery-token" ||
         key == "discovery-endpoints";
}

const Flag* flag_of(std::string_view section, const std::string& key) {
  if (section.empty()) return belongs_to_section(key) ? nullptr : find_flag(key);
  if (section == socket_section) return find_flag("socket-" + key);
  if (section == discovery_section) return find_flag("discovery-" + key);
  if (section == client_fields || section == peer_fields) {
    return key != "crlfile" ? nullptr : find_flag(section == client_fields ? "client-crl-file" : "peer-crl-file");
  }
  const auto* const found = std::ranges::find(security_keys, key, &SecurityKey::key);
  if (found == security_keys.end()) return nullptr;
  return find_flag(section == client_section ? found->of_clients : found->of_peers);
}

std::string scalar_of(const yaml_node_t& node) {
  if (node.type != YAML_SCALAR_NODE) return {};
  return {reinterpret_cast<const char*>(node.data.scalar.value), node.data.scalar.length};
}

bool is_null(const yaml_node_t& node) {
  if (node.type != YAML_SCALAR_NODE || node.data.scalar.style != YAML_PLAIN_SCALAR_STYLE) return false;
  const std::string text = scalar_of(node);
  return text.empty() || text == "~" || lowered(text) == "null";
}

// Converts a number such as 8.5e+09 or 100.0 to an integer, because etcd converts the file to JSON and accepts these as
// integers. Returns any other text unchanged.
std::string as_whole_number(const std::string& text) {
  constexpr double number_max = 9e18;  // fits into int64; larger numbers mean "no limit" and are clamped to this
  std::string digits = text.substr(text.starts_with('+') ? 1 : 0);
  std::erase(digits, '_');
  double number = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), number);
  const bool is_number = error == std::errc() && end == digits.data() + digits.size() && std::isfinite(number);
  if (parse_integer(text) || !is_number || number != std::floor(number)) return text;
  return std::to_string(static_cast<std::int64_t>(std::clamp(number, -number_max, number_max)));
}

// Converts a YAML value to the syntax of the flag.
std::string as_flag(const Flag& flag, std::string value) {
  if (flag.type != Type::text && flag.type != Type::boolean) value = as_whole_number(value);
  if (flag.type == Type::duration && parse_integer(value)) return value + "ns";
  if (flag.type != Type::boolean) return value;
  const std::string word = lowered(value);
  if (word == "yes" || word == "y" || word == "on") return "true";
  return word == "no" || word == "n" || word == "off" ? "false" : value;
}

class YamlReader {
 public:
  YamlReader(yaml_document_t& document, std::string path, CommandLine& asked)
      : document_(document), path_(std::move(path)), asked_(asked) {}

  GivenFlags read() {
    if (const yaml_node_t* const root = yaml_document_get_root_node(&document_)) {
      const std::vector<Entry> top = entries_of(*root);
      for (const Entry& entry : top) {
        if (!is_section(entry.key)) take("", entry);
      }
      for (const Entry& section : top) {
        if (!is_section(section.key)) continue;
        if (section.value->type != YAML_MAPPING_NODE) complain(*section.value, section.key + ": write keys below it");
        for (const Entry& entry : entries_of(*section.value)) take(section.key, entry);
      }
      if (root->type != YAML_MAPPING_NODE && !is_null(*root)) complain(*root, "write each setting as KEY: VALUE");
    }
    if (!unknown_.empty()) asked_.notes.push_back(path_ + ": unrecognized keys are ignored: " + unknown_);
    return std::move(flags_);
  }

 private:
  struct Entry {
    std::string key;
    const yaml_node_t* value = nullptr;
  };

  [[nodiscard]] const yaml_node_t& node_at(int index) const { return *yaml_document_get_node(&document_, index); }

  void complain(const yaml_node_t& node, const std::string& text) {
    asked_.problems.push_back(path_ + ":" + std::to_string(node.start_mark.line + 1) + ": " + text);
  }

  // Returns the entries of a mapping, except those without a value.
  [[nodiscard]] std::vector<Entry> entries_of(const yaml_node_t& node) {
    std::map<std::string, const yaml_node_t*> values;
    if (node.type == YAML_MAPPING_NODE) add_entries(node, values);
    std::vector<Entry> entries;
    for (const auto& [key, value] : values) {
      if (!is_null(*value)) entries.push_back({key, value});
    }
    return entries;
  }

  // Adds the entries of a mapping to `values`. As in etcd, the last value of a key wins, even if it comes from a merge
  // (<<).
  void add_entries(const yaml_node_t& mapping, std::map<std::string, const yaml_node_t*>& values) {
    for (const yaml_node_pair_t& pair : std::span(mapping.data.mapping.pairs.start, mapping.data.mapping.pairs.top)) {
      const std::string key = lowered(scalar_of(node_at(pair.key)));
      const yaml_node_t& value = node_at(pair.value);
      if (key != "<<") {
        values[key] = &value;
      } else if (value.type != YAML_SEQUENCE_NODE) {
        merge(value, values);
      } else {  // `<<: [a, b]` merges several mappings; merge them in reverse, so that the keys of `a` win
        const std::span items(value.data.sequence.items.start, value.data.sequence.items.top);
        std::for_each(items.rbegin(), items.rend(), [&](int index) { merge(node_at(index), values); });
      }
    }
  }

  void merge(const yaml_node_t& node, std::map<std::string, const yaml_node_t*>& values) {
    constexpr int merges_max = 200;  // stops the recursion if a mapping merges itself
    if (node.type != YAML_MAPPING_NODE) return complain(node, "<<: merge a mapping, or a list of mappings");
    if (++merges_ == merges_max) complain(node, "<<: too many merges; check that no mapping merges itself");
    if (merges_ < merges_max) add_entries(node, values);
  }

  // Returns a scalar, or a list joined with commas. Returns nullopt for a mapping or a nested list.
  [[nodiscard]] std::optional<std::string> value_of(const yaml_node_t& node) const {
    if (node.type == YAML_SCALAR_NODE) return scalar_of(node);
    if (node.type != YAML_SEQUENCE_NODE) return std::nullopt;
    std::vector<std::string> items;
    for (const int index : std::span(node.data.sequence.items.start, node.data.sequence.items.top)) {
      if (node_at(index).type != YAML_SCALAR_NODE) return std::nullopt;
      items.push_back(scalar_of(node_at(index)));
    }
    return net::join_list(items);
  }

  void take(const std::string& section, const Entry& entry) {
    const Flag* const flag = flag_of(section, entry.key);
    if (flag == nullptr && section.empty() && belongs_to_section(entry.key)) {
      asked_.notes.push_back(path_ + ": " + entry.key + " is without effect at the top of the file, as in etcd");
      return;
    }
    if (flag == nullptr) {
      unknown_ += (unknown_.empty() ? "" : ", ") + (section.empty() ? "" : section + ".") + entry.key;
      return;
    }
    const auto value = value_of(*entry.value);
    if (!value) return complain(*entry.value, entry.key + ": use a single value, or a list of them");
    // An empty value selects the default, except for these two flags, where "" has its own meaning.
    if (value->empty() && flag->name != "initial-cluster-token" && flag->name != "auth-token") return;
    const Result<> taken = flags_.set(*flag, as_flag(*flag, *value));
    if (!taken) complain(*entry.value, entry.key + ": " + taken.error().text);
  }

  yaml_document_t& document_;
  const std::string path_;
  CommandLine& asked_;
  GivenFlags flags_;
  std::string unknown_;
  int merges_ = 0;
};

}  // namespace

GivenFlags read_yaml_file(const std::string& path, CommandLine& asked) {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "re"), std::fclose);
  yaml_parser_t parser{};
  if (file == nullptr || yaml_parser_initialize(&parser) != 1) {
    asked.problems.push_back("cannot read " + path + ": " + std::strerror(errno) + "; check the path of --config-file");
    return {};
  }
  yaml_parser_set_input_file(&parser, file.get());
  GivenFlags flags;
  if (yaml_document_t document{}; yaml_parser_load(&parser, &document) == 1) {
    flags = YamlReader(document, path, asked).read();
    yaml_document_delete(&document);
  } else {
    asked.problems.push_back(path + ":" + std::to_string(parser.problem_mark.line + 1) +
                             ": invalid YAML: " + (parser.problem == nullptr ? "no memory" : parser.problem));
  }
  yaml_parser_delete(&parser);
  flags.is_from_file = true;
  return flags;
}

}  // namespace zraft::server::etcd_flags
