// SPDX-License-Identifier: Apache-2.0
//
// The file of `etcdctl snapshot save`: a database (database.h), followed by its SHA-256. A copy of `member/snap/db` is
// the same without the hash. All functions block.
#pragma once

#include <string>

#include "zraft/backup/import.h"
#include "zraft/base/log_sink.h"

namespace zraft::etcd {

// Judges by the first bytes. Errors: busy (it is the database of a running etcd).
[[nodiscard]] Result<bool> is_snapshot_file(const std::string& path);

// Creates a counted group with the keys, revisions, history and leases in `options.file`. `log` hears what is left
// behind. Errors: corrupt, unsupported, too_large (a node has too little memory), and those of
// backup::restore_backup().
[[nodiscard]] Result<backup::Restoration> restore_snapshot_file(const backup::RestoreOptions& options,
                                                                const LogSink& log);

}  // namespace zraft::etcd
