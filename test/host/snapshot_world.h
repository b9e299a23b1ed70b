// SPDX-License-Identifier: Apache-2.0
//
// Test fixture with hosts whose groups write snapshots. The state machine "shelf" stores every command. Its snapshot
// has one file with all commands, and an empty one. Member n of the group "kv" is "p<n>" with the id 100 + n. It runs
// on host n, or on the only host.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "test/host/host_world.h"

namespace zraft::host::test {

// The behaviour of all shelves of one host, and counters.
struct Shelves {
  std::optional<Error> open;      // the error when one is created
  std::optional<Error> snapshot;  // the error when one writes a snapshot
  std::optional<Error> apply;     // the error when one applies a command
  Bytes noise;                    // added to every result, to make the machines non-deterministic
  bool may_block = false;
  std::size_t alive = 0;     // existing shelves
  std::size_t restored = 0;  // restores
  std::size_t written = 0;   // snapshots begun
  std::size_t applied = 0;   // commands applied by all shelves
  std::size_t queried = 0;   // queries
};

class SnapshotWorld {
 public:
  // Takes a snapshot every 20 entries, retains no log before it, and uses segments of 64 KiB.
  explicit SnapshotWorld(std::size_t hosts);
  ~SnapshotWorld();
  SnapshotWorld(const SnapshotWorld&) = delete;
  SnapshotWorld& operator=(const SnapshotWorld&) = delete;

  [[nodiscard]] HostWorld& host(std::size_t n) { return *hosts_[place(n)]; }
  [[nodiscard]] Shelves& shelves(std::size_t n) { return *shelves_[place(n)]; }
  void each(const std::function<void(HostWorld&)>& change);
  void start();
  // Creates the group with these members.
  void create(const std::vector<std::uint64_t>& numbers);
  // A request for a peer that will join, and the membership change that adds it.
  [[nodiscard]] net::StartPeer newcomer(std::uint64_t n);
  void change_to(const std::vector<std::uint64_t>& numbers);

  // Writes `count` commands of this size, and waits for all of them.
  void write(std::size_t count, std::size_t bytes = 10);
  void forget() { written_ = 0; }  // call after the group was destroyed
  void run(Duration length) { host(1).run(length); }
  // Waits until the condition is true. Returns false on timeout.
  bool wait(const std::function<bool()>& condition, Duration limit = Duration::seconds(60));

  [[nodiscard]] const Group* peer(std::uint64_t n);  // null: it does not run
  [[nodiscard]] std::uint64_t leader();              // member number; 0: none
  [[nodiscard]] net::PeerStatus status(std::uint64_t n);
  // The number of commands in the member's state machine, and a checksum of them.
  [[nodiscard]] std::string content(std::uint64_t n);
  // Waits until these members have all written commands.
  bool agree(const std::vector<std::uint64_t>& numbers, Duration limit = Duration::seconds(60));
  [[nodiscard]] raft::Index newest(std::uint64_t n);  // index of the newest snapshot; 0: none
  [[nodiscard]] bool has_said(std::uint64_t n, const std::string& part);
  // The names of the member's complete snapshots, oldest first. Requires: the host has one peer.
  [[nodiscard]] std::vector<std::string> complete(std::uint64_t n);
  // The directory of the member's snapshots.
  [[nodiscard]] std::string directory(std::uint64_t n);

  [[nodiscard]] raft::Member member(std::uint64_t n) const;
  [[nodiscard]] raft::Membership members(const std::vector<std::uint64_t>& numbers) const;

 private:
  [[nodiscard]] std::size_t place(std::size_t n) const { return hosts_.size() == 1 ? 0 : n - 1; }

  std::vector<std::unique_ptr<Shelves>> shelves_;
  std::vector<std::unique_ptr<HostWorld>> hosts_;
  std::uint64_t written_ = 0;
};

}  // namespace zraft::host::test
