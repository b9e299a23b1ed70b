// SPDX-License-Identifier: Apache-2.0
//
// See peer_start.h.
#include "zraft/host/peer_start.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "zraft/base/digest.h"
#include "zraft/base/versions.h"
#include "zraft/directories/member_files.h"
#include "zraft/node/guarded.h"
#include "zraft/session/records_check.h"
#include "zraft/session/replay.h"
#include "zraft/snapshots/machine_files.h"
#include "zraft/snapshots/machine_mark.h"
#include "zraft/snapshots/peer_snapshots.h"
#include "zraft/snapshots/replay_saver.h"
#include "zraft/storage/recovery.h"

namespace zraft::host {
namespace {

std::string name_of(const storage::SnapshotManifest& manifest) {
  return "the snapshot up to index " + std::to_string(manifest.meta.last.index.value);
}

// A group without snapshots has no directory.
Result<> find(storage::Files& files, const std::string& directory, PreparedPeer& peer) {
  const auto is_there = files.exists(directory);
  if (!is_there) return fail(is_there);
  if (!*is_there) return {};
  auto found = storage::find_snapshots(files, directory);
  if (!found) return fail(found);
  peer.snapshots = std::move(found->complete);
  peer.damaged = std::move(found->worth_a_look);
  peer.story = std::move(found->damaged);
  if (found->partial) peer.half_fetched = found->partial->meta.last.index;
  return {};
}

bool has_commands(const PreparedPeer& peer) {
  const auto is_command = [](const raft::Record& record) {
    return record.type() == raft::EntryType::command || record.type() == raft::EntryType::session;
  };
  return peer.recovered.snapshot_min() != raft::Index{} || std::ranges::any_of(peer.recovered.entries, is_command);
}

// Creates the state machine of a member, and brings it to a state from which the log continues.
class MachineStart {
 public:
  MachineStart(PeerFiles files, const directories::CatalogueEntry& entry, const Factory& factory,
               const Options& options, const storage::Cancelled& is_cancelled, PreparedPeer& peer)
      : files_(files), entry_(entry), factory_(factory), options_(options), is_cancelled_(is_cancelled), peer_(peer) {}

  Result<> run(StartKind kind) {
    doubts_values_ = kind == StartKind::after_failure;
    if (kind == StartKind::restore && has_entries_to_apply()) {
      const Result<bool> is_saved = apply_entries();
      if (!is_saved) return fail(is_saved);
      peer_.recovered.base = peer_.snapshots.back().meta;
      peer_.recovered.snapshot = peer_.recovered.base;
      if (!*is_saved) return {};
    }
    if (Result<> made = renew(); !made) return made;
    if (peer_.machine->can_sync() && continues_from_disk()) return mark(snapshots::MachineMark::whole);
    if (mark_ == snapshots::MachineMark::whole) {
      if (Result<> unmarked = mark(snapshots::MachineMark::none); !unmarked) return unmarked;
    }
    return restore_newest();
  }

 private:
  [[nodiscard]] bool has_entries_to_apply() const {
    if (peer_.snapshots.empty()) return false;
    return std::ranges::any_of(peer_.snapshots.back().files,
                               [](const storage::SnapshotFile& file) { return session::is_entries_file(file.name); });
  }

  // Returns true if the resulting state is in a new snapshot, from which the member then starts like the others.
  Result<bool> apply_entries() {
    if (Result<> made = renew(); !made) return fail(made);
    const storage::SnapshotManifest& uploaded = peer_.snapshots.back();
    snapshots::ReplaySaver saver(files_.snapshots, directory_, uploaded, *peer_.machine, is_cancelled_);
    const auto reader = storage::open_snapshot(files_.snapshots, directory_, uploaded.meta.last, is_cancelled_);
    if (!reader) return fail(reader);
    const Result<> applied =
        session::replay(*peer_.machine, **reader, std::bind_front(&snapshots::ReplaySaver::after_batch, &saver));
    const auto saved = applied ? saver.finish() : fail(applied);
    if (!saved) return fail(saved.error().code, "the group " + entry_.group + ": " + saved.error().text);
    if (*saved) peer_.snapshots = {**saved};
    return saved->has_value();
  }

  // A new DiskStateMachine is opened twice, because its bookmark might be only in its memory.
  Result<> renew() {
    Result<> made = open(/*may_have_history=*/true);
    if (made && peer_.machine->is_new()) made = open(false);
    if (made && peer_.machine->is_new()) {
      made = fail(Code::corrupt, session::breach("after open(), bookmark() does not find the bookmark that commit() "
                                                 "has got before; store it with the state"));
    }
    if (!made) return fail(made.error().code, "the group " + entry_.group + ": " + made.error().text);
    held_ = peer_.machine->durable();
    doubt_ = peer_.machine->doubt();
    return {};
  }

  Result<> open(bool may_have_history) {
    peer_.machine.reset();  // closes its files first
    const std::string own = snapshots::machine_directory_of(entry_.log);
    const MachinePlace place{.directory = files_.data.system_path(own).value_or(""), .group = entry_.group};
    const Result<bool> exists = place.directory.empty() ? false : files_.data.exists(own);
    if (!exists) return fail(exists);
    const Result<Names> names = *exists ? files_.data.list(own) : Names();
    if (!names) return fail(names);
    const bool has_files = !names->empty();
    auto machine = factory_.make(place);
    if (!machine) return fail(machine);
    if (*machine == nullptr) {
      return fail(Code::bad_request, "the factory of the backend " + entry_.backend +
                                         " returned a null pointer instead of a state machine");
    }
    session::MachineSetup setup{.program_version = options_.program_version, .has_commands = has_commands(peer_)};
    if ((*machine)->disk_machine() != nullptr) {
      if (Result<> made = files_.data.make_directory(own); !made) return made;
      const auto found = snapshots::read_machine_mark(files_.snapshots, entry_.log);
      if (!found) return fail(found);
      mark_ = *found;
      // Neither part of the owner changes when the group is recovered.
      setup.disk = {.place = place,
                   .owner = mix(entry_.self.value, entry_.group),
                   .has_history = may_have_history && has_files && setup.has_commands,
                   .is_restoring = mark_ == snapshots::MachineMark::restoring,
                   .set_restoring = [&files = files_.snapshots, log = entry_.log](bool is_restoring) {
                     using Mark = snapshots::MachineMark;
                     const Result<> marked =
                         snapshots::write_machine_mark(files, log, is_restoring ? Mark::restoring : Mark::whole);
                     return marked && is_restoring ? snapshots::forget_journal_note(files, log) : marked;
                   },
                   .journal = {std::bind_front(snapshots::read_journal_file, std::ref(files_.data), entry_.log),
                               std::bind_front(snapshots::write_noted_journal, std::ref(files_.data),
                                               std::ref(files_.snapshots), entry_.log)},
                   .measure = std::bind_front(snapshots::machine_bytes, std::ref(files_.data), entry_.log)};
    }
    auto with_sessions = session::SessionMachine::open(std::move(*machine), options_.entries_compared, options_.version,
                                                       std::move(setup));
    if (!with_sessions) return fail(with_sessions);
    peer_.machine = std::move(*with_sessions);
    return {};
  }

  Result<> mark(snapshots::MachineMark wanted) {
    if (std::exchange(mark_, wanted) == wanted) return {};
    return snapshots::write_machine_mark(files_.snapshots, entry_.log, wanted);
  }

  [[nodiscard]] bool is_own(const storage::SnapshotManifest& manifest) const {
    return manifest.group == entry_.group_id && manifest.backend == entry_.backend;
  }

  // For a machine that can sync: its state stands for a snapshot at the base of the log. A snapshot that it contains
  // may have replaced the log.
  bool continues_from_disk() {
    raft::Recovered& log = peer_.recovered;
    raft::SnapshotMeta newest = log.base;
    for (const storage::SnapshotManifest& manifest : peer_.snapshots) {
      const raft::Index last = manifest.meta.last.index;
      if (is_own(manifest) && newest.last.index < last && last <= held_) newest = manifest.meta;
    }
    if (doubt_ || held_ < newest.last.index || newest.last.index < log.snapshot_min()) return false;
    // The log has lost entries that the machine has applied, and a snapshot of another member has arrived.
    const std::vector<raft::Record>& entries = storage::last_entries(log);
    const bool is_ahead = log.hard_state.is_incomplete && newest.last.index < held_ &&
                          (entries.empty() || entries.back().last().index < held_);
    if (is_ahead && !peer_.snapshots.empty() && held_ < peer_.snapshots.back().meta.last.index) return false;
    log.snapshot = std::move(newest);
    log.applied = held_;
    return true;
  }

  // Whether the log can continue from what the machine has stored. `manifest`: the snapshot before that; null: none.
  bool is_trusted(const storage::SnapshotManifest* manifest) {
    if (doubt_ || held_ == raft::Index{} || peer_.machine->can_sync()) return !doubt_;
    const raft::Recovered& log = peer_.recovered;
    const raft::Index after = manifest == nullptr ? raft::Index{} : manifest->meta.last.index;
    std::vector<raft::Record> entries = storage::last_entries(log);
    raft::erase_entries_up_to(entries, after);
    raft::erase_entries_from(entries, next(held_));
    if (raft::count_entries(entries) != held_ - after) return true;  // raft::check() tells what is missing
    Result<std::unique_ptr<node::SnapshotReader>> reader = nullptr;
    if (manifest != nullptr) reader = storage::open_snapshot(files_.snapshots, directory_, manifest->meta.last);
    auto check = reader ? session::check_records(peer_.machine->table(), peer_.machine->machine().is_on_disk(),
                                                 reader->get(), entries)
                        : fail(reader);
    if (!check) {
      peer_.story.push_back("the session records of its state machine cannot be checked: " + check.error().text);
    } else if (check->instead && peer_.machine->set_table(std::move(*check->instead))) {
      peer_.story.push_back(*check->breach);
    } else {
      doubt_ = check->breach;
    }
    return !doubt_;
  }

  Result<> restore(const storage::SnapshotManifest& manifest) {
    if (doubt_) peer_.story.push_back(*doubt_ + ". It is restored from " + name_of(manifest));
    const auto verify = [&] {
      const auto go_on = [this](std::size_t) { return !is_cancelled_(); };
      return storage::verify_snapshot(files_.snapshots, directory_, manifest, go_on);
    };
    if (doubts_values_ && peer_.machine->large_state() != nullptr) {
      if (Result<> intact = verify(); !intact) return intact;
    }
    auto reader = storage::open_snapshot(files_.snapshots, directory_, manifest.meta.last, is_cancelled_);
    if (!reader) return fail(reader);
    Result<> restored = node::restore_machine(*peer_.machine, **reader, manifest.meta.last.index);
    if (restored || restored.error().code != Code::bad_request) return restored;
    const Result<> intact = verify();  // the program may have turned an error of the reader into an exception
    return intact ? restored : intact;
  }

  // Skips a snapshot that cannot be restored, if the log reaches back to the one before it. The state machine is then
  // replaced, because a failed restoration may have changed a part of its state.
  Result<> restore_newest() {
    const raft::Index base = peer_.recovered.snapshot_min();
    std::string why;
    Code code = Code::corrupt;  // bad_request: the files are intact, and the program has refused them
    // A skipped snapshot is removed from the list. It is not offered to others, and does not count as a backup.
    for (; !peer_.snapshots.empty(); peer_.snapshots.pop_back()) {
      const storage::SnapshotManifest& manifest = peer_.snapshots.back();
      if (manifest.meta.last.index < base) break;
      if (!is_own(manifest)) {
        why = name_of(manifest) + " belongs to another group or backend";
      } else if (manifest.meta.last.index <= held_ && is_trusted(&manifest)) {
        peer_.recovered.snapshot = manifest.meta;
        peer_.recovered.applied = held_;
        return {};
      } else if (Result<> restored = restore(manifest); !restored) {
        // Another snapshot does not help.
        if (restored.error().code == Code::unsupported || is_cancelled_()) return restored;
        why = name_of(manifest) + " cannot be restored: " + restored.error().text;
        if (restored.error().code == Code::bad_request) code = Code::bad_request;
        if (restored.error().code == Code::corrupt) peer_.damaged.push_back(manifest.meta.last);
        if (Result<> renewed = renew(); !renewed) return renewed;
      } else {
        peer_.recovered.snapshot = manifest.meta;
        return {};
      }
      peer_.story.push_back(why);
    }
    if (base == raft::Index{} && is_trusted(nullptr)) {
      peer_.recovered.applied = held_;
      return {};
    }
    peer_.lacks_snapshot = true;
    return fail(code, "the group " + entry_.group + ": " + what_lacks(base, why.empty() ? "" : " (" + why + ")"));
  }

  [[nodiscard]] std::string what_lacks(raft::Index base, const std::string& why) const {
    const std::string begins = "its log begins after index " + std::to_string(base.value);
    const std::string own = snapshots::machine_directory_of(entry_.log);
    const std::string waits = ". This member waits for a snapshot of another one" + why;
    if (doubt_ && base == raft::Index{}) {
      return *doubt_ + waits + ". Its log has all commands: to apply them again, remove " + own +
             " and restart the node";
    }
    if (doubt_) return *doubt_ + waits;
    if (storage::has_gap(peer_.recovered)) {
      return "a damaged or missing file of the log had its entries up to index " + std::to_string(base.value) + waits +
             ", and the log keeps all its files meanwhile. If no other member has the data, restore that file. " +
             "Otherwise see zraft health";
    }
    if (peer_.machine->can_sync()) {
      return begins + ", but its state machine has only the entries up to " + std::to_string(held_.value) +
             ": the files in " + own + " were lost, or sync() has not made them durable" + waits;
    }
    return begins + ", but no intact snapshot reaches this index" + why +
           ". Nothing was changed. This member repairs itself if another one has a snapshot. Otherwise " +
           "restore the files of " + directory_ + ", or see zraft health";
  }

  using Names = std::vector<std::string>;

  const PeerFiles files_;
  const directories::CatalogueEntry& entry_;
  const Factory& factory_;
  const Options& options_;
  const storage::Cancelled& is_cancelled_;
  PreparedPeer& peer_;
  const std::string directory_ = snapshots::snapshot_directory_of(entry_.log);
  snapshots::MachineMark mark_ = snapshots::MachineMark::none;
  bool doubts_values_ = false;
  raft::Index held_;                  // the last entry that the machine has on its disk
  std::optional<std::string> doubt_;  // why that state must be replaced
};

Result<> make_ready(PeerFiles files, const directories::CatalogueEntry& entry, const Factory& factory,
                    const Options& options, const storage::Cancelled& is_cancelled, StartKind kind,
                    PreparedPeer& peer) {
  for (const raft::Record& record : peer.recovered.entries) {
    if (record.type() != raft::EntryType::version) continue;
    const raft::Version version = raft::decode_version(record.payload());
    if (versions::is_unreleased(version)) continue;  // refused by the session layer, unless a snapshot covers the entry
    if (Result<> supported = session::check_version(version, options.version); !supported) return supported;
    const std::uint32_t of_program = raft::decode_program_version(record.payload());
    if (Result<> known = session::check_program_version(of_program, options.program_version); !known) return known;
  }
  if (Result<> found = find(files.snapshots, snapshots::snapshot_directory_of(entry.log), peer); !found) return found;
  Result<> started = MachineStart(files, entry, factory, options, is_cancelled, peer).run(kind);
  if (!started) return started;
  if (Result<> good = raft::check(peer.recovered); !good) {
    peer.lacks_snapshot = peer.recovered.hard_state.is_incomplete && peer.recovered.applied != raft::Index{};
    peer.snapshot_min = peer.recovered.applied;
    return fail(good.error().code, "the group " + entry.group + ": " + good.error().text);
  }
  return {};
}

}  // namespace

PreparedPeer prepare_peer(PeerFiles files, const directories::CatalogueEntry& entry, const Factory& factory,
                          const Options& options, raft::Recovered recovered, const storage::Cancelled& is_cancelled,
                          StartKind kind) {
  PreparedPeer peer;
  peer.recovered = std::move(recovered);
  // Calls the user's factory, and functions of the state machine.
  const Result<> ready =
      node::guarded([&] { return make_ready(files, entry, factory, options, is_cancelled, kind, peer); });
  if (!ready) {
    peer.problem = ready.error();
    peer.machine.reset();
    peer.recovered.snapshot = {};
    peer.recovered.applied = {};
  }
  return peer;
}

void remove_peer(PeerFiles files, const directories::CatalogueEntry& entry) {
  static_cast<void>(directories::remove_member_files(files.data, files.snapshots, entry.log));
}

}  // namespace zraft::host
