// SPDX-License-Identifier: Apache-2.0
//
// Logs the events of a member: changes of role and problems at level info or above, routine events at debug. Commits
// are not logged.
#include "zraft/host/group.h"

#include <algorithm>
#include <utility>

#include "zraft/admin/advice.h"
#include "zraft/base/versions.h"
#include "zraft/host/logged_rights.h"
#include "zraft/host/members/member_parts.h"
#include "zraft/host/store/quota_manager.h"
#include "zraft/net/frame.h"
#include "zraft/net/peer_name.h"
#include "zraft/raft/describe.h"
#include "zraft/raft/quorum.h"
#include "zraft/storage/directory.h"

namespace zraft::host {
namespace {

constexpr std::uint64_t recent_ms = 300'000;

LogLevel level_of(raft::Event::Kind kind) {
  using Kind = raft::Event::Kind;
  switch (kind) {
    case Kind::leads:
    case Kind::follows:
    case Kind::finds_leader_gone:
    case Kind::steps_down:
    case Kind::adopts_membership:
    case Kind::rolls_back_membership:
    case Kind::hands_over:
    case Kind::keeps_leading:
    case Kind::is_removed:
    case Kind::offers_snapshot:
    case Kind::saves_snapshot:
    case Kind::installs_snapshot:
    case Kind::truncates:
    case Kind::is_complete_again: return LogLevel::info;
    case Kind::loses_entries:
    case Kind::sends_again:
    case Kind::ignores: return LogLevel::warning;
    default: return LogLevel::debug;
  }
}

// Too frequent to log.
bool is_of_traces(raft::Event::Kind kind) {
  using Kind = raft::Event::Kind;
  return kind == Kind::commits || kind == Kind::quiesces || kind == Kind::wakes;
}

net::MemberRole role_of(const node::Node& node) {
  using enum net::MemberRole;
  if (node.stopped()) return stopped;
  const raft::Core& core = node.core();
  if (core.is_removed()) return removed;
  if (core.is_leader()) return leader;
  if (std::holds_alternative<raft::Candidate>(core.role())) return candidate;
  if (core.hard_state().is_incomplete) return incomplete;
  return core.membership().is_voter(core.config().self) ? follower : learner;
}

// The pace of a quiesced group is not measured.
bool lags(const raft::Core& core, const raft::Progress& progress, Instant now) {
  const Duration timeout = core.config().election_timeout;
  const bool is_slow = !core.is_quiesced() && !progress.pace().keeps_up() && timeout <= progress.pace().lag(now);
  return timeout <= now - progress.heard() || progress.next() <= core.log().base().last.index || is_slow;
}

std::vector<net::FollowerStatus> followers_of(const raft::Core& core, Instant now) {
  std::vector<net::FollowerStatus> out;
  const auto* leader = std::get_if<raft::Leader>(&core.role());
  if (leader == nullptr) return out;
  for (const raft::Progress& progress : leader->progresses) {
    const std::int64_t heard_ms = std::clamp<std::int64_t>((now - progress.heard()).ns / 1'000'000, 0, UINT32_MAX);
    out.push_back({.id = progress.id(),
                   .match = progress.match(),
                   .is_replicating = progress.state() == raft::Progress::State::replicate,
                   .heard_ms = static_cast<std::uint32_t>(heard_ms),
                   .needs_snapshot = progress.state() == raft::Progress::State::snapshot});
  }
  return out;
}

Error rights_have_changed() { return {Code::leader_changed, "the rights of users have changed; set the watch again"}; }

}  // namespace

net::SnapshotProgress fetching_of(const std::optional<snapshots::SnapshotFetcher::Progress>& progress) {
  if (!progress) return {};
  return {.index = progress->position.index,
          .bytes = progress->bytes,
          .bytes_total = progress->bytes_total,
          .bytes_per_second = progress->bytes_per_second};
}

std::vector<GroupView::Member> members_of(const raft::Membership& membership) {
  std::vector<GroupView::Member> members;
  for (const raft::Member& member : membership.members) {
    members.push_back({member.peer, membership.is_voter(member.id), std::string(raft::note_of(membership, member.id))});
  }
  std::ranges::sort(members, {}, &GroupView::Member::peer);
  return members;
}

Group::Group(ShardContext& shard, directories::CatalogueEntry entry, Parts parts, const node::Node::Options& options,
             raft::Recovered recovered, Callbacks callbacks)
    : shard_(shard),
      entry_(std::move(entry)),
      callbacks_(std::move(callbacks)),
      parts_(std::move(parts)),
      watches_(*this, shard.options.watch_history_bytes, std::max(recovered.applied, recovered.snapshot.last.index)),
      node_({.loop = loop_,
             .worker = shard.seams.worker,
             .log = *parts_.log,
             .snapshots = *parts_.snapshots,
             .transport = *parts_.transport,
             .machine = parts_.machine,
             .observer = *this},
            options, std::move(recovered)),
      keeper_(loop_, node_),
      comparison_(loop_, node_),
      rules_(MachineRules::of({.shard = shard,
                               .node = node_,
                               .writes = writes_,
                               .transport = *parts_.transport,
                               .state = parts_.machine->large_state(),
                               .entry = entry_,
                               .status_may_differ = [this] { status_changes_.on_changed(); }})) {
  parts_.snapshots->set_lost([this] { node_.replace_snapshot(); });
  entry_.peer = current_peer();
  if (entry_.group == roles::roles_group) {
    role_reader_ = std::make_unique<roles::RoleReader>(loop_, node_, shard.host.log_sink, shard.events.roles_read,
                                                       unapplied_roles(node_.core()));
    node_.set_awaited(true);  // new roles are in force at once
  }
  tell_program_version();
}

Group::~Group() {
  watches_.end_all({Code::stopped, entry_.peer + " was stopped or destroyed on this node"});
  end_leadership();
}

void Group::end() {
  const raft::Core& core = node_.core();
  if (core.is_leader() && !node_.stopped()) wake_others(*parts_.transport, entry_.self, core.membership());
  answer_waiting();
  keeper_.on_leadership(false);
  node_.end_requests(entry_.peer + " was stopped or destroyed on this node");
  node_.write_rest();
}

void Group::transfer(std::optional<raft::NodeId> target, bool is_chosen, Instant deadline, node::Done done) {
  counted_leader_.on_request();
  auto then = [this, life = lifetime_.watch(), done = std::move(done)](node::Reply reply) mutable {
    if (!life.is_over()) counted_leader_.on_answer();
    done(std::move(reply));
  };
  node_.transfer(target, deadline, std::move(then), is_chosen);
}

// The reason does not matter: no majority, a state machine that hangs, snapshots that fail, or a stuck follower.
bool Group::free_log(raft::Index index) {
  if (node_.stopped() || !node_.saver().has_snapshots()) return false;
  const bool has_complied = std::exchange(asked_to_free_, index) <= node_.core().log().base().last.index;
  node_.free_log(index);
  return has_complied && index <= node_.core().applied();
}

// The first entry of a term follows all entries that earlier leaders have acknowledged (thesis 6.4).
void Group::begin_leadership(raft::Term applied) {
  if (told_term_ || !node_.core().is_leader() || node_.core().term() != applied) return;
  told_term_ = applied;
  condition_.on_leadership_applied();
  rules_->begin_leadership();
  callbacks_.view_may_differ();
  tell_program(shard_, {.what = MemberEvent::What::leadership_start, .group = entry_.group, .term = applied});
}

void Group::end_leadership() {
  const std::optional<raft::Term> term = std::exchange(told_term_, std::nullopt);
  rules_->end_leadership();
  if (term) tell_program(shard_, {.what = MemberEvent::What::leadership_end, .group = entry_.group, .term = *term});
}

void Group::tell_program_version() {
  const std::uint32_t version = parts_.machine->program_version();
  if (std::exchange(told_program_version_, version) == version) return;
  tell_program(shard_, {.what = MemberEvent::What::program_version, .group = entry_.group, .program_version = version});
}

std::string Group::peer_of(std::optional<raft::NodeId> id) const {
  if (!id) return {};
  for (const raft::Member& member : node_.core().reachable()) {
    if (member.id == *id) return member.peer;
  }
  return {};
}

std::string Group::hint_of(std::optional<raft::NodeId> id) const {
  const std::string peer = peer_of(id);
  const std::string address = peer.empty() ? "" : parts_.transport->moved_to(*id);
  return address.empty() ? peer : net::name_in(peer) + "@" + address;
}

// The catalogue has the address from the creation of the member. A change of the membership may have replaced it.
const std::string& Group::current_peer() const {
  const raft::Member* self = node_.core().membership().find(entry_.self);
  return self == nullptr ? entry_.peer : self->peer;
}

Result<std::string> Group::limit_of(std::string client) const {
  if (client.empty() || parts_.machine->version() >= versions::v4) return client;
  const raft::Core& core = node_.core();
  if (core.is_leader() && core.log().term_at(core.applied()) != core.term()) {
    return fail(Code::loading, entry_.peer + " is the new leader and is still applying earlier entries; try again");
  }
  return std::string();
}

GroupView Group::view() const {
  const raft::Core& core = node_.core();
  const bool runs = !node_.stopped();
  GroupView view{.state = runs ? GroupView::State::runs : GroupView::State::failed,
                 .leads = runs && core.is_leader() && told_term_ == core.term(),
                 .term = core.term(),
                 .leader = runs ? peer_of(core.leader()) : std::string(),
                 .self = current_peer(),
                 .members = members_of(core.membership()),
                 .failure = node_.stopped().value_or(Error{}),
                 .program_version = parts_.machine->program_version(),
                 .group_id = entry_.group_id};
  for (const raft::NodeId id : lagging_) {
    const auto member = std::ranges::find(view.members, peer_of(id), &GroupView::Member::peer);
    if (member != view.members.end()) member->is_lagging = runs && core.is_leader();
  }
  return view;
}

net::PeerStatus Group::status(Instant now) const {
  const raft::Core& core = node_.core();
  const auto& snapshots = parts_.snapshots->complete();
  const storage::SnapshotManifest* newest = snapshots.empty() ? nullptr : &snapshots.back();
  const raft::Index written = newest == nullptr ? raft::Index{} : newest->meta.last.index;
  net::PeerStatus status{.group = entry_.group,
                         .group_id = entry_.group_id,
                         .backend = entry_.backend,
                         .peer = current_peer(),
                         .self = entry_.self,
                         .leader = node_.stopped() ? std::string{} : peer_of(core.leader()),
                         .term = core.term(),
                         .first = core.log().first(),
                         .last = core.log().last().index,
                         .durable = core.durable(),
                         .commit = core.commit(),
                         .applied = core.applied(),
                         .log_bytes = core.log().bytes(),
                         .snapshot = node_.saver().can_sync() ? written : core.snapshot().last.index,
                         .snapshot_bytes = newest == nullptr ? 0 : newest->bytes(),
                         .is_saving = node_.saver().is_saving(),
                         .fetching = fetching_of(parts_.snapshots->fetching()),
                         .membership = core.membership(),
                         .membership_index = core.log().membership_index(),
                         .followers = followers_of(core, now),
                         .sessions = keeper_.open(),
                         .watches = watches_.size(),
                         .version = parts_.machine->version(),
                         .program_version = parts_.machine->program_version(),
                         .last_term = core.log().last().term,
                         .memory_needed = shard_.host.room == nullptr ? 0 : shard_.host.room->memory_needed(),
                         .has_had_leader = core.has_had_leader()};
  status.set_state(role_of(node_));
  rules_->add_to(status);
  condition_.add_to(status);
  if (status.problem.empty()) status.problem = problem_of_data();
  status.has_different_data = comparison_.difference().has_value();
  return status;
}

// Afterwards, the core has noticed by itself that the member no longer answers.
void Group::note_deletion(raft::NodeId member) {
  const raft::Core& core = node_.core();
  std::erase_if(to_delete_, [&core](const auto& one) { return core.membership().find(one.first) == nullptr; });
  if (core.membership().find(member) != nullptr) to_delete_[member] = loop_.now() + core.config().election_timeout * 10;
}

bool Group::counts_on_deleted(const raft::Membership& wanted) const {
  const auto stays = [this](raft::NodeId id) { return !to_delete_.contains(id) || to_delete_.at(id) < loop_.now(); };
  const raft::Membership& now = node_.core().membership();
  const auto is_promoted = [&](raft::NodeId id) { return !stays(id) && std::ranges::count(now.promoting, id) == 0; };
  if (std::ranges::any_of(wanted.promoting, is_promoted)) return true;
  return wanted.voters != now.voters && !raft::is_quorum(wanted, stays);
}

void Group::add_lists(net::PeerStatus& status, Instant now) const {
  status.leader_changes = history_.changes(now);
  for (const raft::Member& member : status.membership.members) {
    const std::optional<Instant> since = parts_.transport->reached_since(member.id);
    if (!since) continue;
    status.contacts.push_back({member.id, static_cast<std::uint64_t>((now - *since).to_milliseconds())});
  }
  for (const node::OpenSession& one : keeper_.first()) {
    status.first_sessions.push_back({one.session.value, static_cast<std::uint64_t>(one.timeout.to_milliseconds())});
  }
}

void Group::add_recent_changes(net::PeerStatus& status, Instant now) const {
  status.leader_changes = history_.changes(now);
  std::erase_if(status.leader_changes, [](const net::LeaderChange& change) { return change.ago_ms > recent_ms; });
}

// These problems do not keep the member from serving now.
std::string Group::problem_of_data() const {
  if (const auto& why = node_.saver().unreplaced(); why && node_.saver().can_sync()) {
    return "it cannot write the snapshot that another member needs: " + why->text +
           (node_.core().is_leader() ? "; to let another member lead: zraft transfer " + entry_.group : "");
  }
  if (comparison_.difference()) return difference();
  if (snapshot_fault_.empty()) return {};
  return "its log grows, because its state machine writes no snapshot: " + snapshot_fault_;
}

std::string Group::difference() const {
  const auto& found = comparison_.difference();
  if (!found) return {};
  const std::string repair =
      shard_.options.serves_only_peers
          ? "stop it, move its data away, and start it"
          : "run: " + client::shell_line(client::command_of({}, "replace", {entry_.group, entry_.peer, entry_.peer}));
  return "this member and its leader have different data: their digests at index " +
         std::to_string(found->here.index.value) + " are " + storage::hex(found->here.digest) + " here and " +
         storage::hex(found->leaders) + " at the leader. If only this member reports it, " + repair +
         ". If all members but one report it, repair that one";
}

void Group::on_members_may_differ() {
  entry_.peer = current_peer();
  senders_ = {};
  on_leader_changed();
}

void Group::on_state_changed() {
  rules_->on_state_changed();
  condition_.on_store_changed();
}

void Group::on_leader_changed() {
  condition_.on_leader_changed();
  counted_leader_.update();
  if (node_.core().leader() || node_.stopped()) shard_.leader_waits.release({entry_.group_id, entry_.self});
  status_changes_.on_changed();
  callbacks_.view_may_differ();
}

void Group::on_tick() {
  std::vector<raft::NodeId> lagging;
  for (const raft::Progress& progress : std::get<raft::Leader>(node_.core().role()).progresses) {
    if (lags(node_.core(), progress, loop_.now())) lagging.push_back(progress.id());
  }
  if (lagging == lagging_) return;
  lagging_ = std::move(lagging);
  callbacks_.view_may_differ();
}

void Group::on_old_log(raft::NodeId member, const Error& why) {
  const std::string what = why.code == Code::ok ? " sends entries from its disk to " + peer_of(member)
                                                : " has to send a snapshot to " + peer_of(member) + ": " + why.text;
  shard_.say(LogLevel::info, entry_, what);
}

void Group::on_log_resized() {
  if (memory_ != nullptr) memory_->count();
}

void Group::follow_state() {
  on_log_resized();
  rules_->on_applied();
  if (std::exchange(told_version_, parts_.machine->version()) != parts_.machine->version())
    status_changes_.on_changed();
}

// Reading the membership for each message would miss the cache three times if there are many groups.
bool Group::is_known_sender(Sender sender) const { return std::ranges::find(senders_, sender) != senders_.end(); }

void Group::add_known_sender(Sender sender) {
  std::shift_right(senders_.begin(), senders_.end(), 1);
  senders_.front() = sender;
}

void Group::count_received(raft::NodeId from, std::size_t bytes) {
  for (auto& [member, sum] : received_) {
    if (member != from) continue;
    sum += bytes;
    return;
  }
  const raft::Membership& membership = node_.core().membership();
  std::erase_if(received_, [&membership](const auto& one) { return membership.find(one.first) == nullptr; });
  received_.emplace_back(from, bytes);
}

monitoring::MemberLoad Group::load() const {
  const std::vector<net::LinkStatus> links = shard_.mesh->links();
  monitoring::MemberLoad load{.leaders_seen = history_.leaders_seen(),
                              .store = rules_->usage(),
                              .log_syncs = shard_.measurements.of(monitoring::Measurements::Span::log_sync).read()};
  for (const raft::Member& member : node_.core().membership().members) {
    const auto peer = net::parse_peer(member.peer);
    const auto link = peer ? std::ranges::find(links, peer->address, &net::LinkStatus::address) : links.end();
    if (member.id == entry_.self || link == links.end()) continue;
    load.others[member.id] = {.sent_bytes = link->sent_bytes, .dropped = link->dropped};
  }
  for (const auto& [member, bytes] : received_) {
    if (load.others.contains(member)) load.others[member].received_bytes = bytes;
  }
  return load;
}

std::optional<std::uint64_t> Group::lag() const {
  const raft::Core& core = node_.core();
  if (!core.leader() || node_.stopped()) return std::nullopt;
  const raft::Index last = core.log().last().index;
  raft::Index slowest = std::min(core.applied(), last);
  if (const auto* leader = std::get_if<raft::Leader>(&core.role())) {
    for (const raft::Progress& progress : leader->progresses) slowest = std::min(slowest, progress.match());
  }
  return last - slowest;
}

void Group::on_event(const raft::Event& event) {
  if (const bool leads = node_.core().is_leader(); leads != std::exchange(leads_, leads)) {
    lagging_.clear();
    keeper_.on_leadership(leads);
    if (!leads) watches_.end_all({Code::leader_changed, entry_.peer + " is no longer the leader"});
  }
  if (!leads_ || told_term_ != node_.core().term()) end_leadership();
  if (!is_of_traces(event.kind)) on_members_may_differ();
  if (event.kind == raft::Event::Kind::hands_over) counted_leader_.on_handover(event.peer);
  if (leads_ && event.kind == raft::Event::Kind::quiesces) on_tick();
  if (event.kind == raft::Event::Kind::saves_snapshot) {
    snapshot_fault_.clear();
    on_log_resized();
    rules_->on_saved();
  }
  if (watcher_ != nullptr) watcher_->on_event(entry_, event);
  if (is_of_traces(event.kind)) return;
  const std::string peer = peer_of(event.peer);
  const Instant heard = node_.core().leader_heard();
  if (const auto cause = history_.on_event(event, entry_.peer, peer, heard, loop_.now()))
    shard_.measurements.count(*cause);
  if (!shard_.host.log_sink) return;
  const bool is_sync = event.kind == raft::Event::Kind::saves_snapshot && node_.saver().saved() < event.position.index;
  std::string what = is_sync ? "has synced its state machine up to index " + std::to_string(event.position.index.value)
                             : raft::describe(event);
  if (!peer.empty()) {
    const std::string id = std::to_string(event.peer.value);
    if (const std::size_t at = what.find(id); at != std::string::npos) what.replace(at, id.size(), peer);
  }
  shard_.say(level_of(event.kind), entry_, " " + what);
}

void Group::on_applied(const node::AppliedEntries& entries) {
  const raft::Record& record = entries.record;
  shard_.measurements.applied.add(entries.results.size());
  if (watcher_ != nullptr) entries.show_each(std::bind_front(&Watcher::on_applied, watcher_, std::cref(entry_)));
  if (role_reader_ != nullptr) role_reader_->on_changed();
  end_watches_of_former_rights();
  keeper_.on_applied(record);
  own_results_.on_applied(entries);
  const bool is_of_sessions = record.type() == raft::EntryType::session;
  const bool has_writes = is_of_sessions && (record.count() > 1 || session::is_write(record.payload()));
  if (has_writes || record.type() == raft::EntryType::command) commands_ += entries.results.size();
  for (node::Effects& effects : entries.effects) {
    if (has_writes && (effects.refusal.code != Code::ok || effects.repeats != raft::Index{})) --commands_;
    on_effects(effects);
  }
  watches_.on_applied(entries.last(), {});
  if (record.type() == raft::EntryType::version) {
    tell_program_version();
    callbacks_.view_may_differ();
  }
  begin_leadership(record.term());
  const auto leaders = is_of_sessions && !has_writes ? session::compare_of(record.payload()) : std::nullopt;
  if (leaders && comparison_.on_compare(*leaders)) shard_.say(LogLevel::error, entry_, ": " + difference());
}

void Group::on_effects(node::Effects& effects) {
  if (effects.long_changes) {
    const std::size_t room = memory_ == nullptr ? SIZE_MAX : memory_->room_for_events();
    auto chosen = watches_.choose(effects.long_changes, net::frame_body_max, room);
    if (chosen) {
      effects.changes = std::move(*chosen);
    } else {
      watches_.end_all({Code::stopped, chosen.error().text});
      watches_.on_installed(effects.index);
    }
  }
  const bool has_changed = !effects.changes.empty();
  watches_.on_applied(effects.index, std::move(effects.changes));
  if (has_changed) {
    changed_ = effects.index;
    if (!waiting_.empty()) answer_waiting();
  }
  if (effects.opened.session != node::SessionId{}) keeper_.on_opened(effects.opened);
  if (effects.ended != node::SessionId{}) {
    watches_.on_session_ended(effects.ended);
    keeper_.on_ended(effects.ended);
  }
  if (effects.digest) comparison_.on_digest({effects.index, *effects.digest});
}

// The version is that after the whole batch, so no event of a later entry slips through. The clients set their watches
// again, and are checked again. Queries that wait for a change tell the front ends of etcd.
void Group::end_watches_of_former_rights() {
  const std::uint64_t now = rules_->rights_version();
  if (std::exchange(rights_version_, now) == now || now == 0) return;
  watches_.end_all(rights_have_changed());
  if (!waiting_.empty()) answer_waiting();
}

void Group::on_batch_applied(Duration took) {
  shard_.measurements.of(monitoring::Measurements::Span::apply).observe(took);
  writes_.on_applied(std::exchange(commands_, 0), took);
  follow_state();
}

void Group::on_ended(const node::RequestTimes& times) {
  using Span = monitoring::Measurements::Span;
  shard_.measurements.of(times.is_read ? Span::read : Span::write).observe(times.ended - times.arrived, times.count);
  const bool is_committed = !times.is_read && times.accepted != Instant{} && times.committed != Instant{};
  if (is_committed) shard_.measurements.of(Span::commit).observe(times.committed - times.accepted, times.count);
  const std::string slow = shard_.slow_requests.report(times);
  if (!slow.empty()) shard_.host.say(LogLevel::warning, "group " + entry_.group + ": " + slow);
}

void Group::on_installed(const raft::SnapshotMeta& snapshot) {
  on_members_may_differ();
  end_watches_of_former_rights();
  watches_.on_installed(snapshot.last.index);
  answer_waiting();
  comparison_.on_installed();
  tell_program_version();
  follow_state();
  if (role_reader_ != nullptr) role_reader_->on_changed();
  if (watcher_ != nullptr) watcher_->on_installed(entry_, snapshot);
}

void Group::on_snapshot_failed(const Error& why, Duration again) {
  if (why.code == Code::bad_request) snapshot_fault_ = why.text;
  if (why.code == Code::unsupported) {
    return shard_.say(LogLevel::warning, entry_,
                      ": " + why.text + ". Without snapshots the log grows until writes are refused");
  }
  // While the log is short of space, it asks for a snapshot each second. The same reason is told again when the
  // announced time is over.
  const Instant now = loop_.now();
  if (why.code == failure_told_ && now < failure_quiet_until_) return;
  failure_told_ = why.code;
  failure_quiet_until_ = now + again;
  shard_.say(LogLevel::error, entry_,
             ": cannot save a snapshot: " + why.text + "; older snapshots are kept; retrying" +
                 (again.ns == 0 ? "" : " in " + std::to_string(again.to_milliseconds()) + " ms"));
}

void Group::on_stopped(const Error& why) {
  end_leadership();
  on_leader_changed();
  watches_.end_all({Code::stopped, why.text});
  shard_.say(LogLevel::error, entry_, " has stopped: " + why.text);
  const raft::Core& core = node_.core();
  probe_ = std::make_unique<RemovalProbe>(loop_, *parts_.transport, entry_.self, core.log().memberships().back(),
                                          core.config().election_timeout, callbacks_.removed);
  callbacks_.stopped(why);
}

// Where revisions are counted, the client may have named the index of its write or the version of its keys. A member
// that has reached both has the write.
bool Group::needs_leader_for(raft::Index number) const {
  const std::optional<std::uint64_t> revision = rules_->usage().revision;
  return revision && std::min(*revision, node_.runner().applied().value) < number.value;
}

void Group::await(raft::Index index, Instant deadline, MoveOnlyFunction<void()> then) {
  const Duration timeout = node_.core().config().election_timeout;
  const Duration time = std::min(timeout, (deadline - loop_.now()) / 2);
  node_.await(index, loop_.now() + time,
              [this, life = lifetime_.watch(), index, is_whole = time == timeout,
               then = std::move(then)](const node::Reply& reply) mutable {
                if (!life.is_over() && is_whole && reply.error.code == Code::timeout) overdue_ = index;
                then();
              });
}

// --- watches ---

void Group::query_changes(raft::Index after, Bytes query, Instant deadline, node::Done done) {
  if (after < changed_) return node_.query(std::move(query), node::ReadMode::stale, deadline, std::move(done));
  const Instant now = loop_.now();
  const Instant until = now + (deadline - now) / 2;
  waiting_.push_back({.query = std::move(query), .until = until, .deadline = deadline, .done = std::move(done)});
  node_.set_awaited(true);
  loop_.wake_at(until, [this, life = lifetime_.watch()] {
    if (life.is_over()) return;
    const Instant by = loop_.now();
    if (std::ranges::any_of(waiting_, [by](const Waiting& one) { return one.until <= by; })) answer_waiting();
  });
}

void Group::read_log(std::uint64_t link, const net::ReadLog& wanted, Answer answer) {
  if (log_reads_ == nullptr) log_reads_ = std::make_unique<LogReads>(shard_, node_.core(), *parts_.log);
  log_reads_->read(link, wanted, std::move(answer));
}

void Group::answer_waiting() {
  node_.set_awaited(role_reader_ != nullptr);
  for (Waiting& one : std::exchange(waiting_, {})) {
    node_.query(std::move(one.query), node::ReadMode::stale, one.deadline, std::move(one.done));
  }
}

// Only the leader accepts watches. A member that is cut off from the others would report no changes and no error.
void Group::watch(session::WatchId watch, net::Watch wanted, node::ReadMode mode, Instant deadline, Watched answer) {
  session::Wanted wants{.is_persistent = wanted.is_persistent, .session = wanted.session, .after = {}, .watchable = {}};
  // Only a leader says so: this member may be left over from the former group.
  const bool is_of_other_life = wanted.life != raft::GroupId{} && wanted.life != entry_.group_id;
  if (is_of_other_life && node_.core().is_leader()) {
    return answer({.error = {Code::compacted, "the group was created again, restored or recovered since"}});
  }
  if (wanted.after) {
    wants.after = *wanted.after;
    wants.watchable = wanted.watchable;
    node::Reply reply{.watchable = std::move(wanted.watchable), .index = *wanted.after};
    return add_watch(watch, std::move(wants), wanted.client, deadline, std::move(reply), std::move(answer));
  }
  node_.query(std::move(wanted.query), mode, deadline,
              [this, life = lifetime_.watch(), watch, deadline, wants = std::move(wants),
               client = std::move(wanted.client), answer = std::move(answer)](node::Reply reply) mutable {
                if (life.is_over() || reply.error.code != Code::ok) return answer(std::move(reply));
                wants.after = reply.index;
                wants.watchable = reply.watchable;
                add_watch(watch, std::move(wants), client, deadline, std::move(reply), std::move(answer));
              });
}

// A watch that belongs to an expired session would never end. So the session must be alive after the watch was
// requested. If it ends later, it ends the watch.
void Group::add_watch(session::WatchId watch, session::Wanted wanted, const std::string& client, Instant deadline,
                      node::Reply reply, Watched answer) {
  const session::SessionId session = wanted.session;
  if (session == session::SessionId{}) return add_watch(watch, std::move(wanted), std::move(reply), std::move(answer));
  auto limit = limit_of(client);
  if (!limit) return answer({.error = limit.error()});
  keeper_.keep_alive(
      {session, 0}, std::move(*limit), deadline,
      [this, life = lifetime_.watch(), watch, wanted = std::move(wanted), reply = std::move(reply),
       answer = std::move(answer), before = rights_version_](node::Reply alive) mutable {
        if (!life.is_over() && before != rights_version_) alive.error = rights_have_changed();
        if (life.is_over() || alive.error.code != Code::ok) return answer(std::move(alive));
        add_watch(watch, std::move(wanted), std::move(reply), std::move(answer));
      },
      true);
}

void Group::add_watch(session::WatchId watch, session::Wanted wanted, node::Reply reply, Watched answer) {
  if (!node_.core().is_leader()) {
    return answer({.error = {Code::not_leader, "this member is not the leader; send the watch to the leader"},
                   .leader = node_.core().leader()});
  }
  if (Result<> may = watches_.may_add(watch, wanted); !may) return answer({.error = may.error()});
  answer(std::move(reply));
  watches_.add(watch, std::move(wanted));
}

void Group::on_changed(session::WatchId watch, const session::Changed& changed, bool is_last) {
  tell_watch({.watch = watch, .is_last = is_last, .index = changed.index, .changes = changed.changes});
}

void Group::on_progress(session::WatchId watch, raft::Index index) {
  tell_watch({.watch = watch, .what = net::WatchEvent::What::progress, .index = index});
}

void Group::on_ended(session::WatchId watch, const Error& why) {
  using What = net::WatchEvent::What;
  const What what = why.code == Code::leader_changed ? What::leader_changed : What::closed;
  tell_watch({.watch = watch, .what = what, .is_last = true, .error = why});
}

}  // namespace zraft::host
