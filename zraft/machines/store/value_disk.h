// SPDX-License-Identifier: Apache-2.0
//
// The files that hold the large values of one store (large_value.h), and the only code that reads them. Each value is
// verified, and if necessary corrected (parity.h). The first read that still fails is remembered, so that the member
// stops and repairs its snapshot. Thread-safe.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "zraft/base/digest.h"
#include "zraft/machines/store/large_value.h"
#include "zraft/machines/store/parity.h"
#include "zraft/machines/store/value_cache.h"
#include "zraft/node/state_machine.h"

namespace zraft::machines {

class ValueDisk {
 public:
  explicit ValueDisk(std::shared_ptr<ValueCache> cache = std::make_shared<ValueCache>(0))
      : cache_(std::move(cache)), number_(cache_->new_number()) {}

  [[nodiscard]] ValueCache& cache() const { return *cache_; }
  [[nodiscard]] std::uint64_t slot_of(BytesView key) const { return mix(mix(0, number_), key); }

  void note_damage(const Error& why);
  [[nodiscard]] std::optional<Error> damage() const;
  // The names of the files in which a value needed a correction. Each is reported once.
  void note_corrected(std::string name);
  [[nodiscard]] std::vector<std::string> take_corrected();

  // Closing the last descriptor of a removed file blocks while the system frees it, and a value may be dropped on the
  // loop. So files wait here until a worker takes them.
  void retire(std::shared_ptr<const node::OpenPart> part);
  [[nodiscard]] std::vector<std::shared_ptr<const node::OpenPart>> take_retired();

  // Whether the last snapshot has left sparse parts to the next one (part_plan.h).
  void set_waste(bool has_waste) { has_waste_ = has_waste; }
  [[nodiscard]] bool has_waste() const { return has_waste_; }

 private:
  const std::shared_ptr<ValueCache> cache_;
  const std::uint64_t number_;
  mutable std::mutex mutex_;
  std::optional<Error> damage_;
  std::vector<std::shared_ptr<const node::OpenPart>> retired_;
  std::vector<std::string> corrected_;
  std::atomic<bool> has_damage_ = false;  // this and the next two save the lock
  std::atomic<bool> has_corrected_ = false;
  std::atomic<bool> has_retired_ = false;
  std::atomic<bool> has_waste_ = false;
};

// Stays open as long as a value refers to it, also when its snapshot is removed.
class ValueFile {
 public:
  ValueFile(std::shared_ptr<ValueDisk> disk, std::string name, std::shared_ptr<const node::OpenPart> part,
            Covered covered = {});
  ~ValueFile();
  ValueFile(const ValueFile&) = delete;
  ValueFile& operator=(const ValueFile&) = delete;

  [[nodiscard]] ValueDisk& disk() const { return *disk_; }
  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] const node::OpenPart& part() const { return *part_; }
  [[nodiscard]] std::uint64_t number() const { return number_; }
  // For a value that could not be read as it was written. Blocks; the first call reads the whole file.
  [[nodiscard]] std::optional<Bytes> corrected(const ValuePlace& place) const;
  // Call for each value that a list needs. From the second one in a MiB of the file, the list will probably need the
  // others too, so this loads that MiB into the system's cache. Blocks.
  void load_around(std::uint64_t offset) const;

 private:
  const std::shared_ptr<ValueDisk> disk_;
  const std::string name_;
  std::shared_ptr<const node::OpenPart> part_;
  const std::uint64_t number_;
  const Covered covered_;
  mutable std::once_flag summed_;
  mutable std::optional<Parity> parity_;
  // The calls of load_around() for each MiB. They overflow, so that what the system has dropped is loaded again.
  mutable std::vector<std::atomic<std::uint8_t>> needs_;
};

[[nodiscard]] inline ValueCache::Key key_of(const ValuePlace& place) { return {place.file->number(), place.offset}; }

// Both functions block, and join neighbours into one read. Requires: the places are sorted by key_of().
// Lets the disk begin with all reads at once.
void announce_values(std::span<const ValuePlace> places);
// Returns the values in the same order. Errors: io, which is the damage() of their disk from then on.
[[nodiscard]] Result<Pieces> read_values(std::span<const ValuePlace> places);

}  // namespace zraft::machines
