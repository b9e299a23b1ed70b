// SPDX-License-Identifier: Apache-2.0
//
// Serves net::ReadLog for one member: from the log in memory, or else from the old segments on the disk
// (storage/old_log.h). The member retains no entries for a reader, so a slow or dead reader costs it nothing.
#pragma once

#include <cstdint>
#include <map>

#include "zraft/host/shard_context.h"
#include "zraft/node/old_log_reads.h"

namespace zraft::host {

class LogReads {
 public:
  // The size limit of one answer. A single record may exceed it.
  static constexpr std::size_t answer_bytes_max = std::size_t{4} << 20;

  // Requires: the arguments outlive this object.
  LogReads(ShardContext& shard, const raft::Core& core, node::GroupLog& log);
  ~LogReads();
  LogReads(const LogReads&) = delete;
  LogReads& operator=(const LogReads&) = delete;
  LogReads(LogReads&&) = delete;
  LogReads& operator=(LogReads&&) = delete;

  // `link` identifies the connection of the reader.
  void read(std::uint64_t link, const net::ReadLog& wanted, Answer answer);

 private:
  void on_read_from_disk(const raft::OldEntries& read, const Error& why);
  [[nodiscard]] net::Reply reply_with(Bytes records) const;

  node::Loop& loop_;
  const raft::Core& core_;
  node::GroupLog& log_;
  node::OldLogReads disk_;
  // The answers that wait for a read from disk, by the reader's number in `disk_`. The key is not a member id.
  std::map<raft::NodeId, Answer> waiting_;
};

}  // namespace zraft::host
