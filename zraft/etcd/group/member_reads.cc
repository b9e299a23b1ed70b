// SPDX-License-Identifier: Apache-2.0
//
// See member_reads.h.
#include "zraft/etcd/group/member_reads.h"

#include <algorithm>
#include <utility>

#include "zraft/etcd/group/statuses.h"

namespace zraft::etcd {
namespace {

constexpr Duration time_of_current_member = Duration::seconds(1);
constexpr Duration time_of_lagging_member = Duration::milliseconds(100);

// True for errors that are specific to one node, so that another node may succeed.
bool is_of_this_node(Code code) { return code == Code::not_found || code == Code::stopped || code == Code::loading; }

BytesView data_of(const net::Reply& reply) {
  const auto* data = std::get_if<net::Data>(&reply.body);
  return data == nullptr ? BytesView() : BytesView(data->data);
}

}  // namespace

void MemberReads::ask_newest(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  if (!status_.has_member() || status_.leads()) return ask_leader(std::move(query), deadline, std::move(then));
  ask_member(Bytes(query), net::Consistency::follower, deadline,
             [this, deadline, query, then = std::move(then)](std::optional<StoreAnswer> answer) mutable {
               answer ? then(std::move(*answer)) : ask_leader(std::move(query), deadline, std::move(then));
             });
}

void MemberReads::ask_leader(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  client_.query(std::move(query), net::Consistency::linearizable, deadline,
                [this, then = std::move(then)](const client::Outcome& outcome) mutable {
                  if (outcome.error.code != Code::ok) status_.doubt();
                  then(take_answer(outcome.error, outcome.data));
                });
}

// A bounded read with the longest bound contacts the leader only once after the member starts. An unknown token is
// retried at the leader, because the member may lag.
void MemberReads::ask_here(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  ask_member(Bytes(query), net::Consistency::bounded, deadline,
             [this, deadline, query, then = std::move(then)](std::optional<StoreAnswer> answer) mutable {
               const bool is_final = answer && (*answer || answer->error().denial != kv::Denial::invalid_token);
               is_final ? then(std::move(*answer)) : ask_leader(std::move(query), deadline, std::move(then));
             });
}

void MemberReads::ask_newest_or_here(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  ask_member(Bytes(query), net::Consistency::follower, deadline,
             [this, deadline, query, then = std::move(then)](std::optional<StoreAnswer> answer) mutable {
               answer ? then(std::move(*answer)) : ask_here(std::move(query), deadline, std::move(then));
             });
}

void MemberReads::ask_stale(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  net::Query request{.group = options_.name, .consistency = net::Consistency::stale, .data = std::move(query)};
  client_.ask(
      options_.own_address, std::move(request), deadline,
      [this, then = std::move(then)](const net::Reply& reply) mutable { then(decode(reply.error, data_of(reply))); });
}

// A member waits for an entry of the log, and a watch for a revision. The two are different numbers, so only an earlier
// answer tells which entry to wait after. A member that applies nothing looks like a quiet store, hence the doubt.
void MemberReads::ask_after_change(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then) {
  const net::QueryChanges request{.group = options_.name, .after = shown_.answered_index, .data = std::move(query)};
  const bool cannot_follow = status_.has_member() && !status_.follows();
  const bool has_leader = !status_.member().leader.empty() && !client_.leader().empty();
  status_.doubt();
  client_.ask(cannot_follow && has_leader ? client_.leader() : options_.own_address, request, deadline,
              [this, request, deadline, then = std::move(then)](const net::Reply& reply) mutable {
                const std::string leader = client_.leader();
                const bool is_elsewhere = is_of_this_node(reply.error.code) && !leader.empty() &&
                                          leader != options_.own_address && loop_.now() < deadline;
                if (!is_elsewhere) return then(take_answer(reply));
                client_.ask(leader, request, deadline, [this, then = std::move(then)](const net::Reply& other) mutable {
                  then(take_answer(other));
                });
              });
}

void MemberReads::ask_member(Bytes&& query, net::Consistency consistency, Instant deadline,
                             MoveOnlyFunction<void(std::optional<StoreAnswer>)> then) {
  net::Query request{.group = options_.name,
                     .consistency = consistency,
                     .data = std::move(query),
                     .staleness_max_ms = consistency == net::Consistency::bounded ? UINT32_MAX : 0};
  const Instant now = loop_.now();
  const Duration time = status_.is_current() ? time_of_current_member : time_of_lagging_member;
  client_.ask(options_.own_address, std::move(request), now + std::min(time, (deadline - now) / 2),
              [this, least = shown_.told, then = std::move(then)](const net::Reply& reply) mutable {
                // An error of the state machine has Data too, and counts as an answer: every member would agree.
                std::optional<StoreAnswer> answer;
                if (std::holds_alternative<net::Data>(reply.body)) answer = take_answer(reply);
                const kv::Revision revision = answer && *answer ? revision_in(**answer) : 0;
                shown_.applied_here = std::max(shown_.applied_here, revision);
                if (revision != 0 && revision < least) answer.reset();
                answer ? status_.note_current() : status_.doubt();
                then(std::move(answer));
              });
}

// --- the revisions of writes ---

bool MemberReads::tell_at_once(kv::Revision revision, Instant deadline) {
  const bool may_lag = revision > shown_.applied_here && status_.has_member() && !status_.leads();
  if (may_lag && loop_.now() + time_of_lagging_member < deadline) return false;
  shown_.told = std::max(shown_.told, revision);
  return true;
}

// told() rises only after the wait, so reads at this member need not wait for the revision meanwhile.
void MemberReads::await_applied(kv::Revision revision, Instant deadline, MoveOnlyFunction<void()> then) {
  if (tell_at_once(revision, deadline)) return then();
  unapplied_.push_back({.revision = revision, .then = std::move(then)});
  if (!is_catching_up_) catch_up();
}

// A follower learns of a commit with the next heartbeat. This read makes the leader send a heartbeat now.
void MemberReads::catch_up() {
  is_catching_up_ = true;
  ask_member(encode(kv::RevisionQuery(kv::ReadOverview{})), net::Consistency::follower, loop_.now() + request_time,
             [this, asked_for = unapplied_.size()](const std::optional<StoreAnswer>& answer) {
               std::vector<Unapplied> all = std::exchange(unapplied_, {});
               for (std::size_t at = 0; at < all.size(); ++at) {
                 if (answer && at >= asked_for && all[at].revision > shown_.applied_here) {
                   unapplied_.push_back(std::move(all[at]));
                   continue;
                 }
                 shown_.told = std::max(shown_.told, all[at].revision);
                 all[at].then();
               }
               is_catching_up_ = false;
               if (!unapplied_.empty()) catch_up();
             });
}

// --- answers ---

void MemberReads::note_alarm(std::uint64_t member) {
  if (shown_.alarms.empty()) shown_.alarms = {member};
}

// A denial of the caller, unlike that of a change, shows that authentication is on. A wrong guess costs a signature.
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
  if (answer) shown_.told = std::max(shown_.told, revision_in(*answer));
  if (const auto* alarms = answer ? std::get_if<kv::Alarms>(&*answer) : nullptr) shown_.alarms = alarms->members;
  return answer;
}

StoreAnswer MemberReads::take_answer(const net::Reply& reply) {
  StoreAnswer answer = take_answer(reply.error, data_of(reply));
  const kv::Revision revision = answer ? revision_in(*answer) : 0;
  const auto* data = std::get_if<net::Data>(&reply.body);
  if (data == nullptr || revision <= 0) return answer;
  shown_.answered = revision;
  // Builds that do not report the index have only groups whose revisions are log indexes.
  shown_.answered_index = data->index == raft::Index{} ? raft::Index{kv::number_of(revision)} : data->index;
  return answer;
}

}  // namespace zraft::etcd
