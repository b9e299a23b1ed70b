// SPDX-License-Identifier: Apache-2.0
//
// The semantics of the key-value store, shared by all backends. A backend implements KvStore, an ordered map, and
// passes the calls of node::StateMachine to the functions here.
//
// The result of a command depends only on the commands before it. Limits are settings of one process, so they are
// checked before a command enters the log (admit), and never when it is applied. So members with different limits
// still have the same contents (P67). When a command is applied, only kv::check() is evaluated, which needs no
// settings.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "zraft/kv/messages.h"
#include "zraft/machines/kv_limits.h"
#include "zraft/node/state_machine.h"

namespace zraft::machines {

// An item of a store. Valid only during the call that passes it.
struct KvItem {
  std::uint64_t version = 0;
  BytesView key;
  BytesView value;
  std::uint64_t owner = 0;  // the session that owns the key; 0: none
  std::shared_ptr<const void> buffer = {};  // keeps the value valid, and holds little else; may be null
};

// Errors of all calls: those of the underlying storage. A store in memory has none.
class KvStore {
 public:
  virtual ~KvStore() = default;
  [[nodiscard]] virtual Result<std::optional<kv::Found>> get(BytesView key) const = 0;
  // Both return whether the key existed before. One log entry writes or deletes a key at most once and does not read
  // it afterwards, so a store may delay the change until the end of the entry.
  virtual Result<bool> put(const KvItem& item) = 0;
  virtual Result<bool> erase(BytesView key) = 0;
  // Returns the keys that the session owns, in byte order. The time depends only on their number.
  [[nodiscard]] virtual Result<std::vector<Bytes>> owned_by(std::uint64_t owner) const = 0;
  // Calls `visit` for the items whose keys start with `prefix` and come after `start_after` (empty: from the first),
  // in order, until it returns false.
  virtual Result<> walk(BytesView prefix, BytesView start_after,
                        const std::function<bool(const KvItem&)>& visit) const = 0;
  [[nodiscard]] virtual Result<std::uint64_t> count(BytesView prefix) const = 0;
};

// Errors: bad_request (invalid command), too_large (above a limit, which the text names).
[[nodiscard]] Result<> admit_command(BytesView command, const KvLimits& limits);
// Returns an encoded kv::Outcome, and an encoded kv::Event for each key that was written or deleted. A write replaces
// the owner of the key: an ephemeral write sets its session, other writes remove the owner. Errors: those of the store.
[[nodiscard]] Result<node::Applied> apply_command(KvStore& store, const node::Command& command);
// Deletes the keys that the session owns, in byte order. Errors: those of the store.
[[nodiscard]] Result<node::Applied> expire_session(KvStore& store, raft::Index index, node::SessionId session);
// Returns an encoded kv::Answer. A get can be watched by its key, a scan and a count by their prefix. Errors:
// bad_request (invalid query), and those of the store.
[[nodiscard]] Result<node::Queried> answer_query(const KvStore& store, BytesView query, const KvLimits& limits);
// Returns the same digest for all stores with the same keys, values, versions and owners, also across backends.
// Reads the whole store. Errors: those of the store.
[[nodiscard]] Result<std::uint64_t> digest_of(const KvStore& store);

}  // namespace zraft::machines
