// SPDX-License-Identifier: Apache-2.0
//
// What a shard shares with its members: the log, the connections to other hosts, and the measurements. The shard owns
// the context, which outlives every member. It is used only on the loop of the shard.
#pragma once

#include <algorithm>
#include <memory>

#include "zraft/directories/catalogue.h"
#include "zraft/host/host_context.h"
#include "zraft/host/leader_waits.h"
#include "zraft/monitoring/measurements.h"
#include "zraft/monitoring/slow_requests.h"
#include "zraft/net/peer_mesh.h"
#include "zraft/node/room_history.h"
#include "zraft/roles/role_reader.h"
#include "zraft/session/watches.h"
#include "zraft/snapshots/peer_snapshots.h"
#include "zraft/storage/wal.h"

namespace zraft::host {

// An event of a watch. Like net::WatchEvent, but all watches share one copy of the changes.
struct WatchNotification {
  session::WatchId watch;
  net::WatchEvent::What what = net::WatchEvent::What::changed;
  bool is_last = false;
  raft::Index index;
  std::shared_ptr<const std::vector<node::Change>> changes;  // null if the event has no changes
  Error error;
};

// Callbacks through which a shard notifies its host.
struct ShardEvents {
  std::function<void(const Error&)> failed;  // the disk has failed; called once
  // Notifies the sender on the connection `link` that no member here accepts its message.
  std::function<void(std::uint64_t link, net::TurnedAway)> turn_away;
  // Sends an event to the connection that set the watch. `shard` is the number of the calling shard.
  std::function<void(std::size_t shard, const WatchNotification&)> tell_watch;
  // Reports the access roles, as read from this shard's member of the group `_roles`. If that member has stopped, the
  // report has the state `unknown` and lists no hosts. If the member was deleted, the state is `off`.
  std::function<void(roles::KnownRoles)> roles_read;
  std::function<void(raft::GroupId, std::vector<Bytes>)> roots_read;  // reports the group's users with the role root
  std::function<void(const std::string& group, KeyFinder keys)> member_runs;
};

struct ShardContext {
  const HostContext& host;
  const std::size_t number = 0;
  const ShardEvents events;
  Random random;
  // An id that the data, log and snapshot directories share, to show that they belong together.
  const std::uint64_t directory_id = 0;
  const ShardSeams& seams = host.seams[number];
  const Options& options = host.options;
  node::Loop& loop = seams.loop;
  snapshots::RateLimiter scrub_rate{loop, std::max<std::uint64_t>(options.scrub_rate / host.seams.size(), 1)};
  monitoring::Measurements measurements = {};
  monitoring::SlowRequests slow_requests{loop, options.slow_request};
  Instant promised_until = {};  // members elect no leader before this time; see raft::Config
  net::Hello hello = {};
  std::uint64_t members_ended = 0;
  bool has_failed = false;                 // true once the shard's log has failed
  std::unique_ptr<storage::Wal> wal = {};  // `wal` and `mesh` are null until the log has been read
  std::unique_ptr<net::PeerMesh> mesh = {};
  LeaderWaits leader_waits{loop};
  std::function<void(directories::PeerKey)> on_member_started = {};
  node::RoomHistory own_room = {};
  node::Lifetime lifetime = {};

  // Logs a line that begins with the member's name.
  void say(LogLevel level, const directories::CatalogueEntry& member, const std::string& text) const {
    host.say(level, "group " + member.group + ": " + member.peer + text);
  }
};

}  // namespace zraft::host
