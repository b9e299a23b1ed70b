// SPDX-License-Identifier: Apache-2.0
//
// One request of an HTTP/2 connection, and the body of its answer. GrpcCall and Http2GatewayCall interpret the request.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "zraft/base/bytes.h"
#include "zraft/base/time.h"
#include "zraft/etcd/transport/call.h"
#include "zraft/http/backlog.h"
#include "zraft/node/network.h"

namespace zraft::etcd {

class Http2Session;

struct HttpField {
  std::string_view name;
  std::string_view value;
  // True if both strings are static and the name is in lower case, so that nghttp2 need not copy them.
  bool is_constant = false;
};

// The request headers that this server uses.
struct Http2Head {
  std::string method = {};
  std::string path = {};
  std::string authority = {};
  std::string content_type = {};
  std::string origin = {};
  std::string timeout = {};
  std::string encoding = {};  // the header grpc-encoding
  std::string token = {};
  std::string length = {};  // the header content-length
  bool requires_leader = false;
  std::size_t size = 0;  // total size of all headers

  // Empties the fields, but keeps the capacity of the strings.
  void clear();
  void add(std::string_view name, std::string_view value);
  [[nodiscard]] bool is_grpc() const;
};

class Http2Stream : public std::enable_shared_from_this<Http2Stream> {
 public:
  Http2Stream(Http2Session& session, std::int32_t id) : session_(&session), id_(id) {}
  virtual ~Http2Stream() = default;
  Http2Stream(const Http2Stream&) = delete;
  Http2Stream& operator=(const Http2Stream&) = delete;

  // The session calls the following functions, starting with either begin() or refuse().
  virtual void begin(const Http2Head& head) = 0;
  virtual void refuse(Status status) = 0;
  virtual void on_data(BytesView data) = 0;
  virtual void on_end() = 0;  // the request is complete
  // Called last: when the client has cancelled the request, the answer was sent, or the connection has ended.
  virtual void on_gone() = 0;
  virtual void on_drained() = 0;  // no part of the answer is left to send
  virtual void on_check(Instant now) = 0;
  virtual void stop() = 0;  // called when the server stops

  [[nodiscard]] std::int32_t id() const { return id_; }
  [[nodiscard]] const http::Backlog& unsent() const { return body_; }
  void move_unsent_to(Bytes& out, std::size_t size) { body_.move_to(out, size); }
  [[nodiscard]] bool is_answered() const { return is_answered_; }
  [[nodiscard]] std::span<const HttpField> trailers() const { return {trailers_, trailers_size_}; }

  std::size_t position = 0;  // index in the session's list of streams
  bool is_deferred = false;  // true while nghttp2 waits for more of the answer's body
  // True while input is not acknowledged, so that flow control stops the client. Http2Session::resume() clears it.
  bool is_paused = false;
  std::size_t unacknowledged = 0;
  std::size_t waiting = 0;  // bytes of the request that are buffered while it waits for a memory reservation

 protected:
  [[nodiscard]] Http2Session* session() const { return session_; }  // null after detach()
  void detach() { session_ = nullptr; }
  // Sends the headers of an answer with a body, before its first part.
  void begin_answer(std::span<const HttpField> fields);
  [[nodiscard]] bool has_begun() const { return has_begun_; }
  // Returns the unsent body of the answer. After appending to it, call on_appended() with the number of bytes added to
  // its tail(). Pieces passed to add() do not count.
  [[nodiscard]] http::Backlog& body() { return body_; }
  void on_appended(std::size_t size);
  // Ends the body of the answer. The texts of the trailers must live as long as the stream.
  void end_answer(std::span<const HttpField> trailers);
  // Sends an answer without a body.
  void answer_without_body(std::span<const HttpField> fields);

 private:
  Http2Session* session_;
  const std::int32_t id_;
  bool has_begun_ = false;
  bool is_answered_ = false;
  std::uint8_t trailers_size_ = 0;
  HttpField trailers_[2] = {};
  http::Backlog body_;
};

}  // namespace zraft::etcd
