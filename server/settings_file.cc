// SPDX-License-Identifier: Apache-2.0
//
// Reads the settings file: TOML, with one key for each setting. Unknown keys are refused, so that a typo is not
// ignored.

// An assertion of toml++ is wrong: a table name may begin with a dot. The parser checks for this later and reports an
// error. With NDEBUG, it would tell the compiler that its assertions hold.
#undef NDEBUG
#define TOML_ASSERT(expr) static_cast<void>(0)
#include <toml++/toml.h>

#include <cstdint>
#include <map>
#include <string>

#include "server/settings.h"

namespace zraft::server {
namespace {

// toml++ has undefined behaviour when it checks whether some characters below U+10000 are white space. So it reads them
// moved by 0x80000, where Unicode has no characters. In UTF-8, that replaces only the first byte of a character.
constexpr char moved = '\xF2';

// The line of the first character, or escape sequence, that would be taken for a moved one; or 0.
int line_of_unassigned(std::string_view text) {
  for (int line = 1; !text.empty(); text.remove_prefix(text.starts_with("\\\\") ? 2 : 1)) {
    const bool is_escaped = text.starts_with("\\U000") && text.size() >= 10 &&
                            std::string_view("89abAB").contains(text[5]) &&
                            text.find_first_not_of("0123456789abcdefABCDEF", 6) >= 10;
    if (text[0] == moved || is_escaped) return line;
    if (text[0] == '\n') ++line;
  }
  return 0;
}

std::string hide_characters(std::string_view text) {
  if (text.starts_with("\uFEFF")) text.remove_prefix(3);
  std::string hidden;
  for (; !text.empty(); text.remove_prefix(1)) {
    const auto byte = static_cast<std::uint8_t>(text[0]);
    if (byte >= 0xC2 && byte <= 0xDF && !text.starts_with("\u00A0")) {  // toml++ has a good message for this space
      hidden += {moved, '\x80', static_cast<char>(byte - 0x40)};
    } else if (byte == 0xE2 || byte == 0xE3 || byte == 0xEF) {
      hidden += {moved, static_cast<char>(byte - 0x60)};
    } else {
      hidden += text[0];
    }
  }
  return hidden;
}

std::string restore_characters(std::string_view hidden) {
  std::string text;
  for (; !hidden.empty(); hidden.remove_prefix(1)) {
    if (hidden[0] != moved || hidden.size() < 4) {
      text += hidden[0];
    } else if (hidden[1] == '\x80') {
      hidden.remove_prefix(2);
      text += static_cast<char>(hidden[0] + 0x40);
    } else {
      hidden.remove_prefix(1);
      text += static_cast<char>(hidden[0] + 0x60);
    }
  }
  return text;
}

// The value as it would be written in a flag.
Result<std::string> value_of(const toml::node& node, const Setting& setting) {
  const bool is_bytes = setting.kind == Setting::Kind::bytes;
  const bool is_time = setting.kind == Setting::Kind::time;
  if (const auto* text = node.as_string()) {
    const bool has_unit = text->get().find_first_not_of("0123456789") != std::string::npos;
    if (is_bytes || (is_time && has_unit) || setting.kind == Setting::Kind::text) {
      return restore_characters(text->get());
    }
  }
  if (const auto* number = node.as_integer();
      number != nullptr && (is_bytes || is_time || setting.kind == Setting::Kind::number)) {
    return std::to_string(number->get());
  }
  if (const auto* is_on = node.as_boolean(); is_on != nullptr && setting.kind == Setting::Kind::boolean) {
    return is_on->get() ? "true" : "false";
  }
  switch (setting.kind) {
    case Setting::Kind::boolean: return fail(Code::bad_request, "the value must be true or false, without quotes");
    case Setting::Kind::text: return fail(Code::bad_request, "the value must be a string in quotes");
    case Setting::Kind::time:
    case Setting::Kind::number: return fail(Code::bad_request, "the value must be a whole number without quotes");
    case Setting::Kind::bytes: break;
  }
  return fail(Code::bad_request, "the value must be a whole number, or a string like \"16M\"");
}

}  // namespace

std::vector<std::string> read_toml(std::string_view text, const std::string& path, Settings& settings) {
  if (const int line = line_of_unassigned(text); line != 0) {
    return {path + ":" + std::to_string(line) + ": invalid TOML: not a character of Unicode; save the file as utf-8"};
  }
  const toml::parse_result parsed = toml::parse(hide_characters(text));
  if (!parsed) {
    const toml::parse_error& error = parsed.error();
    return {path + ":" + std::to_string(error.source().begin.line) + ": invalid TOML: " +
            restore_characters(error.description())};
  }
  std::multimap<std::uint32_t, std::string> problems;  // by line, because the parsed table is sorted by key
  for (const auto& [key, node] : parsed.table()) {
    const std::string name = restore_characters(key.str());
    const Setting* setting = find_setting(name);
    if (setting == nullptr) {
      problems.emplace(key.source().begin.line, "unknown setting \"" + name + "\"; see zraftd --help");
      continue;
    }
    auto value = value_of(node, *setting);
    const Result<> taken = value ? setting->set(settings, *value) : fail(value);
    if (!taken) problems.emplace(key.source().begin.line, name + ": " + taken.error().text);
  }
  std::vector<std::string> told;
  for (const auto& [line, problem] : problems) told.push_back(path + ":" + std::to_string(line) + ": " + problem);
  return told;
}

}  // namespace zraft::server
