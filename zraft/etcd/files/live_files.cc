// SPDX-License-Identifier: Apache-2.0
//
// See live_files.h.
#include "zraft/etcd/files/live_files.h"

#include <iterator>
#include <map>
#include <memory>
#include <utility>

namespace zraft::etcd {
namespace {

// The size limit for copying a running etcd's database into memory. The copy is usable only if etcd commits no
// transaction meanwhile, so it must be quick.
constexpr std::uint64_t copied_bytes_max = std::uint64_t{128} << 20;
constexpr int copying_attempts = 5;

// Opens the database and caches the pages that any write of etcd may replace. The other pages are read on demand.
Result<Database> open_with_changing_pages(Input file) {
  struct Remembered {
    std::map<std::uint64_t, Bytes> parts;  // the cached bytes, by their offset in the file
    bool is_complete = false;
  };
  const auto remembered = std::make_shared<Remembered>();
  file.read = [remembered, read = file.read](std::uint64_t offset, std::size_t length) -> Result<Bytes> {
    if (const auto after = remembered->parts.upper_bound(offset); after != remembered->parts.begin()) {
      const auto& [begin, known] = *std::prev(after);
      if (offset + length <= begin + known.size()) return known.substr(offset - begin, length);
    }
    Result<Bytes> bytes = read(offset, length);
    if (bytes && !remembered->is_complete) remembered->parts[offset] = *bytes;
    return bytes;
  };
  Result<Database> database = Database::open(std::move(file));
  if (!database) return database;
  if (const Result<> read = database->read_changing_pages(); !read) return fail(read);
  remembered->is_complete = true;
  return database;
}

}  // namespace

// Tries to copy the whole file first, because a copy also survives compactions. The copy is intact if etcd has
// committed no transaction meanwhile.
Result<Database> open_live_database(Input file) {
  for (int attempt = 0; attempt < copying_attempts && file.size <= copied_bytes_max; ++attempt) {
    Result<Database> copy = read_with(Database::open, copy_in_memory(file));
    const Result<bolt::Reader> now = bolt::Reader::open(file);
    if (copy && now && now->transaction() == copy->transaction()) return copy;
  }
  return open_with_changing_pages(std::move(file));
}

Result<Input> copy_in_memory(const Input& file) {
  Result<Bytes> bytes = file.read(0, file.size);
  if (!bytes) return fail(bytes);
  const auto copy = std::make_shared<const Bytes>(std::move(*bytes));
  return Input{.name = file.name, .size = file.size, .read = [copy](std::uint64_t offset, std::size_t length) {
                 return Result<Bytes>(copy->substr(offset, length));
               }};
}

}  // namespace zraft::etcd
