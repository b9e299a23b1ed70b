// SPDX-License-Identifier: Apache-2.0
//
// See keeper.h. Each round begins with look(), and ends with look_later() or look_at_change().
#include "zraft/etcd/cluster/keeper.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>
#include <variant>

#include "zraft/base/versions.h"
#include "zraft/etcd/cluster/membership_edit.h"
#include "zraft/etcd/group/notes.h"
#include "zraft/raft/lineage.h"

namespace zraft::etcd {
namespace {

constexpr const char* counted_backend = "memory-counted";
constexpr Duration quick_pause = Duration::milliseconds(20);
constexpr Duration forming_pause = Duration::milliseconds(100);
constexpr Duration keeping_pause = Duration::milliseconds(500);
constexpr Duration start_time = Duration::seconds(60);
constexpr Duration reminder_pause = Duration::seconds(30);
// The wait before a node founds a group, so that slow nodes can answer. The wait also reveals members of an earlier
// group that the settings do not name, because they connect to this node at least once a second.
constexpr Duration founding_patience = Duration::milliseconds(1'100);

}  // namespace

ClusterKeeper::ClusterKeeper(node::Loop& loop, node::Network& network, Options options, Random random)
    : loop_(loop),
      options_(std::move(options)),
      random_(random.fork()),
      client_(loop, network,
              {.hosts = {options_.own_address},
               .group = options_.group,
               .attempt_timeout = client::patience_for(options_.election_timeout),
               .origin = net::Origin::node},
              random.fork()) {
  look_later({});
}

void ClusterKeeper::look_later(Duration pause) {
  loop_.wake_at(loop_.now() + pause, [this] { look(); });
}

void ClusterKeeper::look_at_change(Duration pause_max) {
  client_.ask(options_.own_address, net::AwaitStatus{options_.group, stamp_}, loop_.now() + pause_max * 2,
              [this](const net::Reply& reply) {
                const auto* report = std::get_if<net::Data>(&reply.body);
                if (report != nullptr) stamp_ = report->index;
                look_later(report == nullptr ? keeping_pause : quick_pause);
              });
}

void ClusterKeeper::look() {
  ask_all({options_.own_address}, [this](const Rows& rows, const std::vector<std::string>& silent) {
    if (!silent.empty()) return look_later(forming_pause);
    // The node still lists a removed member, possibly beside a newer member of the same group.
    const auto member = std::ranges::find_if(rows, [](const auto& row) { return !row.backend.empty(); });
    const auto running =
        std::ranges::find_if(member, rows.end(), [](const auto& row) { return !row.is(net::MemberRole::removed); });
    if (member == rows.end()) {
      net::PeerStatus forming = status_of(options_.own, options_.group, /*is_founding=*/false);
      forming.problem = "it waits to join its cluster" + (told_.empty() ? "" : ": " + told_);
      is_announced_ = true;
      return options_.announce(std::move(forming), [this](const auto& callers) { form(callers); });
    }
    if (std::exchange(is_announced_, false)) options_.announce(std::nullopt, [](const auto&) {});
    if (running != rows.end()) return keep(*running);
    options_.on_end(removal_of(options_.own.places));
  });
}

void ClusterKeeper::ask_all(std::vector<std::string> addresses, const TakeStatus& then) {
  ask_for_status(loop_, client_, options_.group, std::move(addresses), then);
}

std::vector<std::string> ClusterKeeper::addresses_in_settings() const {
  std::vector<std::string> addresses;
  for (const Member& member : options_.own.members) {
    if (member.id != options_.own.self.id) addresses.push_back(address_of_urls(member.peer_urls).value_or(""));
  }
  return addresses;
}

// --- without a member ---

void ClusterKeeper::form(const Callers& callers) {
  std::vector<std::string> addresses = addresses_in_settings();
  std::ranges::move(std::exchange(learnt_, {}), std::back_inserter(addresses));
  addresses.insert(addresses.end(), callers.hosts.begin(), callers.hosts.end());
  ask_all(std::move(addresses), [this, callers](const Rows& rows, const std::vector<std::string>& silent) {
    for (const net::PeerStatus& row : rows) {
      if (const auto leader = net::parse_peer(row.leader)) learnt_.push_back(leader->address);
    }
    Step step = next_step(options_.own, rows);
    const bool founds_empty = std::holds_alternative<Found>(step) && !options_.own.has_data;
    const auto caller = std::ranges::find_first_of(callers.hosts, silent);
    if (founds_empty && caller != callers.hosts.end()) {
      step = Wait{"the node at " + *caller +
                  " takes this one for a member of its cluster, but does not answer. Add it to the initial cluster"};
    } else if (founds_empty && !callers.etcd.empty()) {
      step = Wait{"this node has no data, but etcd at " + callers.etcd +
                  " takes it for a member. Swap the members that have data, or stop that etcd to begin empty"};
    }
    if (std::holds_alternative<Found>(step) && options_.own.is_forced && !callers.etcd.empty()) {
      step = Wait{.why = "force_new_cluster is set, but etcd at " + callers.etcd +
                         " still takes this node for a member, so two clusters would take writes. Remove "
                         "force_new_cluster, or stop that etcd",
                  .needs_operator = true};
    }
    if (!std::holds_alternative<Found>(step)) could_found_.reset();
    std::visit([this](const auto& any) { take(any); }, step);
  });
}

void ClusterKeeper::take(const Wait& step) {
  if (step.why != told_ || loop_.now() - told_at_ >= reminder_pause) {
    const bool warns = step.why == told_ || step.needs_operator;
    options_.log(warns ? LogLevel::warning : LogLevel::info, "this node waits: " + step.why);
    told_ = step.why;
    told_at_ = loop_.now();
  }
  if (step.is_for_founder && options_.own.has_data && options_.stage) {
    std::exchange(options_.stage, nullptr)();
    return look_later({});
  }
  look_later(forming_pause);
}

void ClusterKeeper::take(const Found& step) {
  const Candidacy& own = options_.own;
  if (!could_found_) could_found_ = loop_.now();
  const bool has_heard_all = step.is_complete && (own.has_data || own.members.size() > 1);
  if (!has_heard_all && loop_.now() - *could_found_ < founding_patience) return look_later(forming_pause);
  could_found_.reset();
  net::StartPeer first{.group = options_.group,
                       .group_id = {random_.next() | 1},
                       .backend = counted_backend,
                       .self = {own.self.id},
                       .peer = step.membership.find({own.self.id})->peer,
                       .membership = step.membership,
                       .version = versions::newest};
  options_.log(LogLevel::info, "this node founds the cluster " + text_of_id(own.cluster_id) +
                                   (own.has_data ? ", with its data of etcd" : ""));
  if (own.is_forced) {
    options_.log(
        LogLevel::warning,
        "force_new_cluster: this member becomes the only one. Remove force_new_cluster before you add members");
  }
  net::PeerStatus founding = status_of(own, options_.group, /*is_founding=*/true);
  founding.problem = "it founds its cluster";
  options_.announce(std::move(founding), [this, first](const auto& /*callers*/) {
    if (!options_.own.has_data) return start(first);
    const Result<> imported =
        options_.import({first.group, first.group_id, first.backend, first.self, first.peer, first.membership});
    imported ? look_later({}) : take(imported.error());
  });
}

// Other members accept this node's messages only if they know its name. Without a leader, keep() introduces it later.
void ClusterKeeper::take(const Join& step) {
  options_.log(LogLevel::info, "this node joins the cluster " + text_of_id(cluster_note_of(step.through).id) +
                                   " as the member " + text_of_id(step.start.self.value));
  const auto leader = net::parse_peer(step.through.leader);
  if (!leader || step.through.membership.find(step.start.self)->peer == step.start.peer) return start(step.start);
  introduce(leader->address, step.start.self, [this, peer = step.start](const Changed& changed) {
    if (!changed && changed.error().code == Status::Code::not_found) return look_later(forming_pause);
    start(peer);
  });
}

void ClusterKeeper::start(net::StartPeer peer) {
  started_at_ = loop_.now();
  client_.ask(options_.own_address, std::move(peer), loop_.now() + start_time, [this](const net::Reply& reply) {
    const Code code = reply.error.code;
    if (code == Code::ok) return look_later({});
    const bool may_pass = code == Code::busy || code == Code::loading || code == Code::timeout;
    may_pass ? take(Wait{reply.error.text}) : take(reply.error);
  });
}

// --- with a member ---

void ClusterKeeper::keep(const net::PeerStatus& member) {
  if (member.is(net::MemberRole::damaged) && loop_.now() - started_at_ > answer_time() * 3) {
    return take(
        Wait{.why = "its member is damaged. If the others have a majority and it is not repaired soon, move away " +
                    options_.own.places + ", and start this node again. Without them, restore a snapshot",
             .needs_operator = true});
  }
  if (member.membership.members.empty()) return look_later(forming_pause);  // the member is loading, or damaged
  if (options_.on_formed && has_seen_election(member)) std::exchange(options_.on_formed, nullptr)();
  if (member.leader.empty()) return look_for_rivals(member);
  if (member.is(net::MemberRole::leader) && configured_ != std::pair(member.term, member.version))
    return configure_store(member);
  if (is_ready_) {
    const bool is_due = !compared_at_ || loop_.now() - *compared_at_ >= (has_rival_ ? answer_time() : reminder_pause);
    return is_due ? compare(member) : look_at_change(has_rival_ ? answer_time() : reminder_pause);
  }
  if (is_introduced_) return await_ready(member);
  introduce(options_.own_address, member.self, [this](const Changed& changed) {
    // A group of an earlier version cannot store the introduction, so the member continues without it.
    is_introduced_ = changed || changed.error().code == Status::Code::unimplemented;
    if (!is_introduced_) return take(Wait{"the others do not know of this member yet: " + changed.error().text});
    look_later({});
  });
}

// Reports a second cluster with the same id, as when one node founded a new group during a partition, or two were
// forced to be alone.
void ClusterKeeper::compare(const net::PeerStatus& member) {
  compared_at_ = loop_.now();
  options_.announce(std::nullopt, [this, member](const Callers& callers) {
    std::vector<std::string> addresses = addresses_of_others(member.membership, member.self);
    std::ranges::move(addresses_in_settings(), std::back_inserter(addresses));
    addresses.insert(addresses.end(), callers.hosts.begin(), callers.hosts.end());
    ask_all(std::move(addresses), [this, member](Rows rows, const auto& /*silent*/) {
      drop_forced_copies(member, rows);
      const net::PeerStatus* rival = rival_of(member, rows);
      if (std::exchange(has_rival_, rival != nullptr) == (rival != nullptr)) return look_later(keeping_pause);
      const std::string problem =
          rival == nullptr
              ? ""
              : rival->peer + " has this cluster's id, but other data and another leader. Stop the nodes " +
                    "of the wrong cluster and move their data away. Add those that etcdctl member list " +
                    "lacks, and start them with --initial-cluster-state existing";
      options_.log(has_rival_ ? LogLevel::error : LogLevel::info, has_rival_ ? problem : "the second cluster has gone");
      if (options_.report) options_.report(problem);
      look_later(keeping_pause);
    });
  });
}

// Somebody has cloned a member, for a test. This cluster has all its members, so it stays ready.
void ClusterKeeper::drop_forced_copies(const net::PeerStatus& member, Rows& rows) {
  const auto is_copy = [&member](const net::PeerStatus& row) { return is_forced_copy(member, row); };
  const auto copy = std::ranges::find_if(rows, is_copy);
  if (!std::exchange(has_copy_, copy != rows.end()) && has_copy_) {
    options_.log(LogLevel::warning, copy->peer + " runs a copy of this cluster, which was forced to go on alone. It " +
                                        "has the same id, so keep the clients of this cluster away from it");
  }
  std::erase_if(rows, is_copy);
}

// If another group of the same cluster has a leader, this member's group will never elect its first leader. After the
// words "cluster ID mismatch", Bitnami's image deletes the data. So a cluster that began empty by accident gets others.
void ClusterKeeper::look_for_rivals(const net::PeerStatus& member) {
  ask_all(addresses_of_others(member.membership, member.self), [this, member](const Rows& rows,
                                                                              const auto& /*silent*/) {
    if (is_left_out(member, rows)) return take(removal_of(options_.own.places));
    const net::PeerStatus* rival = rival_of(member, rows, /*is_any_id=*/true);
    if (rival == nullptr && member.is(net::MemberRole::incomplete) && loop_.now() - started_at_ > answer_time() * 3) {
      return take(
          Wait{.why = "it may have lost data, so it does not vote until the other members have elected a leader. If "
                      "too few of them have their data, restart one that has it with --force-new-cluster",
               .needs_operator = true});
    }
    if (rival == nullptr || raft::continues(rival->membership, member.group_id)) {
      return look_later(is_ready_ ? keeping_pause : forming_pause);
    }
    const ClusterNote theirs = cluster_note_of(*rival);
    const bool is_same_id = theirs.id == cluster_note_of(member).id;
    if (!is_same_id || !gives_way(member, *rival, rows)) {
      return take(
          Wait{.why = (!is_same_id || theirs.is_imported ? "cluster ID mismatch: " : "") + rival->peer +
                      " has begun the cluster again, without the data of this node. To go on with this data, stop the "
                      "nodes of that cluster and move their data away; if then no majority is left, restart this node "
                      "with --force-new-cluster. To give it up, move away " +
                      options_.own.places + ", and start this node with --initial-cluster-state existing",
               .needs_operator = true});
    }
    options_.own.joins_only = !options_.own.has_data;
    learnt_ = {rival->peer.substr(rival->peer.find('@') + 1)};
    client_.ask(options_.own_address, net::DestroyPeer{options_.group, member.group_id, member.self},
                loop_.now() + start_time, [this](const net::Reply& /*reply*/) { look_later({}); });
  });
}

void ClusterKeeper::introduce(const std::string& address, raft::NodeId id, std::function<void(const Changed&)> then) {
  Member self = options_.own.self;
  self.id = id.value;
  const auto change = [self, node = options_.own.node](const net::PeerStatus& leader, bool /*was_sent*/) {
    return with_started(leader, self, node);
  };
  edit_membership(loop_, client_, {.address = address, .deadline = loop_.now() + answer_time() * 3, .change = change},
                  std::move(then));
}

void ClusterKeeper::configure_store(const net::PeerStatus& member) {
  // Until a new leader has applied its log, it may report an earlier version, whose rules would drop history at once.
  if (log_as_new_leader_.term != member.term) log_as_new_leader_ = {.term = member.term, .index = member.last};
  if (member.applied < log_as_new_leader_.index) return look_later(quick_pause);
  const kv::Configure& wanted = member.version >= versions::v11 ? options_.store.now : options_.store.before_etcd_rules;
  const std::pair state(member.term, member.version);
  if (!wanted.chosen_quota && !wanted.retention) {
    configured_ = state;
    return look_later({});
  }
  Bytes command = encode(kv::RevisionCommand(wanted));
  if (member.version >= versions::v10) command = kv::signed_by({kv::Caller::Kind::node}, command);
  client_.ask(options_.own_address, net::Propose{options_.group, std::move(command)}, loop_.now() + answer_time() * 3,
              [this, state](const net::Reply& reply) {
                const Code code = reply.error.code;
                const bool is_final = code == Code::unsupported || code == Code::bad_request;
                if (is_final) options_.log(LogLevel::error, "cannot set quota and retention: " + reply.error.text);
                // The store may deny the command if the version has risen meanwhile. The next round retries.
                const auto* data = std::get_if<net::Data>(&reply.body);
                const auto outcome = kv::decode_revision_outcome(data == nullptr ? BytesView() : BytesView(data->data));
                const bool is_denied = outcome && std::holds_alternative<kv::Denied>(*outcome);
                if ((code == Code::ok && !is_denied) || is_final) configured_ = state;
                look_later(quick_pause);
              });
}

// A read confirmed by the leader proves that the member has applied all committed entries, including its introduction.
void ClusterKeeper::await_ready(const net::PeerStatus& member) {
  const raft::Member* self = member.membership.find(member.self);
  const bool has_place = self != nullptr && !member.membership.is_joint() && !member.is(net::MemberRole::incomplete) &&
                         member_of(member.membership, *self).is_learner != member.membership.is_voter(member.self);
  net::Query read{.group = options_.group,
                  .consistency = net::Consistency::follower,
                  .data = encode(kv::RevisionQuery(kv::ReadOverview{}))};
  client_.ask(options_.own_address, std::move(read), loop_.now() + answer_time(),
              [this, member, has_place](const net::Reply& reply) {
                is_ready_ = has_place && std::holds_alternative<net::Data>(reply.body);
                if (is_ready_) options_.on_ready(member);
                look_later(quick_pause);
              });
}

}  // namespace zraft::etcd
