// SPDX-License-Identifier: Apache-2.0
//
// The steps that a request passes before it takes effect on a shard:
//   1. The guard checks the client's roles (roles/guard.h).
//   2. If the roles cover only some key prefixes, the store gets these prefixes, to check the use of leases.
//   3. If the member has just lost its leader, the request waits briefly for the next one (leader_waits.h).
//   4. A member that does not lead forwards the request if the client runs inside this node.
//   5. Otherwise the state machine's rules check the request against etcd's users.
// After each wait, the guard confirms that its verdict still holds.
#include <algorithm>
#include <utility>

#include "zraft/base/versions.h"
#include "zraft/host/links/link_rules.h"
#include "zraft/host/shard.h"
#include "zraft/host/store/store_users.h"

namespace zraft::host {
namespace {

constexpr std::uint32_t call_timeout_ms_max = 3'600'000;  // an hour

// Returns the principal whose rights apply to the request. That is the sender, but without a host's rights if the
// sender has only forwarded the request for a client (`is_from_client`).
//
// Also clears a write's flag `is_admitted` if the sender is not a host. Only a forwarding host may set this flag, to
// say that it has checked the write against its own limits.
std::shared_ptr<const node::Principal> take_marks_of_forwarder(net::Request& request, const roles::Caller& caller) {
  const auto& sender = caller.sender();
  if (auto* write = std::get_if<net::SessionWrite>(&request.body); write != nullptr && sender != nullptr) {
    write->is_admitted = write->is_admitted && sender->may_be_host;
  }
  if (!std::exchange(request.is_from_client, false)) return sender;
  node::Principal client = sender == nullptr ? node::Principal() : *sender;
  client.may_be_host = false;
  return std::make_shared<node::Principal>(std::move(client));
}

bool is_query(const net::RequestBody& request) {
  return std::holds_alternative<net::Query>(request) || std::holds_alternative<net::QueryChanges>(request);
}

// True if the request should wait for a leader. A read with bounded staleness does not, because a member can usually
// answer it alone.
bool needs_leader(const net::RequestBody& request) {
  const auto* const query = std::get_if<net::Query>(&request);
  if (query != nullptr && query->consistency == net::Consistency::bounded) return false;
  return is_for_member(request) && !is_local_read(request);
}

}  // namespace

void Shard::serve(net::Request&& request, const roles::Caller& caller, Answer answer) {
  const std::string& name = roles::group_of(request.body);
  Group* const group = caller.requesters().empty() ? nullptr : members_.running(name);
  Result<KeyFinder> keys = group == nullptr ? KeyFinder() : group->keys();
  const bool concerns_keys = is_for_member(request.body) || std::holds_alternative<net::Watch>(request.body);
  if (group == nullptr && !caller.requesters().empty() && concerns_keys) keys = std::unexpected(not_here(name));
  // A group before version 14 does not understand kv::Caller::lease_keys, the key prefixes that limit a client's use of
  // leases. A node outside the group sends them anyway, so take them out of the request. Do that before the access
  // check, which must see the request exactly as it will be executed.
  const bool is_too_old = group != nullptr && group->shared_machine()->version() < versions::v14;
  const bool is_of_node = caller.sender() != nullptr && caller.sender()->may_be_host;
  std::vector<kv::KeyPrefix> sent_prefixes;
  if (is_too_old && is_of_node && roles::is_of_store(keys)) sent_prefixes = take_lease_keys(request.body);
  const Instant now = loop_.now();
  auto verdict = context_.host.guard->admit(caller, request.body, now, keys);
  if (!verdict) return answer(reply_of(verdict.error()));
  if (verdict->lease_keys.empty()) verdict->lease_keys = std::move(sent_prefixes);
  // A read takes effect when it is answered, so confirm the client's rights again at that time.
  if (!caller.requesters().empty() && is_query(request.body)) {
    answer = [guard = context_.host.guard, allowed = *verdict, clients = caller.requesters(),
              answer = std::move(answer)](net::Reply reply) mutable {
      const Result<> holds = guard->confirm(allowed, clients);
      answer(holds ? std::move(reply) : reply_of(holds));
    };
  }
  const std::uint32_t timeout_ms = std::min(request.timeout_ms, call_timeout_ms_max);
  const Instant deadline = now + (timeout_ms == 0 ? options_.request_timeout : Duration::milliseconds(timeout_ms));
  Admitted call{std::move(request), std::move(*verdict), deadline, std::move(answer)};
  if (call.verdict.lease_keys.empty()) return await_leader(std::move(call), caller);
  call.answer = [guard = context_.host.guard, client = caller.requesters().front(), &loop = loop_,
                 is_write = roles::is_write(call.request.body),
                 answer = std::move(call.answer)](net::Reply reply) mutable {
    if (const Result<> may = verdict_on_leases(reply, is_write); !may) {
      guard->log_refusal(*client, {Code::denied, text_of(client->certificate) + ": " + may.error().text}, loop.now());
    }
    answer(std::move(reply));
  };
  auto check =
      group->rules().limit_leases(call.verdict.lease_keys, group->shared_machine()->version(), call.request.body);
  pass_check(std::move(check), &Shard::await_leader, std::move(call), caller);
}

// Returns a check that waits briefly for a leader, or null if the request should not wait. Once the member has had no
// leader for an election timeout, new requests are refused without waiting, so that clients try another node.
MachineRules::Check Shard::wait_for_leader(Group* group) {
  if (group == nullptr || group->node().stopped()) return nullptr;
  const directories::PeerKey key{group->entry().group_id, group->entry().self};
  const raft::Core& core = group->node().core();
  const bool expects_leader = core.leader() ? !core.is_leader() && context_.mesh->has_just_lost(key, *core.leader())
                                            : group->condition().leaderless_for() < options_.election_timeout;
  if (!expects_leader && !context_.leader_waits.has(key)) return nullptr;
  return [this, key, group](Instant deadline, MachineRules::Checked then) {
    group->node().wake();
    context_.leader_waits.add(key, deadline, [then = std::move(then)]() mutable { then({}); });
  };
}

void Shard::await_leader(Admitted&& call, const roles::Caller& caller) {
  const net::RequestBody& body = call.request.body;
  auto wait = needs_leader(body) ? wait_for_leader(members_.running(roles::group_of(body))) : nullptr;
  pass_check(std::move(wait), &Shard::dispatch, std::move(call), caller);
}

void Shard::dispatch(Admitted&& call, const roles::Caller& caller) {
  net::Request& request = call.request;
  const std::shared_ptr<const node::Principal> sender = take_marks_of_forwarder(request, caller);
  const bool is_client = sender != nullptr && !sender->may_be_host;
  if (may_forward(request, sender.get())) {
    Group* const own = members_.running(roles::group_of(request.body));
    if (own != nullptr && !own->node().core().is_leader() && !own->node().stopped()) {
      request.is_from_client = is_client;
      return forward(*own, std::move(call), caller.requesters());
    }
  }
  if (auto* asked = std::get_if<net::GetStatus>(&request.body); asked != nullptr && is_client) asked->to_delete = {};
  Group* const group = sender == nullptr && !is_local_read(request.body) ? nullptr : member_for(request.body);
  if (group == nullptr) return execute(std::move(call), caller);
  auto check = group->rules().admit(sender.get(), request.body);
  pass_check(std::move(check), &Shard::execute, std::move(call), caller);
}

// Runs `check`, and then `next` if the check passes. `next` normally runs at once, so that the client's rights cannot
// change in between. A request that destroys the member is the exception: its `next` runs in a later task, because the
// check completes while a function of that member is on the stack.
void Shard::pass_check(Result<MachineRules::Check> check, Step next, Admitted&& call, const roles::Caller& caller) {
  if (!check) return call.answer(reply_of(check.error()));
  if (*check == nullptr) return (this->*next)(std::move(call), caller);
  const Instant deadline = call.deadline;
  const bool ends_member = std::holds_alternative<net::DestroyPeer>(call.request.body) ||
                           std::holds_alternative<net::UndoPeer>(call.request.body);
  auto go_on = [this, life = watch(), next, call = std::move(call), caller](Result<> may) mutable {
    if (life.is_over()) return;
    if (may) may = context_.host.guard->confirm(call.verdict, caller.requesters());
    may ? (this->*next)(std::move(call), caller) : call.answer(reply_of(may));
  };
  if (!ends_member) return (*check)(deadline, std::move(go_on));
  (*check)(deadline, [&loop = loop_, go_on = std::move(go_on)](Result<> may) mutable {
    loop.post([go_on = std::move(go_on), may = std::move(may)]() mutable { go_on(may); });
  });
}

// Returns the running member that the request addresses, or null. A group id in the request overrides the group name.
Group* Shard::member_for(const net::RequestBody& request) {
  const auto by_id = [this](const auto& body) -> Group* {
    if constexpr (requires { body.group_id; }) {
      const auto next = std::ranges::lower_bound(peers(), body.group_id, {}, [](auto& one) { return one.first.first; });
      if (next != peers().end() && next->first.first == body.group_id) return next->second;
    }
    return nullptr;
  };
  Group* const group = std::visit(by_id, static_cast<const net::AnyRequest&>(request));
  return group != nullptr ? group : members_.running(roles::group_of(request));
}

// --- snapshots ---

void Shard::await_admin(Group* group, const node::Principal* sender, MoveOnlyFunction<void(Result<>)> then) {
  auto check = group == nullptr || sender == nullptr ? nullptr : group->rules().admit_admin(*sender);
  if (!check || *check == nullptr) return then(check ? Result<>() : fail(check));
  (*check)(loop_.now() + options_.request_timeout, while_alive(context_.lifetime, std::move(then)));
}

void Shard::restore(const net::RestorePeer& body, const node::Principal* caller, Creations::Fetch fetch,
                    Answer answer) {
  await_admin(member_for(body), caller,
              [this, body, fetch = std::move(fetch), answer = std::move(answer)](const Result<>& may) mutable {
                may ? creations_.restore(body, std::move(fetch), std::move(answer)) : answer(reply_of(may.error()));
              });
}

// Opens a snapshot for a caller that wants to fetch it. The caller needs an access role that allows this. A node that
// hosts a member of the group needs no role, because it gets all data through the log anyway.
void Shard::open_snapshot(const net::FetchSnapshot& asked, const roles::Caller& caller,
                          snapshots::SnapshotSender::Found found) {
  Group* const group = members_.running({asked.group, asked.from});
  const node::Principal* const sender = caller.sender().get();
  const auto is_its = [sender](const raft::Member& member) { return is_node_of(member, *sender); };
  if (group == nullptr || sender == nullptr ||
      std::ranges::none_of(group->node().core().membership().members, is_its)) {
    if (const Result<> may = context_.host.guard->admit_to_snapshot(caller, loop_.now()); !may) return found(fail(may));
  }
  await_admin(group, sender, [this, asked, caller, found = std::move(found)](const Result<>& may) mutable {
    may ? open_allowed(asked, caller.sender().get(), std::move(found)) : found(fail(may));
  });
}

}  // namespace zraft::host
