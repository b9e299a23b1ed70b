// SPDX-License-Identifier: Apache-2.0
//
// The file of `etcdctl snapshot save`: a database (database.h), followed by its SHA-256. A copy of `member/snap/db` has
// the same format without the hash. All functions block.
#pragma once

#include <string>

#include "zraft/backup/backup_file.h"
#include "zraft/backup/import.h"
#include "zraft/base/log_sink.h"

namespace zraft::etcd {

// Recognises a snapshot file by its first bytes. Errors: busy (the file is the database of a running etcd).
[[nodiscard]] Result<bool> is_snapshot_file(const std::string& path);

// Creates a group of the backend `memory-counted` with the keys, revisions, history and leases in `options.file`. Logs
// what is not imported. Errors: corrupt, unsupported, too_large (a node has too little memory), and those of
// backup::restore_backup().
[[nodiscard]] Result<backup::Restoration> restore_snapshot_file(const backup::RestoreOptions& options,
                                                                const LogSink& log);

// Writes the present state of a store in this process as a snapshot file, and returns its revision. Errors: those of
// the store and of `output`.
[[nodiscard]] Result<std::int64_t> write_snapshot_file(const node::StateMachine& store, backup::Output& output);

}  // namespace zraft::etcd
