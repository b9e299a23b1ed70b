// SPDX-License-Identifier: Apache-2.0
//
// Writes the files described in part_files.h, and moves the large values there once the snapshot is durable.
#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "zraft/machines/files/held_items.h"
#include "zraft/machines/files/part_blocks.h"
#include "zraft/machines/store/value_disk.h"

namespace zraft::machines {
namespace {

constexpr std::uint64_t copied_at_once = 1 << 20;  // large values are copied to a part in batches of this many bytes

struct NewPart {
  PartName name;
  HeldItems items;
};

Result<> write_table(const VersionedMap& values, const std::vector<PlannedPart>& parts, std::uint16_t version,
                     node::SnapshotWriter& writer) {
  const std::optional<std::uint64_t> first_change = first_change_of(values);
  BlockWriter out(writer, table_file_name, version);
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
    BytesView before;
    for (const PartRecord& record : listed) {
      out.number(record.revision - revision);
      revision = record.revision;
      BytesView key = record.item->key();
      if (version != part_file_version) {
        const auto same = static_cast<std::size_t>(std::ranges::mismatch(key, before).in1 - key.begin());
        before = key;
        out.number(same);
        key.remove_prefix(same);
      }
      out.text(key);
      out.end_record();
    }
  }
  return out.end();
}

std::uint32_t checksum_of(const LargeValue& value) {
  const std::variant<Piece, ValuePlace> found = value.find();
  const auto* place = std::get_if<ValuePlace>(&found);
  return place == nullptr ? crc32c(std::get<Piece>(found).bytes) : place->checksum;
}

// Writes a record. If `checksums` is null, a large value is written inside the record, and must be in memory. Otherwise
// the record gets only the value's checksums, and its CRC32C is appended to `checksums`.
void write_record(const CowMap::Item& item, std::vector<std::uint32_t>* checksums, BlockWriter& out) {
  out.text(item.key());
  out.number(item.is_deletion() ? 0 : item.value_size() + 1);
  if (item.is_deletion()) return;
  if (item.large() != nullptr && checksums != nullptr) {
    out.checksum(item.large()->head());
    out.checksum(checksums->emplace_back(checksum_of(*item.large())));
  } else {
    out.raw(item.value_in_memory().bytes);
  }
  for (const std::uint64_t number : {item.revision() - item.create_revision(), item.writes(), item.owner()}) {
    out.number(number);
  }
}

// Appends about `copied_at_once` bytes of the large values in `rest` to the file, and advances `rest` past their items.
Result<> copy_some_values(std::span<const CowMap::Item* const>& rest, BlockWriter& out) {
  std::vector<std::variant<Piece, ValuePlace>> values;
  std::vector<ValuePlace> places;
  for (std::uint64_t bytes = 0; bytes < copied_at_once && !rest.empty(); rest = rest.subspan(1)) {
    const LargeValue* large = rest.front()->large();
    if (large == nullptr) continue;
    bytes += large->size();
    if (const auto* place = std::get_if<ValuePlace>(&values.emplace_back(large->find()))) places.push_back(*place);
  }
  std::ranges::sort(places, {}, key_of);
  announce_values(places);
  const Result<Pieces> read = read_values(places);
  if (!read) return fail(read);
  for (const std::variant<Piece, ValuePlace>& value : values) {
    const auto* place = std::get_if<ValuePlace>(&value);
    const auto at =
        place == nullptr ? 0 : std::ranges::lower_bound(places, key_of(*place), {}, key_of) - places.begin();
    const BytesView bytes =
        place == nullptr ? std::get<Piece>(value).bytes : (*read)[static_cast<std::size_t>(at)].bytes;
    out.append(bytes);
  }
  return out.end();
}

void move_value(const CowMap::Item& item, ValuePlace place) {
  if (item.large()->is_hot()) {
    const std::variant<Piece, ValuePlace> found = item.large()->find();
    const ValueDisk& disk = place.file->disk();
    if (const auto* value = std::get_if<Piece>(&found))
      disk.cache().add(disk.slot_of(item.key()), key_of(place), value->bytes);
  }
  item.large()->move_to(std::move(place));
}

// Returns the total size of the large values in `items` if they are to be kept on disk, or 0 if they stay in memory.
std::uint64_t bytes_to_move(const HeldItems& items, const PartRules& rules) {
  if (rules.disk == nullptr) return 0;
  std::uint64_t bytes = 0;
  bool is_on_disk = false;
  for (const CowMap::Item* item : items.all()) {
    if (item->large() == nullptr) continue;
    bytes += item->value_size();
    is_on_disk = is_on_disk || std::holds_alternative<ValuePlace>(item->large()->find());
  }
  return is_on_disk || bytes >= rules.values_worth_a_file() ? bytes : 0;
}

std::uint16_t version_with_values(const PartRules& rules) {
  return rules.may_protect_keys ? part_file_version_with_parity : part_file_version_with_values;
}

Result<> write_part(NewPart part, const PartRules& rules, node::SnapshotWriter& writer) {
  const std::uint64_t value_bytes = bytes_to_move(part.items, rules);
  const std::string name = part.name.text();
  const std::uint16_t version =
      value_bytes != 0 || rules.protects_all_parts() ? version_with_values(rules) : part_file_version;
  BlockWriter out(writer, name, version);
  if (version != part_file_version) out.number(value_bytes);
  std::vector<std::uint32_t> checksums;
  std::uint64_t revision = part.name.first;
  for (const CowMap::Item* item : part.items.all()) {
    out.number(item->revision() - revision);
    revision = item->revision();
    write_record(*item, value_bytes == 0 ? nullptr : &checksums, out);
    out.end_record();
    if (value_bytes == 0 && rules.disk != nullptr && item->large() != nullptr) item->large()->leave_buffer();
  }
  if (Result<> written = out.end(); !written) return written;
  if (value_bytes == 0) {
    out.append_parity();
    return out.end();
  }

  const std::uint64_t begin = out.size();
  const std::uint64_t first_covered = out.begin_values();
  for (auto rest = part.items.all(); !rest.empty();) {
    if (Result<> copied = copy_some_values(rest, out); !copied) return copied;
  }
  out.append_parity();
  const Covered covered{first_covered, out.size()};
  writer.open_part_later(name, [disk = rules.disk, name, begin, covered, items = std::move(part.items),
                                checksums = std::move(checksums)](std::shared_ptr<const node::OpenPart> opened) {
    const auto file = std::make_shared<const ValueFile>(disk, name, std::move(opened), covered);
    std::uint64_t offset = begin;
    auto checksum = checksums.begin();
    for (const CowMap::Item* item : items.all()) {
      if (item->large() == nullptr) continue;
      move_value(*item, {file, offset, item->large()->size(), *checksum++});
      offset += item->value_size();
    }
  });
  return out.end();
}

}  // namespace

std::optional<std::uint64_t> first_change_of(const VersionedMap& values) {
  if (!values.has_history()) return std::nullopt;
  return kv::number_of(std::max<kv::Revision>(values.compacted(), 1));
}

Result<> write_part_files(VersionedMap values, const PartRules& rules, node::SnapshotWriter& writer) {
  std::vector<NewPart> fresh;
  {
    const VersionedMap here = std::move(values);
    const std::vector<PartRecord> records = records_of(here, rules);
    const PartPlan plan = plan_parts(records, rules, here.has_had_large_values(), writer);
    const std::uint16_t version = rules.disk == nullptr ? part_file_version : version_with_values(rules);
    if (Result<> written = write_table(here, plan.parts, version, writer); !written) return written;
    if (rules.disk != nullptr) rules.disk->set_waste(plan.leaves_waste);
    for (const PlannedPart& part : plan.parts) {
      if (part.is_shared) continue;
      HeldItems& items = fresh.emplace_back(NewPart{part.name, {}}).items;
      for (const PartRecord& record : part.records) {
        CowMap::Item::hold(record.item);
        items.add(record.item);
      }
    }
  }
  for (NewPart& part : fresh) {
    if (Result<> written = write_part(std::move(part), rules, writer); !written) return written;
  }
  return {};
}

}  // namespace zraft::machines
