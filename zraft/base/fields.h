// SPDX-License-Identifier: Apache-2.0
//
// Encodes and decodes messages from one list of their fields, so both directions always agree:
//
//   struct PointFields {
//     static void list(Is<Point> auto& self, auto& fields) { fields(self.x, self.name); }
//   };
//   Bytes bytes = encode_fields<PointFields>(point);
//   if (!decode_fields<PointFields>(bytes, point)) return fail(Code::corrupt, "...");
//
// A message can also define list() itself. Where the directions differ, there are two overloads: one encodes a const
// message, and one decodes into a mutable message.
//
// Numbers are little-endian (codec.h), also those with a type of their own, such as raft::Term or Duration. An optional
// value follows a boolean, the elements of a list follow their number (u32), and an alternative of a variant follows
// its number (u8, from 1). An enumeration is a u8; it can name its greatest value `last`. An Error is its code and its
// text. A decoded message encodes to the same bytes again.
#pragma once

#include <algorithm>
#include <concepts>
#include <optional>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "zraft/base/codec.h"
#include "zraft/base/result.h"

namespace zraft {

// True if T is one of these messages, constant or not.
template <class T, class... Messages>
concept Is = (std::same_as<std::remove_const_t<T>, Messages> || ...);

// Returns the number inside a wrapper type that has no other field, such as raft::Term or Duration.
template <class T>
  requires(sizeof(T) == sizeof(std::uint64_t) && std::integral<decltype(T::value)>)
constexpr auto& number_in(T& one) {
  return one.value;
}
template <class T>
  requires(sizeof(T) == sizeof(std::uint64_t) && std::integral<decltype(T::ns)>)
constexpr auto& number_in(T& one) {
  return one.ns;
}

// Does `to = from` with a third of the instructions of std::string's assignment. Requires: the two do not overlap.
inline void assign(Bytes& to, BytesView from) {
  to.clear();
  to.resize_and_overwrite(from.size(), [from](char* memory, std::size_t /*room*/) {
    std::copy_n(from.data(), from.size(), memory);
    return from.size();
  });
}

// The default for the template parameter `Lists`: each message defines list() itself.
struct OwnFields {
  static void list(auto& message, auto& fields) { message.list(message, fields); }
};

// Encodes fields. `Out` receives the bytes through a function raw(), as in Encoder.
template <class Lists = OwnFields, class Out = Encoder>
class FieldWriter {
 public:
  explicit FieldWriter(Out& out) : out_(out) {}

  template <class... Field>
  void operator()(const Field&... fields) {
    (put(fields), ...);
  }
  // Writes an optional last field, which older messages lack. The field is left out if is_there(field) is false.
  template <class Field, class IsThere>
  void ending(const Field& field, IsThere is_there) {
    if (is_there(field)) put(field);
  }
  // Writes several optional numbers at the end of a message. Leaves out trailing zeros.
  void endings(std::unsigned_integral auto first, std::unsigned_integral auto... later) {
    if (((first != 0) || ... || (later != 0))) put(first);
    if constexpr (sizeof...(later) != 0) endings(later...);
  }
  // Writes a list. FieldReader rejects a list with more than `count_max` elements before it allocates memory for them.
  template <class Value>
  void limited(const std::vector<Value>& values, std::size_t /*count_max*/) {
    put(values);
  }
  // Writes bytes without a length, as the last field of a message.
  void rest(BytesView bytes) { out_.raw(bytes); }
  // States a condition on the preceding fields. Only FieldReader enforces the condition.
  void check(bool /*holds*/) {}

 private:
  void put(BytesView value) {
    put(static_cast<std::uint32_t>(value.size()));
    out_.raw(value);
  }
  void put(const Error& error) { (*this)(error.code, error.text); }
  template <class Number>
    requires(std::integral<Number> || std::is_enum_v<Number>)
  void put(Number value) {
    if constexpr (std::same_as<Number, bool> || std::is_enum_v<Number>) {
      put(static_cast<std::uint8_t>(value));
    } else {
      const auto encoded = little_endian(static_cast<std::make_unsigned_t<Number>>(value));
      out_.raw({reinterpret_cast<const char*>(&encoded), sizeof encoded});
    }
  }
  template <class Value>
  void put(const std::optional<Value>& value) {
    put(value.has_value());
    if (value) put(*value);
  }
  template <class Value>
  void put(const std::vector<Value>& values) {
    put(static_cast<std::uint32_t>(values.size()));
    for (const Value& value : values) put(value);
  }
  template <class... Alternatives>
  void put(const std::variant<Alternatives...>& value) {
    put(static_cast<std::uint8_t>(value.index() + 1));
    std::visit([this](const auto& alternative) { this->put(alternative); }, value);
  }
  template <class Message>
    requires(std::is_class_v<Message> && !std::convertible_to<Message, BytesView>)
  void put(const Message& message) {
    if constexpr (requires { number_in(message); }) {
      put(number_in(message));
    } else {
      Lists::list(message, *this);
    }
  }

  Out& out_;
};

template <class Lists = OwnFields>
class FieldReader {
 public:
  explicit FieldReader(Decoder& in) : in_(in) {}

  template <class... Field>
  void operator()(Field&... fields) {
    (take(fields), ...);
  }
  // Reads an optional last field, if any input is left. Fails if is_there(field) is false, because FieldWriter would
  // have left that field out.
  template <class Field, class IsThere>
  void ending(Field& field, IsThere is_there) {
    if (in_.left() == 0) return;
    take(field);
    check(is_there(field));
  }
  void endings(std::unsigned_integral auto&... numbers) {
    const auto is_there = [this](std::uint64_t number) { return number != 0 || in_.left() != 0; };
    (ending(numbers, is_there), ...);
  }
  // Does not reserve memory for the claimed number of elements, because a short input could then allocate much memory.
  template <class Value>
  void limited(std::vector<Value>& values, std::size_t count_max) {
    std::size_t left = in_.count(1);
    check(left <= count_max);
    for (; left > 0 && !in_.failed(); --left) take(values.emplace_back());
  }
  // Sets `bytes` to a view of all remaining input.
  void rest(BytesView& bytes) { bytes = in_.raw(in_.left()); }
  void check(bool holds) {
    if (!holds) in_.fail();
  }
  [[nodiscard]] Decoder& input() { return in_; }  // for a field with a decoder of its own
  // Reads the alternative with this number, counted from 1. Returns false if the variant has no such alternative.
  template <class... Alternatives>
  bool alternative(std::size_t number, std::variant<Alternatives...>& value) {
    return [&]<std::size_t... index>(std::index_sequence<index...>) {
      return ((number == index + 1 && (take(value.template emplace<index>()), true)) || ...);
    }(std::index_sequence_for<Alternatives...>());
  }

 private:
  // Messages may contain each other. Without a limit, a few bytes for each level could exhaust the stack.
  static constexpr int depth_max = 200;

  void take(Bytes& value) { assign(value, in_.bytes()); }
  void take(BytesView& value) { value = in_.bytes(); }
  void take(Error& error) { (*this)(error.code, error.text); }
  template <class Number>
    requires(std::integral<Number> || std::is_enum_v<Number>)
  void take(Number& value) {
    if constexpr (std::same_as<Number, bool>) {
      value = in_.boolean();
    } else if constexpr (std::is_enum_v<Number>) {
      const std::uint8_t number = in_.u8();
      if constexpr (requires { Number::last; }) {
        if (number > static_cast<std::uint8_t>(Number::last)) return in_.fail();
      }
      value = static_cast<Number>(number);
    } else if constexpr (sizeof(Number) == sizeof(std::uint8_t)) {
      value = static_cast<Number>(in_.u8());
    } else if constexpr (sizeof(Number) == sizeof(std::uint16_t)) {
      value = static_cast<Number>(in_.u16());
    } else if constexpr (sizeof(Number) == sizeof(std::uint32_t)) {
      value = static_cast<Number>(in_.u32());
    } else {
      value = static_cast<Number>(in_.u64());
    }
  }
  template <class Value>
  void take(std::optional<Value>& value) {
    if (in_.boolean()) take(value.emplace());
  }
  template <class Value>
  void take(std::vector<Value>& values) {
    limited(values, SIZE_MAX);
  }
  template <class... Alternatives>
  void take(std::variant<Alternatives...>& value) {
    check(alternative(in_.u8(), value));
  }
  template <class Message>
    requires std::is_class_v<Message>
  void take(Message& message) {
    if constexpr (requires { number_in(message); }) {
      take(number_in(message));
    } else {
      if (++depth_ > depth_max) {
        in_.fail();
      } else if (!in_.failed()) {
        Lists::list(message, *this);
      }
      --depth_;
    }
  }

  Decoder& in_;
  int depth_ = 0;
};

// ByteCounter and ByteCursor are outputs for a FieldWriter. One counts the bytes, the other copies them to memory.
struct ByteCounter {
  std::size_t size = 0;
  void raw(BytesView bytes) { size += bytes.size(); }
};
struct ByteCursor {
  char* next;  // where the next byte goes. Requires: the buffer is large enough for all bytes
  void raw(BytesView bytes) { next = std::copy_n(bytes.data(), bytes.size(), next); }
};

// Encodes the fields that `list` passes to its argument. `list` is called twice, and must pass the same fields both
// times. The first call only measures the size, so that the result is allocated once and no large value is copied
// again.
template <class Lists, class List>
[[nodiscard]] Bytes encode_listed(List list) {
  ByteCounter counter;
  list(FieldWriter<Lists, ByteCounter>(counter));
  Bytes out;
  out.resize_and_overwrite(counter.size, [&](char* memory, std::size_t /*room*/) {
    ByteCursor cursor{memory};
    list(FieldWriter<Lists, ByteCursor>(cursor));
    return counter.size;
  });
  return out;
}

// Encodes these fields, one after the other.
template <class Lists, class... Field>
[[nodiscard]] Bytes encode_fields(const Field&... fields) {
  return encode_listed<Lists>([&](auto to) { to(fields...); });
}

// Returns false unless every field is valid and nothing follows.
template <class Lists, class... Field>
[[nodiscard]] bool decode_fields(BytesView in, Field&... fields) {
  Decoder from(in);
  FieldReader<Lists>{from}(fields...);
  return from.ok();
}

}  // namespace zraft
