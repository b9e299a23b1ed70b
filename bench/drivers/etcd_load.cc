// SPDX-License-Identifier: Apache-2.0
//
// The closed loop of closed_loop.h for the etcd API: gRPC over HTTP/2, with nghttp2 for the frames. A request is one
// stream. Its body is a flag, the length of the message, and the message, whose two fields have a tag and a length
// each.
//
//   etcd_load HOSTS CLIENTS CONNECTIONS VALUE_BYTES KEYS SECONDS put|get
#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <functional>
#include <map>

#include "closed_loop.h"

namespace {

void append_varint(std::string& to, std::size_t value) {
  for (; value > 0x7f; value >>= 7) to += static_cast<char>(value | 0x80);
  to += static_cast<char>(value);
}

void append_field(std::string& to, unsigned number, std::string_view value) {
  to += static_cast<char>(number << 3 | 2);
  append_varint(to, value.size());
  to += value;
}

nghttp2_nv header(std::string_view name, std::string_view value) {
  const auto bytes = [](std::string_view text) {
    return const_cast<std::uint8_t*>(reinterpret_cast<const std::uint8_t*>(text.data()));
  };
  return {bytes(name), bytes(value), name.size(), value.size(),
          NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE};
}

class Session {
 public:
  std::string out;

  Session(int socket, const Load& load) : load_(load) {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_callbacks_set_on_header_callback(
        callbacks, [](nghttp2_session*, const nghttp2_frame* frame, const std::uint8_t* name, std::size_t name_size,
                      const std::uint8_t* value, std::size_t size, std::uint8_t, void* self) {
          const std::string_view text(reinterpret_cast<const char*>(name), name_size);
          if (text == "grpc-status") {
            auto& call = static_cast<Session*>(self)->calls_[frame->hd.stream_id];
            call.is_ok = std::string_view(reinterpret_cast<const char*>(value), size) == "0";
          }
          return 0;
        });
    nghttp2_session_callbacks_set_on_stream_close_callback(
        callbacks, [](nghttp2_session*, std::int32_t stream, std::uint32_t, void* self) {
          static_cast<Session*>(self)->end(stream);
          return 0;
        });
    nghttp2_session_client_new(&session_, callbacks, this);
    nghttp2_session_callbacks_del(callbacks);
    const std::array<nghttp2_settings_entry, 1> settings{{{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 1 << 20}}};
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings.data(), settings.size());
    nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, 16 << 20);
    collect();
    send_all(socket, out);
  }
  ~Session() { nghttp2_session_del(session_); }
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  void request(std::size_t client, const std::string& key) {
    std::string message;
    append_field(message, 1, key);
    if (load_.is_put) append_field(message, 2, load_.value);
    Call call{.client = client, .body = std::string(1, '\0'), .sent = 0, .is_ok = false};
    for (int shift = 24; shift >= 0; shift -= 8) call.body += static_cast<char>(message.size() >> shift);
    call.body += message;
    const std::string_view path = load_.is_put ? "/etcdserverpb.KV/Put" : "/etcdserverpb.KV/Range";
    const std::array headers{header(":method", "POST"),
                             header(":scheme", "http"),
                             header(":path", path),
                             header(":authority", "etcd"),
                             header("content-type", "application/grpc"),
                             header("te", "trailers")};
    const nghttp2_data_provider body{
        .source = {},
        .read_callback = [](nghttp2_session*, std::int32_t stream, std::uint8_t* to, std::size_t size,
                            std::uint32_t* flags, nghttp2_data_source*,
                            void* self) { return static_cast<Session*>(self)->take(stream, to, size, flags); }};
    const std::int32_t stream =
        nghttp2_submit_request(session_, nullptr, headers.data(), headers.size(), &body, nullptr);
    if (stream < 0) give_up(nghttp2_strerror(stream));
    calls_[stream] = std::move(call);
    has_request_ = true;
    if (!is_reading_) collect();
  }

  template <class Answered>
  void read(std::string_view bytes, Answered answered) {
    is_reading_ = true;
    const ssize_t taken =
        nghttp2_session_mem_recv(session_, reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
    if (taken < 0) give_up(nghttp2_strerror(static_cast<int>(taken)));
    for (const auto& [client, is_ok] : std::exchange(ended_, {})) answered(client, is_ok);
    is_reading_ = false;
    // etcd sends a ping for nearly every request. Send the acknowledgement with the next request, not on its own.
    const bool has_more = std::ranges::any_of(calls_, [](const auto& one) { return !one.second.is_sent(); });
    if (has_request_ || has_more) collect();
  }

 private:
  struct Call {
    std::size_t client;
    std::string body;
    std::size_t sent;
    bool is_ok;

    [[nodiscard]] bool is_sent() const { return sent == body.size(); }
  };

  ssize_t take(std::int32_t stream, std::uint8_t* to, std::size_t size, std::uint32_t* flags) {
    Call& call = calls_.at(stream);
    const std::size_t count = std::min(size, call.body.size() - call.sent);
    std::memcpy(to, call.body.data() + call.sent, count);
    call.sent += count;
    if (call.is_sent()) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(count);
  }

  void end(std::int32_t stream) {
    const auto call = calls_.extract(stream);
    if (!call.empty()) ended_.emplace_back(call.mapped().client, call.mapped().is_ok);
  }

  // Moves the frames that are ready to `out`.
  void collect() {
    has_request_ = false;
    const std::uint8_t* bytes = nullptr;
    for (ssize_t size = 0; (size = nghttp2_session_mem_send(session_, &bytes)) > 0;) {
      out.append(reinterpret_cast<const char*>(bytes), static_cast<std::size_t>(size));
    }
  }

  const Load& load_;
  nghttp2_session* session_ = nullptr;
  std::map<std::int32_t, Call> calls_;  // by stream
  std::vector<std::pair<std::size_t, bool>> ended_;
  bool is_reading_ = false;
  bool has_request_ = false;  // a request was submitted, and is not in `out` yet
};

}  // namespace

int main(int count, char** words) { Loop<Session>(load_of(count, words)).run(); }
