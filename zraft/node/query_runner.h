// SPDX-License-Identifier: Apache-2.0
//
// The queries of a MachineRunner. Long ones run one at a time, on a copy of the state if possible, so that entries and
// other queries pass them. A query that needs values from the disk waits for the Worker to fetch them, and others pass
// it too (large_state.h).
//
//   ask() --> [short] --> answer
//               |-- is long -----------------------------> [long] --> answer
//               '-- lacks values --> [unfetched] --> worker --> [short]
#pragma once

#include <atomic>
#include <cstdint>
#include <list>
#include <memory>
#include <vector>

#include "zraft/base/queue.h"
#include "zraft/node/shared_machine.h"

namespace zraft::node {

// Becomes true, on any thread, when nobody waits for an answer any more. May be null.
using Abandoned = std::shared_ptr<const std::atomic<bool>>;

class QueryRunner {
 public:
  // `seen`: the last entry that the query has seen.
  using Answer = MoveOnlyFunction<void(Result<Queried>, raft::Index seen)>;

  explicit QueryRunner(SharedMachine& machine) : machine_(machine) {}  // which outlives this object

  // Queries the machine, now or after more entries. An exception becomes bad_request. A query that does not run on the
  // loop does not begin after its deadline, or when it is abandoned.
  void ask(Bytes query, Answer answer, Instant deadline = Instant::never(), Abandoned is_abandoned = nullptr);

  [[nodiscard]] std::size_t size() const;  // the number of queries without an answer
  // True if the worker runs a query whose caller still waits.
  [[nodiscard]] bool runs_wanted_query() const;

  // --- for the runner ---

  [[nodiscard]] bool has_short() const { return !short_.empty(); }
  [[nodiscard]] bool has_long() const { return !long_.empty() && frozen_answer_ == nullptr; }
  void answer_short();  // requires: has_short(), and the machine is free
  void answer_long();   // the same with has_long()
  void stop();          // after the machine

 private:
  struct Question {
    Bytes query;
    Answer answer;
    Instant deadline;
    Abandoned is_abandoned;
    std::shared_ptr<Fetch> fetch = {};  // of its last trial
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
  Queue<Question> short_;  // with those that the worker is answering; the same for the next one
  Queue<Question> long_;
  Queue<Question> unfetched_;                  // need values from the disk
  std::list<std::vector<Question>> fetching_;  // for each job on the worker
  Answer frozen_answer_;                       // for the query that the worker answers from a copy; null: none
  const Queue<Question>* asked_ = nullptr;     // the queue whose first questions the worker answers
  const std::shared_ptr<std::atomic<std::size_t>> asked_at_ = std::make_shared<std::atomic<std::size_t>>();
};

}  // namespace zraft::node
