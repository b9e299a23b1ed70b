// SPDX-License-Identifier: Apache-2.0
//
// Runs the operations of kv/revisions.h on a store. Every read and write of a key passes through here, whichever
// protocol sent it and whichever backend stores it: kv_rules.h translates the native messages to these operations.
//
// A Txn runs in three steps: the comparisons choose the branches, all reasons for a refusal are checked, and then the
// operations run. So a refused command has changed nothing. The result depends only on the entries of the log, and not
// on any setting of this process (P67).
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "zraft/kv/put_view.h"
#include "zraft/machines/store/kv_store.h"
#include "zraft/machines/store/value_reader.h"
#include "zraft/node/state_machine.h"

namespace zraft::machines {

// The size limit of a transaction's result. KvStore::result_limit() may set a lower limit.
constexpr std::size_t result_bytes_max = std::size_t{32} << 20;
// The evaluator copies the changes of a log entry into events for watches, up to about this total size. For a larger
// entry, a store with a history builds the events from that history on demand.
constexpr std::size_t copied_changes_bytes_max = std::size_t{4} << 20;

// An Evaluator runs one log entry or one query.
class Evaluator {
 public:
  using Why = kv::Refusal::Why;
  using Ran = std::expected<kv::TxnResult, Why>;

  // Makes an evaluator for a query. Requires: no operation writes.
  Evaluator(const KvStore& store, ValueReader& values) : store_(store), values_(values) {}
  // Makes an evaluator for a log entry. `owner` is the session that owns the keys that are put without a lease, or 0
  // for none.
  Evaluator(KvStore& store, ValueReader& values, raft::Index entry, std::uint64_t owner = 0)
      : store_(store), values_(values), writable_(&store), entry_(entry), owner_(owner) {}

  // Runs a transaction. Each call of run(), put() or erase_keys_of() creates at most one revision. If `command` is
  // given, it holds the encoded `operations`, and the store may point into it instead of copying values. Errors: like
  // finish().
  [[nodiscard]] Result<Ran> run(const kv::Txn& operations, Piece command = {});
  // Fast path for a single put. `buffer` is null, or owns the bytes of the value (node::Command), so that the store
  // need not copy them.
  [[nodiscard]] std::expected<void, Why> put(kv::PutView put, const std::shared_ptr<const void>& buffer);
  // Fast path for reading a single range at the current revision, which skips the checks of run(). Each item counts
  // towards `range.page_bytes` with its key, its value and `overhead` more bytes.
  [[nodiscard]] Result<kv::RangeResult> read_now(const kv::RangeOperation& range, std::size_t overhead) const;
  // Deletes the keys of sessions or leases that have ended.
  void erase_keys_of(std::span<const std::uint64_t> owners);

  [[nodiscard]] bool holds(const kv::Comparison& comparison);

  // The position of the last failed comparison within its transaction.
  [[nodiscard]] std::size_t failed_comparison() const { return failed_comparison_; }
  // The limit that made run() or put() refuse the puts, or Limit::none.
  [[nodiscard]] kv::Limit limit() const { return limit_; }
  // Whether a key that was put or deleted existed before.
  [[nodiscard]] bool has_replaced() const { return has_replaced_; }
  // Ends the log entry. Returns `result` together with a kv::Event for each change, for watches. Errors: the first
  // error of the store or of reading a value.
  [[nodiscard]] Result<node::Applied> finish(Bytes&& result);

 private:
  // What a transaction will do, worked out before it runs from the branches that its comparisons select.
  struct Plan {
    std::vector<bool> path = {};  // whether the comparisons hold, for each transaction in the order in which they run
    std::size_t step = 0;         // the next position in `path`
    std::size_t bytes_max = 0;    // the size limit of the result
    std::size_t bytes_read = 0;
    std::size_t bytes_written = 0;
    std::size_t ranges = 0;
    std::size_t large_ranges = 0;  // the number of ranges that return items, not only a count
    bool has_written = false;
    // The results of the range reads that have a limit and precede the first write. These reads run early, during the
    // check of the result's size.
    std::vector<kv::RangeResult> read_early = {};
    std::size_t next_read = 0;
  };

  [[nodiscard]] bool holds_for(const kv::Comparison& comparison, const KvItem& item);
  [[nodiscard]] Ran check_and_run(const kv::Txn& operations, Piece command);
  void choose(const kv::Txn& operations);
  std::optional<Why> check(const kv::Txn& operations);
  std::optional<Why> check(const kv::RangeOperation& range);
  std::optional<Why> check(const kv::PutOperation& put);
  std::optional<Why> check(const kv::DeleteOperation& erase);
  void add_size(const kv::RangeOperation& range);
  bool has_room(std::span<const KvItem> puts);
  void subtract_freed(std::span<const KvItem> puts, Growth& growth);

  kv::TxnResult carry_out(const kv::Txn& operations);
  kv::RangeResult carry_out(const kv::RangeOperation& range);
  kv::PutResult carry_out(const kv::PutOperation& put);
  kv::DeleteResult carry_out(const kv::DeleteOperation& erase);
  [[nodiscard]] KvItem item_of(const kv::PutOperation& put, const std::optional<KvItem>& before) const;
  void write(KvItem item, std::shared_ptr<const void> buffer = {});
  void erase_key(Bytes key);
  // Adds `bytes` to the total size of the entry's changes. Returns true if the caller must copy the change into an
  // event for watches. Returns false once the total is so large that the store will make the events from its history.
  [[nodiscard]] bool count_change(std::size_t bytes);

  template <class Visit>
  void visit(Keys keys, Visit visit);
  std::optional<KvItem> find(BytesView key);
  // Unwraps `result`. On an error, returns a default value and remembers the first error, which run() and finish() then
  // return.
  template <class Value>
  Value take(Result<Value> result);

  const KvStore& store_;
  ValueReader& values_;
  KvStore* const writable_ = nullptr;
  const raft::Index entry_;
  const std::uint64_t owner_ = 0;
  std::uint64_t revision_ = 0;  // the revision that the changes get
  Plan plan_;
  // The part of the encoded command that has not been searched yet for the values of puts (take_equal()).
  Piece command_;
  std::vector<KvItem> puts_;  // the puts that the plan will make
  std::vector<Keys> erased_;
  std::vector<node::Change> changes_;
  std::size_t changes_bytes_ = 0;
  std::uint64_t first_revision_ = 0;  // the revision of the entry's first change
  bool are_changes_long_ = false;
  bool have_expired_ = false;  // true if the keys are being deleted because their session or lease has ended
  std::size_t failed_comparison_ = 0;
  bool has_replaced_ = false;
  kv::Limit limit_ = kv::Limit::none;
  Result<> state_;
};

}  // namespace zraft::machines
