// SPDX-License-Identifier: Apache-2.0
//
// See callers.h.
#include "zraft/etcd/group/callers.h"

#include <variant>

#include "zraft/base/versions.h"
#include "zraft/etcd/group/statuses.h"

namespace zraft::etcd {

net::Requesters Callers::requesters_of(const Answers& caller) {
  if (caller.client() == nullptr) return {};
  return {std::make_shared<net::Requester>(*caller.client(), caller.remote())};
}

Sender Callers::identify(const Answers* caller) const {
  if (caller == nullptr) return Sender::this_node();
  Sender sender{.user = options_.identify ? options_.identify(*caller) : kv::Caller(),
                .requesters = requesters_of(*caller)};
  sender.is_limited =
      may_refuse_early(sender) && !options_.guard->may_write_all(*sender.requesters.front(), options_.name);
  return sender;
}

bool Callers::may_refuse_early(const Sender& sender) const {
  return !sender.requesters.empty() && options_.guard != nullptr && !options_.guard->is_open();
}

Result<Audited> Callers::refuse_early(const Sender& sender, const net::RequestBody& request) const {
  if (sender.requesters.empty() || options_.guard == nullptr) return nullptr;
  if (const Result<> may = options_.guard->refuse_early(sender.requesters, request, loop_.now()); !may)
    return fail(may);
  return options_.guard->audited(*sender.requesters.front(), request);
}

Result<> Callers::decide(const Answers& caller, net::RequestBody request) const {
  if (options_.guard == nullptr) return {};
  const auto verdict = options_.guard->admit({nullptr, requesters_of(caller)}, request, loop_.now());
  if (!verdict) return fail(verdict);
  return verdict->lease_keys.empty() ? Result<>() : fail(Code::denied, "only the store can decide about a lease");
}

void Callers::permit(const Answers& caller, const roles::Right& right, Then<void> then) const {
  if (right.need == roles::Need::nothing || caller.client() == nullptr || options_.guard == nullptr) return then({});
  options_.guard->admit_route(loop_, requesters_of(caller).front(), right, options_.name,
                              [life = lifetime_.watch(), then = std::move(then)](const Result<>& may) mutable {
                                if (!life.is_over()) may ? then({}) : then(std::unexpected(status_of(may.error())));
                              });
}

bool Callers::has_accounts() const { return reads_.may_have_authentication() || status_.store_has(versions::v10); }

bool Callers::lacks_accounts(const Status& why) const {
  return !why.denial && !has_accounts() &&
         (why.code == Status::Code::invalid_argument || why.code == Status::Code::unimplemented);
}

void Callers::ask_as(const Sender& who, Bytes&& query, Instant deadline, MemberReads::Ask ask,
                     Then<kv::RevisionAnswer> then) {
  const auto send = [this, deadline, ask, requesters = who.requesters](Bytes&& message,
                                                                       Then<kv::RevisionAnswer>&& done) {
    (reads_.*ask)({std::move(message), requesters}, deadline, std::move(done));
  };
  send_as<kv::RevisionAnswer>(who.user, std::move(query), send, std::move(then));
}

void Callers::admit(const Answers& caller, const kv::Needs& needs, Then<kv::Admitted> then, MemberReads::Ask ask) {
  const Sender sender = identify(&caller);
  Bytes query = encode(kv::RevisionQuery(needs));
  if (const auto may = refuse_early(sender, net::Query{.group = options_.name, .data = query}); !may) {
    return refuse_later(status_of(may.error()), std::move(then));
  }
  ask_as(sender, std::move(query), options_.deadline_of(&caller, loop_.now()), ask,
         [this, then = std::move(then)](StoreAnswer answer) mutable {
           if (!answer && !lacks_accounts(answer.error())) return then(std::unexpected(std::move(answer.error())));
           const auto* admitted = answer ? std::get_if<kv::Admitted>(&*answer) : nullptr;
           if (admitted != nullptr) reads_.note_authentication(admitted->is_on);
           then(admitted == nullptr ? kv::Admitted() : *admitted);
         });
}

void Callers::admit_to_status(const Answers& caller, Then<kv::Admitted> then) {
  // Only the etcd user is checked, because a status request needs no zraft role.
  const kv::Caller who = identify(&caller).user;
  const Bytes query = kv::signed_by(who, encode(kv::RevisionQuery(kv::Needs{.rank = kv::Needs::Rank::user})));
  reads_.ask_stale({query, {}}, options_.deadline_of(&caller, loop_.now()),
                   [this, kind = who.kind, query, then = std::move(then)](StoreAnswer answer) mutable {
                     if (answer) return then(kv::Admitted());
                     const bool is_denied = answer.error().denial.has_value();
                     if (!is_denied && !(status_.has_member() && has_accounts())) return then(kv::Admitted());
                     if (is_denied && kind != kv::Caller::Kind::token)
                       return then(std::unexpected(std::move(answer.error())));
                     // This member could not answer, or may lag and not know the token yet. So the leader decides.
                     reads_.ask_leader({query, {}}, loop_.now() + options_.request_time(),
                                       [then = std::move(then)](StoreAnswer newest) mutable {
                                         newest ? then(kv::Admitted()) : then(std::unexpected(newest.error()));
                                       });
                   });
}

}  // namespace zraft::etcd
