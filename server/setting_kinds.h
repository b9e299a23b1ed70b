// SPDX-License-Identifier: Apache-2.0
//
// Building blocks for the tables of settings: how each kind of value is parsed and shown.
#pragma once

#include <cctype>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "server/settings.h"
#include "zraft/base/sizes.h"
#include "zraft/net/url.h"

namespace zraft::server {

constexpr std::int64_t milliseconds_max = 3'600'000;
constexpr std::int64_t hour_ms = 3'600'000;
constexpr std::int64_t hours_max = 87'600;

struct Words {
  std::string_view name;
  std::string_view takes;
  std::string_view brief;
  std::string_view more;
};

template <class T>
struct Choice {
  std::string_view name;
  T value;
};

// Returns the text as a quoted TOML string, with the necessary escapes.
[[nodiscard]] std::string toml_string(std::string_view text);
[[nodiscard]] std::string show_bytes(std::size_t size);
[[nodiscard]] Result<std::int64_t> parse_number(std::string_view text, std::int64_t least, std::int64_t most);
// Parses a time such as 500ms or 7d, or a plain number. Returns the time in units of `unit_ms` milliseconds. `least`,
// `most` and a plain number are in that unit too.
[[nodiscard]] Result<std::int64_t> parse_time(std::string_view text, std::int64_t unit_ms, std::int64_t least,
                                              std::int64_t most);
[[nodiscard]] Setting setting(const Words& words, Setting::Kind kind);

// One function for each kind of setting. `at` returns the field that stores it.

template <class Place>
Setting text(const Words& words, Place at) {
  Setting made = setting(words, Setting::Kind::text);
  made.set = [at](Settings& settings, std::string_view value) -> Result<> {
    at(settings) = value;
    return {};
  };
  made.show = [at](Settings settings) { return toml_string(at(settings)); };
  return made;
}

// A setting that is a comma-separated list of texts.
template <class Place>
Setting list(const Words& words, Place at) {
  Setting made = setting(words, Setting::Kind::text);
  made.set = [at](Settings& settings, std::string_view value) -> Result<> {
    at(settings) = net::split_list(value);
    return {};
  };
  made.show = [at](Settings settings) { return toml_string(net::join_list(at(settings))); };
  return made;
}

template <class Place>
Setting boolean(const Words& words, Place at) {
  Setting made = setting(words, Setting::Kind::boolean);
  made.set = [at](Settings& settings, std::string_view value) -> Result<> {
    if (value != "true" && value != "false") return fail(Code::bad_request, "use true or false");
    at(settings) = value == "true";
    return {};
  };
  made.show = [at](Settings settings) { return at(settings) ? "true" : "false"; };
  return made;
}

template <class Place>
Setting milliseconds(const Words& words, std::int64_t least, Place at) {
  Setting made = setting(words, Setting::Kind::time);
  made.set = [at, least](Settings& settings, std::string_view value) -> Result<> {
    const auto number = parse_time(value, 1, least, milliseconds_max);
    if (!number) return fail(number);
    at(settings) = Duration::milliseconds(*number);
    return {};
  };
  made.show = [at](Settings settings) { return std::to_string(at(settings).to_milliseconds()); };
  return made;
}

template <class Place>
Setting count(const Words& words, std::int64_t most, Place at) {
  Setting made = setting(words, Setting::Kind::number);
  made.set = [at, most](Settings& settings, std::string_view value) -> Result<> {
    const auto number = parse_number(value, 1, most);
    if (!number) return fail(number);
    at(settings) = static_cast<std::size_t>(*number);
    return {};
  };
  made.show = [at](Settings settings) { return std::to_string(at(settings)); };
  return made;
}

template <class Place>
Setting bytes(const Words& words, Place at) {
  Setting made = setting(words, Setting::Kind::bytes);
  made.set = [at](Settings& settings, std::string_view value) -> Result<> {
    const auto size = parse_bytes(value);
    if (!size) return fail(size);
    at(settings) = *size;
    return {};
  };
  made.show = [at](Settings settings) { return show_bytes(at(settings)); };
  return made;
}

// A setting in hours. The value may be 0.
template <class Place>
Setting hours(const Words& words, Place at) {
  constexpr std::int64_t seconds = 3'600;
  Setting made = setting(words, Setting::Kind::time);
  made.set = [at](Settings& settings, std::string_view value) -> Result<> {
    const auto number = parse_time(value, hour_ms, 0, hours_max);
    if (!number) return fail(number);
    at(settings) = Duration::seconds(*number * seconds);
    return {};
  };
  made.show = [at](Settings settings) { return std::to_string(at(settings).to_milliseconds() / (1'000 * seconds)); };
  return made;
}

// A setting that is a whole number. Unlike count(), it accepts 0.
template <class Place>
Setting whole(const Words& words, std::int64_t most, Place at) {
  Setting made = setting(words, Setting::Kind::number);
  made.set = [most, at](Settings& settings, std::string_view value) -> Result<> {
    const auto number = parse_number(value, 0, most);
    if (!number) return fail(number);
    using Number = std::remove_reference_t<decltype(at(settings))>;
    at(settings) = static_cast<Number>(*number);
    return {};
  };
  made.show = [at](Settings settings) { return std::to_string(at(settings)); };
  return made;
}

template <class T, std::size_t n, class Place>
Setting choice(const Words& words, const Choice<T> (&choices)[n], Place at) {
  Setting made = setting(words, Setting::Kind::text);
  made.set = [at, &choices](Settings& settings, std::string_view value) -> Result<> {
    std::string name(value);
    for (char& c : name) c = c == '-' ? '_' : static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    if (name == "warn") name = name_of(LogLevel::warning);
    std::string known;
    for (const Choice<T>& one : choices) {
      if (one.name == name) {
        at(settings) = one.value;
        return {};
      }
      known += (known.empty() ? "" : ", ") + std::string(one.name);
    }
    return fail(Code::bad_request, "invalid value \"" + std::string(value) + "\": use one of " + known);
  };
  made.show = [at, &choices](Settings settings) {
    std::string_view name;
    for (const Choice<T>& one : choices) {
      if (one.value == at(settings)) name = one.name;
    }
    return toml_string(name);
  };
  return made;
}

// The parts of the settings table that are defined in settings_for_tls.cc and settings_for_etcd.cc.
[[nodiscard]] std::vector<Setting> settings_for_tls();
[[nodiscard]] std::vector<Setting> settings_for_etcd();

}  // namespace zraft::server
