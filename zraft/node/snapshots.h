// SPDX-License-Identifier: Apache-2.0
//
// Seam: the snapshots of one member, as its node uses them. The simulator uses the same implementation as a real host,
// snapshots/peer_snapshots. Everything that is reported as done is durable. All calls and callbacks run on the loop. No
// callback runs before the function that received it returns.
#pragma once

#include <string>

#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"
#include "zraft/node/condition.h"
#include "zraft/node/state_machine.h"
#include "zraft/raft/output.h"

namespace zraft::node {

// Only the snapshots of a DiskStateMachine have this file (session/bookmarks.h).
constexpr const char* bookmark_file = "zraft.bookmark";

class Snapshots {
 public:
  virtual ~Snapshots() = default;

  using Done = MoveOnlyFunction<void(Result<>)>;
  using Fetched = MoveOnlyFunction<void(Result<raft::SnapshotMeta>)>;

  // Writes a snapshot with `task`, off the loop. ok: it is durable and verified, and replaces the one before. An error
  // has no other effect.
  virtual void save(const raft::SnapshotMeta& meta, SnapshotTask task, Done done) = 0;

  // Fetches the newest snapshot of a member, or resumes a transfer. Ignores snapshots of a later term than `wanted`
  // names. Retries until it succeeds; only an error of the local disk ends the call. While a transfer is in progress, a
  // second call only updates `wanted`, and its `done` is dropped.
  virtual void fetch(const raft::Fetch& wanted, Fetched done) = 0;
  [[nodiscard]] virtual bool is_fetching() const = 0;
  // Nobody needs the snapshot any more. Ends its transfer, unless it is almost complete, and removes the chunks.
  virtual void drop_fetch() {}

  // The state machine itself is durable up to `index`. Earlier snapshots are no longer served, and are removed.
  virtual void supersede(raft::Index /*index*/) {}

  // The state machine has corrected data of this part. If the newest snapshot has the damage, another one replaces it.
  virtual void doubt_part(const std::string& /*name*/) {}

  // Their disk at its last measurement, if it may be another than that of the log. Begins a new measurement when that
  // one is old, and sooner if a snapshot with so many new bytes would take most of what is left.
  [[nodiscard]] virtual Level disk(std::uint64_t /*new_bytes*/) { return {}; }

  // The size of the newest complete snapshot; 0: there is none.
  [[nodiscard]] virtual std::uint64_t newest_bytes() const = 0;

  // Passes the snapshot at `position` to `use`, off the loop. Errors: those of `use`; io, also for damage.
  using Use = MoveOnlyFunction<Result<>(SnapshotReader&)>;
  virtual void read(raft::Position position, Use use, Done done) = 0;
};

}  // namespace zraft::node
