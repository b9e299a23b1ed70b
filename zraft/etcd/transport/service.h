// SPDX-License-Identifier: Apache-2.0
//
// What all connections of the etcd API share: the methods, the limits, and a place where ended calls wait to be
// destroyed. A call may end inside one of its own functions, so it is destroyed by a later task of the loop.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "zraft/base/log_sink.h"
#include "zraft/base/move_only_function.h"
#include "zraft/base/time.h"
#include "zraft/etcd/transport/call.h"
#include "zraft/etcd/transport/probes.h"
#include "zraft/http/application.h"
#include "zraft/node/allowance.h"
#include "zraft/node/loop.h"

namespace zraft::etcd {

struct Limits : http::Limits {
  Limits() { stall_time = Duration::seconds(10); }

  // JSON has bytes in base64, which needs a third more.
  [[nodiscard]] std::size_t json_message_bytes() const { return message_bytes / 3 * 4 + 4096; }

  std::size_t calls_per_connection = 10'000;
  std::size_t streams = 0;                              // see PortLimits
  std::size_t request_bytes = std::size_t{1536} << 10;  // unary request limit, as etcd's --max-request-bytes
  std::size_t message_bytes = std::size_t{2048} << 10;  // size limit of any message
  std::size_t message_fields = SIZE_MAX;                // a parsed field takes up to 100 bytes, and a sent one only 2
  node::Allowance call_bytes = std::size_t{1} << 30;    // memory for all unary calls; beyond: refused
  // Memory for the requests of unary calls, until they are answered. Further ones wait. Requires: at least
  // `message_bytes`, or such a request waits in vain.
  node::Allowance admitted_bytes = std::size_t{512} << 20;
  node::Allowance waiting_bytes = std::size_t{512} << 20;  // what these have sent meanwhile; beyond: refused
  std::uint32_t first_window = 1 << 20;                    // of a new stream: what it can send before it is admitted
  // After this time without a leader, streams with the header `hasleader` end. A normal election takes less time.
  Duration time_without_leader = Duration::seconds(2);
};

struct ServiceOptions {
  Limits limits = {};                       // `body_bytes` follows from `message_bytes`
  std::string version = "3.6.0";            // the answer to GET /version
  std::vector<std::string> own_names = {};  // this node's names, for http::is_same_site()
  // Returns advice on what to use instead of an unknown method. Null: the answer only names the method.
  std::function<std::string(std::string_view method)> instead = {};
  std::function<std::string()> problem = {};  // why this node reaches no leader; empty or null: no problem
  std::function<Health()> health = {};        // for probes. Null: only `problem` counts
  std::function<void(MoveOnlyFunction<void()>)> refresh_health = {};  // null: `health` is always up to date
  // Reports the health after a read that needs the leader. Null: `health` is trusted.
  std::function<void(MoveOnlyFunction<void(const Health&)>)> confirm_health = {};
  std::function<void(MoveOnlyFunction<void(std::string)>)> metrics = {};  // null: the port has no /metrics
  // Gives the data of the dashboard for a filter of groups. Null: the port has no dashboard.
  std::function<void(const Answers&, std::string, MoveOnlyFunction<void(std::string)>)> overview = {};
  std::shared_ptr<HealthCounts> health_counts = std::make_shared<HealthCounts>();
  bool has_json = true;     // false: the port serves gRPC and the pages, but no JSON API
  LogSink header_log = {};  // gets each header field of HTTP/2; may be null
  bool is_held = false;     // true: until Service::release(), HTTP/2 clients wait a moment and are sent away
  node::Allowance streams = node::Allowance(std::size_t{1} << 30);  // memory for all streaming calls; beyond: refused
};

class Service final : public http::Application {
 public:
  Service(node::Loop& loop, ServiceOptions options, Methods methods);
  ~Service() override;
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;

  [[nodiscard]] const ServiceOptions& options() const { return options_; }
  [[nodiscard]] const Limits& limits() const override { return options_.limits; }
  [[nodiscard]] std::shared_ptr<http::Exchange> begin(http::HttpAnswer& answer) override;
  [[nodiscard]] http::Admission* admission() override { return &admission_; }
  [[nodiscard]] http::HttpContent explain(const http::HttpProblem& problem) const override;
  [[nodiscard]] std::unique_ptr<http::Protocol> begin_http2(http::ConnectionControl& connection) override;
  [[nodiscard]] Instant now() const { return loop_.now(); }
  [[nodiscard]] node::Loop& loop() const { return loop_; }

  // Null: there is no such method.
  [[nodiscard]] Method* find(std::string_view name);
  [[nodiscard]] Status unimplemented(std::string_view name) const;

  [[nodiscard]] Health health() const;
  // Call whenever ServiceOptions::problem may have changed: the first request of a connection may need to know since
  // when.
  void look_for_leader();
  [[nodiscard]] bool has_lost_leader();
  [[nodiscard]] bool lacks_leader();  // for however short a time

  // A held service sends nothing in HTTP/2, like an etcd that is not ready, so gRPC clients wait or use other nodes.
  // Returns true while held; release() then flushes the outlet, unless forget() comes first.
  [[nodiscard]] bool holds(http::ConnectionControl& connection);
  void forget(http::ConnectionControl& connection) { held_.erase(&connection); }
  void release();
  [[nodiscard]] bool is_held() const { return is_held_; }

  // A unary call holds a Presence until its answer is sent.
  using Presence = std::shared_ptr<const char>;
  [[nodiscard]] const Presence& presence() const { return presence_; }
  [[nodiscard]] bool is_busy() const override { return presence_.use_count() > 1; }

  // A JSON call holds one of these while it runs; see Limits::streams.
  [[nodiscard]] const node::Allowance& json_streams() const { return json_streams_; }

  // Returns the memory that a call holds, besides its request. Null: the call must be refused. `others`: the calls of
  // its connection.
  [[nodiscard]] node::Allowance::Share take_call(const Method& method, std::size_t header_bytes,
                                                 std::size_t others) const;

  void destroy_later(std::unique_ptr<Call> call);
  // Destroys the ended calls now: a later task would run after the objects that they use have gone.
  void on_stopped() override;

 private:
  using Calls = std::vector<std::unique_ptr<Call>>;

  node::Loop& loop_;
  const ServiceOptions options_;
  Methods methods_;
  const std::shared_ptr<Calls> ended_ = std::make_shared<Calls>();
  std::optional<Instant> leaderless_since_;
  bool is_held_ = options_.is_held;
  std::set<http::ConnectionControl*> held_;
  const Presence presence_ = std::make_shared<const char>();
  const node::Allowance json_streams_ = limits().streams == 0 ? SIZE_MAX : limits().streams;
  http::Admission admission_{loop_, limits().admitted_bytes, limits().waiting_bytes};
};

// The memory of a streaming call, with what it may queue while the port has no room.
constexpr std::size_t streaming_call_bytes = std::size_t{8} << 10;

// The flow-control window of a stream whose request is admitted.
constexpr std::uint32_t stream_window = 1 << 20;

// The status for a call that the node has no memory for.
[[nodiscard]] Status too_many_calls();

// The status for a call whose answer does not fit into the memory for unread answers: see
// http::ConnectionControl::can_hold().
[[nodiscard]] Status too_much_unread();

// The status for a message with more than Limits::message_fields.
[[nodiscard]] Status too_many_fields();
// True if an encoded message has more fields, with those of its inner messages.
[[nodiscard]] bool has_more_fields(const google::protobuf::Message& type, std::string_view bytes, std::size_t most);

// Parses a request into the method's message object, which is reused for each request to save allocations. Returns null
// if the bytes are not valid.
[[nodiscard]] const google::protobuf::Message* parse_request(Method& method, std::string_view bytes);

}  // namespace zraft::etcd
