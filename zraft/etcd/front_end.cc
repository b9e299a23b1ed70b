// SPDX-License-Identifier: Apache-2.0
//
// See front_end.h. This file connects the parts of the front end to the real event loop and network.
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
#include "zraft/etcd/calls/node_metrics.h"
#include "zraft/etcd/calls/open_calls.h"
#include "zraft/etcd/calls/range_stream.h"
#include "zraft/etcd/calls/snapshot_calls.h"
#include "zraft/etcd/calls/watch_calls.h"
#include "zraft/etcd/port_memory.h"
#include "zraft/etcd/transport/service.h"
#include "zraft/host/embed.h"
#include "zraft/host/embedded_access.h"
#include "zraft/host/local/local_route.h"
#include "zraft/http/port.h"
#include "zraft/net/address.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/system_seed.h"
#include "zraft/net/tcp_network.h"
#include "zraft/net/wire.h"
#include "zraft/net/worker_pool.h"

namespace zraft::etcd {
namespace {

// Persists the members' client URLs in the file at `path`. The file is not synced: if it is lost, the running members
// report their addresses again.
void keep_client_urls_in(const std::string& path, ServedGroupOptions& group) {
  group.saved_urls.resize(std::size_t{64} << 10);
  std::ifstream old(path);
  old.read(group.saved_urls.data(), std::ssize(group.saved_urls));
  group.saved_urls.resize(static_cast<std::size_t>(old.gcount()));
  group.save_urls = [path](const std::string& text) {
    const std::string temporary = path + ".new";
    std::ofstream file(temporary);
    file << text;
    file.close();
    return !file.fail() && std::rename(temporary.c_str(), path.c_str()) == 0;
  };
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

// Owns all parts of the front end. `thread` is the last member, so it stops before the other parts are destroyed.
struct FrontEnd::World {
  [[nodiscard]] Result<> open_ports(const Options& options, host::EmbeddedHost& host, ServiceOptions service,
                                    Methods methods);
  [[nodiscard]] Result<> connect_group(const Options& options, host::EmbeddedHost& host);
  [[nodiscard]] Result<> start_hashers();
  void add_monitor(http::NodeMonitor::Options wanted, const Options& options, host::EmbeddedHost& host,
                   ServiceOptions& service);
  [[nodiscard]] Health health() const;

  std::unique_ptr<net::EventLoop> loop;
  std::unique_ptr<net::TcpNetwork> network;
  std::unique_ptr<host::EmbeddedAccess> access;
  std::unique_ptr<ServedGroup> group;
  std::unique_ptr<net::WorkerPool> hashers;
  std::unique_ptr<HashQueue> hashes;
  std::unique_ptr<NodeMetrics> metrics;
  std::unique_ptr<client::AsyncClient> monitor_client;  // null, like `monitor`, unless Options::monitor is set
  std::unique_ptr<http::NodeMonitor> monitor;
  std::unique_ptr<http::Port> port;
  Service* api = nullptr;                    // the service of `port`
  std::unique_ptr<http::Port> metrics_port;  // null: no separate metrics port
  std::optional<net::LoopThread> thread;
};

// Returns the result for health probes. The node reports itself unhealthy until Service::release(), because gRPC
// clients still wait until then. A successful probe must mean that clients are served, and that the member list has
// this node's client URLs.
Health FrontEnd::World::health() const {
  Health health = group->health.now();
  if (api->is_held() && health.problem().empty()) health.leader = "this member is still starting";
  return health;
}

// Opens the client port and the metrics port. The metrics port gets a second Service without gRPC methods. So it serves
// all HTTP pages, but does not share its connections with the clients.
Result<> FrontEnd::World::open_ports(const Options& options, host::EmbeddedHost& host, ServiceOptions service,
                                     Methods methods) {
  http::PortOptions wanted{.name = "etcd API",
                           .listen = options.listen,
                           .tls = options.tls != nullptr ? options.tls : host.tls(),
                           .has_http2 = true,
                           .log = options.log,
                           .has_roles = host.tls() != nullptr && host.tls()->names_nodes()};
  if (options.tls != nullptr) loop->post([this, tls = options.tls] { net::watch_files(*loop, tls); });
  service.is_held = !options.cluster.initial_cluster.empty();
  if (options.monitor && options.shows_monitor_to_clients) add_monitor(*options.monitor, options, host, service);
  auto made = std::make_unique<Service>(*loop, service, std::move(methods));
  api = made.get();
  auto opened = http::Port::open(wanted, *loop, std::move(made));
  if (!opened) return fail(opened);
  port = std::move(*opened);
  group->client.status().listen(group->client.life(), [this] { api->look_for_leader(); });
  if (options.metrics_listen.empty()) return {};
  if (options.monitor && !options.shows_monitor_to_clients) add_monitor(*options.monitor, options, host, service);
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

Result<> FrontEnd::World::connect_group(const Options& options, host::EmbeddedHost& host) {
  auto jwt = Credentials::load_jwt(options.auth);
  if (!jwt) return fail(jwt);
  network = std::make_unique<net::TcpNetwork>(*loop, host.network_settings());
  const auto route = std::make_shared<host::LocalRoute>(host.port(), *loop, net::Origin::node);
  access = std::make_unique<host::EmbeddedAccess>(host, *loop);
  ServedGroupOptions wanted{.group = {.own_address = host.address(),
                                      .name = options.group,
                                      .tls = host.tls(),
                                      .local_node = route,
                                      .election_timeout = options.election_timeout,
                                      .raises_alarm = options.cluster.quota_bytes != 0,
                                      .needs_own_member = !options.cluster.initial_cluster.empty(),
                                      .guard = host.port()->facts().guard},
                            .watches = {.log = options.log},
                            .auth = options.auth,
                            .jwt = std::move(*jwt)};
  PortMemory(options.memory).set_in(wanted);
  if (!options.directory.empty()) keep_client_urls_in(options.directory + "/etcd_addresses", wanted);
  group = std::make_unique<ServedGroup>(*loop, *network, std::move(wanted), Random(net::seed_of_the_system()));
  access->listen([this](const roles::HasLost& has_lost) { group->client.callers().role_subscribers().tell(has_lost); });
  route->set_own([&status = group->client.status()](const std::string& address) {
    return status.has_member() && status.member().peer.ends_with("@" + address);
  });
  return {};
}

// Adds zraft's dashboard and metrics to the service. The dashboard is read-only, and shows neither keys nor the log. It
// names nodes only to a caller who may request a member's status.
void FrontEnd::World::add_monitor(http::NodeMonitor::Options wanted, const Options& options, host::EmbeddedHost& host,
                                  ServiceOptions& service) {
  const client::Settings settings{
      .hosts = {host.address()},
      .group = "",
      .attempt_timeout = client::step_timeout_for(options.election_timeout),
      .loaded_tls = host.tls(),
      .origin = net::Origin::node,
      .local_node = std::make_shared<host::LocalRoute>(host.port(), *loop, net::Origin::node)};
  monitor_client = std::make_unique<client::AsyncClient>(*loop, *network, settings, Random(net::seed_of_the_system()),
                                                         client::AsyncClient::Place::inside_first_host);
  wanted.is_read_only = true;
  monitor = std::make_unique<http::NodeMonitor>(*loop, *monitor_client, *access, std::move(wanted));
  service.overview = [this, is_open = options.auth.has_open_status](const Answers& caller, std::string filter,
                                                                    auto then) {
    auto show = [this, filter = std::move(filter), then = std::move(then)](bool is_admitted) mutable {
      monitor->overview({.filter = std::move(filter), .hides_nodes = !is_admitted},
                        [then = std::move(then)](std::size_t /*members*/, auto make) mutable { then(make()); });
    };
    // Without a member, the node cannot know whether authentication is on.
    if (is_open || !group->client.status().has_member()) return show(is_open);
    group->client.callers().admit_to_status(
        caller, [show = std::move(show)](const auto& admitted) mutable { show(admitted.has_value()); });
  };
  service.metrics = [this, of_etcd = std::move(service.metrics)](MoveOnlyFunction<void(std::string)> then) {
    of_etcd([this, then = std::move(then)](std::string page) mutable {
      monitor->metrics(
          [page = std::move(page), then = std::move(then)](const std::string& more) mutable { then(page + more); });
    });
  };
}

// Starts the threads that hash passwords: a quarter of the processors, at least one and at most eight.
Result<> FrontEnd::World::start_hashers() {
  const std::size_t threads = std::clamp(std::thread::hardware_concurrency() / 4, 1U, 8U);
  auto pool = net::WorkerPool::start(*loop, threads);
  if (!pool) return fail(pool);
  hashers = std::move(*pool);
  hashes = std::make_unique<HashQueue>(*hashers, threads);
  return {};
}

FrontEnd::FrontEnd(std::unique_ptr<World> world) : world_(std::move(world)) {}

FrontEnd::~FrontEnd() { world_->thread.reset(); }

void FrontEnd::await_ready(MoveOnlyFunction<void()> then) {
  world_->loop->post([this, then = std::move(then)]() mutable {
    world_->group->client.await_ready([this, then = std::move(then)]() mutable {
      world_->api->release();
      then();
    });
  });
}

void FrontEnd::drain_clients() {
  std::promise<void> done;
  world_->loop->post([this, &done] {
    world_->group->watches.say_farewell();
    world_->port->drain_clients([&done] { done.set_value(); });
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
  if (const Result<> connected = world->connect_group(options, host); !connected) return fail(connected);
  if (const Result<> started = world->start_hashers(); !started) return fail(started);

  ServedGroup& group = *world->group;
  Methods methods;
  add_key_value_calls(methods, group, static_cast<int>(options.limits.operations));
  add_range_stream(methods, group);
  const PortMemory memory(options.memory);
  add_watch_calls(methods, group, memory.limits_of_watches(options.limits));
  add_lease_calls(methods, group, memory.renewals());
  add_lock_calls(methods, group);
  add_cluster_calls(methods, group);
  add_member_calls(methods, group, options.cluster);
  add_snapshot_calls(methods, group, memory.snapshots());
  add_auth_calls(methods, group, *world->hashes, options.log);
  add_health_calls(methods, group);
  add_gates(methods, group);
  open_calls(methods, options.auth);
  ServiceOptions service{.limits = memory.limits_of_transport(options.limits),
                         .version = etcd_version,
                         .own_names = own_names_of(*listen),
                         .problem = [&group] { return group.client.status().leader_problem(); },
                         .health = [own = world.get()] { return own->health(); },
                         .has_json = options.has_json,
                         .header_log = options.header_log,
                         .streams = memory.streams()};
  service.limits.time_without_leader = group.client.options().step_timeout() * 2;
  world->metrics = std::make_unique<NodeMetrics>(*world->access, group.client, group.health, methods);
  world->metrics->serve_in(service, host.tls(), options.tls);
  if (const Result<> open = world->open_ports(options, host, std::move(service), std::move(methods)); !open) {
    return fail(open);
  }
  auto thread = net::LoopThread::start(*world->loop, "etcd");
  if (!thread) return fail(thread);
  world->thread.emplace(std::move(*thread));
  return std::unique_ptr<FrontEnd>(new FrontEnd(std::move(world)));
}

}  // namespace zraft::etcd
