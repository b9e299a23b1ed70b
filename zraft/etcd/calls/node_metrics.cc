// SPDX-License-Identifier: Apache-2.0
//
// See node_metrics.h.
#include "zraft/etcd/calls/node_metrics.h"

#include <utility>

#include "zraft/etcd/calls/cluster_calls.h"
#include "zraft/http/pages.h"
#include "zraft/net/address.h"
#include "zraft/net/wire.h"

namespace zraft::etcd {
namespace {

constexpr Duration time_for_load = Duration::seconds(1);
constexpr Duration round_trip_pause = Duration::seconds(1);
constexpr Duration round_trip_max = Duration::seconds(5);

}  // namespace

void NodeMetrics::serve_in(ServiceOptions& service, std::shared_ptr<net::TlsContext> of_host,
                           std::shared_ptr<net::TlsContext> of_port) {
  memory_ = service.limits.memory_bytes.account();
  service.metrics = [this, of_host = std::move(of_host), of_port = std::move(of_port)](Then then) {
    collect([more = http::certificate_metrics(of_host.get(), of_port.get()),
             then = std::move(then)](const std::string& page) mutable { then(page + more); });
  };
  service.refresh_health = [this](auto then) { health_.refresh(std::move(then)); };
  service.confirm_health = [this](auto then) { health_.confirm(std::move(then)); };
  service.health_counts = health_counts_;
}

void NodeMetrics::collect(Then then) {
  waiting_.push_back(std::move(then));
  if (waiting_.size() > 1) return;
  group_.status().learn([this, life = lifetime_.watch()] {
    if (life.is_over()) return;
    const auto end = [this, life, round = round_](const monitoring::MemberLoad* load) {
      if (!life.is_over() && round == round_) finish(load);
    };
    group_.loop().wake_at(group_.loop().now() + time_for_load, [end] { end(nullptr); });
    access_.read_load(group_.options().name, [end](auto&& load) { end(load ? &*load : nullptr); });
  });
}

void NodeMetrics::finish(const monitoring::MemberLoad* load) {
  ++round_;
  measure_round_trips();
  MetricValues values{.version = etcd_version,
                      .member = group_.status().has_member() ? &group_.status().member() : nullptr,
                      .load = load,
                      .pending_writes = group_.pending_writes(),
                      .failed_writes = group_.failed_writes(),
                      .health = *health_counts_,
                      .methods = methods_,
                      .process = http::process_usage(),
                      .memory = memory_};
  for (const auto& [id, times] : round_trips_) values.round_trips.emplace(id, times.read());
  const std::string page = metrics_page(values);
  for (Then& then : std::exchange(waiting_, {})) then(page);
}

// Pings each member twice and measures the second ping, because the first may have to open the connection.
void NodeMetrics::measure_round_trips() {
  const Instant now = group_.loop().now();
  if (now < next_measurement_) return;
  next_measurement_ = now + round_trip_pause;
  const raft::Membership& membership = group_.status().member().membership;
  std::erase_if(round_trips_, [&membership](const auto& one) { return membership.find(one.first) == nullptr; });
  for (const raft::Member& member : membership.members) {
    const Result<net::PeerName> peer = net::parse_peer(member.peer);
    if (!peer || member.id == group_.status().member().self) continue;
    round_trips_.try_emplace(member.id);
    ping(peer->address, [this, id = member.id, address = peer->address](Duration /*with_connection*/) {
      ping(address, [this, id](Duration took) { round_trips_[id].observe(took); });
    });
  }
}

void NodeMetrics::ping(const std::string& address, std::function<void(Duration)> then) {
  const Instant sent = group_.loop().now();
  group_.client().ask(address, net::CancelWatch{}, sent + round_trip_max,
                      [this, life = lifetime_.watch(), sent, then = std::move(then)](const net::Reply& reply) {
                        if (!life.is_over() && reply.error.code == Code::ok) then(group_.loop().now() - sent);
                      });
}

}  // namespace zraft::etcd
