// SPDX-License-Identifier: Apache-2.0
//
// A place in the queue for a lock or an election of etcd. Each candidate has a key `NAME/LEASE`, with the id of its
// lease in hexadecimal, which is deleted with the lease. The candidate whose key was created first holds. The clients
// that make their locks by themselves, as `etcdctl lock` does, use the same keys, so all of them exclude each other.
// The candidates of client/lock_queue.h wait in the same queue.
//
// A client may call again with the same lease, also at another node, while the first call still waits or is being given
// up. The later call takes the place over by writing its key again. A call that ends without the lock deletes the key
// only if it has created it, and nobody has written it since.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <vector>

#include "zraft/client/lock_queue.h"
#include "zraft/etcd/group/group_client.h"
#include "zraft/etcd/group/watch_hub.h"

namespace zraft::etcd {

// Calls `then` once, soon after one of the keys has changed after this revision. Never inside one of its functions.
class NextChange final : private WatchHub::Watcher {
 public:
  // Requires: the group and the hub outlive it.
  NextChange(GroupClient& group, WatchHub& hub, kv::KeyRange keys, kv::Revision after,
             std::move_only_function<void()> then);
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
  std::move_only_function<void()> then_;
  const std::uint64_t watch_;
  node::Lifetime lifetime_;
};

class Candidate {
 public:
  struct Campaign {
    Bytes name = {};         // of the lock or election
    std::int64_t lease = 0;  // 0: a new one, of a minute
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
  // Called once: when it holds, or with the reason why it never will.
  using Done = std::move_only_function<void(std::expected<Won, Status>)>;

  // `caller`: whose rights are checked. Requires: the group and the hub outlive it, and `done` does not destroy it.
  Candidate(GroupClient& group, WatchHub& hub, std::shared_ptr<Answers> caller, Campaign wanted, Done done);
  // Gives up a place in the queue that it has made, but not what it holds.
  ~Candidate();
  Candidate(const Candidate&) = delete;
  Candidate& operator=(const Candidate&) = delete;

 private:
  void check_rights();
  void join(GroupClient::Audited audited);
  void take_over();
  [[nodiscard]] kv::PutOperation put() const;
  void look();
  void on_seen(const kv::RangeResult& found);
  void end(std::expected<Won, Status> how);

  GroupClient& group_;
  WatchHub& hub_;
  const std::shared_ptr<Answers> caller_;
  const Campaign wanted_;
  Done done_;  // null: it was called
  Place place_;
  bool has_made_ = false;  // the place
  std::unique_ptr<NextChange> next_change_;
  node::Lifetime lifetime_;
};

// The end of a call for a lock or an election that the store refuses. etcd serves these calls through a client of its
// own, and loses the code.
[[nodiscard]] Status refusal_of(const kv::Refusal& refusal);

using client::keys_of_candidates;

}  // namespace zraft::etcd
