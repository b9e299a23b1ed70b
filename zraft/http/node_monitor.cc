// SPDX-License-Identifier: Apache-2.0
//
// See node_monitor.h.
#include "zraft/http/node_monitor.h"

#include <chrono>
#include <filesystem>
#include <set>
#include <utility>

#include "zraft/host/host_context.h"
#include "zraft/net/peer_name.h"

namespace zraft::http {
namespace {

constexpr Duration monitor_timeout = Duration::seconds(2);
constexpr Duration cluster_age_max = Duration::milliseconds(500);
// The minimum time to cache the cluster status, per member. A larger cluster's status takes more work to collect.
constexpr Duration cluster_age_for_each = Duration::microseconds(500);

}  // namespace

std::vector<DiskSpace> space_of(const std::vector<std::string>& directories) {
  std::vector<DiskSpace> found;
  for (const std::string& directory : std::set(directories.begin(), directories.end())) {
    std::error_code error;
    const auto space = std::filesystem::space(directory, error);
    if (!error) found.push_back({.directory = directory, .free = space.available, .total = space.capacity});
  }
  return found;
}

std::int64_t now_ms() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
}

NodeMonitor::NodeMonitor(node::Loop& loop, client::AsyncClient& client, host::EmbeddedAccess& access, Options options)
    : loop_(loop), client_(client), access_(access), options_(std::move(options)) {
  loop_.post(host::while_alive(lifetime_, [this] { sample(); }));
}

// Takes a sample of the host's load. While the host does not answer, the dashboard's plots have a gap.
void NodeMonitor::sample() {
  access_.read_host_load(
      host::while_alive(lifetime_, [this](const monitoring::Load& load, std::optional<std::uint64_t> lag) {
        activity_.add(loop_.now(), now_ms(), load.measured, lag);
        loop_.wake_at(loop_.now() + Activity::interval, host::while_alive(lifetime_, [this] { sample(); }));
      }));
}

void NodeMonitor::overview(OverviewScope scope, MoveOnlyFunction<void(std::size_t, MakeOverview)> then) {
  auto answer = [this, scope = std::move(scope), then = std::move(then)]() mutable {
    const auto own = cluster_->nodes.find(own_address_);
    client::Json of_node{{"node", own == cluster_->nodes.end() ? "" : own->second.name},
                         {"now_ms", now_ms()},
                         {"is_read_only", options_.is_read_only},
                         {"activity", activity_.json()}};
    then(cluster_->members.size(), [cluster = cluster_, notes = options_.notes, scope = std::move(scope),
                                    at = gathered_ms_, of_node = std::move(of_node)]() mutable {
      of_node.update(overview_of(*cluster, notes, scope, at));
      return client::line_of(of_node);
    });
  };
  if (cluster_ != nullptr && loop_.now() < fresh_until_) return answer();
  waiting_.emplace_back(std::move(answer));
  if (waiting_.size() == 1) gather();
}

void NodeMonitor::gather() {
  reader_.gather(loop_, client_, loop_.now() + monitor_timeout, [this](client::ClusterStatus found) {
    cluster_ = std::make_shared<const client::ClusterStatus>(std::move(found));
    gathered_ms_ = now_ms();
    fresh_until_ = loop_.now() + std::max(cluster_age_max, cluster_age_for_each * std::ssize(cluster_->members));
    for (node::Task& answer : std::exchange(waiting_, {})) answer();
  });
}

void NodeMonitor::metrics(MoveOnlyFunction<void(std::string)> then) {
  // read_host_load() has no deadline, so a timer races with its answer. Only the first call of `end` has an effect.
  const auto end = [once = std::make_shared<decltype(then)>(std::move(then))](std::string text) {
    if (*once != nullptr) std::exchange(*once, nullptr)(std::move(text));
  };
  const Instant deadline = loop_.now() + monitor_timeout;
  loop_.wake_at(deadline, host::while_alive(lifetime_, [end] { end({}); }));
  client_.ask(own_address_, net::GetStatus{}, deadline, [this, end](net::Reply reply) {
    auto* const status = std::get_if<net::Status>(&reply.body);
    if (status == nullptr) return end({});
    for (net::PeerStatus& peer : status->peers) {
      for (raft::Member& member : peer.membership.members) member.peer = net::name_in(member.peer);
    }
    auto show = [this, end, status = std::move(*status)](monitoring::Load load, std::optional<std::uint64_t> /*lag*/) {
      monitoring::Metrics metrics;
      load.memory = nullptr;
      add_node(metrics, status, load, space_of(options_.directories),
               options_.log == nullptr ? std::array<std::uint64_t, 4>{} : options_.log->counts());
      end(metrics.take());
    };
    access_.read_host_load(host::while_alive(lifetime_, std::move(show)));
  });
}

}  // namespace zraft::http
