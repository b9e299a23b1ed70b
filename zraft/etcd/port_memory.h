// SPDX-License-Identifier: Apache-2.0
//
// What the clients of the etcd port draw from the memory of the node (node/allowance.h). Whatever is copied on its way,
// or may exceed its allowance, gets a smaller part of what is free.
#pragma once

#include <cstddef>
#include <memory>

#include "zraft/etcd/calls/served_group.h"
#include "zraft/etcd/calls/watch_calls.h"
#include "zraft/etcd/port_limits.h"
#include "zraft/etcd/transport/service.h"
#include "zraft/node/memory_account.h"

namespace zraft::etcd {

class PortMemory {
 public:
  // Null: the node has plenty of memory.
  explicit PortMemory(std::shared_ptr<node::MemoryAccount> account);

  [[nodiscard]] Limits limits_of_transport(const PortLimits& port) const;
  void set_in(ServedGroupOptions& group) const;
  [[nodiscard]] WatchLimits limits_of_watches(const PortLimits& port) const;
  [[nodiscard]] node::Allowance streams() const;  // a new one for each call, so that watches keep no renewal out
  [[nodiscard]] node::Allowance renewals() const;
  [[nodiscard]] std::size_t snapshots() const;  // how many may be written at a time

 private:
  const std::shared_ptr<node::MemoryAccount> account_;
  const std::size_t limit_;  // at the start. The sizes of pages and windows follow from it
};

}  // namespace zraft::etcd
