// SPDX-License-Identifier: Apache-2.0
//
// A place in the queue for a lock or an election of etcd. Each candidate has a key `NAME/LEASE`, with the id of its
// lease in hexadecimal, which is deleted with the lease. The candidate with the oldest key holds the lock. Clients that
// implement locks themselves, such as `etcdctl lock`, use the same keys, so all of them exclude each other.
// The candidates of client/lock_queue.h wait in the same queue.
//
// A client may retry with the same lease, also at another node, while the first call still waits or is being cancelled.
// The later call takes over the place by writing the key again. A call that ends without the lock deletes the key only
// if this call created the key and nobody has written it since.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/client/lock_queue.h"
#include "zraft/etcd/group/group_client.h"
#include "zraft/etcd/group/watch_hub.h"

namespace zraft::etcd {

// Calls `then` once, soon after one of the keys changes after the revision `after`. The call is never synchronous.
class NextChange final : private WatchHub::Watcher {
 public:
  // Requires: the group and the hub outlive this object.
  NextChange(GroupClient& group, WatchHub& hub, kv::KeyRange keys, kv::Revision after, MoveOnlyFunction<void()> then);
  ~NextChange() override { hub_.remove(watch_); }
  NextChange(const NextChange&) = delete;
  NextChange& operator=(const NextChange&) = delete;

 private:
  bool on_changes(const WatchHub::Part& part) override;
  void on_compacted(kv::Revision compacted) override;
  void on_failed(const Status& why) override;
  void tell();

  node::Loop& loop_;
  WatchHub& hub_;
  MoveOnlyFunction<void()> then_;
  const std::uint64_t watch_;
  node::Lifetime lifetime_;
};

class Candidate {
 public:
  struct Campaign {
    Bytes name = {};         // the name of the lock or election
    std::int64_t lease = 0;  // the lease of the candidate's key; 0: a new lease of one minute is granted
    Bytes value = {};
  };
  struct Place {
    Bytes key = {};
    kv::Revision create_revision = 0;  // 0: the key does not exist
    std::int64_t lease = 0;
  };
  struct Won {
    Place place = {};
    kv::Revision revision = 0;
  };
  // Called once: when the candidate holds the lock, or with the reason why it never will.
  using Done = MoveOnlyFunction<void(std::expected<Won, Status>)>;

  // Joins the queue with the permissions of `caller`. Requires: `group` and `hub` outlive this object, and `done` does
  // not destroy it.
  Candidate(GroupClient& group, WatchHub& hub, std::shared_ptr<Answers> caller, Campaign wanted, Done done);
  // Leaves the queue if this candidate created its key and still waits. A lock that is held stays held.
  ~Candidate();
  Candidate(const Candidate&) = delete;
  Candidate& operator=(const Candidate&) = delete;

 private:
  void join();
  void take_over();
  [[nodiscard]] kv::PutOperation put() const;
  void look(MemberReads::Ask ask);
  void on_seen(const kv::RangeResult& found);
  void end(std::expected<Won, Status> how);

  GroupClient& group_;
  WatchHub& hub_;
  const std::shared_ptr<Answers> caller_;
  const Campaign wanted_;
  Done done_;  // null after it was called
  Place place_;
  bool has_made_ = false;  // this candidate created the key of `place_`
  std::unique_ptr<NextChange> next_change_;
  node::Lifetime lifetime_;
};

// Returns the status for a lock or election call that the store refuses. The code is always `unknown`, as in etcd,
// which serves these calls through an internal client that loses the original code.
[[nodiscard]] Status refusal_of(const kv::Refusal& refusal);

using client::keys_of_candidates;

}  // namespace zraft::etcd
