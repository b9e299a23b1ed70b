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

  // Returns the size limit of a message in JSON. JSON encodes bytes in base64, which takes a third more space.
  [[nodiscard]] std::size_t json_message_bytes() const { return message_bytes / 3 * 4 + 4096; }

  std::size_t calls_per_connection = 10'000;
  // The limit on the concurrent calls of one connection. The same number also limits the JSON calls of all connections
  // together. Further calls wait. 0 means no limit.
  std::size_t streams = 0;
  std::size_t request_bytes = std::size_t{1536} << 10;  // unary request limit, as etcd's --max-request-bytes
  std::size_t message_bytes = std::size_t{2048} << 10;  // size limit of any message
  // Limit for the number of fields in a request. A field takes only 2 bytes on the wire, but up to 100 once parsed.
  std::size_t message_fields = SIZE_MAX;
  node::Allowance call_bytes = std::size_t{1} << 30;  // memory for all unary calls; further calls are refused
  // Memory for the requests of unary calls, until they are answered. A request that does not fit waits for admission.
  // Requires: at least `message_bytes`, or a request of that size is never admitted.
  node::Allowance admitted_bytes = std::size_t{512} << 20;
  // Memory for the received bytes of requests that wait for admission. A request that does not fit is refused.
  node::Allowance waiting_bytes = std::size_t{512} << 20;
  // The flow-control window of a new stream: how much its client can send before memory is reserved for the request.
  std::uint32_t first_window = 1 << 20;
  // After this time without a leader, streams with the header `hasleader` end. A normal election takes less time.
  Duration time_without_leader = Duration::seconds(2);
};

struct ServiceOptions {
  // The service overwrites `limits.body_bytes` with json_message_bytes().
  Limits limits = {};
  std::string version = "3.6.0";            // the answer to GET /version
  std::vector<std::string> own_names = {};  // this node's names, for http::is_same_site()
  // Returns advice on what to use instead of an unknown method. Null: the answer only names the method.
  std::function<std::string(std::string_view method)> instead = {};
  std::function<std::string()> problem = {};  // why this node reaches no leader; empty or null: no problem
  std::function<Health()> health = {};        // the health for probes; if null, they use only `problem`
  // Refreshes the data that `health` returns, and then calls its argument. Null if that data is always up to date.
  std::function<void(MoveOnlyFunction<void()>)> refresh_health = {};
  // Runs a read that needs the leader, and then reports the health. If null, probes use `health` without this read.
  std::function<void(MoveOnlyFunction<void(const Health&)>)> confirm_health = {};
  std::function<void(MoveOnlyFunction<void(std::string)>)> metrics = {};  // null: the port has no /metrics
  // Passes the dashboard's data to the callback. The string argument selects the groups to show. If null, the port has
  // no dashboard.
  std::function<void(const Answers&, std::string, MoveOnlyFunction<void(std::string)>)> overview = {};
  std::shared_ptr<HealthCounts> health_counts = std::make_shared<HealthCounts>();
  // If false, the port serves gRPC and pages such as /health, but not the JSON API.
  bool has_json = true;
  LogSink header_log = {};  // gets each header field of HTTP/2; may be null
  // If true, the service starts as not ready: until Service::release(), it stays silent on each HTTP/2 connection for a
  // while, and then sends GOAWAY.
  bool is_held = false;
  // Memory for all streaming calls; further calls are refused.
  node::Allowance streams = node::Allowance(std::size_t{1} << 30);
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

  // Returns null if there is no such method.
  [[nodiscard]] Method* find(std::string_view name);
  [[nodiscard]] Status unimplemented(std::string_view name) const;

  [[nodiscard]] Health health() const;
  // Updates the time since which this node has had no leader. Call it whenever ServiceOptions::problem may have
  // changed. The time must be current even while no client is connected, because the first request may depend on it.
  void look_for_leader();
  [[nodiscard]] bool has_lost_leader();
  [[nodiscard]] bool lacks_leader();  // like has_lost_leader(), but without waiting for Limits::time_without_leader

  // Returns true if `connection` must stay silent because the service is not ready: ServiceOptions::is_held is set, and
  // release() has not been called. The silence makes gRPC clients wait or use other nodes, as with etcd. If the result
  // is true, `connection` is registered, and release() will flush it. forget() removes the registration.
  [[nodiscard]] bool holds(http::ConnectionControl& connection);
  void forget(http::ConnectionControl& connection) { held_.erase(&connection); }
  void release();
  [[nodiscard]] bool is_held() const { return is_held_; }

  // A unary call holds a copy of presence() until its answer is sent, so that is_busy() can count such calls.
  using Presence = std::shared_ptr<const char>;
  [[nodiscard]] const Presence& presence() const { return presence_; }
  [[nodiscard]] bool is_busy() const override { return presence_.use_count() > 1; }

  // The slots for concurrent JSON calls, limited by Limits::streams. Each JSON call holds one slot while it runs.
  [[nodiscard]] const node::Allowance& json_streams() const { return json_streams_; }

  // Reserves the memory for a call, not counting its request. Returns null if the call must be refused. `others` is the
  // number of other calls on the same connection.
  [[nodiscard]] node::Allowance::Share take_call(const Method& method, std::size_t header_bytes,
                                                 std::size_t others) const;

  void destroy_later(std::unique_ptr<Call> call);
  // Destroys the ended calls at once. The task that destroy_later() has posted would run too late, when the objects
  // that those calls use are already gone.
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

// The memory that is reserved for a streaming call, including what the call may queue under backpressure.
constexpr std::size_t streaming_call_bytes = std::size_t{8} << 10;

// The flow-control window of a stream once memory is reserved for its request.
constexpr std::uint32_t stream_window = 1 << 20;

// The status for a call that the node has no memory for.
[[nodiscard]] Status too_many_calls();

// The status for a call whose answer does not fit into the memory for unread answers: see
// http::ConnectionControl::can_hold().
[[nodiscard]] Status too_much_unread();

// The status for a message with more than Limits::message_fields.
[[nodiscard]] Status too_many_fields();
// True if the encoded message has more than `most` fields, counting the fields of nested messages too.
[[nodiscard]] bool has_more_fields(const google::protobuf::Message& type, std::string_view bytes, std::size_t most);

// Parses a request into the method's message object, which is reused for each request to save allocations. Returns null
// if the bytes are not valid.
[[nodiscard]] const google::protobuf::Message* parse_request(Method& method, std::string_view bytes);

}  // namespace zraft::etcd
