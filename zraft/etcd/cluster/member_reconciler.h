// SPDX-License-Identifier: Apache-2.0
//
// Asks the host to form the desired group (candidacy.h), and maintains this node's member as long as the node runs. The
// reconciler imports etcd's data, publishes the member's name and client URLs, and configures the store while the
// member leads. It reaches the outside only through interfaces that the simulator can replace.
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
  // The quota and the history retention that this member proposes when it leads. It proposes `now` in a group of
  // version 11 or later, and `before_etcd_rules` in an older group.
  struct StoreSettings {
    kv::Configure now = {};
    kv::Configure before_etcd_rules = {};
  };
  struct Options {
    std::string own_address = {};  // this node's "host:port"
    // An in-process connection to this node. If null, the reconciler uses TCP, as it does for other nodes.
    std::shared_ptr<client::LocalNode> local_node = {};
    Candidacy own = {};
    host::DesiredGroup desired = {};  // derived from `own`
    StoreSettings store = {};
    Duration election_timeout = Duration::seconds(1);

    // `at_host` runs a task on the host's loop, `post_to_reconciler` on this object's loop. Any thread may call both.
    std::function<void(MoveOnlyFunction<void(host::Host&)>)> at_host = {};
    std::function<void(node::Task)> post_to_reconciler = {};
    // Starts the first member with the data of etcd. May block.
    std::function<Result<>(const net::RestorePeer& first)> import = {};
    // Converts this node's etcd data to a snapshot, so that its member has less to fetch when it joins the group.
    // Called at most once, while this node waits for another node to found the group. May block.
    std::function<void()> stage = {};
    // Called once, after the group's first election. From then on, the group may have writes that are not in etcd's
    // files.
    std::function<void()> on_formed = {};
    // Called each time this node gets a new member of the group.
    std::function<void()> on_member = {};
    // Called once, when the member has caught up with a leader and the other members know of it.
    std::function<void(const net::PeerStatus& member)> on_ready = {};
    // Called when the member was removed. The reconciler keeps running, because an operator may add the node again.
    std::function<void(const Error& why)> on_removed = {};
    // Called when the node must stop, because it cannot have a member.
    std::function<void(const Error& why)> on_end = {};
    LogSink log = {};
  };

  // Requires: the loop and the network outlive this object, and the loop does not run after its destruction.
  MemberReconciler(node::Loop& loop, node::Network& network, Options options, Random random);

 private:
  using GoOn = MoveOnlyFunction<void(Result<>)>;

  void poll();
  void poll_later(Duration pause);
  void poll_at_change(Duration pause_max);
  void warn(const std::string& why);
  [[nodiscard]] Duration answer_time() const { return client_.attempt_timeout(); }

  // want() asks the host to found or join the group. The host does that in steps, and before each step prepare() does
  // the etcd-specific work.
  void want();
  void prepare(const host::Found& step, GoOn go_on);
  void prepare(const host::Join& step, GoOn go_on);
  void prepare(const host::Wait& step, GoOn go_on);
  void prepare(const Error& why, GoOn go_on);

  // The functions that maintain this node's member once it exists. keep() gets the member's status after each poll.
  void keep(const net::PeerStatus& member);
  void compare(const net::PeerStatus& member);
  void report_rivals(const net::PeerStatus& member, host::Statuses rows);
  void introduce(const net::PeerStatus& member);
  void configure_store(const net::PeerStatus& member);
  void await_ready(const net::PeerStatus& member);

  node::Loop& loop_;
  Options options_;
  const std::string group_ = options_.desired.group;
  client::AsyncClient client_;
  directories::PeerKey member_;  // the most recent member of this node
  std::string last_warning_;
  Instant warned_at_;
  std::optional<Instant> compared_at_;
  // The host's last answer to net::AwaitStatus: a number that changes with the member's role, leader, membership and so
  // on. The next request passes it back, to wait for a change.
  raft::Index stamp_;
  Instant started_at_ = loop_.now();  // when the member started
  bool has_ended_ = false;
  bool has_rival_ = false;
  bool has_copy_ = false;
  bool is_introduced_ = false;
  bool is_ready_ = false;
  // The term and the group version at the time when this member, as the leader, last set the store's quota and
  // retention.
  std::pair<raft::Term, std::uint16_t> configured_;
  // The end of this member's log when the member was first seen as leader in its term. The store is configured only
  // after the log is applied up to here.
  raft::Position log_as_new_leader_;
};

// True if the status `row` comes from a copy of `member`'s group that was forced to run as a cluster of its own. Such a
// copy has its own leader, and runs at an address that no member of the group has.
[[nodiscard]] bool is_forced_copy(const net::PeerStatus& member, const net::PeerStatus& row);

}  // namespace zraft::etcd
