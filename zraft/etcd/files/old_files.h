// SPDX-License-Identifier: Apache-2.0
//
// Once a cluster of zraft has formed, etcd's files lack its writes. So nobody may take them for current: neither etcd,
// after an upgrade or a rollback has brought it back, nor a job that copies `snap/db`.
//
//   member/snap/before-zraft/     the files of `snap`
//   member/wal/before-zraft/      the files of the WAL; with --wal-dir, below that folder
//   member/.touch/README          etcd tests a folder by writing a file `.touch`. With a folder of this name, it exits.
//   member/snap/.touch/README     etcd before 3.6 tests this folder first, before it creates a database and a WAL.
//
// All of these are below `member`, so they go when an operator wipes or restores it. The functions block, and may be
// repeated after a crash. Errors: io.
#pragma once

#include "zraft/etcd/files/data_directory.h"

namespace zraft::etcd {

// Returns whether there were files to move. Requires: they have no writes that zraft lacks (has_run_since).
[[nodiscard]] Result<bool> set_old_files_aside(const DataDirectory& directory);

// True if a cluster of zraft has formed here, and nobody has wiped the folder `member` since.
[[nodiscard]] bool has_trace_of_zraft(const DataDirectory& directory);

// Lets etcd use the directory again. Call it if zraft has no member there, and has not lost one.
[[nodiscard]] Result<> admit_etcd(const DataDirectory& directory);

}  // namespace zraft::etcd
