// SPDX-License-Identifier: Apache-2.0
//
// Implements the class Raft of raft.h as a wrapper around raft::Core. The wrapper turns the preconditions of the core
// into errors, or meets them itself: it puts the reports of stored writes in order, keeps the time from going back, and
// counts an entry as applied when it passes the entry to the user.
//
// At a start, the member may read writes that a killed process never synced. So it writes everything that it has read
// again, and sends no message until that write is durable.
#include "zraft/core/raft.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <map>
#include <ranges>
#include <utility>

#include "zraft/base/checksum.h"
#include "zraft/base/digest.h"
#include "zraft/core/agenda.h"
#include "zraft/core/formats.h"
#include "zraft/raft/describe.h"

namespace zraft::core {
namespace {

constexpr std::size_t address_bytes_max = 1024;
constexpr std::size_t senders_max = 2048;
constexpr std::size_t gathered_bytes_max = std::size_t{64} << 10;  // limit for the proposals that share one buffer
// Each start rounds the write number up to a multiple of this value, so that a late write of the previous run cannot be
// mistaken for a write of this run.
constexpr std::uint64_t writes_of_run = 10'000'000'000;
// The time at the start. It is far from 0, because the core treats the Instant 0 as "long ago".
constexpr Instant first_instant{std::int64_t{1} << 59};
constexpr Duration run_max = Duration::nanoseconds(std::int64_t{1} << 61);

Error public_error(const zraft::Error& error) { return {static_cast<Code>(error.code), error.text}; }

// Returns the address that the user has given for a member. The user's addresses may be empty or equal, but the core
// needs distinct ones. So `member.peer` has the form ID@ADDRESS, and this strips the id.
std::string address_of(const raft::Member& member) { return member.peer.substr(member.peer.find('@') + 1); }

Result<raft::Membership> membership_from(std::vector<Member> members) {
  std::ranges::sort(members, {}, &Member::id);
  raft::Membership membership;
  for (const Member& member : members) {
    if (member.address.size() > address_bytes_max)
      return fail(zraft::Code::too_large, "an address has over 1,024 bytes");
    membership.members.push_back({.id = {member.id}, .peer = std::to_string(member.id) + "@" + member.address});
    if (member.role == Member::Role::voter) membership.voters.push_back({member.id});
    if (member.role == Member::Role::future_voter) membership.promoting.push_back({member.id});
  }
  if (const Result<> valid = membership.valid(); !valid) return fail(valid);
  return membership;
}

std::pair<Code, const char*> reason_of(zraft::Code refusal) {
  switch (refusal) {
    case zraft::Code::not_leader:
      return {Code::not_leader, "this member is not the leader, or knows none: ask another"};
    case zraft::Code::leader_changed: return {Code::unknown_outcome, "the leader has stepped down before the end"};
    case zraft::Code::bad_request:
      return {Code::bad_request,
              "only another voter can take over; a removed id cannot return; a group has at most 1,024 members"};
    case zraft::Code::timeout: return {Code::unknown_outcome, "no member has taken over in time, but one still may"};
    case zraft::Code::busy:
      return {Code::busy, "the leader is handing over, has too many reads, or its log is full and needs a snapshot"};
    default: return {Code::busy, "the leader is new, another change is in progress, or a new voter lags: try again"};
  }
}

const char* problem_of(const Options& options) {
  if (options.group == 0 || options.self == 0) return "group and self must not be 0";
  if (options.address.size() > address_bytes_max) return "address must have at most 1,024 bytes";
  if (options.election_timeout > std::chrono::hours(1)) return "election_timeout must be at most an hour";
  if (options.heartbeat_interval.count() <= 0 || options.heartbeat_interval > options.election_timeout / 2) {
    return "heartbeat_interval must be above 0, and at most half of election_timeout";
  }
  if (options.command_bytes_max > raft::record_payload_max) return "command_bytes_max must be at most 64 MiB";
  if (options.log_bytes_max / 4 < options.command_bytes_max + raft::record_header_size) {
    return "log_bytes_max must be more than four times command_bytes_max";
  }
  return nullptr;
}

raft::Config config_of(const Options& options, const Stored& stored, std::uint64_t seed) {
  return {.group = {options.group},
          .self = {options.self},
          .election_timeout = options.election_timeout,
          .heartbeat_interval = options.heartbeat_interval,
          .command_bytes_max = options.command_bytes_max,
          .uncommitted_bytes_max = std::min(options.log_bytes_max, SIZE_MAX / 4),
          .log_bytes_max = std::min(options.log_bytes_max, SIZE_MAX / 4),
          .log_bytes_retained = std::min(options.log_bytes_retained, options.log_bytes_max / 8),
          .replication = {.append_bytes_max = options.message_bytes},
          .lease_reads = options.lease_reads,
          .promised_until = first_instant + stored.repeated.promise,
          .seed = seed};
}

class CoreMember final : public Raft {
 public:
  CoreMember(const Options& options, const raft::Config& config, Stored stored, Time now)
      : address_(options.address),
        began_(now),
        repeated_(stored.repeated),
        first_write_(repeated_.number + 1),
        state_(std::move(stored.snapshot.state)),
        core_(config,
              {.hard_state = repeated_.hard_state,
               .base = stored.snapshot.meta,
               .entries = std::move(stored.entries),
               .snapshot = stored.snapshot.meta,
               .is_restarted = true},
              now_) {}

  Output take(Time now) override;
  Error receive(std::string_view bytes, Time now) override;
  Error stored(std::uint64_t write) override;
  Request propose(std::string_view command) override;
  Request read(Time now) override;
  Request change_members(const std::vector<Member>& wanted) override;
  Request transfer_leadership(MemberId to) override;
  Error save_snapshot(Index index, std::string_view state) override;
  Error install(const Offer& offer) override;
  [[nodiscard]] Status status() const override;
  [[nodiscard]] std::vector<Member> members() const override;
  void member_is_gone(MemberId member, Time now) override;
  void look_for_leader(Time now) override;

 private:
  struct Unstored {
    raft::WriteId covers;  // once this write is stored, the core's writes up to this id are durable
    Instant since;
    bool is_reported = false;
  };
  // What the last message of a member has shown about it.
  struct Sender {
    std::string address;
    Instant heard;
    bool reads_batches = false;
  };

  [[nodiscard]] bool has_started() const { return first_write_ <= repeated_.stored; }
  [[nodiscard]] Duration long_timeout() const { return core_.config().election_timeout * 10; }
  void advance(Time now);
  void step(raft::Input input);
  void append_gathered();
  [[nodiscard]] Request begin_request();
  [[nodiscard]] Result<Envelope> admit(std::string_view bytes) const;
  void give_write(std::optional<raft::Write> wanted, Output& output);
  [[nodiscard]] std::optional<std::string> listed_address(raft::NodeId id) const;
  void send(raft::Message message, Output& output) const;
  void take_answer(const raft::Answer& answer);
  void give_entries(std::vector<raft::Record> records);
  void warn(Output& output);
  [[nodiscard]] Status::Follower status_of(const raft::Progress& progress) const;

  const std::string address_;
  const Time began_;
  Instant now_ = first_instant;
  RepeatedFields repeated_;
  const std::uint64_t first_write_;
  Bytes state_;  // the snapshot of the user's state machine that belongs to the core's snapshot
  raft::Core core_;
  Agenda agenda_;

  // The writes that were handed to the user, from the oldest that is not reported as stored up to the newest.
  std::deque<Unstored> unstored_;
  bool begins_anew_ = true;  // the next write has a snapshot, and replaces all earlier writes
  // The data that the core has asked to store, and that has not been handed to the user yet.
  std::optional<raft::Write> due_;
  raft::WriteId written_;  // the last write id that the core knows to be durable
  // The number of a write with Write::begins_anew that the user has not reported as stored yet. Later writes are held
  // back until that report. Otherwise the user could append a later write to the old file, and then delete that file.
  std::optional<std::uint64_t> awaited_;
  // The user is told to restore the core's snapshot only after the write with this number is stored. This keeps a state
  // machine on disk from getting ahead of the log. Meanwhile, the entries after the snapshot wait in `waiting_`.
  std::optional<std::uint64_t> restored_after_ = first_write_;
  std::vector<raft::Record> waiting_;

  Request last_request_ = 0;
  // The newest proposals, which the core has not received yet, packed as raft::Commands.
  std::vector<char> gathered_;
  std::size_t gathered_bytes_ = 0;
  std::size_t gathered_count_ = 0;
  // The batches of proposals that the core has not answered. Maps a batch's first request to its number of requests.
  std::map<Request, std::size_t> proposed_;
  std::map<Request, raft::Term> transfers_;
  std::map<raft::NodeId, Sender> senders_;
  std::optional<Offer> offer_;
  Instant next_warning_;
  bool looks_for_leader_ = false;  // look_for_leader() was called; it takes effect once has_started()
};

// --- inputs ---

void CoreMember::advance(Time now) {
  const Duration passed = Duration(now.time_since_epoch()) - Duration(began_.time_since_epoch());
  now_ = std::max(now_, first_instant + std::min(passed, run_max));
}

// Passes the gathered proposals to the core before `input`, because a proposal belongs to the term in which it was
// made.
void CoreMember::step(raft::Input input) {
  append_gathered();
  core_.step(now_, std::move(input));
}

void CoreMember::append_gathered() {
  if (gathered_count_ == 0) return;
  const Request first = last_request_ - gathered_count_ + 1;
  proposed_.emplace(first, gathered_count_);
  const Piece packed{nullptr, {gathered_.data(), std::exchange(gathered_bytes_, 0)}};
  raft::Batch batch{.commands = raft::Commands(packed, std::exchange(gathered_count_, 0))};
  core_.step(now_, raft::Propose{.id = {first}, .data = {}, .batch = std::move(batch)});
  if (gathered_.size() > 2 * gathered_bytes_max) gathered_ = std::vector<char>();
}

Result<Envelope> CoreMember::admit(std::string_view bytes) const {
  Result<Envelope> envelope = decode_envelope(bytes);
  if (!envelope) return envelope;
  const raft::Message& message = envelope->message;
  if (envelope->group != repeated_.group || message.to != repeated_.self) {
    return fail(zraft::Code::wrong_owner, "the message is for the member " + std::to_string(message.to.value) +
                                              " of the group " + std::to_string(envelope->group.value) +
                                              ": check the addresses and Options");
  }
  if (envelope->origin != 0 && repeated_.origin != 0 && envelope->origin != repeated_.origin) {
    return fail(zraft::Code::wrong_owner, "the member " + std::to_string(message.from.value) +
                                              " began with another list of members: give create() the same list "
                                              "everywhere, and start later members with join()");
  }
  return envelope;
}

Error CoreMember::receive(std::string_view bytes, Time now) {
  Result<Envelope> envelope = admit(bytes);
  if (!envelope) return public_error(envelope.error());
  // A removed member ignores messages, because its id may now belong to a new member. An id can be added again if the
  // entry that first added it was rolled back.
  if (!has_started() || core_.is_removed()) return {};
  advance(now);
  const raft::NodeId from = envelope->message.from;
  const bool is_offer = std::holds_alternative<raft::OfferSnapshot>(envelope->message.body);
  const bool is_of_leader = raft::is_of_leader(envelope->message);
  step(raft::Receive{std::move(envelope->message)});
  if (senders_.size() >= senders_max) senders_.erase(senders_.begin());
  senders_[from] = {envelope->address, now_, envelope->newest_readable >= batch_format};
  if (!is_of_leader || core_.leader() != from) return {};
  if (repeated_.origin == 0) repeated_.origin = envelope->origin;
  if (!is_offer) return {};
  offer_ = {from.value, std::move(envelope->address), envelope->snapshot.meta.last.index.value,
            std::move(envelope->snapshot.state), std::string(bytes)};
  return {};
}

Error CoreMember::stored(std::uint64_t write) {
  if (write < first_write_ || repeated_.number < write) {
    return {Code::bad_request, "this object has not given out the write " + std::to_string(write)};
  }
  if (awaited_ == write) awaited_.reset();
  if (repeated_.number - write >= unstored_.size()) return {};  // this write was already reported
  unstored_[unstored_.size() - 1 - (repeated_.number - write)].is_reported = true;
  for (; !unstored_.empty() && unstored_.front().is_reported; unstored_.pop_front()) {
    repeated_.stored = repeated_.number - unstored_.size() + 1;
    while (written_ < unstored_.front().covers) step(raft::Written{written_ = next(written_)});
  }
  return {};
}

void CoreMember::member_is_gone(MemberId member, Time now) {
  advance(now);
  step(raft::Gone{{member}});
}

void CoreMember::look_for_leader(Time now) {
  advance(now);
  looks_for_leader_ = true;
}

// --- requests ---

Request CoreMember::begin_request() {
  append_gathered();
  return ++last_request_;
}

Request CoreMember::propose(std::string_view command) {
  if (command.size() > core_.config().command_bytes_max) {
    agenda_.refuse(begin_request(), 1, Code::too_large, "the command has more than Options::command_bytes_max");
    return last_request_;
  }
  if (gathered_bytes_ >= gathered_bytes_max) append_gathered();
  const std::size_t end = gathered_bytes_ + raft::Commands::length_size + command.size();
  if (gathered_.size() < end) gathered_.resize(end + std::min(end, gathered_bytes_max / 2));
  raft::Commands::pack(command, &gathered_[std::exchange(gathered_bytes_, end)]);
  ++gathered_count_;
  return ++last_request_;
}

Request CoreMember::read(Time now) {
  const Request request = begin_request();
  advance(now);
  if (agenda_.reads() >= core_.config().reads_max) {
    agenda_.refuse(request, 1, Code::busy, "too many reads wait until this member has caught up");
  } else {
    step(raft::ReadBarrier{{request}, core_.is_leader() ? raft::ReadFrom::lease : raft::ReadFrom::anywhere});
  }
  return request;
}

Request CoreMember::change_members(const std::vector<Member>& wanted) {
  const Request request = begin_request();
  const auto is_new = [this](raft::NodeId id) { return core_.is_leader() && core_.membership().find(id) == nullptr; };
  std::vector<Member> members = wanted;
  for (Member& member : members) {
    const bool is_promoted = member.role == Member::Role::future_voter && core_.membership().is_voter({member.id});
    if (is_promoted) member.role = Member::Role::voter;
  }
  Result<raft::Membership> membership = membership_from(std::move(members));
  if (!membership) {
    agenda_.refuse(request, 1, public_error(membership.error()).code, membership.error().text);
  } else if (std::ranges::any_of(membership->voters, is_new)) {
    agenda_.refuse(request, 1, Code::bad_request, "a new member has no log yet: add it as a future_voter");
  } else {
    step(raft::Reconfigure{{request}, core_.log().membership_index(), std::move(*membership)});
  }
  return request;
}

Request CoreMember::transfer_leadership(MemberId to) {
  const Request request = begin_request();
  transfers_.emplace(request, core_.term());
  step(raft::Transfer{{request}, to == 0 ? std::nullopt : std::optional(raft::NodeId{to})});
  return request;
}

// --- snapshots ---

Error CoreMember::save_snapshot(Index index, std::string_view state) {
  if (agenda_.applied().value < index) {
    return {Code::bad_request, "the tasks have not reached this index: give that of the last task that you performed"};
  }
  if (state.size() > state_bytes_max) {
    return {Code::too_large, "the state has over 32 KiB: write it to files, and give their name instead"};
  }
  if (index <= core_.snapshot().last.index.value) return {};
  step(raft::SnapshotSaved{core_.log().meta_at({index})});
  state_ = state;
  begins_anew_ = true;
  return {};
}

Error CoreMember::install(const Offer& offer) {
  Result<Envelope> envelope = admit(offer.bytes);
  if (!envelope) return public_error(envelope.error());
  const raft::Position last = envelope->snapshot.meta.last;
  // The offer may be old, or from before a restart. The leader repeats it if it is still needed.
  if (!has_started() || core_.is_leader() || last.index <= core_.commit() || core_.term() < last.term) return {};
  step(raft::SnapshotInstalled{std::move(envelope->snapshot.meta)});
  state_ = std::move(envelope->snapshot.state);
  begins_anew_ = true;
  restored_after_ = repeated_.number + 1;
  waiting_.clear();
  return {};
}

// --- the output ---

Output CoreMember::take(Time now) {
  append_gathered();
  advance(now);
  if (has_started() && std::exchange(looks_for_leader_, false)) step(raft::LookForLeader{});
  if (has_started() && core_.deadline() <= now_) step(raft::Tick{});
  raft::Output out = core_.take_output();
  Output output;
  give_write(std::move(out.write), output);
  for (raft::Message& message : out.send) send(std::move(message), output);
  for (const raft::Answer& answer : out.answers) take_answer(answer);
  give_entries(std::move(out.apply));
  if (core_.is_removed() && !core_.has_more()) agenda_.end_after_removal();
  agenda_.give_to(output);
  if (out.fetch && !restored_after_) output.offer = std::move(offer_);
  offer_.reset();
  for (const raft::Event& event : out.events) {
    if (event.kind != raft::Event::Kind::commits) output.lines.push_back(raft::describe(repeated_.self, event));
  }
  warn(output);
  const Duration pause = has_started() ? core_.deadline() - now_ : core_.config().election_timeout;
  const Duration due = Duration(now.time_since_epoch()) + (core_.has_more() ? Duration() : pause);
  output.deadline = Time(std::chrono::ceil<Time::duration>(std::chrono::nanoseconds(due.ns)));
  return output;
}

// Merges `wanted` into the pending write, and moves that write to `output` unless writes are held back. Concatenating
// the entries is enough for the merge, because the core truncates its log only to append or for a snapshot.
void CoreMember::give_write(std::optional<raft::Write> wanted, Output& output) {
  if (wanted && due_) {
    due_->id = wanted->id;
    std::ranges::move(wanted->entries, std::back_inserter(due_->entries));
  } else if (wanted) {
    due_ = std::move(wanted);
  }
  if (due_ && begins_anew_) due_->entries.clear();
  if (awaited_ || (!due_ && !begins_anew_)) return;
  raft::Write due = std::exchange(due_, std::nullopt).value_or(raft::Write{});
  const raft::Config& config = core_.config();
  ++repeated_.number;
  repeated_.hard_state = core_.hard_state();
  repeated_.promise = std::max(config.lease_reads ? config.election_timeout : Duration(), config.promised_until - now_);
  unstored_.push_back({.covers = due.id, .since = now_});
  if (!std::exchange(begins_anew_, false)) {
    return output.writes.push_back({repeated_.number, encode_write(repeated_, nullptr, due.entries)});
  }
  const Snapshot snapshot{core_.snapshot(), state_};
  const raft::Index last = snapshot.meta.last.index;
  due.entries = core_.log().entries_after(last);
  output.writes.push_back({repeated_.number, encode_write(repeated_, &snapshot, due.entries), true, last.value});
  awaited_ = repeated_.number;
}

// Searches earlier memberships too, so that a member that was just removed can still be notified of its removal.
std::optional<std::string> CoreMember::listed_address(raft::NodeId id) const {
  for (const raft::LogWindow::Placed& placed : std::views::reverse(core_.log().memberships())) {
    if (const raft::Member* member = placed.membership.find(id)) return address_of(*member);
  }
  return std::nullopt;
}

// Splits the batches of an append into single entries, for a member that reads only the first format. Single entries
// take more bytes, so they may need several messages.
static std::vector<raft::Append> in_single_entries(const raft::Append& append, std::size_t bytes_max) {
  std::vector<raft::Append> parts;
  raft::Position previous = append.previous;
  std::size_t bytes = 0;
  for (const raft::Record& record : append.entries) {
    for (raft::Record& entry : record.split()) {
      if (parts.empty() || bytes + entry.size() > bytes_max) {
        parts.push_back({.previous = previous, .commit = append.commit, .entries = {}});
        bytes = 0;
      }
      bytes += entry.size();
      previous = entry.position();
      parts.back().entries.push_back(std::move(entry));
    }
  }
  return parts;
}

// Adds the message to `output`. An OfferSnapshot always describes the newest snapshot, because the user may have
// deleted the others. The receiver may have two addresses: one in the membership, and one from a recent message of its
// own. Either may be outdated, so the message goes to both.
void CoreMember::send(raft::Message message, Output& output) const {
  const raft::NodeId to = message.to;
  Envelope envelope{repeated_.group, repeated_.origin, address_, std::move(message)};
  if (std::holds_alternative<raft::OfferSnapshot>(envelope.message.body))
    envelope.snapshot = {core_.snapshot(), state_};
  const auto found = senders_.find(to);
  const auto* const append = std::get_if<raft::Append>(&envelope.message.body);
  const bool has_batch = append != nullptr && raft::count_entries(append->entries) > append->entries.size();
  if (has_batch && (found == senders_.end() || !found->second.reads_batches)) {
    for (raft::Append& part : in_single_entries(*append, core_.config().replication.append_bytes_max)) {
      send({envelope.message.from, to, envelope.message.term, std::move(part)}, output);
    }
    return;
  }
  const std::optional<std::string> listed = listed_address(to);
  if (listed) output.messages.push_back({to.value, *listed, encode(envelope)});
  if (found == senders_.end() || found->second.address == listed) return;
  if (listed && (found->second.address.empty() || found->second.heard + long_timeout() < now_)) return;
  output.messages.push_back({to.value, found->second.address, encode(envelope)});
}

void CoreMember::take_answer(const raft::Answer& answer) {
  Request request = std::visit([](const auto& any) { return any.id.value; }, answer);
  if (const auto* ready = std::get_if<raft::ReadReady>(&answer)) return agenda_.await_index(request, ready->index);
  const auto transfer = transfers_.extract(request);
  if (std::holds_alternative<raft::Completed>(answer)) {
    if (!transfer || transfer.mapped() < core_.term()) return agenda_.complete(request);
    return agenda_.refuse(request, 1, Code::unknown_outcome, reason_of(zraft::Code::leader_changed).second);
  }
  const auto proposals = proposed_.extract(request);
  std::size_t count = proposals ? proposals.mapped() : 1;
  const auto* const accepted = std::get_if<raft::Accepted>(&answer);
  if (accepted != nullptr) {
    agenda_.await_entries(request, accepted->position, accepted->count);
    request += accepted->count;
    count -= accepted->count;
  }
  const auto [code, why] = reason_of(accepted != nullptr ? zraft::Code::busy : std::get<raft::Refused>(answer).code);
  if (count > 0) agenda_.refuse(request, count, code, why);
}

void CoreMember::give_entries(std::vector<raft::Record> records) {
  if (restored_after_) {
    std::ranges::move(records, std::back_inserter(waiting_));
    if (repeated_.stored < *restored_after_) return;
    restored_after_.reset();
    if (core_.snapshot().last.index != raft::Index{}) agenda_.restore(core_.snapshot().last, state_);
    records = std::exchange(waiting_, {});
  }
  agenda_.apply(std::move(records));
  if (core_.applied() < agenda_.applied()) step(raft::Applied{agenda_.applied()});
}

void CoreMember::warn(Output& output) {
  if (now_ < next_warning_) return;
  if (!unstored_.empty() && unstored_.front().since + long_timeout() <= now_) {
    output.lines.push_back("the write " + std::to_string(repeated_.number - unstored_.size() + 1) +
                           " is not reported, and all later ones wait: call stored() when it is durable");
  } else if (core_.log().bytes() > core_.config().log_bytes_max / 4 * 3) {
    output.lines.emplace_back("the log is nearly full (log_bytes_max): call save_snapshot()");
  } else if (const auto listed = listed_address(repeated_.self); listed && listed != address_) {
    output.lines.push_back("the list of members has another address than Options::address: " + *listed);
  } else if (core_.hard_state().is_incomplete && core_.leader_heard() + long_timeout() <= now_) {
    output.lines.emplace_back("this member has joined or lost writes, and waits for a leader among the others");
  } else {
    return;
  }
  next_warning_ = now_ + long_timeout();
}

// --- the state ---

Status CoreMember::status() const {
  const auto* const role = std::get_if<raft::Leader>(&core_.role());
  const bool is_able = !core_.hard_state().is_incomplete && !core_.is_removed();
  Status status{.term = core_.term().value,
                .leader = core_.leader().value_or(raft::NodeId{}).value,
                .leads = role != nullptr && role->term_start <= agenda_.applied(),
                .is_removed = core_.is_removed(),
                .applied = agenda_.applied().value,
                .snapshot = core_.snapshot().last.index.value,
                .log_bytes = core_.log().bytes_after(core_.snapshot().last.index),
                .votes = is_able && core_.membership().is_voter(repeated_.self),
                .last = core_.log().last().index.value};
  if (role == nullptr) return status;
  for (const raft::Progress& progress : role->progresses) status.followers.push_back(status_of(progress));
  return status;
}

Status::Follower CoreMember::status_of(const raft::Progress& progress) const {
  const raft::Index applied = progress.pace().applied();
  Status::Follower follower{.id = progress.id().value,
                            .stored = progress.match().value,
                            .applied = applied.value,
                            .votes = core_.membership().is_voter(progress.id()) && progress.fence() <= applied,
                            .needs_snapshot = progress.state() == raft::Progress::State::snapshot};
  if (progress.answered()) follower.silence.emplace((now_ - *progress.answered()).to_milliseconds());
  return follower;
}

std::vector<Member> CoreMember::members() const {
  const raft::Membership& membership = core_.membership();
  std::vector<Member> members;
  for (const raft::Member& member : membership.members) {
    const bool is_future = std::ranges::binary_search(membership.promoting, member.id);
    const Member::Role role = is_future ? Member::Role::future_voter : Member::Role::learner;
    members.push_back(
        {member.id.value, address_of(member), membership.is_voter(member.id) ? Member::Role::voter : role});
  }
  return members;
}

// The seed includes the time and the write number, because the random request ids of the core must differ from those of
// an earlier run.
Started start(const Options& options, Stored stored, Time now) {
  if (const char* const problem = problem_of(options)) return {nullptr, {Code::bad_request, problem}};
  RepeatedFields& repeated = stored.repeated;
  if (repeated.group.value != options.group || repeated.self.value != options.self) {
    return {nullptr,
            {Code::wrong_owner, "the writes are of the member " + std::to_string(repeated.self.value) +
                                    " of the group " + std::to_string(repeated.group.value) + ": check Options"}};
  }
  const auto time = static_cast<std::uint64_t>(now.time_since_epoch().count());
  const std::uint64_t seed =
      mix(mix(mix(mix(mix(1, options.seed), options.group), options.self), repeated.number), time);
  if (repeated.number == 0) repeated.life = seed;
  repeated.number = (repeated.number + writes_of_run - 1) / writes_of_run * writes_of_run;
  const raft::Config config = config_of(options, stored, seed);
  return {std::make_unique<CoreMember>(options, config, std::move(stored), now), {}};
}

}  // namespace

Started open(const Options& options, const std::vector<std::string>& stored, Time now) {
  Result<Stored> decoded = decode_writes(stored);
  return decoded ? start(options, std::move(*decoded), now) : Started{nullptr, public_error(decoded.error())};
}

Started create(const Options& options, const std::vector<Member>& members, Time now) {
  const Result<raft::Membership> membership = membership_from(members);
  if (!membership) return {nullptr, {Code::bad_request, membership.error().text}};
  if (membership->find({options.self}) == nullptr) {
    return {nullptr, {Code::bad_request, "self is not among the members: add it there, or call join()"}};
  }
  if (address_of(*membership->find({options.self})) != options.address) {
    return {nullptr, {Code::bad_request, "Options::address must be that of self among the members"}};
  }
  Bytes payload;
  encode(*membership, payload);
  const raft::GroupId group{options.group};
  Stored stored;
  stored.repeated = {
      .group = group, .self = {options.self}, .origin = crc32c(payload) | 1, .hard_state = first_hard_state(false)};
  stored.entries.push_back(raft::Record::make(group, {{1}, {1}}, raft::EntryType::membership, {}, payload));
  return start(options, std::move(stored), now);
}

Started join(const Options& options, Time now) {
  const RepeatedFields repeated{.group = {options.group}, .self = {options.self}, .hard_state = first_hard_state(true)};
  return start(options, {.repeated = repeated}, now);
}

}  // namespace zraft::core
