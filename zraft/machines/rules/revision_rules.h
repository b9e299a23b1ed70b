// SPDX-License-Identifier: Apache-2.0
//
// Executes the messages of kv/revisions.h on the store of the backend `memory`. The Evaluator runs the key operations.
// This file handles leases, compactions, settings and reads of the history. As in kv_rules.h, the result of a command
// depends only on the commands before it.
#pragma once

#include <cstdint>

#include "zraft/kv/revisions.h"
#include "zraft/machines/store/memory_store.h"
#include "zraft/machines/store/value_reader.h"
#include "zraft/node/state_machine.h"

namespace zraft::machines {

constexpr std::int64_t lease_seconds_min = 2;

// Applies a command of kv/revisions.h. Fails only if a value cannot be read; the command may then be partly applied.
[[nodiscard]] Result<node::Applied> apply_revision_command(MemoryStore& store, ValueReader& reader,
                                                           const node::Command& command);
// True if the operations have a put, in any branch.
[[nodiscard]] bool has_put(const kv::Txn& operations);

[[nodiscard]] Result<node::Queried> queried_of(const Result<kv::RevisionAnswer>& answer);
// Answers a query of kv/revisions.h. `user` is the caller's name from check_query() (account_rules.h). Errors:
// bad_request; a value cannot be read.
[[nodiscard]] Result<node::Queried> answer_revision_query(const MemoryStore& store, ValueReader& reader,
                                                          BytesView query, BytesView user = {});

}  // namespace zraft::machines
