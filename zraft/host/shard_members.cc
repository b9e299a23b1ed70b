// SPDX-License-Identifier: Apache-2.0
//
// The life of a member on its shard: it runs, may fail and come back, may be removed from its group, and ends.
#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/base/move_only_function.h"
#include "zraft/host/shard.h"
#include "zraft/net/frame.h"
#include "zraft/net/peer_mesh.h"
#include "zraft/storage/recovery.h"

namespace zraft::host {
namespace {

constexpr std::size_t relieved_at_once = 16;
// The largest command that fits into a message to another member. A longer command could never be committed.
constexpr std::size_t sendable_bytes_max = net::frame_body_max - (std::size_t{64} << 10);

// Only a snapshot frees the log. If the log were full before one is due, it would refuse commands for ever.
void fit_snapshots_to_log(node::Node::Options& options) {
  raft::Config& core = options.core;
  std::uint64_t& due_after = options.snapshots.bytes;
  const std::uint64_t other_bytes = std::min(core.log_bytes_retained, core.log_bytes_max) + core.command_bytes_max;
  if (due_after == 0 || (other_bytes <= core.log_bytes_max && due_after <= core.log_bytes_max - other_bytes)) return;
  due_after = std::min<std::uint64_t>(due_after, core.log_bytes_max / 2);
  core.log_bytes_retained = std::min(core.log_bytes_retained, core.log_bytes_max / 8);
}

std::vector<raft::Record> entries_in(const raft::LogWindow& log) { return log.entries_after(log.base().last.index); }

std::size_t size_of_entries(const std::vector<raft::Record>& entries) {
  std::size_t bytes = 0;
  for (const raft::Record& record : entries) bytes += record.size();
  return bytes;
}

}  // namespace

node::Node::Options Shard::node_options(const directories::CatalogueEntry& entry) const {
  node::Node::Options options;
  options.sync_mode = options_.sync_mode;
  options.snapshot_overhead = seams_.snapshot_overhead;
  options.core.group = entry.group_id;
  options.core.self = entry.self;
  options.core.election_timeout = options_.election_timeout;
  options.core.heartbeat_interval = options_.heartbeat_interval;
  options.core.command_bytes_max = std::min(options_.command_bytes_max, sendable_bytes_max);
  options.core.uncommitted_bytes_max = options_.uncommitted_bytes_max;
  options.core.log_bytes_max = options_.log_bytes_max;
  options.core.log_bytes_retained = options_.log_bytes_retained;
  options.snapshots = options_.snapshots;
  options.machine_patience = options_.machine_patience;
  fit_snapshots_to_log(options);
  options.core.replication = options_.replication;
  options.core.quiesce_after = std::max(options_.quiesce_after, Duration{});
  // Members of a group must draw different timeouts, even if their hosts have the same seed. And a member that starts
  // again must not repeat the numbers of its attempts, because their answers may still arrive (P37).
  options.core.seed = options_.seed + members_ended_;
  for (const std::uint64_t mixed_in : {entry.self.value, entry.group_id.value}) {
    options.core.seed = Random(Random(options.core.seed).next() + mixed_in).next();
  }
  options.core.lease_reads = options_.lease_reads;
  options.core.promised_until = promised_until_;
  options.core.check_laws = options_.check_laws;
  return options;
}

std::unique_ptr<snapshots::PeerSnapshots> Shard::snapshots_of(const directories::CatalogueEntry& entry,
                                                              snapshots::PeerSnapshots::Found found) {
  const auto tell = [this, who = "group " + entry.group + ": " + entry.peer + ": "](
                        LogLevel level, std::string_view line) { say(level, who + std::string(line)); };
  return std::make_unique<snapshots::PeerSnapshots>(
      snapshots::PeerSnapshots::Seams{.loop = seams_.loop,
                                      .network = seams_.network,
                                      .worker = seams_.snapshot_worker,
                                      .files = seams_.snapshot_files,
                                      .scrub_rate = options_.scrub_rate == 0 ? nullptr : &scrub_rate_},
      snapshots::PeerSnapshots::Settings{.hello = &hello_,
                                         .backups = options_.snapshot_backups,
                                         .backup_age = options_.snapshot_backup_age,
                                         .patience = options_.election_timeout * 3,
                                         .may_have_own_disk = &seams_.snapshot_files != &seams_.log_files},
      snapshots::PeerSnapshots::Peer{.group = entry.group_id,
                                     .self = entry.self,
                                     .backend = entry.backend,
                                     .directory = snapshots::snapshot_directory_of(entry.log)},
      std::move(found), random_.fork(), tell);
}

void Shard::await_admin(Group* group, const node::Principal* outsider, MoveOnlyFunction<void(Result<>)> then) {
  auto check = group == nullptr || outsider == nullptr ? nullptr : group->rules().admit_admin(*outsider);
  if (!check || *check == nullptr) return then(check ? Result<>() : fail(check));
  (*check)(seams_.loop.now() + options_.request_timeout,
           [life = lifetime_.watch(), then = std::move(then)](Result<> may) mutable {
             if (!life.is_over()) then(std::move(may));
           });
}

void Shard::open_snapshot(const net::FetchSnapshot& asked, const node::Principal* outsider,
                          snapshots::SnapshotSender::Found found) {
  const auto peer = peers_.find({asked.group, asked.from});
  if (peer != peers_.end() && outsider != nullptr) {
    return await_admin(peer->second.get(), outsider,
                       [this, asked, found = std::move(found)](const Result<>& may) mutable {
                         may ? open_snapshot(asked, nullptr, std::move(found)) : found(fail(may));
                       });
  }
  if (peer != peers_.end()) {
    if (asked.partial && asked.partial->term == raft::Term{}) peer->second->node().need_snapshot(asked.partial->index);
    return peer->second->snapshots().open(asked, std::move(found));
  }
  if (const auto log = quarantine_.log_to_offer({asked.group, asked.from}, asked.to, outsider)) {
    const auto opened = std::make_shared<Result<std::shared_ptr<snapshots::SharedSnapshot>>>();
    return seams_.snapshot_worker.run([&files = seams_.snapshot_files, log = *log, asked,
                                       opened] { *opened = snapshots::open_unverified(files, log, asked); },
                                      [life = lifetime_.watch(), opened, found = std::move(found)]() mutable {
                                        if (!life.is_over()) found(std::move(*opened));
                                      });
  }
  if (is_loading_) return found(fail(Code::loading, "node " + options_.name + " is loading its groups; try again"));
  found(fail(Code::not_found, "node " + options_.name + " has no member with this id"));
}

void Shard::run_peer(const directories::CatalogueEntry& entry, PreparedPeer prepared) {
  const directories::PeerKey key{entry.group_id, entry.self};
  for (const std::string& line : prepared.story) {
    say(LogLevel::warning, "group " + entry.group + ": " + entry.peer + ": " + line);
  }
  const auto deliver = [this, key](raft::Message message) {
    const auto found = peers_.find(key);
    if (found == peers_.end()) return;
    hand_over(*found->second, std::move(message), {.address = hello_.address, .bulk_address = hello_.bulk_address});
  };
  const KeyFinder keys = prepared.machine->machine().key_finder();
  around_.member_runs(entry.group, keys);
  if (const auto told = failures_.find(key); told != failures_.end() && !told->second.was_running)
    failures_.erase(told);
  const bool can_sync = prepared.machine->can_sync();
  snapshots::PeerSnapshots::Found found{.complete = std::move(prepared.snapshots),
                                        .damaged = std::move(prepared.damaged),
                                        .index_min = can_sync ? prepared.recovered.base.last.index : raft::Index{},
                                        .can_sync = can_sync};
  Group::Parts parts{.machine = std::move(prepared.machine),
                     .snapshots = snapshots_of(entry, std::move(found)),
                     .transport = mesh_->transport_for(entry.group_id, entry.self, deliver),
                     .log = wal_->log_of(entry.log),
                     .own_room = own_room_,
                     .keys = keys,
                     .room = around_.room,
                     .memory = options_.memory,
                     .serves_only_peers = options_.serves_only_peers,
                     .host_name = options_.name};
  Group::Callbacks callbacks{.log_sink = around_.log_sink,
                             .watcher = around_.watcher,
                             .removed = [this, key] { retire(key); },
                             .stopped = [this, key](const Error& why) { start_again_later(key, why); },
                             .watch_told = tell_watch_,
                             .tell = [this](const MemberEvent& event) { tell(event); },
                             .view_may_differ = [this, key] { tell_view(find(key)->entry()); },
                             .roles_read = entry.group == roles::roles_group ? around_.roles_read : nullptr,
                             .roots_read = around_.roots_read,
                             .measurements = measurements_,
                             .slow_requests = slow_requests_};
  node::Node::Options options = node_options(entry);
  options.half_fetched = prepared.half_fetched;
  const auto [peer, is_new] = peers_.emplace(
      key, std::make_unique<Group>(entry, std::move(parts), seams_.loop, seams_.worker, options,
                                   std::move(prepared.recovered), std::move(callbacks), options_.watch_history_bytes));
  CHECK(is_new, "a peer runs once");
  by_key_.emplace(std::ranges::lower_bound(by_key_, key, {}, &Keyed::first), key, peer->second.get());
  by_name_[entry.group].push_back(peer->second.get());
  member_starts_.on_changed();
  tell_view(entry);
  succession_.run(entry.group, peer->second->shared_machine().get());
}

// Stops a member and returns its remains. For a retired member, returns the remains that were kept when it stopped.
Shard::EndedPeer Shard::end_peer(directories::PeerKey key) {
  const auto found = peers_.find(key);
  if (found == peers_.end()) {
    auto retired = retired_.extract(key);
    return retired.empty() ? EndedPeer{} : std::move(retired.mapped().ended);
  }
  EndedPeer ended{.tasks = found->second->snapshots().tasks()};
  by_key_.erase(std::ranges::lower_bound(by_key_, key, {}, &Keyed::first));
  const auto named = by_name_.find(found->second->entry().group);
  std::erase(named->second, found->second.get());
  if (named->second.empty()) by_name_.erase(named);
  found->second->end();
  ++members_ended_;
  const std::string group = found->second->entry().group;
  Succession::Machine machine = found->second->shared_machine();
  peers_.erase(found);
  succession_.end(group, std::move(machine));
  forget_roles(group);
  return ended;
}

// A member that has stopped no longer hears of changes of the roles.
void Shard::forget_roles(const std::string& group) {
  if (group != roles::roles_group || (find(group) != nullptr && !find(group)->node().stopped())) return;
  around_.roles_read({.state = roles::KnownRoles::State::unknown});
}

// Removes a member's files as soon as neither its state machine nor a task of its snapshots uses them. If the process
// ends first, its next start removes the files.
void Shard::remove_files(const directories::CatalogueEntry& entry, EndedPeer ended) {
  failures_.erase({entry.group_id, entry.self});
  too_long_.erase({entry.group_id, entry.self});
  succession_.when_settled(entry.group, [this, entry, ended = std::move(ended)]() mutable {
    const PeerFiles files{.data = seams_.files, .snapshots = seams_.snapshot_files};
    auto work = [files, entry] { remove_peer(files, entry); };
    if (ended.tasks == nullptr) return seams_.worker.run(std::move(work), [] {});
    snapshots::TaskQueue& tasks = *ended.tasks;
    tasks.run(std::move(work), [kept = std::move(ended.tasks)] {});
  });
}

// Of a member that runs, with its current address, or of any other one in the catalogue. Null: there is none.
const directories::CatalogueEntry* Shard::entry_of(directories::PeerKey key) const {
  if (const Group* const peer = find(key)) return &peer->entry();
  const auto found = std::ranges::find_if(catalogue_, [key](const directories::CatalogueEntry& entry) {
    return entry.group_id == key.first && entry.self == key.second;
  });
  return found == catalogue_.end() ? nullptr : &*found;
}

// Null: the member neither runs nor is in quarantine.
const raft::Membership* Shard::membership_of(directories::PeerKey key) const {
  const Group* const peer = find(key);
  return peer == nullptr ? quarantine_.membership_of(key) : &peer->node().core().membership();
}

void Shard::hand_over(Instant deadline, Handover::Done done) {
  const auto member = [this](directories::PeerKey key) { return find(key); };
  std::vector<directories::PeerKey> led;
  for (const auto& [key, peer] : peers_) {
    if (peer->node().core().is_leader()) led.push_back(key);
  }
  handover_ = std::make_unique<Handover>(seams_.loop, member, deadline, std::move(done));
  handover_->start(led);
}

// --- space in the log ---

void Shard::on_pinned(const storage::Pinned& pinned) {
  std::map<raft::GroupId, directories::PeerKey> by_log;
  for (const directories::CatalogueEntry& entry : catalogue_)
    by_log.emplace(entry.log, directories::PeerKey{entry.group_id, entry.self});
  Queue<std::pair<directories::PeerKey, raft::Index>> wanted;
  for (const auto& [log, to] : pinned) {
    if (const auto peer = by_log.find(log); peer != by_log.end()) wanted.push_back({peer->second, to});
  }
  relief_.set(std::move(wanted));
}

// A busy member does this itself. A quiet one gets no turn in which it could.
void Shard::relieve_memory() {
  if (options_.memory == nullptr || !options_.memory->are_logs_long()) return;
  std::multimap<std::size_t, MemberMemory*, std::greater<>> longest;
  std::size_t saving = 0;
  for (const auto& [key, peer] : by_key_) {
    if (peer->node().saver().is_saving()) ++saving;
    if (const std::size_t excess = peer->memory()->excess(); excess != 0) longest.emplace(excess, peer->memory());
  }
  for (const auto& [excess, member] : longest) {
    if (member->relieve(saving < relieved_at_once)) ++saving;
  }
}

// Frees a member's old space in the log. If no snapshot does that, the member's entries are rewritten instead: all of
// them, or the next write would not continue from the last entry.
void Shard::free_log(directories::PeerKey key, raft::Index to) {
  if (Group* const peer = find(key)) {
    const raft::LogWindow& log = peer->node().core().log();
    if (peer->free_log(to)) return;
    if (peer->node().stopped()) peer->node().write_rest();
    if (should_rewrite(key, log.bytes())) wal_->rewrite_group(peer->entry().log, entries_in(log));
  } else if (const auto* entries = entries_at_rest(key)) {
    if (should_rewrite(key, size_of_entries(*entries))) wal_->rewrite_group(entry_of(key)->log, *entries);
  }
}

bool Shard::should_rewrite(directories::PeerKey key, std::size_t bytes) {
  const directories::CatalogueEntry& entry = *entry_of(key);
  if (!wal_->is_worth_rewriting(entry.log, bytes)) return false;
  if (bytes <= storage::Wal::rewritten_bytes_max) return true;
  if (too_long_.insert(key).second) {
    say(LogLevel::warning, "group " + entry.group + ": " + entry.peer + " keeps old files of the log, and its " +
                               std::to_string(bytes >> 20) + " MiB of entries are too many to rewrite. The log " +
                               "grows until this member writes a snapshot or is destroyed");
  }
  return false;
}

// Of a member that was removed or is in quarantine. Null: there is no such member.
const std::vector<raft::Record>* Shard::entries_at_rest(directories::PeerKey key) const {
  if (const auto retired = retired_.find(key); retired != retired_.end()) return &retired->second.entries;
  const raft::Recovered* const log = quarantine_.log_of(key);
  return log == nullptr ? nullptr : &storage::last_entries(*log);
}

std::size_t Shard::entry_bytes() const {
  std::size_t bytes = 0;
  for (const directories::CatalogueEntry& entry : catalogue_) {
    const directories::PeerKey key{entry.group_id, entry.self};
    if (const Group* const peer = find(key)) bytes += peer->node().core().log().bytes();
    if (const auto* entries = entries_at_rest(key)) bytes += size_of_entries(*entries);
  }
  return bytes;
}

// --- after a failure ---

// Called when a member's state machine fails, for example because the disk of its database is full. The log still
// works. So the member is closed, and starts again when the failure has passed, as after a restart of the process. Each
// step is posted, because the caller is the member that will be destroyed.
void Shard::start_again_later(directories::PeerKey key, const Error& why) {
  seams_.loop.post([this, key, why, life = lifetime_.watch()] {
    if (life.is_over() || has_failed_) return;
    const auto found = peers_.find(key);
    if (found == peers_.end()) return;
    forget_roles(found->second->entry().group);
    const bool may_pass = Quarantine::may_pass(why.code);
    tell_failure(key, {.group = found->second->entry().group, .why = why, .was_running = true, .is_retried = may_pass});
    if (!may_pass) return found->second->snapshots().drop_fetch();
    found->second->node().hand_on([this, key, why, life](Result<raft::Recovered> state) {
      if (!state) return;  // the log has failed, so the host stops
      seams_.loop.post([this, key, why, life, state = std::move(*state)]() mutable {
        if (!life.is_over()) set_aside(key, why, std::move(state));
      });
    });
  });
}

void Shard::set_aside(directories::PeerKey key, const Error& why, raft::Recovered state) {
  const auto found = peers_.find(key);
  if (found == peers_.end()) return;  // the member was destroyed in the meantime
  const directories::CatalogueEntry entry = found->second->entry();
  end_peer(key);
  PreparedPeer stopped;
  stopped.recovered = std::move(state);
  stopped.problem = why;
  tell_failed_view(entry, stopped);
  quarantine_.add(entry, std::move(stopped));
}

// --- changes of the catalogue ---

// Called when a member was removed from its group. Stops the member, and keeps its data until a DestroyPeer. The work
// is posted, because the caller is the member that will be stopped.
void Shard::retire(directories::PeerKey key) {
  seams_.loop.post([this, key, life = lifetime_.watch()] {
    if (life.is_over() || membership_of(key) == nullptr) return;
    const directories::CatalogueEntry removed = *entry_of(key);
    const auto listed = std::ranges::find(catalogue_, removed.log, &directories::CatalogueEntry::log);
    listed->is_removed = true;
    const std::uint32_t file = listed->file;
    remember_left(removed, *membership_of(key));
    say(LogLevel::info,
        "group " + removed.group + ": " + removed.peer + " was removed from the group and stops; its data is kept");
    GroupView view{.state = GroupView::State::removed};
    Retired retired;
    retired.membership = *membership_of(key);
    if (Group* const peer = find(key)) {
      peer->snapshots().drop_fetch();
      peer->snapshots().remove_leftovers();
      view.term = peer->node().core().term();
      retired.entries = entries_in(peer->node().core().log());
      retired.last_write = storage::last_write(retired.entries, peer->node().core().log().base().last);
      retired.ended = end_peer(key);
    } else {
      raft::HardState state = quarantine_.log_of(key)->hard_state;
      view.term = state.term;
      // As at a start, nothing needs the lost entries of a removed member, so the log may remove the damaged files.
      state.is_incomplete = true;
      if (storage::has_gap(*quarantine_.log_of(key))) {
        wal_->log_of(removed.log)->write({.hard_state = state}, node::Durability::durable, [](const Result<>&) {});
      }
      retired.entries = *entries_at_rest(key);
      retired.last_write = storage::last_write(retired.entries, quarantine_.log_of(key)->base.last);
      retired.ended.tasks = quarantine_.remove(key);
    }
    retired_[key] = std::move(retired);
    tell_view(removed, std::move(view));
    catalogue_saver_->save(file, [this](const Result<>& saved) {
      // A failed save is harmless: if the member runs again after a restart, the group repeats that it was removed.
      if (!saved) say(LogLevel::warning, "cannot write the catalogue: " + saved.error().text);
    });
  });
}

void Shard::remember_left(const directories::CatalogueEntry& entry, const raft::Membership& membership) {
  std::vector<std::string> others;
  for (const raft::Member& member : membership.members) {
    if (member.id != entry.self) others.push_back(member.peer);
  }
  if (!others.empty()) left_[entry.group] = std::move(others);
}

}  // namespace zraft::host
