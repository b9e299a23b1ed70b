// SPDX-License-Identifier: Apache-2.0
//
// zraft::core without disk and network: three members on one thread. All messages and writes are encoded, with their
// checksums. A write is durable at once. Prints one line of JSON.
//
//   core_load IN_FLIGHT BYTES SECONDS
#include <cstdlib>
#include <ctime>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "bench/drivers/tally.h"
#include "zraft/core/raft.h"

namespace zraft::core {
namespace {

constexpr Index entries_kept = 10'000;  // a snapshot drops the log after this many entries

class Cores {
 public:
  Cores() {
    const std::vector<Member> members{{1}, {2}, {3}};
    for (const Member& member : members) {
      cores_.push_back(create({.group = 1, .self = member.id, .log_bytes_retained = 0}, members, now_).raft);
    }
    settle();
    now_ += std::chrono::seconds(10);
    settle();
  }

  // Proposes `command` `count` times, and runs until all members are idle. Returns how many the leader has applied.
  std::uint64_t replicate(std::size_t count, std::string_view command) {
    for (; count > 0; --count) cores_.front()->propose(command);
    settle();
    return std::exchange(answered_, 0);
  }

 private:
  void settle() {
    for (bool is_busy = true; std::exchange(is_busy, false);) {
      for (const auto& core : cores_) is_busy |= perform(*core);
    }
  }

  bool perform(Raft& core) {
    // Only member 1's time advances, so it leads.
    const Output output = core.take(&core == cores_.front().get() ? now_ : Time());
    for (const Message& message : output.messages) cores_[message.to - 1]->receive(message.bytes, now_);
    for (const Write& write : output.writes) core.stored(write.number);
    for (const Task& task : output.tasks) answered_ += task.kind == Task::Kind::apply && task.request != 0 ? 1 : 0;
    const Status status = core.status();
    if (status.applied - status.snapshot >= entries_kept) core.save_snapshot(status.applied, "");
    return !output.messages.empty() || !output.writes.empty() || !output.tasks.empty();
  }

  Time now_;  // stands still, so there are no heartbeats
  std::vector<std::unique_ptr<Raft>> cores_;
  std::uint64_t answered_ = 0;
};

}  // namespace
}  // namespace zraft::core

int main(int count, char** words) {
  if (count != 4) {
    static_cast<void>(std::fputs("core_load: invalid usage; see the start of bench/drivers/core_load.cc\n", stderr));
    return 2;
  }
  const std::size_t in_flight = std::strtoul(words[1], nullptr, 10);
  const std::string command(std::strtoul(words[2], nullptr, 10), 'x');
  const std::chrono::duration<double> length(std::strtod(words[3], nullptr));
  std::thread([] {}).join();  // without a second thread, shared pointers would count without atomic instructions
  zraft::core::Cores cores;
  double operations = 0;
  const std::clock_t processor = std::clock();
  const Clock::time_point begun = Clock::now();
  while (Clock::now() - begun < length) operations += static_cast<double>(cores.replicate(in_flight, command));
  std::printf("{\"operations\":%.0f,\"errors\":0,\"per_second\":%.1f,\"cpu_us\":%.3f}\n", operations,
              operations / std::chrono::duration<double>(Clock::now() - begun).count(),
              static_cast<double>(std::clock() - processor) / CLOCKS_PER_SEC * 1e6 / operations);
  return 0;
}
