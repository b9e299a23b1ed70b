// SPDX-License-Identifier: Apache-2.0
//
// The core without disk, network and sessions: three members on one thread, which pass their messages as objects. A
// write is durable at once. Each command gets its record with both checksums. Prints one line of JSON.
//
//   core_load IN_FLIGHT BYTES SECONDS
#include <cstdlib>
#include <ctime>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "bench/drivers/tally.h"
#include "zraft/raft/core.h"

namespace zraft::raft {
namespace {

constexpr std::uint64_t members = 3;
constexpr std::uint64_t entries_kept = 10'000;  // then a snapshot drops them
constexpr std::size_t proposed_max = 256;       // in one input

class Cores {
 public:
  Cores() {
    std::vector<Member> all;
    all.reserve(members);
    for (std::uint64_t id = 1; id <= members; ++id) all.push_back({{id}, "n" + std::to_string(id) + "@host:1"});
    Bytes membership;
    encode(membership_of(all), membership);
    const Record first = Record::make({1}, {{1}, {1}}, EntryType::membership, {}, membership);
    cores_.reserve(members);
    for (const Member& member : all) {
      Config config;
      config.group = {1};
      config.self = member.id;
      config.log_bytes_retained = 0;
      Recovered recovered;
      recovered.entries = {first};
      cores_.emplace_back(config, std::move(recovered), now_);
    }
    now_ = now_ + Duration::seconds(10);
    cores_.front().step(now_, Tick{});
    settle();
  }

  // Returns the number of entries that the leader has applied meanwhile.
  std::uint64_t replicate(std::size_t count, std::uint32_t bytes) {
    Core& leader = cores_.front();
    const Index before = leader.applied();
    while (count > 0) {
      const std::size_t some = std::min(count, proposed_max);
      leader.step(now_, Propose{.id = {1}, .data = Bytes(some * bytes, 'x'), .sizes = std::vector(some, bytes)});
      count -= some;
    }
    settle();
    return leader.applied() - before;
  }

 private:
  void settle() {
    for (bool is_busy = true; std::exchange(is_busy, false);) {
      for (Core& core : cores_) is_busy |= perform(core);
    }
  }

  bool perform(Core& core) {
    Output output = core.take_output();
    const bool is_busy = !output.is_empty();
    for (Message& message : output.send) {
      Core& receiver = cores_[message.to.value - 1];
      receiver.step(now_, Receive{std::move(message)});
    }
    if (output.write) core.step(now_, Written{output.write->id});
    if (!output.apply.empty()) core.step(now_, Applied{output.apply.back().index()});
    if (core.applied() - core.snapshot().last.index >= entries_kept) {
      core.step(now_, SnapshotSaved{core.log().meta_at(core.applied())});
      return true;
    }
    return is_busy;
  }

  Instant now_;  // stands still, so there are no heartbeats
  std::vector<Core> cores_;
};

}  // namespace
}  // namespace zraft::raft

int main(int count, char** words) {
  if (count != 4) {
    static_cast<void>(std::fputs("core_load: invalid usage; see the start of bench/drivers/core_load.cc\n", stderr));
    return 2;
  }
  const std::size_t in_flight = std::strtoul(words[1], nullptr, 10);
  const auto bytes = static_cast<std::uint32_t>(std::strtoul(words[2], nullptr, 10));
  const std::chrono::duration<double> length(std::strtod(words[3], nullptr));
  std::thread([] {}).join();  // without a second thread, shared pointers would count without atomic instructions
  zraft::raft::Cores cores;
  double operations = 0;
  const std::clock_t processor = std::clock();
  const Clock::time_point begun = Clock::now();
  while (Clock::now() - begun < length) operations += static_cast<double>(cores.replicate(in_flight, bytes));
  std::printf("{\"operations\":%.0f,\"errors\":0,\"per_second\":%.1f,\"cpu_us\":%.3f}\n", operations,
              operations / std::chrono::duration<double>(Clock::now() - begun).count(),
              static_cast<double>(std::clock() - processor) / CLOCKS_PER_SEC * 1e6 / operations);
  return 0;
}
