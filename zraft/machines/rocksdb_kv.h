// SPDX-License-Identifier: Apache-2.0
//
// The built-in backend `rocksdb`: a key-value store in a RocksDB database, for stores that are larger than the
// memory and for short start-up times. The log of RocksDB is off, because the Raft log replaces it: entries that
// RocksDB had not flushed when the process ended are applied again. Each entry writes its effects, its session
// records and its index in one batch. So after a restart, the database always contains exactly the effects of the
// entries up to some index, durable().
//
//   <directory>/db/              the database
//   <directory>/checkpoint-<n>/  the files of a snapshot that is being written; useless after a crash
//   <directory>/restoring/       a database that is being restored from a snapshot; useless after a crash
//   <directory>/replaced/        the previous database during a restore. If `db` does not exist, a crash interrupted
//                                the exchange, and this is the current database
//
//   0x01                          -> u16 format (2), u64 index of the last entry
//   0x02, the key                 -> u64 version, u64 owner (0: none), the value
//   0x03, owner as u64 big-endian, the key -> empty; for each key with an owner
//   0x04, the key of a session record -> its value
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "zraft/machines/kv_limits.h"
#include "zraft/node/state_machine.h"

namespace zraft::machines {

// Memory for the blocks, indexes and filters of several databases. Thread-safe.
struct RocksCache;
[[nodiscard]] std::shared_ptr<const RocksCache> make_rocks_cache(std::size_t bytes);

class RocksKv final : public node::StateMachine {
 public:
  // Opens the database in `directory`, a path of the operating system, or creates it. Requires: nothing else uses
  // this directory. Errors: corrupt; unsupported (not a database of zraft, or of another version); no_space; io, for
  // example if another process has opened it.
  [[nodiscard]] static Result<std::unique_ptr<RocksKv>> open(const std::string& directory, KvLimits limits = {});
  // With a shared cache. Without, each database has a cache of its own, and all its indexes and filters in memory.
  [[nodiscard]] static Result<std::unique_ptr<RocksKv>> open_with(const std::string& directory, KvLimits limits,
                                                                  std::shared_ptr<const RocksCache> cache);
  ~RocksKv() override;  // flushes

  [[nodiscard]] Result<> admit(BytesView command) const override;
  [[nodiscard]] KeyFinder key_finder() const noexcept override;
  // apply() and expire() read the state after the last commit(), and collect changes for the next one. An error is
  // reported as a failure, which stops the member. To continue without the changes would make it differ from the
  // others; the next start finds a consistent state on disk.
  node::Applied apply(const node::Command& command) override;
  node::Applied expire(raft::Index index, node::SessionId session) override;
  // Counting takes time proportional to the number of counted keys.
  [[nodiscard]] Result<node::Queried> query(BytesView query) const override;

  // Flushes the database and links its files; the task then copies them to the snapshot. Members with the same
  // contents do not write the same files, because they flush and compact at different times.
  Result<node::SnapshotTask> snapshot() override;
  // Replaces the database only after the restored one is complete and verified. A crash leaves one of the two.
  Result<> restore(node::SnapshotReader& reader) override;

  // The state is on disk; see DiskStateMachine.
  [[nodiscard]] bool is_on_disk() const override { return true; }
  [[nodiscard]] bool may_block() const override { return true; }
  [[nodiscard]] raft::Index durable() const override;
  // Errors, for both functions: corrupt, no_space, io.
  Result<> commit(raft::Index index, const std::vector<node::SessionRecord>& records) override;
  Result<> load_session_records(const std::function<void(BytesView key, BytesView value)>& show) const override;

  // Stores with the same contents have the same digest, also with different backends. Reads all data.
  [[nodiscard]] Result<std::uint64_t> digest() const;

 private:
  struct State;
  explicit RocksKv(std::unique_ptr<State> state);

  std::unique_ptr<State> state_;
};

}  // namespace zraft::machines
