// SPDX-License-Identifier: Apache-2.0
//
// See yaml_file.h. Only this file includes libyaml.
#include "server/etcd_flags/yaml_file.h"

#include <yaml.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <cstdio>
#include <cstring>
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

bool is_section(std::string_view key) {
  return key == client_section || key == peer_section || key == socket_section || key == "discovery-config";
}

const Flag* flag_of(std::string_view section, const std::string& key) {
  if (section == socket_section) return find_flag("socket-" + key);
  if (section != client_section && section != peer_section) return find_flag(key);
  const auto* const found = std::ranges::find(security_keys, key, &SecurityKey::key);
  if (found == security_keys.end()) return nullptr;
  return find_flag(section == client_section ? found->of_clients : found->of_peers);
}

std::string lowered(std::string text) {
  for (char& c : text) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return text;
}

std::string scalar_of(const yaml_node_t& node) {
  if (node.type != YAML_SCALAR_NODE) return {};
  return {reinterpret_cast<const char*>(node.data.scalar.value), node.data.scalar.length};
}

bool is_null(const yaml_node_t& node) {
  if (node.type != YAML_SCALAR_NODE) return false;
  const std::string text = scalar_of(node);
  return text.empty() ||
         (node.data.scalar.style == YAML_PLAIN_SCALAR_STYLE && (text == "~" || lowered(text) == "null"));
}

// Converts a YAML value to the syntax of the flag.
std::string as_flag(const Flag& flag, std::string value) {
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
      for (const Entry& entry : entries_of(*root)) {
        if (!is_section(entry.key)) take("", entry);
      }
      for (const Entry& section : entries_of(*root)) {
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
  [[nodiscard]] std::vector<Entry> entries_of(const yaml_node_t& node) const {
    std::vector<Entry> entries;
    if (node.type != YAML_MAPPING_NODE) return entries;
    for (const yaml_node_pair_t& pair : std::span(node.data.mapping.pairs.start, node.data.mapping.pairs.top)) {
      if (!is_null(node_at(pair.value)))
        entries.push_back({lowered(scalar_of(node_at(pair.key))), &node_at(pair.value)});
    }
    return entries;
  }

  // Returns a scalar, or a list joined with commas. Returns nothing for deeper structures.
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
    if (entry.key == "<<") return complain(*entry.value, "merges with << are not supported; write the keys here");
    const Flag* const flag = flag_of(section, entry.key);
    if (flag == nullptr) {
      unknown_ += (unknown_.empty() ? "" : ", ") + (section.empty() ? "" : section + ".") + entry.key;
      return;
    }
    const auto value = value_of(*entry.value);
    if (!value) return complain(*entry.value, entry.key + ": use a single value, or a list of them");
    const Result<> taken = flags_.set(*flag, as_flag(*flag, *value));
    if (!taken) complain(*entry.value, entry.key + ": " + taken.error().text);
  }

  yaml_document_t& document_;
  const std::string path_;
  CommandLine& asked_;
  GivenFlags flags_;
  std::string unknown_;
};

}  // namespace

GivenFlags read_yaml_file(const std::string& path, CommandLine& asked) {
  const std::unique_ptr<std::FILE, decltype(&std::fclose)> file(std::fopen(path.c_str(), "re"), std::fclose);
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
