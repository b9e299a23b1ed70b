// SPDX-License-Identifier: Apache-2.0
//
// See json_body.h. The text is parsed twice: the first pass builds nothing, and only checks the limits below. The
// library's parser callback could check and build in one pass, but its time is quadratic in the length of a list.
#include "zraft/http/json_body.h"

#include <algorithm>
#include <cstddef>
#include <set>
#include <utility>

#include "zraft/http/router.h"

namespace zraft::http {
namespace {

using client::Json;

// The deepest nesting allowed. It is limited because the JSON library copies values recursively.
constexpr std::size_t depth_max = 16;
// The most fields in one object. They are limited because the JSON library looks up names in linear time.
constexpr std::size_t fields_max = 64;
// An error message shows at most this many characters of a duplicate field's name.
constexpr std::size_t repeated_shown_max = 100;
// An error message shows at most this many characters of the JSON library's own message.
constexpr std::size_t cause_max = 200;

// The SAX parser calls this handler for each token, until the handler returns false.
class ShapeCheck final : public nlohmann::json_sax<Json> {
 public:
  ShapeCheck(std::string_view text, std::size_t values_max) : text_(text), values_max_(values_max) {}
  [[nodiscard]] const Result<>& result() const { return result_; }

  bool null() override { return count(); }
  bool boolean(bool /*value*/) override { return count(); }
  bool number_integer(number_integer_t /*value*/) override { return count(); }
  bool number_unsigned(number_unsigned_t /*value*/) override { return count(); }
  bool number_float(number_float_t /*value*/, const string_t& /*text*/) override { return count(); }
  bool string(string_t& /*value*/) override { return count(); }
  bool binary(binary_t& /*value*/) override { return count(); }
  bool start_array(std::size_t /*size*/) override { return enter(); }
  bool end_array() override { return leave(); }
  bool start_object(std::size_t /*size*/) override { return enter(); }
  bool end_object() override { return leave(); }
  bool key(string_t& name) override {
    if (!levels_.back().insert(name).second) {
      return refuse(Code::bad_request, "\"" + name.substr(0, repeated_shown_max) + "\" is given more than once");
    }
    return levels_.back().size() <= fields_max ||
           refuse(Code::bad_request, "an object has more than " + std::to_string(fields_max) + " fields");
  }
  // The library's text is "[its id] parse error at PLACE: WHAT; last read: TOKEN", with a token of any length.
  bool parse_error(std::size_t position, const std::string& /*token*/, const Json::exception& why) override {
    const std::string_view before = text_.substr(0, position == 0 ? 0 : position - 1);
    const auto line = std::ranges::count(before, '\n') + 1;
    const std::size_t column = before.size() + 1 - (before.rfind('\n') + 1);
    std::string_view what = why.what();
    what.remove_prefix(what.find(": ") == std::string_view::npos ? what.find(' ') + 1 : what.find(": ") + 2);
    return refuse(Code::bad_request, "invalid JSON at line " + std::to_string(line) + ", column " +
                                         std::to_string(column) + ": " +
                                         std::string(what.substr(0, std::min(what.find("; last read"), cause_max))));
  }

 private:
  bool count() {
    return ++values_ <= values_max_ ||
           refuse(Code::too_large, "the body has more than " + std::to_string(values_max_) + " values; send fewer");
  }
  bool enter() {
    levels_.emplace_back();
    if (levels_.size() <= depth_max) return count();
    return refuse(Code::bad_request, "lists and objects have more than " + std::to_string(depth_max) + " levels");
  }
  bool leave() {
    levels_.pop_back();
    return true;
  }
  bool refuse(Code code, std::string why) {
    result_ = fail(code, std::move(why));
    return false;
  }

  std::string_view text_;
  std::size_t values_max_;
  std::vector<std::set<std::string>> levels_;  // the open objects and lists, each with its field names
  std::size_t values_ = 0;
  Result<> result_;
};

std::unexpected<Error> wrong(const std::string& why) { return fail(Code::bad_request, "transaction: " + why); }

Result<> add_condition(kv::Transaction& transaction, const Json& one) {
  const auto key = client::bytes_in(one, "key");
  if (!key) return wrong("a condition needs a \"key\"");
  const Result<> known = check_fields(one, {"key", "key_base64", "value", "value_base64", "version", "exists"});
  if (!known) return wrong(known.error().text);
  const auto value = client::bytes_in(one, "value");
  const bool has_version = one.contains("version") && one["version"].is_number_unsigned();
  const bool has_exists = one.contains("exists") && one["exists"].is_boolean();
  if (one.size() != 2 || (!value && !has_version && !has_exists)) {
    return wrong("the condition on \"" + *key +
                 "\" needs one of \"value\": TEXT, \"version\": NUMBER without quotes, or " +
                 "\"exists\": true or false");
  }
  if (value) {
    transaction.if_value(*key, *value);
  } else if (has_version) {
    transaction.if_version(*key, one["version"].get<std::uint64_t>());
  } else if (one["exists"].get<bool>()) {
    transaction.if_exists(*key);
  } else {
    transaction.if_absent(*key);
  }
  return {};
}

Result<> add_write(kv::Transaction& transaction, const Json& one) {
  const auto put = client::bytes_in(one, "put");
  const auto value = client::bytes_in(one, "value");
  const auto removed = client::bytes_in(one, "delete");
  if (put && value && one.size() == 2) {
    transaction.put(*put, *value);
  } else if (removed && one.size() == 1) {
    transaction.remove(*removed);
  } else {
    return wrong("a write is {\"put\": KEY, \"value\": VALUE} or {\"delete\": KEY}, without other fields");
  }
  return {};
}

}  // namespace

Result<Json> parse(const std::string& text, std::size_t values_max) {
  if (text.empty()) return Json();
  ShapeCheck shape(text, std::min(values_max, json_values_max));
  if (!Json::sax_parse(text, &shape)) return fail(shape.result());
  return Json::parse(text, nullptr, false);
}

Result<> check_fields(const Json& object, const std::vector<std::string_view>& known) {
  for (const auto& [name, value] : object.items()) {
    if (std::ranges::find(known, name) == known.end()) return std::unexpected(unknown("field", name, known));
  }
  return {};
}

Result<kv::Transaction> transaction_of(const std::string& text, std::size_t values_max) {
  const Result<Json> json = parse(text, values_max);
  if (!json) return fail(json.error().code, "transaction: " + json.error().text);
  if (!json->is_object()) return wrong("the body must be a JSON object with the lists \"if\" and \"then\"");
  if (const Result<> known = check_fields(*json, {"if", "then"}); !known) return wrong(known.error().text);
  kv::Transaction transaction;
  for (const auto& [name, list] : json->items()) {
    if (!list.is_array()) return wrong("\"" + name + "\" must be a list");
    for (std::size_t at = 0; at < list.size(); ++at) {
      const Result<> added = name == "if" ? add_condition(transaction, list[at]) : add_write(transaction, list[at]);
      if (added) continue;
      return fail(added.error().code, added.error().text + " (at " + name + "[" + std::to_string(at) + "])");
    }
  }
  return transaction;
}

}  // namespace zraft::http
