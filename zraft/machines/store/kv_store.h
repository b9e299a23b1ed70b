// SPDX-License-Identifier: Apache-2.0
//
// The one interface between the rules of the key-value store (evaluator.h) and its backends: an ordered map. A backend
// without revisions, leases and a quota implements only the functions that have no body here.
//
// Errors of all calls: those of the underlying storage. The backend `memory` has none.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "zraft/kv/revisions.h"
#include "zraft/kv/store.h"
#include "zraft/machines/store/large_value.h"
#include "zraft/raft/numbers.h"

namespace zraft::machines {

// A kv::MvccKeyValue whose key and value are views into the store. In a store with revisions, the views are valid until
// the store changes. In other stores, they are valid only during the callback that receives the item.
struct KvItem {
  BytesView key;
  BytesView value;  // empty if the value is in `large`; ValueReader::read() handles both cases
  std::uint64_t revision = 0;
  std::uint64_t owner = 0;  // the session or lease that owns the key; 0: none
  std::uint64_t create_revision = 0;
  std::uint64_t writes = 0;
  const LargeValue* large = nullptr;

  [[nodiscard]] std::size_t value_size() const { return large == nullptr ? value.size() : large->size(); }
};

// A kv::KeyRange without copies.
struct Keys {
  BytesView key;
  BytesView end;

  explicit Keys(BytesView only) : key(only) {}
  Keys(const kv::KeyRange& range) : key(range.key), end(range.end) {}
  Keys(BytesView first, BytesView after_last) : key(first), end(after_last) {}
  [[nodiscard]] bool is_one_key() const { return end.empty(); }
  // True if the key `any` lies beyond the end of the range. Requires: `any` is not less than `key`.
  [[nodiscard]] bool ends_before(BytesView any) const {
    return is_one_key() ? any != key : end != kv::no_end && any >= end;
  }
};

// Returns the size that the quota counts for a key with its value. The 112 bytes cover the item's header and its slot
// in the tree. A key with an owner also has an entry in the index of owners: 96 bytes and a second copy of the key.
[[nodiscard]] constexpr std::int64_t quota_bytes(std::size_t key, std::size_t value, bool has_owner) {
  return static_cast<std::int64_t>(112 + key + value + (has_owner ? 96 + key : 0));
}

// The memory that a large value still takes once its bytes are on disk.
constexpr std::size_t large_value_bytes = 40;
[[nodiscard]] constexpr std::size_t memory_of_value(std::size_t value) {
  return value <= small_value_bytes ? value : large_value_bytes;
}

// A size, or a change of it, as the quota counts it.
struct Growth {
  std::int64_t bytes = 0;
  std::int64_t memory = 0;  // like `bytes`, but without the bytes that large values take on disk

  void operator+=(Growth other) { *this = {bytes + other.bytes, memory + other.memory}; }
  void operator-=(Growth other) { *this = {bytes - other.bytes, memory - other.memory}; }
};

[[nodiscard]] constexpr Growth growth_of(std::size_t key, std::size_t value, bool has_owner) {
  return {quota_bytes(key, value, has_owner), quota_bytes(key, memory_of_value(value), has_owner)};
}

// The minimum size of an item or a deletion in etcd's database. The 36 bytes are bbolt's leaf element header (16), the
// revision that etcd uses as the bbolt key (17), and the other fields of the record.
[[nodiscard]] constexpr std::uint64_t database_bytes(std::size_t key, std::size_t value) { return 36 + key + value; }

// The space that a write needs.
struct Demand {
  Growth growth = {};          // how much the write changes the size of the data; may be negative
  std::uint64_t database = 0;  // the database_bytes() of the written items, for kv::EtcdRules::quota
};

class KvStore {
 public:
  using Visit = std::function<bool(const KvItem&)>;
  virtual ~KvStore() = default;

  // Calls `visit` for the items of the range, in order, until it returns false. Requires, here and in count(): the
  // revision is not before compacted().
  virtual Result<> visit(Keys keys, kv::Revision revision, const Visit& visit) const = 0;
  [[nodiscard]] virtual Result<std::int64_t> count(Keys keys, kv::Revision revision) const = 0;
  // Returns the keys of a session or lease, in byte order. The cost depends only on the number of these keys.
  [[nodiscard]] virtual Result<std::vector<Bytes>> owned_by(std::uint64_t owner) const = 0;
  // Returns the first key of a session or lease, or nullopt if it has none or the store cannot find one quickly.
  [[nodiscard]] virtual std::optional<BytesView> first_owned(std::uint64_t /*owner*/) const { return std::nullopt; }

  // put() and erase() return whether the key existed. A store without revisions may delay the change until the end of
  // the log entry, because the commands that such a store supports never read their own writes.
  //
  // For put(), `buffer` is null, or owns the bytes of the value and little else. The store may keep `buffer` instead of
  // copying the value. If `item.large` is set, the key keeps its value. The store sets `create_revision` and `writes`.
  virtual Result<bool> put(const KvItem& item, std::shared_ptr<const void> buffer) = 0;
  virtual Result<bool> erase(BytesView key) = 0;

  // True if the store can make the watch events of the current log entry from its history, so that the caller need not
  // copy the changes (node::LongChanges).
  [[nodiscard]] virtual bool can_list_changes() const { return false; }
  // Asks the store to make the watch events of the current log entry from its history. Call it after the entry's last
  // change. `first` is the first revision of the entry.
  virtual void list_changes(std::uint64_t /*first*/, bool /*have_expired*/) {}

  // Starts a revision. Returns the revision that the following changes get.
  virtual std::uint64_t begin_change(raft::Index entry) { return entry.value; }
  // Returns the revision to report in the reply to the command of kv/messages.h at the log index `entry`.
  [[nodiscard]] virtual std::uint64_t revision_after(raft::Index entry) const { return entry.value; }
  [[nodiscard]] virtual kv::Revision revision() const { return 1; }  // the revision of the last change
  // The oldest readable revision; -1: never compacted.
  [[nodiscard]] virtual kv::Revision compacted() const { return -1; }

  // Returns the number that the lease's keys get as KvItem::owner, or nullopt if the lease does not exist.
  [[nodiscard]] virtual std::optional<std::uint64_t> owner_of(std::int64_t /*lease*/) const { return std::nullopt; }
  // Returns the limit that a write with this demand would exceed, or Limit::none.
  [[nodiscard]] virtual kv::Limit limit_for(const Demand& /*demand*/) const { return kv::Limit::none; }
  // Records that a write was refused at `limit`, or accepted (Limit::none). Affects only the store's usage reports.
  virtual void note_demand(const Demand& /*demand*/, kv::Limit /*limit*/) {}
  // True if the error of a refused write says which limit was reached. Before group version 14, all limits have the
  // same error text.
  [[nodiscard]] virtual bool names_limits() const { return false; }
  // Returns the size limit of a result, or nullopt if the store sets none. The limit is part of the replicated state.
  [[nodiscard]] virtual std::optional<std::size_t> result_limit() const { return std::nullopt; }
};

}  // namespace zraft::machines
