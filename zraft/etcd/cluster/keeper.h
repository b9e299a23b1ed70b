// SPDX-License-Identifier: Apache-2.0
//
// Gives a node its member of the group (forming.h), and maintains the member as long as the node runs. The keeper
// publishes the member's name and client URLs, and configures the store while the member leads. The keeper reaches the
// outside only through seams.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "zraft/base/log_sink.h"
#include "zraft/client/async_client.h"
#include "zraft/etcd/cluster/forming.h"
#include "zraft/etcd/cluster/member_changes.h"
#include "zraft/etcd/cluster/other_nodes.h"
#include "zraft/host/host.h"
#include "zraft/kv/revisions.h"

namespace zraft::etcd {

class ClusterKeeper {
 public:
  using Callers = host::Host::Callers;
  // What the leader sets, by the version of the group.
  struct StoreSettings {
    kv::Configure now = {};
    kv::Configure before_etcd_rules = {};
  };
  struct Options {
    std::string own_address = {};  // this node's "host:port"
    std::string group = "kv";
    // If the node's directory has a member, only `node`, `places` and the name and client URLs of `self` are needed.
    // The keeper then looks for a second cluster at `members` too.
    Candidacy own = {};
    StoreSettings store = {};
    Duration election_timeout = Duration::seconds(1);

    // Calls Host::set_forming(), and then Host::callers(). `then` must run on the loop of this object.
    std::function<void(std::optional<net::PeerStatus> forming, std::function<void(const Callers&)> then)> announce = {};
    // Starts the first member with the data of etcd. May block.
    std::function<Result<>(const net::RestorePeer& first)> import = {};
    // Called at most once, when this node has data of etcd and another node founds the group. May block.
    std::function<void()> stage = {};
    // Called once, when the group has had an election. From then on it may have writes that etcd's files lack.
    std::function<void()> on_formed = {};
    // Calls Host::set_problem(), when a second cluster with the same id appears or goes.
    std::function<void(const std::string& problem)> report = {};
    // Called once, when the member has caught up with a leader and the other members know of it.
    std::function<void(const net::PeerStatus& member)> on_ready = {};
    // Called when the node must stop, because it cannot have a member or its member was removed. No callback follows.
    std::function<void(const Error& why)> on_end = {};
    LogSink log = {};
  };

  // Requires: the loop and the network outlive this object, and the loop does not run after its destruction.
  ClusterKeeper(node::Loop& loop, node::Network& network, Options options, Random random);

 private:
  using Rows = std::vector<net::PeerStatus>;

  void look();
  void look_later(Duration pause);
  void look_at_change(Duration pause_max);
  void ask_all(std::vector<std::string> addresses, const TakeStatus& then);
  [[nodiscard]] std::vector<std::string> addresses_in_settings() const;
  [[nodiscard]] Duration answer_time() const { return client_.attempt_timeout(); }

  // The steps while this node has no member.
  void form(const Callers& callers);
  void take(const Found& step);
  void take(const Join& step);
  void take(const Wait& step);
  void take(const Error& why) const { options_.on_end(why); }
  void start(net::StartPeer peer);

  // The steps while this node has a member.
  void keep(const net::PeerStatus& member);
  void compare(const net::PeerStatus& member);
  void drop_forced_copies(const net::PeerStatus& member, Rows& rows);
  void look_for_rivals(const net::PeerStatus& member);
  void introduce(const std::string& address, raft::NodeId id, std::function<void(const Changed&)> then);
  void configure_store(const net::PeerStatus& member);
  void await_ready(const net::PeerStatus& member);

  node::Loop& loop_;
  Options options_;
  Random random_;
  client::AsyncClient client_;
  std::vector<std::string> learnt_;     // addresses of members, from the answers of others
  std::optional<Instant> could_found_;  // since when this node could have founded the group, without a break
  std::string told_;                    // the last reason for waiting
  Instant told_at_;
  std::optional<Instant> compared_at_;
  raft::Index stamp_;                 // see net::AwaitStatus
  Instant started_at_ = loop_.now();  // when the member started
  bool is_announced_ = true;          // starts true, because the owner of this object may have announced
  bool has_rival_ = false;
  bool has_copy_ = false;
  bool is_introduced_ = false;
  bool is_ready_ = false;
  // The term in which this member, as the leader, configured the store, and the version of the group then.
  std::pair<raft::Term, std::uint16_t> configured_;
  raft::Position log_as_new_leader_;  // the end of its log when this member was first seen to lead that term
};

}  // namespace zraft::etcd
