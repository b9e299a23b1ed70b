// SPDX-License-Identifier: Apache-2.0
//
// A client of a simulated cluster: the production client without a session, and a workload. It performs one operation
// at a time on a few keys, and records each in the history with the exact result. It abandons some operations before
// their answer arrives. Their outcome is unknown, because the client library still completes them.
// A client that uses revisions performs the same operations with the messages of kv/revisions.h, and writes exactly
// once.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sim/history.h"
#include "sim/network.h"
#include "sim/world.h"
#include "zraft/client/async_client.h"
#include "zraft/client/writes/proposer.h"
#include "zraft/kv/messages.h"

namespace zraft::sim {

struct KvClientOptions {
  std::vector<std::string> hosts;
  std::string group;
  Duration timeout = Duration::milliseconds(600);
  Duration attempt_timeout{};  // of the client library; 0: a third of `timeout`
  Duration think_mean = Duration::milliseconds(20);
  std::vector<Bytes> keys;
  std::size_t value_bytes_max = 64;
  // Each read uses one of these levels. All of them must be linearizable.
  std::vector<net::Consistency> reads = {net::Consistency::linearizable};
  // Shares of the operations, in parts per million. The rest are gets.
  std::uint64_t put_ppm = 350'000;
  std::uint64_t remove_ppm = 50'000;
  std::uint64_t compare_ppm = 150'000;
  std::uint64_t abandon_ppm = 5'000;  // operations that are abandoned at once, without waiting for the answer
  std::uint64_t cancel_ppm = 0;       // operations that are cancelled if they take longer than a random time
  bool uses_revisions = false;
  bool is_counted = false;  // the revisions of the group
};

// The encoded command or query of an operation.
[[nodiscard]] Bytes encoded(const Operation& op);

// Where revisions are counted, a deletion of nothing has no version of its own.
[[nodiscard]] Told told_of(const kv::Done& done, bool is_counted_deletion);

struct KvClientCounts {
  std::uint64_t done = 0;
  std::uint64_t failed = 0;
  std::uint64_t unknown = 0;
};

class KvClient {
 public:
  // Called for each acknowledged write, with its index and command.
  using Acknowledged = std::function<void(std::uint64_t index, const Bytes& command)>;

  KvClient(World& world, Fabric& fabric, History& history, HostId id, KvClientOptions options, Acknowledged told);
  ~KvClient();
  KvClient(const KvClient&) = delete;
  KvClient& operator=(const KvClient&) = delete;

  void start();
  // Reduces the rate of operations, to at most one in calm_think on average.
  void calm() { is_calm_ = true; }
  // Starts no new operations. The present one still completes.
  void stop() { is_stopping_ = true; }
  [[nodiscard]] bool is_idle() const { return !current_; }
  // Ends the process. A session that it has used expires.
  void leave();
  [[nodiscard]] const KvClientCounts& counts() const { return counts_; }
  [[nodiscard]] std::vector<std::string> take_broken() { return std::exchange(broken_, {}); }

 private:
  struct Current {
    std::uint64_t id = 0;  // in the history
    bool is_read = false;
    Bytes data = {};
  };

  void begin();
  Operation draw_operation();
  void draw_expected_version(Operation& op);
  void send(const Operation& op, Instant deadline);
  void on_outcome(std::uint64_t id, const client::Outcome& outcome);
  void take_answer(const client::Outcome& outcome);
  void end(const Told& told);
  void look_for_own(const Bytes& key, std::uint64_t version, std::uint64_t index);
  [[nodiscard]] Duration think_mean() const;
  [[nodiscard]] std::optional<Told> understand(const Bytes& data) const;

  World& world_;
  Fabric& fabric_;
  History& history_;
  const KvClientOptions options_;
  const Acknowledged told_;
  Random random_;
  Process process_;
  SimLoop loop_;
  SimNetwork network_;
  client::AsyncClient session_;
  std::optional<client::Proposer> writes_;  // of a client that uses revisions
  std::map<Bytes, std::optional<Bytes>> known_;  // the last known value of each key
  std::map<Bytes, std::uint64_t> versions_;      // and its version; 0: unknown
  std::uint64_t last_value_ = 0;
  std::optional<Current> current_;
  bool is_calm_ = false;
  bool is_stopping_ = false;
  KvClientCounts counts_;
  std::vector<std::string> broken_;
};

}  // namespace zraft::sim
