// SPDX-License-Identifier: Apache-2.0
//
// See service_cluster.h.
#include "sim/service_cluster.h"

#include <algorithm>
#include <utility>

#include "sim/churn.h"
#include "sim/local_caller.h"
#include "zraft/base/check.h"
#include "zraft/net/wire.h"

namespace zraft::sim {

namespace {

constexpr std::size_t spare_hosts = 2;
constexpr std::size_t first_callers = 2;
constexpr std::uint32_t old_program = 1;
constexpr std::uint32_t new_program = 2;
constexpr Duration check_interval = Duration::milliseconds(5);
// A leader must not hand over to a member whose state machine lags by more than this many election timeouts (I69).
constexpr std::int64_t far_behind = 4;

const char* words_for(Harm harm) {
  switch (harm) {
    case Harm::none: return "has no fault";
    case Harm::dead: return "is dead";
    case Harm::cut_off: return "is cut off from the other hosts";
    case Harm::hung_log: return "has a log that hangs";
    case Harm::hung_machine: return "has a machine that hangs";
    case Harm::slow_machine: return "replays its log slowly";
  }
  UNREACHABLE("a fault without a name");
}

}  // namespace

ServiceCluster::ServiceCluster(const Options& options, World::Narrator narrator)
    : options_(options),
      world_(options.seed),
      random_(world_.fork()),
      fabric_(world_, options.network),
      ledger_(world_, options.has_blocking_machines),
      harms_(options.members + spare_hosts) {
  world_.set_narrator(std::move(narrator));
  while (hosts_.size() < harms_.size()) {
    SimHost::Options host = options_.host;
    if (options_.has_old_program)
      host.host.program_version = hosts_.size() + 1 < harms_.size() ? new_program : old_program;
    const HostId id = world_.add_host("n" + std::to_string(hosts_.size() + 1));
    hosts_.push_back(std::make_unique<SimHost>(world_, fabric_, checkers_, ledger_, id, std::move(host)));
    if (voters_.size() < options_.members) voters_.push_back(hosts_.back().get());
  }
  operator_ = std::make_unique<Operator>(world_, fabric_, world_.add_host("operator"), addresses());
  world_.set_onlooker([this](HostId id) { on_event(id); });
  fabric_.set_tap([this](Process from, const SharedBytes& body) {
    const auto frame = net::decode_peer_frame(body);
    if (frame && frame->group == group_) on_sent(*hosts_.at(from.host.value - 1), frame->message);
  });
  for (const auto& host : hosts_) start(*host);
  create_group(voters_);
  while (callers_.size() < first_callers) {
    callers_.push_back(make_caller());
    if (!options_.is_idle) callers_.back()->keep_writing(timeout(), call_timeout);
  }
  if (!options_.is_idle) {
    for (const auto& host : hosts_) {
      residents_.push_back(std::make_unique<LocalCaller>(world_, ledger_, *host, group_name, /*mixes=*/true));
      residents_.back()->keep_writing(timeout() * std::ssize(hosts_) * 2, recovery_timeout(), 4);
    }
  }
  demand_service();
  settle();
}

// Hosts and clients must be destroyed before the world.
ServiceCluster::~ServiceCluster() {
  world_.set_onlooker({});
  callers_.clear();
  residents_.clear();
  operator_.reset();
  hosts_.clear();
}

// --- actions ---

void ServiceCluster::start(SimHost& host) {
  if (const Result<> started = host.start(); !started) return expect(false, "I42: " + started.error().text);
  await(recovery_timeout(), "I42: a host does not load", [&host] { return host.is_loaded(); });
}

void ServiceCluster::create_group(const Hosts& voters) {
  std::vector<std::string> peers;
  for (const SimHost* host : voters) peers.push_back(peer_at(host->address()));
  ledger_.begin_life();
  const auto done = [this](const Result<>& result) { answer_ = result; };
  operator_->create(group_name, peers, recovery_timeout(), done, Ledger::backend);
  if (const Result<> created = await_answer(recovery_timeout()); !created) {
    return expect(false, "creation: " + created.error().text);
  }
  group_ = voters.front()->host()->peers().begin()->first.first;
  if (settle() && options_.has_old_program) raise_program_version();
}

// Retries, because the leader refuses the upgrade until it has learned the versions of all hosts.
void ServiceCluster::raise_program_version() {
  const auto is_raised = [this] {
    const host::Group* leader = leader_of(hosts_, group_);
    return leader != nullptr && leader->shared_machine()->program_version() == new_program;
  };
  for (int attempts = 10; attempts > 0 && !is_raised(); --attempts) {
    operator_->upgrade_after({}, group_name, addresses());
    run_until(timeout(), is_raised);
  }
  expect(is_raised(), "creation: the version of the program is not raised");
}

// Tries twice, as the error message advises an operator to do. If a host has lost power, the first request on the old
// connection to that host fails.
void ServiceCluster::destroy_group() {
  const auto attempt = [this] {
    operator_->destroy(group_name, "", recovery_timeout(), [this](const Result<>& result) { answer_ = result; });
    return await_answer(recovery_timeout());
  };
  if (attempt()) return;
  pass(Duration::seconds(1));
  const Result<> gone = attempt();
  if (!gone && gone.error().code != Code::not_found) expect(false, "destruction: " + gone.error().text);
}

void ServiceCluster::set_harm(const SimHost& host, Harm harm) {
  harms_[host.id().value - 1] = harm;
  std::vector<Blocked> blocked;
  for (const auto& from : hosts_) {
    for (const auto& to : hosts_) {
      const bool is_cut = harm_of(*from) == Harm::cut_off || harm_of(*to) == Harm::cut_off;
      if (is_cut && from != to) blocked.emplace_back(from->id(), to->id());
    }
  }
  fabric_.set_blocked(blocked);
}

void ServiceCluster::inflict(SimHost& host, Harm harm) {
  world_.narrate(host.id(), words_for(harm));
  ++result_.faults;
  inflicted_at_ = world_.now();
  set_harm(host, harm);
  if (harm == Harm::cut_off) return;
  if (harm == Harm::hung_log) return host.disk().gate().close();
  if (harm == Harm::hung_machine) return host.machine_gate().close();
  host.end(random_.chance(500'000) ? Ending::killed : Ending::power_lost);
  if (harm == Harm::dead) return;
  host.set_command_time(options_.host.host.election_timeout);
  start(host);
}

void ServiceCluster::cure(SimHost& host) {
  if (harm_of(host) != Harm::none) world_.narrate(host.id(), "is cured");
  set_harm(host, Harm::none);
  host.set_command_time({});
  host.disk().gate().open();
  host.is_up() ? host.machine_gate().open() : start(host);
}

void ServiceCluster::wipe(SimHost& host) {
  host.lose_disk();
  cure(host);
}

Result<> ServiceCluster::change(client::MemberChange change, Duration time_limit) {
  change.group = group_name;
  operator_->change(std::move(change), time_limit, [this](const Result<>& result) { answer_ = result; });
  return await_answer(time_limit);
}

void ServiceCluster::transfer(const SimHost* to) {
  const Duration time_limit = timeout() * 2 + Duration::seconds(2);
  operator_->transfer(group_name, to == nullptr ? "" : peer_at(to->address()), time_limit,
                      [this](const Result<std::string>& result) { answer_ = result ? Result<>() : fail(result); });
  // After a failure the leader may still be trying to hand over, so give it time to finish.
  if (!await_answer(time_limit)) pass(timeout() * 2);
}

void ServiceCluster::hand_over(SimHost& host) {
  world_.after({}, host.process(), EventKind::task, 0,
               [this, &host] { host.host()->hand_over([this] { answer_.emplace(); }); });
  static_cast<void>(await_answer(timeout() * 2));
}

Result<> ServiceCluster::await_answer(Duration time_limit) {
  const auto is_answered = [this] { return answer_.has_value(); };
  if (!await(time_limit + Duration::seconds(3), "I50: a request of the operator does not end", is_answered)) {
    return fail(Code::stopped, "the run has failed");
  }
  world_.narrate({}, "the operator's request ends: " + (*answer_ ? "done" : answer_->error().text));
  return *std::exchange(answer_, {});
}

std::unique_ptr<Caller> ServiceCluster::make_caller() {
  return std::make_unique<RemoteCaller>(world_, fabric_, ledger_,
                                        client::Settings{.hosts = addresses(), .group = group_name});
}

std::unique_ptr<Caller> ServiceCluster::make_caller_inside(SimHost& host) {
  return std::make_unique<LocalCaller>(world_, ledger_, host, group_name, /*mixes=*/false);
}

void ServiceCluster::set_links(Duration distance, std::int64_t bytes_per_second) {
  NetworkSettings settings = options_.network;
  settings.distance = distance;
  settings.uplink_bytes_per_second = bytes_per_second;
  settings.peer_frames_in_order |= bytes_per_second != 0;
  fabric_.set_settings(settings);
}

// --- time ---

bool ServiceCluster::run_until(Duration limit, const std::function<bool()>& is_over) {
  for (const Instant end = world_.now() + limit; !has_failed() && world_.now() < end && !is_over();) {
    const Instant next = std::min(end, world_.now() + check_interval);
    while (!has_failed() && world_.run_one(next)) {
    }
    if (!has_failed()) world_.run_until(next);
  }
  return !has_failed() && is_over();
}

void ServiceCluster::pass(Duration length) {
  run_until(length, [] { return false; });
}

bool ServiceCluster::await(Duration limit, const std::string& law, const std::function<bool()>& is_over) {
  expect(run_until(limit, is_over), law);
  return !has_failed();
}

bool ServiceCluster::has_settled(raft::Index index) const {
  const host::Group* leader = leader_of(hosts_, group_);
  if (leader == nullptr) return false;
  const raft::Core& core = leader->node().core();
  const raft::Membership& now = core.membership();
  if (core.commit() < core.log().membership_index() || now.is_joint() || !now.is_voter(leader->entry().self))
    return false;
  return std::ranges::all_of(now.voters, [&](raft::NodeId voter) {
    SimHost& host = host_of(*now.find(voter));
    if (harm_of(host) != Harm::none) return true;
    const raft::Core* member = core_at(host);
    return member != nullptr && member->term() == core.term() && !member->hard_state().is_incomplete &&
           member->applied() >= std::max(index, core.log().membership_index());
  });
}

bool ServiceCluster::settle() {
  const auto checker = checkers_.find(group_);
  const raft::Index index{checker == checkers_.end() ? 0 : checker->second.commit()};
  const auto is_over = [this, index] { return has_settled(index); };
  if (!await(recovery_timeout(), "I68: there is no leader, or a member without a fault does not catch up", is_over))
    return false;
  const host::Group& leader = *leader_of(hosts_, group_);
  const raft::Membership& now = leader.node().core().membership();
  leader_ = &host_of(*now.find(leader.entry().self));
  voters_.clear();
  spares_.clear();
  for (const auto& host : hosts_) {
    const auto member = std::ranges::find(now.members, peer_at(host->address()), &raft::Member::peer);
    if (member == now.members.end()) {
      spares_.push_back(host.get());
    } else if (now.is_voter(member->id)) {
      voters_.push_back(host.get());
    }
  }
  return true;
}

bool ServiceCluster::demand_service(Caller& caller, Duration limit, const std::string& law) {
  const Instant since = world_.now();
  const auto is_served = [&caller, since] { return caller.is_served_since(since); };
  while (!has_failed() && !is_served() && world_.now() < since + limit) {
    caller.write(1, call_timeout);
    caller.read(call_timeout);
    run_until(std::min(call_timeout, since + limit - world_.now()), is_served);
  }
  expect(is_served(), law + "; its last error: " + caller.last_error());
  return !has_failed();
}

bool ServiceCluster::demand_service() {
  return std::ranges::all_of(callers_, [this](const auto& caller) {
    return demand_service(*caller, recovery_timeout(), "I68: a client is not served, although a quorum has no fault");
  });
}

// --- invariants ---

void ServiceCluster::expect(bool is_met, const std::string& law) {
  if (!is_met && !has_failed()) result_.broken.push_back(law + "\n" + state());
}

void ServiceCluster::on_event(HostId id) {
  for (const std::string& law : ledger_.take_broken()) expect(false, law);
  if (id.value > hosts_.size()) return;  // ids beyond those of the hosts belong to clients
  SimHost& host = *hosts_[id.value - 1];
  host.look();
  for (auto& [group, checker] : checkers_) {
    for (const std::string& law : checker.take_broken()) expect(false, law);
  }
  const raft::Core* core = options_.has_old_program ? core_at(host) : nullptr;
  if (core == nullptr || !core->is_leader()) return;
  for (const raft::NodeId voter : core->membership().voters) {
    if (is_old(host_of(*core->membership().find(voter))))
      expect(false, "I70: a program that is too old becomes a voter");
  }
}

void ServiceCluster::on_sent(SimHost& sender, const raft::Message& message) {
  const host::Group* peer = sender.peer(group_, message.from);
  const auto checker = checkers_.find(group_);
  if (peer == nullptr || checker == checkers_.end()) return;
  checker->second.on_sent(message, peer->node().core(), sender.moment());
  if (std::holds_alternative<raft::TimeoutNow>(message.body)) check_successor(message.to);
}

// Checks that the leader does not hand over to a member whose state machine is far behind (invariant I69). A slow state
// machine passes if it is only a few entries behind. The check is skipped just after a fault, because the leader learns
// of a member's restart only at the next heartbeat.
void ServiceCluster::check_successor(raft::NodeId successor) {
  if (world_.now() < inflicted_at_ + timeout()) return;
  for (const auto& host : hosts_) {
    const host::Group* peer = host->peer(group_, successor);
    if (peer == nullptr) continue;
    const raft::Index applied = peer->node().core().applied();
    const bool has_much_to_do = checkers_.at(group_).commit() > applied.value + 50;
    const Harm harm = harm_of(*host);
    if (harm != Harm::hung_machine && (harm != Harm::slow_machine || !has_much_to_do)) continue;
    expect(ledger_.lag_after(applied) <= timeout() * far_behind,
           "I69: the leader hands over to " + world_.name_of(host->id()) + ", which " + words_for(harm));
  }
}

// --- the state ---

bool ServiceCluster::is_old(const SimHost& host) const {
  return options_.has_old_program && &host == hosts_.back().get();
}

const raft::Core* ServiceCluster::core_at(SimHost& host) const {
  if (!host.is_up()) return nullptr;
  for (const auto& shard : host.host()->shards()) {
    for (const auto& [key, peer] : shard->peers()) {
      if (key.first == group_) return &peer->node().core();
    }
  }
  return nullptr;
}

SimHost& ServiceCluster::host_of(const raft::Member& member) const {
  return **std::ranges::find_if(hosts_, [&member](const auto& host) { return is_at(member.peer, host->address()); });
}

std::vector<std::string> ServiceCluster::addresses() const {
  std::vector<std::string> out;
  for (const auto& host : hosts_) out.push_back(host->address());
  return out;
}

std::string ServiceCluster::state() const {
  std::string text;
  for (const auto& host : hosts_) {
    text += "  " + world_.name_of(host->id()) + " " + words_for(harm_of(*host));
    if (const raft::Core* core = core_at(*host)) {
      text += std::string(core->is_leader() ? ", leads" : "") + ", term " + std::to_string(core->term().value) +
              ", last " + std::to_string(core->log().last().index.value) + ", commit " +
              std::to_string(core->commit().value) + ", applied " + std::to_string(core->applied().value) + ", " +
              std::to_string(core->membership().voters.size()) + " voters" +
              (core->hard_state().is_incomplete ? ", incomplete" : "");
    }
    text += '\n';
  }
  return text;
}

RunResult ServiceCluster::result() const {
  RunResult result = result_;
  result.events = world_.events();
  result.trace_hash = world_.trace_hash();
  result.simulated = world_.now();
  result.counts["writes"] = ledger_.writes();
  result.counts["writes that succeeded"] = ledger_.successes();
  for (const auto& host : hosts_) result.counts["times that a member quiesced"] += host->quiesced();
  return result;
}

}  // namespace zraft::sim
