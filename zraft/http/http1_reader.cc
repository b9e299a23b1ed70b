// SPDX-License-Identifier: Apache-2.0
//
// See http1_reader.h.
#include "zraft/http/http1_reader.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>

namespace zraft::http {
namespace {

constexpr std::size_t line_bytes_max = 256;  // limit for a chunk's size line, with its extensions

std::unexpected<HttpProblem> refuse(int status, std::string text) {
  return std::unexpected(HttpProblem{.status = status, .text = std::move(text)});
}

char lower(char each) { return each >= 'A' && each <= 'Z' ? static_cast<char>(each + ('a' - 'A')) : each; }

bool is_same(std::string_view text, std::string_view lower_case) {
  return std::ranges::equal(text, lower_case, {}, lower);
}

bool is_token(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char each) {
    return (each >= '0' && each <= '9') || (lower(each) >= 'a' && lower(each) <= 'z') ||
           std::string_view("!#$%&'*+-.^_`|~").contains(each);
  });
}

// Bytes above 127 are allowed in values.
bool has_control(std::string_view text) {
  return std::ranges::any_of(text, [](unsigned char each) { return (each < ' ' && each != '\t') || each == 0x7F; });
}

std::string_view trim(std::string_view text) {
  const std::size_t first = text.find_first_not_of(" \t");
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(" \t") + 1 - first);
}

// True if a list such as "keep-alive, Upgrade" contains the word, in any case.
bool has_word(std::string_view list, std::string_view lower_case) {
  while (!list.empty()) {
    const std::size_t end = std::min(list.find(','), list.size());
    if (is_same(trim(list.substr(0, end)), lower_case)) return true;
    list.remove_prefix(std::min(end + 1, list.size()));
  }
  return false;
}

std::optional<std::size_t> parse_number(std::string_view text, int base) {
  std::size_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  if (text.empty() || error != std::errc{} || end != text.data() + text.size()) return std::nullopt;
  return number;
}

}  // namespace

void Http1Reader::next() {
  state_ = State::head;
  text_.clear();
  request_ = {};
  missing_ = trailer_bytes_ = 0;
  length_.clear();
  authority_.clear();
  has_host_ = is_chunked_ = is_http_1_0_ = has_expectation_ = false;
  keeps_alive_ = true;
}

std::size_t Http1Reader::body_bytes(std::size_t small_bytes) const {
  const std::size_t known = request_.body.size() + missing_;
  return is_chunked_ && state_ != State::complete && known > small_bytes ? body_bytes_max_ : known;
}

bool Http1Reader::take_expectation() { return std::exchange(has_expectation_, false) && state_ != State::complete; }

std::expected<bool, HttpProblem> Http1Reader::take(BytesView& input) {
  while (!input.empty() && state_ != State::complete) {
    Taken taken;
    switch (state_) {
      case State::head: taken = take_head(input); break;
      case State::body:
      case State::chunk: take_body(input); break;
      default: taken = take_line(input);
    }
    if (!taken) return std::unexpected(std::move(taken.error()));
  }
  return state_ == State::complete;
}

Http1Reader::Taken Http1Reader::take_head(BytesView& input) {
  const std::size_t before = text_.size();
  if (before == 0 && input[0] != '\r' && input[0] != '\n' && !is_token(input.substr(0, 1))) {
    return refuse(400, "this is not HTTP; if the client uses TLS, it must not");
  }
  // Copy only one line from `input`, so that the pipelined requests behind this head are not copied. Copy at most one
  // byte more than the head's limit, which is enough to detect an oversized head.
  const std::size_t line = std::min(input.find('\n'), input.size() - 1) + 1;
  const std::size_t taken = std::min(line, head_bytes_max_ + 1 - before);
  text_ += input.substr(0, taken);
  input.remove_prefix(taken);
  // RFC 9112, 2.2: a line of the head may end without CR, and an empty line may precede a request.
  if (text_ == "\r\n" || text_ == "\n") text_.clear();
  if (text_.ends_with("\n\r\n") || text_.ends_with("\n\n")) {
    const Bytes head = std::exchange(text_, {});
    return parse_head(BytesView(head).substr(0, head.rfind('\n', head.size() - 2) + 1));
  }
  if (text_.size() <= head_bytes_max_) return {};
  if (!text_.contains('\n')) return refuse(414, "the address is too long");
  return refuse(431, "the headers are too large");
}

// Requires: each line of `head` ends in LF.
Http1Reader::Taken Http1Reader::parse_head(std::string_view head) {
  bool is_first = true;
  while (!head.empty()) {
    std::string_view line = head.substr(0, head.find('\n'));
    head.remove_prefix(line.size() + 1);
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (has_control(line)) return refuse(400, "a control character in the headers");
    Taken parsed;
    if (std::exchange(is_first, false)) {
      parsed = parse_request_line(line);
    } else {
      const std::size_t colon = line.find(':');
      if (colon == std::string_view::npos || !is_token(line.substr(0, colon))) {
        return refuse(400, "a header must have the form NAME: VALUE");
      }
      parsed = parse_field(line.substr(0, colon), trim(line.substr(colon + 1)));
    }
    if (!parsed) return parsed;
  }
  if (needs_host_ && !has_host_ && !is_http_1_0_) return refuse(400, "the header Host is missing");
  if (!authority_.empty()) request_.host = authority_;
  return begin_body();
}

Http1Reader::Taken Http1Reader::parse_request_line(std::string_view line) {
  const std::size_t first = line.find(' ');
  const std::size_t last = line.rfind(' ');
  if (first == std::string_view::npos || first == last || !is_token(line.substr(0, first))) {
    return refuse(400, "the first line must be METHOD PATH HTTP/1.1");
  }
  const std::string_view version = line.substr(last + 1);
  is_http_1_0_ = version == "HTTP/1.0";
  if (!version.starts_with("HTTP/")) return refuse(400, "the first line must be METHOD PATH HTTP/1.1");
  // RFC 9110, 2.5: a later minor version counts as the latest known one.
  const bool is_known = version.size() == 8 && version.starts_with("HTTP/1.") && version[7] >= '0' && version[7] <= '9';
  if (!is_known) return refuse(505, "use HTTP/1.1 or HTTP/2");
  keeps_alive_ = !is_http_1_0_;
  request_.method = line.substr(0, first);
  return parse_target(line.substr(first + 1, last - first - 1));
}

// RFC 9112, 3.2: the target is a path, an asterisk, or a whole URL. The host of a URL replaces the header Host.
Http1Reader::Taken Http1Reader::parse_target(std::string_view target) {
  const std::string_view scheme = target.substr(0, target.find("://"));
  const bool is_url = scheme.size() < target.size() && (is_same(scheme, "http") || is_same(scheme, "https"));
  if (target.contains(' ') || target.contains('\t') || !(is_url || target.starts_with('/') || target == "*")) {
    return refuse(400, "the path must begin with / and have no blank");
  }
  if (is_url) {
    target.remove_prefix(scheme.size() + 3);
    authority_ = target.substr(0, target.find_first_of("/?"));
    target.remove_prefix(authority_.size());
    if (authority_.empty() || authority_.contains('@')) return refuse(400, "the URL must have a host, and no user");
    if (!target.starts_with('/')) request_.path = "/";
  }
  request_.path += target;
  return {};
}

Http1Reader::Taken Http1Reader::parse_field(std::string_view name, std::string_view value) {
  const auto set_once = [&](std::string& field) -> Taken {
    if (!field.empty() || value.empty())
      return refuse(400, "a header is there twice, or has no value: " + std::string(name));
    field = value;
    return {};
  };
  if (is_same(name, "host")) {
    if (std::exchange(has_host_, true)) return refuse(400, "the header Host is there twice");
    request_.host = value;
  }
  if (is_same(name, "grpc-metadata-hasleader")) request_.requires_leader = value == "true";
  if (is_same(name, "grpc-metadata-token") || (is_same(name, "authorization") && request_.token.empty())) {
    request_.token = value;
  }
  request_.names_browser |= is_same(name, "referer") || (is_same(name, "user-agent") && value.starts_with("Mozilla/"));
  request_.has_language |= is_same(name, "accept-language");
  request_.has_fetch_mode |= is_same(name, "sec-fetch-mode");
  if (is_same(name, "origin")) return set_once(request_.origin);
  if (is_same(name, "grpc-timeout")) return set_once(request_.timeout);
  if (is_same(name, "content-length")) return !value.empty() && value == length_ ? Taken() : set_once(length_);
  const auto add_to = [&value](std::string& list) { list += (list.empty() ? "" : ", ") + std::string(value); };
  if (is_same(name, "content-type")) add_to(request_.type);
  if (is_same(name, "content-encoding")) add_to(request_.coding);
  if (is_same(name, "accept-encoding")) add_to(request_.accepted);
  if (is_same(name, "transfer-encoding")) {
    if (is_chunked_ || is_http_1_0_) return refuse(400, "the header Transfer-Encoding is not allowed here");
    if (!is_same(value, "chunked")) return refuse(501, "the only Transfer-Encoding is chunked");
    is_chunked_ = true;
  } else if (is_same(name, "connection")) {
    if (has_word(value, "close")) keeps_alive_ = false;
    if (is_http_1_0_ && has_word(value, "keep-alive")) keeps_alive_ = true;
  } else if (is_same(name, "expect")) {
    if (!is_same(value, "100-continue")) return refuse(417, "the only expectation is 100-continue");
    has_expectation_ = !is_http_1_0_;
  }
  return {};
}

Http1Reader::Taken Http1Reader::begin_body() {
  if (is_chunked_) {
    if (!length_.empty()) return refuse(400, "Content-Length and Transfer-Encoding exclude each other");
    state_ = State::chunk_size;
    return {};
  }
  if (!length_.empty()) {
    const auto length = parse_number(length_, 10);
    if (!length) return refuse(400, "Content-Length must be a number");
    if (*length > body_bytes_max_) return refuse(413, "the body is too large");
    missing_ = *length;
  }
  state_ = missing_ > 0 ? State::body : State::complete;
  return {};
}

void Http1Reader::take_body(BytesView& input) {
  const std::size_t taken = std::min(missing_, input.size());
  request_.body += input.substr(0, taken);
  input.remove_prefix(taken);
  missing_ -= taken;
  if (missing_ == 0) state_ = state_ == State::body ? State::complete : State::chunk_end;
}

// Reads a line of a chunked body: a chunk's size, the CRLF after a chunk, or a trailer. Trailers are ignored.
Http1Reader::Taken Http1Reader::take_line(BytesView& input) {
  const std::size_t end = input.find('\n');
  const std::size_t taken = end == BytesView::npos ? input.size() : end + 1;
  const std::size_t size_max = state_ == State::trailers ? head_bytes_max_ : line_bytes_max;
  if (taken > size_max || text_.size() + taken > size_max) return refuse(400, "a line of a chunked body is too long");
  text_ += input.substr(0, taken);
  input.remove_prefix(taken);
  if (end == BytesView::npos) return {};
  Bytes line = std::exchange(text_, {});
  if (!line.ends_with("\r\n")) return refuse(400, "a line of a chunked body must end in CRLF");
  line.resize(line.size() - 2);
  if (state_ == State::chunk_size) return parse_chunk_size(line);
  if (state_ == State::chunk_end) {
    if (!line.empty()) return refuse(400, "a chunk is longer than its size");
    state_ = State::chunk_size;
  } else if (line.empty()) {
    state_ = State::complete;
  } else {
    trailer_bytes_ += line.size();
    if (trailer_bytes_ > head_bytes_max_) return refuse(431, "the trailers are too large");
  }
  return {};
}

Http1Reader::Taken Http1Reader::parse_chunk_size(std::string_view line) {
  if (has_control(line)) return refuse(400, "a control character in the size of a chunk");
  const auto size = parse_number(trim(line.substr(0, line.find(';'))), 16);
  if (!size) return refuse(400, "the size of a chunk must be a hexadecimal number");
  if (*size > body_bytes_max_ - request_.body.size()) return refuse(413, "the body is too large");
  missing_ = *size;
  state_ = missing_ > 0 ? State::chunk : State::trailers;
  return {};
}

}  // namespace zraft::http
