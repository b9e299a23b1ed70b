// SPDX-License-Identifier: Apache-2.0
//
// Recovers a group that has lost its majority from one of the remaining copies, in the data directories of stopped
// hosts. survey() only reads. recover() gives the chosen member a new log: the same entries under a new group id,
// followed by the end of their sessions (node/new_life.h) and a membership with this member alone. Because of the new
// id, the lost members cannot rejoin if they come back. They stop when they reach a new member (raft/lineage.h).
//
//   snapshot copied for the new log, durable --> new log: all entries after its base, durable
//     --> catalogue names it, durable --> the other copies are marked as removed
//
// After a crash before the catalogue is written, the old group is unchanged. The next start of the host removes the
// unused log and snapshots. After success, it removes the old ones in the same way. A state machine that keeps its
// state on disk begins with an empty directory and is restored from the snapshot. A DiskStateMachine may have no
// snapshot, so its files get hard links in the directory for the new log.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/directories/catalogue.h"
#include "zraft/net/status.h"
#include "zraft/node/loop.h"
#include "zraft/node/worker.h"
#include "zraft/raft/core.h"
#include "zraft/storage/file.h"
#include "zraft/storage/snapshot_format.h"

namespace zraft::directories {

// The directories of a stopped host.
struct StoppedHost {
  std::string name;  // the path of its data directory, for messages
  storage::Files& files;
  storage::Files& log_files;       // may be the same
  storage::Files& snapshot_files;  // may be the same
};

// The data that one member has of its group.
struct GroupCopy {
  std::size_t host = 0;  // index in the list of hosts
  CatalogueEntry entry;
  raft::Recovered log;  // as after a start: if the log ends before the snapshot, it begins after the snapshot
  // The newest intact snapshot from which the log continues.
  std::optional<storage::SnapshotManifest> snapshot;
  std::string problem;  // why this copy cannot be used; empty: it can
  // The newest membership in the log, and its index. For a member that has not joined yet: the members whose
  // messages it accepts.
  raft::Membership membership;
  raft::Index membership_index;
  bool has_machine = false;  // the log continues from the files of a DiskStateMachine

  [[nodiscard]] bool is_empty() const { return last() == raft::Position{}; }
  [[nodiscard]] raft::Position last() const {
    return log.entries.empty() ? log.base.last : log.entries.back().last();
  }
  // The term of the entry at `index`, if known: from the base to the last entry.
  [[nodiscard]] std::optional<raft::Term> term_at(raft::Index index) const;
};

struct Survey {
  std::vector<Catalogue> catalogues;  // by host
  std::vector<GroupCopy> copies;
  std::vector<std::string> story;  // unusual findings in the logs, for messages
};

// Reads everything, including the newest snapshot of each copy, and changes nothing. Locks the directories until the
// `files` of the hosts are destroyed. Blocks. A copy without the snapshot that its log needs is reported with a
// problem. Errors: not_found (no data directory, or no such group; the text lists the existing ones), busy (the host
// runs), corrupt, unsupported, wrong_owner, io.
[[nodiscard]] Result<Survey> survey(const std::vector<StoppedHost>& hosts, const std::string& group);

// Returns the copy to recover from: that of `peer`. If `peer` is empty, it is the newest copy that has no problem and
// was not removed from the group. Errors: not_found (no such member), bad_request (it has no data), corrupt (no copy
// can be used), conflict (several groups have this name, so `peer` must be given).
[[nodiscard]] Result<std::size_t> choose(const Survey& survey, const std::string& peer);

// What a running member would report of this copy.
[[nodiscard]] net::PeerStatus status_of(const GroupCopy& copy);
// The members of the group of `chosen` whose copies could vote if they were started.
[[nodiscard]] std::vector<raft::NodeId> voters_in(const Survey& survey, const GroupCopy& chosen);

// Entries of another copy of the same group that are missing in the chosen one.
struct Loss {
  std::size_t copy = 0;
  raft::Position after;  // the last position at which the copies agree
  std::uint64_t entries = 0;
};
[[nodiscard]] std::vector<Loss> losses(const Survey& survey, std::size_t chosen);

struct NewGroup {
  raft::GroupId id;
  raft::Position last;                // of the new membership
  std::vector<std::string> problems;  // copies that could not be marked as removed, and why
};

// `seed` must be random, because the new ids are drawn from it. `done` is called on the loop after this function
// returns. Keep the returned object until then: without it the work stops, and the disk is left as after a crash.
// Requires: `survey` is from the same hosts and holds their locks; the files of the hosts and `worker` outlive all
// tasks; `loop` outlives the returned object. Errors: those of the log, after which nothing has changed;
// timeout_unknown_outcome if the catalogue may or may not have been replaced.
[[nodiscard]] std::shared_ptr<const void> recover(node::Loop& loop, node::Worker& worker,
                                                  std::vector<StoppedHost> hosts, Survey survey, std::size_t chosen,
                                                  std::uint64_t seed, MoveOnlyFunction<void(Result<NewGroup>)> done);

}  // namespace zraft::directories
