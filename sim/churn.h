// SPDX-License-Identifier: Apache-2.0
//
// Membership changes under faults. At random times, it makes one change to a group through the client library: add,
// remove or replace a member, promote or demote one, set a whole new membership, or transfer leadership. Some removed
// members are destroyed later, and two changes may be in progress at once.
// A host that loses its disk loses its member as well. That member is replaced before any other change and before
// another disk is lost, because a group survives only one such loss at a time (thesis 11.7.2).
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/nemesis.h"
#include "sim/operator.h"

namespace zraft::sim {

// Changes of members and leaders by an operator. Mean times; 0 disables a change.
struct ChurnPlan {
  Duration change_every{};
  Duration wipe_every{};                     // a host loses its disk, and its members are replaced
  Duration patience = Duration::seconds(2);  // the operator's timeout for one change
  std::size_t members_max = 5;
};

class Churn {
 public:
  struct Target {
    std::string name;
    raft::GroupId id;
  };

  // Requires: the referenced objects outlive this one.
  Churn(World& world, Operator& by, Nemesis& nemesis, const std::vector<std::unique_ptr<SimHost>>& hosts,
        ChurnPlan plan);

  void begin(std::vector<Target> groups);
  // Starts no new changes, except to replace lost members.
  void rest();
  // No change is in progress, and all lost members have been replaced.
  [[nodiscard]] bool is_idle() const;
  [[nodiscard]] const std::map<std::string, std::uint64_t>& counts() const { return counts_; }
  [[nodiscard]] std::vector<std::string> take_broken() { return std::exchange(broken_, {}); }

 private:
  // A member whose data is lost.
  struct Lost {
    raft::Member member;
    bool is_voter = false;
    // The peer that replaces it: on another host, or itself with a new id. Another attempt names the same one, because
    // it may have been started. Empty: not chosen yet, or no host is free.
    std::string successor;
  };
  struct Group {
    Target target;
    std::size_t under_way = 0;
    std::vector<Lost> lost;
    bool is_replacing = false;
    bool is_alone = false;  // the change that is under way; no other one begins
    std::optional<std::string> removed;  // a removed member whose data still exists
  };

  void repeat_changes(Group& group);
  void repeat_losses();
  void change(Group& group);
  [[nodiscard]] std::optional<client::MemberChange> draw_change(const Group& group, const raft::Membership& now);
  [[nodiscard]] client::MemberChange draw_set(const raft::Membership& now);
  void perform(Group& group, const std::string& what, client::MemberChange change);
  void transfer(Group& group, const raft::Membership& now);
  void destroy_removed(Group& group, const raft::Membership& now);
  void add_under_second_name(Group& group, const raft::Membership& now);
  void lose_a_disk();
  void take_disk_of(SimHost& host);
  void replace_members_at(SimHost& host);
  void replace_lost(Group& group);
  void end(Group& group, const std::string& what, const Error& error);
  [[nodiscard]] static bool is_lost(const Group& group, raft::NodeId member);
  [[nodiscard]] bool can_lose(const Group& group, const SimHost& host) const;
  // The address of a host without a member of the group. Empty: there is none. Two members on one host could not fail
  // independently of each other.
  [[nodiscard]] std::optional<std::string> draw_address(const Group& group, const raft::Membership& now);

  World& world_;
  Operator& operator_;
  Nemesis& nemesis_;
  const std::vector<std::unique_ptr<SimHost>>& hosts_;
  const ChurnPlan plan_;
  Random random_;
  std::vector<std::unique_ptr<Group>> groups_;
  bool is_resting_ = true;
  std::map<std::string, std::uint64_t> counts_;
  std::vector<std::string> broken_;
};

// The only name under which the host at this address accepts a member.
[[nodiscard]] std::string peer_at(const std::string& address);

}  // namespace zraft::sim
