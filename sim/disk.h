// SPDX-License-Identifier: Apache-2.0
//
// The simulated disk of one host. It keeps two states of each file and name: as processes see it, and as it is certain
// to survive a power failure. Between the two, it keeps for each 512-byte sector all contents since the last sync. A
// power failure leaves any one of them, independently for each sector, so batches are torn in every possible way. Names
// that sync_directory has not made durable, and new file sizes, may be lost as well.
// Laws:
// - A sector is written completely or not at all.
// - Synced data survives.
// - All writes of a killed process survive, except that a write in progress may stop at any sector.
// Failures: a failed sync leaves some sectors unwritten and does not retry them (as Linux does); reads return the data
// in memory until the next sync. A full disk refuses to extend files.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sim/gate.h"
#include "sim/world.h"
#include "zraft/base/move_only_function.h"
#include "zraft/storage/file.h"

namespace zraft::sim {

class Mirror;

constexpr std::size_t sector_size = 512;

// Probabilities are in parts per million. The defaults describe a fast disk without faults.
struct DiskSettings {
  Duration latency_mean = Duration::microseconds(100);  // of a durable write
  std::int64_t slowness = 1;                            // factor for latency_mean
  std::uint64_t stall_ppm = 0;
  Duration stall_max = Duration::seconds(1);
  std::uint64_t fail_write_ppm = 0;
  std::uint64_t fail_read_ppm = 0;
  std::uint64_t fail_sync_ppm = 0;
  std::uint64_t lie_ppm = 0;         // durable writes that are reported as durable but are not (to test the checkers)
  std::uint64_t keep_ppm = 500'000;  // unsynced sectors and names that survive a power failure
  std::uint64_t zero_ppm = 0;        // lost sectors that read as zeros, if they were never durable under this name
  // Name changes are lost only from the newest backwards, as on a journaling file system.
  bool is_journaled = true;
  bool checks_value_reads = false;  // I67: only workers read the values of a store from the disk
  std::uint64_t told_bytes = std::uint64_t{1} << 40;  // the size and the free space that it reports, unless it is full
};

struct DiskCounts {
  std::uint64_t writes = 0;
  std::uint64_t bytes = 0;
  std::uint64_t all_bytes = 0;  // with those of blocking writes
  std::uint64_t value_reads = 0;
  std::uint64_t stalls = 0;
  std::uint64_t failures = 0;
  std::uint64_t refused_opens = 0;  // for lack of a descriptor
  std::uint64_t torn = 0;  // power failures that found unsynced sectors
  std::uint64_t lost_sectors = 0;
  std::uint64_t kept_sectors = 0;
  std::uint64_t lost_names = 0;
};

class Disk {
 public:
  struct Inode {
    bool is_directory = false;
    bool is_link = false;                               // a symbolic link in a Mirror; it is never followed
    Bytes seen;                                         // as read by processes
    Bytes durable;                                      // certain to survive a power failure
    std::vector<std::uint64_t> dirty;                   // the sectors that were written since the last sync, sorted
    // Of dirty sectors: their earlier contents since the last sync, oldest first. The newest are in `seen`.
    std::map<std::uint64_t, std::vector<Bytes>> overwritten;
    std::vector<bool> was_durable;  // by sector: it was synced under this name
    std::map<std::uint64_t, char> unflipped;  // by offset: the byte before flip()
    bool is_stale = false;          // `seen` may differ from `durable` in sectors that are not dirty

    void clean_from(std::uint64_t sector);  // it and the later ones are no longer dirty
  };
  using InodePtr = std::shared_ptr<Inode>;

  Disk(World& world, HostId host, DiskSettings settings)
      : world_(world), host_(host), random_(world.fork()), settings_(settings), gate_(world) {}
  Disk(const Disk&) = delete;
  Disk& operator=(const Disk&) = delete;

  void set_settings(const DiskSettings& settings) { settings_ = settings; }
  [[nodiscard]] const DiskSettings& settings() const { return settings_; }
  void set_full(bool is_full) { is_full_ = is_full; }
  // Processes of this host cannot open more files. Open files stay open.
  void set_out_of_descriptors(bool is_out) { is_out_of_descriptors_ = is_out; }
  // While the gate is closed, no log write completes.
  [[nodiscard]] Gate& gate() { return gate_; }
  [[nodiscard]] const DiskCounts& counts() const { return counts_; }
  // Without a mirror, Files::system_path() is unsupported. Requires: the mirror outlives the disk.
  void set_mirror(Mirror* mirror) { mirror_ = mirror; }
  [[nodiscard]] Mirror* mirror() const { return mirror_; }

  // To be called when the process that used the disk has ended.
  void on_end(Ending ending);
  // Erases the disk, as if it had been replaced. Requires: no process uses it.
  void wipe();
  // All files of a disk that is not mounted.
  class Volume;
  // Mounts `other` in the place of the present files, which it then holds. Requires: no process uses the disk.
  void exchange(Volume& other);
  // A copy of the durable files. Requires: the power has failed since the last write.
  [[nodiscard]] Volume image() const;
  // Runs `burn` instead of the `calls`-th call from now. `burn` should kill the process, which simulates a crash
  // between two calls.
  void set_fuse(std::uint64_t calls, Task burn);
  // For tests: flips one bit permanently. Requires: the file exists and contains `offset`.
  void flip(const std::string& path, std::uint64_t offset, unsigned bit);
  // Overwrites everything from `offset` with zeros, permanently. Requires: the file exists.
  void forget_from(const std::string& path, std::uint64_t offset);
  [[nodiscard]] std::vector<std::string> paths() const;
  // Adds an empty file of somebody else, and its folders, durably. Does nothing if the path exists.
  void add_foreign(const std::string& path);
  // Whether this is such a file, or a folder that contains one.
  [[nodiscard]] bool holds_foreign(const std::string& path) const;
  // The path of such a file that was removed, replaced or written. Empty: there is none. wipe() forgets them all.
  [[nodiscard]] std::string harmed_foreign() const;

  // --- for SimFiles ---
  [[nodiscard]] World& world() { return world_; }
  // Counts a call. Errors: io (the process has ended, or the call was chosen to fail).
  [[nodiscard]] Result<> begin_call(Process process, std::uint64_t fail_ppm, const std::string& what);
  // The same for a read of values from a part.
  [[nodiscard]] Result<> begin_value_read(Process process, const std::string& what);
  void fail_next_value_reads(std::uint64_t count) { failing_value_reads_ = count; }
  // The same for a call that needs a file descriptor. Errors: also busy, if none is free.
  [[nodiscard]] Result<> begin_open(Process process, std::uint64_t fail_ppm, const std::string& what);
  [[nodiscard]] InodePtr find(const std::string& path) const;
  [[nodiscard]] std::vector<std::string> names_in(const std::string& directory) const;
  void link(const std::string& path, InodePtr inode);  // adds a name, or replaces its file
  void unlink(const std::string& path);
  void rename(const std::string& from, const std::string& to);
  void sync_names(const std::string& directory);
  [[nodiscard]] bool take_lock(const std::string& path, Process process);

  void write(Inode& inode, std::uint64_t offset, BytesView bytes);  // to memory
  void write_async(InodePtr inode, Process process, std::uint64_t offset, Bytes bytes, bool is_durable,
                   MoveOnlyFunction<void(Result<>)> done);
  void flush(Inode& inode);        // makes all written data durable
  void sync(Inode& inode);         // like flush, and later reads return the data on disk
  void flush_badly(Inode& inode);  // makes only some of it durable; the rest is never written
  void truncate(Inode& inode, std::uint64_t size);
  void preallocate(Inode& inode, std::uint64_t size);
  [[nodiscard]] bool has_room(const Inode& inode, std::uint64_t size) const {
    return !is_full_ || size <= inode.seen.size();
  }
  [[nodiscard]] bool is_full() const { return is_full_; }
  [[nodiscard]] Instant busy_until() const { return busy_until_; }  // the end of all writes that have begun

 private:
  struct NameChange {
    std::string path;
    InodePtr inode;                   // null: the name is removed
    std::optional<std::string> from;  // the old path, for a rename
  };
  struct UnderWay {
    InodePtr inode;
    std::uint64_t offset;
    Bytes bytes;
  };
  using Names = std::map<std::string, InodePtr>;

  [[nodiscard]] Result<> finish(std::uint64_t id, bool is_durable);
  template <class IsKept>
  std::vector<NameChange> perform_durably(std::vector<NameChange> changes, IsKept is_kept);
  void forget_below(const std::string& directory, std::vector<NameChange>& changes);
  static void touch(Inode& inode, std::uint64_t sector);
  static void keep_sectors(Inode& inode, std::uint64_t first, std::uint64_t count);
  void lose_power_of(Inode& inode);
  void lose_power_of_names();
  static void perform(const NameChange& change, Names& names);

  World& world_;
  HostId host_;
  Random random_;
  DiskSettings settings_;
  DiskCounts counts_;
  bool is_full_ = false;
  std::uint64_t failing_value_reads_ = 0;
  bool is_out_of_descriptors_ = false;
  Gate gate_;
  Mirror* mirror_ = nullptr;
  Names names_;  // as processes see them
  Names durable_names_;
  Names foreign_;
  std::vector<NameChange> changes_;  // from durable_names_ to names_
  std::map<std::uint64_t, UnderWay> under_way_;
  std::uint64_t last_write_ = 0;
  Instant busy_until_;
  std::map<std::string, Process> locks_;
  std::uint64_t fuse_ = 0;
  Task burn_;
};

class Disk::Volume {
 public:
  Names names;
  Names durable_names;
  Names foreign;
  std::vector<NameChange> changes;
};

// One process's access to the disk of its host.
class SimFiles : public storage::Files {
 public:
  // All paths are relative to `root`, which is created if it does not exist.
  SimFiles(Disk& disk, Process process, const std::string& root = "");

  Result<std::unique_ptr<storage::File>> open(const std::string& path, storage::OpenMode mode) override;
  Result<std::vector<std::string>> list(const std::string& directory) override;
  [[nodiscard]] Result<bool> exists(const std::string& path) override;
  [[nodiscard]] Result<storage::FileType> type_of(const std::string& path) override;
  Result<> rename(const std::string& from, const std::string& to) override;
  Result<> remove(const std::string& path) override;
  Result<> make_directory(const std::string& path) override;
  Result<> sync_directory(const std::string& directory) override;
  Result<> link(const std::string& from, const std::string& to) override;
  Result<std::shared_ptr<node::SendableFile>> open_to_send(const std::string& path) override;
  Result<std::string> system_path(const std::string& path) override;
  Result<storage::Space> space() override;
  Result<> lock(const std::string& path) override;

 private:
  [[nodiscard]] std::string full(const std::string& path) const;

  Disk& disk_;
  Process process_;
  std::string root_;  // "" or "a/b/"
};

}  // namespace zraft::sim
