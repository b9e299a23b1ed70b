// SPDX-License-Identifier: Apache-2.0
//
// Requests of clients for a running group, its sessions and its watches. A refusal names the leader if it is known, so
// that the client can retry there.
#include <algorithm>
#include <tuple>
#include <type_traits>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/base/versions.h"
#include "zraft/host/creations.h"
#include "zraft/host/links/link_rules.h"
#include "zraft/host/shard.h"
#include "zraft/net/peer_mesh.h"
#include "zraft/roles/access.h"
#include "zraft/session/entry.h"

namespace zraft::host {
namespace {

constexpr std::uint32_t timeout_ms_max = 3'600'000;  // an hour
constexpr std::size_t names_told_max = 16;
constexpr std::size_t changes_told_max = 1'000;  // of leaders, in the status of all groups

// Converts the reply of a node to a reply for the client. `group` is null if the member is gone: then the leader is
// unknown.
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
    reply.body = net::Data{};  // tells the client that a retry does not help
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

// The status of a member that does not run, because it was removed or is still loading.
net::PeerStatus status_of(const directories::CatalogueEntry& entry) {
  net::PeerStatus status;
  status.group = entry.group;
  status.group_id = entry.group_id;
  status.backend = entry.backend;
  status.peer = entry.peer;
  status.self = entry.self;
  status.role = name_of(entry.is_removed ? net::MemberRole::removed : net::MemberRole::loading);
  return status;
}

// Removes the data of a successful answer, which clients do not need.
Shard::Answer without_data(Shard::Answer answer) {
  return [answer = std::move(answer)](net::Reply reply) mutable {
    if (reply.error.code == Code::ok) reply.body = net::Nothing{};
    answer(std::move(reply));
  };
}

// Offers a session as many writes in flight as leave half of its room for answers free, if they are like these.
Shard::Answer with_window(Shard::Answer answer) {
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

// The entry of a SessionWrite, or the first one of a SessionWrites, without its command.
session::Write write_of(const auto& request) {
  return {.session = request.session,
          .sequence = request.sequence,
          .acknowledged = request.acknowledged,
          .is_ephemeral = request.is_ephemeral,
          .command = {},
          .is_ordered = request.is_ordered,
          .skipped = request.skipped,
          .opening = request.opening};
}

// Only a host may say that a write is admitted. A request that it forwards for a client does not get its rights.
void take_marks_of_forwarder(net::Request& request) {
  if (auto* write = std::get_if<net::SessionWrite>(&request.body); write != nullptr && request.outsider != nullptr) {
    write->is_admitted = write->is_admitted && request.outsider->may_be_host;
  }
  if (std::exchange(request.is_of_outsider, false)) {
    node::Principal client = request.outsider == nullptr ? node::Principal() : *request.outsider;
    client.may_be_host = false;
    request.outsider = std::make_shared<node::Principal>(std::move(client));
  }
}

}  // namespace

void Shard::serve(net::Request&& request, Answer answer, std::uint64_t link) {
  const std::uint32_t timeout_ms = std::min(request.timeout_ms, timeout_ms_max);
  const Duration timeout = timeout_ms == 0 ? options_.request_timeout : Duration::milliseconds(timeout_ms);
  const Instant deadline = seams_.loop.now() + timeout;
  take_marks_of_forwarder(request);
  if (may_forward(request)) {
    Group* const own = find(roles::group_of(request.body));
    if (own != nullptr && !own->node().core().is_leader() && !own->node().stopped()) {
      return forward(*own, std::move(request), deadline, std::move(answer));
    }
  }
  request.is_for_leader = false;  // it may come here again, without its sender
  const std::shared_ptr<const node::Principal> outsider = std::exchange(request.outsider, nullptr);
  if (auto* asked = std::get_if<net::GetStatus>(&request.body);
      asked && outsider != nullptr && !outsider->may_be_host) {
    asked->doomed = {};
  }
  if (Group* group = outsider == nullptr && !is_local_read(request.body) ? nullptr : member_for(request.body)) {
    auto check = group->rules().admit(outsider.get(), request.body);
    if (!check) return answer(reply_of(check.error()));
    if (*check != nullptr) return serve_after(std::move(*check), std::move(request), deadline, std::move(answer), link);
  }
  std::visit(
      [&](auto& body) {
        if constexpr (std::is_same_v<std::decay_t<decltype(body)>, net::Watch>) {
          watch(std::move(body), {link, request.id}, deadline, std::move(answer));
        } else if constexpr (requires { creations_->on(std::move(body), std::move(answer)); }) {
          creations_->on(std::move(body), std::move(answer));
        } else {
          on(std::move(body), deadline, std::move(answer));
        }
      },
      request.body);
}

// The member answers within its turn, which it must outlive. Other requests go on at once, so that no change of the
// rights comes between the check and a watch.
void Shard::serve_after(MachineRules::Check check, net::Request request, Instant deadline, Answer answer,
                        std::uint64_t link) {
  const bool ends_member =
      std::holds_alternative<net::DestroyPeer>(request.body) || std::holds_alternative<net::UndoPeer>(request.body);
  auto go_on = [this, life = lifetime_.watch(), request = std::move(request), answer = std::move(answer),
                link](const Result<>& may) mutable {
    if (life.is_over()) return;
    may ? serve(std::move(request), std::move(answer), link) : answer(reply_of(may.error()));
  };
  if (!ends_member) return check(deadline, std::move(go_on));
  check(deadline, [&loop = seams_.loop, go_on = std::move(go_on)](Result<> may) mutable {
    loop.post([go_on = std::move(go_on), may = std::move(may)]() mutable { go_on(may); });
  });
}

// If several members of a group are here, prefers the leader, and then the one with the latest term. Another one may
// have been removed from the group without knowing it, and would name a former leader.
Group* Shard::find(const std::string& group) {
  const auto named = by_name_.find(group);
  if (named == by_name_.end()) return nullptr;
  const std::vector<Group*>& all = named->second;
  return *std::ranges::max_element(all, {}, [](const Group* peer) {
    const raft::Core& core = peer->node().core();
    return std::tuple(core.is_leader(), core.term(), core.leader().has_value(), core.commit());
  });
}

// The ids in a request count, whichever name it has.
Group* Shard::member_for(const net::RequestBody& request) {
  const auto by_id = [this](const auto& body) -> Group* {
    if constexpr (requires { body.group_id; }) {
      const auto next = peers_.lower_bound({body.group_id, {}});
      if (next != peers_.end() && next->second->entry().group_id == body.group_id) return next->second.get();
    }
    return nullptr;
  };
  Group* const group = std::visit(by_id, static_cast<const net::AnyRequest&>(request));
  return group != nullptr ? group : find(roles::group_of(request));
}

std::optional<KeyFinder> Shard::keys_of(const std::string& group) {
  const Group* found = find(group);
  return found == nullptr ? std::nullopt : std::optional(found->keys());
}

Error Shard::not_here(const std::string& group) const {
  std::string here;
  for (const directories::CatalogueEntry& entry : catalogue_) {
    if (entry.group != group) continue;
    if (entry.is_removed) return {Code::not_found, entry.peer + " was removed from the group " + group};
    if (const Error* why = quarantine_.find({entry.group_id, entry.self})) {
      return {Code::stopped, entry.peer + " cannot run: " + why->text};
    }
    return {Code::loading, "node " + options_.name + " is loading the group " + group + "; try again"};
  }
  if (around_.shards > 1) {
    return {Code::not_found, "node " + options_.name + " has no group " + group + "; create it first"};
  }
  std::size_t told = 0;
  for (const auto& [name, peers] : by_name_) {
    if (told == names_told_max) {
      here += ", and " + std::to_string(by_name_.size() - told) + " more";
      break;
    }
    here += (told++ == 0 ? "" : ", ") + name;
  }
  const std::string others = here.empty() ? "; create it first, or add a member here" : "; its groups: " + here;
  return {Code::not_found, "node " + options_.name + " has no group " + group + others};
}

// A client that knows only hosts whose members were removed goes on at one of the others. Each answer names the next
// one, because some may be down.
std::string Shard::next_of_left(const std::string& group) {
  const auto left = left_.find(group);
  if (left == left_.end()) return {};
  std::ranges::rotate(left->second, left->second.begin() + 1);
  return left->second.back();
}

net::Reply Shard::refusal(const std::string& group) {
  net::Reply reply = reply_of(not_here(group));
  if (reply.error.code == Code::not_found) reply.leader = next_of_left(group);
  return reply;
}

// The member may be gone when the node replies.
node::Done Shard::reply_later(const Group& group, Answer answer) {
  const directories::PeerKey key{group.entry().group_id, group.entry().self};
  return [this, key, life = lifetime_.watch(), answer = std::move(answer)](node::Reply&& reply) mutable {
    if (life.is_over()) return;
    const auto found = reply.error.code == Code::ok ? peers_.end() : peers_.find(key);  // to name the leader
    answer(reply_of(std::move(reply), found == peers_.end() ? nullptr : found->second.get()));
  };
}

void Shard::on(net::Propose&& body, Instant deadline, Answer answer) {
  Group* group = find(body.group);
  if (group == nullptr) return answer(refusal(body.group));
  group->writes().propose(raft::EntryType::command, std::move(body.data), deadline,
                          reply_later(*group, std::move(answer)));
}

void Shard::propose_in_term(const std::string& name, Bytes command, node::Binding binding, Duration timeout,
                            Answer answer) {
  Group* group = find(name);
  const bool leads = group != nullptr && !group->node().stopped() && group->node().core().is_leader();
  if (!leads || group->node().core().term() != binding.term || group->node().core().config().group != binding.group) {
    return answer(reply_of({Code::not_leader, "this member does not lead in term " +
                                                  std::to_string(binding.term.value) + "; nothing was changed"}));
  }
  group->writes().propose(raft::EntryType::command, std::move(command), seams_.loop.now() + timeout,
                          reply_later(*group, std::move(answer)), {}, std::move(binding));
}

void Shard::on(net::Query&& body, Instant deadline, Answer answer) {
  Group* group = find(body.group);
  if (group == nullptr) return answer(refusal(body.group));
  if (body.consistency == net::Consistency::after && group->needs_leader_for(body.after)) {
    body.consistency = net::Consistency::follower;
  }
  const node::ReadMode mode = mode_of(body.consistency);
  if (mode == node::ReadMode::stale || mode == node::ReadMode::bounded) {
    if (const Result<> may = group->rules().check_local_read(); !may) return answer(reply_of(may.error()));
  }
  group->node().query(std::move(body.data), mode, deadline, reply_later(*group, std::move(answer)),
                      Duration::milliseconds(body.staleness_max_ms), body.after, std::move(body.is_abandoned));
}

void Shard::read_barrier(const std::string& name, Duration timeout, Answer answer) {
  Group* group = find(name);
  if (group == nullptr) return answer(refusal(name));
  group->node().read_barrier(seams_.loop.now() + timeout, reply_later(*group, std::move(answer)));
}

void Shard::on(net::QueryChanges&& body, Instant deadline, Answer answer) {
  Group* group = find(body.group);
  if (group == nullptr) return answer(refusal(body.group));
  if (const Result<> may = group->rules().check_local_read(); !may) return answer(reply_of(may.error()));
  group->query_changes(body.after, std::move(body.data), deadline, reply_later(*group, std::move(answer)));
}

// The group may keep members whose hosts do not know the roles, for example a lost one that is about to be replaced.
void Shard::change_members(net::Request request, const std::vector<raft::Member>& without_roles, Answer answer) {
  Group* group = find(roles::group_of(request.body));
  const auto is_new = [group](const raft::Member& member) {
    return group->node().core().is_leader() && group->node().core().membership().find(member.id) == nullptr;
  };
  if (group != nullptr) {
    const auto found = std::ranges::find_if(without_roles, is_new);
    if (found != without_roles.end()) return answer(reply_of(roles::has_no_roles(*found)));
  }
  serve(std::move(request), std::move(answer));
}

void Shard::on(net::ChangeMembers&& body, Instant deadline, Answer answer) {
  Group* group = find(body.group);
  if (group == nullptr) return answer(refusal(body.group));
  if (Result<> good = body.wanted.valid(); !good) return answer(reply_of(good.error()));
  // The version of a new leader's state machine may still be behind its log.
  const bool takes_notes = group->shared_machine()->version() >= versions::v10 ||
                           !group->node().core().membership().notes.empty() || !group->node().core().is_leader();
  if (!body.wanted.notes.empty() && !takes_notes) {
    return answer(reply_of({Code::unsupported,
                            "this change of members needs version 10 of the group: upgrade zraft on "
                            "all its nodes, then run zraft upgrade " +
                                body.group}));
  }
  for (const raft::Member& member : body.wanted.members) {
    if (const auto parsed = net::parse_peer(member.peer); !parsed) return answer(reply_of(parsed.error()));
    const raft::Version version = group->shared_machine()->version();
    const bool is_new = group->node().core().membership().find(member.id) == nullptr;
    const std::uint32_t of_program = group->shared_machine()->program_version();
    if (is_new && program_version_of(*group, member).value_or(of_program) < of_program) {
      return answer(reply_of({Code::unsupported, "the group " + body.group + " has the program version " +
                                                     std::to_string(of_program) + ", which " + member.peer +
                                                     " does not support; first upgrade its program"}));
    }
    if (!is_new || version_of(*group, member).value_or(version) >= version) continue;
    return answer(reply_of({Code::unsupported, "the group " + body.group + " has version " + std::to_string(version) +
                                                   ", which " + member.peer +
                                                   " does not support; first upgrade zraft on its node"}));
  }
  if (group->counts_on_doomed(body.wanted)) {
    return answer(reply_of({Code::not_stable, "a voter that the group would need is being destroyed"}));
  }
  group->node().reconfigure({{}, body.expected, std::move(body.wanted), body.lost, body.founded_in}, deadline,
                            reply_later(*group, std::move(answer)));
}

void Shard::on(net::TransferLeadership&& body, Instant deadline, Answer answer) {
  Group* group = find(body.group);
  if (group == nullptr) return answer(refusal(body.group));
  const auto target = body.target.value == 0 ? std::nullopt : std::optional(body.target);
  group->node().transfer(target, deadline, reply_later(*group, std::move(answer)));
}

// After a restart, a member without a snapshot has no state until a leader tells it what is committed. A new group has
// a leader soon.
void Shard::on(net::SaveSnapshot&& body, Instant, Answer answer) {
  if (body.is_current) {
    // Posted, because the barrier is answered within the member's turn.
    return read_barrier(
        body.group, options_.request_timeout * 2,
        [this, name = body.group, answer = std::move(answer)](net::Reply reply) mutable {
          if (reply.error.code != Code::ok) return answer(std::move(reply));
          seams_.loop.post([this, life = lifetime_.watch(), name, answer = std::move(answer)]() mutable {
            if (!life.is_over()) save_snapshot(name, false, std::move(answer));
          });
        });
  }
  const Group* group = find(body.group);
  if (group == nullptr || !lacks_state(*group)) return save_snapshot(body.group, body.tidies, std::move(answer));
  seams_.loop.wake_at(seams_.loop.now() + options_.election_timeout * 4,
                      [this, life = lifetime_.watch(), body, answer = std::move(answer)]() mutable {
                        if (!life.is_over()) save_snapshot(body.group, body.tidies, std::move(answer));
                      });
}

bool Shard::lacks_state(const Group& group) {
  const raft::Core& core = group.node().core();
  return core.applied() == raft::Index{} && !core.leader();
}

void Shard::save_snapshot(const std::string& name, bool tidies, Answer answer) {
  Group* group = find(name);
  if (group == nullptr) return answer(refusal(name));
  if (lacks_state(*group)) {
    return answer(reply_of({Code::loading, group->entry().peer + " has no state yet, because there is no leader: a " +
                                               "majority of the members must run and reach each other"}));
  }
  if (!tidies) group->snapshots().doubt_all_parts();  // the operator may be about to rely on this snapshot
  // The answer waits in the queue of the directory, until the older snapshot is removed.
  auto done = [answer = std::move(answer), tasks = group->snapshots().tasks(),
               life = lifetime_.watch()](Result<raft::SnapshotMeta> saved) mutable {
    if (!saved || life.is_over()) return answer(reply_of(saved ? Error{} : saved.error()));
    tasks->run([] {},
               [answer = std::move(answer), tasks, life]() mutable {
                 if (!life.is_over()) answer(reply_of(Error{}));
               });
  };
  group->node().save_snapshot(std::move(done), tidies);
}

std::optional<raft::Version> Shard::version_of(const Group& group, const raft::Member& member) const {
  if (peers_.contains({group.entry().group_id, member.id})) return options_.version;
  const auto peer = net::parse_peer(member.peer);
  return peer ? mesh_->version_at(peer->address) : std::nullopt;
}

std::optional<std::uint32_t> Shard::program_version_of(const Group& group, const raft::Member& member) const {
  if (peers_.contains({group.entry().group_id, member.id})) return options_.program_version;
  const auto peer = net::parse_peer(member.peer);
  return peer ? mesh_->program_version_at(peer->address) : std::nullopt;
}

// A member that is not the leader refuses the proposal, and names the leader.
void Shard::on(net::UpgradeGroup&& body, Instant deadline, Answer answer) {
  Group* group = find(body.group);
  if (group == nullptr) return answer(refusal(body.group));
  const raft::Core& core = group->node().core();
  const raft::Version before = group->shared_machine()->version();
  raft::Version lowest = options_.version;
  for (const raft::Member& member : core.is_leader() ? core.membership().members : std::vector<raft::Member>()) {
    const auto version = version_of(*group, member);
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
  if (core.is_leader() && lowest <= before) return upgrade_program(*group, deadline, std::move(answer));
  Answer go_on = [this, name = body.group, deadline, answer = std::move(answer)](net::Reply reply) mutable {
    Group* raised = reply.error.code == Code::ok && options_.program_version != 0 ? find(name) : nullptr;
    raised == nullptr ? answer(std::move(reply)) : upgrade_program(*raised, deadline, std::move(answer));
  };
  group->node().propose(raft::EntryType::version, raft::encode_version(lowest), deadline,
                        reply_later(*group, std::move(go_on)));
}

// Builds before version 11 cannot read the entry, so it follows one that stops them.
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

// Without a member, the next one that starts here ends the wait. The wait is short, as it may start on another shard.
void Shard::on(net::AwaitStatus&& body, Instant deadline, Answer answer) {
  Group* group = find(body.group);
  if (group == nullptr) deadline = std::min(deadline, seams_.loop.now() + Duration::seconds(2));
  StatusChanges& changes = group == nullptr ? member_starts_ : group->status_changes();
  changes.await(body.seen, deadline, [life = lifetime_.watch(), answer = std::move(answer)](node::Reply reply) mutable {
    if (!life.is_over()) answer(reply_of(std::move(reply), nullptr));
  });
}

void Shard::on(net::GetStatus&& body, Instant, Answer answer) {
  net::Status status{.host = options_.name, .version = ZRAFT_VERSION, .peers = {}};
  const node::Histogram::Reading syncs = measurements_.of(monitoring::Measurements::Span::log_sync).read();
  const bool is_log_deleted = wal_ != nullptr && wal_->is_deleted();
  std::size_t changes = 0;
  for (const directories::CatalogueEntry& entry : catalogue_) {
    if (!body.group.empty() && entry.group != body.group) continue;
    const directories::PeerKey key{entry.group_id, entry.self};
    const auto running = peers_.find(key);
    if (running != peers_.end() && body.doomed != raft::NodeId{}) running->second->note_doomed(body.doomed);
    status.peers.push_back(running != peers_.end() ? running->second->status(seams_.loop.now()) : status_of(entry));
    status.peers.back().log_syncs = syncs.count();
    status.peers.back().log_sync_us = static_cast<std::uint64_t>(syncs.sum.to_microseconds());
    status.peers.back().version_newest = options_.version;
    status.peers.back().program_version_newest = options_.program_version;
    status.peers.back().etcd_address = options_.etcd_address;
    if (!body.group.empty() && running != peers_.end()) {
      running->second->add_lists(status.peers.back(), seams_.loop.now());
    } else if (running != peers_.end() && changes < changes_told_max) {
      running->second->add_recent_changes(status.peers.back(), seams_.loop.now());
      changes += status.peers.back().leader_changes.size();
    }
    if (const auto retired = retired_.find(key); retired != retired_.end()) {
      status.peers.back().last = retired->second.last_write.index;
      status.peers.back().last_term = retired->second.last_write.term;
      // Nobody but its own host should take these for the members of the group.
      if (body.doomed == entry.self) status.peers.back().membership = retired->second.membership;
    }
    if (const Error* why = quarantine_.find(key)) {
      status.peers.back().role = name_of(net::MemberRole::damaged);
      status.peers.back().problem = why->text;
      status.peers.back().fetching = fetching_of(quarantine_.fetching(key));
    }
    std::string& problem = status.peers.back().problem;
    if (is_log_deleted) {
      problem =
          "the log of this node was deleted while it runs, so its data is lost when it stops. Save a backup now. "
          "Then restart such nodes one by one, and follow zraft health after each";
    } else if (wal_ != nullptr && wal_->damage() && problem.empty()) {
      problem = "the log of this node is damaged; do not stop the node: " + wal_->damage()->text;
    }
  }
  if (status.peers.empty() && !body.group.empty()) return answer(refusal(body.group));
  std::string other;
  if (body.group.empty()) {
    if (!left_.empty()) other = next_of_left(left_.begin()->first);
  } else if (const Group* group = find(body.group); group == nullptr) {
    other = next_of_left(body.group);
  } else if (const auto leader = group->node().core().leader(); group->hint_of(leader) != group->peer_of(leader)) {
    other = group->hint_of(leader);
  }
  answer({.id = 0, .error = {}, .leader = std::move(other), .body = std::move(status)});
}

// --- sessions and watches ---

// Proposes an entry that is limited to the sessions of this client. `command`: of a Write.
void Shard::propose(Group& group, const session::Entry& entry, const std::string& client, Instant deadline,
                    Answer answer, Piece command, bool is_admitted) {
  const auto limit = group.limit_of(client);
  if (!limit) return answer(reply_of(limit.error()));
  node::Done done = reply_later(group, std::move(answer));
  // An opening costs the state machine nothing. A close follows the writes of its session.
  if (std::holds_alternative<session::Open>(entry)) {
    return group.node().propose(raft::EntryType::session, encode(entry, *limit), deadline, std::move(done));
  }
  group.writes().propose(raft::EntryType::session, encode(entry, *limit), deadline, std::move(done), std::move(command),
                         {.is_admitted = is_admitted});
}

void Shard::on(net::OpenSession&& body, Instant deadline, Answer answer) {
  Group* group = find(body.group);
  if (group == nullptr) return answer(refusal(body.group));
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
  propose(*group, open, body.client, deadline, std::move(opened));
}

void Shard::on(net::SessionWrite&& body, Instant deadline, Answer answer) {
  Group* group = find(body.group);
  if (group == nullptr) return answer(refusal(body.group));
  const bool is_admitted = body.is_admitted && group->rules().admits_at_home();
  if (const Result<> fits = is_admitted ? check_carriage(body.data.bytes.size()) : Result<>(); !fits) {
    return answer(reply_of(fits.error()));
  }
  propose(*group, write_of(body), body.client, deadline, std::move(answer), std::move(body.data), is_admitted);
}

void Shard::on(net::SessionWrites&& body, Instant deadline, Answer answer) {
  Group* group = find(body.group);
  if (group == nullptr) return answer(refusal(body.group));
  const auto limit = group->limit_of(std::move(body.client));
  if (!limit) return answer(reply_of(limit.error()));
  raft::Batch batch = session::batch_of(write_of(body), std::move(body.commands), *limit);
  batch.shares_records = group->shared_machine()->version() >= versions::v13;
  // A machine that syncs stores the newest unacknowledged answers with each batch.
  if (group->shared_machine()->version() >= versions::v11 && !group->node().saver().can_sync()) {
    answer = with_window(std::move(answer));
  }
  group->writes().propose_all(raft::EntryType::session, std::move(batch), deadline,
                              reply_later(*group, std::move(answer)));
}

void Shard::on(net::KeepAlive&& body, Instant deadline, Answer answer) {
  Group* group = find(body.group);
  if (group == nullptr) return answer(refusal(body.group));
  auto limit = group->limit_of(std::move(body.client));
  if (!limit) return answer(reply_of(limit.error()));
  // It passes the writes that wait, and the session would refuse those that it acknowledges.
  const std::uint64_t acknowledged = group->writes().is_empty() ? body.acknowledged : 0;
  group->keeper().keep_alive({body.session, acknowledged}, std::move(*limit), deadline,
                             reply_later(*group, without_data(std::move(answer))));
}

void Shard::on(net::CloseSession&& body, Instant deadline, Answer answer) {
  Group* group = find(body.group);
  if (group == nullptr) return answer(refusal(body.group));
  propose(*group, session::Close{body.session}, body.client, deadline, without_data(std::move(answer)));
}

void Shard::watch(net::Watch&& body, session::WatchId id, Instant deadline, Answer answer) {
  Group* group = find(body.group);
  if (group == nullptr) return answer(refusal(body.group));
  const node::ReadMode mode =
      body.consistency == net::Consistency::lease ? node::ReadMode::lease : node::ReadMode::linearizable;
  const directories::PeerKey key{group->entry().group_id, group->entry().self};
  group->watch(id, std::move(body), mode, deadline,
               [this, key, life = lifetime_.watch(), answer = std::move(answer)](node::Reply from) mutable {
                 if (life.is_over()) return;
                 const auto found = peers_.find(key);
                 net::Reply reply = reply_of(std::move(from.error));
                 if (reply.error.code == Code::ok) {
                   reply.body = net::Watching{.data = std::move(from.data),
                                              .index = from.index,
                                              .watchable = std::move(from.watchable),
                                              .life = key.first};
                 } else if (found != peers_.end()) {
                   reply.leader = found->second->hint_of(from.leader);
                 }
                 answer(std::move(reply));
               });
}

// Host::Inbound handles this request; it never gets here over the network.
void Shard::on(net::CancelWatch&&, Instant, Answer answer) {
  answer(reply_of({Code::bad_request, "a watch must be cancelled over the connection on which it was set"}));
}

void Shard::unwatch(const std::string& group, session::WatchId watch) {
  const auto named = by_name_.find(group);
  if (named == by_name_.end()) return;
  for (Group* peer : named->second) peer->unwatch(watch);
}

// --- creations ---

void Shard::restore(const net::RestorePeer& body, const node::Principal* outsider, Fetch fetch, Answer answer) {
  await_admin(member_for(body), outsider,
              [this, body, fetch = std::move(fetch), answer = std::move(answer)](const Result<>& may) mutable {
                may ? creations_->restore(body, std::move(fetch), std::move(answer)) : answer(reply_of(may.error()));
              });
}

std::set<raft::GroupId> Shard::ids_of(const std::string& group) const {
  std::set<raft::GroupId> ids;
  creations_->add_ids(group, ids);
  for (const directories::CatalogueEntry& entry : catalogue_) {
    if (entry.group == group) ids.insert(entry.group_id);
  }
  return ids;
}

}  // namespace zraft::host
