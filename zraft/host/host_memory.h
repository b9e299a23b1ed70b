// SPDX-License-Identifier: Apache-2.0
//
// Accounts for the memory that a host and its members take from the node's budget (node/memory_account.h).
//
// The logs of all members share one allowance. When half of it is used, the members with the longest logs write a
// snapshot and drop their entries. When all of it is used, these members accept no entries until that is done. So a
// busy group delays no other group, and an idle group holds no memory that others need.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <memory>

#include "zraft/kv/store.h"
#include "zraft/node/allowance.h"
#include "zraft/node/node.h"
#include "zraft/session/session_machine.h"
#include "zraft/session/watches.h"

namespace zraft::host {

// How a host divides its memory budget, `account`. Each node::Allowance is the share for one purpose. All shards use
// the same object. A default-constructed object has no limits.
struct HostMemory {
  std::shared_ptr<node::MemoryAccount> account = {};
  // The memory of the key-value stores, and the extra memory (`reserve`) that deleting all their keys would take. These
  // two allowances only count usage; quota_manager.h enforces the limits.
  node::Allowance stores = {};
  node::Allowance reserve = {};
  node::Allowance logs = {};
  // The size limit for the watch events of one log entry. Nothing is charged here: events count against `connections`.
  node::Allowance events = {};
  node::Allowance connections = {};  // this and the next three allowances are for clients
  node::Allowance sessions = {};
  node::Allowance watches = {};
  node::Allowance requests = {};
  node::Allowance waiting_writes = {};  // writes queued at leaders, including forwarded ones
  std::atomic<std::size_t> members = 0;
  // How many members have ended and not been replaced, up to 16. That many may start even if the memory is full.
  std::atomic<int> vacancies = 0;
  // The size of the largest command that another node may replicate to this one. It can exceed this node's own limit,
  // because a node with more memory accepts larger commands.
  std::size_t command_bytes_of_peers = 0;

  [[nodiscard]] bool are_logs_long() const { return logs.used() > logs.size() / 2; }
  [[nodiscard]] bool has_room_for_member() const;
  // The largest command that this node has the memory for, whatever its settings. 0 if `account` is null.
  [[nodiscard]] std::size_t command_bytes_max() const;
};
[[nodiscard]] std::shared_ptr<HostMemory> host_memory_of(const std::shared_ptr<node::MemoryAccount>& account);

// The largest request for a node with this much memory. It is only a small fraction of the memory, because a request is
// copied up to five times on its way into the store.
constexpr std::uint64_t request_bytes_for(std::uint64_t memory) {
  return std::max(memory / 16, std::uint64_t{2} << 20);
}
constexpr std::uint64_t command_bytes_for(std::uint64_t memory) {
  return request_bytes_for(memory) + (std::uint64_t{2} << 20);
}

// Charges one member's memory to the host's allowances, and shortens its log when needed. Runs on the member's loop.
class MemberMemory {
 public:
  // Requires: all arguments that are passed by reference outlive this object.
  MemberMemory(std::shared_ptr<HostMemory> all, node::Loop& loop, node::Node& node,
               const session::SessionMachine& machine, const kv::StoreUsage& usage, session::Watches& watches);
  ~MemberMemory();

  // Call when the log or the state has changed.
  void count();
  // Returns the memory of the member's log if it exceeds the member's fair share, and otherwise 0.
  [[nodiscard]] std::size_t excess() const { return log_.bytes() > fair_bytes() ? log_.bytes() : 0; }
  // Frees most of the log's memory, or starts a snapshot that will. Returns true if it has requested a snapshot.
  bool relieve(bool may_save);
  // True if the log uses too much memory to accept new commands. A snapshot frees the log again, and needs no command.
  [[nodiscard]] bool is_log_full() const;
  // The bytes that the events of one entry may take, summed over all watches.
  [[nodiscard]] std::size_t room_for_events() const { return all_->events.size(); }

 private:
  [[nodiscard]] std::size_t fair_bytes() const;
  [[nodiscard]] raft::Index last_saved() const;
  [[nodiscard]] std::size_t unsaved_bytes(raft::Index up_to) const;

  const std::shared_ptr<HostMemory> all_;
  node::Loop& loop_;
  node::Node& node_;
  const session::SessionMachine& machine_;
  const kv::StoreUsage& usage_;
  session::Watches& watches_;
  node::Allowance::Charge store_{all_->stores};
  node::Allowance::Charge reserve_{all_->reserve};
  node::Allowance::Charge sessions_{all_->sessions};
  node::Allowance::Charge log_{all_->logs};
  bool is_relief_posted_ = false;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
