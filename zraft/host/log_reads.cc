// SPDX-License-Identifier: Apache-2.0
//
// See log_reads.h.
#include "zraft/host/log_reads.h"

#include <algorithm>
#include <utility>

namespace zraft::host {
namespace {

constexpr std::uint64_t disk_readers_max = 4;  // concurrent disk reads, shared by all connections
// A pretended size of the state machine's state, which forces old entries to be read from disk. Normally they are read
// only if that is cheaper than sending a snapshot, but a continuous backup needs the entries themselves.
constexpr std::uint64_t unlimited_state_bytes = UINT64_MAX;

net::Reply no_longer_in_log(raft::Index after) {
  return reply_of({Code::compacted, "the log no longer has the entry " + std::to_string(after.value + 1)});
}

Answer limited_to(std::size_t bytes_max, Answer answer) {
  return [bytes_max, answer = std::move(answer)](net::Reply reply) mutable {
    const auto* const read = std::get_if<net::Data>(&reply.body);
    const bool fits = read == nullptr || read->data.size() <= bytes_max;
    answer(fits ? std::move(reply) : reply_of({Code::too_large, "the next record is larger than was asked for"}));
  };
}

}  // namespace

LogReads::LogReads(ShardContext& shard, const raft::Core& core, node::GroupLog& log)
    : loop_(shard.loop),
      core_(core),
      log_(log),
      disk_(shard.loop, shard.seams.worker, log,
            [this](const raft::OldEntries& read, const std::optional<Error>& news) {
              on_read_from_disk(read, news.value_or(Error{}));
            }) {}

LogReads::~LogReads() {
  for (auto& [reader, answer] : waiting_) answer(reply_of({Code::stopped, "the member has stopped"}));
}

void LogReads::read(std::uint64_t link, const net::ReadLog& wanted, Answer answer) {
  if (wanted.group_id != core_.config().group) {
    return answer(reply_of({Code::not_found, "the group " + wanted.group + " on this node has another id"}));
  }
  const raft::LogWindow& log = core_.log();
  const std::size_t bytes_max = std::min<std::size_t>(wanted.bytes_max, answer_bytes_max);
  if (bytes_max < answer_bytes_max) answer = limited_to(bytes_max, std::move(answer));
  if (wanted.after < log.base().last.index) {
    if (!log_.is_cheaper_than(unlimited_state_bytes)) return answer(no_longer_in_log(wanted.after));
    const raft::NodeId reader{link % disk_readers_max};
    if (waiting_.contains(reader)) return answer(reply_of({Code::busy, "the old log is being read; try again"}));
    waiting_.emplace(reader, std::move(answer));
    return disk_.read(reader, {.bound = {.term = {UINT64_MAX}, .index = wanted.after},
                               .base = log.base().last,
                               .message_bytes = bytes_max,
                               .state_bytes = unlimited_state_bytes});
  }
  Bytes records;
  const raft::Index last = std::min(core_.commit(), log.last().index);
  for (raft::Index after = wanted.after; after < last;) {
    const raft::Record& whole = log.record_of(next(after));
    const raft::Record record = whole.part(next(after), std::min(whole.last().index, last));
    if (!records.empty() && records.size() + record.size() > bytes_max) break;
    if (records.empty()) records.reserve(std::min(bytes_max, log.bytes_after(after)));
    records += record.bytes();
    after = record.last().index;
  }
  answer(reply_with(std::move(records)));
}

void LogReads::on_read_from_disk(const raft::OldEntries& read, const Error& why) {
  Answer answer = std::move(waiting_.extract(read.member).mapped());
  if (why.code == Code::io) return answer(reply_of(why));
  if (read.entries.empty() || read.entries.front().index() != next(read.asked)) {
    return answer(no_longer_in_log(read.asked));
  }
  Bytes records;
  for (const raft::Record& record : read.entries) records += record.bytes();
  answer(reply_with(std::move(records)));
}

net::Reply LogReads::reply_with(Bytes records) const {
  return {.body = net::Data{.data = std::move(records),
                            .index = core_.commit(),
                            .term = core_.term(),
                            .time = core_.cluster_time(loop_.now()).value_or(ClusterTime{})}};
}

}  // namespace zraft::host
