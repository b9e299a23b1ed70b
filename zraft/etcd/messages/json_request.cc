// SPDX-License-Identifier: Apache-2.0
//
// See json_request.h. The parser writes values straight into the message, so unknown fields need no memory.
#include "zraft/etcd/messages/json_request.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/bytes.h"

#include "zraft/base/base64.h"

namespace zraft::etcd {
namespace {

using ProtoField = google::protobuf::FieldDescriptor;
using ProtoMessage = google::protobuf::Message;

constexpr std::size_t message_depth_max = 100;  // the same nesting limit as for gRPC
constexpr std::size_t json_error_max = 200;     // limit for an error text, which may quote the request

// True if a `bytes` field is plain text in JSON, not base64. Our rpc.proto declares names and passwords as `bytes`, but
// etcd's JSON has them as text.
bool is_text(const ProtoField& field) {
  return field.containing_type()->name().starts_with("Auth") && field.name() != "key" && field.name() != "range_end";
}

std::string_view take_digits(std::string_view& text) {
  const std::string_view digits = text.substr(0, text.find_first_not_of("0123456789"));
  text.remove_prefix(digits.size());
  return digits;
}

bool take_one_of(std::string_view& text, std::string_view characters) {
  if (text.empty() || !characters.contains(text.front())) return false;
  text.remove_prefix(1);
  return true;
}

template <class Integer>
std::optional<Integer> plain_integer(std::string_view digits) {
  Integer number = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), number);
  return error == std::errc{} && end == digits.data() + digits.size() ? std::optional(number) : std::nullopt;
}

// Parses a JSON number as an integer, without going through `double`, which would round a 64-bit value such as a lease
// id.
template <class Integer>
std::optional<Integer> whole_number(std::string_view text) {
  const bool is_negative = take_one_of(text, "-");
  std::string digits(take_digits(text));
  if (digits.empty() || (digits.size() > 1 && digits.front() == '0')) return std::nullopt;
  std::int64_t zeros = 0;  // the power of ten by which `digits` is multiplied
  if (take_one_of(text, ".")) {
    const std::string_view fraction = take_digits(text);
    if (fraction.empty()) return std::nullopt;
    digits += fraction;
    zeros -= std::ssize(fraction);
  }
  if (take_one_of(text, "eE")) {
    const bool is_smaller = text.starts_with('-');
    take_one_of(text, "+-");
    const auto exponent = plain_integer<std::int32_t>(take_digits(text));
    if (!exponent) return std::nullopt;
    zeros += is_smaller ? -*exponent : *exponent;
  }
  if (!text.empty()) return std::nullopt;
  for (; digits.ends_with('0'); ++zeros) digits.pop_back();
  if (digits.empty()) return 0;
  if (zeros < 0 || zeros > 20) return std::nullopt;
  return plain_integer<Integer>((is_negative ? "-" : "") + digits + std::string(static_cast<std::size_t>(zeros), '0'));
}

const ProtoField* find_field(const google::protobuf::Descriptor& type, const std::string& name) {
  for (int at = 0; at < type.field_count(); ++at) {
    if (type.field(at)->name() == name || type.field(at)->json_name() == name) return type.field(at);
  }
  return nullptr;
}

class RequestReader final : public nlohmann::json_sax<nlohmann::json> {
 public:
  explicit RequestReader(ProtoMessage& request) : request_(request) {}
  [[nodiscard]] const std::string& problem() const { return problem_; }

  bool null() override { return is_ignored() || (!open_.empty() && !open_.back().is_in_list) || refuse_value(); }
  bool boolean(bool value) override { return take(value ? Kind::yes : Kind::no, {}); }
  bool number_integer(std::int64_t value) override { return take(Kind::number, std::to_string(value)); }
  bool number_unsigned(std::uint64_t value) override { return take(Kind::number, std::to_string(value)); }
  bool number_float(double /*rounded*/, const std::string& text) override { return take(Kind::number, text); }
  bool string(std::string& text) override { return take(Kind::string, std::move(text)); }
  bool binary(binary_t& /*value*/) override { return false; }  // JSON text has no binary values
  bool start_object(std::size_t /*size*/) override;
  bool key(std::string& name) override;
  bool end_object() override;
  bool start_array(std::size_t /*size*/) override;
  bool end_array() override;
  bool parse_error(std::size_t /*position*/, const std::string& /*token*/,
                   const nlohmann::json::exception& error) override {
    const std::string_view text = error.what();  // begins with a code in brackets
    return refuse(std::string(text.substr(text.find(' ') + 1)));
  }

 private:
  enum class Kind { yes, no, number, string };
  struct Open {
    ProtoMessage* message = nullptr;
    const ProtoField* field = nullptr;  // the field of the next value; null: an unknown field
    bool is_in_list = false;
    std::vector<const ProtoField*> seen = {};
  };

  [[nodiscard]] bool is_ignored() const { return !open_.empty() && open_.back().field == nullptr; }
  bool refuse(std::string why) {
    problem_ = std::move(why);
    return false;
  }
  bool refuse_value();
  bool may_set();
  bool take(Kind kind, std::string text);
  bool set(Kind kind, std::string text);

  ProtoMessage& request_;
  std::vector<Open> open_;
  std::size_t ignored_ = 0;  // nesting depth inside the value of an unknown field
  std::string problem_;
};

bool RequestReader::refuse_value() {
  if (open_.empty()) return refuse("the request must be an object");
  const ProtoField& field = *open_.back().field;
  std::string wanted(field.type_name());
  if (field.type() == ProtoField::TYPE_MESSAGE) wanted = "object";
  if (field.type() == ProtoField::TYPE_BYTES) wanted = is_text(field) ? "string" : "string in base64";
  return refuse("invalid value for " + std::string(field.name()) + "; expected: " + wanted +
                (field.is_repeated() ? ", in a list" : ""));
}

// True if the current field accepts a value here: only a repeated field takes a list, and a oneof is set only once.
bool RequestReader::may_set() {
  if (open_.empty() || open_.back().field->is_repeated() != open_.back().is_in_list) return refuse_value();
  const Open& at = open_.back();
  const auto* choice = at.field->containing_oneof();
  const ProtoField* other =
      choice == nullptr ? nullptr : at.message->GetReflection()->GetOneofFieldDescriptor(*at.message, choice);
  return other == nullptr ||
         refuse(std::string(other->name()) + " and " + std::string(at.field->name()) + " exclude each other");
}

bool RequestReader::take(Kind kind, std::string text) {
  return is_ignored() || (may_set() && (set(kind, std::move(text)) || refuse_value()));
}

// Stores a scalar in the current field. Supports only the field types that etcd's requests use.
bool RequestReader::set(Kind kind, std::string text) {
  using Reflection = google::protobuf::Reflection;
  ProtoMessage* const message = open_.back().message;
  const ProtoField* const field = open_.back().field;
  const auto put = [message, field](auto value, auto set_one, auto add_one) {
    if (value)
      (message->GetReflection()->*(field->is_repeated() ? add_one : set_one))(message, field, std::move(*value));
    return value.has_value();
  };
  // The explicit type selects among the overloads of SetString and AddString in newer versions of protobuf.
  using StringSetter = void (Reflection::*)(ProtoMessage*, const ProtoField*, std::string) const;
  const StringSetter set_string = &Reflection::SetString;
  const StringSetter add_string = &Reflection::AddString;
  switch (field->type()) {
    case ProtoField::TYPE_INT64:
      return put(whole_number<std::int64_t>(text), &Reflection::SetInt64, &Reflection::AddInt64);
    case ProtoField::TYPE_UINT64:
      return put(whole_number<std::uint64_t>(text), &Reflection::SetUInt64, &Reflection::AddUInt64);
    case ProtoField::TYPE_BOOL:
      return (kind == Kind::yes || kind == Kind::no) &&
             put(std::optional(kind == Kind::yes), &Reflection::SetBool, &Reflection::AddBool);
    case ProtoField::TYPE_STRING:
      return kind == Kind::string && put(std::optional(std::move(text)), set_string, add_string);
    case ProtoField::TYPE_BYTES:
      return kind == Kind::string &&
             put(is_text(*field) ? std::optional(std::move(text)) : decode_base64(std::move(text)), set_string,
                 add_string);
    case ProtoField::TYPE_ENUM:
      if (kind != Kind::string)
        return put(whole_number<int>(text), &Reflection::SetEnumValue, &Reflection::AddEnumValue);
      if (const auto* named = field->enum_type()->FindValueByName(text)) {
        put(std::optional(named->number()), &Reflection::SetEnumValue, &Reflection::AddEnumValue);
      }
      return true;
    default: return false;
  }
}

bool RequestReader::start_object(std::size_t /*size*/) {
  if (is_ignored()) {
    ++ignored_;
    return true;
  }
  ProtoMessage* inner = &request_;
  if (!open_.empty()) {
    const Open& at = open_.back();
    if (at.field->type() != ProtoField::TYPE_MESSAGE) return refuse_value();
    if (!may_set()) return false;
    if (open_.size() == message_depth_max) return refuse("the objects are nested too deeply");
    const auto& fields = *at.message->GetReflection();
    inner = at.is_in_list ? fields.AddMessage(at.message, at.field) : fields.MutableMessage(at.message, at.field);
  }
  open_.push_back({.message = inner});
  return true;
}

bool RequestReader::key(std::string& name) {
  if (ignored_ > 0) return true;
  Open& at = open_.back();
  at.field = find_field(*at.message->GetDescriptor(), name);
  if (at.field == nullptr) return true;
  if (std::ranges::find(at.seen, at.field) != at.seen.end()) return refuse(name + " is given more than once");
  at.seen.push_back(at.field);
  return true;
}

bool RequestReader::end_object() {
  if (ignored_ > 0) {
    --ignored_;
  } else {
    open_.pop_back();
  }
  return true;
}

bool RequestReader::start_array(std::size_t /*size*/) {
  if (is_ignored()) {
    ++ignored_;
    return true;
  }
  if (open_.empty() || !open_.back().field->is_repeated() || open_.back().is_in_list) return refuse_value();
  open_.back().is_in_list = true;
  return true;
}

bool RequestReader::end_array() {
  if (ignored_ > 0) {
    --ignored_;
  } else {
    open_.back().is_in_list = false;
  }
  return true;
}

}  // namespace

Result<> parse_json(std::string_view text, google::protobuf::Message& message) {
  message.Clear();
  if (text.find_first_not_of(" \t\r\n") == std::string_view::npos) return {};
  // The parser would take a zero byte for the end of the text.
  if (text.contains('\0')) return fail(Code::bad_request, "invalid JSON: it contains a zero byte");
  RequestReader reader(message);
  if (nlohmann::json::sax_parse(text, &reader)) return {};
  return fail(Code::bad_request, "invalid JSON: " + reader.problem().substr(0, json_error_max));
}

}  // namespace zraft::etcd
