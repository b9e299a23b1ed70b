// SPDX-License-Identifier: Apache-2.0
//
// Opens a database with any version of RocksDB. In older versions DB::Open() returns a plain pointer, and in the newest
// only a unique_ptr.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/version.h>

#include <memory>
#include <string>

namespace zraft::machines {

inline rocksdb::Status open_database(const rocksdb::Options& options, const std::string& path,
                                     std::unique_ptr<rocksdb::DB>& database) {
#if ROCKSDB_MAJOR >= 10
  return rocksdb::DB::Open(options, path, &database);
#else
  rocksdb::DB* opened = nullptr;
  rocksdb::Status status = rocksdb::DB::Open(options, path, &opened);
  database.reset(opened);
  return status;
#endif
}

}  // namespace zraft::machines
