// SPDX-License-Identifier: Apache-2.0
//
// The implementation of node.h. The parts of an output may be performed in any order (raft/output.h). Messages are sent
// first, so that the followers write to disk at the same time as this member.
#include "zraft/node/node.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/base/prefetch.h"
#include "zraft/node/refusals.h"

namespace zraft::node {
namespace {

// Maximum time for reads in one turn, so that they do not delay heartbeats, votes and the log.
constexpr Duration reads_in_turn = Duration::milliseconds(2);
// Under load, the next entries tell a follower sooner which ones are committed.
constexpr Duration pause_before_asking = Duration::milliseconds(1);
constexpr Duration pause_between_batches = Duration::milliseconds(4);  // of a follower; see may_apply_later()
// How long a result waits for later entries of its request. A fast machine needs no early reply.
constexpr Duration pause_before_early_reply = Duration::milliseconds(5);
constexpr Duration query_hangs_after = Duration::seconds(5);
constexpr Duration forget_removed_after = Duration::seconds(60);
constexpr std::size_t spare_inputs_max = 4;  // each of thousands of idle members keeps their memory
constexpr Duration load_period = Duration::milliseconds(100);

// A state machine says `loading` if this member has not applied yet what the request needs. Another one may have.
bool is_the_same_elsewhere(Code error) { return error != Code::loading; }

// The present leader reacts at once to a full log. A new one hands over only to a member that applies its entries.
void decline_lead(raft::Message& message) {
  if (auto* appended = std::get_if<raft::Appended>(&message.body)) appended->applied = raft::Index{};
  if (auto* reply = std::get_if<raft::HeartbeatReply>(&message.body)) {
    reply->is_full = true;
    reply->applied = raft::Index{};
  }
}

}  // namespace

Node::Node(Seams seams, Options options, raft::Recovered recovered)
    : seams_(seams),
      sync_mode_(options.sync_mode),
      requests_max_(options.requests_max),
      snapshot_overhead_(options.snapshot_overhead),
      machine_patience_(options.machine_patience),
      core_(options.core, std::move(recovered), seams.loop.now()),
      runner_({.loop = seams.loop, .worker = seams.worker, .snapshots = seams.snapshots, .machine = seams.machine},
              *this, options.snapshots, options.core.group, core_.applied(), core_.snapshot().last.index),
      growth_({.loop = seams.loop,
               .core = core_,
               .runner = runner_,
               .log = seams.log,
               .snapshots = seams.snapshots,
               .is_short_of_memory = [this] { return seams_.observer.is_short_of_memory(); },
               .hand_over =
                   [this] {
                     inputs_.emplace_back(raft::Transfer{next_id(), std::nullopt});
                     want_turn();
                   },
               .on_refused = [this] { seams_.observer.on_disk_short(); }}),
      offered_(options.half_fetched) {
  weigh_old_log();
  want_turn();
}

Node::~Node() {
  seams_.loop.cancel(timer_);
  seams_.loop.cancel(forget_timer_);
}

// --- requests ---

void Node::receive(raft::Message message) {
  if (stopped_) return;
  // The leader may not have heard yet that this member ends. It chooses another one when it has.
  if (const auto* handover = std::get_if<raft::TimeoutNow>(&message.body)) {
    if (ends_soon_) return;
    if (handover->is_chosen && message.term == core_.term()) choice_.of_this_member = next(message.term);
  }
  // Heartbeats may stop only if the process of the other side is monitored from then on.
  const auto only_if_watched = [&](bool& stops) { stops = stops && seams_.transport.heard(message.from).has_value(); };
  if (auto* heartbeat = std::get_if<raft::Heartbeat>(&message.body)) only_if_watched(heartbeat->may_quiesce);
  if (auto* reply = std::get_if<raft::HeartbeatReply>(&message.body)) only_if_watched(reply->quiesces);
  // With many groups, a candidate may ask before this member is woken.
  if (std::holds_alternative<raft::RequestPreVote>(message.body) && is_leader_gone()) wake();
  inputs_.emplace_back(raft::Receive{std::move(message)});
  want_turn();
}

void Node::announce_end() {
  ends_soon_ = true;
  wake();
}

void Node::wake() {
  const bool is_gone = is_leader_gone();
  if (stopped_ || (!is_gone && !core_.is_quiesced())) return;
  is_gone ? inputs_.emplace_back(raft::Gone{*core_.leader()}) : inputs_.emplace_back(raft::Wake{});
  want_turn();
}

void Node::look_for_leader() {
  if (stopped_ || core_.has_had_leader()) return;
  inputs_.emplace_back(raft::LookForLeader{});
  want_turn();
}

bool Node::is_leader_gone() const {
  return core_.leader() && !core_.is_leader() && seams_.transport.is_gone(*core_.leader());
}

void Node::propose(raft::EntryType type, Bytes data, Instant deadline, Done done, Piece command, Binding binding) {
  Result<> admitted = runner_.admit(type, data, command.bytes);
  if (binding.is_admitted && !admitted && admitted.error().code == Code::too_large) admitted = {};
  const bool is_of_machine = !admitted && is_the_same_elsewhere(admitted.error().code);
  if (admitted) admitted = growth_.check(type, data, command.bytes, data.size() + command.bytes.size());
  if (!admitted) {
    Reply reply = refusal(admitted.error().code, std::move(admitted.error().text));
    reply.is_of_machine = is_of_machine;
    answer_later(std::move(done), std::move(reply));
    return;
  }
  const Instant now = seams_.loop.turn_time();
  const raft::RequestId id =
      ask({.done = std::move(done), .deadline = deadline, .arrived = now, .context = std::move(binding.context)});
  if (id.value == 0) return;
  proposed_bytes_ += data.size() + command.bytes.size();
  inputs_.emplace_back(
      raft::Propose{id, std::move(data), type, std::move(command), {}, binding.term, binding.is_admitted});
  ++proposed_;
}

void Node::propose_all(raft::EntryType type, raft::Batch batch, Instant deadline, Done done) {
  std::size_t count = runner_.count_admitted(type, batch);
  if (!growth_.has_room_for(batch.bytes())) {
    const std::size_t admitted = std::exchange(count, 0);
    std::size_t bytes = 0;
    for (auto command = batch.commands.begin(); count < admitted; ++command, ++count) {
      const auto [data, rest] = parts_of(batch, *command);
      if (!growth_.check(type, data, rest, bytes += data.size() + rest.size())) break;
    }
  }
  if (count == 0) {
    return answer_later(std::move(done), {.each = std::vector<Settled>()});
  }
  const raft::RequestId id =
      ask({.done = std::move(done), .deadline = deadline, .arrived = seams_.loop.turn_time(), .count = count});
  if (id.value == 0) return;
  if (count < batch.size()) batch = batch.take(count);
  proposed_bytes_ += batch.bytes();
  inputs_.emplace_back(raft::Propose{id, {}, type, {}, std::move(batch)});
  proposed_ += count;
}

// A state machine on disk may be ahead of the log.
std::size_t Node::unapplied() const {
  const raft::Index last = core_.log().last().index;
  return proposed_ + (last - std::min(last, runner_.applied()));
}

std::size_t Node::unapplied_bytes() const {
  const raft::LogWindow& log = core_.log();
  return proposed_bytes_ + log.bytes_after(std::clamp(runner_.applied(), log.base().last.index, log.last().index));
}

void Node::query(Bytes data, ReadMode mode, Instant deadline, Done done, Duration staleness_max,
                 raft::Index after, Abandoned is_abandoned) {
  const Instant now = seams_.loop.now();
  Request request{.done = std::move(done),
                  .deadline = deadline,
                  .query = std::move(data),
                  .term = {},
                  .is_read = true,
                  .staleness_max = {},
                  .since = now,
                  .arrived = now,
                  .is_abandoned = std::move(is_abandoned)};
  const Seen* recent = mode == ReadMode::bounded ? seen_within(staleness_max, now) : nullptr;
  if (recent != nullptr || mode == ReadMode::stale) {
    if (!admits(request)) return;
    if (recent != nullptr) {
      request.staleness_max = staleness_max;
      request.since = recent->since;
    }
    // The read waits at least for the next turn, so `done` runs only after this function has returned.
    const raft::Index index = recent != nullptr ? recent->index : std::max(core_.applied(), after);
    return keep({Stage::read, index, next_id()}, std::move(request));
  }
  const raft::RequestId id = ask(std::move(request));
  const raft::ReadFrom from = mode == ReadMode::lease      ? raft::ReadFrom::lease
                              : mode == ReadMode::follower || mode == ReadMode::bounded
                                 ? raft::ReadFrom::anywhere
                                                           : raft::ReadFrom::leader;
  if (id.value != 0) inputs_.emplace_back(raft::ReadBarrier{id, from});
}

void Node::read_barrier(Instant deadline, Done done) {
  const Instant now = seams_.loop.now();
  const raft::RequestId id = ask({.done = std::move(done),
                                  .deadline = deadline,
                                  .query = {},
                                  .term = {},
                                  .is_read = true,
                                  .staleness_max = {},
                                  .since = now,
                                  .arrived = now,
                                  .is_barrier = true});
  if (id.value != 0) inputs_.emplace_back(raft::ReadBarrier{id, raft::ReadFrom::anywhere});
}

void Node::ping(Instant deadline, Done done) {
  const raft::RequestId id = ask({.done = std::move(done), .deadline = deadline, .is_read = true, .is_ping = true});
  if (id.value != 0) inputs_.emplace_back(raft::ReadBarrier{id, raft::ReadFrom::leader});
}

void Node::await(raft::Index index, Instant deadline, Done done) {
  Request request{.done = std::move(done), .deadline = deadline, .is_read = true, .is_barrier = true};
  if (admits(request)) keep({Stage::read, index, next_id()}, std::move(request));
}

// Prefers a read whose index is applied, because the leader may fail before this member has the entries of a later one.
const Node::Seen* Node::seen_within(Duration staleness_max, Instant now) const {
  if (!seen_ || now - seen_->since > staleness_max) return nullptr;
  const bool is_earlier_enough = seen_applied_ && now - seen_applied_->since <= staleness_max;
  return is_earlier_enough && core_.applied() < seen_->index ? &*seen_applied_ : &*seen_;
}

void Node::reconfigure(raft::Reconfigure change, Instant deadline, Done done) {
  change.id = ask({.done = std::move(done), .deadline = deadline, .bypasses_requests_max = true});
  if (change.id.value != 0) inputs_.emplace_back(std::move(change));
}

void Node::transfer(std::optional<raft::NodeId> target, Instant deadline, Done done, bool is_chosen) {
  const auto* const role = stopped_ ? nullptr : std::get_if<raft::Leader>(&core_.role());
  if (role != nullptr && is_chosen && target == core_.config().self) {
    const auto is_transfer = [](const raft::Input& input) { return std::holds_alternative<raft::Transfer>(input); };
    if (role->handover || std::ranges::any_of(inputs_, is_transfer)) {
      return answer_later(std::move(done), refusal(Code::busy, "another transfer is in progress: try again"));
    }
    choice_.of_this_member = core_.term();
    return answer_later(std::move(done), {});
  }
  // An attempt would stop all writes for an election timeout.
  if (role != nullptr && target && seams_.transport.is_gone(*target)) {
    Reply reply = refusal(Code::timeout, "the chosen member does not run: start its node, or choose another one");
    return answer_later(std::move(done), std::move(reply));
  }
  const raft::RequestId id = ask({.done = std::move(done), .deadline = deadline, .bypasses_requests_max = true});
  if (is_chosen && !requests_.contains({Stage::core, {}, choice_.request})) choice_.request = id;
  if (id.value != 0) inputs_.emplace_back(raft::Transfer{id, target});
}

// Returns false if it has refused and answered the request.
bool Node::admits(Request& request) {
  std::optional<Reply> refused;
  if (stopped_) {
    refused = refusal(Code::stopped, stopped_->text);
  } else if (std::max(requests_.size(), runner_.queries().size()) >= requests_max_ && !request.bypasses_requests_max) {
    refused = refusal(Code::busy, "too many requests are in progress (requests_max): try again later");
  }
  if (!refused) return true;
  answer_later(std::move(request.done), std::move(*refused));
  return false;
}

void Node::answer_later(Done done, Reply reply) {
  seams_.loop.post([done = std::move(done), reply = std::move(reply)]() mutable { done(std::move(reply)); });
}

// Stores the request. Returns the id 0 if it has refused and answered it.
raft::RequestId Node::ask(Request&& request) {
  if (!admits(request)) return {};
  const raft::RequestId id = next_id();
  keep({Stage::core, {}, id}, std::move(request));
  return id;
}

void Node::keep(Place place, Request&& request) {
  sweep_due_ = std::min(sweep_due_, request.deadline);
  requests_.emplace(place, std::move(request));
  want_turn();
}

// --- the turn ---

// The turn follows at once, and does not wait for more requests. Those of one iteration of the loop still share it.
void Node::want_turn() {
  if (turn_is_wanted_ || stopped_) return;
  turn_is_wanted_ = true;
  // With many groups, this object has left the cache, and the turn would wait for one part of it after the other.
  prefetch(this, sizeof(Node));
  seams_.loop.post([this, life = lifetime_.watch()] {
    if (!life.is_over()) turn();
  });
}

// A quiesced core has received no heartbeats, so it first learns from the transport when each member was last heard.
void Node::give(Instant now, raft::Input&& input) {
  if (core_.is_quiesced()) {
    raft::Heard heard;
    for (const raft::Member& member : core_.membership().members) {
      const std::optional<Instant> when = seams_.transport.heard(member.id);
      if (when) heard.members.emplace_back(member.id, std::min(*when, now));
    }
    core_.step(now, std::move(heard));
  }
  core_.step(now, std::move(input));
}

// True if the log has no room for the entries in `input`. Votes, heartbeats, reads and snapshots continue. `taken`: the
// size of the entries that this turn has admitted.
bool Node::finds_no_room(raft::Input& input, std::size_t& taken) {
  if (const auto* propose = std::get_if<raft::Propose>(&input)) return refuses_proposal(*propose, taken);
  auto* const receive = std::get_if<raft::Receive>(&input);
  auto* const append = receive == nullptr ? nullptr : std::get_if<raft::Append>(&receive->message.body);
  return append != nullptr && !append->entries.empty() && drops_entries(receive->message.term, *append, taken);
}

// Drops the entries that find no room, as if the network had lost them. Returns true if none is left. Those that the
// core exempts use the space that the log reserves, but commands must leave enough of it for terms and votes.
bool Node::drops_entries(raft::Term term, raft::Append& append, std::size_t& taken) {
  std::size_t size = 0;
  for (const raft::Record& record : append.entries) size += record.size();
  const bool has_memory = core_.is_leader() || !seams_.observer.is_short_of_memory();
  if (has_memory && growth_.admit_to_log(taken + size)) {
    taken += size;
    return false;
  }
  const auto exempt = append.entries.begin() + static_cast<std::ptrdiff_t>(core_.count_exempt(term, append));
  auto kept = append.entries.begin();
  for (; kept != exempt && (!kept->has_command() || seams_.log.has_room_in_reserve(taken + kept->size())); ++kept) {
    taken += kept->size();
  }
  append.entries.erase(kept, append.entries.end());
  return append.entries.empty();
}

bool Node::refuses_proposal(const raft::Propose& propose, std::size_t& taken) {
  const std::size_t size = propose.size() + propose.count() * raft::record_header_size;
  if (growth_.admit_to_log(taken + size)) {
    taken += size;
    return false;
  }
  if (!core_.is_leader()) return false;  // the core refuses it and names the leader
  if (auto request = requests_.extract({Stage::core, {}, propose.id})) {
    request.mapped().done(refusal(Code::busy,
                                  "the disk of the leader's log is full: free space there, or try again "
                                  "when another member leads. Nothing was written"));
  }
  growth_.let_another_lead();
  return true;
}

// Any call counts here, because a query may follow it without a turn.
Instant Node::next_look_at_call() const {
  if (!runner_.call() || !core_.is_leader()) return Instant::never();
  return std::max(runner_.call()->since, looked_at_call_) + std::max(query_hangs_after, machine_patience_);
}

// Other calls take as long at the other members. And while nothing is written, nothing else shows that a query hangs.
void Node::look_at_call() {
  looked_at_call_ = turn_began_;
  if (runner_.call()->function == std::string_view("query()") && !runner_.queries().runs_wanted_query())
    growth_.let_another_lead();
}

bool Node::is_in_excused_call() const {
  if (!runner_.call()) return false;
  const Duration taken = turn_began_ - runner_.call()->since;
  if (machine_patience_ > Duration{} && taken < machine_patience_) return true;
  return runner_.queries().runs_wanted_query() && core_.config().election_timeout <= taken;
}

void Node::turn() {
  turn_is_wanted_ = false;
  if (stopped_) return;
  const Instant now = turn_began_ = seams_.loop.now();
  std::size_t taken = 0;
  const bool has_proposals = std::exchange(proposed_, 0) > 0;
  proposed_bytes_ = 0;
  std::vector<raft::Input> inputs = std::exchange(inputs_, {});
  for (raft::Input& input : inputs) {
    if (!finds_no_room(input, taken)) give(now, std::move(input));
  }
  inputs.clear();
  if (inputs_.empty() && inputs.capacity() <= spare_inputs_max) inputs_.swap(inputs);
  const bool ticks = next_tick() <= now && may_tick(now);
  if (ticks) core_.step(now, raft::Tick{.runs_long_query = is_in_excused_call()});
  if (has_accepted()) commits_.note(core_.commit(), now);
  if (core_.is_leader() && announces_commits_) announce_commit(has_proposals);
  perform(core_.take_output());
  if (stopped_) return;
  if (std::exchange(log_bytes_, core_.log().bytes()) != core_.log().bytes()) seams_.observer.on_log_resized();
  if (ticks && core_.is_leader()) seams_.observer.on_tick();
  answer_reads();
  watch_leadership();
  watch_commits();
  if (early_due_ <= now) tell_early();
  if (next_look_at_call() <= now) look_at_call();
  if (sweep_due_ <= now) sweep();
  if (awaits_commit()) ask_for_commit();
  if (core_.has_more()) want_turn();
  arm_timer();
}

void Node::watch_commits() {
  const bool waits = core_.is_leader() && core_.commit() < core_.log().last().index;
  const raft::Index awaited = waits ? next(core_.commit()) : raft::Index{};
  if (std::exchange(awaited_commit_, awaited) != awaited) commit_awaited_since_ = turn_began_;
}

Duration Node::commit_wait() const {
  return awaited_commit_ == raft::Index{} ? Duration{} : seams_.loop.now() - commit_awaited_since_;
}

void Node::perform(raft::Output output) {
  if (output.membership_changed) connect();
  for (raft::Message& message : output.send) {
    if (ends_soon_) decline_lead(message);
    mark_choice(message);
    seams_.transport.send(std::move(message));
  }
  if (output.write) start(std::move(*output.write));
  for (const raft::Event& event : output.events) seams_.observer.on_event(event);
  if (std::exchange(leader_, core_.leader()) != core_.leader()) {
    if (leader_) seams_.transport.follow(*leader_);
    seams_.observer.on_leader_changed();
  }
  for (const raft::Answer& answer : output.answers) take(answer);
  if (output.fetch && !stopped_) fetch(*output.fetch);
  // Another leader has sent the entries instead. The member that offered the snapshot may be gone for good.
  if (offered_ != raft::Index{} && offered_ <= core_.commit()) {
    offered_ = {};
    seams_.snapshots.drop_fetch();
  }
  for (const raft::ReadOldLog& wanted : output.old_reads) read_old_log(wanted);
  if (output.needs_snapshot) runner_.saver().on_log_full();
  is_performing_ = true;
  applies_later_ = may_apply_later();
  runner_.feed(std::move(output.apply), applies_later_);
  is_performing_ = false;
  const auto has = [&output](raft::Event::Kind kind) {
    return std::ranges::find(output.events, kind, &raft::Event::kind) != output.events.end();
  };
  if (has(raft::Event::Kind::quiesces)) runner_.saver().on_idle();
  if (has(raft::Event::Kind::is_removed) && !stopped_) seams_.observer.on_removed();
}

void Node::mark_choice(raft::Message& message) {
  auto* const handover = std::get_if<raft::TimeoutNow>(&message.body);
  if (handover == nullptr || !requests_.contains({Stage::core, {}, choice_.request})) return;
  handover->is_chosen = true;
  choice_.of_other_member = next(message.term);
}

Node::Choice Node::choice() const {
  if (choice_.of_this_member == core_.term()) return Choice::this_member;
  return choice_.of_other_member == core_.term() ? Choice::other_member : Choice::none;
}

void Node::connect() {
  const std::vector<raft::Member> reachable = core_.reachable();
  seams_.transport.connect(reachable);
  seams_.loop.cancel(std::exchange(forget_timer_, {}));
  if (reachable.size() > core_.membership().members.size()) forget_removed_later();
}

// The node of a removed member may be gone for good, and would be dialled for ever. If it returns, it asks by itself.
void Node::forget_removed_later() {
  forget_timer_ = seams_.loop.wake_at(seams_.loop.now() + forget_removed_after, [this] {
    if (core_.commit() < core_.log().membership_index() && !stopped_) return forget_removed_later();
    seams_.transport.connect(core_.membership().members);
  });
}

// A follower under load collects the entries of several turns, if nobody waits for them here. That takes a quarter
// less of its time in user space.
bool Node::may_apply_later() const {
  const bool is_needed = core_.is_leader() || !core_.leader() || !requests_.empty() || is_awaited_;
  const bool do_more_follow = runner_.applied() < core_.commit() && core_.commit() < core_.log().last().index;
  return !is_needed && do_more_follow && turn_began_ < next_batch_due();
}

Instant Node::next_batch_due() const { return runner_.last_batch().ended + pause_between_batches; }

void Node::start(raft::Write write) {
  const bool may_be_buffered = sync_mode_ == SyncMode::dirty ||
                               (sync_mode_ == SyncMode::leader_dirty && core_.is_leader());
  const bool is_buffered = may_be_buffered && !write.hard_state;
  const raft::WriteId id = write.id;
  seams_.log.write(std::move(write), is_buffered ? Durability::buffered : Durability::durable,
                   [this, id, life = lifetime_.watch(), began = turn_began_](const Result<>& written) {
                     if (life.is_over() || stopped_) return;
                     if (!written) return stop(written.error());
                     const Duration took = std::max(seams_.loop.turn_time() - began, Duration::nanoseconds(1));
                     if (shortest_write_ == Duration{} || took < shortest_write_) shortest_write_ = took;
                     inputs_.emplace_back(raft::Written{id});
                     want_turn();
                   });
}

// --- callbacks of the runner ---

void Node::on_applied(const AppliedEntries& entries) {
  seams_.observer.on_applied(entries);
  if (!requests_.empty()) settle(entries);
}

void Node::on_applied_to(raft::Index index) {
  if (!was_warned_ && !runner_.saver().has_snapshots() && is_nearly_full()) {
    was_warned_ = true;
    seams_.observer.on_snapshot_failed(refusal_without_snapshots().error, {});
  }
  commits_.forget_up_to(index);
  measure_load();
  if (first_up_to(Stage::accepted, index) == requests_.end()) {
    early_due_ = Instant::never();
  } else {
    early_due_ = std::min(early_due_, runner_.last_batch().ended + pause_before_early_reply);
  }
  seams_.observer.on_batch_applied(runner_.last_batch().ended - runner_.last_batch().begun);
  core_.step(seams_.loop.now(), raft::Applied{index});
  if (!is_performing_) want_turn();
}

void Node::measure_load() {
  const MachineRunner::Span& batch = runner_.last_batch();
  load_.applying = load_.applying + (batch.ended - batch.begun);
  const Duration period = batch.ended - load_.since;
  if (period >= load_period) load_ = {.since = batch.ended, .applying = {}, .is_busy = load_.applying * 2 >= period};
}

void Node::on_saved(const raft::SnapshotMeta& meta) {
  weigh_old_log();
  give(seams_.loop.now(), raft::SnapshotSaved{meta});
  want_turn();
}

// The core gets the snapshot at once, before any later entry is applied.
void Node::on_restored(const raft::SnapshotMeta& meta) {
  give(seams_.loop.now(), raft::SnapshotInstalled{meta});
  weigh_old_log();
  seams_.observer.on_installed(meta);
  while (auto request = take_up_to(Stage::accepted, meta.last.index)) {
    request.mapped().done(refusal(Code::timeout_unknown_outcome,
                                  "this member installed a snapshot instead of this entry: the write may or may not "
                                  "be applied"));
  }
  want_turn();
}

void Node::on_broken(const Error& why) { stop(why); }

void Node::on_snapshot_failed(const Error& why, Duration again) { seams_.observer.on_snapshot_failed(why, again); }

std::size_t Node::log_bytes_between(raft::Index first, raft::Index last) const {
  const raft::LogWindow& log = core_.log();
  return log.bytes_after(std::max(first, log.base().last.index)) - log.bytes_after(last);
}

void Node::fetch(const raft::Fetch& wanted) {
  if (runner_.is_installing()) return;
  offered_ = wanted.last.index;
  seams_.snapshots.fetch(wanted, [this, life = lifetime_.watch()](Result<raft::SnapshotMeta> fetched) {
    if (life.is_over() || stopped_) return;
    // The leader repeats the offer while the snapshot is needed.
    if (!fetched) return seams_.observer.on_snapshot_failed(fetched.error(), {});
    runner_.install(*fetched);
  });
}

void Node::save_snapshot(SnapshotSaver::Saved done, bool tidies) {
  if (stopped_) {
    seams_.loop.post([done = std::move(done), why = *stopped_]() mutable { done(std::unexpected(why)); });
    return;
  }
  runner_.saver().save_now(std::move(done), tidies);
}

void Node::need_snapshot(raft::Index index) {
  if (stopped_ || index <= runner_.saver().saved() || runner_.applied() < index || runner_.saver().is_saving()) return;
  runner_.saver().save_now([](const Result<raft::SnapshotMeta>&) {});
}

void Node::free_log(raft::Index index) {
  if (stopped_) return;
  give(seams_.loop.now(), raft::FreeLog{index});
  want_turn();
  if (core_.snapshot().last.index < index) runner_.saver().shorten_log();
}

void Node::look_at_sessions(MoveOnlyFunction<void(ClusterTime now, Sessions)> then) {
  const auto now = core_.cluster_time(seams_.loop.now());
  if (!now || stopped_) return;
  runner_.look_at_sessions(
      *now, [now = *now, then = std::move(then)](Sessions sessions) mutable { then(now, std::move(sessions)); });
}

void Node::replace_snapshot() {
  if (!stopped_) runner_.saver().replace();
}

// --- the old log ---

std::uint64_t Node::state_bytes() const {
  return std::max(seams_.snapshots.newest_bytes(), runner_.machine().disk_bytes()) + snapshot_overhead_;
}

void Node::weigh_old_log() {
  const bool is_cheaper = seams_.log.is_cheaper_than(state_bytes());
  if (is_cheaper != core_.reads_old_log()) give(seams_.loop.now(), raft::OldLog{is_cheaper});
}

// Any member may be the next leader, but only the present one knows who lags.
std::uint64_t Node::old_log_wanted() const {
  if (!core_.reads_old_log()) return 0;
  const auto* const role = std::get_if<raft::Leader>(&core_.role());
  const auto may_lag = [&](const raft::Member& member) {
    if (member.id == core_.config().self) return false;
    const bool is_there = seams_.transport.heard(member.id) || seams_.transport.reached_since(member.id);
    if (!core_.leader() || !is_there) return true;
    const raft::Progress* const progress = role == nullptr ? nullptr : role->progresses.find(member.id);
    return progress != nullptr && progress->next() <= core_.log().base().last.index;
  };
  return std::ranges::any_of(core_.membership().members, may_lag) ? state_bytes() : 0;
}

void Node::read_old_log(const raft::ReadOldLog& wanted) {
  if (old_reads_ == nullptr) {
    const auto done = [this](raft::OldEntries entries, const std::optional<Error>& news) {
      if (stopped_) return;
      if (news) seams_.observer.on_old_log(entries.member, *news);
      inputs_.emplace_back(std::move(entries));
      want_turn();
    };
    old_reads_ = std::make_unique<OldLogReads>(seams_.loop, seams_.worker, seams_.log, done);
  }
  old_reads_->read(wanted.member, {.bound = wanted.bound,
                                   .base = core_.log().base().last,
                                   .message_bytes = core_.config().replication.append_bytes_max,
                                   .state_bytes = state_bytes()});
}

// --- the results of proposals ---

// P43: a proposal is decided only when an entry at its index is applied. An entry that was overwritten here may still
// be committed by a member that has it, so two proposals of this node may wait for one index.
void Node::settle(const AppliedEntries& entries) {
  for (auto at = requests_.lower_bound({Stage::accepted, {}, {}});
       at != requests_.end() && at->first.stage == Stage::accepted && at->first.index <= entries.last();) {
    Request& request = at->second;
    const raft::Index awaited = at->first.index + request.settled.size();
    const bool is_own = entries.first <= awaited && awaited <= entries.last() && request.term == entries.record.term();
    if (is_own && request.count > 0) {
      const std::span<Settled> rest = entries.results.subspan(awaited - entries.first);
      const std::span<Settled> own = rest.first(std::min(rest.size(), request.count - request.settled.size()));
      request.settled.insert(request.settled.end(), std::move_iterator(own.begin()), std::move_iterator(own.end()));
    }
    if (entries.last() < awaited || (is_own && request.settled.size() < request.count)) {
      ++at;
      continue;
    }
    end_proposal(requests_.extract(at).mapped(), entries, is_own ? std::optional(awaited) : std::nullopt);
    at = requests_.lower_bound({Stage::accepted, {}, {}});  // the callback may have changed them
  }
}

// `own`: the first of the entries that belongs to the request. If another leader has replaced one of several entries,
// it has replaced the later ones too.
void Node::end_proposal(Request& request, const AppliedEntries& entries, std::optional<raft::Index> own) {
  if (!own && request.settled.empty()) {
    return request.done(
        refusal(Code::not_leader, "another leader replaced this entry: it was not applied", core_.leader()));
  }
  const auto& batch = runner_.last_batch();
  tell_times(request, {.committed = commits_.of(entries.last()), .applying = batch.begun, .ended = batch.ended});
  if (request.count > 0) {
    return request.done({.term = core_.term(), .each = std::move(request.settled), .is_machine_busy = load_.is_busy});
  }
  Settled& settled = entries.results[*own - entries.first];
  Reply reply{.data = std::move(settled.result),
              .index = settled.index == raft::Index{} ? *own : settled.index,
              .term = core_.term(),
              .is_machine_busy = load_.is_busy};
  if (const auto effects = std::ranges::find(entries.effects, *own, &Effects::index);
      effects != entries.effects.end()) {
    reply.error = std::move(effects->refusal);
    reply.cause = effects->cause;
  }
  request.done(std::move(reply));
}

// Only one request has results for a part of its entries: the one with the entry that was applied last.
void Node::tell_early() {
  early_due_ = Instant::never();
  const auto is_begun = [](const auto& one) { return !one.second.settled.empty(); };
  const auto end = requests_.lower_bound({Stage::accepted, next(runner_.applied()), {}});
  const auto found = std::find_if(requests_.lower_bound({Stage::accepted, {}, {}}), end, is_begun);
  if (found == end || found->second.told == found->second.settled.size()) return;
  Request& request = found->second;
  const std::size_t from = std::exchange(request.told, request.settled.size());
  std::vector<Settled> each(request.settled.begin() + static_cast<std::ptrdiff_t>(from), request.settled.end());
  request.done({.term = core_.term(), .each = std::move(each), .early_from = from, .is_machine_busy = load_.is_busy});
}

// --- answers ---

Node::Requests::const_iterator Node::first_up_to(Stage stage, raft::Index index) const {
  const auto first = requests_.lower_bound({stage, {}, {}});
  const bool is_there = first != requests_.end() && first->first.stage == stage && first->first.index <= index;
  return is_there ? first : requests_.end();
}

Node::Requests::node_type Node::take_up_to(Stage stage, raft::Index index) {
  const auto first = first_up_to(stage, index);
  return first == requests_.end() ? Requests::node_type() : requests_.extract(first);
}

void Node::move_to(Place place, Requests::node_type request) {
  request.key() = place;
  requests_.insert(std::move(request));
}

void Node::take(const raft::Answer& answer) {
  const raft::RequestId id = std::visit([](const auto& any) { return any.id; }, answer);
  auto found = requests_.extract({Stage::core, {}, id});
  if (found.empty()) return;  // its deadline has passed
  Request& request = found.mapped();
  request.accepted = turn_began_;
  if (const auto* accepted = std::get_if<raft::Accepted>(&answer)) {
    request.term = accepted->position.term;
    request.count = std::min(request.count, accepted->count);
    request.settled.reserve(request.count);
    if (request.context != nullptr) runner_.attach(accepted->position, std::move(request.context));
    move_to({Stage::accepted, accepted->position.index, id}, std::move(found));
  } else if (const auto* ready = std::get_if<raft::ReadReady>(&answer)) {
    if (request.is_ping) return request.done({});
    request.by_lease = ready->by_lease;
    // A lease relies on clocks, so later bounded reads do not use its index.
    if (!request.by_lease && (!seen_ || seen_->since < request.since)) {
      if (seen_ && seen_->index <= core_.applied()) seen_applied_ = seen_;
      seen_ = Seen{request.since, ready->index};
    }
    move_to({Stage::read, ready->index, id}, std::move(found));
  } else if (std::holds_alternative<raft::Completed>(answer)) {
    request.done({.error = {}, .data = {}, .leader = std::nullopt});
  } else {
    const auto& refused = std::get<raft::Refused>(answer);
    const bool is_for_good = refused.code == Code::busy && is_nearly_full() && !runner_.saver().has_snapshots();
    request.done(is_for_good ? refusal_without_snapshots() : refusal_of(refused, core_.config()));
  }
}

void Node::answer_reads() {
  if (first_up_to(Stage::read, core_.applied()) == requests_.end()) return;
  const Instant end = seams_.loop.now() + reads_in_turn;
  while (auto request = take_up_to(Stage::read, core_.applied())) {
    answer_query(std::move(request));
    if (seams_.loop.now() <= end) continue;
    want_turn();
    break;
  }
}

void Node::answer_query(Requests::node_type request) {
  const raft::RequestId id = request.key().id;
  Bytes query = request.mapped().query;
  const Instant deadline = request.mapped().deadline;
  const bool is_barrier = request.mapped().is_barrier;
  Abandoned is_abandoned = request.mapped().is_abandoned;
  move_to({Stage::machine, {}, id}, std::move(request));
  if (is_barrier) return give_answer(id, Queried{}, runner_.applied());
  auto give = [this, id, life = lifetime_.watch()](Result<Queried> answer, raft::Index seen) {
    if (!life.is_over()) give_answer(id, std::move(answer), seen);
  };
  runner_.queries().ask(std::move(query), std::move(give), deadline, std::move(is_abandoned));
}

void Node::give_answer(raft::RequestId id, Result<Queried> answer, raft::Index seen) {
  auto found = requests_.extract({Stage::machine, {}, id});
  if (found.empty()) return;  // its deadline has passed
  Request& request = found.mapped();
  // P39: the process may have been paused between the check of the lease and the query.
  const Instant now = seams_.loop.now();
  const bool is_too_old = request.staleness_max && *request.staleness_max < now - request.since;
  if (!stopped_ && (is_too_old || (request.by_lease && !core_.has_lease(now)))) {
    request.by_lease = false;
    request.staleness_max.reset();
    request.since = now;
    move_to({Stage::core, {}, id}, std::move(found));
    inputs_.emplace_back(raft::ReadBarrier{id, is_too_old ? raft::ReadFrom::anywhere : raft::ReadFrom::leader});
    return want_turn();
  }
  tell_times(request, {.ended = now});
  if (!answer) {
    Reply reply = refusal(answer.error().code, answer.error().text);
    reply.is_of_machine = !runner_.has_stopped() && is_the_same_elsewhere(reply.error.code);
    request.done(std::move(reply));
  } else {
    request.done({.error = {},
                  .data = std::move(answer->result),
                  .leader = std::nullopt,
                  .watchable = std::move(answer->watchable),
                  .index = seen,
                  .term = core_.term(),
                  .time = core_.cluster_time(now).value_or(ClusterTime{})});
  }
}

// The next leader may commit the proposals of this one, or drop them, and this member soon learns the outcome. If this
// member has lost the quorum, it may never learn it, so it answers at once. Its own disk may hang, so the reads that
// wait for it end too.
void Node::watch_leadership() {
  if (core_.is_leader()) {
    led_ = core_.term();
    return;
  }
  if (!led_) return;
  const bool hears_nobody = *std::exchange(led_, std::nullopt) == core_.term();
  const Instant due = turn_began_ + (hears_nobody ? Duration{} : core_.config().election_timeout / 2);
  for (auto& [place, request] : requests_) {
    const bool needs_disk = place.stage == Stage::read && !request.is_barrier && core_.durable() < place.index;
    if (place.stage == Stage::accepted || needs_disk) request.deadline = std::min(request.deadline, due);
  }
  sweep_due_ = std::min(sweep_due_, due);
}

void Node::set_awaited(bool is_awaited) {
  is_awaited_ = is_awaited;
  if (is_awaited_ && applies_later_) want_turn();
  if (is_awaited_) ask_for_commit();
}

// A group under load saves these messages, because its next entries tell the commit index (W-49).
void Node::announce_commit(bool has_proposals) {
  if (has_proposals) proposed_at_ = turn_began_;
  if (core_.commit() <= announced_) return;
  const bool do_entries_follow =
      core_.commit() < core_.log().last().index && turn_began_ - proposed_at_ < pause_before_asking;
  if (do_entries_follow && !has_proposals) return;
  announced_ = core_.commit();
  core_.step(turn_began_, raft::Announce{});
}

bool Node::awaits_commit() const {
  if (is_awaited_ || requests_.empty()) return is_awaited_;
  const auto waiting = requests_.lower_bound({Stage::read, next(core_.commit()), {}});
  return waiting != requests_.end() && waiting->first.stage == Stage::read;
}

// The leader has probably committed the entry by then, because this member has acknowledged it. Its answer to a read
// comes with the commit index.
void Node::ask_for_commit() {
  const raft::Index held = core_.durable();
  if (stopped_ || is_asking_ || core_.is_leader() || held <= std::max(core_.commit(), asked_up_to_)) return;
  is_asking_ = true;
  seams_.loop.wake_at(seams_.loop.now() + pause_before_asking, [this, held, life = lifetime_.watch()] {
    if (life.is_over()) return;
    is_asking_ = false;
    asked_up_to_ = held;
    if (stopped_ || !awaits_commit() || held <= core_.commit()) return;
    inputs_.emplace_back(raft::ReadBarrier{next_id(), raft::ReadFrom::anywhere});
    want_turn();
  });
}

// --- timers ---

// Only an election can wait.
Instant Node::next_tick() const {
  return core_.is_leader() ? core_.deadline() : std::max(core_.deadline(), campaign_after_);
}

bool Node::may_tick(Instant now) {
  if (core_.is_leader() || seams_.transport.may_campaign()) return true;
  campaign_after_ = now + core_.config().election_timeout * 2;
  return false;
}

// Under load, a message starts the turn that applies the next batch. A timer for next_batch_due() would add a turn for
// each batch. So this one is only for a leader that has become silent.
Instant Node::next_due() const {
  const Instant batch = applies_later_ ? next_batch_due() + core_.config().heartbeat_interval : Instant::never();
  return std::min({next_tick(), sweep_due_, early_due_, next_look_at_call(), batch});
}

// If the next deadline has moved further away, the old timer remains. It finds nothing to do, and is armed again.
void Node::arm_timer() {
  const Instant due = next_due();
  if (due == Instant::never()) return;  // a remaining timer finds nothing to do
  if (timer_at_ && *timer_at_ <= due) return;
  seams_.loop.cancel(timer_);
  timer_at_ = due;
  timer_ = seams_.loop.wake_at(due, [this] {
    timer_at_.reset();
    next_due() <= seams_.loop.now() ? want_turn() : arm_timer();
  });
}

}  // namespace zraft::node
