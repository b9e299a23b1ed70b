// SPDX-License-Identifier: Apache-2.0
//
// Divides the node's memory into allowances for the clients of the etcd port (node/allowance.h). Data that is copied on
// its way, or that may exceed its allowance, gets a smaller share of the free memory.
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
  // `account` tracks the node's memory limit and usage. If it is null, memory counts as plentiful.
  explicit PortMemory(std::shared_ptr<node::MemoryAccount> account);

  [[nodiscard]] Limits limits_of_transport(const PortLimits& port) const;
  void set_in(ServedGroupOptions& group) const;
  [[nodiscard]] WatchLimits limits_of_watches(const PortLimits& port) const;
  // Returns a memory allowance for streaming calls. Each call of this function creates a separate allowance, so that
  // watches cannot use up the memory of the streams that renew leases.
  [[nodiscard]] node::Allowance streams() const;
  [[nodiscard]] node::Allowance renewals() const;
  [[nodiscard]] std::size_t snapshots() const;  // how many snapshots may be written at a time

 private:
  const std::shared_ptr<node::MemoryAccount> account_;
  const std::size_t limit_;  // the node's memory limit at startup; page and window sizes derive from it
};

}  // namespace zraft::etcd
