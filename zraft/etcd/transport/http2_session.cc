// SPDX-License-Identifier: Apache-2.0
//
// See http2_session.h. nghttp2 allows a callback to submit frames, but not to send or receive. So answers are sent by a
// separate task of the loop.
#include "zraft/etcd/transport/http2_session.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <array>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/etcd/messages/json_format.h"
#include "zraft/etcd/transport/grpc_call.h"
#include "zraft/etcd/transport/http2_gateway_call.h"

namespace zraft::etcd {
namespace {

// The flow-control window of a connection. The server always reads a connection at once, so this window only limits
// throughput at high latency. A request that waits for memory is stopped by the window of its stream instead.
constexpr std::int32_t connection_window = 16 << 20;
constexpr std::uint64_t cancelled_burst = 20'000;
constexpr std::uint64_t cancelled_per_second = 2'000;
// The content of a BDP (bandwidth-delay product) ping, with which a Go gRPC client sizes its flow-control window. The
// client keeps sending such pings as fast as they are acknowledged, which costs up to two more packets per request. So
// the server delays the acknowledgement until the next check(), or until it has sent `probe_bytes` of answers. That is
// a quarter of the client's initial window; less data would not make the client enlarge its window.
constexpr std::array<std::uint8_t, 8> probe_content = {2, 4, 16, 16, 9, 14, 7, 7};
constexpr std::size_t probe_bytes = std::size_t{16} << 10;

constexpr std::size_t frame_bytes_usual = 64;  // frame overhead of an answer, besides its body

// How long a connection stays silent while the service is not ready (Service::holds()). The client tries its other
// addresses meanwhile. The wait also keeps a dismissed client from reconnecting in a busy loop.
constexpr Duration hold_time = Duration::seconds(2);
// Two encoded frames: an empty SETTINGS, and a GOAWAY with NO_ERROR and last stream id 0, which means that no request
// was served (RFC 9113, 6.5 and 6.8).
constexpr std::array<std::uint8_t, 9> empty_settings = {0, 0, 0, 4};
constexpr std::array<std::uint8_t, 17> goaway_before_streams = {0, 0, 8, 7};

BytesView view(const std::uint8_t* data, std::size_t size) { return {reinterpret_cast<const char*>(data), size}; }

nghttp2_nv to_nv(const HttpField& field) {
  constexpr std::uint8_t without_copies = NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE;
  const auto bytes = [](std::string_view text) {
    return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));  // nghttp2 only reads the text
  };
  return {.name = bytes(field.name),
          .value = bytes(field.value),
          .namelen = field.name.size(),
          .valuelen = field.value.size(),
          .flags = field.is_constant ? without_copies : std::uint8_t{NGHTTP2_NV_FLAG_NONE}};
}

struct Fields {
  explicit Fields(std::span<const HttpField> fields) : size(fields.size()) {
    CHECK(size <= all.size(), "an answer has few headers");
    std::ranges::transform(fields, all.begin(), to_nv);
  }
  std::array<nghttp2_nv, 8> all{};
  std::size_t size;
};

bool ends_request(const nghttp2_frame& frame) { return (frame.hd.flags & NGHTTP2_FLAG_END_STREAM) != 0; }

// Returns the debug log line for a header field. The wording is that of Go's HTTP/2 library, because scripts written
// for etcd search the log for it. Values that may be secret are hidden.
std::string describe_field(std::string_view name, std::string_view value) {
  const bool is_public = name.starts_with(':') || name == "content-type" || name == "user-agent" || name == "te" ||
                         name == "grpc-timeout" || name == "hasleader";
  return "http2: decoded hpack field header field " + quote_json(name) + " = " +
         (is_public ? quote_json(value) : "(sensitive)");
}

}  // namespace

struct Http2Session::Callbacks {
  static Http2Session& self(void* data) { return *static_cast<Http2Session*>(data); }
  static bool is_request(const nghttp2_frame* frame) {
    return frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST;
  }

  static int on_begin_headers(nghttp2_session* /*session*/, const nghttp2_frame* frame, void* data) {
    if (is_request(frame)) self(data).head_.clear();
    return 0;
  }

  static int on_header(nghttp2_session* /*session*/, const nghttp2_frame* frame, const std::uint8_t* name,
                       std::size_t name_size, const std::uint8_t* value, std::size_t value_size, std::uint8_t /*flags*/,
                       void* data) {
    if (is_request(frame)) self(data).head_.add(view(name, name_size), view(value, value_size));
    if (const LogSink& log = self(data).service().options().header_log) {
      log(LogLevel::debug, describe_field(view(name, name_size), view(value, value_size)));
    }
    return 0;
  }

  static int on_frame(nghttp2_session* /*session*/, const nghttp2_frame* frame, void* data) {
    Http2Session& session = self(data);
    if (is_request(frame)) {
      session.open_stream(frame->hd.stream_id, ends_request(*frame));
    } else if (frame->hd.type == NGHTTP2_SETTINGS) {
      session.has_settings_ = true;
    } else if (frame->hd.type == NGHTTP2_PING && (frame->hd.flags & NGHTTP2_FLAG_ACK) == 0) {
      if (!session.take_ping(frame->ping.opaque_data)) return NGHTTP2_ERR_CALLBACK_FAILURE;
    } else if ((frame->hd.type == NGHTTP2_DATA || frame->hd.type == NGHTTP2_HEADERS) && ends_request(*frame)) {
      if (Http2Stream* const stream = session.find(frame->hd.stream_id)) stream->on_end();
    }
    return 0;
  }

  static int on_data(nghttp2_session* session, std::uint8_t /*flags*/, std::int32_t id, const std::uint8_t* bytes,
                     std::size_t size, void* data) {
    Http2Stream* const stream = self(data).find(id);
    if (stream != nullptr) stream->on_data(view(bytes, size));
    const bool is_paused = stream != nullptr && stream->is_paused;
    if (is_paused) stream->unacknowledged += size;
    const int error =
        is_paused ? nghttp2_session_consume_connection(session, size) : nghttp2_session_consume(session, id, size);
    return error == 0 ? 0 : NGHTTP2_ERR_CALLBACK_FAILURE;
  }

  static int on_close(nghttp2_session* /*session*/, std::int32_t id, std::uint32_t /*error*/, void* data) {
    if (Http2Stream* const stream = self(data).find(id)) self(data).close_stream(*stream);
    return 0;
  }

  // Called after a frame is sent. If the answer has ended while the request is still arriving, resets the stream, so
  // that the client need not send the rest.
  static int on_sent(nghttp2_session* session, const nghttp2_frame* frame, void* /*data*/) {
    const bool is_answer = frame->hd.type == NGHTTP2_DATA || frame->hd.type == NGHTTP2_HEADERS;
    if (is_answer && ends_request(*frame) &&
        nghttp2_session_get_stream_remote_close(session, frame->hd.stream_id) == 0) {
      nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_NO_ERROR);
    }
    return 0;
  }

  // Returns how many bytes of the body go into the next DATA frame, and sets `flags` if the body ends there.
  static ssize_t read_body(nghttp2_session* session, std::int32_t id, std::uint8_t* /*buffer*/, std::size_t size_max,
                           std::uint32_t* flags, nghttp2_data_source* source, void* data) {
    Http2Stream& stream = *static_cast<Http2Stream*>(source->ptr);
    size_max = std::min(size_max, self(data).output_max_);
    const std::size_t left = stream.unsent().size();
    stream.is_deferred = left == 0 && !stream.is_answered();
    if (stream.is_deferred) return NGHTTP2_ERR_DEFERRED;
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (left <= size_max && stream.is_answered()) {
      *flags |= NGHTTP2_DATA_FLAG_EOF;
      if (!stream.trailers().empty()) {
        *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        const Fields fields(stream.trailers());
        nghttp2_submit_trailer(session, id, fields.all.data(), fields.size);
      }
    }
    return static_cast<ssize_t>(std::min(left, size_max));
  }

  static int send_body(nghttp2_session* /*session*/, nghttp2_frame* /*frame*/, const std::uint8_t* head,
                       std::size_t size, nghttp2_data_source* source, void* data) {
    constexpr std::size_t head_size = 9;
    Http2Session& session = self(data);
    if (session.output_->size() >= session.output_max_) return NGHTTP2_ERR_WOULDBLOCK;
    Http2Stream& stream = *static_cast<Http2Stream*>(source->ptr);
    *session.output_ += view(head, head_size);
    const std::size_t copied = stream.unsent().copied_bytes();
    stream.move_unsent_to(*session.output_, size);
    session.unsent_bytes_ -= copied - stream.unsent().copied_bytes();
    session.sent_since_probe_ += size;
    if (session.sent_since_probe_ >= probe_bytes) session.answer_probe();
    if (stream.unsent().is_empty() && !stream.is_answered()) session.drained_.push_back(stream.weak_from_this());
    return 0;
  }

  static const nghttp2_session_callbacks* all() {
    static const nghttp2_session_callbacks* const made = [] {
      nghttp2_session_callbacks* callbacks = nullptr;
      CHECK(nghttp2_session_callbacks_new(&callbacks) == 0, "nghttp2 has no memory");
      nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
      nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
      nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
      nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
      nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
      nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_sent);
      nghttp2_session_callbacks_set_send_data_callback(callbacks, send_body);
      return callbacks;
    }();
    return made;
  }

  static const nghttp2_option* options() {
    static const nghttp2_option* const made = [] {
      nghttp2_option* option = nullptr;
      CHECK(nghttp2_option_new(&option) == 0, "nghttp2 has no memory");
      nghttp2_option_set_no_closed_streams(option, 1);  // keeps no state for closed streams
      nghttp2_option_set_no_auto_ping_ack(option, 1);
      nghttp2_option_set_no_auto_window_update(option, 1);
      // Go's clients of etcd put a whole URL into :authority, which nghttp2 would refuse.
      nghttp2_option_set_no_http_messaging(option, 1);
      // A client resets the stream of each call that reaches its deadline. With nghttp2's default limit on the rate of
      // resets, many such calls would close the connection.
      nghttp2_option_set_stream_reset_rate_limit(option, cancelled_burst, cancelled_per_second);
      return option;
    }();
    return made;
  }
};

Http2Session::Http2Session(Service& service, http::ConnectionControl& connection)
    : service_(service), connection_(connection) {
  CHECK(nghttp2_session_server_new2(&session_, Callbacks::all(), this, Callbacks::options()) == 0,
        "nghttp2 has no memory");
  const Limits& limits = service_.limits();
  // A client that reaches MAX_CONCURRENT_STREAMS queues further calls silently. So by default the announced number
  // exceeds `calls_per_connection`, and the client gets a clear error at that limit instead.
  const std::size_t streams = limits.streams != 0 ? limits.streams : 2 * limits.calls_per_connection;
  const std::array<nghttp2_settings_entry, 3> settings = {{
      {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, static_cast<std::uint32_t>(streams)},
      {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, limits.first_window},
      {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, static_cast<std::uint32_t>(limits.header_bytes)},
  }};
  nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings.data(), settings.size());
  nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, connection_window);
  connection_.want_flush();
}

Http2Session::~Http2Session() {
  while (!streams_.empty()) close_stream(*streams_.back());
  nghttp2_session_del(session_);
  service_.forget(connection_);
}

bool Http2Session::receive(BytesView input) {
  if (hold_ >= Hold::dismisses) return true;
  const ssize_t taken =
      nghttp2_session_mem_recv(session_, reinterpret_cast<const std::uint8_t*>(input.data()), input.size());
  if (taken < 0) return false;
  if (nghttp2_session_want_write(session_) != 0 || is_over()) connection_.want_flush();
  return true;
}

void Http2Session::produce(Bytes& out, std::size_t size_max) {
  if (hold_ == Hold::dismisses) {
    out += view(empty_settings.data(), empty_settings.size());
    out += view(goaway_before_streams.data(), goaway_before_streams.size());
    hold_ = Hold::has_dismissed;
  }
  if (hold_ == Hold::has_dismissed || (hold_ == Hold::waits && service_.holds(connection_))) return;
  output_ = &out;
  output_max_ = size_max;
  const bool has_output = nghttp2_session_want_write(session_) != 0;
  if (has_output) out.reserve(std::min(out.size() + unsent_bytes_ + frame_bytes_usual, size_max));
  while (has_output && out.size() < size_max) {
    const std::uint8_t* data = nullptr;
    const ssize_t size = nghttp2_session_mem_send(session_, &data);
    if (size <= 0) break;
    out += view(data, static_cast<std::size_t>(size));
  }
  output_ = nullptr;
  // on_drained() may send more answers at once, which schedules another flush.
  for (const auto& drained : std::exchange(drained_, {})) {
    if (const auto stream = drained.lock(); stream && stream->unsent().is_empty()) stream->on_drained();
  }
}

bool Http2Session::is_over() const {
  if (hold_ == Hold::has_dismissed) return true;
  return nghttp2_session_want_read(session_) == 0 && nghttp2_session_want_write(session_) == 0;
}

// Ends the server's silence on this connection if the service is still not ready after `hold_time`. A gRPC client
// reports an error if the server's SETTINGS never come, so the server now sends SETTINGS and GOAWAY. The client then
// reconnects, and keeps its calls queued or sends them to other nodes. A client that has already sent requests, without
// waiting for SETTINGS, gets its answers.
void Http2Session::end_hold() {
  hold_ = nghttp2_session_get_last_proc_stream_id(session_) == 0 ? Hold::dismisses : Hold::serves;
  drain_clients();
}

bool Http2Session::check(Instant now) {
  age_ = age_ + service_.limits().check_interval;
  if (!has_settings_ && age_ > service_.limits().request_time) return false;
  if (hold_ == Hold::waits && service_.is_held() && age_ > hold_time) end_hold();
  for (const auto& stream : streams_) stream->on_check(now);
  if (has_probe_) connection_.want_flush();
  answer_probe();
  return true;
}

// Acknowledges a ping, now or later. Returns false if too many acknowledgements are queued, because the client does not
// read them.
bool Http2Session::take_ping(std::span<const std::uint8_t, 8> content) {
  if (has_probe_ || !std::ranges::equal(content, probe_content)) {
    return nghttp2_submit_ping(session_, NGHTTP2_FLAG_ACK, content.data()) == 0;
  }
  has_probe_ = true;
  if (sent_since_probe_ >= probe_bytes) answer_probe();
  return true;
}

void Http2Session::answer_probe() {
  if (!has_probe_ || nghttp2_submit_ping(session_, NGHTTP2_FLAG_ACK, probe_content.data()) != 0) return;
  has_probe_ = false;
  sent_since_probe_ = 0;
}

// Sends a GOAWAY frame that names no last stream, so requests in flight are still served. If the frame named the last
// served stream, a client would retry later requests, and a write could be applied twice.
void Http2Session::drain_clients() {
  nghttp2_submit_shutdown_notice(session_);
  connection_.want_flush();
}

void Http2Session::stop() {
  for (const auto& stream : streams_) stream->stop();
  nghttp2_submit_goaway(session_, NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(session_),
                        NGHTTP2_NO_ERROR, nullptr, 0);
  connection_.want_flush();
}

void Http2Session::submit_head(Http2Stream& stream, std::span<const HttpField> fields, bool has_body) {
  const Fields headers(fields);
  const nghttp2_data_provider body{.source = {.ptr = &stream}, .read_callback = Callbacks::read_body};
  nghttp2_submit_response(session_, stream.id(), headers.all.data(), headers.size, has_body ? &body : nullptr);
  connection_.want_flush();
}

void Http2Session::on_appended(Http2Stream& stream, std::size_t size) {
  unsent_bytes_ += size;
  if (std::exchange(stream.is_deferred, false)) nghttp2_session_resume_data(session_, stream.id());
  connection_.want_flush();
}

void Http2Session::resume(Http2Stream& stream, std::size_t request_bytes) {
  const std::uint32_t window = service_.limits().first_window;
  const bool is_widened = request_bytes > window && window < stream_window;
  if (is_widened) nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, stream.id(), stream_window);
  if (!std::exchange(stream.is_paused, false)) return;
  nghttp2_session_consume_stream(session_, stream.id(), std::exchange(stream.unacknowledged, 0));
  connection_.want_flush();
}

bool Http2Session::count_waiting(Http2Stream& stream, std::size_t bytes) {
  const std::size_t own = waiting_bytes_.bytes();
  if (bytes > stream.waiting && !service_.limits().waiting_bytes.has_room(bytes - stream.waiting, own)) return false;
  waiting_bytes_.set(own + bytes - std::exchange(stream.waiting, bytes));
  return true;
}

void Http2Session::open_stream(std::int32_t id, bool is_complete) {
  std::shared_ptr<Http2Stream> stream;
  if (head_.is_grpc()) {
    stream = std::make_shared<GrpcCall>(*this, id);
  } else {
    stream = std::make_shared<Http2GatewayCall>(*this, id);
  }
  Http2Stream& opened = *stream;
  opened.position = streams_.size();
  streams_.push_back(std::move(stream));
  nghttp2_session_set_stream_user_data(session_, id, &opened);
  const Limits& limits = service_.limits();
  if (head_.size > limits.header_bytes) {
    opened.refuse({.code = Status::Code::resource_exhausted, .text = "the headers of the request are too large"});
  } else if (connection_.is_spare() && !http::is_for_spares(head_.path)) {
    opened.refuse({.code = Status::Code::unavailable, .text = http::too_many_connections});
  } else if (streams_.size() > limits.calls_per_connection && !http::is_probe(head_.path)) {
    opened.refuse(too_many_calls());
  } else {
    opened.begin(head_);
  }
  if (is_complete) opened.on_end();
}

void Http2Session::close_stream(Http2Stream& stream) {
  const std::size_t position = stream.position;
  std::swap(streams_[position], streams_.back());
  streams_[position]->position = position;
  const std::shared_ptr<Http2Stream> closed = std::move(streams_.back());
  streams_.pop_back();
  unsent_bytes_ -= closed->unsent().copied_bytes();
  static_cast<void>(count_waiting(*closed, 0));
  nghttp2_session_set_stream_user_data(session_, closed->id(), nullptr);
  closed->on_gone();
}

Http2Stream* Http2Session::find(std::int32_t id) const {
  return static_cast<Http2Stream*>(nghttp2_session_get_stream_user_data(session_, id));
}

}  // namespace zraft::etcd
