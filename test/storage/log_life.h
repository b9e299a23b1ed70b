// SPDX-License-Identifier: Apache-2.0
//
// One process with a log on a disk in memory, and the states that its groups may have after a restart. These are the
// states after each written unit, as text, with the number of acknowledged units.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "test/storage/groups.h"
#include "test/storage/manual_loop.h"
#include "test/storage/memory_files.h"
#include "zraft/storage/wal.h"
#include "zraft/storage/wal_format.h"

namespace zraft::test {

// The expected state, by the rules of the protocol and not by those of the log.
struct History {
  Groups now;
  std::vector<std::string> states{""};  // as text, in order; a write of several entries has intermediate states
  std::vector<std::size_t> units{0};    // by number of units: the index of the state after them
  std::size_t acknowledged = 0;         // number of units
  std::size_t durable = 0;              // number of units up to the last one acknowledged as durable

  // Under a backlog the groups take turns, so only the states of each group have a fixed order.
  struct OfGroup {
    std::vector<std::string> states{""};
    std::size_t last_unit = 0;     // that was acknowledged
    std::size_t acknowledged = 0;  // the index of the state after it
    std::size_t durable = 0;       // the same when a unit of any group was last acknowledged as durable
  };
  std::map<raft::GroupId, OfGroup> groups;

  void pass() { states.push_back(describe(now)); }
  void pass(raft::GroupId group);
  void add() {
    pass();
    units.push_back(states.size() - 1);
  }
  [[nodiscard]] const std::string& safe() const { return states[units[durable]]; }
  // True for the state that must survive and for all later ones.
  [[nodiscard]] bool allows(const std::string& state) const;
  [[nodiscard]] bool allows_each(const Groups& found) const;  // the same for each group by itself
};

[[nodiscard]] storage::Wal::Options small_log();

class LogLife {
 public:
  explicit LogLife(MemoryDisk& disk, storage::Wal::Options options = small_log());

  // Each call submits one unit and adds it to the history. run() completes it.
  void start(raft::GroupId group, raft::SnapshotMeta base = {}, std::vector<raft::Record> entries = {});
  void end(raft::GroupId group);
  void release(raft::GroupId group, std::uint64_t term, std::uint64_t index);
  void write(raft::GroupId group, raft::Write write, node::Durability durability = node::Durability::durable);
  // Appends entries of this term after the last one.
  void append(raft::GroupId group, std::uint64_t term, std::size_t count, std::size_t bytes = 20,
              node::Durability durability = node::Durability::durable);
  void vote(raft::GroupId group, std::uint64_t term, std::uint64_t node);
  void run() { loop.run(); }
  void idle() { loop.advance(Duration::seconds(1)); }

  [[nodiscard]] bool is_open() const { return wal != nullptr; }

  MemoryDisk& disk;
  ManualLoop loop;
  ManualWorker worker{loop};
  MemoryFiles files;
  storage::Wal::Options options;
  std::vector<std::string> told;
  Groups found;
  std::vector<std::string> story;
  Error error;  // why the log did not open, or the error of the last failed unit
  std::unique_ptr<storage::Wal> wal;
  std::map<raft::GroupId, std::unique_ptr<node::GroupLog>> logs;
  History history;
  std::size_t failed = 0;

 private:
  storage::Wal::Done done(raft::GroupId group, bool durable = true);
};

// Opens the log on the disk, and returns the recovered groups.
[[nodiscard]] Result<Groups> reopen(MemoryDisk& disk, std::vector<std::string>* story = nullptr);

}  // namespace zraft::test
