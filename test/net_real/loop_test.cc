// SPDX-License-Identifier: Apache-2.0
//
// The real loop and the real worker: order, time, threads, signals and shutdown.
#include <gtest/gtest.h>

#include <fcntl.h>
#include <linux/sched.h>  // CLONE_NEWTIME, which the C library has only since glibc 2.36
#include <pthread.h>
#include <sched.h>
#include <sys/eventfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <csignal>
#include <thread>

#include "test/net_real/real_world.h"
#include "zraft/net/worker_pool.h"

namespace zraft::net {
namespace {

using test::RealLoop;
using test::Watched;

// Runs a loop on the test's own thread until a task stops it or the time limit is reached.
class OwnLoop {
 public:
  OwnLoop() : loop_(*EventLoop::open()) {}
  void run() {
    loop_->wake_at(loop_->now() + Duration::seconds(20), [this] {
      ADD_FAILURE() << "the loop was not stopped";
      loop_->stop();
    });
    loop_->run();
  }
  EventLoop* operator->() { return loop_.get(); }

 private:
  std::unique_ptr<EventLoop> loop_;
};

TEST(EventLoop, RunsTasksInTheOrderOfThePosts) {
  OwnLoop loop;
  std::vector<int> ran;
  loop->post([&] {
    ran.push_back(1);
    loop->post([&] {
      ran.push_back(3);
      loop->stop();
    });
  });
  loop->post([&] { ran.push_back(2); });
  EXPECT_TRUE(ran.empty());
  loop.run();
  EXPECT_EQ(ran, (std::vector<int>{1, 2, 3}));
}

// Returns the exit status of a child process that runs `task`, or -1.
int status_of_child(const std::function<int()>& task) {
  const pid_t child = ::fork();
  if (child == 0) ::_exit(task());
  int status = 0;
  return ::waitpid(child, &status, 0) == child && WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

// A time namespace shows the clocks as after a suspension of 1,000 s: only CLOCK_BOOTTIME has advanced.
TEST(EventLoop, ItsClockRunsWhileTheMachineIsSuspended) {
  constexpr int not_allowed = 77;
  const Instant before = OwnLoop()->now();
  const int status = status_of_child([&] {
    const BytesView offsets = "boottime 1000 0";
    if (::unshare(CLONE_NEWUSER | CLONE_NEWTIME) != 0) return not_allowed;
    const int file = ::open("/proc/self/timens_offsets", O_WRONLY | O_CLOEXEC);
    if (::write(file, offsets.data(), offsets.size()) < 0) return not_allowed;
    return status_of_child([&] { return OwnLoop()->now() - before >= Duration::seconds(1'000) ? 0 : 1; });
  });
  if (status == not_allowed) GTEST_SKIP() << "this process may not create a time namespace";
  EXPECT_EQ(status, 0);
}

TEST(EventLoop, RunsTasksOfOtherThreadsOnItsOwnThread) {
  RealLoop loop;
  Watched<int> done;
  const auto loop_thread = loop.on_loop([] { return std::this_thread::get_id(); });
  std::vector<std::thread> threads;
  for (int t = 0; t < 4; ++t) {
    threads.emplace_back([&] {
      for (int i = 0; i < 1000; ++i) {
        loop->post([&] {
          done.change([&](int& count) { count += std::this_thread::get_id() == loop_thread ? 1 : 0; });
        });
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  done.wait([](int count) { return count == 4000; });
}

TEST(EventLoop, RunsItsOwnTaskAfterAnEarlierOneOfAnotherThread) {
  OwnLoop loop;
  std::string order;
  loop->post([&] {
    loop->post([&] { order += 'a'; });
    std::thread([&] { loop->post([&] { order += 'b'; }); }).join();
    loop->post([&] { order += 'c'; });
    loop->post([&] { loop->stop(); });
  });
  loop.run();
  EXPECT_EQ(order, "abc");
}

TEST(EventLoop, RunsTimersInOrderAndNeverEarly) {
  OwnLoop loop;
  const Instant start = loop->now();
  std::vector<int> ran;
  for (const int ms : {30, 10, 20}) {
    loop->wake_at(start + Duration::milliseconds(ms), [&, ms] {
      EXPECT_GE(loop->now() - start, Duration::milliseconds(ms));
      ran.push_back(ms);
      if (ms == 30) loop->stop();
    });
  }
  loop->wake_at(start - Duration::seconds(1), [&] { ran.push_back(0); });
  EXPECT_TRUE(ran.empty());
  loop.run();
  EXPECT_EQ(ran, (std::vector<int>{0, 10, 20, 30}));
}

TEST(EventLoop, DoesNotRunACancelledTimer) {
  OwnLoop loop;
  const Instant start = loop->now();
  std::vector<int> ran;
  const node::TimerId early = loop->wake_at(start + Duration::milliseconds(1), [&] { ran.push_back(1); });
  node::TimerId other;
  loop->wake_at(start + Duration::milliseconds(5), [&] {
    ran.push_back(2);
    loop->cancel(other);  // both are due at the same moment
  });
  other = loop->wake_at(start + Duration::milliseconds(5), [&] { ran.push_back(3); });
  loop->wake_at(start + Duration::milliseconds(10), [&] { loop->stop(); });
  loop->cancel(early);
  loop->cancel(early);
  loop->cancel({});
  loop->cancel({12345});
  loop.run();
  EXPECT_EQ(ran, (std::vector<int>{2}));
}

TEST(EventLoop, ARepeatedTimerForThePastDoesNotBlockOtherTasks) {
  OwnLoop loop;
  std::function<void()> again = [&] { loop->wake_at({}, again); };
  again();
  loop->post([&] { loop->post([&] { loop->stop(); }); });
  loop.run();
}

TEST(EventLoop, ARepeatedlyPostponedTimerStillRuns) {
  OwnLoop loop;
  const Instant start = loop->now();
  node::TimerId timer;
  int put_off = 0;
  std::function<void()> put_it_off = [&] {
    loop->cancel(timer);
    timer = loop->wake_at(start + Duration::milliseconds(20), [&] { loop->stop(); });
    if (++put_off < 1000) loop->post(put_it_off);
  };
  put_it_off();
  loop.run();
  EXPECT_GE(loop->now() - start, Duration::milliseconds(20));
}

// W-40: a heartbeat that has arrived must not wait for the work of thousands of groups.
TEST(EventLoop, LooksAtItsSocketsBetweenManyTasksOrTimers) {
  for (const bool are_timers : {false, true}) {
    OwnLoop loop;
    std::array<int, 2> ends{};
    ASSERT_EQ(::pipe(ends.data()), 0);
    int left = 300;
    ASSERT_TRUE(loop->on_readable(ends[0], [&] { loop->stop(); }));
    const auto work = [&] {
      if (left == 300) {
        EXPECT_EQ(::write(ends[1], "x", 1), 1);
      }
      --left;
      for (const Instant until = loop->now() + Duration::milliseconds(1); loop->now() < until;) continue;
    };
    for (int i = 0; i < 300; ++i) {
      if (are_timers) {
        loop->wake_at(loop->now(), work);
      } else {
        loop->post(work);
      }
    }
    loop.run();
    EXPECT_GT(left, 100) << (are_timers ? "timers" : "tasks");
    loop->forget(ends[0]);
    for (const int end : ends) ::close(end);
  }
}

// It takes longer than a turn only to count them.
TEST(EventLoop, GetsThroughVeryManyTasksOrTimers) {
  for (const bool are_timers : {false, true}) {
    const auto loop = *EventLoop::open();
    int left = 500'000;
    const auto work = [&] {
      if (--left == 0) loop->stop();
    };
    for (int i = 0; i < left; ++i) {
      if (are_timers) {
        loop->wake_at({}, work);
      } else {
        loop->post(work);
      }
    }
    int left_before = left + 1;
    int idle_turns = 0;
    const int ready = ::eventfd(1, 0);
    ASSERT_TRUE(loop->on_readable(ready, [&] {
      if (std::exchange(left_before, left) == left && ++idle_turns == 50) loop->stop();
    }));
    loop->run();
    EXPECT_EQ(left, 0) << (are_timers ? "timers" : "tasks");
    loop->forget(ready);
    ::close(ready);
  }
}

TEST(EventLoop, RunsNothingAfterAStop) {
  OwnLoop loop;
  bool ran = false;
  loop->post([&] { loop->stop(); });
  loop->post([&] { ran = true; });
  loop.run();
  EXPECT_FALSE(ran);
}

TEST(EventLoop, P87_DestroysRemainingTasksWhichMayStillCallIt) {
  const auto token = std::make_shared<int>(0);
  {
    auto loop = *EventLoop::open();
    struct CallsBack {
      EventLoop* loop;
      std::shared_ptr<int> token;
      ~CallsBack() {
        if (token == nullptr) return;
        loop->post([kept = token] {});
        loop->cancel(loop->wake_at({}, [] {}));
        loop->wake_at({}, [kept = token] {});
      }
      CallsBack(EventLoop* its_loop, std::shared_ptr<int> its_token) : loop(its_loop), token(std::move(its_token)) {}
      CallsBack(CallsBack&&) = default;
    };
    loop->post([calls = CallsBack(loop.get(), token)] {});
    loop->wake_at(loop->now(), [calls = CallsBack(loop.get(), token)] {});
    EXPECT_GT(token.use_count(), 1);
  }
  EXPECT_EQ(token.use_count(), 1);
}

// The files of a host refer to their pending writes by address, and are destroyed only after the loop has stopped.
TEST(EventLoop, KeepsTasksThatWerePostedAfterAStopUntilItIsDestroyed) {
  const auto token = std::make_shared<int>(0);
  {
    const auto loop = *EventLoop::open();
    loop->post([&loop] { loop->stop(); });
    loop->post([kept = token] {});
    loop->run();
    EXPECT_EQ(token.use_count(), 2);
  }
  EXPECT_EQ(token.use_count(), 1);
}

TEST(EventLoop, DestroysTheCallbacksOfDescriptorsWhichMayStillCallIt) {
  const auto token = std::make_shared<int>(0);
  std::array<int, 2> ends{};
  ASSERT_EQ(::pipe(ends.data()), 0);
  {
    const auto loop = *EventLoop::open();
    const auto calls_back = [&ends, token, alive = loop.get()](void*) {
      alive->report_ready(ends[1], false, false);
      alive->forget(ends[1]);
      alive->post([token] {});
    };
    ASSERT_TRUE(loop->on_readable(ends[0], [last = std::shared_ptr<void>(nullptr, calls_back)] {}));
    ASSERT_TRUE(loop->on_readable(ends[1], [token] {}));
  }
  EXPECT_EQ(token.use_count(), 1);
  for (const int end : ends) ::close(end);
}

// The kernel interrupts the wait when an operation of io_uring is complete.
TEST(EventLoop, LooksForCompletionsAfterAnInterruption) {
  OwnLoop loop;
  std::array<int, 2> silent{};
  ASSERT_EQ(::pipe(silent.data()), 0);
  ASSERT_TRUE(loop->on_completions(silent[0], [&] { loop->stop(); }));
  static_cast<void>(std::signal(SIGUSR1, [](int) {}));
  const pthread_t self = ::pthread_self();
  std::atomic<bool> is_over = false;
  std::thread interrupts([&] {
    for (; !is_over; std::this_thread::yield()) ::pthread_kill(self, SIGUSR1);
  });
  loop.run();
  is_over = true;
  interrupts.join();
  loop->forget(silent[0]);
  for (const int end : silent) ::close(end);
}

TEST(EventLoop, ReportsSignalsWithoutEndingTheProcess) {
  OwnLoop loop;
  std::vector<int> got;
  ASSERT_TRUE(loop->on_signal([&](int signal) {
    got.push_back(signal);
    if (got.size() == 2) loop->stop();
    std::raise(SIGINT);
  }));
  loop->post([] { std::raise(SIGTERM); });
  loop.run();
  EXPECT_EQ(got, (std::vector<int>{SIGTERM, SIGINT}));
}

TEST(WorkerPool, RunsWorkOnAnotherThreadAndTheCompletionOnTheLoop) {
  RealLoop loop;
  Watched<std::vector<std::thread::id>> ids;
  const auto note = [&] { ids.change([](auto& all) { all.push_back(std::this_thread::get_id()); }); };
  auto worker = *WorkerPool::start(*loop, 2);
  worker->run(note, note);
  const auto both = ids.wait([](const auto& all) { return all.size() == 2; });
  const auto loop_thread = loop.on_loop([] { return std::this_thread::get_id(); });
  EXPECT_NE(both[0], loop_thread);
  EXPECT_EQ(both[1], loop_thread);
}

TEST(WorkerPool, TwoThreadsWorkAtTheSameTime) {
  RealLoop loop;
  auto worker = *WorkerPool::start(*loop, 2);
  Watched<int> here;
  const auto meet = [&] {
    here.change([](int& count) { ++count; });
    here.wait([](int count) { return count == 2; });
  };
  Watched<int> ended;
  for (int i = 0; i < 2; ++i) worker->run(meet, [&] { ended.change([](int& count) { ++count; }); });
  ended.wait([](int count) { return count == 2; });
}

TEST(WorkerPool, GrowsToItsLimitWhileAllThreadsAreHeldUpAndShrinksAgain) {
  RealLoop loop;
  std::atomic<int> threads_started = 0;
  auto worker = *WorkerPool::start(
      *loop, 1, {.threads_max = 5, .idle_max = Duration::milliseconds(1), .on_start = [&] { ++threads_started; }});
  Watched<int> begun;
  Watched<int> ended;
  std::promise<void> may_end;
  const auto block = [&, released = may_end.get_future().share()] {
    begun.change([](int& count) { ++count; });
    released.wait();
  };
  for (int i = 0; i < 9; ++i) worker->run(block, [&] { ended.change([](int& count) { ++count; }); });
  begun.wait([](int count) { return count == 5; });
  EXPECT_EQ(worker->threads(), 5U);
  may_end.set_value();
  ended.wait([](int count) { return count == 9; });
  EXPECT_EQ(threads_started, 5);
  while (worker->threads() > 1) std::this_thread::yield();
}

TEST(WorkerPool, DoesNotGrowForManyShortTasks) {
  RealLoop loop;
  auto worker = *WorkerPool::start(*loop, 1, {.threads_max = 5, .patience = Duration::milliseconds(500)});
  Watched<bool> has_ended;
  const Instant end = loop->now() + Duration::milliseconds(700);
  int chains = 50;
  std::function<void()> again = [&] {
    if (loop->now() < end) return worker->run([] {}, again);
    if (--chains == 0) has_ended.change([](bool& it) { it = true; });
  };
  for (int i = chains; i > 0; --i) worker->run([] {}, again);
  has_ended.wait([](bool it) { return it; });
  EXPECT_EQ(worker->threads(), 1U);
}

TEST(WorkerPool, P90_ItsDestructorWaitsForTheRunningTaskAndDropsTheOthers) {
  RealLoop loop;
  auto worker = *WorkerPool::start(*loop, 1);
  Watched<bool> has_begun;
  std::promise<void> may_end;
  std::atomic<bool> has_ended = false;
  const auto token = std::make_shared<int>(0);
  worker->run(
      [&] {
        has_begun.change([](bool& it) { it = true; });
        may_end.get_future().wait();
        has_ended = true;
      },
      [kept = token] {});
  worker->run([kept = token] {}, [] {});
  has_begun.wait([](bool it) { return it; });
  std::thread destroyer([&] { worker.reset(); });
  may_end.set_value();
  destroyer.join();
  EXPECT_TRUE(has_ended);
  loop.on_loop([] {});
  // The second task may or may not have begun. In both cases it is destroyed.
  EXPECT_EQ(token.use_count(), 1);
}

TEST(WorkerPool, TasksAreDestroyedOnTheLoop) {
  RealLoop loop;
  const auto loop_thread = loop.on_loop([] { return std::this_thread::get_id(); });
  Watched<std::vector<std::thread::id>> destroyed_on;
  auto token = std::shared_ptr<int>(new int(0), [&](int* it) {
    delete it;
    destroyed_on.change([](auto& all) { all.push_back(std::this_thread::get_id()); });
  });
  auto worker = *WorkerPool::start(*loop, 1);
  worker->run([kept = std::move(token)] {}, [] {});
  const auto all = destroyed_on.wait([](const auto& ids) { return !ids.empty(); });
  EXPECT_EQ(all[0], loop_thread);
}

}  // namespace
}  // namespace zraft::net
