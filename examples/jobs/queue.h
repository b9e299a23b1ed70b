// SPDX-License-Identifier: Apache-2.0
//
// A job queue in RocksDB, as a replicated state machine. A job is the key "waiting/NAME", then "taken/NAME" with its
// worker as the value, and at last "done/NAME".
#pragma once

#include <fcntl.h>
#include <rocksdb/db.h>
#include <rocksdb/utilities/checkpoint.h>
#include <rocksdb/utilities/write_batch_with_index.h>
#include <rocksdb/version.h>
#include <unistd.h>
#include <zraft/zraft.h>

#include <filesystem>
#include <iomanip>
#include <mutex>
#include <shared_mutex>
#include <sstream>

namespace fs = std::filesystem;

// A command: "add NAME", "give NAME WORKER" or "finish NAME".
struct Order {
  std::string verb, job, worker;

  static Order parse(zraft::BytesView text) {
    Order order;
    std::istringstream(std::string(text)) >> order.verb >> std::quoted(order.job) >> std::quoted(order.worker);
    return order;
  }
  // parse() gives the same order again, also for the names of an imported database.
  [[nodiscard]] std::string text() const {
    return (std::ostringstream() << verb << ' ' << std::quoted(job) << ' ' << std::quoted(worker)).str();
  }
  [[nodiscard]] bool is_valid() const {
    if (job.empty() || worker.size() > 250) return false;
    return verb == "add" ? job.size() <= 250 : verb == "finish" || (verb == "give" && !worker.empty());
  }
};

inline zraft::Result<> checked(const rocksdb::Status& status) {
  if (status.ok()) return {};
  return zraft::fail(status.IsNoSpace() ? zraft::Code::no_space : zraft::Code::io, "RocksDB: " + status.ToString());
}

// The database, which the state machine writes and the program reads. It is closed while a snapshot replaces it.
class Database {
 public:
  zraft::Result<> open(const fs::path& path) {
    const std::unique_lock lock(mutex_);
    rocksdb::Options options;
    options.create_if_missing = true;
#if ROCKSDB_MAJOR >= 10
    return checked(rocksdb::DB::Open(options, path, &db_));
#else
    rocksdb::DB* opened = nullptr;
    const rocksdb::Status status = rocksdb::DB::Open(options, path, &opened);
    db_.reset(opened);
    return checked(status);
#endif
  }
  void close() {
    const std::unique_lock lock(mutex_);
    db_.reset();
  }
  rocksdb::DB& db() { return *db_; }  // only for the one who opens and closes it

  // Shows the names of the jobs in one state, in order, until `show` returns false. May be called on any thread.
  zraft::Result<> each(const std::string& state, const std::function<bool(std::string)>& show) const {
    const std::shared_lock lock(mutex_);
    if (db_ == nullptr) return zraft::fail(zraft::Code::busy, "the database is closed: try again");
    const std::unique_ptr<rocksdb::Iterator> at(db_->NewIterator({}));
    for (at->Seek(state + "/"); at->Valid() && at->key().starts_with(state + "/"); at->Next()) {
      if (!show(at->key().ToString().substr(state.size() + 1))) break;
    }
    return checked(at->status());
  }

  // `path` must not exist. The tables become hard links, so this takes little time and space.
  zraft::Result<> checkpoint(const fs::path& path) {
    rocksdb::Checkpoint* made = nullptr;
    if (auto created = checked(rocksdb::Checkpoint::Create(db_.get(), &made)); !created) return created;
    return checked(std::unique_ptr<rocksdb::Checkpoint>(made)->CreateCheckpoint(path));
  }

 private:
  mutable std::shared_mutex mutex_;
  std::unique_ptr<rocksdb::DB> db_;
};

// These two throw, which zraft takes for an error.
inline void make_durable(const fs::path& path) {
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  const int error = file < 0 || ::fsync(file) != 0 ? errno : 0;
  if (file >= 0) ::close(file);
  if (error != 0) throw fs::filesystem_error("cannot sync", path, {error, std::generic_category()});
}

// RocksDB never changes a table, so a hard link is as good as a copy.
inline void copy_checkpoint(const fs::path& from, const fs::path& to) {
  for (const fs::path& file : fs::directory_iterator(from)) {
    std::error_code cannot_link = std::make_error_code(std::errc::not_supported);
    if (file.extension() == ".sst") fs::create_hard_link(file, to / file.filename(), cannot_link);
    if (cannot_link) fs::copy_file(file, to / file.filename());
  }
}

class JobQueue final : public zraft::DiskStateMachine {
 public:
  explicit JobQueue(std::shared_ptr<Database> database) : database_(std::move(database)) {}
  ~JobQueue() override { database_->close(); }

  zraft::Result<> open(const zraft::MachinePlace& place) override {
    directory_ = place.directory;
    fs::remove_all(directory_ / "scratch");
    fs::create_directory(directory_ / "scratch");
    return database_->open(directory_ / "db");
  }

  zraft::Result<zraft::Bytes> bookmark() override {
    zraft::Bytes bytes;
    const rocksdb::Status status = database_->db().Get({}, "bookmark", &bytes);
    return status.ok() || status.IsNotFound() ? zraft::Result<zraft::Bytes>(bytes) : zraft::fail(checked(status));
  }

  zraft::Result<> admit(zraft::BytesView command) const override {
    if (Order::parse(command).is_valid()) return {};
    return zraft::fail(zraft::Code::bad_request,
                       "a command is: add NAME, give NAME WORKER or finish NAME, with short names");
  }

  zraft::Applied apply(const zraft::Command& command) override {
    // The proposer has the command in its decoded form already.
    const Order order = command.context ? *static_cast<const Order*>(command.context) : Order::parse(command.data);
    const zraft::Result<std::string> state = state_of(order.job);
    if (!state) return {.result = {}, .failure = state.error()};
    if (order.verb == "add" && *state == "unknown") return move(order, *state, "waiting");
    if (order.verb == "give" && *state == "waiting") return move(order, *state, "taken");
    if (order.verb == "finish" && *state == "taken") return move(order, *state, "done");
    return {"refused: " + order.job + " is " + *state};
  }

  zraft::Applied expire(zraft::raft::Index /*index*/, zraft::SessionId /*session*/) override { return {}; }

  zraft::Result<> commit(zraft::BytesView bookmark) override {
    batch_.Put("bookmark", bookmark);
    const rocksdb::Status status = database_->db().Write({}, batch_.GetWriteBatch());
    batch_.Clear();
    return checked(status);
  }

  zraft::Result<> sync() override { return checked(database_->db().SyncWAL()); }

  // The query is a state, and the answer lists its jobs.
  zraft::Result<zraft::Queried> query(zraft::BytesView state) const override {
    zraft::Queried jobs;
    const auto read = database_->each(std::string(state), [&jobs](const std::string& job) {
      return jobs.result.append(job + " ").size() < 1'000'000;
    });
    return read ? zraft::Result<zraft::Queried>(jobs) : zraft::fail(read);
  }

  // The checkpoint is made now, because the task runs beside later commits. It is removed with the task.
  zraft::Result<zraft::SnapshotTask> snapshot() override {
    const auto remove = [](const fs::path* path) {
      std::error_code ignored;
      fs::remove_all(*std::unique_ptr<const fs::path>(path), ignored);
    };
    const std::shared_ptr<fs::path> frozen(new fs::path(directory_ / "scratch" / std::to_string(++snapshots_)), remove);
    if (auto made = database_->checkpoint(*frozen); !made) return zraft::fail(made);
    return [frozen](zraft::SnapshotWriter& writer) -> zraft::Result<> {
      const auto directory = writer.directory();
      if (!directory) return zraft::fail(directory);
      copy_checkpoint(*frozen, *directory);
      return {};
    };
  }

  // After a crash at any point, open() finds a whole database, or none.
  zraft::Result<> restore(zraft::SnapshotReader& reader) override {
    const auto directory = reader.directory();
    if (!directory) return zraft::fail(directory);
    const fs::path incoming = directory_ / "scratch/incoming", old = directory_ / "scratch/old";
    fs::create_directory(incoming);
    copy_checkpoint(*directory, incoming);
    for (const fs::path& file : fs::directory_iterator(incoming)) make_durable(file);
    make_durable(incoming);
    database_->close();
    fs::rename(directory_ / "db", old);
    fs::rename(incoming, directory_ / "db");
    make_durable(directory_);
    fs::remove_all(old);
    return database_->open(directory_ / "db");
  }

 private:
  // It sees the earlier commands of the batch.
  zraft::Result<std::string> state_of(const std::string& job) {
    for (const char* state : {"waiting", "taken", "done"}) {
      std::string value;
      const rocksdb::Status status = batch_.GetFromBatchAndDB(&database_->db(), {}, state + ("/" + job), &value);
      if (status.ok()) return state;
      if (!status.IsNotFound()) return zraft::fail(checked(status));
    }
    return "unknown";
  }

  zraft::Applied move(const Order& order, const std::string& from, const std::string& to) {
    batch_.Delete(from + "/" + order.job);
    batch_.Put(to + "/" + order.job, order.worker);
    return {order.job + " is " + to};
  }

  std::shared_ptr<Database> database_;
  fs::path directory_;
  rocksdb::WriteBatchWithIndex batch_{rocksdb::BytewiseComparator(), 0, /*overwrite_key=*/true};
  std::uint64_t snapshots_ = 0;
};
