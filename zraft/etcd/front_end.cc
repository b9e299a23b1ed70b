// SPDX-License-Identifier: Apache-2.0
//
// See front_end.h. Connects the parts with the real loop and network.
#include "zraft/etcd/front_end.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <fstream>
#include <future>
#include <optional>
#include <thread>
#include <utility>

#include "zraft/etcd/calls/auth_calls.h"
#include "zraft/etcd/calls/cluster_calls.h"
#include "zraft/etcd/calls/gates.h"
#include "zraft/etcd/calls/health_calls.h"
#include "zraft/etcd/calls/key_value_calls.h"
#include "zraft/etcd/calls/lease_calls.h"
#include "zraft/etcd/calls/lock_calls.h"
#include "zraft/etcd/calls/member_calls.h"
#include "zraft/etcd/calls/node_health.h"
#include "zraft/etcd/calls/node_metrics.h"
#include "zraft/etcd/calls/range_stream.h"
#include "zraft/etcd/calls/snapshot_calls.h"
#include "zraft/etcd/calls/watch_calls.h"
#include "zraft/etcd/group/group_client.h"
#include "zraft/etcd/transport/service.h"
#include "zraft/host/embedded_access.h"
#include "zraft/host/embedded_network.h"
#include "zraft/http/port.h"
#include "zraft/net/address.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/system_seed.h"
#include "zraft/net/wire.h"
#include "zraft/net/worker_pool.h"

namespace zraft::etcd {
namespace {

// The file is not synced: if it is lost, the members that run tell their addresses again.
std::unique_ptr<ClientUrls> load_client_urls(GroupClient& group, const std::string& directory) {
  if (directory.empty()) return std::make_unique<ClientUrls>(group, "", [](const std::string&) { return true; });
  const std::string path = directory + "/etcd_addresses";
  std::string saved(std::size_t{64} << 10, '\0');
  std::ifstream old(path);
  old.read(saved.data(), std::ssize(saved));
  saved.resize(static_cast<std::size_t>(old.gcount()));
  return std::make_unique<ClientUrls>(group, saved, [path](const std::string& text) {
    const std::string temporary = path + ".new";
    std::ofstream file(temporary);
    file << text;
    file.close();
    return !file.fail() && std::rename(temporary.c_str(), path.c_str()) == 0;
  });
}

Limits limits_of_transport(const PortLimits& port) {
  constexpr std::size_t message_overhead = std::size_t{512} << 10;  // as in etcd
  Limits limits;
  limits.connections = port.connections;
  limits.calls_per_connection = port.calls_per_connection;
  limits.streams = port.streams;
  limits.request_bytes = port.request_bytes;
  limits.message_bytes = port.request_bytes + message_overhead;
  return limits;
}

void look_at_certificates(node::Loop& loop, const std::shared_ptr<net::TlsContext>& tls) {
  constexpr Duration pause = Duration::seconds(5);
  tls->look_at_files(loop.now());
  loop.wake_at(loop.now() + pause, [&loop, tls] { look_at_certificates(loop, tls); });
}

std::vector<std::string> own_names_of(const std::vector<net::Url>& urls) {
  std::array<char, 256> machine{};
  ::gethostname(machine.data(), machine.size() - 1);
  std::vector<std::string> names{machine.data()};
  for (const net::Url& url : urls) {
    if (const auto address = net::parse_address(url.address)) names.push_back(address->host);
  }
  return names;
}

}  // namespace

// The thread is the last member, so it stops first.
struct FrontEnd::World {
  [[nodiscard]] Result<> open_ports(const Options& options, host::EmbeddedHost& host, ServiceOptions service,
                                    Methods methods);
  void connect_group(const Options& options, host::EmbeddedHost& host);
  [[nodiscard]] Result<> prepare_logins(const AuthSettings& settings);

  std::unique_ptr<net::EventLoop> loop;
  std::unique_ptr<host::EmbeddedNetwork> network;
  std::unique_ptr<host::EmbeddedAccess> access;
  std::unique_ptr<GroupClient> group;
  std::unique_ptr<Credentials> credentials;
  std::unique_ptr<net::WorkerPool> hashers;
  std::unique_ptr<HashQueue> hashes;
  std::unique_ptr<PagedReads> reads;
  std::unique_ptr<WatchHub> watches;
  std::unique_ptr<LeaseClock> leases;
  std::unique_ptr<ClientUrls> urls;
  std::unique_ptr<NodeHealth> health;
  std::unique_ptr<NodeMetrics> metrics;
  std::unique_ptr<http::Port> port;
  Service* api = nullptr;                    // the service of `port`
  std::unique_ptr<http::Port> metrics_port;  // null: no separate metrics port
  std::optional<net::LoopThread> thread;
};

// The metrics port is the same service without methods, so it has all pages, and connections of its own.
Result<> FrontEnd::World::open_ports(const Options& options, host::EmbeddedHost& host, ServiceOptions service,
                                     Methods methods) {
  http::PortOptions wanted{.name = "etcd API",
                           .listen = options.listen,
                           .tls = options.tls != nullptr ? options.tls : host.tls(),
                           .has_http2 = true,
                           .log = options.log,
                           .has_roles = host.tls() != nullptr && host.tls()->names_nodes()};
  if (options.tls != nullptr) loop->post([this, tls = options.tls] { look_at_certificates(*loop, tls); });
  service.is_held = !options.cluster.initial_cluster.empty();
  auto made = std::make_unique<Service>(*loop, service, std::move(methods));
  api = made.get();
  auto opened = http::Port::open(wanted, *loop, std::move(made));
  if (!opened) return fail(opened);
  port = std::move(*opened);
  if (options.metrics_listen.empty()) return {};
  wanted.name = "metrics port";
  wanted.listen = options.metrics_listen;
  service.has_json = false;
  service.is_held = false;
  service.instead = [](std::string_view) { return "this port serves only probes and metrics; use a client URL"; };
  opened = http::Port::open(wanted, *loop, std::make_unique<Service>(*loop, std::move(service), Methods()));
  if (!opened) return fail(opened);
  metrics_port = std::move(*opened);
  return {};
}

void FrontEnd::World::connect_group(const Options& options, host::EmbeddedHost& host) {
  network = std::make_unique<host::EmbeddedNetwork>(host, *loop);
  access = std::make_unique<host::EmbeddedAccess>(host, *loop);
  const auto authorise = [this](const node::Principal& client, std::string from, net::RequestBody request,
                                std::move_only_function<void(Result<GroupClient::Audited>)> then) {
    access->check(client, std::move(from), std::move(request),
                  [then = std::move(then)](Result<host::EmbeddedAccess::Allowed> may) mutable {
                    then(may ? Result<GroupClient::Audited>(std::move(may->audited)) : fail(may));
                  });
  };
  const auto allows_all_keys = [this, name = options.group] { return access->allows_all_keys(name); };
  const auto identify = [this](const Answers& call) { return credentials->caller_of(call); };
  group =
      std::make_unique<GroupClient>(*loop, *network,
                                    GroupClient::Options{.own_address = host.address(),
                                                         .name = options.group,
                                                         .tls = host.tls(),
                                                         .raises_alarm = options.cluster.quota_bytes != 0,
                                                         .needs_own_member = !options.cluster.initial_cluster.empty(),
                                                         .authorise = authorise,
                                                         .allows_all_keys = allows_all_keys,
                                                         .identify = identify},
                                    Random(net::seed_of_the_system()));
  network->set_own([this](const std::string& address) {
    return group->has_member() && group->member().peer.ends_with("@" + address);
  });
}

// Logins get a quarter of the processors, from one to eight threads.
Result<> FrontEnd::World::prepare_logins(const AuthSettings& settings) {
  auto jwt = Credentials::load_jwt(settings);
  if (!jwt) return fail(jwt);
  credentials = std::make_unique<Credentials>(*group, settings, std::move(*jwt));
  const std::size_t threads = std::clamp(std::thread::hardware_concurrency() / 4, 1U, 8U);
  auto pool = net::WorkerPool::start(*loop, threads);
  if (!pool) return fail(pool);
  hashers = std::move(*pool);
  hashes = std::make_unique<HashQueue>(*hashers, threads);
  return {};
}

FrontEnd::FrontEnd(std::unique_ptr<World> world) : world_(std::move(world)) {}

FrontEnd::~FrontEnd() { world_->thread.reset(); }

void FrontEnd::await_ready(std::move_only_function<void()> then) {
  world_->loop->post([this, then = std::move(then)]() mutable {
    world_->group->await_ready([this, then = std::move(then)]() mutable {
      world_->api->release();
      then();
    });
  });
}

void FrontEnd::send_away() {
  std::promise<void> done;
  world_->loop->post([this, &done] {
    world_->watches->say_farewell();
    world_->port->send_away([&done] { done.set_value(); });
  });
  done.get_future().wait();
}

const std::string& FrontEnd::address() const { return world_->port->address(); }

const std::vector<net::Url>& FrontEnd::urls() const { return world_->port->urls(); }

std::vector<net::Url> FrontEnd::metrics_urls() const {
  return world_->metrics_port == nullptr ? std::vector<net::Url>() : world_->metrics_port->urls();
}

Result<std::unique_ptr<FrontEnd>> FrontEnd::start(const Options& options, host::EmbeddedHost& host) {
  const auto listen = http::urls_of(options.listen, false);
  if (!listen) return fail(listen);
  auto world = std::make_unique<World>();
  auto loop = net::EventLoop::open();
  if (!loop) return fail(loop);
  world->loop = std::move(*loop);
  world->connect_group(options, host);
  if (const Result<> prepared = world->prepare_logins(options.auth); !prepared) return fail(prepared);
  world->reads = std::make_unique<PagedReads>(*world->group);
  world->watches = std::make_unique<WatchHub>(*world->group, WatchHubOptions{.log = options.log});
  world->leases = std::make_unique<LeaseClock>(*world->group);
  world->urls = load_client_urls(*world->group, options.directory);
  world->health = std::make_unique<NodeHealth>(*world->group);

  Methods methods;
  add_key_value_calls(methods, *world->group, *world->reads,
                      {.operations = static_cast<int>(options.limits.operations)});
  add_range_stream(methods, *world->group, *world->reads);
  add_watch_calls(methods, *world->group, *world->watches, {.progress_interval = options.limits.progress_interval});
  add_lease_calls(methods, *world->group, *world->leases);
  add_lock_calls(methods, *world->group, *world->watches);
  add_cluster_calls(methods, *world->group, *world->reads);
  add_member_calls(methods, *world->group, *world->urls, options.cluster);
  add_snapshot_calls(methods, *world->group);
  add_auth_calls(methods, *world->group, *world->credentials, *world->hashes, options.log);
  add_gates(methods, *world->group);
  const auto problem = [&group = *world->group] { return group.leader_problem(); };
  const auto health = [&node = *world->health] { return node.now(); };
  add_health_calls(methods, *world->loop, [health] { return std::string(health().problem()); });
  ServiceOptions service{.limits = limits_of_transport(options.limits),
                         .version = etcd_version,
                         .own_names = own_names_of(*listen),
                         .problem = problem,
                         .health = health,
                         .has_json = options.has_json,
                         .header_log = options.header_log};
  world->metrics = std::make_unique<NodeMetrics>(*world->access, *world->group, *world->health, methods);
  world->metrics->serve_in(service);
  if (const Result<> open = world->open_ports(options, host, std::move(service), std::move(methods)); !open) {
    return fail(open);
  }
  auto thread = net::LoopThread::start(*world->loop);
  if (!thread) return fail(thread);
  world->thread.emplace(std::move(*thread));
  return std::unique_ptr<FrontEnd>(new FrontEnd(std::move(world)));
}

}  // namespace zraft::etcd
