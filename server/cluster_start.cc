// SPDX-License-Identifier: Apache-2.0
//
// See cluster_start.h.
#include "server/cluster_start.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <mutex>
#include <string>
#include <utility>

#include "server/forced_start.h"
#include "server/memory_limit.h"
#include "server/memory_settings.h"
#include "server/rehearsal.h"
#include "zraft/directories/places.h"
#include "zraft/directories/stopped_hosts.h"
#include "zraft/etcd/cluster/initial_cluster.h"
#include "zraft/etcd/cluster/members_page.h"
#include "zraft/etcd/files/old_files.h"
#include "zraft/host/forming/formations.h"
#include "zraft/machines/store/large_value.h"
#include "zraft/net/system_seed.h"
#include "zraft/node/thread_name.h"

namespace zraft::server {
namespace {

constexpr const char* etcd_group = "kv";
constexpr const char* origin_file = "etcd_origin";
constexpr std::size_t origin_bytes_max = 4096;
// How long a node waits for the migration from etcd to begin, before it starts a dry run of the migration. An immediate
// dry run would slow down a migration that begins promptly.
constexpr Duration wait_before_rehearsal = Duration::seconds(3);

std::string places_of_zraft(const host::EmbedOptions& host) {
  std::string places = host.data_dir;
  for (const std::string& other : {host.log_dir, host.snapshot_dir}) {
    if (other != host.data_dir) places += ", " + other;
  }
  return places;
}

// Returns the directories that an operator must move away to reset this node, for messages.
std::string places_of(const Settings& settings) {
  return settings.is_from_etcd_flags ? etcd_directory_of(settings.cluster).places() : places_of_zraft(settings.host);
}

Result<bool> has_member(const host::EmbedOptions& host) {
  std::error_code error;
  if (!std::filesystem::exists(host.data_dir, error) && !error) return false;
  if (error) {
    return fail(Code::io, "cannot open " + host.data_dir + ": " + error.message() +
                              ". Give the data directory and all in it to the user of this node, with chown -R");
  }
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

// Fails if etcd has run since this node read etcd's files, or if an operator has restored those files. etcd then has
// writes that zraft does not have.
Result<> check_origin(const Settings& settings, bool is_beside_etcd = false) {
  return with_files(settings.host.data_dir, [&](storage::Files& files) -> Result<> {
    const auto saved = storage::read_file(files, origin_file, origin_bytes_max);
    if (!saved && saved.error().code != Code::not_found) return fail(saved);
    const etcd::DataDirectory theirs = etcd_directory_of(settings.cluster);
    const Result<bool> has_run =
        is_beside_etcd && etcd::is_in_use(theirs) ? true : etcd::has_run_since(theirs, saved.value_or(""));
    if (!has_run || !*has_run) return has_run ? Result<>() : fail(has_run);
    const host::EmbedOptions& ours = settings.host;
    return fail(Code::conflict, "etcd has run on " + theirs.member +
                                    " since zraft began there, or its files were restored there, so each has writes "
                                    "that the other lacks. To go on with the data of zraft, move away " +
                                    theirs.member + "/snap/db and " + theirs.wal_folder() +
                                    "/*.wal. To go on with the data of etcd, stop all nodes, and on each move away " +
                                    ours.data_dir + (ours.log_dir == ours.data_dir ? "" : " and " + ours.log_dir));
  });
}

// Moves etcd's old files aside. Also deletes their saved fingerprint, so that check_origin() notices if an operator
// later restores the same files.
void set_files_of_etcd_aside(const Settings& settings, const LogSink& log) {
  const etcd::DataDirectory directory = etcd_directory_of(settings.cluster);
  const Result<bool> has_moved = etcd::set_old_files_aside(directory);
  std::error_code ignored;
  if (has_moved) std::filesystem::remove(settings.host.data_dir + "/" + origin_file, ignored);
  if (!has_moved) {
    log(LogLevel::error, "the old files of etcd lack the writes from now on, but cannot be set aside: " +
                             has_moved.error().text + ". Let this user write there, and restart this node");
  } else if (*has_moved) {
    log(LogLevel::info, "the old files of etcd are now in the folders before-zraft of " + directory.member +
                            "/snap and " + directory.wal_folder() + ". zraft does not need them");
  }
}

Result<etcd::Candidacy> candidacy_with_data(const Settings& settings, const LogSink& log) {
  const etcd::DataDirectory directory = etcd_directory_of(settings.cluster);
  log(LogLevel::info, "zraftd reads the data of etcd in " + directory.member);
  const auto found = etcd::survey(directory, log);
  if (!found) return fail(found);
  if (const Result<> fits = check_memory_for(found->store_memory, settings); !fits) return fail(fits);
  const auto self = std::ranges::find(found->members, found->member_id, &etcd::Member::id);
  if (self == found->members.end()) return std::unexpected(etcd::removal_of(places_of(settings)));
  const auto initial = etcd::candidacy_of(settings.cluster, settings.host.host.name);
  etcd::Candidacy own{.node = settings.host.host.name,
                      .cluster_id = found->cluster_id,
                      .self = *self,
                      .members = found->members,
                      .has_data = true,
                      .is_forced = settings.cluster.is_forced_alone,
                      .initial_id = initial ? initial->cluster_id : 0,
                      .last = found->last,
                      .committed = found->committed,
                      .store_bytes = found->store_bytes};
  return own;
}

Result<etcd::Candidacy> candidacy_in_directories(const Settings& settings, const LogSink& log) {
  const etcd::ClusterSettings& cluster = settings.cluster;
  const auto is_member = has_member(settings.host);
  if (!is_member) return fail(is_member);
  if (*is_member) {
    Result<> good = cluster.etcd_data.empty() ? Result<>() : check_origin(settings);
    if (good && cluster.is_forced_alone) good = force_alone(settings, etcd_group, log);
    if (!good) return fail(good);
    // This node already has a member, but still returns a Candidacy (the facts for founding or joining a cluster). If
    // the group can never elect a first leader, the node deletes its member and starts over with that Candidacy. A node
    // with etcd data may then only join, and must not found an empty group. Errors in initial_cluster are ignored,
    // because that setting may be outdated by now.
    const auto first = etcd::parse_initial_cluster(cluster.initial_cluster, cluster.initial_token);
    etcd::Candidacy own = etcd::candidacy_of(cluster, settings.host.host.name)
                              .value_or(etcd::Candidacy{.node = settings.host.host.name,
                                                        .members = first.value_or(std::vector<etcd::Member>()),
                                                        .joins_only = true});
    if (!cluster.etcd_data.empty()) {
      const auto fingerprint = etcd::fingerprint_of(etcd_directory_of(cluster));
      own.joins_only |= !fingerprint || *fingerprint || etcd::has_trace_of_zraft(etcd_directory_of(cluster));
    }
    return own;
  }
  if (cluster.etcd_data.empty()) return etcd::candidacy_of(cluster, settings.host.host.name);
  const etcd::DataDirectory theirs = etcd_directory_of(cluster);
  const auto fingerprint = etcd::fingerprint_of(theirs);
  if (!fingerprint) return fail(fingerprint);
  if (!*fingerprint && etcd::has_trace_of_zraft(theirs)) {
    auto own = etcd::candidacy_of(cluster, settings.host.host.name);
    if (own) own->joins_only = own->has_lost_data = true;
    return own;
  }
  if (const Result<> admitted = etcd::admit_etcd(theirs); !admitted) return fail(admitted);
  if (!*fingerprint) return etcd::candidacy_of(cluster, settings.host.host.name);
  auto own = candidacy_with_data(settings, log);
  if (!own) return own;
  const Result<> saved = with_files(settings.host.data_dir, [&fingerprint](storage::Files& files) {
    return storage::replace_file(files, origin_file, **fingerprint);
  });
  return saved ? own : fail(saved);
}

// Returns the quota and retention for the store. If a quota is set, the retention is off by default: as in etcd, the
// history counts against the quota until a client compacts it.
etcd::MemberReconciler::StoreSettings store_settings_of(const Settings& settings, const LogSink& log) {
  const std::uint64_t store_memory_max = settings.host.host.quota_bytes;
  const std::uint64_t chosen = settings.cluster.quota_bytes;
  kv::Configure wanted{.retention = settings.cluster.retention, .is_of_etcd = true};
  if (chosen != 0 || settings.cluster.is_quota_off) wanted.chosen_quota = chosen;
  if (chosen != 0 && !wanted.retention) wanted.retention = {.by = kv::Retention::By::off};
  // `earlier` is for groups before version 11, which have a single quota, on memory. If the operator turns the
  // retention off and sets no quota, `earlier` is left empty, which keeps the group's present settings.
  kv::Configure earlier{.retention = wanted.retention};
  if (chosen != 0) earlier.chosen_quota = store_memory_max == 0 ? chosen : std::min(chosen, store_memory_max);
  if (chosen == 0 && wanted.retention && wanted.retention->by == kv::Retention::By::off) earlier.retention.reset();
  if (store_memory_max != 0 && chosen > store_memory_max) {
    log(LogLevel::info, "whatever the quota, the store is full when " + what_stays_in_memory() + " take " +
                            mebibytes_of(store_memory_max) + " of memory. Before group version 11, all values count");
  }
  return {.now = wanted, .before_etcd_rules = earlier};
}

// Returns the error's text without the advice, which begins at "Nothing was changed".
std::string cause_of(const Error& error) { return error.text.substr(0, error.text.find(". Nothing was changed")); }

}  // namespace

etcd::DataDirectory etcd_directory_of(const etcd::ClusterSettings& cluster) {
  return {.member = cluster.etcd_data, .wal = cluster.etcd_wal, .learners_max = cluster.learners_max};
}

std::string what_stays_in_memory() {
  return "keys, history and values of up to " + std::to_string(machines::small_value_bytes) + " bytes";
}

Result<> check_memory_for(std::uint64_t store_memory, const Settings& settings) {
  const std::uint64_t store_memory_max = settings.host.host.quota_bytes;
  if (store_memory_max == 0 || store_memory <= store_memory_max) return {};
  return fail(Code::no_space, "the data of etcd needs " + mebibytes_of(memory_for_store(store_memory)) +
                                  " of memory in zraft, for " + what_stays_in_memory() + ", and this process may use " +
                                  mebibytes_of(memory_for_store(store_memory_max)) +
                                  ". Nothing was changed. Give it more, or make the data smaller while etcd runs: "
                                  "etcdctl compact");
}

Result<> check_remains(const Settings& settings) {
  const host::EmbedOptions& host = settings.host;
  const auto is_member = has_member(host);
  if (!is_member) return fail(is_member);
  if (*is_member) {
    if (Result<> good = check_origin(settings, /*is_beside_etcd=*/true); !good) return good;
  }
  const auto loop = net::EventLoop::open();
  if (!loop) return fail(loop);
  std::vector<std::unique_ptr<storage::RealFiles>> files;
  for (const std::string& directory : {host.data_dir, host.log_dir, host.snapshot_dir}) {
    auto one = storage::RealFiles::look_at(**loop, directory);
    if (!one) return fail(one);
    files.push_back(std::move(*one));
  }
  const Result<> good =
      directories::check_claim({.data = *files[0], .log = *files[1], .snapshots = *files[2]}, host.host.name);
  if (good) return {};
  return fail(good.error().code, "files of an earlier zraft are in the way: " + cause_of(good.error()) +
                                     ". If etcd has the data that you want, move away " + places_of_zraft(host));
}

std::string with_advice(const Error& why, const Settings& settings) {
  const bool is_damage = why.code == Code::corrupt || why.code == Code::wrong_owner;
  if (!is_damage || settings.cluster.initial_cluster.empty() || why.text.contains("etcdutl")) return why.text;
  return cause_of(why) +
         ". Nothing was changed. Check that the disks are mounted, and that log_dir is as at the last start. If files "
         "are lost or damaged and the other members have a majority, move away " +
         places_of(settings) +
         ", and start this node again: it then gets the data from them. Otherwise restore a snapshot on all members, "
         "with etcdutl snapshot restore";
}

Result<etcd::Candidacy> prepare_cluster(const Settings& settings, const LogSink& log) {
  if (Result<> good = check_not_of_etcd(settings); !good) return fail(good);
  if (settings.cluster.initial_cluster.empty()) return etcd::Candidacy();
  auto own = candidacy_in_directories(settings, log);
  if (!own) return own;
  own->places = places_of(settings);
  own->takes_commands = !settings.host.host.serves_only_peers;
  own->self.name = settings.cluster.member_name.empty() ? own->node : settings.cluster.member_name;
  own->self.client_urls = settings.cluster.client_urls;
  std::ranges::sort(own->self.client_urls);
  if (own->self.peer_urls.empty()) own->self.peer_urls = settings.cluster.peer_urls;
  return own;
}

std::vector<std::string> other_nodes_of(const etcd::Candidacy& own) {
  const auto desired = etcd::desired_group(own, etcd_group);
  return desired ? desired->addresses : std::vector<std::string>();
}

void announce_candidacy(const etcd::Candidacy& own, host::EmbeddedHost& host) {
  host.post([desired = etcd::desired_group(own, etcd_group)](host::Host& running) {
    if (desired) running.formations().announce(*desired);
  });
  etcd::serve_members_page(host, etcd_group);
}

Result<std::unique_ptr<ClusterThread>> ClusterThread::start(const Settings& settings, etcd::Candidacy own,
                                                            host::EmbeddedHost& host, Callbacks callbacks) {
  auto desired = etcd::desired_group(own, etcd_group);
  if (!desired) return fail(desired);
  auto loop = net::EventLoop::open();
  if (!loop) return fail(loop);
  std::unique_ptr<ClusterThread> made(new ClusterThread(std::move(*loop)));
  ClusterThread& it = *made;
  if (own.has_data) it.rehearse_while_waiting(settings, callbacks.log);
  etcd::MemberReconciler::Options options{.own_address = host.address(),
                                          .own = std::move(own),
                                          .desired = std::move(*desired),
                                          .store = store_settings_of(settings, callbacks.log),
                                          .election_timeout = settings.host.host.election_timeout,
                                          .on_ready = std::move(callbacks.on_ready),
                                          .log = callbacks.log};
  options.at_host = [&host](MoveOnlyFunction<void(host::Host&)> task) { host.post(std::move(task)); };
  options.post_to_reconciler = [shared = it.loop_](node::Task task) { shared->post(std::move(task)); };
  options.on_member = [&it] { it.rehearsal_.request_stop(); };
  const etcd::Import import{
      .from = etcd_directory_of(settings.cluster),
      .snapshot_dir = settings.host.snapshot_dir.empty() ? settings.host.data_dir : settings.host.snapshot_dir,
      .is_stopped = [&it] { return it.is_stopped_.load(); },
      .log = callbacks.log};
  options.import = [&host, &it, import](const net::RestorePeer& first) {
    it.rehearsal_.request_stop();
    return etcd::import_member(import, host, first);
  };
  options.stage = [&it, import] {
    it.rehearsal_.request_stop();
    const Result<> staged = etcd::stage_import(import, etcd_group);
    if (staged || staged.error().code == Code::cancelled) return;
    import.log(LogLevel::warning, "this node will fetch all data from the others, because its own import has failed: " +
                                      cause_of(staged.error()));
  };
  if (!settings.cluster.etcd_data.empty()) {
    options.on_formed = [settings, import] {
      etcd::remove_staged_import(import, etcd_group);
      set_files_of_etcd_aside(settings, import.log);
    };
  }
  options.on_end = [&host, &it](const Error& why) {
    if (!it.is_stopped_) it.ending_ = std::unexpected(why);
    host.post([&host](host::Host& /*running*/) { host.stop(); });
  };
  // etcd exits when its member is removed, and process supervisors expect that. So a node with etcd's flags exits too,
  // unless it still has members of other groups.
  options.on_removed = [&host, ends = settings.is_from_etcd_flags, on_end = options.on_end](const Error& why) {
    if (!ends) return;
    const net::Reply all = host.call(net::GetStatus{}, Duration::seconds(10));
    const auto* const status = std::get_if<net::Status>(&all.body);
    const auto is_other = [](const net::PeerStatus& member) {
      return member.group != etcd_group && !member.is(net::MemberRole::removed);
    };
    if (status != nullptr && std::ranges::none_of(status->peers, is_other)) on_end(why);
  };
  it.network_.emplace(*it.loop_, host.network_settings());
  options.local_node = std::make_shared<host::LocalRoute>(host.port(), *it.loop_, net::Origin::node);
  it.reconciler_.emplace(*it.loop_, *it.network_, std::move(options), Random(net::seed_of_the_system()));
  auto thread = net::LoopThread::start(*it.loop_, "cluster");
  if (!thread) return fail(thread);
  it.thread_.emplace(std::move(*thread));
  return made;
}

void ClusterThread::rehearse_while_waiting(const Settings& settings, const LogSink& log) {
  rehearsal_ = std::jthread([settings, log](const std::stop_token& stop) {
    node::name_thread("rehearsal");
    std::mutex unshared;
    std::unique_lock lock(unshared);
    const auto is_stopped = [&stop] { return stop.stop_requested(); };
    const auto wait = [&] {
      const std::chrono::nanoseconds pause(wait_before_rehearsal.ns);
      return !std::condition_variable_any().wait_for(lock, stop, pause, is_stopped);
    };
    if (!wait()) return;
    const auto tell = [&log](const Finding& finding) {
      const LogLevel level = finding.kind == Finding::Kind::good ? LogLevel::info : LogLevel::warning;
      log(finding.kind == Finding::Kind::problem ? LogLevel::error : level, "rehearsal: " + finding.text);
    };
    rehearse(settings, tell, {.is_beside_etcd = false, .is_stopped = is_stopped, .wait_for_peers = wait});
  });
}

Result<> ClusterThread::stop() {
  is_stopped_ = true;
  thread_.reset();
  rehearsal_.request_stop();
  return ending_;
}

}  // namespace zraft::server
