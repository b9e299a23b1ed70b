// SPDX-License-Identifier: Apache-2.0
//
// See server_stores.h.
#include "cli/server_stores.h"

#include "zraft/etcd/files/snapshot_file.h"
#include "zraft/machines/rocksdb_kv.h"

namespace zraft::cli {

bool has_rocksdb() { return true; }

Result<std::unique_ptr<node::StateMachine>> open_rocksdb(const std::string& directory) {
  return machines::RocksKv::open(directory);
}

Result<backup::Restoration> restore_file(const backup::RestoreOptions& options, const LogSink& tell) {
  const Result<bool> is_of_etcd = etcd::is_snapshot_file(options.file);
  if (!is_of_etcd) return fail(is_of_etcd);
  return *is_of_etcd ? etcd::restore_snapshot_file(options, tell) : backup::restore_backup(options);
}

}  // namespace zraft::cli
