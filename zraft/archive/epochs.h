// SPDX-License-Identifier: Apache-2.0
//
// Maps the cluster times of one group's entries to dates. Each response of a leader gives bounds for the Epoch of its
// term (calendar.h).
#pragma once

#include <map>
#include <span>

#include "zraft/archive/format.h"

namespace zraft::archive {

class Epochs {
 public:
  // Records `seen`, the bounds that one response of the leader gives for the epoch of `term`. Never narrows the known
  // bounds. Widens them if `seen` does not overlap them, because a clock has then drifted or paused at an unknown time.
  void add(raft::Term term, Epoch seen);
  // Narrows the known bounds for the epoch of `term` to their overlap with `seen`. Requires: add() has got `seen`, and
  // all entries up to the leader's response that gave `seen` have their dates.
  void narrow(raft::Term term, Epoch seen);

  // Returns the epoch for `records`, which are of one term, follow `span`, and arrived at the date `received`.
  [[nodiscard]] Epoch of(std::span<const raft::Record> records, const Span& span, Date received) const;
  // Stores in `span` the term and epoch that are needed to date its next entries, and forgets all earlier terms.
  void pass_to(Span& span);

 private:
  std::map<raft::Term, Epoch> known_;
};

}  // namespace zraft::archive
