// SPDX-License-Identifier: Apache-2.0
//
// Test fixture: a group on the simulated hosts 1 to 3, a ledger of its commands, archivers, and an archive in memory.
// Point-in-time restores go to host 4, which the archivers do not know.
#pragma once

#include <gtest/gtest.h>

#include <array>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "test/host/snapshot_world.h"
#include "zraft/archive/archiver.h"
#include "zraft/archive/extraction.h"

namespace zraft::archive::test {

// An object store in memory that fails at random. A request that fails may still have taken effect.
class MemoryObjects final : public ObjectStore {
 public:
  [[nodiscard]] std::string place_of(const std::string& name) const override { return "memory/" + name; }
  Result<> put(const std::string& name, BytesView bytes) override;
  Result<std::unique_ptr<backup::Output>> begin(const std::string& name, std::uint64_t size) override;
  Result<Bytes> get(const std::string& name, std::uint64_t offset, std::size_t length) override;
  Result<std::vector<Listed>> list(const std::string& folder) override;
  Result<> remove(const std::string& name) override;
  Result<> remove_unfinished(const std::string& /*folder*/, const Chooser& /*is_abandoned*/) override { return {}; }

  [[nodiscard]] std::vector<std::string> names(const std::string& prefix) const;

  std::map<std::string, Bytes> objects;
  std::uint64_t failure_ppm = 0;
  std::size_t puts = 0;
  bool is_full = false;  // the store is full until an object is removed

 private:
  [[nodiscard]] Result<> may_fail();

  Random random_{1};
};

class ArchiveWorld : private host::Watcher {
 public:
  struct Written {
    Bytes command;
    Date applied;  // when the first member applied the command
  };
  struct Restored {
    raft::Index index;
    std::string content;  // the restored state, in the form of SnapshotWorld::content()
    raft::Index first;    // the first index of the restored group's log
    std::vector<std::string> notes;
  };

  // All worlds begin alike, so two with one `shared` store are like a cluster and a copy of its disks.
  explicit ArchiveWorld(bool has_snapshots = true, MemoryObjects* shared = nullptr);
  ~ArchiveWorld() override;
  ArchiveWorld(const ArchiveWorld&) = delete;
  ArchiveWorld& operator=(const ArchiveWorld&) = delete;
  ArchiveWorld(ArchiveWorld&&) = delete;
  ArchiveWorld& operator=(ArchiveWorld&&) = delete;

  [[nodiscard]] Date now();
  void run(Duration length) { hosts.run(length); }
  // Proposes `count` commands, with a pause after each. Each command contains the time at which it was sent.
  void write(std::size_t count, Duration pause = Duration::milliseconds(20), std::size_t bytes = 0);
  [[nodiscard]] static Date sent(const Written& written) { return {std::stoll(written.command)}; }
  [[nodiscard]] std::string content_at(raft::Index index) const;

  void start_archiver(std::size_t number = 0);
  void kill_archiver(std::size_t number = 0);
  void stop_archiver(std::size_t number = 0);
  [[nodiscard]] Archiver* archiver(std::size_t number = 0);  // null if that archiver is not running
  [[nodiscard]] sim::HostId host_of_archiver(std::size_t number = 0) const { return archiver_hosts_.at(number); }
  void wait_until_archived();
  [[nodiscard]] bool has_logged(const std::string& part) const;

  // Restores a point in time as the new group `group`, and reads its state.
  [[nodiscard]] Result<Restored> restore(const Wanted& wanted, const std::string& group = "copy");
  [[nodiscard]] Result<Restored> restore(Moment moment) { return restore({.group = "kv", .moment = moment}); }
  void destroy(const std::string& group, std::size_t host);
  // Restores `moment`, and expects the state that the ledger has for it.
  raft::Index expect_exact(Moment moment);
  [[nodiscard]] std::vector<History> histories() { return read_catalog(store).value().histories(); }

  MemoryObjects own_store;
  MemoryObjects& store;
  host::test::SnapshotWorld hosts{4};
  ArchiverSettings settings{.hosts = {"n1:1", "n2:1", "n3:1"}};
  std::map<raft::Index, Written> ledger;
  Duration store_delay = Duration::milliseconds(3);  // the longest delay of the store for each job of an archiver
  Duration clock_error;                              // the offset of the archivers' clocks

 private:
  struct Process;

  void on_event(const directories::CatalogueEntry& /*peer*/, const raft::Event& /*event*/) override {}
  void on_applied(const directories::CatalogueEntry& peer, const raft::Record& record,
                  const node::Outcome& outcome) override;

  std::array<sim::HostId, 3> archiver_hosts_;  // the last host runs the restores
  std::array<std::unique_ptr<Process>, 2> archivers_;
  std::vector<std::string> logged_;
};

}  // namespace zraft::archive::test
