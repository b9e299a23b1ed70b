// SPDX-License-Identifier: Apache-2.0
//
// What the member of a group in this process knows about its group: see LocalMember::view() in local_member.h. A member
// that is cut off from the others learns of changes late. A member that was removed while its node was down learns of
// that about ten election timeouts after it has reached the leader again. A member that has failed may need longer.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/raft/numbers.h"

namespace zraft::host {

struct GroupView {
  // The state of the member in this process.
  enum class State : std::uint8_t {
    absent,     // this node has no member of the group yet
    runs,       // the member runs as a leader, a follower or a learner
    failed,     // the member has stopped or cannot start (see `failure`); it may run again later
    removed,    // the member was removed from the group; its data remains until it is destroyed
    destroyed,  // the member and its data were deleted, either alone or with the whole group
    stopped,    // the node or the handle has ended; no view follows
  };
  // A member of the group.
  struct Member {
    std::string peer = {};  // "name@host:port"
    bool is_voter = false;  // false: a learner
    std::string note = {};  // see MemberChange::notes
    // True if the member has been silent for an election timeout, or if its log or its state machine needs longer than
    // an election timeout to catch up. Only the leader's view has this information.
    bool is_lagging = false;
    friend bool operator==(const Member&, const Member&) = default;
  };

  State state = State::absent;  // of the member in this process
  // This member is the leader of `term`, and has applied all commands of earlier leaders.
  bool leads = false;
  raft::Term term = {};     // the latest term that this member knows
  std::string leader = {};  // "name@host:port"; empty: unknown
  std::string self = {};    // this member, in the same form
  // The members according to the newest entry in this member's log. An uncommitted change may still be undone.
  std::vector<Member> members = {};
  Error failure = {};                 // the reason, if the state is `failed`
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
