// SPDX-License-Identifier: Apache-2.0
//
// The log in memory. Each access by index is checked, because an index outside the log is a bug of the caller.
#include "zraft/raft/log_window.h"

#include <algorithm>
#include <utility>

#include "zraft/base/check.h"

namespace zraft::raft {

LogWindow::LogWindow(SnapshotMeta base) : base_(std::move(base)), last_(base_.last) {
  memberships_.push_back({.index = base_.membership_index, .membership = base_.membership});
}

// Each record has at least one entry. So without batches there is nothing to search, and near the end little.
std::size_t LogWindow::place_after(Index index) const {
  if (index < first()) return 0;
  const std::size_t count = ends_.size();
  std::size_t low = count - std::min<std::uint64_t>(last_.index - index, count);
  for (std::size_t high = std::min<std::uint64_t>(index - base_.last.index, count); low < high;) {
    const std::size_t middle = low + (high - low) / 2;
    index < ends_[middle].last ? high = middle : low = middle + 1;
  }
  return low;
}

std::size_t LogWindow::bytes_after(Index index) const {
  const std::size_t place = place_after(index);
  return end_ - (place == 0 ? start_ : ends_[place - 1].offset);
}

std::optional<Term> LogWindow::term_at(Index index) const {
  if (index == last_.index) return last_.term;
  if (index == base_.last.index) return base_.last.term;
  if (index < base_.last.index || last().index < index) return std::nullopt;
  return records_[place_after(index - 1)].term();
}

const LogWindow::Placed& LogWindow::membership_at(Index index) const {
  auto at = memberships_.rbegin();
  while (index < at->index && next(at) != memberships_.rend()) ++at;
  return *at;
}

const Record& LogWindow::record_of(Index index) const {
  CHECK(first() <= index && index <= last().index, "the index is outside the log");
  return records_[place_after(index - 1)];
}

Record LogWindow::record_from(Index index) const {
  const Record& record = record_of(index);
  return record.part(index, record.last().index);
}

std::vector<Record> LogWindow::entries_after(Index index) const {
  std::vector<Record> records;
  records.reserve(records_after(index));
  for (; index < last_.index; index = records.back().last().index) records.push_back(record_from(next(index)));
  return records;
}

void LogWindow::append(const Record& record) {
  CHECK(record.index() == next(last().index), "the record leaves a gap");
  CHECK(last().term <= record.term(), "the term of the record is older than that of the last one");
  if (record.type() == EntryType::membership) {
    auto membership = decode_membership(record.payload());
    CHECK(membership.has_value(), "an invalid membership is appended");
    memberships_.push_back({.index = record.index(), .membership = std::move(*membership)});
  }
  last_ = record.last();
  end_ += record.size();
  ends_.push_back({last_.index, end_});
  records_.push_back(record);
}

void LogWindow::truncate_from(Index index) {
  CHECK(first() <= index, "the log is truncated inside its snapshot");
  std::optional<Record> kept;
  while (!records_.empty() && index <= ends_.back().last) {
    if (const Record& last = records_.back(); last.index() < index) kept = last.part(last.index(), index - 1);
    end_ -= records_.back().size();
    records_.pop_back();
    ends_.pop_back();
  }
  last_ = records_.empty() ? base_.last : records_.back().last();
  if (kept) append(*kept);
  while (memberships_.size() > 1 && index <= memberships_.back().index) memberships_.pop_back();
}

void LogWindow::drop_to(Index index) {
  SnapshotMeta base = meta_at(index);
  const std::size_t count = place_after(index);
  base_ = std::move(base);
  records_.pop_front(count);
  ends_.pop_front(count);
  if (!records_.empty()) records_.front() = records_.front().part(first(), ends_.front().last);
  start_ = records_.empty() ? end_ : ends_.front().offset - records_.front().size();
  while (memberships_.size() > 1 && memberships_[1].index <= index) memberships_.erase(memberships_.begin());
}

void LogWindow::reset(SnapshotMeta base) { *this = LogWindow(std::move(base)); }

SnapshotMeta LogWindow::meta_at(Index index) const {
  if (index == base_.last.index) return base_;
  const Record& record = record_of(index);
  const Placed& placed = membership_at(index);
  return {.last = {record.term(), index},
          .membership = placed.membership,
          .membership_index = placed.index,
          .time = record.time()};
}

Position LogWindow::last_with_term_at_most(Term term, Index bound) const {
  if (bound < base_.last.index) return {Term{}, bound};
  Index index = std::min(bound, last().index);
  // Terms never fall along the log, so a binary search finds the entry.
  Index low = base_.last.index;
  while (low < index) {
    const Index middle = low + (index - low + 1) / 2;
    if (*term_at(middle) <= term) {
      low = middle;
    } else {
      index = middle - 1;
    }
  }
  return {*term_at(low), low};
}

}  // namespace zraft::raft
