// SPDX-License-Identifier: Apache-2.0
//
// The library under the load of bench/rivals: three members in this process, TCP on loopback, durable logs, a counter,
// default options and the default allocator. Uses only public headers, so it also builds with earlier releases. Prints
// one line of JSON.
//
//   counter_load WAY DIRECTORY GROUPS IN_FLIGHT BYTES SECONDS
//
// WAY is `handle` (a LocalMember at the leader), `follower` (a LocalMember at a follower) or `client` (a Client for
// each group).
#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <new>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "zraft/zraft.h"

namespace {

// Each thread counts in a cache line of its own, so that counting does not slow the program.
struct alignas(64) Allocations {
  std::atomic<std::uint64_t> count = 0;
};
std::array<Allocations, 1024> allocations;
std::atomic<std::size_t> threads_seen = 0;

}  // namespace

void* operator new(std::size_t size) {
  thread_local std::atomic<std::uint64_t>* count = nullptr;
  if (count == nullptr) count = &allocations[threads_seen++ % allocations.size()].count;
  count->store(count->load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
  void* const memory = std::malloc(size);
  if (memory == nullptr) std::abort();
  return memory;
}
[[gnu::noinline]] void operator delete(void* memory) noexcept { std::free(memory); }
[[gnu::noinline]] void operator delete(void* memory, std::size_t /*size*/) noexcept { std::free(memory); }

namespace zraft {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::size_t members = 3;
constexpr std::size_t samples_max = std::size_t{4} << 20;
constexpr Duration call_timeout = Duration::seconds(60);

[[noreturn]] void give_up(const std::string& why) {
  static_cast<void>(std::fprintf(stderr, "counter_load: %s\n", why.c_str()));
  std::_Exit(1);
}

template <class T>
T must(Result<T> result) {
  if (!result) give_up(result.error().text);
  if constexpr (!std::is_void_v<T>) return std::move(*result);
}

class Counter final : public StateMachine {
 public:
  Applied apply(const Command& /*command*/) override {
    ++count_;
    return {};
  }
  [[nodiscard]] Result<Queried> query(BytesView /*query*/) const override { return Queried{std::to_string(count_)}; }
  Result<SnapshotTask> snapshot() override { return snapshot_of(std::to_string(count_)); }
  Result<> restore(SnapshotReader& reader) override {
    count_ = std::stoull(must(state_of(reader)));
    return {};
  }
  [[nodiscard]] bool may_block() const override { return false; }

 private:
  std::uint64_t count_ = 0;
};

struct Group {
  std::atomic<std::size_t> leader = members;  // the index of the leader's node; `members` until the first election
  std::unique_ptr<Client> client;
#if __has_include("zraft/host/local_member.h")
  std::unique_ptr<LocalMember> handle;
#endif
};

// The sums since the start of the program.
struct Sums {
  Clock::time_point time = Clock::now();
  double processor_us = 0;
  std::uint64_t operations = 0;
  std::uint64_t errors = 0;
  std::uint64_t elections = 0;
  std::uint64_t allocations = 0;
  std::size_t samples = 0;
};

class Load {
 public:
  Load(const std::string& way, const std::string& directory, std::size_t groups) : groups_(groups) {
    std::vector<std::string> peers;
    for (std::size_t number = 0; number < members; ++number) {
      const std::string name = "n" + std::to_string(number);
      NodeOptions options{.host = {.name = name, .listen = "127.0.0.1:0"}, .data_dir = directory};
      options.data_dir += "/" + name;
      options.host.on_leadership = [this, number](const std::string& group, bool leads) {
        if (!leads) return;
        groups_[std::stoul(group)].leader = number;
        ++elections_;
      };
      nodes_.push_back(must(Node::start(options, {{"counter", [] { return std::make_unique<Counter>(); }}}, {})));
      peers.push_back(name + "@" + nodes_.back()->address());
    }
    const auto admin = must(Client::connect({.hosts = {nodes_.front()->address()}}));
    for (std::size_t number = 0; number < groups; ++number) {
      must(admin->create_group({.name = std::to_string(number), .peers = peers, .backend = "counter"}, call_timeout));
    }
    for (std::size_t number = 0; number < groups; ++number) connect(way, groups_[number], std::to_string(number));
  }

  void begin(std::size_t in_flight, std::size_t bytes) {
    command_.assign(bytes, 'x');
    timed_each_ = in_flight > 64 ? 16 : 1;
    for (std::size_t number = 0; number < in_flight; ++number) send(groups_[number % groups_.size()], false);
  }

  [[nodiscard]] Sums sums() const {
    rusage usage{};
    ::getrusage(RUSAGE_SELF, &usage);
    const auto microseconds = [](timeval time) { return static_cast<double>(time.tv_sec * 1'000'000 + time.tv_usec); };
    Sums sums{.processor_us = microseconds(usage.ru_utime) + microseconds(usage.ru_stime),
              .operations = operations_,
              .errors = errors_,
              .elections = elections_,
              .samples = std::min(samples_.load(), milliseconds_.size())};
    for (const Allocations& one : allocations) sums.allocations += one.count;
    return sums;
  }

  void print(const Sums& from, const Sums& to) const {
    const auto sampled = std::span(milliseconds_).subspan(from.samples, to.samples - from.samples);
    std::vector<float> sorted(sampled.begin(), sampled.end());
    std::ranges::sort(sorted);
    const auto quantile = [&sorted](std::size_t percent) {
      return sorted.empty() ? 0.0 : static_cast<double>(sorted[(sorted.size() - 1) * percent / 100]);
    };
    const auto count = static_cast<double>(std::max<std::uint64_t>(to.operations - from.operations, 1));
    std::printf(R"({"operations":%.0f,"errors":%lu,"per_second":%.1f,"p50_ms":%.3f,"p99_ms":%.3f,"cpu_us":%.2f,)"
                R"("elections":%lu,"allocations":%.2f})"
                "\n",
                count, to.errors - from.errors, count / std::chrono::duration<double>(to.time - from.time).count(),
                quantile(50), quantile(99), (to.processor_us - from.processor_us) / count,
                to.elections - from.elections, static_cast<double>(to.allocations - from.allocations) / count);
  }

 private:
  void connect(const std::string& way, Group& group, const std::string& name) {
    while (group.leader == members) std::this_thread::sleep_for(std::chrono::milliseconds(1));
    Node& node = *nodes_[(group.leader + (way == "follower" ? 1 : 0)) % members];
#if __has_include("zraft/host/local_member.h")
    if (way == "handle" || way == "follower") {
      group.handle = must(node.member(name));
      return;
    }
#endif
    if (way != "client") give_up("this build has no way " + way);
    group.client = must(Client::connect({.hosts = {node.address()}, .group = name}));
  }

  void send(Group& group, bool is_timed) {
    const auto begun = is_timed ? Clock::now() : Clock::time_point();
#if __has_include("zraft/host/local_member.h")
    if (group.handle != nullptr) {
      return group.handle->propose(command_, call_timeout, [this, &group, begun](const Result<Proposed>& result) {
        on_answer(group, begun, result.has_value());
      });
    }
#endif
    group.client->propose(command_, call_timeout, [this, &group, begun](const client::Outcome& outcome) {
      on_answer(group, begun, outcome.error.code == Code::ok);
    });
  }

  void on_answer(Group& group, Clock::time_point begun, bool is_done) {
    const std::uint64_t number = ++(is_done ? operations_ : errors_);
    const std::size_t sample = begun == Clock::time_point() ? SIZE_MAX : samples_++;
    if (sample < milliseconds_.size()) {
      milliseconds_[sample] = std::chrono::duration<float, std::milli>(Clock::now() - begun).count();
    }
    send(group, number % timed_each_ == 0);
  }

  std::vector<Group> groups_;
  std::vector<std::unique_ptr<Node>> nodes_;
  Bytes command_;
  std::uint64_t timed_each_ = 1;
  std::atomic<std::uint64_t> operations_ = 0;
  std::atomic<std::uint64_t> errors_ = 0;
  std::atomic<std::uint64_t> elections_ = 0;
  std::atomic<std::size_t> samples_ = 0;
  std::vector<std::atomic<float>> milliseconds_ = std::vector<std::atomic<float>>(samples_max);
};

}  // namespace
}  // namespace zraft

int main(int count, char** words) {
  if (count != 7) zraft::give_up("invalid usage; see the comment at the start of bench/drivers/counter_load.cc");
  const auto number = [words](int at) { return std::strtoul(words[at], nullptr, 10); };
  zraft::Load load(words[1], words[2], number(3));
  load.begin(number(4), number(5));
  std::this_thread::sleep_for(std::chrono::seconds(1));
  const zraft::Sums from = load.sums();
  std::this_thread::sleep_for(std::chrono::duration<double>(std::strtod(words[6], nullptr)));
  load.print(from, load.sums());
  static_cast<void>(std::fflush(stdout));
  std::_Exit(0);  // the load is still running
}
