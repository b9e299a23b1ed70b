// SPDX-License-Identifier: Apache-2.0
//
// What the API of etcd knows of this node's member of a group, and the one source that tells of its changes.
//
// The host reports a new role, leader, membership, version, alarm or authentication at once (net::AwaitStatus). Each
// report leads to a *check*: the status is read, and then the member must answer a query. So an idle, healthy member
// causes one check a minute. While something is wrong, or requests fail, there is one a second. Figures and problems
// change without a report: call learn() before you show them.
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
    // Asks the member, and tells whether it answers in time, with every revision that clients have seen.
    std::function<void(MoveOnlyFunction<void(bool is_current)>)> probe;
    // The group was destroyed, and then created or restored again.
    std::function<void()> on_replaced;
  };

  // Requires: the references outlive this object, and no callback of `client` runs after it.
  MemberStatus(node::Loop& loop, client::AsyncClient& client, const GroupOptions& options, Owner owner);
  ~MemberStatus() { loop_.cancel(timer_); }
  MemberStatus(const MemberStatus&) = delete;
  MemberStatus& operator=(const MemberStatus&) = delete;

  // Status of this node's member, or else of the leader or another node's member.
  [[nodiscard]] const net::PeerStatus& member() const { return member_; }
  [[nodiscard]] bool has_member() const { return !absence_; }  // this node runs a member
  // Why no member runs here, if that is known.
  [[nodiscard]] std::string absence() const { return absence_.value_or(""); }
  [[nodiscard]] const std::string& node_problem() const { return node_problem_; }  // see net::NodeStatus
  [[nodiscard]] bool leads() const { return has_member() && member_.is(net::MemberRole::leader); }
  // The member answers in time, and has every revision that clients have seen.
  [[nodiscard]] bool is_current() const { return is_current_; }
  // The member also applies what is committed.
  [[nodiscard]] bool follows() const { return has_member() && is_current_ && !is_stalled_ && member_.problem.empty(); }
  // The member knows no leader, and not just for an election: it reaches no quorum, or has been without one for long.
  [[nodiscard]] bool is_cut_off() const;
  // The store has the features of this version of a group (base/versions.h).
  [[nodiscard]] bool store_has(std::uint16_t version) const {
    return member_.has_revisions && member_.version >= version;
  }
  [[nodiscard]] std::uint64_t cluster_id() const { return cluster_id_; }
  [[nodiscard]] std::uint64_t member_id() const { return member_id_; }  // as clients see it
  // At least the term of every answer so far.
  [[nodiscard]] raft::Term term() const { return std::max(member_.term, client_.term()); }
  // Increases when the group is replaced by another group with the same name.
  [[nodiscard]] std::uint64_t generation() const { return generation_; }
  // Returns why this node cannot serve clients now, or an empty string if it can.
  [[nodiscard]] std::string problem() const;
  // Like problem(), but only for problems that concern the leader.
  [[nodiscard]] std::string leader_problem() const;

  // Reads the status now.
  void learn(MoveOnlyFunction<void()> then);
  // Asks for a check, within a second.
  void suspect();
  void note_current() { is_current_ = true; }
  // Calls `listener` whenever the status may have changed, until `life` is over. It must not call listen().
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
  std::optional<std::string> absence_ = "";  // empty: this node runs a member
  std::string node_problem_;
  std::uint64_t cluster_id_ = 0;
  std::uint64_t member_id_ = 0;
  std::uint64_t generation_ = 0;
  std::optional<Instant> silent_since_;  // since when no member tells its status
  std::optional<Instant> leaderless_since_;
  std::size_t others_failed_ = 0;  // requests in a row for the status of another node's member

  bool is_current_ = false;
  bool is_stalled_ = false;  // the member has not applied `committed_`
  raft::Index committed_;    // the commit index at `sampled_`
  Instant sampled_;

  std::optional<Instant> checked_;  // when the last check began. Empty: one is in progress
  Instant due_ = Instant::never();  // of the next check
  node::TimerId timer_;
  std::optional<raft::Index> stamp_ = raft::Index{};  // of the last report. Empty: the next one is awaited
};

}  // namespace zraft::etcd
