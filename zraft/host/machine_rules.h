// SPDX-License-Identifier: Apache-2.0
//
// What a member does beyond the log because of the kind of its state machine: who may send which request, what a leader
// proposes by itself, and how writes are forwarded. This class does nothing, which is right for the state machines of
// programs. The built-in store has rules of its own, in the folder store/.
//
// It runs on the loop of its member.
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
    node::LargeState* state = nullptr;  // of the state machine
    const directories::CatalogueEntry& entry;
    std::function<void()> status_may_differ;
  };
  using Checked = MoveOnlyFunction<void(Result<>)>;
  // Asks the state machine. The member calls `then`, which therefore must not destroy it.
  using Check = MoveOnlyFunction<void(Instant deadline, Checked then)>;

  [[nodiscard]] static std::unique_ptr<MachineRules> of(Member member);
  MachineRules() = default;
  virtual ~MachineRules() = default;
  MachineRules(const MachineRules&) = delete;
  MachineRules& operator=(const MachineRules&) = delete;

  // --- the life of the member ---

  virtual void begin_leadership() {}  // it leads, and has applied an entry of its term
  virtual void end_leadership() {}
  virtual void on_state_changed() {}  // see node::Observer, like the next one
  virtual void on_answering(raft::Index /*first*/) {}
  virtual void on_applied() {}  // entries or a snapshot
  virtual void on_saved() {}    // a snapshot
  virtual void add_to(net::PeerStatus& /*status*/) const {}
  // That of the store, or the one that the leader would set. 0: none.
  [[nodiscard]] virtual std::uint64_t memory_limit() const { return 0; }
  [[nodiscard]] const kv::StoreUsage& usage() const { return usage_; }  // after the last batch of entries

  // --- rights. `sender`: see roles::Caller::sender() ---

  // Makes the request depend on whether the keys of its leases have these prefixes. `version`: of the group. Returns
  // like admit().
  [[nodiscard]] virtual Result<Check> limit_leases(const std::vector<kv::KeyPrefix>& /*prefixes*/,
                                                   raft::Version /*version*/, net::RequestBody& /*request*/) {
    return fail(Code::denied, "this group has no leases");
  }
  // May change the request. Returns the check that it must still pass, or null. Errors: denied, loading.
  [[nodiscard]] virtual Result<Check> admit(const node::Principal* /*outsider*/, net::RequestBody& /*request*/) {
    return nullptr;
  }
  // The same for a client who wants all data of the group, or to replace it.
  [[nodiscard]] virtual Result<Check> admit_admin(const node::Principal& /*outsider*/) { return nullptr; }
  // Whether the member may answer a read without asking a leader. Errors: loading.
  [[nodiscard]] virtual Result<> check_local_read() const { return {}; }
  // Changes whenever a client may have lost a right. 0: everybody may do everything.
  [[nodiscard]] virtual std::uint64_t rights_version() const { return 0; }

  // --- requests that the member forwards to its leader ---

  [[nodiscard]] virtual bool is_urgent(const net::RequestBody& /*request*/) const { return false; }
  // Whether the limits of the node at which a write arrives count, and not those of the leader.
  [[nodiscard]] virtual bool admits_before_forwarding() const { return false; }
  // If so, on_restricted() gets the replies.
  [[nodiscard]] virtual bool may_restrict(const net::RequestBody& /*request*/) const { return false; }
  virtual void on_restricted(const net::Reply& /*reply*/) {}

 protected:
  kv::StoreUsage usage_;
};

}  // namespace zraft::host
