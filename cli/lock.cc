// SPDX-License-Identifier: Apache-2.0
//
// `zraft lock NAME -- COMMAND` runs a command while it holds a lock. `zraft elect NAME VALUE` takes part in an election
// and leads until it is stopped. Both wait in a queue (client/lock_queue.h) with a session. If no node confirms the
// session, the command gets SIGTERM when a third of the session timeout is left. It gets SIGKILL before the group can
// give the lock to another client. This relies on the clock of this machine, which may have stood still. Only the token
// is always safe (P82).
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <optional>
#include <utility>

#include "cli/event_text.h"
#include "cli/running_client.h"
#include "cli/supervised_command.h"
#include "zraft/client/lock_queue.h"

namespace zraft::cli {
namespace {

// Identifies the holder for users who inspect the lock: host name and process id.
Bytes who() {
  std::array<char, 256> host{};
  ::gethostname(host.data(), host.size() - 1);
  return std::string(host.data()) + " " + std::to_string(::getpid());
}

// The common part of both commands: one session with one place in the queue.
class Holding {
 public:
  Holding(const Command& command, RunningClient& live, std::string name, Bytes value, Duration session_timeout)
      : command_(command),
        live_(live),
        name_(std::move(name)),
        session_(live.loop(), live.light(),
                 client::SessionOptions{.timeout = session_timeout, .open_timeout = command.timeout},
                 live.fork_random(), [this](client::SessionState state, const Error& why) { on_state(state, why); }),
        queue_(live.loop(), session_, name_, std::move(value), command.timeout,
               {.on_held = [this](std::uint64_t token) { begin_turn(token); },
                .on_waiting = [this](const client::Candidate& ahead) { on_waits(ahead); },
                .on_failed = [this](const Error& why) { release(status_of(why.code), why.text); }}) {}
  virtual ~Holding() = default;
  Holding(const Holding&) = delete;
  Holding& operator=(const Holding&) = delete;

 protected:
  virtual void on_first() = 0;
  // The session has ended while this client held the lock. Stops all work under the lock, and then calls release().
  virtual void on_lost(const std::string& why) = 0;

  void say(const std::string& json, const std::string& text) {
    if (command_.format == Format::json) {
      say_line(json);
    } else if (!text.empty()) {
      say_text(text);
    }
  }
  virtual void say_text(const std::string& text) { say_line(text); }

  // Releases the lock and ends the program.
  void release(Exit status, const std::string& why) {
    if (std::exchange(is_ending_, true)) return;
    if (has_turn_) say(lock_json("released", name_, queue_.token()), {});
    const std::string problem = why.empty() ? std::string() : "zraft: " + why + "\n";
    session_.close(live_.loop().now() + close_timeout,
                   [this, status, problem](const Result<>&) { live_.end({status, {}, problem}); });
  }

  [[nodiscard]] RunningClient& live() { return live_; }
  [[nodiscard]] client::Session& session() { return session_; }
  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] std::uint64_t token() const { return queue_.token(); }
  [[nodiscard]] bool has_turn() const { return has_turn_; }
  [[nodiscard]] bool is_behind() const { return is_behind_; }
  [[nodiscard]] bool is_ending() const { return is_ending_; }
  [[nodiscard]] const Command& command() const { return command_; }

 private:
  // Posted, because a session must not be closed from its own callback, nor used before its constructor has returned.
  void on_state(client::SessionState state, const Error& why) {
    live_.loop().post([this, state, why, life = lifetime_.watch()] {
      if (life.is_over() || is_ending_) return;
      if (state == client::SessionState::connected && !std::exchange(was_begun_, true)) return queue_.enter();
      if (state == client::SessionState::expired) return lost("the session has expired: " + why.text);
      if (state != client::SessionState::closed) return;
      if (was_begun_) return lost(why.text);
      is_ending_ = true;
      live_.end({status_of(why.code), {}, "zraft: " + why.text + "\n"});
    });
  }
  void lost(const std::string& why) {
    if (has_turn_) return on_lost(why);
    release(Exit::refused, why);
  }
  void on_waits(const client::Candidate& ahead) {
    is_behind_ = true;
    if (command_.format == Format::json) say(waits_json(name_, ahead.item.value, ahead.token), {});
  }
  void begin_turn(std::uint64_t token) {
    has_turn_ = true;
    say(lock_json("held", name_, token), {});
    on_first();
  }

  const Command& command_;
  RunningClient& live_;
  const std::string name_;
  bool was_begun_ = false;
  bool has_turn_ = false;
  bool is_behind_ = false;  // another candidate was ahead
  bool is_ending_ = false;
  client::Session session_;
  client::LockQueue queue_;
  node::Lifetime lifetime_;
};

class Locked final : public Holding {
 public:
  Locked(const Command& command, const Lock& lock, RunningClient& live, SupervisedCommand& job)
      : Holding(command, live, lock.name, who(), lock.session_timeout), lock_(lock), job_(job) {
    live.set_on_signal([this](int signal, bool is_typed) { on_signal(signal, is_typed); });
    live.set_on_child([this] { on_child(); });
    if (!lock.wait) return;
    live.loop().wake_at(live.loop().now() + *lock.wait, [this] {
      if (has_turn() || is_ending()) return;
      release(Exit::unreachable, is_behind() ? "another client still holds the lock " + name()
                                             : "the group did not answer in time; check --hosts, or see zraft health");
    });
  }

 private:
  void on_first() override {
    is_running_ = true;
    watch_time();  // first, because this process may be suspended between the two
    job_.start({"ZRAFT_LOCK=" + name(), "ZRAFT_TOKEN=" + std::to_string(token())});
  }

  // If the session is confirmed in the meantime, the timer is set again. The supervisor has a timer too, because this
  // process may be suspended.
  void watch_time() {
    const Instant safe = session().safe_until();
    const Duration notice = lock_.session_timeout / 3;
    job_.kill_at(safe - notice / 8);
    const Instant next = std::min(safe - notice, live().loop().now() + notice);
    live().loop().wake_at(next, [this, safe, notice] {
      if (!is_running_) return;
      if (live().loop().now() < safe - notice || safe < session().safe_until()) return watch_time();
      why_ = "the command was stopped before the lock could be lost, because no node confirms the session";
      job_.send(SIGTERM);
      live().loop().wake_at(safe - notice / 4, [this] { job_.kill(); });
    });
  }

  void on_lost(const std::string& why) override {
    why_ = "lost the lock: " + why;
    if (!is_running_) return release(Exit::refused, why_);
    job_.kill();
  }

  void on_signal(int signal, bool is_typed) {
    if (!is_running_) return release(static_cast<Exit>(128 + signal), {});
    if (!is_typed) job_.send(signal);
  }

  // The lock is released only when nothing works under it any more.
  void on_child() {
    if (!job_.has_ended()) return;
    if (!is_running_) return release(Exit::refused, "the process that runs the command has ended");
    is_running_ = false;
    if (why_.empty() && job_.status() == 128 + SIGKILL && session().safe_until() < live().loop().now()) {
      why_ = "lost the lock: this process was suspended, and the command was stopped";
    }
    if (!why_.empty()) return release(Exit::refused, why_ + "; the command may have done a part of its work");
    release(static_cast<Exit>(job_.status()), {});
  }

  const Lock& lock_;
  SupervisedCommand& job_;
  bool is_running_ = false;
  std::string why_;  // why the lock was lost; empty: it was not
};

class Elected final : public Holding {
 public:
  Elected(const Command& command, const Elect& elect, RunningClient& live)
      : Holding(command, live, elect.name, elect.value, elect.session_timeout), elect_(elect) {
    live.set_on_signal([this](int, bool) { release(Exit::done, {}); });
  }

 private:
  void on_first() override {
    say(lock_json("elected", name(), token()), elect_.value + " is elected, token " + std::to_string(token()));
  }
  void on_lost(const std::string& why) override {
    say(lock_json("lost", name(), token()), {});
    release(Exit::refused, "lost the leadership: " + why);
  }

  const Elect& elect_;
};

}  // namespace

Outcome run_lock(const Command& command, const Lock& lock) {
  auto job = SupervisedCommand::prepare(lock.command);  // before there are other threads
  if (!job) return failed(command, job.error());
  const auto live = RunningClient::open(command);
  if (!live) return {Exit::refused, {}, "zraft: " + live.error().text + "\n"};
  Locked locked(command, lock, **live, *job);
  return (*live)->run();
}

Outcome run_elect(const Command& command, const Elect& elect) {
  const auto live = RunningClient::open(command);
  if (!live) return {Exit::refused, {}, "zraft: " + live.error().text + "\n"};
  Elected elected(command, elect, **live);
  return (*live)->run();
}

}  // namespace zraft::cli
