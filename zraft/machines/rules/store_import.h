// SPDX-License-Identifier: Apache-2.0
//
// Fills a store of the backend `memory-counted` with the history of another system, and returns it as the first
// snapshot of a group. The revisions stay as they are. Call add() for all changes, end_history(), apply() for leases
// and later commands, and finish(). Invalid input is safe to pass.
//
// A store derives a key's create revision and write count from the key's previous item. For changes at the compacted
// revision that item is gone, so the import adds a placeholder without a value, which nobody can read.
//
// Large values of the history stay in the other system's file. The snapshot copies them from there, and verifies them.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/machines/store/memory_store.h"

namespace zraft::machines {

class StoreImport {
 public:
  static constexpr kv::Revision revision_max = std::int64_t{1} << 55;
  static constexpr std::int64_t lease_seconds_max = 9'000'000'000;

  // The file being imported, which holds the values of the history. It must stay readable until the tasks returned by
  // finish() have run. Only one thread reads it at a time.
  struct Source {
    std::string name = {};  // used in error messages
    std::function<Result<Bytes>(std::uint64_t offset, std::size_t length)> read = nullptr;
  };
  // `compacted` is the oldest readable revision, or -1 if the history was never compacted.
  // Requires: compacted <= revision_max.
  StoreImport(kv::Revision compacted, Source source);

  // Adds one change. Call it in the order of the revisions. Before the compacted revision, changes may be missing,
  // because only the resulting state matters there. `value_offset` is the position of the value in the source file;
  // with nullopt, the store keeps a copy of the value. add() and end_history() return false if a change is
  // inconsistent, and the import cannot continue then.
  [[nodiscard]] bool add(const kv::ChangeOfKey& change, std::optional<std::uint64_t> value_offset);
  [[nodiscard]] bool end_history();
  void set_accounts(kv::AccountTable accounts) { store_->accounts() = std::move(accounts); }
  // Applies a command to the imported store, ignoring the quota. Succeeds even if the store refuses the command,
  // provided that etcd would refuse it too. Errors: unsupported, and that of why_unread().
  [[nodiscard]] Result<> apply(kv::RevisionCommand command, const kv::Caller& caller = {kv::Caller::Kind::node});

  [[nodiscard]] const MemoryStore& store() const { return *store_; }
  // Returns the reason why a value could not be read from the source: corrupt, or an error of Source::read.
  [[nodiscard]] std::unexpected<Error> why_unread() const;

  struct Finished {
    raft::Index index;  // index of the snapshot, whose cluster time is 0
    // `write` and `write_again` each write the same snapshot files. The store's memory is freed when both tasks have
    // run. Errors: that of why_unread().
    node::SnapshotTask write;
    node::SnapshotTask write_again;
    std::string summary;  // describes the import for users
  };
  // Ends the import, and returns the tasks that write the snapshot. `quota` is the default quota that the group will
  // have, or 0 for none. If the imported history is too large for the default retention under that quota, sets a
  // larger retention by size.
  [[nodiscard]] Finished finish(std::uint64_t quota) &&;

 private:
  class SourceFile;
  // The location of a large value in the source. If `place.file` is null, the change itself holds the value.
  struct Located {
    ValuePlace place = {};
    std::uint32_t head = 0;
  };

  [[nodiscard]] static CowMap::NewItem item_of(const kv::MvccKeyValue& now, const Located& value);
  void set_first(const kv::ChangeOfKey& change, const Located& value);
  void prepare_first(const kv::ChangeOfKey& change);
  [[nodiscard]] bool record(const kv::ChangeOfKey& change, const Located& value);
  void begin_entry();

  kv::Revision compacted_;
  kv::Revision last_ = 2;  // revision of the last change so far
  CowMap first_;           // the state before the compacted revision
  // The changes of the compacted revision, which wait here until `first_` is complete.
  std::vector<std::pair<kv::ChangeOfKey, Located>> at_compacted_;
  bool is_first_complete_ = false;
  std::unique_ptr<MemoryStore> store_;
  std::shared_ptr<const SourceFile> source_;
  std::shared_ptr<const ValueFile> file_;  // the ValueFile through which the store reads large values from `source_`
  raft::Index index_;
};

}  // namespace zraft::machines
