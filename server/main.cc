// SPDX-License-Identifier: Apache-2.0
//
// zraftd: reads the settings and runs a host with the built-in backends until a signal arrives or the disk fails.
// Documented in docs/operations.md.
#include <sys/resource.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "server/certificates.h"
#include "server/cluster_start.h"
#include "server/command_line.h"
#include "server/heap_trimmer.h"
#include "server/log_lines.h"
#include "server/memory_monitor.h"
#include "server/memory_limit.h"
#include "server/memory_settings.h"
#include "server/port_opener.h"
#include "server/rehearsal.h"
#include "server/reload.h"
#include "server/running_etcd.h"
#include "server/systemd.h"
#include "server/wording.h"
#include "zraft/etcd/front_end.h"
#include "zraft/etcd/group/notes.h"
#include "zraft/etcd/version.h"
#include "zraft/host/embed.h"
#include "zraft/host/host.h"
#include "zraft/host/host_memory.h"
#include "zraft/http/admin_server.h"
#include "zraft/machines/memory_kv.h"
#include "zraft/machines/rocksdb_kv.h"
#include "zraft/machines/store/value_cache.h"
#include "zraft/net/standard_descriptors.h"
#include "zraft/net/tls.h"

namespace {

using namespace zraft;
using server::CommandLine;

constexpr int exit_failed = 1;
constexpr int exit_settings = 2;
constexpr Duration port_retry_pause = Duration::seconds(1);

void print(const std::string& text) { std::fwrite(text.data(), 1, text.size(), stdout); }

int refuse(const std::vector<std::string>& problems) {
  for (const std::string& problem : problems) std::fprintf(stderr, "zraftd: %s\n", problem.c_str());
  return exit_settings;
}

// Each connection needs a file descriptor, and the soft limit is often needlessly low, so it is raised. If the hard
// limit is too low as well, clients get half of it. The rest is for the log and other nodes.
void fit_into_limit_of_files(host::Options& options, const LogSink& log) {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  (void)::setrlimit(RLIMIT_NOFILE, &limit);
  if (options.client_links_max <= limit.rlim_max / 2) return;
  options.client_links_max = limit.rlim_max / 2;
  options.greeting_links_max = std::min<std::size_t>(options.greeting_links_max, limit.rlim_max / 8);
  log(LogLevel::warning, "client_links_max is reduced to " + std::to_string(options.client_links_max) +
                             ", half of the open files limit of this process; raise that limit (ulimit -n)");
}

// What serves the other ports. The keeper is the last member, because its thread sets the others.
struct FrontEnds {
  std::shared_ptr<net::TlsContext> etcd_tls;  // null: the etcd port uses the certificates of the host
  std::unique_ptr<http::AdminServer> admin;
  std::unique_ptr<etcd::FrontEnd> etcd;
  std::mutex opening;       // the etcd port may open before or after the member is ready
  bool has_member = false;  // that is ready
  std::optional<server::PortOpener> port_opener;
};

// `given`: the settings before they got their defaults. Fails only with the setting ports_required.
Result<> start_front_ends(FrontEnds& ends, const server::Settings& given, const server::Settings& fitted,
                          host::EmbeddedHost& host, const http::RecentLog& recent_log, const LogSink& log) {
  server::Settings settings = server::in_force(given);
  settings.etcd = fitted.etcd;
  const std::shared_ptr<node::MemoryAccount> account = fitted.host.host.memory->account;
  const std::string scheme = host.tls() != nullptr ? "https://" : "http://";
  const std::vector directories{settings.host.data_dir, settings.host.log_dir, settings.host.snapshot_dir};
  const health::EtcdNotes notes{etcd::first_term_of, etcd::public_id_of};
  std::optional<http::NodeMonitor::Options> monitor;
  if (settings.admin_listen == "none") monitor = {.directories = directories, .log = &recent_log, .notes = notes};
  const auto open_admin = [&, settings, scheme, directories, notes,
                           limits = server::admin_limits_of(account)]() -> Result<> {
    auto admin = http::AdminServer::start({.listen = settings.admin_listen,
                                           .directories = directories,
                                           .log = log,
                                           .limits = limits,
                                           .election_timeout = settings.host.host.election_timeout,
                                           .etcd_tls = ends.etcd_tls,
                                           .notes = notes},
                                          host, recent_log);
    if (!admin) return fail(admin);
    ends.admin = std::move(*admin);
    log(LogLevel::info, "dashboard and metrics: " + scheme + ends.admin->address());
    return {};
  };
  const auto open_etcd = [&, settings, account, monitor]() -> Result<> {
    const LogSink header_log = settings.logs_etcd_headers ? server::log_to_stderr(server::LogFormat::text) : nullptr;
    auto front_end = etcd::FrontEnd::start({.listen = settings.etcd_listen,
                                            .directory = settings.host.data_dir,
                                            .limits = settings.etcd,
                                            .log = log,
                                            .metrics_listen = settings.etcd_metrics_listen,
                                            .has_json = settings.has_etcd_json,
                                            .cluster = settings.cluster,
                                            .tls = ends.etcd_tls,
                                            .auth = settings.auth,
                                            .header_log = header_log,
                                            .memory = account,
                                            .election_timeout = settings.host.host.election_timeout,
                                            .monitor = monitor,
                                            // Only then has the node no other group, whose status is not for clients.
                                            .shows_monitor_to_clients = settings.host.host.serves_only_peers},
                                           host);
    if (!front_end) return fail(front_end);
    const std::lock_guard lock(ends.opening);
    ends.etcd = std::move(*front_end);
    if (ends.has_member) ends.etcd->await_ready([] {});
    for (const net::Url& url : ends.etcd->urls()) log(LogLevel::info, "API of etcd: " + net::to_text(url));
    for (const net::Url& url : ends.etcd->metrics_urls()) log(LogLevel::info, "probes of etcd: " + net::to_text(url));
    return {};
  };
  std::vector<server::PortOpener::Port> ports;
  if (settings.admin_listen != "none") ports.push_back({"admin", !given.admin_listen.empty(), open_admin});
  if (settings.etcd_listen != "none") ports.push_back({"etcd", !given.etcd_listen.empty(), open_etcd});
  if (settings.are_ports_required) {
    for (const server::PortOpener::Port& port : std::exchange(ports, {})) {
      if (Result<> opened = port.open(); !opened) return opened;
    }
  }
  // The setting keeps the name of a host, which a certificate may need. It is empty if it has port 0.
  const auto report = [&ends, &host, named = settings.host.host.etcd_address](const std::string& problem) {
    const std::string address = ends.etcd == nullptr ? "" : named.empty() ? ends.etcd->address() : named;
    host::Host::Ports open{.etcd_address = address, .problem = problem};
    const auto tls = ends.etcd_tls != nullptr ? ends.etcd_tls : host.tls();
    if (tls) open.is_in_certificate = [tls](const auto& one) { return tls->is_valid_for(one); };
    host.post([open](host::Host& running) { running.set_ports(open); });
  };
  ends.port_opener.emplace(std::move(ports), port_retry_pause, log, report);
  return {};
}

std::shared_ptr<machines::ValueCache> value_cache_of(const std::shared_ptr<node::MemoryAccount>& account) {
  const auto limit = static_cast<std::size_t>(account->limit());
  const std::size_t most = std::min(limit / 32, machines::value_cache_bytes_default);
  const node::Allowance bytes(account, {.kind = node::MemoryKind::caches, .eighths = 1, .most = most});
  return std::make_shared<machines::ValueCache>(bytes, limit / 2);
}

host::Backends built_in_backends(const server::Settings& settings, const std::shared_ptr<machines::ValueCache>& cache) {
  using Machine = Result<std::unique_ptr<node::StateMachine>>;
  const machines::KvLimits& limits = settings.kv;
  const node::Allowance long_reads(settings.host.host.memory->account, {.kind = node::MemoryKind::answers});
  const auto in_memory = [&](auto revisions) {
    return [=] { return std::make_unique<machines::MemoryKv>(limits, revisions, cache, long_reads); };
  };
  const auto memory = static_cast<std::size_t>(settings.host.host.memory->account->limit());
  const auto blocks = machines::make_rocks_cache(std::min(memory / 16, std::size_t{256} << 20));
  return {{"memory", in_memory(machines::Revisions::index)},
          {"memory-counted", in_memory(machines::Revisions::counted)},
          {"rocksdb", [limits, blocks](const host::MachinePlace& place) -> Machine {
             return machines::RocksKv::open_with(place.directory, limits, blocks);
           }}};
}

// Scripts of etcd's users wait for these two lines. Bitnami's takes the first one to mean that the node is a member.
void say_ready(const net::PeerStatus& member, const LogSink& log) {
  const bool has_peers = member.membership.voters.size() > 1 || !member.is(net::MemberRole::leader);
  if (has_peers) log(LogLevel::info, "established TCP streaming connection with remote peer");
  log(LogLevel::info, "ready to serve client requests (zraft " ZRAFT_VERSION ")");
}

// Stops a node whose disk works.
void stop_gently(FrontEnds& ends, host::EmbeddedHost& host, const LogSink& log) {
  if (ends.etcd != nullptr) ends.etcd->drain_clients();
  log(LogLevel::info, "zraftd hands its leadership to other nodes");
  host.hand_over();
  // The last requests still need this host.
  ends.admin.reset();
  ends.etcd.reset();
  log(LogLevel::info, "zraftd stops");
}

int serve(server::Settings& settings, const server::Settings& given, const http::RecentLog& recent_log,
          const LogSink& log) {
  const std::shared_ptr<node::MemoryAccount> account = settings.host.host.memory->account;
  const auto cache = value_cache_of(account);
  const server::MemoryMonitor memory(
      account, {.follows_limit = settings.memory_bytes_max == 0, .give_way = [cache] { cache->shrink(); }, .log = log});
  const bool has_cluster = !settings.cluster.initial_cluster.empty();
  const auto cannot_start = [&](const Error& why) {
    log(LogLevel::error, "zraftd cannot start: " + server::with_advice(why, settings));
    return exit_failed;
  };
  auto candidacy = server::prepare_cluster(settings, log);
  if (!candidacy) return cannot_start(candidacy.error());
  auto etcd_tls = server::prepare_certificates(settings, log);
  if (!etcd_tls) return cannot_start(etcd_tls.error());
  // A member that fails is in the log and the status. The node must keep running, so that it can be repaired.
  settings.host.host.on_member = [](const host::MemberEvent&) {};
  if (has_cluster) settings.host.host.initial_nodes = server::other_nodes_of(*candidacy);
  auto started = host::EmbeddedHost::start(settings.host, built_in_backends(settings, cache), log);
  if (!started) return cannot_start(started.error());
  host::EmbeddedHost& host = **started;
  if (has_cluster) server::announce_candidacy(*candidacy, host);
  std::atomic<bool> is_ready = !has_cluster;
  FrontEnds ends;
  ends.etcd_tls = std::move(*etcd_tls);
  if (const auto opened = start_front_ends(ends, given, settings, host, recent_log, log); !opened) {
    return cannot_start(opened.error());
  }
  const auto on_ready = [&](const net::PeerStatus& member) {
    auto tell = [&is_ready, &log, member] {
      say_ready(member, log);
      is_ready = true;
    };
    const std::lock_guard lock(ends.opening);
    ends.has_member = true;
    ends.etcd == nullptr ? tell() : ends.etcd->await_ready(tell);
  };
  auto cluster = has_cluster ? server::ClusterThread::start(settings, std::move(*candidacy), host, {on_ready, log})
                             : std::unique_ptr<server::ClusterThread>();
  if (!cluster) return cannot_start(cluster.error());
  const std::jthread systemd = server::notify_systemd(host, is_ready);
  const Result<> ended = host.wait();
  const Result<> kept = has_cluster ? (*cluster)->stop() : Result<>();
  ends.port_opener.reset();
  if (ended) {
    stop_gently(ends, host, log);
  } else {
    log(LogLevel::error, "zraftd stops, because its disk failed: " + ended.error().text);
  }
  host.stop();
  if (!kept) log(LogLevel::error, "zraftd cannot go on: " + kept.error().text);  // last, where people look
  // A supervisor should not restart a node whose member was removed.
  return ended && (kept || kept.error().code == Code::not_found) ? 0 : exit_failed;
}

int run(const std::vector<std::string>& arguments, const CommandLine& asked) {
  const server::Settings& given = asked.settings;
  server::Settings settings = server::in_force(given);
  // Without these signals, the write fails with an error code.
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGXFSZ, SIG_IGN);
  server::OnHangup::block();

  const auto output = server::log_to(settings.log_outputs, settings.log_format);
  if (!output) return refuse({output.error().text});
  ::umask(077);  // for the files of RocksDB
  http::RecentLog recent_log;
  std::atomic<LogLevel> log_level = settings.log_level;
  const LogSink log = [&recent_log, &log_level, &output, &given](LogLevel level, std::string_view text) {
    recent_log.add(level, text);
    if (level >= log_level) (*output)(level, server::in_terms_of(given, text));
  };
  const server::OnHangup on_hangup([&log, &log_level, &arguments, running = settings]() mutable {
    const server::Reread result = server::reread(arguments, running);
    log_level = running.log_level = result.log_level;
    log(result.line_level, result.line);
  });
  log(LogLevel::info, "zraftd " ZRAFT_VERSION " starts as " + settings.host.host.name);
  for (const std::string& note : asked.notes) log(LogLevel::warning, note);
  const std::uint64_t memory = given.memory_bytes_max != 0 ? given.memory_bytes_max : server::usable_memory();
  std::vector<std::string> notes;
  auto fitted = server::fit_into_memory(std::move(settings), memory, notes);
  if (!fitted) return refuse({fitted.error().text});
  for (const std::string& note : notes) log(LogLevel::warning, note);
  settings = std::move(*fitted);
  fit_into_limit_of_files(settings.host.host, log);
  if (settings.host.host.sync_mode != node::SyncMode::durable) {
    log(LogLevel::warning, "log_sync_mode is not durable: a power failure can lose acknowledged writes");
  }
  settings.host.host.check_laws = ZRAFT_CHECK_LAWS;
  settings.host.catch_signals = true;
  settings.host.host.etcd_address.clear();  // until the port is open
  return serve(settings, given, recent_log, log);
}

int rehearse(const CommandLine& asked, std::uint64_t memory) {
  std::signal(SIGPIPE, SIG_IGN);
  std::vector<std::string> notes = asked.notes;
  if (asked.settings.memory_bytes_max != 0) memory = asked.settings.memory_bytes_max;
  const auto settings = server::fit_into_memory(server::in_force(asked.settings), memory, notes);
  if (!settings) return refuse({settings.error().text});
  const auto tell = [](const server::Finding& finding) {
    constexpr std::array<const char*, 3> labels{"ok       ", "warning  ", "PROBLEM  "};
    print(labels.at(static_cast<std::size_t>(finding.kind)) + finding.text + "\n");
    std::fflush(stdout);
  };
  for (const std::string& note : notes) tell({server::Finding::Kind::warning, note});
  const bool asks_for_hashes = asked.action == CommandLine::Action::rehearse_with_hashes;
  return server::rehearse(*settings, tell, {.asks_for_hashes = asks_for_hashes}) ? 0 : exit_failed;
}

}  // namespace

int main(int argc, char** argv) {
  net::reserve_standard_descriptors();
  server::refuse_huge_pages();
  std::vector<std::string> arguments(argv + 1, argv + argc);
  std::optional<server::RunningEtcd> running;
  if (!arguments.empty() && arguments.front() == "rehearse") {
    const bool asks_for_hashes = std::erase(arguments, "--hashes") != 0;
    if (arguments.size() != 2) {
      return refuse({"rehearse takes the id of one running etcd: zraftd rehearse [--hashes] PID"});
    }
    server::yield_memory_to_etcd();
    auto imitated = server::imitate_process(arguments.back());
    if (!imitated) return refuse({imitated.error().text});
    running = std::move(*imitated);
    arguments = {"etcd", asks_for_hashes ? "--rehearse-with-hashes" : "--rehearse"};
    arguments.insert(arguments.end(), running->flags.begin(), running->flags.end());
  } else if (std::filesystem::path(argv[0]).filename() == "etcd") {
    arguments.insert(arguments.begin(), "etcd");
  }
  CommandLine asked = server::parse_command_line(arguments);
  if (asked.action == CommandLine::Action::show_help) {
    print(asked.help);
    return 0;
  }
  if (asked.action == CommandLine::Action::show_version) {
    print("zraftd " ZRAFT_VERSION "\n");
    return 0;
  }
  if (asked.action == CommandLine::Action::show_etcd_version) {
    print(std::string("etcd Version: ") + etcd::etcd_version +
          "\nThis is zraft " ZRAFT_VERSION ", with the settings and the API of etcd.\n");
    return 0;
  }
  const Result<> has_same_files = running ? server::check_same_files(*running, asked.settings) : Result<>();
  if (!has_same_files) return refuse({has_same_files.error().text});
  if (!asked.problems.empty()) return refuse(asked.problems);
  if (const auto warning = running.and_then(server::warning_of_system_files)) asked.notes.push_back(*warning);
  for (const std::string& door : server::open_doors_of(asked.settings)) {
    asked.notes.push_back(server::in_terms_of(asked.settings, door));
  }
  switch (asked.action) {
    case CommandLine::Action::check_config:
      for (const std::string& note : asked.notes) std::fprintf(stderr, "zraftd: warning: %s\n", note.c_str());
      print("zraftd: the settings are valid\n");
      return 0;
    case CommandLine::Action::print_config: print(server::to_toml(server::in_force(asked.settings))); return 0;
    case CommandLine::Action::rehearse:
    case CommandLine::Action::rehearse_with_hashes:
      server::yield_memory_to_etcd();
      return rehearse(asked, running ? running->memory : server::usable_memory());
    default: return run(arguments, asked);
  }
}
