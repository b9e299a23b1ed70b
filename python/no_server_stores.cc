// SPDX-License-Identifier: Apache-2.0
//
// Implements cli/server_stores.h for the command line of the Python package, without RocksDB and protobuf.
#include "cli/server_stores.h"

namespace zraft::cli {

bool has_rocksdb() { return false; }

Result<std::unique_ptr<node::StateMachine>> open_rocksdb(const std::string& /*directory*/) {
  return fail(Code::unsupported, "the package for Python has no RocksDB; use the command zraft of the server");
}

Result<backup::Restoration> restore_file(const backup::RestoreOptions& options, const LogSink& /*tell*/) {
  return backup::restore_backup(options);
}

Result<std::int64_t> write_file_of_etcd(const node::StateMachine& /*store*/, backup::Output& /*output*/) {
  return fail(Code::unsupported, "the package for Python writes no files of etcd; use the command zraft of the server");
}

Result<std::shared_ptr<void>> serve_metrics(const std::string& /*listen*/,
                                            const std::function<std::string()>& /*metrics*/) {
  return fail(Code::unsupported, "the package for Python serves no metrics; use the command zraft of the server");
}

}  // namespace zraft::cli
