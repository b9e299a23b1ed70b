// SPDX-License-Identifier: Apache-2.0
//
// The latest changes of the leader, as one member saw them, with the reason if the member knows it. The new leader
// knows why it campaigned, and a leader why it stepped down. `zraft why` merges the histories of all members.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "zraft/base/queue.h"
#include "zraft/monitoring/measurements.h"
#include "zraft/net/status.h"
#include "zraft/raft/output.h"

namespace zraft::monitoring {

class LeaderHistory {
 public:
  static constexpr std::size_t changes_max = 16;

  // `self` and `peer` are "name@host:port": this member, and that of the event. `heard` is when this member last heard
  // its leader. Returns the cause if the event begins an election.
  std::optional<Measurements::Cause> on_event(const raft::Event& event, const std::string& self,
                                              const std::string& peer, Instant heard, Instant now);
  // Oldest first.
  [[nodiscard]] std::vector<net::LeaderChange> changes(Instant now) const;
  // The number of terms in which this member has known a leader, since its start.
  [[nodiscard]] std::uint64_t leaders_seen() const { return leaders_seen_; }

 private:
  struct Change {
    Instant at;
    raft::Term term;
    std::string leader;
    std::string why;
  };
  void add(Change change);

  Queue<Change> changes_;
  std::uint64_t leaders_seen_ = 0;
  std::string
      leader_;  // the last leader that this member followed, since its start and since it led itself; empty: none
  std::string why_;     // the reason to campaign
  bool is_leader_gone_ = false;  // the process of `leader_` has ended
};

}  // namespace zraft::monitoring
