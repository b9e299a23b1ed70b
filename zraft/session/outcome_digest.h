// SPDX-License-Identifier: Apache-2.0
//
// A digest of the outcomes of a member's state machine. Members compare it to detect that they differ (P67, I13).
// There is one digest per interval. It covers the outcomes of the interval's entries and the state machine's own
// digest, if it has one. Members with equal outcomes have equal digests. A member that starts in the middle of an
// interval has no digest for it.
//
// Not thread-safe: one call at a time, as for the state machine.
#pragma once

#include <cstdint>
#include <optional>

#include "zraft/base/digest.h"
#include "zraft/node/machine.h"

namespace zraft::session {

class OutcomeDigest {
 public:
  // Requires: `interval` is at least 2, and the same at every member.
  explicit OutcomeDigest(std::uint64_t interval) : interval_(interval) {}

  // Adds the outcome of the next entry. Returns true if the entry completes an interval; then call end().
  // Errors: those of Outcome::long_changes.
  [[nodiscard]] Result<bool> add(raft::Index index, const node::Outcome& outcome);
  // The same for the usual entry, which has only a result and ends no interval. Returns false if it has done nothing.
  [[nodiscard]] bool add_quickly(raft::Index index, const node::Outcome& outcome) {
    if (end_ <= index || outcome.refusal.code != Code::ok || !outcome.changes.empty() || outcome.long_changes) {
      return false;
    }
    hash_ = mix(hash_, index.value);
    if (!outcome.result.empty()) hash_ = mix_some(hash_, outcome.result);
    return true;
  }
  [[nodiscard]] std::uint64_t end(std::uint64_t state) const;
  // Call after the state was replaced. The next entry may have any index.
  void begin_anew() { end_ = {}; }

 private:
  const std::uint64_t interval_;
  raft::Index end_;        // last index of the current interval
  bool is_whole_ = false;  // the interval was seen from its first entry
  std::uint64_t hash_ = 0;
};

}  // namespace zraft::session
