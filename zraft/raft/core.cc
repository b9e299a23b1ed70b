// SPDX-License-Identifier: Apache-2.0
//
// The frame of the core: dispatch of inputs, changes of role, and collecting the write and the output. The rules of the
// protocol are in the other files.
#include "zraft/raft/core.h"

#include <algorithm>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/raft/core_laws.h"

namespace zraft::raft {
namespace {

// An output ends with the record that reaches so many entries, so that a long replay does not delay heartbeats.
constexpr std::uint64_t apply_batch_max = 1024;

LogWindow log_of(Recovered& recovered) {
  LogWindow log(std::move(recovered.base));
  for (const Record& record : std::exchange(recovered.entries, {})) log.append(record);
  return log;
}

}  // namespace

Core::Core(Config config, Recovered recovered, Instant now)
    : config_(config),
      random_(config.seed),
      now_(now),
      hard_(recovered.hard_state),
      log_(log_of(recovered)),
      snapshot_(log_.base()),
      commit_(log_.base().last.index),
      handed_(commit_),
      applied_(commit_),
      leader_heard_(recovered.is_restarted ? now : now - config.election_timeout),
      promises_(log_.last().index) {
  // P05: only a new group has no hard state, and its log has one entry. Any other log without hard state has lost its
  // votes, and the storage has refused it before.
  CHECK(log_.last().term <= hard_.term || (hard_ == HardState{} && log_.last().index <= Index{1}),
        "the last entry has a later term than the saved one");
  CHECK(config_.command_bytes_max <= record_payload_max, "command_bytes_max is beyond what a record can hold");
  hard_.term = std::max(hard_.term, log_.last().term);
  if (snapshot_.last.index < recovered.snapshot.last.index) take_over(recovered.snapshot);
  if (!recovered.later.empty()) resume(std::move(recovered.later));
  if (log_.last().index < recovered.lost_up_to) write().truncate_from = next(log_.last().index);
  CHECK(recovered.applied <= log_.last().index, "the state machine holds more than the log");
  commit_ = handed_ = applied_ = std::max(commit_, recovered.applied);
  arm_election();
  // The only voter has no leader to wait for.
  if (is_only_voter()) election_due_ = now_;
  out_.membership_changed = true;
}

// The snapshot replaces the log, but `later` is still on the disk.
void Core::resume(std::vector<Record> later) {
  const Index first = later.front().index();
  const bool is_covered = later.back().last().index <= log_.last().index;
  std::vector<Record> kept = entries_after(snapshot_, std::move(later));
  if (kept.empty() && !is_covered) write().truncate_from = first;
  for (const Record& record : kept) log_.append(record);
  promises_.wrote_to(log_.last().index);
}

std::optional<NodeId> Core::leader() const {
  if (is_leader()) return config_.self;
  if (const auto* follower = std::get_if<Follower>(&role_)) return follower->leader;
  return std::nullopt;
}

Instant Core::deadline() const {
  if (is_quiesced_) return Instant::never();
  if (const auto* leader = std::get_if<Leader>(&role_)) return leader->heartbeat_due;
  return election_due_;
}

bool Core::has_more() const { return handed_ < std::min(commit_, promises_.durable()); }

void Core::step(Instant now, Input input) {
  CHECK(now_ <= now, "time goes back");
  std::optional<Laws> before;
  if (config_.check_laws) before = Laws::of(*this);
  now_ = now;
  if (disturbs(input)) {
    if (is_quiesced_) wake(input);
    if (auto* role = std::get_if<Leader>(&role_)) {
      role->disturbed = now_;
      role->agreed.clear();
    }
  }
  std::visit([this](const auto& body) { on(body); }, input);
  settle();
  if (before) before->check(*this);
}

Output Core::take_output() {
  if (auto* role = std::get_if<Leader>(&role_)) {
    if (role->reads.is_round_wanted() && role->term_start <= commit_) {
      (void)role->reads.begin_round(commit_);
      role->heartbeat_wanted = true;
    }
    if (role->heartbeat_wanted) heartbeat(*role);
    replicate(*role);
    settle_reads(*role);
  } else if (auto* follower = std::get_if<Follower>(&role_)) {
    ask_leader(*follower);
    drive_repair(*follower);
  }
  hand_over_committed();
  return std::exchange(out_, Output{});
}

// --- inputs ---

void Core::on(const Tick& tick) {
  if (is_quiesced_) return;
  if (auto* leader = std::get_if<Leader>(&role_)) return on(*leader, tick);
  if (now_ < election_due_) return;
  if (auto* follower = std::get_if<Follower>(&role_)) return on(*follower, tick);
  on(std::get<Candidate>(role_), tick);
}

void Core::on(const Receive& input) {
  const Message& message = input.message;
  if (!admit(message)) return;
  const auto* append = std::get_if<Append>(&message.body);
  if (append != nullptr && !is_well_formed(message, *append)) return;
  if (is_of_leader(message)) {
    // P10, thesis 3.2 (Election Safety): a term has one leader. A message of a second one is forged or corrupt.
    if (leader().value_or(message.from) != message.from) {
      return ignore(message, "this term has another leader");
    }
    // Thesis 3.4: a candidate follows the leader of its own term.
    if (std::holds_alternative<Candidate>(role_)) become(BecomeFollower{message.from, "this term has another leader"});
    follow(std::get<Follower>(role_), message.from);
  }
  const auto give = [&](auto* role, const auto& body) {
    if (role != nullptr) on(*role, message, body);
  };
  std::visit(
      [&]<class Kind>(const Kind& body) {
        if constexpr (ForFollower<Kind>) {
          give(std::get_if<Follower>(&role_), body);
        } else if constexpr (ForCandidate<Kind>) {
          give(std::get_if<Candidate>(&role_), body);
        } else if constexpr (ForLeader<Kind>) {
          give(std::get_if<Leader>(&role_), body);
        } else {
          on(message, body);
        }
      },
      message.body);
}

// Each entry counts as if it had a record of its own. Requires: the first one is acceptable.
std::size_t Core::count_acceptable(Leader& role, const Batch& batch) {
  const std::size_t all = batch.bytes() + batch.size() * record_header_size;
  if (batch.bytes() <= config_.command_bytes_max && may_append(role, 0, all - record_header_size) == Code::ok) {
    return batch.size();
  }
  std::size_t count = 0;
  std::size_t taken = 0;
  for (const BytesView command : batch.commands) {
    const std::size_t size = batch.head.size() + command.size();
    if (count > 0 && may_append(role, size, taken) != Code::ok) break;
    taken += record_header_size + size;
    ++count;
  }
  return count;
}

void Core::on(const Propose& input) {
  auto* role = std::get_if<Leader>(&role_);
  const auto refuse = [&](Code code) { out_.answers.emplace_back(Refused{input.id, code, leader()}); };
  if (role == nullptr || (input.term != Term{} && input.term != hard_.term)) return refuse(Code::not_leader);
  const Batch& batch = input.batch;
  const Position position{hard_.term, next(log_.last().index)};
  std::size_t size = batch.size() == 0 ? input.size() : batch.head.size() + (*batch.commands.begin()).size();
  if (input.is_admitted && size <= record_payload_max) size = std::min(size, config_.command_bytes_max);
  if (const Code code = may_append(*role, size, 0); code != Code::ok) return refuse(code);
  const std::size_t count = batch.size() <= 1 ? 1 : count_acceptable(*role, batch);
  out_.answers.emplace_back(Accepted{input.id, position, count});
  if (batch.size() == 0) return append_own(input.type, input.data, input.rest.bytes);
  append_own_batch(input.type, Batch(batch).take(count));
}

void Core::on(const ReadBarrier& input) {
  std::visit([&](auto& role) { on(role, input); }, role_);
}

void Core::on(const Written& input) {
  for (Promises::Kept& kept : promises_.written(input.id)) {
    if (auto* message = std::get_if<Message>(&kept)) {
      out_.send.push_back(std::move(*message));
    } else if (auto* candidate = std::get_if<Candidate>(&role_);
               candidate != nullptr && std::get<OwnVote>(kept).term == hard_.term) {
      count_vote(*candidate, config_.self, {.granted = true});
    }
  }
  if (auto* role = std::get_if<Leader>(&role_)) {
    advance_commit(*role);
    drive_membership(*role);
  }
}

void Core::on(const Applied& input) {
  CHECK(applied_ <= input.index && input.index <= handed_, "an entry was applied that the core has not given out");
  applied_ = input.index;
  applying_since_ = now_;
}

// --- roles ---

void Core::settle() {
  while (!std::holds_alternative<std::monostate>(change_)) {
    const Change change = std::exchange(change_, std::monostate{});
    std::visit(
        [this](const auto& wanted) {
          if constexpr (!std::is_same_v<std::decay_t<decltype(wanted)>, std::monostate>) become(wanted);
        },
        change);
  }
}

void Core::become(BecomeFollower wanted) {
  const bool led = is_leader();
  if (led) {
    tell(Event::Kind::steps_down, {}, {}, wanted.why);
    leave_office(std::get<Leader>(role_));
    for (const Reads::Reader& reader : std::get<Leader>(role_).reads.take_all()) {
      if (reader.follower != NodeId{}) continue;  // the follower asks the next leader
      out_.answers.emplace_back(Refused{{reader.number}, Code::not_leader, wanted.leader});
    }
  } else if (auto* follower = std::get_if<Follower>(&role_)) {
    refuse_reads(*follower);
  }
  role_ = Follower{};
  if (led) arm_election();
  if (wanted.leader) follow(std::get<Follower>(role_), *wanted.leader);
}

// --- collecting the output ---

Write& Core::write() {
  if (!out_.write) {
    out_.write =
        Write{.id = promises_.open(now_), .hard_state = {}, .truncate_from = {}, .base = {}, .entries = {}};
  }
  return *out_.write;
}

// Thesis 3.8: the term and the vote are persistent.
void Core::save_hard_state() {
  write().hard_state = hard_;
  promises_.wrote_hard_state();
}

// Every message belongs to a term, so it waits at least until this term is durable (P01).
void Core::send(NodeId to, Body body, Promises::Needs needs) {
  Message message{.from = config_.self, .to = to, .term = hard_.term, .body = std::move(body)};
  if (promises_.must_wait(needs)) {
    promises_.keep(std::move(message), needs);
  } else {
    out_.send.push_back(std::move(message));
  }
}

void Core::tell(Event::Kind kind, NodeId peer, Position position, const char* why) {
  out_.events.push_back({.kind = kind, .term = hard_.term, .peer = peer, .position = position, .why = why});
}

// Reports an invalid message. A stranger may send many of them, so at most one in an election timeout is reported.
void Core::ignore(const Message& message, const char* why) {
  if (now_ < next_ignored_) return;
  next_ignored_ = now_ + config_.election_timeout;
  tell(Event::Kind::ignores, message.from, {}, why);
}

void Core::commit_to(Index index) {
  if (index <= commit_) return;
  CHECK(index <= log_.last().index, "more is committed than is in the log");
  commit_ = index;
  tell(Event::Kind::commits, {}, {*log_.term_at(index), index});
}

void Core::hand_over_committed() {
  const Index end = std::min(commit_, promises_.durable());
  if (end <= handed_) return;
  if (applied_ == handed_) applying_since_ = now_;
  const Index enough = std::min(end, handed_ + apply_batch_max);
  out_.apply.reserve(log_.records_after(handed_) - log_.records_after(enough) + 1);
  for (; handed_ < enough; handed_ = out_.apply.back().last().index) {
    const Record& record = log_.record_of(next(handed_));
    out_.apply.push_back(record.part(next(handed_), std::min(end, record.last().index)));
  }
}

}  // namespace zraft::raft
