// SPDX-License-Identifier: Apache-2.0
//
// Programs that embed a host and call it from several threads, from its own callbacks, and after fork(); and user code
// that fails. None of this may hang, or end the other groups.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <csignal>
#include <filesystem>
#include <future>
#include <stdexcept>
#include <thread>

#include "zraft/host/embed.h"
#include "zraft/host/host.h"

namespace zraft::host {
namespace {

constexpr Duration soon = Duration::seconds(20);

// Answers each command with what `call` returns.
class Calling : public node::StateMachine {
 public:
  explicit Calling(std::function<Bytes()> call) : call_(std::move(call)) {}
  node::Applied apply(const node::Command&) override { return {.result = call_()}; }
  [[nodiscard]] Result<node::Queried> query(BytesView) const override { return node::Queried{"here"}; }

 private:
  const std::function<Bytes()> call_;
};

// Reads its snapshot again and again, until the node tells it to stop.
class SlowToRestore : public Calling {
 public:
  explicit SlowToRestore(std::promise<void>& begun) : Calling([] { return "done"; }), begun_(begun) {}
  Result<node::SnapshotTask> snapshot() override {
    return [](node::SnapshotWriter& writer) -> Result<> {
      const Result<> begun = writer.begin("state");
      return begun ? writer.append("x") : begun;
    };
  }
  Result<> restore(node::SnapshotReader& reader) override {
    begun_.set_value();
    for (;;) {
      if (const auto read = reader.read("state", 0, 1); !read) return fail(read);
    }
  }

 private:
  std::promise<void>& begun_;
};

class ThreadsOfAHost : public testing::Test {
 protected:
  ThreadsOfAHost() { std::filesystem::remove_all(place_); }
  ~ThreadsOfAHost() override {
    host_.reset();
    std::filesystem::remove_all(place_);
  }

  [[nodiscard]] EmbedOptions options() const {
    EmbedOptions wanted;
    wanted.host = {.name = "n1", .listen = "127.0.0.1:0", .election_timeout = Duration::milliseconds(50)};
    wanted.host.max_segment_size = std::size_t{64} << 10;
    wanted.data_dir = place_.string();
    return wanted;
  }
  void start(EmbedOptions wanted, Backends backends = {}, LogSink log_sink = {}) {
    host_.reset();
    auto started = EmbeddedHost::start(std::move(wanted), std::move(backends), std::move(log_sink));
    ASSERT_TRUE(started) << started.error().text;
    host_ = std::move(*started);
  }
  // Creates a group with one member, and the backend of the same name.
  Error create(const std::string& group, std::uint64_t id) {
    const std::string peer = "n1@" + host_->address();
    const net::StartPeer wanted{.group = group,
                                .group_id = {id},
                                .backend = group,
                                .self = {1},
                                .peer = peer,
                                .membership = raft::membership_of({{{1}, peer}})};
    return host_->call(wanted, soon).error;
  }
  Result<Bytes> propose(const std::string& group) {
    for (;;) {
      auto answer = host_->propose(group, "x", soon);
      if (answer || answer.error().code != Code::not_leader) return answer;
    }
  }

  const std::filesystem::path place_ =
      std::filesystem::temp_directory_path() / ("zraft_threads_test." + std::to_string(::getpid()));
  std::unique_ptr<EmbeddedHost> host_;
};

TEST_F(ThreadsOfAHost, SeveralThreadsMayStopItAtTheSameTime) {
  for (int round = 0; round < 20; ++round) {
    start(options());
    std::thread other([this] { host_->stop(); });
    host_->stop();
    EXPECT_EQ(host_->call(net::GetStatus{}, soon).error.code, Code::stopped) << "it has stopped completely";
    other.join();
  }
}

TEST_F(ThreadsOfAHost, ANewThreadWithTheIdOfAnEndedLoopIsNotOneOfItsOwn) {
  std::promise<void> applies;
  std::promise<void> may_return;
  const auto hang = [&] {
    host_->stop();  // on a thread of the host, stop() only lets wait() return
    applies.set_value();
    may_return.get_future().wait();
    return "done";
  };
  start(options(), {{"calling", [&] { return std::make_unique<Calling>(hang); }}});
  EXPECT_EQ(create("calling", 1), Error{});
  std::promise<std::thread::id> id_of_loop;
  host_->post([&](Host&) { id_of_loop.set_value(std::this_thread::get_id()); });
  const std::thread::id loop = id_of_loop.get_future().get();
  std::thread proposer([this] { static_cast<void>(propose("calling")); });
  applies.get_future().wait();
  std::thread stopper([this] { host_->stop(); });  // ends the loop, then waits for the state machine

  std::atomic<bool> is_reused = false;  // the C library decides whether a thread id is reused
  for (int round = 0; round < 1'000 && !is_reused; ++round) {
    std::array<std::jthread, 8> callers;
    for (std::jthread& caller : callers) {
      caller = std::jthread([&] {
        if (std::this_thread::get_id() == loop) is_reused = true;
        EXPECT_TRUE(host_->wait()) << "only the threads of the host may not wait";
      });
    }
  }
  may_return.set_value();
  stopper.join();
  proposer.join();
}

TEST_F(ThreadsOfAHost, ItKeepsItsDirectoriesIfTheProgramChangesItsWorkingDirectory) {
  const std::filesystem::path before = std::filesystem::current_path();
  std::filesystem::create_directories(place_ / "elsewhere");
  std::filesystem::current_path(place_);
  EmbedOptions wanted = options();
  wanted.data_dir = "data";
  wanted.log_dir = "log";
  wanted.snapshot_dir = "snapshots";
  std::promise<void> never;
  start(wanted, {{"slow", [&never] { return std::make_unique<SlowToRestore>(never); }}});
  std::filesystem::current_path("elsewhere");
  EXPECT_EQ(create("slow", 1), Error{});
  EXPECT_EQ(propose("slow"), "done");
  EXPECT_EQ(host_->call(net::SaveSnapshot{"slow"}, soon).error, Error{});
  host_.reset();
  std::filesystem::current_path(before);
  EXPECT_TRUE(std::filesystem::is_empty(place_ / "elsewhere"));
}

TEST_F(ThreadsOfAHost, AFactoryThatFailsStopsOnlyItsOwnMember) {
  bool is_broken = false;
  const auto good = [] { return std::make_unique<Calling>([] { return "done"; }); };
  const Backends backends{{"good", good},
                          {"null", []() -> std::unique_ptr<node::StateMachine> { return nullptr; }},
                          {"throws", [&]() -> std::unique_ptr<node::StateMachine> {
                             if (is_broken) throw std::runtime_error("cannot open the database");
                             return good();
                           }}};
  EmbedOptions wanted = options();
  start(wanted, backends);
  EXPECT_EQ(create("good", 1), Error{});
  EXPECT_EQ(create("throws", 2), Error{});
  EXPECT_NE(create("null", 3).text.find("null pointer"), std::string::npos);
  is_broken = true;
  start(wanted, backends);
  EXPECT_EQ(propose("good"), "done");
  const Result<Bytes> stopped = propose("throws");
  ASSERT_FALSE(stopped);
  EXPECT_NE(stopped.error().text.find("cannot open the database"), std::string::npos) << stopped.error().text;
}

TEST_F(ThreadsOfAHost, ALogSinkThatThrowsLosesOnlyItsLine) {
  std::atomic<int> lines = 0;
  start(options(), {{"good", [] { return std::make_unique<Calling>([] { return "done"; }); }}},
        [&](LogLevel, std::string_view) {
          ++lines;
          throw std::runtime_error("the disk is full");
        });
  EXPECT_EQ(create("good", 1), Error{});
  EXPECT_EQ(propose("good"), "done");
  EXPECT_GT(lines, 1);
  host_.reset();
}

TEST_F(ThreadsOfAHost, ABlockingCallOnItsOwnThreadIsRefused) {
  const auto call = [this] {
    const auto answer = host_->propose("other", "x", soon);
    return std::string(name_of(answer.error().code)) + " " + std::string(name_of(host_->wait().error().code));
  };
  start(options(), {{"calling", [&] { return std::make_unique<Calling>(call); }}});
  EXPECT_EQ(create("calling", 1), Error{});
  EXPECT_EQ(propose("calling"), "bad_request bad_request");
}

TEST_F(ThreadsOfAHost, StopInACallbackEndsTheWait) {
  const auto stop = [this] {
    host_->stop();
    return "stopping";
  };
  start(options(), {{"calling", [&] { return std::make_unique<Calling>(stop); }}});
  EXPECT_EQ(create("calling", 1), Error{});
  EXPECT_EQ(propose("calling"), "stopping");
  EXPECT_TRUE(host_->wait());
}

TEST_F(ThreadsOfAHost, ASignalEndsAStartThatWaitsForAStateMachine) {
  std::promise<void> begun;
  const Backends backends{{"slow", [&begun] { return std::make_unique<SlowToRestore>(begun); }}};
  EmbedOptions wanted = options();
  wanted.catch_signals = true;
  start(wanted, backends);
  EXPECT_EQ(create("slow", 1), Error{});
  EXPECT_EQ(propose("slow"), "done");
  EXPECT_EQ(host_->call(net::SaveSnapshot{"slow"}, soon).error, Error{});
  host_.reset();
  std::thread operator_who_waits([&begun] {
    begun.get_future().wait();
    EXPECT_EQ(::kill(::getpid(), SIGTERM), 0);
  });
  start(wanted, backends);
  operator_who_waits.join();
  EXPECT_TRUE(host_->wait());
  host_->hand_over();
  host_->stop();
}

TEST(LogToStderr, SendsNoSignalIfNobodyReads) {
  std::array<int, 2> ends{};
  ASSERT_EQ(::pipe(ends.data()), 0);
  const int own = ::dup(STDERR_FILENO);
  ::dup2(ends[1], STDERR_FILENO);
  for (const int end : ends) ::close(end);
  static std::atomic<int> signals = 0;
  const auto before = std::signal(SIGPIPE, [](int) { ++signals; });
  host::log_to_stderr()(LogLevel::warning, "lost");
  std::signal(SIGPIPE, before);
  ::dup2(own, STDERR_FILENO);
  ::close(own);
  EXPECT_EQ(signals, 0);
}

TEST(LogToStderr, WritesToNothingElseThatHasGotItsNumber) {
  std::array<int, 2> ends{};
  ASSERT_EQ(::pipe2(ends.data(), O_NONBLOCK), 0);
  const int own = ::dup(STDERR_FILENO);
  ::dup3(ends[1], STDERR_FILENO, O_CLOEXEC);
  host::log_to_stderr()(LogLevel::warning, "lost");
  ::dup2(ends[1], STDERR_FILENO);
  host::log_to_stderr()(LogLevel::warning, "kept");
  ::dup2(own, STDERR_FILENO);
  std::array<char, 100> text{};
  EXPECT_GT(::read(ends[0], text.data(), text.size() - 1), 0);
  EXPECT_STREQ(text.data(), "zraft: warning: kept\n");
  for (const int descriptor : {ends[0], ends[1], own}) ::close(descriptor);
}

TEST_F(ThreadsOfAHost, GiveTheProgramItsHandlersBack) {
  const auto action_of = [](int signal) {
    struct sigaction action{};
    ::sigaction(signal, nullptr, &action);
    return action;
  };
  void (*const own)(int) = [](int) {};
  const auto term_before = std::signal(SIGTERM, own);
  EmbedOptions wanted = options();
  wanted.catch_signals = true;
  start(wanted);
  EXPECT_NE(action_of(SIGTERM).sa_flags & SA_ONSTACK, 0) << "Go demands it";
  std::signal(SIGINT, own);
  host_.reset();
  EXPECT_EQ(std::signal(SIGTERM, term_before), own) << "the one from before the start";
  EXPECT_EQ(std::signal(SIGINT, SIG_DFL), own) << "the one from after the start";
}

TEST_F(ThreadsOfAHost, SignalsAndCallsOfAChildProcessAreItsOwn) {
#if defined(__has_feature)
#if __has_feature(thread_sanitizer)
  GTEST_SKIP() << "ThreadSanitizer delivers no signal in the child of a process with threads";
#endif
#endif
  EmbedOptions wanted = options();
  wanted.catch_signals = true;
  start(wanted);
  const pid_t child = ::fork();
  if (child == 0) {
    const bool are_refused =
        host_->call(net::GetStatus{}, soon).error.code == Code::stopped && host_->wait().error().code == Code::stopped;
    host_->stop();
    host_.reset();
    if (are_refused) static_cast<void>(std::raise(SIGTERM));
    ::_exit(1);
  }
  int status = 0;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_TRUE(WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM) << status;
  std::future<Result<>> waiting = std::async(std::launch::async, [this] { return host_->wait(); });
  EXPECT_EQ(host_->call(net::GetStatus{}, soon).error, Error{});
  EXPECT_EQ(waiting.wait_for(std::chrono::seconds(0)), std::future_status::timeout) << "the parent's node continues";
  ASSERT_EQ(::kill(::getpid(), SIGTERM), 0);
  EXPECT_TRUE(waiting.get());
}

}  // namespace
}  // namespace zraft::host
