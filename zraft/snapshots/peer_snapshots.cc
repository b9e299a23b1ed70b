// SPDX-License-Identifier: Apache-2.0
//
// See peer_snapshots.h.
#include "zraft/snapshots/peer_snapshots.h"

#include <algorithm>
#include <utility>

#include "zraft/storage/directory.h"
#include "zraft/storage/snapshot_files.h"

namespace zraft::snapshots {
namespace {

// Space returns only when a sparse part is written again, so one must always fit.
constexpr std::uint64_t reserved_bytes_max = std::uint64_t{96} << 20;
constexpr std::uint64_t reserved_share = 6;  // of a small disk
constexpr Duration measuring_pause = Duration::seconds(10);
constexpr Duration measuring_pause_near_the_end = Duration::milliseconds(100);
constexpr Duration measuring_pause_while_full = Duration::seconds(1);
constexpr Duration pause_after_failed_removal = Duration::seconds(30);

Result<std::shared_ptr<SharedSnapshot>> open_to_send(storage::Files& files, const std::string& directory,
                                                     const storage::SnapshotManifest& manifest,
                                                     std::shared_ptr<void> pin) {
  auto opened = storage::open_snapshot_to_send(files, directory, manifest);
  if (!opened) return fail(opened);
  return std::make_shared<SharedSnapshot>(SharedSnapshot{
      .manifest = storage::encode(manifest), .parsed = manifest, .files = std::move(*opened), .pin = std::move(pin)});
}

// Returns true if a partial snapshot may be left.
bool remove_partial_up_to(storage::Files& files, const std::string& directory, raft::Index index) {
  bool is_left = false;
  for (const std::string& name : files.list(directory).value_or(std::vector<std::string>())) {
    const auto position = storage::parse_snapshot_name(storage::partial_prefix, name);
    if (position && (index < position->index || !storage::remove_tree(files, storage::join(directory, name)))) {
      is_left = true;
    }
  }
  return is_left;
}

}  // namespace

std::string snapshot_directory_of(raft::GroupId log) {
  return storage::join(snapshots_directory, storage::hex(log.value));
}

storage::Covered covered_by(storage::Files& files) {
  return [&files](raft::GroupId log) {
    const auto found = storage::look_for_snapshots(files, snapshot_directory_of(log));
    return found && !found->complete.empty() ? found->complete.back().meta.last.index : raft::Index{};
  };
}

Result<std::shared_ptr<SharedSnapshot>> open_unverified(storage::Files& files, raft::GroupId log,
                                                        const net::FetchSnapshot& asked) {
  const std::string directory = snapshot_directory_of(log);
  const auto found = storage::look_for_snapshots(files, directory);
  if (!found) return fail(found);
  if (found->complete.empty()) return fail(Code::not_found, "this member cannot run, and has no snapshot");
  const auto is_asked = [&asked](const storage::SnapshotManifest& one) { return one.meta.last == asked.partial; };
  const auto wanted = std::ranges::find_if(found->complete, is_asked);
  return open_to_send(files, directory, wanted == found->complete.end() ? found->complete.back() : *wanted, nullptr);
}

PeerSnapshots::PeerSnapshots(Seams seams, Settings settings, Peer peer, Found found, Random random, LogSink tell)
    : seams_(seams),
      settings_(std::move(settings)),
      peer_(std::move(peer)),
      index_min_(found.index_min),
      can_sync_(found.can_sync),
      synced_(found.can_sync ? found.index_min : raft::Index{}),
      complete_(std::move(found.complete)),
      random_(random),
      tell_(std::move(tell)),
      tasks_(std::make_shared<TaskQueue>(seams.worker)),
      damaged_(std::move(found.damaged)),
      damages_(damaged_.size()) {
  if (seams_.scrub_rate == nullptr) return;
  Random scrubbing = random_;
  scrubber_ = std::make_unique<SnapshotScrubber>(
      SnapshotScrubber::Seams{.loop = seams_.loop, .tasks = *tasks_, .files = seams_.files, .rate = *seams_.scrub_rate},
      peer_.directory, complete_, scrubbing.fork(),
      [this](raft::Position position, const Error& why) { on_damaged(position, why); });
}

PeerSnapshots::~PeerSnapshots() {
  *is_over_ = true;
  fetcher_.reset();
}

template <class T>
void PeerSnapshots::on_disk(MoveOnlyFunction<T()> work, MoveOnlyFunction<void(T)> then) {
  tasks_->compute<T>(std::move(work), lifetime_.watch(), std::move(then));
}

// --- for the node ---

void PeerSnapshots::save(const raft::SnapshotMeta& meta, node::SnapshotTask task, Done done) {
  using Written = Result<storage::SnapshotManifest>;
  storage::SnapshotManifest earlier = earlier_than(meta.last.index);
  const bool may_share = std::ranges::any_of(earlier.files, storage::is_shareable);
  const auto damage = std::make_shared<std::optional<Error>>();
  storage::PartChecks checks{.on_damaged = [damage](const Error& why) { *damage = why; }};
  if (std::exchange(doubts_all_parts_, false) || damages_healed_ != damages_) {
    checks.verified_bytes = UINT64_MAX;
  } else if (seams_.loop.now() < next_check_) {
    checks.verified_bytes = 0;
  } else if (earlier.bytes() >= checks.verified_bytes) {
    next_check_ = seams_.loop.now() + check_interval;
  }
  on_disk<Written>(
      [&files = seams_.files, peer = peer_, meta, task = std::move(task), is_over = is_over_,
       earlier = std::move(earlier), checks = std::move(checks),
       level = settings_.may_have_own_disk ? disk_ : nullptr]() mutable {
        Written written = storage::write_snapshot(files, peer.directory, peer.group, peer.backend, meta,
                                                  std::move(task), [&is_over] { return is_over->load(); }, earlier,
                                                  checks);
        if (level != nullptr) level->measure(files);  // before its values stop counting as part of the log
        return written;
      },
      [this, done = std::move(done), may_share, damage, damages = damages_](Written written) mutable {
        if (*damage) {
          tell_(LogLevel::error, "a part of the last snapshot is corrupt: " + (*damage)->text + "; it is rewritten");
        }
        if (!written) return done(fail(written));
        damages_healed_ = may_share ? damages : damages_;
        if (can_sync_) {
          fresh_until_ = seams_.loop.now() + settings_.keep_sent;
          askers_served_ = std::exchange(askers_, {});
          static_cast<void>(pin(written->meta.last, settings_.keep_sent));
        }
        on_machine_at(written->meta.last.index);
        remove_partial(written->meta.last.index);
        add(std::move(*written));
        const auto life = lifetime_.watch();
        done({});
        if (!life.is_over() && damages_healed_ != damages_) want_one();  // it may share a part that proved damaged
      });
}

void PeerSnapshots::DiskLevel::measure(storage::Files& files) {
  const storage::Space space = files.space().value_or(storage::Space{});
  const std::uint64_t reserved = std::min({space.free, space.total / reserved_share, reserved_bytes_max});
  used = space.total - std::min(space.total, space.free - reserved);
  size = space.total;
}

// NOLINTNEXTLINE(misc-no-recursion): through a timer
node::Level PeerSnapshots::disk(std::uint64_t new_bytes) {
  if (!settings_.may_have_own_disk) return {};
  const node::Level level{.used = disk_->used, .limit = disk_->size};
  const bool is_near_the_end = level.left() / 4 < new_bytes + reserved_bytes_max;
  const Duration pause = is_near_the_end ? measuring_pause_near_the_end : measuring_pause;
  if (const Instant now = seams_.loop.now(); !measured_ || *measured_ + pause <= now) {
    measured_ = now;
    seams_.worker.run([&files = seams_.files, to = disk_] { to->measure(files); }, [] {});
  }
  // Otherwise the first write or report after a quiet time would still find the disk full.
  if (level.left() <= new_bytes && !std::exchange(is_awaiting_room_, true)) {
    seams_.loop.wake_at(seams_.loop.now() + measuring_pause_while_full, [this, new_bytes, life = lifetime_.watch()] {
      if (life.is_over()) return;
      is_awaiting_room_ = false;
      static_cast<void>(disk(new_bytes));
    });
  }
  return level;
}

void PeerSnapshots::doubt_part(const std::string& name) {
  tell_(LogLevel::warning, name + " of the snapshot is damaged, and is read with its parity: check the disk");
  if (complete_.empty()) return;
  const storage::SnapshotManifest& newest = complete_.back();
  const auto file = std::ranges::find(newest.files, name, &storage::SnapshotFile::name);
  if (file == newest.files.end()) return;
  on_disk<Result<>>(
      [&files = seams_.files, directory = peer_.directory, manifest = newest,
       number = static_cast<std::size_t>(file - newest.files.begin())] {
        Result<> how;
        for (std::uint64_t chunk = 0; how && chunk < manifest.files[number].chunks.size(); ++chunk) {
          how = storage::verify_chunk(files, directory, manifest, number, chunk);
        }
        return how;
      },
      [this, position = newest.meta.last, held = pin(newest.meta.last, {})](const Result<>& how) {
        if (!how) on_damaged(position, how.error());
      });
}

// Returns the snapshot whose parts a new one may share, or one without files.
storage::SnapshotManifest PeerSnapshots::earlier_than(raft::Index index) const {
  if (!newest_damaged_ && complete_.empty()) return {};
  const storage::SnapshotManifest& newest = newest_damaged_ ? *newest_damaged_ : complete_.back();
  const bool is_own = newest.group == peer_.group && newest.backend == peer_.backend;
  return is_own && newest.meta.last.index < index ? newest : storage::SnapshotManifest{};
}

void PeerSnapshots::fetch(const raft::Fetch& wanted, Fetched done) {
  const auto address = addresses_.find(wanted.from);
  if (address == addresses_.end()) return;  // the leader will repeat the offer
  if (fetcher_ != nullptr) return fetcher_->go_to(wanted.from, address->second, wanted.term);
  auto fetched = [this, done = std::move(done)](Result<storage::SnapshotManifest> manifest) mutable {
    fetcher_.reset();
    may_have_partial_ = !manifest;
    if (!manifest) return done(fail(manifest));
    const raft::SnapshotMeta meta = manifest->meta;
    fetched_ = {meta.last, seams_.loop.now(), damages_};
    add(std::move(*manifest));
    done(meta);
  };
  // A member that catches up under load may need one snapshot after the other. Reading all parts again for each would
  // take longer than the leader keeps its log.
  const bool is_trusted = fetched_ && fetched_->damages == damages_ && seams_.loop.now() < fetched_->at + trust_time;
  const auto target = std::make_shared<SnapshotDirectory>(seams_.files, peer_.directory,
                                                          is_trusted ? std::optional(fetched_->last) : std::nullopt);
  fetcher_ = std::make_unique<SnapshotFetcher>(
      SnapshotFetcher::Seams{.loop = seams_.loop, .network = seams_.network, .tasks = *tasks_},
      SnapshotFetcher::Settings{.hello = *settings_.hello, .patience = settings_.patience},
      SnapshotFetcher::Wanted{.group = peer_.group,
                              .self = peer_.self,
                              .from = wanted.from,
                              .address = address->second,
                              .target = target,
                              .backend = peer_.backend,
                              .term_max = wanted.term,
                              .damaged = damaged_,
                              .index_min = index_min_},
      random_.fork(), tell_, std::move(fetched));
}

void PeerSnapshots::drop_fetch() {
  if (fetcher_ != nullptr) {
    if (fetcher_->is_finishing()) return;
    fetcher_.reset();
    may_have_partial_ = true;
    tell_(LogLevel::info, "stops fetching a snapshot that it no longer needs");
  }
  remove_partial({UINT64_MAX});
}

void PeerSnapshots::remove_partial(raft::Index up_to) {
  if (fetcher_ != nullptr || !std::exchange(may_have_partial_, false)) return;
  on_disk<bool>([&files = seams_.files, directory = peer_.directory,
                 up_to] { return remove_partial_up_to(files, directory, up_to); },
                [this](bool is_left) { may_have_partial_ = may_have_partial_ || is_left; });
}

// The disk may have damaged a fetched snapshot, or a part that it shares with an earlier one. That counts as an error
// of the disk, so the member starts again, and then fetches another one.
void PeerSnapshots::read(raft::Position position, Use use, Done done) {
  auto held = pin(position, {});
  const storage::SnapshotManifest* known = find(position);
  on_disk<Result<>>(
      [&files = seams_.files, directory = peer_.directory, position, use = std::move(use), is_over = is_over_,
       manifest = known == nullptr ? std::nullopt : std::optional(*known)]() mutable -> Result<> {
        auto reader = storage::open_snapshot(files, directory, position, [is_over] { return is_over->load(); });
        const Result<> used = reader ? use(**reader) : fail(reader);
        if (used || used.error().code != Code::corrupt) return used;
        const auto goes_on = [&is_over](std::size_t) { return !is_over->load(); };
        const bool is_sound = reader && manifest && storage::verify_snapshot(files, directory, *manifest, goes_on);
        return is_sound ? used : fail(Code::io, used.error().text);
      },
      [this, position, held = std::move(held), done = std::move(done)](Result<> read) mutable {
        if (read) on_machine_at(position.index);
        done(std::move(read));
      });
}

void PeerSnapshots::supersede(raft::Index index) {
  synced_ = index;
  on_machine_at(index);
  remove_partial(index);
  for (const raft::Position position : damaged_) {
    if (position.index < index) remove(position);
  }
  std::erase_if(damaged_, [index](raft::Position position) { return position.index < index; });
  prune();
}

// --- for others ---

const storage::SnapshotManifest* PeerSnapshots::find(std::optional<raft::Position> position) const {
  const auto found = std::ranges::find_if(complete_, [&](const auto& one) { return one.meta.last == position; });
  return found == complete_.end() ? nullptr : &*found;
}

// If the receiver reports a damaged chunk, verifies it on disk first. Otherwise a corrupt snapshot would be sent again
// and again.
void PeerSnapshots::open(const net::FetchSnapshot& asked, SnapshotSender::Found found) {
  const storage::SnapshotManifest* doubted = asked.damaged ? find(asked.partial) : nullptr;
  if (doubted == nullptr || doubted->files.size() <= asked.damaged->file ||
      doubted->files[asked.damaged->file].chunks.size() <= asked.damaged->chunk) {
    return open_newest(asked.to, asked.partial, std::move(found));
  }
  on_disk<Result<>>(
      [&files = seams_.files, directory = peer_.directory, manifest = *doubted, chunk = *asked.damaged] {
        return storage::verify_chunk(files, directory, manifest, chunk.file, chunk.chunk);
      },
      [this, to = asked.to, partial = asked.partial, found = std::move(found)](const Result<>& how) mutable {
        if (!how) on_damaged(*partial, how.error());
        open_newest(to, partial, std::move(found));
      });
}

// The log may not follow a superseded snapshot. So a member gets one only if it was written for this member, because
// under load each snapshot is superseded before it is fetched. A backup needs no log.
void PeerSnapshots::open_newest(raft::NodeId to, std::optional<raft::Position> partial, SnapshotSender::Found found) {
  const storage::SnapshotManifest* wanted = find(partial);
  const bool is_member = can_sync_ && to != raft::NodeId{};
  const bool is_fresh = seams_.loop.now() < fresh_until_ && (!is_member || askers_served_.erase(to) > 0);
  if (complete_.empty() || (wanted == nullptr && is_superseded() && !is_fresh)) {
    if (is_member && askers_.size() < askers_max) askers_.insert(to);
    want_one();  // none may be due for a long time
    return found(fail(Code::not_found, "this member has no snapshot yet, and writes one now; try again later"));
  }
  if (wanted == nullptr) wanted = &complete_.back();
  using Opened = Result<std::shared_ptr<SharedSnapshot>>;
  on_disk<Opened>(
      [&files = seams_.files, directory = peer_.directory, manifest = *wanted,
       pin = pin(wanted->meta.last, settings_.keep_sent)] { return open_to_send(files, directory, manifest, pin); },
      [this, position = wanted->meta.last, found = std::move(found)](Opened opened) mutable {
        if (opened || opened.error().code != Code::corrupt) return found(std::move(opened));
        on_damaged(position, opened.error());
        found(fail(Code::not_found, "the snapshot of this member is damaged, and is written again; try again later"));
      });
}

std::optional<SnapshotFetcher::Progress> PeerSnapshots::fetching() const {
  return fetcher_ == nullptr ? std::nullopt : std::optional(fetcher_->progress());
}

// --- which snapshots are kept ---

// `manifest` is the one on disk. It may replace that of a damaged snapshot of the same position, with other parts.
void PeerSnapshots::add(storage::SnapshotManifest manifest) {
  std::erase_if(complete_, [&manifest](const auto& one) { return one.meta.last == manifest.meta.last; });
  const auto place = std::ranges::lower_bound(complete_, manifest.meta.last.index, {},
                                              [](const auto& one) { return one.meta.last.index; });
  const raft::Position added = manifest.meta.last;
  is_wanted_ = false;
  newest_damaged_.reset();
  complete_.insert(place, std::move(manifest));
  remove_damaged(added);
  prune();
}

// Removes corrupt snapshots that the new one replaces. One at the same position is already replaced. Later ones stay,
// because the new one does not cover all of their data.
void PeerSnapshots::remove_damaged(raft::Position added) {
  for (const raft::Position position : std::exchange(damaged_, {})) {
    if (position == added) continue;
    if (added.index < position.index) {
      damaged_.push_back(position);
      continue;
    }
    tell_(LogLevel::info, "removing the corrupt snapshot up to index " + std::to_string(position.index.value) +
                              ": the snapshot up to index " + std::to_string(added.index.value) + " replaces it");
    remove(position);
  }
}

// The newest snapshot stays on disk until another one is durable, because the log before it is gone.
void PeerSnapshots::on_damaged(raft::Position position, const Error& why) {
  const auto found = std::ranges::find_if(complete_, [&](const auto& one) { return one.meta.last == position; });
  if (found == complete_.end()) return;
  const bool is_newest = std::next(found) == complete_.end();
  const bool has_parts = std::ranges::any_of(found->files, storage::is_shareable);
  if (is_newest && !newest_damaged_) newest_damaged_ = std::move(*found);
  complete_.erase(found);
  ++damages_;
  tell_(LogLevel::error,
        "the snapshot up to index " + std::to_string(position.index.value) + " is corrupt: " + why.text +
            "; it is no longer served, and will be " + (is_newest ? "rewritten" : "removed"));
  is_newest ? damaged_.push_back(position) : remove(position);
  if (is_newest || has_parts) want_one();  // later snapshots may share the damaged file
}

// Requests a new snapshot. Once is enough, because failed attempts are repeated. For a machine that can sync, they are
// repeated only while somebody asks.
void PeerSnapshots::want_one() {
  if (lost_ && (!std::exchange(is_wanted_, true) || can_sync_)) lost_();
}

void PeerSnapshots::remove(raft::Position position) {
  on_disk<Result<>>([&files = seams_.files, directory = peer_.directory,
                     position] { return storage::remove_snapshot(files, directory, position); },
                    [this](const Result<>& removed) { on_removed(removed); });
}

// It must not remove a snapshot by its position again: a new one may have taken the place of a damaged one.
void PeerSnapshots::remove_leftovers() {
  on_disk<Result<>>([&files = seams_.files, directory = peer_.directory] {
                      return storage::remove_temporary_snapshots(files, directory, {UINT64_MAX});
                    },
                    [this](const Result<>& removed) { on_removed(removed); });
}

void PeerSnapshots::on_removed(const Result<>& removed) {
  if (removed) return;
  tell_(LogLevel::warning, "cannot remove an old snapshot: " + removed.error().text);
  if (std::exchange(will_remove_leftovers_, true)) return;
  seams_.loop.wake_at(seams_.loop.now() + pause_after_failed_removal, [this, life = lifetime_.watch()] {
    if (life.is_over()) return;
    will_remove_leftovers_ = false;
    remove_leftovers();
  });
}

// The last copy of the pin may be destroyed on another loop.
std::shared_ptr<void> PeerSnapshots::pin(raft::Position position, Duration keep) {
  ++pins_[position];
  const auto unpin = [this, position, life = lifetime_.watch()] {
    if (life.is_over()) return;
    if (--pins_[position] > 0) return;
    pins_.erase(position);
    prune();
  };
  auto* loop = &seams_.loop;
  const auto unpin_later = [loop, keep, unpin] {
    if (keep.ns == 0) return unpin();
    loop->wake_at(loop->now() + keep, unpin);
  };
  return {static_cast<void*>(this), [loop, unpin_later](void*) { loop->post(unpin_later); }};
}

void PeerSnapshots::on_machine_at(raft::Index index) {
  if (fetched_ && fetched_->last.index <= index) fetched_->is_awaited = false;
}

// Removes old snapshots beyond `backups` and `backup_age`. Those that are being sent are removed later. A state machine
// that was synced after the newest snapshot counts as a newer one.
void PeerSnapshots::prune() {
  const std::size_t machines = !complete_.empty() && is_superseded() ? 1 : 0;
  for (std::size_t i = 0; i + 1 < complete_.size() + machines;) {
    const raft::SnapshotMeta& meta = complete_[i].meta;
    const std::size_t newer = complete_.size() + machines - 1 - i;
    const Duration age = Duration::nanoseconds(complete_.back().meta.time.ns - meta.time.ns);
    const bool is_too_old = settings_.backup_age > Duration{} && settings_.backup_age < age;
    const bool is_awaited = fetched_ && fetched_->is_awaited && fetched_->last == meta.last;
    if (is_awaited || pins_.contains(meta.last) || (newer <= settings_.backups && !is_too_old)) {
      ++i;
      continue;
    }
    const raft::Position position = meta.last;
    complete_.erase(complete_.begin() + static_cast<std::ptrdiff_t>(i));
    remove(position);
  }
}

}  // namespace zraft::snapshots
