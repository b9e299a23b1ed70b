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

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/host/shard.h"

namespace zraft::host {

// Whether the name of the group is valid, and the peer names this host. Errors: bad_request.
[[nodiscard]] Result<> check_peer(const net::CheckPeer& wanted, const Options& options);
[[nodiscard]] Result<> check_backend(const std::string& backend, const Backends& backends, const Options& options);

class Shard::Creations {
 public:
  explicit Creations(Shard& shard) : shard_(shard) {}

  void on(net::CheckPeer&& body, Answer answer);
  void on(net::StartPeer&& body, Answer answer);
  void on(net::RestorePeer&& body, Answer answer);
  static void on(net::EnsureGroup&& body, Answer answer);
  void on(net::UndoPeer&& body, Answer answer);
  void on(net::DestroyPeer&& body, Answer answer);
  void restore(const net::RestorePeer& body, Fetch fetch, Answer answer);  // see Shard::restore()

  // The members that are being started.
  [[nodiscard]] const directories::Catalogue& starting() const { return starting_; }
  // Adds the groups with this name that are being started, or that may be in the catalogue on the disk.
  void add_ids(const std::string& group, std::set<raft::GroupId>& to) const;

 private:
  [[nodiscard]] bool waits_for_start(auto& body, Answer& answer);
  [[nodiscard]] Result<> check_new(const directories::CatalogueEntry& entry) const;
  [[nodiscard]] Result<std::optional<directories::CatalogueEntry>> entry_of(const auto& body);
  void adopt_staged(const directories::CatalogueEntry& entry, const raft::Membership& membership, Answer answer,
                    MoveOnlyFunction<void(Answer)> then);
  void fetch_first(const directories::CatalogueEntry& entry, const raft::Membership& membership, Fetch fetch,
                   Answer answer);
  void begin_start(const directories::CatalogueEntry& entry, raft::Recovered first, Answer answer);
  void start(const directories::CatalogueEntry& entry, PreparedPeer prepared, Answer answer);
  void enter_in_catalogue(const directories::CatalogueEntry& entry, PreparedPeer prepared, Answer answer);
  void give_up_start(const directories::CatalogueEntry& entry, Error why, Answer answer);
  void end_start(const directories::CatalogueEntry& entry);
  void destroy(directories::PeerKey key, Answer answer);
  void settle_later(const directories::CatalogueEntry& entry, EndedPeer ended);
  void remove_unlisted(const directories::CatalogueEntry& entry, EndedPeer ended);

  Shard& shard_;
  directories::Catalogue starting_;
  directories::Catalogue doubtful_;  // members in the log that the catalogue on disk may or may not list
  std::map<directories::PeerKey, raft::Index> restored_;  // the log base of each member restored since startup
  using Undone = std::pair<directories::PeerKey, Instant>;
  std::vector<Undone> undone_;           // newest last; a late StartPeer for these is refused
  std::vector<node::Task> after_start_;  // requests that wait for a start to end
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
