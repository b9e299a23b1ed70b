// SPDX-License-Identifier: Apache-2.0
//
// Puts entries, snapshots and the results of requests into the one order in which the user handles them (Task in
// raft.h). So a read cannot be answered too early, a snapshot never replaces a later state, and a proposal gets the
// result of its own entry only.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "zraft/core/raft.h"
#include "zraft/raft/record.h"

namespace zraft::core {

class Agenda {
 public:
  [[nodiscard]] raft::Index applied() const { return applied_; }
  [[nodiscard]] std::size_t reads() const { return reads_.size(); }

  // Records that the `count` requests from `first` on were appended to the log as the entries from `position` on.
  // Requires: these entries follow those of earlier calls.
  void await_entries(Request first, raft::Position position, std::size_t count);
  void await_index(Request read, raft::Index index);
  void complete(Request request) {
    tasks_.push_back({.kind = Task::Kind::done, .request = request, .index = applied_.value});
  }
  void refuse(Request first, std::size_t count, Code code, std::string why);

  void apply(std::vector<raft::Record> records);
  void restore(raft::Position last, std::string state);
  void end_after_removal();

  void give_to(Output& output);

 private:
  struct Proposals {
    Request first = 0;
    raft::Position position;
    std::size_t count = 0;
  };
  // Owns the bytes to which the tasks point.
  struct Memory {
    std::vector<std::vector<raft::Record>> records;
    std::deque<std::string> texts;
  };

  [[nodiscard]] Memory& memory();
  void add_commands(const raft::Record& record);
  void pass_proposals(std::size_t count);

  std::deque<Proposals> proposals_;
  std::multimap<raft::Index, Request> reads_;
  raft::Index applied_;
  std::vector<Task> tasks_;
  std::shared_ptr<Memory> memory_;
};

}  // namespace zraft::core
