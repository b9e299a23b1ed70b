// SPDX-License-Identifier: Apache-2.0
//
// On the leader, ends the store's leases that nobody renews. Like a session, a lease is measured in cluster time
// (session/session_keeper.h). No timer runs while there are no leases.
//
// In doubt, a lease expires late rather than early:
//   - Its time to live starts when the leader answers the renewal, because etcd clients count from that answer.
//   - A new leader restarts the full time to live of each lease, once it has applied all earlier entries. With a
//     checkpoint (kv::CheckpointLeases), it restarts only the remaining time.
//   - Before it ends a lease, the leader waits for the writes in progress, and then a little longer, because renewals
//     may be queued behind these writes. It waits longer still after its process was stalled.
//   - The entry that ends a lease has no effect if the lease was renewed meanwhile (kv::EndLeases).
#pragma once

#include <memory>
#include <vector>

#include "zraft/kv/store.h"
#include "zraft/node/write_queue.h"

namespace zraft::host {

class LeaseExpiry {
 public:
  // Requires: the arguments outlive this object. `usage` caches store.usage(), and this object refreshes it.
  LeaseExpiry(node::Loop& loop, node::Node& node, node::WriteQueue& writes, kv::Store& store, kv::StoreUsage& usage)
      : loop_(loop), node_(node), writes_(writes), store_(store), usage_(usage) {}
  ~LeaseExpiry() { end_leadership(); }
  LeaseExpiry(const LeaseExpiry&) = delete;
  LeaseExpiry& operator=(const LeaseExpiry&) = delete;

  void begin_leadership();  // call when the member has become the leader and has applied an entry of its term
  void end_leadership();
  void on_applied();
  // Call just before the member answers queries, or answers the writes from index `first` on. The time to live of a
  // lease that these requests grant or renew starts now.
  void on_answering(raft::Index first);

 private:
  struct Leadership {
    ClusterTime began;
    node::TimerId timer = {};
    Instant due = Instant::never();  // when `timer` fires
    // True while expired leases are being found and ended. No second check starts meanwhile.
    bool is_ending = false;
    node::Lifetime lifetime = {};
  };

  void after(Duration pause, node::Task then);
  void check_leases();
  void await_writes(std::vector<Bytes> ends);
  void propose(std::vector<Bytes> ends);
  void check_again_after(Duration pause);

  node::Loop& loop_;
  node::Node& node_;
  node::WriteQueue& writes_;
  kv::Store& store_;
  kv::StoreUsage& usage_;
  std::unique_ptr<Leadership> leadership_;  // null: this member does not lead
};

}  // namespace zraft::host
