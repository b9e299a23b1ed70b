// SPDX-License-Identifier: Apache-2.0
//
// The work of a leader for the leases of its store: it ends those that nobody renews. Like a session, a lease lives by
// the cluster's time (session/session_keeper.h). Without leases there is no timer.
//
// A lease lives longer rather than shorter:
//   - Its time begins when the leader answers the renewal, because clients of etcd count from that answer.
//   - A new leader starts the full time to live of each lease again, once it has applied all earlier entries. With a
//     checkpoint (kv::CheckpointLeases), it starts only the rest.
//   - Before it ends a lease, the leader waits for the writes in progress, and then a moment more. Their clients may
//     have renewals that wait behind them. It waits longer after its process has stood still.
//   - The entry that ends a lease has no effect if the lease was renewed meanwhile (kv::EndLeases).
#pragma once

#include <memory>
#include <vector>

#include "zraft/kv/store.h"
#include "zraft/node/write_queue.h"

namespace zraft::host {

class LeaseExpiry {
 public:
  // Requires: the arguments outlive this object. `usage` follows the store, and this object updates it.
  LeaseExpiry(node::Loop& loop, node::Node& node, node::WriteQueue& writes, kv::Store& store, kv::StoreUsage& usage)
      : loop_(loop), node_(node), writes_(writes), store_(store), usage_(usage) {}
  ~LeaseExpiry() { end_leadership(); }
  LeaseExpiry(const LeaseExpiry&) = delete;
  LeaseExpiry& operator=(const LeaseExpiry&) = delete;

  void begin_leadership();  // the member leads, and has applied an entry of its term
  void end_leadership();
  void on_applied();
  void on_answering(raft::Index first);  // see node::Observer

 private:
  struct Leadership {
    ClusterTime began;
    node::TimerId timer = {};
    Instant due = Instant::never();  // of the timer
    bool is_ending = false;          // some leases, so no other look is needed
    node::Lifetime lifetime = {};
  };

  void after(Duration pause, node::Task then);
  void look();
  void await_writes(std::vector<Bytes> ends);
  void propose(std::vector<Bytes> ends);
  void look_again_after(Duration pause);

  node::Loop& loop_;
  node::Node& node_;
  node::WriteQueue& writes_;
  kv::Store& store_;
  kv::StoreUsage& usage_;
  std::unique_ptr<Leadership> leadership_;  // null: this member does not lead
};

}  // namespace zraft::host
