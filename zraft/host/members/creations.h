// SPDX-License-Identifier: Apache-2.0
//
// Creates and destroys members on this host. A client that creates a group first asks every host whether it can start a
// member (CheckPeer). Then it tells each host to start one (StartPeer). If one host fails, the client tells the others
// to undo it (UndoPeer). On a host:
//
//   StartPeer --> log: the group's first state, durable --> catalogue, durable --> the peer runs --> answer
//   RestorePeer --> its snapshot, durable --> the same; the log begins after the snapshot
//
// After a crash before the catalogue is written, the log contains a group that is not in the catalogue. The next start
// removes it. All members begin with the same first entries: the membership at index 1, term 1, and the version of the
// group, as if a leader of term 1 had replicated them. A new group therefore needs no initial leader, and its first
// elected leader has term 2 or later.
#pragma once

#include "zraft/host/members/member_table.h"

namespace zraft::host {

// Checks that the name of the group is valid, and that the peer names this host. Errors: bad_request.
[[nodiscard]] Result<> check_peer(const net::CheckPeer& wanted, const Options& options);
[[nodiscard]] Result<> check_backend(const std::string& backend, const Backends& backends, const Options& options);

// Requires: the shard is loaded.
class Creations {
 public:
  // A Fetch downloads the first snapshot of a new member into `directory`, a path within the snapshot files. When no
  // task uses that directory any more, the Fetch calls its Fetched callback on the shard's loop.
  using Fetched = snapshots::SnapshotFetcher::Done;
  using Fetch = MoveOnlyFunction<void(std::string directory, Fetched)>;

  Creations(ShardContext& shard, MemberTable& table) : shard_(shard), table_(table) {}

  void on(const net::CheckPeer& body, Answer answer);
  void on(const net::StartPeer& body, Answer answer);
  void on(const net::UndoPeer& body, Answer answer);
  void on(const net::DestroyPeer& body, Answer answer);
  void restore(const net::RestorePeer& body, Fetch fetch, Answer answer);

 private:
  [[nodiscard]] bool waits_for_start(const auto& body, Answer& answer);
  [[nodiscard]] Result<> check_new(const directories::CatalogueEntry& entry);
  [[nodiscard]] Result<std::optional<directories::CatalogueEntry>> entry_of(const auto& body);
  void begin(const directories::CatalogueEntry& entry, const raft::Membership& membership, Answer answer,
             MoveOnlyFunction<void(MemberRow&)> then);
  void start_from(MemberRow& member, const raft::Membership& membership, const raft::SnapshotMeta& base);
  void start(MemberRow& member, raft::Recovered first);
  void give_up(MemberRow& member, const Error& why);
  void destroy(MemberRow* member, Answer answer);

  ShardContext& shard_;
  MemberTable& table_;
  using Undone = std::pair<directories::PeerKey, Instant>;
  std::vector<Undone> undone_;  // creations that were undone, newest last; a late StartPeer for them is refused
};

}  // namespace zraft::host
