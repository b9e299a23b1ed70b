// SPDX-License-Identifier: Apache-2.0
//
// What a host and its members draw from the memory of the node (node/memory_account.h).
//
// The logs of all members share one allowance. When half of it is used, the members with the longest logs write a
// snapshot and drop their entries. When all is used, these members take no more entries until that is done. So a group
// that writes much delays no other, and a quiet one keeps no memory that is needed.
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

// Shared by the shards. The defaults have no limits.
struct HostMemory {
  std::shared_ptr<node::MemoryAccount> account = {};
  node::Allowance stores = {};  // only counted, like the next one: see quota_manager.h
  node::Allowance reserve = {};
  node::Allowance logs = {};
  node::Allowance events = {};       // only asked for its size: the connections count them
  node::Allowance connections = {};  // of clients, like the next three
  node::Allowance sessions = {};
  node::Allowance watches = {};
  node::Allowance requests = {};
  node::Allowance waiting_writes = {};  // at leaders, also those that other nodes have forwarded
  std::atomic<std::size_t> members = 0;
  std::atomic<int> vacancies = 0;  // a few members that have ended, and may be replaced in a node that is full
  // A node with the same settings and more memory may send a command of this size, which this one would not admit.
  std::size_t command_bytes_of_peers = 0;

  [[nodiscard]] bool are_logs_long() const { return logs.used() > logs.size() / 2; }
  [[nodiscard]] bool has_room_for_member() const;
  // The largest command that this node has the memory for, whatever its settings. 0 without an account.
  [[nodiscard]] std::size_t command_bytes_max() const;
};
[[nodiscard]] std::shared_ptr<HostMemory> host_memory_of(const std::shared_ptr<node::MemoryAccount>& account);

// A request is in memory up to five times on its way into the store.
constexpr std::uint64_t request_bytes_for(std::uint64_t memory) {
  return std::max(memory / 16, std::uint64_t{2} << 20);
}
constexpr std::uint64_t command_bytes_for(std::uint64_t memory) {
  return request_bytes_for(memory) + (std::uint64_t{2} << 20);
}

// Runs on the loop of the member.
class MemberMemory {
 public:
  // Requires: the loop, the node, its machine, the usage of its store and the watches outlive this object.
  MemberMemory(std::shared_ptr<HostMemory> all, node::Loop& loop, node::Node& node,
               const session::SessionMachine& machine, const kv::StoreUsage& usage, session::Watches& watches);
  ~MemberMemory();

  // Call when the log or the state has changed.
  void count();
  // The size of the log, if that is more than this member's part. Otherwise 0.
  [[nodiscard]] std::size_t excess() const { return log_.bytes() > fair_bytes() ? log_.bytes() : 0; }
  // Frees most of it, or begins to. Returns true if it has asked for a snapshot.
  bool relieve(bool may_save);
  // True if the log must take no new commands now. That passes without them.
  [[nodiscard]] bool is_log_full() const;
  // What the events of one entry may take, for all watches.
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
