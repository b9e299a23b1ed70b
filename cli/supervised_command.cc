// SPDX-License-Identifier: Apache-2.0
//
// The supervisor reads three kinds of orders from a pipe:
// - a signal number: send this signal to all descendants;
// - `start_order`, the environment variables with a zero byte after each, and one more zero byte: start the command;
// - `end_order` and a time: kill all descendants at that time.
// End of file on the pipe means that the parent has exited or has called kill().
#include "cli/supervised_command.h"

#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <iterator>
#include <map>
#include <sstream>
#include <string_view>
#include <utility>

namespace zraft::cli {
namespace {

constexpr char start_order = 's';
constexpr char end_order = 'e';
// After the command has ended, the supervisor checks at this interval whether its descendants have ended too.
constexpr int poll_interval_ms = 100;
constexpr int polls_max = 50;  // descendants that ignore SIGTERM get SIGKILL after this many checks

struct Process {
  char state = 0;  // the state letter from /proc/PID/stat; 'Z' means a zombie
  pid_t parent = 0;
  pid_t group = 0;
  pid_t session = 0;
};

// Returns all processes that are visible in /proc, by id.
std::map<pid_t, Process> processes() {
  std::map<pid_t, Process> found;
  DIR* const all = ::opendir("/proc");
  if (all == nullptr) return found;
  while (const dirent* const entry = ::readdir(all)) {
    const pid_t id = std::atoi(entry->d_name);
    if (id <= 0) continue;
    std::ifstream file("/proc/" + std::string(entry->d_name) + "/stat");
    std::string text;
    std::getline(file, text, '\0');
    // The fields follow the program's name in parentheses. Search for the last ')', because the name may contain one.
    std::istringstream fields(text.substr(std::min(text.size(), text.rfind(')') + 1)));
    Process process;
    if (fields >> process.state >> process.parent >> process.group >> process.session) found[id] = process;
  }
  ::closedir(all);
  return found;
}

// Sends a signal to the living descendants of this process, and returns their number. With `is_of_session`, skips
// descendants that are in another session.
std::size_t signal_descendants(int signal, bool is_of_session) {
  const std::map<pid_t, Process> all = processes();
  std::size_t count = 0;
  for (const auto& [id, process] : all) {
    if (process.state == 'Z' || (is_of_session && process.session != ::getsid(0))) continue;
    auto at = all.find(id);
    while (at != all.end() && at->second.parent != ::getpid()) at = all.find(at->second.parent);
    if (at == all.end()) continue;
    ++count;
    ::kill(id, signal);
  }
  return count;
}

// Reaps the children that have exited, and sets `status` if `command` is among them. Returns false if no child is left.
bool reap(pid_t command, int& status) {
  for (;;) {
    int ended = 0;
    const pid_t id = ::waitpid(-1, &ended, WNOHANG);
    if (id <= 0) return id == 0;
    if (id == command) status = WIFEXITED(ended) ? WEXITSTATUS(ended) : 128 + WTERMSIG(ended);
  }
}

// Kills all descendants. One pass may miss a process that is just starting, so the loop runs until no child is left.
void end_all() {
  int status = 0;
  while (reap(0, status)) {
    signal_descendants(SIGKILL, false);
    ::usleep(1'000);
  }
}

// Renames this process. Otherwise `killall -9 zraft` or `pkill -9 -f "zraft lock"` would kill the supervisor too, and
// the command would keep running.
void take_another_name() {
  constexpr std::string_view name = "lock-supervisor";
  ::prctl(PR_SET_NAME, name.data());
  std::ifstream file("/proc/self/cmdline");
  const std::string line((std::istreambuf_iterator<char>(file)), {});
  // Overwrites the command line in place: the arguments of a process are contiguous in its memory.
  std::memset(program_invocation_name, 0, line.size());
  name.copy(program_invocation_name, line.size() - std::min<std::size_t>(line.size(), 1));
}

// The child process that starts the command, and ends the command's descendants.
class Supervisor {
 public:
  Supervisor(const std::vector<std::string>& words, int orders) : words_(words), orders_(orders) {}

  [[noreturn]] void run() {
    sigset_t all;
    sigfillset(&all);
    // Block all signals: those from the terminal, such as Ctrl-C, are not meant for the supervisor.
    ::sigprocmask(SIG_SETMASK, &all, nullptr);
    // The parent may have left SIGCHLD ignored, which would hide the exits of children.
    static_cast<void>(std::signal(SIGCHLD, SIG_DFL));
    ::prctl(PR_SET_CHILD_SUBREAPER, 1);
    take_another_name();
    sigset_t child;
    sigemptyset(&child);
    sigaddset(&child, SIGCHLD);
    const int changes = ::signalfd(-1, &child, SFD_CLOEXEC | SFD_NONBLOCK);
    for (;;) {
      pollfd ready[] = {{.fd = orders_, .events = POLLIN, .revents = 0},
                        {.fd = changes, .events = POLLIN, .revents = 0},
                        {.fd = end_timer_, .events = POLLIN, .revents = 0}};
      const int count = ::poll(ready, 3, command_ended_ ? poll_interval_ms : -1);
      if (count == 0 && ++polls_ >= polls_max) signal_descendants(SIGKILL, spares_detached_);
      if (ready[0].revents != 0) take_orders();
      // The timer for killing the command has fired. But take_orders() may just have set a later time, so is_late()
      // reads the timer again.
      if (ready[2].revents != 0 && is_late()) end();
      signalfd_siginfo change;
      while (::read(changes, &change, sizeof change) > 0) {
      }
      exit_if_done();
    }
  }

 private:
  void take_orders() {
    char part[4096];
    const ssize_t count = ::read(orders_, part, sizeof part);
    if (count < 0 && errno == EINTR) return;
    if (count <= 0) end();
    text_.append(part, static_cast<std::size_t>(count));
    while (!text_.empty()) {
      if (text_.front() == end_order) {
        itimerspec at{};
        if (text_.size() < 1 + sizeof at.it_value) return;
        std::memcpy(&at.it_value, text_.data() + 1, sizeof at.it_value);
        ::timerfd_settime(end_timer_, TFD_TIMER_ABSTIME, &at, nullptr);
        text_.erase(0, 1 + sizeof at.it_value);
        continue;
      }
      if (text_.front() != start_order) {
        spares_detached_ = false;
        signal_descendants(text_.front(), false);
        text_.erase(0, 1);
        continue;
      }
      const std::size_t end = text_.find(std::string(2, '\0'));
      if (end == std::string::npos) return;
      start(text_.substr(1, end));
      text_.erase(0, end + 2);
    }
  }

  [[nodiscard]] bool is_late() const {
    std::uint64_t times = 0;
    return ::read(end_timer_, &times, sizeof times) > 0;
  }
  [[noreturn]] static void end() {
    end_all();
    std::_Exit(128 + SIGKILL);
  }

  void start(const std::string& variables) {
    for (std::size_t at = 0; at < variables.size(); at = variables.find('\0', at) + 1) {
      ::putenv(::strdup(variables.c_str() + at));
    }
    command_ = ::fork();
    if (command_ != 0) return;
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    sigset_t none;
    sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    static_cast<void>(std::signal(SIGPIPE, SIG_DFL));
    std::vector<char*> words;
    for (const std::string& word : words_) words.push_back(const_cast<char*>(word.c_str()));
    words.push_back(nullptr);
    ::execvp(words.front(), words.data());
    std::fprintf(stderr, "zraft: cannot run %s: %s\n", words.front(), std::strerror(errno));
    std::_Exit(127);
  }

  // Exits the supervisor when the command and all processes that the command has started have ended.
  void exit_if_done() {
    if (command_ == 0) return;
    int status = -1;
    const bool has_children = reap(command_, status);
    if (status >= 0) {
      status_ = status;
      command_ended_ = true;
      signal_descendants(SIGTERM, spares_detached_);
      signal_descendants(SIGCONT, spares_detached_);
    }
    if (!command_ended_ || (has_children && signal_descendants(0, spares_detached_) > 0)) return;
    reap(command_, status);  // children may have exited since the last reap()
    std::_Exit(status_);
  }

  const std::vector<std::string>& words_;
  const int orders_;
  // The timer uses the same clock as Instant, which keeps running while the machine is suspended.
  const int end_timer_ = ::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
  std::string text_;  // bytes from the pipe `orders_` that do not form a complete order yet
  pid_t command_ = 0;
  bool command_ended_ = false;
  int polls_ = 0;  // polls since the command ended
  bool spares_detached_ = true;
  int status_ = 0;
};

}  // namespace

Result<SupervisedCommand> SupervisedCommand::prepare(const std::vector<std::string>& words) {
  static_cast<void>(std::signal(SIGCHLD, SIG_DFL));
  int ends[2] = {-1, -1};
  if (::pipe2(ends, O_CLOEXEC) != 0) return fail(Code::io, "cannot make a pipe: " + std::string(std::strerror(errno)));
  const pid_t supervisor = ::fork();
  if (supervisor == 0) {
    ::close(ends[1]);
    Supervisor(words, ends[0]).run();
  }
  const int error = errno;
  ::close(ends[0]);
  if (supervisor < 0) {
    ::close(ends[1]);
    return fail(Code::io, "cannot start a process: " + std::string(std::strerror(error)));
  }
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);  // if the supervisor is killed, this process adopts its children
  return SupervisedCommand(supervisor, ends[1]);
}

SupervisedCommand::SupervisedCommand(SupervisedCommand&& other) noexcept
    : supervisor_(std::exchange(other.supervisor_, 0)),
      orders_(std::exchange(other.orders_, -1)),
      status_(other.status_) {}

SupervisedCommand::~SupervisedCommand() { kill(); }

void SupervisedCommand::start(const std::vector<std::string>& variables) {
  std::string order(1, start_order);
  for (const std::string& variable : variables) order.append(variable).push_back('\0');
  order.push_back('\0');
  static_cast<void>(!::write(orders_, order.data(), order.size()));
}

void SupervisedCommand::send(int signal) {
  const char order = static_cast<char>(signal);
  static_cast<void>(!::write(orders_, &order, 1));
}

void SupervisedCommand::kill_at(Instant time) {
  constexpr std::int64_t second = 1'000'000'000;
  // A time of zero would disarm the timer.
  const std::int64_t ns = std::max<std::int64_t>(time.ns, 1);
  const timespec at{.tv_sec = ns / second, .tv_nsec = ns % second};
  std::string order(1, end_order);
  order.append(reinterpret_cast<const char*>(&at), sizeof at);
  static_cast<void>(!::write(orders_, order.data(), order.size()));
}

void SupervisedCommand::kill() {
  if (orders_ >= 0) ::close(std::exchange(orders_, -1));
}

bool SupervisedCommand::has_ended() {
  int status = 0;
  if (supervisor_ == 0) return true;
  if (::waitpid(supervisor_, &status, WNOHANG) != supervisor_) return false;
  supervisor_ = 0;
  if (WIFSIGNALED(status)) end_all();
  status_ = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  return true;
}

}  // namespace zraft::cli
