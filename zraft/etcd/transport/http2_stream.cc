// SPDX-License-Identifier: Apache-2.0
//
// See http2_stream.h.
#include "zraft/etcd/transport/http2_stream.h"

#include <algorithm>

#include "zraft/base/check.h"
#include "zraft/base/fields.h"
#include "zraft/etcd/transport/http2_session.h"

namespace zraft::etcd {
namespace {

// The bytes that each field adds to the size of a header list, besides its name and value (RFC 9113, 6.5.2).
constexpr std::size_t field_overhead = 32;

}  // namespace

void Http2Head::clear() {
  for (std::string* text : {&method, &path, &authority, &content_type, &origin, &timeout, &encoding, &token, &length}) {
    text->clear();
  }
  requires_leader = false;
  size = 0;
}

void Http2Head::add(std::string_view name, std::string_view value) {
  size += name.size() + value.size() + field_overhead;
  if (name == ":method") {
    assign(method, value);
  } else if (name == ":path") {
    assign(path, value);
  } else if (name == ":authority" || (name == "host" && authority.empty())) {
    assign(authority, value);
  } else if (name == "content-type") {
    assign(content_type, value);
  } else if (name == "content-length") {
    assign(length, value);
  } else if (name == "origin") {
    assign(origin, value);
  } else if (name == "grpc-timeout") {
    assign(timeout, value);
  } else if (name == "grpc-encoding") {
    assign(encoding, value);
  } else if (name == "token" || name == "grpc-metadata-token" || (name == "authorization" && token.empty())) {
    assign(token, value);
  } else if (name == "hasleader" || name == "grpc-metadata-hasleader") {
    requires_leader = value == "true";
  }
}

bool Http2Head::is_grpc() const {
  constexpr std::string_view grpc = "application/grpc";
  if (content_type.starts_with(grpc)) return true;
  const auto lower = [](char each) { return each >= 'A' && each <= 'Z' ? static_cast<char>(each | 0x20) : each; };
  return content_type.size() >= grpc.size() &&
         std::ranges::equal(std::string_view(content_type).substr(0, grpc.size()), grpc, {}, lower);
}

void Http2Stream::begin_answer(std::span<const HttpField> fields) {
  has_begun_ = true;
  session_->submit_head(*this, fields, true);
}

void Http2Stream::on_appended(std::size_t size) { session_->on_appended(*this, size); }

void Http2Stream::end_answer(std::span<const HttpField> trailers) {
  CHECK(trailers.size() <= std::size(trailers_), "an answer has few trailers");
  std::ranges::copy(trailers, trailers_);
  trailers_size_ = static_cast<std::uint8_t>(trailers.size());
  is_answered_ = true;
  session_->on_appended(*this, 0);
}

void Http2Stream::answer_without_body(std::span<const HttpField> fields) {
  has_begun_ = is_answered_ = true;
  session_->submit_head(*this, fields, false);
}

}  // namespace zraft::etcd
