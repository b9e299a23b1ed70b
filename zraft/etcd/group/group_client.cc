// SPDX-License-Identifier: Apache-2.0
//
// See group_client.h.
#include "zraft/etcd/group/group_client.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "zraft/etcd/group/notes.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/net/wire.h"

namespace zraft::etcd {
namespace {

constexpr Duration patient_time = Duration::seconds(600);
constexpr Duration time_to_catch_up = Duration::seconds(1);
constexpr Duration time_of_lagging_member = Duration::milliseconds(100);
constexpr Duration refresh_interval = Duration::seconds(1);
constexpr Duration refresh_interval_while_lagging = Duration::milliseconds(200);
constexpr Duration silence_max = Duration::seconds(3);

template <class Value>
std::expected<Value, Status> result_of(Result<Value>&& decoded) {
  if (!decoded) return std::unexpected(status_of(decoded.error()));
  return std::move(*decoded);
}

// Returns the store's revision from a message, or 0 if the message does not carry it.
template <class Message>
kv::Revision revision_of(const Message& message) {
  const auto* refusal = std::get_if<kv::Refusal>(&message);
  if (refusal != nullptr && refusal->why == kv::Refusal::Why::compacted) return 0;
  return std::visit([](const auto& any) { return any.revision; }, message);
}

Error error_in(const client::Outcome& outcome) {
  const auto decoded = kv::decode_revision_outcome(outcome.data);
  const auto* denied = decoded ? std::get_if<kv::Denied>(&*decoded) : nullptr;
  return denied == nullptr ? outcome.error : Error{Code::denied, status_of(denied->why).text};
}

Error caller_has_left() { return {Code::cancelled, "the client has left before the write was sent"}; }

}  // namespace

GroupClient::GroupClient(node::Loop& loop, node::Network& network, Options options, Random random)
    : loop_(loop),
      options_(std::move(options)),
      client_(loop, network,
              {.hosts = {options_.own_address},
               .group = options_.name,
               .name = net::etcd_front_end,
               .loaded_tls = options_.tls,
               .learns_hosts = !options_.needs_own_member},
              random.fork()),
      writes_(loop, client_, random.fork()),
      random_(random.fork()) {
  loop_.post([this, life = lifetime_.watch()] {
    if (!life.is_over()) refresh();
  });
}

Instant GroupClient::deadline_of(const Answers* caller) const {
  const Instant usual = loop_.now() + request_time;
  return caller == nullptr ? usual : std::min(usual, caller->deadline());
}

Instant GroupClient::deadline_of_member(Instant deadline) const {
  const Instant now = loop_.now();
  return now + std::min(is_current_ ? time_to_catch_up : time_of_lagging_member, (deadline - now) / 2);
}

std::int64_t GroupClient::draw_lease() { return random_.between(1, INT64_MAX - 1); }

void GroupClient::check(const Answers* caller, net::RequestBody request,
                        std::move_only_function<void(Result<Audited>)> then) {
  const node::Principal* client = caller == nullptr ? nullptr : caller->client();
  if (client == nullptr || options_.authorise == nullptr) return then(nullptr);
  options_.authorise(*client, caller->remote(), std::move(request), std::move(then));
}

bool GroupClient::needs_check(const Answers* caller) const {
  if (caller == nullptr || caller->client() == nullptr || options_.authorise == nullptr) return false;
  return options_.allows_all_keys == nullptr || !options_.allows_all_keys();
}

// A member knows the version of its group only when its state is confirmed. So begin() starts with a read.
void GroupClient::begin(Instant deadline, Then<void> then) {
  if (has_begun_) return then({});
  is_used_ = true;
  ask_here(encode(kv::RevisionQuery(kv::ReadOverview{})), deadline,
           [this, deadline, then = std::move(then)](Answer answer) mutable {
             const bool is_of_store = answer || answer.error().code == Status::Code::invalid_argument ||
                                      answer.error().code == Status::Code::unimplemented;
             if (!is_of_store) return then(std::unexpected(std::move(answer.error())));
             const auto* overview = answer ? std::get_if<kv::Overview>(&*answer) : nullptr;
             learn_member([this, deadline, has_history = overview != nullptr && overview->has_history,
                           then = std::move(then)]() mutable {
               if (!has_history) return begin_history(deadline, std::move(then));
               has_begun_ = true;
               then({});
             });
           });
}

void GroupClient::begin_history(Instant deadline, Then<void> then) {
  const bool is_old = member_.version != 0 && member_.version < kv::version_of_revisions;
  // The member may still be behind if the leader has answered instead, or the group may have been upgraded just now.
  const Instant until = is_old ? std::min(deadline, loop_.now() + time_to_catch_up) : deadline;
  writes_.write(encode(kv::RevisionCommand(kv::KeepHistory{})), until,
                [this, is_old, deadline, then = std::move(then)](const client::Outcome& outcome) mutable {
                  if (outcome.error.code != Code::ok) {
                    const bool is_sure = is_old && (is_current_ || !has_member_);
                    return then(std::unexpected(status_of(is_sure ? too_old() : outcome.error)));
                  }
                  const auto applied = kv::decode_revision_outcome(outcome.data);
                  await_applied(applied ? revision_of(*applied) : 0, deadline,
                                [this, then = std::move(then)]() mutable {
                                  has_begun_ = true;
                                  then({});
                                });
                });
}

Error GroupClient::too_old() const {
  const std::string needed = std::to_string(kv::version_of_revisions);
  return {Code::unsupported, "the group " + options_.name + " has version " + std::to_string(member_.version) +
                                 ", and clients of etcd need version " + needed +
                                 ": upgrade zraft on all its nodes, then run zraft upgrade " + options_.name};
}

// --- writes ---

void GroupClient::write(const Answers* caller, const kv::RevisionCommand& command, Then<kv::RevisionOutcome> then) {
  write_encoded(caller, encode(command), std::move(then));
}

void GroupClient::write_encoded(const Answers* caller, Bytes command, Then<kv::RevisionOutcome> then) {
  if (!needs_check(caller)) {
    return send(caller, identify(caller), std::move(command), deadline_of(caller), nullptr, std::move(then));
  }
  net::Propose wanted{.group = options_.name, .data = command};
  const auto has_left = std::make_shared<bool>(false);
  caller->set_cancel([has_left] { *has_left = true; });
  check(caller, std::move(wanted),
        [this, caller, has_left, data = std::move(command), then = std::move(then)](Result<Audited> may) mutable {
          if (!may) return then(std::unexpected(status_of(may.error())));
          if (!*has_left) {
            return send(caller, identify(caller), std::move(data), deadline_of(caller), std::move(*may),
                        std::move(then));
          }
          if (*may) (*may)(caller_has_left());
          then(std::unexpected(status_of(caller_has_left())));
        });
}

void GroupClient::write_allowed(const Answers* caller, const kv::RevisionCommand& command, Audited audited,
                                Then<kv::RevisionOutcome> then) {
  send(caller, identify(caller), encode(command), deadline_of(caller), std::move(audited), std::move(then));
}

void GroupClient::write_patiently(const Answers* caller, const kv::RevisionCommand& command,
                                  Then<kv::RevisionOutcome> then) {
  send(nullptr, identify(caller), encode(command), loop_.now() + patient_time, nullptr, std::move(then));
}

void GroupClient::send(const Answers* caller, const kv::Caller& who, Bytes&& command, Instant deadline, Audited audited,
                       Then<kv::RevisionOutcome>&& then) {
  const bool has_left = caller != nullptr && caller->has_call_ended();
  const auto write = std::make_shared<WriteInProgress>(deadline, std::move(audited), has_left);
  if (caller != nullptr) {
    caller->set_cancel([this, write, life = lifetime_.watch()] {
      write->has_left = true;
      if (!life.is_over()) writes_.cancel(write->number);
    });
  }
  if (has_begun_ && !has_left) return send_now(write, who, std::move(command), std::move(then));
  begin(deadline, [this, write, who, command = std::move(command), then = std::move(then)](auto begun) mutable {
    if (write->has_left) begun = std::unexpected(status_of(caller_has_left()));
    if (begun) return send_now(write, who, std::move(command), std::move(then));
    ++failed_writes_;
    if (write->audited) write->audited({Code::all_failed, begun.error().text});
    then(std::unexpected(std::move(begun.error())));
  });
}

void GroupClient::send_now(const std::shared_ptr<WriteInProgress>& write, const kv::Caller& who, Bytes&& command,
                           Then<kv::RevisionOutcome>&& then) {
  const auto attempt = [this, write](Bytes&& message, Then<kv::RevisionOutcome>&& done) {
    if (write->has_left) return done(std::unexpected(status_of(caller_has_left())));
    ++pending_writes_;
    write->number = writes_.write(std::move(message), write->deadline,
                                  [this, write, done = std::move(done)](const client::Outcome& outcome) mutable {
                                    --pending_writes_;
                                    if (write->audited) write->audited(error_in(outcome));
                                    take_outcome(outcome, write->deadline, done);
                                  });
  };
  send_as<kv::RevisionOutcome>(who, std::move(command), attempt, std::move(then));
}

void GroupClient::take_outcome(const client::Outcome& outcome, Instant deadline, Then<kv::RevisionOutcome>& then) {
  if (outcome.error.code != Code::ok) {
    ++failed_writes_;
    return then(std::unexpected(status_of(outcome.error)));
  }
  auto result = result_of(kv::decode_revision_outcome(outcome.data));
  if (const auto* denied = result ? std::get_if<kv::Denied>(&*result) : nullptr) {
    return then(std::unexpected(take_denial(*denied)));
  }
  const kv::Revision revision = result ? revision_of(*result) : 0;
  const auto* refusal = result ? std::get_if<kv::Refusal>(&*result) : nullptr;
  const bool needs_alarm = options_.raises_alarm && refusal != nullptr && refusal->why == kv::Refusal::Why::no_space;
  if (!needs_alarm && tell_at_once(revision, deadline)) return then(std::move(result));
  auto answer = [result = std::move(result), then = std::move(then)]() mutable { then(std::move(result)); };
  needs_alarm ? raise_alarm(deadline, std::move(answer)) : await_applied(revision, deadline, std::move(answer));
}

void GroupClient::raise_alarm(Instant deadline, std::move_only_function<void()> then) {
  const kv::SetAlarm alarm{.member = member_.self.value, .is_raised = true};
  send(nullptr, identify(nullptr), encode(kv::RevisionCommand(alarm)), deadline, nullptr,
       [this, alarm, then = std::move(then)](const auto& outcome) mutable {
         if (outcome && alarms_.empty()) alarms_ = {alarm.member};
         then();
       });
}

bool GroupClient::tell_at_once(kv::Revision revision, Instant deadline) {
  const bool may_lag = revision > applied_here_ && has_member_ && !leads();
  if (may_lag && loop_.now() + time_of_lagging_member < deadline) return false;
  told_ = std::max(told_, revision);
  return true;
}

// `told_` rises only after the wait, so reads at this member need not wait for the revision meanwhile.
void GroupClient::await_applied(kv::Revision revision, Instant deadline, std::move_only_function<void()> then) {
  if (tell_at_once(revision, deadline)) return then();
  unapplied_.push_back({.revision = revision, .then = std::move(then)});
  if (!is_catching_up_) catch_up();
}

// A follower learns of a commit with the next heartbeat. This read makes the leader send a heartbeat now.
void GroupClient::catch_up() {
  is_catching_up_ = true;
  ask_member(encode(kv::RevisionQuery(kv::ReadOverview{})), net::Consistency::follower, loop_.now() + request_time,
             [this, asked_for = unapplied_.size()](const std::optional<Answer>& answer) {
               std::vector<Unapplied> all = std::exchange(unapplied_, {});
               for (std::size_t at = 0; at < all.size(); ++at) {
                 if (answer && at >= asked_for && all[at].revision > applied_here_) {
                   unapplied_.push_back(std::move(all[at]));
                   continue;
                 }
                 told_ = std::max(told_, all[at].revision);
                 all[at].then();
               }
               is_catching_up_ = false;
               if (!unapplied_.empty()) catch_up();
             });
}

// --- reads ---

void GroupClient::read(const Answers* caller, const kv::RevisionQuery& query, Then<kv::RevisionAnswer> then) {
  check_and_ask(caller, query, &GroupClient::ask_linearizable, std::move(then));
}

void GroupClient::read_allowed(const Answers* caller, const kv::RevisionQuery& query, Then<kv::RevisionAnswer> then) {
  ask_as(identify(caller), encode(query), deadline_of(caller), &GroupClient::ask_linearizable, std::move(then));
}

void GroupClient::read_here(const Answers* caller, const kv::RevisionQuery& query, Then<kv::RevisionAnswer> then) {
  check_and_ask(caller, query, &GroupClient::ask_here, std::move(then));
}

void GroupClient::read_newest(const Answers* caller, const kv::RevisionQuery& query, Then<kv::RevisionAnswer> then) {
  check_and_ask(caller, query, &GroupClient::ask_newest_or_here, std::move(then));
}

void GroupClient::ask_hold(const kv::Hold& hold, Then<kv::RevisionAnswer> then) {
  const auto send = [this](Bytes&& message, Then<kv::RevisionAnswer>&& done) {
    net::Query request{.group = options_.name, .consistency = net::Consistency::stale, .data = std::move(message)};
    client_.ask(options_.own_address, std::move(request), loop_.now() + (is_current_ ? request_time : time_to_catch_up),
                [this, done = std::move(done)](const net::Reply& reply) mutable {
                  const auto* data = std::get_if<net::Data>(&reply.body);
                  if (reply.error.code != Code::ok) return done(std::unexpected(status_of(reply.error)));
                  Answer answer = result_of(kv::decode_revision_answer(data == nullptr ? BytesView() : data->data));
                  const auto* denied = answer ? std::get_if<kv::Denied>(&*answer) : nullptr;
                  denied == nullptr ? done(std::move(answer)) : done(std::unexpected(take_denial(*denied)));
                });
  };
  send_as<kv::RevisionAnswer>(identify(nullptr), encode(kv::RevisionQuery(hold)), send, std::move(then));
}

void GroupClient::check_and_ask(const Answers* caller, const kv::RevisionQuery& query, Ask ask,
                                Then<kv::RevisionAnswer> then) {
  Bytes data = encode(query);
  const Instant deadline = deadline_of(caller);
  if (!needs_check(caller)) {
    return ask_as(identify(caller), std::move(data), deadline, ask, std::move(then));
  }
  net::Query wanted{.group = options_.name, .data = data};
  check(caller, std::move(wanted),
        [this, who = identify(caller), deadline, data = std::move(data), ask,
         then = std::move(then)](const Result<Audited>& may) mutable {
          if (!may) return then(std::unexpected(status_of(may.error())));
          ask_as(who, std::move(data), deadline, ask, std::move(then));
        });
}

void GroupClient::ask_as(const kv::Caller& who, Bytes&& query, Instant deadline, Ask ask,
                         Then<kv::RevisionAnswer> then) {
  const auto send = [this, deadline, ask](Bytes&& message, Then<kv::RevisionAnswer>&& done) {
    (this->*ask)(std::move(message), deadline, std::move(done));
  };
  send_as<kv::RevisionAnswer>(who, std::move(query), send, std::move(then));
}

void GroupClient::ask_linearizable(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  if (has_begun_) return ask_newest(std::move(query), deadline, std::move(then));
  begin(deadline, [this, deadline, query = std::move(query), then = std::move(then)](auto begun) mutable {
    if (!begun) return then(std::unexpected(std::move(begun.error())));
    ask_newest(std::move(query), deadline, std::move(then));
  });
}

void GroupClient::ask_newest_or_here(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  begin(deadline, [this, deadline, query = std::move(query), then = std::move(then)](auto begun) mutable {
    if (!begun) return then(std::unexpected(std::move(begun.error())));
    ask_member(Bytes(query), net::Consistency::follower, deadline,
               [this, deadline, query, then = std::move(then)](std::optional<Answer> answer) mutable {
                 answer ? then(std::move(*answer)) : ask_here(std::move(query), deadline, std::move(then));
               });
  });
}

void GroupClient::ask_newest(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  if (!has_member_ || leads()) return ask_leader(std::move(query), deadline, std::move(then));
  ask_member(Bytes(query), net::Consistency::follower, deadline,
             [this, deadline, query, then = std::move(then)](std::optional<Answer> answer) mutable {
               answer ? then(std::move(*answer)) : ask_leader(std::move(query), deadline, std::move(then));
             });
}

// A bounded read with the longest bound contacts the leader only once after the member starts. An unknown token is
// retried at the leader, because the member may lag.
void GroupClient::ask_here(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  ask_member(Bytes(query), net::Consistency::bounded, deadline,
             [this, deadline, query, then = std::move(then)](std::optional<Answer> answer) mutable {
               if (answer && !*answer && answer->error().denial == kv::Denial::invalid_token) answer.reset();
               answer ? then(std::move(*answer)) : ask_leader(std::move(query), deadline, std::move(then));
             });
}

void GroupClient::ask_member(Bytes&& query, net::Consistency consistency, Instant deadline,
                             std::move_only_function<void(std::optional<Answer>)> then) {
  net::Query request{.group = options_.name,
                     .consistency = consistency,
                     .data = std::move(query),
                     .staleness_max_ms = consistency == net::Consistency::bounded ? UINT32_MAX : 0};
  client_.ask(options_.own_address, std::move(request), deadline_of_member(deadline),
              [this, least = told_, then = std::move(then)](const net::Reply& reply) mutable {
                // An error of the state machine has Data too, and counts as an answer: every member would agree.
                if (!std::holds_alternative<net::Data>(reply.body)) return then(std::nullopt);
                Answer answer = take_answer(reply);
                const kv::Revision revision = answer ? revision_of(*answer) : 0;
                applied_here_ = std::max(applied_here_, revision);
                if (revision != 0 && revision < least) return then(std::nullopt);
                is_current_ = true;
                then(std::move(answer));
              });
}

void GroupClient::ask_leader(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  client_.query(std::move(query), net::Consistency::linearizable, deadline,
                [this, then = std::move(then)](const client::Outcome& outcome) mutable {
                  then(take_answer(outcome.error, outcome.data));
                });
}

GroupClient::Answer GroupClient::take_answer(const Error& error, BytesView data) {
  if (error.code != Code::ok) return std::unexpected(status_of(error));
  Answer answer = result_of(kv::decode_revision_answer(data));
  if (const auto* denied = answer ? std::get_if<kv::Denied>(&*answer) : nullptr) {
    return std::unexpected(take_denial(*denied));
  }
  if (answer) told_ = std::max(told_, revision_of(*answer));
  if (const auto* alarms = answer ? std::get_if<kv::Alarms>(&*answer) : nullptr) alarms_ = alarms->members;
  return answer;
}

GroupClient::Answer GroupClient::take_answer(const net::Reply& reply) {
  const auto* data = std::get_if<net::Data>(&reply.body);
  Answer answer = take_answer(reply.error, data == nullptr ? BytesView() : BytesView(data->data));
  const kv::Revision revision = answer ? revision_of(*answer) : 0;
  if (data == nullptr || revision <= 0) return answer;
  // Builds that do not report the index have only groups whose revisions are log indexes.
  answered_ = {revision, data->index == raft::Index{} ? raft::Index{kv::version_of(revision)} : data->index};
  return answer;
}

// --- this member ---

void GroupClient::learn_member(std::move_only_function<void()> then) {
  const Instant deadline = loop_.now() + refresh_interval;
  const auto take = [this](const net::Reply& reply) {
    const auto* status = std::get_if<net::Status>(&reply.body);
    if (status == nullptr || status->peers.empty()) return false;
    // Ignores a removed member, which knows no other members, and a stopped member, which knows no leader.
    const net::PeerStatus& there = status->peers.front();
    if (there.membership.members.empty() || there.role == "stopped") return false;
    // A different group id means that the group was destroyed, and then created or restored again.
    const bool is_another = member_.group_id.value != 0 && member_.group_id != there.group_id;
    if (is_another) {
      has_begun_ = false;
      is_replaced_ = true;
      ++generation_;
      committed_ = {};
      told_ = applied_here_ = 0;
      answered_ = {};
      alarms_.clear();
      may_have_authentication_ = false;
      accounts_ = {};
      client_.forget_term();
      writes_.forget_session();
    }
    member_ = there;
    cluster_id_ = cluster_note_of(there).id;
    if (reply.leader.empty()) client_.learn(*status);  // otherwise the leader is not where the membership says
    learnt_ = loop_.now();
    return true;
  };
  client_.ask(options_.own_address, net::GetStatus{options_.name}, deadline,
              [this, deadline, take, then = std::move(then)](const net::Reply& reply) mutable {
                has_member_ = take(reply);
                const auto* own = std::get_if<net::Status>(&reply.body);
                absence_ = has_member_ || own == nullptr || own->peers.empty() ? "" : own->peers.front().problem;
                const std::string node = has_member_ ? std::string() : another_node();
                if (node.empty()) return then();
                client_.ask(node, net::GetStatus{options_.name}, deadline,
                            [this, take, then = std::move(then)](const net::Reply& other) mutable {
                              does_leader_tell_ = take(other);
                              then();
                            });
              });
}

// Returns the leader's node. If the leader is unknown or its node has no member either, returns the other known nodes
// in turn. Returns an empty string if no other node is known.
std::string GroupClient::another_node() {
  if (does_leader_tell_ && !client_.leader().empty()) return client_.leader();
  const std::vector<std::string>& nodes = client_.hosts();  // the first host is this node
  return nodes.size() == 1 ? std::string() : nodes[1 + next_node_++ % (nodes.size() - 1)];
}

kv::RevisionQuery GroupClient::query_of_alarms() const {
  const bool has_alarms = member_.version >= kv::version_of_alarms && member_.backend.starts_with("memory");
  return has_alarms ? kv::RevisionQuery(kv::ReadAlarms{}) : kv::ReadOverview{};
}

void GroupClient::await_ready(std::move_only_function<void()> then) {
  learn_member([this, then = std::move(then)]() mutable {
    read(nullptr, query_of_alarms(), [this, then = std::move(then)](const auto& /*answer*/) mutable {
      read_here(nullptr, kv::ReadOverview{}, [this, then = std::move(then)](const auto& /*answer*/) mutable {
        if (has_member_ && problem().empty()) return learn_member(std::move(then));
        loop_.wake_at(loop_.now() + time_of_lagging_member,
                      [this, life = lifetime_.watch(), then = std::move(then)]() mutable {
                        if (!life.is_over()) await_ready(std::move(then));
                      });
      });
    });
  });
}

void GroupClient::refresh() {
  const auto again = [this] {
    const bool is_lagging = has_member_ && !is_current_ && !member_.leader.empty();
    loop_.wake_at(loop_.now() + (is_lagging ? refresh_interval_while_lagging : refresh_interval),
                  [this, life = lifetime_.watch()] {
                    if (!life.is_over()) refresh();
                  });
  };
  learn_member([this, again] {
    // Begins the history of a replacement group here, because waiting watches send no request that would begin it.
    if (is_used_ && std::exchange(is_replaced_, false)) {
      begin(loop_.now() + request_time, [this](const auto& begun) {
        is_replaced_ = is_replaced_ || (!begun && begun.error().code == Status::Code::unavailable);
      });
    }
    is_stalled_ = member_.applied < std::exchange(committed_, member_.commit);
    if (!has_member_) return again();
    // If the store denies this query, this node learns that authentication is on.
    Bytes query = encode(query_of_alarms());
    if (may_have_authentication_) query = kv::signed_by(identify(nullptr), query);
    ask_member(std::move(query), net::Consistency::bounded, loop_.now() + request_time,
               [this, again](const std::optional<Answer>& answer) {
                 is_current_ = answer.has_value();
                 again();
               });
  });
}

std::string GroupClient::leader_problem() const {
  if (learnt_ == Instant{} || loop_.now() - learnt_ > silence_max) {
    return "no member of the group " + options_.name + " answers";
  }
  return member_.leader.empty() ? "the group " + options_.name + " has no leader" : "";
}

std::string GroupClient::problem() const {
  if (std::string why = leader_problem(); !why.empty()) return why;
  return has_member_ && !is_current_ ? "this member of the group " + options_.name + " is catching up" : "";
}

}  // namespace zraft::etcd
