// SPDX-License-Identifier: Apache-2.0
//
// See service_steps.h. Each step begins in a cluster that has settled, and returns false if it is not possible.
#include "sim/service_steps.h"

#include <algorithm>
#include <array>
#include <utility>

#include "sim/churn.h"
#include "sim/distributions.h"

namespace zraft::sim {

namespace {

using Hosts = ServiceCluster::Hosts;

constexpr std::uint64_t half = 500'000;
constexpr std::size_t voters_max = 5;
// A write must be answered within this time after it is applied. That allows for ten batches of commands of 50 ms each.
constexpr Duration answer_limit = Duration::milliseconds(500);

Hosts without(Hosts hosts, const SimHost* one) {
  std::erase(hosts, one);
  return hosts;
}

std::string peer_of(const SimHost& host) { return peer_at(host.address()); }

class Steps {
 public:
  explicit Steps(ServiceCluster& cluster) : cluster_(cluster), random_(cluster.world().fork()) {}

  // --- faults ---

  bool kill() { return inflict(draw_victim(), Harm::dead); }
  bool hang_log() { return inflict(draw_victim(), Harm::hung_log); }
  bool hang_machine() { return cluster_.options().has_blocking_machines && inflict(draw_victim(), Harm::hung_machine); }

  // Isolates a voter and restarts some of the others. The hard case is an isolated leader: it still holds its leader
  // lease, while the restarted voters may have shorter election timeouts than before.
  bool cut_off() {
    SimHost* victim = draw_victim();
    if (victim == nullptr) return false;
    cluster_.inflict(*victim, Harm::cut_off);
    for (SimHost* host : cluster_.voters()) {
      if (is_well(host) && random_.chance(half)) restart(*host);
    }
    return let_notice();
  }

  bool replay_slowly() {
    if (!cluster_.options().has_blocking_machines || draw_victim() == nullptr || !cluster_.demand_service())
      return false;
    const std::unique_ptr<Caller> caller = cluster_.make_caller();
    caller->write(300, ServiceCluster::call_timeout);
    return await_idle(*caller) && cluster_.settle() && inflict(draw_victim(), Harm::slow_machine);
  }

  // Makes a voter lose its newest log writes. Even a group of two survives this: the other voter has all committed
  // entries.
  bool lose_entries() {
    SimHost* host = cluster_.voters().size() == 2 ? draw_voter(cluster_.voters()) : draw_victim();
    if (host == nullptr || cluster_.options().host.shards > 1) return false;
    const bool has_lost = host->lose_newest_batches(random_.below(3) + 1);
    cluster_.cure(*host);
    if (cluster_.settle()) cluster_.pass(cluster_.timeout());  // wait until the end of the repair is durable
    return has_lost;
  }

  // Pauses the leader's disk in a group of one or two voters. Checks that the leader stays in office, since no other
  // member could be elected (invariant I74). Skips larger groups, where the leader cannot know whether the other voters
  // could elect a leader.
  bool pause_needed_disk() {
    if (cluster_.voters().size() > 2 || !calm_down()) return false;
    SimHost& leader = cluster_.leader();
    const raft::Core& core = *cluster_.core_at(leader);
    const raft::Term term = core.term();
    cluster_.inflict(leader, Harm::hung_log);
    cluster_.callers().front()->write(1, ServiceCluster::call_timeout);
    cluster_.pass(cluster_.timeout() * random_.between(3, 10));
    cluster_.expect(core.is_leader() && core.term() == term,
                    "I74: the leader steps down for its disk, although no other member can lead");
    cluster_.cure(leader);
    return true;
  }

  bool cure() {
    Hosts harmed = cluster_.voters();
    std::erase_if(harmed, [this](SimHost* host) { return is_well(host); });
    if (!harmed.empty()) cluster_.cure(*draw(harmed));
    return !harmed.empty();
  }

  // --- the operator ---

  bool transfer() {
    if (cluster_.voters().size() == 1) return false;
    cluster_.transfer(random_.chance(half) ? nullptr : draw(without(cluster_.voters(), &cluster_.leader())));
    return true;
  }

  // One step of a rolling restart.
  bool hand_over() {
    SimHost& leader = cluster_.leader();
    cluster_.hand_over(leader);
    restart(leader);
    return true;
  }

  bool prefer() {
    const SimHost* chosen = draw(cluster_.voters());
    client::MemberChange change;
    for (const SimHost* host : cluster_.voters()) change.priorities[peer_of(*host)] = host == chosen ? 2 : 1;
    demand(std::move(change), "prefer " + peer_of(*chosen));
    return true;
  }

  // Tries to remove a random voter. The group must refuse if too few of the remaining voters are reachable for a
  // quorum. The step is skipped if that quorum depends on a voter with a hung log or state machine, because the group
  // cannot know whether such a voter will recover.
  bool remove() {
    SimHost* host = draw_voter(cluster_.voters());
    const Hosts rest = without(cluster_.voters(), host);
    const auto silent = std::ranges::count_if(rest, [this](SimHost* one) { return is_silent(one); });
    const bool is_fatal = silent * 2 >= std::ssize(rest);
    if (rest.empty() || (!is_fatal && !is_well_without(rest, nullptr))) return false;
    const client::MemberChange change{.gone = {peer_of(*host)}};
    if (!is_fatal) return demand(change, "remove " + peer_of(*host)) && retire(*host);
    cluster_.world().narrate({}, "remove " + peer_of(*host) + ", which the quorum needs");
    static_cast<void>(cluster_.change(change, cluster_.timeout() + Duration::seconds(2)));
    return true;
  }

  // Adds a spare as a voter and removes a voter. A group below `voters_max` sometimes grows instead.
  bool replace() {
    SimHost* added = draw(cluster_.spares());
    if (added == nullptr) return false;
    const bool may_grow = cluster_.voters().size() < voters_max && random_.chance(300'000);
    SimHost* gone = may_grow ? nullptr : draw_voter(cluster_.voters());
    client::MemberChange change{.voters = {peer_of(*added)}};
    if (gone != nullptr) change.gone = {peer_of(*gone)};
    const std::string what = "add " + peer_of(*added) + (gone == nullptr ? "" : " for " + peer_of(*gone));
    if (!cluster_.is_old(*added)) return demand(change, what) && (gone == nullptr || retire(*gone));
    cluster_.world().narrate({}, what + ", with a program that is too old");
    cluster_.count("old programs offered");
    static_cast<void>(cluster_.change(change, cluster_.timeout() * 10 + Duration::seconds(3)));
    if (!cluster_.settle()) return false;
    const bool is_member = std::ranges::find(cluster_.spares(), added) == cluster_.spares().end();
    return (!is_member || demand({.gone = {peer_of(*added)}}, "remove it again")) && retire(*added);
  }

  // Destroys the group and creates it again. Then starts new clients, which may get the same session ids and sequence
  // numbers as the clients of the old group.
  bool create_again() {
    for (SimHost* host : cluster_.voters()) cluster_.cure(*host);
    if (!cluster_.settle()) return false;
    cluster_.destroy_group();
    cluster_.create_group(cluster_.voters());
    std::vector<std::unique_ptr<Caller>> newcomers;
    for (const auto& caller : cluster_.callers()) {
      newcomers.push_back(cluster_.make_caller());
      newcomers.back()->write(caller->writes() + random_.below(3), ServiceCluster::call_timeout);
      await_idle(*newcomers.back());
    }
    cluster_.demand_service();
    for (const auto& caller : newcomers) {
      cluster_.demand_service(*caller, cluster_.recovery_timeout(), "I73: a client of the new group is not served");
    }
    return true;
  }

  // --- load ---

  // Sends about twice as many writes as the state machines can apply before the writes time out. Checks that a second
  // client does not wait behind that backlog.
  bool burst() {
    const std::unique_ptr<Caller> caller = begin_load();
    const std::unique_ptr<Caller> light = cluster_.make_caller();
    if (caller == nullptr) return false;
    if (!cluster_.demand_service(*light, cluster_.recovery_timeout(), "I68: a new client is not served")) return false;
    const Duration timeout = draw_between(random_, Duration::seconds(1), Duration::seconds(4));
    caller->write(static_cast<std::uint64_t>(timeout.ns * 2 / command_time_.ns), timeout, answer_limit);
    cluster_.pass(answer_limit / 2);
    cluster_.demand_service(*light, answer_limit * 2, "I71: a client waits behind the backlog of another one");
    await_idle(*caller);
    set_command_time({});
    return true;
  }

  bool overload() {
    const std::unique_ptr<Caller> caller = begin_load();
    if (caller == nullptr) return false;
    const Duration timeout = draw_between(random_, Duration::seconds(2), Duration::seconds(3));
    // Sends writes ten times as fast as the state machines apply them, for the time that `capacity` commands take.
    // Returns how many writes succeeded.
    const auto offer = [&](std::int64_t capacity) {
      const std::uint64_t before = cluster_.ledger().successes();
      for (; capacity > 0; capacity -= 2) {
        caller->write(20, timeout);
        cluster_.pass(command_time_ * 2);
      }
      return cluster_.ledger().successes() - before;
    };
    offer((timeout + Duration::seconds(1)).ns / command_time_.ns);
    constexpr std::int64_t capacity = 200;
    const std::uint64_t successes = offer(capacity);
    cluster_.expect(successes >= capacity * 8 / 10, "I71: under overload, " + std::to_string(successes) +
                                                        " writes succeed in the time for " + std::to_string(capacity));
    cluster_.pass(Duration::seconds(1));
    cluster_.demand_service(*caller, answer_limit, "I71: a second after an overload, a client is not served");
    set_command_time({});
    return true;
  }

  // Sends two large writes that fill the leader's uplink for seconds. The client is remote, or inside a member's host.
  bool flood() {
    if (cluster_.voters().size() == 1 || !calm_down()) return false;
    const std::size_t bytes = (std::size_t{500} << 10) + random_.below(std::size_t{500} << 10);
    const auto all_bytes = static_cast<std::int64_t>(2 * bytes * cluster_.voters().size());
    const Duration distance = cluster_.options().host.host.election_timeout / random_.between(8, 40);
    const std::int64_t rate = all_bytes / random_.between(2, 7);
    cluster_.world().narrate({}, "the links get " + std::to_string(rate) + " bytes a second");
    cluster_.set_links(distance, rate);
    const auto caller = draw_caller();
    if (calm_down()) send_large_writes(*caller, bytes);
    cluster_.set_links({}, 0);
    return true;
  }

  // Ends a step: checks that clients are served, and waits until the group has settled. The check sends writes, so with
  // `is_idle` half of the steps skip it. That tests whether elections and repairs also work without writes.
  void end_step() {
    if (random_.chance(half)) cluster_.pass(draw_between(random_, {}, cluster_.timeout() * 8));
    if (!cluster_.options().is_idle || random_.chance(half)) cluster_.demand_service();
    cluster_.settle();
  }

 private:
  [[nodiscard]] bool is_well(const SimHost* host) const { return cluster_.harm_of(*host) == Harm::none; }
  [[nodiscard]] bool is_silent(const SimHost* host) const {
    return cluster_.harm_of(*host) == Harm::dead || cluster_.harm_of(*host) == Harm::cut_off;
  }
  // True if the voters without a fault remain a quorum even if `one` gets a fault too.
  [[nodiscard]] bool is_well_without(const Hosts& voters, const SimHost* one) const {
    return std::ranges::count_if(voters, [&](SimHost* host) { return host != one && is_well(host); }) * 2 >
           std::ssize(voters);
  }

  // Returns a random element of `hosts`, or null if `hosts` is empty.
  SimHost* draw(const Hosts& hosts) { return hosts.empty() ? nullptr : hosts[draw_index(random_, hosts.size())]; }
  SimHost* draw_voter(const Hosts& voters) {
    const bool has_leader = std::ranges::find(voters, &cluster_.leader()) != voters.end();
    return has_leader && random_.chance(300'000) ? &cluster_.leader() : draw(voters);
  }
  SimHost* draw_victim() {
    Hosts spared = cluster_.voters();
    std::erase_if(spared,
                  [this](SimHost* host) { return !is_well(host) || !is_well_without(cluster_.voters(), host); });
    return draw_voter(spared);
  }

  std::unique_ptr<Caller> draw_caller() {
    SimHost* const own_host = draw(cluster_.voters());
    return is_well(own_host) && random_.chance(half) ? cluster_.make_caller_inside(*own_host) : cluster_.make_caller();
  }

  bool inflict(SimHost* host, Harm harm) {
    if (host == nullptr) return false;
    cluster_.inflict(*host, harm);
    return let_notice();
  }

  // Waits until the other hosts can have detected a fault, which takes an election timeout.
  bool let_notice() {
    cluster_.pass(cluster_.timeout() * 2);
    return true;
  }

  void restart(SimHost& host) {
    host.end(Ending::killed);
    cluster_.cure(host);
  }

  bool demand(client::MemberChange change, const std::string& what) {
    cluster_.world().narrate({}, what);
    const Result<> changed = cluster_.change(std::move(change), cluster_.recovery_timeout() * 2);
    if (!changed) cluster_.expect(false, "I21: the operator cannot " + what + ": " + changed.error().text);
    return !cluster_.has_failed();
  }

  bool retire(SimHost& host) {
    if (!cluster_.settle()) return false;
    cluster_.wipe(host);
    return true;
  }

  bool await_idle(const Caller& caller) {
    return cluster_.await(cluster_.recovery_timeout(), "I50: a write does not end",
                          [&caller] { return caller.is_idle(); });
  }

  // Cures all hosts except dead and isolated ones, and waits until the reachable voter with the highest priority leads.
  // After that, the leadership has no reason to change.
  bool calm_down() {
    for (SimHost* host : cluster_.voters()) {
      if (!is_silent(host)) cluster_.cure(*host);
    }
    const auto is_preferred = [this](SimHost* host) {
      const raft::Core* core = cluster_.core_at(*host);
      if (core == nullptr || !core->is_leader()) return false;
      const raft::Membership& now = core->membership();
      return std::ranges::none_of(cluster_.voters(), [&](SimHost* other) {
        const auto member = std::ranges::find(now.members, peer_of(*other), &raft::Member::peer);
        return !is_silent(other) && member->priority > now.find(core->config().self)->priority;
      });
    };
    cluster_.pass(cluster_.timeout() * 2);
    return cluster_.demand_service() &&
           cluster_.await(cluster_.recovery_timeout(),
                          "I68: the member with the highest priority does not get the lead",
                          [&] { return std::ranges::any_of(cluster_.voters(), is_preferred); }) &&
           cluster_.settle();
  }

  // Makes all state machines slow, and returns a client with an open session. Returns null on failure. Also returns
  // null if the state machines run on the event loop, because slow ones would block it.
  std::unique_ptr<Caller> begin_load() {
    if (!cluster_.options().has_blocking_machines || !calm_down()) return nullptr;
    set_command_time(draw_between(random_, Duration::milliseconds(10), Duration::milliseconds(20)));
    std::unique_ptr<Caller> caller = draw_caller();
    const bool is_served =
        cluster_.demand_service(*caller, cluster_.recovery_timeout(), "I68: a new client is not served");
    return is_served ? std::move(caller) : nullptr;
  }

  void send_large_writes(Caller& caller, std::size_t bytes) {
    const raft::Core& core = *cluster_.core_at(cluster_.leader());
    const raft::Term term = core.term();
    const std::uint64_t before = cluster_.ledger().applied_bytes();
    const Duration time = Duration::seconds(30);
    caller.set_command_bytes(bytes);
    caller.write(2, time);
    if (!cluster_.await(time * 2, "I50: a write does not end", [&caller] { return caller.is_idle(); })) return;
    cluster_.expect(core.is_leader() && core.term() == term, "I75: a large write on a slow link causes an election");
    cluster_.expect(caller.last_error().empty(), "I75: a large write on a slow link fails: " + caller.last_error());
    cluster_.pass(cluster_.timeout());
    if (!cluster_.demand_service()) return;
    cluster_.expect(cluster_.ledger().applied_bytes() - before < 3 * bytes, "I75: a large write is sent twice");
  }

  void set_command_time(Duration time) {
    command_time_ = time;
    cluster_.world().narrate({}, "a command takes " + std::to_string(time.to_microseconds()) + "us");
    for (SimHost* host : cluster_.voters()) host->set_command_time(time);
  }

  ServiceCluster& cluster_;
  Random random_;
  Duration command_time_;  // how long each state machine takes for a command
};

struct StepKind {
  Step step;
  const char* name;
  bool (Steps::*take)();
  // How often the step is drawn, relative to the others. The overload step has a low weight, because it causes as many
  // events as all other steps of a run together.
  std::uint64_t weight;
};

constexpr std::array<StepKind, 17> step_kinds = {{
    {Step::kill, "kill", &Steps::kill, 8},
    {Step::cut_off, "cut off", &Steps::cut_off, 5},
    {Step::hang_log, "hang a log", &Steps::hang_log, 3},
    {Step::hang_machine, "hang a machine", &Steps::hang_machine, 7},
    {Step::replay_slowly, "replay slowly", &Steps::replay_slowly, 7},
    {Step::lose_entries, "lose entries", &Steps::lose_entries, 6},
    {Step::pause_needed_disk, "pause a needed disk", &Steps::pause_needed_disk, 3},
    {Step::cure, "cure", &Steps::cure, 7},
    {Step::transfer, "transfer", &Steps::transfer, 12},
    {Step::hand_over, "hand over", &Steps::hand_over, 10},
    {Step::prefer, "prefer", &Steps::prefer, 5},
    {Step::remove, "remove", &Steps::remove, 8},
    {Step::replace, "replace", &Steps::replace, 10},
    {Step::create_again, "create again", &Steps::create_again, 3},
    {Step::burst, "burst", &Steps::burst, 2},
    {Step::overload, "overload", &Steps::overload, 1},
    {Step::flood, "flood", &Steps::flood, 3},
}};

const StepKind& kind_of(Step step) { return *std::ranges::find(step_kinds, step, &StepKind::step); }

// Swarm testing, as in scenario.h: each run leaves out about a third of the kinds of step.
std::vector<Step> draw_steps(Random& random) {
  std::vector<Step> urn = {Step::cure};
  for (const StepKind& kind : step_kinds) {
    if (random.below(3) != 0) urn.insert(urn.end(), kind.weight, kind.step);
  }
  std::vector<Step> steps(12);
  for (Step& step : steps) step = urn[draw_index(random, urn.size())];
  return steps;
}

SimHost::Options draw_service_host(Random& random) {
  SimHost::Options options;
  host::Options& host = options.host;
  host.election_timeout = Duration::milliseconds(random.between(150, 400));
  host.heartbeat_interval = host.election_timeout / random.between(3, 6);
  if (random.chance(half)) options.election_timeout_max = host.election_timeout * random.between(2, 4);
  host.lease_reads = random.chance(half);
  if (random.chance(250'000)) host.quiesce_after = Duration::nanoseconds(-1);
  host.max_segment_size = std::size_t{64} << 10;
  host.snapshots.entries = random.chance(half) ? 0 : 20 + random.below(500);
  host.log_bytes_retained = 0;
  options.disk.latency_mean = Duration::microseconds(random.between(100, 2'000));
  options.worker_delay = Duration::microseconds(random.between(50, 500));
  options.snapshot_delay = Duration::milliseconds(1);
  options.drift_ppm_max = 500;
  return options;
}

}  // namespace

ServicePlan draw_service_plan(std::uint64_t seed) {
  constexpr std::array<std::size_t, 8> sizes = {1, 2, 3, 3, 3, 4, 5, 5};
  Random random(seed ^ 0x5e271ce);
  ServicePlan plan;
  ServiceCluster::Options& cluster = plan.cluster;
  cluster.seed = seed;
  cluster.members = sizes.at(draw_index(random, sizes.size()));
  cluster.host = draw_service_host(random);
  if (Random(seed ^ 0x01d109).chance(half)) cluster.host.snapshot_overhead = std::uint64_t{8} << 20;
  cluster.network.delay_mean = Duration::microseconds(random.between(50, 2'000));
  cluster.network.peer_frames_in_order = random.chance(half);
  cluster.network.give_up_after = Duration::seconds(1);
  cluster.has_blocking_machines = !random.chance(200'000);
  cluster.host.is_timely = true;
  cluster.has_old_program = random.chance(300'000);
  cluster.is_idle = random.chance(half);
  plan.steps = draw_steps(random);
  if (random.chance(half)) cluster.host.shards = 2 + random.below(2);
  return plan;
}

std::string describe(const ServicePlan& plan) {
  const ServiceCluster::Options& cluster = plan.cluster;
  std::string text = "service of " + std::to_string(cluster.members) + " members, election " +
                     std::to_string(cluster.host.host.election_timeout.to_milliseconds()) + "ms to " +
                     std::to_string(cluster.host.longest_timeout().to_milliseconds()) + "ms";
  if (cluster.host.shards > 1) text += ", " + std::to_string(cluster.host.shards) + " shards";
  if (cluster.has_blocking_machines) text += ", machines that block";
  if (cluster.has_old_program) text += ", an old program";
  if (cluster.is_idle) text += ", idle";
  for (const Step step : plan.steps) text += std::string("; ") + kind_of(step).name;
  return text;
}

RunResult run_service(const ServicePlan& plan, World::Narrator narrator) {
  ServiceCluster cluster(plan.cluster, std::move(narrator));
  Steps steps(cluster);
  for (const Step step : plan.steps) {
    if (cluster.has_failed()) break;
    const StepKind& kind = kind_of(step);
    cluster.world().narrate({}, std::string("next step: ") + kind.name);
    if ((steps.*kind.take)()) cluster.count(kind.name);
    steps.end_step();
  }
  cluster.demand_service();
  return cluster.result();
}

}  // namespace zraft::sim
