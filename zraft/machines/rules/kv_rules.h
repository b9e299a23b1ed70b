// SPDX-License-Identifier: Apache-2.0
//
// The native messages of the key-value store (kv/messages.h), shared by all backends. A backend implements KvStore, an
// ordered map, and passes the calls of node::StateMachine to the functions here. They translate each message to
// operations for the Evaluator, and its result back.
//
// The result of a command depends only on the commands before it. Limits are settings of one process, so they are
// checked before a command enters the log (admit), and never when it is applied. So members with different limits
// still have the same contents (P67). When a command is applied, only kv::check() is evaluated, which needs no
// settings.
#pragma once

#include <cstdint>

#include "zraft/kv/messages.h"
#include "zraft/machines/kv_limits.h"
#include "zraft/machines/store/kv_store.h"
#include "zraft/machines/store/value_reader.h"
#include "zraft/node/state_machine.h"

namespace zraft::machines {

// The error of a backend without revisions for the messages of kv/revisions.h.
[[nodiscard]] std::unexpected<Error> no_revisions();

// Checks a command of either kind. Errors: bad_request (invalid command), too_large (above a limit, which the text
// names).
[[nodiscard]] Result<> admit_command(BytesView command, const KvLimits& limits);
// Translates a native command. Errors: bad_request.
[[nodiscard]] Result<kv::Txn> operations_of(BytesView bytes);

// Returns an encoded kv::Outcome, and an encoded kv::Event for each key that was written or deleted. A write replaces
// the owner of the key: an ephemeral write sets its session, other writes remove the owner. Errors: those of the store.
[[nodiscard]] Result<node::Applied> apply_command(KvStore& store, ValueReader& values, const node::Command& command);
// Deletes the keys that the session owns, in byte order. Errors: those of the store.
[[nodiscard]] Result<node::Applied> expire_session(KvStore& store, raft::Index index, node::SessionId session);
// Returns an encoded kv::Answer. A get can be watched by its key, a scan and a count by their prefix. Errors:
// bad_request (invalid query), and those of the store.
[[nodiscard]] Result<node::Queried> answer_query(const KvStore& store, ValueReader& values, BytesView query,
                                                 const KvLimits& limits);
// Returns the same digest for all stores with the same keys, values, revisions and owners, also across backends.
// Reads the whole store. Errors: those of the store.
[[nodiscard]] Result<std::uint64_t> digest_of(const KvStore& store);

}  // namespace zraft::machines
