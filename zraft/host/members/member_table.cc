// SPDX-License-Identifier: Apache-2.0
//
// See member_table.h. An event from a member's node::Node or Repair is posted, because handling it may destroy the
// object that has raised it.
#include "zraft/host/members/member_table.h"

#include <algorithm>
#include <tuple>

#include "zraft/base/check.h"
#include "zraft/directories/log_check.h"
#include "zraft/host/members/member_parts.h"
#include "zraft/storage/recovery.h"

namespace zraft::host {
namespace {

constexpr Duration pause_after_failed_save = Duration::milliseconds(200);

Error error_in(const members::Event& event) {
  const auto of = [](const auto& any) {
    if constexpr (requires { any.why; }) return any.why;
    return Error{};
  };
  return std::visit(of, event);
}

}  // namespace

directories::CatalogueEntry MemberRow::current_entry() const {
  directories::CatalogueEntry current = entry;
  current.peer = group == nullptr ? last_peer : group->entry().peer;
  return current;
}

const Error* MemberRow::damage() const {
  const auto* const damaged = std::get_if<members::Damaged>(&state);
  return damaged == nullptr || damaged->is_restarting ? nullptr : &damaged->why;
}

const raft::Membership* MemberRow::membership() const {
  if (group != nullptr) return &group->node().core().membership();
  return repair == nullptr ? nullptr : &repair->membership();
}

const std::vector<raft::Record>* MemberRow::entries_at_rest() const {
  if (repair != nullptr) return &storage::last_entries(repair->log());
  return kept && is<members::Removed>() ? &kept->entries : nullptr;
}

std::size_t MemberRow::entry_bytes() const {
  if (entries_at_rest() == nullptr) return group == nullptr ? 0 : group->node().core().log().bytes();
  std::size_t bytes = 0;
  for (const raft::Record& record : *entries_at_rest()) bytes += record.size();
  return bytes;
}

net::PeerStatus MemberRow::status(Instant now) const {
  if (group != nullptr) return group->status(now);
  net::PeerStatus status{.group = entry.group,
                         .group_id = entry.group_id,
                         .backend = entry.backend,
                         .peer = entry.peer,
                         .self = entry.self};
  status.set_state(net::MemberRole::loading);
  if (is<members::Removed>()) {
    status.set_state(net::MemberRole::removed);
    status.last = kept ? kept->last_write.index : raft::Index{};
    status.last_term = kept ? kept->last_write.term : raft::Term{};
  } else if (damage() != nullptr) {
    status.set_state(net::MemberRole::damaged);
    status.problem = damage()->text;
    if (repair != nullptr) status.fetching = fetching_of(repair->fetching());
  }
  return status;
}

MemberTable::MemberTable(ShardContext& shard, directories::Catalogue catalogue)
    : shard_(shard),
      catalogue_(std::move(catalogue), shard.seams.files, shard.seams.worker),
      machines_(shard.loop, shard.seams.worker, shard.host.log_sink) {
  for (const directories::CatalogueEntry& entry : catalogue_.entries()) {
    add(entry).state = entry.is_removed ? members::State(members::Removed{}) : members::Loading{};
  }
}

void MemberTable::close() {
  *is_closed_ = true;
  by_key_.clear();
  by_name_.clear();
  for (auto& [id, member] : rows_) member.group.reset();
}

// --- finding members ---

MemberRow* MemberTable::find(directories::PeerKey key) {
  MemberRow* found = nullptr;
  for (auto row = rows_.lower_bound({key, {}}); row != rows_.end() && row->first.first == key; ++row) {
    if (found == nullptr || found->is<members::Ending>()) found = &row->second;
  }
  return found;
}

std::vector<MemberRow*> MemberTable::listed(const std::string& group) {
  std::vector<MemberRow*> found;
  for (const directories::CatalogueEntry& entry : catalogue()) {
    if (group.empty() || entry.group == group) found.push_back(&rows_.at(id_of(entry)));
  }
  return found;
}

std::set<raft::GroupId> MemberTable::ids_of(const std::string& group) const {
  std::set<raft::GroupId> ids;
  for (const auto& [id, member] : rows_) {
    const auto* const ending = std::get_if<members::Ending>(&member.state);
    if (member.entry.group == group && (ending == nullptr || ending->is_in_doubt)) ids.insert(member.entry.group_id);
  }
  return ids;
}

Group* MemberTable::running(directories::PeerKey key) const {
  const auto found = std::ranges::lower_bound(by_key_, key, {}, &Running::value_type::first);
  return found != by_key_.end() && found->first == key ? found->second : nullptr;
}

// Returns the group's running member on this shard, or null. If there are several, prefers the leader, and then the
// member with the latest term. A member with an older term may have been removed from the group without knowing it, and
// would name a former leader.
Group* MemberTable::running(const std::string& group) const {
  const auto named = by_name_.find(group);
  if (named == by_name_.end()) return nullptr;
  return *std::ranges::max_element(named->second, {}, [](const Group* peer) {
    const raft::Core& core = peer->node().core();
    return std::tuple(core.is_leader(), core.term(), core.leader().has_value(), core.commit());
  });
}

// --- events ---

auto MemberTable::with_member(const MemberRow& member, auto then) {
  auto call = [this, id = id_of(member.entry), then = std::move(then)](auto&&... arguments) mutable {
    const auto found = rows_.find(id);
    if (found != rows_.end()) then(found->second, std::forward<decltype(arguments)>(arguments)...);
  };
  return while_alive(shard_.lifetime, std::move(call));
}

void MemberTable::step(MemberRow& member, const members::Event& event, PreparedPeer prepared) {
  members::Transition transition = members::next(member.state, event);
  decltype(rows_)::node_type gone;  // keeps the row until its effects are performed
  if (transition.state) member.state = std::move(*transition.state);
  if (!transition.state) gone = rows_.extract(id_of(member.entry));
  for (const members::Effect effect : transition.effects) perform(member, effect, error_in(event), prepared);
}

void MemberTable::post(const MemberRow& member, members::Event event, PreparedPeer prepared) {
  // The event is on the heap, because GCC 12 wrongly warns that a moved variant is uninitialized.
  auto later = [this, event = std::make_unique<members::Event>(std::move(event)),
                prepared = std::move(prepared)](MemberRow& it) mutable {
    // If the shard's log has failed, Failed events are ignored: the host is stopping, so no member may be restarted.
    if (!shard_.has_failed || !std::holds_alternative<members::Failed>(*event)) step(it, *event, std::move(prepared));
  };
  shard_.loop.post(with_member(member, std::move(later)));
}

void MemberTable::remove(directories::PeerKey key) {
  if (const MemberRow* const member = find(key)) post(*member, members::Remove{});
}

MemberRow& MemberTable::add(const directories::CatalogueEntry& entry) {
  return rows_.emplace(id_of(entry), MemberRow{.entry = entry, .state = members::Creating{}}).first->second;
}

void MemberTable::list(MemberRow& member, PreparedPeer prepared) {
  catalogue_.add(member.entry);
  catalogue_.save(member.entry.file, [this, &member, prepared = std::move(prepared)](const Result<>& saved) mutable {
    saved ? step(member, members::Ready{}, std::move(prepared)) : step(member, members::SaveFailed{saved.error()});
  });
}

void MemberTable::prepare(const MemberRow& member, raft::Recovered recovered, Prepared then) {
  auto begin = [this, recovered = std::move(recovered), then = std::move(then)](const MemberRow& it) mutable {
    if (it.is<members::Removed, members::Ending>()) return;
    machines_.begin_opening(it.entry.group);
    const bool is_restored = it.is<members::Creating>() && it.restored_to;
    const StartKind kind = is_restored       ? StartKind::restore
                           : it.last_failure ? StartKind::after_failure
                                             : StartKind::usual;
    auto work = [files = files_of(shard_), entry = it.current_entry(), &host = shard_.host, is_closed = is_closed_,
                 recovered = std::move(recovered), kind]() mutable {
      const auto is_cancelled = [&is_closed] { return is_closed->load(); };
      return prepare_peer(files, entry, host.backends.at(entry.backend), host.options, std::move(recovered),
                          is_cancelled, kind);
    };
    auto end = [this, group = it.entry.group, then = with_member(it, std::move(then))](PreparedPeer prepared) mutable {
      machines_.end_opening(group, prepared.machine);
      then(std::move(prepared));
    };
    compute(shard_.seams.worker, shard_.lifetime, std::move(work), std::move(end));
  };
  machines_.when_settled(member.entry.group, with_member(member, std::move(begin)));
}

void MemberTable::end_preparation(MemberRow& member, PreparedPeer prepared) {
  const members::Event event = prepared.problem ? members::Event(members::Failed{*prepared.problem}) : members::Ready{};
  step(member, event, std::move(prepared));
}

// --- effects ---

void MemberTable::perform(MemberRow& member, members::Effect effect, const Error& why, PreparedPeer& prepared) {
  using members::Effect;
  switch (effect) {
    case Effect::log_creation: return shard_.say(LogLevel::info, member.entry, " was created");
    case Effect::run: return run(member, std::exchange(prepared, {}));
    case Effect::report_failure: return report_failure(member, why, prepared.lacks_snapshot);
    case Effect::drop_fetch: return member.group->snapshots().drop_fetch();
    case Effect::release_log: return release_log(member, why);
    case Effect::repair: return repair(member, std::exchange(prepared, {}));
    case Effect::prepare:
      member.repair->suspend();
      return prepare(member, member.repair->log(), std::bind_front(&MemberTable::end_preparation, this));
    case Effect::keep_log: return keep_log(member);
    case Effect::stop: return stop(member);
    case Effect::tell_view: return tell_view(member);
    case Effect::list_as_removed:
      catalogue_.mark_removed(member.entry.log);
      // A failed save is harmless. After a restart the member would run again, and the group would tell it again that
      // it was removed.
      return catalogue_.save(member.entry.file, [this](const Result<>& saved) {
        if (!saved) shard_.host.say(LogLevel::warning, "cannot write the catalogue: " + saved.error().text);
      });
    case Effect::unlist: return catalogue_.erase(member.entry.log);
    case Effect::save: return save(member);
    case Effect::save_later:
      shard_.loop.cancel(member.save_timer);
      member.save_timer = shard_.loop.wake_at(shard_.loop.now() + pause_after_failed_save,
                                              with_member(member, [this](MemberRow& it) { save(it); }));
      return;
    case Effect::delete_data: return delete_data(member);
    case Effect::answer:
      for (auto& request : std::exchange(member.waiting, {})) request(why);
  }
}

void MemberTable::run(MemberRow& member, PreparedPeer prepared) {
  CHECK(running(member.key()) == nullptr, "a member runs once");
  const directories::CatalogueEntry entry = member.current_entry();
  if (std::exchange(member.repair, nullptr) != nullptr) shard_.say(LogLevel::info, entry, " runs again");
  if (member.last_failure && !member.last_failure->was_running) member.last_failure.reset();
  Group::Callbacks callbacks{.removed = [this, &member] { post(member, members::Remove{}); },
                             .stopped = [this, &member](const Error& why) { post(member, members::Failed{why}); },
                             .view_may_differ = [this, &member] { tell_view(member); }};
  member.group = start_group(shard_, entry, std::move(prepared), std::move(callbacks),
                             [this, key = member.key()] { return running(key); });
  const auto place = std::ranges::lower_bound(by_key_, member.key(), {}, &Running::value_type::first);
  by_key_.emplace(place, member.key(), member.group.get());
  by_name_[entry.group].push_back(member.group.get());
  starts_.on_changed();
  shard_.on_member_started(member.key());
  tell_view(member);
  machines_.run(entry.group, member.group->shared_machine().get());
}

void MemberTable::report_failure(MemberRow& member, const Error& why, bool lacks_snapshot) {
  const MemberEvent event{.group = member.entry.group,
                          .why = why,
                          .was_running = member.is<members::Running>(),
                          .is_retried = lacks_snapshot || members::is_transient(why.code)};
  if (event.was_running) forget_roles(event.group);
  if (!event.was_running) shard_.say(LogLevel::error, member.current_entry(), " cannot run: " + why.text);
  const std::optional<MemberEvent> before = std::exchange(member.last_failure, event);
  if (!before || before->why != why) tell_program(shard_, event);
}

void MemberTable::release_log(MemberRow& member, const Error& why) {
  member.group->node().release_log(with_member(member, [this, why](MemberRow& it, Result<raft::Recovered> log) {
    // An error means that the log has failed. The host then stops.
    if (log) post(it, members::LogReleased{why}, {.recovered = std::move(*log), .problem = why});
  }));
}

void MemberTable::repair(MemberRow& member, PreparedPeer prepared) {
  if (member.repair == nullptr) {
    member.repair = std::make_unique<Repair>(
        shard_, member.current_entry(), prepared, [this, &member] { step(member, members::RetryIsDue{}); },
        [this, &member] { post(member, members::Remove{}); });
  }
  member.repair->resume(std::move(prepared));
}

void MemberTable::keep_log(MemberRow& member) {
  shard_.say(LogLevel::info, member.current_entry(), " was removed from the group and stops; its data is kept");
  MemberRow::KeptLog& kept = member.kept.emplace(MemberRow::KeptLog{.membership = *member.membership()});
  if (member.group != nullptr) {
    member.group->snapshots().drop_fetch();
    member.group->snapshots().remove_leftovers();
    const raft::LogWindow& log = member.group->node().core().log();
    kept.term = member.group->node().core().term();
    kept.entries = log.entries_after(log.base().last.index);
    kept.last_write = storage::last_write(kept.entries, log.base().last);
    return;
  }
  member.repair->release_gap();
  const raft::Recovered& log = member.repair->log();
  kept.term = log.hard_state.term;
  kept.entries = storage::last_entries(log);
  kept.last_write = storage::last_write(kept.entries, log.base.last);
}

void MemberTable::stop(MemberRow& member) {
  if (member.repair != nullptr) {
    if (auto tasks = member.repair->tasks()) member.tasks = std::move(tasks);
    return member.repair.reset();
  }
  const std::string& name = member.entry.group;
  member.tasks = member.group->snapshots().tasks();
  member.last_peer = member.group->entry().peer;
  by_key_.erase(std::ranges::lower_bound(by_key_, member.key(), {}, &Running::value_type::first));
  std::erase(by_name_.at(name), member.group.get());
  if (by_name_.at(name).empty()) by_name_.erase(name);
  member.group->end();
  ++shard_.members_ended;
  MachineLifecycle::Machine machine = member.group->shared_machine();
  member.group.reset();
  machines_.end(name, std::move(machine));
  forget_roles(name);
}

// If `group` is `_roles` and no longer runs here, tells the host that the access roles are unknown. The last known
// roles cannot be used, because a stopped member does not learn of changes.
void MemberTable::forget_roles(const std::string& group) {
  if (group != roles::roles_group || (running(group) != nullptr && !running(group)->node().stopped())) return;
  shard_.events.roles_read({.state = roles::KnownRoles::State::unknown});
}

// Reports the GroupView of the group of `member` to the program. The view comes from the group's running member, or
// from `member` if none runs here. The destruction of a removed member is not reported if this node has another member
// of the group.
void MemberTable::tell_view(const MemberRow& member) {
  const std::string& name = member.entry.group;
  if (!shard_.seams.on_view || (member.kept && member.is<members::Ending>() && !ids_of(name).empty())) return;
  if (const Group* const group = running(name)) return shard_.seams.on_view(name, group->view());
  GroupView view{.state = GroupView::State::destroyed, .self = member.last_peer, .group_id = member.entry.group_id};
  if (member.is<members::Removed>()) {
    view.state = GroupView::State::removed;
    view.term = member.kept->term;
  } else if (member.damage() != nullptr) {
    const auto newest = directories::check_entries(member.entry, member.repair->log());
    view.state = GroupView::State::failed;
    view.term = member.repair->log().hard_state.term;
    view.members = members_of(newest ? newest->membership : raft::Membership());
    view.failure = *member.damage();
  }
  shard_.seams.on_view(name, std::move(view));
}

void MemberTable::save(MemberRow& member) {
  catalogue_.save(member.entry.file, with_member(member, [this](MemberRow& it, const Result<>& saved) {
                    step(it, saved ? members::Event(members::Unlisted{}) : members::SaveFailed{saved.error()});
                  }));
}

// Removes a member's files as soon as neither its state machine nor a task of its snapshots uses them. If the process
// ends first, its next start removes the files.
void MemberTable::delete_data(MemberRow& member) {
  const directories::CatalogueEntry& entry = member.entry;
  if (!member.waiting.empty()) shard_.say(LogLevel::info, entry, " and its data were destroyed");
  // Deleting this node's last member of the group `_roles` turns the access roles off. The deleted member may not be
  // the last one: it may be a removed member whose replacement already exists.
  if (entry.group == roles::roles_group && ids_of(entry.group).empty()) {
    shard_.events.roles_read({.group = entry.group_id});
  }
  shard_.wal->end_group(entry.log, [](const Result<>&) {});
  machines_.when_settled(entry.group, [this, entry, tasks = std::move(member.tasks)] {
    const auto work = [files = files_of(shard_), entry] { remove_peer(files, entry); };
    tasks == nullptr ? shard_.seams.worker.run(work, [] {}) : tasks->run(work, [tasks] {});
  });
}

}  // namespace zraft::host
