// SPDX-License-Identifier: Apache-2.0
//
// Builds transactions with one operation. The operation is emplaced, because gcc 12 otherwise warns of uninitialized
// memory.
#pragma once

#include <utility>

#include "zraft/kv/revisions.h"

namespace zraft::etcd {

template <class Operation>
[[nodiscard]] kv::Txn only(Operation operation) {
  kv::Txn operations;
  operations.then.emplace_back().what.template emplace<Operation>(std::move(operation));
  return operations;
}

// Runs the operation only if the key was created at `create_revision`. 0 means: only if the key does not exist.
template <class Operation>
[[nodiscard]] kv::Txn if_created(const Bytes& key, kv::Revision create_revision, Operation operation) {
  kv::Txn operations = only(std::move(operation));
  operations.comparisons.push_back(
      {.keys = {.key = key}, .of = kv::Comparison::Of::create_revision, .number = create_revision.value});
  return operations;
}

}  // namespace zraft::etcd
