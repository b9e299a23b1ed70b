// SPDX-License-Identifier: Apache-2.0
//
// Reads requests of HTTP/1.1 and HTTP/1.0 from a stream of bytes (RFC 9112). The reader is strict: ambiguous input,
// such as two lengths, is an error. The reader does not depend on sockets.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <utility>

#include "zraft/base/bytes.h"
#include "zraft/http/application.h"

namespace zraft::http {

class Http1Reader {
 public:
  explicit Http1Reader(const Limits& limits)
      : head_bytes_max_(limits.header_bytes), body_bytes_max_(limits.body_bytes), needs_host_(limits.needs_host) {}

  // Takes bytes from the front of `input`. Returns true when request() is complete. Call next() before reading another
  // request. After an error, the connection must end, because its further bytes cannot be parsed.
  [[nodiscard]] std::expected<bool, HttpProblem> take(BytesView& input);
  void next();

  [[nodiscard]] const HttpRequest& request() const { return request_; }
  [[nodiscard]] HttpRequest take_request() { return std::exchange(request_, {}); }
  [[nodiscard]] bool is_http_1_0() const { return is_http_1_0_; }
  [[nodiscard]] bool keeps_alive() const { return keeps_alive_; }
  // Returns true, only once, if the client waits for "100 Continue" before it sends the body.
  [[nodiscard]] bool take_expectation();
  [[nodiscard]] bool is_between_requests() const { return state_ == State::head && text_.empty(); }
  // Returns the expected size of the body. While a chunked body is incomplete, the result is an estimate: the sum of
  // the chunk sizes so far, or Limits::body_bytes if that sum exceeds `small_bytes`.
  [[nodiscard]] std::size_t body_bytes(std::size_t small_bytes) const;
  [[nodiscard]] std::size_t memory() const { return text_.size() + request_.body.size(); }

 private:
  enum class State : std::uint8_t { head, body, chunk_size, chunk, chunk_end, trailers, complete };
  using Taken = std::expected<void, HttpProblem>;

  [[nodiscard]] Taken take_head(BytesView& input);
  [[nodiscard]] Taken parse_head(std::string_view head);
  [[nodiscard]] Taken parse_request_line(std::string_view line);
  [[nodiscard]] Taken parse_field(std::string_view name, std::string_view value);
  [[nodiscard]] Taken begin_body();
  [[nodiscard]] Taken take_line(BytesView& input);
  [[nodiscard]] Taken parse_chunk_size(std::string_view line);
  [[nodiscard]] Taken parse_target(std::string_view target);
  void take_body(BytesView& input);

  const std::size_t head_bytes_max_;
  const std::size_t body_bytes_max_;
  const bool needs_host_;
  State state_ = State::head;
  Bytes text_;  // buffers an incomplete head or line
  HttpRequest request_;
  std::size_t missing_ = 0;  // bytes of the body or chunk that have not arrived yet
  std::size_t trailer_bytes_ = 0;
  std::string length_;     // the header content-length
  std::string authority_;  // the host of a request target in the absolute form
  bool has_host_ = false;
  bool is_chunked_ = false;
  bool is_http_1_0_ = false;
  bool keeps_alive_ = true;
  bool has_expectation_ = false;
};

}  // namespace zraft::http
