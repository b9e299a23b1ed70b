// SPDX-License-Identifier: Apache-2.0
//
// Forwards requests of clients inside this node to the leader (net::Request::is_for_leader). A follower sends them over
// the Raft connections. So any node that replicates can also write, and its clients need no sockets, no timers and no
// search for the leader: they retry at their own member until a request succeeds.
#include <algorithm>
#include <memory>
#include <utility>

#include "zraft/host/shard.h"
#include "zraft/net/frame.h"
#include "zraft/net/peer_mesh.h"
#include "zraft/node/refusals.h"

namespace zraft::host {
namespace {

constexpr std::size_t link_reserve_bytes = std::size_t{64} << 10;
constexpr const char* result_is_missing = "this member lags, and does not have the result of the write yet";

// Returns the highest log index among the writes that the reply reports.
raft::Index last_written(const net::Reply& reply) {
  if (const auto* data = std::get_if<net::Data>(&reply.body)) return data->index;
  const net::Results* const results = reply.results();
  if (results == nullptr || results->each.empty()) return {};
  return std::ranges::max_element(results->each, {}, &node::Settled::index)->index;
}

// Translates the error code in the leader's reply, if the client would otherwise blame the forwarding member for the
// error. Returns true if the reply shows that the presumed leader is not the leader.
bool translate_refusal(net::Reply& reply) {
  // An error with a Data body comes from the state machine, and is passed on unchanged.
  if (std::holds_alternative<net::Data>(reply.body)) return false;
  Code& code = reply.error.code;
  if (code == Code::loading) code = Code::busy;
  if (code != Code::not_found && code != Code::stopped && code != Code::not_leader) return false;
  code = Code::not_leader;
  reply.leader.clear();
  return true;
}

// Checks a write against this node's limits before it is forwarded. Fails only if the write is too large. Leaves other
// errors to the leader, because this member may lag.
Result<> admit_here(const Group& group, net::SessionWrite& write) {
  if (!group.rules().admits_before_forwarding()) return {};
  const raft::Config& config = group.node().core().config();
  if (write.data.bytes.size() > config.command_bytes_max) return std::unexpected(node::command_is_too_large(config));
  const Result<> admitted = group.node().runner().admit(raft::EntryType::command, write.data.bytes, {});
  write.is_admitted = admitted.has_value();
  return !admitted && admitted.error().code == Code::too_large ? admitted : Result<>();
}

}  // namespace

// Checks that a forwarded command fits into this node's memory and into its send queues to other nodes. The forwarding
// node has checked the command only against its own limits.
Result<> Shard::check_forwarded_size(std::size_t command_bytes) const {
  if (command_bytes < options_.command_bytes_max && command_bytes + link_reserve_bytes <= net::frame_body_max)
    return {};
  const std::string leader = "the leader " + options_.name + " cannot take a write of " + std::to_string(command_bytes);
  const bool has_account = options_.memory != nullptr && options_.memory->account != nullptr;
  if (has_account && command_bytes > options_.memory->command_bytes_max()) {
    return fail(Code::too_large, leader + " bytes: make it smaller, or give that node a memory of 16 times this size");
  }
  if (command_bytes + link_reserve_bytes <= std::min(options_.link_queue_bytes_max, net::frame_body_max)) return {};
  return fail(Code::too_large, leader + " bytes: make it smaller, or raise link_queue_bytes_max there");
}

// True if the request may be forwarded to the leader. Two kinds of request are never forwarded:
//   - A request with a certificate other than this node's own, because the leader would not see the sender's name.
//   - A watch, because it is tied to the client's connection.
bool Shard::may_forward(const net::Request& request, const node::Principal* sender) const {
  const bool is_inside =
      sender == nullptr || (sender->common_name.empty() && (sender->names.empty() || sender->has(options_.name)));
  return request.is_for_leader && is_inside && !std::holds_alternative<net::Watch>(request.body);
}

// Asks the leader to omit large results from its reply to a forwarded write. Does so only if this member applies the
// write before it answers the client, and so computes the results itself. Returns a callback that fills the omitted
// results into the leader's reply, and then calls `then`.
Shard::Forwarded Shard::with_own_results(Group& group, net::RequestBody& request, Instant deadline, Forwarded then) {
  auto* const one = std::get_if<net::SessionWrite>(&request);
  auto* const several = std::get_if<net::SessionWrites>(&request);
  if ((one == nullptr && several == nullptr) || !group.awaits_writes()) return then;
  (one != nullptr ? one->omits_results : several->omits_results) = true;
  auto own = one != nullptr ? group.own_results().expect(one->session, one->sequence, 1)
                            : group.own_results().expect(several->session, several->sequence, several->commands.size());
  const directories::PeerKey key{group.entry().group_id, group.entry().self};
  return [this, life = watch(), key, deadline, own = std::move(own), then = std::move(then)](net::Reply&& reply) {
    if (own->complete(reply)) return then(std::move(reply));
    if (reply.is_early()) return;
    const auto end = [own, then](net::Reply& late) {
      then(own->complete(late) ? std::move(late) : reply_of({Code::timeout_unknown_outcome, result_is_missing}));
    };
    Group* const member = life.is_over() ? nullptr : members_.running(key);
    if (member == nullptr) return end(reply);
    // This member lags and lacks the result, so fail the request instead of waiting. After note_overdue(), the client's
    // retry gets the full result from the leader.
    if (const raft::Index index = last_written(reply); member->node().core().applied() < index) {
      member->note_overdue(index);
      return end(reply);
    }
    // This member has applied the reply's index but lacks the result, so the write was a retry: the reply names the log
    // entry of the first attempt. This member will get the result when it applies the retry's later entry. Wait for
    // that entry with a read barrier.
    member->node().read_barrier(loop_.now() + (deadline - loop_.now()) / 2,
                                [end, reply = std::move(reply)](const node::Reply& /*read*/) mutable { end(reply); });
  };
}

void Shard::forward(Group& group, Admitted&& call, const net::Requesters& clients) {
  net::Request& request = call.request;
  Answer& answer = call.answer;
  const Instant deadline = call.deadline;
  const std::optional<raft::NodeId> leader = group.node().core().leader();
  const directories::PeerKey key{group.entry().group_id, group.entry().self};
  if (!leader || !context_.mesh->can_forward(key, *leader)) {
    group.node().wake();
    return answer(reply_of({Code::not_leader, "this member reaches no leader"}));
  }
  if (auto* write = std::get_if<net::SessionWrite>(&request.body)) {
    if (const Result<> admitted = admit_here(group, *write); !admitted) return answer(reply_of(admitted.error()));
  }
  const bool is_write = std::holds_alternative<net::SessionWrite>(request.body) ||
                        std::holds_alternative<net::SessionWrites>(request.body);
  const bool restricts = group.rules().may_restrict(request.body);
  // Drop a partial (early) reply that comes after the final reply; `answer` is null by then. This order is possible
  // because a partial reply may be held back until this member has applied its writes.
  Forwarded pass_on = [answer = std::make_shared<Answer>(std::move(answer))](net::Reply&& reply) {
    if (*answer == nullptr) return;
    reply.is_early() ? (*answer)(std::move(reply)) : std::exchange(*answer, nullptr)(std::move(reply));
  };
  pass_on = with_own_results(group, request.body, deadline, std::move(pass_on));
  auto on_reply = [this, life = watch(), key, is_write, restricts, deadline, pass_on = std::move(pass_on),
                   sent = loop_.now()](net::Reply reply) {
    if (life.is_over()) return;
    if (!reply.is_early()) {
      const net::Results* const results = reply.results();
      context_.measurements.of(monitoring::Measurements::Span::forwarded)
          .observe(loop_.now() - sent, results == nullptr ? 1 : results->each.size());
    }
    Group* const member = members_.running(key);
    if (member != nullptr && is_write) member->condition().on_forwarded(reply);
    // Wake the member: an idle group does not notice that its leader is gone while the leader's host still runs.
    if (translate_refusal(reply) && member != nullptr) member->node().wake();
    const raft::Index index = is_write ? last_written(reply) : raft::Index{};
    if (member != nullptr && restricts) member->rules().on_restricted(reply);
    if (member == nullptr || !member->should_await(index)) return pass_on(std::move(reply));
    member->await(index, deadline, [pass_on, reply = std::move(reply)]() mutable { pass_on(std::move(reply)); });
  };
  // Forward urgent requests on the control lane, which has no ordinary writes. Otherwise a session could expire while
  // its keep-alive waits behind writes.
  const bool is_urgent = std::holds_alternative<net::KeepAlive>(request.body) || group.rules().is_urgent(request.body);
  const net::Forwarder::Lane lane = is_urgent ? net::Forwarder::Lane::control : net::Forwarder::Lane::entries;
  net::Forwarder::Confirm confirm;
  if (!clients.empty()) {
    confirm = [guard = context_.host.guard, verdict = std::move(call.verdict), clients] {
      return guard->confirm(verdict, clients);
    };
  }
  context_.mesh->forward(key, *leader, lane, std::move(request), std::move(on_reply), std::move(confirm));
}

}  // namespace zraft::host
