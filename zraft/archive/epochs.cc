// SPDX-License-Identifier: Apache-2.0
//
// See epochs.h.
#include "zraft/archive/epochs.h"

#include <algorithm>
#include <iterator>

namespace zraft::archive {

void Epochs::add(raft::Term term, Epoch seen) {
  Epoch& known = known_.try_emplace(term, seen).first->second;
  if (seen.latest < known.earliest) known.earliest = seen.earliest;
  if (known.latest < seen.earliest) known.latest = seen.latest;
}

void Epochs::narrow(raft::Term term, Epoch seen) {
  Epoch& known = known_.try_emplace(term, seen).first->second;
  known = {.earliest = std::max(known.earliest, seen.earliest), .latest = std::min(known.latest, seen.latest)};
}

// The epoch of the records' term is unknown if the leader of that term never reported its cluster time. The epochs of
// the neighbouring terms then serve as bounds. Epochs only rise from term to term, because cluster time never runs
// faster than the wall clock.
Epoch Epochs::of(std::span<const raft::Record> records, const Span& span, Date received) const {
  const raft::Term term = records.front().term();
  Epoch epoch{.earliest = span.until - Duration::nanoseconds(records.front().time().ns),
              .latest = received - Duration::nanoseconds(records.back().time().ns)};
  const auto later = known_.lower_bound(term);
  if (later != known_.end()) epoch.latest = std::min(epoch.latest, later->second.latest);
  if (later != known_.end() && later->first == term) {
    epoch.earliest = later->second.earliest;
  } else if (later != known_.begin()) {
    epoch.earliest = std::max(epoch.earliest, std::prev(later)->second.earliest);
  }
  epoch.earliest = std::min(epoch.earliest, epoch.latest);
  return epoch;
}

void Epochs::pass_to(Span& span) {
  auto current = known_.upper_bound(span.fingerprint.term);
  if (current != known_.begin()) --current;
  if (current == known_.end()) return;
  span.term = current->first;
  span.epoch = current->second;
  known_.erase(known_.begin(), current);
}

}  // namespace zraft::archive
