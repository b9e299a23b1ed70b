// SPDX-License-Identifier: Apache-2.0
//
// The key-value store in RocksDB. `Database` is one open database. The rest manages whole databases: their
// directories, checkpoints for snapshots, and the exchange during a restore. Only this folder uses RocksDB's types.
#include "zraft/machines/rocksdb_kv.h"

#include <rocksdb/cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/checkpoint.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <cstdarg>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "zraft/base/codec.h"
#include "zraft/kv/key_finder.h"
#include "zraft/machines/rocksdb/open_database.h"
#include "zraft/machines/rocksdb/rocksdb_files.h"
#include "zraft/machines/rules/kv_rules.h"

namespace zraft::machines {

struct RocksCache {
  std::shared_ptr<rocksdb::Cache> blocks;
};

std::shared_ptr<const RocksCache> make_rocks_cache(std::size_t bytes) {
  return std::make_shared<const RocksCache>(RocksCache{rocksdb::NewLRUCache(bytes)});
}

namespace {

namespace fs = std::filesystem;

constexpr BytesView applied_key = "\x01";
constexpr char item_prefix = '\x02';
constexpr char owned_prefix = '\x03';
constexpr char session_record_prefix = '\x04';
constexpr std::uint16_t format_version = 2;
constexpr std::size_t numbers_size = 8 + 8;  // the numbers before a value

rocksdb::Slice slice_of(BytesView bytes) { return {bytes.data(), bytes.size()}; }
BytesView view_of(const rocksdb::Slice& slice) { return {slice.data(), slice.size()}; }

Bytes prefixed(char prefix, BytesView key) {
  Bytes stored(1, prefix);
  stored.append(key);
  return stored;
}

Bytes stored_key(BytesView key) { return prefixed(item_prefix, key); }

Bytes owned_key(std::uint64_t owner, BytesView key) {
  Bytes stored(1, owned_prefix);
  for (int shift = 56; shift >= 0; shift -= 8) stored.push_back(static_cast<char>((owner >> shift) & 0xff));
  stored.append(key);
  return stored;
}

// --- errors ---

std::unexpected<Error> damaged(const std::string& directory, const std::string& words) {
  return fail(Code::corrupt, "the database in " + directory + " is corrupt (" + words +
                                 "): move it away and start again; it is then rebuilt from the snapshot and the log");
}

std::unexpected<Error> fail_as(const rocksdb::Status& status, const std::string& directory) {
  if (status.IsCorruption() || status.IsPathNotFound()) return damaged(directory, status.ToString());
  if (status.IsNoSpace()) return fail(Code::no_space, "the disk of the database in " + directory + " is full");
  if (status.IsInvalidArgument() || status.IsNotSupported()) {
    return fail(Code::unsupported,
                "the database in " + directory + " cannot be used by this build: " + status.ToString());
  }
  return fail(Code::io, "the database in " + directory + ": " + status.ToString());
}

Result<> checked(const rocksdb::Status& status, const std::string& directory) {
  if (status.ok()) return {};
  return fail_as(status, directory);
}

// --- one database ---

// By default, RocksDB writes messages to a file LOG beside the data. When the disk is full, a second failed write to
// this file aborts the whole process. Nothing needs the messages: the functions of RocksDB return the errors too.
class NoMessages final : public rocksdb::Logger {
 public:
  using rocksdb::Logger::Logv;
  void Logv(const char*, va_list) override {}
};

rocksdb::Options options(bool must_exist, const RocksCache* cache) {
  rocksdb::Options options;
  options.create_if_missing = !must_exist;
  // Limits how many entries must be applied again after a restart. Each group can use twice this memory.
  options.write_buffer_size = std::size_t{16} << 20;
  options.level_compaction_dynamic_level_bytes = true;
  options.max_open_files = 256;  // one process can have many databases
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  options.info_log = std::make_shared<NoMessages>();
  rocksdb::BlockBasedTableOptions table;
  // Each write checks whether the key exists. For most new keys the filter avoids reading a block.
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  if (cache != nullptr) {
    table.block_cache = cache->blocks;
    // Indexes and filters grow with the data. Only if they have partitions, these come and go like other blocks.
    table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
    table.partition_filters = true;
  }
  // Snapshots and backups consist of these tables, and go to nodes with other versions of RocksDB. Newer ones would
  // choose a format that Debian 12's cannot read, and a compression that not each build has.
  table.format_version = 5;
  const bool has_snappy = std::ranges::count(rocksdb::GetSupportedCompressions(), rocksdb::kSnappyCompression) > 0;
  options.compression = has_snappy ? rocksdb::kSnappyCompression : rocksdb::kNoCompression;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return options;
}

class Database final : public KvStore {
 public:
  // Errors: corrupt, unsupported, no_space, io.
  static Result<std::unique_ptr<Database>> open(const std::string& path, bool must_exist, const RocksCache* cache);

  Result<> visit(Keys keys, kv::Revision, const Visit& visit) const override;
  [[nodiscard]] Result<std::int64_t> count(Keys keys, kv::Revision) const override;
  [[nodiscard]] Result<std::vector<Bytes>> owned_by(std::uint64_t owner) const override;
  Result<bool> put(const KvItem& item, std::shared_ptr<const void>) override;
  Result<bool> erase(BytesView key) override;

  // Writes the pending changes, the session records and the index of the entry atomically.
  Result<> commit(raft::Index index, const std::vector<node::SessionRecord>& records);
  Result<> load_session_records(const std::function<void(BytesView key, BytesView value)>& show) const;
  [[nodiscard]] raft::Index applied() const { return applied_; }
  // Flushes the database and links its current files into `path`. Requires: `path` does not exist.
  Result<> checkpoint(const std::string& path);
  // Reads all blocks and verifies their checksums.
  Result<> verify();

 private:
  explicit Database(std::string path) : path_(std::move(path)) {}
  Result<> read_applied();
  // Returns the owner of the key, 0 if it has none, or nothing if the key does not exist.
  [[nodiscard]] Result<std::optional<std::uint64_t>> owner_of_key(BytesView key) const;
  [[nodiscard]] Result<KvItem> item_of(BytesView key, BytesView stored_value) const;
  Result<> stage_put(const Bytes& stored, const Bytes& value);
  Result<> stage_erase(const Bytes& stored);
  // Calls `visit` for the stored keys that start with `prefix`, beginning at `from`, until it returns false.
  Result<> walk_stored(BytesView prefix, BytesView from,
                       const std::function<Result<bool>(BytesView stored, BytesView value)>& visit) const;

  std::string path_;
  std::unique_ptr<rocksdb::DB> db_;
  rocksdb::WriteBatch batch_;
  raft::Index applied_;
};

Result<std::unique_ptr<Database>> Database::open(const std::string& path, bool must_exist, const RocksCache* cache) {
  std::unique_ptr<Database> database(new Database(path));
  const rocksdb::Status status = open_database(options(must_exist, cache), path, database->db_);
  if (!status.ok()) return fail_as(status, path);
  if (auto ok = database->read_applied(); !ok) return fail(ok);
  return database;
}

Result<> Database::read_applied() {
  std::string value;
  const rocksdb::Status status = db_->Get({}, slice_of(applied_key), &value);
  if (status.IsNotFound()) {
    const std::unique_ptr<rocksdb::Iterator> first(db_->NewIterator({}));
    first->SeekToFirst();
    if (!first->Valid()) return checked(first->status(), path_);
    return fail(Code::unsupported, "the database in " + path_ + " was not written by zraft: use another directory");
  }
  if (!status.ok()) return fail_as(status, path_);
  Decoder in(value);
  const std::uint16_t version = in.u16();
  if (version != format_version) {
    const std::string what_to_do =
        version > format_version ? "run a newer build"
                                 : "move it away and start again; it is then rebuilt from the snapshot and the log";
    return fail(Code::unsupported, "the database in " + path_ + " has version " + std::to_string(version) +
                                       ", this build reads version " + std::to_string(format_version) + ": " +
                                       what_to_do);
  }
  applied_ = {in.u64()};
  if (!in.ok()) return damaged(path_, "the index of the last entry is missing");
  return {};
}

Result<KvItem> Database::item_of(BytesView key, BytesView stored_value) const {
  Decoder in(stored_value);
  const std::uint64_t revision = in.u64();
  const std::uint64_t owner = in.u64();
  if (in.failed()) return damaged(path_, "a value is too short");
  return KvItem{
      .key = key, .value = in.rest(), .revision = revision, .owner = owner, .create_revision = revision, .writes = 1};
}

Result<std::optional<std::uint64_t>> Database::owner_of_key(BytesView key) const {
  std::optional<std::uint64_t> owner;
  const auto take = [&owner](const KvItem& item) { return (owner = item.owner).has_value(); };
  if (auto ok = visit(Keys(key), revision(), take); !ok) return fail(ok);
  return owner;
}

Result<> Database::stage_put(const Bytes& stored, const Bytes& value) {
  return checked(batch_.Put(slice_of(stored), slice_of(value)), path_);
}

Result<> Database::stage_erase(const Bytes& stored) { return checked(batch_.Delete(slice_of(stored)), path_); }

// An entry writes or deletes a key at most once, so the pending batch need not be read.
Result<bool> Database::put(const KvItem& item, std::shared_ptr<const void>) {
  const Result<std::optional<std::uint64_t>> before = owner_of_key(item.key);
  if (!before) return fail(before);
  Bytes value;
  value.reserve(numbers_size + item.value.size());
  Encoder encoder(value);
  encoder.u64(item.revision);
  encoder.u64(item.owner);
  encoder.raw(item.value);
  if (auto ok = stage_put(stored_key(item.key), value); !ok) return fail(ok);
  const std::uint64_t owner_before = before->value_or(0);
  if (owner_before != item.owner && owner_before != 0) {
    if (auto ok = stage_erase(owned_key(owner_before, item.key)); !ok) return fail(ok);
  }
  if (owner_before != item.owner && item.owner != 0) {
    if (auto ok = stage_put(owned_key(item.owner, item.key), {}); !ok) return fail(ok);
  }
  return before->has_value();
}

Result<bool> Database::erase(BytesView key) {
  const Result<std::optional<std::uint64_t>> before = owner_of_key(key);
  if (!before) return fail(before);
  if (!*before) return false;
  if (auto ok = stage_erase(stored_key(key)); !ok) return fail(ok);
  if (**before != 0) {
    if (auto ok = stage_erase(owned_key(**before, key)); !ok) return fail(ok);
  }
  return true;
}

Result<> Database::walk_stored(BytesView prefix, BytesView from,
                               const std::function<Result<bool>(BytesView stored, BytesView value)>& visit) const {
  const std::unique_ptr<rocksdb::Iterator> at(db_->NewIterator({}));
  for (at->Seek(slice_of(from)); at->Valid() && view_of(at->key()).starts_with(prefix); at->Next()) {
    const Result<bool> goes_on = visit(view_of(at->key()), view_of(at->value()));
    if (!goes_on) return fail(goes_on);
    if (!*goes_on) break;
  }
  return checked(at->status(), path_);
}

Result<> Database::visit(Keys keys, kv::Revision, const Visit& visit) const {
  const Bytes first = stored_key(keys.key);
  const auto take = [&](BytesView stored, BytesView value) -> Result<bool> {
    if (keys.ends_before(stored.substr(1))) return false;
    const Result<KvItem> item = item_of(stored.substr(1), value);
    if (!item) return fail(item);
    return visit(*item);
  };
  if (!keys.is_one_key()) return walk_stored(stored_key({}), first, take);
  rocksdb::PinnableSlice value;
  const rocksdb::Status status = db_->Get({}, db_->DefaultColumnFamily(), slice_of(first), &value);
  if (!status.ok()) return status.IsNotFound() ? Result<>() : fail_as(status, path_);
  const Result<bool> taken = take(first, view_of(value));
  return taken ? Result<>() : fail(taken);
}

Result<std::vector<Bytes>> Database::owned_by(std::uint64_t owner) const {
  const Bytes prefix = owned_key(owner, {});
  std::vector<Bytes> keys;
  const auto add = [&](BytesView stored, BytesView) -> Result<bool> {
    keys.emplace_back(stored.substr(prefix.size()));
    return true;
  };
  if (auto ok = walk_stored(prefix, prefix, add); !ok) return fail(ok);
  return keys;
}

Result<std::int64_t> Database::count(Keys keys, kv::Revision revision) const {
  std::int64_t counted = 0;
  if (auto ok = visit(keys, revision, [&counted](const KvItem&) { return ++counted, true; }); !ok) return fail(ok);
  return counted;
}

Result<> Database::commit(raft::Index index, const std::vector<node::SessionRecord>& records) {
  for (const auto& [key, value] : records) {
    const Bytes stored = prefixed(session_record_prefix, key);
    if (auto ok = value ? stage_put(stored, *value) : stage_erase(stored); !ok) return ok;
  }
  Bytes value;
  Encoder encoder(value);
  encoder.u16(format_version);
  encoder.u64(index.value);
  if (auto ok = stage_put(Bytes(applied_key), value); !ok) return ok;
  rocksdb::WriteOptions write;
  write.disableWAL = true;
  const rocksdb::Status status = db_->Write(write, &batch_);
  batch_.Clear();
  if (!status.ok()) return fail_as(status, path_);
  applied_ = index;
  return {};
}

Result<> Database::load_session_records(const std::function<void(BytesView key, BytesView value)>& show) const {
  const Bytes prefix(1, session_record_prefix);
  return walk_stored(prefix, prefix, [&show](BytesView stored, BytesView value) -> Result<bool> {
    show(stored.substr(1), value);
    return true;
  });
}

Result<> Database::checkpoint(const std::string& path) {
  rocksdb::Checkpoint* made = nullptr;
  if (auto ok = checked(rocksdb::Checkpoint::Create(db_.get(), &made), path_); !ok) return ok;
  const std::unique_ptr<rocksdb::Checkpoint> checkpoint(made);
  // 0: always flush first. RocksDB's own log is empty.
  return checked(checkpoint->CreateCheckpoint(path, 0), path_);
}

Result<> Database::verify() { return checked(db_->VerifyChecksum(), path_); }

// "checkpoint-<number>". RocksDB appends ".tmp" while it fills the directory.
bool is_checkpoint_name(std::string_view name) {
  if (name.ends_with(".tmp")) name.remove_suffix(4);
  const std::string_view stem = name.substr(0, name.find_last_not_of("0123456789") + 1);
  return stem == "checkpoint-" && stem != name;
}

// A directory that is removed with the task that uses it, whether the task runs or not.
class Temporary {
 public:
  explicit Temporary(fs::path path) : path_(std::move(path)) {}
  Temporary(Temporary&& other) noexcept : path_(std::exchange(other.path_, {})) {}
  Temporary& operator=(Temporary&&) = delete;
  ~Temporary() { remove(); }
  void remove() {
    if (!path_.empty()) static_cast<void>(remove_tree(path_));  // open() removes what remains after an error
    path_.clear();
  }
  [[nodiscard]] const fs::path& path() const { return path_; }

 private:
  fs::path path_;
};

}  // namespace

// --- the state machine ---

struct RocksKv::State {
  fs::path directory;
  KvLimits limits;
  std::shared_ptr<const RocksCache> cache;  // may be null
  std::unique_ptr<Database> database;
  raft::Index durable;
  std::uint64_t checkpoints = 0;

  [[nodiscard]] fs::path path(const char* name) const { return directory / name; }
  Result<> prepare();
  Result<> open_database();
  Result<> remove_leftovers();
  Result<> fill_restoring(node::SnapshotReader& reader);
  Result<> exchange();
};

// Creates the directory, and completes a restore that was interrupted between its two renames.
Result<> RocksKv::State::prepare() {
  std::error_code error;
  fs::create_directories(directory, error);
  const bool was_cut_short = !error && !fs::exists(path("db"), error) && !error && fs::exists(path("replaced"), error);
  if (auto ok = checked(error, directory); !ok) return ok;
  if (!was_cut_short) return {};
  if (auto ok = move_directory(path("replaced"), path("db")); !ok) return ok;
  return sync_directory(directory);
}

Result<> RocksKv::State::open_database() {
  Result<std::unique_ptr<Database>> opened = Database::open(path("db").string(), false, cache.get());
  if (!opened) return fail(opened);
  database = std::move(*opened);
  durable = database->applied();
  return {};
}

Result<> RocksKv::State::remove_leftovers() {
  std::error_code error;
  std::vector<fs::path> leftovers;
  for (fs::directory_iterator at(directory, error); !error && at != fs::directory_iterator(); at.increment(error)) {
    const std::string name = at->path().filename().string();
    if (is_checkpoint_name(name) || name == "restoring" || name == "replaced") leftovers.push_back(at->path());
  }
  if (auto ok = checked(error, directory); !ok) return ok;
  for (const fs::path& leftover : leftovers) {
    if (auto ok = remove_tree(leftover); !ok) return ok;
  }
  return {};
}

// Creates a durable database from the files of the snapshot in `restoring`, and verifies all of it.
Result<> RocksKv::State::fill_restoring(node::SnapshotReader& reader) {
  const fs::path to = path("restoring");
  if (auto ok = remove_tree(to); !ok) return ok;
  const Result<raft::Index> applied = take_over(reader, to);
  if (!applied) return fail(applied);
  const Result<std::unique_ptr<Database>> restored = Database::open(to.string(), true, cache.get());
  if (!restored) return fail(restored);
  if ((*restored)->applied() != *applied) {
    return fail(Code::corrupt, "the database of the snapshot is incomplete: fetch or take another snapshot");
  }
  if (auto ok = (*restored)->verify(); !ok) return ok;
  return sync_directory(to);
}

// Replaces `db` by `restoring`. Requires: neither is open.
Result<> RocksKv::State::exchange() {
  if (auto ok = move_directory(path("db"), path("replaced")); !ok) return ok;
  if (auto ok = sync_directory(directory); !ok) return ok;
  if (auto ok = move_directory(path("restoring"), path("db")); !ok) return ok;
  return sync_directory(directory);
}

RocksKv::RocksKv(std::unique_ptr<State> state) : state_(std::move(state)) {}
RocksKv::~RocksKv() = default;

Result<std::unique_ptr<RocksKv>> RocksKv::open(const std::string& directory, KvLimits limits) {
  return open_with(directory, limits, nullptr);
}

Result<std::unique_ptr<RocksKv>> RocksKv::open_with(const std::string& directory, KvLimits limits,
                                                    std::shared_ptr<const RocksCache> cache) {
  auto state = std::make_unique<State>();
  state->cache = std::move(cache);
  state->directory = fs::path(directory);
  state->limits = limits;
  if (auto ok = state->prepare(); !ok) return fail(ok);
  if (auto ok = state->open_database(); !ok) return fail(ok);
  if (auto ok = state->remove_leftovers(); !ok) return fail(ok);  // only now, because opening the database locks it
  return std::unique_ptr<RocksKv>(new RocksKv(std::move(state)));
}

KeyFinder RocksKv::key_finder() const noexcept { return kv::key_finder(); }

Result<> RocksKv::admit(BytesView command) const {
  return kv::is_revision_command(command) ? no_revisions() : admit_command(command, state_->limits);
}

node::Applied RocksKv::apply(const node::Command& command) {
  ValueReader values;
  Result<node::Applied> applied = apply_command(*state_->database, values, command);
  if (!applied) return {.result = {}, .changes = {}, .failure = applied.error()};
  return std::move(*applied);
}

node::Applied RocksKv::expire(raft::Index index, node::SessionId session) {
  Result<node::Applied> applied = expire_session(*state_->database, index, session);
  if (!applied) return {.result = {}, .changes = {}, .failure = applied.error()};
  return std::move(*applied);
}

Result<> RocksKv::commit(raft::Index index, const std::vector<node::SessionRecord>& records) {
  return state_->database->commit(index, records);
}

Result<> RocksKv::load_session_records(const std::function<void(BytesView key, BytesView value)>& show) const {
  return state_->database->load_session_records(show);
}

Result<node::Queried> RocksKv::query(BytesView query) const {
  if (kv::is_revision_query(query)) return no_revisions();
  ValueReader values;
  return answer_query(*state_->database, values, query, state_->limits);
}

Result<node::SnapshotTask> RocksKv::snapshot() {
  const fs::path path = state_->directory / ("checkpoint-" + std::to_string(++state_->checkpoints));
  Temporary checkpoint(path);
  if (auto ok = state_->database->checkpoint(path.string()); !ok) return fail(ok);
  const raft::Index applied = state_->database->applied();
  return [checkpoint = std::move(checkpoint), applied](node::SnapshotWriter& writer) mutable {
    const Result<> handed_over = hand_over(checkpoint.path(), applied, writer);
    checkpoint.remove();
    return handed_over;
  };
}

Result<> RocksKv::restore(node::SnapshotReader& reader) {
  if (auto ok = state_->fill_restoring(reader); !ok) {
    static_cast<void>(remove_tree(state_->path("restoring")));
    return ok;
  }
  state_->database.reset();
  if (auto ok = state_->exchange(); !ok) return ok;
  if (auto ok = state_->open_database(); !ok) return ok;
  return remove_tree(state_->path("replaced"));
}

raft::Index RocksKv::durable() const { return state_->durable; }

Result<std::uint64_t> RocksKv::digest() const { return digest_of(*state_->database); }

}  // namespace zraft::machines
