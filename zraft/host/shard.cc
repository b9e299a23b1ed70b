// SPDX-License-Identifier: Apache-2.0
//
// Starts a shard: its directories, its log and its mesh. The log is read on a worker thread; until then requests get
// the answer `loading`.
#include "zraft/host/shard.h"

#include <algorithm>
#include <utility>

#include "zraft/directories/lease_file.h"
#include "zraft/directories/log_check.h"

namespace zraft::host {
namespace {

constexpr std::size_t relieved_at_once = 16;

Duration promise_of(const Options& options) { return options.lease_reads ? options.election_timeout : Duration{}; }

// The volumes of one pool are different file systems, but report about the same free space.
bool may_share_space(storage::Files& one, storage::Files& other) {
  if (&one == &other) return true;
  const Result<storage::Space> first = one.space();
  const Result<storage::Space> second = other.space();
  if (!first || !second) return true;
  const auto [less, more] = std::minmax(first->free, second->free);
  return more - less <= more / 4;
}

}  // namespace

Shard::Shard(const HostContext& host, std::size_t number, Random random, ShardEvents events,
             directories::Claimed claimed)
    : context_{.host = host,
               .number = number,
               .events = std::move(events),
               .random = random,
               .directory_id = claimed.id},
      members_(context_, std::move(claimed.catalogue)) {
  context_.on_member_started = [this](directories::PeerKey member) { wake_soon(member); };
}

Result<std::unique_ptr<Shard>> Shard::open(const HostContext& host, std::size_t number, Random random,
                                           ShardEvents events) {
  const ShardSeams& seams = host.seams[number];
  if (Result<> locked = seams.files.lock(directories::lock_path); !locked) return fail(locked);
  auto claimed = directories::claim({.data = seams.files, .log = seams.log_files, .snapshots = seams.snapshot_files},
                                    host.options.name, random.next());
  if (!claimed) return fail(claimed);
  std::unique_ptr<Shard> shard(new Shard(host, number, random, std::move(events), std::move(*claimed)));
  if (Result<> noted = shard->note_leases(); !noted) return fail(noted);
  return shard;
}

// See directories/lease_file.h.
Result<> Shard::note_leases() {
  const Duration promise = promise_of(options_);
  Result<Duration> before = directories::read_lease_file(context_.seams.files);
  if (!before && before.error().code != Code::corrupt) return fail(before);
  if (!before) {
    context_.host.say(LogLevel::warning, before.error().text + "; assuming that the election timeout has not changed");
    before = options_.election_timeout;
    if (before == promise) return directories::write_lease_file(context_.seams.files, promise);
  }
  if (before == promise) return {};
  if (*before <= promise) return directories::write_lease_file(context_.seams.files, promise);
  context_.promised_until = loop_.now() + *before;
  return {};
}

storage::Wal::Options Shard::log_options() {
  storage::Wal::Options options;
  options.owner = options_.name;
  options.new_directory_id = context_.directory_id;
  options.max_segment_size = options_.max_segment_size;
  options.bytes_wanted = options_.max_log_size / context_.host.seams.size();
  if (options.bytes_wanted == 0) options.bytes_wanted = options_.max_log_size;  // 0 would mean no limit
  options.logs_on_disk = context_.host.seams.size();
  options.on_pinned = [this](const storage::Pinned& pinned) { reclaimer_.on_pinned(pinned); };
  options.old_bytes_wanted = [this] {
    std::uint64_t bytes = is_loading_ ? UINT64_MAX / 2 : 0;  // until the members run, nobody knows who lags
    for (const auto& [key, peer] : peers()) bytes += peer->node().old_log_wanted();
    return bytes;
  };
  if (may_share_space(context_.seams.log_files, context_.seams.snapshot_files)) {
    options.state_bytes = [this] {
      std::uint64_t bytes = 0;
      for (const auto& [key, peer] : peers()) bytes += peer->node().state_bytes();
      return bytes;
    };
  }
  options.scrub_rate = options_.scrub_rate / context_.host.seams.size();
  options.on_failed = [this](const Error& why) { on_failed(why); };
  options.append_times = &context_.measurements.of(monitoring::Measurements::Span::log_append);
  options.sync_times = &context_.measurements.of(monitoring::Measurements::Span::log_sync);
  options.covered = snapshots::covered_by(context_.seams.snapshot_files);
  options.will_run = directories::will_run_by(catalogue());
  options.tell = [this](const std::string& line) { context_.host.say(LogLevel::warning, line); };
  return options;
}

void Shard::load(net::Hello hello, Loaded loaded) {
  context_.hello = std::move(hello);
  if (context_.promised_until != Instant{}) {
    // After an error, the next start only waits longer than it must.
    const auto write = [&files = context_.seams.files, promise = promise_of(options_)] {
      static_cast<void>(directories::write_lease_file(files, promise));
    };
    loop_.wake_at(context_.promised_until,
                  while_alive(context_.lifetime, [this, write] { context_.seams.worker.run(write, [] {}); }));
  }
  const auto read = [&files = context_.seams.log_files, options = log_options()] {
    return storage::Wal::read(files, options);
  };
  const auto then = [this, loaded = std::move(loaded)](Result<storage::Wal::Contents> contents) {
    contents ? begin(std::move(*contents), loaded) : loaded(fail(contents));
  };
  compute(context_.seams.worker, context_.lifetime, read, then);
}

void Shard::begin(storage::Wal::Contents contents, const Loaded& loaded) {
  storage::Wal::Opened log =
      storage::Wal::begin(loop_, context_.seams.log_worker, context_.seams.log_files, std::move(contents));
  context_.wal = std::move(log.wal);
  for (const std::string& line : log.story)
    context_.host.say(log.has_damage ? LogLevel::warning : LogLevel::info, "log: " + line);

  const auto on_link = [this](const net::LinkEvent& event) {
    context_.host.say(event.is_up ? LogLevel::info : LogLevel::warning,
                      event.is_up ? "connected to " + event.address
                                  : "not connected to " + event.address + ", retrying: " + event.why.text);
    if (!event.is_up) return;
    for (const auto& [key, member] : peers()) {
      if (member->node().core().leader()) context_.leader_waits.release(key);
    }
  };
  // Wakes only the followers of the process that is gone, so that no other member delays their elections. The others
  // wake when that process's beats are missed.
  const auto on_gone = [this](directories::PeerKey key) {
    const Group* const member = members_.running(key);
    if (member != nullptr && member->node().is_leader_gone()) wake_soon(key);
  };
  const auto on_turned_away = [this](const net::TurnedAwayEvent& event) { take_rejection(event); };
  const net::MeshSettings settings{.name = options_.name,
                                   .address = context_.hello.address,
                                   .bulk_address = context_.hello.bulk_address,
                                   .cluster = context_.hello.cluster,
                                   .queue_bytes_max = options_.link_queue_bytes_max,
                                   .run = context_.host.run,
                                   .lost_after = options_.election_timeout,
                                   .version = options_.version,
                                   .program_version = options_.program_version};
  context_.mesh = std::make_unique<net::PeerMesh>(loop_, context_.seams.network, settings, context_.random.fork(),
                                                  on_link, on_turned_away, on_gone);
  beat();
  const Result<> begun = load_members(context_, members_, std::move(log.groups), [this, loaded] {
    is_loading_ = false;
    loaded({});
  });
  if (!begun) loaded(begun);
}

// The log has failed, which stops all groups. A state machine that fails stops only its own group. A member stops at
// its next write, but the leader of an idle group has none, and must make way now.
void Shard::on_failed(const Error& why) {
  if (std::exchange(context_.has_failed, true)) return;
  loop_.post(while_alive(context_.lifetime, [this, why] {
    for (const auto& [key, peer] : peers()) {
      if (peer->node().core().is_leader() && !peer->node().stopped()) peer->node().stop(why);
    }
  }));
  context_.events.failed(why);
}

// A busy member does this itself. A quiet one gets no turn in which it could.
void Shard::relieve_memory() {
  if (options_.memory == nullptr || !options_.memory->are_logs_long()) return;
  std::multimap<std::size_t, MemberMemory*, std::greater<>> longest;
  std::size_t saving = 0;
  for (const auto& [key, peer] : peers()) {
    if (peer->node().saver().is_saving()) ++saving;
    if (const std::size_t excess = peer->memory()->excess(); excess != 0) longest.emplace(excess, peer->memory());
  }
  for (const auto& [excess, member] : longest) {
    if (member->relieve(saving < relieved_at_once)) ++saving;
  }
}

std::size_t Shard::entry_bytes() const {
  std::size_t bytes = 0;
  for (const auto& [id, member] : members_.all()) bytes += member.entry_bytes();
  return bytes;
}

}  // namespace zraft::host
