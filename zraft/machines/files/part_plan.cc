// SPDX-License-Identifier: Apache-2.0
//
// See part_plan.h. The records are first divided into runs: one for each earlier part, and one for each gap.
#include "zraft/machines/files/part_plan.h"

#include <algorithm>
#include <charconv>
#include <utility>
#include <variant>

namespace zraft::machines {
namespace {

using PartRecords = std::span<const PartRecord>;

constexpr std::size_t name_digits = 16;
constexpr std::uint64_t record_overhead = 10;  // the usual bytes of a record in a part, besides key and value
// the usual bytes of a record's entry in the file `table`, besides the key
constexpr std::uint64_t listing_overhead = 2;
constexpr std::uint64_t small_parts_in_one = 4;
constexpr std::uint64_t waste_divisor = 2;
constexpr std::uint64_t tidy_waste_divisor = 20;
constexpr std::uint64_t wasted_share_of_free_disk = 8;

struct Run {
  PartRecords records;
  std::uint64_t bytes = 0;  // the size that `records` would have if they were written to a new part
  // The part of the previous snapshot that holds these records and is reused. Nullopt if they are written anew.
  std::optional<PartName> shared = {};
  std::uint64_t waste = 0;  // the bytes of obsolete records in the reused part
};

std::string digits_of(std::uint64_t number) {
  std::string digits(name_digits, '0');
  for (std::size_t at = name_digits; number != 0; number >>= 4) digits[--at] = "0123456789abcdef"[number & 15];
  return digits;
}

std::uint64_t bytes_of(const PartRecord& record) {
  return record_overhead + record.item->key().size() + record.item->value_size();
}

Run written_run(PartRecords records) {
  Run run{.records = records};
  for (const PartRecord& record : records) run.bytes += bytes_of(record);
  return run;
}

// Decides whether to reuse the part `name` of the previous snapshot, and returns the decision as a Run. `records` are
// the part's live records. `size` is the part's file size, without the parity block if every part has one.
Run run_of_part(PartRecords records, PartName name, std::uint64_t size) {
  if (records.size() == name.records) return {.records = records, .bytes = size, .shared = name};
  Run run{.records = records};
  std::uint64_t listing = 0;
  for (const PartRecord& record : records) {
    run.bytes += bytes_of(record);
    listing += listing_overhead + record.item->key().size();
  }
  // Rule 1 of part_plan.h: rewrites the part if listing its live records in the file `table` takes too much space.
  if (listing * 2 > run.bytes) return run;
  run.shared = name;
  run.waste = size - std::min(size, run.bytes);
  return run;
}

std::vector<Run> runs_of(PartRecords rest, const std::vector<node::SnapshotPart>& earlier, const PartRules& rules) {
  const std::uint64_t overhead = rules.protects_all_parts() ? parity_bytes : 0;
  std::vector<Run> runs;
  std::optional<std::uint64_t> covered;  // the last revision of the earlier parts that the loop has accepted so far
  for (const node::SnapshotPart& part : earlier) {
    const std::optional<PartName> name = PartName::parse(part.name);
    if (!name || (covered && name->first <= *covered)) continue;
    const auto begin = std::ranges::lower_bound(rest, name->first, {}, &PartRecord::revision);
    const auto end = std::ranges::upper_bound(begin, rest.end(), name->last, {}, &PartRecord::revision);
    if (begin == end || std::cmp_greater(end - begin, name->records)) continue;
    if (begin != rest.begin()) runs.push_back(written_run({rest.begin(), begin}));
    runs.push_back(run_of_part({begin, end}, *name, part.size - std::min(part.size, overhead)));
    rest = {end, rest.end()};
    covered = name->last;
  }
  if (!rest.empty()) runs.push_back(written_run(rest));
  return runs;
}

// True if the store reads the run's large values from the run's part, or if they are too few to move to disk. Otherwise
// the part must be rewritten (rule 5 of part_plan.h). The large values of a part always move to disk together, so it is
// enough to check the first value that is on disk.
bool is_read_by_store(const Run& run, const PartRules& rules) {
  std::uint64_t in_memory = 0;
  for (const PartRecord& record : run.records) {
    if (record.item->large() == nullptr) continue;
    const std::variant<Piece, ValuePlace> found = record.item->large()->find();
    const auto* place = std::get_if<ValuePlace>(&found);
    if (place != nullptr) return place->file->name() == run.shared.value_or(PartName{}).text();
    in_memory += record.item->value_size();
    if (in_memory >= rules.values_worth_a_file()) return false;
  }
  return true;
}

// Limits the disk space of obsolete records (rule 2 of part_plan.h) by marking the emptiest parts for rewriting.
// Returns true if some parts were marked and the next snapshot must rewrite still more.
bool limit_waste(std::vector<Run>& runs, const PartRules& rules, std::uint64_t free_bytes) {
  std::uint64_t bytes = 0;
  std::uint64_t written = 0;
  std::uint64_t waste = 0;
  std::vector<Run*> wasteful;
  for (Run& run : runs) {
    bytes += run.bytes;
    written += run.shared ? 0 : run.bytes;
    waste += run.waste;
    if (run.waste != 0) wasteful.push_back(&run);
  }
  const std::uint64_t spare_bytes = free_bytes - std::min(free_bytes, written);
  const std::uint64_t enough = rules.disk == nullptr || rules.is_tidy ? UINT64_MAX : 2 * written + rules.part_bytes;
  std::ranges::sort(wasteful, {}, [](const Run* run) {
    return std::pair(run->bytes * 1024 / (run->bytes + run->waste), run->records.front().revision);
  });
  const std::uint64_t allowed = std::clamp(rules.is_tidy ? 0 : spare_bytes / wasted_share_of_free_disk,
                                           bytes / tidy_waste_divisor, bytes / waste_divisor);
  std::uint64_t rewritten = 0;
  for (Run* run : wasteful) {
    if (waste <= allowed || rewritten >= enough) break;
    if (rewritten + run->bytes > (rewritten == 0 ? spare_bytes / 8 * 7 : spare_bytes / 2)) continue;
    rewritten += run->bytes;
    waste -= run->waste;
    run->shared.reset();
  }
  return waste > allowed && rewritten != 0;
}

// Joins neighbouring runs of records if both must be written anyway, or if both are small (rule 3 of part_plan.h).
// Small runs are joined only if the earlier is at most twice as large as the later. Without that condition, a store
// with few writes would rewrite its newest part in every snapshot, just to add a few records.
std::vector<Run> joined(const std::vector<Run>& runs, std::uint64_t small_bytes) {
  std::vector<Run> result;
  for (Run run : runs) {
    for (; !result.empty(); result.pop_back()) {
      const Run& before = result.back();
      const bool are_small = before.bytes + run.bytes <= small_bytes && before.bytes <= run.bytes * 2;
      if (!are_small && (before.shared || run.shared)) break;
      run = {.records = {before.records.begin(), run.records.end()}, .bytes = before.bytes + run.bytes};
    }
    result.push_back(run);
  }
  return result;
}

// Cuts a run of records into parts of about the same size, without splitting a revision. Since group version 11, a long
// run is instead cut after every `part_bytes`, so that the cuts do not depend on the run's length. Members that import
// the same data then write identical first parts, even if their logs differ in length.
void cut_run(const Run& run, const PartRules& rules, std::vector<PlannedPart>& parts) {
  const std::uint64_t part_bytes = std::max<std::size_t>(rules.part_bytes, 1);
  const bool is_long = rules.disk != nullptr && run.bytes >= 2 * part_bytes;
  const std::uint64_t wanted = is_long ? part_bytes : run.bytes / (run.bytes / part_bytes + 1) + 1;
  for (PartRecords rest = run.records; !rest.empty();) {
    std::size_t count = 0;
    for (std::uint64_t bytes = 0; count < rest.size() && bytes < wanted; ++count) bytes += bytes_of(rest[count]);
    while (count < rest.size() && rest[count].revision == rest[count - 1].revision) ++count;
    parts.push_back({.name = {.first = rest.front().revision, .last = rest[count - 1].revision, .records = count},
                     .records = rest.first(count)});
    rest = rest.subspan(count);
  }
}

}  // namespace

std::string PartName::text() const {
  return std::string(node::snapshot_part_prefix) + digits_of(first) + "-" + digits_of(last) + "-" + digits_of(records);
}

std::optional<PartName> PartName::parse(std::string_view text) {
  PartName name;
  std::size_t at = node::snapshot_part_prefix.size();
  for (std::uint64_t* number : {&name.first, &name.last, &name.records}) {
    if (text.size() < at + name_digits) return std::nullopt;
    const std::string_view digits = text.substr(at, name_digits);
    std::from_chars(digits.data(), digits.data() + digits.size(), *number, 16);
    at += name_digits + 1;
  }
  return name.text() == text ? std::optional(name) : std::nullopt;
}

std::vector<PartRecord> records_of(const VersionedMap& values, const PartRules& rules) {
  std::vector<PartRecord> records;
  records.reserve(values.now().size() + values.changes());
  const auto add_item = [&records](const CowMap::Item& item) {
    records.push_back({.revision = item.revision(), .item = &item});
    return true;
  };
  if (values.has_history()) {
    rules.disk == nullptr ? values.visit_first_state(add_item) : values.visit_lasting_state(add_item);
  } else {
    values.visit({{}, kv::no_end}, 1, add_item);
  }
  std::ranges::sort(records, [](const PartRecord& a, const PartRecord& b) {
    return a.revision != b.revision ? a.revision < b.revision : a.item->key() < b.item->key();
  });
  values.visit_changes(values.compacted(), [&records](const ChangeLog::Change& change) {
    records.push_back({.revision = change.revision, .item = change.now});
    return true;
  });
  return records;
}

PartPlan plan_parts(PartRecords records, const PartRules& rules, bool has_large_values, node::SnapshotWriter& writer) {
  std::vector<Run> runs = runs_of(records, writer.earlier_parts(), rules);
  for (Run& run : runs) {
    if (rules.disk != nullptr && has_large_values && run.shared && !is_read_by_store(run, rules))
      run = written_run(run.records);
  }
  const std::uint64_t free_bytes = rules.disk == nullptr ? UINT64_MAX : writer.free_disk_space();
  const bool leaves_waste = limit_waste(runs, rules, free_bytes);
  // A store with large values joins only very small parts. Such a store takes a snapshot every few MiB, so joining
  // larger parts would rewrite the same records too often.
  const bool is_frequent = rules.disk != nullptr && has_large_values;
  const std::uint64_t small_bytes = rules.part_bytes / small_parts_in_one / (is_frequent ? small_parts_in_one : 1);
  runs = joined(runs, std::min(small_bytes, free_bytes / small_parts_in_one));
  for (Run& run : runs) {
    // If the writer cannot reuse the previous snapshot's file, its records are written again (rule 4 of part_plan.h).
    if (run.shared && !writer.share(run.shared->text())) run = written_run(run.records);
  }
  std::vector<PlannedPart> parts;
  for (const Run& run : joined(runs, 0)) {
    if (run.shared) {
      parts.push_back({.name = *run.shared, .records = run.records, .is_shared = true});
    } else {
      cut_run(run, rules, parts);
    }
  }
  return {std::move(parts), leaves_waste};
}

}  // namespace zraft::machines
