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
  // Records `seen`, the bounds for the epoch of `term` from one response of the leader. The known bounds are never
  // narrowed here. If `seen` lies outside them, a clock has drifted or paused, so they are widened to include `seen`.
  void add(raft::Term term, Epoch seen);
  // Narrows the known bounds for the epoch of `term` to their overlap with `seen`, the bounds from one leader response.
  // Requires: add() was called with `seen`, and all entries that precede that response have been dated.
  void narrow(raft::Term term, Epoch seen);

  // Returns the epoch for `records`, which are of one term, follow `span`, and arrived at the date `received`.
  [[nodiscard]] Epoch of(std::span<const raft::Record> records, const Span& span, Date received) const;
  // Stores in `span` the term and epoch that are needed to date its next entries, and forgets all earlier terms.
  void pass_to(Span& span);

 private:
  std::map<raft::Term, Epoch> known_;
};

}  // namespace zraft::archive
