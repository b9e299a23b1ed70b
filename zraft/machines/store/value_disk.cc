// SPDX-License-Identifier: Apache-2.0
//
// See value_disk.h.
#include "zraft/machines/store/value_disk.h"

#include <algorithm>
#include <utility>

#include "zraft/base/checksum.h"

namespace zraft::machines {
namespace {

// Two values at most this many bytes apart are fetched in one read, because reading the gap is faster than a second
// read.
constexpr std::uint64_t read_gap_max = 8 << 10;
constexpr std::uint64_t joined_read_max = 256 << 10;
constexpr std::uint64_t loaded_at_once = 1 << 20;

// A run of neighbouring values in one file, which a single read covers.
struct Stretch {
  std::span<const ValuePlace> places;
  std::uint64_t offset = 0;
  std::size_t length = 0;
};

Stretch take_stretch(std::span<const ValuePlace>& rest) {
  const ValuePlace& first = rest.front();
  std::uint64_t end = first.offset + first.size;
  std::size_t count = 1;
  for (const ValuePlace& next : rest.subspan(1)) {
    const bool is_near = next.file == first.file && next.offset <= end + read_gap_max;
    if (!is_near || next.offset + next.size > first.offset + joined_read_max) break;
    end = std::max(end, next.offset + next.size);
    ++count;
  }
  return {std::exchange(rest, rest.subspan(count)).first(count), first.offset, end - first.offset};
}

std::unexpected<Error> lost_value(const ValuePlace& place, const std::string& why) {
  const Error error{Code::io, "cannot read a value at byte " + std::to_string(place.offset) + " of the file " +
                                  place.file->name() + " of the snapshot: " + why +
                                  ". The member checks its snapshot, and fetches another one if it is damaged"};
  place.file->disk().note_damage(error);
  return std::unexpected(error);
}

// Reads one value, and corrects it with the file's parity if necessary. Used after a combined read of several values
// has failed, because the damage may be in only one of them.
Result<Piece> read_alone(const ValuePlace& place) {
  Result<Bytes> bytes = place.file->part().read(place.offset, place.size);
  if (bytes && bytes->size() == place.size && crc32c(*bytes) == place.checksum) return piece_of(std::move(*bytes));
  if (std::optional<Bytes> corrected = place.file->corrected(place)) return piece_of(std::move(*corrected));
  if (!bytes) return lost_value(place, bytes.error().text);
  return lost_value(place, bytes->size() == place.size ? "its checksum is wrong" : "the file is too short");
}

}  // namespace

void ValueDisk::note_damage(const Error& why) {
  const std::scoped_lock lock(mutex_);
  if (!damage_) damage_ = why;
  has_damage_ = true;
}

std::optional<Error> ValueDisk::damage() const {
  if (!has_damage_) return std::nullopt;
  const std::scoped_lock lock(mutex_);
  return damage_;
}

void ValueDisk::note_corrected(std::string name) {
  const std::scoped_lock lock(mutex_);
  corrected_.push_back(std::move(name));
  has_corrected_ = true;
}

std::vector<std::string> ValueDisk::take_corrected() {
  if (!has_corrected_) return {};
  const std::scoped_lock lock(mutex_);
  has_corrected_ = false;
  return std::exchange(corrected_, {});
}

void ValueDisk::retire(std::shared_ptr<const node::OpenPart> part) {
  const std::scoped_lock lock(mutex_);
  retired_.push_back(std::move(part));
  has_retired_ = true;
}

std::vector<std::shared_ptr<const node::OpenPart>> ValueDisk::take_retired() {
  if (!has_retired_) return {};
  const std::scoped_lock lock(mutex_);
  has_retired_ = false;
  return std::exchange(retired_, {});
}

ValueFile::ValueFile(std::shared_ptr<ValueDisk> disk, std::string name, std::shared_ptr<const node::OpenPart> part,
                     Covered covered)
    : disk_(std::move(disk)),
      name_(std::move(name)),
      part_(std::move(part)),
      number_(disk_->cache().new_number()),
      covered_(covered),
      needs_(covered.end / loaded_at_once + 1) {
  disk_->cache().add_file(covered_.end - covered_.begin);
}

ValueFile::~ValueFile() {
  disk_->cache().remove_file(covered_.end - covered_.begin);
  disk_->retire(std::move(part_));
}

// The final one-byte read waits until the disk has loaded the range. Otherwise many read-ahead requests could queue up
// and delay the next write of the Raft log.
void ValueFile::load_around(std::uint64_t offset) const {
  if (offset >= covered_.end || !disk_->cache().do_files_fit_page_cache()) return;
  if (needs_[offset / loaded_at_once].fetch_add(1, std::memory_order_relaxed) != 1) return;
  const std::uint64_t begin = offset / loaded_at_once * loaded_at_once;
  const std::uint64_t end = std::min(begin + loaded_at_once, covered_.end);
  part_->announce(begin, end - begin);
  static_cast<void>(part_->read(end - 1, 1));
}

std::optional<Bytes> ValueFile::corrected(const ValuePlace& place) const {
  if (covered_.begin == covered_.end) return std::nullopt;
  bool is_first = false;
  std::call_once(summed_, [&] {
    parity_ = Parity::of(*part_, covered_);
    is_first = true;
  });
  auto value = parity_ ? parity_->corrected(*part_, place.offset, place.size, place.checksum) : std::nullopt;
  if (value && is_first) disk_->note_corrected(name_);
  return value;
}

void announce_values(std::span<const ValuePlace> places) {
  while (!places.empty()) {
    const Stretch stretch = take_stretch(places);
    stretch.places.front().file->part().announce(stretch.offset, stretch.length);
  }
}

Result<Pieces> read_values(std::span<const ValuePlace> places) {
  Pieces values;
  values.reserve(places.size());
  while (!places.empty()) {
    const Stretch stretch = take_stretch(places);
    Result<Bytes> bytes = stretch.places.front().file->part().read(stretch.offset, stretch.length);
    const bool is_read = bytes && bytes->size() == stretch.length;
    std::size_t used = 0;
    for (const ValuePlace& place : stretch.places) used += place.size;
    const bool is_mostly_gaps = used < stretch.length / 2;
    const Piece all = is_read ? piece_of(std::move(*bytes)) : Piece{};
    for (const ValuePlace& place : stretch.places) {
      const BytesView value = is_read ? all.bytes.substr(place.offset - stretch.offset, place.size) : BytesView();
      if (is_read && crc32c(value) == place.checksum) {
        values.push_back(is_mostly_gaps ? piece_of(Bytes(value)) : Piece{all.owner, value});
        continue;
      }
      Result<Piece> alone = read_alone(place);
      if (!alone) return fail(alone);
      values.push_back(std::move(*alone));
    }
  }
  return values;
}

}  // namespace zraft::machines
