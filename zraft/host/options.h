// SPDX-License-Identifier: Apache-2.0
//
// The options of a host, and the state machines that it can run. The comments in this header are the description of the
// options. server/zraftd.toml has the settings of the server.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/node/disk_state_machine.h"
#include "zraft/node/settings.h"
#include "zraft/node/state_machine.h"
#include "zraft/raft/replication_limits.h"

namespace zraft::host {

struct HostMemory;

// Where a state machine with its own storage lives.
using MachinePlace = node::MachinePlace;

// Creates state machines. A new state machine is empty, unless it has its own storage and finds its previous state
// there. Converts from a function that takes a MachinePlace or nothing, and returns a std::unique_ptr of a StateMachine
// or a DiskStateMachine, or a Result of one. Several threads may call this function at the same time.
class Factory {
 public:
  // The result of make().
  using Made = Result<std::unique_ptr<node::StateMachine>>;

  Factory() = default;  // make() fails with `unsupported`
  template <class Make>
    requires(!std::is_same_v<std::decay_t<Make>, Factory>)
  Factory(Make make) {  // implicit, so that Backends can be a list of functions
    if constexpr (std::is_invocable_v<Make, const MachinePlace&>) {
      make_ = [make = std::move(make)](const MachinePlace& place) mutable { return made_of(make(place)); };
    } else {
      make_ = [make = std::move(make)](const MachinePlace&) { return made_of(make()); };
    }
  }
  // Creates a state machine. Errors: those of the function, and unsupported (there is none).
  [[nodiscard]] Made make(const MachinePlace& place) const {
    if (make_ == nullptr) return fail(Code::unsupported, "this backend has no factory");
    return make_(place);
  }

 private:
  template <class Any>
  static Made made_of(Any made) {
    if constexpr (std::is_convertible_v<Any, Made>) {
      return made;
    } else {
      Result<std::unique_ptr<node::DiskStateMachine>> on_disk = std::move(made);
      return on_disk ? Made(node::as_state_machine(std::move(*on_disk))) : fail(on_disk);
    }
  }

  std::function<Made(const MachinePlace&)> make_;
};

// State machines by name. A group names its backend when it is created (client::NewGroup::backend, `zraft create
// --backend`).
using Backends = std::map<std::string, Factory>;

// Requests of clients that are written to the audit log. Refused ones are included.
enum class Audit : std::uint8_t {
  none,
  admin,   // changes of groups, members and roles
  writes,  // also writes of keys
};

// What has happened to a member of this host.
struct MemberEvent {
  enum class What : std::uint8_t {
    leadership_start,  // it leads, and has applied all entries of earlier terms
    leadership_end,    // follows each start, also if the member fails, is removed or destroyed, or the host stops
    failed,            // it has stopped, or cannot start; the other members of the host go on
    program_version,   // it starts, or the version of the program that its group has reached was raised
  };
  What what = What::failed;           // decides which of the other fields are set
  std::string group = {};             // name
  raft::Term term = {};               // of the leadership
  Error why = {};                     // of a failure. An attempt that fails for the same reason is not reported again
  bool was_running = false;           // of a failure; false: the member cannot start
  bool is_retried = false;            // of a failure: the member starts again by itself when that is possible
  std::uint32_t program_version = 0;  // see Options::program_version
};

// Options of a host.
struct Options {
  std::string name = {};    // name of this host in "name@host:port"; cannot be changed once the data directory exists
  std::string listen = {};  // "host:port", for connections from other hosts and clients
  // Name of the cluster, 1 to 64 of the characters "a-z A-Z 0-9 . _ -". Hosts of different clusters refuse each other.
  // Empty: any.
  std::string cluster = {};
  Duration election_timeout = Duration::milliseconds(300);  // the minimum; the timeouts are random, up to twice this
  Duration heartbeat_interval{};                            // 0: a fifth of election_timeout
  node::SyncMode sync_mode = node::SyncMode::durable;       // when a write is acknowledged
  std::size_t max_segment_size = std::size_t{16} << 20;     // size of a log file
  // Target size of the log on disk, for all groups together. Above it, the groups that need the oldest log files write
  // a snapshot early and drop their entries. At least two log files for each shard. 0: no target.
  std::uint64_t max_log_size = std::uint64_t{2} << 30;

  // Where this process serves the API of etcd, "host:port". Other hosts tell it their clients. Empty: nowhere.
  std::string etcd_address = {};

  // Memory for all stores of the backend `memory` together. The default quota of each follows from it.
  // Their histories may take a quarter more. 0: no limit.
  std::uint64_t quota_bytes = 0;

  // --- limits of each group ---
  std::size_t command_bytes_max = std::size_t{2} << 20;       // beyond: too_large
  std::size_t uncommitted_bytes_max = std::size_t{64} << 20;  // uncommitted entries of a leader; beyond: busy
  std::size_t log_bytes_max = std::size_t{4} << 30;           // log entries in memory; beyond: busy
  std::size_t log_bytes_retained = std::size_t{8} << 20;      // kept before the newest snapshot, for lagging members

  // --- snapshots ---
  node::SnapshotRules snapshots = {};  // when a member writes a snapshot; earlier if log_bytes_max needs that
  std::size_t snapshot_backups = 0;    // number of older snapshots to keep in addition to the newest
  Duration snapshot_backup_age{};      // their maximum age relative to the newest, in cluster time; 0: no limit
  std::uint64_t snapshot_rate = 0;     // maximum rate of all snapshots sent, in bytes per second; 0: no limit
  // Maximum rate of the background checks of snapshots, in bytes per second; log files are checked with the same rate.
  // All files are checked twice a day. 0: no checks.
  std::uint64_t scrub_rate = std::uint64_t{16} << 20;
  // Address where other hosts fetch snapshots, "host:port"; port 0: any free one. Empty: the same as `listen`.
  std::string snapshot_listen = {};

  // --- connections and requests ---
  Duration request_timeout{};  // for requests without a timeout of their own; 0: twice election_timeout
  // Maximum number of client connections; further ones are closed. Connections from other hosts do not count.
  std::size_t client_links_max = 10'000;
  // Maximum number of connections without a first message. Above it, the oldest of them is closed.
  std::size_t greeting_links_max = 1'000;
  Duration hello_timeout = Duration::seconds(5);  // for the first message of a connection; then it is closed
  std::size_t requests_per_link_max = 10'000;     // in flight; beyond: busy
  // Maximum size of the send queue of a connection. Above it, the connection of a client is closed, and messages to
  // another host are dropped and sent again later.
  std::size_t link_queue_bytes_max = std::size_t{64} << 20;
  raft::ReplicationLimits replication = {};  // limits of the entries in flight to each member
  // Requests that take longer are logged, but at most one a second for each shard. 0: none.
  Duration slow_request = Duration::milliseconds(500);
  Audit audit = Audit::admin;  // requests that are logged with the name of the client; needs TLS
  // Idle time after which a group stops its heartbeats, until its next request. Hosts then monitor each other once for
  // all groups. 0: twice election_timeout; negative: never.
  Duration quiesce_after{};

  // --- watches ---
  // Size of the change history of each group. An interrupted watch resumes if the history has all changes that it
  // missed.
  std::size_t watch_history_bytes = std::size_t{1} << 20;
  // Maximum size of the send queue of a connection with watches, at most half of link_queue_bytes_max. Above it, the
  // watches end with `busy`.
  std::size_t watch_queue_bytes_max = std::size_t{16} << 20;

  // Number of entries after which members compare their states. Must be the same on all hosts. 0: 4,096. For tests.
  std::uint64_t entries_compared = 0;
  std::uint16_t version = 0;  // the latest version that this host supports. 0: that of this build. For tests
  std::uint64_t seed = 1;     // of all random numbers. A Node ignores it, and takes a seed from the system
  // Allows reads by lease while this host leads, and grants leases while it follows. Leases rely on clocks that run at
  // nearly the same speed. The hosts of a group may differ, but a leader has a lease only if this option is set on its
  // own host and on enough others to form a majority.
  bool lease_reads = false;
  bool check_laws = false;  // checks the invariants of Raft after each step, for tests

  // --- callbacks; they may be null. They run on the loops of the host, so they must not block. A callback that is slow
  // or throws is reported in the log. They are also called while the host stops, so what they use must outlive it ---

  // Called for the events leadership_start and leadership_end of `on_member`.
  std::function<void(const std::string& group, bool leads)> on_leadership = {};
  // Called once, when all members of this host run, or with the reason why the host cannot run and should end.
  std::function<void(const Result<>&)> on_loaded = {};
  // Called once, if the disk of the log fails. The host then acknowledges no more writes and should end. Unless
  // `on_member` is set, a Node also calls this when a member fails, and the other members go on (embed.h).
  std::function<void(const Error&)> on_failed = {};

  // The "host:port" at which hosts that do not know this one yet answer it. Empty: the address of `listen`.
  std::string advertised = {};
  // true: `listen` serves only other hosts. Clients can read the status and upgrade a group, and nothing else.
  bool serves_only_peers = false;

  // Called on the thread of the group, like the other callbacks.
  std::function<void(const MemberEvent&)> on_member = {};
  // The latest version of your own commands and snapshots that this program supports. A group begins with 0. An upgrade
  // raises it to the latest version of all its members. A member does not run in a program that is too old for it.
  std::uint32_t program_version = 0;

  // While the send queue of a connection is above this size, a query with a large answer gets `busy`. 0: no limit.
  std::size_t query_queue_bytes_max = 0;
  // Memory for the requests in flight and the watches of all client connections; beyond: busy.
  struct RequestMemory {
    std::size_t bytes_max = 0;           // of all together
    std::atomic<std::size_t> bytes = 0;  // in use
  };
  std::shared_ptr<RequestMemory> request_memory = {};  // null: no limit
  // Internal: what the host draws from the memory of zraftd. Null: only the limits above hold.
  std::shared_ptr<HostMemory> memory = {};

  // Nodes, each "name@host:port", that take the place of a voter which has been silent for `spare_after`. This applies
  // to the groups that this node leads, so give all nodes the same. A spare must run, and have the backend. It first
  // catches up as a learner. A group replaces one voter at a time, and only while the others are a working majority.
  // The voter is then removed, and stays out if it returns. Empty: no member is replaced automatically.
  std::vector<std::string> spares = {};
  Duration spare_after = Duration::seconds(600);  // should be longer than any restart or maintenance of a node

  // A leader hands over if its state machine falls behind those of the others, or hangs in a query. A call of the state
  // machine counts for that only when it has run for this time. 0: at once.
  Duration machine_patience{};

  // The "host:port" of the other nodes with which this one is about to form or join groups. If it starts empty, and has
  // TLS, it refuses clients until a majority of these nodes and itself has told whether there are roles.
  std::vector<std::string> initial_nodes = {};

  // A node that leads clearly more groups than another one slowly hands some over to members with the same priority.
  // A leader that was chosen with a transfer stays. false: this node neither gives nor takes leaders in this way.
  bool balance_leaders = true;
};

// Returns all problems of the options. A host with any of them does not start.
[[nodiscard]] std::vector<Error> problems_of(const Options& options);

}  // namespace zraft::host
