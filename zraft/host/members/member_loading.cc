// SPDX-License-Identifier: Apache-2.0
//
// Starts the members of the catalogue after a restart, a few at a time, so that the first ones serve while the others
// wait. A damaged member does not prevent the others from running.
#include "zraft/directories/log_check.h"
#include "zraft/directories/member_files.h"
#include "zraft/host/members/member_table.h"
#include "zraft/storage/recovery.h"

namespace zraft::host {
namespace {

constexpr std::size_t starts_at_once = 64;  // limited, because each state machine may read much data at its start

struct LoadingQueue {
  MemberTable& table;
  node::Task loaded;
  Queue<std::pair<MemberRow*, raft::Recovered>> waiting = {};  // the rows stay valid while they are Loading
  std::size_t in_flight = 0;
};

void prepare_some(const std::shared_ptr<LoadingQueue>& queue) {
  while (queue->in_flight < starts_at_once && !queue->waiting.empty()) {
    auto [member, log] = std::move(queue->waiting.front());
    queue->waiting.pop_front();
    ++queue->in_flight;
    queue->table.prepare(*member, std::move(log), [queue](MemberRow& it, PreparedPeer prepared) {
      --queue->in_flight;
      queue->table.end_preparation(it, std::move(prepared));
      prepare_some(queue);
    });
  }
  if (queue->in_flight == 0) queue->loaded();
}

}  // namespace

Result<> load_members(ShardContext& shard, MemberTable& table, std::map<raft::GroupId, raft::Recovered> logs,
                      node::Task loaded) {
  for (const directories::CatalogueEntry& entry : table.catalogue()) {
    if (Result<> there = directories::check_presence(entry, logs); !there) return there;
  }
  const auto queue = std::make_shared<LoadingQueue>(LoadingQueue{.table = table, .loaded = std::move(loaded)});
  for (MemberRow* const member : table.listed()) {
    const directories::CatalogueEntry& entry = member->entry;
    raft::Recovered log = std::move(logs.extract(entry.log).mapped());
    // check_entries() also returns the newest membership, which the storage layer cannot supply: it does not interpret
    // membership entries.
    const auto newest = directories::check_entries(entry, log);
    if (member->is<members::Removed>()) {
      member->kept = {.entries = storage::last_entries(log),
                      .last_write = storage::last_write(storage::last_entries(log), log.base.last),
                      .membership = newest ? newest->membership : raft::Membership()};
      table.tell_view(*member);
    } else if (!shard.host.backends.contains(entry.backend)) {
      const Error why{Code::unsupported, "the group " + entry.group + " needs the backend " + entry.backend +
                                             ", which this program does not support"};
      table.end_preparation(*member, {.recovered = std::move(log), .problem = why});
    } else if (!newest) {
      table.end_preparation(*member, {.recovered = std::move(log), .problem = newest.error()});
    } else {
      queue->waiting.push_back({member, std::move(log)});
    }
  }
  // The logs that are left in `logs` belong to members whose creation did not finish or was undone. Their files are
  // removed before new members can be created.
  directories::KnownLogs known{.directory_id = shard.directory_id, .listed = table.catalogue(), .ended = {}};
  for (const auto& [log, recovered] : logs) {
    shard.wal->end_group(log, [](const Result<>&) {});
    known.ended.push_back(log);
  }
  const auto work = [&data = shard.seams.files, &snapshots = shard.seams.snapshot_files, known] {
    return directories::remove_left_over(data, snapshots, known);
  };
  compute(shard.seams.worker, shard.lifetime, work, [&shard, queue](const std::vector<std::string>& problems) {
    for (const std::string& problem : problems) shard.host.say(LogLevel::warning, problem);
    prepare_some(queue);
  });
  return {};
}

}  // namespace zraft::host
