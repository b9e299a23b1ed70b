// SPDX-License-Identifier: Apache-2.0
//
// The rules for the items of one group.
#include "zraft/storage/log_index.h"

#include <algorithm>

#include "zraft/storage/directory.h"

namespace zraft::storage {
namespace {

std::string text(raft::Index index) { return std::to_string(index.value); }

}  // namespace

std::string name_of(raft::GroupId group) { return "group " + hex(group.value); }

Result<LogIndex::Group*> LogIndex::find(raft::GroupId group) {
  const auto at = groups_.find(group);
  if (at == groups_.end()) return fail(Code::corrupt, name_of(group) + " is written to, but was not started");
  return &at->second;
}

Result<> LogIndex::start(raft::GroupId group, const raft::SnapshotMeta& base) {
  if (has(group)) return fail(Code::corrupt, name_of(group) + " is started twice");
  groups_[group] = Group{.state = {}, .base = base, .last = base.last.index, .held = {}};
  return {};
}

Result<> LogIndex::end(raft::GroupId group) {
  if (groups_.erase(group) == 0) return fail(Code::corrupt, name_of(group) + " is ended, but was not started");
  return {};
}

Result<> LogIndex::set(raft::GroupId id, const raft::HardState& state) {
  auto group = find(id);
  if (!group) return fail(group);
  const raft::HardState& old = (*group)->state;
  // I4, P04: terms never decrease, and the vote of a term never changes.
  if (state.term < old.term || (state.term == old.term && old.vote && state.vote != old.vote)) {
    return fail(Code::corrupt, name_of(id) + ": the term decreases, or the vote of a term changes");
  }
  (*group)->state = state;
  return {};
}

Result<> LogIndex::truncate(raft::GroupId id, raft::Index from) {
  auto group = find(id);
  if (!group) return fail(group);
  if (from <= (*group)->base.last.index) {
    return fail(Code::corrupt, name_of(id) + ": index " + text(from) + " is truncated, but a snapshot covers it");
  }
  if ((*group)->last < from) return {};
  (*group)->last = from - 1;
  if (from <= std::max((*group)->held_from, next((*group)->base.last.index))) (*group)->held.clear();
  for (auto& [segment, index] : (*group)->held) index = std::min(index, from - 1);
  return {};
}

Result<> LogIndex::append(raft::GroupId id, std::uint64_t segment, raft::Index index, std::size_t count) {
  auto group = find(id);
  if (!group) return fail(group);
  if (index != next((*group)->last)) {
    return fail(Code::corrupt, name_of(id) + ": index " + text(index) + " follows " + text((*group)->last));
  }
  auto& held = (*group)->held;
  if (held.empty()) (*group)->held_from = index;
  index = index + (count - 1);
  (*group)->last = index;
  if (held.empty() || held.back().first != segment) held.emplace_back(segment, index);
  held.back().second = index;
  return {};
}

Result<> LogIndex::mark(raft::GroupId id, const raft::SnapshotMeta& base) {
  auto group = find(id);
  if (!group) return fail(group);
  if (base.last.index < (*group)->base.last.index) {
    return fail(Code::corrupt,
                name_of(id) + ": the snapshot mark at " + text(base.last.index) + " is below the previous one");
  }
  (*group)->base = base;
  (*group)->last = std::max((*group)->last, base.last.index);
  std::erase_if((*group)->held, [&](const auto& held) { return held.second <= base.last.index; });
  return {};
}

Result<> LogIndex::agree(raft::GroupId id, const CarryItem& item) const {
  const auto at = groups_.find(id);
  if (at == groups_.end()) return fail(Code::corrupt, name_of(id) + " is carried over, but was not started");
  if (at->second.state == item.state && at->second.last == item.last && at->second.base == item.base) return {};
  return fail(Code::corrupt, name_of(id) + " is carried over with a wrong state: last index " + text(item.last) +
                                 " instead of " + text(at->second.last));
}

Result<> LogIndex::adopt(raft::GroupId group, const CarryItem& item) {
  if (has(group)) return fail(Code::corrupt, name_of(group) + " is carried over twice");
  if (item.last < item.base.last.index) return fail(Code::corrupt, name_of(group) + " ends before its base");
  groups_[group] = Group{.state = item.state, .base = item.base, .last = item.last, .held = {}};
  return {};
}

void LogIndex::keep_damaged(raft::GroupId id, std::uint64_t oldest, raft::Index lost_to) {
  Group& group = groups_.at(id);
  group.kept_from = oldest;
  group.lost_to = lost_to;
}

std::uint64_t LogIndex::first_needed(std::uint64_t newest) const {
  std::uint64_t first = newest;
  for (const auto& [id, group] : groups_) {
    if (group.keeps_damaged()) first = std::min(first, group.kept_from);
    for (const auto& [segment, index] : group.held) {
      if (index > group.base.last.index) {
        first = std::min(first, segment);
        break;
      }
    }
  }
  return first;
}

std::vector<std::pair<raft::GroupId, raft::Index>> LogIndex::held_before(std::uint64_t segment) const {
  std::vector<std::pair<raft::GroupId, raft::Index>> all;
  for (const auto& [id, group] : groups_) {
    raft::Index last;
    for (const auto& [held, index] : group.held) {
      if (held < segment) last = std::max(last, index);
    }
    if (last > group.base.last.index) all.emplace_back(id, last);
  }
  return all;
}

void LogIndex::carry(BatchBuilder& batch) const {
  for (const auto& [id, group] : groups_) {
    batch.carry(id, {.state = group.state, .last = group.last, .base = group.base});
  }
}

}  // namespace zraft::storage
