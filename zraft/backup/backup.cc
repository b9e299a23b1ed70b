// SPDX-License-Identifier: Apache-2.0
//
// See backup.h and import.h. Runs each job on a loop of its own, on the caller's thread, with the real network and
// files.
#include "zraft/backup/backup.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <memory>
#include <utility>

#include "zraft/backup/backup_file.h"
#include "zraft/backup/backup_job.h"
#include "zraft/backup/disk_backup.h"
#include "zraft/backup/import.h"
#include "zraft/backup/restore_job.h"
#include "zraft/backup/trial_restore.h"
#include "zraft/base/codec.h"
#include "zraft/base/versions.h"
#include "zraft/directories/stopped_hosts.h"
#include "zraft/net/address.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/system_seed.h"
#include "zraft/net/tcp_network.h"
#include "zraft/net/worker_pool.h"
#include "zraft/node/guarded.h"
#include "zraft/session/machine_files.h"
#include "zraft/session/session_table.h"
#include "zraft/storage/real_files.h"
#include "zraft/storage/snapshot_store.h"

namespace zraft::backup {
namespace {

struct Place {
  std::unique_ptr<net::EventLoop> loop;
  std::unique_ptr<storage::RealFiles> files;  // of the directory
  std::string name;                           // of the file in it
};

Result<Place> place_of(const std::string& file) {
  const std::filesystem::path path(file);
  const std::string directory = path.has_parent_path() ? path.parent_path().string() : ".";
  std::error_code error;
  if (!path.has_filename()) return fail(Code::bad_request, file + " is not the name of a file");
  if (!std::filesystem::is_directory(directory, error)) {
    return fail(Code::not_found, directory + ": there is no such directory");
  }
  auto loop = net::EventLoop::open();
  if (!loop) return fail(loop);
  auto files = storage::RealFiles::make(**loop, directory);
  if (!files) return fail(files);
  return Place{.loop = std::move(*loop), .files = std::move(*files), .name = path.filename().string()};
}

// `parse` accepts each name, and there is one.
template <class Parse>
Result<> check_names(const std::vector<std::string>& names, const std::string& form, Parse parse) {
  if (names.empty()) return fail(Code::bad_request, "name at least one \"" + form + "\"");
  for (const std::string& name : names) {
    if (const auto parsed = parse(name); !parsed) return fail(parsed);
  }
  return {};
}

constexpr std::uint64_t last_index_max = 4'000'000'000'000'000;  // the ids of sessions need indexes below 2^52

class TemporaryDirectory {
 public:
  TemporaryDirectory() = default;
  ~TemporaryDirectory() {
    std::error_code ignored;
    if (!path_.empty()) std::filesystem::remove_all(path_, ignored);
  }
  TemporaryDirectory(const TemporaryDirectory&) = delete;
  TemporaryDirectory& operator=(const TemporaryDirectory&) = delete;

  Result<std::string> make(const std::string& parent) {
    std::error_code error;
    const std::filesystem::path base =
        parent.empty() ? std::filesystem::temp_directory_path(error) : std::filesystem::absolute(parent, error);
    std::string path = base / "zraft-import-XXXXXX";
    if (!error && ::mkdtemp(path.data()) == nullptr) error.assign(errno, std::generic_category());
    if (error) return fail(Code::io, "cannot create " + path + ": " + error.message() + "; choose another directory");
    return path_ = path;
  }

 private:
  std::string path_;
};

Result<RestoreSource> write_import(storage::Files& files, const ImportOptions& options, node::SnapshotTask write) {
  const std::string directory = "snapshots";
  if (Result<> made = files.make_directory(directory); !made) return fail(made);
  session::SessionTable sessions(false);
  sessions.set_version(versions::newest, options.program_version);
  node::SnapshotTask careful = [&write](node::SnapshotWriter& writer) {
    return node::guarded([&] { return write(writer); }, "the task of the import");
  };
  // The transfer replaces the id and the members.
  const raft::SnapshotMeta meta{.last = {{1}, {std::max<std::uint64_t>(options.last_index, 1)}},
                                .membership = raft::membership_of({{.id = {1}, .peer = options.group.peers.front()}}),
                                .membership_index = {1},
                                .time = {}};
  auto manifest =
      storage::write_snapshot(files, directory, raft::GroupId{1}, options.group.backend, meta,
                              session::with_file(std::move(careful), session::sessions_file, sessions.encode()));
  if (!manifest) return fail(manifest);
  auto opened = storage::open_snapshot_to_send(files, directory, *manifest);
  if (!opened) return fail(opened);
  return RestoreSource{.summary = {}, .manifest = std::move(*manifest), .files = std::move(*opened)};
}

// Runs the loop until the job that `begin` returns has called its callback.
template <class T, class Begin>
Result<T> wait_for(net::EventLoop& loop, Begin begin) {
  Result<T> result = fail(Code::stopped, "the loop ended");
  const auto job = begin([&](Result<T> ended) {
    result = std::move(ended);
    loop.stop();
  });
  loop.run();
  return result;
}

}  // namespace

Result<Backup> take_backup(BackupOptions options) {
  if (Result<> valid = check_names(options.hosts, "host:port", net::parse_address); !valid) return fail(valid);
  auto tls = net::TlsContext::load(options.tls);
  if (!tls) return fail(tls);
  auto place = place_of(options.file);
  if (!place) return fail(place);
  if (Result<> absent = check_absent(*place->files, place->name); !absent) return fail(absent);
  const std::string file = std::exchange(options.file, place->name);
  net::TcpNetwork network(*place->loop, {.tls = std::move(*tls)});
  const auto worker = net::WorkerPool::start(*place->loop, 1);
  if (!worker) return fail(worker);
  auto taken = wait_for<Backup>(*place->loop, [&](auto done) {
    return std::make_unique<BackupJob>(BackupJob::Seams{*place->loop, network, **worker, *place->files},
                                       std::move(options), Random(net::seed_of_the_system()), std::move(done));
  });
  if (taken) taken->file = file;
  return taken;
}

Result<Backup> take_backup_of_disk(const DiskBackupOptions& options) {
  if (options.data_dir.empty() || options.make_machine == nullptr) {
    return fail(Code::bad_request, "a backup of a disk needs data_dir and make_machine");
  }
  const auto place = place_of(options.file);
  if (!place) return fail(place);
  if (Result<> absent = check_absent(*place->files, place->name); !absent) return fail(absent);
  const auto or_data_dir = [&options](const std::string& path) { return path.empty() ? options.data_dir : path; };
  const auto node = directories::open_directories({options.data_dir}, {or_data_dir(options.log_dir)},
                                                  {or_data_dir(options.snapshot_dir)});
  const auto survey = node ? directories::survey(node->hosts, options.group) : fail(node);
  if (!survey) return fail(survey);
  // The copy of a removed member may be the last one.
  const auto chosen = directories::choose(*survey, survey->copies.size() == 1 ? survey->copies.front().entry.peer : "");
  if (!chosen) return fail(chosen);
  const directories::GroupCopy& copy = survey->copies[*chosen];
  TemporaryDirectory temporary;
  const auto directory = temporary.make({});
  const auto scratch = directory ? place_of(*directory + "/any") : fail(directory);
  if (!scratch) return fail(scratch);
  if (Result<> made = scratch->files->make_directory("machine"); !made) return fail(made);
  auto machine = node::guarded([&] { return options.make_machine(copy.entry.backend, *directory + "/machine"); });
  if (!machine) return fail(machine);
  if (*machine == nullptr) return fail(Code::bad_request, "make_machine has returned a null pointer");
  BackupWriter writer(*place->files, place->name, place->name + ".tmp-" + std::to_string(net::seed_of_the_system()),
                      options.group, /*is_unconfirmed=*/true);
  const Result<> written = back_up_copy(node->hosts[copy.host], copy, std::move(*machine), *scratch->files, writer);
  if (!written) return fail(written);
  return summary_of(writer.header(), options.file, writer.bytes(), copy.entry.peer);
}

Result<Backup> describe_backup(const std::string& file) {
  const auto place = place_of(file);
  const auto opened = place ? place->files->open(place->name, storage::OpenMode::read) : fail(place);
  const auto header =
      opened ? read_backup_header(std::bind_front(&storage::File::read, opened->get())) : fail(opened);
  return header ? Result<Backup>(summary_of(*header, file, 0, {})) : fail(header);
}

Result<Backup> verify_backup(const std::string& file) {
  const auto place = place_of(file);
  if (!place) return fail(place);
  const auto backup = open_backup(*place->files, place->name);
  if (!backup) return fail(backup);
  return summary_of((*backup)->header(), file, (*backup)->bytes());
}

Result<> try_restore(const std::string& file, std::unique_ptr<node::StateMachine> machine) {
  const auto place = place_of(file);
  if (!place) return fail(place);
  const auto backup = open_backup(*place->files, place->name);
  if (!backup) return fail(backup);
  return try_restore(**backup, std::move(machine));
}

Result<Restoration> restore_backup(const RestoreOptions& options) {
  if (Result<> valid = check_names(options.peers, "name@host:port", net::parse_peer); !valid) return fail(valid);
  auto tls = net::TlsContext::load(options.tls);
  if (!tls) return fail(tls);
  const auto place = place_of(options.file);
  if (!place) return fail(place);
  const auto backup = open_backup(*place->files, place->name);
  if (!backup && backup.error().code == Code::corrupt) {
    return fail(Code::corrupt,
                backup.error().text + ". Nothing was done; use another copy of the file or an older backup");
  }
  if (!backup) return fail(backup);
  net::TcpNetwork network(*place->loop, {.tls = std::move(*tls)});
  const auto now = std::chrono::duration_cast<std::chrono::microseconds>(
      std::chrono::system_clock::now().time_since_epoch());
  return wait_for<Restoration>(*place->loop, [&](auto done) {
    return std::make_unique<RestoreJob>(*place->loop, network, options, *backup,
                                        static_cast<std::uint64_t>(std::max<std::int64_t>(now.count(), 0)),
                                        Random(net::seed_of_the_system()), std::move(done));
  });
}

Result<> import_group(const ImportOptions& options, node::SnapshotTask write) {
  const client::NewGroup& group = options.group;
  if (Result<> valid = check_names(group.peers, "name@host:port", net::parse_peer); !valid) return valid;
  if (options.last_index >= last_index_max) return fail(Code::bad_request, "last_index must be below 4 * 10^15");
  if (write == nullptr) return fail(Code::bad_request, "the task of the import is empty");
  auto tls = net::TlsContext::load(options.tls);
  if (!tls) return fail(tls);
  TemporaryDirectory temporary;
  const auto directory = temporary.make(options.directory);
  if (!directory) return fail(directory);
  const auto place = place_of(*directory + "/import");
  if (!place) return fail(place);
  Result<RestoreSource> source = write_import(*place->files, options, std::move(write));
  if (!source) return fail(source);
  net::TcpNetwork network(*place->loop, {.tls = std::move(*tls)});
  const RestoreOptions restore{
      .group = group.name, .peers = group.peers, .timeout = options.timeout, .progress = options.progress};
  const auto restored = wait_for<Restoration>(*place->loop, [&](auto done) {
    return std::make_unique<RestoreJob>(*place->loop, network, restore, std::move(*source),
                                        Random(net::seed_of_the_system()), std::move(done));
  });
  return restored ? Result<>() : fail(restored);
}

std::uint64_t quota_in(const net::Reply& reply) {
  const auto* told = std::get_if<net::Data>(&reply.body);
  return told == nullptr ? 0 : Decoder(told->data).u64();
}

// A host that refuses, or does not answer, is reported by the restore itself.
Result<std::uint64_t> quota_for_import(const RestoreOptions& options, const std::string& backend,
                                       std::uint64_t store_memory) {
  if (Result<> valid = check_names(options.peers, "name@host:port", net::parse_peer); !valid) return fail(valid);
  auto tls = net::TlsContext::load(options.tls);
  if (!tls) return fail(tls);
  const auto loop = net::EventLoop::open();
  if (!loop) return fail(loop);
  net::TcpNetwork network(**loop, {.tls = std::move(*tls)});
  client::AsyncClient client(
      **loop, network,
      {.hosts = {net::parse_peer(options.peers.front())->address}, .group = options.group, .name = "zraft restore"},
      Random(net::seed_of_the_system()));
  std::map<std::uint64_t, std::string> peers_by_quota;
  std::size_t unanswered = options.peers.size();
  for (const std::string& peer : options.peers) {
    client.ask(net::parse_peer(peer)->address, net::CheckPeer{options.group, peer, backend},
               (*loop)->now() + options.timeout, [&](const net::Reply& reply) {
                 if (quota_in(reply) != 0) peers_by_quota.emplace(quota_in(reply), peer);
                 if (--unanswered == 0) (*loop)->stop();
               });
  }
  (*loop)->run();
  if (peers_by_quota.empty()) return 0;
  const auto& [quota, peer] = *peers_by_quota.begin();
  if (store_memory <= quota) return quota;
  const std::uint64_t mebibytes = (store_memory >> 20) + 1;
  return fail(Code::too_large,
              "the keys, their history and the small values need " + std::to_string(mebibytes) +
                  " MiB in memory, and " + peer + " has room for " + std::to_string(quota >> 20) +
                  " MiB. Nothing was done. Give each node " + std::to_string(store_memory / quota + 1) +
                  " times its memory, or run `etcdctl compaction` and save a new snapshot");
}

Result<Restoration> restore_import(const RestoreOptions& options, ImportedState state) {
  Result<RestoreSource> source = source_of(std::move(state));
  if (!source) return fail(source);
  source->summary.file = options.file;
  return restore_source(options, std::move(*source));
}

Result<Restoration> restore_source(const RestoreOptions& options, RestoreSource source) {
  if (Result<> valid = check_names(options.peers, "name@host:port", net::parse_peer); !valid) return fail(valid);
  auto tls = net::TlsContext::load(options.tls);
  if (!tls) return fail(tls);
  const auto loop = net::EventLoop::open();
  if (!loop) return fail(loop);
  net::TcpNetwork network(**loop, {.tls = std::move(*tls)});
  return wait_for<Restoration>(**loop, [&](auto done) {
    return std::make_unique<RestoreJob>(**loop, network, options, std::move(source), Random(net::seed_of_the_system()),
                                        std::move(done));
  });
}

}  // namespace zraft::backup
