// SPDX-License-Identifier: Apache-2.0
//
// See callers.h.
#include "zraft/etcd/group/callers.h"

#include <variant>

#include "zraft/base/versions.h"

namespace zraft::etcd {

void Callers::check(const Answers* caller, net::RequestBody request,
                    MoveOnlyFunction<void(Result<Audited>)> then) const {
  const node::Principal* client = caller == nullptr ? nullptr : caller->client();
  if (client == nullptr || options_.authorise == nullptr) return then(nullptr);
  options_.authorise(*client, caller->remote(), std::move(request), std::move(then));
}

bool Callers::needs_check(const Answers* caller) const {
  if (caller == nullptr || caller->client() == nullptr || options_.authorise == nullptr) return false;
  return options_.allows_all_keys == nullptr || !options_.allows_all_keys();
}

kv::Caller Callers::identify(const Answers* caller) const {
  if (caller == nullptr) return {.kind = kv::Caller::Kind::node};
  return options_.identify ? options_.identify(*caller) : kv::Caller();
}

bool Callers::has_accounts() const { return reads_.may_have_authentication() || status_.store_has(versions::v10); }

bool Callers::lacks_accounts(const Status& why) const {
  return !why.denial && !has_accounts() &&
         (why.code == Status::Code::invalid_argument || why.code == Status::Code::unimplemented);
}

void Callers::ask_as(const kv::Caller& who, Bytes&& query, Instant deadline, MemberReads::Ask ask,
                     Then<kv::RevisionAnswer> then) {
  const auto send = [this, deadline, ask](Bytes&& message, Then<kv::RevisionAnswer>&& done) {
    (reads_.*ask)(std::move(message), deadline, std::move(done));
  };
  send_as<kv::RevisionAnswer>(who, std::move(query), send, std::move(then));
}

void Callers::admit(const Answers& caller, const kv::Needs& needs, Then<kv::Admitted> then) {
  ask_as(identify(&caller), encode(kv::RevisionQuery(needs)), options_.deadline_of(&caller, loop_.now()),
         &MemberReads::ask_here, [this, then = std::move(then)](StoreAnswer answer) mutable {
           if (!answer && !lacks_accounts(answer.error())) return then(std::unexpected(std::move(answer.error())));
           const auto* admitted = answer ? std::get_if<kv::Admitted>(&*answer) : nullptr;
           if (admitted != nullptr) reads_.note_authentication(admitted->is_on);
           then(admitted == nullptr ? kv::Admitted() : *admitted);
         });
}

void Callers::admit_to_status(const Answers& caller, Then<kv::Admitted> then) {
  const kv::Caller who = identify(&caller);
  const Bytes query = kv::signed_by(who, encode(kv::RevisionQuery(kv::Needs{.rank = kv::Needs::Rank::user})));
  reads_.ask_stale(Bytes(query), options_.deadline_of(&caller, loop_.now()),
                   [this, kind = who.kind, query, then = std::move(then)](StoreAnswer answer) mutable {
                     if (answer || !answer.error().denial) return then(kv::Admitted());
                     if (kind != kv::Caller::Kind::token) return then(std::unexpected(std::move(answer.error())));
                     // This member may lag and not know the token yet, so the leader decides.
                     reads_.ask_leader(Bytes(query), loop_.now() + options_.request_time(),
                                       [then = std::move(then)](StoreAnswer newest) mutable {
                                         newest ? then(kv::Admitted()) : then(std::unexpected(newest.error()));
                                       });
                   });
}

}  // namespace zraft::etcd
