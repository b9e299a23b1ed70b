// SPDX-License-Identifier: Apache-2.0
//
// What the command line needs from the libraries of the server. The package for Python is built without them, and has
// python/no_server_stores.cc instead of server_stores.cc.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "zraft/backup/backup_file.h"
#include "zraft/base/log_sink.h"
#include "zraft/node/state_machine.h"

namespace zraft::cli {

[[nodiscard]] bool has_rocksdb();
// Errors: unsupported, and those of RocksKv::open().
[[nodiscard]] Result<std::unique_ptr<node::StateMachine>> open_rocksdb(const std::string& directory);
// Restores a backup of zraft, or a snapshot of etcd. Errors: those of backup::restore_backup().
[[nodiscard]] Result<backup::Restoration> restore_file(const backup::RestoreOptions& options, const LogSink& tell);

// Writes the store as an etcd snapshot file, and returns its revision. Errors: those of etcd::write_snapshot_file();
// unsupported in the package for Python.
[[nodiscard]] Result<std::int64_t> write_file_of_etcd(const node::StateMachine& store, backup::Output& output);
// Serves GET /metrics on a separate thread, until the returned object is destroyed. Errors: unsupported, bad_request,
// io.
[[nodiscard]] Result<std::shared_ptr<void>> serve_metrics(const std::string& listen,
                                                          const std::function<std::string()>& metrics);

}  // namespace zraft::cli
