// SPDX-License-Identifier: Apache-2.0
//
// See role_tracker.h.
#include "zraft/host/access/role_tracker.h"

#include <algorithm>
#include <iomanip>
#include <ranges>
#include <sstream>
#include <utility>

#include "zraft/admin/async_admin.h"
#include "zraft/directories/member_files.h"
#include "zraft/host/forming/formations.h"
#include "zraft/kv/accounts.h"
#include "zraft/net/address.h"
#include "zraft/net/peer_name.h"
#include "zraft/raft/lineage.h"
#include "zraft/roles/access.h"
#include "zraft/roles/role_reader.h"
#include "zraft/storage/directory.h"

namespace zraft::host {
namespace {

// The file in which this node records that its cluster has access roles. Each line has one of these forms:
//   ADDRESS          a member of the group `_roles` runs there
//   member           this node has had a member of `_roles`
//   rival ADDRESS    a member of a second, larger group named `_roles` runs there
//   GROUP_ID "USER"  this etcd user has the role root in that group
constexpr const char* guarded_file = "zraft.guarded";
constexpr const char* has_rival =
    "has another group _roles than its cluster, and refuses clients; follow zraft health, with the certificate of a "
    "node";
constexpr std::size_t guarded_bytes_max = std::size_t{1} << 30;
constexpr std::size_t roots_max = 100;  // the limit on saved root users per group
constexpr std::size_t met_max = 1'024;
constexpr Duration roles_pause = Duration::milliseconds(250);  // the pause between two polls of the other nodes
// How long the answers of a poll stay valid, so that many new groups can share one poll.
constexpr Duration answers_last = Duration::seconds(2);
constexpr Duration save_pause = Duration::seconds(5);  // before a failed save is retried

}  // namespace

RoleTracker::RoleTracker(const HostParts& parts, const Formations& formations, Changed changed)
    : parts_(parts), formations_(formations), changed_(std::move(changed)), saves_(host_.seams.front().worker) {}

Result<> RoleTracker::open() {
  if (parts_.shards.has(roles::roles_group)) own_.state = State::unknown;
  if (may_ask_) {
    const Result<Bytes> saved = storage::read_file(host_.seams.front().files, guarded_file, guarded_bytes_max);
    if (!saved && saved.error().code != Code::not_found) return fail(saved);
    std::istringstream lines(saved.value_or(""));
    for (std::string first, second; lines >> first;) {
      if (const std::optional<raft::GroupId> group = directories::log_named(first)) {
        if (lines >> std::quoted(second) && parts_.shards.has(*group)) roots_[*group].insert(second);
      } else if (first == "member") {
        had_member_ = true;
      } else if (first == "rival" && lines >> second) {
        if (!rival_) rival_ = {.state = State::unknown};
        rival_->addresses.insert(second);
      } else {
        member_addresses_.insert(first);
      }
    }
    if (rival_ && own_.state == State::off) member_addresses_ = std::exchange(rival_, {})->addresses;
    if (parts_.shards.is_empty() && member_addresses_.empty()) awaited_ = host_.options.initial_nodes;
    is_starting_ = !parts_.shards.is_empty() || !member_addresses_.empty() || !awaited_.empty();
  }
  publish();
  return {};
}

// Called when the shards have loaded. Asks the other nodes of this node's groups whether the group `_roles` exists.
// This node cannot rely on its own disk, which may have been restored from a time before any roles were set.
void RoleTracker::on_loaded() {
  if (!is_starting_) return;
  is_polling_ = true;
  publish();
  parts_.services.serve({.body = net::GetStatus{}}, roles::Caller::this_node(),
                        [this, life = lifetime_.watch()](const net::Reply& reply) {
                          if (life.is_over()) return;
                          meet(net::address_in(reply.leader));
                          for (const net::PeerStatus& row : std::get<net::Status>(reply.body).peers) {
                            for (const raft::Member& member : row.membership.members) {
                              if (member.id != row.self) meet(net::address_in(member.peer));
                            }
                          }
                          is_polling_ = false;
                          poll_soon({});
                        });
}

void RoleTracker::on_report(roles::KnownRoles own) {
  const bool has_started = own.state == State::unknown && !own.hosts.empty();
  // Keeps the known roles if the report comes from a newly started member of `_roles`, which has not read them yet.
  if (has_started && own_.state == State::known) return;
  if (own_.state == State::known) from_others_ = {.hosts = own_.hosts};
  own_ = std::move(own);
  for (const std::string& address : own_.addresses) meet(address);
  if (may_ask_ && !own_.roles.empty()) set_guarded(own_.addresses);
  const bool is_over = own_.state == State::off && is_destroyed(own_.group);
  if (rival_ && own_.state == State::off) {
    from_others_ = {};
    set_guarded(rival_->addresses);
    set_rival({});
  } else if (is_over) {
    set_open();
    // Delays the next poll, so that the operator's command has time to destroy the other members of `_roles` too.
    polled_at_ = loop_.now();
  } else if (own_.state == State::off) {
    set_guarded(member_addresses_);
  }
  publish();
  if (own_.state != State::known) poll_soon(is_over ? roles_pause : Duration{});
}

void RoleTracker::on_unknown_sender() {
  if (timer_ == node::TimerId{}) poll_soon(std::max(polled_at_ + roles_pause - loop_.now(), Duration{}));
}

void RoleTracker::on_roots(raft::GroupId group, const std::vector<Bytes>& users) {
  if (!may_ask_) return;
  const auto some = users | std::views::take(roots_max);
  const std::set<std::string> now(some.begin(), some.end());
  const bool has_changed = std::exchange(roots_[group], now) != now;
  if (now.empty()) roots_.erase(group);
  if (has_changed) save();
}

bool RoleTracker::was_root(raft::GroupId group, const node::Principal* client) const {
  const auto roots = roots_.find(group);
  if (roots == roots_.end()) return true;
  if (client == nullptr) return false;
  const bool is_own_node = client->may_be_host && client->has(host_.options.name);
  return is_own_node || client->common_name == kv::root_name || roots->second.contains(client->common_name);
}

bool RoleTracker::must_ask_before(const net::RequestBody& request) {
  if (!can_poll() || roles_.state != State::off) return false;
  bool must_ask = false;
  for (const raft::Member& member : roles::membership_in(request).members | std::views::take(met_max / 2)) {
    const std::string address = net::address_in(member.peer);
    if (net::name_in(member.peer) == host_.options.name || !net::parse_address(address)) continue;
    meet(address);
    must_ask = must_ask || !asked_.contains(address) || polled_at_ + answers_last < loop_.now();
  }
  return must_ask;
}

void RoleTracker::after_poll(node::Task task) {
  (is_starting_ ? served_ : waiting_).push_back(std::move(task));
  if (!is_starting_) poll_soon({});
}

void RoleTracker::meet(const std::string& address) {
  if (met_.size() >= met_max) met_.clear();
  if (net::parse_address(address)) met_.insert(address);
}

// True if a majority of the nodes has answered the last poll. The nodes are `others`, and this node if `counts_self`. A
// majority is enough: if the nodes run a working group with roles, every majority has a node that knows the roles.
bool RoleTracker::has_heard_majority(const std::vector<std::string>& others, bool counts_self) const {
  const auto heard = std::ranges::count_if(others, [this](const std::string& one) { return heard_.contains(one); });
  return others.empty() || (2 * heard) + (counts_self ? 1 : 0) > std::ssize(others);
}

client::AsyncClient& RoleTracker::client() {
  if (client_ == nullptr) client_ = parts_.services.new_client();
  return *client_;
}

// --- polling the other nodes ---

void RoleTracker::poll_soon(Duration pause) {
  if (!can_poll()) return;
  is_due_ = is_polling_;
  if (is_polling_) return;
  loop_.cancel(timer_);
  timer_ = loop_.wake_at(loop_.now() + pause, [this] { poll(); });
}

void RoleTracker::poll() {
  timer_ = {};
  is_polling_ = true;
  std::ranges::move(std::exchange(waiting_, {}), std::back_inserter(served_));
  std::set<std::string> addresses = met_;
  if (rival_) addresses.insert(rival_->addresses.begin(), rival_->addresses.end());
  addresses.insert(own_.addresses.begin(), own_.addresses.end());
  addresses.insert(member_addresses_.begin(), member_addresses_.end());
  addresses.insert(awaited_.begin(), awaited_.end());
  for (std::string& caller : parts_.services.callers().hosts) addresses.insert(std::move(caller));
  if (addresses.empty()) return take({});
  client::gather_status(
      loop_, client(), {addresses.begin(), addresses.end()}, roles::roles_group,
      loop_.now() + client().attempt_timeout(),
      [this, addresses, before = own_.state](const Rows& rows) {
        asked_ = addresses;
        heard_.clear();
        for (const client::MemberStatus& row : rows) {
          if (row.error.code == Code::ok || row.error.code == Code::not_found) heard_.insert(row.address);
        }
        const bool is_outdated = own_.state == State::off && before != State::off && member_addresses_.empty();
        is_outdated ? end_poll() : take(rows);
      },
      client::Former::leads_on);
}

bool RoleTracker::is_destroyed(raft::GroupId group) const {
  return formations_.destroyed(roles::roles_group) == directories::PeerKey{group, {}};
}

// True if `row` belongs to this node's own `_roles` group, or to a group recovered from it. Always true if this node
// has read no roles yet. The name alone proves nothing, because somebody may have created a second `_roles` on empty
// nodes.
bool RoleTracker::is_own_group(const net::PeerStatus& row) const {
  return own_.roles.empty() || row.group_id == own_.group || raft::continues(row.membership, own_.group);
}

// True if an operator has destroyed `_roles`. Called when no answer shows a member of the group. That alone is no
// proof, because nodes that have lost their disks have no member either. One of these must hold too:
//   - Another node reports that the whole group is destroyed.
//   - Every node reports that its own member is destroyed. A client before version 13 destroys one member at a time.
//   - This node was downgraded for a while to a version before 13, and every node answers not_found. Such a version
//     records no destruction, and does not update `zraft.guarded`.
bool RoleTracker::has_ended(const Rows& rows) const {
  bool is_gone = false;
  bool are_all_destroyed = true;
  const bool was_downgraded = had_member_ && !formations_.destroyed(roles::roles_group);
  for (const client::MemberStatus& row : rows) {
    if (!member_addresses_.contains(row.address)) continue;
    is_gone = is_gone || (row.is_group_gone && client_->node_at(row.address) != host_.options.name);
    are_all_destroyed = are_all_destroyed && (was_downgraded ? row.error.code == Code::not_found : row.was_destroyed);
  }
  return is_gone || are_all_destroyed;
}

// Looks for a second group named `_roles` that runs on more nodes than this node's own `_roles`, and stores it in
// `rival_`. The second group must list this node as a voter, because any group can list any node as a learner. If this
// node's own `_roles` runs on no other node, being listed as a learner is enough.
void RoleTracker::find_rival(const Rows& rows) {
  std::map<raft::GroupId, std::set<std::string>> nodes{{own_.group, {host_.options.name}}};
  const raft::Membership* own = nullptr;
  bool may_be_hidden = false;
  for (const client::MemberStatus& row : rows) {
    const bool is_silent = row.error.code != Code::ok && row.error.code != Code::not_found;
    may_be_hidden = may_be_hidden || (is_silent && rival_ && rival_->addresses.contains(row.address));
    if (row.error.code != Code::ok || row.status.is(net::MemberRole::removed)) continue;
    nodes[row.status.group_id].insert(row.host);
    if (row.status.group_id == own_.group) own = &row.status.membership;
  }
  const std::size_t own_nodes = nodes[own_.group].size();
  const auto is_rival = [&](const client::MemberStatus& row) {
    const net::PeerStatus& copy = row.status;
    if (row.error.code != Code::ok || nodes[copy.group_id].size() <= own_nodes) return false;
    if (own != nullptr && raft::continues(*own, copy.group_id)) return false;
    return std::ranges::any_of(copy.membership.members, [&](const raft::Member& member) {
      return net::name_in(member.peer) == host_.options.name && (own_nodes == 1 || copy.membership.is_voter(member.id));
    });
  };
  if (const auto found = std::ranges::find_if(rows, is_rival); found != rows.end()) {
    set_rival(roles::unknown_roles_of(found->status.group_id, found->status.membership));
  } else if (!may_be_hidden) {
    set_rival({});
  }
}

void RoleTracker::take(const Rows& rows) {
  if (!own_.hosts.empty()) find_rival(rows);
  if (own_.state == State::known) return end_poll();
  std::vector<net::PeerStatus> copies;
  const client::MemberStatus* best = nullptr;
  const auto rank = [](const net::PeerStatus& row) { return std::tuple(row.is(net::MemberRole::leader), row.term); };
  for (const client::MemberStatus& row : rows) {
    const net::PeerStatus& copy = row.status;
    if (row.error.code != Code::ok || is_candidate(copy) || copy.is(net::MemberRole::removed)) continue;
    // Ignores members that have missed the destruction of `_roles`. A leader is not ignored, because a group that still
    // has a leader has survived the destruction.
    const bool is_left_over =
        is_destroyed(copy.group_id) && member_addresses_.empty() && !copy.is(net::MemberRole::leader);
    if (is_left_over || !is_own_group(copy)) continue;
    copies.push_back(copy);
    if (best == nullptr || rank(best->status) < rank(copy)) best = &row;
  }
  if (best == nullptr) {
    is_replacing_ = false;
    from_others_ = {.has_no_leader = true};
    if (own_.state == State::off && has_ended(rows)) set_open();
    return end_poll();
  }
  const net::PeerStatus& group = best->status;
  // A group without an election is new: its creator is still starting the other members, or is undoing the creation.
  const bool is_new = std::ranges::all_of(copies, [](const net::PeerStatus& copy) {
    return !copy.membership.members.empty() && !copy.is(net::MemberRole::incomplete) && !has_seen_election({}, copy);
  });
  roles::KnownRoles found = roles::unknown_roles_of(group.group_id, group.membership);
  if (found.addresses.empty()) found.addresses.insert(best->address);
  if (!is_new) set_guarded(found.addresses);
  // If `_roles` turns out to be new, undoes the set_guarded() of an earlier poll. That poll may have mistaken a member
  // that was still loading for a member of an established group. A node that stayed guarded would refuse the client
  // that is creating `_roles`, and the group would never get a leader.
  const auto is_silent_member = [this](const client::MemberStatus& row) {
    return member_addresses_.contains(row.address) && row.error.code != Code::ok && row.error.code != Code::not_found;
  };
  if (is_new && own_.state == State::off && !had_member_ && std::ranges::none_of(rows, is_silent_member)) {
    set_guarded({});
  }
  if (own_.state == State::off && !is_new) join(copies);
  if (group.is(net::MemberRole::leader)) return read_at(*best);
  from_others_ = std::move(found);
  from_others_.has_no_leader = true;
  end_poll();
}

void RoleTracker::join(const std::vector<net::PeerStatus>& copies) {
  const DesiredGroup desired{
      .group = roles::roles_group, .node = host_.options.name, .address = parts_.services.address()};
  if (own_id_ == raft::NodeId{}) own_id_ = draw_own_id(host_.random, desired.node, loop_.now());
  const Step step = next_step(desired, {.others = copies,
                                        .destroyed = formations_.destroyed(desired.group),
                                        .own_id = own_id_,
                                        .is_called = !parts_.services.callers().hosts.empty()});
  const bool is_listed = std::ranges::any_of(copies, [this](const auto& row) { return row.membership.find(own_id_); });
  // The code below does not retry a failed request to join, because the next poll repeats it.
  const auto* const replacing = std::get_if<Replace>(&step);
  is_replacing_ = replacing != nullptr || (is_replacing_ && std::holds_alternative<Wait>(step) && is_listed);
  if (replacing != nullptr) {
    own_id_ = replacing->id;
    client().ask(net::address_in(replacing->through.peer), replacing->change, loop_.now() + client().attempt_timeout(),
                 [this](const net::Reply& reply) {
                   if (reply.error.code == Code::bad_request) own_id_ = {};
                   is_replacing_ = is_replacing_ && reply.error.code == Code::ok;
                 });
  } else if (const auto* joining = std::get_if<Join>(&step)) {
    publish();
    own_id_ = {};
    parts_.services.serve({.body = joining->start}, roles::Caller::this_node(), [](const net::Reply& /*reply*/) {});
  }
}

void RoleTracker::read_at(const client::MemberStatus& leader) {
  publish();
  const auto then = [this, group = leader.status](const net::Reply& reply) {
    if (is_destroyed(group.group_id) && member_addresses_.empty()) return end_poll();
    from_others_ = roles::unknown_roles_of(group.group_id, group.membership);
    const auto* const answer = reply.error.code == Code::ok ? std::get_if<net::Data>(&reply.body) : nullptr;
    if (auto read = roles::roles_in_answer(answer == nullptr ? BytesView() : answer->data)) {
      from_others_.state = State::known;
      from_others_.roles = std::move(*read);
      from_others_.has_left =
          !from_others_.roles.empty() && std::ranges::count(from_others_.hosts, host_.options.name) == 0;
    }
    end_poll();
  };
  client().ask(leader.address, net::Query{.group = roles::roles_group, .data = roles::query_of_roles()},
               loop_.now() + client().attempt_timeout(), then);
}

void RoleTracker::end_poll() {
  is_starting_ = is_polling_ = false;
  polled_at_ = loop_.now();
  if (!member_addresses_.empty() || !parts_.shards.is_empty() || has_heard_majority(awaited_, /*counts_self=*/true))
    awaited_.clear();
  publish();
  const bool is_settled = (own_.state == State::known && !rival_) || roles_.state == State::off;
  if (is_settled && waiting_.empty()) met_.clear();
  if (!is_settled || is_due_) poll_soon(waiting_.empty() ? roles_pause : Duration{});
  // Destroys `client_` if no further poll is due, so that the node keeps no idle connections. This must happen in a
  // posted task, because a callback of `client_` is running now.
  loop_.post([this, life = lifetime_.watch(), served = std::exchange(served_, {})]() mutable {
    if (life.is_over()) return;
    if (!is_polling_ && timer_ == node::TimerId{}) client_.reset();
    for (node::Task& task : served) task();
  });
}

// --- publishing and saving the results ---

void RoleTracker::publish() {
  roles::KnownRoles now = own_.state != State::known && from_others_.state == State::known ? from_others_ : own_;
  if (now.state != State::known) {
    if (is_starting_ || !member_addresses_.empty() || !awaited_.empty()) now.state = State::unknown;
    if (!from_others_.hosts.empty()) now.hosts = from_others_.hosts;
    now.has_no_leader = from_others_.has_no_leader;
    now.is_starting = is_starting();
    now.is_forming = !awaited_.empty();
  }
  if (now.state == State::off) now = {};
  if (rival_) now = *rival_;
  now.self = host_.options.name;
  if (now != roles_) changed_(std::exchange(roles_, std::move(now)));
}

void RoleTracker::set_guarded(std::set<std::string> addresses) {
  const bool has_member = !addresses.empty() && own_.state != State::off;
  if (addresses == member_addresses_ && has_member == had_member_) return;
  member_addresses_ = std::move(addresses);
  had_member_ = has_member;
  save();
}

void RoleTracker::set_rival(std::optional<roles::KnownRoles> rival) {
  if (rival == rival_) return;
  rival_ = std::move(rival);
  save();
}

void RoleTracker::save() {
  std::ostringstream lines;
  for (const std::string& address : member_addresses_) lines << address << '\n';
  if (had_member_) lines << "member\n";
  if (rival_) {
    for (const std::string& address : rival_->addresses) lines << "rival " << address << '\n';
  }
  for (const auto& [group, users] : roots_) {
    for (const std::string& user : users) lines << storage::hex(group.value) << ' ' << std::quoted(user) << '\n';
  }
  const std::string text = lines.str();
  saves_.compute<Result<>>(
      [&files = host_.seams.front().files, text] { return std::optional(replace_file(files, guarded_file, text)); },
      lifetime_.watch(),
      [this, number = ++saves_begun_](const Result<>& saved) {
        if (saved) return;
        host_.say(LogLevel::error, "cannot note whether this node has roles or users: " + saved.error().text);
        loop_.wake_at(loop_.now() + save_pause, [this, number, life = lifetime_.watch()] {
          if (!life.is_over() && number == saves_begun_) save();
        });
      });
}

void RoleTracker::set_open() {
  from_others_ = {};
  if (!member_addresses_.empty())
    host_.say(LogLevel::warning, "the roles were destroyed: every client may do everything");
  set_guarded({});
}

Result<> RoleTracker::check_start(const net::RequestBody& request) const {
  const raft::Membership& members = roles::membership_in(request);
  const auto* const start = std::get_if<net::StartPeer>(&request);
  if (start != nullptr && start->group == roles::roles_group && is_replacing_) {
    return fail(Code::loading, "the node " + host_.options.name + " is getting its member of _roles by itself");
  }
  if ((start == nullptr && members.members.empty()) || roles::group_of(request) == roles::roles_group) return {};
  const std::string& self = host_.options.name;
  if (rival_) return fail(Code::busy, "the node " + self + " " + has_rival);
  if (start == nullptr || members.find(start->self) != nullptr) return {};
  std::vector<std::string> voters;
  for (const raft::Member& member : members.members) {
    if (members.is_voter(member.id) && net::name_in(member.peer) != self)
      voters.push_back(net::address_in(member.peer));
  }
  const bool is_listed = voters.size() < members.voters.size();
  if (may_ask_ && roles_.state == State::off && parts_.shards.is_empty() && !has_heard_majority(voters, is_listed)) {
    return fail(Code::loading, "the node " + self + " cannot ask most voters of " + start->group +
                                   " whether there are roles; they must run, and it must reach them");
  }
  const auto is_elsewhere = [&self](const raft::Member& member) { return net::name_in(member.peer) != self; };
  const auto without_roles = std::ranges::count_if(roles::members_without_roles(roles_, members), is_elsewhere);
  if (without_roles == 0 || without_roles < std::ranges::count_if(members.members, is_elsewhere)) return {};
  return fail(Code::busy, "no node of " + start->group + " is in the group _roles of node " + self +
                              ", so they may have other roles; see zraft health");
}

bool RoleTracker::refuses_clients(const std::string& group) const {
  const bool refuses = group != roles::roles_group && (roles_.state == State::unknown || roles_.has_left);
  return refuses && !is_starting_ && awaited_.empty() && own_.hosts.empty();
}

std::string RoleTracker::problem(const std::string& group) const {
  if (rival_) return std::string("its node ") + has_rival;
  if (!refuses_clients(group)) return {};
  if (from_others_.has_no_leader && from_others_.hosts.empty()) {
    return "its node finds no copy of the group _roles, and refuses clients. Start the nodes that have one. If all are "
           "lost, restore it or run zraft role set, with the certificate of a node";
  }
  return "its node has no working member of the group _roles, and refuses clients; see zraft health";
}

}  // namespace zraft::host
