// SPDX-License-Identifier: Apache-2.0
//
// What the etcd API knows of this node's member of a group. Listeners learn of all status changes from this class.
//
// The host reports a new role, leader, membership, version, alarm or authentication at once (net::AwaitStatus). Each
// report triggers a *check*: this class reads the status, and then sends the member a test query. An idle, healthy
// member is checked once a minute. While something is wrong, or requests fail, it is checked once a second. Counters
// and problems change without a report: call learn() before you show them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/client/async_client.h"
#include "zraft/etcd/group/group_options.h"

namespace zraft::etcd {

class MemberStatus {
 public:
  struct Owner {
    // Sends the member a test query. Reports whether the member answers in time, with every revision that clients have
    // seen.
    std::function<void(MoveOnlyFunction<void(bool is_current)>)> probe;
    // Called when the group was destroyed, and then created or restored again.
    std::function<void()> on_replaced;
  };

  // Requires: the references outlive this object, and `client` runs no callback after this object is destroyed.
  MemberStatus(node::Loop& loop, client::AsyncClient& client, const GroupOptions& options, Owner owner);
  ~MemberStatus() { loop_.cancel(timer_); }
  MemberStatus(const MemberStatus&) = delete;
  MemberStatus& operator=(const MemberStatus&) = delete;

  // Status of this node's member, or else of the leader or another node's member.
  [[nodiscard]] const net::PeerStatus& member() const { return member_; }
  [[nodiscard]] bool has_member() const { return !absence_; }  // this node runs a member
  // The reason why no member runs on this node; empty if a member runs or the reason is unknown.
  [[nodiscard]] std::string absence() const { return absence_.value_or(""); }
  // A problem of the node itself, not of a member, that keeps it from being ready (net::NodeStatus::problem), or empty.
  [[nodiscard]] const std::string& node_problem() const { return node_problem_; }
  [[nodiscard]] bool leads() const { return has_member() && member_.is(net::MemberRole::leader); }
  // True if the member answers in time, and has every revision that clients have seen.
  [[nodiscard]] bool is_current() const { return is_current_; }
  // True if this node's member keeps up: it is current, applies the committed entries, and reports no problem.
  [[nodiscard]] bool follows() const { return has_member() && is_current_ && !is_stalled_ && member_.problem.empty(); }
  // True if the member knows no leader, and does not expect one soon: it is not connected to a quorum, or it has had no
  // leader for three times GroupOptions::step_timeout().
  [[nodiscard]] bool is_cut_off() const;
  // True if the group's store supports etcd's revisions, and the group version (base/versions.h) is at least `version`.
  [[nodiscard]] bool store_has(std::uint16_t version) const {
    return member_.has_revisions && member_.version >= version;
  }
  [[nodiscard]] std::uint64_t cluster_id() const { return cluster_id_; }
  [[nodiscard]] std::uint64_t member_id() const { return member_id_; }  // the member's id as etcd's clients see it
  // The current term. It is at least the term of every answer so far.
  [[nodiscard]] raft::Term term() const { return std::max(member_.term, client_.term()); }
  // Increases when the group is replaced by another group with the same name.
  [[nodiscard]] std::uint64_t generation() const { return generation_; }
  // Returns why this node cannot serve clients now, or an empty string if it can.
  [[nodiscard]] std::string problem() const;
  // Like problem(), but only for problems that concern the leader.
  [[nodiscard]] std::string leader_problem() const;

  // Reads the status now.
  void learn(MoveOnlyFunction<void()> then);
  // Schedules a check of the member within a second.
  void suspect();
  void note_current() { is_current_ = true; }
  // Calls `listener` whenever the status may have changed, until `life` is over. `listener` must not call listen().
  void listen(node::Lifetime::Watch life, std::function<void()> listener);

 private:
  [[nodiscard]] bool take(const net::Reply& reply);
  [[nodiscard]] std::string another_node();
  void end_learning(Instant asked, bool has_answer);
  void tell_listeners();
  void check_at(Instant due);
  void arm();
  void check();
  void await_report();

  node::Loop& loop_;
  client::AsyncClient& client_;
  const GroupOptions& options_;
  const Owner owner_;
  std::vector<std::pair<node::Lifetime::Watch, std::function<void()>>> listeners_;

  net::PeerStatus member_;
  std::optional<std::string> absence_ = "";  // why no member runs here; nullopt if a member runs
  std::string node_problem_;
  std::uint64_t cluster_id_ = 0;
  std::uint64_t member_id_ = 0;
  std::uint64_t generation_ = 0;
  std::optional<Instant> silent_since_;  // since when no member has answered a status request
  std::optional<Instant> leaderless_since_;
  std::size_t others_failed_ = 0;  // consecutive failed status requests to other nodes

  bool is_current_ = false;
  // True if the member has still not applied the entries that were already committed at an earlier check.
  bool is_stalled_ = false;
  raft::Index committed_;  // the member's commit index at the time `sampled_`
  Instant sampled_;

  std::optional<Instant> checked_;  // when the last check began; nullopt while a check runs
  Instant due_ = Instant::never();  // when the next check is due
  node::TimerId timer_;
  // The stamp of the host's last reply to net::AwaitStatus. The host changes the stamp whenever the member's status
  // changes. nullopt while the next such request is in flight.
  std::optional<raft::Index> stamp_ = raft::Index{};
};

}  // namespace zraft::etcd
