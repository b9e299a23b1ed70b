// SPDX-License-Identifier: Apache-2.0
//
// Tells the host which group it wants (candidacy.h), and maintains the member as long as the node runs. The keeper
// imports the data of etcd, publishes the member's name and client URLs, and configures the store while the member
// leads. The keeper reaches the outside only through seams.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "zraft/base/log_sink.h"
#include "zraft/client/async_client.h"
#include "zraft/etcd/cluster/candidacy.h"
#include "zraft/etcd/cluster/member_changes.h"
#include "zraft/host/host.h"
#include "zraft/kv/revisions.h"

namespace zraft::etcd {

class MemberReconciler {
 public:
  // What the leader sets, by the version of the group.
  struct StoreSettings {
    kv::Configure now = {};
    kv::Configure before_etcd_rules = {};
  };
  struct Options {
    std::string own_address = {};                        // this node's "host:port"
    std::shared_ptr<client::LocalNode> local_node = {};  // null: the keeper connects to this node too
    Candidacy own = {};
    host::DesiredGroup desired = {};  // of `own`
    StoreSettings store = {};
    Duration election_timeout = Duration::seconds(1);

    // Any thread may call these two. They run the task on the loop of the host, and on the loop of this object.
    std::function<void(MoveOnlyFunction<void(host::Host&)>)> at_host = {};
    std::function<void(node::Task)> post_to_reconciler = {};
    // Starts the first member with the data of etcd. May block.
    std::function<Result<>(const net::RestorePeer& first)> import = {};
    // Called at most once, when this node has data of etcd and another node founds the group. May block.
    std::function<void()> stage = {};
    // Called once, when the group has had an election. From then on it may have writes that etcd's files lack.
    std::function<void()> on_formed = {};
    // Called each time that the node has got a member.
    std::function<void()> on_member = {};
    // Called once, when the member has caught up with a leader and the other members know of it.
    std::function<void(const net::PeerStatus& member)> on_ready = {};
    // Called when the member was removed. The keeper goes on, because an operator may add the node again.
    std::function<void(const Error& why)> on_removed = {};
    // Called when the node must stop, because it cannot have a member.
    std::function<void(const Error& why)> on_end = {};
    LogSink log = {};
  };

  // Requires: the loop and the network outlive this object, and the loop does not run after its destruction.
  MemberReconciler(node::Loop& loop, node::Network& network, Options options, Random random);

 private:
  using GoOn = MoveOnlyFunction<void(Result<>)>;

  void look();
  void look_later(Duration pause);
  void look_at_change(Duration pause_max);
  void warn(const std::string& why);
  [[nodiscard]] Duration answer_time() const { return client_.attempt_timeout(); }

  // The part of etcd in the steps by which the host forms the group.
  void want();
  void prepare(const host::Found& step, GoOn go_on);
  void prepare(const host::Join& step, GoOn go_on);
  void prepare(const host::Wait& step, GoOn go_on);
  void prepare(const Error& why, GoOn go_on);

  // The steps while this node has a member.
  void keep(const net::PeerStatus& member);
  void compare(const net::PeerStatus& member);
  void look_for_rivals(const net::PeerStatus& member, host::Statuses rows);
  void introduce(const net::PeerStatus& member);
  void configure_store(const net::PeerStatus& member);
  void await_ready(const net::PeerStatus& member);

  node::Loop& loop_;
  Options options_;
  const std::string group_ = options_.desired.group;
  client::AsyncClient client_;
  directories::PeerKey member_;  // the last one that this node had
  std::string told_;             // the last warning
  Instant told_at_;
  std::optional<Instant> compared_at_;
  raft::Index stamp_;                 // see net::AwaitStatus
  Instant started_at_ = loop_.now();  // when the member started
  bool has_ended_ = false;
  bool has_rival_ = false;
  bool has_copy_ = false;
  bool is_introduced_ = false;
  bool is_ready_ = false;
  // The term in which this member, as the leader, configured the store, and the version of the group then.
  std::pair<raft::Term, std::uint16_t> configured_;
  raft::Position log_as_new_leader_;  // the end of its log when this member was first seen to lead that term
};

// True if the row is of a copy of this member's group that was forced to go on alone, on a machine outside the cluster.
[[nodiscard]] bool is_forced_copy(const net::PeerStatus& member, const net::PeerStatus& row);

}  // namespace zraft::etcd
