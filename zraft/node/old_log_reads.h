// SPDX-License-Identifier: Apache-2.0
//
// Reads entries that a leader no longer has in memory from its disk, on the Worker, when the core requests them
// (raft/old_log.cc). Each member that catches up has its own reader, with one read at a time. An unused reader is
// closed.
//
// Everything runs on the loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "zraft/node/loop.h"
#include "zraft/node/storage.h"
#include "zraft/node/worker.h"
#include "zraft/raft/input.h"

namespace zraft::node {

class OldLogReads {
 public:
  // Receives the entries that were read for a member. If the read has failed, `news` is its error. After a successful
  // read, `news` is nullopt if the previous read for that member succeeded too, and otherwise has Code::ok.
  using Done = std::function<void(raft::OldEntries entries, const std::optional<Error>& news)>;

  // Requires: the loop, the worker and the log outlive this object. `done` must not destroy it.
  OldLogReads(Loop& loop, Worker& worker, GroupLog& log, Done done)
      : loop_(loop), worker_(worker), log_(log), done_(std::move(done)) {}

  // Starts reading the log entries that the lagging `member` needs. If a read for that member is already pending,
  // `wanted` replaces its request.
  void read(raft::NodeId member, const OldLogReader::Wanted& wanted);

 private:
  struct Reading {
    std::shared_ptr<OldLogReader> reader;
    std::optional<OldLogReader::Wanted> wanted;  // the pending request; nullopt if there is none
    Instant used;
    bool has_succeeded = false;
  };

  void run(raft::NodeId member);
  void end(raft::NodeId member, raft::Position bound, Result<std::optional<OldLogReader::Found>> found);
  void close_unused_later();

  Loop& loop_;
  Worker& worker_;
  GroupLog& log_;
  const Done done_;
  std::map<raft::NodeId, Reading> readings_;
  bool has_timer_ = false;
  Lifetime lifetime_;
};

}  // namespace zraft::node
