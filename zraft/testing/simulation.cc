// SPDX-License-Identifier: Apache-2.0
//
// See simulation.h. One run:
// 1. The group is created without faults.
// 2. Clients send nine tenths of the commands, while a Nemesis injects faults and a Churn changes the members.
// 3. The faults end. Hosts that still run the earlier release are updated, and the group is upgraded.
//    A new host joins, the clients send the rest, and all hosts lose power and start again.
// 4. All members must reach the state of the reference.
// Faults that cannot reach a state machine, such as forged frames, are left to zraft-sim.
#include "zraft/testing/simulation.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include "sim/churn.h"
#include "sim/distributions.h"
#include "sim/mirror.h"
#include "zraft/client/async_session.h"
#include "zraft/node/guarded.h"
#include "zraft/snapshots/machine_mark.h"
#include "zraft/testing/referee.h"

namespace zraft::testing {
namespace {

constexpr std::size_t spare_hosts = 2;
constexpr std::size_t writers = 3;
// The timeout of one request. Each fault-free step of a run, such as creating the group, must end within three times
// this timeout.
constexpr Duration request_timeout = Duration::seconds(30);

// The source of commands for all clients of a run, and how many commands are left to send.
struct Supply {
  std::function<Bytes()> draw;
  std::uint64_t left = 0;
  std::uint64_t in_flight = 0;
};

// A client that sends a few commands at a time. It often abandons its session, which then expires.
class Writer {
 public:
  Writer(sim::World& world, sim::Fabric& fabric, sim::HostId id, std::vector<std::string> hosts, Supply& supply,
         Referee& referee)
      : world_(world),
        fabric_(fabric),
        supply_(supply),
        referee_(referee),
        random_(world.fork()),
        process_(world.start(id, 0)),
        loop_(world, process_),
        network_(fabric, process_, world.name_of(id)),
        client_(loop_, network_,
                {.hosts = std::move(hosts), .group = simulated_name, .attempt_timeout = Duration::milliseconds(200)},
                random_.fork()) {
    think();
  }
  ~Writer() {
    world_.kill(process_);
    fabric_.on_end(process_, sim::Ending::killed);
  }
  Writer(const Writer&) = delete;
  Writer& operator=(const Writer&) = delete;

 private:
  void think() {
    loop_.wake_at(loop_.now() + sim::draw_exponential(random_, Duration::milliseconds(40)), [this] { write(); });
  }

  void write() {
    if (supply_.left == 0) return think();
    if (session_ == nullptr || session_->state() >= client::SessionState::expired || random_.chance(100'000)) {
      session_.reset();
      const client::SessionOptions options{.timeout = Duration::seconds(1)};
      session_ = std::make_unique<client::Session>(loop_, client_, options, random_.fork());
    }
    in_flight_ = std::min(1 + random_.below(4), supply_.left);
    supply_.left -= in_flight_;
    supply_.in_flight += in_flight_;
    for (std::uint64_t count = in_flight_; count > 0; --count) {
      const Bytes command = supply_.draw();
      session_->write(command, random_.chance(250'000), loop_.now() + request_timeout,
                      [this, command](const client::Outcome& outcome) {
                        referee_.on_outcome(command, outcome);
                        --supply_.in_flight;
                        if (--in_flight_ == 0) think();
                      });
    }
  }

  sim::World& world_;
  sim::Fabric& fabric_;
  Supply& supply_;
  Referee& referee_;
  Random random_;
  sim::Process process_;
  sim::SimLoop loop_;
  sim::SimNetwork network_;
  client::AsyncClient client_;
  std::unique_ptr<client::Session> session_;
  std::uint64_t in_flight_ = 0;
};

Duration draw_ms(Random& random, std::int64_t low, std::int64_t high) {
  return Duration::milliseconds(random.between(low, high));
}

// Draws random host options. Snapshots are frequent and slow, and little log is retained, so a member that was down
// needs a snapshot to catch up.
sim::SimHost::Options draw_host(Random& random) {
  sim::SimHost::Options options;
  options.host.election_timeout = Duration::milliseconds(150);
  options.host.max_segment_size = std::size_t{64} << 10;
  options.host.snapshots.entries = 10 + random.below(50);
  options.host.log_bytes_retained = random.below(2) * 1'000;
  options.disk.latency_mean = draw_ms(random, 1, 3);
  options.worker_delay = draw_ms(random, 1, 4);
  options.snapshot_delay = draw_ms(random, 10, 150);
  return options;
}

sim::FaultPlan draw_faults(Random& random) {
  sim::FaultPlan faults;
  faults.partition_every = draw_ms(random, 500, 3'000);
  faults.partition_length = draw_ms(random, 100, 500);
  faults.shapes.assign(sim::all_shapes.begin(), sim::all_shapes.end());
  faults.cut_clients_ppm = 300'000;
  faults.crash_every = draw_ms(random, 300, 1'000);
  faults.restart_after = draw_ms(random, 20, 300);
  faults.power_ppm = 500'000;
  faults.fuse_ppm = 300'000;
  faults.all_down_ppm = 50'000;
  faults.reset_every = draw_ms(random, 200, 2'000);
  return faults;
}

class Run {
 public:
  Run(const Simulation& simulation, std::uint64_t seed, const std::filesystem::path& directory, Counts& counts)
      : simulation_(simulation),
        counts_(counts),
        world_(seed),
        random_(world_.fork()),
        commands_(world_.fork()),
        fabric_(world_, {}),
        referee_(world_, simulation, directory / "reference", counts) {
    world_.set_narrator(simulation.trace);
    const sim::SimHost::Options options = draw_host(random_);
    while (hosts_.size() <= simulation.members + spare_hosts) add_host(options, directory);
    newcomer_ = std::move(hosts_.back());
    hosts_.pop_back();
    operator_ = std::make_unique<sim::Operator>(world_, fabric_, world_.add_host("operator"), addresses_);
    nemesis_ = std::make_unique<sim::Nemesis>(world_, fabric_, hosts_, draw_faults(random_));
    const sim::ChurnPlan plan{
        .change_every = Duration::milliseconds(700), .wipe_every = Duration::seconds(3), .members_max = hosts_.size()};
    churn_ = std::make_unique<sim::Churn>(world_, *operator_, *nemesis_, hosts_, plan);
    supply_.draw = [this] { return draw_with(awaits_update() ? simulation_.earlier->command : simulation_.command); };
    world_.set_onlooker([this](sim::HostId host) { on_event(host); });
  }

  // Returns the first failure, or nullopt. Failures during the destruction of the run do not count.
  std::optional<std::string> run() {
    if (create() && write_under_faults() && update_all() && add_newcomer() && write_rest() && restart_all()) {
      referee_.check_end();
    }
    const auto count = [this](std::string_view prefix) {
      std::uint64_t sum = 0;
      for (const auto& [what, often] : nemesis_->counts()) sum += what.starts_with(prefix) ? often : 0;
      return sum;
    };
    counts_.partitions += count("partitions");
    counts_.power_failures += count("power failures");
    return referee_.failure();
  }

 private:
  void add_host(sim::SimHost::Options options, const std::filesystem::path& directory) {
    const std::size_t number = hosts_.size();
    const std::string name = "n" + std::to_string(number + 1);
    options.host.on_member = [this, number](const host::MemberEvent& event) {
      if (event.what != host::MemberEvent::What::failed) return;
      referee_.report(*hosts_[number], (event.was_running ? "has stopped: " : "refuses to run: ") + event.why.text);
    };
    hosts_.push_back(
        std::make_unique<sim::SimHost>(world_, fabric_, checkers_, referee_, world_.add_host(name), options));
    mirrors_.push_back(std::make_unique<sim::Mirror>(directory / name, snapshots::machines_directory));
    hosts_.back()->disk().set_mirror(mirrors_.back().get());
    addresses_.push_back(hosts_.back()->address());
  }

  [[nodiscard]] bool awaits_update() const { return simulation_.earlier && !is_updated_; }

  Bytes draw_with(const std::function<Bytes(Random&)>& command) {
    const auto drawn = node::guarded([&]() -> Result<Bytes> { return command(commands_); });
    if (!drawn) referee_.report("Simulation::command fails: " + drawn.error().text);
    return drawn.value_or("");
  }

  // Now and then, schedules a Simulation::leader_command at each member that believes it is the leader. The member
  // proposes the command after a random delay, when its term may already be over.
  void let_leaders_decide() {
    if (simulation_.leader_command == nullptr || supply_.left == 0 || awaits_update() || !random_.chance(100'000))
      return;
    for (const auto& host : hosts_) {
      if (!host->is_loaded() || host->has_died()) continue;
      for (const auto& [key, group] : host->host()->shards().front()->peers()) {
        if (const host::GroupView view = group->view(); view.leads) {
          world_.after(sim::draw_exponential(random_, Duration::milliseconds(50)), host->process(),
                       sim::EventKind::task, 0, [this, &at = *host, view] { propose_in_term(at, view); });
        }
      }
    }
  }

  void propose_in_term(sim::SimHost& host, const host::GroupView& seen) {
    if (supply_.left == 0) return;
    const Bytes command = draw_with(simulation_.leader_command);
    const auto answer = [this, command](const net::Reply& reply) {
      client::Outcome outcome{.error = reply.error, .data = {}};
      if (const auto* data = std::get_if<net::Data>(&reply.body)) {
        outcome.data = data->data;
        outcome.index = data->index.value;
      }
      referee_.on_outcome_in_term(command, outcome);
    };
    referee_.on_proposed_in(seen.term, command);
    host.host()->shard(0).propose_in_term(
        simulated_name, command,
        {seen.term, simulation_.context == nullptr ? nullptr : simulation_.context(command), seen.group_id},
        request_timeout, answer);
  }

  void on_event(sim::HostId id) {
    if (id.value > hosts_.size()) return;
    sim::SimHost& host = *hosts_[id.value - 1];
    host.look();
    referee_.look(host, checkers_);
    nemesis_->tend(host);
    for (auto& [group, checker] : checkers_) {
      for (const std::string& law : checker.take_broken()) referee_.report("a law of the cluster is broken: " + law);
    }
  }

  // Returns true if `is_over` holds in time, and nothing has failed.
  bool run_until(Duration limit, const std::function<bool()>& is_over) {
    const Instant end = world_.now() + limit;
    while (!referee_.failure() && world_.now() < end && !is_over()) {
      const Instant next = world_.now() + Duration::milliseconds(5);
      let_leaders_decide();
      while (!referee_.failure() && world_.run_one(next)) {
      }
      for (const std::string& refusal : nemesis_->take_refusals()) referee_.report(refusal);
      for (const std::string& law : churn_->take_broken()) referee_.report(law);
      if (!referee_.failure()) world_.run_until(next);
    }
    return !referee_.failure() && is_over();
  }

  bool expect(const std::string& what, const std::function<bool()>& is_over) {
    if (run_until(request_timeout * 3, is_over)) return true;
    referee_.report("without any fault, it takes too long until " + what);
    return false;
  }

  // Runs until the pending administrative request has its `answer_`. Returns true if the request has succeeded.
  bool expect_done(const std::string& what) {
    if (!expect(what, [this] { return answer_.has_value(); })) return false;
    if (!*answer_) referee_.report("without any fault, it fails that " + what + ": " + answer_->error().text);
    return std::exchange(answer_, {})->has_value();
  }

  bool start_all() {
    for (const auto& host : hosts_) {
      if (referee_.failure() || host->is_up()) continue;
      if (const Result<> started = host->start(); !started) referee_.report(started.error().text);
    }
    return expect("the hosts are loaded", [this] { return std::ranges::all_of(hosts_, &sim::SimHost::is_loaded); });
  }

  bool create() {
    if (!start_all()) return false;
    std::vector<std::string> peers;
    while (peers.size() < simulation_.members) peers.push_back(sim::peer_at(addresses_[peers.size()]));
    operator_->create(
        simulated_name, peers, request_timeout, [this](const Result<>& done) { answer_ = done; }, simulated_name);
    return expect_done("the group is created") &&
           upgrade_to(simulation_.earlier ? simulation_.earlier->program_version : simulation_.program_version);
  }

  // Repeats the upgrade request until it succeeds, because the leader refuses it until it knows the versions of all
  // hosts.
  bool upgrade_to(std::uint32_t version) {
    return expect("the group is upgraded", [this, version, next = world_.now()]() mutable {
      const host::Group* leader = checkers_.empty() ? nullptr : sim::leader_of(hosts_, checkers_.begin()->first);
      if (version == 0 || (leader != nullptr && leader->shared_machine()->program_version() >= version)) return true;
      if (world_.now() < next) return false;
      next = world_.now() + Duration::milliseconds(500);
      operator_->upgrade_after({}, simulated_name, addresses_);
      return false;
    });
  }

  bool update_all() {
    if (!simulation_.earlier) return true;
    referee_.end_earlier_release();
    for (const auto& host : hosts_) {
      if (!referee_.runs_earlier_release(*host)) continue;
      host->end(sim::Ending::killed);
      if (!start_all() || !have_members_caught_up()) return false;
    }
    is_updated_ = upgrade_to(simulation_.program_version);
    operator_->drop_upgrades();
    return is_updated_;
  }

  bool write_under_faults() {
    supply_.left = simulation_.commands - simulation_.commands / 10;
    while (writers_.size() < writers) {
      const sim::HostId id = world_.add_host("c" + std::to_string(writers_.size() + 1));
      nemesis_->add_client(id);
      writers_.push_back(std::make_unique<Writer>(world_, fabric_, id, addresses_, supply_, referee_));
    }
    fabric_.set_settings({.delay_mean = Duration::milliseconds(1), .give_up_after = Duration::seconds(1)});
    referee_.set_crashing(true);
    nemesis_->begin();
    churn_->begin({{simulated_name, checkers_.begin()->first}});
    const Duration limit = request_timeout + Duration::milliseconds(100) * static_cast<std::int64_t>(supply_.left);
    run_until(limit, [this] { return supply_.left == 0; });
    if (referee_.failure()) return false;
    referee_.set_crashing(false);
    nemesis_->rest();
    churn_->rest();
    return expect("the changes of members end", [this] { return churn_->is_idle(); }) && have_members_caught_up();
  }

  bool add_newcomer() {
    hosts_.push_back(std::move(newcomer_));
    if (!start_all()) return false;
    client::MemberChange change;
    change.group = simulated_name;
    change.voters = {sim::peer_at(addresses_.back())};
    operator_->change(std::move(change), request_timeout, [this](const Result<>& done) { answer_ = done; });
    return expect_done("a new member joins");
  }

  bool write_rest() {
    supply_.left += simulation_.commands / 10;
    while (supply_.left + supply_.in_flight > 0) {
      const std::uint64_t before = supply_.left + supply_.in_flight;
      if (!expect("a command ends", [&] { return supply_.left + supply_.in_flight < before; })) return false;
    }
    writers_.clear();
    return have_members_caught_up();
  }

  bool restart_all() {
    for (const auto& host : hosts_) {
      // `run` is the number of times that this host's process has started. It equals the number of crashes, because all
      // earlier processes have crashed, and the current one is about to.
      counts_.crashes += host->process().run;
      ++counts_.power_failures;
      host->end(sim::Ending::power_lost);
    }
    return start_all() && have_members_caught_up();
  }

  bool have_members_caught_up() {
    return expect("all members have the state of the reference", [this, last = referee_.last()] {
      const host::Group* leader = sim::leader_of(hosts_, checkers_.begin()->first);
      if (leader == nullptr) return false;
      const raft::Core& core = leader->node().core();
      const bool is_settled = core.log().membership_index() <= core.commit() && !core.membership().is_joint() &&
                              core.membership().promoting.empty();
      return is_settled && std::ranges::all_of(core.membership().members, [&](const raft::Member& member) {
               return referee_.has_compared(member.id, last);
             });
    });
  }

  // The fields are declared in the order of their dependencies, so that hosts and clients are destroyed first.
  const Simulation& simulation_;
  Counts& counts_;
  sim::World world_;
  Random random_;
  Random commands_;
  sim::Fabric fabric_;
  Referee referee_;
  sim::SimHost::RaftCheckers checkers_;
  Supply supply_;
  bool is_updated_ = false;
  std::optional<Result<>> answer_;  // the result of the last administrative request; nullopt while it is pending
  std::vector<std::string> addresses_;
  std::vector<std::unique_ptr<sim::Mirror>> mirrors_;
  std::vector<std::unique_ptr<sim::SimHost>> hosts_;
  std::unique_ptr<sim::SimHost> newcomer_;  // the host that joins after the faults have ended
  std::unique_ptr<sim::Nemesis> nemesis_;
  std::unique_ptr<sim::Churn> churn_;
  std::unique_ptr<sim::Operator> operator_;
  std::vector<std::unique_ptr<Writer>> writers_;
};

Result<> check(const Simulation& simulation) {
  const auto invalid = [](const std::string& what) { return fail(Code::bad_request, "Simulation::" + what); };
  if (simulation.command == nullptr) return invalid("command is empty: give a function that draws a command");
  if (simulation.queries.empty()) return invalid("queries is empty: give queries whose answers show the state");
  if (simulation.seeds == 0) return invalid("seeds is 0: nothing would be tested");
  if (simulation.commands == 0) return invalid("commands is 0: nothing would be tested");
  if (simulation.members < 1 || simulation.members > 7) return invalid("members must be 1 to 7");
  if (!simulation.earlier) return {};
  if (simulation.earlier->command == nullptr) return invalid("earlier has no command: give a function that draws one");
  if (simulation.earlier->program_version > simulation.program_version) {
    return invalid("earlier has a higher program_version than the present release");
  }
  return {};
}

// Creates a temporary directory below `parent`, with a subdirectory `reference` for the state machine with which all
// members are compared. Returns the temporary directory.
Result<std::filesystem::path> make_temporary(const std::string& parent) {
  std::error_code error;
  const std::filesystem::path base =
      parent.empty() ? std::filesystem::temp_directory_path(error) : std::filesystem::absolute(parent, error);
  std::string path = base / "zraft-testing-XXXXXX";
  if (!error && mkdtemp(path.data()) == nullptr) error.assign(errno, std::generic_category());
  if (!error) std::filesystem::create_directory(path + "/reference", error);
  if (!error) return path;
  return fail(Code::io, "cannot create " + path + ": " + error.message() + "; set Simulation::directory");
}

}  // namespace

std::string describe(const Counts& counts) {
  const auto of = [](std::uint64_t count, const char* what) { return std::to_string(count) + " " + what; };
  return of(counts.acknowledged, "commands acknowledged, ") + of(counts.refused, "refused, ") +
         of(counts.comparisons, "comparisons, ") + of(counts.crashes, "crashes (") +
         of(counts.lost_commits, "before a commit, ") + of(counts.power_failures, "power failures), ") +
         of(counts.partitions, "partitions, ") + of(counts.snapshots, "snapshots (") +
         of(counts.late_snapshots, "late), ") + of(counts.restores, "restores, ") +
         of(counts.new_members, "new members") + (counts.updates == 0 ? "" : ", " + of(counts.updates, "updates")) +
         (counts.in_term == 0 ? "" : ", " + of(counts.in_term, "in their term, ") + of(counts.after_term, "after it"));
}

Result<Counts> simulate(const Simulation& simulation) {
  if (const Result<> valid = check(simulation); !valid) return fail(valid);
  Counts counts;
  for (std::uint64_t number = 0; number < simulation.seeds; ++number) {
    const std::uint64_t seed = simulation.first_seed + number;
    const Result<std::filesystem::path> directory = make_temporary(simulation.directory);
    if (!directory) return fail(directory);
    const std::optional<std::string> failure = Run(simulation, seed, *directory, counts).run();
    std::error_code ignored;
    std::filesystem::remove_all(*directory, ignored);
    if (!failure) continue;
    return fail(Code::corrupt, "seed " + std::to_string(seed) + ": " + *failure + "\nTo repeat it, set first_seed = " +
                                   std::to_string(seed) + " and seeds = 1. Set trace to see what happens before.");
  }
  return counts;
}

}  // namespace zraft::testing
