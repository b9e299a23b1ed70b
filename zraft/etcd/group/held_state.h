// SPDX-License-Identifier: Apache-2.0
//
// One state of the store, which this node's member holds for a long read (kv::Hold). The steps of such a read are:
//   1. keep(), so that no compaction frees the revision that the next step will choose
//   2. the request of the client, which checks its rights and chooses the revision
//   3. freeze()
//   4. read() for each page. A request is authorised once, so the node reads the pages in its own name.
//
// Without a hold, the pages come from the history, and a compaction can end the read. There is no hold if this node has
// no member that keeps up, if the member is over its limits (machines/rules/held_states.h), or after `idle_timeout` has
// passed without a read.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "zraft/etcd/group/group_client.h"

namespace zraft::etcd {

// Makes this node's member hold one fixed state of the store, so that all pages of a long read come from that state.
// The destructor releases the state. No callback runs after the GroupClient is destroyed.
class HeldState : public std::enable_shared_from_this<HeldState> {
 public:
  static constexpr Duration idle_timeout = Duration::seconds(120);

  // Requires: a std::shared_ptr owns this object.
  explicit HeldState(GroupClient& group) : group_(group), id_(static_cast<std::uint64_t>(group.draw_lease())) {}
  ~HeldState() { release(); }
  HeldState(const HeldState&) = delete;
  HeldState& operator=(const HeldState&) = delete;

  void keep(node::Task then);
  void freeze(node::Task then);
  // Like freeze(), but first checks that the caller may read all keys.
  void freeze_for(const Answers& caller, Then<void> then);
  // True if the frozen state cannot serve `revision`, because a compaction had freed that revision before freeze().
  [[nodiscard]] bool is_too_late_for(kv::Revision revision) const { return is_frozen_ && revision < oldest_; }
  // Requires: each range names its revision.
  void read(kv::Txn ranges, Then<kv::RevisionAnswer> then);
  // Notes that the long read continues, so that the state is held for another `idle_timeout`. read() does so too.
  void note_progress() { used_ = group_.loop().now(); }

 private:
  void watch_progress();
  void release();

  GroupClient& group_;
  const node::Lifetime::Watch group_life_ = group_.life();
  const std::uint64_t id_;
  bool is_known_ = false;  // true if the member may hold a state under `id_`, which release() must then free
  bool is_frozen_ = false;
  kv::Revision oldest_ = 0;  // the compacted revision of the frozen state
  Instant used_;
  node::TimerId timer_;
};

}  // namespace zraft::etcd
