// SPDX-License-Identifier: Apache-2.0
//
// All clients run on one loop in the main thread, because the nodes are measured and not the clients. If keys will be
// read, each key is written once before the measurement starts.
#include "cli/bench.h"

#include <malloc.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cli/latencies.h"
#include "cli/number_range.h"
#include "cli/output.h"
#include "zraft/client/async_client.h"
#include "zraft/client/writes/proposer.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/system_seed.h"
#include "zraft/net/tcp_network.h"

namespace zraft::cli {
namespace {

constexpr std::uint32_t mixed_put_ppm = 100'000;
constexpr std::size_t fill_requests = 256;  // in flight before the measurement
constexpr std::size_t fill_bytes = std::size_t{16} << 20;
constexpr int kept_bytes = 256 << 20;   // of free memory
constexpr int mapped_bytes = 32 << 20;  // smaller blocks are reused

Bytes key_of(std::uint64_t number) {
  char text[32];
  std::snprintf(text, sizeof text, "key%08llu", static_cast<unsigned long long>(number));
  return text;
}

class Load {
 public:
  Load(const Command& command, const Bench& bench, net::EventLoop& loop)
      : command_(command),
        bench_(bench),
        loop_(loop),
        network_(loop, {.tls = command.loaded_tls}),
        random_(net::seed_of_the_system()) {
    for (std::uint32_t i = 0; i < bench.connections; ++i) {
      sessions_.push_back(std::make_unique<client::AsyncClient>(
          loop_, network_, client::Settings{.hosts = command.hosts, .group = command.group, .name = "zraft bench"},
          random_.fork()));
      if (bench.exactly_once)
        writers_.emplace_back(std::make_unique<client::Proposer>(loop_, *sessions_.back(), random_.fork()));
    }
    Bytes& value = std::get<kv::Put>(put_).value;
    value.reserve(bench.value_bytes);
    while (value.size() < bench.value_bytes) value += static_cast<char>('a' + random_.below(26));
  }

  // Runs until the end of the measurement, or until one of the first writes fails.
  Result<BenchResult> run() {
    loop_.post([this] { bench_.op == Bench::Op::put ? probe() : fill(); });
    loop_.run();
    if (problem_.code != Code::ok) return std::unexpected(problem_);
    const Duration took = measured_.end - measured_.begin;
    return BenchResult{
        .operations = measured_.latencies.count(),
        .errors = measured_.errors,
        .per_second = static_cast<double>(measured_.latencies.count()) * 1e9 / static_cast<double>(took.ns),
        .p50 = measured_.latencies.quantile(500'000),
        .p90 = measured_.latencies.quantile(900'000),
        .p99 = measured_.latencies.quantile(990'000),
        .p99_9 = measured_.latencies.quantile(999'000),
        .longest = measured_.latencies.longest()};
  }

 private:
  [[nodiscard]] Instant deadline() const { return loop_.now() + command_.timeout; }

  void propose(std::size_t client, std::uint64_t key, Instant deadline, client::Done done) {
    std::get<kv::Put>(put_).key = key_of(key);
    Bytes command = kv::encode(put_);
    if (writers_.empty()) {
      sessions_[client % sessions_.size()]->propose(std::move(command), deadline, std::move(done));
    } else {
      writers_[client % writers_.size()]->write(std::move(command), deadline, std::move(done));
    }
  }

  // Writes once, so that an error such as a missing group is reported once and immediately.
  void probe() {
    prepare(0, 0, deadline(), [this] { begin(); });
  }

  // Writes each key once. The number of requests in flight does not depend on the clients, so that few of them do not
  // need minutes.
  void fill() {
    tell_progress();
    const std::size_t fits = 1 + fill_bytes / (bench_.value_bytes + 1);
    const std::size_t requests = std::max<std::size_t>(bench_.clients, std::min(fits, fill_requests));
    for (std::size_t client = 0; client < requests && fill_.next < bench_.keys; ++client) fill_next(client);
  }
  // Each second, on a terminal.
  void tell_progress() {
    if (command_.format != Format::table || ::isatty(STDERR_FILENO) != 1) return;
    loop_.wake_at(loop_.now() + Duration::seconds(1), [this] {
      const bool is_done = measured_.begin != Instant{};
      if (!std::exchange(has_told_, true) && is_done) return;  // it took less than a second
      std::fprintf(stderr, "\rwrote %llu of %u keys%s", static_cast<unsigned long long>(fill_.next - fill_.under_way),
                   bench_.keys, is_done ? "\n" : "");
      if (!is_done) tell_progress();
    });
  }
  void fill_next(std::size_t client) {
    if (fill_.next == bench_.keys) {
      if (fill_.under_way == 0 && problem_.code == Code::ok) begin();
      return;
    }
    ++fill_.under_way;
    prepare(client, fill_.next++, deadline(), [this, client] {
      --fill_.under_way;
      fill_next(client);
    });
  }

  // A write before the measurement. It does no harm twice, so it is repeated if the leader fails.
  void prepare(std::size_t client, std::uint64_t key, Instant deadline, std::function<void()> then) {
    propose(client, key, deadline, [=, this](client::Outcome outcome) {
      if (outcome.error.code == Code::timeout_unknown_outcome && loop_.now() < deadline) {
        return prepare(client, key, deadline, then);
      }
      is_put_done(outcome) ? then() : give_up(std::move(outcome.error));
    });
  }

  void give_up(Error why) {
    problem_ = std::move(why);
    loop_.stop();
  }

  void begin() {
    measured_.begin = loop_.now();
    loop_.wake_at(measured_.begin + bench_.length, [this] {
      measured_.end = loop_.now();
      loop_.stop();
    });
    for (std::size_t client = 0; client < bench_.clients; ++client) next(client);
  }

  void next(std::size_t client) {
    const Instant sent = loop_.now();
    const std::uint64_t key = random_.below(bench_.keys);
    const bool is_put = bench_.op == Bench::Op::put || (bench_.op == Bench::Op::mixed && random_.chance(mixed_put_ppm));
    client::Done done = [this, client, sent, is_put](client::Outcome outcome) {
      if (is_put ? is_put_done(outcome) : outcome.error.code == Code::ok) {
        measured_.latencies.add(loop_.now() - sent);
      } else {
        ++measured_.errors;
      }
      next(client);
    };
    if (is_put) return propose(client, key, deadline(), std::move(done));
    sessions_[client % sessions_.size()]->query(kv::encode(kv::Query(kv::Get{key_of(key)})),
                                                net::Consistency::linearizable, deadline(), std::move(done));
  }

  const Command& command_;
  const Bench& bench_;
  net::EventLoop& loop_;
  net::TcpNetwork network_;
  Random random_;
  std::vector<std::unique_ptr<client::AsyncClient>> sessions_;
  std::vector<std::unique_ptr<client::Proposer>> writers_;  // by connection; empty: write without sessions
  kv::Command put_ = kv::Put{};  // all have the same value
  struct {
    std::uint64_t next = 0;  // the next key
    std::size_t under_way = 0;
  } fill_;
  bool has_told_ = false;  // the progress of it
  struct {
    Instant begin;
    Instant end;
    Latencies latencies;
    std::uint64_t errors = 0;
  } measured_;
  Error problem_;
};

}  // namespace

bool is_put_done(client::Outcome& outcome) {
  if (outcome.error.code != Code::ok) return false;
  const auto answer = kv::decode_outcome(outcome.data);
  if (!answer) {
    outcome.error = kv::not_a_store();
  } else if (const auto* refused = std::get_if<kv::Refused>(&*answer)) {
    outcome.error = refused->error;
  }
  return outcome.error.code == Code::ok;
}

void add_bench(CLI::App& app, Bench& bench) {
  using Op = Bench::Op;
  const std::map<std::string, Op> operations{
      {"put", Op::put}, {"get", Op::get}, {"mixed", Op::mixed}, {"sessions", Op::sessions}, {"watch", Op::watch}};
  auto* command = app.add_subcommand("bench", "Measure throughput and latency.");
  command->add_option("--clients", bench.clients, "Number of clients, each with one request in flight.")
      ->check(CLI::Range(1, 1'000'000))
      ->capture_default_str();
  command->add_option("--connections", bench.connections, "Number of connections that the clients share.")
      ->check(CLI::Range(1, 1'000))
      ->capture_default_str();
  command->add_option("--value-bytes", bench.value_bytes, "Size of a value.")
      ->check(CLI::Range(0, 16 << 20))
      ->capture_default_str();
  command->add_option("--keys", bench.keys, "Number of different keys, from key00000000 on.")
      ->check(CLI::Range(1, 100'000'000))
      ->capture_default_str();
  const auto set_length = [&bench](double seconds) {
    bench.length = Duration::microseconds(static_cast<std::int64_t>(seconds * 1e6));
  };
  command->add_option_function<double>("--seconds", set_length, "Duration of the measurement.")
      ->check(number_in(0.1, 86'400))
      ->default_str("10");
  command->add_flag("--exactly-once", bench.exactly_once, "Write with sessions, as the client libraries do.");
  const auto set_operation = [&bench, operations](const std::string& name) { bench.op = operations.at(name); };
  command
      ->add_option_function<std::string>("--op", set_operation,
                                         "Operation; mixed: 10% puts; sessions: open sessions; watch: watch one key.")
      ->check(CLI::IsMember(operations))
      ->default_str("put");
}

Outcome run_bench(const Command& command, const Bench& bench) {
  // Otherwise the memory of large requests goes back to the system after each batch. Getting it again takes more than
  // half of the time of this process.
  static_cast<void>(::mallopt(M_TRIM_THRESHOLD, kept_bytes));
  static_cast<void>(::mallopt(M_MMAP_THRESHOLD, mapped_bytes));
  auto loop = net::EventLoop::open();
  if (!loop) return {Exit::refused, {}, "zraft: " + loop.error().text + "\n"};
  // Allocated on the heap, because the histogram is large.
  const auto load = std::make_unique<Load>(command, bench, **loop);
  const auto result = load->run();
  if (!result) return {status_of(result.error().code), {}, "zraft: " + result.error().text + "\n"};
  return {Exit::done, command.format == Format::json ? bench_json(*result) : bench_table(*result), {}};
}

}  // namespace zraft::cli
