// SPDX-License-Identifier: Apache-2.0
//
// Writes and reads the files described in part_files.h, one block at a time.
#include "zraft/machines/files/part_files.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"
#include "zraft/machines/files/kv_file.h"
#include "zraft/machines/files/part_plan.h"

namespace zraft::machines {
namespace {

constexpr std::size_t part_header_size = 8 + 2;
constexpr std::size_t block_head_size = 4 + 4;

// Holds a reference to each of its items.
class HeldItems {
 public:
  HeldItems() = default;
  HeldItems(const HeldItems&) = delete;
  HeldItems& operator=(const HeldItems&) = delete;
  ~HeldItems() {
    while (const CowMap::Item* item = take_next()) CowMap::Item::drop(item);
  }

  void add(const CowMap::Item* item) { items_.push_back(item); }  // takes over a reference
  // Passes the oldest reference to the caller. Returns null if no reference is left.
  [[nodiscard]] const CowMap::Item* take_next() { return next_ < items_.size() ? items_[next_++] : nullptr; }

 private:
  std::vector<const CowMap::Item*> items_;
  std::size_t next_ = 0;
};

// The lowest revision that is a change of the history. Empty: the store has no history.
std::optional<std::uint64_t> first_change_of(const VersionedMap& values) {
  if (!values.has_history()) return std::nullopt;
  return kv::number_of(std::max<kv::Revision>(values.compacted(), 1));
}

// --- writing ---

// After an error of the writer, nothing more is written, and end() returns the error.
class BlockWriter {
 public:
  BlockWriter(node::SnapshotWriter& writer, const std::string& file) : writer_(writer), state_(writer.begin(file)) {
    Bytes header(part_file_magic);
    Encoder(header).u16(part_file_version);
    if (state_) state_ = writer_.append(header);
  }

  void number(std::uint64_t value) {
    for (; value > 0x7f; value >>= 7) block_ += static_cast<char>(value | 0x80);
    block_ += static_cast<char>(value);
  }
  void raw(BytesView bytes) { block_ += bytes; }
  void text(BytesView bytes) {
    number(bytes.size());
    raw(bytes);
  }
  void end_record() {
    if (block_.size() >= kv_block_bytes) flush();
  }
  Result<> end() {
    if (!block_.empty()) flush();
    return state_;
  }

 private:
  void flush() {
    checksum_ = crc32c(block_, checksum_);
    Bytes head;
    Encoder(head).u32(static_cast<std::uint32_t>(block_.size()));
    Encoder(head).u32(checksum_);
    if (state_) state_ = writer_.append(head);
    if (state_) state_ = writer_.append(block_);
    block_.clear();
  }

  node::SnapshotWriter& writer_;
  Result<> state_;
  Bytes block_;
  std::uint32_t checksum_ = 0;
};

Result<> write_table(const VersionedMap& values, const std::vector<PlannedPart>& parts, node::SnapshotWriter& writer) {
  const std::optional<std::uint64_t> first_change = first_change_of(values);
  BlockWriter out(writer, table_file_name);
  out.number(values.now().size());
  out.number(parts.size());
  for (const PlannedPart& part : parts) {
    const bool has_list = part.records.size() != part.name.records;
    std::span<const PartRecord> listed = part.records.first(has_list ? part.records.size() : 0);
    if (first_change)
      listed = {listed.begin(), std::ranges::lower_bound(listed, *first_change, {}, &PartRecord::revision)};
    for (const std::uint64_t number : {part.name.first, part.name.last, part.name.records}) out.number(number);
    out.number(has_list ? 1 + listed.size() : 0);
    out.end_record();
    std::uint64_t revision = part.name.first;
    for (const PartRecord& record : listed) {
      out.number(record.revision - revision);
      revision = record.revision;
      out.text(record.item->key());
      out.end_record();
    }
  }
  return out.end();
}

// Writes one part, and takes its items from `items`.
Result<> write_part(const PartName& name, HeldItems& items, node::SnapshotWriter& writer) {
  BlockWriter out(writer, name.text());
  std::uint64_t revision = name.first;
  for (std::uint64_t count = 0; count < name.records; ++count) {
    const CowMap::Item* item = items.take_next();
    out.number(item->revision() - revision);
    revision = item->revision();
    out.text(item->key());
    out.number(item->is_deletion() ? 0 : item->value().size() + 1);
    if (!item->is_deletion()) {
      out.raw(item->value());
      for (const std::uint64_t number : {revision - item->create_revision(), item->writes(), item->owner()}) {
        out.number(number);
      }
    }
    CowMap::Item::drop(item);
    out.end_record();
  }
  return out.end();
}

// --- reading ---

class BlockReader {
 public:
  BlockReader(node::SnapshotReader& reader, std::string file) : reader_(reader), file_(std::move(file)) {}

  Result<> open() {
    const Result<std::uint64_t> size = reader_.size(file_);
    if (!size) return size.error().code == Code::not_found ? corrupt("it is missing") : fail(size);
    size_ = *size;
    const Result<Bytes> header = take(part_header_size);
    if (!header) return fail(header);
    Decoder decoder(*header);
    if (decoder.raw(part_file_magic.size()) != part_file_magic) return corrupt("its magic number is wrong");
    const std::uint16_t version = decoder.u16();
    if (version == part_file_version) return {};
    return fail(Code::unsupported, "the file " + file_ + " of the snapshot has version " + std::to_string(version) +
                                       ": run a newer build");
  }

  // Reads the next block if necessary. The views of earlier records become invalid.
  Result<> begin_record() {
    if (failed()) return invalid_record();
    if (in_.left() != 0) return {};
    const Result<Bytes> head = take(block_head_size);
    if (!head) return fail(head);
    Decoder decoder(*head);
    const std::size_t length = decoder.u32();
    if (length == 0 || length > kv_block_bytes_max) return corrupt("a block has an invalid length");
    Result<Bytes> block = take(length);
    if (!block) return fail(block);
    block_ = std::move(*block);
    in_ = Decoder(block_);
    checksum_ = crc32c(block_, checksum_);
    if (decoder.u32() != checksum_) return corrupt("invalid checksum");
    return {};
  }
  std::uint64_t number() {
    std::uint64_t value = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
      const std::uint8_t byte = in_.u8();
      value |= std::uint64_t{byte & 0x7fU} << shift;
      if (byte <= 0x7f) return value;
    }
    in_.fail();
    return 0;
  }
  BytesView raw(std::uint64_t size) { return in_.raw(size); }
  BytesView text() { return raw(number()); }
  // Reads the revision that follows `before` in the part.
  std::uint64_t revision_after(std::uint64_t before, const PartName& name) {
    const std::uint64_t step = number();
    if (step > name.last - before) in_.fail();
    return failed() ? before : before + step;
  }
  [[nodiscard]] bool failed() const { return in_.failed(); }
  [[nodiscard]] Result<> end() const {
    if (failed()) return invalid_record();
    if (in_.left() != 0 || offset_ != size_) return corrupt("there is data after its end");
    return {};
  }

  [[nodiscard]] std::unexpected<Error> invalid_record() const { return corrupt("a block contains an invalid record"); }
  [[nodiscard]] std::unexpected<Error> corrupt(std::string_view what) const {
    return fail(Code::corrupt, "the file " + file_ + " of the snapshot: " + std::string(what) + ", before offset " +
                                   std::to_string(offset_) + ": fetch or take another snapshot");
  }

 private:
  Result<Bytes> take(std::size_t length) {
    if (length > size_ - offset_) return corrupt("it ends too early");
    Result<Bytes> bytes = reader_.read(file_, offset_, length);
    if (bytes && bytes->size() != length) return corrupt("it is shorter than expected");
    offset_ += length;
    return bytes;
  }

  node::SnapshotReader& reader_;
  const std::string file_;
  std::uint64_t size_ = 0;
  std::uint64_t offset_ = 0;
  Bytes block_;
  Decoder in_{{}};  // the rest of block_
  std::uint32_t checksum_ = 0;
};

struct ListedPart {
  using Listed = std::pair<std::uint64_t, Bytes>;  // revision and key

  PartName name;
  bool has_list = false;
  std::vector<Listed> list = {};  // sorted
};
struct PartTable {
  std::uint64_t keys = 0;
  std::vector<ListedPart> parts = {};
};

Result<ListedPart> read_listed_part(BlockReader& in) {
  if (const Result<> begun = in.begin_record(); !begun) return fail(begun);
  ListedPart part{.name = {.first = in.number(), .last = in.number(), .records = in.number()}};
  const std::uint64_t listed = in.number();
  if (part.name.last < part.name.first) return in.invalid_record();
  part.has_list = listed != 0;
  std::uint64_t revision = part.name.first;
  for (std::uint64_t count = 1; count < listed; ++count) {
    if (const Result<> begun = in.begin_record(); !begun) return fail(begun);
    revision = in.revision_after(revision, part.name);
    ListedPart::Listed next(revision, in.text());
    if (!part.list.empty() && next <= part.list.back()) return in.invalid_record();
    part.list.push_back(std::move(next));
  }
  return part;
}

Result<PartTable> read_part_table(node::SnapshotReader& reader) {
  BlockReader in(reader, table_file_name);
  if (const Result<> opened = in.open(); !opened) return fail(opened);
  if (const Result<> begun = in.begin_record(); !begun) return fail(begun);
  PartTable table{.keys = in.number()};
  for (std::uint64_t left = in.number(); left > 0; --left) {
    Result<ListedPart> part = read_listed_part(in);
    if (!part) return fail(part);
    if (!table.parts.empty() && part->name.first <= table.parts.back().name.last) return in.invalid_record();
    table.parts.push_back(std::move(*part));
  }
  if (const Result<> ended = in.end(); !ended) return fail(ended);
  const auto is_part = [](const std::string& file) { return file.starts_with(node::snapshot_part_prefix); };
  if (std::cmp_not_equal(std::ranges::count_if(reader.files(), is_part), table.parts.size())) {
    return in.corrupt("the number of parts is wrong");
  }
  return table;
}

CowMap::NewItem read_part_record(BlockReader& in, std::uint64_t revision) {
  CowMap::NewItem item{.key = in.text(), .revision = revision, .value = {}};
  const std::uint64_t length = in.number();
  item.is_deletion = length == 0;
  if (item.is_deletion) return item;
  item.value = in.raw(length - 1);
  item.create_revision = revision - in.number();
  item.writes = in.number();
  item.owner = in.number();
  return item;
}

// Passes the records that count to `take`, which returns false for an impossible one. A transaction can write a key
// twice, and then `take` gets both records.
Result<> read_part(node::SnapshotReader& reader, const ListedPart& part, std::optional<std::uint64_t> first_change,
                   const std::function<bool(const CowMap::NewItem&)>& take) {
  BlockReader in(reader, part.name.text());
  if (Result<> opened = in.open(); !opened) return opened;
  const auto view_of_listed = [](const ListedPart::Listed& one) { return std::pair(one.first, BytesView(one.second)); };
  std::vector<bool> is_found(part.list.size());
  std::uint64_t revision = part.name.first;
  for (std::uint64_t count = 0; count < part.name.records; ++count) {
    if (Result<> begun = in.begin_record(); !begun) return begun;
    revision = in.revision_after(revision, part.name);
    CowMap::NewItem item = read_part_record(in, revision);
    item.keeps_past = first_change.has_value();
    if (in.failed() || item.key.empty()) return in.invalid_record();
    const bool is_change = first_change && revision >= *first_change;
    if (!is_change && part.has_list) {
      const std::pair wanted(revision, item.key);
      const auto listed = std::ranges::lower_bound(part.list, wanted, {}, view_of_listed);
      if (item.is_deletion || listed == part.list.end() || view_of_listed(*listed) != wanted) continue;
      is_found[static_cast<std::size_t>(listed - part.list.begin())] = true;
    }
    const bool has_possible_past = item.create_revision != 0 && item.create_revision <= revision && item.writes != 0;
    if (!is_change && (item.is_deletion || (item.keeps_past && !has_possible_past))) return in.invalid_record();
    if (!take(item)) return in.invalid_record();
  }
  if (std::ranges::count(is_found, false) != 0) return in.corrupt("it lacks a record that the table lists");
  return in.end();
}

// Reads parts without changes. Allocating the items takes most of the time, so several threads do it.
Result<> read_first_state(std::span<const ListedPart> parts, VersionedMap& values, node::SnapshotReader& reader) {
  const std::optional<std::uint64_t> first_change = first_change_of(values);
  std::vector<HeldItems> items(parts.size());
  std::vector<Result<>> outcomes(parts.size());
  reader.in_parallel(parts.size(), [&](std::size_t number, node::SnapshotReader& own) {
    outcomes[number] = read_part(own, parts[number], first_change, [&](const CowMap::NewItem& item) {
      items[number].add(CowMap::Item::make(item, nullptr));
      return true;
    });
  });
  for (std::size_t number = 0; number < parts.size(); ++number) {
    if (!outcomes[number]) return outcomes[number];
    while (const CowMap::Item* item = items[number].take_next()) {
      values.add_first({.key = item->key(), .value = {}, .made = item});
    }
  }
  return {};
}

// Requires: `values` has a history.
Result<> read_changes(std::span<const ListedPart> parts, VersionedMap& values, node::SnapshotReader& reader) {
  const VersionedMap::Numbers numbers = values.numbers();
  const std::optional<std::uint64_t> first_change = first_change_of(values);
  const auto take = [&](const CowMap::NewItem& item) {
    if (item.revision < first_change) {
      values.add_first(item);
      return true;
    }
    if (std::cmp_greater(item.revision, numbers.revision.value)) return false;
    values.begin_change(item.revision);
    if (item.is_deletion) return values.erase(item.key).has_value();
    values.put(item.key, item.value, item.owner);
    return true;
  };
  for (const ListedPart& part : parts) {
    if (Result<> read = read_part(reader, part, first_change, take); !read) return read;
  }
  values.set_numbers(numbers, std::move(values.moments()));  // the changes were counted a second time
  return {};
}

}  // namespace

Result<> write_part_files(VersionedMap values, std::size_t part_bytes, node::SnapshotWriter& writer) {
  std::vector<PartName> names;
  HeldItems items;
  {
    const VersionedMap here = std::move(values);
    const std::vector<PartRecord> records = records_of(here);
    const std::vector<PlannedPart> parts = plan_parts(records, part_bytes, writer);
    if (Result<> written = write_table(here, parts, writer); !written) return written;
    for (const PlannedPart& part : parts) {
      if (part.is_shared) continue;
      names.push_back(part.name);
      for (const PartRecord& record : part.records) {
        CowMap::Item::hold(record.item);
        items.add(record.item);
      }
    }
  }
  for (const PartName& name : names) {
    if (Result<> written = write_part(name, items, writer); !written) return written;
  }
  return {};
}

Result<VersionedMap> read_part_files(VersionedMap values, node::SnapshotReader& reader) {
  const Result<PartTable> table = read_part_table(reader);
  if (!table) return fail(table);
  const std::optional<std::uint64_t> first_change = first_change_of(values);
  const auto with_changes = std::ranges::partition_point(
      table->parts, [&](const ListedPart& part) { return !first_change || part.name.last < *first_change; });
  Result<> read = read_first_state({table->parts.begin(), with_changes}, values, reader);
  if (read && first_change) read = read_changes({with_changes, table->parts.end()}, values, reader);
  if (!read) return fail(read);
  if (values.now().size() == table->keys) return values;
  return BlockReader(reader, table_file_name).corrupt("the number of keys is wrong");
}

}  // namespace zraft::machines
