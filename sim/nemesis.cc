// SPDX-License-Identifier: Apache-2.0
//
// See nemesis.h. All faults are events of the world, so a process never ends in the middle of one of its tasks. For a
// crash in the middle of a task, a fuse of the disk kills the process, and tend() does the rest afterwards.
#include "sim/nemesis.h"

#include <algorithm>
#include <utility>

#include "sim/damage.h"
#include "sim/distributions.h"

namespace zraft::sim {

namespace {

constexpr std::uint64_t without_data_ppm = 30'000;  // share of restarts

void set_slowness(SimHost& host, std::int64_t factor) {
  DiskSettings settings = host.disk().settings();
  settings.slowness = factor;
  host.disk().set_settings(settings);
}

}  // namespace

Nemesis::Nemesis(World& world, Fabric& fabric, std::vector<std::unique_ptr<SimHost>>& hosts, FaultPlan plan)
    : world_(world), fabric_(fabric), hosts_(hosts), plan_(std::move(plan)), random_(world.fork()) {}

void Nemesis::begin() {
  is_resting_ = false;
  if (hosts_.size() > 1) repeat(plan_.partition_every, &Nemesis::partition);
  repeat(plan_.crash_every, &Nemesis::crash);
  repeat(plan_.pause_every, &Nemesis::pause);
  repeat(plan_.reset_every, &Nemesis::reset);
  repeat(plan_.slow_disk_every, &Nemesis::slow_disk);
  repeat(plan_.full_disk_every, &Nemesis::full_disk);
  repeat(plan_.lost_batches_every, &Nemesis::lose_batches);
  repeat(plan_.flipped_bit_every, &Nemesis::flip_bit);
  repeat(plan_.failed_value_read_every, &Nemesis::fail_value_read);
  repeat(plan_.hung_log_every, &Nemesis::hang_log);
  repeat(plan_.hung_machine_every, &Nemesis::hang_machine);
  repeat(plan_.no_descriptors_every, &Nemesis::take_descriptors);
  repeat(plan_.swap_every, &Nemesis::swap_addresses);
  repeat(plan_.forgery_every, &Nemesis::forge);
  repeat(plan_.hand_over_every, &Nemesis::hand_over);
  repeat(plan_.slow_machine_every, &Nemesis::slow_machine);
  if (plan_.deaths > 0) world_.after(plan_.deaths_at, the_world, EventKind::world, 13, [this] { kill_for_good(); });
  if (plan_.forgery_every <= Duration{}) return;
  std::vector<std::string> names;
  for (const auto& host : hosts_) names.push_back(world_.name_of(host->id()));
  forger_ = std::make_unique<Forger>(world_, fabric_, world_.add_host("stranger"), std::move(names));
}

void Nemesis::repeat(Duration every, Fault fault) {
  if (every <= Duration{}) return;
  const Duration delay = draw_exponential(random_, every);
  world_.after(delay, the_world, EventKind::world, 1, [this, every, fault] {
    if (is_resting_) return;
    (this->*fault)();
    repeat(every, fault);
  });
}

void Nemesis::rest() {
  is_resting_ = true;
  NetworkSettings good;
  good.give_up_after = Duration::seconds(1);
  fabric_.heal(good);
  for (const auto& host : hosts_) {
    world_.resume(host->id());
    host->disk().set_settings({});
    host->disk().set_full(false);
    host->disk().set_out_of_descriptors(false);
    host->disk().gate().open();
    if (host->is_up()) host->machine_gate().open();
    host->set_command_time({});
    host->disk().set_fuse(0, {});
    if (stopping_.contains(host->process())) host->end(Ending::killed);
    if (host->has_died() || (host->is_up() && host->host()->has_failed())) host->end(Ending::killed);
    if (!host->is_up()) restart(*host);
  }
  world_.narrate({}, "all faults are healed");
}

void Nemesis::revive() {
  for (SimHost* host : std::exchange(dead_, {})) restart(*host);
}

SimHost& Nemesis::any_host() { return *hosts_[draw_index(random_, hosts_.size())]; }

SimHost* Nemesis::leader() {
  SimHost* found = nullptr;
  raft::Term newest;
  for (const auto& host : hosts_) {
    if (!host->is_up()) continue;
    for (const auto& [key, group] : host->host()->peers()) {
      const raft::Core& core = group->node().core();
      if (!core.is_leader() || core.term() <= newest) continue;
      found = host.get();
      newest = core.term();
    }
  }
  return found;
}

SimHost& Nemesis::leader_or_any() {
  SimHost* host = random_.chance(300'000) ? leader() : nullptr;
  return host == nullptr ? any_host() : *host;
}

void Nemesis::partition() {
  const Shape shape = plan_.shapes[draw_index(random_, plan_.shapes.size())];
  std::vector<HostId> members;
  for (const auto& host : hosts_) members.push_back(host->id());
  const SimHost* led_by = leader();
  const std::optional<HostId> leads = led_by == nullptr ? std::nullopt : std::optional(led_by->id());
  std::vector<Blocked> blocked = blocked_by(shape, members, leads, random_);
  if (random_.chance(plan_.cut_clients_ppm)) {
    for (const HostId client : clients_) {
      for (const HostId member : members) {
        if (random_.chance(300'000)) blocked.emplace_back(client, member);
        if (random_.chance(300'000)) blocked.emplace_back(member, client);
      }
    }
  }
  fabric_.set_blocked(blocked);
  ++counts_["partitions: " + std::string(name_of(shape))];
  world_.narrate({}, "partition: " + std::string(name_of(shape)));
  const std::uint64_t number = ++partitions_;
  const Duration length = draw_exponential(random_, plan_.partition_length);
  world_.after(length, the_world, EventKind::world, 2, [this, number] { heal_partition(number); });
}

void Nemesis::heal_partition(std::uint64_t number) {
  if (number != partitions_ || is_resting_) return;  // a newer partition has replaced this one
  fabric_.set_blocked({});
  world_.narrate({}, "the partition heals");
}

Ending Nemesis::draw_ending() { return random_.chance(plan_.power_ppm) ? Ending::power_lost : Ending::killed; }

void Nemesis::crash() {
  if (random_.chance(plan_.all_down_ppm)) {
    ++counts_["all hosts down"];
    for (const auto& host : hosts_) end(*host, draw_ending());
    return;
  }
  SimHost& host = any_host();
  if (!host.is_up()) return;
  if (random_.chance(plan_.fuse_ppm)) {
    const std::uint64_t calls = random_.below(40) + 1;
    host.disk().set_fuse(calls, [this, &host] {
      ++counts_["crashes between two calls"];
      world_.kill(host.process());
    });
  } else {
    end(host, draw_ending());
  }
}

// As zraftd does at SIGTERM.
void Nemesis::hand_over() {
  SimHost& host = leader_or_any();
  const Process process = host.process();
  if (!host.is_loaded() || host.has_died() || !stopping_.insert(process).second) return;
  world_.narrate(host.id(), "hands over");
  world_.after({}, process, EventKind::task, 0, [this, &host, process] {
    host.host()->hand_over([this, &host, process] {
      world_.after({}, the_world, EventKind::world, 14, [this, &host, process] {
        if (!world_.is_alive(process)) return;
        ++counts_["handovers before a stop"];
        end(host, Ending::killed);
      });
    });
  });
}

void Nemesis::kill_for_good() {
  while (!is_resting_ && dead_.size() < plan_.deaths) {
    SimHost& host = leader_or_any();
    if (std::ranges::find(dead_, &host) == dead_.end()) kill_for_good(host);
  }
}

void Nemesis::kill_for_good(SimHost& host) {
  dead_.push_back(&host);
  ++counts_["hosts that stay dead"];
  world_.narrate(host.id(), "stays dead");
  end(host, draw_ending());
}

void Nemesis::end(SimHost& host, Ending ending) {
  if (!host.is_up()) return;
  ++counts_[ending == Ending::killed ? "kills" : "power failures"];
  host.end(ending);
  restart_later(host);
}

void Nemesis::take_disk_of(SimHost& host) {
  host.lose_disk();
  is_ruined_ = false;
  if (is_resting_) return restart(host);
  restart_later(host);
}

void Nemesis::exchange_volume_of(SimHost& host, Disk::Volume& other) {
  world_.narrate(host.id(), "gets its other volume");
  host.end(draw_ending());
  host.disk().exchange(other);
  is_resting_ ? restart(host) : restart_later(host);
}

void Nemesis::restart_later(SimHost& host) {
  const Duration delay = draw_exponential(random_, plan_.restart_after);
  world_.after(delay, the_world, EventKind::world, 3, [this, &host] {
    if (!host.is_up()) restart(host);
  });
}

void Nemesis::restart(SimHost& host) {
  if ((&host == damaged_ && is_ruined_) || std::ranges::find(dead_, &host) != dead_.end()) return;
  if (!is_resting_ && random_.chance(without_data_ppm)) start_without_data(host);
  ++counts_["restarts"];
  if (!is_resting_ && random_.chance(plan_.fuse_ppm / 4)) {
    const std::uint64_t calls = random_.below(40) + 1;
    host.disk().set_fuse(calls, [this, &host] {
      ++counts_["crashes between two calls"];
      world_.kill(host.process());
    });
  }
  const Result<> started = host.start();
  if (started) return;
  if (is_damaged(host, started.error())) return give_up(host);
  judge(host, started.error());
  if (!is_resting_) restart_later(host);
}

// The host must refuse to start and must change nothing. The next normal start verifies that.
void Nemesis::start_without_data(SimHost& host) {
  SimHost* other = &any_host();
  if (other == &host || other->is_up()) other = nullptr;
  const auto started = host.start_without_data(other);
  if (!started) return;
  ++counts_[other == nullptr ? "starts without the data" : "starts with the data of another host"];
  if (*started) refusals_.push_back(world_.name_of(host.id()) + " started without its data");
}

// A host may refuse to start after a disk error or a crash. Any other refusal is a bug.
void Nemesis::judge(const SimHost& host, const Error& refusal) {
  const bool is_expected = refusal.code == Code::stopped || refusal.code == Code::io ||
                           refusal.code == Code::no_space || refusal.code == Code::busy;  // no free file descriptor
  if (is_expected && !is_resting_) return;
  refusals_.push_back(world_.name_of(host.id()) + " refused to start: " + refusal.text);
}

bool Nemesis::is_damaged(const SimHost& host, const Error& refusal) const {
  return &host == damaged_ && (refusal.code == Code::corrupt || refusal.code == Code::wrong_owner);
}

void Nemesis::give_up(SimHost& host) {
  is_ruined_ = true;
  repair_.replace(host);
}

// Vulnerable moment: a new term and vote can be lost only if the power fails before another write is synced.
void Nemesis::watch_terms(SimHost& host) {
  if (is_resting_ || plan_.new_term_ppm == 0 || !host.is_up() || host.has_died()) return;
  raft::Term newest;
  for (const auto& [id, group] : host.host()->peers()) newest = std::max(newest, group->node().core().term());
  raft::Term& seen = terms_[host.id()];
  if (newest <= seen) return;
  seen = newest;
  if (!random_.chance(plan_.new_term_ppm)) return;
  const Duration soon = draw_between(random_, {}, Duration::milliseconds(20));
  world_.after(soon, the_world, EventKind::world, 6, [this, &host, process = host.process()] {
    if (!is_resting_ && host.is_up() && host.process() == process) end(host, Ending::power_lost);
  });
}

void Nemesis::tend(SimHost& host) {
  watch_terms(host);
  if (host.is_loaded() && refusals_.empty()) {
    for (const auto& shard : host.host()->shards()) {
      for (const auto& [id, member] : shard->members().all()) {
        const Error* const problem = member.damage();
        if (problem != nullptr && problem->code == Code::corrupt && !is_damaged(host, *problem)) judge(host, *problem);
      }
    }
  }
  const bool has_failed = host.is_up() && !host.has_died() && host.host()->has_failed();
  if (!host.has_died() && !has_failed) return;
  if (std::find(ending_.begin(), ending_.end(), host.id()) != ending_.end()) return;
  ending_.push_back(host.id());
  if (has_failed) ++counts_["hosts stopped after a disk error"];
  const bool is_ruined = has_failed && host.refusal() && is_damaged(host, *host.refusal());
  if (has_failed && host.refusal() && !is_ruined) judge(host, *host.refusal());
  // A host must not stop for lack of disk space or file descriptors. It must wait until they are available again.
  for (const char* shortage : {"too many open files", "no space left"}) {
    if (!has_failed || host.refusal() || !host.last_words().contains(shortage)) continue;
    refusals_.push_back(world_.name_of(host.id()) + " stopped instead of waiting: " + host.last_words());
  }
  world_.after({}, the_world, EventKind::world, 4, [this, &host, is_ruined] {
    std::erase(ending_, host.id());
    if (!host.is_up()) return;
    if (is_ruined) {
      host.end(Ending::killed);
      return give_up(host);
    }
    // A process that died between two disk calls may have lost power. After an error only the process has stopped.
    host.end(host.has_died() ? draw_ending() : Ending::killed);
    if (is_resting_) {
      restart(host);
    } else {
      restart_later(host);
    }
  });
}

void Nemesis::pause() {
  const SimHost& host = leader_or_any();
  if (!host.is_up()) return;
  ++counts_["pauses"];
  const Duration length = draw_between(random_, Duration::milliseconds(10), plan_.pause_max);
  world_.narrate(host.id(), "is paused for " + std::to_string(length.to_milliseconds()) + "ms");
  world_.pause(host.id(), length);
}

void Nemesis::reset() { fabric_.reset_one(); }

// Two hosts restart with each other's IP address, as containers do, and their names follow later.
void Nemesis::swap_addresses() {
  SimHost& one = any_host();
  SimHost& other = any_host();
  if (&one == &other || has_stale_names_) return;
  has_stale_names_ = true;
  ++counts_["swapped addresses"];
  world_.narrate(one.id(), "swaps its address with " + world_.name_of(other.id()));
  end(one, Ending::killed);
  end(other, Ending::killed);
  fabric_.swap_names(world_.name_of(one.id()), world_.name_of(other.id()));
  world_.after(draw_exponential(random_, plan_.stale_names_length), the_world, EventKind::world, 11, [this] {
    has_stale_names_ = false;
    fabric_.correct_names();
    world_.narrate({}, "the names follow the addresses");
  });
}

void Nemesis::slow_disk() {
  SimHost& host = any_host();
  ++counts_["slow disks"];
  world_.narrate(host.id(), "has a slow disk");
  set_slowness(host, plan_.slow_disk_factor);
  const Duration length = draw_exponential(random_, plan_.slow_disk_length);
  world_.after(length, the_world, EventKind::world, 5, [&host] { set_slowness(host, 1); });
}

void Nemesis::lose_batches() {
  // Only one disk is damaged at a time. A repair is over when its last write is durable, which a hung log prevents.
  if (incomplete_ != nullptr && (!incomplete_->is_complete() || incomplete_->disk().gate().has_waiting_tasks())) return;
  SimHost& host = any_host();
  if (!host.is_loaded() || host.has_died()) return;
  if (host.lose_newest_batches(random_.below(5) + 1)) {
    ++counts_["lost batches"];
    incomplete_ = &host;
  }
  restart_later(host);
}

// Flips a bit while the host runs, or before it restarts.
void Nemesis::flip_bit() {
  if (damaged_ == nullptr) damaged_ = &any_host();
  if (is_ruined_ || !repair_.is_idle()) return;
  if (random_.chance(500'000)) end(*damaged_, draw_ending());
  const std::string path = flip_a_bit(damaged_->disk(), random_);
  if (path.empty()) return;
  ++counts_["flipped bits"];
  world_.narrate(damaged_->id(), "has a flipped bit in " + path);
}

void Nemesis::fail_value_read() {
  SimHost& host = leader_or_any();
  ++counts_["failing reads of values"];
  world_.narrate(host.id(), "fails at its next read of values");
  host.disk().fail_next_value_reads(1 + random_.below(8));  // the member survives a few
  world_.after(Duration::milliseconds(300), the_world, EventKind::world, 12,
               [&host] { host.disk().fail_next_value_reads(0); });
}

void Nemesis::full_disk() {
  SimHost& host = any_host();
  ++counts_["full disks"];
  world_.narrate(host.id(), "has a full disk");
  host.disk().set_full(true);
  const Duration length = draw_exponential(random_, plan_.full_disk_length);
  world_.after(length, the_world, EventKind::world, 7, [&host] { host.disk().set_full(false); });
}

void Nemesis::hang_log() {
  SimHost& host = leader_or_any();
  ++counts_["hung logs"];
  world_.narrate(host.id(), "has a log that hangs");
  host.disk().gate().close();
  const Duration length = draw_between(random_, Duration::milliseconds(10), plan_.hang_max);
  world_.after(length, the_world, EventKind::world, 8, [&host] { host.disk().gate().open(); });
}

void Nemesis::hang_machine() {
  SimHost& host = leader_or_any();
  if (!host.is_up() || host.has_died()) return;
  ++counts_["hung machines"];
  world_.narrate(host.id(), "has machines that hang");
  host.machine_gate().close();
  const Duration length = draw_between(random_, Duration::milliseconds(10), plan_.hang_max);
  world_.after(length, host.process(), EventKind::world, 9, [&host] { host.machine_gate().open(); });
}

void Nemesis::slow_machine() {
  SimHost& host = leader_or_any();
  ++counts_["slow machines"];
  host.set_command_time(draw_between(random_, {}, plan_.slow_command_max));
  world_.narrate(host.id(), "needs " + std::to_string(host.command_time().to_milliseconds()) + "ms for a command");
  const Duration length = draw_exponential(random_, plan_.slow_machine_length);
  world_.after(length, the_world, EventKind::world, 15, [&host] { host.set_command_time({}); });
}

void Nemesis::take_descriptors() {
  SimHost& host = any_host();
  ++counts_["hosts out of descriptors"];
  world_.narrate(host.id(), "is out of file descriptors");
  host.disk().set_out_of_descriptors(true);
  const Duration length = draw_exponential(random_, plan_.no_descriptors_length);
  world_.after(length, the_world, EventKind::world, 10, [&host] { host.disk().set_out_of_descriptors(false); });
}

void Nemesis::forge() {
  const std::string what = forger_->forge();
  if (what.empty()) return;
  ++counts_["forged: " + what];
  world_.narrate({}, "a forged frame: " + what);
}

}  // namespace zraft::sim
