// SPDX-License-Identifier: Apache-2.0
//
// See archiver.h.
#include "zraft/archive/archiver.h"

#include <algorithm>
#include <format>
#include <ranges>
#include <utility>

namespace zraft::archive {
namespace {

constexpr Duration tick_pause = Duration::milliseconds(100);
constexpr Duration poll_pause_max = Duration::seconds(1);
constexpr std::uint64_t log_bytes_between_fulls_min = std::uint64_t{256} << 20;
constexpr Duration retry_pause_min = Duration::milliseconds(500);
constexpr Duration retry_pause_max = Duration::seconds(30);
constexpr Duration pruning_pause_max = Duration::seconds(600);
constexpr Duration abandoned_after_max = Duration::seconds(21'600);
// To keep the start quick, read_past() reads the indexes of only this many of the newest volumes.
constexpr std::ptrdiff_t past_volumes_max = 1000;
constexpr Duration stop_time_max = Duration::seconds(2);
// An error is logged if the archive's lag exceeds ArchiverSettings::interval by more than this.
constexpr Duration lag_max = Duration::seconds(10);
constexpr Duration progress_pause = Duration::seconds(60);
constexpr Duration warning_pause = Duration::seconds(10);

// Returns keep_for / divisor, but at most `limit`. Returns `limit` if the archive is kept for ever.
Duration share_of_kept_time(const ArchiverSettings& settings, std::int64_t divisor, Duration limit) {
  return settings.keep_for == Duration{} ? limit : std::min(settings.keep_for / divisor, limit);
}

std::string seconds_of(Duration duration) { return std::format("{:.1f} s", static_cast<double>(duration.ns) / 1e9); }

}  // namespace

Result<Volume> read_past(ObjectStore& store) {
  auto names = list_volumes(store);
  if (!names) return fail(names);
  names->erase(names->begin(), names->end() - std::min(std::ssize(*names), past_volumes_max));
  Volume past;
  std::map<raft::GroupId, Full> greatest;
  const Result<> read = visit_volumes(store, *names, [&](const Volume& volume) {
    past.name = volume.name;
    if (!volume.cluster.empty()) past.cluster = volume.cluster;
    past.kept_from = std::max(past.kept_from, volume.kept_from);
    for (const Span& span : volume.spans) past.add(span);
    for (const Full& full : volume.fulls) {
      Full& known = greatest.try_emplace(full.id, full).first->second;
      if (known.is_before(full)) known = full;
    }
    return Result<>();
  });
  if (!read) return fail(read);
  for (auto& [id, full] : greatest) past.fulls.push_back(std::move(full));
  return past;
}

Archiver::Archiver(Seams seams, ArchiverSettings settings, const Volume& past, Random random)
    : seams_(std::move(seams)),
      settings_(std::move(settings)),
      random_(random),
      writer_(seams_,
              {.interval = settings_.interval,
               .volume_time = share_of_kept_time(settings_, 4, volume_time_max),
               .keep_for = settings_.keep_for},
              past, random_.fork(),
              {.on_room = [this] { follower_.read_more(); },
               .on_failed = [this](const Error& why) { log_failure("cannot write to the archive", why.text); }}),
      follower_(seams_,
                {.hosts = settings_.hosts,
                 .poll_pause = std::min(settings_.interval / 4, poll_pause_max),
                 .origin = settings_.origin},
                past, writer_, random_.fork()) {
  tick();
}

// NOLINTBEGIN(misc-no-recursion): through later tasks
void Archiver::tick() {
  update_backups();
  back_up_if_due(true);
  back_up_if_due(false);
  if (next_pruning_ <= seams_.loop.now() && follower_.heard_at()) check_for_losses();
  log_progress();
  run_after(seams_, lifetime_, tick_pause, [this] { tick(); });
}

void Archiver::update_backups() {
  const auto& groups = follower_.groups();
  for (auto& [id, backups] : backups_) {
    const raft::NodeId awaited = backups.job == nullptr ? raft::NodeId{} : backups.job->awaited();
    const auto group = groups.find(id);
    if (awaited == raft::NodeId{} || (group != groups.end() && group->second.members.contains(awaited))) continue;
    backups.job.reset();  // cancel the backup, because the member that it waits for no longer answers
  }
  std::erase_if(backups_, [&](const auto& one) { return !groups.contains(one.first) && one.second.job == nullptr; });
  for (const auto& [id, group] : groups) {
    Backups& backups = backups_[id];
    if (backups.found == Date{}) backups.found = seams_.calendar();
    const bool is_of_use = backups.newest && group.span.unbroken_after <= backups.newest->index &&
                           !lost_fulls_.contains(backups.newest->name);
    if (is_of_use) continue;
    if (backups.newest) backups.next_attempt = {};
    backups.newest.reset();
  }
  const Volume ends = writer_.volume().ends_of_groups();
  // Add each group's newest backup to the current volume if it is missing there. That happens if the volume began while
  // the group's log was being read again from its start.
  for (const auto& [id, backups] : backups_) {
    if (!backups.newest || std::ranges::binary_search(ends.fulls, id, {}, &Full::id)) continue;
    if (groups.contains(id) && !writer_.has(*backups.newest)) writer_.add(*backups.newest);
  }
  for (const Full& full : ends.fulls) {
    const auto group = groups.find(full.id);
    if (group == groups.end() || lost_fulls_.contains(full.name) || !writer_.is_indexed(full)) continue;
    Backups& backups = backups_[full.id];
    const Span& span = *std::ranges::lower_bound(ends.spans, full.id, {}, &Span::id);
    if (full.index < group->second.span.unbroken_after) continue;
    if (!backups.newest) backups.newest = full;
    if (span.until == Date{}) continue;
    if (backups.restorable_until == Date{} && started_ < full.date) {
      seams_.log(LogLevel::info,
                 std::format("group {} can be restored from {} on", span.group, utc_text_of(rounded_up(full.date))));
    }
    backups.restorable_until = std::max(backups.restorable_until, span.until);
    backups.last_write = std::max(backups.last_write, span.last_write);
  }
}

// --- full backups ---

void Archiver::back_up_if_due(bool only_uncovered) {
  const auto runs = [](const Backups& one) { return one.job != nullptr; };
  auto running = static_cast<std::size_t>(std::ranges::count_if(backups_ | std::views::values, runs));
  for (const auto& [id, group] : follower_.groups()) {
    if (running >= backups_at_once) return;
    Backups& backups = backups_[id];
    if ((only_uncovered && backups.newest) || !is_due(group, backups)) continue;
    back_up(group, backups);
    running += runs(backups) ? 1U : 0U;
  }
}

bool Archiver::is_due(const FollowedGroup& group, const Backups& backups) const {
  if (group.witness == raft::NodeId{} || backups.job != nullptr) return false;
  if (seams_.loop.now() < backups.next_attempt) return false;
  if (!backups.newest) return true;
  const Full& newest = *backups.newest;
  const bool is_old = newest.date + share_of_kept_time(settings_, 2, settings_.full_every) <= seams_.calendar();
  const bool has_long_log =
      group.bytes_read - backups.bytes_read >= std::max(newest.bytes, log_bytes_between_fulls_min);
  return newest.index < group.span.last && (is_old || has_long_log);
}

// Starts a full backup of the group. A state machine without snapshots is a special case. Its group keeps the whole
// log, so the archiver reads that log again from the start. The full backup is then the state before the first entry:
// the empty state, or the snapshot from which the group was restored.
void Archiver::back_up(const FollowedGroup& group, Backups& backups) {
  const raft::GroupId id = group.span.id;
  raft::Index base;
  std::vector<std::string> hosts;
  for (const auto& [self, member] : group.members) {
    base = std::max(base, member.snapshot);
    hosts.push_back(member.address);
  }
  const auto full = std::make_shared<Full>(Full{.id = id, .group_id = group.span.group_id, .date = seams_.calendar()});
  backups.bytes_read = group.bytes_read;
  if (backups.lacks_snapshots && !follower_.rewind(id, base)) return;
  if (backups.lacks_snapshots && settings_.keep_for != Duration{}) {
    seams_.log(LogLevel::warning, std::format("group {} has no snapshots, so each hour in which it is written stays in "
                                              "the archive, with the logs of all groups",
                                              group.span.group));
  }
  if (backups.lacks_snapshots && base == raft::Index{}) return on_backed_up(id, *full, backup::Backup{});
  auto open = [seams = seams_, full, name = group.span.group, random = static_cast<std::uint32_t>(random_.next())](
                  const storage::SnapshotManifest& manifest) -> Result<std::unique_ptr<backup::Output>> {
    if (manifest.group != full->group_id) return fail(Code::conflict, "another group has its name; see zraft health");
    full->index = manifest.meta.last.index;
    full->date = seams.calendar();
    full->name = new_full_name(*full, random, name);
    return seams.store.begin(full_path(full->name), manifest.bytes());
  };
  backups.job = std::make_unique<backup::BackupJob>(
      backup::BackupJob::Custom{.loop = seams_.loop,
                                .network = seams_.network,
                                .worker = seams_.worker,
                                .open = std::move(open),
                                .origin = settings_.origin,
                                .takes_existing = backups.lacks_snapshots},
      backup::BackupOptions{.hosts = std::move(hosts),
                            .group = group.span.group,
                            .bytes_per_second = settings_.bytes_per_second,
                            .timeout = settings_.timeout},
      random_.fork(), [this, id, full](Result<backup::Backup> taken) {
        seams_.loop.post([this, life = lifetime_.watch(), id, full, taken = std::move(taken)] {
          if (life.is_over()) return;
          on_backed_up(id, *full, taken);
          back_up_if_due(true);
        });
      });
}

void Archiver::on_backed_up(raft::GroupId id, Full full, const Result<backup::Backup>& taken) {
  Backups& backups = backups_[id];
  backups.job.reset();
  const auto group = follower_.groups().find(id);
  const std::string name = group == follower_.groups().end() ? "" : group->second.span.group;
  const bool lacked_snapshots = std::exchange(backups.lacks_snapshots, false);
  // Discard the backup if the archiver has stopped following `id` meanwhile, for example because the group's log was
  // rolled back. The backup might contain a state from after the rollback.
  if (name.empty()) return;
  if (taken) {
    full.bytes = taken->bytes;
    full_bytes_written_ += full.bytes;
    backups.retry_pause = {};
    if (!full.name.empty()) {
      seams_.log(LogLevel::info, std::format("group {}: a full backup up to index {} is in {}", taken->group,
                                             full.index.value, seams_.store.place_of(full_path(full.name))));
    }
    backups.newest = full;
    return writer_.add(std::move(full));
  }
  if (taken.error().code == Code::unsupported && !lacked_snapshots) {
    backups.lacks_snapshots = !backups.newest;
    // Try again later, because a new release of the state machine may support snapshots.
    if (backups.newest) backups.next_attempt = seams_.loop.now() + settings_.full_every;
    return;
  }
  backups.retry_pause = std::clamp(backups.retry_pause * 2, retry_pause_min, retry_pause_max);
  backups.next_attempt = seams_.loop.now() + backups.retry_pause;
  log_failure(std::format("group {}: its full backup has failed", name), taken.error().text);
}

// --- losses and pruning ---

// Checks on the worker that the archive still has each group's newest full backup and the recent log objects. Older log
// objects are normally skipped, because a group that needs them is due for a new full backup anyway. Since backups can
// keep failing, the first check after a start covers all log objects since each group's newest backup.
void Archiver::check_for_losses() {
  next_pruning_ = Instant::never();
  std::vector<Full> fulls;
  std::set<raft::GroupId> running;
  const Date now = seams_.calendar();
  Date logs_since = now - share_of_kept_time(settings_, 2, settings_.full_every);
  for (const auto& [id, backups] : backups_) {
    if (backups.job != nullptr) running.insert(id);
    if (!backups.newest || !follower_.groups().contains(id)) continue;
    fulls.push_back(*backups.newest);
    const bool has_changed = backups.newest->index < follower_.groups().at(id).span.last;
    if (has_changed && !has_checked_losses_) logs_since = std::min(logs_since, backups.newest->date);
  }
  auto look = [&store = seams_.store, fulls = std::move(fulls), running = std::move(running),
               abandoned = now - share_of_kept_time(settings_, 1, abandoned_after_max), logs_since,
               read_before = has_checked_losses_ ? Date{} : started_] {
    // Errors are ignored, because a bucket may allow writes but deny this cleanup.
    static_cast<void>(remove_abandoned_backups(store, abandoned, running));
    return find_losses(store, fulls, logs_since, read_before);
  };
  run_off_loop(seams_, lifetime_, std::move(look), [this](const Result<Findings>& findings) {
    findings ? on_losses_checked(*findings) : end_pruning(fail(findings));
  });
}

void Archiver::on_losses_checked(const Findings& findings) {
  has_checked_losses_ = true;
  std::erase_if(lost_fulls_, [this](const std::string& name) {
    return std::ranges::count(writer_.volume().fulls, name, &Full::name) == 0;
  });
  for (const Loss& loss : findings.losses) {
    const auto backups = backups_.find(loss.full.id);
    if (backups == backups_.end() || !backups->second.newest || loss.full.is_before(*backups->second.newest)) continue;
    switch (loss.kind) {
      case Loss::Kind::backup: lost_fulls_.insert(loss.full.name); break;
      case Loss::Kind::entries:
        if (!follower_.note_loss(loss.full.id, loss.last)) continue;
        // Continue in a new volume (a series of log objects with one index). If the current volume lacks an object, all
        // of its entries count as lost, and so would any entries that are added to it later.
        writer_.end_volume();
        break;
      case Loss::Kind::replaced:
        backups->second.newest = loss.full;
        writer_.add(loss.full);
        continue;
    }
    log_failure("a new full backup must make up for a loss", loss.text);
  }
  if (check_for_second_cluster(findings) || settings_.keep_for == Duration{}) return end_pruning({});
  auto plan = [&store = seams_.store, now = seams_.calendar(), keep_for = settings_.keep_for, notes = pruning_notes_] {
    return plan_pruning(store, now, keep_for, notes);
  };
  run_off_loop(seams_, lifetime_, std::move(plan), [this](Result<PruningPlan> planned) {
    planned ? on_planned(std::move(*planned)) : end_pruning(fail(planned));
  });
}

// Returns true, and logs an error, if another cluster writes into this archive. A cluster that was started from copied
// disks has the same group ids. Such a copy is detected only after note_archived() gives the shorter log a new id.
bool Archiver::check_for_second_cluster(const Findings& findings) {
  for (const Span& end : findings.ends) follower_.note_archived(end.id, end.last);
  const auto other =
      std::ranges::find_if(findings.concurrent, [this](const Span& span) { return !follower_.owns(span.id); });
  if (other == findings.concurrent.end()) return false;
  log_failure("nothing is pruned",
              std::format("another cluster writes its group {} into this archive; give each cluster "
                          "an archive of its own. If there is only one, restart its archivers",
                          other->group));
  return true;
}

void Archiver::on_planned(PruningPlan plan) {
  if (std::exchange(kept_for_, plan.keep_for) == settings_.keep_for && kept_for_ != settings_.keep_for) {
    seams_.log(LogLevel::warning,
               "an archiver with a longer --keep-for has recently written into this archive; "
               "that time applies until some minutes after it has stopped");
  }
  pruning_notes_ = std::exchange(plan.notes, {});
  for (const Damage& damage : plan.damage) {
    lost_fulls_.insert(damage.path.substr(damage.path.find('/') + 1));
    log_failure("nothing is pruned until a later full backup is old enough", damage.text);
  }
  const Date cutoff = plan.cutoff;
  if (plan.is_empty()) {
    // Nothing is to be deleted, but still record `cutoff`, the date from which the archive is kept. An earlier pruning
    // may have had no disk space to record it.
    if (plan.damage.empty()) writer_.keep_from(cutoff, nullptr);
    return end_pruning({});
  }
  writer_.keep_from(cutoff, [this, plan = std::move(plan)]() mutable {
    run_off_loop(
        seams_, lifetime_, [&store = seams_.store, plan = std::move(plan)] { return prune(store, plan); },
        [this](const Result<>& pruned) { end_pruning(pruned); });
  });
}

void Archiver::end_pruning(const Result<>& how) {
  if (!how) log_failure("cannot check or prune the archive", how.error().text);
  next_pruning_ = seams_.loop.now() + share_of_kept_time(settings_, 8, pruning_pause_max);
}

// --- reports ---

ArchiverReport Archiver::report() const {
  const Date now = seams_.calendar();
  ArchiverReport report{.groups = {},
                        .lag = seams_.loop.now() - follower_.heard_at().value_or(started_at_),
                        .silent_nodes = follower_.silent_nodes().size(),
                        .failures = failures_,
                        .bytes_written = writer_.bytes_written() + full_bytes_written_};
  for (const auto& [id, group] : follower_.groups()) {
    const auto found = backups_.find(id);
    if (found == backups_.end() || group.is_given_up) continue;
    const Backups& backups = found->second;
    const Date current = backups.restorable_until == Date{} ? backups.found : backups.restorable_until;
    report.groups.push_back(
        {.name = group.span.group,
         .lag = std::max(now - current, Duration{}),
         .last_write = backups.last_write,
         .last_full = backups.newest && backups.restorable_until != Date{} ? backups.newest->date : Date{},
         .gaps = group.gaps,
         .why_behind = why_behind(group, backups)});
    report.lag = std::max(report.lag, report.groups.back().lag);
  }
  std::ranges::sort(report.groups, std::greater(), &ArchiverReport::Group::lag);
  std::set<std::string> names;
  std::erase_if(report.groups, [&names](const ArchiverReport::Group& one) { return !names.insert(one.name).second; });
  return report;
}

std::string Archiver::why_behind(const FollowedGroup& group, const Backups& backups) const {
  if (group.members.empty()) return "none of its members answers";
  if (!group.problem.empty()) return "its log cannot be read: " + group.problem;
  if (group.witness == raft::NodeId{} && writer_.has_room()) return "it has no leader";
  if (!backups.newest) return "it has no full backup yet";
  const bool is_read = seams_.calendar() - group.span.until < lag_max;
  return is_read || !writer_.has_room() ? "the archive takes the entries too slowly, or not at all"
                                        : "no majority of its members confirms that there are no newer entries";
}

void Archiver::log_progress() {
  const Instant now = seams_.loop.now();
  if (now - progress_logged_at_ < warning_pause) return;
  const ArchiverReport all = report();
  const bool is_behind = all.lag > settings_.interval + lag_max;
  const bool is_news = std::exchange(was_behind_, is_behind) ||
                       std::exchange(logged_silent_nodes_, all.silent_nodes) != all.silent_nodes;
  if (!is_news && !is_behind && now - progress_logged_at_ < progress_pause) return;
  progress_logged_at_ = now;
  Date last_write;
  for (const ArchiverReport::Group& group : all.groups) last_write = std::max(last_write, group.last_write);
  std::string text = std::format("the archive is {} behind the cluster", seconds_of(all.lag));
  if (last_write != Date{})
    text += std::format(", and its newest write is {} old", seconds_of(seams_.calendar() - last_write));
  if (is_behind && !all.groups.empty()) {
    text += std::format("; group {}: {}", all.groups.front().name, all.groups.front().why_behind);
  }
  for (const auto& [address, why] : follower_.silent_nodes()) text += "; " + why;
  const LogLevel level = all.silent_nodes == 0 ? LogLevel::info : LogLevel::warning;
  seams_.log(is_behind ? LogLevel::error : level, text);
}

void Archiver::log_failure(const std::string& subject, const std::string& text) {
  ++failures_;
  const Instant now = seams_.loop.now();
  std::erase_if(failure_logged_at_, [now](const auto& told) { return now - told.second >= warning_pause; });
  if (failure_logged_at_.try_emplace(subject, now).second) seams_.log(LogLevel::error, subject + ": " + text);
}

void Archiver::stop(node::Task done) {
  close_when_current(seams_.calendar(), seams_.loop.now() + stop_time_max, std::move(done));
}

void Archiver::close_when_current(Date asked, Instant deadline, node::Task done) {
  const auto is_current = [asked](const FollowedGroup& group) {
    return asked <= group.span.until || group.is_given_up;
  };
  if (deadline <= seams_.loop.now() || std::ranges::all_of(follower_.groups() | std::views::values, is_current)) {
    return writer_.close(std::move(done));
  }
  run_after(seams_, lifetime_, tick_pause, [this, asked, deadline, done = std::move(done)]() mutable {
    close_when_current(asked, deadline, std::move(done));
  });
}
// NOLINTEND(misc-no-recursion)

}  // namespace zraft::archive
