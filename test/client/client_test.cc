// SPDX-License-Identifier: Apache-2.0
//
// The thread-safe client, against a minimal host over real local links: sessions and watches used from other threads
// than the client's.
#include "zraft/client/client.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <thread>

#include "zraft/client/async_client.h"
#include "zraft/client/blocking.h"
#include "zraft/client/lock.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/tcp_network.h"

namespace zraft::client::test {
namespace {

// Answers as a leader. The answer to a write is its command, and each write changes the watched keys.
class SmallHost {
 public:
  SmallHost() {
    loop_ = *net::EventLoop::open();
    network_ = std::make_unique<net::TcpNetwork>(*loop_);
    listener_ = *network_->listen("127.0.0.1:0", [this](std::unique_ptr<node::Link> link) {
      inbound_.push_back(std::make_unique<Inbound>(*this, std::move(link)));
    });
    address_ = listener_->address();
    thread_.emplace(*net::LoopThread::start(*loop_));
  }
  ~SmallHost() {
    thread_.reset();
    inbound_.clear();
    listener_.reset();
  }
  [[nodiscard]] const std::string& address() const { return address_; }

 private:
  struct Inbound final : node::LinkHandler {
    Inbound(SmallHost& owner, std::unique_ptr<node::Link> taken) : host(owner), link(std::move(taken)) {
      link->set_handler(this);
    }
    void on_frame(node::FrameKind kind, const SharedBytes& body) override {
      if (kind == node::FrameKind::hello) {
        return send(kind, net::encode(net::Hello{.role = net::Hello::Role::host, .name = "small"}));
      }
      const auto request = net::decode_request(*body);
      net::Reply reply{.id = request->id, .error = {}, .leader = {}, .body = {}};
      if (std::holds_alternative<net::OpenSession>(request->body)) reply.body = net::SessionOpened{{9}};
      if (std::holds_alternative<net::Query>(request->body)) reply.body = net::Data{"41"};
      if (std::holds_alternative<net::Watch>(request->body)) {
        watches.push_back(request->id);
        reply.body = net::Watching{.data = "41", .index = {host.index}, .watchable = {{"x", false}}};
      }
      if (const auto* cancel = std::get_if<net::CancelWatch>(&request->body)) std::erase(watches, cancel->watch);
      if (const auto* propose = std::get_if<net::Propose>(&request->body)) reply.body = net::Data{propose->data};
      const auto* write = std::get_if<net::SessionWrite>(&request->body);
      if (write != nullptr) reply.body = net::Data{Bytes(write->data.bytes)};
      send(node::FrameKind::reply, net::encode(reply));
      if (write != nullptr) tell(Bytes(write->data.bytes));
    }
    void tell(const Bytes& event) {
      ++host.index;
      for (const std::uint64_t watch : watches) {
        send(node::FrameKind::watch_event,
             net::encode(net::WatchEvent{
                 .watch = watch, .index = {host.index}, .changes = {{"x", event}}, .error = {}}));
      }
    }
    void send(node::FrameKind kind, Bytes body) { link->send(kind, {piece_of(std::move(body))}); }
    void on_closed(const Error&) override { link.reset(); }

    SmallHost& host;
    std::unique_ptr<node::Link> link;
    std::vector<std::uint64_t> watches;
  };

  std::unique_ptr<net::EventLoop> loop_;
  std::unique_ptr<net::TcpNetwork> network_;
  std::unique_ptr<node::Listener> listener_;
  std::string address_;
  std::vector<std::unique_ptr<Inbound>> inbound_;
  std::uint64_t index = 7;
  std::optional<net::LoopThread> thread_;
};

constexpr Duration soon = Duration::seconds(20);

class ClientTest : public testing::Test {
 protected:
  SmallHost host_;
  std::unique_ptr<Client> client_ = *Client::connect({.hosts = {host_.address()}});
};

TEST_F(ClientTest, ASessionWritesReadsAndCloses) {
  auto session = client_->open_session();
  ASSERT_TRUE(session.has_value()) << session.error().text;
  EXPECT_EQ((*session)->write("x", false, soon), "x");
  EXPECT_EQ((*session)->query("get x", soon), "41");
  std::vector<std::future<Result<Bytes>>> futures;
  for (int i = 0; i < 100; ++i) futures.push_back((*session)->begin_write(std::to_string(i), true, soon));
  for (int i = 0; i < 100; ++i) EXPECT_EQ(futures[static_cast<std::size_t>(i)].get(), std::to_string(i));
  EXPECT_EQ((*session)->known().id.value, 9U);
  EXPECT_EQ((*session)->known().last_sequence, 101U);
  EXPECT_EQ((*session)->state(), SessionState::connected);
  EXPECT_GT((*session)->safe_for(), Duration{});
  EXPECT_TRUE((*session)->close(soon).has_value());
  EXPECT_EQ((*session)->state(), SessionState::closed);
  EXPECT_EQ((*session)->safe_for(), Duration{});
}

TEST_F(ClientTest, FuturesCanBeReadInAnyOrder) {
  auto written = client_->begin_propose("x", soon);
  auto read = client_->begin_query("get x", soon);
  EXPECT_EQ(read.get(), "41");
  EXPECT_EQ(written.get(), "x");
  EXPECT_EQ(client_->propose("y", soon), "y");
  EXPECT_EQ(client_->query("get y", soon), "41");
}

// --- cancellation from another thread ---

Code code_of(const Result<Bytes>& result) { return result ? Code::ok : result.error().code; }

TEST_F(ClientTest, ABlockingCallIsCancelledFromAnotherThread) {
  auto nobody = *Client::connect({.hosts = {"127.0.0.1:1"}});
  std::stop_source stop;
  auto other = nobody->begin_propose("other", soon);
  const std::jthread stopper([&] { stop.request_stop(); });
  EXPECT_EQ(code_of(nobody->propose("x", soon, stop.get_token())), Code::cancelled);
  EXPECT_EQ(code_of(nobody->query("get x", soon, {}, stop.get_token())), Code::cancelled);
  nobody.reset();
  EXPECT_EQ(code_of(other.get()), Code::stopped) << "a request without this token was cancelled";
}

TEST_F(ClientTest, AWriteInASessionCanBeCancelledBeforeAndAfterItIsSent) {
  auto nobody = *Client::connect({.hosts = {"127.0.0.1:1"}});
  auto session = std::make_unique<ClientSession>(*nobody, SessionOptions{});
  std::stop_source stop;
  auto written = session->begin_write("x", false, soon, stop.get_token());
  auto read = session->begin_query("get x", soon, {}, stop.get_token());
  auto other = session->begin_write("y", false, soon);
  nobody->run([](AsyncClient&, node::Loop&) {});  // the requests have started
  stop.request_stop();
  EXPECT_EQ(code_of(written.get()), Code::cancelled);
  EXPECT_EQ(code_of(read.get()), Code::cancelled);
  EXPECT_EQ(code_of(session->write("z", false, soon, stop.get_token())), Code::cancelled)
      << "cancelled before the call";
  session.reset();
  EXPECT_EQ(code_of(other.get()), Code::stopped);
}

TEST_F(ClientTest, OpeningASessionCanBeCancelled) {
  auto nobody = *Client::connect({.hosts = {"127.0.0.1:1"}});
  std::stop_source stop;
  const std::jthread stopper([&] { stop.request_stop(); });
  const auto session = nobody->open_session({}, nullptr, stop.get_token());
  ASSERT_FALSE(session.has_value());
  EXPECT_EQ(session.error().code, Code::cancelled);
  EXPECT_FALSE(client_->open_session({}, nullptr, stop.get_token()).has_value()) << "cancelled before the call";
  EXPECT_TRUE(client_->open_session().has_value());
}

TEST_F(ClientTest, ALateOrUnusedStopChangesNothing) {
  std::stop_source stop;
  auto session = client_->open_session();
  ASSERT_TRUE(session.has_value());
  EXPECT_EQ((*session)->write("x", false, soon, stop.get_token()), "x");
  EXPECT_EQ(client_->propose("y", soon, stop.get_token()), "y");
  auto nobody = *Client::connect({.hosts = {"127.0.0.1:1"}});
  auto lost = nobody->begin_propose("z", soon, stop.get_token());
  auto unopened = std::make_unique<ClientSession>(*nobody, SessionOptions{});
  auto unsent = unopened->begin_write("z", false, soon, stop.get_token());
  unopened.reset();
  EXPECT_EQ(code_of(unsent.get()), Code::stopped);
  nobody.reset();
  EXPECT_EQ(code_of(lost.get()), Code::stopped);
  stop.request_stop();
  EXPECT_EQ((*session)->write("after", false, soon), "after");
}

// Answers arrive while requests are cancelled and sessions and clients are destroyed. Each request gets exactly one
// result, and no destroyed object is accessed.
TEST_F(ClientTest, CancellationsAnswersAndDestructionMayCoincide) {
  for (int round = 0; round < 30; ++round) {
    auto client = *Client::connect({.hosts = {host_.address()}});
    auto session = std::make_unique<ClientSession>(*client, SessionOptions{});
    std::stop_source stop;
    std::vector<std::future<Result<Bytes>>> futures;
    for (int i = 0; i < 20; ++i) {
      futures.push_back(session->begin_write("x", false, soon, stop.get_token()));
      futures.push_back(session->begin_query("x", soon, {}, stop.get_token()));
      futures.push_back(client->begin_propose("x", soon, stop.get_token()));
    }
    if (round % 3 == 0) {
      EXPECT_EQ(code_of(futures.front().get()), Code::ok);
    }
    const std::jthread stopper([&] { stop.request_stop(); });
    if (round % 2 == 0) session.reset(), client.reset();
    for (auto& future : futures) {
      if (!future.valid()) continue;
      const Code code = code_of(future.get());
      const bool is_known = code == Code::ok || code == Code::cancelled || code == Code::stopped ||
                            code == Code::timeout_unknown_outcome;
      EXPECT_TRUE(is_known) << name_of(code);
    }
    session.reset();
  }
}

TEST_F(ClientTest, ASessionThatCannotBeOpenedIsAnError) {
  auto nobody = *Client::connect({.hosts = {"127.0.0.1:1"}});
  const auto session = nobody->open_session({.open_timeout = Duration::milliseconds(100)});
  ASSERT_FALSE(session.has_value());
  EXPECT_EQ(session.error().code, Code::all_failed);
}

TEST_F(ClientTest, AWatchCallbackRunsOnTheClientsThreadAndMayCancelTheWatch) {
  auto session = client_->open_session();
  ASSERT_TRUE(session.has_value());
  Awaited<bool> is_set;
  Awaited<std::string> second;
  WatchNumber number;
  int told = 0;
  number = client_->watch({.is_persistent = true, .query = "get x"}, soon, [&](Event event) {
    if (event.what == Event::What::set) return is_set.give(true);
    if (++told < 2) return;
    client_->cancel(number);
    second.give(event.changes.at(0).event);
  });
  EXPECT_TRUE(is_set.wait());
  for (const char* text : {"a", "b", "c"}) EXPECT_EQ((*session)->write(text, false, soon), text);
  EXPECT_EQ(second.wait(), "b");
  EXPECT_FALSE(client_->position(number).has_value());
  EXPECT_EQ(told, 2);
}

// --- calls that could never return ---

TEST_F(ClientTest, ABlockingCallInACallbackIsRefused) {
  auto session = client_->open_session();
  ASSERT_TRUE(session.has_value());
  Awaited<std::vector<Code>> refused;
  client_->propose("x", soon, [&](const Outcome&) {
    refused.give({code_of(client_->propose("y", soon)), code_of(client_->query("y", soon)),
                  code_of((*session)->write("y", false, soon)), code_of((*session)->query("y", soon)),
                  (*session)->close(soon).error().code, client_->open_session().error().code,
                  client_->ensure_group({}, soon).error().code, client_->status(soon).at(0).error.code,
                  client_->ask(host_.address(), net::GetStatus{}, soon).error.code,
                  Lock::acquire(*client_, "job").error().code});
  });
  EXPECT_EQ(refused.wait(), std::vector(10, Code::bad_request));
  EXPECT_EQ(client_->propose("y", soon), "y");
}

TEST_F(ClientTest, ACallbackThatWaitsForItsOwnFutureGetsAnError) {
  Awaited<Result<Bytes>> waited;
  std::future<Result<Bytes>> kept;
  client_->propose("x", soon, [&](const Outcome&) {
    kept = client_->begin_propose("kept", soon);
    waited.give(client_->begin_query("y", Duration::milliseconds(10)).get());
  });
  EXPECT_TRUE(waited.wait().error().text.contains("blocks the client's thread"));
  EXPECT_EQ(kept.get(), "kept");
}

TEST_F(ClientTest, ACallbackThatThrowsIsReported) {
  testing::internal::CaptureStderr();
  const auto session = client_->open_session({}, [](SessionState, const Error&) { throw std::runtime_error("one"); });
  client_->propose("x", soon, [](const Outcome&) { throw std::runtime_error("two"); });
  EXPECT_EQ(client_->propose("y", soon), "y");
  const std::string said = testing::internal::GetCapturedStderr();
  EXPECT_TRUE(session.has_value());
  EXPECT_TRUE(said.contains("threw: one") && said.contains("threw: two")) << said;
}

// The child has a copy of the client, but not the thread that works for it.
TEST_F(ClientTest, AllCallsFailInAChildOfFork) {
  auto session = client_->open_session();
  ASSERT_TRUE(session.has_value());
  const pid_t child = ::fork();
  if (child == 0) {
    bool is_told = false;
    client_->watch({.query = "get x"}, soon, [&](const Event& event) { is_told = event.error.code == Code::stopped; });
    const bool all = is_told && code_of(client_->propose("y", soon)) == Code::stopped &&
                     code_of(client_->begin_query("y", soon).get()) == Code::stopped &&
                     code_of((*session)->write("y", false, soon)) == Code::stopped &&
                     (*session)->state() == SessionState::closed;
    session->reset();
    client_.reset();
    ::_exit(all ? 0 : 1);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  EXPECT_EQ((*session)->write("x", false, soon), "x") << "the parent continues";
}

TEST_F(ClientTest, RequestsInProgressEndWithStoppedWhenTheirSessionIsDestroyed) {
  auto nobody = *Client::connect({.hosts = {"127.0.0.1:1"}});
  auto session = std::make_unique<ClientSession>(*nobody, SessionOptions{});
  auto answer = session->begin_write("x", false, soon);
  session.reset();
  const auto result = answer.get();
  ASSERT_FALSE(result.has_value());
  EXPECT_EQ(result.error().code, Code::stopped);
}

TEST_F(ClientTest, ACallbackThatTheDestructorEndsMayCallTheClient) {
  auto nobody = *Client::connect({.hosts = {"127.0.0.1:1"}});
  std::vector<Code> told;
  nobody->query("q", {}, Duration::seconds(600), [&told, ending = nobody.get()](const Outcome& outcome) {
    told.push_back(outcome.error.code);
    told.push_back(ending->query("q", soon).error().code);
    ending->cancel(WatchNumber{});
    ending->propose("x", soon, [&told](const Outcome& later) { told.push_back(later.error.code); });
  });
  nobody.reset();
  EXPECT_EQ(told, std::vector(3, Code::stopped));
}

TEST_F(ClientTest, AllCallbacksOfASessionHaveRunWhenItIsDestroyed) {
  auto nobody = *Client::connect({.hosts = {"127.0.0.1:1"}});
  std::optional<ClientSession> session(std::in_place, *nobody, SessionOptions{});
  std::stop_source stop;
  stop.request_stop();
  std::atomic<int> ended = 0;
  const auto count = [&ended](const Outcome&) { ++ended; };
  session->query("q", {}, soon, count);
  session->write("x", false, soon, count, stop.get_token());
  session->write("x", false, soon, [&, ending = &*session](const Outcome&) { ending->write("y", false, soon, count); });
  session.reset();
  EXPECT_EQ(ended, 3);
}

}  // namespace
}  // namespace zraft::client::test
