// SPDX-License-Identifier: Apache-2.0
//
// See http2_client.h.
#include "test/etcd/transport/http2_client.h"

#include <gtest/gtest.h>
#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <cstring>

#include "zraft/etcd/messages/rpc.pb.h"
#include "zraft/etcd/transport/grpc_format.h"

namespace zraft::etcd::test {
namespace {

std::string text(const std::uint8_t* data, std::size_t size) { return {reinterpret_cast<const char*>(data), size}; }

}  // namespace

Bytes framed(const google::protobuf::Message& message) {
  Bytes bytes;
  append_message(bytes, message, message.ByteSizeLong());
  return bytes;
}

Bytes watch_of(const std::string& key) {
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key(key);
  return framed(request);
}

std::vector<Bytes> Answer::messages() const {
  MessageReader reader(std::size_t{1} << 30);
  std::vector<Bytes> found;
  for (BytesView rest = body; !rest.empty();) {
    const auto message = reader.take(rest);
    if (!message || !*message) break;
    found.emplace_back(**message);
  }
  return found;
}

struct Http2Client::Callbacks {
  static Http2Client& self(void* data) { return *static_cast<Http2Client*>(data); }

  static int on_header(nghttp2_session* /*session*/, const nghttp2_frame* frame, const std::uint8_t* name,
                       std::size_t name_size, const std::uint8_t* value, std::size_t value_size, std::uint8_t /*flags*/,
                       void* data) {
    self(data).answers_[frame->hd.stream_id].fields[text(name, name_size)] = text(value, value_size);
    return 0;
  }
  static int on_data(nghttp2_session* /*session*/, std::uint8_t /*flags*/, std::int32_t id, const std::uint8_t* bytes,
                     std::size_t size, void* data) {
    self(data).answers_[id].body += text(bytes, size);
    return 0;
  }
  static int on_frame(nghttp2_session* /*session*/, const nghttp2_frame* frame, void* data) {
    if (frame->hd.type == NGHTTP2_GOAWAY) self(data).has_goaway_ = true;
    if (frame->hd.type == NGHTTP2_PING) ++self(data).pongs_;
    return 0;
  }
  static int on_close(nghttp2_session* /*session*/, std::int32_t id, std::uint32_t error, void* data) {
    Answer& answer = self(data).answers_[id];
    answer.is_closed = true;
    answer.error = error;
    return 0;
  }
  static ssize_t read_body(nghttp2_session* /*session*/, std::int32_t id, std::uint8_t* to, std::size_t size_max,
                           std::uint32_t* flags, nghttp2_data_source* /*source*/, void* data) {
    Body& body = self(data).bodies_[id];
    if (body.bytes.empty() && !body.is_complete) return NGHTTP2_ERR_DEFERRED;
    const std::size_t size = body.bytes.copy(reinterpret_cast<char*>(to), size_max);
    body.bytes.erase(0, size);
    if (body.bytes.empty() && body.is_complete) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(size);
  }
};

Http2Client::Http2Client(std::int32_t stream_window) {
  nghttp2_session_callbacks* callbacks = nullptr;
  nghttp2_session_callbacks_new(&callbacks);
  nghttp2_session_callbacks_set_on_header_callback(callbacks, Callbacks::on_header);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, Callbacks::on_data);
  nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, Callbacks::on_frame);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, Callbacks::on_close);
  nghttp2_session_client_new(&session_, callbacks, this);
  nghttp2_session_callbacks_del(callbacks);
  const nghttp2_settings_entry window{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, static_cast<std::uint32_t>(stream_window)};
  nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, &window, 1);
  nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, 1 << 24);
}

Http2Client::~Http2Client() { nghttp2_session_del(session_); }

std::int32_t Http2Client::call(const std::string& path, Bytes body, bool is_complete, const Fields& more) {
  Fields fields{{":method", "POST"},         {":scheme", "http"}, {":path", path},
                {":authority", "127.0.0.1"}, {"te", "trailers"},  {"content-type", "application/grpc"}};
  fields.insert(fields.end(), more.begin(), more.end());
  return request(fields, std::move(body), is_complete);
}

std::int32_t Http2Client::request(const Fields& fields, Bytes body, bool is_complete) {
  std::vector<nghttp2_nv> all;
  const auto bytes = [](const std::string& from) {
    return reinterpret_cast<std::uint8_t*>(const_cast<char*>(from.data()));
  };
  for (const auto& [name, value] : fields) {
    all.push_back({bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE});
  }
  const nghttp2_data_provider provider{.source = {}, .read_callback = Callbacks::read_body};
  const bool has_body = !body.empty() || !is_complete;
  const std::int32_t stream =
      nghttp2_submit_request(session_, nullptr, all.data(), all.size(), has_body ? &provider : nullptr, nullptr);
  EXPECT_GT(stream, 0);
  bodies_[stream] = {.bytes = std::move(body), .is_complete = is_complete};
  return stream;
}

void Http2Client::send(std::int32_t stream, BytesView body, bool is_complete) {
  bodies_[stream].bytes += body;
  bodies_[stream].is_complete = is_complete;
  nghttp2_session_resume_data(session_, stream);
}

void Http2Client::cancel(std::int32_t stream) {
  nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream, NGHTTP2_CANCEL);
}

void Http2Client::ping(const std::array<std::uint8_t, 8>& content) {
  nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, content.data());
}

Bytes Http2Client::take_output() {
  Bytes output;
  const std::uint8_t* data = nullptr;
  for (ssize_t size = 0; (size = nghttp2_session_mem_send(session_, &data)) > 0;) {
    output += text(data, static_cast<std::size_t>(size));
  }
  return output;
}

void Http2Client::receive(BytesView bytes) {
  const ssize_t taken =
      nghttp2_session_mem_recv(session_, reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
  EXPECT_EQ(taken, static_cast<ssize_t>(bytes.size())) << nghttp2_strerror(static_cast<int>(taken));
}

}  // namespace zraft::etcd::test
