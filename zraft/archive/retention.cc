// SPDX-License-Identifier: Apache-2.0
//
// See retention.h.
#include "zraft/archive/retention.h"

#include <algorithm>
#include <span>
#include <utility>

namespace zraft::archive {

Retention::Retention(const std::vector<Volume>& volumes, Date cutoff) : cutoff_(cutoff) {
  const auto is_later = [cutoff](const Volume& one) { return cutoff < start_of_volume(one.name).value_or(Date{}); };
  const std::span<const Volume> old(volumes.begin(), std::ranges::find_if(volumes, is_later));
  std::map<raft::GroupId, const Span*> newest;
  std::map<raft::GroupId, std::string> last_naming_base;
  for (const Volume& volume : old) {
    for (const Span& span : volume.spans) {
      const Span*& known = newest.try_emplace(span.id, &span).first->second;
      if (std::pair(known->until, known->ended) <= std::pair(span.until, span.ended)) known = &span;
    }
    for (const Full& full : volume.fulls) {
      const Full* const base = base_of(full.id);
      if (cutoff < full.date || (base != nullptr && full.is_before(*base))) continue;
      bases_[full.id] = full;
      last_naming_base[full.id] = volume.name;
    }
  }
  std::set<std::string> naming_bases;
  for (const auto& [id, span] : newest) {
    if (span->has_ended() && span->ended < cutoff) {
      expired_.insert(id);
      bases_.erase(id);
    } else if (last_naming_base.contains(id)) {
      naming_bases.insert(last_naming_base[id]);
    }
  }
  std::set<raft::GroupId> in_kept_volumes;
  // An archiver that was cut off from the nodes, or had a wrong clock, may list a group in volumes after the group's
  // end. The volume that records the end must then stay, or the group would seem to run, with its backup missing.
  for (const Volume& volume : volumes) {
    for (const Span& span : volume.spans) {
      if (cutoff <= volume.ends && expired_.contains(span.id)) in_kept_volumes.insert(span.id);
    }
  }
  for (const Volume& volume : old) {
    const auto ends_kept_group = [&](const Span& span) {
      return span.has_ended() && in_kept_volumes.contains(span.id);
    };
    if (volume.ends < cutoff && !has_needed_entries(volume) && !naming_bases.contains(volume.name) &&
        std::ranges::none_of(volume.spans, ends_kept_group)) {
      unneeded_.insert(volume.name);
      continue;
    }
    for (const Span& span : volume.spans) in_kept_volumes.insert(span.id);
  }
}

bool Retention::keeps(const Full& full) const {
  const Full* const base = base_of(full.id);
  if (cutoff_ < full.date) return true;
  return !expired_.contains(full.id) && (base == nullptr || !full.is_before(*base));
}

bool Retention::keeps(const Span& span) const {
  const Full* const base = base_of(span.id);
  if (cutoff_ < span.until) return true;
  return !expired_.contains(span.id) && (base == nullptr || base->index <= span.last);
}

const Full* Retention::base_of(raft::GroupId id) const {
  const auto found = bases_.find(id);
  return found == bases_.end() ? nullptr : &found->second;
}

bool Retention::has_needed_entries(const Volume& volume) const {
  return std::ranges::any_of(volume.spans, [this](const Span& span) {
    const Full* const base = base_of(span.id);
    return span.after < span.last && !expired_.contains(span.id) && (base == nullptr || base->index < span.last);
  });
}

}  // namespace zraft::archive
