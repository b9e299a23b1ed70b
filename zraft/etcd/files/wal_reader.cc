// SPDX-License-Identifier: Apache-2.0
//
// See wal_reader.h.
#include "zraft/etcd/files/wal_reader.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"

namespace zraft::etcd {
namespace {

enum RecordType : std::uint8_t { owner_record = 1, entry_record, state_record, checksum_record, snapshot_record };

constexpr std::uint64_t word_bytes = 8;
constexpr std::uint64_t sector_bytes = 512;
constexpr std::uint64_t window_bytes = std::uint64_t{1} << 20;
constexpr std::uint64_t state_frame_bytes_max = 64;
constexpr std::uint64_t etcd_index_max = std::uint64_t{1} << 62;

using TakeRecord = std::function<Result<>(const etcdfiles::WalRecord&, const Input& segment)>;

struct FrameSize {
  explicit FrameSize(BytesView word) {
    const std::uint64_t number = Decoder(word).u64();
    record = number & ((std::uint64_t{1} << 56) - 1);
    whole = word_bytes + record + (number >> 63 == 0 ? 0 : number >> 56 & 7);
  }
  std::uint64_t record = 0;
  std::uint64_t whole = 0;
};

// True if all bytes are zero. Comparing the bytes with themselves, shifted by one, is fast enough for the 64 MB of
// zeros in a new WAL segment.
bool is_zero(BytesView bytes) { return bytes.empty() || (bytes[0] == '\0' && bytes.starts_with(bytes.substr(1))); }

// True if a sector of these bytes is all zeros, which indicates a torn write.
bool has_empty_sector(BytesView bytes, std::uint64_t offset) {
  for (std::size_t size = sector_bytes - offset % sector_bytes; !bytes.empty(); size = sector_bytes) {
    if (is_zero(bytes.substr(0, size))) return true;
    bytes.remove_prefix(std::min(size, bytes.size()));
  }
  return false;
}

// True if the frame's record has this type. An encoded record begins with its type and then the tag of its checksum.
bool begins_frame_of(BytesView bytes, RecordType type) {
  const char begin[] = {8, static_cast<char>(type), 16};
  return bytes.size() > word_bytes && bytes.substr(word_bytes).starts_with(BytesView(begin, sizeof begin));
}

class SegmentScan {
 public:
  // `checksum` is the CRC that continues across all WAL segments. It holds the value at the end of the previous
  // segment, and the scan updates it with each record.
  SegmentScan(const Input& file, std::optional<std::uint32_t>& checksum) : file_(file), checksum_(checksum) {}

  Result<> run(bool is_last, const TakeRecord& take) {
    etcdfiles::WalRecord record;
    for (std::uint64_t offset = 0; offset < file_.size;) {
      const Result<BytesView> word = view(offset, word_bytes);
      if (!word) return fail(word);
      const FrameSize size(*word);
      if (is_zero(*word)) return check_tail(offset);
      if (size.whole > file_.size - offset) return is_last ? check_tail(offset) : invalid(offset);
      const Result<BytesView> frame = view(offset, size.whole);
      if (!frame) return fail(frame);
      if (!parse(frame->substr(word_bytes, size.record), record)) {
        const bool is_torn = is_last && has_empty_sector(frame->substr(word_bytes), offset + word_bytes);
        return is_torn ? check_tail(offset) : invalid(offset);
      }
      if (Result<> taken = take(record, file_); !taken) return taken;
      offset += size.whole;
    }
    return {};
  }

 private:
  bool parse(BytesView bytes, etcdfiles::WalRecord& record) {
    if (bytes.size() > INT32_MAX || !record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return false;
    if (!checksum_ && record.type() == checksum_record) checksum_ = record.crc();
    if (!checksum_ || record.type() == 0 || crc32c(record.data(), *checksum_) != record.crc()) return false;
    checksum_ = record.crc();
    return true;
  }

  // Tells a torn write from corruption. The valid records stop at the offset `end`. Fails if two later writes begin
  // after `end`: the record at `end` had then been synced, because etcd syncs each write before the next. A write
  // consists of entries and then a hard state, so a hard state followed by an entry shows where a new write begins.
  Result<> check_tail(std::uint64_t end) {
    int writes = 0;
    for (std::uint64_t offset = end; offset < file_.size; offset += word_bytes) {
      const Result<BytesView> bytes = view(offset, 2 * state_frame_bytes_max);
      if (!bytes) return fail(bytes);
      if (is_zero(*bytes)) {
        offset += 2 * state_frame_bytes_max - 2 * word_bytes;
      } else if (const FrameSize size(*bytes); size.whole <= state_frame_bytes_max && size.whole < bytes->size()) {
        const bool is_write =
            begins_frame_of(*bytes, state_record) && begins_frame_of(bytes->substr(size.whole), entry_record);
        if (is_write && ++writes == 2) return invalid(end);
      }
    }
    return {};
  }

  // Returns `length` bytes, or fewer at the end of the file. The view is valid until the next call.
  Result<BytesView> view(std::uint64_t offset, std::uint64_t length) {
    length = std::min(length, file_.size - offset);
    if (offset < window_begin_ || offset + length > window_begin_ + window_.size()) {
      Result<Bytes> bytes = file_.read(offset, std::min(std::max(length, window_bytes), file_.size - offset));
      if (!bytes) return fail(bytes);
      window_ = std::move(*bytes);
      window_begin_ = offset;
    }
    return BytesView(window_).substr(offset - window_begin_, length);
  }

  [[nodiscard]] Result<> invalid(std::uint64_t offset) const {
    return damaged(file_.name, "the record at byte " + std::to_string(offset) +
                                   " is invalid, or does not continue the checksum of the records before it");
  }

  const Input& file_;
  std::optional<std::uint32_t>& checksum_;
  Bytes window_;
  std::uint64_t window_begin_ = 0;
};

Result<> scan_segments(const std::vector<Input>& segments, const TakeRecord& take) {
  std::optional<std::uint32_t> checksum;
  for (const Input& segment : segments) {
    if (Result<> read = SegmentScan(segment, checksum).run(&segment == &segments.back(), take); !read) return read;
  }
  return {};
}

}  // namespace

Result<WalReader> WalReader::open(std::vector<Input> segments) {
  WalReader wal;
  const Result<> read =
      scan_segments(segments, [&wal](const etcdfiles::WalRecord& record, const Input& segment) -> Result<> {
        if (wal.take(record)) return {};
        return damaged(segment.name, "a record is invalid, or belongs to another member");
      });
  if (!read) return fail(read);
  if (wal.owner_.member() == 0) return damaged(segments.empty() ? "the WAL" : segments[0].name, "it names no member");
  wal.segments_ = std::move(segments);
  std::erase_if(wal.snapshots_, [&wal](raft::Position snapshot) { return snapshot.index > wal.committed_; });
  // A snapshot from the leader replaces the whole log, including entries of earlier terms beyond the snapshot's index.
  const raft::Position newest = wal.snapshots_.empty() ? raft::Position{} : wal.snapshots_.back();
  if (wal.last_.index < newest.index || wal.last_.term < newest.term) {
    wal.runs_.clear();
    wal.last_ = newest;
  }
  return wal;
}

bool WalReader::take(const etcdfiles::WalRecord& record) {
  switch (record.type()) {
    case checksum_record: return true;
    case owner_record: {
      const etcdfiles::WalOwner before = owner_;
      if (!owner_.ParseFromString(record.data())) return false;
      return before.member() == 0 || (before.member() == owner_.member() && before.cluster() == owner_.cluster());
    }
    case entry_record: {
      etcdfiles::Entry entry;
      if (!entry.ParseFromString(record.data()) || entry.index() == 0 || entry.index() > etcd_index_max) return false;
      take_entry({{entry.term()}, {entry.index()}});
      return true;
    }
    case state_record: {
      etcdfiles::WalState state;
      if (!state.ParseFromString(record.data())) return false;
      committed_ = {state.commit()};
      return true;
    }
    case snapshot_record: {
      etcdfiles::WalSnapshot snapshot;
      if (!snapshot.ParseFromString(record.data())) return false;
      if (snapshot.index() > (snapshots_.empty() ? 0 : snapshots_.back().index.value)) {
        snapshots_.push_back({{snapshot.term()}, {snapshot.index()}});
      }
      return true;
    }
    default: return false;
  }
}

void WalReader::take_entry(raft::Position position) {
  const std::uint64_t index = position.index.value;
  if (runs_.empty() || index != last_.index.value + 1) {
    while (!runs_.empty() && runs_.back().first >= index) runs_.pop_back();
    if (!runs_.empty()) runs_.back().count = std::min(runs_.back().count, index - runs_.back().first);
    runs_.push_back({.written_before = written_, .first = index});
  }
  ++runs_.back().count;
  ++written_;
  last_ = position;
}

Result<> WalReader::visit_after(raft::Index index,
                                const std::function<Result<>(const etcdfiles::Entry&)>& visit) const {
  if (index >= last_.index) return {};
  auto run = runs_.begin();
  std::uint64_t written = 0;
  etcdfiles::Entry entry;
  Result<> read = scan_segments(segments_, [&](const etcdfiles::WalRecord& record, const Input&) -> Result<> {
    if (record.type() != entry_record) return {};
    const std::uint64_t number = written++;
    while (run != runs_.end() && number >= run->written_before + run->count) ++run;
    if (run == runs_.end() || number < run->written_before) return {};
    if (run->first + (number - run->written_before) != index.value + 1) return {};
    if (!entry.ParseFromString(record.data())) return {};
    ++index.value;
    return visit(entry);
  });
  if (!read || index == last_.index) return read;
  return damaged("the WAL that ends with " + segments_.back().name,
                 "it lacks the entry " + std::to_string(index.value + 1));
}

}  // namespace zraft::etcd
