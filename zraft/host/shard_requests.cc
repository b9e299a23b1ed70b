// SPDX-License-Identifier: Apache-2.0
//
// Requests of clients for a running group, its sessions and its watches. A refusal names the leader if it is known, so
// that the client can retry there.
#include <algorithm>
#include <ranges>
#include <type_traits>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/base/fields.h"
#include "zraft/base/versions.h"
#include "zraft/host/links/link_rules.h"
#include "zraft/host/shard.h"
#include "zraft/roles/access.h"
#include "zraft/session/entry.h"

namespace zraft::host {
namespace {

constexpr std::size_t names_told_max = 16;
// The status reply for all groups lists about this many recent leader changes at most.
constexpr std::size_t changes_told_max = 1'000;

// Converts a node::Reply to a reply for the client. `group` is null if the member is gone; the reply then names no
// leader.
net::Reply reply_of(node::Reply&& from, const Group* group) {
  net::Reply reply{.id = 0, .error = std::move(from.error), .leader = {}, .body = {}};
  reply.is_machine_busy = from.is_machine_busy;
  reply.cause = from.cause;
  if (from.early_from) {
    reply.body = net::EarlyResults{.from = static_cast<std::uint32_t>(*from.early_from),
                                   .results = {.each = std::move(*from.each), .term = from.term}};
  } else if (from.each) {
    reply.body = net::Results{.each = std::move(*from.each), .term = from.term};
  } else if (reply.error.code == Code::ok) {
    reply.body.emplace<net::Data>(std::move(from.data), from.index, from.term, from.time);
  } else if (from.is_of_machine) {
    // A Data body marks the error as the state machine's own, so the client knows that a retry does not help.
    reply.body = net::Data{};
  } else if (group != nullptr) {
    reply.leader = group->hint_of(from.leader);
  }
  return reply;
}

node::ReadMode mode_of(net::Consistency consistency) {
  switch (consistency) {
    case net::Consistency::linearizable: return node::ReadMode::linearizable;
    case net::Consistency::stale: return node::ReadMode::stale;
    case net::Consistency::lease: return node::ReadMode::lease;
    case net::Consistency::follower: return node::ReadMode::follower;
    case net::Consistency::bounded: return node::ReadMode::bounded;
    case net::Consistency::after: return node::ReadMode::stale;
  }
  UNREACHABLE("unknown consistency");
}

bool lacks_state(const Group& group) {
  return group.node().core().applied() == raft::Index{} && !group.node().core().leader();
}

// Removes the data of a successful answer, which clients do not need.
Answer without_data(Answer answer) {
  return [answer = std::move(answer)](net::Reply reply) mutable {
    if (reply.error.code == Code::ok) reply.body = net::Nothing{};
    answer(std::move(reply));
  };
}

// Wraps `answer`, so that the reply tells the session how many writes it may have in flight (its window). The window is
// sized so that the results of these writes fill at most half of session::reply_bytes_max. The largest result in this
// reply serves as the estimate for each result.
Answer with_window(Answer answer) {
  return [answer = std::move(answer)](net::Reply&& reply) mutable {
    if (auto* results = std::get_if<net::Results>(&reply.body)) {
      std::size_t largest = 1;
      for (const node::Settled& one : results->each) largest = std::max(largest, one.result.size());
      const std::size_t window = std::min(session::reply_bytes_max / 2 / largest, session::replies_max_v11);
      results->window = static_cast<std::uint32_t>(window);
    }
    answer(std::move(reply));
  };
}

Answer without_large_results(Answer answer) {
  return [answer = std::move(answer)](net::Reply&& reply) mutable {
    OwnResults::omit_large(reply);
    answer(std::move(reply));
  };
}

// Returns the flow of a write, which is the queue that keeps the write in order. Each LocalMember handle has one flow,
// so that its propose() cannot overtake its earlier propose_in_term(). Any other write uses the flow of its session or,
// without a session, of its connection.
Flow flow_of_write(const net::RequestBody& request, const roles::Caller& caller) {
  using Kind = node::WriteQueue::Kind;
  if (caller.handle() != 0) return {.caller = caller.handle(), .kind = Kind::handle};
  if (std::holds_alternative<net::Propose>(request)) return {.caller = caller.link(), .kind = Kind::link};
  return {.caller = net::flow_of(request).caller, .kind = Kind::session};
}

// Builds the session::Write for a request, leaving out the command. For a SessionWrites, it describes the first write.
session::Write write_of(const auto& request) {
  return {.session = request.session,
          .sequence = request.sequence,
          .acknowledged = request.acknowledged,
          .is_ephemeral = request.is_ephemeral,
          .is_ordered = request.is_ordered,
          .skipped = request.skipped,
          .opening = request.opening};
}

// Each overload returns the error for a request that a shard cannot serve. Such a request never reaches a shard from
// the network, because the host or the connection serves it first.
Error misrouted(const net::CancelWatch&) {
  return {Code::bad_request, "a watch must be cancelled over the connection on which it was set"};
}
Error misrouted(const net::RestorePeer&) {
  return {Code::bad_request, "RestorePeer must be sent over the connection that supplies the snapshot"};
}
Error misrouted(const Is<net::EnsureGroup, net::GetNodeStatus, net::PauseSpare> auto& /*body*/) {
  return {Code::bad_request, "this request is served by the host, not by a shard"};
}

}  // namespace

void Shard::execute(Admitted&& call, const roles::Caller& caller) {
  Answer& answer = call.answer;
  const Instant deadline = call.deadline;
  std::visit(
      [&](auto& body) {
        constexpr bool is_watch = std::is_same_v<std::decay_t<decltype(body)>, net::Watch>;
        constexpr bool is_write = requires(Group& group) { write(group, std::move(body), Flow{}, deadline, nullptr); };
        if constexpr (std::is_same_v<std::decay_t<decltype(body)>, net::ReadLog>) {
          Group* const group = member_for(call.request.body);
          group == nullptr ? answer(refusal(body.group)) : group->read_log(caller.link(), body, std::move(answer));
        } else if constexpr (is_watch || is_write ||
                             requires(Group& group) { on(group, std::move(body), deadline, nullptr); }) {
          Group* const group = members_.running(body.group);
          if (group == nullptr) return answer(refusal(body.group));
          if constexpr (is_watch) {
            watch(*group, std::move(body), {caller.link(), call.request.id}, deadline, std::move(answer));
          } else if constexpr (is_write) {
            const Flow flow = flow_of_write(call.request.body, caller);
            write(*group, std::move(body), flow, deadline, std::move(answer));
          } else {
            on(*group, std::move(body), deadline, std::move(answer));
          }
        } else if constexpr (requires { on(std::move(body), deadline, nullptr); }) {
          on(std::move(body), deadline, std::move(answer));
        } else if constexpr (requires { creations_.on(body, nullptr); }) {
          creations_.on(body, std::move(answer));
        } else {
          answer(reply_of(misrouted(body)));
        }
      },
      call.request.body);
}

Error Shard::not_here(const std::string& group) {
  if (const auto listed = members_.listed(group); !listed.empty() && !group.empty()) {
    const MemberRow& member = *listed.front();
    if (member.is<members::Removed>()) {
      return {Code::not_found, member.entry.peer + " was removed from the group " + group};
    }
    if (const Error* why = member.damage()) return {Code::stopped, member.entry.peer + " cannot run: " + why->text};
    return {Code::loading, "node " + options_.name + " is loading the group " + group + "; try again"};
  }
  if (context_.host.seams.size() > 1) {
    return {Code::not_found, "node " + options_.name + " has no group " + group + "; create it first"};
  }
  std::string here;
  std::size_t told = 0;
  for (const auto& [name, peers] : members_.by_name()) {
    if (told == names_told_max) {
      here += ", and " + std::to_string(members_.by_name().size() - told) + " more";
      break;
    }
    here += (told++ == 0 ? "" : ", ") + name;
  }
  const std::string others = here.empty() ? "; create it first, or add a member here" : "; its groups: " + here;
  return {Code::not_found, "node " + options_.name + " has no group " + group + others};
}

// If this host's member was removed from `group`, returns one of the remaining members, so that a client can continue
// there. Successive calls rotate through these members, because some may be down. An empty `group` means any group.
std::string Shard::next_of_left(const std::string& group) {
  for (const auto listed = members_.listed(group); MemberRow* const member : listed | std::views::reverse) {
    if (!member->kept) continue;
    std::vector<raft::Member> others = member->kept->membership.members;
    std::erase_if(others, [member](const raft::Member& one) { return one.id == member->entry.self; });
    if (!others.empty()) return others[member->kept->hints_given++ % others.size()].peer;
  }
  return {};
}

net::Reply Shard::refusal(const std::string& group) {
  net::Reply reply = reply_of(not_here(group));
  if (reply.error.code == Code::not_found && !group.empty()) reply.leader = next_of_left(group);
  return reply;
}

// Returns a callback that passes the node's reply to `answer`. The callback does not use `group`, which may be gone.
node::Done Shard::reply_later(const Group& group, Answer answer) {
  const directories::PeerKey key{group.entry().group_id, group.entry().self};
  return [this, key, life = watch(), answer = std::move(answer)](node::Reply&& reply) mutable {
    if (life.is_over()) return;
    const MemberRow* const member = reply.error.code == Code::ok ? nullptr : members_.find(key);  // to name the leader
    answer(reply_of(std::move(reply), member == nullptr ? nullptr : member->group.get()));
  };
}

void Shard::write(Group& group, net::Propose&& body, const Flow& flow, Instant deadline, Answer answer) {
  group.writes().propose(flow, raft::EntryType::command, std::move(body.data), deadline,
                         reply_later(group, std::move(answer)));
}

void Shard::propose_in_term(const std::string& name, Bytes command, node::Binding binding, Duration timeout,
                            Answer answer, std::uint64_t handle) {
  Group* group = members_.running(name);
  const bool leads = group != nullptr && !group->node().stopped() && group->node().core().is_leader();
  if (!leads || group->node().core().term() != binding.term || group->node().core().config().group != binding.group) {
    return answer(reply_of({Code::not_leader, "this member does not lead in term " +
                                                  std::to_string(binding.term.value) + "; nothing was changed"}));
  }
  const Flow flow{.caller = handle, .kind = node::WriteQueue::Kind::handle};
  group->writes().propose(flow, raft::EntryType::command, std::move(command), loop_.now() + timeout,
                          reply_later(*group, std::move(answer)), {}, std::move(binding));
}

void Shard::on(Group& group, net::Query&& body, Instant deadline, Answer answer) {
  if (body.consistency == net::Consistency::after && group.needs_leader_for(body.after)) {
    body.consistency = net::Consistency::follower;
  }
  const node::ReadMode mode = mode_of(body.consistency);
  if (mode == node::ReadMode::stale || mode == node::ReadMode::bounded) {
    if (const Result<> may = group.rules().check_local_read(); !may) return answer(reply_of(may.error()));
  }
  group.node().query(std::move(body.data), mode, deadline, reply_later(group, std::move(answer)),
                     Duration::milliseconds(body.staleness_max_ms), body.after, std::move(body.is_abandoned));
}

void Shard::read_barrier(const std::string& name, Duration timeout, Answer answer) {
  const Instant deadline = loop_.now() + timeout;
  auto read = [this, name, deadline, answer = std::move(answer)](const Result<>& /*waited*/) mutable {
    Group* group = members_.running(name);
    if (group == nullptr) return answer(refusal(name));
    group->node().read_barrier(deadline, reply_later(*group, std::move(answer)));
  };
  MachineRules::Check wait = wait_for_leader(members_.running(name));
  wait == nullptr ? read({}) : wait(deadline, std::move(read));
}

void Shard::on(Group& group, net::QueryChanges&& body, Instant deadline, Answer answer) {
  if (const Result<> may = group.rules().check_local_read(); !may) return answer(reply_of(may.error()));
  group.query_changes(body.after, std::move(body.data), deadline, reply_later(group, std::move(answer)));
}

void Shard::on(Group& group, net::ChangeMembers&& body, Instant deadline, Answer answer) {
  if (Result<> good = body.wanted.valid(); !good) return answer(reply_of(good.error()));
  // Notes (a front end's data about each member) need group version 10. A new leader may not have applied the upgrade
  // to that version yet. So notes in the current membership also count as proof of version 10.
  const bool takes_notes = group.shared_machine()->version() >= versions::v10 ||
                           !group.node().core().membership().notes.empty() || !group.node().core().is_leader();
  if (!body.wanted.notes.empty() && !takes_notes) {
    return answer(reply_of({Code::unsupported,
                            "this change of members needs version 10 of the group: upgrade zraft on "
                            "all its nodes, then run zraft upgrade " +
                                body.group}));
  }
  for (const raft::Member& member : body.wanted.members) {
    if (const auto parsed = net::parse_peer(member.peer); !parsed) return answer(reply_of(parsed.error()));
    const raft::Version version = group.shared_machine()->version();
    const bool is_new = group.node().core().membership().find(member.id) == nullptr;
    const std::uint32_t of_program = group.shared_machine()->program_version();
    if (is_new && program_version_of(group, member).value_or(of_program) < of_program) {
      return answer(reply_of({Code::unsupported, "the group " + body.group + " has the program version " +
                                                     std::to_string(of_program) + ", which " + member.peer +
                                                     " does not support; first upgrade its program"}));
    }
    if (!is_new || version_of(group, member).value_or(version) >= version) continue;
    return answer(reply_of({Code::unsupported, "the group " + body.group + " has version " + std::to_string(version) +
                                                   ", which " + member.peer +
                                                   " does not support; first upgrade zraft on its node"}));
  }
  if (group.counts_on_deleted(body.wanted)) {
    return answer(reply_of({Code::not_stable, "a voter that the group would need is being destroyed"}));
  }
  group.node().reconfigure({{}, body.expected, std::move(body.wanted), body.lost}, deadline,
                           reply_later(group, std::move(answer)));
}

void Shard::on(Group& group, net::TransferLeadership&& body, Instant deadline, Answer answer) {
  const auto target = body.target.value == 0 ? std::nullopt : std::optional(body.target);
  group.transfer(target, /*is_chosen=*/true, deadline, reply_later(group, std::move(answer)));
}

// Saves a snapshot. A member that has applied nothing and knows no leader has no state to save yet. It first waits for
// four election timeouts, so that its group can elect a leader.
void Shard::on(net::SaveSnapshot&& body, Instant, Answer answer) {
  if (body.is_current) {
    // Save in a later task, because the read barrier's callback runs inside a function of the member.
    auto then = [this, name = body.group, answer = std::move(answer)](net::Reply reply) mutable {
      if (reply.error.code != Code::ok) return answer(std::move(reply));
      auto save = [this, name, answer = std::move(answer)]() mutable { save_snapshot(name, false, std::move(answer)); };
      loop_.post(while_alive(context_.lifetime, std::move(save)));
    };
    return read_barrier(body.group, options_.request_timeout * 2, std::move(then));
  }
  const Group* group = members_.running(body.group);
  if (group == nullptr || !lacks_state(*group)) return save_snapshot(body.group, body.tidies, std::move(answer));
  after(options_.election_timeout * 4, [this, body, answer = std::move(answer)]() mutable {
    save_snapshot(body.group, body.tidies, std::move(answer));
  });
}

void Shard::save_snapshot(const std::string& name, bool tidies, Answer answer) {
  Group* group = members_.running(name);
  if (group == nullptr) return answer(refusal(name));
  if (lacks_state(*group)) {
    return answer(reply_of({Code::loading, group->entry().peer + " has no state yet, because there is no leader: a " +
                                               "majority of the members must run and reach each other"}));
  }
  // A new snapshot reuses parts of the previous one. Make the save verify all those parts, because the operator may be
  // about to rely on this snapshot.
  if (!tidies) group->snapshots().doubt_all_parts();
  // Reply only after the older snapshot has been removed. That removal is already in the task queue of the snapshot
  // directory, so queue the reply behind it.
  auto done = [answer = std::move(answer), tasks = group->snapshots().tasks(),
               life = watch()](Result<raft::SnapshotMeta> saved) mutable {
    if (!saved || life.is_over()) return answer(reply_of(saved ? Error{} : saved.error()));
    tasks->run([] {},
               [answer = std::move(answer), tasks, life]() mutable {
                 if (!life.is_over()) answer(reply_of(Error{}));
               });
  };
  group->node().save_snapshot(std::move(done), tidies);
}

std::optional<raft::Version> Shard::version_of(const Group& group, const raft::Member& member) const {
  if (members_.running(directories::PeerKey{group.entry().group_id, member.id}) != nullptr) return options_.version;
  const auto peer = net::parse_peer(member.peer);
  return peer ? context_.mesh->version_at(peer->address) : std::nullopt;
}

std::optional<std::uint32_t> Shard::program_version_of(const Group& group, const raft::Member& member) const {
  if (members_.running(directories::PeerKey{group.entry().group_id, member.id}) != nullptr)
    return options_.program_version;
  const auto peer = net::parse_peer(member.peer);
  return peer ? context_.mesh->program_version_at(peer->address) : std::nullopt;
}

// A member that is not the leader refuses the proposal, and names the leader.
void Shard::on(Group& group, net::UpgradeGroup&& body, Instant deadline, Answer answer) {
  const raft::Core& core = group.node().core();
  const raft::Version before = group.shared_machine()->version();
  raft::Version lowest = options_.version;
  for (const raft::Member& member : core.is_leader() ? core.membership().members : std::vector<raft::Member>()) {
    const auto version = version_of(group, member);
    if (!version) {
      return answer(
          reply_of({Code::busy, "cannot upgrade the group " + body.group + ": the leader is not connected to " +
                                    member.peer + ", so its version is unknown; start it, or remove it"}));
    }
    lowest = std::min(lowest, *version);
    if (lowest > before || lowest == options_.version) continue;
    return answer(reply_of({Code::unsupported, "the group " + body.group + " keeps version " + std::to_string(before) +
                                                   ", because " + member.peer + " supports only version " +
                                                   std::to_string(lowest) + "; first upgrade zraft on its node"}));
  }
  if (core.is_leader() && lowest <= before) return upgrade_program(group, deadline, std::move(answer));
  Answer go_on = [this, name = body.group, deadline, answer = std::move(answer)](net::Reply reply) mutable {
    Group* raised = reply.error.code == Code::ok && options_.program_version != 0 ? members_.running(name) : nullptr;
    raised == nullptr ? answer(std::move(reply)) : upgrade_program(*raised, deadline, std::move(answer));
  };
  group.node().propose(raft::EntryType::version, raft::encode_version(lowest), deadline,
                       reply_later(group, std::move(go_on)));
}

// Raises the group's program version, which is the version of the application's own commands
// (Options::program_version). Does nothing before group version 11, because the group may then include a release of
// zraft that cannot read the log entry for this change.
void Shard::upgrade_program(Group& group, Instant deadline, Answer answer) {
  const raft::Version version = group.shared_machine()->version();
  const std::uint32_t before = group.shared_machine()->program_version();
  std::uint32_t lowest = options_.program_version;
  if (lowest <= before || version < versions::v11) return answer(reply_of(Error{}));
  for (const raft::Member& member : group.node().core().membership().members) {
    const auto theirs = program_version_of(group, member);
    if (!theirs) {
      return answer(
          reply_of({Code::busy, "cannot upgrade the group " + group.entry().group + ": the program version of " +
                                    member.peer + " is unknown; start it, or remove it"}));
    }
    lowest = std::min(lowest, *theirs);
    if (lowest > before) continue;
    return answer(reply_of({Code::unsupported, "the group " + group.entry().group + " keeps the program version " +
                                                   std::to_string(before) + ", because " + member.peer +
                                                   " supports no later one; first upgrade its program"}));
  }
  group.node().propose(raft::EntryType::version, raft::encode_version(version, lowest), deadline,
                       reply_later(group, std::move(answer)));
}

// Answers when the status of the group's member changes. If no such member runs on this shard, answers when any member
// starts here, or within 2 s. That limit is needed because the member may start on another shard.
void Shard::on(net::AwaitStatus&& body, Instant deadline, Answer answer) {
  Group* group = members_.running(body.group);
  if (group == nullptr) deadline = std::min(deadline, loop_.now() + Duration::seconds(2));
  StatusChanges& changes = group == nullptr ? members_.starts() : group->status_changes();
  changes.await(body.seen, deadline, [life = watch(), answer = std::move(answer)](node::Reply reply) mutable {
    if (!life.is_over()) answer(reply_of(std::move(reply), nullptr));
  });
}

net::PeerStatus Shard::status_of(const MemberRow& member) {
  net::PeerStatus status = member.status(loop_.now());
  status.version_newest = options_.version;
  status.program_version_newest = options_.program_version;
  status.etcd_address = options_.etcd_address;
  status.is_being_destroyed = member.is_being_destroyed;
  if (context_.wal != nullptr && context_.wal->is_deleted()) {
    status.problem =
        "the log of this node was deleted while it runs, so its data is lost when it stops. Save a backup now. "
        "Then restart such nodes one by one, and follow zraft health after each";
  } else if (context_.wal != nullptr && context_.wal->damage() && status.problem.empty()) {
    status.problem = "the log of this node is damaged; do not stop the node: " + context_.wal->damage()->text;
  }
  return status;
}

void Shard::on(net::GetStatus&& body, Instant, Answer answer) {
  net::Status status{.host = options_.name, .version = ZRAFT_VERSION, .peers = {}};
  const node::Histogram::Reading syncs = context_.measurements.of(monitoring::Measurements::Span::log_sync).read();
  std::size_t changes = 0;
  for (const MemberRow* const member : members_.listed(body.group)) {
    Group* const group = member->group.get();
    if (group != nullptr && body.to_delete != raft::NodeId{}) group->note_deletion(body.to_delete);
    net::PeerStatus& row = status.peers.emplace_back(status_of(*member));
    row.log_syncs = syncs.count();
    row.log_sync_us = static_cast<std::uint64_t>(syncs.sum.to_microseconds());
    if (group != nullptr && !body.group.empty()) {
      group->add_lists(row, loop_.now());
    } else if (group != nullptr && changes < changes_told_max) {
      group->add_recent_changes(row, loop_.now());
      changes += row.leader_changes.size();
    }
    // Report a removed member's last membership only to a host that is about to delete the member (`to_delete`). Other
    // callers could mistake it for the group's current membership.
    if (member->kept && body.to_delete == row.self) row.membership = member->kept->membership;
  }
  if (status.peers.empty() && !body.group.empty()) return answer(refusal(body.group));
  std::string other;
  if (const Group* group = members_.running(body.group); group == nullptr) {
    other = next_of_left(body.group);
  } else if (const auto leader = group->node().core().leader(); group->hint_of(leader) != group->peer_of(leader)) {
    other = group->hint_of(leader);
  }
  answer({.id = 0, .error = {}, .leader = std::move(other), .body = std::move(status)});
}

// --- sessions and watches ---

// Proposes a session entry that may affect only the sessions of `client`. `command` is the command of a session::Write.
void Shard::propose(Group& group, const Flow& flow, const session::Entry& entry, const std::string& client,
                    Instant deadline, Answer answer, Piece command, bool is_admitted) {
  const auto limit = group.limit_of(client);
  if (!limit) return answer(reply_of(limit.error()));
  node::Done done = reply_later(group, std::move(answer));
  // session::Open skips the write queue, because it is no work for the state machine. session::Close must not skip it,
  // or it would overtake the writes of its session.
  if (std::holds_alternative<session::Open>(entry)) {
    return group.node().propose(raft::EntryType::session, encode(entry, *limit), deadline, std::move(done));
  }
  group.writes().propose(flow, raft::EntryType::session, encode(entry, *limit), deadline, std::move(done),
                         std::move(command), {.is_admitted = is_admitted});
}

void Shard::on(Group& group, net::OpenSession&& body, Instant deadline, Answer answer) {
  const session::Open open{.nonce = {body.nonce[0], body.nonce[1]}, .timeout_ms = body.session_timeout_ms};
  Answer opened = [answer = std::move(answer)](net::Reply reply) mutable {
    const auto* data = std::get_if<net::Data>(&reply.body);
    if (data != nullptr && reply.error.code == Code::ok) {
      if (const auto id = session::opened(data->data)) {
        reply.body = net::SessionOpened{*id};
      } else {
        reply = reply_of(id.error());
      }
    }
    answer(std::move(reply));
  };
  propose(group, {}, open, body.client, deadline, std::move(opened));
}

void Shard::write(Group& group, net::SessionWrite&& body, const Flow& flow, Instant deadline, Answer answer) {
  const bool is_admitted = body.is_admitted && group.rules().admits_before_forwarding();
  if (const Result<> fits = is_admitted ? check_forwarded_size(body.data.bytes.size()) : Result<>(); !fits) {
    return answer(reply_of(fits.error()));
  }
  if (body.omits_results) answer = without_large_results(std::move(answer));
  propose(group, flow, write_of(body), body.client, deadline, std::move(answer), std::move(body.data), is_admitted);
}

void Shard::write(Group& group, net::SessionWrites&& body, const Flow& flow, Instant deadline, Answer answer) {
  const auto limit = group.limit_of(std::move(body.client));
  if (!limit) return answer(reply_of(limit.error()));
  raft::Batch batch = session::batch_of(write_of(body), std::move(body.commands), *limit);
  batch.shares_records = group.shared_machine()->version() >= versions::v13;
  if (body.omits_results) answer = without_large_results(std::move(answer));
  // with_window() allows more writes in flight, which leaves more results unacknowledged. That is costly for a state
  // machine that makes its own state durable (can_sync()), because it writes the newest such results to disk with each
  // batch. So skip with_window() in that case.
  if (group.shared_machine()->version() >= versions::v11 && !group.node().saver().can_sync()) {
    answer = with_window(std::move(answer));
  }
  group.writes().propose_all(flow, raft::EntryType::session, std::move(batch), deadline,
                             reply_later(group, std::move(answer)));
}

void Shard::on(Group& group, net::KeepAlive&& body, Instant deadline, Answer answer) {
  auto limit = group.limit_of(std::move(body.client));
  if (!limit) return answer(reply_of(limit.error()));
  // A keep-alive overtakes queued writes. If it acknowledged their sequence numbers, the session would refuse those
  // writes. So a keep-alive acknowledges nothing while writes are queued.
  const std::uint64_t acknowledged = group.writes().is_empty() ? body.acknowledged : 0;
  group.keeper().keep_alive({body.session, acknowledged}, std::move(*limit), deadline,
                            reply_later(group, without_data(std::move(answer))));
}

void Shard::write(Group& group, net::CloseSession&& body, const Flow& flow, Instant deadline, Answer answer) {
  propose(group, flow, session::Close{body.session}, body.client, deadline, without_data(std::move(answer)));
}

void Shard::watch(Group& group, net::Watch&& body, session::WatchId id, Instant deadline, Answer answer) {
  const node::ReadMode mode =
      body.consistency == net::Consistency::lease ? node::ReadMode::lease : node::ReadMode::linearizable;
  const directories::PeerKey key{group.entry().group_id, group.entry().self};
  group.watch(id, std::move(body), mode, deadline,
              [this, key, life = watch(), answer = std::move(answer)](node::Reply from) mutable {
                if (life.is_over()) return;
                const MemberRow* const member = members_.find(key);
                net::Reply reply = reply_of(std::move(from.error));
                if (reply.error.code == Code::ok) {
                  reply.body = net::Watching{.data = std::move(from.data),
                                             .index = from.index,
                                             .watchable = std::move(from.watchable),
                                             .life = key.first};
                } else if (member != nullptr && member->group != nullptr) {
                  reply.leader = member->group->hint_of(from.leader);
                }
                answer(std::move(reply));
              });
}

void Shard::unwatch(const std::string& group, session::WatchId watch) {
  const auto named = members_.by_name().find(group);
  if (named == members_.by_name().end()) return;
  for (Group* peer : named->second) peer->unwatch(watch);
}

// --- snapshots ---

void Shard::open_allowed(const net::FetchSnapshot& asked, const node::Principal* sender,
                         snapshots::SnapshotSender::Found found) {
  const MemberRow* const member = members_.find({asked.group, asked.from});
  if (Group* const group = member == nullptr ? nullptr : member->group.get()) {
    if (asked.partial && asked.partial->term == raft::Term{}) group->node().need_snapshot(asked.partial->index);
    return group->snapshots().open(asked, std::move(found));
  }
  if (member != nullptr && member->repair != nullptr && member->repair->may_offer(asked.to, sender)) {
    const auto open = [&files = context_.seams.snapshot_files, log = member->entry.log, asked] {
      return snapshots::open_unverified(files, log, asked);
    };
    return compute(context_.seams.snapshot_worker, context_.lifetime, open, std::move(found));
  }
  if (is_loading_) return found(fail(Code::loading, "node " + options_.name + " is loading its groups; try again"));
  found(fail(Code::not_found, "node " + options_.name + " has no member with this id"));
}

}  // namespace zraft::host
