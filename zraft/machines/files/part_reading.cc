// SPDX-License-Identifier: Apache-2.0
//
// Reads the files described in part_files.h. Large values stay in their parts.
#include <algorithm>
#include <array>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/prefetch.h"
#include "zraft/base/versions.h"
#include "zraft/machines/files/held_items.h"
#include "zraft/machines/files/part_blocks.h"
#include "zraft/machines/store/value_disk.h"

namespace zraft::machines {
namespace {

// The context that is needed to read each part of the snapshot being restored.
struct Restoring {
  std::shared_ptr<ValueDisk> disk;
  bool has_values_on_disk = false;
  std::optional<std::uint64_t> first_change;  // the first revision of the history; nullopt if there is no history
};

struct ListedPart {
  using Listed = std::pair<std::uint64_t, Bytes>;  // revision and key

  PartName name;
  bool has_list = false;
  std::vector<Listed> list = {};  // the part's live records, as the file `table` lists them; sorted
};
struct PartTable {
  std::uint16_t version = 0;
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
    const BytesView before = part.list.empty() ? BytesView() : part.list.back().second;
    const std::uint64_t same = in.version() == part_file_version ? 0 : in.number();
    if (same > before.size()) return in.invalid_record();
    ListedPart::Listed next(revision, before.substr(0, same));
    next.second += in.text();
    if (!part.list.empty() && next <= part.list.back()) return in.invalid_record();
    part.list.push_back(std::move(next));
  }
  return part;
}

Result<PartTable> read_part_table(node::SnapshotReader& reader) {
  BlockReader in(reader, table_file_name);
  if (const Result<> opened = in.open(); !opened) return fail(opened);
  if (const Result<> begun = in.begin_record(); !begun) return fail(begun);
  PartTable table{.version = in.version(), .keys = in.number()};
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

// Locates the large values of a part file, which are stored after all its records.
class PartValues {
 public:
  // Reads the total size of the values from the first block of the part, and opens the part for later reads.
  Result<> open(BlockReader& in, const std::string& name, const Restoring& restoring, node::SnapshotReader& reader) {
    if (in.version() == part_file_version) return {};
    if (Result<> begun = in.begin_record(); !begun) return begun;
    left_ = in.number();
    const std::uint64_t end = in.end_before(parity_bytes) + parity_bytes;
    next_ = in.end_before(left_);
    if (in.failed() || !restoring.has_values_on_disk) return in.invalid_record();
    are_in_records_ = in.has_full_parity() && left_ == 0;
    if (are_in_records_) return {};
    auto opened = reader.open_part(name);
    const Covered covered{in.has_full_parity() ? 0 : next_, end};
    if (opened) place_.file = std::make_shared<const ValueFile>(restoring.disk, name, std::move(*opened), covered);
    return opened || opened.error().code == Code::unsupported ? Result<>() : fail(opened);
  }

  // Reads the two checksums that a record holds in place of its large value, and sets `item.place` to the value's
  // position in the file. `item.place` is valid until the next call. Returns false if `size` is impossible for this
  // file.
  bool take(BlockReader& in, std::uint64_t size, CowMap::NewItem& item) {
    item.head = in.checksum();
    place_.checksum = in.checksum();
    if (size > std::min<std::uint64_t>(left_, kv_block_bytes_max)) return false;
    place_.size = static_cast<std::uint32_t>(size);
    place_.offset = std::exchange(next_, next_ + size);
    left_ -= size;
    item.place = &place_;
    return true;
  }

  // Loads the large value of `item` into memory if the reader cannot keep the part open for later reads.
  Result<> complete(const BlockReader& in, const std::string& name, node::SnapshotReader& reader,
                    CowMap::NewItem& item) {
    if (item.place == nullptr || place_.file != nullptr) return {};
    Result<Bytes> read = reader.read(name, place_.offset, place_.size);
    if (!read) return fail(read);
    if (read->size() != place_.size || crc32c(*read) != place_.checksum) return in.corrupt("a value is damaged");
    item.value = value_ = std::move(*read);
    item.place = nullptr;
    return {};
  }

  [[nodiscard]] bool are_in_records() const { return are_in_records_; }
  [[nodiscard]] bool is_at_end() const { return left_ == 0; }

 private:
  bool are_in_records_ = true;
  ValuePlace place_;
  std::uint64_t next_ = 0;
  std::uint64_t left_ = 0;
  Bytes value_;
};

std::optional<CowMap::NewItem> read_part_record(BlockReader& in, std::uint64_t revision, PartValues& values) {
  CowMap::NewItem item{.key = in.text(), .revision = revision, .value = {}};
  const std::uint64_t length = in.number();
  item.is_deletion = length == 0;
  if (item.is_deletion) return item;
  if (values.are_in_records() || length - 1 <= small_value_bytes) {
    item.value = in.raw(length - 1);
  } else if (!values.take(in, length - 1, item)) {
    return std::nullopt;
  }
  item.create_revision = revision - in.number();
  item.writes = in.number();
  item.owner = in.number();
  return item;
}

bool has_possible_past(const CowMap::NewItem& item) {
  return item.create_revision != 0 && item.create_revision <= item.revision && item.writes != 0;
}

// Passes each live record of a part to `take`, which returns false if the record is invalid. If a transaction wrote a
// key twice, `take` gets both records.
Result<> read_part(node::SnapshotReader& reader, ListedPart part, const Restoring& restoring,
                   const std::function<bool(const CowMap::NewItem&)>& take) {
  const std::string name = part.name.text();
  const std::optional<std::uint64_t> first_change = restoring.first_change;
  BlockReader in(reader, name);
  PartValues values;
  if (Result<> opened = in.open(); !opened) return opened;
  if (Result<> opened = values.open(in, name, restoring, reader); !opened) return opened;
  const auto view_of_listed = [](const ListedPart::Listed& one) { return std::pair(one.first, BytesView(one.second)); };
  std::vector<bool> is_found(part.list.size());
  std::uint64_t revision = part.name.first;
  for (std::uint64_t count = 0; count < part.name.records; ++count) {
    if (Result<> begun = in.begin_record(); !begun) return begun;
    revision = in.revision_after(revision, part.name);
    std::optional<CowMap::NewItem> record = read_part_record(in, revision, values);
    if (!record || in.failed() || record->key.empty()) return in.invalid_record();
    CowMap::NewItem& item = *record;
    item.keeps_past = first_change.has_value();
    const bool is_change = first_change && revision >= *first_change;
    if (!is_change && part.has_list) {
      const std::pair wanted(revision, item.key);
      const auto listed = std::ranges::lower_bound(part.list, wanted, {}, view_of_listed);
      if (item.is_deletion || listed == part.list.end() || view_of_listed(*listed) != wanted) continue;
      is_found[static_cast<std::size_t>(listed - part.list.begin())] = true;
    }
    if (!is_change && (item.is_deletion || (item.keeps_past && !has_possible_past(item)))) return in.invalid_record();
    if (Result<> completed = values.complete(in, name, reader, item); !completed) return completed;
    if (!take(item)) return in.invalid_record();
  }
  if (std::ranges::count(is_found, false) != 0) return in.corrupt("it lacks a record that the table lists");
  if (!values.is_at_end()) return in.corrupt("it has more values than records");
  Result<> ended = in.end();
  if (ended && in.has_damage()) restoring.disk->note_corrected(name);
  return ended;
}

struct SortedItem {
  std::uint64_t head = 0;  // the eight bytes of the key that the current round of sort_by_key() compares
  std::size_t at = 0;      // index in the list of all items
  friend auto operator<=>(const SortedItem&, const SortedItem&) = default;
};

// Sorts `rest` by key. Each round of the recursion compares the eight key bytes from `skip` on, so it costs one cache
// miss per item. Items whose keys share more than `sorted_bytes_max` bytes stay unsorted, which only makes their
// insertion slower.
// NOLINTNEXTLINE(misc-no-recursion): `sorted_bytes_max` limits it
void sort_by_key(std::span<SortedItem> rest, std::span<const CowMap::Item* const> items, std::size_t skip) {
  constexpr std::size_t sorted_bytes_max = 128;
  if (rest.size() < 2 || skip == sorted_bytes_max) return;
  for (SortedItem& one : rest) {
    const BytesView key = items[one.at]->key();
    for (std::size_t at = skip; at < skip + sizeof one.head; ++at) {
      one.head = one.head << 8 | (at < key.size() ? static_cast<unsigned char>(key[at]) : 0U);
    }
  }
  if (!std::ranges::is_sorted(rest)) std::ranges::sort(rest);
  while (!rest.empty()) {
    const auto other = std::ranges::find_if(rest, [&](const SortedItem& one) { return one.head != rest.front().head; });
    sort_by_key({rest.begin(), other}, items, skip + sizeof(SortedItem::head));
    rest = {other, rest.end()};
  }
}

// Inserts the items in key order, so that the tree grows only at its right edge. That is faster, and fills the nodes
// completely.
void add_in_order(std::vector<HeldItems> parts, VersionedMap& values) {
  constexpr std::size_t ahead = 8;
  constexpr std::size_t prefetched_bytes = 192;
  std::vector<const CowMap::Item*> items;
  for (HeldItems& part : parts) {
    while (const CowMap::Item* item = part.take_next()) items.push_back(item);
  }
  parts = std::vector<HeldItems>();
  std::vector<SortedItem> order(items.size());
  for (std::size_t at = 0; at < order.size(); ++at) order[at].at = at;
  sort_by_key(order, items, 0);
  for (std::size_t next = 0; next < order.size(); ++next) {
    if (next + ahead < order.size()) prefetch(items[order[next + ahead].at], prefetched_bytes);
    const CowMap::Item* item = items[order[next].at];
    values.add_first({.key = item->key(), .value = {}, .made = item});
  }
}

// Reads the parts that hold no changes of the history. Several threads read them, because allocating the items takes
// most of the time.
Result<> read_first_state(std::span<ListedPart> parts, const Restoring& restoring, VersionedMap& values,
                          node::SnapshotReader& reader) {
  std::vector<HeldItems> items(parts.size());
  std::vector<Result<>> outcomes(parts.size());
  reader.in_parallel(parts.size(), [&](std::size_t number, node::SnapshotReader& own) {
    outcomes[number] = read_part(own, std::move(parts[number]), restoring, [&](const CowMap::NewItem& item) {
      items[number].add(CowMap::Item::make(item, nullptr));
      return true;
    });
  });
  for (const Result<>& outcome : outcomes) {
    if (!outcome) return outcome;
  }
  add_in_order(std::move(items), values);
  return {};
}

// Reads the parts that hold changes of the history, and replays the changes on `values`. A change normally derives
// `create_revision` and `writes` from the item that it replaces. Since group version 11, a snapshot may omit the items
// replaced at the compacted revision, so changes at that revision take both numbers from their own records.
// Requires: `values` has a history.
Result<> read_changes(std::span<ListedPart> parts, const Restoring& restoring, VersionedMap& values,
                      node::SnapshotReader& reader) {
  const VersionedMap::Numbers numbers = values.numbers();
  const auto take = [&](CowMap::NewItem item) {
    if (item.revision < restoring.first_change) {
      values.add_first(item);
      return true;
    }
    if (std::cmp_greater(item.revision, numbers.revision.value)) return false;
    const bool is_bare = restoring.has_values_on_disk && item.revision == restoring.first_change;
    values.begin_change(item.revision);
    if (item.is_deletion) {
      if (values.erase(item.key)) return true;
      if (is_bare) values.add_deletion(item.key);
      return is_bare;
    }
    if (is_bare && !has_possible_past(item)) return false;
    if (!is_bare) item.create_revision = item.writes = 0;
    values.put(std::move(item));
    return true;
  };
  for (ListedPart& part : parts) {
    if (Result<> read = read_part(reader, std::move(part), restoring, take); !read) return read;
  }
  // Resets the history's totals to their values before the replay, which already included the replayed changes.
  values.set_numbers(numbers, std::move(values.moments()));
  return {};
}

}  // namespace

Result<ReadParts> read_part_files(VersionedMap values, node::SnapshotReader& reader, std::shared_ptr<ValueDisk> disk) {
  Result<PartTable> table = read_part_table(reader);
  if (!table) return fail(table);
  const std::optional<std::uint64_t> first_change = first_change_of(values);
  const Restoring restoring{std::move(disk), table->version != part_file_version, first_change};
  const auto with_changes = std::ranges::partition_point(
      table->parts, [&](const ListedPart& part) { return !first_change || part.name.last < *first_change; });
  Result<> read = read_first_state({table->parts.begin(), with_changes}, restoring, values, reader);
  if (read && first_change) read = read_changes({with_changes, table->parts.end()}, restoring, values, reader);
  if (!read) return fail(read);
  constexpr std::array group_versions = {versions::v10, versions::v11, versions::v12};
  if (values.now().size() == table->keys) return ReadParts{std::move(values), group_versions.at(table->version - 1U)};
  return BlockReader(reader, table_file_name).corrupt("the number of keys is wrong");
}

}  // namespace zraft::machines
