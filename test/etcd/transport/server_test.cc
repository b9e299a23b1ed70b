// SPDX-License-Identifier: Apache-2.0
//
// The whole server with real sockets on loopback: curl as a client, TLS, slow and silent clients, and the limits of all
// connections together.
#include "zraft/http/port.h"

#include <gtest/gtest.h>

#include <array>
#include <cstdio>
#include <thread>

#include "test/etcd/transport/fake_methods.h"
#include "test/etcd/transport/http2_client.h"
#include "test/net_real/real_world.h"
#include "test/net_real/tls_files.h"
#include "zraft/etcd/messages/rpc.pb.h"
#include "zraft/etcd/transport/service.h"

namespace zraft::etcd {
namespace {

using net::test::Authority;
using net::test::RawSocket;
using net::test::RealLoop;
using net::test::Watched;
using test::watch_of;

// Returns what the command prints.
std::string run(const std::string& command) {
  FILE* const pipe = ::popen((command + " 2>&1").c_str(), "r");
  if (pipe == nullptr) return "cannot run " + command;
  std::string output;
  std::array<char, 4096> part{};
  while (const std::size_t size = std::fread(part.data(), 1, part.size(), pipe)) output.append(part.data(), size);
  ::pclose(pipe);
  return output;
}

class ServerTest : public testing::Test {
 protected:
  ~ServerTest() override {
    loop_.on_loop([this] { server_.reset(); });
  }

  void start(Limits limits = {}, std::shared_ptr<net::TlsContext> tls = nullptr) {
    limits.check_interval = Duration::milliseconds(20);
    loop_.on_loop([&] {
      ServiceOptions service{.limits = limits, .problem = [this] { return problem_; }};
      const auto log = [this](LogLevel /*level*/, std::string_view text) {
        log_.change([&](std::string& all) { all += text; });
      };
      auto started = http::Port::open(
          {.name = "etcd API", .listen = "127.0.0.1:0", .tls = std::move(tls), .has_http2 = true, .log = log}, *loop_,
          std::make_unique<Service>(*loop_, std::move(service), test::fake_methods(fake_)));
      ASSERT_TRUE(started.has_value()) << started.error().text;
      server_ = std::move(*started);
      address_ = server_->address();
    });
  }
  int calls() {
    return loop_.on_loop([this] { return fake_.calls; });
  }
  // Sends and receives until the answer is closed, or has `messages`.
  test::Answer finish(test::Http2Client& client, RawSocket& socket, std::int32_t stream, std::size_t messages = 0) {
    while (!client.answer(stream).is_closed) {
      if (messages > 0 && client.answer(stream).messages().size() >= messages) break;
      socket.send(client.take_output());
      const Bytes byte = socket.receive(1);
      if (byte.empty()) break;
      client.receive(byte);
    }
    return client.answer(stream);
  }

  test::Fake fake_;
  std::string problem_;  // the problem that the group reports; used only on the loop
  RealLoop loop_;
  Watched<std::string> log_;
  std::unique_ptr<http::Port> server_;
  std::string address_;
};

TEST_F(ServerTest, ServesBothProtocolsOnOnePort) {
  start();
  const std::string request = " -sS -w '%{http_version} %{http_code}' http://" + address_ + "/v3/kv/range -d ";
  const std::string answer = R"({"kvs":[{"key":"a2V5"}],"count":"1"})";
  EXPECT_EQ(run("curl --http1.1" + request + R"('{"key":"a2V5"}')"), answer + "1.1 200");
  EXPECT_EQ(run("curl --http2-prior-knowledge" + request + R"('{"key":"a2V5"}')"), answer + "2 200");
  EXPECT_EQ(run("curl --http2" + request + R"('{"key":"a2V5"}')"), answer + "1.1 200") << "an upgrade is refused";
  EXPECT_EQ(run("printf '{}%3000000s' | curl -sS -o /dev/null -w '%{http_code}' --data-binary @- http://" + address_ +
                "/v3/kv/put"),
            "413");
}

TEST_F(ServerTest, ChoosesAProtocolByTls) {
  const Authority authority("etcd");
  const auto files = authority.issue({.name = "n1"});
  start({}, *net::TlsContext::load(files, "n1"));
  const std::string port = address_.substr(address_.find(':'));
  const std::string request = " -sS -w '%{http_version}' --resolve n1" + port + ":127.0.0.1 --cacert " + files.ca +
                              " --cert " + files.cert + " --key " + files.key + " https://n1" + port + "/health";
  EXPECT_EQ(run("curl" + request), R"({"health":"true","reason":""}2)");
  EXPECT_EQ(run("curl --http1.1" + request), R"({"health":"true","reason":""}1.1)");
  EXPECT_EQ(run("curl --no-alpn" + request), R"({"health":"true","reason":""}1.1)");
  run("curl -s http://" + address_);
  log_.wait([](const std::string& text) { return text.contains("TLS"); });
}

TEST_F(ServerTest, ServesConnectionsTogether) {
  start();
  struct Pair {
    explicit Pair(const std::string& address) : socket(address) {}
    test::Http2Client client;
    RawSocket socket;
    std::int32_t stream = 0;
  };
  std::vector<std::unique_ptr<Pair>> pairs;
  for (int i = 0; i < 100; ++i) pairs.push_back(std::make_unique<Pair>(address_));
  etcdserverpb::RangeRequest request;
  request.set_key("big");
  // Send while the loop is blocked, so that it sees all requests in one turn.
  loop_.on_loop([&] {
    for (const auto& pair : pairs) {
      pair->stream = pair->client.call("/etcdserverpb.KV/Range", test::framed(request));
      pair->socket.send(pair->client.take_output());
    }
  });
  for (const auto& pair : pairs) {
    pair->client.receive(pair->socket.receive(500'000));  // half of the answer
    const Bytes& body = pair->client.answer(pair->stream).body;
    EXPECT_GT(body.size(), 490'000U);
    EXPECT_EQ(body.find_first_not_of('v', 100), Bytes::npos);
  }
}

TEST_F(ServerTest, ServesConnectionsWithTlsTogether) {
  const Authority authority("etcd_many");
  const auto files = authority.issue({.name = "localhost"});
  start({}, *net::TlsContext::load(files, "localhost"));
  const std::string request = "curl -sS --cacert " + files.ca + " --cert " + files.cert + " --key " + files.key +
                              " https://localhost" + address_.substr(address_.find(':')) +
                              R"(/v3/kv/range -d '{"key":"Ymln"}' -o /dev/null -w '%{http_code} ')";
  std::string expected;
  for (int i = 0; i < 20; ++i) expected += "200 ";
  EXPECT_EQ(run("for i in $(seq 20); do " + request + " & done; wait"), expected);
}

TEST_F(ServerTest, AnswersTheLastRequestsBeforeItsEnd) {
  start();
  etcdserverpb::RangeRequest request;
  request.set_key("wait");
  test::Http2Client client;
  RawSocket socket(address_);
  const std::int32_t first = client.call("/etcdserverpb.KV/Range", test::framed(request));
  socket.send(client.take_output());
  Watched<bool> has_ended;
  while (loop_.on_loop([&] { return fake_.waiting.empty(); })) std::this_thread::yield();
  loop_.on_loop([&] { server_->drain_clients([&] { has_ended.change([](bool& it) { it = true; }); }); });
  // The client makes a second call before it receives the GOAWAY.
  const std::int32_t second = client.call("/etcdserverpb.KV/Range", test::framed(request));
  const Bytes on_its_way = client.take_output();
  while (!client.has_goaway()) client.receive(socket.receive(1));
  socket.send(on_its_way);
  while (loop_.on_loop([&] { return fake_.waiting.size() < 2; })) std::this_thread::yield();
  loop_.on_loop([&] {
    for (const auto& answers : fake_.waiting) answers->finish({});
    fake_.waiting.clear();
  });
  for (const std::int32_t stream : {first, second}) {
    EXPECT_EQ(finish(client, socket, stream).field("grpc-status"), "0");
  }
  has_ended.wait([](bool it) { return it; });
  EXPECT_EQ(run("curl -s -o /dev/null http://" + address_ + "/health || echo refused"), "refused\n");
}

TEST_F(ServerTest, EndsTheStreamsThatRequireALeaderAWhileAfterItIsLost) {
  Limits limits;
  limits.time_without_leader = Duration::milliseconds(100);
  start(limits);
  test::Http2Client client;
  RawSocket socket(address_);
  const std::string watch = "/etcdserverpb.Watch/Watch";
  const std::int32_t patient = client.call(watch, watch_of("a"), false);
  const std::int32_t other = client.call(watch, watch_of("a"), false, {{"hasleader", "true"}});
  finish(client, socket, patient, 1);
  finish(client, socket, other, 1);
  loop_.on_loop([&] { problem_ = "no leader"; });
  const test::Answer ended = finish(client, socket, other);
  EXPECT_EQ(ended.field("grpc-status"), "14");
  EXPECT_EQ(ended.field("grpc-message"), "etcdserver: no leader");
  EXPECT_FALSE(client.answer(patient).is_closed);
  const std::int32_t late = client.call(watch, watch_of("a"), false, {{"hasleader", "true"}});
  EXPECT_EQ(finish(client, socket, late).field("grpc-status"), "14");
  loop_.on_loop([&] { problem_.clear(); });
  client.send(patient, watch_of("b"), false);
  EXPECT_EQ(finish(client, socket, patient, 2).messages().size(), 2U) << "it goes on";
}

// The server counts each check as one interval, so additional checks would shorten all timeouts.
TEST_F(ServerTest, ChecksOnceInEachIntervalAlsoAfterShortConnections) {
  Limits limits;
  limits.request_time = Duration::milliseconds(200);
  start(limits);
  for (int count = 0; count < 5; ++count) {
    RawSocket socket(address_);
    socket.send("PRI and then something else than HTTP/2");
    socket.wait_for_end();
  }
  const Instant begun = net::EventLoop::read_clock();
  RawSocket silent(address_);
  silent.wait_for_end();
  EXPECT_GE(net::EventLoop::read_clock() - begun, limits.request_time);
}

TEST_F(ServerTest, DropsTheCallsOfAClientThatHasGone) {
  start();
  test::Http2Client client;
  RawSocket socket(address_);
  finish(client, socket, client.call("/etcdserverpb.Watch/Watch", watch_of("a"), false), 1);
  EXPECT_EQ(calls(), 1);
  socket.close();
  while (calls() > 0) std::this_thread::yield();
}

TEST_F(ServerTest, ClosesOnlyTheConnectionThatDoesNotRead) {
  fake_.flood = 1000;
  Limits limits;
  limits.memory_bytes = std::size_t{8} << 20;
  limits.stall_time = Duration::milliseconds(40);
  start(limits);
  test::Http2Client greedy;
  RawSocket silent(address_);
  greedy.call("/etcdserverpb.Watch/Watch", watch_of("push"), false);
  silent.send(greedy.take_output());
  const std::string text = log_.wait([](const std::string& all) { return !all.empty(); });
  EXPECT_TRUE(text.contains("it has read nothing for")) << text;
  while (calls() > 0) std::this_thread::yield();
  test::Http2Client client;
  RawSocket socket(address_);
  const std::int32_t stream = client.call("/etcdserverpb.KV/Put", test::framed(etcdserverpb::PutRequest()));
  EXPECT_EQ(finish(client, socket, stream).field("grpc-status"), "0");
}

TEST_F(ServerTest, TheLastRoomIsForClientsThatHaveReadALargeAnswer) {
  fake_.flood = 1'000;  // 62.5 MiB
  Limits limits;
  limits.unread_bytes = std::size_t{68} << 20;
  limits.stall_time = Duration::seconds(600);
  start(limits);
  const auto get = [this](test::Http2Client& client, RawSocket& socket, const std::string& key) {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    etcdserverpb::RangeResponse response;
    EXPECT_TRUE(response.ParseFromString(
        finish(client, socket, client.call("/etcdserverpb.KV/Range", test::framed(request))).messages().at(0)));
    return response;
  };
  test::Http2Client reader;
  RawSocket readers(address_);
  get(reader, readers, "big");
  test::Http2Client greedy;
  RawSocket silent(address_);
  greedy.call("/etcdserverpb.Watch/Watch", watch_of("push"), false);
  silent.send(greedy.take_output());
  test::Http2Client newcomer;
  RawSocket newcomers(address_);
  while (get(newcomer, newcomers, "room").more()) std::this_thread::yield();
  EXPECT_TRUE(get(reader, readers, "room").more());
}

TEST_F(ServerTest, AClientThatReadsGetsAnswersAboveTheLimitOfMemory) {
  fake_.flood = 40;
  Limits limits;
  limits.memory_bytes = std::size_t{2} << 20;
  start(limits);
  const std::string request = " -sS http://" + address_ +
                              R"(/v3/watch -d '{"create_request":{"key":"cHVzaA=="}}{"create_request":{"key":"ZW5k"}}')"
                              R"( | grep -c '^{"result":{"events":')";
  EXPECT_EQ(run("curl --http1.1" + request), "40\n");
  EXPECT_EQ(run("curl --http2-prior-knowledge" + request), "40\n");
}

TEST_F(ServerTest, SendsMuchToASlowReader) {
  fake_.flood = 100;
  start();
  const std::string request =
      " -sS --limit-rate 20M http://" + address_ +
      R"(/v3/watch -d '{"create_request":{"key":"Zmxvb2Q="}}' | grep -c '^{"result":{"events":')";
  EXPECT_EQ(run("curl --http1.1" + request), "100\n");
  EXPECT_EQ(run("curl --http2-prior-knowledge" + request), "100\n");
}

TEST_F(ServerTest, ClosesConnectionsThatSayNothingUseful) {
  Limits limits;
  limits.request_time = Duration::milliseconds(100);
  start(limits);
  for (const char* beginning : {"", "PR", "PRI * HTTP/2.0\r\n", "GET /"}) {
    RawSocket socket(address_);
    socket.send(beginning);
    socket.wait_for_end();
  }
}

TEST_F(ServerTest, ReplacesASilentConnectionIfThereAreTooMany) {
  Limits limits;
  limits.connections = 1;
  start(limits);
  const std::string request = "GET /health HTTP/1.1\r\nHost: a\r\n\r\n";
  RawSocket first(address_);
  first.send(request);
  EXPECT_EQ(first.receive(8), "HTTP/1.1");
  RawSocket second(address_);
  second.send(request);
  EXPECT_EQ(second.receive(8), "HTTP/1.1");
  first.wait_for_end();
  log_.wait([](const std::string& text) { return text.contains("closed the silent connection"); });
}

TEST_F(ServerTest, AnswersOnlyProbesIfAllConnectionsAreInUse) {
  Limits limits;
  limits.connections = 1;
  start(limits);
  test::Http2Client client;
  RawSocket first(address_);
  finish(client, first, client.call("/etcdserverpb.Watch/Watch", watch_of("a"), false), 1);
  for (const std::string curl : {"curl --http1.1", "curl --http2-prior-knowledge"}) {
    const std::string request = curl + " -sS -w '%{http_code}' http://" + address_;
    EXPECT_EQ(run(request + "/livez"), "ok\n200");
    // Without a body, because curl 7 reports an error if the answer of HTTP/2 comes before it has sent the body.
    const std::string refused = run(request + "/v3/kv/put -X POST");
    EXPECT_TRUE(refused.contains("too many connections") && refused.ends_with("503")) << refused;
  }
  test::Http2Client late;
  RawSocket second(address_);
  EXPECT_EQ(finish(late, second, late.call("/etcdserverpb.Watch/Watch", watch_of("a"))).field("grpc-status"), "14");
  EXPECT_EQ(finish(late, second, late.call("/grpc.health.v1.Health/Check", "")).field("grpc-status"), "12")
      << "it reaches the methods, which lack this one";
  log_.wait([](const std::string& text) { return text.contains("the limit is 1"); });
}

TEST_F(ServerTest, TakesConnectionsWhileItHasMemoryForThem) {
  Limits limits;
  limits.connection_bytes = 40'000;
  start(limits);
  test::Http2Client client;
  auto first = std::make_unique<RawSocket>(address_);
  finish(client, *first, client.call("/etcdserverpb.Watch/Watch", watch_of("a"), false), 1);
  const std::string put = "curl -sS -X POST http://" + address_ + "/v3/kv/put";
  EXPECT_TRUE(run(put).contains("too many connections"));
  EXPECT_TRUE(run("curl -sS http://" + address_ + "/metrics").contains("Not Found")) << "this port has none";
  log_.wait([](const std::string& text) { return text.contains("no memory for more"); });
  first.reset();
  while (limits.connection_bytes.used() > 0) std::this_thread::yield();
  EXPECT_EQ(run(put), "{}");
}

// The requests together are ten times as large as all memory for requests.
TEST_F(ServerTest, LetsLargeRequestsInJsonWait) {
  Limits limits;
  limits.memory_bytes = std::size_t{2} << 20;
  limits.admitted_bytes = std::size_t{3} << 20;
  limits.first_window = 65'535;
  start(limits);
  for (const std::string how : {"--http1.1", "--http1.1 -H 'Transfer-Encoding: chunked'", "--http2-prior-knowledge"}) {
    const std::string put = "printf '{}%2500000s' | curl -sS " + how + " --data-binary @- http://" + address_;
    EXPECT_EQ(run("{ for i in $(seq 20); do " + put + "/v3/kv/put & done; wait; } | wc -c"), "40\n") << how;
  }
}

TEST_F(ServerTest, ClosesAConnectionAboveTheLimitAfterAWhile) {
  Limits limits;
  limits.connections = 0;
  limits.spare_time = Duration::milliseconds(20);
  start(limits);
  RawSocket socket(address_);
  socket.send(test::Http2Client().take_output());
  socket.wait_for_end();
}

TEST_F(ServerTest, TellsClientsThatItStops) {
  start();
  test::Http2Client client;
  RawSocket socket(address_);
  const std::int32_t stream = client.call("/etcdserverpb.Watch/Watch", watch_of("a"), false);
  finish(client, socket, stream, 1);
  loop_.on_loop([this] { server_.reset(); });
  EXPECT_EQ(finish(client, socket, stream).field("grpc-status"), "14");
  EXPECT_EQ(fake_.calls, 0);
}

TEST(StoppedLoop, LetsTheServerEndItsCalls) {
  const auto loop = *net::EventLoop::open();
  test::Fake fake;
  auto server = *http::Port::open({.listen = "127.0.0.1:0"}, *loop,
                                  std::make_unique<Service>(*loop, ServiceOptions(), test::fake_methods(fake)));
  test::Http2Client client;
  RawSocket socket(server->address());
  const std::int32_t stream = client.call("/etcdserverpb.Watch/Watch", watch_of("a"), false);
  const auto exchange = [&](auto is_done) {
    while (!is_done(client.answer(stream))) {
      socket.send(client.take_output());
      const Bytes byte = socket.receive(1);
      if (byte.empty()) break;
      client.receive(byte);
    }
  };
  {
    const auto thread = *net::LoopThread::start(*loop);
    exchange([](const test::Answer& answer) { return answer.messages().size() == 1; });
  }
  server.reset();
  EXPECT_EQ(fake.calls, 0);
  exchange([](const test::Answer& answer) { return answer.is_closed; });
  EXPECT_EQ(client.answer(stream).field("grpc-status"), "14");
}

TEST_F(ServerTest, SaysWhyItCannotListen) {
  start();
  const auto second = loop_.on_loop([&] {
    auto service = std::make_unique<Service>(*loop_, ServiceOptions(), Methods());
    return http::Port::open({.listen = address_}, *loop_, std::move(service)).error();
  });
  EXPECT_EQ(second.code, Code::io);
}

TEST_F(ServerTest, ClosesAConnectionWhenTheStoresNeedItsMemory) {
  const auto account = std::make_shared<node::MemoryAccount>(1 << 20);
  Limits limits;
  limits.connection_bytes = {account, {.kind = node::MemoryKind::connections}};
  start(limits);
  test::Http2Client client;
  RawSocket socket(address_);
  finish(client, socket, client.call("/etcdserverpb.KV/Range", test::framed(etcdserverpb::RangeRequest())));
  account->add(node::MemoryKind::stores, account->free_for_long_lived() + 1);
  log_.wait([](const std::string& text) { return text.contains("the stores need its memory"); });
  EXPECT_EQ(account->held(node::MemoryKind::connections), 0);
}

}  // namespace
}  // namespace zraft::etcd
