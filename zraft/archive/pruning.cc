// SPDX-License-Identifier: Apache-2.0
//
// See pruning.h.
#include "zraft/archive/pruning.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "zraft/archive/retention.h"

namespace zraft::archive {
namespace {

// An archiver counts as running if it has written an index object within this time. While the nodes answer, an archiver
// rewrites the index at least once a minute, even with the longest ArchiverSettings::interval.
constexpr Duration archiver_silence_max = Duration::seconds(180);

bool is_recently_written(const Volume& volume, Date now) {
  const Date start = start_of_volume(volume.name).value_or(Date{});
  Date newest = start;
  for (const Span& span : volume.spans) newest = std::max(newest, span.until);
  return now - archiver_silence_max < newest && start < now + archiver_silence_max;
}

Result<> remove_volume(ObjectStore& store, const std::string& volume) {
  const auto listed = store.list(log_path(volume));
  if (!listed) return fail(listed);
  std::vector<Result<>> removed(listed->size());
  store.in_parallel(listed->size(), [&](std::size_t at) {
    if (const auto number = number_of_log_object((*listed)[at].name))
      removed[at] = store.remove(log_path(volume, *number));
  });
  const auto failed = std::ranges::find_if(removed, [](const Result<>& one) { return !one; });
  if (failed != removed.end()) return *failed;
  const auto is_ours = [](const std::string& name) { return number_of_log_object(name).has_value(); };
  Result<> done = store.remove_unfinished(log_path(volume), is_ours);
  if (done) done = store.remove(log_path(volume));
  if (done) done = store.remove_unfinished(index_folder, [&volume](const std::string& name) { return name == volume; });
  return done ? store.remove(index_path(volume)) : done;
}

// Returns the longer of two retention times, where 0 means for ever.
Duration longer_of(Duration one, Duration other) {
  return one == Duration{} || other == Duration{} ? Duration{} : std::max(one, other);
}

// What the indexes of all volumes say about the retention.
struct Survey {
  Duration keep_for;                                        // the longest retention time of the running archivers
  std::vector<std::pair<Date, Date>> ends_and_starts = {};  // for each volume, the time that Volume::archived covers
  PruningNotes notes = {};                                  // for the next plan
};

// Reads the index of each volume in `names`, unless `known` shows that the volume has ended.
Result<Survey> survey_volumes(ObjectStore& store, const std::vector<std::string>& names, Date now,
                              Duration own_keep_for, const PruningNotes& known) {
  Survey survey{.keep_for = own_keep_for};
  const auto add = [&survey](const std::string& name, Duration archived, bool has_ended) {
    if (has_ended) survey.notes.archived[name] = archived;
    const Date start = start_of_volume(name).value_or(Date{});
    survey.ends_and_starts.emplace_back(start + archived, start);
  };
  std::vector<std::string> unknown;
  for (const std::string& name : names) {
    known.archived.contains(name) ? add(name, known.archived.at(name), true) : unknown.push_back(name);
  }
  const Result<> read = visit_volumes(store, unknown, [&](const Volume& volume) {
    const bool is_recent = is_recently_written(volume, now);
    if (is_recent) survey.keep_for = longer_of(survey.keep_for, volume.keep_for);
    add(volume.name, volume.archived, !is_recent && (volume.is_closed || volume.ends + volume_time_max < now));
    return Result<>();
  });
  if (!read) return fail(read);
  return survey;
}

// Returns the date that lies `keep_for` in the past, counting only the time in which an archiver was receiving data.
// Time in which two archivers ran counts once. Returns 0 if `keep_for` is 0, or if the volumes cover less time.
Date find_cutoff(std::vector<std::pair<Date, Date>> ends_and_starts, Date now, Duration keep_for) {
  if (keep_for == Duration{}) return {};
  std::ranges::sort(ends_and_starts, std::greater());
  Date reached = now;
  for (const auto& [end, start] : ends_and_starts) {
    reached = std::min(reached, end);
    if (reached <= start) continue;
    if (keep_for <= reached - start) return reached - keep_for;
    keep_for = keep_for - (std::exchange(reached, start) - start);
  }
  return {};
}

}  // namespace

Result<PruningPlan> plan_pruning(ObjectStore& store, Date now, Duration keep_for, const PruningNotes& notes) {
  auto names = list_volumes(store);
  Result<Survey> survey = names ? survey_volumes(store, *names, now, keep_for, notes) : fail(names);
  if (!survey) return fail(survey);
  const Date cutoff = find_cutoff(std::move(survey->ends_and_starts), now, survey->keep_for);
  PruningPlan plan{.cutoff = cutoff, .keep_for = survey->keep_for, .notes = std::move(survey->notes)};
  std::erase_if(*names, [cutoff, now](const std::string& name) {
    const Date start = start_of_volume(name).value_or(Date{});
    return cutoff + volume_time_max < start && start < now + clock_error_max;
  });
  const Result<Catalog> old = read_volumes(store, *names);
  const auto listed = old ? store.list(full_folder) : fail(old);
  if (!listed) return fail(listed);
  const Retention retention(old->volumes, cutoff);
  std::set<raft::GroupId> losing;  // the Span::id of each backup and entry that the plan removes
  for (const ObjectStore::Listed& one : *listed) {
    const std::optional<Full> full = parse_full_name(one.name);
    if (notes.verified.contains(one.name)) plan.notes.verified.insert(one.name);
    if (!full || retention.keeps(*full)) continue;
    plan.fulls.push_back(one.name);
    losing.insert(full->id);
  }
  for (const Volume& volume : old->volumes) {
    if (retention.keeps(volume)) continue;
    plan.volumes.push_back(volume.name);
    for (const Span& span : volume.spans) {
      if (span.after < span.last) losing.insert(span.id);
    }
  }
  for (const raft::GroupId id : losing) {
    const Full* const base = retention.base_of(id);
    if (base == nullptr || plan.notes.verified.contains(base->name)) continue;
    const Result<> intact = verify_full(store, *base);
    if (intact) plan.notes.verified.insert(base->name);
    if (!intact && intact.error().code != Code::corrupt) return fail(intact);
    if (!intact) plan.damage.push_back({.path = full_path(base->name), .text = intact.error().text});
  }
  if (plan.damage.empty()) return plan;
  plan.fulls.clear();
  plan.volumes.clear();
  return plan;
}

// Removes the backups before the volumes. Only a volume records that a group has ended, so after a crash in the other
// order, nothing would show that the remaining backups of that group have expired.
Result<> prune(ObjectStore& store, const PruningPlan& plan) {
  for (const std::string& name : plan.fulls) {
    if (Result<> removed = store.remove(full_path(name)); !removed) return removed;
  }
  for (const std::string& volume : plan.volumes) {
    if (Result<> removed = remove_volume(store, volume); !removed) return removed;
  }
  return {};
}

Result<> remove_abandoned_backups(ObjectStore& store, Date date, const std::set<raft::GroupId>& running) {
  return store.remove_unfinished(full_folder, [&](const std::string& name) {
    const std::optional<Full> full = parse_full_name(name);
    return full && full->date < date && !running.contains(full->id);
  });
}

}  // namespace zraft::archive
