// SPDX-License-Identifier: Apache-2.0
//
// See json_writer.h. A field on the wire begins with the varint (number << 3 | wire type). The answers of etcd use two
// wire types: type 0 is followed by a varint value, and type 2 by a varint length and a body of that length.
#include "zraft/etcd/messages/json_writer.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "zraft/etcd/messages/json_format.h"

namespace zraft::etcd {
namespace {

// The most protobuf bytes that are converted to JSON in one step. Only a single larger field can exceed this limit.
constexpr std::size_t converted_bytes_max = std::size_t{64} << 10;
constexpr std::size_t field_head_bytes_max = 20;

struct WireField {
  std::uint32_t tag = 0;
  std::size_t head = 0;  // the size of the field's tag and the varint that follows it
  std::size_t body = 0;
};

// Parses the tag and the varint at the start of `bytes`. Returns nullopt if they are incomplete or invalid.
std::optional<WireField> first_field(BytesView bytes) {
  google::protobuf::io::CodedInputStream stream(reinterpret_cast<const std::uint8_t*>(bytes.data()),
                                                static_cast<int>(std::min(bytes.size(), field_head_bytes_max)));
  const std::uint32_t tag = stream.ReadTag();
  const bool has_body = (tag & 7) == 2;
  std::uint64_t number = 0;
  if (tag == 0 || (!has_body && (tag & 7) != 0) || !stream.ReadVarint64(&number)) return std::nullopt;
  if (has_body && number > answer_bytes_max) return std::nullopt;
  return WireField{
      .tag = tag, .head = static_cast<std::size_t>(stream.CurrentPosition()), .body = has_body ? number : 0};
}

}  // namespace

JsonWriter::JsonWriter(const google::protobuf::Message& type, std::size_t size) {
  levels_.push_back({.message = std::unique_ptr<google::protobuf::Message>(type.New()), .left = size});
}

bool JsonWriter::take(BytesView input, Bytes& out) {
  if (!std::exchange(has_begun_, true)) out += '{';
  buffer_ += input;
  BytesView rest = buffer_;
  Step last = Step::done;
  while (last == Step::done && !is_complete()) last = step(rest, out);
  if (last == Step::invalid || (is_complete() && !rest.empty())) return false;
  if (rest.size() < buffer_.size()) Bytes(rest).swap(buffer_);  // an assignment would keep the memory
  return true;
}

JsonWriter::Step JsonWriter::step(BytesView& input, Bytes& out) {
  Level& level = levels_.back();
  if (level.left == 0) {
    out += level.last != nullptr && level.last->is_repeated() ? "]}" : "}";
    levels_.pop_back();
    return Step::done;
  }
  const BytesView own = input.substr(0, level.left);
  const auto first = first_field(own);
  if (!first) return own.size() < std::min(level.left, field_head_bytes_max) ? Step::needs_input : Step::invalid;
  const Field* const field = level.message->GetDescriptor()->FindFieldByNumber(static_cast<int>(first->tag >> 3));
  std::size_t size = first->head + first->body;
  if (field == nullptr || field->is_map() || size > level.left) return Step::invalid;
  if (field->type() == Field::TYPE_MESSAGE && first->body > converted_bytes_max) {
    begin_field(*field, out);
    out += '{';
    input.remove_prefix(first->head);
    level.left -= size;
    const auto* type = level.message->GetReflection()->GetMessageFactory()->GetPrototype(field->message_type());
    levels_.push_back({.message = std::unique_ptr<google::protobuf::Message>(type->New()), .left = first->body});
    return Step::done;
  }
  if (size > own.size()) return Step::needs_input;
  // Each conversion has a fixed cost, so consecutive small elements of a repeated field are converted together.
  for (auto next = first_field(own.substr(size)); next && next->tag == first->tag;
       next = first_field(own.substr(size))) {
    if (size + next->head + next->body > std::min(own.size(), converted_bytes_max)) break;
    size += next->head + next->body;
  }
  input.remove_prefix(size);
  level.left -= size;
  return convert(*field, own.substr(0, size), out) ? Step::done : Step::invalid;
}

bool JsonWriter::convert(const Field& field, BytesView encoded, Bytes& out) {
  const std::unique_ptr<google::protobuf::Message> message(levels_.back().message->New());
  if (!message->ParseFromArray(encoded.data(), static_cast<int>(encoded.size()))) return false;
  const std::string json = to_json(*message);  // {"name":value} or {"name":[values]}
  const std::size_t colon = json.find(':');
  if (colon == std::string::npos) return true;  // to_json() omits a field that has its default value
  const std::size_t brackets = field.is_repeated() ? 1 : 0;
  begin_field(field, out);
  out.append(json, colon + 1 + brackets, json.size() - colon - 2 - 2 * brackets);
  return true;
}

// Writes the separator and, unless a list continues, the field's name.
void JsonWriter::begin_field(const Field& field, Bytes& out) {
  const Field* const last = std::exchange(levels_.back().last, &field);
  if (last == &field && field.is_repeated()) return out.push_back(',');
  if (last != nullptr) out += last->is_repeated() ? "]," : ",";
  out += '"' + std::string(field.name()) + (field.is_repeated() ? "\":[" : "\":");
}

}  // namespace zraft::etcd
