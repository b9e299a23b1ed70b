// SPDX-License-Identifier: Apache-2.0
//
// See json_format.h.
#include "zraft/etcd/messages/json_format.h"

#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>

#include "zraft/etcd/transport/gateway_routes.h"
#include "zraft/etcd/transport/grpc_format.h"
#include "zraft/http/http1_session.h"

namespace zraft::etcd {
namespace {

constexpr std::string_view space = " \t\r\n";

void skip_space(std::string_view& text) { text.remove_prefix(std::min(text.find_first_not_of(space), text.size())); }

// Returns the length of the UTF-8 character at the start of the text, or 0 if there is none.
std::size_t character_length(std::string_view text) {
  const auto byte = [&](std::size_t at) { return static_cast<std::uint8_t>(text[at]); };
  const std::uint8_t first = byte(0);
  const std::size_t length = first < 0x80   ? 1
                             : first < 0xC2 ? 0
                             : first < 0xE0 ? 2
                             : first < 0xF0 ? 3
                             : first < 0xF5 ? 4
                                            : 0;
  if (length == 0 || length > text.size()) return 0;
  for (std::size_t at = 1; at < length; ++at) {
    if ((byte(at) & 0xC0) != 0x80) return 0;
  }
  // Refuses overlong encodings, surrogates, and code points above U+10FFFF.
  if (first == 0xE0 && byte(1) < 0xA0) return 0;
  if (first == 0xED && byte(1) > 0x9F) return 0;
  if (first == 0xF0 && byte(1) < 0x90) return 0;
  if (first == 0xF4 && byte(1) > 0x8F) return 0;
  return length;
}

}  // namespace

std::string to_json(const google::protobuf::Message& message) {
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string json;
  // The conversion fails only for field types that etcd's messages do not use.
  if (!google::protobuf::util::MessageToJsonString(message, &json, options).ok()) json = "{}";
  return json;
}

std::string quote_json(std::string_view text) {
  std::string quoted = "\"";
  while (!text.empty()) {
    const std::size_t length = character_length(text);
    const char first = text[0];
    if (length == 0) {
      quoted += '?';
    } else if (first == '"' || first == '\\') {
      quoted += {'\\', first};
    } else if (first == '\n') {
      quoted += "\\n";
    } else if (length == 1 && (static_cast<std::uint8_t>(first) < 0x20 || first == 0x7F)) {
      std::array<char, 8> code{};
      std::snprintf(code.data(), code.size(), "\\u%04x", static_cast<unsigned>(first));
      quoted += code.data();
    } else {
      quoted += text.substr(0, length);
    }
    text.remove_prefix(std::max<std::size_t>(length, 1));
  }
  return quoted + '"';
}

std::string error_json(const Status& status) {
  const std::string text = quote_json(status.text);
  return R"({"error":)" + text + R"(,"code":)" + std::string(number_of(status.code)) + R"(,"message":)" + text + "}";
}

std::string stream_error_json(const Status& status) {
  const std::string code(number_of(status.code));
  const int http_status = http_status_of(status.code);
  return R"({"error":{"grpc_code":)" + code + R"(,"http_code":)" + std::to_string(http_status) + R"(,"message":)" +
         quote_json(status.text) + R"(,"http_status":)" + quote_json(http::reason_of(http_status)) + R"(,"code":)" +
         code + "}}";
}

std::string refused_stream_json(const Status& status) {
  std::string json = stream_error_json(status);
  json.pop_back();
  return json + R"(,"code":)" + std::string(number_of(status.code)) + R"(,"message":)" + quote_json(status.text) + "}";
}

std::optional<std::string_view> next_json_object(std::string_view& text) {
  skip_space(text);
  std::size_t depth = 0;
  bool is_string = false;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char each = text[at];
    if (is_string) {
      if (each == '\\') ++at;
      if (each == '"') is_string = false;
    } else if (each == '"') {
      is_string = true;
    } else if (each == '{' || each == '[') {
      ++depth;
    } else if ((each == '}' || each == ']') && depth > 0) {
      if (--depth > 0) continue;
      const std::string_view object = text.substr(0, at + 1);
      text.remove_prefix(at + 1);
      skip_space(text);
      return object;
    }
  }
  return std::nullopt;
}

}  // namespace zraft::etcd
