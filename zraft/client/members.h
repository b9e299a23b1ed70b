// SPDX-License-Identifier: Apache-2.0
//
// Changes of the members of a group, for Client::change_members. New members start as learners, catch up, and become
// voters before old members are removed. An interrupted change can be repeated; only the remaining steps are done then.
// So can one that is complete.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "zraft/client/admin.h"
#include "zraft/net/status.h"

namespace zraft::client {

// A change of the members of a group. Peers are "name@host:port".
struct MemberChange {
  std::string group = {};                  // name of the group
  std::vector<std::string> voters = {};    // peers to make voters; they are added if they are not members
  std::vector<std::string> learners = {};  // peers to make members without a vote
  // Peers to remove. If a peer is also in `voters` or `learners`, it has lost its data: it is removed, and added again
  // as an empty member at the same address, with its priority and its note.
  std::vector<std::string> gone = {};
  // Election priorities of members, 1 by default. The leader hands over to an up-to-date voter with a higher priority.
  // A voter with priority 0 campaigns only after a long time without a leader.
  std::map<std::string, std::uint32_t> priorities = {};
  // If set: replace all members by `voters`, but only if the current members are these. Error otherwise: peers_changed.
  std::optional<std::vector<std::string>> only_if = {};
  // Peers that must be members already, so that a wrong name adds nobody. Error otherwise: bad_request.
  std::vector<std::string> present = {};
  // A text of 1 to 8,192 bytes for each of these members, such as the address of its own API. All members see it
  // (GroupView), until it is replaced or its member is removed. Not for groups that serve clients of etcd.
  std::map<std::string, std::string> notes = {};
  // A voter among `learners` keeps its vote. If `gone` has one peer, the new members become what it is, a voter or a
  // learner, and get its priority.
  bool keeps_kinds = false;
  // A peer that is to be removed and added again is left alone if its member runs. A peer in `gone` may be unknown.
  bool is_only_if_needed = false;
  bool is_forced = false;   // delete the data of such a peer even if the group has no majority without it
  bool is_dry_run = false;  // check the change, but do not make it
};

// Returns the leader with the highest term, or null if there is none.
[[nodiscard]] const MemberStatus* leader_of(const std::vector<MemberStatus>& rows);

// What a change of members is waiting for.
struct Waiting {
  // A member that is fetching a snapshot.
  struct Fetching {
    std::string peer = {};                // "name@host:port"
    net::SnapshotProgress progress = {};  // as its host reports it
    friend bool operator==(const Fetching&, const Fetching&) = default;
  };
  std::string what = {};                // a text for people
  std::vector<Fetching> fetching = {};  // snapshots that new members are fetching
  friend bool operator==(const Waiting&, const Waiting&) = default;
};

// Called on each change of the progress.
using Progress = std::function<void(const Waiting&)>;

}  // namespace zraft::client
