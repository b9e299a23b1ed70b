// SPDX-License-Identifier: Apache-2.0
//
// See forming_run.h.
#include "sim/forming_run.h"

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <optional>
#include <ranges>
#include <set>
#include <utility>
#include <vector>

#include "sim/churn.h"
#include "sim/distributions.h"
#include "sim/kv_machines.h"
#include "sim/restorer.h"
#include "zraft/client/writes/proposer.h"
#include "zraft/host/forming/formations.h"
#include "zraft/host/local/local_route.h"
#include "zraft/kv/messages.h"
#include "zraft/net/peer_name.h"

namespace zraft::sim {
namespace {

constexpr const char* formed_group = "kv";
constexpr Duration forming_timeout = Duration::milliseconds(150);
constexpr Duration forming_poll_interval = Duration::milliseconds(5);
constexpr Duration write_pause = Duration::milliseconds(25);
constexpr Duration idle_time = Duration::seconds(2);
// How long the simulated operator waits before repairing a node that has started with the wrong disk.
constexpr Duration operator_delay = Duration::seconds(8);

// A client in a simulated process. This object may outlive the process. If `own_host` is set, the client reaches that
// host without the network, as a LocalMember does.
struct ClientProcess {
  ClientProcess(World& world, Fabric& fabric, Process own, std::vector<std::string> hosts,
                host::Host* own_host = nullptr)
      : process(own),
        loop(world, own),
        network(fabric, own, world.name_of(own.host)),
        client(
            loop, network,
            {.hosts = std::move(hosts),
             .group = formed_group,
             .attempt_timeout = Duration::milliseconds(300),
             .local_node = own_host == nullptr ? nullptr : std::make_shared<host::LocalRoute>(own_host->port(), loop)},
            world.fork(),
            own_host == nullptr ? client::AsyncClient::Place::outside : client::AsyncClient::Place::inside_first_host) {
  }

  Process process;
  SimLoop loop;
  SimNetwork network;
  client::AsyncClient client;
};

class FormingRun {
 public:
  FormingRun(const FormingPlan& plan, World::Narrator narrator) : plan_(plan), world_(plan.seed) {
    world_.set_narrator(std::move(narrator));
    SimHost::Options options{.shards = plan.shards};
    options.host.election_timeout = forming_timeout;
    options.host.max_segment_size = std::size_t{64} << 10;
    options.host.snapshots.bytes = 4'000;
    options.host.log_bytes_retained = 500;
    options.host.spare_after = Duration::seconds(2);
    wanted_.founds_with_majority = plan.founds_with_majority;
    for (std::size_t n = 0; n < plan.members + plan.spares; ++n) {
      addresses_.push_back("n" + std::to_string(n + 1) + ":1");
      (n < plan.members ? wanted_.peers : options.host.spares).push_back(peer_at(addresses_.back()));
    }
    for (std::size_t n = 0; n < addresses_.size(); ++n) {
      const HostId id = world_.add_host("n" + std::to_string(n + 1));
      hosts_.push_back(std::make_unique<SimHost>(world_, fabric_, checkers_, machines_, id, options));
    }
    if (plan.has_image) wanted_.peers.resize(1);
    if (plan.has_twin) {
      options.host.name = hosts_[draw_index(random_, plan.members)]->name();
      hosts_.push_back(
          std::make_unique<SimHost>(world_, fabric_, checkers_, machines_, world_.add_host("twin"), options));
      twin_ = hosts_.back().get();
    }
    programs_.resize(hosts_.size());
    nemesis_.emplace(world_, fabric_, hosts_, plan.faults);
    writer_.emplace(world_, fabric_, world_.start(world_.add_host("writer"), 0), addresses_);
    session_writes_.emplace(writer_->loop, writer_->client, world_.fork());
    world_.set_onlooker([this](HostId id) { on_event(id); });
  }
  ~FormingRun() {
    world_.set_onlooker({});
    for (const auto& host : hosts_) host->end(Ending::killed);
    world_.kill(writer_->process);
    fabric_.on_end(writer_->process, Ending::killed);
  }
  FormingRun(const FormingRun&) = delete;
  FormingRun& operator=(const FormingRun&) = delete;

  RunResult run() {
    if (plan_.rival == FormingPlan::Rival::import) take_backup();
    world_.narrate({}, "the faults begin: " + describe(plan_));
    begin_faults();
    write();
    run_until(plan_.length, [] { return false; });
    if (result_.broken.empty()) heal();
    result_.counts.merge(std::map(nemesis_->counts()));
    for (const auto& [what, often] : result_.counts) result_.faults += often;
    result_.counts["acknowledged writes"] = acknowledged_.size();
    result_.events = world_.events();
    result_.trace_hash = world_.trace_hash();
    result_.simulated = world_.now();
    return result_;
  }

 private:
  using Members = std::vector<const host::Group*>;

  void expect(bool holds, const std::string& law) {
    if (!holds && result_.broken.empty()) result_.broken.push_back(law + "\n" + state());
  }
  void after(Duration pause, node::Task task) { world_.after(pause, the_world, EventKind::world, 20, std::move(task)); }

  bool run_until(Duration limit, const std::function<bool()>& is_over) {
    for (const Instant end = world_.now() + limit; result_.broken.empty() && world_.now() < end;) {
      if (is_over()) return true;
      world_.run_until(world_.now() + forming_poll_interval);
      for (const std::string& refusal : nemesis_->take_refusals()) expect(false, "I42: " + refusal);
    }
    return false;
  }

  void on_event(HostId id) {
    if (id.value > hosts_.size()) return;
    SimHost& host = *hosts_[id.value - 1];
    host.look();
    if (host.is_loaded() && !host.has_died()) note_deleted(host);
    nemesis_->tend(host);
    for (auto& [group, checker] : checkers_) {
      for (const std::string& law : checker.take_broken()) expect(false, law);
    }
    for (const host::Group* member : members_at(host)) {
      const raft::Core& core = member->node().core();
      const auto is = [&core](raft::EntryType type) { return core.log().at(core.commit()).type() == type; };
      const bool has_command =
          core.log().first() <= core.commit() && (is(raft::EntryType::command) || is(raft::EntryType::session));
      if (has_command) used_.insert(member->entry().group_id);
    }
    expect(used_.size() <= 1, "I85: a second group has committed a command");
    std::unique_ptr<ClientProcess>& program = programs_[id.value - 1];
    const bool may_run = have_programs_ && (&host != twin_ || !used_.empty()) && (!plan_.has_image || id.value == 1);
    if (!may_run || !host.is_loaded() || host.has_died() || (program && program->process == host.process())) return;
    program =
        std::make_unique<ClientProcess>(world_, fabric_, host.process(), std::vector{host.address()}, host.host());
    ensure(*program);
  }

  // Sets `may_need_operator_` if `host` has just deleted a member of a group that never committed a command. That
  // happens when the group's creation is rolled back, or when another group of the same name wins. If the creating
  // client dies during a rollback, some members may be left behind, and only an operator can clean them up.
  void note_deleted(SimHost& host) {
    std::set<directories::PeerKey> now;
    for (const host::Group* member : members_at(host)) now.emplace(member->entry().group_id, member->entry().self);
    for (const directories::PeerKey& key : std::exchange(held_[host.id().value], now)) {
      if (now.contains(key) || used_.contains(key.first)) continue;
      may_need_operator_ |= plan_.rival != FormingPlan::Rival::none && checkers_.at(key.first).has_had_vote();
    }
  }

  // Calls ensure_group(). One call is enough, because the node keeps forming the group after the call has timed out.
  void ensure(ClientProcess& program) {
    const Instant deadline = program.loop.now() + draw_between(random_, forming_timeout, Duration::seconds(10));
    client::NewGroup wanted = wanted_;
    if (plan_.edits_settings && random_.chance(500'000)) {
      for (std::string& peer : wanted.peers) peer.insert(peer.find('@') + 1, second_name);
    }
    client::ensure_group(
        program.loop, program.client, wanted, deadline, random_.fork(),
        [this, &program](const Result<>& ensured) {
          world_.narrate(program.process.host, "ensure_group: " + (ensured ? "done" : ensured.error().text));
          // The call never succeeds on the twin, a second machine that runs with the settings of another node.
          if (twin_ != nullptr && program.process.host == twin_->id()) return;
          // After the faults are healed, retry a failed call: the call may never have reached a node that was paused.
          if (!ensured && ensured.error().code != Code::not_found && is_healed_) ensure(program);
          if (!ensured) unsure_.insert(program.process);
        },
        hosts_[program.process.host.value - 1]->name());
  }

  void write() {
    if (is_quiet_) return;
    const std::string key = std::to_string(++last_key_);
    Bytes command = encode(kv::Command(kv::Put{key, key}));
    const Instant deadline = writer_->loop.now() + Duration::milliseconds(400);
    if (image_runs_ && plan_.idle_every > Duration{}) {
      writer_->loop.wake_at(deadline, [this] { write(); });
      return;
    }
    const auto then = [this, key, is_excused = image_runs_](const client::Outcome& outcome) {
      if (outcome.error.code == Code::ok && !is_excused && !image_runs_) acknowledged_.push_back(key);
      const bool rests =
          plan_.idle_every > Duration{} && !is_healed_ && draw_between(random_, {}, plan_.idle_every) < write_pause;
      writer_->loop.wake_at(writer_->loop.now() + (rests ? idle_time : write_pause), [this] { write(); });
    };
    if (plan_.seed % 2 == 0) {
      writer_->client.propose(std::move(command), deadline, then);
    } else {
      session_writes_->write(std::move(command), deadline, then);
    }
  }

  // --- faults ---

  void take_backup() {
    for (const auto& host : hosts_) expect(host->start().has_value(), "a host does not start");
    operator_.emplace(world_, fabric_, world_.add_host("creator of the source"), addresses_);
    restorer_.emplace(world_, fabric_, world_.add_host("importer"), addresses_);
    bool is_taken = false;
    operator_->ensure({.name = "source", .peers = wanted_.peers}, Duration::seconds(20), [&](const Result<>& /*made*/) {
      restorer_->take("source", [&is_taken](const Result<backup::Backup>& taken) { is_taken = taken.has_value(); });
    });
    expect(run_until(Duration::seconds(60), [&is_taken] { return is_taken; }), "no backup is taken without faults");
  }

  void begin_faults() {
    for (const auto& host : hosts_) {
      after(draw_between(random_, {}, plan_.start_spread), [this, &host] {
        if (!host->is_up() && host.get() != dead_) static_cast<void>(host->start());
      });
    }
    nemesis_->begin();
    const auto note = [this](const auto& made) {
      world_.narrate({}, "the operator: " + (made ? "done" : made.error().text));
      may_need_operator_ |= !made && made.error().text.contains("may remain");
    };
    // During an import the hosts do not call ensure_group(), because that would form an empty group.
    have_programs_ = plan_.rival != FormingPlan::Rival::import;
    if (restorer_) restorer_->restore(formed_group, wanted_.peers, plan_.rival_timeout, 0, note);
    if (plan_.rival == FormingPlan::Rival::creation) {
      operator_.emplace(world_, fabric_, world_.add_host("creator"), addresses_);
      operator_->create(formed_group, wanted_.peers, plan_.rival_timeout, note);
    }
    // Pausing one member makes the creation fail late, when the other members may already serve requests.
    if (plan_.hang_at > Duration{}) {
      after(plan_.hang_at, [this] { world_.pause(hosts_[plan_.members - 1]->id(), plan_.rival_timeout * 2); });
    }
    after(plan_.rival_lifetime, [this] {
      if (!plan_.has_image) operator_.reset();
      restorer_.reset();
      have_programs_ = true;
    });
    if (plan_.wipe_every > Duration{}) wipe_later();
    if (plan_.unmount_every > Duration{}) unmount_later();
    if (plan_.has_image) take_image();
    if (plan_.move_at > Duration{}) after(plan_.rival_lifetime + plan_.move_at, [this] { move(); });
    if (plan_.death_at > Duration{}) after(plan_.death_at, [this] { let_one_die(); });
  }

  // True if the group survives the loss of any one host: all its voters run and have recovered from earlier losses.
  [[nodiscard]] bool can_lose_one(std::size_t voters_min = 3) const {
    const host::Group* leader = this->leader();
    if (leader == nullptr || is_moving_ || unmounted_ != nullptr) return false;
    const raft::Core& core = leader->node().core();
    const raft::Membership& now = core.membership();
    return now.voters.size() >= voters_min && !now.is_joint() && now.promoting.empty() &&
           core.log().membership_index() <= core.commit() && std::ranges::all_of(now.voters, [&](raft::NodeId id) {
             const host::Group* voter = find_peer(hosts_, leader->entry().group_id, id);
             if (voter == nullptr) return false;
             const raft::Core& its = voter->node().core();
             return !its.hard_state().is_incomplete && its.term() == core.term() && its.membership() == now &&
                    its.log().membership_index() <= its.durable() && its.leader() == core.leader();
           });
  }

  // Wipes a random host's disk at random times. Before the first election, any disk may be wiped, even that of the node
  // that founded the group. Later, a disk is wiped only if the group can survive the loss.
  void wipe_later() {
    after(draw_exponential(random_, plan_.wipe_every), [this] {
      if (is_healed_) return;
      wipe_later();
      SimHost& host = *hosts_[draw_index(random_, hosts_.size())];
      if (!host.is_loaded() || host.has_died() || &host == dead_ || &host == unmounted_) return;
      if (!is_unelected() && !can_lose_one(2)) return;
      ++result_.counts[is_unelected() ? "disks lost before an election" : "disks lost"];
      wipe(host);
    });
  }

  void wipe(SimHost& host) {
    for (const auto& [key, member] : host.host()->peers()) checkers_.at(key.first).on_lost_disk(key.second);
    held_.erase(host.id().value);
    nemesis_->take_disk_of(host);
  }

  [[nodiscard]] bool is_unelected() const {
    return plan_.rival == FormingPlan::Rival::none &&
           std::ranges::none_of(checkers_, [](auto& one) { return one.second.has_had_vote(); });
  }

  // Gives one node a second disk, empty at first, and swaps its two disks at random times. Before the first election,
  // this skips the node that founded the group, because on the empty disk that node could found a second group.
  void unmount_later() {
    after(draw_exponential(random_, plan_.unmount_every), [this] {
      if (is_healed_) return;
      unmount_later();
      if (unmounted_ == nullptr) {
        SimHost& host = *hosts_[draw_index(random_, plan_.members)];
        const Members there = members_at(host);
        const bool is_joiner = !there.empty() && there.front()->node().core().log().last().index == raft::Index{};
        if (&host == dead_ || !(can_lose_one() || (is_unelected() && is_joiner && plan_.wipe_every == Duration{})))
          return;
        unmounted_ = &host;
      }
      exchange_volume();
    });
  }

  void exchange_volume() {
    ++result_.counts["volumes exchanged"];
    held_.erase(unmounted_->id().value);
    nemesis_->exchange_volume_of(*unmounted_, other_volume_);
  }

  void take_image() {
    if (used_.empty() || !hosts_[0]->is_loaded() || hosts_[0]->has_died())
      return after(forming_timeout, [this] { take_image(); });
    hosts_[0]->end(Ending::power_lost);
    other_volume_ = hosts_[0]->disk().image();
    static_cast<void>(hosts_[0]->start());
    operator_.emplace(world_, fabric_, world_.add_host("grower"), addresses_);
    grow();
  }

  void grow() {
    client::MemberChange change{.group = formed_group};
    for (const std::string& address : addresses_) change.voters.push_back(peer_at(address));
    operator_->change(change, Duration::seconds(2), [this](const Result<>& grown) {
      after(draw_exponential(random_, idle_time / 2), [this, grown] { grown ? go_back_to_image() : grow(); });
    });
  }

  void go_back_to_image() {
    if (is_healed_) return;
    if (!can_lose_one() || members_at(*hosts_[0]).empty())
      return after(forming_timeout, [this] { go_back_to_image(); });
    const directories::CatalogueEntry member = members_at(*hosts_[0]).front()->entry();
    unmounted_ = hosts_[0].get();
    image_runs_ = true;
    ++result_.counts["old images"];
    unmounted_->exempt({member.group_id, member.self});
    exchange_volume();
  }

  // Changes the address of a random member. The applications on the hosts keep passing the old address to
  // ensure_group().
  void move() {
    if (is_healed_) return;
    if (!can_lose_one()) return after(forming_timeout, [this] { move(); });
    const std::vector<raft::Member>& members = leader()->node().core().membership().members;
    const std::string before = members[draw_index(random_, members.size())].peer;
    const std::size_t at = before.find('@') + 1;
    is_moving_ = true;
    ++result_.counts["changed addresses"];
    operator_.emplace(world_, fabric_, world_.add_host("mover"), addresses_);
    operator_->change({.group = formed_group,
                       .voters = {before.substr(0, at) + std::string(second_name) + before.substr(at)},
                       .gone = {before}},
                      Duration::seconds(2), [this](const Result<>& /*moved*/) { is_moving_ = false; });
  }

  void let_one_die() {
    if (is_healed_) return;
    if (!can_lose_one()) return after(forming_timeout, [this] { let_one_die(); });
    const raft::Membership& now = leader()->node().core().membership();
    const std::string& peer = now.find(now.voters[draw_index(random_, now.voters.size())])->peer;
    dead_ = std::ranges::find_if(hosts_, [&peer](const auto& host) { return is_at(peer, host->address()); })->get();
    nemesis_->kill_for_good(*dead_);
  }

  // --- checks at the end of the run ---

  [[nodiscard]] static Members members_at(SimHost& host) {
    Members members;
    if (!host.is_up() || host.has_died()) return members;
    for (const auto& [key, member] : host.host()->peers()) {
      if (member->entry().group == formed_group) members.push_back(member);
    }
    return members;
  }

  [[nodiscard]] const host::Group* leader() const {
    for (const auto& host : hosts_) {
      for (const host::Group* member : members_at(*host)) {
        if (const host::Group* found = leader_of(hosts_, member->entry().group_id)) return found;
      }
    }
    return nullptr;
  }

  [[nodiscard]] bool is_whole() const {
    const host::Group* leader = this->leader();
    if (leader == nullptr) return false;
    const raft::Membership& now = leader->node().core().membership();
    // A spare that has joined and was then replaced is not available until an operator destroys its member.
    const bool has_spare =
        std::ranges::any_of(hosts_ | std::views::drop(plan_.members) | std::views::take(plan_.spares), [&](auto& host) {
          const Members there = members_at(*host);
          if (!there.empty())
            return now.find(there.front()->entry().self) && !now.is_voter(there.front()->entry().self);
          return host->is_up() &&
                 std::ranges::none_of(host->host()->shards(), [](auto& it) { return it->has(formed_group); });
        });
    return !now.is_joint() && now.voters.size() == plan_.members &&
           std::ranges::all_of(now.voters, [&](raft::NodeId id) {
             const host::Group* voter = find_peer(hosts_, leader->entry().group_id, id);
             if (voter == nullptr) return !has_spare && dead_ != nullptr && is_at(now.find(id)->peer, dead_->address());
             const raft::Core& core = voter->node().core();
             return !core.hard_state().is_incomplete && core.leader() == leader->entry().self &&
                    core.membership() == now;
           });
  }

  [[nodiscard]] bool is_removed(SimHost& host) const {
    if (!host.is_loaded()) return false;
    const raft::Membership& now = leader()->node().core().membership();
    const auto is_unlisted = [&now](const host::Group* member) { return now.find(member->entry().self) == nullptr; };
    return std::ranges::all_of(members_at(host), is_unlisted) &&
           !host.host()->formations().announced().contains(formed_group);
  }

  // True if one of two voters has lost its disk, and the other one has had no leader since its start.
  [[nodiscard]] bool has_restarted_survivor() const {
    return std::ranges::any_of(hosts_, [this](const auto& host) {
      return std::ranges::any_of(members_at(*host), [this](const host::Group* member) {
        const raft::Core& core = member->node().core();
        const auto is_lost = [&](raft::NodeId id) {
          return find_peer(hosts_, member->entry().group_id, id) == nullptr;
        };
        return plan_.members == 2 && result_.counts.contains("disks lost") && !core.has_had_leader() &&
               std::ranges::any_of(core.membership().voters, is_lost);
      });
    });
  }

  void heal() {
    is_healed_ = have_programs_ = true;
    nemesis_->rest();
    for (const auto& program : programs_) {
      if (program && world_.is_alive(program->process) && unsure_.contains(program->process)) ensure(*program);
    }
    if (image_runs_) {
      const auto has_stopped = [this] { return unmounted_->is_loaded() && members_at(*unmounted_).empty(); };
      expect(run_until(operator_delay, has_stopped), "I91: an old image goes on running");
      image_runs_ = false;
    }
    const auto is_over = [this] { return is_whole(); };
    for (int attempt = 0; unmounted_ != nullptr && attempt < 3 && !run_until(operator_delay, is_over); ++attempt) {
      if (leader() == nullptr) {
        if (!plan_.has_image) exchange_volume();
      } else if (is_removed(*unmounted_)) {
        wipe(*unmounted_);
      }
    }
    const bool is_formed = run_until(Duration::seconds(40), is_over);
    if (!is_formed && has_restarted_survivor()) return;
    // If the group's creation was undone only in part, too few members may remain to form the group. That is not a
    // violation, provided that the group has committed no write.
    if (!is_formed && may_need_operator_ && used_.empty()) return;
    expect(is_formed, "I86: the group does not get all its members");
    const std::size_t before = acknowledged_.size();
    expect(run_until(Duration::seconds(20), [&] { return acknowledged_.size() > before; }), "I86: no write succeeds");
    is_quiet_ = true;
    for (const std::string& key : std::vector(acknowledged_)) {
      std::optional<client::Outcome> read;
      writer_->client.query(encode(kv::Query(kv::Get{key})), {}, writer_->loop.now() + Duration::seconds(10),
                            [&read](client::Outcome outcome) { read = std::move(outcome); });
      while (!read) world_.run_until(world_.now() + forming_poll_interval);
      const auto answer = kv::decode_answer(read->data);
      expect(answer && std::holds_alternative<kv::Found>(*answer),
             "I85: the write " + key + " is lost " + read->error.text);
    }
    const auto is_tidy = [this](const auto& host) {
      const auto is_in_use = [this](const host::Group* member) { return used_.contains(member->entry().group_id); };
      if (host.get() == twin_) return members_at(*host).empty();
      return !host->is_up() ||
             (host->host()->formations().announced().empty() && std::ranges::all_of(members_at(*host), is_in_use));
    };
    expect(run_until(Duration::seconds(20), [&] { return std::ranges::all_of(hosts_, is_tidy); }),
           "I87: something is left that nobody needs");
    std::set<std::string> names;
    const raft::Membership now = leader() == nullptr ? raft::Membership() : leader()->node().core().membership();
    for (const raft::Member& member : now.members) {
      expect(names.insert(net::name_in(member.peer)).second, "I87: " + member.peer + " is listed twice");
    }
  }

  [[nodiscard]] std::string state() const {
    std::string text;
    for (const auto& host : hosts_) {
      text += "  " + world_.name_of(host->id()) + (host->is_up() ? ":" : ": down");
      for (const host::Group* member : members_at(*host)) {
        const net::PeerStatus status = member->status(world_.now());
        text += " " + status.role + " of " + std::to_string(status.group_id.value) + ", term " +
                std::to_string(status.term.value) + ", last " + std::to_string(status.last.value) + ", members:";
        for (const raft::Member& one : status.membership.members) {
          text += " " + one.peer + (status.membership.is_voter(one.id) ? "" : " (learner)");
        }
      }
      if (host->is_up()) {
        for (const auto& [group, row] : host->host()->formations().announced()) text += " " + row.problem;
      }
      text += '\n';
    }
    return text;
  }

  const FormingPlan plan_;
  World world_;
  Random random_ = world_.fork();
  Fabric fabric_{world_, {}};
  SimHost::RaftCheckers checkers_;
  KvMachines machines_{world_, {}, nullptr, nullptr};
  std::vector<std::string> addresses_;
  client::NewGroup wanted_{.name = formed_group};
  std::vector<std::unique_ptr<SimHost>> hosts_;
  std::vector<std::unique_ptr<ClientProcess>> programs_;
  std::optional<Nemesis> nemesis_;
  std::optional<ClientProcess> writer_;
  std::optional<client::Proposer> session_writes_;
  std::optional<Operator> operator_;
  std::optional<Restorer> restorer_;
  std::set<Process> unsure_;                                    // the processes in which ensure_group() has failed
  std::set<raft::GroupId> used_;                                // the groups that have committed a command
  std::map<std::size_t, std::set<directories::PeerKey>> held_;  // the members that each host had at its last event
  std::vector<std::string> acknowledged_;
  std::uint64_t last_key_ = 0;
  SimHost* dead_ = nullptr;
  SimHost* twin_ = nullptr;
  SimHost* unmounted_ = nullptr;  // the host that has two disks; its unused disk is `other_volume_`
  Disk::Volume other_volume_;
  bool have_programs_ = false;
  bool image_runs_ = false;
  bool is_moving_ = false;
  bool may_need_operator_ = false;
  bool is_healed_ = false;
  bool is_quiet_ = false;
  RunResult result_;
};

}  // namespace

FormingPlan draw_forming_plan(std::uint64_t seed) {
  Random random(seed ^ 0xf0a3);
  const auto ms = [&random](std::int64_t least, std::int64_t most) {
    return Duration::milliseconds(random.between(least, most));
  };
  const auto maybe = [&random](Duration value) { return random.below(2) == 0 ? value : Duration{}; };
  FormingPlan plan{.seed = seed};
  plan.members = std::array<std::size_t, 8>{1, 2, 3, 3, 3, 3, 4, 5}.at(random.below(8));
  plan.spares = plan.members >= 3 && random.below(3) == 0 ? 1 + random.below(2) : 0;
  plan.shards = 1 + random.below(2);
  plan.rival = std::array{FormingPlan::Rival::none, FormingPlan::Rival::none, FormingPlan::Rival::creation,
                          FormingPlan::Rival::import}
                   .at(random.below(4));
  plan.founds_with_majority = plan.rival != FormingPlan::Rival::import && random.below(2) == 0;
  plan.rival_timeout = ms(100, 2'000);
  plan.rival_lifetime = random.below(2) == 0 ? ms(1, 60) : ms(60, 5'000);
  plan.hang_at = plan.rival == FormingPlan::Rival::none ? Duration{} : maybe(ms(1, 12));
  plan.start_spread = plan.hang_at > Duration{} ? Duration{} : maybe(ms(1, 3'000));
  plan.wipe_every = maybe(ms(100, 1'500));
  plan.move_at = plan.spares == 0 ? maybe(ms(1, 3'000)) : Duration{};
  plan.death_at = plan.spares != 0 ? ms(1, 4'000) : Duration{};
  plan.length = ms(5'500, 9'000);
  plan.faults = {.partition_every = maybe(ms(100, 2'000)),
                 .partition_length = ms(100, 2'000),
                 .shapes = {all_shapes.begin(), all_shapes.end()},
                 .crash_every = maybe(ms(100, 2'000)),
                 .restart_after = ms(20, 1'500),
                 .power_ppm = 500'000,
                 .fuse_ppm = 300'000,
                 .all_down_ppm = 50'000,
                 .new_term_ppm = random.below(2) * 300'000,
                 .pause_every = maybe(ms(50, 2'000)),
                 .pause_max = ms(50, 3'000),
                 .reset_every = maybe(ms(20, 1'000)),
                 .swap_every = maybe(maybe(ms(500, 3'000))),
                 .stale_names_length = ms(100, 2'000)};
  plan.unmount_every = plan.members >= 3 ? maybe(ms(200, 2'000)) : Duration{};
  plan.idle_every = maybe(ms(200, 3'000));
  // A twin is a second machine that runs with the same settings as one of the nodes. Allow a twin only if all members
  // are needed to found the group. If a majority were enough, the twin and one empty node could form that majority.
  plan.has_twin =
      plan.members >= 2 && !plan.founds_with_majority && plan.faults.swap_every == Duration{} && random.below(4) == 0;
  plan.edits_settings = random.below(3) == 0;
  plan.has_image =
      plan.members >= 3 && plan.rival == FormingPlan::Rival::none && plan.spares == 0 && random.below(3) == 0;
  if (plan.has_image) {
    plan.has_twin = plan.edits_settings = false;
    plan.wipe_every = plan.unmount_every = plan.move_at = plan.faults.swap_every = {};
  }
  return plan;
}

std::string describe(const FormingPlan& plan) {
  constexpr std::array rivals{"", ", a creation", ", an import"};
  return "forming, " + std::to_string(plan.members) + " members, " + std::to_string(plan.spares) + " spares" +
         (plan.founds_with_majority ? ", founded by a majority" : "") + (plan.has_twin ? ", a twin" : "") +
         (plan.has_image ? ", an old image" : "") + rivals.at(static_cast<std::size_t>(plan.rival));
}

RunResult run_forming(const FormingPlan& plan, World::Narrator narrator) {
  return FormingRun(plan, std::move(narrator)).run();
}

}  // namespace zraft::sim
