// SPDX-License-Identifier: Apache-2.0
//
// The commands and queries of kv/accounts.h, and the only permission check for users of etcd. The check runs just
// before the message is executed, on the same state. So all members reach the same decision, whichever port received
// the message, and a revoked right is gone for every later entry of the log.
#pragma once

#include <expected>

#include "zraft/kv/revisions.h"
#include "zraft/machines/store/memory_store.h"

namespace zraft::machines {

// The result of a permission check: the name of the admitted caller, or the reason for the denial. The name is empty
// for an anonymous caller, or if authentication is off. The view points into the store or the Caller.
using Admission = std::expected<BytesView, kv::Denial>;
[[nodiscard]] Admission check_command(const MemoryStore& store, const kv::Signed& command);
[[nodiscard]] Admission check_query(const MemoryStore& store, const kv::Signed& query);

// These two functions build the reply to a denied command or query. The reply uses the same protocol as the request:
// kv/revisions.h or kv/messages.h.
[[nodiscard]] node::Applied denied_command(const MemoryStore& store, BytesView command, kv::Denial why);
[[nodiscard]] Result<node::Queried> denied_query(const MemoryStore& store, BytesView query, kv::Denial why);

[[nodiscard]] kv::RevisionOutcome apply_to_accounts(MemoryStore& store, const kv::ChangeAccounts& change);
[[nodiscard]] kv::RevisionOutcome apply_to_accounts(MemoryStore& store, const kv::LogIn& login);
[[nodiscard]] kv::RevisionOutcome apply_to_accounts(MemoryStore& store, const kv::RenewTokens& renewal);
[[nodiscard]] kv::RevisionAnswer read_accounts(const MemoryStore& store, const kv::ReadAccounts& query);
[[nodiscard]] kv::Admitted admitted_as(const MemoryStore& store, BytesView user);

}  // namespace zraft::machines
