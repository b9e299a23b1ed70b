// SPDX-License-Identifier: Apache-2.0
//
// See cluster.h.
#include "sim/cluster.h"

#include <algorithm>
#include <utility>

#include "sim/linearizability.h"
#include "zraft/base/check.h"
#include "zraft/base/checksum.h"
#include "zraft/base/versions.h"
#include "zraft/net/wire.h"

namespace zraft::sim {

namespace {

constexpr std::uint64_t search_steps_max = 3'000'000;   // for each key; takes about a second
constexpr std::uint64_t safety_events_max = 150'000;    // more short runs find more bugs than fewer long ones
constexpr Duration glance = Duration::milliseconds(5);  // interval between checks of a cluster-wide condition
// Written to all disks. Snapshots contain the history, so a few runs would write gigabytes and take half of all time.
constexpr std::uint64_t safety_bytes_max = std::uint64_t{128} << 20;

constexpr const char* extra_group = "extra";  // created while faults are injected

bool has_peer_of(const host::Host& host, const std::string& group, raft::GroupId* id = nullptr) {
  for (const auto& [key, peer] : host.peers()) {
    if (peer->entry().group != group) continue;
    if (id != nullptr) *id = key.first;
    return true;
  }
  return false;
}

}  // namespace

Cluster::Cluster(const Scenario& scenario, World::Narrator narrator)
    : scenario_(scenario),
      world_(scenario.seed),
      fabric_(world_, {}),
      machines_(world_, scenario.store, scenario.sessions.clients > 0 ? &session_checkers_ : nullptr,
                scenario.revisions.front_ends > 0 ? &revision_checkers_ : nullptr) {
  world_.set_narrator(std::move(narrator));
  for (std::size_t i = 0; i < scenario_.members + scenario_.spares; ++i) {
    const HostId id = world_.add_host("n" + std::to_string(i + 1));
    SimHost::Options options = scenario_.host;
    if (scenario_.has_uneven_shards) options.shards += i % 2;
    if (scenario_.has_bulk_listeners) options.host.snapshot_listen = "n" + std::to_string(i + 1) + ":2";
    hosts_.push_back(std::make_unique<SimHost>(world_, fabric_, checkers_, machines_, id, std::move(options)));
    hosts_.back()->disk().set_settings({});
  }
  for (std::size_t i = 0; i < scenario_.groups; ++i) {
    groups_.push_back(std::make_unique<Group>());
    groups_.back()->name = i == 0 ? "kv" : "kv" + std::to_string(i + 1);
  }
  const HostId admin = world_.add_host("operator");
  if (scenario_.has_users) fabric_.set_principal(admin, {.common_name = "root"});
  operator_ = std::make_unique<Operator>(world_, fabric_, admin, addresses());
  nemesis_ = std::make_unique<Nemesis>(world_, fabric_, hosts_, scenario_.faults);
  churn_ = std::make_unique<Churn>(world_, *operator_, *nemesis_, hosts_, scenario_.churn);
  world_.set_onlooker([this](HostId host) { on_event(host); });
  fabric_.set_tap([this](Process from, const SharedBytes& body) {
    const auto frame = net::decode_peer_frame(body);
    if (!frame) return expect(false, "I49", "a host sent an invalid peer frame");
    if (from.host.value > hosts_.size()) return;  // the forger
    const auto checker = checkers_.find(frame->group);
    const SimHost& sender = *hosts_[from.host.value - 1];
    nemesis_->overhear(sender, body);
    const host::Group* peer = sender.peer(frame->group, frame->message.from);
    if (checker == checkers_.end() || peer == nullptr) return;
    // With several groups, entries wait in the mesh while a link is behind. They then pass this tap long after the core
    // has sent them. Heartbeats never wait, so they still show a leader that goes on without a majority.
    const raft::Body& sent = frame->message.body;
    const bool may_wait = std::holds_alternative<raft::Append>(sent) || std::holds_alternative<raft::Committed>(sent);
    RaftChecker::Moment moment = sender.moment();
    moment.is_timely = moment.is_timely && (!may_wait || checkers_.size() == 1);
    checker->second.on_sent(frame->message, peer->node().core(), moment);
  });
}

// Hosts and clients must be destroyed before the world.
Cluster::~Cluster() {
  world_.set_onlooker({});
  for (const auto& group : groups_) {
    group->clients.clear();
    group->session_clients.reset();
    group->front_ends.clear();
    group->users.reset();
  }
  operator_.reset();
  restorer_.reset();
  hosts_.clear();
}

void Cluster::expect(bool is_met, const std::string& law, const std::string& what) {
  if (!is_met) broken_.push_back(law + ": " + what);
}

void Cluster::on_event(HostId id) {
  if (id.value > hosts_.size()) return;  // a client
  SimHost& host = *hosts_[id.value - 1];
  host.look();
  nemesis_->tend(host);
  for (auto& [group, checker] : checkers_) gather(checker, group);
}

void Cluster::gather(RaftChecker& checker, raft::GroupId group) {
  for (std::string& law : checker.take_broken())
    broken_.push_back(std::move(law) + " (group " + std::to_string(group.value) + ")");
}

void Cluster::gather_of_clients() {
  for (auto& [group, checker] : revision_checkers_) {
    for (std::string& law : checker.take_broken()) broken_.push_back(std::move(law));
  }
  for (const auto& group : groups_) {
    for (const auto& client : group->clients) {
      for (std::string& law : client->take_broken()) broken_.push_back(std::move(law) + " (" + group->name + ")");
    }
    for (const auto& front_end : group->front_ends) {
      for (std::string& law : front_end->take_broken()) broken_.push_back(std::move(law) + " (" + group->name + ")");
    }
    for (std::string& law : group->users == nullptr ? std::vector<std::string>() : group->users->take_broken()) {
      broken_.push_back(std::move(law) + " (" + group->name + ")");
    }
    if (group->session_clients == nullptr) continue;
    for (std::string& law : group->session_clients->take_broken())
      broken_.push_back(std::move(law) + " (" + group->name + ")");
  }
}

bool Cluster::run_until(Duration limit, const std::function<bool()>& is_over) {
  for (std::size_t repeats = 0;; ++repeats) {
    const Instant since = world_.now();
    if (run_to(std::max(since, slow_writes_end_) + limit, is_over)) return true;
    if (!is_excused_by_balancer(since, repeats)) return false;
  }
}

// The balancer may move each leader twice, and must then have come to rest.
bool Cluster::is_excused_by_balancer(Instant since, std::size_t excused_before) const {
  const auto has_balanced = [since](const auto& host) { return since < host->balances_until(); };
  return broken_.empty() && excused_before < groups_.size() * 2 && std::ranges::any_of(hosts_, has_balanced);
}

bool Cluster::run_to(Instant end, const std::function<bool()>& is_over) {
  while (world_.now() < end) {
    if (is_over()) return true;
    const Instant next = std::min(end, world_.now() + glance);
    while (broken_.empty() && world_.run_one(next)) {
    }
    gather_of_clients();
    for (std::string& law : machines_.take_broken()) broken_.push_back(std::move(law));
    for (std::string& law : log_bound_.look(world_, hosts_)) broken_.push_back(std::move(law));
    for (std::string& refusal : nemesis_->take_refusals()) broken_.push_back("I42: " + std::move(refusal));
    for (std::string& law : churn_->take_broken()) broken_.push_back(std::move(law));
    if (!broken_.empty()) return false;
    world_.run_until(next);
  }
  return is_over();
}

void Cluster::run_for(Duration length) {
  run_to(world_.now() + length, [] { return false; });
}

std::vector<std::string> Cluster::addresses() const {
  std::vector<std::string> out;
  for (const auto& host : hosts_) out.push_back(host->address());
  return out;
}

// One peer on each host, except on the spare hosts.
std::vector<std::string> Cluster::first_peers() const {
  std::vector<std::string> out;
  for (std::size_t i = 0; i < scenario_.members; ++i) {
    out.push_back("n" + std::to_string(i + 1) + "@" + hosts_[i]->address());
  }
  return out;
}

void Cluster::create_groups() {
  for (const auto& group : groups_) {
    create(*group);
    if (broken_.empty() && scenario_.has_restored_groups) restore(*group);
    if (!broken_.empty()) return;
    const bool is_restored = checkers_.at(group->id).begins_after() > raft::Index{};
    expect(is_restored == scenario_.has_restored_groups, "creation", "the log begins at a wrong index");
  }
}

void Cluster::create(Group& group) {
  std::optional<Result<>> created;
  const auto done = [&created](const Result<>& result) { created = result; };
  if (scenario_.version == versions::newest || scenario_.host.host.version != 0) {
    operator_->ensure({.name = group.name, .peers = first_peers()}, Duration::seconds(10), done);
  } else {
    operator_->create_with_version(group.name, first_peers(), scenario_.version, done);
  }
  run_until(Duration::seconds(20), [&] { return created.has_value(); });
  if (!broken_.empty()) return;
  if (!created) return expect(false, "creation", "it does not complete");
  if (!*created) return expect(false, "creation", created->error().text);
  if (!has_peer_of(*hosts_.front()->host(), group.name, &group.id)) {
    expect(false, "creation", "the group " + group.name + " was created but does not exist");
  }
}

// The faults may make the upgrade fail, and the group then keeps its version.
void Cluster::upgrade_later() {
  if (scenario_.version == versions::newest || scenario_.host.host.version != 0) return;
  for (const auto& group : groups_) operator_->upgrade_after(scenario_.upgrade_at, group->name, addresses());
}

// Replaces the group by one that is restored from its backup. The history goes on, because nobody writes after the
// backup.
void Cluster::restore(Group& group) {
  // The checkers of sessions and revisions begin with an empty state.
  if (scenario_.sessions.clients == 0 && scenario_.revisions.front_ends == 0) write_before_backup(group);
  if (!broken_.empty()) return;
  // A backup from before the first entries would also lack the version of the group.
  run_until(Duration::seconds(20), [&] { return has_converged(group); });
  restorer_ = std::make_unique<Restorer>(world_, fabric_, world_.add_host("restorer of " + group.name), addresses());
  std::optional<Result<backup::Backup>> taken;
  restorer_->take(group.name, [&taken](const Result<backup::Backup>& result) { taken = result; });
  run_until(Duration::seconds(20), [&] { return taken.has_value(); });
  if (!broken_.empty()) return;
  if (!taken || !*taken) return expect(false, "backup", taken ? taken->error().text : "it does not complete");
  destroy(group);
  if (!broken_.empty()) return;
  std::optional<Result<backup::Restoration>> restored;
  const std::uint64_t clock = scenario_.seed % 2 == 0 ? 0 : 1'800'000'000'000'000;
  restorer_->restore(group.name, first_peers(), Duration::seconds(10), clock,
                     [&restored](const Result<backup::Restoration>& result) { restored = result; });
  run_until(Duration::seconds(20), [&] { return restored.has_value(); });
  if (!broken_.empty()) return;
  if (!restored || !*restored) return expect(false, "restore", restored ? restored->error().text : "it does not end");
  group.id = (*restored)->group_id;
  // Until then, the group would not survive the loss of its first member.
  const bool is_complete = run_until(Duration::seconds(20), [&] { return has_converged(group); });
  if (broken_.empty()) expect(is_complete, "restore", "a member does not fetch the state\n" + state_of(group));
  if (!broken_.empty() || scenario_.store.revisions != machines::Revisions::counted) return;
  const std::uint64_t skipped = next(checkers_.at(group.id).begins_after()) - (*taken)->index;
  if (scenario_.sessions.clients > 0) session_checkers_.at(group.id).skip(skipped);
  if (scenario_.revisions.front_ends > 0) revision_checkers_.at(group.id).skip(skipped);
}

void Cluster::write_before_backup(Group& group) {
  KvClientOptions options = scenario_.client;
  options.group = group.name;
  options.hosts = addresses();
  KvClient client(world_, fabric_, group.history, world_.add_host("writer of " + group.name), options,
                  checker_of_writes(group));
  client.start();
  run_until(Duration::seconds(5), [&] { return client.counts().done >= 10; });
  client.stop();
  run_until(options.timeout + Duration::seconds(1), [&] { return client.is_idle(); });
}

void Cluster::destroy(const Group& group) {
  std::optional<Result<>> destroyed;
  operator_->destroy(group.name, "", Duration::seconds(10),
                     [&destroyed](const Result<>& result) { destroyed = result; });
  run_until(Duration::seconds(20), [&] { return destroyed.has_value(); });
  if (!broken_.empty() || (destroyed && *destroyed)) return;
  expect(false, "destruction", destroyed ? destroyed->error().text : "it does not end");
}

void Cluster::try_creation() {
  if (restorer_) {
    return restorer_->restore(extra_group, first_peers(), scenario_.creation_patience, 0,
                              [this](const Result<backup::Restoration>& result) {
                                created_under_faults_ = result ? Result<>() : fail(result);
                              });
  }
  operator_->create(extra_group, first_peers(), scenario_.creation_patience,
                    [this](const Result<>& result) { created_under_faults_ = result; });
}

// A creation succeeds completely or leaves nothing behind, except on the hosts that the error names. A group that was
// kept, because it has had a leader, may lack the hosts that the error names.
void Cluster::check_creation() {
  const Duration transfer = restorer_ ? Duration::seconds(60) : Duration{};  // how long a silent host has
  const bool is_over = run_until(scenario_.creation_patience + Duration::seconds(3) + transfer,
                                 [this] { return created_under_faults_.has_value(); });
  if (!broken_.empty()) return;
  if (!is_over) return expect(false, "creation", "it does not complete under faults");
  const std::string why = *created_under_faults_ ? "" : created_under_faults_->error().text;
  const std::size_t left_at = std::min(why.find("data may remain at "), why.find("may lack its member at "));
  const bool exists = created_under_faults_->has_value() || why.contains("was kept");
  for (const auto& host : hosts_) {
    if (left_at != std::string::npos && why.find("@" + host->address(), left_at) != std::string::npos) continue;
    const auto has_peer = [&] { return has_peer_of(*host->host(), extra_group); };
    // The last failing read may have stopped the member, which then restarts by itself.
    const bool is_there = has_peer() || (exists && run_until(Duration::seconds(5), has_peer));
    const std::string what = is_there ? " has a peer, although: " + why : " has no peer of what was created";
    expect(is_there == exists, "creation", world_.name_of(host->id()) + what);
  }
}

KvClient::Acknowledged Cluster::checker_of_writes(const Group& group) {
  return [&checker = checkers_.at(group.id)](std::uint64_t index, const Bytes& command) {
    checker.on_acknowledged(index, crc32c(command));
  };
}

void Cluster::add_clients(Group& group) {
  KvClientOptions options = scenario_.client;
  options.group = group.name;
  options.hosts = addresses();
  for (std::size_t i = 0; i < scenario_.clients; ++i) {
    const HostId id = world_.add_host("c" + std::to_string(world_.hosts() - hosts_.size() + 1));
    nemesis_->add_client(id);
    if (scenario_.has_readers) {
      options.put_ppm = i % 2 == 0 ? 0 : 1'000'000;
      options.remove_ppm = options.compare_ppm = 0;
    }
    options.uses_revisions = scenario_.revisions.front_ends > 0 && (scenario_.revisions.clients >> i) % 2 == 1;
    group.clients.push_back(
        std::make_unique<KvClient>(world_, fabric_, group.history, id, options, checker_of_writes(group)));
    group.clients.back()->start();
  }
  add_front_ends(group, options.hosts);
  if (scenario_.has_users) {
    const HostId id = world_.add_host("users of " + group.name);
    nemesis_->add_client(id);
    group.users = std::make_unique<Users>(world_, fabric_, id, group.name, options.hosts);
  }
  if (scenario_.sessions.clients == 0) return;
  SessionPlan plan = scenario_.sessions;
  plan.client.group = options.group;
  plan.client.hosts = options.hosts;
  plan.watcher.group = options.group;
  plan.watcher.hosts = options.hosts;
  group.session_clients =
      std::make_unique<SessionClients>(world_, fabric_, group.history, session_checkers_[group.id], *nemesis_, plan);
}

void Cluster::add_front_ends(Group& group, const std::vector<std::string>& addresses) {
  FrontEndOptions options = scenario_.revisions.front_end;
  options.group = group.name;
  for (std::size_t i = 0; i < scenario_.revisions.front_ends; ++i) {
    options.addresses = addresses;
    std::ranges::rotate(options.addresses, options.addresses.begin() + static_cast<std::ptrdiff_t>(i));
    const HostId id = world_.add_host("e" + std::to_string(world_.hosts() + 1));
    nemesis_->add_client(id);
    group.front_ends.push_back(
        std::make_unique<FrontEnd>(world_, fabric_, revision_checkers_[group.id], id, options));
    group.front_ends.back()->start();
  }
}

RunResult Cluster::run() {
  for (const auto& host : hosts_) {
    const Result<> started = host->start();
    expect(started.has_value(), "creation", started ? "" : started.error().text);
  }
  while (!std::ranges::all_of(hosts_, &SimHost::is_loaded)) CHECK(world_.run_one(patience_to_load), "no host loads");
  if (broken_.empty()) create_groups();
  if (broken_.empty()) {
    world_.narrate({}, "the safety phase begins: " + describe(scenario_));
    for (const auto& group : groups_) add_clients(*group);
    fabric_.set_settings(scenario_.network);
    for (const auto& host : hosts_) host->disk().set_settings(scenario_.host.disk);
    nemesis_->begin();
    upgrade_later();
    std::vector<Churn::Target> targets;
    for (const auto& group : groups_) targets.push_back({group->name, group->id});
    churn_->begin(std::move(targets));
    if (scenario_.creation_at) {
      run_for(*scenario_.creation_at);
      try_creation();
    }
    run_to(world_.now() + scenario_.safety_phase, [this] {
      std::uint64_t bytes = 0;
      for (const auto& host : hosts_) bytes += host->disk().counts().all_bytes;
      return world_.events() > safety_events_max || bytes > safety_bytes_max;
    });
  }
  if (broken_.empty()) live();
  if (broken_.empty()) check_histories();
  RunResult result;
  result.broken = broken_;
  result.events = world_.events();
  result.trace_hash = world_.trace_hash();
  result.simulated = world_.now();
  count(result);
  return result;
}

std::string Cluster::state_of(const Group& group) const {
  std::string text;
  for (const auto& host : hosts_) {
    text += "  " + group.name + " at " + world_.name_of(host->id()) + ":";
    if (!host->is_up()) text += " down";
    text += "\n";
    if (!host->is_up()) continue;
    for (const auto& [key, peer] : host->host()->peers()) {
      if (key.first != group.id) continue;
      const net::PeerStatus status = peer->status(world_.now());
      text += "    " + peer->entry().peer + ": " + status.role + ", leader " + status.leader + ", term " +
              std::to_string(status.term.value) + ", last " + std::to_string(status.last.value) + ", durable " +
              std::to_string(status.durable.value) + ", commit " + std::to_string(status.commit.value) +
              ", applied " + std::to_string(status.applied.value) + ", members:";
      for (const raft::Member& member : status.membership.members) {
        text += " " + member.peer + (status.membership.is_voter(member.id) ? "" : " (learner)");
      }
      text += status.membership.is_joint() ? ", joint\n" : "\n";
    }
  }
  return text;
}

void Cluster::check_histories() {
  for (const auto& group : groups_) {
    const Verdict verdict = check_history(group->history, search_steps_max);
    if (verdict.kind == Verdict::Kind::violated) {
      expect(false, "I25", "the history of group " + group->name + " is not linearizable: " + verdict.why);
    }
    if (verdict.kind == Verdict::Kind::undecided) ++undecided_;
  }
}

void Cluster::count(RunResult& result) const {
  auto& counts = result.counts;
  counts = nemesis_->counts();
  counts.insert(churn_->counts().begin(), churn_->counts().end());
  counts.insert(counts_of_users_.begin(), counts_of_users_.end());
  for (const auto& group : groups_) {
    counts["operations"] += group->history.all().size();
    for (const auto& client : group->clients) {
      counts["operations done"] += client->counts().done;
      counts["operations failed"] += client->counts().failed;
      counts["operations of unknown outcome"] += client->counts().unknown;
    }
    if (group->session_clients) group->session_clients->count(counts);
    for (const auto& front_end : group->front_ends) front_end->count(counts);
    if (const auto revisions = revision_checkers_.find(group->id); revisions != revision_checkers_.end()) {
      for (const auto& [what, often] : revisions->second.counts()) counts[what] += often;
    }
    const auto found = checkers_.find(group->id);
    if (found == checkers_.end()) continue;  // the group was never created
    const RaftChecker& checker = found->second;
    counts["entries committed"] += checker.commit() - checker.begins_after().value;
    counts["terms with a leader"] += checker.terms_led();
    counts["logs cut"] += checker.truncations();
    counts["memberships committed"] += checker.memberships();
    counts["snapshots"] += checker.snapshots();
    counts["snapshots installed"] += checker.installs();
  }
  for (const auto& [what, often] : nemesis_->counts()) {
    if (what != "restarts") result.faults += often;
  }
  for (const auto& host : hosts_) counts["times that a member quiesced"] += host->quiesced();
  for (const auto& host : hosts_) counts["catch-ups from the disk"] += host->old_log_uses();
  const NetworkCounts& net = fabric_.counts();
  result.faults += net.lost + net.repeated + net.late + net.replayed + net.corrupted + net.resets + net.refused;
  counts["frames"] = net.frames;
  counts["frames lost"] = net.lost;
  counts["frames blocked"] = net.blocked;
  counts["frames repeated"] = net.repeated;
  counts["frames late"] = net.late;
  counts["frames replayed"] = net.replayed;
  counts["frames damaged"] = net.corrupted;
  counts["links reset"] = net.resets;
  counts["links half-open"] = net.half_open;
  counts["links refused"] = net.refused;
  counts["links given up"] = net.gave_up;
  for (const auto& host : hosts_) {
    const DiskCounts& disk = host->disk().counts();
    result.faults += disk.stalls + disk.failures + disk.torn;
    counts["disk writes"] += disk.writes;
    counts["disk stalls"] += disk.stalls;
    counts["reads of values from the disk"] += disk.value_reads;
    counts["disk failures"] += disk.failures;
    counts["files torn"] += disk.torn;
    counts["sectors lost"] += disk.lost_sectors;
    counts["sectors kept"] += disk.kept_sectors;
    counts["names lost"] += disk.lost_names;
  }
  counts["groups upgraded"] = operator_->upgrades();
  counts["histories undecided"] = undecided_;
  if (created_under_faults_)
    counts[*created_under_faults_ ? "groups created under faults" : "creations that failed"] = 1;
}

}  // namespace zraft::sim
