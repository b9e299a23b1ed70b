// SPDX-License-Identifier: Apache-2.0
//
// See json_size.h, and json_writer.cc for the encoding of a field.
#include "zraft/etcd/messages/json_size.h"

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>

namespace zraft::etcd {
namespace {

// Reads pieces as one sequence of bytes. Reading past the last piece yields zeros.
class PieceCursor {
 public:
  explicit PieceCursor(const Pieces& pieces) : later_(pieces) {}

  [[nodiscard]] std::size_t position() const { return position_; }

  std::uint64_t varint() {
    std::uint64_t number = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
      const auto byte = static_cast<std::uint8_t>(has_more() ? current_.front() : 0);
      skip(1);
      number |= std::uint64_t{byte & 0x7FU} << shift;
      if (byte < 0x80) break;
    }
    return number;
  }

  void skip(std::size_t size) {
    position_ += size;
    while (size > 0 && has_more()) {
      const std::size_t step = std::min(size, current_.size());
      current_.remove_prefix(step);
      size -= step;
    }
  }

 private:
  bool has_more() {
    for (; current_.empty() && !later_.empty(); later_ = later_.subspan(1)) current_ = later_.front().bytes;
    return !current_.empty();
  }

  std::span<const Piece> later_;
  BytesView current_;
  std::size_t position_ = 0;
};

std::size_t json_size_of_number(const google::protobuf::FieldDescriptor& field, std::uint64_t number) {
  using Field = google::protobuf::FieldDescriptor;
  constexpr std::size_t quotes = 2;
  switch (field.cpp_type()) {
    case Field::CPPTYPE_BOOL: return number != 0 ? 4 : 5;
    case Field::CPPTYPE_INT64: return std::to_string(static_cast<std::int64_t>(number)).size() + quotes;
    case Field::CPPTYPE_UINT64: return std::to_string(number).size() + quotes;
    case Field::CPPTYPE_ENUM:
      if (const auto* value = field.enum_type()->FindValueByNumber(static_cast<int>(number))) {
        return value->name().size() + quotes;
      }
      break;
    default: break;
  }
  return std::to_string(static_cast<std::int64_t>(number)).size();
}

// Returns the JSON size of the message from `cursor` to `end`. Stops at an invalid field, which the writer will report.
// NOLINTNEXTLINE(misc-no-recursion): as deep as the answer, which this node has made
std::size_t json_size_of_message(const google::protobuf::Descriptor& type, PieceCursor& cursor, std::size_t end) {
  using Field = google::protobuf::FieldDescriptor;
  constexpr std::size_t escaped_bytes_max = 6;  // \u0000
  std::size_t size = 2;
  for (const Field* last = nullptr; cursor.position() < end;) {
    const std::uint64_t tag = cursor.varint();
    const std::uint64_t number = cursor.varint();
    const bool has_body = (tag & 7) == 2;
    const Field* const field = type.FindFieldByNumber(static_cast<int>(tag >> 3));
    if (field == nullptr || cursor.position() > end || (has_body && number > end - cursor.position())) break;
    if (last != nullptr) ++size;                                                       // ,
    if (last != field) size += field->name().size() + (field->is_repeated() ? 5 : 3);  // "name":[]
    last = field;
    if (!has_body) {
      size += json_size_of_number(*field, number);
    } else if (field->type() == Field::TYPE_MESSAGE) {
      size += json_size_of_message(*field->message_type(), cursor, cursor.position() + number);
    } else {
      size += 2 + (field->type() == Field::TYPE_BYTES ? (number + 2) / 3 * 4 : number * escaped_bytes_max);
      cursor.skip(number);
    }
  }
  return size;
}

}  // namespace

std::size_t json_size_of(const google::protobuf::Message& type, const Pieces& encoded) {
  PieceCursor cursor(encoded);
  return json_size_of_message(*type.GetDescriptor(), cursor, size_of(encoded));
}

}  // namespace zraft::etcd
