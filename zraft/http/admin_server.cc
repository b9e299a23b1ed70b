// SPDX-License-Identifier: Apache-2.0
//
// See admin_server.h.
#include "zraft/http/admin_server.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <functional>
#include <optional>
#include <utility>

#include "zraft/admin/json.h"
#include "zraft/admin/leader_lines.h"
#include "zraft/base/move_only_function.h"
#include "zraft/host/embed.h"
#include "zraft/host/embedded_access.h"
#include "zraft/host/local/local_route.h"
#include "zraft/http/api.h"
#include "zraft/http/host_load.h"
#include "zraft/http/http_server.h"
#include "zraft/http/key_value_api.h"
#include "zraft/http/member_api.h"
#include "zraft/http/metrics_text.h"
#include "zraft/http/node_monitor.h"
#include "zraft/http/pages.h"
#include "zraft/http/same_site.h"
#include "zraft/http/session_api.h"
#include "zraft/net/address.h"
#include "zraft/net/system_seed.h"
#include "zraft/net/tcp_network.h"

namespace zraft::http {
namespace {

constexpr Duration status_timeout = Duration::seconds(2);
constexpr std::size_t member_bytes = 1'000;              // of the status of a member, roughly
constexpr std::size_t much_work = std::size_t{1} << 30;  // for a thread of its own

// Of clients that reach the node without a socket.
client::Settings settings_of(host::EmbeddedHost& host, node::Loop& loop, Duration election_timeout) {
  return {.hosts = {host.address()},
          .group = "",
          .attempt_timeout = client::step_timeout_for(election_timeout),
          .loaded_tls = host.tls(),
          .origin = net::Origin::front_end,
          .local_node = std::make_shared<host::LocalRoute>(host.port(), loop, net::Origin::front_end)};
}

}  // namespace

// The server is the first member, because its loop must be the last one to go.
struct AdminServer::State {
  State(Options asked, host::EmbeddedHost& its_host, const RecentLog& its_log, std::unique_ptr<HttpServer> its_server)
      : options(std::move(asked)), host(its_host), log(its_log), server(std::move(its_server)) {}
  ~State() { server->stop(); }
  State(const State&) = delete;
  State& operator=(const State&) = delete;

  using Show = std::function<Response(const net::Status&)>;

  void permit(const CallPtr& call, const roles::Right& right, node::Task pass);
  Result<> listen();
  void add_pages();
  void guard_routes(const std::string& own_host);
  // Adds a page that shows the present status of the node. `size`: of the work, besides that for each member.
  void add(const char* path, Show show, std::size_t size = 0);
  // Answers with the status of a group, or of all.
  static void show_members(const CallPtr& call, GroupRequests& group,
                           std::function<Bytes(const std::vector<client::MemberStatus>&)> show);
  [[nodiscard]] Response show_log(const Request& request) const;

  const Options options;
  host::EmbeddedHost& host;
  const RecentLog& log;
  const std::unique_ptr<HttpServer> server;
  net::EventLoop& loop = server->loop();
  net::TcpNetwork network{loop, host.network_settings()};
  const client::Settings settings = settings_of(host, loop, options.election_timeout);
  host::EmbeddedAccess access{host, loop};
  Random random{net::seed_of_the_system()};
  GroupRequests all{loop, network, settings, random.fork()};  // all groups
  NodeMonitor monitor{loop, all.client(), access, {.notes = options.notes}};
  roles::Guard& guard = *host.port()->facts().guard;
  Groups groups{loop, network, settings, random.fork(), guard};
  SessionApi sessions{groups};
  KeyValueApi keys{groups, sessions};
  MemberApi member_changes{groups};
};

void AdminServer::State::add(const char* path, Show show, std::size_t size) {
  server->add({"GET", path, {any_parameter}, [this, show = std::move(show), size](const CallPtr& call) {
                 all.client().ask(host.address(), net::GetStatus{}, loop.now() + status_timeout,
                                  [call, show, size](const net::Reply& reply) {
                                    const auto* status = std::get_if<net::Status>(&reply.body);
                                    if (status != nullptr) {
                                      return call->answer(size + status->peers.size() * member_bytes,
                                                          [show, status = *status] { return show(status); });
                                    }
                                    Response silent = content_of("the node does not answer: " + reply.error.text + "\n",
                                                                 "text/plain");
                                    silent.status = 503;
                                    call->answer(std::move(silent));
                                  });
               }});
}

void AdminServer::State::show_members(const CallPtr& call, GroupRequests& group,
                                      std::function<Bytes(const std::vector<client::MemberStatus>&)> show) {
  group.status(status_timeout, [call, show = std::move(show)](std::vector<client::MemberStatus> members) {
    call->answer(members.size() * member_bytes,
                 [show, members = std::move(members)] { return content_of(show(members), "application/json"); });
  });
}

Response AdminServer::State::show_log(const Request& request) const {
  Json lines = Json::array();
  const std::uint64_t after = std::strtoull(request.get_param_value("after").c_str(), nullptr, 10);
  for (const RecentLog::Line& line : log.after(after)) {
    lines.push_back(
        {{"number", line.number}, {"time_ms", line.time_ms}, {"level", name_of(line.level)}, {"text", line.text}});
  }
  return response_of({{"lines", std::move(lines)}});
}

void AdminServer::State::add_pages() {
  add("/livez", [](const net::Status&) { return content_of("ok\n", "text/plain"); });
  add("/readyz", [](const net::Status& status) {
    const std::string problems = problems_of(status);
    Response response = content_of(problems.empty() ? "ok\n" : problems, "text/plain");
    if (!problems.empty()) response.status = 503;
    return response;
  });
  add("/version",
      [](const net::Status& status) { return response_of({{"node", status.host}, {"version", status.version}}); });
  // It reads files of the system, and asks the loop of the host.
  add(
      "/metrics",
      [this](const net::Status& status) {
        std::string text =
            metrics_text(status, load_of(host), process_usage(), space_of(options.directories), log.counts());
        text += certificate_metrics(host.tls().get(), options.etcd_tls.get());
        return content_of(std::move(text), metrics_type);
      },
      much_work);
  add("/status", [](const net::Status& status) {
    Json members = Json::array();
    for (const net::PeerStatus& peer : status.peers) {
      members.push_back(client::json_of(client::MemberStatus{
          .peer = peer.peer, .host = status.host, .version = status.version, .error = {}, .status = peer}));
    }
    return response_of({{"node", status.host}, {"members", std::move(members)}});
  });
  server->add({"GET", "/cluster", {any_parameter}, [this](const CallPtr& call) {
                 show_members(call, all, [](const auto& members) { return cluster_text(members, now_ms()); });
               }});
  server->add({"GET", "/overview", {"groups"}, [this](const CallPtr& call) {
                 monitor.overview({.filter = call->request().get_param_value("groups")},
                                  [call](std::size_t members, NodeMonitor::MakeOverview make) {
                                    call->answer(members * member_bytes, [make = std::move(make)]() mutable {
                                      return content_of(make(), "application/json");
                                    });
                                  });
               }});
  server->add({"GET", "/why", {"group"}, [this](const CallPtr& call) {
                 const std::string name = group_in(call->request());
                 groups.open(call, name, net::GetStatus{.group = name},
                             [call, name](GroupRequests& group, net::RequestBody&) {
                               show_members(call, group, [name](const auto& members) {
                                 return client::text_of(name, client::leader_lines(members, now_ms()));
                               });
                             });
               }});
  server->add({"GET", "/log", {"after"}, [this](const CallPtr& call) { call->answer(show_log(call->request())); }});
  server->add({"GET", "/", {any_parameter}, [](const CallPtr& call) {
                 call->answer(content_of(Bytes(dashboard), "text/html; charset=utf-8"));
               }});
  sessions.add_to(*server);
  keys.add_to(*server);
  member_changes.add_to(*server);
}

void AdminServer::State::guard_routes(const std::string& own_host) {
  std::array<char, 256> machine{};
  ::gethostname(machine.data(), machine.size() - 1);
  const auto node = net::parse_address(host.address());
  const std::vector<std::string> names{own_host, machine.data(), node ? node->host : own_host};
  server->set_guard([this, names](const CallPtr& call, const roles::Right& right, node::Task pass) {
    const Request& request = call->request();
    // A browser omits Origin in a GET to the page's own site. With TLS, it would refuse the node under a foreign name.
    const bool may_be_rebound = request.origin.empty() && request.may_be_of_page() && host.tls() == nullptr &&
                                right.need != roles::Need::nothing;
    if (is_same_site(may_be_rebound ? "http://" + request.host : request.origin, request.host, names)) {
      return permit(call, right, std::move(pass));
    }
    const std::string why = "refused: the request comes from a web page that is not the dashboard of this node";
    Response refused = content_of(
        why + "; open the dashboard by the address of the node, and not as " + request.host + "\n", "text/plain");
    refused.status = 403;
    call->answer(std::move(refused));
  });
  access.listen([this](const roles::HasLost& has_lost) { groups.on_roles_changed(has_lost); });
}

void AdminServer::State::permit(const CallPtr& call, const roles::Right& right, node::Task pass) {
  if (call->requesters().empty() || right.need == roles::Need::nothing) return pass();
  guard.admit_route(
      loop, call->requesters().front(), right, group_in(call->request()),
      [call, pass = std::move(pass)](const Result<>& may) mutable { may ? pass() : call->refuse(may.error()); });
}

Result<> AdminServer::State::listen() {
  const auto parts = net::parse_address(options.listen);
  if (!parts) return fail(parts);
  guard_routes(parts->host);
  add_pages();
  return server->start({.name = "admin port", .listen = options.listen, .tls = host.tls(), .log = options.log});
}

Result<std::unique_ptr<AdminServer>> AdminServer::start(Options options, host::EmbeddedHost& host,
                                                        const RecentLog& log) {
  auto server = HttpServer::open(options.limits);
  if (!server) return fail(server);
  auto state = std::make_unique<State>(std::move(options), host, log, std::move(*server));
  if (Result<> listening = state->listen(); !listening) return fail(listening);
  return std::unique_ptr<AdminServer>(new AdminServer(std::move(state)));
}

AdminServer::AdminServer(std::unique_ptr<State> state) : state_(std::move(state)) {}

AdminServer::~AdminServer() = default;

const std::string& AdminServer::address() const { return state_->server->address(); }

}  // namespace zraft::http
