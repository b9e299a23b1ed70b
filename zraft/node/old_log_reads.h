// SPDX-License-Identifier: Apache-2.0
//
// Performs the reads of the old log that the core of a leader asks for (raft/old_log.cc), on the Worker. Each member
// that catches up has its own reader, with one read at a time. A reader that is not used any more is closed.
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
  // `news`: the first read for the member has succeeded (code ok), or a read has failed.
  using Done = std::function<void(raft::OldEntries entries, const std::optional<Error>& news)>;

  // Requires: the loop, the worker and the log outlive this object. `done` must not destroy it.
  OldLogReads(Loop& loop, Worker& worker, GroupLog& log, Done done)
      : loop_(loop), worker_(worker), log_(log), done_(std::move(done)) {}

  // Replaces an earlier request for this member.
  void read(raft::NodeId member, const OldLogReader::Wanted& wanted);

 private:
  struct Reading {
    std::shared_ptr<OldLogReader> reader;
    std::optional<OldLogReader::Wanted> wanted;  // without an answer yet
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
