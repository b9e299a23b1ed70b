// SPDX-License-Identifier: Apache-2.0
//
// See outcomes.h.
#include "zraft/node/outcomes.h"

namespace zraft::node {
namespace {

// If two readings of the clock are at most `quick_entries` apart, the next `untimed_max` entries are not timed. This
// saves time, because reading the clock takes as long as applying a small entry.
constexpr Duration quick_entries = Duration::microseconds(20);
constexpr int untimed_max = 7;

}  // namespace

void AppliedEntries::show_each(const std::function<void(const raft::Record&, const Outcome&)>& show) const {
  auto more = effects.begin();
  for (const raft::Record& entry : record.part(first, last()).split()) {
    Outcome outcome;
    if (more != effects.end() && more->index == entry.index()) outcome = static_cast<const Outcome&>(*more++);
    outcome.result = results[entry.index() - first].result;
    show(entry, outcome);
  }
}

void Outcomes::add_effects(Outcome& outcome) {
  if (outcome.long_changes) bytes_ += bytes_max;
  for (const Change& change : outcome.changes) bytes_ += sizeof change + change.key.size() + change.event.size();
  if (outcome.repeats != raft::Index{}) results.back().index = outcome.repeats;
  if (outcome.refusal.code != Code::ok) results.back().index = {};
  if (effects.empty() && !outcome.changes.empty()) effects.reserve(limits_.last - next_ + 1);
  effects.push_back({std::exchange(outcome, {}), next_});
}

void Outcomes::check_limits() {
  const Instant now = clock_ == nullptr ? limits_.begun : clock_->now();
  untimed_ = now - std::exchange(read_, now) <= quick_entries ? untimed_max : 0;
  if (bytes_ >= bytes_max || limits_.begun + limits_.time < now) limits_.last = next_;
}

}  // namespace zraft::node
