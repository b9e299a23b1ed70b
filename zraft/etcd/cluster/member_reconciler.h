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
  // The store configuration that the leader proposes: `now` since group version 11, `before_etcd_rules` for older
  // groups.
  struct StoreSettings {
    kv::Configure now = {};
    kv::Configure before_etcd_rules = {};
  };
  struct Options {
    std::string own_address = {};                        // this node's "host:port"
    std::shared_ptr<client::LocalNode> local_node = {};  // null: the reconciler reaches this node over TCP too
    Candidacy own = {};
    host::DesiredGroup desired = {};  // derived from `own`
    StoreSettings store = {};
    Duration election_timeout = Duration::seconds(1);

    // `at_host` runs a task on the host's loop, `post_to_reconciler` on this object's loop. Any thread may call both.
    std::function<void(MoveOnlyFunction<void(host::Host&)>)> at_host = {};
    std::function<void(node::Task)> post_to_reconciler = {};
    // Starts the first member with the data of etcd. May block.
    std::function<Result<>(const net::RestorePeer& first)> import = {};
    // Prepares the import of this node's etcd data. Called at most once, when another node founds the group. May block.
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

  // The etcd-specific work for the steps in which the host forms the group.
  void want();
  void prepare(const host::Found& step, GoOn go_on);
  void prepare(const host::Join& step, GoOn go_on);
  void prepare(const host::Wait& step, GoOn go_on);
  void prepare(const Error& why, GoOn go_on);

  // The steps while this node has a member.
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
  // The term and the group version in which this member, as the leader, last configured the store.
  std::pair<raft::Term, std::uint16_t> configured_;
  raft::Position log_as_new_leader_;  // this member's last log position when it was first seen leading the term
};

// True if `row` describes a clone of `member`'s group that was forced to run alone, on a machine outside the cluster.
[[nodiscard]] bool is_forced_copy(const net::PeerStatus& member, const net::PeerStatus& row);

}  // namespace zraft::etcd
