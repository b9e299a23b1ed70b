// SPDX-License-Identifier: Apache-2.0
//
// The functions of GroupClient (group_client.h) about etcd's users. The store checks reads and writes. Only watches are
// checked here, because the node reads their events once for all clients. So the node keeps a copy of the accounts, and
// refreshes the copy before it passes on events that were read after the accounts changed.
#include <utility>
#include <variant>

#include "zraft/etcd/group/group_client.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/net/wire.h"

namespace zraft::etcd {

kv::Caller GroupClient::identify(const Answers* caller) const {
  if (caller == nullptr) return {.kind = kv::Caller::Kind::node};
  return options_.identify ? options_.identify(*caller) : kv::Caller();
}

bool GroupClient::has_accounts() const {
  return may_have_authentication_ ||
         (member_.version >= kv::version_of_accounts && member_.backend.starts_with("memory"));
}

bool GroupClient::lacks_accounts(const Status& why) const {
  return !why.denial && !has_accounts() &&
         (why.code == Status::Code::invalid_argument || why.code == Status::Code::unimplemented);
}

// A denial of the caller, unlike that of a change, shows that authentication is on. A wrong guess costs a signature.
Status GroupClient::take_denial(const kv::Denied& denied) {
  may_have_authentication_ = may_have_authentication_ || denied.why <= kv::Denial::no_permission;
  return status_of(denied.why);
}

void GroupClient::admit(const Answers& caller, const kv::Needs& needs, Then<kv::Admitted> then) {
  ask_as(identify(&caller), encode(kv::RevisionQuery(needs)), deadline_of(&caller), &GroupClient::ask_here,
         [this, then = std::move(then)](Answer answer) mutable {
           if (!answer && !lacks_accounts(answer.error())) return then(std::unexpected(std::move(answer.error())));
           const auto* admitted = answer ? std::get_if<kv::Admitted>(&*answer) : nullptr;
           if (admitted != nullptr) may_have_authentication_ = admitted->is_on;
           then(admitted == nullptr ? kv::Admitted() : *admitted);
         });
}

void GroupClient::admit_to_status(const Answers& caller, Then<kv::Admitted> then) {
  const kv::Needs needs{.rank = kv::Needs::Rank::user};
  const kv::Caller who = identify(&caller);
  const Bytes query = kv::signed_by(who, encode(kv::RevisionQuery(needs)));
  client_.ask(options_.own_address,
              net::Query{.group = options_.name, .consistency = net::Consistency::stale, .data = query},
              deadline_of(&caller), [this, who, query, then = std::move(then)](const net::Reply& reply) mutable {
                const auto* data = std::get_if<net::Data>(&reply.body);
                const auto answer = kv::decode_revision_answer(data == nullptr ? BytesView() : BytesView(data->data));
                const auto* denied = answer ? std::get_if<kv::Denied>(&*answer) : nullptr;
                if (denied == nullptr) return then(kv::Admitted());
                if (who.kind != kv::Caller::Kind::token) return then(std::unexpected(take_denial(*denied)));
                // This member may lag and not know the token yet, so the leader decides.
                ask_leader(Bytes(query), loop_.now() + request_time, [then = std::move(then)](Answer newest) mutable {
                  newest ? then(kv::Admitted()) : then(std::unexpected(std::move(newest.error())));
                });
              });
}

// --- the copy for watches ---

void GroupClient::await_accounts(std::uint64_t changes, Then<void> then) {
  if (changes <= accounts_.accounts().changes) return then({});
  awaiting_accounts_.push_back({changes, std::move(then)});
  if (awaiting_accounts_.size() == 1) read_accounts();
}

void GroupClient::read_accounts() {
  read_newest(nullptr, kv::ReadAccounts{}, [this, asked_for = awaiting_accounts_.size()](Answer answer) {
    auto* read = answer ? std::get_if<kv::AccountsRead>(&*answer) : nullptr;
    auto table = read == nullptr ? std::nullopt : kv::AccountTable::of(std::move(read->accounts));
    if (table && table->accounts().changes > accounts_.accounts().changes) {
      accounts_ = std::move(*table);
      for (AccountReader* reader : account_readers_) reader->on_accounts_changed();
    }
    std::vector<AwaitingAccounts> all = std::exchange(awaiting_accounts_, {});
    for (std::size_t at = 0; at < all.size(); ++at) {
      const bool has_failed = at < asked_for && all[at].changes > accounts_.accounts().changes;
      has_failed ? all[at].then(std::unexpected(statuses::timed_out))
                 : await_accounts(all[at].changes, std::move(all[at].then));
    }
  });
}

GroupClient::Then<kv::RevisionAnswer> GroupClient::after_accounts(Then<kv::RevisionAnswer> then) {
  return [this, then = std::move(then)](Answer answer) mutable {
    const auto* changes = answer ? std::get_if<kv::Changes>(&*answer) : nullptr;
    const std::uint64_t needed = changes == nullptr ? 0 : changes->account_changes;
    if (needed <= accounts_.accounts().changes) return then(std::move(answer));
    await_accounts(needed, [answer = std::move(answer), then = std::move(then)](const auto& known) mutable {
      known ? then(std::move(answer)) : then(std::unexpected(known.error()));
    });
  };
}

}  // namespace zraft::etcd
