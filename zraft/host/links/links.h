// SPDX-License-Identifier: Apache-2.0
//
// The incoming connections of a host. Decides which are admitted and which are closed when memory is short, and tracks
// on which loop each one runs. A connection begins on the host's loop (inbound.h). It moves to the shard for which it
// carries work, and then bypasses the host (moved_link.h). All methods run on the loop of the host, unless they have an
// argument named `shard` or `from`.
#pragma once

#include "zraft/host/access/access.h"
#include "zraft/host/links/link_watches.h"

namespace zraft::host {

class Inbound;
class MovedLink;

// The limit on connections from other hosts. Each other host opens two for each of its shards.
constexpr std::size_t host_links_max = 8'000;

class Links {
 public:
  Links(const HostParts& parts, Access& access);
  ~Links();

  // --- for the host ---
  void accept(std::unique_ptr<node::Link> link);
  void close();  // Requires: the loops of the other shards have stopped
  // Tells the other side of a connection that no member here accepts its message.
  void turn_away(std::uint64_t link, net::TurnedAway told, std::size_t first_shard = 0);
  // Sends a watch event to its client. Call it on the loop of shard `from`. A slow client never slows down the group:
  // if it reads too slowly, all its watches end with an error.
  void deliver(std::size_t from, const WatchNotification& told);
  [[nodiscard]] Callers callers() const;
  void on_call_of_etcd(const std::string& remote);
  void add_transfers(net::Status& status) const;
  void add_load(monitoring::Load& load) const;

  // --- for the connections ---
  [[nodiscard]] const HostParts& parts() const { return parts_; }
  [[nodiscard]] Access& access() const { return access_; }
  [[nodiscard]] snapshots::RateLimiter& bulk_rate() { return bulk_rate_; }
  [[nodiscard]] Result<> admit(std::uint64_t link, const net::Hello& theirs, bool has_tls);
  void drop(std::uint64_t link);
  [[nodiscard]] Inbound* find(std::uint64_t link) const;  // null if the connection no longer exists
  using Moved = std::map<std::uint64_t, std::unique_ptr<MovedLink>>;
  [[nodiscard]] Moved& moved_to(std::size_t shard) { return moved_[shard]; }
  // Runs the task on the loop that has the watches of this connection. Call it on the loop of shard `from`.
  void with_watches(std::size_t from, std::uint64_t link, LinkWatches::Task task);
  [[nodiscard]] const Piece& encoded(std::size_t shard,
                                     const std::shared_ptr<const std::vector<node::Change>>& changes);

 private:
  struct CallOfEtcd {
    std::string from;
    Instant at;
    Instant logged;
  };
  struct Encoded {
    std::shared_ptr<const std::vector<node::Change>> changes;
    Piece bytes;
  };

  [[nodiscard]] LinkWatches* watches_at(std::size_t shard, std::uint64_t link) const;  // null if not on that shard
  [[nodiscard]] std::size_t host_links() const { return inbound_.size() - client_links_.size() - greeting_.size(); }
  void count_link_of(std::uint64_t run, bool is_open);
  void shed_clients_later();
  void shed_clients();

  const HostParts parts_;
  Access& access_;
  const Options& options_ = parts_.host.options;
  node::Loop& loop_ = parts_.host.loop();
  snapshots::RateLimiter bulk_rate_{loop_, options_.snapshot_rate};
  std::map<std::uint64_t, std::unique_ptr<Inbound>> inbound_;  // oldest first
  // For each shard, the connections that have moved to its loop.
  std::vector<Moved> moved_;
  // For each shard, a cache of the last watch event's encoded changes. The same changes often go to many watches.
  std::vector<Encoded> last_encoded_;
  std::uint64_t last_id_ = 0;
  std::set<std::uint64_t> greeting_;  // links without a hello yet
  // The connections of clients, by id, each with the memory that is reserved for it.
  std::map<std::uint64_t, std::shared_ptr<const void>> client_links_;
  // For each connection from another host, the id of that host's process (Hello::run).
  std::map<std::uint64_t, std::uint64_t> runs_;
  std::map<std::uint64_t, std::size_t> links_of_run_;
  bool will_shed_clients_ = false;
  std::optional<CallOfEtcd> call_of_etcd_;  // the last connection from an etcd member
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
