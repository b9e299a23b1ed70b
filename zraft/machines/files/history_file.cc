// SPDX-License-Identifier: Apache-2.0
//
// Writes and reads the file described in history_file.h, one block at a time.
#include "zraft/machines/files/history_file.h"

#include <algorithm>
#include <string>
#include <utility>

#include "zraft/machines/files/checked_file.h"
#include "zraft/machines/files/kv_file.h"

namespace zraft::machines {
namespace {

constexpr std::size_t history_header_size = 8 + 2;
constexpr std::size_t history_end_size = 8;

enum class Kind : std::uint8_t { numbers = 1, moment = 2, lease = 3, item = 4, put = 5, erase = 6 };

class RecordWriter {
 public:
  explicit RecordWriter(node::SnapshotWriter& writer) : out_(writer) {}

  Result<> begin(bool has_checkpoints) {
    Bytes header(history_file_magic);
    Encoder(header).u16(has_checkpoints ? history_file_version_with_checkpoints : history_file_version);
    return out_.append(header);
  }
  // Adds a record. `write` receives an encoder for the fields after the kind. Returns false after a write error.
  template <class Write>
  bool add(Kind kind, Write write) {
    Encoder encoder(block_);
    encoder.u8(static_cast<std::uint8_t>(kind));
    write(encoder);
    ++count_;
    if (block_.size() >= kv_block_bytes) flush();
    return state_.has_value();
  }
  Result<> end() {
    if (state_ && !block_.empty()) flush();
    if (!state_) return state_;
    Bytes end;
    Encoder encoder(end);
    encoder.u32(0);
    encoder.u64(count_);
    return out_.append_sealed(end);
  }

 private:
  void flush() {
    state_ = out_.append_block(block_);
    block_.clear();
  }

  CheckedWriter out_;
  Bytes block_;
  std::uint64_t count_ = 0;
  Result<> state_;
};

class RecordReader {
 public:
  explicit RecordReader(std::uint16_t version) : version_(version) {}

  // Adds the records of a block. Returns false if one is invalid.
  bool take(BytesView block) {
    Decoder in(block);
    while (in.left() > 0) {
      const auto kind = static_cast<Kind>(in.u8());
      if (kind < last_ || (last_ == Kind{} && kind != Kind::numbers)) {
        // Records are sorted by kind, except that puts and deletions may alternate.
        if (last_ < Kind::put || kind < Kind::put) return false;
      }
      last_ = std::max(last_, kind);
      if (!take(kind, in) || in.failed()) return false;
      ++count_;
    }
    return true;
  }
  [[nodiscard]] std::uint64_t count() const { return count_; }
  [[nodiscard]] Contents finish() {
    values_.set_numbers(numbers_, std::move(moments_));
    return {std::move(values_), std::move(leases_)};
  }

 private:
  bool take(Kind kind, Decoder& in) {
    switch (kind) {
      case Kind::numbers:
        numbers_ = {.revision = in.i64(), .compacted = in.i64(), .bytes = in.u64()};
        values_.begin_history();
        return count_ == 0;
      case Kind::moment: {
        const ClusterTime time{in.i64()};
        const kv::Revision revision = in.i64();
        moments_.push_back({.time = time, .revision = revision, .bytes = in.u64()});
        return true;
      }
      case Kind::lease: {
        kv::LeaseState lease;
        lease.lease = in.i64();
        lease.seconds = in.i64();
        lease.renewed = in.i64();
        if (version_ == history_file_version_with_checkpoints) lease.used.ns = in.i64();
        if (leases_.find(lease.lease)) return false;
        leases_.grant(lease);
        return true;
      }
      case Kind::item: {
        CowMap::NewItem item{.keeps_past = true};
        item.revision = in.u64();
        item.create_revision = in.u64();
        item.writes = in.u64();
        item.owner = in.u64();
        item.key = in.bytes();
        item.value = in.bytes();
        if (in.failed() || item.key <= last_key_ || !may_precede_changes(item)) return false;
        last_key_ = item.key;
        values_.add_first(item);
        return true;
      }
      case Kind::put: {
        if (!begin_change(in.u64())) return false;
        const std::uint64_t owner = in.u64();
        const BytesView key = in.bytes();
        const BytesView value = in.bytes();
        if (in.failed() || key.empty()) return false;
        values_.put(key, value, owner);
        return true;
      }
      case Kind::erase: {
        if (!begin_change(in.u64())) return false;
        return values_.erase(in.bytes()).has_value();
      }
    }
    return false;
  }

  // True if the item is valid for the initial state, to which the file's changes are then applied. The item must be
  // older than all these changes, so that the revisions of each key stay sorted.
  [[nodiscard]] bool may_precede_changes(const CowMap::NewItem& item) const {
    const bool is_possible = item.create_revision != 0 && item.create_revision <= item.revision && item.writes != 0;
    return is_possible && std::cmp_less(item.revision, numbers_.compacted.value);
  }
  bool begin_change(std::uint64_t number) {
    const auto revision = kv::revision_of_number(number);
    if (revision < std::max(last_change_, numbers_.compacted) || revision > numbers_.revision) return false;
    last_change_ = revision;
    values_.begin_change(number);
    return true;
  }

  const std::uint16_t version_;
  VersionedMap values_;
  LeaseTable leases_;
  VersionedMap::Numbers numbers_;
  kv::Revision last_change_ = 1;
  std::deque<VersionedMap::Moment> moments_;
  Kind last_{};
  Bytes last_key_;
  std::uint64_t count_ = 0;
};

// Reads and checks the header of the file. Returns its format version.
Result<std::uint16_t> take_history_header(CheckedReader& in) {
  const Result<Bytes> header = in.take(history_header_size);
  if (!header) return fail(header);
  Decoder decoder(*header);
  if (decoder.raw(history_file_magic.size()) != history_file_magic) return in.corrupt("it is not a history");
  const std::uint16_t version = decoder.u16();
  if (version == history_file_version || version == history_file_version_with_checkpoints) return version;
  return fail(Code::unsupported, "the file history of the snapshot has version " + std::to_string(version) +
                                     ", this build reads version " +
                                     std::to_string(history_file_version_with_checkpoints) + ": run a newer build");
}

}  // namespace

Result<> write_history_file(const VersionedMap& values, std::span<const kv::LeaseState> leases,
                            node::SnapshotWriter& writer, HistoryKeys keys) {
  if (auto ok = writer.begin(history_file_name); !ok) return ok;
  RecordWriter out(writer);
  const bool has_checkpoints = std::ranges::any_of(leases, [](const auto& lease) { return lease.used != Duration{}; });
  if (auto ok = out.begin(has_checkpoints); !ok) return ok;
  const VersionedMap::Numbers& numbers = values.numbers();
  out.add(Kind::numbers, [&](Encoder& to) {
    to.i64(numbers.revision.value);
    to.i64(numbers.compacted.value);
    to.u64(numbers.bytes);
  });
  for (const VersionedMap::Moment& moment : values.moments()) {
    out.add(Kind::moment, [&](Encoder& to) {
      to.i64(moment.time.ns);
      to.i64(moment.revision.value);
      to.u64(moment.bytes);
    });
  }
  for (const kv::LeaseState& lease : leases) {
    out.add(Kind::lease, [&](Encoder& to) {
      to.i64(lease.lease);
      to.i64(lease.seconds);
      to.i64(lease.renewed);
      if (has_checkpoints) to.i64(lease.used.ns);
    });
  }
  if (keys == HistoryKeys::in_parts) return out.end();
  values.visit_first_state([&](const CowMap::Item& item) {
    return out.add(Kind::item, [&](Encoder& to) {
      to.u64(item.revision());
      to.u64(item.create_revision());
      to.u64(item.writes());
      to.u64(item.owner());
      to.bytes(item.key());
      to.bytes(item.value_in_memory().bytes);
    });
  });
  values.visit_changes(numbers.compacted, [&](const ChangeLog::Change& change) {
    return out.add(change.now->is_deletion() ? Kind::erase : Kind::put, [&](Encoder& to) {
      to.u64(change.revision);
      if (!change.now->is_deletion()) to.u64(change.now->owner());
      to.bytes(change.now->key());
      if (!change.now->is_deletion()) to.bytes(change.now->value_in_memory().bytes);
    });
  });
  return out.end();
}

Result<kv::Revision> revision_in_history_file(BytesView start) {
  Decoder from(start);
  const bool is_history = from.raw(history_header_size).starts_with(history_file_magic);
  from.u32();  // skips the length of the first block
  const auto kind = static_cast<Kind>(from.u8());
  const std::int64_t revision = from.i64();
  if (!is_history || from.failed() || kind != Kind::numbers) return fail(Code::corrupt, "the file history is invalid");
  return kv::Revision(revision);
}

Result<Contents> read_history_file(node::SnapshotReader& reader) {
  const Result<std::uint64_t> size = reader.size(history_file_name);
  if (!size) return fail(size);
  CheckedReader in(reader, history_file_name, *size);
  const Result<std::uint16_t> version = take_history_header(in);
  if (!version) return fail(version);
  RecordReader records(*version);
  while (true) {
    const Result<Bytes> word = in.take(4);
    if (!word) return fail(word);
    const std::size_t length = Decoder(*word).u32();
    if (length == 0) break;
    if (length > kv_block_bytes_max) return in.corrupt("a block has an invalid length");
    const Result<Bytes> block = in.take_sealed(length);
    if (!block) return fail(block);
    if (!records.take(*block)) return in.corrupt("a block contains an invalid record");
  }
  const Result<Bytes> end = in.take_sealed(history_end_size);
  if (!end) return fail(end);
  if (records.count() == 0 || Decoder(*end).u64() != records.count())
    return in.corrupt("the number of records is wrong");
  if (in.left() != 0) return in.corrupt("there is data after its end");
  return records.finish();
}

}  // namespace zraft::machines
