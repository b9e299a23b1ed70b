// SPDX-License-Identifier: Apache-2.0
//
// See lock_calls.h.
#include "zraft/etcd/calls/lock_calls.h"

#include <memory>
#include <optional>
#include <utility>

#include "zraft/base/move_only_function.h"
#include "zraft/etcd/calls/store_results.h"
#include "zraft/etcd/calls/unary_call.h"
#include "zraft/etcd/group/candidate.h"
#include "zraft/etcd/group/operations.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/etcd/messages/election.pb.h"
#include "zraft/etcd/messages/lock.pb.h"
#include "zraft/etcd/messages/messages.h"

namespace zraft::etcd {
namespace {

namespace locks = ::v3lockpb;
namespace elections = ::v3electionpb;

const Status nobody_leads{Status::Code::unknown, "election: no leader"};
const Status is_not_leader{Status::Code::unknown, "election: not leader"};
const Status no_leader_given{Status::Code::unknown, "\"leader\" field must be provided"};

Bytes value_of(const locks::LockRequest&) { return {}; }
Bytes value_of(const elections::CampaignRequest& request) { return request.value(); }

void fill_place(locks::LockResponse& answer, const Bytes&, Candidate::Place&& place) {
  answer.set_key(std::move(place.key));
}
void fill_place(elections::CampaignResponse& answer, const Bytes& name, Candidate::Place&& place) {
  elections::LeaderKey& leader = *answer.mutable_leader();
  leader.set_name(name);
  leader.set_key(std::move(place.key));
  leader.set_rev(place.create_revision.value);
  leader.set_lease(place.lease);
}

// Resolves the call's token to a user name, and stores the name in the call. Later permission checks use that name,
// because the token may expire while the client waits for the lock.
void prove_user(GroupClient& group, const std::shared_ptr<Answers>& answers, const node::Lifetime& call,
                node::Task then) {
  if (answers->token().empty()) return then();
  group.callers().admit(*answers, {.rank = kv::Needs::Rank::current_user},
                        [answers, life = call.watch(), then = std::move(then)](const auto& admitted) mutable {
                          if (life.is_over()) return;
                          if (!admitted) return answers->finish(admitted.error());
                          if (admitted->is_on) answers->set_proved_user(admitted->user);
                          then();
                        });
}

// A Lock or Campaign call. It is answered when the client holds the lock or wins the election. If the client cancels
// the call before then, it is removed from the queue of waiting clients.
template <class Request, class Answer>
class QueueCall final : public Call {
 public:
  QueueCall(GroupClient& group, WatchHub& hub, std::shared_ptr<Answers> answers)
      : group_(group), hub_(hub), answers_(std::move(answers)) {}

  void on_message(const google::protobuf::Message& message) override {
    prove_user(group_, answers_, lifetime_, [this, request = static_cast<const Request&>(message)] { queue(request); });
  }

 private:
  // Ends the call only if the client may no longer write the lock's keys. Clients do not retry this call, so the loss
  // of an unrelated right must not end it.
  void check_right() {
    const kv::RevisionCommand leaving = only(kv::DeleteOperation{.keys = {.key = prefix_}});
    const Result<> may = group_.callers().decide(*answers_, net::Propose{group_.options().name, encode(leaving)});
    if (!may) answers_->finish(status_of(may.error()));
  }
  void queue(const Request& request) {
    prefix_ = keys_of_candidates(request.name()).key;
    subscription_ = group_.callers().role_subscribers().add([this](const roles::HasLost& has_lost) {
      if (answers_->client() != nullptr && has_lost(*answers_->client())) check_right();
    });
    candidate_.emplace(
        group_, hub_, answers_,
        Candidate::Campaign{.name = request.name(), .lease = request.lease(), .value = value_of(request)},
        [this, name = request.name()](std::expected<Candidate::Won, Status> won) {
          if (!won) return answers_->finish(won.error());
          auto answer = answer_at<Answer>(group_, won->revision);
          fill_place(answer, name, std::move(won->place));
          answers_->send(answer);
          answers_->finish({});
        });
  }

  GroupClient& group_;
  WatchHub& hub_;
  const std::shared_ptr<Answers> answers_;
  Bytes prefix_;
  std::shared_ptr<void> subscription_;
  std::optional<Candidate> candidate_;
  node::Lifetime lifetime_;
};

// Writes the operations. If their condition fails, the call ends with `refusal`, or succeeds if `refusal` is ok.
template <class Answer>
void write(GroupClient& group, const kv::Txn& operations, const Status& refusal, const Reply<Answer>& reply) {
  group.write(reply.caller(), operations, [&group, refusal, reply](const auto& outcome) {
    if (!outcome) return reply.refuse(outcome.error());
    if (const auto* refused = std::get_if<kv::Refusal>(&*outcome)) return reply.refuse(refusal_of(*refused));
    const auto& result = std::get<kv::TxnResult>(*outcome);
    if (!result.has_held && refusal.code != Status::Code::ok) return reply.refuse(refusal);
    reply(answer_at<Answer>(group, result.revision));
  });
}

void unlock(GroupClient& group, const locks::UnlockRequest& request, const Reply<locks::UnlockResponse>& reply) {
  if (request.key().empty()) return reply.refuse({Status::Code::unknown, statuses::no_key.text});
  write(group, only(kv::DeleteOperation{.keys = {.key = request.key()}}), {}, reply);
}

void proclaim(GroupClient& group, const elections::ProclaimRequest& request,
              const Reply<elections::ProclaimResponse>& reply) {
  if (!request.has_leader()) return reply.refuse(no_leader_given);
  const elections::LeaderKey& leader = request.leader();
  const kv::PutOperation put{.key = leader.key(), .value = request.value(), .lease = leader.lease()};
  write(group, if_created(leader.key(), leader.rev(), put), is_not_leader, reply);
}

void resign(GroupClient& group, const elections::ResignRequest& request,
            const Reply<elections::ResignResponse>& reply) {
  if (!request.has_leader()) return reply.refuse(no_leader_given);
  const elections::LeaderKey& leader = request.leader();
  const kv::DeleteOperation deletion{.keys = {.key = leader.key()}};
  write(group, if_created(leader.key(), leader.rev(), deletion), {}, reply);
}

// Receives the key of the election's leader. On failure, `found` is null and `why` is the error. If nobody leads,
// `found` has no item.
using LeaderRead = MoveOnlyFunction<void(kv::RangeResult* found, const Status& why)>;
void read_leader(GroupClient& group, const Answers* caller, const Bytes& name, LeaderRead then) {
  const kv::RangeOperation range{
      .keys = keys_of_candidates(name), .limit = 1, .sorted_by = kv::RangeOperation::SortedBy::create_revision};
  group.read(caller, only(range), [then = std::move(then)](auto answer) mutable {
    if (!answer) return then(nullptr, answer.error());
    if (const auto* refusal = std::get_if<kv::Refusal>(&*answer)) return then(nullptr, refusal_of(*refusal));
    then(&std::get<kv::RangeResult>(std::get<kv::TxnResult>(*answer).results.at(0).what), {});
  });
}

elections::LeaderResponse leader_response(const GroupClient& group, kv::RangeResult& found) {
  auto answer = answer_at<elections::LeaderResponse>(group, found.revision);
  fill(*answer.mutable_kv(), std::move(found.items.front()));
  return answer;
}

void leader(GroupClient& group, const elections::LeaderRequest& request,
            const Reply<elections::LeaderResponse>& reply) {
  read_leader(group, reply.caller(), request.name(), [&group, reply](kv::RangeResult* found, const Status& why) {
    if (found == nullptr) return reply.refuse(why);
    found->items.empty() ? reply.refuse(nobody_leads) : reply(leader_response(group, *found));
  });
}

// Reports each leader and its value. If leaders change quickly, or the client reads slowly, the call reports only the
// latest leader.
class ObserveCall final : public Call {
 public:
  ObserveCall(GroupClient& group, WatchHub& hub, std::shared_ptr<Answers> answers)
      : group_(group), hub_(hub), answers_(std::move(answers)) {}

  void on_message(const google::protobuf::Message& message) override {
    name_ = static_cast<const elections::LeaderRequest&>(message).name();
    prove_user(group_, answers_, lifetime_, [this] { report_leader(); });
  }
  void on_drained() override {
    if (std::exchange(is_paused_, false)) report_leader();
  }

 private:
  void report_leader() {
    is_paused_ = answers_->queued_bytes() > 0;
    if (is_paused_) return;
    read_leader(group_, answers_.get(), name_,
                [this, life = lifetime_.watch()](kv::RangeResult* found, const Status& why) {
                  if (life.is_over()) return;
                  if (found == nullptr) return answers_->finish(why);
                  const kv::Revision seen = found->revision;
                  if (!found->items.empty() && last_reported_ != found->items.front().mod_revision) {
                    last_reported_ = found->items.front().mod_revision;
                    answers_->send(leader_response(group_, *found));
                  }
                  next_change_.emplace(group_, hub_, keys_of_candidates(name_), seen, [this] { report_leader(); });
                });
  }

  GroupClient& group_;
  WatchHub& hub_;
  const std::shared_ptr<Answers> answers_;
  Bytes name_;
  kv::Revision last_reported_ = 0;  // mod revision of the leader's key in the last response
  bool is_paused_ = false;
  std::optional<NextChange> next_change_;
  node::Lifetime lifetime_;
};

template <class Request, class Answer>
void add_queue_call(Methods& methods, const std::string& name, ServedGroups groups) {
  const auto begin = [groups](std::shared_ptr<Answers> answers) -> std::unique_ptr<Call> {
    ServedGroup& group = groups.of(*answers);
    return std::make_unique<QueueCall<Request, Answer>>(group.client, group.watches, std::move(answers));
  };
  methods.emplace(name,
                  Method{.request = std::make_unique<Request>(), .answer = std::make_unique<Answer>(), .begin = begin});
}

}  // namespace

void add_lock_calls(Methods& methods, ServedGroups groups) {
  add_queue_call<locks::LockRequest, locks::LockResponse>(methods, "/v3lockpb.Lock/Lock", groups);
  add<locks::UnlockRequest, locks::UnlockResponse>(methods, "/v3lockpb.Lock/Unlock", groups.with_client(unlock));
  add_queue_call<elections::CampaignRequest, elections::CampaignResponse>(methods, "/v3electionpb.Election/Campaign",
                                                                          groups);
  add<elections::ProclaimRequest, elections::ProclaimResponse>(methods, "/v3electionpb.Election/Proclaim",
                                                               groups.with_client(proclaim));
  add<elections::LeaderRequest, elections::LeaderResponse>(methods, "/v3electionpb.Election/Leader",
                                                           groups.with_client(leader));
  add_answer_stream<elections::LeaderRequest, elections::LeaderResponse>(
      methods, "/v3electionpb.Election/Observe", [groups](auto answers) {
        ServedGroup& group = groups.of(*answers);
        return std::make_unique<ObserveCall>(group.client, group.watches, std::move(answers));
      });
  add<elections::ResignRequest, elections::ResignResponse>(methods, "/v3electionpb.Election/Resign",
                                                           groups.with_client(resign));
}

}  // namespace zraft::etcd
