// SPDX-License-Identifier: Apache-2.0
//
// Lets the log remove old segments. All groups share one log, so a segment stays as long as one group needs an entry in
// it. A group with few writes may not write a snapshot for a long time, or never. Such groups are asked to write one
// early and to drop their old entries. There may be thousands of them, so only a few are asked at a time.
#pragma once

#include "zraft/host/members/member_table.h"

namespace zraft::host {

class LogReclaimer {
 public:
  LogReclaimer(ShardContext& shard, MemberTable& table) : shard_(shard), table_(table) {}

  // Frees the old entries of the members in `pinned`, a few members at a time. These are the members that keep old log
  // segments from being removed. `pinned` replaces whatever is left of the list from the previous call.
  void on_pinned(const storage::Pinned& pinned);

 private:
  void free_some();
  void free_log(MemberRow& member, raft::Index to);
  [[nodiscard]] bool should_rewrite(MemberRow& member, std::size_t bytes);

  ShardContext& shard_;
  MemberTable& table_;
  Queue<std::pair<directories::PeerKey, raft::Index>> wanted_;
  bool is_pausing_ = false;
};

}  // namespace zraft::host
