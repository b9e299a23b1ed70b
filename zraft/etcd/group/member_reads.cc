// SPDX-License-Identifier: Apache-2.0
//
// See member_reads.h.
#include "zraft/etcd/group/member_reads.h"

#include <algorithm>
#include <utility>

#include "zraft/etcd/group/statuses.h"

namespace zraft::etcd {
namespace {

// If this node's member is known to lag, the time that a read waits for it is divided by this number.
constexpr std::int64_t share_of_lagging_member = 10;
constexpr std::int64_t share_of_keyless_answer = 4;

// True for errors that are specific to one node, so that another node may succeed.
bool is_of_this_node(Code code) { return code == Code::not_found || code == Code::stopped || code == Code::loading; }

BytesView data_of(const net::Reply& reply) {
  const auto* data = std::get_if<net::Data>(&reply.body);
  return data == nullptr ? BytesView() : BytesView(data->data);
}

}  // namespace

MemberReads::MemberReads(node::Loop& loop, client::AsyncClient& client, const GroupOptions& options,
                         MemberStatus& status)
    : loop_(loop), client_(client), options_(options), status_(status) {
  status_.listen(lifetime_.watch(), [this] {
    if (!status_.is_cut_off()) return;
    for (auto& [number, read] : forwarded_) take_back(number, read);
  });
}

// Returns the time at which a read stops waiting for this node's member. It is early enough that the leader can still
// be asked before `deadline`.
Instant MemberReads::end_of_try(Instant deadline) const {
  const Instant now = loop_.now();
  const Duration time =
      status_.is_current() ? options_.step_timeout() : options_.step_timeout() / share_of_lagging_member;
  return now + std::min(time, (deadline - now) / 2);
}

void MemberReads::ask_newest(Question&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  if (!status_.has_member() || status_.leads()) return ask_leader(std::move(query), deadline, std::move(then));
  ask_member(Question(query), net::Consistency::follower, end_of_try(deadline),
             [this, deadline, query, then = std::move(then)](std::optional<StoreAnswer> answer) mutable {
               answer ? then(std::move(*answer)) : ask_leader(std::move(query), deadline, std::move(then));
             });
}

void MemberReads::ask_leader(Question&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  client_.query(
      std::move(query.query), net::Consistency::linearizable, deadline,
      [this, then = std::move(then)](const client::Outcome& outcome) mutable {
        if (outcome.error.code != Code::ok) status_.suspect();
        then(take_answer(outcome.error, outcome.data));
      },
      std::move(query.requesters));
}

// Sends the query to this node's member. Falls back to `other` if the member does not answer, lags, or does not know
// the client's authentication token. The read allows the maximum staleness, so the member needs to hear from the leader
// only once after it starts.
void MemberReads::ask_member_or(Ask other, Question&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  auto take = [this, other, deadline, query, then = std::move(then)](std::optional<StoreAnswer> answer) mutable {
    const bool is_final = answer && (*answer || answer->error().denial != kv::Denial::invalid_token);
    is_final ? then(std::move(*answer)) : (this->*other)(std::move(query), deadline, std::move(then));
  };
  ask_member(std::move(query), net::Consistency::bounded, end_of_try(deadline), std::move(take));
}

void MemberReads::ask_here(Question&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  ask_member_or(&MemberReads::ask_leader, std::move(query), deadline, std::move(then));
}

void MemberReads::ask_local(Question&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  ask_member_or(&MemberReads::forward_local, std::move(query), deadline, std::move(then));
}

// If the leader's revision is newer than highest_revision(), waits briefly for this node's member to apply it. After
// that wait, the answer reports highest_revision() in place of the leader's revision, even if the member still lags.
void MemberReads::ask_leader_keyless(Question&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  if (!status_.has_member() || status_.leads()) return ask_leader(std::move(query), deadline, std::move(then));
  auto take = [this, then = std::move(then)](const client::Outcome& outcome) mutable {
    if (outcome.error.code != Code::ok) status_.suspect();
    StoreAnswer answer = decode(outcome.error, outcome.data);
    if (!answer || revision_in(*answer) <= highest_revision()) return then(std::move(answer));
    const Instant until = loop_.now() + options_.step_timeout() / share_of_keyless_answer;
    const Bytes overview = encode(kv::RevisionQuery(kv::ReadOverview{}));
    const kv::Revision wanted = revision_in(*answer);
    auto tell = [this, answer = std::move(answer), then = std::move(then)](const auto& /*overview*/) mutable {
      std::visit([this](auto& any) { any.revision = highest_revision(); }, *answer);
      then(std::move(answer));
    };
    ask_member({overview, {}}, net::Consistency::bounded, until,
               [this, until, overview, wanted, tell = std::move(tell)](const auto& here) mutable {
                 if (!here || wanted <= highest_revision()) return tell(here);
                 ask_member({overview, {}}, net::Consistency::follower, until, std::move(tell));
               });
  };
  client_.query(std::move(query.query), net::Consistency::linearizable, deadline, std::move(take),
                std::move(query.requesters));
}

void MemberReads::forward_local(Question&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  const std::uint64_t number = ++last_forwarded_;
  Forwarded& read = forwarded_.try_emplace(number, query, std::move(then)).first->second;
  read.request = client_.query(
      std::move(query.query), net::Consistency::linearizable, deadline,
      [this, number](const client::Outcome& outcome) {
        auto ended = forwarded_.extract(number);
        if (outcome.error.code != Code::ok) status_.suspect();
        if (ended) ended.mapped().then(take_answer(outcome.error, outcome.data));
      },
      std::move(query.requesters));
  if (status_.is_cut_off()) take_back(number, read);
}

// Retries a forwarded read at this node's member, because the node is cut off from the leader. If the member refuses or
// denies the read, the read keeps waiting for the leader: the member may only lack a recent revision or token.
void MemberReads::take_back(std::uint64_t number, Forwarded& read) {
  if (std::exchange(read.asks_member, true)) return;
  const auto take = [this, number](std::optional<StoreAnswer> answer) {
    if (!status_.is_cut_off() || !answer || !*answer || std::holds_alternative<kv::Refusal>(**answer)) return;
    auto ended = forwarded_.extract(number);
    if (!ended) return;
    client_.cancel(ended.mapped().request);
    ended.mapped().then(std::move(*answer));
  };
  ask_member(std::move(read.query), net::Consistency::bounded, loop_.now() + options_.step_timeout(), take,
             /*may_lag=*/true);
}

void MemberReads::ask_stale(Question&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  net::Query request{.group = options_.name, .consistency = net::Consistency::stale, .data = std::move(query.query)};
  client_.ask(
      options_.own_address, std::move(request), deadline,
      [this, then = std::move(then)](const net::Reply& reply) mutable { then(decode(reply.error, data_of(reply))); },
      std::move(query.requesters));
}

// A member can wait only for a log index, not for a revision. So the request waits for the first change after the log
// index of the last answer. If no change comes, the store may be idle or the member may be stuck. To tell these apart,
// this function also schedules a status check.
void MemberReads::ask_after_change(Question&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  const net::QueryChanges request{
      .group = options_.name, .after = shown_.answered_index, .data = std::move(query.query)};
  const bool cannot_follow = status_.has_member() && !status_.follows();
  const bool asks_leader = cannot_follow && !status_.member().leader.empty();
  status_.suspect();
  (client_.*(asks_leader ? &client::AsyncClient::ask_for_leader : &client::AsyncClient::ask))(
      options_.own_address, request, deadline,
      [this, request, deadline, requesters = query.requesters,
       then = std::move(then)](const net::Reply& reply) mutable {
        const std::string leader = client_.leader();
        const bool is_elsewhere = is_of_this_node(reply.error.code) && !leader.empty() &&
                                  leader != options_.own_address && loop_.now() < deadline;
        if (!is_elsewhere) return then(take_answer(reply));
        client_.ask(
            leader, request, deadline,
            [this, then = std::move(then)](const net::Reply& other) mutable { then(take_answer(other)); },
            std::move(requesters));
      },
      query.requesters);
}

void MemberReads::ask_member(Question&& query, net::Consistency consistency, Instant deadline,
                             MoveOnlyFunction<void(std::optional<StoreAnswer>)> then, bool may_lag) {
  net::Query request{.group = options_.name,
                     .consistency = consistency,
                     .data = std::move(query.query),
                     .staleness_max_ms = consistency == net::Consistency::bounded ? UINT32_MAX : 0};
  client_.ask(
      options_.own_address, std::move(request), deadline,
      [this, may_lag, least = shown_.highest, then = std::move(then)](const net::Reply& reply) mutable {
        if (reply.error.code == Code::denied) return then(take_answer(reply));
        // If the state machine itself returns an error, the reply's body is still net::Data. Such an error is a final
        // answer, because every member would return the same error.
        std::optional<StoreAnswer> answer;
        if (std::holds_alternative<net::Data>(reply.body)) answer = take_answer(reply);
        const kv::Revision revision = answer && *answer ? revision_in(**answer) : 0;
        shown_.applied_here = std::max(shown_.applied_here, revision);
        const bool lags = revision != 0 && revision < least;
        answer && !lags ? status_.note_current() : status_.suspect();
        if (lags && !may_lag) answer.reset();
        then(std::move(answer));
      },
      std::move(query.requesters));
}

// --- answers ---

void MemberReads::note_alarm(std::uint64_t member) {
  if (shown_.alarms.empty()) shown_.alarms = {member};
}

// Returns the status for a denial. A denial of the caller's identity or rights also sets may_have_authentication().
// Other denials, such as `user_exists`, occur without authentication too. Setting the flag wrongly is harmless:
// requests then only name their user needlessly.
Status MemberReads::take_denial(const kv::Denied& denied) {
  if (denied.why <= kv::Denial::no_permission) shown_.may_have_authentication = true;
  return status_of(denied.why);
}

StoreAnswer MemberReads::decode(const Error& error, BytesView data) {
  if (error.code != Code::ok) return std::unexpected(status_of(error));
  auto answer = kv::decode_revision_answer(data);
  if (!answer) return std::unexpected(status_of(answer.error()));
  if (const auto* denied = std::get_if<kv::Denied>(&*answer)) return std::unexpected(take_denial(*denied));
  return std::move(*answer);
}

StoreAnswer MemberReads::take_answer(const Error& error, BytesView data) {
  StoreAnswer answer = decode(error, data);
  if (answer) shown_.highest = std::max(shown_.highest, revision_in(*answer));
  if (const auto* alarms = answer ? std::get_if<kv::Alarms>(&*answer) : nullptr) shown_.alarms = alarms->members;
  return answer;
}

StoreAnswer MemberReads::take_answer(const net::Reply& reply) {
  StoreAnswer answer = take_answer(reply.error, data_of(reply));
  const kv::Revision revision = answer ? revision_in(*answer) : 0;
  const auto* data = std::get_if<net::Data>(&reply.body);
  if (data == nullptr || revision <= 0) return answer;
  shown_.answered = revision;
  // An older zraft build does not report the log index. The revision is used instead, because such a build uses log
  // indexes as revisions.
  shown_.answered_index = data->index == raft::Index{} ? raft::Index{kv::number_of(revision)} : data->index;
  return answer;
}

}  // namespace zraft::etcd
