// SPDX-License-Identifier: Apache-2.0
//
// See member_reconciler.h. Each round begins with poll(), and ends with poll_later() or poll_at_change().
#include "zraft/etcd/cluster/member_reconciler.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>
#include <variant>

#include "zraft/base/versions.h"
#include "zraft/etcd/cluster/membership_edit.h"
#include "zraft/etcd/group/notes.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/host/forming/formations.h"
#include "zraft/raft/lineage.h"

namespace zraft::etcd {
namespace {

constexpr Duration quick_pause = Duration::milliseconds(20);
constexpr Duration forming_pause = Duration::milliseconds(100);
constexpr Duration keeping_pause = Duration::milliseconds(500);
constexpr Duration reminder_pause = Duration::seconds(30);

}  // namespace

MemberReconciler::MemberReconciler(node::Loop& loop, node::Network& network, Options options, Random random)
    : loop_(loop),
      options_(std::move(options)),
      client_(loop, network,
              {.hosts = {options_.own_address},
               .group = group_,
               .attempt_timeout = client::step_timeout_for(options_.election_timeout),
               .origin = net::Origin::node,
               .local_node = options_.local_node},
              random.fork()) {
  poll_later({});
}

void MemberReconciler::poll_later(Duration pause) {
  loop_.wake_at(loop_.now() + pause, [this] { poll(); });
}

void MemberReconciler::poll_at_change(Duration pause_max) {
  client_.ask(options_.own_address, net::AwaitStatus{group_, stamp_}, loop_.now() + pause_max * 2,
              [this](const net::Reply& reply) {
                const auto* report = std::get_if<net::Data>(&reply.body);
                if (report != nullptr) stamp_ = report->index;
                poll_later(report == nullptr ? keeping_pause : quick_pause);
              });
}

void MemberReconciler::poll() {
  host::survey_nodes(loop_, client_, {group_}, {options_.own_address}, [this](host::Survey own, const auto& silent) {
    if (!silent.empty()) return poll_later(forming_pause);
    // `own.others` has this node's statuses for the group. Keeps only the status of a current member. The list may also
    // have a candidate that is still forming the group, or a removed member beside its successor.
    std::erase_if(own.others,
                  [](const auto& row) { return host::is_candidate(row) || row.is(net::MemberRole::removed); });
    if (own.others.empty() || own.others.front().leader.empty()) want();
    own.others.empty() ? poll_later(forming_pause) : keep(own.others.front());
  });
}

void MemberReconciler::warn(const std::string& why) {
  if (why != last_warning_ || loop_.now() - warned_at_ >= reminder_pause) {
    options_.log(LogLevel::warning, "this node waits: " + why);
    last_warning_ = why;
    warned_at_ = loop_.now();
  }
  poll_later(forming_pause);
}

// --- without a member ---

// Asks the host to found or join the group. Before each step of that process, the host lets prepare() do the work that
// is specific to etcd. prepare() runs on this object's loop, so the step and its result are posted between the loops.
void MemberReconciler::want() {
  if (has_ended_) return;
  const auto here = [this](const host::Step& step, GoOn go_on) {
    GoOn there = [this, go_on = std::move(go_on)](Result<> result) mutable {
      options_.at_host(
          [go_on = std::move(go_on), result = std::move(result)](auto& /*host*/) mutable { go_on(result); });
    };
    std::visit(
        [&](const auto& any) {
          if constexpr (requires { prepare(any, std::move(there)); }) return prepare(any, std::move(there));
          there({});
        },
        step);
  };
  options_.at_host(
      [desired = options_.desired, post_to_reconciler = options_.post_to_reconciler, here](host::Host& host) {
        host.formations().want(desired, [post_to_reconciler, here](const host::Step& step, GoOn go_on) {
          post_to_reconciler([here, step, go_on = std::move(go_on)]() mutable { here(step, std::move(go_on)); });
        });
      });
}

void MemberReconciler::prepare(const host::Found& step, GoOn go_on) {
  const Candidacy& own = options_.own;
  options_.log(LogLevel::info, "this node founds the cluster " + text_of_id(own.cluster_id) +
                                   (own.has_data ? ", with its data of etcd" : ""));
  if (own.is_forced) {
    options_.log(
        LogLevel::warning,
        "force_new_cluster: this member becomes the only one. Remove force_new_cluster before you add members");
  }
  const net::StartPeer& first = step.start;
  if (!own.has_data) return go_on({});
  const Result<> imported =
      options_.import({first.group, first.group_id, first.backend, first.self, first.peer, first.membership});
  imported ? go_on({}) : prepare(imported.error(), std::move(go_on));
}

void MemberReconciler::prepare(const host::Join& step, GoOn go_on) {
  options_.log(LogLevel::info, "this node joins the cluster " + text_of_id(cluster_note_of(step.through).id) +
                                   " as the member " +
                                   text_of_id(public_id_of(step.through.membership, step.start.self)));
  go_on({});
}

void MemberReconciler::prepare(const host::Wait& step, GoOn go_on) {
  using For = host::Wait::For;
  if (step.what == For::founder && options_.own.has_data && options_.stage) std::exchange(options_.stage, nullptr)();
  if (step.what == For::removed) options_.on_removed(removal_of(options_.own.places));
  go_on({});
}

void MemberReconciler::prepare(const Error& why, GoOn /*go_on*/) {
  if (!std::exchange(has_ended_, true)) options_.on_end(why);
}

// --- with a member ---

void MemberReconciler::keep(const net::PeerStatus& member) {
  if (const directories::PeerKey key{member.group_id, member.self}; std::exchange(member_, key) != key) {
    started_at_ = loop_.now();
    is_introduced_ = is_ready_ = false;
    configured_ = {};
    log_as_new_leader_ = {};
    if (options_.on_member) options_.on_member();
  }
  if (member.is(net::MemberRole::damaged) && loop_.now() - started_at_ > answer_time() * 3) {
    return warn("its member is damaged. If the others have a majority and it is not repaired soon, move away " +
                options_.own.places + ", and start this node again. Without them, restore a snapshot");
  }
  if (member.membership.members.empty()) return poll_later(forming_pause);  // the member is loading, or damaged
  if (options_.on_formed && host::has_seen_election(*options_.desired.rules, member)) {
    std::exchange(options_.on_formed, nullptr)();
  }
  if (member.leader.empty()) return poll_later(is_ready_ ? keeping_pause : quick_pause);
  if (member.is(net::MemberRole::leader) && configured_ != std::pair(member.term, member.version))
    return configure_store(member);
  if (is_ready_) {
    const bool is_due = !compared_at_ || loop_.now() - *compared_at_ >= (has_rival_ ? answer_time() : reminder_pause);
    return is_due ? compare(member) : poll_at_change(has_rival_ ? answer_time() : reminder_pause);
  }
  if (is_introduced_) return await_ready(member);
  introduce(member);
}

void MemberReconciler::introduce(const net::PeerStatus& member) {
  const auto change = [self = options_.own.self, node = options_.own.node, id = member.self](
                          const net::PeerStatus& leader, bool /*was_sent*/) mutable -> Changed {
    if (leader.membership.find(id) == nullptr) return std::unexpected(statuses::member_not_found);
    self.id = public_id_of(leader.membership, id);
    return with_started(leader, self, node);
  };
  MembershipEdit edit{.address = options_.own_address, .deadline = loop_.now() + answer_time() * 3, .change = change};
  edit_membership(loop_, client_, std::move(edit), [this](const Changed& changed) {
    // A group of an earlier version cannot store the member's name and URLs, so the member continues without them.
    is_introduced_ = changed || changed.error().code == Status::Code::unimplemented;
    if (!is_introduced_) return warn("the others do not know of this member yet: " + changed.error().text);
    poll_later({});
  });
}

// Polls the other nodes, and reports a second cluster with the same id. That happens if a node founds a new group
// during a partition, or if two nodes are started with --force-new-cluster.
void MemberReconciler::compare(const net::PeerStatus& member) {
  compared_at_ = loop_.now();
  const auto ask = [this, member](const std::vector<std::string>& callers) {
    std::set<std::string> addresses(callers.begin(), callers.end());
    addresses.insert(options_.desired.addresses.begin(), options_.desired.addresses.end());
    for (const raft::Member& other : member.membership.members) {
      if (other.id != member.self) addresses.insert(address_of(other));
    }
    host::survey_nodes(loop_, client_, {group_}, addresses,
                       [this, member](host::Survey survey, const auto& /*silent*/) {
                         report_rivals(member, std::move(survey.others));
                         poll_later(keeping_pause);
                       });
  };
  options_.at_host([post_to_reconciler = options_.post_to_reconciler, ask](const host::Host& host) {
    post_to_reconciler([ask, callers = host.callers().hosts] { ask(callers); });
  });
}

// Looks in `rows`, the statuses of other nodes, for a second cluster with this cluster's id, and reports it as a
// problem of this node. A forced copy (is_forced_copy()), such as one made for a test, causes only a warning: this
// cluster still has all its members and can stay ready.
void MemberReconciler::report_rivals(const net::PeerStatus& member, host::Statuses rows) {
  const auto is_copy = [&member](const net::PeerStatus& row) { return is_forced_copy(member, row); };
  const auto copy = std::ranges::find_if(rows, is_copy);
  if (!std::exchange(has_copy_, copy != rows.end()) && has_copy_) {
    options_.log(LogLevel::warning, copy->peer + " runs a copy of this cluster, which was forced to go on alone. It " +
                                        "has the same id, so keep the clients of this cluster away from it");
  }
  const auto rival = std::ranges::find_if(rows, [&](const net::PeerStatus& row) {
    return !row.leader.empty() && row.group_id != member.group_id && !is_copy(row) &&
           cluster_note_of(row).id == cluster_note_of(member).id;
  });
  if (std::exchange(has_rival_, rival != rows.end()) == (rival != rows.end())) return;
  const std::string problem =
      !has_rival_ ? ""
                  : rival->peer + " has this cluster's id, but other data and another leader. Stop the nodes " +
                        "of the wrong cluster and move their data away. Add those that etcdctl member list " +
                        "lacks, and start them with --initial-cluster-state existing";
  options_.log(has_rival_ ? LogLevel::error : LogLevel::info, has_rival_ ? problem : "the second cluster has gone");
  options_.at_host([group = group_, problem](host::Host& host) { host.set_problem(group, problem); });
}

void MemberReconciler::configure_store(const net::PeerStatus& member) {
  // A new leader configures the store only after it has applied its log. Before that, its group version may be
  // outdated, so it could wrongly propose `before_etcd_rules`, which would drop history at once.
  if (log_as_new_leader_.term != member.term) log_as_new_leader_ = {.term = member.term, .index = member.last};
  if (member.applied < log_as_new_leader_.index) return poll_later(quick_pause);
  const kv::Configure& wanted = member.version >= versions::v11 ? options_.store.now : options_.store.before_etcd_rules;
  const std::pair state(member.term, member.version);
  if (!wanted.chosen_quota && !wanted.retention) {
    configured_ = state;
    return poll_later({});
  }
  Bytes command = encode(kv::RevisionCommand(wanted));
  if (member.version >= versions::v10) command = kv::signed_by({kv::Caller::Kind::node}, command);
  client_.ask(options_.own_address, net::Propose{group_, std::move(command)}, loop_.now() + answer_time() * 3,
              [this, state](const net::Reply& reply) {
                const Code code = reply.error.code;
                const bool is_final = code == Code::unsupported || code == Code::bad_request;
                if (is_final) options_.log(LogLevel::error, "cannot set quota and retention: " + reply.error.text);
                // The store may deny the command if the group version has risen since the command was built.
                // `configured_` then stays unchanged, so the next poll sends the command again.
                const auto* data = std::get_if<net::Data>(&reply.body);
                const auto outcome = kv::decode_revision_outcome(data == nullptr ? BytesView() : BytesView(data->data));
                const bool is_denied = outcome && std::holds_alternative<kv::Denied>(*outcome);
                if ((code == Code::ok && !is_denied) || is_final) configured_ = state;
                poll_later(quick_pause);
              });
}

// Checks readiness with a read that the leader confirms. Success proves that the member has applied all committed
// entries, including the entry that publishes its name and URLs.
void MemberReconciler::await_ready(const net::PeerStatus& member) {
  const raft::Member* self = member.membership.find(member.self);
  const bool has_place = self != nullptr && !member.membership.is_joint() && !member.is(net::MemberRole::incomplete) &&
                         member_of(member.membership, *self).is_learner != member.membership.is_voter(member.self);
  net::Query read{.group = group_,
                  .consistency = net::Consistency::follower,
                  .data = encode(kv::RevisionQuery(kv::ReadOverview{}))};
  client_.ask(options_.own_address, std::move(read), loop_.now() + answer_time(),
              [this, member, has_place](const net::Reply& reply) {
                is_ready_ = has_place && std::holds_alternative<net::Data>(reply.body);
                if (is_ready_ && options_.on_ready) std::exchange(options_.on_ready, nullptr)(member);
                poll_later(quick_pause);
              });
}

bool is_forced_copy(const net::PeerStatus& member, const net::PeerStatus& row) {
  const auto is_at_row = [&row](const raft::Member& any) { return row.peer.ends_with("@" + address_of(any)); };
  return !row.leader.empty() && raft::continues(row.membership, member.group_id) &&
         std::ranges::none_of(member.membership.members, is_at_row);
}

}  // namespace zraft::etcd
