// SPDX-License-Identifier: Apache-2.0
//
// A node's copy of etcd's users and roles, for watches. The store checks reads and writes. Only watches are checked at
// the node, because it reads their events once for all clients. So the copy is refreshed before the node passes on
// events that were read after the accounts changed.
#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "zraft/etcd/group/group_client.h"
#include "zraft/kv/account_table.h"

namespace zraft::etcd {

class AccountCopy {
 public:
  class Reader {
   public:
    virtual ~Reader() = default;
    // Called after table() has changed. Must not call add_reader() or remove_reader().
    virtual void on_accounts_changed() = 0;
  };

  // Requires: the group outlives this object.
  explicit AccountCopy(GroupClient& group);

  [[nodiscard]] const kv::AccountTable& table() const { return table_; }
  void add_reader(Reader& reader) { readers_.insert(&reader); }
  void remove_reader(Reader& reader) { readers_.erase(&reader); }
  // Calls `then` once table() reflects at least `changes` changes of users and roles.
  void await(std::uint64_t changes, Then<void> then);
  // Wraps `then`, the callback of a read of watch events (kv::Changes). The wrapper delays `then` until table() is at
  // least as new as the events. So each Reader learns of a revoked permission before later events are delivered.
  [[nodiscard]] Then<kv::RevisionAnswer> before(Then<kv::RevisionAnswer> then);

 private:
  struct Waiting {
    std::uint64_t changes = 0;
    Then<void> then;
  };

  void read(bool asks_leader);

  GroupClient& group_;
  std::uint64_t generation_ = 0;  // the MemberStatus::generation() to which `table_` belongs
  kv::AccountTable table_;
  std::set<Reader*> readers_;
  std::vector<Waiting> waiting_;  // the pending calls of await(); a read is in flight if there are any
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
