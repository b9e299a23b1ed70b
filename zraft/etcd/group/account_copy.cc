// SPDX-License-Identifier: Apache-2.0
//
// See account_copy.h.
#include "zraft/etcd/group/account_copy.h"

#include <utility>
#include <variant>

#include "zraft/etcd/group/statuses.h"

namespace zraft::etcd {

AccountCopy::AccountCopy(GroupClient& group) : group_(group) {
  group_.status().listen(lifetime_.watch(), [this] {
    if (std::exchange(generation_, group_.status().generation()) != group_.status().generation()) table_ = {};
  });
}

void AccountCopy::await(std::uint64_t changes, Then<void> then) {
  if (changes <= table_.accounts().changes) return then({});
  waiting_.push_back({changes, std::move(then)});
  if (waiting_.size() == 1) read(/*asks_leader=*/false);
}

// Refreshes `table_` for the callers of await(). The first read is local, so its result is too old if this node's
// member lags. In that case a linearizable read follows (`asks_leader`).
void AccountCopy::read(bool asks_leader) {
  auto take = [this, life = lifetime_.watch(), asks_leader, asked_for = waiting_.size()](StoreAnswer answer) {
    if (life.is_over()) return;
    auto* found = answer ? std::get_if<kv::AccountsRead>(&*answer) : nullptr;
    auto table = found == nullptr ? std::nullopt : kv::AccountTable::of(std::move(found->accounts));
    if (table && table->accounts().changes > table_.accounts().changes) {
      table_ = std::move(*table);
      for (Reader* reader : readers_) reader->on_accounts_changed();
    }
    if (!asks_leader && waiting_.front().changes > table_.accounts().changes) return read(/*asks_leader=*/true);
    std::vector<Waiting> all = std::exchange(waiting_, {});
    for (std::size_t at = 0; at < all.size(); ++at) {
      const bool has_failed = asks_leader && at < asked_for && all[at].changes > table_.accounts().changes;
      has_failed ? all[at].then(std::unexpected(statuses::timed_out)) : await(all[at].changes, std::move(all[at].then));
    }
  };
  group_.read_by(asks_leader ? &MemberReads::ask_newest : &MemberReads::ask_local, nullptr, kv::ReadAccounts{},
                 std::move(take));
}

Then<kv::RevisionAnswer> AccountCopy::before(Then<kv::RevisionAnswer> then) {
  return [this, life = lifetime_.watch(), then = std::move(then)](StoreAnswer answer) mutable {
    if (life.is_over()) return;
    const auto* changes = answer ? std::get_if<kv::Changes>(&*answer) : nullptr;
    const std::uint64_t needed = changes == nullptr ? 0 : changes->account_changes;
    if (needed <= table_.accounts().changes) return then(std::move(answer));
    await(needed, [answer = std::move(answer), then = std::move(then)](const auto& known) mutable {
      known ? then(std::move(answer)) : then(std::unexpected(known.error()));
    });
  };
}

}  // namespace zraft::etcd
