// SPDX-License-Identifier: Apache-2.0
//
// See member_calls.h.
#include "zraft/etcd/calls/member_calls.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "zraft/etcd/calls/unary_call.h"
#include "zraft/etcd/cluster/membership_edit.h"
#include "zraft/etcd/group/notes.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/etcd/messages/rpc.pb.h"

namespace zraft::etcd {
namespace {

namespace pb = ::etcdserverpb;

// The context of a call of the Cluster service.
struct Roster {
  GroupClient& group;
  ClientUrls& urls;
  ChangeRules rules;
  std::optional<Status> transient_error = {};  // for MembershipEdit::transient_error
};
using Change = std::function<Changed(const net::PeerStatus& leader, const ChangeRules& rules, bool was_sent)>;

void describe(const Member& member, pb::Member& to) {
  to.set_id(member.id);
  to.set_name(member.name);
  to.mutable_peerurls()->Add(member.peer_urls.begin(), member.peer_urls.end());
  to.mutable_clienturls()->Add(member.client_urls.begin(), member.client_urls.end());
  to.set_islearner(member.is_learner);
}

template <class Answer>
Answer with_members(const Roster& roster, const raft::Membership& membership, Answer answer = {}) {
  roster.group.complete(*answer.mutable_header());
  for (Member& member : members_of(membership, roster.group.options().tls != nullptr ? "https://" : "http://")) {
    const std::string url =
        member.client_urls.empty() ? roster.urls.url_of(*find_by_public_id(membership, member.id)) : "";
    if (!url.empty()) member.client_urls = {url};
    describe(member, *answer.add_members());
  }
  return answer;
}

// Lists the members. If a started member has not published its client URLs, first requests the members' addresses.
void list_members(const Roster& roster, const Reply<pb::MemberListResponse>& reply) {
  const std::vector<Member> members = members_of(roster.group.status().member().membership);
  if (members.empty()) {
    return reply.refuse({Status::Code::unavailable,
                         "the group " + roster.group.options().name +
                             " has no member on this node yet; wait until it joins" +
                             (roster.group.options().needs_own_member ? "" : ", or create it with zraft create")});
  }
  const auto list = [roster, reply] {
    reply(with_members<pb::MemberListResponse>(roster, roster.group.status().member().membership));
  };
  const auto is_unknown = [](const Member& member) { return !member.name.empty() && member.client_urls.empty(); };
  std::ranges::any_of(members, is_unknown) ? roster.urls.refresh(list) : list();
}

// A linearizable request first reads from the store. The call fails only if that read fails with `unavailable`. Other
// errors are ignored, because a group whose store cannot serve this API still has members to list.
void member_list(const Roster& roster, const pb::MemberListRequest& request,
                 const Reply<pb::MemberListResponse>& reply) {
  const auto list = [roster, reply] { roster.group.status().learn([roster, reply] { list_members(roster, reply); }); };
  if (!request.linearizable()) return list();
  roster.group.read(nullptr, kv::ReadOverview{}, [list, reply](auto&& read) {
    read || read.error().code != Status::Code::unavailable ? list() : reply.refuse(read.error());
  });
}

template <class Answer>
void edit_members(Roster roster, const Change& change, Audited audited, const Answer& answer,
                  const Reply<Answer>& reply) {
  GroupClient& group = roster.group;
  roster.rules.here = group.status().member();
  MembershipEdit edit{.address = group.options().own_address,
                      .deadline = group.options().deadline_of(reply.caller(), group.loop().now()),
                      .change =
                          [change, rules = roster.rules, reply](const net::PeerStatus& leader, bool was_sent) {
                            const bool has_left = reply.caller()->has_call_ended();
                            return has_left ? std::unexpected(statuses::timed_out) : change(leader, rules, was_sent);
                          },
                      .requesters = group.callers().identify(reply.caller()).requesters,
                      .transient_error = roster.transient_error};
  // Checks the user again, at the leader, because the gate (gates.h) has asked only this node's member, which may lag.
  // No later check follows, because membership changes bypass the store.
  edit.admit = [&group, reply](auto then) {
    group.callers().admit(
        *reply.caller(), {.rank = kv::Needs::Rank::root},
        [then = std::move(then)](const auto& may) mutable { then(may ? Status() : may.error()); },
        &MemberReads::ask_leader_keyless);
  };
  edit_membership(group.loop(), group.client(), std::move(edit),
                  [roster, answer, reply, audited = std::move(audited)](const Changed& changed) mutable {
                    if (audited) audited(changed ? Error() : Error{Code::conflict, changed.error().text});
                    changed ? reply(with_members(roster, *changed, answer)) : reply.refuse(changed.error());
                  });
}

template <class Answer>
void change_members(const Roster& roster, const Change& change, const Answer& answer, const Reply<Answer>& reply) {
  roster.group.status().learn([roster, change, answer, reply] {
    const net::PeerStatus& here = roster.group.status().member();
    Callers& callers = roster.group.callers();
    auto may =
        callers.refuse_early(callers.identify(reply.caller()),
                             net::ChangeMembers{roster.group.options().name, here.membership_index, here.membership});
    may ? edit_members(roster, change, std::move(*may), answer, reply) : reply.refuse(status_of(may.error()));
  });
}

void member_add(const Roster& roster, const pb::MemberAddRequest& request, const Reply<pb::MemberAddResponse>& reply) {
  const GroupOptions& options = roster.group.options();
  if (options.guard != nullptr && options.guard->roles()->state == roles::KnownRoles::State::known) {
    return reply.refuse({Status::Code::failed_precondition,
                         "a new node must run before it can learn the roles of clients; start it without "
                         "initial_cluster, and run: zraft add " +
                             options.name + " NAME@HOST:PORT"});
  }
  Member member{.id = static_cast<std::uint64_t>(roster.group.draw_lease()),
                .peer_urls = {request.peerurls().begin(), request.peerurls().end()},
                .is_learner = request.islearner()};
  std::ranges::sort(member.peer_urls);
  pb::MemberAddResponse answer;
  describe(member, *answer.mutable_member());
  const auto change = [member](const net::PeerStatus& leader, const ChangeRules& rules, bool /*was_sent*/) {
    return with_added(leader, member, rules);
  };
  change_members(roster, change, answer, reply);
}

void member_remove(const Roster& roster, const pb::MemberRemoveRequest& request,
                   const Reply<pb::MemberRemoveResponse>& reply) {
  const auto change = [id = request.id()](const net::PeerStatus& leader, const ChangeRules& rules, bool was_sent) {
    const bool is_done = was_sent && find_by_public_id(leader.membership, id) == nullptr;
    return is_done ? leader.membership : with_removed(leader, id, rules);
  };
  change_members(roster, change, {}, reply);
}

void member_promote(const Roster& roster, const pb::MemberPromoteRequest& request,
                    const Reply<pb::MemberPromoteResponse>& reply) {
  const auto change = [id = request.id()](const net::PeerStatus& leader, const ChangeRules& rules, bool was_sent) {
    return was_sent && leader.membership.is_voter({id}) ? leader.membership : with_promoted(leader, id, rules);
  };
  // Scripts promote a learner as soon as the learner reports ready, when the leader's match index may still be behind.
  Roster with_retries = roster;
  with_retries.transient_error = statuses::learner_not_ready;
  change_members(with_retries, change, {}, reply);
}

void member_update(const Roster& roster, const pb::MemberUpdateRequest& request,
                   const Reply<pb::MemberUpdateResponse>& reply) {
  const auto change = [request](const net::PeerStatus& leader, const ChangeRules& /*rules*/, bool /*was_sent*/) {
    return with_peer_urls(leader, request.id(), {request.peerurls().begin(), request.peerurls().end()});
  };
  change_members(roster, change, {}, reply);
}

template <class Request, class Answer>
void add_call(Methods& methods, const std::string& name, ServedGroups groups, const ChangeRules& rules,
              void (*serve)(const Roster&, const Request&, const Reply<Answer>&)) {
  add<Request, Answer>(methods, "/etcdserverpb.Cluster/" + name,
                       [groups, rules, serve](const auto& request, const auto& reply) {
                         ServedGroup& group = groups.of(*reply.caller());
                         serve({.group = group.client, .urls = group.urls, .rules = rules}, request, reply);
                       });
}

}  // namespace

void add_member_calls(Methods& methods, ServedGroups groups, const ClusterSettings& settings) {
  const ChangeRules rules{.is_strict = settings.has_strict_changes, .learners_max = settings.learners_max};
  add_call(methods, "MemberList", groups, rules, member_list);
  add_call(methods, "MemberAdd", groups, rules, member_add);
  add_call(methods, "MemberRemove", groups, rules, member_remove);
  add_call(methods, "MemberPromote", groups, rules, member_promote);
  add_call(methods, "MemberUpdate", groups, rules, member_update);
}

}  // namespace zraft::etcd
