// SPDX-License-Identifier: Apache-2.0
//
// See archiver.h.
#include "cli/archiver.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <format>
#include <functional>
#include <mutex>
#include <thread>
#include <utility>

#include "cli/connecting.h"
#include "cli/dates.h"
#include "cli/places.h"
#include "cli/printing.h"
#include "cli/server_stores.h"
#include "zraft/client/client.h"
#include "zraft/monitoring/metrics_text.h"
#include "zraft/net/system_seed.h"
#include "zraft/net/tcp_network.h"
#include "zraft/net/worker_pool.h"

namespace zraft::cli {
namespace {

constexpr std::chrono::milliseconds start_pause(200);
constexpr Duration complaint_pause = Duration::seconds(10);
constexpr Duration report_pause = Duration::milliseconds(250);
constexpr unsigned stop_seconds_max = 8;  // container runtimes send SIGKILL 10 s after SIGTERM

void log_line(LogLevel level, std::string_view text) {
  print_problem(std::format("{} {} {}\n", iso_text_of(present_date()), name_of(level), text));
}

double in_seconds(Duration duration) { return static_cast<double>(duration.ns) / 1e9; }

// Passes the archiver's latest report to the thread that serves the metrics. metrics() adds the age of the report to
// each lag, so the lags keep growing if the archiver hangs.
class SharedReport {
 public:
  void set(archive::ArchiverReport report) {
    const std::scoped_lock lock(mutex_);
    report_ = std::move(report);
    set_at_ = present_date();
  }
  [[nodiscard]] std::string metrics() {
    const std::scoped_lock lock(mutex_);
    const archive::Date now = present_date();
    archive::ArchiverReport aged = report_;
    aged.lag = aged.lag + (now - set_at_);
    for (archive::ArchiverReport::Group& group : aged.groups) group.lag = group.lag + (now - set_at_);
    return metrics_of(aged, now);
  }

 private:
  std::mutex mutex_;
  archive::ArchiverReport report_;
  archive::Date set_at_ = present_date();
};

// Repeats `attempt` for as long as it fails with the error code `passing`, and returns the first other result. The
// server that `attempt` contacts may start later than this process.
template <class Attempt>
auto until_reachable(Code passing, const Attempt& attempt) {
  for (archive::Date complained;; std::this_thread::sleep_for(start_pause)) {
    auto result = attempt();
    if (result || result.error().code != passing) return result;
    if (present_date() - complained < complaint_pause) continue;
    complained = present_date();
    log_line(LogLevel::error, "nothing is archived yet: " + result.error().text);
  }
}

// Checks that a node answers. Returns the role in which the archiver must connect, normally that of an outside client.
// But nodes that run with etcd's flags accept only other nodes on their zraft port. With such nodes, the archiver
// connects as a node, using a member's certificate.
Result<net::Origin> probe_nodes(Command& command) {
  auto loaded = load_certificates(command);
  if (!loaded) {
    // Try to load the certificates for checks by address instead of node name. If that works, they are meant for nodes
    // that run with etcd's flags. Those nodes may just be down, so return all_failed, which makes the caller retry.
    Command by_address = command;
    by_address.tls_identity = TlsIdentity::address;
    return fail(load_certificates(by_address) ? Code::all_failed : loaded.error().code, loaded.error().text);
  }
  command.loaded_tls = std::move(*loaded);
  const auto client = client::Client::connect(settings_of(command, ""));
  if (!client) return fail(client);
  const std::vector<client::MemberStatus> rows = (*client)->status(command.timeout);
  const auto answers = [](const client::MemberStatus& row) { return row.error.code == Code::ok; };
  const auto is_of_etcd = [](const client::MemberStatus& row) { return row.status.serves_only_peers; };
  if (!rows.empty() && std::ranges::none_of(rows, answers)) return fail(Code::all_failed, rows.front().error.text);
  return std::ranges::any_of(rows, is_of_etcd) ? net::Origin::node : net::Origin::outside;
}

void exit_at_alarm(int /*signal*/) {
  constexpr std::string_view text = "zraft: the archive does not answer, and may lack the last writes\n";
  static_cast<void>(!::write(STDERR_FILENO, text.data(), text.size()));
  ::_exit(static_cast<int>(Exit::unreachable));
}

Result<> archive_until_signal(const Command& command, archive::ArchiverSettings settings, archive::ObjectStore& store,
                              const archive::Volume& past, SharedReport& shared) {
  const auto opened = net::EventLoop::open();
  const auto worker = opened ? net::WorkerPool::start(**opened, archive::worker_threads) : fail(opened);
  if (!worker) return fail(worker);
  net::EventLoop& loop = **opened;
  net::TcpNetwork network(loop, {.tls = command.loaded_tls});
  archive::Archiver archiver(
      {.loop = loop, .network = network, .worker = **worker, .store = store, .calendar = present_date, .log = log_line},
      std::move(settings), past, Random(net::seed_of_the_system()));
  std::function<void()> report = [&] {
    shared.set(archiver.report());
    loop.wake_at(loop.now() + report_pause, [&report] { report(); });
  };
  report();
  bool is_stopping = false;
  const Result<> listens = loop.on_signal([&](int /*signal*/) {
    if (std::exchange(is_stopping, true)) return;
    std::signal(SIGALRM, exit_at_alarm);
    ::alarm(stop_seconds_max);
    archiver.stop([&loop] { loop.stop(); });
  });
  if (listens) loop.run();
  return listens;
}

}  // namespace

std::string metrics_of(const archive::ArchiverReport& report, archive::Date now) {
  using Group = archive::ArchiverReport::Group;
  monitoring::Metrics metrics;
  const auto add_age = [&](const char* name, const char* help, archive::Date Group::* date) {
    metrics.begin(name, "gauge", help);
    for (const Group& group : report.groups) {
      if (group.*date != archive::Date{}) metrics.sample({{"group", group.name}}, in_seconds(now - group.*date));
    }
  };
  metrics.begin("zraft_archive_lag_seconds", "gauge",
                "The archive has all writes of all groups that are older than this.");
  metrics.sample({}, in_seconds(report.lag));
  metrics.begin("zraft_archive_group_lag_seconds", "gauge", "The same for one group.");
  for (const Group& group : report.groups) metrics.sample({{"group", group.name}}, in_seconds(group.lag));
  add_age("zraft_archive_newest_write_age_seconds", "Age of the newest archived write. It grows in an idle group.",
          &Group::last_write);
  add_age("zraft_archive_full_backup_age_seconds", "Age of the newest full backup.", &Group::last_full);
  metrics.begin("zraft_archive_gaps_total", "counter",
                "Times that the nodes had dropped entries which the archive lacks.");
  for (const Group& group : report.groups) metrics.sample({{"group", group.name}}, group.gaps);
  metrics.begin("zraft_archive_silent_nodes", "gauge", "Nodes that do not answer. They may have unknown groups.");
  metrics.sample({}, std::uint64_t{report.silent_nodes});
  metrics.begin("zraft_archive_failures_total", "counter", "Failed writes, full backups and prunings; lost objects.");
  metrics.sample({}, report.failures);
  metrics.begin("zraft_archive_written_bytes_total", "counter", "Bytes written to the archive.");
  metrics.sample({}, report.bytes_written);
  return metrics.take();
}

Outcome run_archiver(Command command, const Archive& wanted) {
  end_at_signals(0);
  command.group.clear();
  if (!is_url(wanted.place)) ::mkdir(wanted.place.c_str(), S_IRWXU);
  if (!is_url(wanted.place) && ::access(wanted.place.c_str(), W_OK) != 0) {
    return failed(
        command, {.code = Code::io,
                  .text = "cannot write to " + wanted.place + "; create the directory, and let this user write to it"});
  }
  const Result<Folder> folder = open_folder(command, wanted.place, log_line);
  if (!folder) return failed(command, folder.error());
  SharedReport shared;
  const auto server = wanted.metrics_listen.empty()
                          ? nullptr
                          : serve_metrics(wanted.metrics_listen, [&shared] { return shared.metrics(); });
  if (!server) return failed(command, server.error());
  const auto origin = until_reachable(Code::all_failed, [&command] { return probe_nodes(command); });
  const auto past =
      origin ? until_reachable(Code::io, [&folder] { return archive::read_past(*folder->store); }) : fail(origin);
  if (!past) return failed(command, past.error());
  archive::ArchiverSettings settings{.hosts = command.hosts,
                                     .interval = wanted.interval,
                                     .keep_for = wanted.keep_for,
                                     .bytes_per_second = wanted.bytes_per_second,
                                     .timeout = command.timeout,
                                     .origin = *origin};
  if (wanted.full_every != Duration{}) settings.full_every = wanted.full_every;
  log_line(LogLevel::info,
           std::format("{} the archive {}", past->name.empty() ? "begins" : "continues", folder->store->place_of("")));
  const Result<> ended = archive_until_signal(command, std::move(settings), *folder->store, *past, shared);
  if (ended) log_line(LogLevel::info, "has stopped");
  return ended ? Outcome{} : failed(command, ended.error());
}

}  // namespace zraft::cli
