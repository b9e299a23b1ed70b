// SPDX-License-Identifier: Apache-2.0
//
// The HTTP server with real sockets: long URLs, reused connections, and a system that runs out of file descriptors.
#include "zraft/http/http_server.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "test/http/http_client.h"

namespace {

std::atomic<int> failures = 0;  // the number of further calls of accept4 that fail

}  // namespace

// Replaces the function of the C library in this program.
extern "C" int accept4(int listener, sockaddr* address, socklen_t* size, int flags) {
  const int socket = static_cast<int>(::syscall(SYS_accept4, listener, address, size, flags));
  if (socket < 0 || failures <= 0) return socket;
  --failures;
  ::close(socket);
  errno = ENFILE;
  return -1;
}

namespace zraft::http {
namespace {

class HttpServerTest : public testing::Test {
 protected:
  HttpServerTest() {
    server_->add({"PUT", "/length/NAME", {}, [](const CallPtr& call) {
                    const std::string length = std::to_string(call->request().name.size());
                    call->answer(content_of(length + " " + call->request().body, "text/plain"));
                  }});
    server_->add({"PUT", "/wait", {}, [this](const CallPtr& call) {
                    if (!call->may_wait()) return;
                    waiting_.push_back(call);
                    if (waiting_.size() == expected_) are_there_.set_value();
                  }});
    server_->add({"PUT", "/fail", {}, [](const CallPtr&) { throw std::runtime_error("a bug"); }});
    server_->add({"GET", "/large", {}, [](const CallPtr& call) {
                    call->answer(300'000, [] { return content_of(Bytes(300'000, 'x'), "text/plain"); });
                  }});
    server_->add({"GET", "/large/fail", {}, [](const CallPtr& call) {
                    call->answer(300'000, []() -> Response { throw std::runtime_error("a bug"); });
                  }});
    server_->add({"GET", "/events", {}, [](const CallPtr& call) {
                    call->begin_events([] {});
                    for (int number = 1; number <= 3; ++number) call->send_event(number);
                    call->end_events();
                  }});
    server_->add({"GET", "/many", {}, [this](const CallPtr& call) {
                    call->begin_events([this] { has_ended_.set_value(); });
                    for (int count = 0; count < 5; ++count) call->send_event(std::string(std::size_t{1} << 20, 'x'));
                  }});
    const auto log = [this](LogLevel, std::string_view text) {
      if (!std::exchange(has_logged_, true)) logged_.set_value(std::string(text));
    };
    EXPECT_TRUE(server_->start({.name = "admin port", .listen = "127.0.0.1:0", .log = log}));
    port_ = std::stoi(server_->address().substr(server_->address().find(':') + 1));
  }

  // Answers all requests for /wait.
  void end_waiting(net::EventLoop& loop) {
    loop.post([this] {
      for (const CallPtr& call : std::exchange(waiting_, {})) call->answer(content_of("done", "text/plain"));
    });
  }

  std::promise<std::string> logged_;
  bool has_logged_ = false;
  std::atomic<std::size_t> expected_ = 1;
  std::promise<void> are_there_;
  std::vector<CallPtr> waiting_;  // used only on the loop
  std::promise<void> has_ended_;
  std::unique_ptr<HttpServer> server_ = std::move(*HttpServer::open());
  int port_ = 0;
};

TEST(SmallHttpServer, CountsABodyUntilItsRequestHasEnded) {
  std::vector<CallPtr> running;  // used only on the loop
  const auto server = HttpServer::open({.memory_bytes = std::size_t{2} << 20}).value();
  server->add({"PUT", "/keep", {}, [&running](const CallPtr& call) {
                 running.push_back(call);
                 call->answer(content_of("kept", "text/plain"));
               }});
  ASSERT_TRUE(server->start({.name = "admin port", .listen = "127.0.0.1:0"}));
  Client client(std::stoi(server->address().substr(server->address().find(':') + 1)));
  const std::string body(900'000, 'x');
  EXPECT_EQ(client.put("/keep", body), "200 kept");
  EXPECT_EQ(client.put("/keep", body), "200 kept");
  EXPECT_TRUE(client.put("/keep", body).contains("take too much memory"));
  EXPECT_EQ(client.put("/keep", "small"), "200 kept");
  EXPECT_TRUE(client.put("/keep", body + body).contains("larger than 1 MiB"));
  server->stop();
  running.clear();
}

TEST_F(HttpServerTest, TakesLongKeysAndSaysWhenAnAddressIsTooLong) {
  Client client(port_);
  EXPECT_EQ(client.put("/length/" + std::string(190'000, 'k'), "x"), "200 190000 x");
  EXPECT_EQ(client.put("/length/%0A", "y"), "200 1 y");
  EXPECT_EQ(client.put("/length/" + std::string(2 << 20, 'k'), "x"),
            "414 {\"error\":\"too_large\",\"text\":\"the address is longer than 1 MiB\"}\n");
}

TEST_F(HttpServerTest, AnswersOnAReusedConnectionWithoutDelay) {
  Client client(port_);
  int slow = 0;
  for (int count = 0; count < 100; ++count) {
    const auto began = std::chrono::steady_clock::now();
    ASSERT_EQ(client.put("/length/a", "x"), "200 1 x");
    if (std::chrono::steady_clock::now() - began > std::chrono::milliseconds(30)) ++slow;
  }
  EXPECT_LT(slow, 50) << "40 ms each without TCP_NODELAY";
}

TEST_F(HttpServerTest, GoesOnAfterARefusedRequestWithABody) {
  Client client(port_);
  for (const std::string& body : {std::string("x"), std::string(100'000, 'x')}) {
    EXPECT_EQ(client.put("/length/a?zz", body),
              "400 {\"error\":\"bad_request\",\"text\":\"unknown parameter \\\"zz\\\"; this request has none\"}\n");
    EXPECT_EQ(client.put("/length/a", "y"), "200 1 y");
  }
}

TEST_F(HttpServerTest, DecompressesABodyOrRefusesIt) {
  Client client(port_);
  const std::string hello("\x1f\x8b\x08\0\0\0\0\0\0\x03\xcb\x48\xcd\xc9\xc9\x07\0\x86\xa6\x10\x36\x05\0\0\0", 25);
  for (const std::string name : {"gzip", "GZIP", "x-gzip"}) {
    EXPECT_EQ(client.put("/length/a", hello, "Content-Encoding: " + name + "\r\n"), "200 1 hello");
  }
  EXPECT_EQ(client.put("/length/a", "hello", "Content-Encoding: identity\r\n"), "200 1 hello");
  EXPECT_EQ(client.put("/length/a", "hello", "Content-Encoding: zstd\r\n").substr(0, 4), "415 ");
}

// An interrupted upload, or a proxy that cuts it off, must not shorten a value.
TEST_F(HttpServerTest, RefusesACompressedBodyThatIsNotComplete) {
  Client client(port_);
  const std::string gzip("\x1f\x8b\x08\0\0\0\0\0\0\x03\xcb\x48\xcd\xc9\xc9\x07\0\x86\xa6\x10\x36\x05\0\0\0", 25);
  const std::string deflate("\x78\x9c\xcb\x48\xcd\xc9\xc9\x07\0\x06\x2c\x02\x15", 13);
  const std::string brotli("\x0b\x02\x80hello\x03", 9);
  for (const auto& [name, body] : {std::pair("gzip", gzip), {"deflate", deflate}, {"br", brotli}}) {
    const std::string header = "Content-Encoding: " + std::string(name) + "\r\n";
    EXPECT_EQ(client.put("/length/a", body, header), "200 1 hello") << name;
    for (std::size_t size = 0; size < body.size(); ++size) {
      EXPECT_EQ(client.put("/length/a", body.substr(0, size), header).substr(0, 4), "400 ") << name << " " << size;
    }
    EXPECT_EQ(client.put("/length/a", body + "x", header).substr(0, 4), "400 ") << name;
  }
}

TEST_F(HttpServerTest, RefusesALengthThatIsNotOneNumber) {
  for (const std::string length : {"", "x", "4x", "-1", "+4", "0x4", "99999999999999999999"}) {
    EXPECT_EQ(Client(port_).send("PUT /length/a HTTP/1.1\r\nContent-Length: " + length + "\r\n\r\nabcd").substr(0, 4),
              "400 ")
        << length;
  }
  EXPECT_EQ(Client(port_).put("/length/a", "abcd", "Content-Length: 3\r\n").substr(0, 4), "400 ");
}

TEST_F(HttpServerTest, AnswersTheLastRequestBeforeItsEnd) {
  Client client(port_);
  auto answer = std::async(std::launch::async, [&client] { return client.put("/wait", "x"); });
  are_there_.get_future().wait();
  auto end = std::async(std::launch::async, [this] { server_->stop(); });
  for (bool is_open = true; is_open;) {
    const int socket = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    is_open = connect(socket, port_);
    ::close(socket);
  }
  end_waiting(server_->loop());
  EXPECT_EQ(answer.get(), "200 done");
  end.wait();
  EXPECT_EQ(client.put("/length/a", "x"), "");
}

// Requests that wait need no thread, and leave connections for the others.
TEST_F(HttpServerTest, LetsManyRequestsWait) {
  expected_ = 800;
  std::vector<std::unique_ptr<Client>> clients;
  for (std::size_t count = 0; count < expected_; ++count) {
    clients.push_back(std::make_unique<Client>(port_));
    clients.back()->write("PUT /wait HTTP/1.1\r\nContent-Length: 0\r\n\r\n");
  }
  are_there_.get_future().wait();
  EXPECT_EQ(Client(port_).put("/length/a", "x"), "200 1 x");
  EXPECT_EQ(Client(port_).put("/wait", ""),
            "503 {\"error\":\"busy\",\"text\":\"too many requests wait at this node: try again, or ask another "
            "node\"}\n");
  end_waiting(server_->loop());
  for (const auto& client : clients) EXPECT_EQ(client->read(), "200 done");
}

// Programs such as nc shut down their side of the connection once they have sent the request.
TEST_F(HttpServerTest, AnswersAClientThatSendsNothingMore) {
  Client client(port_);
  client.end_after_sending = true;
  EXPECT_EQ(client.put("/length/a", std::string(1'000'000, 'x')), "200 1 " + std::string(1'000'000, 'x'));
  EXPECT_EQ(client.send(""), "") << "the connection is closed";
}

TEST_F(HttpServerTest, SurvivesAHandlerThatThrows) {
  Client client(port_);
  EXPECT_EQ(client.put("/fail", "x"), "500 {\"error\":\"stopped\",\"text\":\"the request has failed\"}\n");
  EXPECT_EQ(client.put("/length/a", "x"), "200 1 x");
}

// Large answers are built on another thread than the loop.
TEST_F(HttpServerTest, MakesLargeAnswers) {
  Client client(port_);
  EXPECT_EQ(client.send("GET /large HTTP/1.1\r\n\r\n"), "200 " + std::string(300'000, 'x'));
  EXPECT_LT(client.send("GET /large HTTP/1.1\r\nAccept-Encoding: gzip\r\n\r\n").size(), 3'000u);
  EXPECT_EQ(client.send("GET /large/fail HTTP/1.1\r\n\r\n").substr(0, 4), "500 ");
}

TEST_F(HttpServerTest, SendsEvents) {
  const std::string answer = Client(port_).all_of("GET /events HTTP/1.0\r\n\r\n");
  EXPECT_TRUE(answer.starts_with("HTTP/1.0 200 OK\r\nContent-Type: text/event-stream\r\n"));
  EXPECT_EQ(answer.substr(answer.find("\r\n\r\n") + 4), "data: 1\n\ndata: 2\n\ndata: 3\n\n");
}

TEST_F(HttpServerTest, EndsEventsThatAreNotRead) {
  const std::string answer = Client(port_).all_of("GET /many HTTP/1.0\r\n\r\n");
  EXPECT_TRUE(answer.ends_with("\"error\":\"busy\",\"text\":\"events are read too slowly\"}\n\n"));
  has_ended_.get_future().wait();
}

TEST_F(HttpServerTest, ListensAgainAfterTheSystemLackedDescriptors) {
  failures = 3;
  for (int left = 3; left > 0; --left) EXPECT_EQ(Client(port_).put("/length/a", "x"), "");
  EXPECT_EQ(Client(port_).put("/length/a", "x"), "200 1 x");
  EXPECT_EQ(logged_.get_future().get(),
            "the admin port cannot accept a connection now, and tries again: Too many open files in system");
}

}  // namespace
}  // namespace zraft::http
