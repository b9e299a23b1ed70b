// SPDX-License-Identifier: Apache-2.0
//
// cli/server_stores.h for the command line of the package, which needs neither RocksDB nor protobuf.
#include "cli/server_stores.h"

namespace zraft::cli {

bool has_rocksdb() { return false; }

Result<std::unique_ptr<node::StateMachine>> open_rocksdb(const std::string& /*directory*/) {
  return fail(Code::unsupported, "the package for Python has no RocksDB; use the command zraft of the server");
}

Result<backup::Restoration> restore_file(const backup::RestoreOptions& options, const LogSink& /*tell*/) {
  return backup::restore_backup(options);
}

}  // namespace zraft::cli
