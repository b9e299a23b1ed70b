// SPDX-License-Identifier: Apache-2.0
//
// The outcomes of applying log entries. Most entries only produce a result. So a job of the state machine keeps a list
// of results, and a whole Outcome only for the entries that have further effects.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "zraft/node/large_state.h"
#include "zraft/node/loop.h"
#include "zraft/node/settled.h"
#include "zraft/node/state_machine.h"
#include "zraft/raft/record.h"

namespace zraft::node {

struct OpenSession {
  SessionId session;
  Duration timeout;
};

// The result of applying one entry.
struct Outcome {
  Bytes result;  // for the client that proposed the entry
  // If the code is not ok, the entry had no effect at any member, and the client gets this error.
  Error refusal = {};
  std::vector<Change> changes = {};  // the changes to report to watches
  SessionId ended = {};              // the session that this entry has ended; 0: none
  // Set at some entries: a digest of the state of this member. Members compare it at the same entry to detect
  // differences.
  std::optional<std::uint64_t> digest = {};
  OpenSession opened = {};  // the session that this entry has begun; its id is 0 if there is none
  // If this entry is a retry of a write, the index of the entry that has applied the write; 0 if none is known.
  raft::Index repeats = {};
  LongChanges long_changes = nullptr;  // changes that are too large to copy; if set, `changes` is empty
  Cause cause = Cause::none;           // the cause of `refusal`

  [[nodiscard]] bool has_only_result() const {
    return (ended.value | opened.session.value | repeats.value) == 0 && refusal.code == Code::ok && changes.empty() &&
           !digest && !long_changes;
  }
};

// The Outcome of an entry that has more to report than a result, such as changes or a refusal. Its `result` is empty,
// because results are stored separately.
struct Effects : Outcome {
  raft::Index index;
};

// Consecutive entries of `record` that were applied, with their outcomes. The receiver of this struct may move the
// results and the changes out of it.
struct AppliedEntries {
  const raft::Record& record;
  raft::Index first;
  std::span<Settled> results;  // one for each entry
  std::span<Effects> effects;

  [[nodiscard]] raft::Index last() const { return first + (results.size() - 1); }
  // Calls `show` with each entry as a record of its own, and a copy of its whole outcome. Slow, and meant for checkers.
  void show_each(const std::function<void(const raft::Record&, const Outcome&)>& show) const;
};

// Collects the outcomes of one job, which is a run of entries that the state machine applies in one go. Ends the job
// when it has used up its time, or when its outcomes are too large.
class Outcomes {
 public:
  struct Limits {
    raft::Index first;
    raft::Index last;
    Instant begun;
    Duration time;  // the job ends with the first entry that finishes after `begun + time`
    // True if the job runs on the event loop; it then stops before an entry that may take long.
    bool is_on_loop = false;
  };

  // Requires: the loop outlives the calls of add().
  Outcomes(const Loop& clock, const Limits& limits)
      : clock_(&clock), limits_(limits), next_(limits.first), read_(limits.begun) {
    results.reserve(limits.last - limits.first + 1);
  }

  // Collects the outcomes of the entries `first` to `last`, without a time limit.
  Outcomes(raft::Index first, raft::Index last) : limits_{.first = first, .last = last}, next_(first) {}

  [[nodiscard]] const raft::Index& next() const { return next_; }  // the entry to apply
  [[nodiscard]] bool is_complete() const { return limits_.last < next_; }
  [[nodiscard]] bool is_on_loop() const { return limits_.is_on_loop; }
  [[nodiscard]] bool is_next_long() const { return is_next_long_; }

  // Records `outcome` for the entry next(), and leaves `outcome` empty. Pass `is_large` if the entry has at least
  // raft::record_large bytes; the time limit is then checked at once.
  [[gnu::always_inline]] void add(Outcome& outcome, bool is_large = false) {
    Settled& settled = results.emplace_back();
    settled.index = next_;
    if (!outcome.result.empty()) {  // skips empty results, because even moving an empty string calls memcpy
      bytes_ += outcome.result.size();
      settled.result.swap(outcome.result);
    }
    if (!outcome.has_only_result()) add_effects(outcome);
    if (--untimed_ < 0 || is_large || bytes_ >= bytes_max) check_limits();
    ++next_.value;
  }
  void end_before_long_entry() {
    is_next_long_ = true;
    limits_.last = next_ - 1;
  }

  std::vector<Settled> results;
  std::vector<Effects> effects;

 private:
  // A job ends when its outcomes reach this size, because they stay in memory until then. The size of the entries does
  // not limit them: a short command can have a large result.
  static constexpr std::size_t bytes_max = std::size_t{4} << 20;

  void add_effects(Outcome& outcome);
  void check_limits();

  const Loop* clock_ = nullptr;
  Limits limits_;
  raft::Index next_;
  Instant read_;     // the last reading of the clock
  int untimed_ = 0;  // how many entries may still be added before the clock is read again
  std::size_t bytes_ = 0;
  bool is_next_long_ = false;
};

}  // namespace zraft::node
