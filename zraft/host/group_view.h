// SPDX-License-Identifier: Apache-2.0
//
// What the member of a group in this process knows about its group: see LocalMember::view() in local_member.h. A member
// that is cut off from the others learns of changes late.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/raft/numbers.h"

namespace zraft::host {

struct GroupView {
  // Of the member in this process.
  enum class State : std::uint8_t {
    absent,     // this node has no member of the group yet
    runs,       // as a leader, a follower or a learner
    failed,     // it has stopped or cannot start: see `failure`. It may run again
    removed,    // from the group. Its data remains until it is destroyed
    destroyed,  // with its data, alone or as the end of the whole group
    stopped,    // the node or the handle has ended; no view follows
  };
  // A member of the group.
  struct Member {
    std::string peer = {};  // "name@host:port"
    bool is_voter = false;  // false: a learner
    std::string note = {};  // see MemberChange::notes
    // Only the leader knows this. The member has been silent for an election timeout, or takes longer than that to
    // catch up with its log or its state machine.
    bool is_lagging = false;
    friend bool operator==(const Member&, const Member&) = default;
  };

  State state = State::absent;  // of the member in this process
  // This member is the leader of `term`, and has applied all commands of earlier leaders.
  bool leads = false;
  raft::Term term = {};     // the latest that this member knows
  std::string leader = {};  // "name@host:port"; empty: unknown
  std::string self = {};    // this member, in the same form
  // As the newest entry of this member's log has them. A change that is not committed yet may be undone.
  std::vector<Member> members = {};
  Error failure = {};                 // in the state `failed`
  std::uint32_t program_version = 0;  // see LocalMember::program_version()
  raft::GroupId group_id = {};        // changes if the group is created again, restored or recovered

  // Returns the member with this "name@host:port", or null. For example: find(leader).
  [[nodiscard]] const Member* find(const std::string& peer) const {
    for (const Member& member : members) {
      if (member.peer == peer) return &member;
    }
    return nullptr;
  }
  friend bool operator==(const GroupView&, const GroupView&) = default;
};

}  // namespace zraft::host
