// SPDX-License-Identifier: Apache-2.0
//
// See cluster_start.h.
#include "server/cluster_start.h"

#include <algorithm>
#include <filesystem>
#include <string>
#include <utility>

#include "server/memory_limit.h"
#include "zraft/directories/stopped_hosts.h"
#include "zraft/etcd/files/data_directory.h"
#include "zraft/host/host.h"
#include "zraft/net/system_seed.h"

namespace zraft::server {
namespace {

constexpr const char* etcd_group = "kv";
constexpr const char* origin_file = "etcd_origin";
constexpr std::size_t origin_bytes_max = 4096;

std::string megabytes_of(std::uint64_t bytes) { return std::to_string((bytes >> 20) + 1) + " MiB"; }

etcd::DataDirectory etcd_directory_of(const etcd::ClusterSettings& cluster) {
  return {.member = cluster.etcd_data, .wal = cluster.etcd_wal.empty() ? cluster.etcd_data + "/wal" : cluster.etcd_wal};
}

Result<directories::Directories> open_own(const host::EmbedOptions& host) {
  return directories::open_directories({host.data_dir}, {host.log_dir}, {host.snapshot_dir});
}

Result<bool> has_member(const host::EmbedOptions& host) {
  std::error_code error;
  if (!std::filesystem::exists(host.data_dir, error) && !error) return false;
  // Opens only the data directory, because the directories for the log and the snapshots may not exist yet.
  const auto own = directories::open_directories({host.data_dir}, {}, {});
  if (!own) return fail(own);
  for (const directories::StoppedHost& shard : own->hosts) {
    const auto catalogue = directories::read_catalogue(shard.files);
    if (!catalogue) return fail(catalogue.error().code, shard.name + ": " + catalogue.error().text);
    if (std::ranges::count(*catalogue, etcd_group, &directories::CatalogueEntry::group) != 0) return true;
  }
  return false;
}

// Fails if a new node would start with an empty store in a directory that contains the data of etcd.
Result<> check_not_of_etcd(const Settings& settings) {
  const std::string& data = settings.host.data_dir;
  std::error_code error;
  const bool is_new = !std::filesystem::exists(data + "/" + directories::catalogue_path, error);
  const bool is_read = !settings.cluster.etcd_data.empty() && !settings.cluster.initial_cluster.empty();
  if (is_read || !is_new || !std::filesystem::exists(data + "/member/snap/db", error)) return {};
  return fail(Code::conflict, data + " has data of etcd. To take it over, run `zraftd etcd` with the flags of that " +
                                  "etcd. Otherwise choose another directory");
}

// Calls `use` with the files of the directory. Creates the directory if it is missing.
Result<> with_files(const std::string& directory, const std::function<Result<>(storage::Files&)>& use) {
  const auto loop = net::EventLoop::open();
  if (!loop) return fail(loop);
  const auto files = storage::RealFiles::make(**loop, directory);
  return files ? use(**files) : fail(files);
}

Result<> check_origin(const Settings& settings, const std::string& fingerprint) {
  return with_files(settings.host.data_dir, [&](storage::Files& files) -> Result<> {
    const auto saved = storage::read_file(files, origin_file, origin_bytes_max);
    if (!saved && saved.error().code != Code::not_found) return fail(saved);
    if (saved && *saved == fingerprint) return {};
    const etcd::DataDirectory theirs = etcd_directory_of(settings.cluster);
    return fail(Code::conflict, "etcd has run on " + theirs.member +
                                    " since zraft began there, so each has writes that the other lacks. To go on with "
                                    "the data of zraft, move away " +
                                    theirs.member + "/snap and the files of etcd in " + theirs.wal +
                                    ". To begin again with the data of etcd, stop all nodes and move away " +
                                    settings.host.data_dir + " on each");
  });
}

Result<> force_alone(const Settings& settings, const LogSink& log) {
  auto own = open_own(settings.host);
  if (!own) return fail(own);
  auto survey = directories::survey(own->hosts, etcd_group);
  if (!survey) return fail(survey);
  const auto chosen = directories::choose(*survey, {});
  if (!chosen) return fail(chosen);
  const directories::GroupCopy& copy = survey->copies[*chosen];
  const bool is_alone = copy.membership.members.size() == 1 && copy.membership.is_voter(copy.entry.self);
  if (is_alone && !copy.log.hard_state.is_incomplete) return {};
  log(LogLevel::warning,
      "force_new_cluster: this member becomes the only one. Writes that had not reached it are lost. Remove this "
      "setting before you add members, and never start the others with their old data");
  const auto made = directories::recover_now(*own, std::move(*survey), *chosen);
  return made ? Result<>() : fail(made);
}

Result<etcd::Candidacy> candidacy_with_data(const Settings& settings, const LogSink& log) {
  const etcd::DataDirectory directory = etcd_directory_of(settings.cluster);
  log(LogLevel::info, "zraftd reads the data of etcd in " + directory.member);
  const auto found = etcd::survey(directory, log);
  if (!found) return fail(found);
  if (const std::uint64_t room = settings.host.host.quota_bytes; room != 0 && found->store_bytes > room) {
    return fail(Code::no_space, "the data of etcd needs " + megabytes_of(memory_for_store(found->store_bytes)) +
                                    " of memory in zraft, and this process may use " +
                                    megabytes_of(memory_for_store(room)) +
                                    ". Nothing was changed. Give it more, or start etcd and make the data smaller: "
                                    "etcdctl compact");
  }
  const auto self = std::ranges::find(found->members, found->member_id, &etcd::Member::id);
  if (self == found->members.end()) {
    return fail(Code::not_found,
                "the member has been permanently removed from the cluster of etcd. To join it again, "
                "delete the data directory of this node, and run etcdctl member add");
  }
  const auto initial = etcd::candidacy_of(settings.cluster, settings.host.host.name);
  etcd::Candidacy own{.node = settings.host.host.name,
                      .cluster_id = found->cluster_id,
                      .self = *self,
                      .members = found->members,
                      .has_data = true,
                      .initial_id = initial ? initial->cluster_id : 0,
                      .last = found->last,
                      .committed = found->committed,
                      .store_bytes = found->store_bytes};
  if (settings.cluster.is_forced_alone) {
    own.self.is_learner = false;
    own.members = {own.self};
  }
  return own;
}

Result<etcd::Candidacy> candidacy_in_directories(const Settings& settings, const LogSink& log) {
  const etcd::ClusterSettings& cluster = settings.cluster;
  const auto is_member = has_member(settings.host);
  if (!is_member) return fail(is_member);
  const auto fingerprint =
      cluster.etcd_data.empty() ? std::optional<std::string>() : etcd::fingerprint_of(etcd_directory_of(cluster));
  if (!fingerprint) return fail(fingerprint);
  if (*is_member) {
    Result<> good = *fingerprint ? check_origin(settings, **fingerprint) : Result<>();
    if (good && cluster.is_forced_alone) good = force_alone(settings, log);
    if (!good) return fail(good);
    return etcd::Candidacy{.node = settings.host.host.name, .joins_only = true};
  }
  if (!*fingerprint) return etcd::candidacy_of(cluster, settings.host.host.name);
  auto own = candidacy_with_data(settings, log);
  if (!own) return own;
  const Result<> saved = with_files(settings.host.data_dir, [&fingerprint](storage::Files& files) {
    return storage::replace_file(files, origin_file, **fingerprint);
  });
  return saved ? own : fail(saved);
}

// With a chosen quota, the retention is off by default: as in etcd, the history counts until a client compacts it.
etcd::ClusterKeeper::StoreSettings store_settings_of(const Settings& settings, const LogSink& log) {
  const std::uint64_t room = settings.host.host.quota_bytes;
  const std::uint64_t chosen = settings.cluster.quota_bytes;
  kv::Configure wanted{.retention = settings.cluster.retention, .is_of_etcd = true};
  if (chosen != 0 || settings.cluster.is_quota_off) wanted.chosen_quota = chosen;
  if (chosen != 0 && !wanted.retention) wanted.retention = {.by = kv::Retention::By::off};
  // Earlier groups have one quota, for the memory, and nothing turns their settings off.
  kv::Configure earlier{.retention = wanted.retention};
  if (chosen != 0) earlier.chosen_quota = room == 0 ? chosen : std::min(chosen, room);
  if (chosen == 0 && wanted.retention && wanted.retention->by == kv::Retention::By::off) earlier.retention.reset();
  if (room != 0 && chosen > room) {
    log(LogLevel::warning, "the store is full at " + megabytes_of(room) + " or earlier, because zraft keeps its data " +
                               "in memory; the chosen quota needs at least " + megabytes_of(memory_for_store(chosen)) +
                               " of memory");
  }
  return {.now = wanted, .before_etcd_rules = earlier};
}

}  // namespace

Result<etcd::Candidacy> prepare_cluster(const Settings& settings, const LogSink& log) {
  if (Result<> good = check_not_of_etcd(settings); !good) return fail(good);
  if (settings.cluster.initial_cluster.empty()) return etcd::Candidacy();
  auto own = candidacy_in_directories(settings, log);
  if (!own) return own;
  own->self.name = settings.cluster.member_name.empty() ? own->node : settings.cluster.member_name;
  own->self.client_urls = settings.cluster.client_urls;
  std::ranges::sort(own->self.client_urls);
  if (own->self.peer_urls.empty()) own->self.peer_urls = settings.cluster.peer_urls;
  return own;
}

void announce_candidacy(const etcd::Candidacy& own, host::EmbeddedHost& host) {
  host.post([forming = etcd::status_of(own, etcd_group, /*is_founding=*/false)](host::Host& running) {
    running.set_forming(forming);
  });
}

Result<std::unique_ptr<ClusterThread>> ClusterThread::start(const Settings& settings, etcd::Candidacy own,
                                                            host::EmbeddedHost& host, Callbacks callbacks) {
  auto loop = net::EventLoop::open();
  if (!loop) return fail(loop);
  std::unique_ptr<ClusterThread> made(new ClusterThread(std::move(*loop)));
  ClusterThread& it = *made;
  etcd::ClusterKeeper::Options options{.own_address = host.address(),
                                       .group = etcd_group,
                                       .own = std::move(own),
                                       .store = store_settings_of(settings, callbacks.log),
                                       .on_ready = std::move(callbacks.on_ready),
                                       .log = callbacks.log};
  options.announce = [&host, loop = it.loop_](const std::optional<net::PeerStatus>& forming, const auto& then) {
    host.post([loop, forming, then](host::Host& running) {
      running.set_forming(forming);
      loop->post([then, callers = running.callers()] { then(callers); });
    });
  };
  options.import = [&host, &it, directory = etcd_directory_of(settings.cluster),
                    log = callbacks.log](const net::RestorePeer& first) {
    return etcd::import_member(directory, host, first, [&it] { return it.is_stopped_.load(); }, log);
  };
  options.on_end = [&host, &it](const Error& why) {
    if (!it.is_stopped_) it.ending_ = std::unexpected(why);
    host.post([&host](host::Host& /*running*/) { host.stop(); });
  };
  it.network_.emplace(host, *it.loop_);
  it.keeper_.emplace(*it.loop_, *it.network_, std::move(options), Random(net::seed_of_the_system()));
  auto thread = net::LoopThread::start(*it.loop_);
  if (!thread) return fail(thread);
  it.thread_.emplace(std::move(*thread));
  return made;
}

Result<> ClusterThread::stop() {
  is_stopped_ = true;
  thread_.reset();
  return ending_;
}

}  // namespace zraft::server
