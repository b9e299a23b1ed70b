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
  // note_corrected() records the name of a file in which damage was corrected with the parity. take_corrected() returns
  // the recorded names and forgets them. Each file is reported once.
  void note_corrected(std::string name);
  [[nodiscard]] std::vector<std::string> take_corrected();

  // Queues a file for a worker thread to close (take_retired()). The event loop may drop the last reference to a file,
  // but must not close it: closing a deleted file blocks while the system frees its space.
  void retire(std::shared_ptr<const node::OpenPart> part);
  [[nodiscard]] std::vector<std::shared_ptr<const node::OpenPart>> take_retired();

  // `has_waste` is true if the last snapshot has left parts with many obsolete records for the next snapshot to rewrite
  // (part_plan.h).
  void set_waste(bool has_waste) { has_waste_ = has_waste; }
  [[nodiscard]] bool has_waste() const { return has_waste_; }

 private:
  const std::shared_ptr<ValueCache> cache_;
  const std::uint64_t number_;
  mutable std::mutex mutex_;
  std::optional<Error> damage_;
  std::vector<std::shared_ptr<const node::OpenPart>> retired_;
  std::vector<std::string> corrected_;
  // This flag and the next two are true if the matching member above is not empty. Readers check them without the
  // mutex.
  std::atomic<bool> has_damage_ = false;
  std::atomic<bool> has_corrected_ = false;
  std::atomic<bool> has_retired_ = false;
  std::atomic<bool> has_waste_ = false;
};

// An open snapshot part that holds large values. The file stays open as long as a value refers to it, even after its
// snapshot is removed.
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
  // Recovers a damaged or unreadable value with the file's parity. Returns nullopt if that fails. Blocks; the first
  // call reads the whole file.
  [[nodiscard]] std::optional<Bytes> corrected(const ValuePlace& place) const;
  // Reads ahead for a request that needs many values; call it with the offset of each value. When two calls hit the
  // same MiB of the file, that whole MiB is loaded into the page cache. Blocks.
  void load_around(std::uint64_t offset) const;

 private:
  const std::shared_ptr<ValueDisk> disk_;
  const std::string name_;
  std::shared_ptr<const node::OpenPart> part_;
  const std::uint64_t number_;
  const Covered covered_;
  mutable std::once_flag summed_;
  mutable std::optional<Parity> parity_;
  // For each MiB of the file, counts the calls of load_around(), which loads the MiB at the second call. The counters
  // wrap around on purpose, so that a MiB that the page cache has evicted is eventually loaded again.
  mutable std::vector<std::atomic<std::uint8_t>> needs_;
};

[[nodiscard]] inline ValueCache::Key key_of(const ValuePlace& place) { return {place.file->number(), place.offset}; }

// Asks the system to read the values ahead, so that the disk can work on all of them at once. This function and
// read_values() both block, and merge neighbouring values into one read. Both require that `places` is sorted by
// key_of().
void announce_values(std::span<const ValuePlace> places);
// Returns the values in the order of `places`. Errors: io, which is also recorded as ValueDisk::damage().
[[nodiscard]] Result<Pieces> read_values(std::span<const ValuePlace> places);

}  // namespace zraft::machines
