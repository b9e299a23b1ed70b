// SPDX-License-Identifier: Apache-2.0
//
// See scenario.h. Each part has its own random generator, so that an additional draw in one part does not change the
// others.
#include "sim/scenario.h"

#include <algorithm>

#include "sim/distributions.h"
#include "zraft/base/versions.h"

namespace zraft::sim {

namespace {

constexpr std::uint64_t percent = 10'000;  // one percent, in parts per million

class Dice {
 public:
  explicit Dice(Random random) : random_(random) {}
  bool even() { return random_.chance(50 * percent); }
  bool one_in(std::uint64_t n) { return random_.below(n) == 0; }
  std::uint64_t up_to(std::uint64_t n) { return random_.below(n + 1); }
  std::int64_t between(std::int64_t low, std::int64_t high) { return random_.between(low, high); }
  Duration ms(std::int64_t low, std::int64_t high) { return Duration::milliseconds(random_.between(low, high)); }
  // Distributed over orders of magnitude: most results are small.
  Duration us_by_magnitude(std::int64_t low, std::int64_t high) {
    std::int64_t top = low;
    while (top < high && even()) top *= 2;
    const std::int64_t bound = top < high ? top : high;
    return Duration::microseconds(random_.between(low, bound));
  }
  Random& random() { return random_; }

 private:
  Random random_;
};

void draw_cluster(Dice dice, Scenario& s) {
  constexpr std::size_t sizes[] = {1, 3, 3, 3, 3, 3, 5, 5, 5, 7};
  s.members = sizes[dice.up_to(9)];
  s.groups = dice.one_in(4) ? 2 : 1;
  s.clients = dice.up_to(5) + 1;
  host::Options& host = s.host.host;
  host.election_timeout = dice.ms(100, 600);
  const std::int64_t beats = dice.between(3, 10);
  host.heartbeat_interval = host.election_timeout / beats;
  host.max_segment_size = (std::size_t{64} << 10) << dice.up_to(3);
  if (dice.even()) host.uncommitted_bytes_max = (std::size_t{1} << 10) << dice.up_to(8);
  if (dice.even()) {
    host.replication.append_bytes_max = (std::size_t{1} << 8) << dice.up_to(10);
    host.replication.inflight_messages_max = dice.up_to(15) + 1;
    host.replication.inflight_bytes_max = (std::size_t{1} << 10) << dice.up_to(10);
  }
  if (dice.one_in(3)) host.requests_per_link_max = dice.up_to(3) + 1;
  host.lease_reads = dice.one_in(3);
  s.host.worker_delay = dice.us_by_magnitude(100, 50'000);
  if (dice.even()) s.host.drift_ppm_max = dice.between(1, 500);
  s.safety_phase = Duration::milliseconds(dice.between(4'000, 20'000));
}

void draw_network(Dice dice, Scenario& s) {
  NetworkSettings& net = s.network;
  net.delay_min = dice.us_by_magnitude(20, 10'000);
  net.delay_mean = dice.us_by_magnitude(50, 30'000);
  net.give_up_after = dice.ms(500, 10'000);
  net.kernel_buffer = (std::size_t{4} << 10) << dice.up_to(6);
  if (dice.even()) {
    net.tail_ppm = dice.up_to(3 * percent);
    net.tail_factor = dice.between(10, 100);
  }
  if (dice.one_in(3)) net.ns_per_byte = dice.between(10, 2'000);
  net.peer_frames_in_order = dice.one_in(4);
  const std::uint64_t worst = dice.one_in(3) ? 30 * percent : 3 * percent;
  if (dice.even()) net.loss_ppm = dice.up_to(worst);
  if (dice.even()) net.duplicate_ppm = dice.up_to(worst);
  if (dice.even()) net.late_ppm = dice.up_to(worst);
  net.late_max = s.host.host.election_timeout * dice.between(1, 100);
  if (dice.even()) net.replay_ppm = dice.up_to(2 * percent);
  if (dice.even()) net.corrupt_ppm = dice.up_to(500);
  if (dice.even()) net.reset_ppm = dice.up_to(1'000);
  if (dice.even()) net.half_open_ppm = dice.up_to(50 * percent);
  if (dice.even()) net.refuse_ppm = dice.up_to(20 * percent);
}

void draw_disk(Dice dice, Scenario& s) {
  DiskSettings& disk = s.host.disk;
  disk.latency_mean = dice.us_by_magnitude(50, 50'000);
  if (dice.even()) {
    disk.stall_ppm = dice.up_to(percent / 2);
    disk.stall_max = s.host.host.election_timeout * dice.between(1, 10);
  }
  disk.keep_ppm = dice.up_to(100 * percent);
  disk.zero_ppm = dice.even() ? dice.up_to(100 * percent) : 0;
  disk.is_journaled = dice.even();
  if (dice.one_in(8)) disk.fail_write_ppm = dice.up_to(1'000);
  if (dice.one_in(8)) disk.fail_sync_ppm = dice.up_to(1'000);
}

void draw_faults(Dice dice, Scenario& s) {
  FaultPlan& faults = s.faults;
  const Duration timeout = s.host.host.election_timeout;
  const bool has_partitions = dice.even();
  faults.partition_length = dice.one_in(3) ? dice.ms(10, 300) : dice.ms(200, 5'000);
  if (has_partitions) faults.partition_every = dice.one_in(3) ? dice.ms(50, 500) : dice.ms(500, 6'000);
  for (const Shape shape : all_shapes) {
    if (dice.even()) faults.shapes.push_back(shape);
  }
  if (faults.shapes.empty()) faults.shapes.push_back(Shape::isolate_leader);
  if (dice.even()) faults.cut_clients_ppm = 50 * percent;

  const bool has_crashes = dice.even();
  if (has_crashes) faults.crash_every = dice.ms(200, 8'000);
  faults.restart_after = dice.us_by_magnitude(10'000, 10'000'000);
  faults.power_ppm = dice.even() ? dice.up_to(100 * percent) : 0;
  faults.fuse_ppm = dice.even() ? 30 * percent : 0;
  faults.all_down_ppm = dice.one_in(4) ? 10 * percent : 0;
  if (has_crashes && dice.one_in(3)) faults.new_term_ppm = dice.up_to(30 * percent);

  const bool has_pauses = dice.even();
  if (has_pauses) faults.pause_every = dice.ms(300, 6'000);
  faults.pause_max = timeout * dice.between(1, 20);

  const bool has_resets = dice.even();
  if (has_resets) faults.reset_every = dice.ms(100, 4'000);

  const bool has_slow_disks = dice.even();
  if (has_slow_disks) faults.slow_disk_every = dice.ms(1'000, 10'000);
  faults.slow_disk_length = dice.ms(200, 5'000);
  faults.slow_disk_factor = dice.between(5, 100);
}

// Not for groups of two, which cannot elect a leader while one member lacks entries. Not for hosts with several shards
// either, because it is unknown which of their logs to damage.
void draw_lost_batches(Dice dice, Scenario& s) {
  const bool may_lose = s.members >= 3 && s.host.shards == 1 && !s.has_uneven_shards;
  if (may_lose && dice.one_in(3)) s.faults.lost_batches_every = dice.ms(500, 6'000);
}

// Flipped bits are never combined with lost batches, because a group may not survive both.
void draw_flipped_bits(Dice dice, Scenario& s) {
  const bool may_flip = s.members >= 3 && s.host.shards == 1 && !s.has_uneven_shards;
  if (!may_flip || !dice.one_in(4)) return;
  s.faults.flipped_bit_every = dice.ms(200, 4'000);
  s.faults.lost_batches_every = {};
  s.creation_at.reset();  // a damaged host may lose the new group
}

void draw_hangs(Dice dice, Scenario& s) {
  FaultPlan& faults = s.faults;
  faults.hang_max = s.host.host.election_timeout * dice.between(1, 20);
  if (dice.one_in(3)) faults.hung_log_every = dice.ms(300, 6'000);
  s.store.has_blocking_machines = dice.one_in(3);
  if (s.store.has_blocking_machines && dice.even()) faults.hung_machine_every = dice.ms(300, 6'000);
  if (dice.one_in(4)) faults.no_descriptors_every = dice.ms(500, 5'000);
  faults.no_descriptors_length = dice.ms(50, 3'000);
}

void draw_slow_machines(Dice dice, Scenario& s) {
  if (dice.one_in(4)) s.store.command_time = Duration::microseconds(dice.between(20, 500));
  if (dice.even()) s.store.closing_time = s.host.host.election_timeout * dice.between(1, 4);
}

void draw_forgeries(Dice dice, Scenario& s) {
  if (dice.one_in(3)) s.faults.forgery_every = dice.ms(2, 500);
}

// Not while an operator starts members, and not for front ends, which really reach their own node without a name.
void draw_swaps(Dice dice, Scenario& s) {
  const bool may_swap = !s.creation_at && s.faults.flipped_bit_every == Duration{} && s.revisions.front_ends == 0;
  if (may_swap && dice.even()) s.faults.swap_every = dice.ms(1'000, 8'000);
  s.faults.stale_names_length = dice.ms(200, 4'000);
}

void draw_clients(Dice dice, Scenario& s) {
  KvClientOptions& client = s.client;
  client.timeout = s.host.host.election_timeout * dice.between(1, 6);
  client.think_mean = dice.us_by_magnitude(500, 200'000);
  const std::uint64_t keys = dice.up_to(4) + 1;
  for (std::uint64_t i = 0; i < keys; ++i) client.keys.push_back(Bytes("k") + std::to_string(i));
  // A value above the limit of uncommitted bytes would be refused for ever.
  client.value_bytes_max = std::min<std::size_t>(dice.one_in(4) ? 8'000 : 100, s.host.host.uncommitted_bytes_max / 4);
  client.put_ppm = dice.up_to(60 * percent);
  client.remove_ppm = dice.up_to(10 * percent);
  client.compare_ppm = dice.up_to(25 * percent);
  client.abandon_ppm = dice.even() ? dice.up_to(2 * percent) : 0;
  client.cancel_ppm = dice.one_in(3) ? dice.up_to(20 * percent) : 0;
  s.has_readers = dice.even();
  if (dice.even()) client.reads.push_back(net::Consistency::follower);
  if (s.host.host.lease_reads) client.reads.push_back(net::Consistency::lease);
}

// An attempt often times out before the client can detect that the host is silent.
void draw_patience(Dice dice, Scenario& s) {
  s.client.attempt_timeout = s.host.host.election_timeout * dice.between(1, 6);
}

void draw_creation(Dice dice, Scenario& s) {
  s.creation_patience = dice.ms(50, 5'000);
  if (dice.one_in(3)) s.creation_at = dice.ms(10, 3'000);
}

void draw_quiescence(Dice dice, Scenario& s) {
  host::Options& host = s.host.host;
  host.quiesce_after = dice.one_in(3) ? Duration::nanoseconds(-1) : host.heartbeat_interval * dice.between(1, 20);
}

void draw_shards(Dice dice, Scenario& s) {
  s.host.shards = dice.even() ? 1 : dice.up_to(2) + 1;
  s.has_uneven_shards = dice.one_in(4);
}

// Most runs take many snapshots, some take few, and some take none.
void draw_snapshots(Dice dice, Scenario& s) {
  host::Options& host = s.host.host;
  host.snapshots.entries = dice.one_in(4) ? 0 : dice.up_to(dice.even() ? 20 : 300) + 2;
  host.snapshots.bytes = dice.one_in(4) ? (std::uint64_t{1} << 10) << dice.up_to(8) : 0;
  host.snapshots.retry_min = dice.ms(10, 500);
  host.snapshots.retry_max = host.snapshots.retry_min * 8;
  host.max_log_size = dice.even() ? 0 : 1;  // 1: the log keeps two segments
  host.log_bytes_retained = dice.even() ? 0 : dice.up_to(16 << 10);
  host.snapshot_backups = dice.one_in(3) ? dice.up_to(3) : 0;
  // At a lower rate, many members that fetch from one host at the same time would exceed the time limit of the liveness
  // phase.
  host.snapshot_rate = dice.one_in(4) ? (std::uint64_t{16} << 10) << dice.up_to(6) : 0;
  s.has_bulk_listeners = dice.one_in(4);
  if (dice.one_in(4)) s.faults.full_disk_every = dice.ms(500, 5'000);
  s.faults.full_disk_length = dice.ms(50, 3'000);
}

void allow_for_history(Scenario& s) {
  // Snapshots contain the history, so they are large. With a limit, a member would fetch one longer than the liveness
  // phase takes.
  s.host.host.snapshot_rate = 0;
  // With large values, writing one after every few entries would take most of the time of a run.
  if (s.client.value_bytes_max > 1'000) {
    node::SnapshotRules& rules = s.host.host.snapshots;
    if (rules.entries > 0) rules.entries = std::max<std::uint64_t>(rules.entries, 200);
    if (rules.bytes > 0) rules.bytes = std::max<std::uint64_t>(rules.bytes, std::uint64_t{1} << 20);
  }
}

void draw_revisions(Dice dice, Scenario& s) {
  if (dice.even()) return;
  // The feed of a front end waits for changes at its node. With few requests per link, the others would wait behind it.
  s.host.host.requests_per_link_max = host::Options{}.requests_per_link_max;
  allow_for_history(s);
  s.revisions.front_ends = std::min<std::size_t>(dice.up_to(2) + 1, s.members);
  s.revisions.clients = dice.random().next();
  FrontEndOptions& user = s.revisions.front_end;
  user.drift_ppm_max = s.host.drift_ppm_max;
  user.think_mean = dice.ms(5, 300);
  user.keys = s.client.keys;
  user.followers = dice.up_to(2) + 1;
  user.holders = dice.up_to(2);
  user.lease.stop_ppm = dice.up_to(20 * percent);
  user.compact_ppm = dice.even() ? dice.up_to(5 * percent) : 0;
  user.crash_ppm = dice.even() ? dice.up_to(2 * percent) : 0;
  user.pause_ppm = dice.even() ? dice.up_to(2 * percent) : 0;
}

// The quota of the hosts is that of a few dozen values, so the default quota changes often.
void draw_store(Dice dice, Scenario& s) {
  s.client.is_counted = dice.even();
  if (s.client.is_counted) {
    s.store.revisions = machines::Revisions::counted;
    allow_for_history(s);
  }
  if (dice.one_in(3)) s.store.limits.steps_on_loop_max = dice.up_to(40);
  if (s.revisions.front_ends == 0 || dice.even()) return;
  FrontEndOptions& user = s.revisions.front_end;
  user.configure_ppm = dice.up_to(10 * percent);
  user.quota_max = 2'000 + s.client.keys.size() * (200 + s.client.value_bytes_max);
  user.has_default_quota = dice.even();
  user.fills_etcd_quota = !user.has_default_quota && dice.even();
  if (user.has_default_quota) s.host.host.quota_bytes = 8 * s.groups * user.quota_max;
}

// Stores are small here, so the parts of their snapshots must be small too.
void draw_parts(Dice dice, Scenario& s) {
  s.store.limits.snapshot_part_bytes = (64 + s.client.value_bytes_max) << dice.up_to(5);
  if (s.revisions.front_ends != 0 || s.client.is_counted) s.store.limits.snapshot_part_bytes *= 16;
}

// A third of the runs have an earlier released version: either with the hosts of that release, or with an upgrade.
void draw_version(Dice dice, Scenario& s) {
  constexpr raft::Version earlier[] = {versions::v3,  versions::v4,  versions::v5,  versions::v5,
                                       versions::v10, versions::v11, versions::v12, versions::v13};
  if (!dice.one_in(3)) return;
  s.version = earlier[dice.up_to(7)];
  if (s.version != versions::v3 && dice.even()) s.host.host.version = s.version;
  s.upgrade_at = dice.ms(0, s.safety_phase.to_milliseconds());
  // If only some upgrades succeed, a group whose memory has no limit yet takes the room of the others for good.
  if (s.version < versions::v11 && s.groups > 1) {
    s.host.host.quota_bytes = 0;
    s.revisions.front_end.has_default_quota = false;
  }
  if (s.version >= versions::v10) return;
  s.client.is_counted = false;
  s.store.revisions = machines::Revisions::index;
  s.has_restored_groups = s.has_restored_groups && s.revisions.front_ends == 0;  // the checker expects a compaction
  if (s.version < versions::v5) s.revisions = {};
}

// In two thirds of the runs, values are so large that they leave the memory. The cache holds a few of them, or none.
void draw_values(Dice dice, Scenario& s) {
  s.host.disk.checks_value_reads = true;
  if (s.client.value_bytes_max == 100 && s.host.host.uncommitted_bytes_max >= 4'000 && dice.even()) {
    constexpr std::size_t factor = 7;
    s.client.value_bytes_max *= factor;
    s.store.limits.snapshot_part_bytes *= factor / 2;
    s.revisions.front_end.quota_max *= 2;
    s.host.host.quota_bytes *= 2;
  }
  s.store.cache_bytes = dice.up_to(8) * (s.client.value_bytes_max + 200);
  if (s.client.value_bytes_max > 100 && dice.one_in(3)) s.faults.failed_value_read_every = dice.ms(300, 4'000);
}

void draw_log_memory(Dice dice, Scenario& s) {
  if (dice.one_in(5)) s.host.log_memory = (std::size_t{8} << 10) << dice.up_to(5);
}

// The other clients have no users, so the store would deny all their requests.
void draw_users(Dice dice, Scenario& s) {
  s.has_users = dice.one_in(8) && s.version >= versions::v10 && s.sessions.clients == 0;
  if (!s.has_users) return;
  s.host.host.requests_per_link_max = host::Options{}.requests_per_link_max;
  allow_for_history(s);
  s.clients = 0;
  s.revisions = {};
  s.host.host.quota_bytes = 0;
}

void draw_churn(Dice dice, Scenario& s) {
  constexpr std::size_t sizes[] = {1, 2, 3, 3, 3, 3, 4, 5};
  s.members = sizes[dice.up_to(7)];
  s.spares = dice.up_to(2) + 1;
  s.revisions.front_ends = std::min(s.revisions.front_ends, s.members + s.spares);
  s.creation_at.reset();
  // With few requests per link, administrative requests could wait for ever behind those of the clients.
  s.host.host.requests_per_link_max = host::Options{}.requests_per_link_max;
  // If a new member got only one entry per round trip, it could never catch up with the clients' writes.
  raft::ReplicationLimits& limits = s.host.host.replication;
  limits.append_bytes_max = std::max(limits.append_bytes_max, std::size_t{4} << 10);
  limits.inflight_bytes_max = std::max(limits.inflight_bytes_max, std::size_t{16} << 10);
  s.churn.change_every = dice.ms(100, 2'000);
  s.churn.patience = dice.ms(500, 5'000);
  if (dice.one_in(3)) s.churn.wipe_every = dice.ms(500, 4'000);
  s.faults.lost_batches_every = {};  // together with a lost disk and few voters, this would be one fault too many
  s.faults.flipped_bit_every = {};
  s.faults.swap_every = {};
}

// The session timeouts may be as short as a few elections. Such sessions expire all the time.
void draw_sessions(Dice dice, Scenario& s) {
  constexpr std::uint64_t permille = 1'000;
  s.clients = dice.up_to(2);
  s.sessions.clients = dice.up_to(4) + 1;
  SessionClientOptions& client = s.sessions.client;
  client.session_min = dice.ms(200, 2'000);
  client.session_max = client.session_min + dice.ms(0, 3'000);
  client.timeout = s.client.timeout;
  client.think_mean = s.client.think_mean;
  client.keys = s.client.keys;
  client.value_bytes_max = s.client.value_bytes_max;
  client.writes_max = dice.up_to(5) + 1;
  client.read_ppm = dice.up_to(40 * percent);
  client.close_ppm = dice.even() ? dice.up_to(10 * permille) : 0;
  client.crash_ppm = dice.even() ? dice.up_to(10 * permille) : 0;
  client.pause_ppm = dice.even() ? dice.up_to(10 * permille) : 0;
  client.idle_ppm = dice.even() ? dice.up_to(30 * permille) : 0;
  client.ephemeral_ppm = dice.up_to(60 * percent);
  client.cancel_ppm = s.client.cancel_ppm;
  s.sessions.watchers = dice.up_to(3);
  WatchClientOptions& watcher = s.sessions.watcher;
  watcher.timeout = s.client.timeout;
  watcher.think_mean = dice.ms(5, 300);
  watcher.keys = s.client.keys;
  watcher.watches_max = dice.up_to(5) + 1;
  watcher.session_timeout = dice.ms(200, 3'000);
  watcher.cancel_ppm = dice.up_to(5 * percent);
  watcher.crash_ppm = dice.even() ? dice.up_to(20 * permille) : 0;
  client.keeps_order = dice.one_in(5);
  client.burst_ppm = dice.even() ? dice.up_to(90 * percent) : 0;
  // Clients with live sessions write until the end. A healthy log must not wait for its next segment as long as an
  // election takes.
  s.host.worker_delay = std::min(s.host.worker_delay, s.host.host.election_timeout / 20);
}

void draw_restoration(Dice dice, Scenario& s) { s.has_restored_groups = dice.one_in(6); }

// The scenario's election timeout becomes the shortest one, because heartbeats and disks are drawn to suit it.
void draw_timers(Dice dice, Scenario& s) {
  if (!dice.one_in(4)) return;
  s.host.election_timeout_max = s.host.host.election_timeout * dice.between(2, 4);
  if (s.host.host.lease_reads || dice.one_in(3)) return;
  s.host.host.lease_reads = true;
  s.client.reads.push_back(net::Consistency::lease);
}

void draw_handovers(Dice dice, Scenario& s) {
  if (dice.one_in(4)) s.faults.hand_over_every = dice.ms(300, 4'000);
}

void draw_lagging_machines(Dice dice, Scenario& s) {
  if (!s.store.has_blocking_machines || dice.even()) return;
  s.faults.slow_machine_every = dice.ms(500, 5'000);
  s.faults.slow_machine_length = dice.ms(500, 5'000);
  s.faults.slow_command_max = dice.ms(2, 100);
}

// The others must be a quorum without the dead hosts, and without one that has lost entries. So the members must stay
// the same, which excludes flipped bits too. A user waits for ever at the node that it has chosen.
void draw_deaths(Dice dice, Scenario& s) {
  const std::size_t incomplete = s.faults.lost_batches_every > Duration{} ? 1 : 0;
  const std::size_t most = (s.members - 1) / 2 - incomplete;
  const bool has_fixed_members = s.spares == 0 && s.faults.flipped_bit_every == Duration{};
  if (most == 0 || !has_fixed_members || s.has_users || !dice.one_in(3)) return;
  s.faults.deaths = dice.even() ? most : 1;
  s.faults.deaths_at = dice.ms(0, s.safety_phase.to_milliseconds() / 2);
}

// The states are small, so a snapshot would always be cheaper than the log on the disk.
void draw_old_log(Dice dice, Scenario& s) {
  if (dice.even()) s.host.snapshot_overhead = std::uint64_t{s.host.host.max_segment_size} << dice.up_to(8);
}

// The round trip takes up to half an election timeout, on links of 1 to 100 Mbit/s.
void draw_distance(Dice dice, Scenario& s) {
  if (!dice.one_in(6)) return;
  s.network.distance = s.host.host.election_timeout / dice.between(4, 20);
  s.network.uplink_bytes_per_second = 125'000 * (dice.even() ? dice.between(1, 10) : dice.between(10, 100));
  s.network.peer_frames_in_order = true;
}

std::string shown(Duration d) {
  return d.ns >= 10'000'000 ? std::to_string(d.to_milliseconds()) + "ms" : std::to_string(d.to_microseconds()) + "us";
}

}  // namespace

Scenario draw_scenario(std::uint64_t seed) {
  Random random(seed);
  Scenario s;
  s.seed = seed;
  draw_cluster(Dice(random.fork()), s);
  draw_network(Dice(random.fork()), s);
  draw_disk(Dice(random.fork()), s);
  draw_faults(Dice(random.fork()), s);
  draw_clients(Dice(random.fork()), s);
  draw_creation(Dice(random.fork()), s);
  draw_quiescence(Dice(random.fork()), s);
  draw_shards(Dice(random.fork()), s);
  draw_snapshots(Dice(random.fork()), s);
  draw_patience(Dice(random.fork()), s);
  draw_lost_batches(Dice(random.fork()), s);
  draw_hangs(Dice(random.fork()), s);
  draw_forgeries(Dice(random.fork()), s);
  draw_flipped_bits(Dice(random.fork()), s);
  draw_revisions(Dice(random.fork()), s);
  draw_slow_machines(Dice(random.fork()), s);
  draw_restoration(Dice(random.fork()), s);
  draw_swaps(Dice(Random(seed ^ 0x5a4b)), s);
  draw_store(Dice(Random(seed ^ 0x5707e)), s);
  draw_parts(Dice(Random(seed ^ 0x9a275)), s);
  s.host.is_timely = s.faults.pause_every == Duration{};
  return s;
}

Scenario draw_membership_scenario(std::uint64_t seed) {
  Scenario s = draw_scenario(seed);
  draw_churn(Dice(Random(~seed)), s);
  return s;
}

Scenario draw_session_scenario(std::uint64_t seed) {
  Scenario s = draw_scenario(seed);
  draw_sessions(Dice(Random(~seed ^ 0x5e55)), s);
  s.revisions = {};  // the model of the session checker knows neither them nor a quota
  s.host.host.quota_bytes = 0;
  return s;
}

Scenario with_version_and_users(Scenario s) {
  draw_version(Dice(Random(s.seed ^ 0x7e251)), s);
  draw_users(Dice(Random(s.seed ^ 0x05e25)), s);
  draw_values(Dice(Random(s.seed ^ 0x7a15e)), s);
  return s;
}

Scenario with_uneven_hosts(Scenario s) {
  Random random(s.seed ^ 0x0e7e2);
  draw_timers(Dice(random.fork()), s);
  draw_handovers(Dice(random.fork()), s);
  draw_lagging_machines(Dice(random.fork()), s);
  draw_deaths(Dice(random.fork()), s);
  draw_log_memory(Dice(random.fork()), s);
  draw_distance(Dice(random.fork()), s);
  draw_old_log(Dice(random.fork()), s);
  return s;
}

std::string describe(const Scenario& s) {
  std::string text = std::to_string(s.members) + " members, " +
                     (s.spares == 0 ? "" : std::to_string(s.spares) + " spare hosts, ") + std::to_string(s.groups) +
                     " groups, " + std::to_string(s.clients) + " clients, election " +
                     shown(s.host.host.election_timeout) + ", delay " + shown(s.network.delay_mean) + ", disk " +
                     shown(s.host.disk.latency_mean);
  if (s.sessions.clients > 0) {
    text += ", " + std::to_string(s.sessions.clients) + " clients with sessions of " +
            shown(s.sessions.client.session_min) + " to " + shown(s.sessions.client.session_max) + ", " +
            std::to_string(s.sessions.watchers) + " watchers";
  }
  if (s.revisions.front_ends > 0) text += ", " + std::to_string(s.revisions.front_ends) + " front ends with revisions";
  if (s.host.shards > 1 || s.has_uneven_shards) {
    text += ", " + std::to_string(s.host.shards) + (s.has_uneven_shards ? " or one more shards" : " shards");
  }
  if (s.host.election_timeout_max > Duration{}) text += ", timeouts up to " + shown(s.host.election_timeout_max);
  if (s.network.distance > Duration{}) {
    text +=
        ", " + shown(s.network.distance) + " apart at " + std::to_string(s.network.uplink_bytes_per_second) + " B/s";
  }
  if (s.faults.deaths > 0) text += ", " + std::to_string(s.faults.deaths) + " hosts that stay dead";
  if (s.host.log_memory > 0) text += ", " + std::to_string(s.host.log_memory) + " bytes for all logs";
  if (s.has_users) text += ", users";
  if (s.version != versions::newest) {
    text += ", version " + std::to_string(s.version) + (s.host.host.version == 0 ? " with an upgrade" : "");
  }
  if (s.client.is_counted) text += ", counted revisions";
  if (s.revisions.front_end.configure_ppm > 0) text += ", changes of quota and retention";
  if (s.has_restored_groups) text += ", restored groups";
  const node::SnapshotRules& snapshots = s.host.host.snapshots;
  if (snapshots.entries > 0) text += ", snapshots every " + std::to_string(snapshots.entries) + " entries";
  if (snapshots.bytes > 0) text += ", snapshots every " + std::to_string(snapshots.bytes) + " bytes";
  const auto add = [&](const char* what, Duration every) {
    if (every > Duration{}) text += std::string(", ") + what + " every " + shown(every);
  };
  add("partitions", s.faults.partition_every);
  add("crashes", s.faults.crash_every);
  add("handovers", s.faults.hand_over_every);
  add("pauses", s.faults.pause_every);
  add("resets", s.faults.reset_every);
  add("swapped addresses", s.faults.swap_every);
  add("slow disks", s.faults.slow_disk_every);
  add("full disks", s.faults.full_disk_every);
  add("lost batches", s.faults.lost_batches_every);
  add("flipped bits", s.faults.flipped_bit_every);
  add("failing reads of values", s.faults.failed_value_read_every);
  if (s.store.has_blocking_machines) text += ", machines that block";
  if (!s.store.has_blocking_machines && s.store.command_time > Duration{}) {
    text += ", " + shown(s.store.command_time) + " for a command";
  }
  add("hung logs", s.faults.hung_log_every);
  add("hung machines", s.faults.hung_machine_every);
  add("slow machines", s.faults.slow_machine_every);
  add("no descriptors", s.faults.no_descriptors_every);
  add("forged frames", s.faults.forgery_every);
  add("changes of members", s.churn.change_every);
  add("lost disks", s.churn.wipe_every);
  return text;
}

}  // namespace zraft::sim
