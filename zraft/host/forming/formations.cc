// SPDX-License-Identifier: Apache-2.0
//
// See formations.h. Each round begins with poll(), and ends with poll_later() or end(). A callback holds only a weak
// reference to its formation, which is destroyed when the formation ends or the host stops.
#include "zraft/host/forming/formations.h"

#include <algorithm>
#include <utility>

#include "zraft/admin/async_admin.h"
#include "zraft/host/members/creations.h"
#include "zraft/net/peer_name.h"

namespace zraft::host {
namespace {

constexpr Duration formation_pause_min = Duration::milliseconds(10);
constexpr Duration formation_pause = Duration::milliseconds(100);
// With many groups being formed, the limit on the pause between two polls grows to this much for each group.
constexpr Duration formation_pause_for_each = Duration::milliseconds(1);
constexpr Duration formation_pause_for_operator = Duration::seconds(1);
constexpr Duration pause_after_disk_error = Duration::seconds(5);  // before the next attempt
constexpr Duration wait_reminder = Duration::seconds(30);
// How long this node keeps trying to form a group after another node has asked for it with EnsureGroup. The other node
// repeats its request to extend this time.
constexpr Duration remote_request_lifetime = Duration::seconds(10);
constexpr std::int64_t attempts_of_a_client = 10;
constexpr std::size_t answers_max = 1'000;  // the limit on EnsureGroup requests that wait for one group

// Wraps `then` in a callback that holds only a weak reference to `formation`. The callback calls then(formation,
// arguments...), or does nothing if the formation has been destroyed.
template <class Formation>
auto while_formed(const std::shared_ptr<Formation>& formation, auto then) {
  return [weak = std::weak_ptr(formation), then = std::move(then)](auto&&... arguments) mutable {
    if (const auto alive = weak.lock()) then(alive, std::forward<decltype(arguments)>(arguments)...);
  };
}

std::string words_of(const Step& step) {
  if (const auto* wait = std::get_if<Wait>(&step)) return wait->why + (wait->advice.empty() ? "" : ". " + wait->advice);
  if (std::holds_alternative<Found>(step)) return "it founds the group";
  if (std::holds_alternative<Replace>(step)) return "it asks the group for a new member";
  if (std::holds_alternative<Join>(step)) return "it joins the group";
  return std::holds_alternative<GiveWay>(step) ? "its member gives way" : "";
}

// Returns "NAME@ADDRESS" with the address at which the member has actually answered. `member.peer` may have another
// address, because a member without a leader reports the address from its group's membership.
std::string peer_as_reached(const Survey& survey, const net::PeerStatus& member) {
  const auto is_it = [&member](const auto& row) { return row.group_id == member.group_id && row.self == member.self; };
  for (const auto& [address, rows] : survey.at) {
    if (std::ranges::any_of(rows, is_it)) return net::name_in(member.peer) + "@" + address;
  }
  return member.peer;
}

bool needs_delay(const auto& step) {
  if constexpr (requires { step.needs_delay; }) return step.needs_delay;
  return false;
}

DesiredGroup desired_group(const net::EnsureGroup& body, const Options& options, const std::string& address) {
  DesiredGroup desired{.group = body.group,
                       .backend = body.backend,
                       .node = options.name,
                       .address = address,
                       .first = body.first,
                       .needs_all = !body.founds_with_majority,
                       .version = options.version};
  for (const raft::Member& member : body.first.members) {
    const auto peer = net::parse_peer(member.peer);
    if (peer && peer->name != desired.node) desired.addresses.push_back(peer->address);
    if (!peer || peer->name != desired.node) continue;
    desired.self = member.id;
    desired.address = peer->address;
    desired.cluster_id = 1;
  }
  return desired;
}

}  // namespace

void survey_nodes(node::Loop& loop, client::AsyncClient& client, const net::GetStatus& question,
                  const std::set<std::string>& addresses, const TakeSurvey& then, const std::string& cluster,
                  std::optional<Duration> timeout, const net::Hello& asker) {
  if (addresses.empty()) return then({}, {});
  struct Round {
    std::size_t missing = 0;
    Survey survey = {};
    std::set<std::string> silent = {};
  };
  const auto round = std::make_shared<Round>(Round{.missing = addresses.size()});
  for (const std::string& address : addresses) {
    const auto take = [round, address, then, &client, cluster, asker](net::Reply reply) {
      const auto agreed = net::agree({.cluster = cluster}, {.cluster = client.cluster_of(address)});
      if (!agreed) reply = reply_of(agreed.error());
      auto* const status = std::get_if<net::Status>(&reply.body);
      Statuses rows = status == nullptr ? Statuses() : std::move(status->peers);
      const bool is_silent = status == nullptr && reply.error.code != Code::not_found;
      const bool has_own_name = !is_silent && asker.run != 0 && client.node_at(address) == asker.name;
      const bool is_own = has_own_name && client.run_at(address) == asker.run;
      if (has_own_name) (is_own ? round->survey.own_at : round->survey.twin_at).insert(address);
      if (is_silent) {
        round->silent.insert(address);
      } else if (is_own) {
        rows.clear();
      } else if (std::ranges::all_of(rows, is_candidate)) {
        // Uses the name that the answering node has given, because the address may now belong to another node.
        round->survey.without.push_back(client.node_at(address) + "@" + address);
      }
      for (net::PeerStatus& row : rows) {
        if (!row.leader.empty()) row.peer = net::name_in(row.peer) + "@" + address;
        if (row.version_newest == 0) row.version_newest = reply.newest;
        round->survey.at[address].push_back(row);
        round->survey.others.push_back(std::move(row));
      }
      if (--round->missing > 0) return;
      // Sorted, so that the message which says why the node waits does not change with the order of the answers.
      std::ranges::sort(round->survey.others, {}, &net::PeerStatus::peer);
      then(std::move(round->survey), std::move(round->silent));
    };
    client.ask(address, question, loop.now() + timeout.value_or(client.attempt_timeout()), take);
  }
}

Formations::Formations(const HostParts& parts, directories::Destroyed destroyed)
    : parts_(parts), destroyed_(std::move(destroyed)), saves_(host_.seams.front().worker) {}

void Formations::want(DesiredGroup desired, Prepare prepare) {
  if (!formations_.contains(desired.group)) begin(std::move(desired))->prepare = std::move(prepare);
}

void Formations::announce(const DesiredGroup& desired) {
  if (!parts_.shards.has(desired.group) && !destroyed_.find(desired.group))
    announced_[desired.group] = candidate_of(desired);
}

void Formations::on(const net::EnsureGroup& body, Answer answer) {
  DesiredGroup desired = desired_group(body, host_.options, parts_.services.address());
  const std::string own = desired.node + "@" + desired.address;
  Result<> good = body.first.valid();
  for (const raft::Member& member : body.first.members) {
    if (const auto parsed = net::parse_peer(member.peer); !parsed) good = fail(parsed);
  }
  if (good) good = check_peer({body.group, body.peer.empty() ? own : body.peer, body.backend}, host_.options);
  if (good && !body.peer.empty()) good = check_backend(body.backend, host_.backends, host_.options);
  const auto known = formations_.find(body.group);
  const bool is_new = known == formations_.end();
  if (good && (is_new ? formations_.size() >= count_max : known->second->answers.size() >= answers_max)) {
    good = fail(Code::busy, "node " + desired.node + " has too many requests to form groups; try again later");
  }
  if (!good) return answer(reply_of(good));
  const Shared formation = is_new ? begin(desired) : known->second;
  // Another node's request does not override a description of the group that this node has given itself. The exception
  // (`is_renewed`) is a request that may create the group again after it was destroyed here.
  const bool is_renewed = body.may_begin_again && (body.is_lasting ? destroyed_.is_recent(body.group)
                                                                   : destroyed_.find(body.group).has_value());
  if (is_new || formation->until || (formation->prepare ? is_renewed : body.is_lasting)) {
    formation->desired = std::move(desired);
    formation->prepare = nullptr;
    formation->until = body.is_lasting ? std::nullopt : std::optional(loop_.now() + remote_request_lifetime);
  }
  formation->may_begin_again |= is_renewed;
  formation->answers.emplace_back([is_renewed, answer = std::move(answer)](net::Reply reply) mutable {
    if (is_renewed) reply.body = net::Data{};
    answer(std::move(reply));
  });
}

void Formations::on(const net::DestroyPeer& body, MoveOnlyFunction<void(Result<>)> go_on) {
  const auto announced = announced_.find(body.group);
  const bool has_group = parts_.shards.has(body.group, body.group_id);
  // True if this node has no member of the group, and waits to get one. The DestroyPeer then names either a member
  // whose data this node has lost, or the waiting node itself.
  const bool is_awaited = !parts_.shards.has(body.group) && announced != announced_.end();
  if (body.only_at || (!has_group && !is_awaited)) return go_on({});
  const bool is_of_candidate = is_awaited && announced->second.group_id == body.group_id;
  announced_.erase(body.group);
  // Stops forming the group, and cancels any step in progress. If a front end or a waiting caller still wants the
  // group, it sends a new request.
  if (const auto formation = formations_.find(body.group); formation != formations_.end()) {
    end(Shared(formation->second), {Code::not_found, "its member of " + body.group + " was destroyed"});
  }
  if (!body.is_remembered && !destroyed_.find(body.group)) return go_on({});
  std::optional<directories::PeerKey> member;
  if (body.is_remembered)
    member = is_of_candidate ? directories::PeerKey{} : directories::PeerKey{body.group_id, body.self};
  if (member && body.ends_group) member->second = {};
  saves_.compute<Result<>>([&files = host_.seams.front().files,
                            change = destroyed_.set(body.group, member)] { return std::optional(change.write(files)); },
                           lifetime_.watch(), std::move(go_on));
}

void Formations::add_status(const std::string& group, net::Reply& reply) const {
  const auto [first, last] =
      group.empty() ? std::pair(announced_.begin(), announced_.end()) : announced_.equal_range(group);
  if (first != last && reply.error.code == Code::not_found) {
    reply = {.id = 0, .error = {}, .leader = {}, .body = net::Status{host_.options.name, ZRAFT_VERSION, {}}};
  }
  if (const auto destroyed = destroyed_.find(group); destroyed && reply.error.code == Code::not_found) {
    const bool is_whole = destroyed->first != raft::GroupId{} && destroyed->second == raft::NodeId{};
    reply.body = net::body_of(is_whole ? net::Destroyed::group : net::Destroyed::member);
    std::get<net::Data>(reply.body).index = {destroyed->first.value};
  }
  auto* status = std::get_if<net::Status>(&reply.body);
  if (status == nullptr || first == last) return;
  std::set<std::string> with_member;
  for (const net::PeerStatus& peer : status->peers) with_member.insert(peer.group);
  for (auto one = first; one != last; ++one) {
    if (!with_member.contains(one->first)) status->peers.push_back(one->second);
  }
}

void Formations::release(const std::string& group) {
  const auto waiting = held_.extract(group);
  for (node::Task& request : waiting.mapped()) request();
}

// Replaces the client periodically to get new connections, because a host name may have resolved to another node at
// first.
client::AsyncClient& Formations::current_client() {
  if (client_ != nullptr && loop_.now() < client_until_) return *client_;
  auto fresh = parts_.services.new_client();
  client_until_ = loop_.now() + fresh->attempt_timeout() * attempts_of_a_client;
  const bool is_idle = former_client_ == nullptr || former_client_->under_way() == 0;
  if (is_idle) former_client_ = std::exchange(client_, std::move(fresh));
  return *client_;
}

Formations::Shared Formations::begin(DesiredGroup desired) {
  const Shared formation =
      std::make_shared<Formation>(Formation{.desired = std::move(desired), .step_since = loop_.now()});
  formations_.emplace(formation->desired.group, formation);
  loop_.post(while_formed(formation, [this](const Shared& it) { poll(it); }));
  return formation;
}

void Formations::end(const Shared& formation, const Error& how) {
  announced_.erase(formation->desired.group);
  formations_.erase(formation->desired.group);
  for (Answer& answer : std::exchange(formation->answers, {})) answer(reply_of(how));
  loop_.post([this, life = lifetime_.watch()] {
    if (life.is_over() || !formations_.empty()) return;
    client_.reset();
    former_client_.reset();
  });
}

void Formations::poll(const Shared& formation) {
  if (formation->until && *formation->until < loop_.now()) return end(formation, {Code::timeout, formation->step});
  if (parts_.shards.is_loading()) return poll_later(formation, parts_.shards.still_loading().error);
  parts_.services.serve({.body = net::GetStatus{formation->desired.group}}, roles::Caller::this_node(),
                        while_formed(formation, [this](const Shared& it, net::Reply reply) {
                          auto* const status = std::get_if<net::Status>(&reply.body);
                          Statuses own = status == nullptr ? Statuses() : std::move(status->peers);
                          std::erase_if(own, is_candidate);
                          // The node may still list a removed member beside a newer one. Prefer the newer one.
                          const auto best = std::ranges::max_element(
                              own, {}, [](const net::PeerStatus& row) { return !row.is(net::MemberRole::removed); });
                          ask_others(it, best == own.end() ? std::nullopt : std::optional(std::move(*best)));
                        }));
}

// Answers the waiting EnsureGroup requests with `news`, and schedules the next poll of the other nodes. The pause
// before that poll grows while next_step() keeps returning the same step.
void Formations::poll_later(const Shared& formation, const Error& news) {
  for (Answer& answer : std::exchange(formation->answers, {})) answer(reply_of(news));
  const Duration longest =
      std::max(announced_.contains(formation->desired.group) ? formation_pause : formation_pause_for_operator,
               formation_pause_for_each * std::ssize(formations_));
  const Duration pause = std::clamp((loop_.now() - formation->step_since) / 4, formation_pause_min, longest);
  loop_.wake_at(loop_.now() + pause, while_formed(formation, [this](const Shared& it) { poll(it); }));
}

void Formations::ask_others(const Shared& formation, std::optional<net::PeerStatus> member) {
  const DesiredGroup& desired = formation->desired;
  const Callers callers = parts_.services.callers();
  std::set<std::string> addresses = std::exchange(formation->learnt, {});
  if (member) {
    addresses.clear();
    announced_.erase(desired.group);
    // In two cases the member's own membership is not enough, so the nodes in `desired.addresses` are queried too:
    //   - A removed member reports no membership. The advice for it depends on whether the other members were recovered
    //     from an older copy.
    //   - A member without entries may know too few members to find the leader, which may have replaced it.
    const bool knows_too_few = member->is(net::MemberRole::removed) || member->last == raft::Index{};
    if (knows_too_few) addresses.insert(desired.addresses.begin(), desired.addresses.end());
    for (const raft::Member& one : member->membership.members) {
      if (member->leader.empty()) addresses.insert(net::address_in(one.peer));
    }
  } else {
    announced_.try_emplace(desired.group, candidate_of(desired));
    if (destroyed_.find(desired.group) && !formation->may_begin_again) announced_.erase(desired.group);
    addresses.insert(desired.addresses.begin(), desired.addresses.end());
    if (desired.self != raft::NodeId{}) addresses.insert(desired.address);
    addresses.insert(callers.hosts.begin(), callers.hosts.end());
    addresses.insert(formation->used_at.begin(), formation->used_at.end());
    for (const std::string& spare : host_.options.spares) {
      if (net::name_in(spare) != desired.node) addresses.insert(net::address_in(spare));
    }
  }
  const auto then = [this, member, callers](const Shared& it, Survey survey, const std::set<std::string>& silent) {
    const auto caller = std::ranges::find_first_of(callers.hosts, silent);
    if (caller != callers.hosts.end() && parts_.shards.is_empty()) survey.silent_caller = *caller;
    survey.member = member;
    survey.destroyed = destroyed_.find(it->desired.group);
    survey.may_begin_again = it->may_begin_again;
    survey.calling_etcd = callers.etcd;
    survey.is_called = !callers.hosts.empty();
    note_groups_in_use(it->desired, survey, it->used_at);
    survey.used_at = it->used_at;
    survey.uptime = loop_.now() - started_at_;
    survey.new_id = client::draw_group_id(host_.random);
    if (it->own_id == raft::NodeId{}) it->own_id = draw_own_id(host_.random, it->desired.node, loop_.now());
    survey.own_id = it->own_id;
    decide(it, survey);
  };
  formation->asked = addresses;
  survey_nodes(loop_, current_client(), {desired.group}, addresses, while_formed(formation, then),
               host_.options.cluster, std::nullopt, parts_.services.hello());
}

void Formations::decide(const Shared& formation, const Survey& survey) {
  const DesiredGroup& desired = formation->desired;
  for (const net::PeerStatus& row : survey.others) {
    if (const auto leader = net::parse_peer(row.leader)) formation->learnt.insert(leader->address);
    for (const raft::Member& member : row.membership.members) {
      const bool is_needed = row.leader.empty() || desired.rules->is_own_member(row.membership, member, desired.node);
      if (const auto peer = net::parse_peer(member.peer); peer && is_needed) formation->learnt.insert(peer->address);
    }
  }
  Step step = next_step(desired, survey);
  if (auto* const replace = std::get_if<Replace>(&step))
    replace->through.peer = peer_as_reached(survey, replace->through);
  const auto* const found = std::get_if<Found>(&step);
  const std::string words = words_of(step);
  if (std::exchange(formation->step, words) != words) {
    formation->step_since = loop_.now();
    formation->logged_at.reset();
  }
  const bool is_early = std::visit([](const auto& any) { return needs_delay(any); }, step);
  if (is_early && loop_.now() - formation->step_since < forming_delay) return take(formation, Wait{});
  if (found != nullptr) announced_[desired.group] = candidate_of(desired, /*is_founding=*/true);
  if (const auto* why = std::get_if<Error>(&step)) return take(formation, *why);
  auto go_on = while_formed(formation, [this, step](const Shared& it, const Result<>& prepared) {
    if (!prepared) return take(it, prepared.error());
    std::visit([&](const auto& any) { take(it, any); }, step);
  });
  formation->prepare ? formation->prepare(step, std::move(go_on)) : go_on(Result<>());
}

void Formations::start(const Shared& formation, const net::StartPeer& peer) {
  const bool is_started = formation->desired.last != raft::Position{} && peer.membership.find(peer.self) != nullptr;
  const bool is_destroyed = is_among_destroyed(destroyed_.find(peer.group), {peer.group_id, peer.self});
  if (is_started || is_destroyed || is_held(peer.group)) return poll_later(formation, {Code::timeout, formation->step});
  parts_.services.serve({.body = peer}, roles::Caller::this_node(),
                        while_formed(formation, [this](const Shared& it, const net::Reply& reply) {
                          const Code code = reply.error.code;
                          if (code == Code::ok) it->own_id = {};
                          if (code == Code::ok && !it->prepare)
                            say(*it, LogLevel::info, "this node" + it->step.substr(2));
                          // Not fatal: somebody else may have started this member, or undone its creation.
                          const bool goes_on =
                              code == Code::ok || code == Code::already_present || code == Code::conflict;
                          if (!goes_on) return take(it, reply.error);
                          poll_later(it, {Code::timeout, code == Code::ok ? it->step : reply.error.text});
                        }));
}

// Asks the group to replace this node's lost member. If the lost member's address has not been polled yet, polls it
// first, because another node with this node's name may be running there.
void Formations::take(const Shared& formation, const Replace& step) {
  if (!formation->asked.contains(net::address_in(step.lost_peer))) return poll(formation);
  const auto then = [this, step](const Shared& it, const net::Reply& reply) {
    const Code code = reply.error.code;
    if (code == Code::ok) {
      it->own_id = step.id;
      return poll(it);
    }
    if (code == Code::bad_request) it->own_id = {};  // the group may have removed this id already
    const bool needs_operator = code == Code::bad_request || code == Code::denied || code == Code::unsupported;
    const std::string why = step.through.peer + " has not replaced its member: " + reply.error.text;
    take(it, Wait{Wait::For::answer, why, needs_operator ? "See zraft health" : ""});
  };
  client::AsyncClient& client = current_client();
  client.ask(net::address_in(step.through.peer), step.change, loop_.now() + client.attempt_timeout(),
             while_formed(formation, then));
}

void Formations::take(const Shared& formation, const GiveWay& step) {
  const net::PeerStatus& member = step.member;
  say(*formation, LogLevel::info, member.peer + " gives way, because its group cannot use it. It has had no data");
  if (!step.address.empty()) formation->learnt = {step.address};
  parts_.services.serve(
      {.body = net::DestroyPeer{member.group, member.group_id, member.self, false, member.last}},
      roles::Caller::this_node(),
      while_formed(formation, [this](const Shared& it, const net::Reply& /*reply*/) { take(it, Wait{}); }));
}

// Gives way to the node at `address`, which runs a copy of this node's data directory. Each member that runs on both
// nodes is marked as removed here. Nothing is removed if any such member has a newer log here, because this node may
// then be the original.
void Formations::yield_to_twin(const std::string& address) {
  const auto yield = [this](const Statuses& twins, const net::Reply& reply) {
    const auto* const own = std::get_if<net::Status>(&reply.body);
    std::vector<directories::PeerKey> shared;
    for (const net::PeerStatus& row : own == nullptr ? Statuses() : own->peers) {
      const auto is_it = [&row](const auto& any) { return any.group_id == row.group_id && any.self == row.self; };
      const auto twin = std::ranges::find_if(twins, is_it);
      if (twin == twins.end() || twin->is(net::MemberRole::removed) || row.membership.voters.size() < 2) continue;
      if (client::has_newer_log(row, *twin)) return;
      shared.emplace_back(row.group_id, row.self);
    }
    for (const auto& key : shared) {
      parts_.shards.at(parts_.shards.shard_of(key.first), [key](Shard& shard) { shard.members().remove(key); });
    }
  };
  const auto compare = [this, yield](const Survey& twin, const std::set<std::string>& /*silent*/) {
    parts_.services.serve({.body = net::GetStatus{}}, roles::Caller::this_node(),
                          while_alive(lifetime_, std::bind_front(yield, twin.others)));
  };
  survey_nodes(loop_, current_client(), {}, {address}, while_alive(lifetime_, compare));
}

void Formations::take(const Shared& formation, const Wait& step) {
  using For = Wait::For;
  const std::string words = step.why.empty() ? formation->step : words_of(step);
  // Only a leader is sure to know the current membership.
  const bool is_sure = step.about.is(net::MemberRole::leader);
  const bool is_on_purpose = step.what >= For::removed || (step.what == For::second_addition && is_sure);
  // True if the leader shows that this node is not meant to be a member. The formation then ends, but only when an
  // EnsureGroup request is waiting to receive that result. Otherwise the formation is kept for the caller's next retry,
  // because a new formation would have to find the leader again.
  const bool needs_no_member = !formation->prepare && step.what == For::addition && is_sure;
  if (needs_no_member && !formation->answers.empty()) return end(formation, {});
  const bool is_settled = needs_no_member || (!formation->prepare && is_on_purpose);
  if (is_settled && !formation->until) formation->until = loop_.now() + remote_request_lifetime;
  if (step.what == For::twin) yield_to_twin(net::address_in(step.about.peer));
  const auto announced = announced_.find(formation->desired.group);
  if (announced != announced_.end()) {
    announced->second = candidate_of(formation->desired);
    // This node has seen a group of this name in use, so it must not help to found a second one. Clearing `group_id`
    // prevents that, because a founder counts only the waiting nodes whose `group_id` matches its cluster id.
    if (!formation->used_at.empty()) announced->second.group_id = {};
    announced->second.addition = step.addition;
    announced->second.problem = "it waits to join its cluster" + (words.empty() ? "" : ": " + words);
  }
  // A formation that a front end has requested logs its wait at once, because an operator watches that log. For a
  // program that embeds the library, the message is delayed, because most of its waits are short.
  const bool is_early = (!formation->prepare && !is_on_purpose) || step.what == For::leader || words != formation->step;
  const bool is_due = formation->logged_at ? !is_on_purpose && loop_.now() - *formation->logged_at >= wait_reminder
                                           : !is_early || loop_.now() - formation->step_since >= forming_delay * 3;
  if (step.what != For::moment && is_due) {
    const bool warns = formation->logged_at || !step.advice.empty();
    say(*formation, warns ? LogLevel::warning : LogLevel::info, "this node waits: " + words);
    formation->logged_at = loop_.now();
  }
  poll_later(formation, {is_on_purpose ? Code::not_found : Code::timeout, words});
}

void Formations::take(const Shared& formation, const Error& why) {
  if (client::may_pass(why)) return poll_later(formation, {Code::timeout, why.text});
  if (formation->prepare) formation->prepare(why, [](const Result<>& /*prepared*/) {});
  const bool is_unheard = !formation->prepare && !formation->until && formation->answers.empty();
  if (is_unheard) say(*formation, LogLevel::error, "this node gets no member: " + why.text);
  if (!is_unheard || !members::is_transient(why.code)) return end(formation, why);
  loop_.wake_at(loop_.now() + pause_after_disk_error, while_formed(formation, [this](const Shared& it) { poll(it); }));
}

void Formations::say(const Formation& formation, LogLevel level, const std::string& text) const {
  host_.say(level, "group " + formation.desired.group + ": " + text);
}

}  // namespace zraft::host
