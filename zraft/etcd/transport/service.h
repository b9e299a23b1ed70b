// SPDX-License-Identifier: Apache-2.0
//
// What all connections of the etcd API share: the methods, the limits, and a place where ended calls wait to be
// destroyed. A call may end inside one of its own functions, so it is destroyed by a later task of the loop.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "zraft/base/log_sink.h"
#include "zraft/base/time.h"
#include "zraft/etcd/transport/call.h"
#include "zraft/etcd/transport/probes.h"
#include "zraft/http/application.h"
#include "zraft/node/loop.h"

namespace zraft::etcd {

struct Limits : http::Limits {
  Limits() { stall_time = Duration::seconds(10); }

  std::size_t calls_per_connection = 10'000;
  std::size_t streams = 0;                              // see PortLimits
  std::size_t request_bytes = std::size_t{1536} << 10;  // of a call with one request, as etcd's --max-request-bytes
  std::size_t message_bytes = std::size_t{2048} << 10;  // of any message
  // A change of the leader is shorter. Afterwards, calls that need a leader end (the header `hasleader`).
  Duration time_without_leader = Duration::seconds(3);
};

struct ServiceOptions {
  Limits limits = {};                       // `body_bytes` follows from `message_bytes`
  std::string version = "3.6.0";            // GET /version
  std::vector<std::string> own_names = {};  // of this node, for http::is_same_site()
  // Says what to use instead of a method that is not there. Null: the answer has only the name of the method.
  std::function<std::string(std::string_view method)> instead = {};
  std::function<std::string()> problem = {};  // why this node reaches no leader; empty or null: it does
  std::function<Health()> health = {};        // for probes. Null: only `problem` counts
  // The health after a read that needs the leader. Null: `health` is trusted.
  std::function<void(std::move_only_function<void(const Health&)>)> confirm_health = {};
  std::function<void(std::move_only_function<void(std::string)>)> metrics = {};  // null: there is no such page
  std::shared_ptr<HealthCounts> health_counts = std::make_shared<HealthCounts>();
  bool has_json = true;     // false: of HTTP, only the pages are served
  LogSink header_log = {};  // gets each header field of HTTP/2; may be null
  bool is_held = false;     // until Service::release()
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
  [[nodiscard]] http::HttpContent explain(const http::HttpProblem& problem) const override;
  [[nodiscard]] std::unique_ptr<http::Protocol> begin_http2(http::Outlet& outlet) override;
  [[nodiscard]] Instant now() const { return loop_.now(); }
  [[nodiscard]] node::Loop& loop() const { return loop_; }

  // Null: there is no such method.
  [[nodiscard]] Method* find(std::string_view name);
  [[nodiscard]] Status unimplemented(std::string_view name) const;

  [[nodiscard]] Health health() const;
  [[nodiscard]] bool has_lost_leader() const;

  // While the service is held, it says nothing in HTTP/2, like an etcd that is not ready. So clients of gRPC use other
  // nodes, or wait. Returns true if so; release() then flushes the outlet, unless forget() comes first.
  [[nodiscard]] bool holds(http::Outlet& outlet);
  void forget(http::Outlet& outlet) { held_.erase(&outlet); }
  void release();

  // Calls with one answer hold this until their answer has left.
  using Presence = std::shared_ptr<const char>;
  [[nodiscard]] const Presence& presence() const { return presence_; }
  [[nodiscard]] bool is_busy() const override { return presence_.use_count() > 1; }

  // A call in JSON holds this while it runs. Null: Limits::streams are running.
  [[nodiscard]] Presence take_json_stream() const {
    const auto running = static_cast<std::size_t>(json_streams_.use_count() - 1);
    return limits().streams == 0 || running < limits().streams ? json_streams_ : nullptr;
  }

  void destroy_later(std::unique_ptr<Call> call);
  // Destroys the ended calls now: a later task would run after the objects that they use have gone.
  void on_stopped() override;

 private:
  using Calls = std::vector<std::unique_ptr<Call>>;

  void look_for_leader();

  node::Loop& loop_;
  const ServiceOptions options_;
  Methods methods_;
  const std::shared_ptr<Calls> ended_ = std::make_shared<Calls>();
  Duration without_leader_;
  bool is_held_ = options_.is_held;
  std::set<http::Outlet*> held_;
  const Presence presence_ = std::make_shared<const char>();
  const Presence json_streams_ = std::make_shared<const char>();
  node::Lifetime lifetime_;
};

// Ends a call whose answer cannot be held: see http::Outlet::can_hold().
[[nodiscard]] Status too_much_unread();

// Reads a request into the message of its method, which the next request replaces. So a request needs few allocations.
// Returns null if the bytes are not valid.
[[nodiscard]] const google::protobuf::Message* parse_request(Method& method, std::string_view bytes);

}  // namespace zraft::etcd
