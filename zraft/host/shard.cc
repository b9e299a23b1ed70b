// SPDX-License-Identifier: Apache-2.0
//
// Starts a shard and its members. The log is read on a worker thread; until then requests get the answer `loading`.
// Then the members are started, a few at a time, so that the first ones serve while the others wait.
#include "zraft/host/shard.h"

#include <algorithm>
#include <utility>

#include "zraft/directories/lease_file.h"
#include "zraft/directories/log_check.h"
#include "zraft/directories/member_files.h"
#include "zraft/directories/places.h"
#include "zraft/host/creations.h"
#include "zraft/net/peer_mesh.h"
#include "zraft/node/guarded.h"
#include "zraft/storage/recovery.h"

namespace zraft::host {
namespace {

constexpr std::size_t starts_at_once = 64;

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

Shard::Shard(Seams seams, Surroundings around, Random random, Told failed, TurnAway turn_away, TellWatch tell_watch)
    : seams_(seams),
      around_(around),
      options_(around.options),
      random_(random),
      failed_(std::move(failed)),
      turn_away_(std::move(turn_away)),
      tell_watch_(std::move(tell_watch)),
      scrub_rate_(seams.loop, std::max<std::uint64_t>(options_.scrub_rate / around.shards, 1)),
      slow_requests_(seams.loop, options_.slow_request),
      creations_(std::make_unique<Creations>(*this)),
      relief_(seams.loop, [this](const directories::PeerKey& peer, raft::Index to) { free_log(peer, to); }),
      succession_(seams.loop, seams.worker, [this](const std::string& group) { tell_slow_end(group); }),
      quarantine_(
          seams.loop, around.options.election_timeout,
          {.snapshots_of = [this](
                               const directories::CatalogueEntry& entry,
                               snapshots::PeerSnapshots::Found found) { return snapshots_of(entry, std::move(found)); },
           .log_of = [this](const directories::CatalogueEntry& entry) { return wal_->log_of(entry.log); },
           .transport_of =
               [this](const directories::CatalogueEntry& entry) {
                 const directories::PeerKey key{entry.group_id, entry.self};
                 return mesh_->transport_for(key.first, key.second, [this, key](const raft::Message& message) {
                   if (quarantine_.log_of(key) != nullptr) quarantine_.receive(key, message, {}, hello_.address);
                 });
               },
           .start_again = [this](const directories::CatalogueEntry& entry,
                                 raft::Recovered recovered) { start_again(entry, std::move(recovered)); },
           .removed = [this](directories::PeerKey key) { retire(key); }}) {}

// The members use the log and the connections, so they are destroyed first.
Shard::~Shard() {
  *is_over_ = true;
  seams_.loop.cancel(beat_timer_);
  seams_.loop.cancel(wake_timer_);
  peers_.clear();
}

Result<std::unique_ptr<Shard>> Shard::open(Seams seams, Surroundings around, Random random, Told failed,
                                           TurnAway turn_away, TellWatch tell_watch) {
  std::unique_ptr<Shard> shard(new Shard(seams, around, random, std::move(failed), std::move(turn_away),
                                         std::move(tell_watch)));
  if (Result<> locked = seams.files.lock(directories::lock_path); !locked) return fail(locked);
  auto claimed = directories::claim({.data = seams.files, .log = seams.log_files, .snapshots = seams.snapshot_files},
                                    around.options.name, shard->random_.next());
  if (!claimed) return fail(claimed);
  shard->catalogue_ = std::move(claimed->catalogue);
  shard->catalogue_saver_ = std::make_unique<CatalogueSaver>(shard->catalogue_, seams.files, seams.worker);
  shard->directory_id_ = claimed->id;
  if (Result<> noted = shard->note_leases(); !noted) return fail(noted);
  return shard;
}

// See directories/lease_file.h.
Result<> Shard::note_leases() {
  const Duration promise = promise_of(options_);
  Result<Duration> before = directories::read_lease_file(seams_.files);
  if (!before && before.error().code != Code::corrupt) return fail(before);
  if (!before) say(LogLevel::warning, before.error().text + "; assuming that the election timeout has not changed");
  if (before == promise) return {};
  if (before.value_or(Duration{}) <= promise) return directories::write_lease_file(seams_.files, promise);
  promised_until_ = seams_.loop.now() + *before;
  return {};
}

storage::Wal::Options Shard::log_options() {
  storage::Wal::Options options;
  options.owner = options_.name;
  options.new_directory_id = directory_id_;
  options.max_segment_size = options_.max_segment_size;
  options.bytes_wanted = options_.max_log_size / around_.shards;
  if (options.bytes_wanted == 0) options.bytes_wanted = options_.max_log_size;  // 0 would mean no limit
  options.logs_on_disk = around_.shards;
  options.on_pinned = [this](const storage::Pinned& pinned) { on_pinned(pinned); };
  options.old_bytes_wanted = [this] { return old_log_wanted(); };
  if (may_share_space(seams_.log_files, seams_.snapshot_files)) {
    options.state_bytes = [this] {
      std::uint64_t bytes = 0;
      for (const auto& [key, peer] : by_key_) bytes += peer->node().state_bytes();
      return bytes;
    };
  }
  options.scrub_rate = options_.scrub_rate / around_.shards;
  options.on_failed = [this](const Error& why) { on_failed(why); };
  options.append_times = &measurements_.of(monitoring::Measurements::Span::log_append);
  options.sync_times = &measurements_.of(monitoring::Measurements::Span::log_sync);
  options.covered = snapshots::covered_by(seams_.snapshot_files);
  options.will_run = directories::will_run_by(catalogue_);
  options.tell = [this](const std::string& line) { say(LogLevel::warning, line); };
  return options;
}

// Until the members run, nobody knows who lags.
std::uint64_t Shard::old_log_wanted() const {
  std::uint64_t bytes = is_loading_ ? UINT64_MAX / 2 : 0;
  for (const auto& [key, peer] : by_key_) bytes += peer->node().old_log_wanted();
  return bytes;
}

void Shard::load(net::Hello hello, Loaded loaded) {
  hello_ = std::move(hello);
  if (promised_until_ != Instant{}) {
    // After an error, the next start only waits longer than it must.
    seams_.loop.wake_at(promised_until_, [this, life = lifetime_.watch()] {
      if (life.is_over()) return;
      const auto write = [&files = seams_.files, promise = promise_of(options_)] {
        static_cast<void>(directories::write_lease_file(files, promise));
      };
      seams_.worker.run(write, [] {});
    });
  }
  loaded_ = std::move(loaded);
  auto contents = std::make_shared<Result<storage::Wal::Contents>>();
  const auto work = [&log_files = seams_.log_files, options = log_options(), contents]() mutable {
    *contents = storage::Wal::read(log_files, std::move(options));
  };
  seams_.worker.run(work, [this, life = lifetime_.watch(), contents] {
    if (life.is_over()) return;
    if (Result<> begun = begin(std::move(*contents)); !begun) end_loading(std::move(begun));
  });
}

Result<> Shard::begin(Result<storage::Wal::Contents> contents) {
  if (!contents) return fail(contents);
  storage::Wal::Opened log =
      storage::Wal::begin(seams_.loop, seams_.log_worker, seams_.log_files, std::move(*contents));
  wal_ = std::move(log.wal);
  for (const std::string& line : log.story) say(log.has_damage ? LogLevel::warning : LogLevel::info, "log: " + line);

  const auto on_link = [this](const net::LinkEvent& event) {
    say(event.is_up ? LogLevel::info : LogLevel::warning,
        event.is_up ? "connected to " + event.address
                    : "not connected to " + event.address + ", retrying: " + event.why.text);
  };
  const auto on_turned_away = [this](const net::TurnedAwayEvent& event) { take_rejection(event); };
  mesh_ = std::make_unique<net::PeerMesh>(seams_.loop, seams_.network,
                                          net::MeshSettings{.name = options_.name,
                                                            .address = hello_.address,
                                                            .bulk_address = hello_.bulk_address,
                                                            .cluster = hello_.cluster,
                                                            .queue_bytes_max = options_.link_queue_bytes_max,
                                                            .run = around_.run,
                                                            .lost_after = options_.election_timeout,
                                                            .version = options_.version,
                                                            .program_version = options_.program_version},
                                          random_.fork(), on_link, on_turned_away);
  beat();
  return run_catalogue(std::move(log.groups));
}

Result<> Shard::run_catalogue(std::map<raft::GroupId, raft::Recovered> logs) {
  for (const directories::CatalogueEntry& entry : catalogue_) {
    if (Result<> there = directories::check_presence(entry, logs); !there) return there;
    if (entry.is_removed) tell_view(entry, {.state = GroupView::State::removed});
  }
  for (const directories::CatalogueEntry& entry : catalogue_) {
    raft::Recovered recovered = std::move(logs.extract(entry.log).mapped());
    if (entry.is_removed) {
      Retired& retired = retired_[{entry.group_id, entry.self}];
      if (const auto newest = directories::check_entries(entry, recovered)) retired.membership = newest->membership;
      remember_left(entry, retired.membership);
      retired.entries = std::move(storage::last_entries(recovered));
      retired.last_write = storage::last_write(retired.entries, recovered.base.last);
      continue;
    }
    if (Result<> good = check(entry, recovered); !good) {
      PreparedPeer damaged;
      damaged.problem = good.error();
      damaged.recovered = std::move(recovered);
      run_or_set_aside(entry, std::move(damaged));
    } else {
      to_start_.push_back({entry, std::move(recovered)});
    }
  }
  // The remaining groups are from creations that did not finish or were undone.
  for (const auto& [log, recovered] : logs) wal_->end_group(log, [](const Result<>&) {});
  std::vector<raft::GroupId> ended;
  for (const auto& [log, recovered] : logs) ended.push_back(log);
  std::ranges::reverse(to_start_);
  clear_up(std::move(ended));
  return {};
}

// Called after the catalogue and the log were found to match, and before new members can be created.
void Shard::clear_up(std::vector<raft::GroupId> ended) {
  auto problems = std::make_shared<std::vector<std::string>>();
  const directories::KnownLogs known{.directory_id = directory_id_, .listed = catalogue_, .ended = std::move(ended)};
  seams_.worker.run([&data = seams_.files, &snapshot_files = seams_.snapshot_files, known,
                     problems] { *problems = directories::remove_left_over(data, snapshot_files, known); },
                    [this, life = lifetime_.watch(), problems] {
                      if (life.is_over()) return;
                      for (const std::string& problem : *problems) say(LogLevel::warning, problem);
                      prepare_some();
                    });
}

// Prepares a few members at a time, because a state machine may have much to read.
void Shard::prepare_some() {
  while (starting_ < starts_at_once && !to_start_.empty()) {
    Waiting next = std::move(to_start_.back());
    to_start_.pop_back();
    ++starting_;
    prepare(next.entry, std::move(next.recovered), [this, entry = next.entry](PreparedPeer prepared) {
      --starting_;
      if (loaded_ == nullptr) return;
      run_or_set_aside(entry, std::move(prepared));
      prepare_some();
    });
  }
  if (starting_ == 0 && loaded_ != nullptr) end_loading({});
}

void Shard::prepare(const directories::CatalogueEntry& entry, raft::Recovered recovered, Prepared then) {
  succession_.when_settled(entry.group,
                           [this, entry, recovered = std::move(recovered), then = std::move(then)]() mutable {
                             prepare_now(entry, std::move(recovered), std::move(then));
                           });
}

void Shard::prepare_now(const directories::CatalogueEntry& entry, raft::Recovered recovered, Prepared then) {
  succession_.begin_opening(entry.group);
  auto prepared = std::make_shared<PreparedPeer>();
  const PeerFiles files{.data = seams_.files, .snapshots = seams_.snapshot_files};
  seams_.worker.run(
      [files, entry, &factory = around_.backends.at(entry.backend), &options = options_,
       recovered = std::move(recovered), is_over = is_over_, prepared,
       doubts_values = failures_.contains({entry.group_id, entry.self})]() mutable {
        *prepared = prepare_peer(files, entry, factory, options, std::move(recovered),
                                 [&is_over] { return is_over->load(); }, doubts_values);
      },
      [this, life = lifetime_.watch(), group = entry.group, prepared, then = std::move(then)]() mutable {
        if (life.is_over()) return;
        succession_.end_opening(group, prepared->machine);
        then(std::move(*prepared));
      });
}

// A damaged member does not prevent the others from running.
void Shard::run_or_set_aside(const directories::CatalogueEntry& entry, PreparedPeer prepared) {
  if (!prepared.problem) return run_peer(entry, std::move(prepared));
  say(LogLevel::error, "group " + entry.group + ": " + entry.peer + " cannot run: " + prepared.problem->text);
  tell_failure({entry.group_id, entry.self},
               {.group = entry.group,
                .why = *prepared.problem,
                .is_retried = prepared.lacks_snapshot || Quarantine::may_pass(prepared.problem->code)});
  tell_failed_view(entry, prepared);
  quarantine_.add(entry, std::move(prepared));
}

void Shard::start_again(const directories::CatalogueEntry& entry, raft::Recovered recovered) {
  auto then = [this, entry](PreparedPeer prepared) {
    if (!is_wanted(entry)) return;
    if (!prepared.problem) {
      quarantine_.remove({entry.group_id, entry.self});
      say(LogLevel::info, "group " + entry.group + ": " + entry.peer + " runs again");
    }
    run_or_set_aside(entry, std::move(prepared));
  };
  succession_.when_settled(entry.group, [this, entry, recovered = std::move(recovered), then]() mutable {
    if (is_wanted(entry)) prepare_now(entry, std::move(recovered), std::move(then));
  });
}

// False if the member was removed or destroyed. Only its log identifies it: its address may have changed, and a
// successor may have its id.
bool Shard::is_wanted(const directories::CatalogueEntry& entry) const {
  const auto found = std::ranges::find(catalogue_, entry.log, &directories::CatalogueEntry::log);
  return found != catalogue_.end() && !found->is_removed;
}

void Shard::end_loading(Result<> how) {
  if (how) is_loading_ = false;
  to_start_.clear();
  std::exchange(loaded_, nullptr)(std::move(how));
}

// The log does not interpret memberships, so the host checks them.
Result<> Shard::check(const directories::CatalogueEntry& entry, const raft::Recovered& recovered) const {
  if (!around_.backends.contains(entry.backend)) {
    return fail(Code::unsupported, "the group " + entry.group + " needs the backend " + entry.backend +
                                       ", which this program does not support");
  }
  if (auto good = directories::check_entries(entry, recovered); !good) return fail(good);
  return {};
}

void Shard::say(LogLevel level, const std::string& text) const {
  if (around_.log_sink) around_.log_sink(level, text);
}

void Shard::tell(const MemberEvent& event) const {
  const auto call = [&](const char* name, const std::function<void()>& callback) {
    const Instant begun = seams_.loop.now();
    const Result<> returned = node::guarded([&] { return callback(), Result<>(); }, name);
    const Duration took = seams_.loop.now() - begun;
    if (!returned) say(LogLevel::error, "group " + event.group + ": " + returned.error().text);
    if (took < options_.election_timeout / 2) return;
    say(LogLevel::error, "group " + event.group + ": " + name + " has blocked the loop of all groups for " +
                             std::to_string(took.to_milliseconds()) + " ms; do its work on another thread");
  };
  if (options_.on_member) call("on_member", [&] { options_.on_member(event); });
  const bool leads = event.what == MemberEvent::What::leadership_start;
  if (options_.on_leadership && (leads || event.what == MemberEvent::What::leadership_end)) {
    call("on_leadership", [&] { options_.on_leadership(event.group, leads); });
  }
}

void Shard::tell_view(const directories::CatalogueEntry& entry, GroupView view) {
  if (!seams_.on_view) return;
  view.self = entry.peer;
  view.group_id = entry.group_id;
  const Group* const running = find(entry.group);
  seams_.on_view(entry.group, running == nullptr ? std::move(view) : running->view());
}

void Shard::tell_failed_view(const directories::CatalogueEntry& entry, const PreparedPeer& failed) {
  const auto newest = directories::check_entries(entry, failed.recovered);
  tell_view(entry, {.state = GroupView::State::failed,
                    .term = failed.recovered.hard_state.term,
                    .members = members_of(newest ? newest->membership : raft::Membership()),
                    .failure = failed.problem.value_or(Error{})});
}

void Shard::tell_failure(directories::PeerKey key, const MemberEvent& event) {
  if (std::exchange(failures_[key], event).why != event.why) tell(event);
}

void Shard::tell_slow_end(const std::string& group) const {
  say(LogLevel::warning, "group " + group + ": its former state machine is slow to end: a call, the task of a " +
                             "snapshot or the destructor has not returned. No other one starts before that");
}

// The log has failed, which stops all groups. A state machine that fails stops only its own group. A member stops at
// its next write, but the leader of an idle group has none, and must make way now.
void Shard::on_failed(const Error& why) {
  if (std::exchange(has_failed_, true)) return;
  seams_.loop.post([this, life = lifetime_.watch(), why] {
    if (life.is_over()) return;
    for (const auto& [key, peer] : peers_) {
      if (peer->node().core().is_leader() && !peer->node().stopped()) peer->node().stop(why);
    }
  });
  failed_(why);
}

}  // namespace zraft::host
