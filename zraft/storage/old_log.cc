// SPDX-License-Identifier: Apache-2.0
//
// See old_log.h.
#include "zraft/storage/old_log.h"

#include <algorithm>
#include <iterator>
#include <variant>

#include "zraft/base/checksum.h"
#include "zraft/storage/directory.h"
#include "zraft/storage/segment.h"

namespace zraft::storage {
namespace {

constexpr std::uint64_t passed_at_once = std::uint64_t{32} << 20;
// A new Stretch begins after about this many bytes of a segment, which limits the scan to find one entry.
constexpr std::uint64_t stretch_bytes = std::uint64_t{256} << 10;
// The most bytes of log to scan for old entries, per byte of state. Beyond that, a lagging member gets a snapshot. The
// factor is above 1 because scanning a byte costs less than sending and restoring one. The scanned bytes include the
// entries of other groups.
constexpr std::uint64_t passed_for_state_byte = 4;

std::unexpected<Error> entries_are_gone() { return fail(Code::not_found, "the log on the disk does not reach back"); }
std::unexpected<Error> state_is_smaller() { return fail(Code::too_large, "the state is smaller than what it lacks"); }

}  // namespace

Result<std::optional<OldLog::Found>> OldLog::read(const Wanted& wanted) {
  Result<std::optional<Found>> found = read_some(wanted);
  file_.reset();  // closes the segment, because a removed file keeps its disk space while it is open
  return found;
}

Result<std::optional<OldLog::Found>> OldLog::read_some(const Wanted& wanted) {
  const raft::Index bound = wanted.bound.index;
  if (!begun_for_ || bound < std::min(*begun_for_, first_known())) {
    if (Result<> begun = begin(wanted); !begun) return fail(begun);
  }
  if (verified_ <= bound) {
    const Result<bool> is_there = pass_on_to(wanted);
    if (!is_there) return fail(is_there);
    if (!*is_there) return std::nullopt;
  }
  if (bound < first_known()) return entries_are_gone();
  const raft::Index previous = last_within(wanted.bound);
  Found found{.previous = {.term = term_at(previous).value_or(raft::Term{}), .index = previous}, .entries = {}};
  std::size_t bytes = 0;
  for (raft::Index index = next(previous); index <= verified_; index = next(found.entries.back().last().index)) {
    if (Result<> taken = take_more(index); !taken) return fail(taken);
    bytes += ready_.front().size();
    if (!found.entries.empty() && bytes > wanted.message_bytes) break;
    found.entries.push_back(std::move(ready_.front()));
    ready_.pop_front();
  }
  return found;
}

// --- files ---

// Opens a segment. An old segment may at any time be renamed to a spare file that awaits reuse. So the segment's name
// is tried first, and then the spare name. The opposite order would miss a file that is renamed between the two tries.
Result<> OldLog::open(std::uint64_t segment) {
  if (file_ != nullptr && file_number_ == segment) return {};
  const std::string spare = join(source_.directory, spare_name(segment));
  auto opened = files_.open(join(source_.directory, segment_name(segment)), OpenMode::read);
  if (!opened) opened = files_.open(spare, OpenMode::read);
  if (!opened) return files_.exists(spare).value_or(true) ? fail(opened) : entries_are_gone();
  file_ = std::move(*opened);
  file_number_ = segment;
  return {};
}

Result<std::optional<OldLog::Batch>> OldLog::batch_at(Cursor& cursor) {
  const Place place = cursor.place;
  if (Result<> opened = open(place.segment); !opened) return fail(opened);
  Result<Bytes> bytes = file_->read(place.offset, block_size);
  if (!bytes) return fail(bytes);
  const Result<BatchHeader> header = decode_batch_header(*bytes);
  if (!header || !header->stands_at(source_.directory_id, place.segment, place.offset)) return std::nullopt;
  if (header->extent() > block_size && header->extent() <= segment_size_max) {
    bytes = file_->read(place.offset, header->extent());
    if (!bytes) return fail(bytes);
  }
  const auto owner = std::make_shared<const Bytes>(std::move(*bytes));
  const BytesView body = BytesView(*owner).substr(std::min(batch_header_size, owner->size()), header->body_length);
  if (cursor.chain.value_or(header->chain) != header->chain || crc32c(body) != header->body_checksum) {
    return std::nullopt;
  }
  auto items = decode_items(owner, body, header->item_count);
  if (!items) return fail(items);
  std::erase_if(*items, [this](const Item& item) { return item.group != group_; });
  cursor = {.place = {.segment = place.segment, .offset = place.offset + header->extent()}, .chain = header->checksum};
  return Batch{.place = place, .size = header->extent(), .items = std::move(*items)};
}

// Reads the batch at the cursor. If there is no valid batch, assumes that the segment has ended, and reads the first
// batch of the next segment. If the cause was damage instead, that read fails, because each batch holds the checksum of
// the previous batch.
Result<OldLog::Batch> OldLog::next_batch(Cursor& cursor) {
  const std::uint64_t segment = cursor.place.segment;
  auto batch = batch_at(cursor);
  if (batch && !*batch && cursor.chain) {
    cursor.place = {.segment = segment + 1};
    batch = batch_at(cursor);
  }
  if (!batch) return fail(batch);
  if (std::optional<Batch>& found = *batch) return std::move(*found);
  return fail(Code::corrupt, "the old segment " + segment_name(segment) + " is damaged, or was used again");
}

// --- the first pass ---

// Finds the segment at which the scan begins. Each segment starts with a record of the group's last index so far, and
// later entries are in that segment or a newer one. So the scan begins at the newest segment whose recorded index is
// below `wanted.bound`.
Result<> OldLog::begin(const Wanted& wanted) {
  const auto names = files_.list(source_.directory);
  if (!names) return fail(names);
  std::uint64_t segment = 0;
  for (const std::string& name : *names) segment = std::max(segment, parse_segment_name(name).value_or(0));
  std::uint64_t to_pass = 0;
  raft::Index last;
  for (bool is_used = false; segment > 0; --segment) {
    Cursor cursor{.place = {.segment = segment}, .chain = std::nullopt};
    const auto batch = batch_at(cursor);
    if (!batch) return fail(batch);
    const std::optional<Batch>& first = *batch;
    if (!first && is_used) return entries_are_gone();
    if (!first) continue;  // the segment was preallocated and is not used yet
    is_used = true;
    const auto* carry = first->items.empty() ? nullptr : std::get_if<CarryItem>(&first->items.front().body);
    last = carry == nullptr ? raft::Index{} : carry->last;
    if (carry == nullptr || last < wanted.bound.index) break;
    if (last < wanted.base.index) to_pass += source_.segment_size;
    if (to_pass / passed_for_state_byte > wanted.state_bytes) return state_is_smaller();
  }
  begun_for_ = wanted.bound.index;
  passed_ = {.place = {.segment = segment}, .chain = std::nullopt};
  begin_after({.term = {}, .index = last});
  before_.reset();
  return {};
}

void OldLog::begin_after(raft::Position base) {
  before_ = base;
  first_ = next(base.index);
  last_ = base.index;
  verified_ = {};
  stretches_.clear();
  next_ = {};
  ready_.clear();
}

// Scans more of the log, and notes only the terms and file offsets of the entries. Returns true when the scan has
// reached `wanted.base`, or false after `passed_at_once` bytes.
Result<bool> OldLog::pass_on_to(const Wanted& wanted) {
  for (std::uint64_t bytes = 0; term_at(wanted.base.index) != wanted.base.term;) {
    if (bytes >= passed_at_once) return false;
    const Result<Batch> batch = next_batch(passed_);
    if (!batch) return fail(batch);
    bytes += batch->size;
    for (const Item& item : batch->items) {
      if (Result<> noted = note(item, batch->place); !noted) return fail(noted);
    }
    if (wanted.bound.index < first_known() && before_) return entries_are_gone();
    const Stretch* const from = stretch_of(next(wanted.bound.index));
    if (from != nullptr && bytes_ - from->bytes_before > wanted.state_bytes) return state_is_smaller();
  }
  verified_ = wanted.base.index;
  return true;
}

Result<> OldLog::note(const Item& item, Place place) {
  if (const auto* entries = std::get_if<EntriesItem>(&item.body)) {
    for (const raft::Record& record : entries->records) {
      if (Result<> noted = note(record, place); !noted) return noted;
    }
  } else if (const auto* cut = std::get_if<TruncateItem>(&item.body); cut != nullptr && cut->from <= last_) {
    while (!stretches_.empty() && cut->from <= stretches_.back().first.index) stretches_.pop_back();
    if (cut->from < first_) before_.reset();
    first_ = std::min(first_, cut->from);
    last_ = cut->from - 1;
  } else if (const auto* start = std::get_if<GroupStartItem>(&item.body)) {
    begin_after(start->base.last);
  } else if (const auto* mark = std::get_if<MarkItem>(&item.body)) {
    // A MarkItem sets a new base of the log, the entry after which the log begins. If that base does not match the
    // entries scanned so far, forget them: a snapshot from another member may replace entries that were never
    // committed.
    const raft::Position base = mark->base.last;
    if (last_ < base.index || term_at(base.index).value_or(base.term) != base.term) begin_after(base);
  }
  return {};
}

Result<> OldLog::note(const raft::Record& record, Place place) {
  if (record.index() != next(last_)) return fail(Code::corrupt, "the old entries have a gap");
  const auto is_continued = [&](const Stretch& last) {
    return last.first.term == record.term() && last.place.segment == place.segment &&
           place.offset < last.place.offset + stretch_bytes;
  };
  if (stretches_.empty() || !is_continued(stretches_.back())) {
    stretches_.push_back({.first = record.position(), .place = place, .bytes_before = bytes_});
  }
  last_ = record.last().index;
  bytes_ += record.size();
  return {};
}

// --- lookups in the notes of the first pass ---

const OldLog::Stretch* OldLog::stretch_of(raft::Index index) const {
  const auto after =
      std::ranges::upper_bound(stretches_, index, {}, [](const Stretch& one) { return one.first.index; });
  return after == stretches_.begin() || last_ < index ? nullptr : &*std::prev(after);
}

std::optional<raft::Term> OldLog::term_at(raft::Index index) const {
  if (before_ && before_->index == index) return before_->term;
  const Stretch* const stretch = stretch_of(index);
  return stretch == nullptr ? std::nullopt : std::optional(stretch->first.term);
}

// Returns the index of the last entry whose index and term are both at most those of `bound`. Returns first_known() if
// all scanned entries have higher terms. In that case the lagging member rejects the append, and the leader reads again
// with an earlier bound.
raft::Index OldLog::last_within(raft::Position bound) const {
  raft::Index index = bound.index;
  for (const Stretch* at = stretch_of(index); at != nullptr && bound.term < at->first.term; at = stretch_of(index)) {
    index = at->first.index - 1;
  }
  return std::max(index, first_known());
}

// --- the second pass ---

// Reads batches until the entry `wanted` is at the front of `ready_`. Requires: pass_on_to() has scanned that entry,
// and it is not after `verified_`.
Result<> OldLog::take_more(raft::Index wanted) {
  if (!ready_.empty() && ready_.front().index() == wanted) return {};
  // Seek to `wanted`, unless this read continues exactly where the last one ended. A read that ends at `verified_` may
  // skip the later entries of its batch, so it sets `next_` to 0 to force this seek.
  if (!ready_.empty() || next_ != wanted) taken_ = {.place = stretch_of(wanted)->place, .chain = std::nullopt};
  ready_.clear();
  next_ = wanted;
  while (ready_.empty()) {
    const Result<Batch> batch = next_batch(taken_);
    if (!batch) return fail(batch);
    for (const Item& item : batch->items) {
      const auto* entries = std::get_if<EntriesItem>(&item.body);
      if (entries == nullptr) continue;
      for (const raft::Record& record : entries->records) {
        if (next_ < record.index() || record.last().index < next_ || term_at(next_) != record.term()) continue;
        // Take only the committed entries of the record. A later leader may have replaced the record's last entries.
        const raft::Index last = last_within({record.term(), std::min(record.last().index, verified_)});
        // alone() gives the entries their own buffer, so that a small entry does not keep a large batch in memory.
        ready_.push_back(record.part(next_, last).alone());
        next_ = last == verified_ ? raft::Index{} : next(last);
      }
    }
  }
  return {};
}

}  // namespace zraft::storage
