// SPDX-License-Identifier: Apache-2.0
//
// The laws that every fuzzer checks for its decoder, besides that it returns:
//   1. An error has a code and a text.
//   2. A decoded value encodes to the same bytes, so each value has only one encoding.
//   3. The memory is limited by the size of the input, whatever lengths and counts the input announces.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "zraft/base/bytes.h"
#include "zraft/base/check.h"
#include "zraft/base/result.h"

namespace zraft::fuzz {

// Memory limit: this for each byte of the input, and a constant. A list of empty elements needs the most. A
// kv::Condition has 5 bytes on the wire and 16 times as many in memory, and a growing vector uses up to three times the
// size of its elements. The seeds named `many_empty_*` are such lists.
inline constexpr std::size_t memory_per_byte = 48;
inline constexpr std::size_t memory_besides = 4096;

[[nodiscard]] inline BytesView view(const std::uint8_t* data, std::size_t size) {
  return {reinterpret_cast<const char*>(data), size};
}

// Returns the maximum memory that was allocated during `work`, in addition to the memory before it.
[[nodiscard]] std::size_t memory_peak(const std::function<void()>& work);

// Checks law 3 for one call of a decoder.
template <class Decode>
[[nodiscard]] auto decode_within(BytesView input, std::size_t besides, Decode decode) {
  decltype(decode(input)) result = fail(Code::bad_request, "");
  const std::size_t peak = memory_peak([&] { result = decode(input); });
  CHECK(peak <= memory_per_byte * input.size() + besides,
        std::to_string(input.size()) + " bytes made a decoder take " + std::to_string(peak));
  return result;
}

// Checks law 1.
inline void expect_refusal(const Error& error) {
  CHECK(error.code != Code::ok && name_of(error.code) != "unknown", "a refusal has a code");
  CHECK(!error.text.empty(), "a refusal has a sentence");
}

// Checks all laws, and returns the decoded value.
template <class Decode, class Encode>
auto expect_one_encoding(BytesView input, Decode decode, Encode encode_value, std::size_t besides = memory_besides) {
  auto value = decode_within(input, besides, decode);
  if (!value) {
    expect_refusal(value.error());
    return value;
  }
  const Bytes again = encode_value(*value);
  CHECK(again == input, "a value encodes to the bytes it came from");
  const auto twice = decode(BytesView(again));
  CHECK(twice.has_value(), twice.error().text);
  CHECK(encode_value(*twice) == again, "it decodes to the same again");
  return value;
}

}  // namespace zraft::fuzz
