// SPDX-License-Identifier: Apache-2.0
//
// The behavior of a member that depends on the kind of its state machine: who may send which request, what a leader
// proposes by itself, and how writes are forwarded. The base class adds no rules, which suits the state machines of
// user programs. The built-in store has its own subclass, in the folder store/.
//
// Runs on the loop of its member.
#pragma once

#include "zraft/host/shard_context.h"
#include "zraft/kv/store.h"
#include "zraft/node/write_queue.h"

namespace zraft::host {

class MachineRules {
 public:
  // The referenced objects outlive the rules.
  struct Member {
    ShardContext& shard;
    node::Node& node;
    node::WriteQueue& writes;
    const node::Transport& transport;
    node::LargeState* state = nullptr;  // the state machine's LargeState interface, if it has one
    const directories::CatalogueEntry& entry;
    std::function<void()> status_may_differ;
  };
  using Checked = MoveOnlyFunction<void(Result<>)>;
  // An asynchronous check of a request. It queries the state machine, and passes the verdict to `then`. The member is
  // on the call stack while `then` runs, so `then` must not destroy the member.
  using Check = MoveOnlyFunction<void(Instant deadline, Checked then)>;

  [[nodiscard]] static std::unique_ptr<MachineRules> of(Member member);
  MachineRules() = default;
  virtual ~MachineRules() = default;
  MachineRules(const MachineRules&) = delete;
  MachineRules& operator=(const MachineRules&) = delete;

  // --- events and status of the member ---

  // Called when the member has become the leader and has applied an entry of its term.
  virtual void begin_leadership() {}
  virtual void end_leadership() {}
  virtual void on_state_changed() {}  // called when the state machine's state may have changed; see node::Observer
  virtual void on_answering(raft::Index /*first*/) {}
  virtual void on_applied() {}  // the member has applied entries or a snapshot
  virtual void on_saved() {}    // the member has saved a snapshot
  virtual void add_to(net::PeerStatus& /*status*/) const {}
  // The store's memory limit, or the default limit that the leader would set. 0 means no limit.
  [[nodiscard]] virtual std::uint64_t memory_limit() const { return 0; }
  // Returns the store's usage as of the last applied batch of entries.
  [[nodiscard]] const kv::StoreUsage& usage() const { return usage_; }

  // --- access control. `sender` is the certificate of the request's sender: see roles::Caller::sender() ---

  // Lets the request use only leases whose keys all start with one of `prefixes`. `version` is the group's version.
  // Returns a check that the caller must run before it serves the request, or null if none is needed.
  [[nodiscard]] virtual Result<Check> limit_leases(const std::vector<kv::KeyPrefix>& /*prefixes*/,
                                                   raft::Version /*version*/, net::RequestBody& /*request*/) {
    return fail(Code::denied, "this group has no leases");
  }
  // Checks the sender's rights, and may modify the request. Returns a further, asynchronous check that the caller must
  // run before it serves the request, or null if none is needed. Errors: denied, loading.
  [[nodiscard]] virtual Result<Check> admit(const node::Principal* /*sender*/, net::RequestBody& /*request*/) {
    return nullptr;
  }
  // Like admit(), for a client that wants to read or replace all data of the group.
  [[nodiscard]] virtual Result<Check> admit_admin(const node::Principal& /*sender*/) { return nullptr; }
  // Checks that the member may answer a read without contacting a leader. Errors: loading.
  [[nodiscard]] virtual Result<> check_local_read() const { return {}; }
  // A number that changes whenever a client may have lost a right. 0 means that everybody may do everything.
  [[nodiscard]] virtual std::uint64_t rights_version() const { return 0; }

  // --- requests that the member forwards to its leader ---

  [[nodiscard]] virtual bool is_urgent(const net::RequestBody& /*request*/) const { return false; }
  // True if a forwarded write is checked against the limits of the forwarding node, instead of those of the leader.
  [[nodiscard]] virtual bool admits_before_forwarding() const { return false; }
  // True if the request may take a right away from a client. The member then passes the replies to on_restricted().
  [[nodiscard]] virtual bool may_restrict(const net::RequestBody& /*request*/) const { return false; }
  virtual void on_restricted(const net::Reply& /*reply*/) {}

 protected:
  kv::StoreUsage usage_;
};

}  // namespace zraft::host
