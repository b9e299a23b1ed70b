// SPDX-License-Identifier: Apache-2.0
//
// A client of a simulated cluster that uses the production session, and a workload. It opens a session and performs
// several operations in it at the same time: writes, some of them ephemeral, and reads. At times it is paused for
// longer than the session timeout, or closes the session and opens another. It also crashes without closing its
// session, and then opens a new one, or resumes the old one and repeats its unanswered writes.
// Every result is compared with the checker at once:
//   I27 an answer matches the only effect of the write
//   I29 the client gets session_expired only after the session has ended, and safe_until is never later than that
//   I59 the answer to an ordered write has the index of the entry that applied it
//   P78 nothing is acknowledged in a session that has ended
//   P85 a write that was reported as not applied is never applied
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "sim/history.h"
#include "sim/network.h"
#include "sim/session_checker.h"
#include "sim/world.h"
#include "zraft/base/move_only_function.h"
#include "zraft/client/async_session.h"

namespace zraft::sim {

struct SessionClientOptions {
  std::vector<std::string> hosts;
  std::string group;
  Duration session_min = Duration::seconds(1);
  Duration session_max = Duration::seconds(5);
  Duration timeout = Duration::milliseconds(600);  // of one operation
  Duration think_mean = Duration::milliseconds(20);
  std::vector<Bytes> keys;
  std::size_t value_bytes_max = 64;
  std::uint64_t writes_max = 4;  // maximum number of requests in progress
  bool keeps_order = false;
  bool has_secrets = false;
  // Shares of the actions, in parts per million. The rest are writes.
  std::uint64_t read_ppm = 200'000;
  std::uint64_t close_ppm = 5'000;
  std::uint64_t crash_ppm = 5'000;
  std::uint64_t pause_ppm = 5'000;
  std::uint64_t idle_ppm = 20'000;        // does nothing for a while
  std::uint64_t burst_ppm = 0;            // share of the writes that another one follows in the same turn
  std::uint64_t ephemeral_ppm = 300'000;  // share of the writes
  std::uint64_t cancel_ppm = 0;           // share of the writes and reads, cancelled after a random time
  std::uint64_t resume_ppm = 500'000;     // share of the crashes
};

class SessionClient {
 public:
  // Requires: the referenced objects outlive this one.
  SessionClient(World& world, Fabric& fabric, History& history, const SessionChecker& checker, HostId id,
                SessionClientOptions options);
  ~SessionClient();
  SessionClient(const SessionClient&) = delete;
  SessionClient& operator=(const SessionClient&) = delete;

  void start();
  // After this call, the client no longer crashes, pauses or stays idle. It keeps its present session if that is still
  // valid.
  void calm();
  // Starts no new operations. Those in progress still complete.
  void stop() { is_stopping_ = true; }
  // Ends the process without closing its session. After calm() it does not restart.
  void leave();
  // The number of successful writes and reads.
  [[nodiscard]] std::uint64_t done() const { return done_; }
  [[nodiscard]] std::size_t under_way() const { return under_way_.size(); }
  // 0: there is no session, as far as the client knows.
  [[nodiscard]] node::SessionId session() const;
  [[nodiscard]] const std::map<std::string, std::uint64_t>& counts() const { return counts_; }

  // The checker reports that a session has expired.
  void on_expiry(node::SessionId session);
  // Checks that refused writes were never applied.
  void check_refused();
  [[nodiscard]] std::vector<std::string> take_broken() { return std::exchange(broken_, {}); }

 private:
  struct Life {
    Life(World& world, Fabric& fabric, HostId host, const SessionClientOptions& options, Random random);
    Process process;
    SimLoop loop;
    SimNetwork network;
    client::AsyncClient light;
    std::unique_ptr<client::Session> session;
  };
  struct UnderWay {
    bool is_write = false;
    std::uint64_t sequence = 0;
    bool is_ephemeral = false;
  };

  void come_up();
  void crash();
  void open(std::optional<client::SessionOptions::Known> known);
  void on_state(client::SessionState state, const Error& why);
  void think();
  void act();
  void close();
  void write();
  [[nodiscard]] Instant draw_deadline(bool may_be_short);
  void read();
  void draw_cancel(MoveOnlyFunction<void()> cancel);
  void on_written(std::uint64_t id, const client::Outcome& outcome);
  void on_read(std::uint64_t id, const client::Outcome& outcome);
  [[nodiscard]] Operation draw_write();
  [[nodiscard]] std::optional<Told> judge_answer(std::uint64_t sequence, bool removes, const client::Outcome& outcome);
  void end(std::uint64_t id, const Told& told);
  void expect(bool is_met, const std::string& what);
  void at_once(void (SessionClient::*what)());

  World& world_;
  Fabric& fabric_;
  History& history_;
  const SessionChecker& checker_;
  const HostId host_;
  const SessionClientOptions options_;
  Random random_;
  std::unique_ptr<Life> life_;
  std::optional<client::SessionOptions::Known> left_;  // the session of the previous process, to be resumed
  Duration session_timeout_{};
  std::optional<std::array<std::uint64_t, 2>> secret_;
  struct Known {
    std::optional<Bytes> value;
    std::uint64_t version = 0;  // 0: unknown
  };
  std::map<Bytes, Known> known_;  // the last known value of each key
  std::uint64_t last_value_ = 0;
  std::map<std::uint64_t, UnderWay> under_way_;  // by id in the history
  std::set<std::pair<node::SessionId, std::uint64_t>> refused_;
  bool is_calm_ = false;
  bool is_stopping_ = false;
  std::uint64_t done_ = 0;
  std::map<std::string, std::uint64_t> counts_;
  std::vector<std::string> broken_;
};

}  // namespace zraft::sim
