// SPDX-License-Identifier: Apache-2.0
//
// See sim_host.h.
#include "sim/sim_host.h"

#include <algorithm>
#include <utility>

#include "sim/damage.h"
#include "sim/distributions.h"
#include "zraft/base/check.h"
#include "zraft/host/host_memory.h"
#include "zraft/host/local/handle.h"
#include "zraft/raft/describe.h"
#include "zraft/storage/directory.h"
#include "zraft/storage/recovery.h"

namespace zraft::sim {

SimHost::SimHost(World& world, Fabric& fabric, RaftCheckers& checkers, Machines& machines, HostId id, Options options)
    : world_(world),
      fabric_(fabric),
      checkers_(checkers),
      machines_(machines),
      id_(id),
      options_(std::move(options)),
      random_(world.fork()),
      disk_(world, id, options_.disk) {
  if (options_.host.name.empty()) options_.host.name = world.name_of(id);
  options_.host.listen = world.name_of(id) + ":1";
  options_.host.check_laws = true;
  options_.host.entries_compared = 16;
}

SimHost::~SimHost() { end(Ending::killed); }

Result<> SimHost::start() {
  add_foreign_files();
  refused_opens_at_start_ = disk_.counts().refused_opens;
  return start(disk_);
}

std::optional<Result<>> SimHost::start_without_data(SimHost* other) {
  if (disk_.find("log/zraft.id") == nullptr) return std::nullopt;
  Disk empty(world_, id_, {});
  Disk& data = other == nullptr ? empty : other->disk_;
  Result<> started = start(data);
  end(Ending::killed);
  data.on_end(Ending::killed);
  return started;
}

Result<> SimHost::start(Disk& data) {
  CHECK(!is_up(), "a host was started twice");
  const std::int64_t drift = random_.between(-options_.drift_ppm_max, options_.drift_ppm_max);
  process_ = world_.start(id_, drift);
  options_.host.seed = random_.next();
  if (options_.log_memory != 0) {
    options_.host.memory = std::make_shared<host::HostMemory>();
    options_.host.memory->logs = options_.log_memory;
  }
  const auto new_worker = [this] { return SimWorker(world_, process_, options_.worker_delay); };
  running_.reset(new Running{.loops = std::vector(options_.shards + 1, SimLoop(world_, process_)),
                             .network = SimNetwork(fabric_, process_, world_.name_of(id_)),
                             .log_worker = new_worker(),
                             .worker = new_worker(),
                             .callback_worker = new_worker()});
  running_->hub = host::MemberHub::make(host::MemberHub::Seams{
      .loop = &running_->loops.back(), .network = &running_->network, .pool = &running_->callback_worker});
  if (options_.snapshot_delay) running_->snapshot_worker.emplace(world_, process_, *options_.snapshot_delay);
  std::vector<host::Host::Seams> seams;
  running_->files.reserve(options_.shards);
  running_->data.reserve(options_.shards);
  for (std::size_t number = 0; number < options_.shards; ++number) {
    SimFiles& files = running_->files.emplace_back(disk_, process_, directories::directory_of_shard(number));
    seams.push_back({.loop = running_->loops[number],
                     .network = running_->network,
                     .log_worker = running_->log_worker,
                     .worker = running_->worker,
                     .snapshot_worker = running_->snapshot_worker ? *running_->snapshot_worker : running_->worker,
                     .files = running_->data.emplace_back(data, process_, directories::directory_of_shard(number)),
                     .log_files = files,
                     .snapshot_files = files,
                     .on_view = std::bind_front(&host::MemberHub::on_view, running_->hub.get()),
                     .snapshot_overhead = options_.snapshot_overhead});
  }
  refusal_.reset();
  options_.host.on_loaded = [this](const Result<>& loaded) {
    if (loaded) {
      world_.narrate(id_, "is loaded");
    } else {
      world_.narrate(id_, "cannot be loaded: " + loaded.error().text);
      refusal_ = loaded.error();
    }
  };
  options_.host.on_failed = [this](const Error& why) {
    world_.narrate(id_, "stops: " + why.text);
    last_words_ = why.text;
  };
  const auto say = [this](LogLevel, std::string_view text) { on_log_line(text); };
  keeps_segments_ = false;
  seen_.clear();
  stopped_.clear();
  snapshots_.clear();
  host::Backends backends = machines_.backends_of(*this);
  auto opened = host::Host::open(std::move(seams), with_drawn_timers(), std::move(backends), say, this);
  if (!opened) {
    const Error why = opened.error();
    world_.narrate(id_, "does not start: " + why.text);
    const bool has_crashed = !world_.is_alive(process_);
    world_.kill(process_);
    fabric_.on_end(process_, Ending::killed);
    disk_.on_end(has_crashed && random_.chance(500'000) ? Ending::power_lost : Ending::killed);
    running_.reset();
    return fail(has_crashed ? Code::stopped : why.code, why.text);
  }
  host_ = std::move(*opened);
  running_->hub->open({.port = host_->port(), .log_sink = say, .random = random_.fork()});
  world_.narrate(id_, "is up");
  look();
  return {};
}

// Every second host shares its directories with a program, and has an operator who leaves copies and notes there.
void SimHost::add_foreign_files() {
  if (id_.value % 2 != 0) return;
  for (std::size_t number = 0; number < options_.shards; ++number) {
    const std::string shard = directories::directory_of_shard(number);
    for (const char* path : {"sessions/user-17.json", "sessions/0123456789abcdef/0", "machines/0123456789abcdef/db",
                             "snapshots/lost+found/#1", "snapshots/staged-release/notes", "log/wal-1.copy"}) {
      disk_.add_foreign(storage::join(shard, path));
    }
    const std::string folders = storage::join(shard, "snapshots");
    for (const std::string& name : disk_.names_in(folders)) {
      if (name.size() != storage::hex(0).size()) continue;
      for (const char* rest : {".before-repair/machine", "/tmp-notes", "/part-1-1.copy/notes"}) {
        disk_.add_foreign(storage::join(folders, name) + rest);
      }
    }
  }
}

std::string SimHost::needless_file(const std::function<bool(directories::PeerKey)>& was_removed) const {
  // Without a descriptor, a removal fails and is left to the next start.
  if (!is_loaded() || disk_.counts().refused_opens != refused_opens_at_start_) return {};
  for (std::size_t number = 0; number < host_->shards().size(); ++number) {
    const directories::Catalogue& catalogue = host_->shards()[number]->catalogue();
    for (const char* kind : {"snapshots", "machines", "sessions"}) {
      const std::string folders = storage::join(directories::directory_of_shard(number), kind);
      for (const std::string& member : disk_.names_in(folders)) {
        std::string folder = storage::join(folders, member);
        const auto entry = std::ranges::find(catalogue, member, [](auto& one) { return storage::hex(one.log.value); });
        const bool is_listed = entry != catalogue.end();
        const bool may_fetch = is_listed && !entry->is_removed && was_removed({entry->group_id, entry->self});
        if (!is_listed && !disk_.holds_foreign(folder)) return folder;
        for (const std::string& name : disk_.names_in(folder)) {
          std::string path = storage::join(folder, name);
          const bool is_needed = is_listed && (may_fetch || !name.starts_with("part-")) && !name.starts_with("tmp-");
          if (!is_needed && !disk_.holds_foreign(path)) return path;
        }
      }
    }
  }
  return {};
}

// The two ends of the range are frequent, because the largest difference finds most.
host::Options SimHost::with_drawn_timers() {
  host::Options drawn = options_.host;
  const Duration longest = options_.longest_timeout();
  if (longest == drawn.election_timeout) return drawn;
  const Duration between = draw_between(random_, drawn.election_timeout, longest);
  const Duration timeouts[] = {drawn.election_timeout, drawn.election_timeout, between, longest, longest};
  drawn.election_timeout = timeouts[draw_index(random_, std::size(timeouts))];
  drawn.heartbeat_interval = draw_between(random_, drawn.heartbeat_interval * 3 / 4, drawn.heartbeat_interval);
  world_.narrate(id_, "has an election timeout of " + std::to_string(drawn.election_timeout.to_milliseconds()) + "ms");
  return drawn;
}

bool SimHost::is_complete() const {
  const auto may_lack_entries = [](const auto& row) {
    const host::MemberRow& member = row.second;
    if (member.group != nullptr) return member.group->node().core().hard_state().is_incomplete;
    return member.is<host::members::Damaged, host::members::Loading>();
  };
  return is_loaded() && std::ranges::none_of(host_->shards(), [&](const auto& shard) {
           return std::ranges::any_of(shard->members().all(), may_lack_entries);
         });
}

void SimHost::on_log_line(std::string_view text) {
  world_.narrate(id_, text);
  old_log_uses_ += text.contains("sends entries from its disk") ? 1U : 0U;
  if (text.contains("leads too many groups")) balances_until_ = world_.now() + options_.longest_timeout() * 2;
  keeps_segments_ = keeps_segments_ || text.contains("cannot remove an old segment");
  machines_.on_log_line(*this, text);
}

void SimHost::end(Ending ending) {
  if (!is_up()) return;
  world_.narrate(id_, ending == Ending::killed ? "is killed" : "loses power");
  world_.kill(process_);
  fabric_.on_end(process_, ending);
  disk_.on_end(ending);
  for (const auto& handle : running_->handles) handle->close("the process has ended");
  host_.reset();
  running_.reset();
}

std::weak_ptr<host::LocalMember::State> SimHost::open_handle(const std::string& group) {
  return running_->handles.emplace_back(host::LocalMember::State::make(*running_->hub, group, {}).value());
}

void SimHost::look() {
  if (!is_up() || !world_.is_alive(process_)) return;
  for (const auto& shard : host_->shards()) {
    for (const auto& [id, row] : shard->members().all()) {
      if (row.repair == nullptr || !storage::has_gap(row.repair->log())) continue;
      const auto [group, member] = row.key();
      if (const auto found = checkers_.find(group); found != checkers_.end()) found->second.on_gap(member);
    }
    for (const auto& [key, group] : shard->peers()) {
      if (key == exempt_) continue;
      const auto [found, is_new] = checkers_.try_emplace(key.first, true);
      if (is_new) machines_.on_group(key.first, group->node().core().log().base().last.index);
      const bool is_first = std::find(seen_.begin(), seen_.end(), key) == seen_.end();
      if (is_first) seen_.push_back(key);
      // A member that has failed starts again in the same process.
      const bool runs_again = !group->node().stopped() && stopped_.erase(key) != 0;
      if (is_first || runs_again) found->second.on_start(key.second, group->node().core());
      if (group->node().stopped()) stopped_.insert(key);
      RaftChecker::Moment now = moment();
      now.is_timely &= !group->node().stopped();  // its core gets no more ticks
      found->second.on_step(key.second, group->node().core(), now);
      if (const std::string what = group->difference(); !what.empty()) found->second.on_difference(key.second, what);
      const auto& complete = group->snapshots().complete();
      if (complete.empty() || snapshots_[key] == complete.back().meta.last.index) continue;
      snapshots_[key] = complete.back().meta.last.index;
      const auto state = machines_.checksum_of(disk_, group->entry().log, complete.back());
      if (!state) found->second.on_difference(key.second, "its snapshot cannot be restored: " + state.error().text);
      if (state && *state) found->second.on_snapshot(key.second, complete.back().meta, **state);
    }
  }
}

bool SimHost::lose_newest_batches(std::size_t count) {
  end(Ending::killed);
  if (!sim::lose_newest_batches(disk_, count)) return false;
  world_.narrate(id_, "loses the newest batches of its log");
  for (const directories::PeerKey& key : seen_) {
    if (const auto found = checkers_.find(key.first); found != checkers_.end())
      found->second.on_lost_entries(key.second);
  }
  return true;
}

void SimHost::lose_disk() {
  world_.narrate(id_, "loses its disk");
  end(Ending::power_lost);
  disk_.wipe();
}

const host::Group* SimHost::peer(raft::GroupId group, raft::NodeId member) const {
  return host_ == nullptr ? nullptr : host_->find_peer({group, member});
}

const host::Group* leader_of(const std::vector<std::unique_ptr<SimHost>>& hosts, raft::GroupId group) {
  const host::Group* found = nullptr;
  for (const auto& host : hosts) {
    if (!host->is_up() || host->has_died()) continue;
    for (const auto& shard : host->host()->shards()) {
      for (const auto& [key, peer] : shard->peers()) {
        const raft::Core& core = peer->node().core();
        if (key.first != group || !core.is_leader()) continue;
        if (found == nullptr || found->node().core().term() < core.term()) found = peer;
      }
    }
  }
  return found;
}

const host::Group* find_peer(const std::vector<std::unique_ptr<SimHost>>& hosts, raft::GroupId group,
                             raft::NodeId member) {
  for (const auto& host : hosts) {
    if (const host::Group* peer = host->peer(group, member)) return peer;
  }
  return nullptr;
}

void SimHost::on_event(const directories::CatalogueEntry& peer, const raft::Event& event) {
  world_.trace((static_cast<std::uint64_t>(event.kind) << 32) | peer.self.value);
  world_.trace(event.term.value);
  world_.trace(event.position.index.value);
  if (event.kind == raft::Event::Kind::quiesces) ++quiesced_;
  const auto found = checkers_.find(peer.group_id);
  if (found == checkers_.end() || exempt_ == directories::PeerKey{peer.group_id, peer.self}) return;
  if (event.kind == raft::Event::Kind::grants_vote) found->second.on_vote(peer.self, event.term, event.peer);
  if (event.kind == raft::Event::Kind::asks_for_votes) found->second.on_vote(peer.self, event.term, peer.self);
}

void SimHost::on_applied(const directories::CatalogueEntry& entry, const raft::Record& record,
                         const node::Outcome& outcome) {
  world_.trace((record.index().value << 32) | record.payload_checksum());
  if (exempt_ == directories::PeerKey{entry.group_id, entry.self}) return;
  const auto found = checkers_.find(entry.group_id);
  if (found != checkers_.end()) found->second.on_applied(entry.self, record);
  machines_.on_applied(*this, entry, record, outcome);
}

void SimHost::on_installed(const directories::CatalogueEntry& entry, const raft::SnapshotMeta& snapshot) {
  world_.trace(snapshot.last.index.value);
  const auto found = checkers_.find(entry.group_id);
  if (found != checkers_.end()) found->second.on_installed(entry.self, snapshot);
  machines_.on_installed(*this, entry, snapshot.last.index);
}

}  // namespace zraft::sim
