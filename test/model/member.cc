// SPDX-License-Identifier: Apache-2.0
//
// Translates the actions of bounds.h into inputs of a core.
#include "test/model/member.h"

#include <algorithm>
#include <utility>

#include "test/model/key.h"
#include "test/model/member_laws.h"
#include "zraft/raft/lineage.h"

namespace zraft::model {
namespace {

constexpr raft::GroupId group{77};
constexpr std::int64_t lease_margin_percent = 50;  // so that one clock may be twice as fast as another

void start(Member& member, const raft::Config& config, const Bounds& bounds) {
  member.core.emplace(config, member.disk, member.now);
  make_timeouts_shortest(*member.core);
  member.disk.is_restarted = true;
  member.writes.clear();
  member.fetch.reset();
  member.open.clear();
  member.hangs = false;
  member.old_reads.clear();
  if (bounds.has_old_log) member.core->step(member.now, raft::OldLog{true});
}

// Returns `membership` without `self`. A joining member starts with this membership.
raft::Membership without(raft::Membership membership, raft::NodeId self) {
  std::erase_if(membership.members, [self](const raft::Member& member) { return member.id == self; });
  for (auto* ids : {&membership.voters, &membership.outgoing, &membership.promoting, &membership.leaving}) {
    std::erase(*ids, self);
  }
  return membership;
}

// One action of one member.
class Turn {
 public:
  Turn(Member& member, const Bounds& bounds, const OnOutput& on_output)
      : member_(member), bounds_(bounds), on_output_(on_output) {}

  bool take(Kind kind, const Details& details) {
    if (needs_leader(kind) && !core().is_leader()) return false;
    const std::uint32_t number = kind == Kind::replace ? lost_in(details.number) : details.number;
    const raft::RequestId id{static_cast<std::uint64_t>(kind) * numbers_of_kind + number + 1};
    switch (kind) {
      case Kind::propose: return request({id}, raft::Propose{id, "x"});
      case Kind::propose_in_term:
        return request({id}, raft::Propose{.id = id, .data = "x", .term = {core().term().value + details.number - 1}});
      case Kind::propose_two:
        return request({id}, raft::Propose{.id = id, .data = {}, .batch = {.commands = {"x", "x"}}});
      case Kind::read: return read(id);
      case Kind::change: return change(id, details.number);
      case Kind::transfer:
        return request({id},
                       raft::Transfer{id, details.number == 0 ? std::nullopt : std::optional(member_id(details))});
      case Kind::announce: return give(raft::Announce{});
      case Kind::long_query: return give(raft::Tick{.runs_long_query = true});
      case Kind::free_log: return give(raft::FreeLog{core().applied()});
      case Kind::drop_old: return core().reads_old_log() && give(raft::OldLog{false});
      case Kind::hear: return give(all_heard());
      case Kind::gone: return core().leader() && give(raft::Gone{*core().leader()});
      case Kind::look: return !core().has_had_leader() && give(raft::LookForLeader{});
      case Kind::snapshot: return save_own(details.number);
      case Kind::replace: return replace(id, {lost_in(details.number)}, {successor_in(details.number)});
      case Kind::install: return install(*details.snapshot);
      case Kind::crash:
      case Kind::shorten:
      case Kind::shrink:
      case Kind::lose:
      case Kind::restore:
      case Kind::wipe: return restart(kind, details.number != 0);
      case Kind::copy: member_.copy = member_.disk; return true;
      case Kind::hang: return !std::exchange(member_.hangs, true);
      case Kind::pass: member_.now = member_.now + moment * details.number; return true;
      case Kind::wait: member_.now = member_.now + core().config().election_timeout; return true;
      case Kind::wake: return core().is_quiesced() && give(raft::Wake{});
      case Kind::deliver: return deliver(*details.message);
      case Kind::tick: return core().deadline() <= member_.now && give(raft::Tick{});
      case Kind::timeout: return time_out();
      case Kind::read_old: return read_old(details.number != 0);
      case Kind::written: return complete_write();
    }
    return false;
  }

  Effects effects;

 private:
  raft::Core& core() { return *member_.core; }
  static raft::NodeId member_id(const Details& details) { return {details.number}; }
  void expect(bool holds, const char* what) {
    if (!holds) obey(what);
  }

  void obey(std::string_view broken) {
    if (effects.broken.empty()) effects.broken = broken;
  }

  [[nodiscard]] raft::Heard all_heard() const {
    raft::Heard heard;
    for (std::uint64_t id = 1; id <= bounds_.members; ++id) heard.members.emplace_back(raft::NodeId{id}, member_.now);
    return heard;
  }

  // A quiesced core is told before each input that all hosts are alive. That is the worst case for the rules that must
  // not rely on this report.
  void step(raft::Input input) {
    make_timeouts_shortest(core());
    if (core().is_quiesced()) core().step(member_.now, all_heard());
    effects.inputs.set(input.index());
    core().step(member_.now, std::move(input));
  }

  bool give(raft::Input input) {
    const raft::Term led = core().is_leader() ? core().term() : raft::Term{};
    const raft::Index commit = core().commit();
    step(std::move(input));
    if (bounds_.has_announcements && commit < core().commit()) step(raft::Announce{});
    drain();
    if (led != raft::Term{} && led == core().term() && core().is_removed()) {
      const auto tells = [&](const raft::Message& one) {
        const auto* heartbeat = std::get_if<raft::Heartbeat>(&one.body);
        return heartbeat != nullptr && core().log().membership_index() <= heartbeat->commit;
      };
      expect(std::ranges::any_of(effects.sent, tells), "a leader stops, and nobody learns that it was removed");
    }
    return true;
  }

  // Delivers a message, and checks election rules whose violation only costs time, which the liveness check does not
  // measure.
  bool deliver(const raft::Message& message) {
    const raft::Term term = core().term();
    const Instant due = core().deadline();
    const bool was_quiesced = core().is_quiesced();
    give(raft::Receive{message});
    if (const auto* answer = std::get_if<raft::PreVote>(&message.body)) {
      expect(core().term() <= std::max({term, message.term, answer->proposed}), "a pre-vote counts for a later term");
    } else if (const auto* request = std::get_if<raft::RequestPreVote>(&message.body)) {
      expect(!grants<raft::PreVote>() || core().log().last() <= request->last, "an outdated log gets a pre-vote");
    } else if (std::holds_alternative<raft::RequestVote>(message.body)) {
      const bool is_refused = term == core().term() && core().hard_state().vote != message.from;
      expect(!is_refused || was_quiesced || core().deadline() <= due, "a refused candidate delays an election");
    }
    // Do not repeat an Append if the log is full: each repetition may then cause a write that frees space.
    const bool may_wait = bounds_.has_slow_disks && !has_small_log(core());
    if (grants<raft::Vote>() || (may_wait && std::holds_alternative<raft::Append>(message.body))) {
      try_repetition(message);
    }
    return true;
  }

  template <class Answer>
  [[nodiscard]] bool grants() const {
    return std::ranges::any_of(effects.sent, [](const raft::Message& one) {
      const auto* answer = std::get_if<Answer>(&one.body);
      return answer != nullptr && answer->granted;
    });
  }

  void try_repetition(const raft::Message& message) {
    Member copy = member_;
    const OnOutput silent = nullptr;
    Turn again(copy, bounds_, silent);
    again.give(raft::Receive{message});
    expect(again.grants<raft::Vote>() == grants<raft::Vote>(), "a repeated request loses its vote");
    // Compare after the first repetition, because that one may wait for a later write than the original message.
    const std::size_t held = held_promises(*copy.core);
    again.give(raft::Receive{message});
    expect(held_promises(*copy.core) <= held, "a repeated message takes memory");
  }

  // Submits a request, and returns whether the action counts as possible. A refused request counts only if it has woken
  // the member, or may have found the log full.
  bool request(Request open, raft::Input input) {
    const bool was_quiesced = core().is_quiesced();
    if (std::ranges::count(member_.open, open.id, &Request::id) != 0) return false;
    member_.open.push_back(open);
    give(std::move(input));
    return was_quiesced || !is_refused_ || has_small_log(core()) || !effects.broken.empty();
  }

  bool read(raft::RequestId id) {
    const bool may_lease = core().is_leader() && bounds_.has_leases;
    const bool is_possible =
        request({id}, raft::ReadBarrier{id, may_lease ? raft::ReadFrom::lease : raft::ReadFrom::anywhere});
    const auto is_small = [](const raft::Message& one) {
      return !raft::is_of_leader(one) || std::holds_alternative<raft::Heartbeat>(one.body);
    };
    expect(std::ranges::all_of(effects.sent, is_small), "a read makes the leader send entries or offers");
    return is_possible;
  }

  bool change(raft::RequestId id, std::size_t number) {
    const raft::Index before = core().log().membership_index();
    const raft::Membership& wanted = bounds_.changes[number];
    const bool is_possible = request({id, meets(core().membership(), wanted)}, raft::Reconfigure{id, before, wanted});
    expect(before == core().log().membership_index() || core().log().term_at(core().commit()) == core().term(),
           "a change begins before a commit in this term");
    return is_possible;
  }

  // Replaces `lost` by `successor`, which joins as a learner, or as a voter if a founder acts before any election.
  bool replace(raft::RequestId id, raft::NodeId lost, raft::NodeId successor) {
    const raft::Member* const old = core().membership().find(lost);
    if (old == nullptr || core().membership().find(successor) != nullptr) return false;
    const bool founds = bounds_.has_founder && core().config().self.value == 1 && core().term().value == 1;
    raft::Membership wanted = without(core().membership(), lost);
    wanted.outgoing.clear();
    wanted.members.push_back({successor, old->peer, old->priority});
    std::ranges::sort(wanted.members, {}, &raft::Member::id);
    std::vector<raft::NodeId>& list = founds ? wanted.voters : wanted.promoting;
    list.insert(std::ranges::lower_bound(list, successor), successor);
    return request({id, founds}, raft::Reconfigure{id, core().log().membership_index(), wanted, lost});
  }

  void take_answer(const raft::Answer& answer) {
    const raft::RequestId id = std::visit([](const auto& any) { return any.id; }, answer);
    const auto open = std::ranges::find(member_.open, id, &Request::id);
    if (open == member_.open.end()) return obey("a request is answered twice");
    obey(check_answer(member_, bounds_, *open, answer));
    member_.open.erase(open);
    if (const auto* ready = std::get_if<raft::ReadReady>(&answer)) effects.reads.push_back(*ready);
    if (std::holds_alternative<raft::Completed>(answer) && kind_of(id) == Kind::change) {
      effects.changed_to = core().log().membership_at(core().commit()).index;
    }
    is_refused_ = is_refused_ || std::holds_alternative<raft::Refused>(answer);
  }

  void drain() {
    bool needs_snapshot = false;
    for (raft::Output output; !(output = take_output(core(), member_.attempts)).is_empty();) {
      if (on_output_) on_output_(core().config().self, output);
      for (raft::Message& message : output.send) {
        obey(check_message(member_, message));
        effects.sent.push_back(std::move(message));
      }
      for (const raft::Answer& answer : output.answers) take_answer(answer);
      for (const raft::Record& record : output.apply) {
        expect(is_durable(member_, record.last()), "an entry is applied before it is durable here");
        expect(record.last().index <= core().commit(), "an entry is applied before it is committed");
        expect(member_.disk.applied < record.index(), "an entry is applied twice");
        if (bounds_.has_machines_on_disk && !member_.hangs) member_.disk.applied = record.last().index;
      }
      if (output.fetch) member_.fetch = output.fetch;
      needs_snapshot = needs_snapshot || output.needs_snapshot;
      is_membership_told_ = is_membership_told_ || output.membership_changed;
      member_.old_reads.insert(member_.old_reads.end(), output.old_reads.begin(), output.old_reads.end());
      if (!effects.broken.empty()) return;
      if (!output.apply.empty() && !member_.hangs) step(raft::Applied{output.apply.back().last().index});
      if (output.write) member_.writes.push_back(std::move(*output.write));
      if (output.write && !bounds_.has_slow_disks) write_oldest();
    }
    expect(is_membership_told_ || core().log().membership_index() == membership_, "a new membership is not reported");
    obey(check_state(member_));
    if (has_saved_) obey(check_kept_entries(member_));
    if (needs_snapshot && !member_.hangs) save_own(0);
  }

  void write_oldest() {
    const raft::Write write = std::move(member_.writes.front());
    member_.writes.erase(member_.writes.begin());
    raft::Recovered& disk = member_.disk;
    if (write.hard_state) disk.hard_state = *write.hard_state;
    if (write.base && bounds_.has_old_log) keep_old(write.base->last);
    if (write.base) disk.base = *write.base;
    if (write.truncate_from) raft::erase_entries_from(disk.entries, *write.truncate_from);
    raft::erase_entries_up_to(disk.entries, disk.base.last.index);
    for (const raft::Record& record : write.entries) {
      expect(record.index() == disk.base.last.index + raft::count_entries(disk.entries) + 1,
             "a write leaves a gap, or overwrites");
      disk.entries.push_back(record);
    }
    step(raft::Written{write.id});
  }

  void keep_old(raft::Position base) {
    if (base == member_.disk.base.last) return;
    if (term_on(member_.disk, base.index) != base.term) {
      member_.before_old = base;
      return member_.old.clear();
    }
    for (const raft::Record& record : member_.disk.entries) {
      for (const raft::Record& entry : record.split()) {
        if (entry.index() <= base.index) member_.old.push_back(entry);
      }
    }
  }

  // Answers the oldest ReadOldLog as storage::OldLog does, but with only one entry.
  bool read_old(bool fails) {
    if (member_.old_reads.empty()) return false;
    const auto [to, bound] = member_.old_reads.front();
    member_.old_reads.erase(member_.old_reads.begin());
    raft::OldEntries found{.member = to, .asked = bound.index, .previous = std::nullopt};
    raft::Position previous = member_.before_old;
    for (const raft::Record& record : member_.old) {
      if (fails || bound.index < previous.index) break;
      if (record.index() > bound.index || record.term() > bound.term) {
        found.previous = previous;
        found.entries = {record};
        break;
      }
      previous = record.position();
    }
    return give(std::move(found));
  }

  bool complete_write() {
    if (member_.writes.empty()) return false;
    write_oldest();
    drain();
    return true;
  }

  bool time_out() {
    const bool led = core().is_leader();
    const bool is_alone = core().membership().voters.size() == 1 && !core().membership().is_joint();
    member_.now = led ? member_.now + core().config().election_timeout : std::max(member_.now, core().deadline());
    give(raft::Tick{});
    expect(!led || is_alone || !core().is_leader(), "a leader that hears nobody goes on leading");
    if (bounds_.clocks != Clocks::lapsed) return true;
    for (std::uint64_t id = 1; id <= bounds_.members; ++id) {
      const auto* role = std::get_if<raft::Candidate>(&core().role());
      if (role == nullptr || role->phase != raft::Candidate::Phase::pre_vote) break;
      give(raft::Receive{{{id}, core().config().self, core().term(), raft::PreVote{next(core().term()), true}}});
    }
    std::erase_if(effects.sent,
                  [](const raft::Message& one) { return std::holds_alternative<raft::RequestPreVote>(one.body); });
    return true;
  }

  bool save_own(std::uint64_t entries_before) {
    const bool is_new = member_.disk.snapshot.last.index + entries_before < core().applied();
    return is_new && save(core().log().meta_at(core().applied() - entries_before));
  }

  bool save(const raft::SnapshotMeta& meta) {
    if (meta.last.index <= member_.disk.snapshot.last.index) return false;
    expect(meta.membership_index <= meta.last.index, "a snapshot has a membership that it does not cover");
    member_.disk.snapshot = meta;
    has_saved_ = true;
    return meta.last.index <= core().applied() ? give(raft::SnapshotSaved{meta}) : give(raft::SnapshotInstalled{meta});
  }

  bool install(const raft::SnapshotMeta& meta) {
    const std::optional<raft::Fetch> wanted = std::exchange(member_.fetch, std::nullopt);
    if (!wanted || member_.hangs || meta.last.index < wanted->last.index || wanted->term < meta.last.term) return false;
    // Simulates that the member was writing its own snapshot, which completes after the fetched one is installed.
    const raft::SnapshotMeta late = core().log().meta_at(core().applied());
    if (save(meta) && late.last < meta.last) give(raft::SnapshotSaved{late});
    return true;
  }

  bool restart(Kind kind, bool needs_delay) {
    raft::Config config = core().config();
    raft::Recovered& disk = member_.disk;
    if (kind == Kind::shorten) {
      if (config.election_timeout <= base_timeout) return false;
      config.promised_until = member_.now + config.election_timeout;
      config.election_timeout = config.election_timeout / 2;
    } else if (kind == Kind::shrink) {
      if (has_small_log(core())) return false;
      config.log_bytes_max = config.uncommitted_bytes_max = small_log_bytes;
    } else if (kind == Kind::lose) {
      const raft::Index kept = std::max({disk.snapshot.last.index, disk.applied, raft::Index{1}});
      if (disk.entries.empty() || disk.entries.back().last().index <= kept) return false;
      raft::erase_entries_from(disk.entries, disk.entries.back().last().index);
      disk.hard_state.is_incomplete = true;
    } else if (kind == Kind::restore) {
      if (!member_.copy) return false;
      disk = *std::exchange(member_.copy, std::nullopt);
      disk.hard_state.is_incomplete = !bounds_.is_loss_unnoticed;
    } else if (kind == Kind::wipe) {
      const raft::Membership others = without(core().membership(), config.self);
      if (others.voters.empty() || (needs_delay && config.election_timeout == base_timeout)) return false;
      if (needs_delay) config.election_timeout = base_timeout;
      disk = {};
      disk.base.membership = others;
      disk.hard_state.is_incomplete = true;
      member_.before_old = {};
      member_.old.clear();
    }
    expect(check(disk).has_value(), "the member refuses to start from its disk");
    if (!effects.broken.empty()) return true;
    config.heartbeat_interval = std::min(config.heartbeat_interval, config.election_timeout / 2);
    start(member_, config, bounds_);
    drain();
    return true;
  }

  Member& member_;
  const Bounds& bounds_;
  const OnOutput& on_output_;
  const raft::Index membership_ = member_.core->log().membership_index();  // the index before this action
  bool is_membership_told_ = false;
  bool is_refused_ = false;
  bool has_saved_ = false;  // this action has saved a snapshot
};

}  // namespace

Member::Member(raft::NodeId id, const Bounds& bounds) : now(Instant{} + Duration::seconds(100)) {
  if (bounds.first.find(id) == nullptr || (bounds.has_founder && id.value != 1)) {
    disk.base.membership = without(bounds.first, id);
  } else {
    Bytes payload;
    raft::Membership first = bounds.first;
    if (bounds.has_founder) first.removed = {raft::founder_mark(id, {1})};
    encode(first, payload);
    disk.hard_state.term = {1};
    disk.entries = {raft::Record::make(group, {{1}, {1}}, raft::EntryType::membership, {}, payload)};
  }
  const auto message_bytes = static_cast<std::size_t>(bounds.message_bytes[id.value - 1]);
  start(*this,
        {.group = group,
         .self = id,
         .election_timeout = base_timeout * bounds.timeouts[id.value - 1],
         .heartbeat_interval = bounds.has_heartbeat_interval ? moment * bounds.timeouts[id.value - 1] : Duration{},
         .log_bytes_retained = bounds.retains_log ? 4096U : 0U,
         .replication = {.append_bytes_max = bounds.sends_entries_singly ? 1U : message_bytes,
                         .inflight_messages_max = bounds.has_narrow_window ? 1U : 128U},
         .lease_reads = bounds.has_leases,
         .lease_margin_percent = lease_margin_percent,
         .quiesce_after = bounds.has_quiescence ? moment : Duration{},
         .check_laws = true},
        bounds);
  static_cast<void>(core->take_output());
}

std::optional<Effects> Member::take(Kind kind, const Details& details, const Bounds& bounds,
                                    const OnOutput& on_output) {
  Turn turn(*this, bounds, on_output);
  if (!turn.take(kind, details)) return std::nullopt;
  return std::move(turn.effects);
}

std::optional<raft::Term> term_on(const raft::Recovered& disk, raft::Index index) {
  const auto record = raft::find_entry(disk.entries, index);
  if (record == disk.entries.end() || index < record->index()) return std::nullopt;
  return record->term();
}

}  // namespace zraft::model
