// SPDX-License-Identifier: Apache-2.0
//
// `zraft session`: opens a session and runs the commands from stdin in it. The end of stdin closes the session, which
// deletes its ephemeral keys. A thread reads the lines. Everything else runs on the loop, one line at a time, so a
// script gets each answer before the next line runs.
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <map>
#include <sstream>
#include <string_view>
#include <thread>
#include <utility>

#include "cli/event_text.h"
#include "cli/line_splitter.h"
#include "cli/output.h"
#include "cli/printing.h"
#include "cli/running_client.h"
#include "zraft/admin/async_admin.h"
#include "zraft/net/frame.h"

namespace zraft::cli {
namespace {

constexpr const char* help =
    "put [--ephemeral] KEY VALUE, get KEY, del KEY, cas [--ephemeral] KEY OLD NEW, watch KEY, watch --prefix PREFIX, "
    "unwatch NUMBER, status, close";

constexpr std::size_t setting_max = 1'000;  // watches that are set at the same time
constexpr std::size_t waiting_max = std::size_t{16} << 20;  // bytes of lines that wait; then no more are read
constexpr int waiting_pause_ms = 10;

std::vector<std::string> words_of(const std::string& line) {
  std::istringstream in(line);
  std::vector<std::string> words;
  for (std::string word; in >> word;) words.push_back(word);
  return words;
}

// The text after the first `skipped` words, as it was typed.
std::string rest_of(const std::string& line, std::size_t skipped) {
  std::size_t at = 0;
  for (std::size_t word = 0; word < skipped; ++word) {
    at = line.find_first_not_of(" \t", at);
    at = at == std::string::npos ? line.size() : line.find_first_of(" \t", at);
    if (at == std::string::npos) return {};
  }
  at = line.find_first_not_of(" \t", at);
  return at == std::string::npos ? std::string() : line.substr(at);
}

// Reads lines from stdin on a separate thread. The destructor can interrupt a blocking read from a terminal.
class Lines {
 public:
  // The functions are called on that thread, and never after the destructor. `end` gets the reason if stdin could not
  // be read. While `is_full` returns true, nothing is read.
  Lines(std::function<void(Result<std::string>)> line, std::function<void(Error)> end, std::function<bool()> is_full)
      : splitter_(net::frame_body_max, std::move(line)),
        end_(std::move(end)),
        is_full_(std::move(is_full)),
        wake_(::eventfd(0, EFD_CLOEXEC)),
        thread_([this] { read_all(); }) {}
  ~Lines() {
    static_cast<void>(::eventfd_write(wake_, 1));
    thread_.join();
    ::close(wake_);
  }
  Lines(const Lines&) = delete;
  Lines& operator=(const Lines&) = delete;

 private:
  void read_all() {
    char part[65'536];
    for (;;) {
      pollfd waits[] = {{.fd = wake_, .events = POLLIN, .revents = 0},
                        {.fd = STDIN_FILENO, .events = POLLIN, .revents = 0}};
      const bool is_full = is_full_();
      if (::poll(waits, is_full ? 1 : 2, is_full ? waiting_pause_ms : -1) < 0 && errno == EINTR) continue;
      if (waits[0].revents != 0) return;
      if (is_full) continue;
      const ssize_t count = ::read(STDIN_FILENO, part, sizeof part);
      if (count < 0 && errno == EINTR) continue;
      // The rest of the text may be a part of a line, so it must not run.
      if (count < 0) return end_({Code::io, "cannot read stdin: " + std::string(std::strerror(errno))});
      if (count == 0) break;
      splitter_.add({part, static_cast<std::size_t>(count)});
    }
    splitter_.end();
    end_({});
  }

  LineSplitter splitter_;
  const std::function<void(Error)> end_;
  const std::function<bool()> is_full_;
  const int wake_;
  std::thread thread_;
};

class Shell {
 public:
  Shell(const Command& command, const Session& options, RunningClient& live)
      : command_(command),
        live_(live),
        session_(live.loop(), live.light(),
                 client::SessionOptions{.timeout = options.timeout, .open_timeout = command.timeout},
                 live.fork_random(), [this](client::SessionState state, const Error& why) { on_state(state, why); }) {
    live.set_on_signal([this](int, bool) { close(); });
  }

  // Called on the thread that reads, before on_line().
  void expect(const Result<std::string>& line) { waiting_ += size_of(line); }
  [[nodiscard]] bool is_full() const { return waiting_ > waiting_max; }

  // Called on the loop.
  void on_line(Result<std::string> line) {
    lines_.push_back(std::move(line));
    next();
  }
  // `why`: the reason if stdin could not be read further.
  void on_end_of_input(Error why) {
    has_ended_ = true;
    input_error_ = std::move(why);
    next();
  }

 private:
  void on_state(client::SessionState state, const Error& why) {
    live_.loop().post([this, state, why, life = lifetime_.watch()] {
      if (!life.is_over()) tell_state(state, why);
    });
  }
  void tell_state(client::SessionState state, const Error& why) {
    say(session_json(state, session_.id(), why),
        "session " + std::to_string(session_.id().value) + " is " + std::string(client::name_of(state)) +
            (why.code == Code::ok ? "" : ": " + why.text));
    if (state == client::SessionState::connected && !std::exchange(was_connected_, true)) check();
    const bool is_over = state == client::SessionState::expired || state == client::SessionState::closed;
    if (!is_over || is_closing_) return;
    live_.end({status_of(why.code), {}, "zraft: " + why.text + "\n"});
  }

  // Another state machine than a key-value store could misinterpret the writes.
  void check() {
    session_.query(kv::encode(kv::Query(kv::Get{})), {}, deadline(),
                   [this, life = lifetime_.watch()](const client::Outcome& outcome) {
                     if (life.is_over() || is_closing_) return;
                     if (client::may_pass(outcome.error)) return check();
                     is_ready_ = true;
                     if (outcome.error.code != Code::ok || kv::decode_answer(outcome.data)) return next();
                     input_error_ = kv::not_a_store();
                     close();
                   });
  }

  void next() {
    if (is_busy_ || !is_ready_ || is_closing_) return;
    const bool is_watch = !lines_.empty() && lines_.front() && lines_.front()->starts_with("watch ");
    const bool sets_watch = is_watch && setting_.size() < setting_max;
    if (!setting_.empty() && !sets_watch) return;
    if (lines_.empty()) {
      if (has_ended_) close();
      return;
    }
    ++line_number_;
    const Result<std::string> line = std::move(lines_.front());
    lines_.pop_front();
    waiting_ -= size_of(line);
    if (line) return do_line(*line);
    problem(line.error());
    go_on();
  }
  void end_line() {
    is_busy_ = false;
    go_on();
  }
  void go_on() {
    live_.loop().post([this, life = lifetime_.watch()] {
      if (!life.is_over()) next();
    });
  }

  void do_line(const std::string& line) {
    const std::vector<std::string> words = words_of(line);
    is_busy_ = true;
    if (words.empty() || words[0].starts_with('#')) return end_line();
    const bool has_flag = words.size() > 1 && words[1] == "--ephemeral";
    const std::size_t first = has_flag ? 2 : 1;
    const std::size_t count = words.size() - std::min(words.size(), first);
    if (!has_flag && words.size() > 1 && words[1].starts_with("--eph")) {
      problem({Code::bad_request, "unknown flag " + words[1] + "; did you mean --ephemeral?"}, Exit::usage);
      return end_line();
    }
    if (words[0] == "put" && count >= 2) {
      return write(kv::Put{words[first], rest_of(line, first + 1)}, has_flag);
    }
    if (words[0] == "cas" && count >= 3) {
      return write(kv::CompareAndPut{words[first], words[first + 1], rest_of(line, first + 2)}, has_flag);
    }
    if (words[0] == "del" && words.size() == 2) return write(kv::Delete{words[1]}, false);
    if (words[0] == "get" && words.size() == 2) return get(words[1]);
    if (words[0] == "watch" && words.size() == 2) return watch(kv::Get{words[1]});
    if (words[0] == "watch" && words.size() == 3 && words[1] == "--prefix") {
      return watch(kv::Scan{words[2], {}, 1});
    }
    if (words[0] == "unwatch" && words.size() == 2) return unwatch(words[1]);
    if (words[0] == "status" && words.size() == 1) {
      tell_state(session_.state(), {});
      return end_line();
    }
    if (words[0] == "close" && words.size() == 1) return close();
    problem({Code::bad_request, "unknown command \"" + words[0] + "\", or wrong arguments; use: " + help}, Exit::usage);
    end_line();
  }

  void write(const kv::Command& what, bool is_ephemeral) {
    session_.write(kv::encode(what), is_ephemeral, deadline(),
                   [this, life = lifetime_.watch()](const client::Outcome& outcome) {
                     if (!life.is_over()) on_written(outcome);
                   });
  }
  void on_written(const client::Outcome& outcome) {
    const auto answer = kv::decode_outcome(outcome.data);
    if (outcome.error.code != Code::ok) {
      problem(outcome.error);
    } else if (!answer) {
      problem(kv::not_a_store());
    } else if (const auto* refused = std::get_if<kv::Refused>(&*answer)) {
      problem(refused->error);
    } else if (const auto* conflict = std::get_if<kv::Conflict>(&*answer)) {
      note(Exit::none);
      say(bare(conflict_json(*conflict)),
          "not written: " + (conflict->actual ? "the value is " + *conflict->actual : "the key does not exist"));
    } else {
      const auto& done = std::get<kv::Done>(*answer);
      say(bare(done_json(done)), "ok, version " + std::to_string(done.version));
    }
    end_line();
  }

  void get(const Bytes& key) {
    session_.query(kv::encode(kv::Query(kv::Get{key})), {}, deadline(),
                   [this, key, life = lifetime_.watch()](const client::Outcome& outcome) {
                     if (!life.is_over()) on_got(key, outcome);
                   });
  }
  void on_got(const Bytes& key, const client::Outcome& outcome) {
    const auto answer = kv::decode_answer(outcome.data);
    if (outcome.error.code != Code::ok) {
      problem(outcome.error);
    } else if (!answer) {
      problem(kv::not_a_store());
    } else {
      const auto* found = std::get_if<kv::Found>(&*answer);
      if (!say(bare(get_json(key, found)), found == nullptr ? "the key does not exist" : found->value)) {
        const Outcome why = unprinted();  // a command that writes would keep its status
        note(why.status);
        print_problem(why.problem);
      }
    }
    end_line();
  }

  // Does not wait for the answer: the lines that follow may set watches too.
  void watch(const kv::Query& query) {
    const std::uint64_t number = ++watches_;
    setting_.emplace(number, line_number_);
    const auto set = session_.watch({.is_persistent = true, .query = kv::encode(query)}, deadline(),
                                    [this, number](const client::Event& event) { on_event(number, event); });
    numbers_.emplace(number, set);
    end_line();
  }
  void on_event(std::uint64_t number, const client::Event& event) {
    using What = client::Event::What;
    if (event.what == What::changed) {
      for (const node::Change& change : event.changes) say(change_json(event.index, change), change_text(change));
      return;
    }
    if (is_closing_) return;
    const auto line = setting_.extract(number);
    if (event.what == What::set) {
      say(set_json(event.index), "watch " + std::to_string(number) + " is set");
    } else if (line.empty()) {
      say(ended_json("ended", event.error), "watch " + std::to_string(number) + ": " + event.error.text);
    } else {
      if (command_.format == Format::json) say_line(ended_json("ended", event.error));
      complain(line.mapped(), event.error.text, status_of(event.error.code));
    }
    if (setting_.empty()) go_on();
  }
  void unwatch(const std::string& word) {
    const auto found = numbers_.find(std::strtoull(word.c_str(), nullptr, 10));
    if (found == numbers_.end()) {
      problem({Code::not_found, "there is no watch " + word});
    } else {
      session_.cancel(found->second);
      numbers_.erase(found);
    }
    end_line();
  }

  void close() {
    if (std::exchange(is_closing_, true)) return;
    session_.close(live_.loop().now() + close_timeout, [this](Result<> closed) {
      if (closed || closed.error().code == Code::session_expired) {
        Outcome outcome = input_error_.code == Code::ok ? Outcome() : failed(command_, input_error_);
        if (status_ != Exit::done) outcome.status = status_;
        return live_.end(std::move(outcome));
      }
      live_.end({status_of(closed.error().code), {}, "zraft: " + closed.error().text + "\n"});
    });
  }

  // In memory, roughly.
  static std::size_t size_of(const Result<std::string>& line) { return sizeof line + (line ? line->size() : 0); }
  [[nodiscard]] Instant deadline() { return live_.loop().now() + command_.timeout; }
  static std::string bare(std::string line) {
    line.pop_back();
    return line;
  }
  // Returns false if stdout is closed or full.
  bool say(const std::string& json, const std::string& text) {
    return say_line(command_.format == Format::json ? json : text);
  }
  void problem(const Error& error) { problem(error, status_of(error.code)); }
  void problem(const Error& error, Exit status) {
    if (command_.format == Format::json) say_line(bare(error_json(error)));
    complain(line_number_, error.text, status);
  }
  void complain(std::size_t line, const std::string& why, Exit status) {
    note(status);
    print_problem("zraft: line " + std::to_string(line) + ": " + why + "\n");
  }
  // The status of the first command that failed is the one of the whole input.
  void note(Exit status) {
    if (status_ == Exit::done) status_ = status;
  }

  const Command& command_;
  RunningClient& live_;
  client::Session session_;
  std::deque<Result<std::string>> lines_;
  std::atomic<std::size_t> waiting_ = 0;  // bytes of the lines that were read and have not run
  std::size_t line_number_ = 0;           // of the current line
  Exit status_ = Exit::done;
  Error input_error_;        // why the lines were not read, or do not run; ok: they do
  bool has_ended_ = false;   // stdin has ended
  bool was_connected_ = false;
  bool is_ready_ = false;    // the session is open, and the group is a key-value store
  bool is_busy_ = false;     // a line is being processed
  bool is_closing_ = false;
  std::uint64_t watches_ = 0;
  std::map<std::uint64_t, client::WatchNumber> numbers_;
  std::map<std::uint64_t, std::size_t> setting_;  // watches without an answer yet, and the lines that set them
  node::Lifetime lifetime_;
};

}  // namespace

Outcome run_session(const Command& command, const Session& session) {
  const auto live = RunningClient::open(command);
  if (!live) return {Exit::refused, {}, "zraft: " + live.error().text + "\n"};
  Shell shell(command, session, **live);
  const Lines lines(
      [&loop = (*live)->loop(), &shell](Result<std::string> line) {
        shell.expect(line);
        loop.post([&shell, line = std::move(line)]() mutable { shell.on_line(std::move(line)); });
      },
      [&loop = (*live)->loop(), &shell](Error why) {
        loop.post([&shell, why = std::move(why)]() mutable { shell.on_end_of_input(std::move(why)); });
      },
      [&shell] { return shell.is_full(); });
  return (*live)->run();
}

}  // namespace zraft::cli
