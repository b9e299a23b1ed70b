// SPDX-License-Identifier: Apache-2.0
//
// Once a zraft cluster has formed, etcd's files are stale. These functions hide the files, so that nothing takes them
// for current: neither an etcd that an upgrade or a rollback has brought back, nor a job that copies `snap/db`.
//
//   member/snap/before-zraft/     the files of `snap`
//   member/wal/before-zraft/      the files of the WAL; with --wal-dir, below that folder
//   member/.touch/README          etcd tests a folder by writing a file `.touch`. With a folder of this name, it exits.
//   member/snap/.touch/README     etcd before 3.6 tests this folder first, before it creates a database and a WAL.
//
// All these paths are below `member`, so they disappear when an operator wipes or restores that folder. The functions
// block, and may be repeated after a crash. Errors: io.
#pragma once

#include "zraft/etcd/files/data_directory.h"

namespace zraft::etcd {

// Moves etcd's files into subfolders named `before-zraft`, and keeps etcd from starting on this directory. Returns true
// if there were files to move.
// Requires: etcd has not written to the files since they were imported (see has_run_since()).
[[nodiscard]] Result<bool> set_old_files_aside(const DataDirectory& directory);

// True if a cluster of zraft has formed here, and nobody has wiped the folder `member` since.
[[nodiscard]] bool has_trace_of_zraft(const DataDirectory& directory);

// Lets etcd start on the directory again, by undoing the block that set_old_files_aside() has put in place.
// Requires: zraft has no member in this directory, and has not lost a member's data here.
[[nodiscard]] Result<> admit_etcd(const DataDirectory& directory);

}  // namespace zraft::etcd
