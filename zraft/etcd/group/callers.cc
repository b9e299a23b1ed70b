// SPDX-License-Identifier: Apache-2.0
//
// See callers.h.
#include "zraft/etcd/group/callers.h"

#include <algorithm>
#include <variant>

#include "zraft/base/versions.h"
#include "zraft/etcd/group/statuses.h"

namespace zraft::etcd {
namespace {

constexpr std::size_t keys_checked_at_once = 10'000;  // because an operation is much larger than its key
constexpr std::size_t leases_checked_at_once = 4;     // each check holds the keys of a lease
constexpr std::size_t large_lease_keys = 100;
constexpr Duration large_lease_pause = Duration::seconds(1);  // between two checks

net::RequestBody request_for(const std::string& group, std::span<const Bytes> keys, bool deletes) {
  kv::Txn all;
  for (const Bytes& key : keys) {
    auto& what = all.then.emplace_back().what;
    (deletes ? what.emplace<kv::DeleteOperation>().keys : what.emplace<kv::RangeOperation>().keys).key = key;
  }
  if (deletes) return net::Propose{group, encode(kv::RevisionCommand(std::move(all)))};
  return net::Query{.group = group, .data = encode(kv::RevisionQuery(std::move(all)))};
}

void move_leases(kv::Txn& from, std::vector<std::int64_t>& to) {  // NOLINT(misc-no-recursion): the decoder limits it
  for (auto* branch : {&from.then, &from.otherwise}) {
    for (kv::Operation& one : *branch) {
      if (auto* inner = std::get_if<kv::Txn>(&one.what)) move_leases(*inner, to);
      auto* const put = std::get_if<kv::PutOperation>(&one.what);
      if (put != nullptr && put->lease != 0) to.push_back(std::exchange(put->lease, 0));
    }
  }
}

// Returns the leases that a write names, and leaves the rest of what the host checks.
std::vector<std::int64_t> take_leases(net::RequestBody& request) {
  auto* const write = std::get_if<net::Propose>(&request);
  if (write == nullptr) return {};
  auto command = kv::decode_revision_command_without_values(write->data);
  if (!command) return {};
  std::vector<std::int64_t> leases;
  if (auto* operations = std::get_if<kv::Txn>(&*command)) move_leases(*operations, leases);
  if (auto* renewals = std::get_if<kv::RenewLeases>(&*command)) leases.swap(renewals->leases);
  if (!leases.empty()) write->data = encode(*command);
  std::ranges::sort(leases);
  leases.erase(std::ranges::unique(leases).begin(), leases.end());
  return leases;
}

}  // namespace

void Callers::check(const Answers* caller, net::RequestBody request, Checked then, MemberReads::Ask ask) {
  const node::Principal* client = caller == nullptr ? nullptr : caller->client();
  if (client == nullptr || options_.authorise == nullptr) return then(nullptr);
  std::vector<std::int64_t> leases = needs_check(caller) ? take_leases(request) : std::vector<std::int64_t>();
  if (leases.empty()) return options_.authorise(*client, caller->remote(), std::move(request), std::move(then));
  const Sender sender{*client, caller->remote(), ask};
  Checked check_rest = [this, sender, request = std::move(request),
                        then = std::move(then)](Result<Audited> may) mutable {
    may ? options_.authorise(sender.client, sender.from, std::move(request), std::move(then)) : then(std::move(may));
  };
  constexpr roles::Right of_all_keys = roles::right_of(roles::Port::etcd, "KV/Put");
  options_.permit(*client, {}, of_all_keys,
                  [this, sender, leases = std::move(leases), next = std::move(check_rest)](Result<> whole) mutable {
                    if (whole) return next(nullptr);
                    if (whole.error().code != Code::denied) return next(fail(whole));
                    check_in_turn(sender, std::move(leases), std::move(next));
                  });
}

// NOLINTBEGIN(misc-no-recursion): through callbacks
void Callers::check_in_turn(const Sender& sender, std::vector<std::int64_t> leases, Checked then) {
  Checked end = [this, life = lifetime_.watch(), then = std::move(then)](Result<Audited> may) mutable {
    if (life.is_over()) return;
    loop_.post([this, life] {
      if (life.is_over()) return;
      --in_turn_;
      begin_turns();
    });
    then(std::move(may));
  };
  turns_.emplace_back([this, sender, deadline = loop_.now() + options_.request_time(), leases = std::move(leases),
                       end = std::move(end)]() mutable {
    if (deadline < loop_.now()) return end(fail(Code::loading, "cannot check the keys of a lease in time"));
    check_leases(sender, std::move(leases), std::move(end));
  });
  begin_turns();
}

void Callers::begin_turns() {
  while (in_turn_ < leases_checked_at_once && !turns_.empty()) {
    node::Task next = std::move(turns_.front());
    turns_.pop_front();
    ++in_turn_;
    next();
  }
}

void Callers::check_leases(const Sender& sender, std::vector<std::int64_t> leases, Checked then) {
  std::erase_if(large_leases_, [now = loop_.now()](const auto& one) { return one.second.second < now; });
  // What a lagging member has shown must not decide a write.
  const bool may_lag = sender.ask == &MemberReads::ask_even_if_lagging;
  const std::string name = text_of(sender.client) + '\0' + sender.client.common_name + (may_lag ? '1' : '0');
  for (; !leases.empty() && large_leases_.contains({name, leases.back()}); leases.pop_back()) {
    if (const Result<> may = large_leases_.at({name, leases.back()}).first; !may) return then(fail(may));
  }
  if (leases.empty()) return then(nullptr);
  const kv::ReadLease query{.lease = leases.back(), .wants_keys = true};
  auto take = [this, sender, name, leases = std::move(leases), then = std::move(then)](StoreAnswer read) mutable {
    if (!read) return then(fail(Code::loading, "cannot read the keys of a lease: " + read.error().text));
    auto* const found = std::get_if<kv::Leases>(&*read);
    const auto keys = std::make_shared<std::vector<Bytes>>();
    if (found != nullptr) keys->swap(found->keys);
    auto go_on = [this, sender, name, keys, leases = std::move(leases), then = std::move(then)](auto may) mutable {
      if (keys->size() >= large_lease_keys && (may || may.error().code == Code::denied)) {
        large_leases_[{name, leases.back()}] = {may ? Result<>() : fail(may), loop_.now() + large_lease_pause};
      }
      if (!may) return then(std::move(may));
      leases.pop_back();
      check_leases(sender, std::move(leases), std::move(then));
    };
    check_portions(sender, *keys, /*deletes=*/true, std::move(go_on));
  };
  ask_as(identify(nullptr), encode(kv::RevisionQuery(query)), loop_.now() + options_.request_time(), sender.ask,
         std::move(take));
}

void Callers::check_portions(const Sender& sender, std::span<const Bytes> keys, bool deletes, Checked then) const {
  const std::span some = keys.first(std::min(keys.size(), keys_checked_at_once));
  const std::span rest = keys.subspan(some.size());
  options_.authorise(sender.client, sender.from, request_for(options_.name, some, deletes),
                     [this, sender, rest, deletes, then = std::move(then)](Result<Audited> may) mutable {
                       if (!may || rest.empty()) return then(std::move(may));
                       check_portions(sender, rest, deletes, std::move(then));
                     });
}
// NOLINTEND(misc-no-recursion)

void Callers::check_keys(const Answers& caller, std::span<const Bytes> keys, bool deletes, Checked then) const {
  if (!needs_check(&caller)) return then(nullptr);
  check_portions({*caller.client(), caller.remote()}, keys, deletes, std::move(then));
}

void Callers::permit(const Answers& caller, const roles::Right& right, Then<void> then) const {
  if (right.need == roles::Need::nothing || !needs_check(&caller)) return then({});
  options_.permit(*caller.client(), caller.remote(), right, [then = std::move(then)](const Result<>& may) mutable {
    may ? then({}) : then(std::unexpected(status_of(may.error())));
  });
}

void Callers::on_roles_changed(const roles::HasLost& has_lost) {
  large_leases_.clear();
  followers_.tell(has_lost);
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

void Callers::admit(const Answers& caller, const kv::Needs& needs, Then<kv::Admitted> then, MemberReads::Ask ask) {
  ask_as(identify(&caller), encode(kv::RevisionQuery(needs)), options_.deadline_of(&caller, loop_.now()), ask,
         [this, then = std::move(then)](StoreAnswer answer) mutable {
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
                     if (answer) return then(kv::Admitted());
                     const bool is_denied = answer.error().denial.has_value();
                     if (!is_denied && !(status_.has_member() && has_accounts())) return then(kv::Admitted());
                     if (is_denied && kind != kv::Caller::Kind::token)
                       return then(std::unexpected(std::move(answer.error())));
                     // This member cannot tell, or may lag and not know the token yet. So the leader decides.
                     reads_.ask_leader(Bytes(query), loop_.now() + options_.request_time(),
                                       [then = std::move(then)](StoreAnswer newest) mutable {
                                         newest ? then(kv::Admitted()) : then(std::unexpected(newest.error()));
                                       });
                   });
}

}  // namespace zraft::etcd
