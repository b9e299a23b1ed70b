// SPDX-License-Identifier: Apache-2.0
//
// See recover.h.
#include "zraft/directories/recover.h"

#include <algorithm>
#include <map>
#include <memory>
#include <tuple>
#include <utility>

#include "zraft/base/random.h"
#include "zraft/directories/log_check.h"
#include "zraft/directories/member_files.h"
#include "zraft/directories/places.h"
#include "zraft/node/new_life.h"
#include "zraft/node/recovery_point.h"
#include "zraft/snapshots/machine_files.h"
#include "zraft/snapshots/machine_mark.h"
#include "zraft/snapshots/peer_snapshots.h"
#include "zraft/storage/directory.h"
#include "zraft/storage/recovery.h"
#include "zraft/storage/snapshot_files.h"
#include "zraft/storage/snapshot_store.h"
#include "zraft/storage/wal.h"

namespace zraft::directories {
namespace {

Error naming(const StoppedHost& host, Error error) {
  error.text = host.name + ": " + error.text;
  return error;
}

// Finds the newest snapshot from which a start would restore the state machine. Reports skipped snapshots.
Result<> find_snapshot(const StoppedHost& host, GroupCopy& copy, std::vector<std::string>& story) {
  const std::string directory = snapshots::snapshot_directory_of(copy.entry.log);
  auto found = storage::look_for_snapshots(host.snapshot_files, directory);
  if (!found) return fail(found);
  for (const std::string& sentence : found->damaged) story.push_back(sentence);
  for (auto manifest = found->complete.rbegin(); manifest != found->complete.rend(); ++manifest) {
    if (manifest->meta.last.index < copy.log.snapshot_min()) break;
    if (manifest->group != copy.entry.group_id || manifest->backend != copy.entry.backend) {
      story.push_back(directory + ": the snapshot up to index " + std::to_string(manifest->meta.last.index.value) +
                      " belongs to another group or backend");
      continue;
    }
    const auto verified = storage::verify_snapshot(host.snapshot_files, directory, *manifest);
    if (verified) {
      copy.snapshot = std::move(*manifest);
      return {};
    }
    if (verified.error().code != Code::corrupt) return verified;
    story.push_back(verified.error().text);
  }
  return {};
}

Result<bool> has_machine(const StoppedHost& host, raft::GroupId log) {
  const auto mark = snapshots::read_machine_mark(host.snapshot_files, log);
  if (!mark) return fail(mark);
  if (*mark != snapshots::MachineMark::whole) return false;
  const auto is_intact = snapshots::is_journal_intact(host.files, host.snapshot_files, log);
  if (!is_intact || !*is_intact) return is_intact;
  return host.files.exists(snapshots::machine_directory_of(log));
}

// Gives each file below `from` a second name below `to`, durably. A symbolic link stays a link, also if it is `from`.
Result<> link_tree(storage::Files& files, const std::string& from, const std::string& to) {
  const auto type = files.type_of(from);
  if (!type) return fail(type);
  if (!type->is_real_directory()) return files.link(from, to);
  const auto names = files.list(from);
  if (!names) return fail(names);
  if (Result<> made = files.make_directory(to); !made) return made;
  for (const std::string& name : *names) {
    if (Result<> linked = link_tree(files, storage::join(from, name), storage::join(to, name)); !linked) return linked;
  }
  return files.sync_directory(to);
}

// Like raft::Core at a start: entries that do not continue from the snapshot were never committed, and are dropped.
void take_over(const raft::SnapshotMeta& snapshot, GroupCopy& copy) {
  copy.log.snapshot = snapshot;
  if (copy.term_at(snapshot.last.index) == snapshot.last.term) return;
  copy.log.base = snapshot;
  copy.log.entries = raft::entries_after(snapshot, std::exchange(copy.log.later, {}));
}

// Reads the copy in the same way as the start of a host (docs/log_format.md).
Result<GroupCopy> copy_of(std::size_t number, const StoppedHost& host, const CatalogueEntry& entry, raft::Recovered log,
                          std::vector<std::string>& story) {
  GroupCopy copy{.host = number,
                 .entry = entry,
                 .log = std::move(log),
                 .snapshot = std::nullopt,
                 .problem = {},
                 .membership = {},
                 .membership_index = {}};
  if (Result<> found = find_snapshot(host, copy, story); !found) return fail(found);
  const raft::Index base = copy.log.snapshot_min();
  const auto on_disk = has_machine(host, entry.log);
  if (!on_disk) return fail(on_disk);
  copy.has_machine = *on_disk;
  if (copy.snapshot) {
    take_over(copy.snapshot->meta, copy);
    if (Result<> good = raft::check(copy.log); !good) copy.problem = good.error().text;
  } else if (base != raft::Index{} && !(copy.has_machine && base == copy.log.base.last.index)) {
    copy.problem = "its log begins after index " + std::to_string(base.value) + ", but no intact snapshot in " +
                   snapshots::snapshot_directory_of(entry.log) +
                   " reaches this index, so earlier data is missing. Restore these files, or pass the "
                   "snapshot_dir of the node with --snapshot-dir. A state machine on disk needs its files in " +
                   snapshots::machine_directory_of(entry.log) + ", and the intact journal of its sessions in " +
                   snapshots::journal_directory_of(entry.log);
  }
  auto newest = check_entries(entry, copy.log);
  if (!newest) return fail(newest);
  copy.membership = std::move(newest->membership);
  copy.membership_index = newest->index;
  if (const raft::Member* self = copy.membership.find(entry.self)) copy.entry.peer = self->peer;
  return copy;
}

Result<> look_at(std::size_t number, const StoppedHost& host, const std::string& group, Survey& survey) {
  const auto is_there = host.files.exists(catalogue_path);
  if (!is_there) return fail(is_there);
  if (!*is_there) return fail(Code::not_found, "not a data directory of zraftd: the file `catalogue` is missing");
  if (Result<> locked = host.files.lock(lock_path); !locked) {
    if (locked.error().code != Code::busy) return locked;
    return fail(Code::busy, "the directory is in use; stop the zraftd that uses it, and name each directory once");
  }
  auto catalogue = read_catalogue(host.files);
  if (!catalogue) return fail(catalogue);
  survey.catalogues.push_back(*catalogue);
  const auto identity = identity_of_log(host.files, host.log_files);
  if (!identity) return fail(identity);
  auto log = storage::inspect(host.log_files, storage::log_directory, *identity,
                              snapshots::covered_by(host.snapshot_files), will_run_by(*catalogue));
  if (!log) return fail(log);
  for (const std::string& line : log->story) survey.story.push_back(host.name + ": " + line);
  for (const CatalogueEntry& entry : *catalogue) {
    if (entry.group != group) continue;
    if (Result<> there = check_presence(entry, log->groups); !there) return there;
    raft::Recovered recovered = std::move(log->groups.extract(entry.log).mapped());
    std::vector<std::string> story;
    auto copy = copy_of(number, host, entry, std::move(recovered), story);
    if (!copy) return fail(copy);
    for (const std::string& line : story) survey.story.push_back(host.name + ": " + line);
    if (!copy->problem.empty()) {
      survey.story.push_back(host.name + ": the copy of " + entry.peer + " cannot be used: " + copy->problem);
    }
    survey.copies.push_back(std::move(*copy));
  }
  return {};
}

std::string names_in(const std::vector<Catalogue>& catalogues) {
  std::vector<std::string> names;
  for (const Catalogue& catalogue : catalogues) {
    for (const CatalogueEntry& entry : catalogue) names.push_back(entry.group);
  }
  std::ranges::sort(names);
  const auto repeated = std::ranges::unique(names);
  names.erase(repeated.begin(), repeated.end());
  std::string text;
  for (const std::string& name : names) text += (text.empty() ? "" : ", ") + name;
  return text.empty() ? "none" : text;
}

// The last position at which both logs agree.
raft::Position agreement(const GroupCopy& a, const GroupCopy& b) {
  raft::Index at = std::min(a.last().index, b.last().index);
  const raft::Index base = std::max(a.log.base.last.index, b.log.base.last.index);
  while (at > base && a.term_at(at) != b.term_at(at)) at = at - 1;
  return {a.term_at(at).value_or(raft::Term{}), at};
}

// Runs recover() until it ends.
class Recovering {
 public:
  using Done = MoveOnlyFunction<void(Result<NewGroup>)>;

  Recovering(node::Loop& loop, std::vector<StoppedHost> hosts, Survey survey, std::size_t chosen, std::uint64_t seed,
             Done done)
      : loop_(loop),
        hosts_(std::move(hosts)),
        survey_(std::move(survey)),
        chosen_(survey_.copies.at(chosen)),
        random_(seed),
        done_(std::move(done)) {}

  void start(node::Worker& worker) {
    const auto identity = identity_of_log(host().files, host().log_files);
    if (!identity) return end(fail(identity));
    storage::Wal::Options options;
    options.owner = identity->owner;
    options.covered = snapshots::covered_by(host().snapshot_files);
    options.will_run = will_run_by(survey_.catalogues.at(chosen_.host));
    auto log = storage::Wal::open(loop_, worker, host().log_files, std::move(options));
    if (!log) return end(fail(log));
    wal_ = std::move(log->wal);
    made_.id = {draw()};
    do {
      new_log_ = draw_log(random_, identity->id, survey_.catalogues.at(chosen_.host));
    } while (wal_->has(new_log_));
    Result<> copied = copy_snapshot();
    if (copied) copied = copy_machine();
    if (!copied) {
      forget_snapshot();
      return end(fail(copied));
    }
    write_log();
  }

 private:
  [[nodiscard]] const StoppedHost& host() const { return hosts_.at(chosen_.host); }

  std::uint64_t draw() {
    for (;;) {
      if (const std::uint64_t drawn = random_.next(); drawn != 0) return drawn;
    }
  }

  // The new log needs the snapshot from which it continues, so the snapshot is copied first.
  Result<> copy_snapshot() {
    if (!chosen_.snapshot) return {};
    return storage::copy_snapshot(host().snapshot_files, snapshots::snapshot_directory_of(chosen_.entry.log),
                                  *chosen_.snapshot, snapshots::snapshot_directory_of(new_log_), made_.id);
  }

  Result<> copy_machine() {
    if (!chosen_.has_machine) return {};
    for (const char* folder : {snapshots::machines_directory, snapshots::journals_directory}) {
      const auto directory_of = [folder](raft::GroupId log) { return storage::join(folder, storage::hex(log.value)); };
      const Result<bool> is_there = host().files.exists(directory_of(chosen_.entry.log));
      if (!is_there) return fail(is_there);
      if (!*is_there) continue;
      Result<> linked = link_tree(host().files, directory_of(chosen_.entry.log), directory_of(new_log_));
      if (linked) linked = host().files.sync_directory(folder);
      if (!linked) return linked;
    }
    if (Result<> noted = snapshots::copy_journal_note(host().snapshot_files, chosen_.entry.log, new_log_); !noted) {
      return noted;
    }
    return snapshots::write_machine_mark(host().snapshot_files, new_log_, snapshots::MachineMark::whole);
  }

  // Errors are ignored: the next start of the host removes the rest.
  void forget_snapshot() { static_cast<void>(remove_member_files(host().files, host().snapshot_files, new_log_)); }

  // The entries are written after the start record and not together with it: the start is written as one batch, and
  // there may be gigabytes of entries. A crash in between is harmless, because no catalogue names the log yet.
  void write_log() {
    const raft::HardState state{.term = next(chosen_.log.hard_state.term), .vote = std::nullopt};
    std::vector<raft::Record> entries;
    entries.reserve(chosen_.log.entries.size() + 2);
    ClusterTime time = chosen_.log.base.time;
    for (const raft::Record& record : chosen_.log.entries) {
      const auto make = [&](const auto& payload) {
        return raft::Record::make(made_.id, record.position(), record.type(), record.time(), payload);
      };
      entries.push_back(record.count() == 1 ? make(record.payload()) : make(record.batch()));
      time = record.time();
    }
    // The priority is 1, whatever it was before. A member of priority 0 would wait ten election timeouts before it
    // campaigns.
    Bytes alone;
    raft::Membership membership = raft::membership_of({{chosen_.entry.self, chosen_.entry.peer}});
    raft::keep_notes(chosen_.membership, membership);
    membership.removed = chosen_.membership.removed;
    std::erase(membership.removed, chosen_.entry.self);
    for (const raft::NodeId mark : node::marks_of_recovery(chosen_.entry.group_id, chosen_.last())) {
      if (membership.removed.size() == raft::removed_max) membership.removed.erase(membership.removed.begin());
      membership.removed.push_back(mark);
    }
    raft::encode(membership, alone);
    const raft::Position first{state.term, next(chosen_.last().index)};
    entries.push_back(
        raft::Record::make(made_.id, first, raft::EntryType::session, time, node::encode_new_life(draw())));
    made_.last = {state.term, next(first.index)};
    entries.push_back(raft::Record::make(made_.id, made_.last, raft::EntryType::membership, time, alone));

    wal_->start_group(new_log_, chosen_.log.base, {}, state, [](const Result<>&) {});
    log_ = wal_->log_of(new_log_);
    log_->write({.id = {}, .hard_state = std::nullopt, .truncate_from = {}, .entries = std::move(entries)},
                node::Durability::durable, [this](Result<> written) {
                  // Posted, because the log makes this call, and on_written() closes it.
                  post([this, written = std::move(written)] { on_written(written); });
                });
  }

  void on_written(const Result<>& written) {
    log_.reset();
    wal_.reset();
    if (!written) {
      forget_snapshot();
      return end(fail(written));
    }
    if (Result<> saved = write_catalogue(host().files, new_catalogue(chosen_.host)); !saved) {
      // Either the old catalogue is still in place, or the new one may not be durable.
      const auto now = read_catalogue(host().files);
      if (now && *now == survey_.catalogues[chosen_.host]) {
        forget_snapshot();
        return end(fail(saved));
      }
      return end(fail(Code::timeout_unknown_outcome,
                      "the catalogue may or may not have been replaced: " + saved.error().text +
                          "; run `zraft recover` to see the present state"));
    }
    for (std::size_t other = 0; other < hosts_.size(); ++other) {
      const Catalogue catalogue = new_catalogue(other);
      if (other == chosen_.host || catalogue == survey_.catalogues[other]) continue;
      if (Result<> saved = write_catalogue(hosts_[other].files, catalogue); !saved) {
        made_.problems.push_back(hosts_[other].name +
                                 ": cannot mark the copy as removed: " + saved.error().text);
      }
    }
    std::exchange(done_, nullptr)(std::move(made_));
  }

  [[nodiscard]] Catalogue new_catalogue(std::size_t of_host) const {
    Catalogue catalogue = survey_.catalogues[of_host];
    for (CatalogueEntry& entry : catalogue) {
      if (entry.group != chosen_.entry.group) continue;
      if (of_host == chosen_.host && entry.log == chosen_.entry.log) {
        entry.group_id = made_.id;
        entry.peer = chosen_.entry.peer;
        entry.log = new_log_;
        entry.is_removed = false;
      } else {
        entry.is_removed = true;
      }
    }
    return catalogue;
  }

  void end(std::unexpected<Error> why) {
    post([this, error = naming(host(), std::move(why.error()))]() mutable {
      std::exchange(done_, nullptr)(std::unexpected(std::move(error)));
    });
  }

  void post(node::Task task) {
    loop_.post([life = lifetime_.watch(), task = std::move(task)]() mutable {
      if (!life.is_over()) task();
    });
  }

  node::Loop& loop_;
  const std::vector<StoppedHost> hosts_;
  const Survey survey_;
  const GroupCopy& chosen_;  // of the survey
  Random random_;
  Done done_;
  NewGroup made_;
  raft::GroupId new_log_;
  std::unique_ptr<storage::Wal> wal_;
  std::unique_ptr<node::GroupLog> log_;
  node::Lifetime lifetime_;
};

}  // namespace

std::optional<raft::Term> GroupCopy::term_at(raft::Index index) const {
  if (index < log.base.last.index || index > last().index) return std::nullopt;
  if (index == log.base.last.index) return log.base.last.term;
  return raft::find_entry(log.entries, index)->term();
}

Result<Survey> survey(const std::vector<StoppedHost>& hosts, const std::string& group) {
  if (group.empty()) return fail(Code::bad_request, "the name of the group is empty");
  Survey survey;
  for (std::size_t number = 0; number < hosts.size(); ++number) {
    if (Result<> looked = look_at(number, hosts[number], group, survey); !looked) {
      return std::unexpected(naming(hosts[number], looked.error()));
    }
  }
  if (survey.copies.empty()) {
    return fail(Code::not_found, "no member of a group " + group +
                                     " in these directories; groups found: " + names_in(survey.catalogues));
  }
  return survey;
}

Result<std::size_t> choose(const Survey& survey, const std::string& peer) {
  std::optional<std::size_t> best;
  bool is_named = false;
  std::string problem;  // of the first copy that has one
  for (std::size_t at = 0; at < survey.copies.size(); ++at) {
    const GroupCopy& copy = survey.copies[at];
    is_named = is_named || copy.entry.peer == peer;
    if (peer.empty() ? copy.entry.is_removed : copy.entry.peer != peer) continue;
    if (copy.is_empty()) continue;
    if (!copy.problem.empty()) {
      if (problem.empty()) problem = copy.entry.peer + ": " + copy.problem;
      continue;
    }
    const auto worth = [](const GroupCopy& one) {
      return std::tuple(one.last(), one.membership.is_voter(one.entry.self), one.log.hard_state.term);
    };
    if (best && survey.copies[*best].entry.group_id != copy.entry.group_id) {
      return fail(Code::conflict, "there are different groups with this name: the copies of " +
                                      survey.copies[*best].entry.peer + " and " + copy.entry.peer +
                                      " do not belong together; omit one directory, or choose a copy with --peer");
    }
    if (!best || worth(copy) > worth(survey.copies[*best])) best = at;
  }
  if (best) return *best;
  if (!problem.empty()) return fail(Code::corrupt, problem);
  if (!peer.empty() && !is_named) return fail(Code::not_found, "no copy belongs to " + peer);
  const auto is_empty = [](const GroupCopy& copy) { return copy.is_empty(); };
  if (!peer.empty() || std::ranges::all_of(survey.copies, is_empty)) {
    return fail(Code::bad_request, (peer.empty() ? survey.copies.front().entry.peer : peer) +
                                       " has no data of the group: it had not joined yet");
  }
  return fail(Code::bad_request,
              "all members found here were removed from the group; to recover from one of them anyway, "
              "choose it with --peer");
}

net::PeerStatus status_of(const GroupCopy& copy) {
  return {.group = copy.entry.group,
          .group_id = copy.entry.group_id,
          .backend = copy.entry.backend,
          .peer = copy.entry.peer,
          .self = copy.entry.self,
          .term = copy.log.hard_state.term,
          .last = copy.last().index,
          .membership = copy.membership,
          .membership_index = copy.membership_index,
          .last_term = copy.last().term};
}

std::vector<raft::NodeId> voters_in(const Survey& survey, const GroupCopy& chosen) {
  std::vector<raft::NodeId> ids;
  for (const GroupCopy& copy : survey.copies) {
    const bool is_whole = !copy.is_empty() && copy.problem.empty() && !copy.log.hard_state.is_incomplete;
    if (is_whole && copy.entry.group_id == chosen.entry.group_id && !copy.entry.is_removed)
      ids.push_back(copy.entry.self);
  }
  return ids;
}

std::vector<Loss> losses(const Survey& survey, std::size_t chosen) {
  std::vector<Loss> lost;
  const GroupCopy& kept = survey.copies.at(chosen);
  for (std::size_t at = 0; at < survey.copies.size(); ++at) {
    const GroupCopy& copy = survey.copies[at];
    if (at == chosen || copy.entry.group_id != kept.entry.group_id) continue;
    const raft::Position agreed = agreement(kept, copy);
    if (agreed.index < copy.last().index) lost.push_back({at, agreed, copy.last().index - agreed.index});
  }
  return lost;
}

std::shared_ptr<const void> recover(node::Loop& loop, node::Worker& worker, std::vector<StoppedHost> hosts,
                                    Survey survey, std::size_t chosen, std::uint64_t seed,
                                    MoveOnlyFunction<void(Result<NewGroup>)> done) {
  auto recovering =
      std::make_shared<Recovering>(loop, std::move(hosts), std::move(survey), chosen, seed, std::move(done));
  recovering->start(worker);
  return recovering;
}

}  // namespace zraft::directories
