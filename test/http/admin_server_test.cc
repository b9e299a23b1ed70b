// SPDX-License-Identifier: Apache-2.0
//
// The admin port of a real host, when clients disconnect or the server stops while requests wait.
#include "zraft/http/admin_server.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "test/http/http_client.h"
#include "zraft/host/host.h"
#include "zraft/machines/memory_kv.h"
#include "zraft/net/wire.h"

namespace zraft::http {
namespace {

constexpr Duration patience = Duration::seconds(20);

class AdminServerTest : public testing::Test {
 protected:
  AdminServerTest() {
    std::filesystem::remove_all(place_);
    host::EmbedOptions options;
    options.host = {.name = "n1", .listen = "127.0.0.1:0", .election_timeout = Duration::milliseconds(50)};
    options.host.max_segment_size = std::size_t{64} << 10;
    options.data_dir = place_;
    const auto ignore = [](LogLevel, std::string_view) {};
    host_ = std::move(*host::EmbeddedHost::start(
        options, {{"memory", [] { return std::make_unique<machines::MemoryKv>(); }}}, ignore));
    const std::string peer = "n1@" + host_->address();
    const net::StartPeer wanted{.group = "kv",
                                .group_id = {77},
                                .backend = "memory",
                                .self = {1},
                                .peer = peer,
                                .membership = raft::membership_of({{{1}, peer}})};
    EXPECT_EQ(host_->call(wanted, patience).error, Error{});
    server_ = std::move(*AdminServer::start({.listen = "127.0.0.1:0", .directories = {}}, *host_, log_));
    port_ = std::stoi(server_->address().substr(server_->address().find(':') + 1));
  }
  ~AdminServerTest() override {
    server_.reset();
    host_.reset();
    std::filesystem::remove_all(place_);
  }

  std::string ask(const std::string& method, const std::string& address) const {
    return Client(port_).send(request(method, address));
  }
  static std::string request(const std::string& method, const std::string& address) {
    return method + " " + address + " HTTP/1.1\r\nContent-Length: 0\r\n\r\n";
  }
  // Returns the number of a new session.
  [[nodiscard]] std::string open_session() const {
    const std::string answer = ask("POST", "/v1/sessions");
    const std::size_t begin = answer.find(':') + 1;
    return answer.substr(begin, answer.find(',') - begin);
  }
  [[nodiscard]] std::string lock_with(const std::string& session, const std::string& wait) const {
    return "/v1/locks/job?session=" + session + "&wait=" + wait;
  }
  // Waits until the page has this text.
  void wait_for(const std::string& address, const std::string& text) const {
    while (!ask("GET", address).contains(text)) std::this_thread::yield();
  }

  const std::string place_ =
      std::filesystem::temp_directory_path() / ("zraft_admin_server_test." + std::to_string(::getpid()));
  const RecentLog log_;
  std::unique_ptr<host::EmbeddedHost> host_;
  std::unique_ptr<AdminServer> server_;
  int port_ = 0;
};

TEST_F(AdminServerTest, HeadOfAWatchHasNoBody) {
  const std::string answers = Client(port_).all_of(
      "HEAD /v1/watch?key=a HTTP/1.1\r\n\r\nGET http://n1/livez HTTP/1.1\r\nConnection: close\r\n\r\n");
  EXPECT_TRUE(answers.contains("chunked\r\n\r\nHTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nDate: ")) << answers;
  EXPECT_TRUE(answers.ends_with("\r\n\r\nok\n")) << answers;
  wait_for("/metrics", "zraft_watches{group=\"kv\"} 0");
}

TEST_F(AdminServerTest, IsNotReadyWhileAnotherPortIsMissing) {
  host_->post([](host::Host& host) { host.set_ports({.etcd_address = "", .problem = "no etcd port"}); });
  EXPECT_EQ(ask("GET", "/readyz"), "503 group kv, n1@" + host_->address() + ": no etcd port\n");
  host_->post([](host::Host& host) { host.set_ports({.etcd_address = "a:2379", .problem = ""}); });
  wait_for("/readyz", "200 ok");
  EXPECT_EQ(std::get<net::Status>(host_->call(net::GetStatus{"kv"}, patience).body).peers.at(0).etcd_address, "a:2379");
}

TEST_F(AdminServerTest, ForgetsClientsThatHaveGone) {
  const std::string holder = open_session();
  EXPECT_EQ(ask("POST", lock_with(holder, "0")).substr(0, 4), "200 ");
  {
    Client waiting(port_);
    waiting.write(request("POST", lock_with(open_session(), "300")));
    Client watcher(port_);
    watcher.write(request("GET", "/v1/watch?prefix=a"));
    wait_for("/v1/locks/job", "\"waiting\":1");
    wait_for("/metrics", "zraft_watches{group=\"kv\"} 2");
  }
  wait_for("/v1/locks/job", "\"waiting\":0");
  wait_for("/metrics", "zraft_watches{group=\"kv\"} 0");
  EXPECT_EQ(ask("DELETE", "/v1/locks/job?session=" + holder).substr(0, 4), "200 ");
}

TEST_F(AdminServerTest, EndsWhileRequestsWait) {
  EXPECT_EQ(ask("POST", lock_with(open_session(), "0")).substr(0, 4), "200 ");
  std::vector<std::unique_ptr<Client>> waiting;
  std::vector<std::unique_ptr<Client>> watchers;
  for (int count = 0; count < 5; ++count) {
    waiting.push_back(std::make_unique<Client>(port_));
    waiting.back()->write(request("POST", lock_with(open_session(), "300")));
    watchers.push_back(std::make_unique<Client>(port_));
    watchers.back()->write(request("GET", "/v1/watch?prefix=a"));
  }
  wait_for("/v1/locks/job", "\"waiting\":5");
  server_.reset();
  for (const auto& client : waiting) EXPECT_EQ(client->read(), "") << "the connection has ended";
}

}  // namespace
}  // namespace zraft::http
