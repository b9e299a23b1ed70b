// SPDX-License-Identifier: Apache-2.0
//
// See losses.h.
#include "zraft/archive/losses.h"

#include <algorithm>
#include <format>
#include <map>
#include <optional>
#include <utility>

namespace zraft::archive {
namespace {

using Listing = std::vector<ObjectStore::Listed>;

std::optional<Full> replacement_of(const Full& lost, const Listing& listed) {
  for (const ObjectStore::Listed& one : listed) {
    std::optional<Full> other = parse_full_name(one.name);
    if (!other || other->id != lost.id || !lost.is_before(*other)) continue;
    other->group_id = lost.group_id;
    other->bytes = one.size;
    return other;
  }
  return std::nullopt;
}

Result<> find_lost_fulls(ObjectStore& store, const std::vector<Full>& fulls, Date read_before,
                         std::vector<Loss>& losses) {
  const auto listed = store.list(full_folder);
  if (!listed) return fail(listed);
  for (const Full& full : fulls) {
    const bool is_there = std::ranges::binary_search(*listed, full.name, {}, &ObjectStore::Listed::name);
    if (full.name.empty() || (is_there && read_before <= full.date)) continue;
    const std::optional<Full> later = is_there ? std::nullopt : replacement_of(full, *listed);
    const Result<> intact = verify_full(store, later.value_or(full));
    if (!intact && intact.error().code != Code::corrupt) return intact;
    if (!intact) losses.push_back({.kind = Loss::Kind::backup, .full = full, .text = intact.error().text});
    if (intact && later) losses.push_back({.kind = Loss::Kind::replaced, .full = *later});
  }
  return {};
}

// Adds the volume's spans to `all`. If a log object of the volume is missing, adds only the two ends of each span, so
// that its entries show as a gap.
Result<> add_complete_spans(ObjectStore& store, const Volume& volume, Volume& all) {
  const auto listed = volume.objects == 0 ? Listing() : store.list(log_path(volume.name));
  if (!listed) return fail(listed);
  const auto count = std::ranges::count_if(*listed, [&volume](const ObjectStore::Listed& one) {
    return number_of_log_object(one.name).value_or(UINT32_MAX) <= volume.objects;
  });
  for (Span span : volume.spans) {
    if (std::cmp_less(count, volume.objects)) {
      Span start = span;
      start.last = start.after;
      all.add(std::move(start));
      span.after = span.last;
    }
    all.add(std::move(span));
  }
  return {};
}

// Computes Findings::concurrent. `first_backups` maps each Span::id to the date of its oldest known full backup.
std::vector<Span> find_concurrent(const std::vector<Span>& ends, const std::vector<Full>& fulls,
                                  const std::map<raft::GroupId, Date>& first_backups) {
  const auto period_of = [&first_backups](const Span& span) { return Period{first_backups.at(span.id), span.until}; };
  std::multimap<std::string, const Span*> by_name;
  for (const Span& span : ends) {
    if (first_backups.contains(span.id)) by_name.emplace(span.group, &span);
  }
  std::vector<Span> concurrent;
  for (const Full& full : fulls) {
    const auto own = std::ranges::lower_bound(ends, full.id, {}, &Span::id);
    if (own == ends.end() || own->id != full.id || !first_backups.contains(full.id)) continue;
    for (auto [at, end] = by_name.equal_range(own->group); at != end; ++at) {
      const Span& other = *at->second;
      if (other.id != own->id && period_of(other).overlaps(period_of(*own))) concurrent.push_back(other);
    }
  }
  return concurrent;
}

}  // namespace

Result<Findings> find_losses(ObjectStore& store, const std::vector<Full>& fulls, Date logs_since, Date read_before) {
  std::vector<Loss> losses;
  const Result<> found = find_lost_fulls(store, fulls, read_before, losses);
  auto names = found ? list_volumes(store) : fail(found);
  if (!names) return fail(names);
  std::erase_if(*names, [logs_since](const std::string& name) {
    return start_of_volume(name).value_or(Date{}) + volume_time_max < logs_since;
  });
  Volume all;
  std::map<raft::GroupId, Date> first_backups;
  const Result<> read = visit_volumes(store, *names, [&](const Volume& one) {
    for (const Full& full : one.fulls) {
      Date& first = first_backups.try_emplace(full.id, full.date).first->second;
      first = std::min(first, full.date);
    }
    return add_complete_spans(store, one, all);
  });
  if (!read) return fail(read);
  for (const Full& full : fulls) {
    const auto spans = std::ranges::equal_range(all.spans, full.id, {}, &Span::id);
    if (spans.empty() || spans.back().after <= full.index || full.index < spans.back().unbroken_after) continue;
    // This gap proves no loss: the entries after the backup may be in the unread volumes before `logs_since`.
    if (spans.size() == 1 && full.date < logs_since) continue;
    losses.push_back({.kind = Loss::Kind::entries,
                      .full = full,
                      .last = spans.back().after,
                      .text = std::format("entries of {} up to {} are missing; `zraft backup inspect` names the object",
                                          spans.back().group, spans.back().after.value)});
  }
  std::vector<Span> ends = all.ends_of_groups().spans;
  std::vector<Span> concurrent = find_concurrent(ends, fulls, first_backups);
  return Findings{.losses = std::move(losses), .ends = std::move(ends), .concurrent = std::move(concurrent)};
}

}  // namespace zraft::archive
