// SPDX-License-Identifier: Apache-2.0
//
// See event_loop.h. Other threads wake the loop through an eventfd, and only if it sleeps. Signal handlers may do
// little more than write(2), so they write the number of the signal into a pipe.
#include "zraft/net/event_loop.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <ctime>
#include <iterator>
#include <limits>
#include <map>
#include <mutex>
#include <system_error>
#include <utility>
#include <vector>

#include "zraft/base/check.h"
#include "zraft/node/thread_name.h"

namespace zraft::net {
namespace {

constexpr int events_per_turn = 256;
// A task often posts another one. Running both in the same turn saves a system call. The limit lets sockets and timers
// have their turn when tasks post each other without end.
constexpr int rounds_per_turn = 8;
constexpr std::size_t spare_tasks_max = 4'096;
// After this time the loop looks at the sockets again, however many timers and tasks are left. With thousands of
// groups, it would otherwise take other hosts for lost whose heartbeats have arrived.
constexpr Duration turn_max = Duration::milliseconds(5);
constexpr std::size_t spare_timers_max = 64;

thread_local const void* running_loop = nullptr;  // the one that this thread runs

// It moves in steps of a few milliseconds, and reading it takes a fifth of the time.
Instant read_coarse_clock() {
  timespec time{};
  static_cast<void>(::clock_gettime(CLOCK_MONOTONIC_COARSE, &time));
  return {std::int64_t{time.tv_sec} * 1'000'000'000 + time.tv_nsec};
}

std::unexpected<Error> failed(const std::string& what) {
  return fail(Code::io, what + ": " + std::system_category().message(errno));
}

// The calls of fork() between the start of the program and this process. getpid(2) would cost a system call for each
// request.
std::atomic<std::uint64_t> forks = 0;

std::uint64_t count_forks() {
  static const int failure = ::pthread_atfork(nullptr, nullptr, [] { ++forks; });
  CHECK(failure == 0, "out of memory");
  return forks;
}

std::atomic<int> signal_pipe = -1;       // of the one loop that handles signals
std::atomic<::pid_t> signal_process = 0;  // that of this loop

constexpr std::array caught_signals{SIGTERM, SIGINT};
std::array<struct sigaction, caught_signals.size()> actions_of_program;

void write_signal(int signal);

// Restores the program's earlier handlers, unless the program has set another one meanwhile.
void give_signals_back() {
  for (std::size_t at = 0; at < caught_signals.size(); ++at) {
    struct sigaction present {};
    if (::sigaction(caught_signals[at], nullptr, &present) != 0 || present.sa_handler != write_signal) continue;
    static_cast<void>(::sigaction(caught_signals[at], &actions_of_program[at], nullptr));
  }
}

// A child of fork() inherits the handler and the pipe. A signal for the child must not reach its parent's loop, so the
// child then acts as if the loop had never caught it. A later handler of the program may call this one at any time.
void write_signal(int signal) {
  if (signal_process != ::getpid()) {
    struct sigaction present {};
    if (::sigaction(signal, nullptr, &present) != 0 || present.sa_handler != write_signal) return;
    give_signals_back();
    static_cast<void>(std::raise(signal));  // delivered when this function has returned
    return;
  }
  const int old_errno = errno;
  const auto byte = static_cast<char>(signal);
  static_cast<void>(!::write(signal_pipe, &byte, 1));
  errno = old_errno;
}

}  // namespace

struct EventLoop::Impl {
  using TimerKey = std::pair<Instant, std::uint64_t>;
  using Timers = std::map<TimerKey, node::Task>;

  // The address of a running function must not change, so it is kept behind a pointer.
  struct Watch {
    std::uint32_t number = 0;
    std::unique_ptr<std::function<void()>> ready;
  };

  Impl() = default;
  ~Impl();
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  [[nodiscard]] Result<> open();
  void wake() const { static_cast<void>(::eventfd_write(waker, 1)); }
  void run_ready();
  void destroy_forgotten();
  [[nodiscard]] int milliseconds_to_wait();
  void run_timers();
  void run_posted();
  void take_inbox();
  [[nodiscard]] bool is_over(Instant end) const { return is_stopped || end < read_coarse_clock(); }
  void keep(Timers::node_type timer);
  [[nodiscard]] bool control(int operation, int descriptor, std::uint32_t events);
  void read_signals();
  void destroy_tasks();

  const std::uint64_t forks_at_start = count_forks();
  int epoll = -1;
  int waker = -1;
  std::array<int, 2> signals{-1, -1};  // a pipe
  std::atomic<bool> is_stopped = false;

  std::mutex mutex;               // guards `inbox`
  std::vector<node::Task> inbox;  // from other threads
  // Each side sets its flag before it reads the other one, so no task is left in the inbox of a loop that sleeps.
  std::atomic<bool> has_inbox = false;
  std::atomic<bool> is_asleep = false;

  std::vector<node::Task> posted;
  std::vector<node::Task> taken;  // from `posted`; when all have run, the two change places
  std::size_t next_taken = 0;
  Instant time;  // at the start of the turn
  Timers timers;
  std::vector<Timers::node_type> spare_timers;  // without tasks
  std::uint64_t last_timer = 0;

  // By descriptor. A descriptor can be closed, and its number used again, while an event for it is waiting. So events
  // name a watch too.
  std::vector<Watch> watches;
  std::uint32_t last_watch = 0;
  std::vector<Watch> forgotten;  // until the callback that runs has returned
  int ring = -1;                 // descriptor of the io_uring

  std::function<void(int)> on_signal;
};

EventLoop::Impl::~Impl() {
  if (signals[1] >= 0) {
    give_signals_back();
    signal_pipe = -1;
  }
  for (const int descriptor : {epoll, waker, signals[0], signals[1]}) {
    if (descriptor >= 0) ::close(descriptor);
  }
}

Result<> EventLoop::Impl::open() {
  epoll = ::epoll_create1(EPOLL_CLOEXEC);
  waker = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  // Edge-triggered: each write causes one event, so the eventfd need not be read.
  epoll_event event{.events = EPOLLIN | EPOLLET, .data = {.u64 = 0}};
  if (epoll >= 0 && waker >= 0 && ::epoll_ctl(epoll, EPOLL_CTL_ADD, waker, &event) == 0) return {};
  const auto why = failed("cannot create an event loop");
  return fail(Code::io, why.error().text + "; raise the limit of open files");
}

int EventLoop::Impl::milliseconds_to_wait() {
  if (!taken.empty() || !posted.empty() || has_inbox) return 0;
  is_asleep = true;
  if (has_inbox || is_stopped) return 0;
  if (timers.empty()) return -1;
  constexpr std::int64_t longest = std::numeric_limits<int>::max();
  const Duration left = timers.begin()->first.first - read_clock() + Duration::nanoseconds(999'999);  // rounded up
  return static_cast<int>(std::clamp<std::int64_t>(left.to_milliseconds(), 0, longest));
}

void EventLoop::Impl::run_ready() {
  std::array<epoll_event, events_per_turn> events;
  const int count = ::epoll_wait(epoll, events.data(), events_per_turn, milliseconds_to_wait());
  // The kernel interrupts the wait to complete an operation of io_uring. Another wait would only return at once.
  const bool is_interrupted = count < 0 && errno == EINTR;
  is_asleep.store(false, std::memory_order_relaxed);
  time = read_clock();
  destroy_forgotten();
  if (is_interrupted && ring >= 0 && !is_stopped) (*watches[static_cast<std::size_t>(ring)].ready)();
  for (int at = 0; at < count && !is_stopped; ++at) {
    const std::uint64_t data = events[static_cast<std::size_t>(at)].data.u64;  // the struct is not aligned
    const std::uint64_t descriptor = data >> 32;
    if (descriptor >= watches.size()) continue;  // the eventfd
    const Watch& watch = watches[descriptor];
    if (watch.ready == nullptr || watch.number != static_cast<std::uint32_t>(data)) continue;  // forgotten
    (*watch.ready)();
    destroy_forgotten();
  }
}

// A destructor may forget another descriptor.
void EventLoop::Impl::destroy_forgotten() {
  while (!forgotten.empty()) const auto destroyed = std::exchange(forgotten, {});
}

// Only timers that exist and have expired by now. A task can set a timer in the past; it runs in the next turn, so the
// loop stays responsive.
void EventLoop::Impl::run_timers() {
  const Instant now = time;
  if (timers.empty() || now < timers.begin()->first.first) return;
  const Instant end = read_coarse_clock() + turn_max;
  const std::uint64_t last_old = last_timer;
  for (auto next = timers.begin(); next != timers.end() && next->first.first <= now && !is_over(end);) {
    const TimerKey key = next->first;
    if (key.second <= last_old) {
      Timers::node_type timer = timers.extract(next);
      timer.mapped()();
      keep(std::move(timer));
    }
    next = timers.upper_bound(key);  // the task may have cancelled others
  }
}

// The destructor of the task may call the loop.
void EventLoop::Impl::keep(Timers::node_type timer) {
  timer.mapped() = nullptr;
  if (spare_timers.size() < spare_timers_max) spare_timers.push_back(std::move(timer));
}

// The tasks of other threads were posted before any that this thread posts from now on.
void EventLoop::Impl::take_inbox() {
  if (!has_inbox.load(std::memory_order_acquire)) return;
  const std::lock_guard lock(mutex);
  has_inbox.store(false, std::memory_order_relaxed);
  if (posted.empty()) return posted.swap(inbox);
  std::ranges::move(inbox, std::back_inserter(posted));
  inbox.clear();
  if (inbox.capacity() > spare_tasks_max) inbox.shrink_to_fit();
}

// When the time is up, the remaining tasks stay until the next turn. Those of a stopped loop stay until it is
// destroyed, because other objects may still refer to what they own.
void EventLoop::Impl::run_posted() {
  const Instant end = read_coarse_clock() + turn_max;
  for (int round = 0; round < rounds_per_turn; ++round) {
    if (taken.empty()) {
      take_inbox();
      if (posted.empty()) return;
      taken.swap(posted);
    }
    while (next_taken < taken.size()) {
      if (is_over(end)) return;
      std::exchange(taken[next_taken++], nullptr)();
    }
    next_taken = 0;
    taken.clear();
    if (taken.capacity() > spare_tasks_max) taken.shrink_to_fit();
  }
}

bool EventLoop::Impl::control(int operation, int descriptor, std::uint32_t events) {
  const auto index = static_cast<std::uint64_t>(descriptor);
  epoll_event event{.events = events, .data = {.u64 = index << 32 | watches[index].number}};
  return ::epoll_ctl(epoll, operation, descriptor, &event) == 0;
}

void EventLoop::Impl::read_signals() {
  for (char signal = 0; !is_stopped && ::read(signals[0], &signal, 1) == 1;) on_signal(signal);
}

// Destructors of tasks and callbacks may call the loop, which they cannot while it destroys its members. They may also
// add tasks, so repeat until nothing is left.
void EventLoop::Impl::destroy_tasks() {
  taken.clear();
  for (;;) {
    take_inbox();
    const auto tasks = std::exchange(posted, {});
    const auto old_timers = std::exchange(timers, {});
    if (!tasks.empty() || !old_timers.empty()) continue;
    if (forgotten.empty() && watches.empty() && on_signal == nullptr) return;
    const auto old_on_signal = std::exchange(on_signal, nullptr);
    destroy_forgotten();
    const auto old_watches = std::exchange(watches, {});
  }
}

EventLoop::EventLoop(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Result<std::unique_ptr<EventLoop>> EventLoop::open() {
  auto impl = std::make_unique<Impl>();
  if (const Result<> opened = impl->open(); !opened) return fail(opened);
  return std::unique_ptr<EventLoop>(new EventLoop(std::move(impl)));
}

EventLoop::~EventLoop() { impl_->destroy_tasks(); }

void EventLoop::run() {
  const void* const outer = std::exchange(running_loop, this);
  while (!impl_->is_stopped) {
    impl_->run_ready();
    impl_->run_timers();
    impl_->run_posted();
  }
  running_loop = outer;
}

void EventLoop::stop() {
  impl_->is_stopped = true;
  impl_->wake();
}

bool EventLoop::is_in_child() const { return impl_->forks_at_start != forks.load(std::memory_order_relaxed); }

// Unlike std::chrono::steady_clock, this clock also runs while the machine is suspended. Others may take over a lock or
// the leadership in this time.
Instant EventLoop::read_clock() {
  timespec time{};
  static_cast<void>(::clock_gettime(CLOCK_BOOTTIME, &time));
  return {std::int64_t{time.tv_sec} * 1'000'000'000 + time.tv_nsec};
}

Instant EventLoop::turn_time() const { return running_loop == this ? impl_->time : read_clock(); }

// The mutex is held until the loop is woken, because the task may end the life of the loop.
void EventLoop::post(node::Task task) {
  if (running_loop == this) {
    impl_->take_inbox();
    impl_->posted.push_back(std::move(task));
    return;
  }
  const std::lock_guard lock(impl_->mutex);
  impl_->inbox.push_back(std::move(task));
  if (impl_->inbox.size() > 1) return;
  impl_->has_inbox = true;
  if (impl_->is_asleep) impl_->wake();
}

node::TimerId EventLoop::wake_at(Instant when, node::Task task) {
  const Impl::TimerKey key{when, ++impl_->last_timer};
  if (impl_->spare_timers.empty()) {
    impl_->timers.emplace(key, std::move(task));
  } else {
    Impl::Timers::node_type timer = std::move(impl_->spare_timers.back());
    impl_->spare_timers.pop_back();
    timer.key() = key;
    timer.mapped() = std::move(task);
    impl_->timers.insert(std::move(timer));
  }
  return {.value = key.second, .when = when};
}

void EventLoop::cancel(node::TimerId timer) {
  if (timer.value == 0) return;
  if (auto cancelled = impl_->timers.extract({timer.when, timer.value})) impl_->keep(std::move(cancelled));
}

bool EventLoop::on_readable(int descriptor, std::function<void()> ready) {
  const auto index = static_cast<std::size_t>(descriptor);
  if (index >= impl_->watches.size()) impl_->watches.resize(index + 1);
  impl_->watches[index] = {.number = ++impl_->last_watch,
                           .ready = std::make_unique<std::function<void()>>(std::move(ready))};
  if (impl_->control(EPOLL_CTL_ADD, descriptor, EPOLLIN)) return true;
  impl_->watches[index] = {};
  return false;
}

bool EventLoop::on_completions(int ring, std::function<void()> ready) {
  if (!on_readable(ring, std::move(ready))) return false;
  impl_->ring = ring;
  return true;
}

void EventLoop::report_ready(int descriptor, bool to_read, bool to_write) {
  if (static_cast<std::size_t>(descriptor) >= impl_->watches.size()) return;  // the loop is being destroyed
  const std::uint32_t events = (to_read ? std::uint32_t{EPOLLIN} : 0) | (to_write ? std::uint32_t{EPOLLOUT} : 0);
  static_cast<void>(impl_->control(EPOLL_CTL_MOD, descriptor, events));
}

void EventLoop::forget(int descriptor) {
  const auto index = static_cast<std::size_t>(descriptor);
  if (index >= impl_->watches.size() || impl_->watches[index].ready == nullptr) return;
  static_cast<void>(impl_->control(EPOLL_CTL_DEL, descriptor, 0));
  if (descriptor == impl_->ring) impl_->ring = -1;
  impl_->forgotten.push_back(std::exchange(impl_->watches[index], {}));
}

Result<> EventLoop::on_signal(std::function<void(int signal)> callback) {
  const bool is_first = impl_->on_signal == nullptr;
  impl_->on_signal = std::move(callback);
  if (!is_first) return {};
  if (signal_pipe >= 0 && signal_process == ::getpid()) {
    return fail(Code::bad_request, "another event loop of this process handles SIGTERM and SIGINT");
  }
  if (::pipe2(impl_->signals.data(), O_CLOEXEC | O_NONBLOCK) != 0) return failed("cannot create a pipe for signals");
  if (!on_readable(impl_->signals[0], [impl = impl_.get()] { impl->read_signals(); })) {
    return failed("cannot wait for signals");
  }
  signal_pipe = impl_->signals[1];
  signal_process = ::getpid();
  struct sigaction action {};
  action.sa_handler = write_signal;
  action.sa_flags = SA_RESTART | SA_ONSTACK;  // the stacks of goroutines have no room for a handler
  give_signals_back();                        // a child of fork() has the handler of its parent's loop
  for (std::size_t at = 0; at < caught_signals.size(); ++at) {
    if (::sigaction(caught_signals[at], &action, &actions_of_program[at]) != 0) return failed("cannot handle signals");
  }
  return {};
}

Result<LoopThread> LoopThread::start(EventLoop& loop, const std::string& job, const std::function<void()>& on_start) {
  const auto run = [&loop, job, on_start] {
    node::name_thread(job);
    if (on_start) on_start();
    loop.run();
  };
  try {
    return LoopThread(loop, std::thread(run));
  } catch (const std::system_error& error) {
    return fail(Code::io, std::string("cannot start a thread: ") + error.what());
  }
}

LoopThread::~LoopThread() {
  if (!thread_.joinable()) return;
  loop_->stop();
  thread_.join();
}

}  // namespace zraft::net
