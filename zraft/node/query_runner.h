// SPDX-License-Identifier: Apache-2.0
//
// Runs the queries of a MachineRunner. Long queries run one at a time, on a copy of the state if possible, so that
// entries and other queries can overtake them. A query that needs values from the disk waits for the Worker to fetch
// them, and other queries overtake it too (large_state.h).
//
//   ask() --> [short] --> answer
//               |-- is long -----------------------------> [long] --> answer
//               '-- needs values --> [unfetched] --> worker --> [short]
#pragma once

#include <atomic>
#include <cstdint>
#include <list>
#include <memory>
#include <vector>

#include "zraft/base/queue.h"
#include "zraft/node/shared_machine.h"

namespace zraft::node {

// A flag that any thread may set when nobody waits for the query's answer any more. May be null.
using Abandoned = std::shared_ptr<const std::atomic<bool>>;

class QueryRunner {
 public:
  // Receives the result of a query. `seen` is the last entry that was applied when the query ran.
  using Answer = MoveOnlyFunction<void(Result<Queried>, raft::Index seen)>;

  explicit QueryRunner(SharedMachine& machine) : machine_(machine) {}  // Requires: the machine outlives this object

  // Queries the state machine. The query may wait, and more entries may be applied first. An exception of the state
  // machine becomes bad_request. A query that needs the worker thread fails with `timeout` if `deadline` has passed or
  // `is_abandoned` is set before it starts.
  void ask(Bytes query, Answer answer, Instant deadline = Instant::never(), Abandoned is_abandoned = nullptr);

  [[nodiscard]] std::size_t size() const;  // the number of queries without an answer
  // True if the worker runs a query whose caller still waits.
  [[nodiscard]] bool runs_wanted_query() const;

  // --- for the runner ---

  [[nodiscard]] bool has_short() const { return !short_.empty(); }
  [[nodiscard]] bool has_long() const { return !long_.empty() && frozen_answer_ == nullptr; }
  void answer_short();  // answers waiting short queries. Requires: has_short(), and the state machine is not busy
  void answer_long();   // starts the next long query. Requires: has_long(), and the state machine is not busy
  void stop();          // fails all waiting queries; call it after the machine has stopped

 private:
  struct Question {
    Bytes query;
    Answer answer;
    Instant deadline;
    Abandoned is_abandoned;
    std::shared_ptr<Fetch> fetch = {};  // the values on the disk that the last run of this query was missing
    std::uint8_t trials = 0;

    [[nodiscard]] bool is_unwanted(Instant now) const {
      return deadline <= now || (is_abandoned != nullptr && *is_abandoned);
    }
  };
  struct Asked;
  using Job = std::list<std::vector<Question>>::iterator;

  void answer_on_loop();
  void answer_on_worker(Queue<Question>& questions, std::size_t count_max);
  void end_on_worker(Queue<Question>& questions, Asked done);
  void await_values(Question question, std::shared_ptr<Fetch> fetch);
  void fetch_values();
  void end_fetch(Job job);

  SharedMachine& machine_;
  // The queries that are ready to run: in `short_` at first, and in `long_` if they may take long. A query stays in its
  // queue while the worker thread runs it on the state machine.
  Queue<Question> short_;
  Queue<Question> long_;
  Queue<Question> unfetched_;  // queries that wait for values from the disk
  // For each job that reads values from the disk, the queries that wait for it.
  std::list<std::vector<Question>> fetching_;
  // The callback of the query that the worker thread is running on a copy of the state; null if there is none.
  Answer frozen_answer_;
  // The queue, `short_` or `long_`, whose first queries the worker thread is running; null if there is none.
  const Queue<Question>* asked_ = nullptr;
  const std::shared_ptr<std::atomic<std::size_t>> asked_at_ = std::make_shared<std::atomic<std::size_t>>();
};

}  // namespace zraft::node
