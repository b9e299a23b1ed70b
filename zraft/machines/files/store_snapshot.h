// SPDX-License-Identifier: Apache-2.0
//
// The files of a snapshot of the backend `memory`.
//
// Before group version 10, a snapshot has the file of kv_file.h or, if the store has a history, the file of
// history_file.h. Since version 10, it has the files of part_files.h, and the file `settings` with these fields
// (base/fields.h):
//
//   u16 1 (the format's version), boolean: revisions are counted, u64 index of the last entry, the fields of Quota
//
// If a setting follows etcd's rules, the format's version is 2, and the fields of kv::EtcdRules follow that number.
//
// Once the store has had a user or a role, a snapshot also has the file `accounts`:
//
//   u16 1 (the format's version), the fields of kv::Accounts, a list of TokenTable::Token
#pragma once

#include <cstddef>

#include "zraft/machines/kv_limits.h"
#include "zraft/machines/store/memory_store.h"

namespace zraft::machines {

constexpr const char* settings_file_name = "settings";
constexpr const char* accounts_file_name = "accounts";

// Returns a task that writes a snapshot of the store's current state. `part_bytes` is the approximate size of each
// part.
[[nodiscard]] node::SnapshotTask snapshot_of_store(MemoryStore& store,
                                                   std::size_t part_bytes = KvLimits().snapshot_part_bytes);
// Builds a store from a snapshot. Errors: corrupt, unsupported, those of the reader.
[[nodiscard]] Result<MemoryStore> restore_store(node::SnapshotReader& reader,
                                                std::shared_ptr<ValueDisk> disk = std::make_shared<ValueDisk>());

}  // namespace zraft::machines
