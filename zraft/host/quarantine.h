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
// It still sends its snapshot to the other members, so that those that are damaged in different places repair each
// other. All methods run on the loop of the shard.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "zraft/directories/catalogue.h"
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
    // Writes the entries of this member to the log again.
    std::function<void(const directories::CatalogueEntry&, const std::vector<raft::Record>&)> rewrite;
    // Starts a member that has just left the quarantine. If it fails, it is added again.
    std::function<void(const directories::CatalogueEntry&, raft::Recovered)> start_again;
  };

  // `loop` must outlive this object.
  Quarantine(node::Loop& loop, Owner owner) : loop_(loop), owner_(std::move(owner)) {}
  ~Quarantine();
  Quarantine(const Quarantine&) = delete;
  Quarantine& operator=(const Quarantine&) = delete;

  // Whether a member with this problem may run again later without help: its disk was full, or had an error.
  [[nodiscard]] static bool may_pass(Code problem) {
    return problem == Code::io || problem == Code::no_space || problem == Code::busy;
  }
  // Requires: prepared.problem.
  void add(const directories::CatalogueEntry& entry, PreparedPeer prepared);
  // Why this member cannot run. Null: it is not in quarantine.
  [[nodiscard]] const Error* find(directories::PeerKey key) const;
  [[nodiscard]] std::optional<snapshots::SnapshotFetcher::Progress> fetching(directories::PeerKey key) const;
  [[nodiscard]] std::vector<Error> problems() const;  // of all members in quarantine
  // The log whose snapshots may be sent to `to`, although they are damaged. Empty: none may. `outsider`: see Shard.
  [[nodiscard]] std::optional<raft::GroupId> log_to_offer(directories::PeerKey key, raft::NodeId to,
                                                          const node::Principal* outsider) const;
  // Receives a message for this member. `address`: where the sender serves its snapshots. Requires: find(key).
  void receive(directories::PeerKey key, const raft::Message& message, const std::string& address);
  // Rewrites the log entries of this member, so that old segments can be removed. Does nothing if it is not here.
  void free_log(directories::PeerKey key);
  // Removes a destroyed member. Returns the tasks that may still use its files; null: there are none.
  std::shared_ptr<snapshots::TaskQueue> remove(directories::PeerKey key);

 private:
  struct Peer {
    directories::CatalogueEntry entry;
    Error why;
    raft::Recovered recovered;
    std::vector<raft::Position> damaged;  // snapshots
    bool lacks_snapshot = false;
    Instant next;                              // the earliest time of the next attempt
    bool is_writing = false;                   // a new term is written before a snapshot is fetched
    std::unique_ptr<node::GroupLog> log;       // while fetching
    std::unique_ptr<snapshots::PeerSnapshots> snapshots;  // while fetching
    std::unique_ptr<node::Transport> transport;
    node::TimerId timer;
  };

  void ask(directories::PeerKey key);
  void fetch(Peer& peer, const raft::Message& message, const std::string& address);
  void restart_soon(directories::PeerKey key);
  void restart(directories::PeerKey key);

  node::Loop& loop_;
  const Owner owner_;
  std::map<directories::PeerKey, Peer> peers_;
  std::map<directories::PeerKey, Duration> pauses_;  // before the next attempt; kept when a member leaves
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
