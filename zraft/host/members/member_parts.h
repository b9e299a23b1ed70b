// SPDX-License-Identifier: Apache-2.0
//
// Connects a member to its shard: the log, the mesh, the snapshots, the settings and the program's callbacks.
#pragma once

#include "zraft/host/group.h"
#include "zraft/host/peer_start.h"

namespace zraft::host {

// Starts a prepared member, and connects it to the shard. `find` returns that member, or null if it no longer runs.
[[nodiscard]] std::unique_ptr<Group> start_group(ShardContext& shard, const directories::CatalogueEntry& entry,
                                                 PreparedPeer prepared, Group::Callbacks callbacks,
                                                 std::function<Group*()> find);
[[nodiscard]] std::unique_ptr<snapshots::PeerSnapshots> snapshots_of(ShardContext& shard,
                                                                     const directories::CatalogueEntry& entry,
                                                                     snapshots::PeerSnapshots::Found found);
[[nodiscard]] inline PeerFiles files_of(const ShardContext& shard) {
  return {.data = shard.seams.files, .snapshots = shard.seams.snapshot_files};
}
// Passes a message to the member. `address` and `bulk_address` are those of the sender's host; each may be empty.
void deliver(Group& member, raft::Message message, const std::string& address, const std::string& bulk_address);
// Calls Options::on_member and Options::on_leadership.
void tell_program(const ShardContext& shard, const MemberEvent& event);

}  // namespace zraft::host
