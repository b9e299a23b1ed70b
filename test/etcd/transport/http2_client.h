// SPDX-License-Identifier: Apache-2.0
//
// A client of HTTP/2 without a socket: the test moves its bytes. Each request has a number, which is its stream.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/etcd/transport/call.h"

struct nghttp2_session;

namespace zraft::etcd::test {

// One message of gRPC with its prefix.
[[nodiscard]] Bytes framed(const google::protobuf::Message& message);
// The request that begins a watch of this key.
[[nodiscard]] Bytes watch_of(const std::string& key);

struct Answer {
  std::map<std::string, std::string> fields = {};  // headers and trailers
  Bytes body = {};
  bool is_closed = false;
  std::uint32_t error = 0;  // the error code of RST_STREAM

  [[nodiscard]] std::string field(const std::string& name) const {
    const auto found = fields.find(name);
    return found == fields.end() ? "" : found->second;
  }
  // The messages of gRPC in the body.
  [[nodiscard]] std::vector<Bytes> messages() const;
};

class Http2Client {
 public:
  using Fields = std::vector<std::pair<std::string, std::string>>;

  explicit Http2Client(std::int32_t stream_window = 1 << 20);
  ~Http2Client();
  Http2Client(const Http2Client&) = delete;
  Http2Client& operator=(const Http2Client&) = delete;

  // Starts a gRPC call, and returns its stream. `is_complete` is true if no further message follows.
  std::int32_t call(const std::string& path, Bytes body, bool is_complete = true, const Fields& more = {});
  std::int32_t request(const Fields& fields, Bytes body, bool is_complete = true);
  void send(std::int32_t stream, BytesView body, bool is_complete);
  void cancel(std::int32_t stream);
  void ping(const std::array<std::uint8_t, 8>& content = {});

  [[nodiscard]] Bytes take_output();
  void receive(BytesView bytes);

  [[nodiscard]] const Answer& answer(std::int32_t stream) { return answers_[stream]; }
  [[nodiscard]] bool has_goaway() const { return has_goaway_; }
  [[nodiscard]] int pongs() const { return pongs_; }

 private:
  struct Callbacks;
  struct Body {
    Bytes bytes;
    bool is_complete = false;
  };

  nghttp2_session* session_ = nullptr;
  std::map<std::int32_t, Body> bodies_;
  std::map<std::int32_t, Answer> answers_;
  bool has_goaway_ = false;
  int pongs_ = 0;
};

}  // namespace zraft::etcd::test
