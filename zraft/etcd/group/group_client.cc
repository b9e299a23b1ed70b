// SPDX-License-Identifier: Apache-2.0
//
// See group_client.h.
#include "zraft/etcd/group/group_client.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "zraft/base/checksum.h"
#include "zraft/base/versions.h"
#include "zraft/etcd/group/statuses.h"

namespace zraft::etcd {
namespace {

constexpr Duration patient_time = Duration::seconds(600);
constexpr std::size_t write_bytes = 1'024;  // the memory that a write needs besides its command
constexpr Duration time_for_change = Duration::seconds(4);
constexpr Duration pause_until_ready = Duration::milliseconds(100);

Error error_in(const client::Outcome& outcome) {
  const auto decoded = kv::decode_revision_outcome(outcome.data);
  const auto* denied = decoded ? std::get_if<kv::Denied>(&*decoded) : nullptr;
  return denied == nullptr ? outcome.error : Error{Code::denied, status_of(denied->why).text};
}

Error caller_has_left() { return {Code::cancelled, "the client has left before the write was sent"}; }

Error too_old(const std::string& group, std::uint16_t version) {
  return {Code::unsupported, "the group " + group + " has version " + std::to_string(version) +
                                 ", and clients of etcd need version " + std::to_string(versions::v5) +
                                 ": upgrade zraft on all its nodes, then run zraft upgrade " + group};
}

}  // namespace

GroupClient::GroupClient(node::Loop& loop, node::Network& network, GroupOptions options, Random random)
    : loop_(loop),
      options_(std::move(options)),
      client_(loop, network,
              {.hosts = {options_.own_address},
               .group = options_.name,
               .attempt_timeout = options_.step_timeout(),
               .loaded_tls = options_.tls,
               .learns_hosts = !options_.needs_own_member,
               .origin = net::Origin::node,
               .local_node = options_.local_node},
              random.fork(), client::AsyncClient::Place::inside_first_host),
      writes_(loop, client_, random.fork(), {.is_patient = true, .rests = true}),
      random_(random.fork()),
      status_(loop, client_, options_,
              {.probe = [this](auto then) { probe(std::move(then)); },
               .on_replaced =
                   [this] {
                     if (history_ != History::unwanted) history_ = History::replaced;
                     reads_.forget_group();
                     writes_.forget_session();
                   }}) {}

// --- the start ---

// Makes the store keep a history of revisions, unless it already does. Only groups from version 5 on can keep one. To
// learn the group's version, this function first sends a read, which makes a leader confirm the member's state.
void GroupClient::begin(Instant deadline, Then<void> then) {
  if (history_ == History::begun) return then({});
  if (history_ == History::unwanted) history_ = History::wanted;
  reads_.ask_here({encode(kv::RevisionQuery(kv::ReadOverview{})), {}}, deadline,
                  [this, deadline, then = std::move(then)](StoreAnswer answer) mutable {
                    const bool is_of_store = answer || answer.error().code == Status::Code::invalid_argument ||
                                             answer.error().code == Status::Code::unimplemented;
                    if (!is_of_store) return then(std::unexpected(std::move(answer.error())));
                    const auto* overview = answer ? std::get_if<kv::Overview>(&*answer) : nullptr;
                    status_.learn([this, deadline, has_history = overview != nullptr && overview->has_history,
                                   then = std::move(then)]() mutable {
                      if (!has_history) return begin_history(deadline, std::move(then));
                      history_ = History::begun;
                      then({});
                    });
                  });
}

void GroupClient::begin_history(Instant deadline, Then<void> then) {
  const std::uint16_t version = status_.member().version;
  const bool is_old = version != 0 && version < versions::v5;
  // The write is tried even if `version` is too old, but then with a short deadline. `version` may be out of date,
  // because this node's member may lag, or the group may just have been upgraded.
  const Instant until = is_old ? std::min(deadline, loop_.now() + options_.step_timeout()) : deadline;
  auto done = [this, version, is_old, then = std::move(then)](const client::Outcome& outcome) mutable {
    if (outcome.error.code != Code::ok) {
      const bool is_sure = is_old && (status_.is_current() || !status_.has_member());
      return then(std::unexpected(status_of(is_sure ? too_old(options_.name, version) : outcome.error)));
    }
    const auto applied = kv::decode_revision_outcome(outcome.data);
    if (applied) reads_.note_revision(revision_in(*applied));
    history_ = History::begun;
    then({});
  };
  writes_.write(encode(kv::RevisionCommand(kv::KeepHistory{})), until, std::move(done),
                {.bypasses_overload_limit = true});
}

void GroupClient::probe(MoveOnlyFunction<void(bool)> then) {
  if (history_ == History::replaced) {
    history_ = History::wanted;
    begin(loop_.now() + options_.request_time(), [this](const auto& begun) {
      if (begun || begun.error().code != Status::Code::unavailable || history_ == History::begun) return;
      history_ = History::replaced;
      status_.suspect();
    });
  }
  if (!status_.has_member()) return then(status_.is_current());
  // The test query asks for the alarms. If the store denies it, this node also learns that authentication is on.
  Bytes query = encode(query_of_alarms());
  if (reads_.may_have_authentication()) query = kv::signed_by(Sender::this_node().user, query);
  reads_.ask_member({std::move(query), {}}, net::Consistency::bounded, loop_.now() + options_.step_timeout(),
                    [this, then = std::move(then)](const std::optional<StoreAnswer>& answer) mutable {
                      if (answer && !*answer && answer->error().denial)
                        // Schedules another check, because the denied query has not read the alarms.
                        status_.suspect();
                      then(answer.has_value());
                    });
}

kv::RevisionQuery GroupClient::query_of_alarms() const {
  return status_.store_has(versions::v10) ? kv::RevisionQuery(kv::ReadAlarms{}) : kv::ReadOverview{};
}

void GroupClient::await_ready(MoveOnlyFunction<void()> then) {
  status_.learn([this, then = std::move(then)]() mutable {
    read(nullptr, query_of_alarms(), [this, then = std::move(then)](const auto& /*answer*/) mutable {
      read_here(nullptr, kv::ReadOverview{}, [this, then = std::move(then)](const auto& /*answer*/) mutable {
        if (status_.has_member() && status_.problem().empty()) return status_.learn(std::move(then));
        loop_.wake_at(loop_.now() + pause_until_ready,
                      [this, life = lifetime_.watch(), then = std::move(then)]() mutable {
                        if (!life.is_over()) await_ready(std::move(then));
                      });
      });
    });
  });
}

// --- writes ---

void GroupClient::write(const Answers* caller, const kv::RevisionCommand& command, Then<kv::RevisionOutcome> then) {
  write_encoded(caller, encode(command), std::move(then));
}

void GroupClient::write_encoded(const Answers* caller, Bytes command, Then<kv::RevisionOutcome> then) {
  send(caller, callers_.identify(caller), std::move(command), options_.deadline_of(caller, loop_.now()),
       std::move(then));
}

void GroupClient::write_as(Sender sender, const kv::RevisionCommand& command, Then<kv::RevisionOutcome> then) {
  send(nullptr, std::move(sender), encode(command), loop_.now() + options_.request_time(), std::move(then));
}

void GroupClient::write_patiently(const Answers* caller, const kv::RevisionCommand& command,
                                  Then<kv::RevisionOutcome> then) {
  send_patiently(nullptr, callers_.identify(caller), encode(command), std::move(then));
}

void GroupClient::write_patiently_once_sent(const Answers& caller, const kv::RevisionCommand& command,
                                            Then<kv::RevisionOutcome> then) {
  if (!options_.patient_bytes.has_room(1)) return callers_.refuse_later(statuses::too_many_requests, std::move(then));
  send_patiently(&caller, callers_.identify(&caller), encode(command), std::move(then));
}

// Sends a write that may outlive its call, and counts its memory against GroupOptions::patient_bytes until it ends. The
// command counts twice, because a retry needs both the plain command and the copy that names its user.
void GroupClient::send_patiently(const Answers* caller, Sender&& who, Bytes&& command,
                                 Then<kv::RevisionOutcome>&& then) {
  auto charge = std::make_unique<node::Allowance::Charge>(options_.patient_bytes, (2 * command.size()) + write_bytes);
  auto end = [charge = std::move(charge), then = std::move(then)](auto outcome) mutable { then(std::move(outcome)); };
  send(caller, std::move(who), std::move(command), loop_.now() + patient_time, std::move(end),
       /*outlives_call=*/caller != nullptr);
}

void GroupClient::write_at_least_once(const Sender& sender, const kv::RevisionCommand& command,
                                      Then<kv::RevisionOutcome> then) {
  const Instant deadline = loop_.now() + options_.request_time();
  const auto attempt = [this, deadline, requesters = sender.requesters](Bytes&& message,
                                                                        Then<kv::RevisionOutcome>&& done) {
    auto take = [this, done = std::move(done)](const client::Repeated& told) mutable {
      const auto* data = std::get_if<net::Data>(&told.reply.body);
      auto result = decode({.error = told.reply.error, .data = data == nullptr ? Bytes() : data->data});
      if (result) std::visit([this](auto& any) { any.revision = reads_.highest_revision(); }, *result);
      done(std::move(result));
    };
    client_.repeat({.body = net::Propose{options_.name, std::move(message)},
                    .deadline = deadline,
                    .refresh = nullptr,
                    .done = std::move(take),
                    .requesters = requesters});
  };
  callers_.send_as<kv::RevisionOutcome>(sender.user, encode(command), attempt, std::move(then));
}

void GroupClient::send(const Answers* caller, Sender&& who, Bytes&& command, Instant deadline,
                       Then<kv::RevisionOutcome>&& then, bool outlives_call) {
  Result<Audited> audited = nullptr;
  if (callers_.may_refuse_early(who)) audited = callers_.refuse_early(who, net::Propose{options_.name, command});
  if (!audited) return callers_.refuse_later(status_of(audited.error()), std::move(then));
  const bool has_left = caller != nullptr && caller->has_call_ended();
  const auto write = std::make_shared<WriteInProgress>(deadline, std::move(who), std::move(*audited), has_left,
                                                       caller == nullptr || outlives_call);
  if (caller != nullptr) {
    caller->set_cancel([this, write, outlives_call, life = lifetime_.watch()] {
      write->has_left = true;
      if (life.is_over()) return;
      outlives_call ? writes_.cancel_unless_applied(write->number) : writes_.cancel(write->number);
    });
  }
  // The wait in begin() below gets the call's own deadline. The write keeps its longer one, in `write->deadline`.
  if (outlives_call) deadline = options_.deadline_of(caller, loop_.now());
  if (history_ == History::begun && !has_left) {
    if (caller == nullptr || command.size() <= node::ByteWindow::small_write_bytes) {
      return send_now(write, std::move(command), std::move(then));
    }
    return send_in_turn(write, {.caller = crc32c(caller->remote())}, std::move(command), std::move(then));
  }
  begin(deadline, [this, write, command = std::move(command), then = std::move(then)](auto begun) mutable {
    if (write->has_left) begun = std::unexpected(status_of(caller_has_left()));
    if (begun) return send_now(write, std::move(command), std::move(then));
    ++failed_writes_;
    if (write->audited) write->audited({Code::all_failed, begun.error().text});
    then(std::unexpected(std::move(begun.error())));
  });
}

void GroupClient::send_in_turn(const std::shared_ptr<WriteInProgress>& write, const Flow& flow, Bytes&& command,
                               Then<kv::RevisionOutcome>&& then) {
  const std::size_t bytes = command.size();
  auto go_on = [this, write, bytes, command = std::move(command), then = std::move(then)](const Result<>& may) mutable {
    if (!may) {
      ++failed_writes_;
      if (write->audited) write->audited(may.error());
      // `busy` is reported as etcd's "too many requests", because clients recognize that error by its exact text.
      const bool is_busy = may.error().code == Code::busy;
      return callers_.refuse_later(is_busy ? statuses::too_many_requests : status_of(may.error()), std::move(then));
    }
    auto end = [this, life = lifetime_.watch(), bytes, sent = loop_.turn_time(),
                then = std::move(then)](auto outcome) mutable {
      if (!life.is_over()) turns_.on_ended(bytes, outcome ? loop_.turn_time() - sent : Duration{});
      then(std::move(outcome));
    };
    send_now(write, std::move(command), std::move(end));
  };
  turns_.add(flow, {.bytes = bytes,
                    .deadline = write->deadline,
                    .is_cancelled = {write, &write->has_left},
                    .go_on = std::move(go_on)});
}

void GroupClient::send_now(const std::shared_ptr<WriteInProgress>& write, Bytes&& command,
                           Then<kv::RevisionOutcome>&& then) {
  const auto attempt = [this, write](Bytes&& message, Then<kv::RevisionOutcome>&& done) {
    if (write->has_left) return done(std::unexpected(status_of(caller_has_left())));
    if (const Result<> admitted = write->is_own ? Result<>() : writes_.admit(write->deadline); !admitted) {
      if (write->audited) write->audited(admitted.error());
      return take_outcome({.error = admitted.error(), .data = {}}, write->deadline, done);
    }
    ++pending_writes_;
    auto take = [this, write, sent = loop_.turn_time(),
                 done = std::move(done)](const client::Outcome& outcome) mutable {
      --pending_writes_;
      if (outcome.error.code == Code::ok) turns_.note_time(loop_.turn_time() - sent, status_.term());
      if (write->audited) write->audited(error_in(outcome));
      take_outcome(outcome, write->deadline, done);
    };
    write->number = writes_.write(std::move(message), write->deadline, std::move(take),
                                  {.bypasses_overload_limit = write->is_own,
                                   .is_single = write->sender.is_limited,
                                   .requesters = write->sender.requesters});
  };
  callers_.send_as<kv::RevisionOutcome>(write->sender.user, std::move(command), attempt, std::move(then));
}

std::expected<kv::RevisionOutcome, Status> GroupClient::decode(const client::Outcome& outcome) {
  if (outcome.error.code != Code::ok) {
    ++failed_writes_;
    // An overload is reported as etcd's "too many requests", because clients recognize that error by its exact text.
    if (outcome.error == client::WriteLimit::refusal()) return std::unexpected(statuses::too_many_requests);
    status_.suspect();
    return std::unexpected(status_of(outcome.error));
  }
  auto result = kv::decode_revision_outcome(outcome.data);
  if (!result) return std::unexpected(status_of(result.error()));
  if (const auto* denied = std::get_if<kv::Denied>(&*result)) return std::unexpected(reads_.take_denial(*denied));
  return std::move(*result);
}

void GroupClient::take_outcome(const client::Outcome& outcome, Instant deadline, Then<kv::RevisionOutcome>& then) {
  auto result = decode(outcome);
  if (!result) return then(std::move(result));
  reads_.note_revision(revision_in(*result));
  const auto* refusal = std::get_if<kv::Refusal>(&*result);
  const bool needs_alarm = options_.raises_alarm && refusal != nullptr && refusal->why == kv::Refusal::Why::no_space;
  if (!needs_alarm) return then(std::move(*result));
  const kv::SetAlarm alarm{.member = status_.member_id(), .is_raised = true};
  send(nullptr, Sender::this_node(), encode(kv::RevisionCommand(alarm)), deadline,
       [this, alarm, result = std::move(*result), then = std::move(then)](const auto& raised) mutable {
         if (raised) reads_.note_alarm(alarm.member);
         then(std::move(result));
       });
}

// --- reads ---

void GroupClient::read_by(MemberReads::Ask ask, const Answers* caller, const kv::RevisionQuery& query,
                          Then<kv::RevisionAnswer> then) {
  const Sender sender = callers_.identify(caller);
  Bytes data = encode(query);
  if (callers_.may_refuse_early(sender)) {
    const auto may = callers_.refuse_early(sender, net::Query{.group = options_.name, .data = data});
    if (!may) return callers_.refuse_later(status_of(may.error()), std::move(then));
  }
  begin_and_ask(sender, std::move(data), options_.deadline_of(caller, loop_.now()), ask, std::move(then));
}

void GroupClient::read_as(const Sender& sender, const kv::RevisionQuery& query, Then<kv::RevisionAnswer> then,
                          MemberReads::Ask ask) {
  begin_and_ask(sender, encode(query), loop_.now() + options_.request_time(), ask, std::move(then));
}

void GroupClient::read_here(const Answers* caller, const kv::RevisionQuery& query, Then<kv::RevisionAnswer> then) {
  read_by(&MemberReads::ask_local, caller, query, std::move(then));
}

// A new watch starts after the revision in this answer, and must not report a write that this node has already
// acknowledged. A member that is cut off from the leader may lack such a write. In that case the revision in the answer
// is raised to the highest one that clients have seen.
void GroupClient::read_start_of_watch(Then<kv::RevisionAnswer> then) {
  begin(loop_.now() + options_.request_time(), [this, then = std::move(then)](auto begun) mutable {
    if (!begun) return then(std::unexpected(std::move(begun.error())));
    read_here(nullptr, kv::ReadOverview{},
              [this, told = reads_.highest_revision(), then = std::move(then)](StoreAnswer answer) mutable {
                auto* const overview = answer ? std::get_if<kv::Overview>(&*answer) : nullptr;
                if (overview != nullptr && status_.is_cut_off())
                  overview->revision = std::max(overview->revision, told);
                then(std::move(answer));
              });
  });
}

void GroupClient::ask_hold(const kv::Hold& hold, Then<kv::RevisionAnswer> then) {
  const Instant deadline = loop_.now() + (status_.is_current() ? options_.request_time() : options_.step_timeout());
  callers_.ask_as(Sender::this_node(), encode(kv::RevisionQuery(hold)), deadline, &MemberReads::ask_stale,
                  std::move(then));
}

// Delays the answer if the member is cut off from the leader and lacks the revision `query.from`. Without the delay, a
// watch that knows that this revision exists would retry in a busy loop.
void GroupClient::read_changes(kv::ReadChanges query, Then<kv::RevisionAnswer> then) {
  auto pace = [this, from = query.from, then = std::move(then)](StoreAnswer answer) mutable {
    const kv::Revision known = answer ? revision_in(*answer) : 0;
    if (known == 0 || from <= known || reads_.highest_revision() <= known || !status_.is_cut_off())
      return then(std::move(answer));
    loop_.wake_at(loop_.now() + pause_until_ready,
                  [life = lifetime_.watch(), answer = std::move(answer), then = std::move(then)]() mutable {
                    if (!life.is_over()) then(std::move(answer));
                  });
  };
  callers_.ask_as(Sender::this_node(), encode_for_any_build(std::move(query)), loop_.now() + options_.request_time(),
                  &MemberReads::ask_local, std::move(pace));
}

// Skips the wait if an earlier answer has shown that the revision `query.from` exists. Waiting could then miss that
// revision: the member waits by log index, and after a restart it does not know the index of its last change.
void GroupClient::await_changes(kv::ReadChanges query, Then<kv::RevisionAnswer> then) {
  if (query.from <= reads_.answered()) return read_changes(std::move(query), std::move(then));
  callers_.ask_as(Sender::this_node(), encode_for_any_build(std::move(query)), loop_.now() + time_for_change,
                  &MemberReads::ask_after_change, std::move(then));
}

// Encodes the query, and leaves out the fields for key ranges and paging if an old zraft build may have to answer it.
// Builds from before group version 10 cannot decode those fields. Another node answers in two cases:
//   1. This node has no member. The other node's status then shows the newest version that its build supports.
//   2. This node's member lags. The other node's build is then unknown, so the group's version decides.
Bytes GroupClient::encode_for_any_build(kv::ReadChanges query) const {
  const std::uint16_t build = status_.has_member() ? status_.member().version : status_.member().version_newest;
  if (!status_.follows() && build == versions::v5) {
    query.among.clear();
    query.wants_compacted = false;
    if (query.passed == 0U) query.passed.reset();
  }
  return encode(kv::RevisionQuery(std::move(query)));
}

// Calls begin() if the store may keep no history of revisions yet, and then sends the query. A local read skips
// begin(), which needs a leader.
void GroupClient::begin_and_ask(const Sender& who, Bytes&& query, Instant deadline, MemberReads::Ask ask,
                                Then<kv::RevisionAnswer> then) {
  if (history_ == History::begun || ask == &MemberReads::ask_here || ask == &MemberReads::ask_local) {
    return callers_.ask_as(who, std::move(query), deadline, ask, std::move(then));
  }
  begin(deadline, [this, who, query = std::move(query), deadline, ask, then = std::move(then)](auto begun) mutable {
    if (!begun) return then(std::unexpected(std::move(begun.error())));
    callers_.ask_as(who, std::move(query), deadline, ask, std::move(then));
  });
}

}  // namespace zraft::etcd
