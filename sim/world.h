// SPDX-License-Identifier: Apache-2.0
//
// The simulated world: virtual time, one event queue for all processes, and a hash of everything that happens.
// A host is a machine or a client. A process is one run of the program on a host, and has its own clock with a drift.
// Killing a process drops all its events. Pausing a host delays its events, so that its clock seems to jump afterwards.
// Laws: events run in the order (time, order of scheduling). The same seed gives the same events with every compiler
// and on every machine (I53). Therefore all arithmetic uses integers, and all random numbers come from the seed.
#pragma once

#include <compare>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "zraft/base/random.h"
#include "zraft/base/time.h"
#include "zraft/node/loop.h"

namespace zraft::sim {

using node::Task;

struct HostId {
  std::uint32_t value = 0;  // 0: the world itself
  friend constexpr auto operator<=>(HostId, HostId) = default;
};

struct Process {
  HostId host;
  std::uint32_t run = 0;  // the number of the start on that host
  friend constexpr auto operator<=>(Process, Process) = default;
};

// The owner of events that belong to no process: arriving packets, faults, the schedule of a test. It is never killed.
constexpr Process the_world{};

// How a process ended. After `killed`, the caches of the operating system survive. After `power_lost`, only durable
// data does.
enum class Ending : std::uint8_t { killed, power_lost };

enum class EventKind : std::uint8_t { world = 1, task, timer, frame, disk, worker };

struct EventId {
  std::uint64_t value = 0;  // 0: no event
};

// While an object of this class exists, a checker reads a state machine. It sees a disk without faults, and leaves no
// trace.
class Inspection {
 public:
  Inspection() { ++depth; }
  ~Inspection() { --depth; }
  Inspection(const Inspection&) = delete;
  Inspection& operator=(const Inspection&) = delete;

  [[nodiscard]] static bool is_on() { return depth != 0; }

 private:
  static inline thread_local int depth = 0;
};

class World {
 public:
  using Narrator = std::function<void(std::string_view line)>;

  explicit World(std::uint64_t seed) : random_(seed) {}

  [[nodiscard]] Instant now() const { return now_; }  // true time; starts at 0
  [[nodiscard]] Random fork() { return random_.fork(); }

  HostId add_host(std::string name);
  [[nodiscard]] const std::string& name_of(HostId host) const;
  [[nodiscard]] std::size_t hosts() const { return hosts_.size(); }

  // Starts a process on that host. Its clock gains `drift_ppm` microseconds per second. Requires: no process is running
  // there.
  Process start(HostId host, std::int64_t drift_ppm);
  // Nothing that this process does has any effect after this call, even if the call comes from its own task. The owner
  // of its objects destroys them after that task.
  void kill(Process process);
  [[nodiscard]] bool is_alive(Process process) const;
  // Delays all events of the host for `length`. Then the host catches up like a loop that finds many sources ready: the
  // events of each source (a link, the timers, the task queue, ..) keep their order, but the sources are interleaved at
  // random.
  void pause(HostId host, Duration length);
  // Ends the pause, and runs the delayed events in their original order.
  void resume(HostId host);
  [[nodiscard]] bool is_paused(HostId host) const;
  // The present event of this host takes `length` longer: its clock shows that at once, and its other events wait.
  void spend(HostId host, Duration length);

  // The present time on the process's own clock, and the earliest true time at which that clock shows at least `local`.
  [[nodiscard]] Instant local_now(Process process) const;
  [[nodiscard]] Instant true_time(Process process, Instant local) const;

  // Runs `task` at `when`, or directly after the present event if that time has passed, unless the owner is killed
  // first. `detail` becomes part of the trace. For a frame, its upper half is the link.
  EventId at(Instant when, Process owner, EventKind kind, std::uint64_t detail, Task task);
  EventId after(Duration delay, Process owner, EventKind kind, std::uint64_t detail, Task task);
  void cancel(EventId event);

  // Returns false if there is no event until `end`.
  bool run_one(Instant end = Instant::never());
  // Runs all events until `end`, inclusive, and sets the time to `end`.
  void run_until(Instant end);

  // Called after each event of a host, to check the laws of the cluster. It must not change anything.
  void set_onlooker(std::function<void(HostId)> onlooker) { onlooker_ = std::move(onlooker); }

  // Whether the present code is the task of a worker.
  [[nodiscard]] bool is_on_worker() const { return is_on_worker_; }
  // Runs `work` as the task of a worker. Returns how long it took.
  Duration run_on_worker(Task& work);
  // The present task of a worker takes `length` longer: the clock shows that to this task alone, and the loop goes on.
  // Does nothing outside such a task.
  void spend_on_worker(Duration length) { spent_on_worker_ = is_on_worker_ ? spent_on_worker_ + length : Duration{}; }

  // --- the trace, which is identical in every run of a seed ---
  void trace(std::uint64_t word) {
    trace_hash_ = (trace_hash_ ^ word) * 0x100000001b3;
    trace_hash_ ^= trace_hash_ >> 29;
  }
  void trace(std::string_view text);
  [[nodiscard]] std::uint64_t trace_hash() const { return trace_hash_; }
  [[nodiscard]] std::uint64_t events() const { return events_; }

  // --- one line of text for each interesting event, if there is a narrator ---
  void set_narrator(Narrator narrator) { narrator_ = std::move(narrator); }
  [[nodiscard]] bool is_narrated() const { return narrator_ != nullptr; }
  void narrate(HostId host, std::string_view text);

 private:
  struct Slot {
    std::uint64_t id = 0;  // of the event in the slot; 0: free
    Process owner;
    EventKind kind = EventKind::world;
    std::uint64_t detail = 0;
    Task task;
  };
  struct Entry {
    Instant when;
    std::uint64_t order;
    std::uint64_t id;
    friend bool operator>(const Entry& a, const Entry& b) {  // runs later
      return a.when != b.when ? b.when < a.when : b.order < a.order;
    }
  };
  struct Host {
    std::string name;
    std::uint32_t run = 0;
    bool is_running = false;
    std::int64_t drift_ppm = 0;
    Instant started;      // in true time
    Instant local_start;  // on the process's own clock
    Instant paused_until;
    Instant busy_until;  // the end of the present event, if it takes time
    std::vector<Entry> held;
  };

  static constexpr std::uint64_t slot_bits = 24;
  [[nodiscard]] Host& host(HostId id);
  [[nodiscard]] const Host& host(HostId id) const;
  [[nodiscard]] Slot* slot_of(std::uint64_t id);
  void push(Instant when, std::uint64_t id);
  [[nodiscard]] std::optional<Entry> pop(Instant end);  // the next one, if it is due by then
  Task release(Slot& slot);
  void perform(Slot& slot);
  void catch_up(HostId host);
  [[nodiscard]] std::vector<Entry> draw_gulp(std::vector<Entry>& held);
  [[nodiscard]] std::uint64_t source_of(const Entry& entry);

  Random random_;
  Instant now_;
  std::vector<Entry> queue_;  // a heap
  std::deque<Entry> at_once_;  // those that were due when they were added: about half of all, and in order already
  std::vector<Slot> slots_;
  std::vector<std::size_t> free_slots_;
  std::vector<Host> hosts_;
  std::uint64_t next_event_ = 1;
  std::uint64_t next_order_ = 1;
  std::uint64_t events_ = 0;
  std::uint64_t trace_hash_ = 0xcbf29ce484222325;
  bool is_on_worker_ = false;
  Duration spent_on_worker_;
  Narrator narrator_;
  std::function<void(HostId)> onlooker_;
};

// The event loop of one process. After the process was killed, it discards all tasks.
class SimLoop : public node::Loop {
 public:
  SimLoop(World& world, Process process) : world_(world), process_(process) {}

  [[nodiscard]] Instant now() const override { return world_.local_now(process_); }
  void post(Task task) override;
  node::TimerId wake_at(Instant when, Task task) override;
  void cancel(node::TimerId timer) override { world_.cancel({timer.value}); }

 private:
  World& world_;
  Process process_;
};

}  // namespace zraft::sim
