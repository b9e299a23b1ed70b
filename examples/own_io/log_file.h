// SPDX-License-Identifier: Apache-2.0
//
// The writes of one member, in a plain file. A failure of the disk ends the process.
#pragma once

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zraft/core/raft.h>

#include <cstdio>
#include <cstdlib>

class LogFile {
 public:
  explicit LogFile(const std::string& directory) {
    ::mkdir(directory.c_str(), 0700);
    directory_ = checked(::open(directory.c_str(), O_RDONLY | O_DIRECTORY), directory.c_str());
    checked(::flock(directory_, LOCK_EX | LOCK_NB), "another process may use the directory");
    const int parent = checked(::openat(directory_, "..", O_RDONLY), "open");
    checked(::fsync(parent), "sync");
    ::close(parent);
  }

  std::string read() const {
    const int file = checked(::openat(directory_, "log", O_RDONLY | O_CREAT, 0600), "open");
    std::string bytes;
    char some[65536];
    while (const ssize_t count = checked(::read(file, some, sizeof some), "read")) bytes.append(some, some + count);
    ::close(file);
    return bytes;
  }

  // Returns when the write is durable. One that begins anew replaces the file.
  void store(const zraft::core::Write& write) {
    if (write.begins_anew) {
      if (file_ >= 0) ::close(file_);
      file_ = checked(::openat(directory_, "next", O_WRONLY | O_CREAT | O_TRUNC, 0600), "open");
    }
    for (std::string_view rest = write.bytes; !rest.empty();) {
      rest.remove_prefix(static_cast<std::size_t>(checked(::write(file_, rest.data(), rest.size()), "write")));
    }
    checked(::fsync(file_), "sync");
    if (!write.begins_anew) return;
    checked(::renameat(directory_, "next", directory_, "log"), "rename");
    checked(::fsync(directory_), "sync");
  }

 private:
  template <class Number>
  static Number checked(Number result, const char* what) {
    if (result >= 0) return result;
    std::perror(what);
    std::_Exit(1);
  }

  int directory_ = -1;
  int file_ = -1;
};
