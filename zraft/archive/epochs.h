// SPDX-License-Identifier: Apache-2.0
//
// Dates the entries of one group. Each answer of a leader gives a range for the epoch of its term (calendar.h).
#pragma once

#include <map>
#include <span>

#include "zraft/archive/format.h"

namespace zraft::archive {

class Epochs {
 public:
  // A range that differs from the earlier ones shows that a clock has drifted or paused, at an unknown time. So this
  // only widens the epoch.
  void add(raft::Term term, Epoch seen);
  // The same range again, when all entries up to its answer are dated.
  void narrow(raft::Term term, Epoch seen);

  // For records of one term that follow `span`, and have arrived at `received`.
  [[nodiscard]] Epoch of(std::span<const raft::Record> records, const Span& span, Date received) const;
  // Stores in `span` what its next entries need, and forgets the terms before.
  void pass_to(Span& span);

 private:
  std::map<raft::Term, Epoch> known_;
};

}  // namespace zraft::archive
