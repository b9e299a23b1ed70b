// SPDX-License-Identifier: Apache-2.0
//
// Members that cannot run because their files are damaged or do not match. The other members of the host run. For its
// group, a member in quarantine is down: it neither votes nor acknowledges. Its log is not changed, so its promises
// still hold when it runs again.
//
//   prepare_peer() --fails--> here --.      (so does the state machine of a member that runs)
//                              ^     |-- its snapshot is missing: another member sends a message --> fetch one -.
//                              |     '-- the disk was full or failed: after a pause -----------------------------|
//                              '------------------------- fails again ---------------------------- start again <-'
//
// A member with a gap in its log may wait for a snapshot that never comes, because the lost entries were not committed.
// So if a leader is there and sends none, the member gives up its entries, and is incomplete (raft/lost_entries.cc).
//
// It still sends its snapshot to the other members, so that those that are damaged in different places repair each
// other. It leaves the quarantine only when it runs again, or is removed from its group or destroyed. All methods run
// on the loop of the shard.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "zraft/directories/catalogue.h"
#include "zraft/host/bystander.h"
#include "zraft/host/options.h"
#include "zraft/host/peer_start.h"
#include "zraft/node/loop.h"
#include "zraft/node/network.h"
#include "zraft/node/storage.h"
#include "zraft/node/transport.h"
#include "zraft/raft/core.h"
#include "zraft/snapshots/peer_snapshots.h"

namespace zraft::host {

class Quarantine {
 public:
  struct Owner {
    std::function<std::unique_ptr<snapshots::PeerSnapshots>(const directories::CatalogueEntry&,
                                                            snapshots::PeerSnapshots::Found)>
        snapshots_of;
    std::function<std::unique_ptr<node::GroupLog>(const directories::CatalogueEntry&)> log_of;
    std::function<std::unique_ptr<node::Transport>(const directories::CatalogueEntry&)> transport_of;
    // Tries to start a member. add() or remove() must follow.
    std::function<void(const directories::CatalogueEntry&, raft::Recovered)> start_again;
    std::function<void(directories::PeerKey)> removed;  // from its group; must not call this object
  };

  // `loop` must outlive this object.
  Quarantine(node::Loop& loop, Duration election_timeout, Owner owner)
      : loop_(loop), election_timeout_(election_timeout), owner_(std::move(owner)) {}
  ~Quarantine();
  Quarantine(const Quarantine&) = delete;
  Quarantine& operator=(const Quarantine&) = delete;

  // Whether a member with this problem may run again later without help: its disk was full, or had an error.
  [[nodiscard]] static bool may_pass(Code problem) {
    return problem == Code::io || problem == Code::no_space || problem == Code::busy;
  }
  // Requires: prepared.problem.
  void add(const directories::CatalogueEntry& entry, PreparedPeer prepared);
  // The log of this member, and the newest membership in it. Null: it is not in quarantine.
  [[nodiscard]] const raft::Recovered* log_of(directories::PeerKey key) const;
  [[nodiscard]] const raft::Membership* membership_of(directories::PeerKey key) const;
  // Why this member cannot run. Null: it is not in quarantine, or is being started.
  [[nodiscard]] const Error* find(directories::PeerKey key) const;
  [[nodiscard]] std::optional<snapshots::SnapshotFetcher::Progress> fetching(directories::PeerKey key) const;
  [[nodiscard]] std::vector<Error> problems() const;  // of all members in quarantine
  [[nodiscard]] std::vector<directories::PeerKey> with_gaps() const;
  // The log whose snapshots may be sent to `to`, although they are damaged. Empty: none may. `outsider`: see Shard.
  [[nodiscard]] std::optional<raft::GroupId> log_to_offer(directories::PeerKey key, raft::NodeId to,
                                                          const node::Principal* outsider) const;
  // Receives a message for this member from the address `host`, which serves its snapshots at `bulk_address`. Each
  // may be empty. Requires: log_of(key).
  void receive(directories::PeerKey key, const raft::Message& message, const std::string& host,
               const std::string& bulk_address);
  // Returns the tasks that may still use the files of the member; null: there are none.
  std::shared_ptr<snapshots::TaskQueue> remove(directories::PeerKey key);

 private:
  struct Peer {
    directories::CatalogueEntry entry;
    Error why;
    raft::Recovered recovered;
    std::vector<raft::Position> damaged;  // snapshots
    bool lacks_snapshot = false;
    raft::Index snapshot_min;
    std::optional<Instant> led_since;  // when it first heard a leader while no member sent it a snapshot
    std::optional<raft::NodeId> last_heard;  // the gap may hide every membership
    bool is_starting = false;
    Duration pause;                            // before the next attempt
    Instant next;                              // the earliest time of the next attempt
    bool is_writing = false;                   // a new term is written before a snapshot is fetched
    std::unique_ptr<node::GroupLog> log;       // while fetching
    std::unique_ptr<snapshots::PeerSnapshots> snapshots;  // while fetching
    std::unique_ptr<node::Transport> transport;
    std::unique_ptr<Bystander> bystander;
    node::TimerId timer;
  };

  void ask(directories::PeerKey key);
  void fetch(Peer& peer, const raft::Message& message, const std::string& address);
  void give_up_gap(Peer& peer);
  void restart_soon(directories::PeerKey key);
  void restart(directories::PeerKey key);

  node::Loop& loop_;
  const Duration election_timeout_;
  const Owner owner_;
  std::map<directories::PeerKey, Peer> peers_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
