// SPDX-License-Identifier: Apache-2.0
//
// See lease_calls.h.
#include "zraft/etcd/calls/lease_calls.h"

#include <memory>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "zraft/etcd/calls/store_results.h"
#include "zraft/etcd/calls/unary_call.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/etcd/messages/rpc.pb.h"
#include "zraft/net/wire.h"
#include "zraft/node/allowance.h"

namespace zraft::etcd {
namespace {

namespace pb = ::etcdserverpb;

constexpr std::int64_t seconds_max = 9'000'000'000;
const Status reserved_id{Status::Code::invalid_argument,
                         "the lease ids from 0xda40000000000000 to 0xda5fffffffffffff are reserved: choose another "
                         "one, or 0 to let the server choose"};

void grant(GroupClient& group, const pb::LeaseGrantRequest& request, const Reply<pb::LeaseGrantResponse>& reply) {
  if (request.ttl() > seconds_max) return reply.refuse(statuses::lease_too_long);
  if (!kv::has_own_number(request.id())) return reply.refuse(reserved_id);
  const std::int64_t id = request.id() == 0 ? group.draw_lease() : request.id();
  group.write(reply.caller(), kv::GrantLease{.lease = id, .seconds = request.ttl()}, [&group, reply](auto outcome) {
    const auto* granted = result_or_end<kv::Granted>(*reply.answers(), outcome);
    if (granted == nullptr) return;
    auto answer = answer_at<pb::LeaseGrantResponse>(group, granted->revision);
    answer.set_id(granted->lease);
    answer.set_ttl(granted->seconds);
    reply(answer);
  });
}

// Returns the keys in an answer to ReadLease; an unknown lease has none. After any other error, ends the call and
// returns null.
std::shared_ptr<std::vector<Bytes>> keys_or_end(Answers& answers, std::expected<kv::RevisionAnswer, Status>& read) {
  const auto* refusal = read ? std::get_if<kv::Refusal>(&*read) : nullptr;
  if (refusal != nullptr && refusal->why == kv::Refusal::Why::lease_not_found) {
    return std::make_shared<std::vector<Bytes>>();
  }
  auto* const found = result_or_end<kv::Leases>(answers, read);
  return found == nullptr ? nullptr : std::make_shared<std::vector<Bytes>>(std::move(found->keys));
}

void revoke(GroupClient& group, const pb::LeaseRevokeRequest& request, const Reply<pb::LeaseRevokeResponse>& reply) {
  group.write(reply.caller(), kv::RevokeLease{request.id()}, [&group, reply](auto outcome) {
    const auto* applied = result_or_end<kv::Applied>(*reply.answers(), outcome);
    if (applied != nullptr) reply(answer_at<pb::LeaseRevokeResponse>(group, applied->revision));
  });
}

void send_time_to_live(pb::LeaseTimeToLiveResponse answer, std::vector<Bytes>& keys,
                       const Reply<pb::LeaseTimeToLiveResponse>& reply) {
  for (Bytes& key : std::exchange(keys, {})) answer.add_keys(std::move(key));
  reply(answer);
}

// Serves LeaseTimeToLive with two concurrent reads: the lease itself, and the time since its last renewal. If only the
// first read finds the lease, the lease began or ended between the reads, and the second read is repeated.
void time_to_live(ServedGroup& served, const pb::LeaseTimeToLiveRequest& request,
                  const Reply<pb::LeaseTimeToLiveResponse>& reply) {
  using Passed = std::expected<LeaseRenewals::Passed, Status>;
  struct Time {
    std::optional<Passed> passed;      // the time since the last renewal; nullopt until it arrives
    Then<LeaseRenewals::Passed> then;  // called when `passed` arrives
  };
  const std::int64_t id = request.id();
  const auto time = std::make_shared<Time>();
  served.leases.ask_passed(id, [time](const Passed& passed) {
    time->passed = passed;
    if (time->then) time->then(passed);
  });
  const kv::ReadLease query{.lease = id, .wants_keys = request.keys()};
  served.client.read_by(request.keys() ? &MemberReads::ask_newest : &MemberReads::ask_leader_keyless, reply.caller(),
                        query, [&group = served.client, &leases = served.leases, id, time, reply](auto read) {
                          const auto keys = keys_or_end(*reply.answers(), read);
                          if (keys == nullptr) return;
                          auto answer = answer_at<pb::LeaseTimeToLiveResponse>(
                              group, std::visit([](const auto& any) { return any.revision; }, *read));
                          answer.set_id(id);
                          answer.set_ttl(-1);
                          const auto* found = std::get_if<kv::Leases>(&*read);
                          if (found == nullptr) return send_time_to_live(std::move(answer), *keys, reply);
                          answer.set_grantedttl(found->leases.at(0).seconds);
                          auto tell = [answer, lease = found->leases.at(0), keys, reply](const Passed& passed) mutable {
                            if (!passed) return reply.refuse(passed.error());
                            answer.set_ttl(LeaseRenewals::seconds_left(lease, *passed));
                            send_time_to_live(std::move(answer), *keys, reply);
                          };
                          time->then = [&leases, id, tell](const Passed& passed) mutable {
                            passed && !*passed ? leases.ask_passed(id, tell) : tell(passed);
                          };
                          if (time->passed) time->then(*time->passed);
                        });
}

struct LeaseList {
  pb::LeaseLeasesResponse answer;
  std::set<std::int64_t> listed;
};

// Reads the leases in pages, ordered by their last renewal.
void list(GroupClient& group, std::shared_ptr<LeaseList> all, kv::Renewal after,
          const Reply<pb::LeaseLeasesResponse>& reply) {
  group.read_here(reply.caller(), kv::ReadLeases{.after = after}, [&group, all, reply](auto read) {
    if (!read) return reply.refuse(read.error());
    const auto& page = std::get<kv::Leases>(*read);
    for (const kv::LeaseState& lease : page.leases) {
      if (all->listed.insert(lease.lease).second) all->answer.add_leases()->set_id(lease.lease);
    }
    if (!page.is_last_page()) return list(group, all, page.leases.back().renewed, reply);
    all->answer.mutable_header()->set_revision(page.revision.value);
    group.complete(*all->answer.mutable_header());
    reply(all->answer);
  });
}

// The call LeaseKeepAlive. Its renewals are batched with those of other clients if etcd's authentication is off and
// this client may write all keys. A batch may be denied because of another client, so after a denial this call stops
// sharing batches.
class KeepAliveCall final : public Call {
 public:
  KeepAliveCall(ServedGroup& group, node::Allowance renewals, std::shared_ptr<Answers> answers)
      : group_(group), renewals_(std::move(renewals)), answers_(std::move(answers)) {}

  void on_message(const google::protobuf::Message& request) override {
    const std::int64_t id = static_cast<const pb::LeaseKeepAliveRequest&>(request).id();
    const node::Allowance::Share share = renewals_.take(renewal_bytes);
    if (share == nullptr) {
      return answers_->finish(status_of(Error{Code::busy, "too many renewals wait at this node; try again later"}));
    }
    if (callers_.may_refuse_early(sender_)) {
      const Bytes command = encode(kv::RevisionCommand(kv::RenewLeases{{id}}));
      const auto may = callers_.refuse_early(sender_, net::Propose{group_.client.options().name, command});
      if (!may) return answers_->finish(status_of(may.error()));
    }
    ++under_way_;
    is_alone_ = is_alone_ || group_.client.reads().may_have_authentication();
    is_alone_ ? renew_alone(id, share) : renew(group_.leases, id, share);
  }
  void on_last_message() override {
    is_last_ = true;
    if (under_way_ == 0) answers_->finish({});
  }

 private:
  // NOLINTBEGIN(misc-no-recursion): through callbacks
  void renew_alone(std::int64_t id, const node::Allowance::Share& share) {
    is_alone_ = true;
    group_.credentials.check_password_of_jwt(
        *answers_, Credentials::Judge::own_member, [this, life = lifetime_.watch(), id, share](const auto& is_current) {
          if (!life.is_over()) is_current ? renew(own_, id, share) : answers_->finish(is_current.error());
        });
  }
  void renew(LeaseRenewals& leases, std::int64_t id, const node::Allowance::Share& share) {
    leases.renew(id, sender_.requesters, [this, life = lifetime_.watch(), &leases, id, share](auto seconds) {
      if (life.is_over()) return;
      if (!seconds && is_denial(seconds.error()) && &leases != &own_) return renew_alone(id, share);
      --under_way_;
      if (!seconds) return answers_->finish(seconds.error());
      pb::LeaseKeepAliveResponse answer;
      group_.client.complete(*answer.mutable_header());
      answer.mutable_header()->set_revision(seconds->revision.value);
      answer.set_id(id);
      answer.set_ttl(seconds->seconds);
      answers_->send(answer);
      if (is_last_ && under_way_ == 0) answers_->finish({});
    });
  }
  // NOLINTEND(misc-no-recursion)

  ServedGroup& group_;
  Callers& callers_ = group_.client.callers();
  const node::Allowance renewals_;
  const std::shared_ptr<Answers> answers_;
  const Sender sender_ = callers_.identify(answers_.get());
  LeaseRenewals own_{group_.client, [this] { return callers_.identify(answers_.get()).user; }};
  std::size_t under_way_ = 0;
  bool is_alone_ = sender_.is_limited;
  bool is_last_ = false;
  node::Lifetime lifetime_;
};

}  // namespace

void add_lease_calls(Methods& methods, ServedGroups groups, const node::Allowance& renewals) {
  add<pb::LeaseGrantRequest, pb::LeaseGrantResponse>(methods, "/etcdserverpb.Lease/LeaseGrant",
                                                     groups.with_client(grant));
  add<pb::LeaseRevokeRequest, pb::LeaseRevokeResponse>(methods, "/etcdserverpb.Lease/LeaseRevoke",
                                                       groups.with_client(revoke));
  add<pb::LeaseTimeToLiveRequest, pb::LeaseTimeToLiveResponse>(
      methods, "/etcdserverpb.Lease/LeaseTimeToLive", [groups](const auto& request, const auto& reply) {
        ServedGroup& group = groups.of(*reply.caller());
        const auto serve = [&group](const auto& asked, const auto& to) { time_to_live(group, asked, to); };
        request.keys() ? group.whole_lists.run(1, request, reply, serve) : serve(request, reply);
      });
  add<pb::LeaseLeasesRequest, pb::LeaseLeasesResponse>(
      methods, "/etcdserverpb.Lease/LeaseLeases", [groups](const auto& request, const auto& reply) {
        ServedGroup& group = groups.of(*reply.caller());
        group.whole_lists.run(1, request, reply, [&group](const auto& /*asked*/, const auto& to) {
          list(group.client, std::make_shared<LeaseList>(), -1, to);
        });
      });
  add_stream<pb::LeaseKeepAliveRequest, pb::LeaseKeepAliveResponse>(
      methods, "/etcdserverpb.Lease/LeaseKeepAlive", [groups, renewals](auto answers) {
        ServedGroup& group = groups.of(*answers);
        return std::make_unique<KeepAliveCall>(group, renewals, std::move(answers));
      });
}

}  // namespace zraft::etcd
