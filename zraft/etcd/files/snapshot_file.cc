// SPDX-License-Identifier: Apache-2.0
//
// See snapshot_file.h.
#include "zraft/etcd/files/snapshot_file.h"

#include <algorithm>
#include <utility>

#include "zraft/base/checksum.h"
#include "zraft/etcd/files/database.h"
#include "zraft/etcd/files/read_only.h"
#include "zraft/etcd/files/sha256.h"
#include "zraft/etcd/files/snapshot_layout.h"

namespace zraft::etcd {
namespace {

constexpr std::uint64_t hash_bytes = 32;
constexpr std::uint64_t database_unit_bytes = 512;  // a database's size is a multiple of this unit
constexpr std::uint64_t hashed_at_once = std::uint64_t{1} << 20;

// Verifies the SHA-256 at the end of a snapshot file, if there is one, and returns the database before it.
Result<Input> without_hash(Input file, const LogSink& log) {
  if (file.size % database_unit_bytes == 0) {
    if (log) log(LogLevel::warning, file.name + " has no hash. A copy of etcd's database lacks the last writes");
    return file;
  }
  if (file.size % database_unit_bytes != hash_bytes) return damaged(file.name, "its end is missing");
  const std::uint64_t size = file.size - hash_bytes;
  Sha256 sum;
  for (std::uint64_t offset = 0; offset < size; offset += hashed_at_once) {
    const Result<Bytes> part = file.read(offset, std::min(hashed_at_once, size - offset));
    if (!part) return fail(part);
    sum.add(*part);
  }
  const Result<Bytes> hash = file.read(size, hash_bytes);
  if (!hash) return fail(hash);
  if (*hash != sum.end()) return damaged(file.name, "its hash is wrong");
  file.size = size;
  return file;
}

// Returns a non-zero checksum that identifies the file. Only the first and last bytes are read: the file begins with
// the id of its last transaction, and usually ends with its SHA-256. A checksum of the imported state would not do,
// because that state also depends on the importing nodes.
Result<std::uint32_t> digest_of_ends(const Input& file) {
  const std::uint64_t length = std::min(hashed_at_once, file.size);
  const Result<Bytes> head = file.read(0, length);
  const Result<Bytes> tail = head ? file.read(file.size - length, length) : head;
  return tail ? Result<std::uint32_t>(crc32c(*tail, crc32c(*head)) | 1U) : fail(tail);
}

Result<backup::Restoration> restore_database(backup::RestoreOptions options, const LogSink& log) {
  const Result<Input> file = open_read_only(options.file);
  const Result<std::uint32_t> digest = file ? digest_of_ends(*file) : fail(file);
  if (!digest) return fail(digest);
  options.digest = *digest;
  const Result<Database> database = read_with(Database::open, without_hash(*file, log));
  if (!database) return fail(database);
  database->guards().warn(log);
  const Result<StoreSize> size = database->store_size();
  if (!size) return fail(size);
  const std::string backend = "memory-counted";
  const Result<std::uint64_t> quota = backup::quota_for_import(options, backend, size->memory);
  if (!quota) return fail(quota);
  Result<machines::StoreImport> store = database->load();
  if (!store) return fail(store);
  machines::StoreImport::Finished done = std::move(*store).finish(*quota);
  if (log) log(LogLevel::info, options.file + " is a snapshot of etcd: " + done.summary);
  Result<backup::Restoration> restored = backup::restore_import(options, {.backend = backend,
                                                                          .index = done.index,
                                                                          .write = std::move(done.write),
                                                                          .write_again = std::move(done.write_again)});
  if (restored) restored->backup.bytes = file->size;
  return restored;
}

template <class Answer>
Result<Answer> ask_store(const node::StateMachine& store, const kv::RevisionQuery& query) {
  const auto queried = store.query(kv::signed_by({.kind = kv::Caller::Kind::node}, encode(query)));
  auto answer = queried ? kv::decode_revision_answer(queried->result) : fail(queried);
  if (!answer) return fail(answer);
  if (auto* found = std::get_if<Answer>(&*answer)) return std::move(*found);
  return fail(Code::unsupported, "the store has refused to be read");
}

Result<> add_leases_and_keys(const node::StateMachine& store, SnapshotLayout& layout) {
  for (kv::Renewal after = -1;;) {
    const auto page = ask_store<kv::Leases>(store, kv::ReadLeases{.after = after});
    if (!page) return fail(page);
    layout.add(*page);
    if (page->is_last_page()) break;
    after = page->leases.back().renewed;
  }
  for (;;) {
    auto page = ask_store<kv::TxnResult>(store, layout.next_keys());
    if (!page) return fail(page);
    if (!layout.add(std::move(*page))) return {};
  }
}

}  // namespace

Result<std::int64_t> write_snapshot_file(const node::StateMachine& store, backup::Output& output) {
  const auto overview = ask_store<kv::Overview>(store, kv::ReadOverview{});
  const auto accounts = overview ? ask_store<kv::AccountsRead>(store, kv::ReadAccounts{}) : fail(overview);
  if (!accounts) return fail(accounts);
  SnapshotLayout layout(overview->revision);
  Sha256 sum;
  const auto write = [&](BytesView pages) {
    sum.add(pages);
    return output.append(pages);
  };
  Result<> done = add_leases_and_keys(store, layout);
  if (done) done = write(layout.plan(accounts->accounts));
  while (done && layout.leaves_left() != 0) {
    auto contents = ask_store<kv::TxnResult>(store, layout.next_contents());
    if (!contents) return fail(contents);
    const std::optional<Bytes> leaves = layout.leaves_of(std::move(*contents));
    done = leaves ? write(*leaves) : fail(Code::corrupt, "the store has changed while it was read");
  }
  if (done) done = write(layout.branches());
  if (done) done = output.append(sum.end());
  if (done) done = output.finish();
  return done.transform([&layout] { return layout.revision().value; });
}

Result<bool> is_snapshot_file(const std::string& path) {
  const Result<Input> file = open_read_only(path);
  if (!file && file.error().code == Code::busy) {
    return fail(Code::busy, file.error().text + ", or restore a file of `etcdctl snapshot save`");
  }
  return file && bolt::has_magic(*file);
}

Result<backup::Restoration> restore_snapshot_file(const backup::RestoreOptions& options, const LogSink& log) {
  Result<backup::Restoration> restored = restore_database(options, log);
  if (!restored && restored.error().code == Code::corrupt) {
    restored.error().text += ". Nothing was done; use another copy of the file, or run `etcdctl snapshot save` again";
  }
  return restored;
}

}  // namespace zraft::etcd
