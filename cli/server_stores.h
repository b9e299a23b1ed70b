// SPDX-License-Identifier: Apache-2.0
//
// What the command line needs from the libraries of the server. The package for Python is built without them, and has
// python/no_server_stores.cc instead of server_stores.cc.
#pragma once

#include <memory>
#include <string>

#include "zraft/backup/backup.h"
#include "zraft/base/log_sink.h"
#include "zraft/node/state_machine.h"

namespace zraft::cli {

[[nodiscard]] bool has_rocksdb();
// Errors: unsupported, and those of RocksKv::open().
[[nodiscard]] Result<std::unique_ptr<node::StateMachine>> open_rocksdb(const std::string& directory);
// Restores a backup of zraft, or a snapshot of etcd. Errors: those of backup::restore_backup().
[[nodiscard]] Result<backup::Restoration> restore_file(const backup::RestoreOptions& options, const LogSink& tell);

}  // namespace zraft::cli
