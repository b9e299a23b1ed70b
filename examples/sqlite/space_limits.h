// SPDX-License-Identifier: Apache-2.0
//
// SQLite says "full" when the disk is full, but also when a statement meets a limit. The first is a problem of one
// member, and the second an answer that all members must give. This layer over SQLite's files tells them apart. It also
// limits the temporary files of a statement, which could otherwise fill the disks of all members at once.
#pragma once

#include <sqlite3.h>

#include <cstdint>

struct SpaceLimits {
  static constexpr std::int64_t bytes_max = std::int64_t{256} << 20;  // for one command or query
  static inline thread_local bool is_disk_full = false;
  static inline thread_local std::int64_t temporary_bytes = 0;

  // Returns the name for sqlite3_open_v2().
  static const char* vfs() {
    static sqlite3_vfs own = *system();
    static const int registered = (own.zName = "limited", own.xOpen = open, sqlite3_vfs_register(&own, 0));
    return registered == SQLITE_OK ? own.zName : "";
  }

 private:
  static sqlite3_vfs* system() { return sqlite3_vfs_find(nullptr); }

  // The journal of a statement depends on the cache of this member, so it must not count.
  static int open(sqlite3_vfs* /*own*/, const char* name, sqlite3_file* file, int flags, int* opened) {
    const int status = system()->xOpen(system(), name, file, flags, opened);
    if (status != SQLITE_OK) return status;
    if (flags & SQLITE_OPEN_MAIN_DB) return watch<0>(file), status;
    return name != nullptr || (flags & SQLITE_OPEN_SUBJOURNAL) ? watch<1>(file) : watch<2>(file), status;
  }

  // Each kind of file has its own methods.
  template <int kind>
  static void watch(sqlite3_file* file) {
    static const sqlite3_io_methods* const real = file->pMethods;
    static const sqlite3_io_methods own = [] {
      sqlite3_io_methods methods = *real;
      methods.xWrite = [](sqlite3_file* to, const void* bytes, int count, sqlite3_int64 offset) {
        temporary_bytes += kind == 2 ? count : 0;
        if (kind == 2 && temporary_bytes > bytes_max) return SQLITE_FULL;
        const int status = real->xWrite(to, bytes, count, offset);
        is_disk_full = is_disk_full || status == SQLITE_FULL;
        return status;
      };
      return methods;
    }();
    file->pMethods = &own;
  }
};
