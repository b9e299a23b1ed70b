// SPDX-License-Identifier: Apache-2.0
//
// See log_writer.h. `pump` decides what to do next.
#include "zraft/storage/log_writer.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/storage/directory.h"

namespace zraft::storage {
namespace {

using Kind = LogWriter::Unit::Kind;

constexpr std::uint64_t reserved_part = 4;  // a quarter of a segment
constexpr std::size_t in_order_bytes_max = std::size_t{256} << 10;  // a shorter queue is not worth sorting
constexpr std::uint64_t segments_for_deletions = 2;

void must(const Result<>& result) { CHECK(result.has_value(), result.error().text); }

std::size_t base_size(const raft::SnapshotMeta& base) {
  Bytes encoded;
  encode_base(base, encoded);
  return encoded.size();
}

std::size_t entry_cost(const raft::Record& record) { return item_header_size + record.size(); }

bool is_whole(const LogWriter::Unit& unit) { return unit.kind == Kind::start || unit.is_whole; }

// The size of the items that must be in one batch before the entries. For the start of a group: all its items.
std::size_t head_cost(const LogWriter::Unit& unit) {
  std::size_t cost = 0;
  if (unit.kind != Kind::write) cost += item_header_size + base_size(unit.base);
  if (unit.write.hard_state) cost += item_header_size + 16;
  if (unit.write.truncate_from) cost += item_header_size + 8;
  if (unit.write.base) cost += item_header_size + base_size(*unit.write.base);
  if (is_whole(unit)) {
    for (const raft::Record& record : unit.write.entries) cost += entry_cost(record);
  }
  return cost;
}

}  // namespace

LogWriter::LogWriter(node::Loop& loop, Options options, LogIndex log_index, std::deque<ClosedSegment> closed,
                     Segment current, Tail tail, std::unique_ptr<SegmentPool> pool, std::unique_ptr<SyncedMark> mark)
    : loop_(loop),
      options_(std::move(options)),
      log_index_(std::move(log_index)),
      closed_(std::move(closed)),
      current_(std::move(current)),
      tail_(tail),
      pool_(std::move(pool)),
      mark_(std::move(mark)) {
  pool_->on_short([this] {
    pool_->release_before(unneeded_before_);
    tell_pinned();
  });
  state_.last_issue = loop_.now();
  damaged_before_ = closed_.empty() ? current_.number : closed_.front().number;
  release();
  mark_when_idle();
}

LogWriter::~LogWriter() { loop_.cancel(idle_timer_); }

void LogWriter::submit(Unit unit) {
  unit.size = head_cost(unit);
  if (!is_whole(unit)) {
    for (const raft::Record& record : unit.write.entries) unit.size += entry_cost(record);
  }
  if (unit.is_whole) rewritten_at_[unit.group] = fresh_bytes_;
  if (unit.kind == Kind::end) rewritten_at_.erase(unit.group);
  unit.since = loop_.turn_time();
  const bool is_behind = !backlog_.empty() || queued_bytes_ > in_order_bytes_max;
  queued_bytes_ += unit.size;
  // A unit without entries, such as a vote, has the cost 0, so it does not wait for the entries of other groups.
  const Flow flow{.group = unit.group.value};
  const std::size_t cost = unit.write.entries.empty() ? 0 : unit.size;
  is_behind ? backlog_.push(flow, cost, std::move(unit)) : queue_.push_back(std::move(unit));
  pump_soon();
}

bool LogWriter::has(raft::GroupId group) const {
  bool is_started = log_index_.has(group);
  const auto follow = [&](const Unit& unit) {
    if (unit.group == group && unit.kind != Kind::write) is_started = unit.kind == Kind::start;
  };
  std::ranges::for_each(queue_, follow);
  std::ranges::for_each(backlog_.items(), follow);
  return is_started;
}

bool LogWriter::has_room(std::size_t bytes) const { return has_free(bytes + current_.size / reserved_part); }

bool LogWriter::has_room_in_reserve(std::size_t bytes) const {
  return has_free(bytes + current_.size / reserved_part / 2);
}

bool LogWriter::has_free(std::uint64_t bytes) const {
  const std::uint64_t ahead = pool_->room();
  if (ahead == SegmentPool::unlimited) return true;
  const bool fits = queued_bytes_ + bytes <= room() + ahead;
  if (!fits) pool_->measure();
  return fits;
}

// Spare segments do not help a snapshot, so only the free disk counts for `bytes`. Snapshots take space between two
// segments, so the pool measures again when the end is near.
bool LogWriter::has_room_to_grow(std::size_t bytes) const {
  const std::uint64_t deletions = segments_for_deletions * pool_->segment_size();
  if (pool_->left() / 4 < bytes + deletions) pool_->measure();
  return pool_->lacks_descriptors() || (bytes <= pool_->left() && has_room(deletions));
}

// A rewrite fills segments too, which makes the entries of other groups old. So it is repeated only after as many fresh
// bytes. Otherwise some large groups would rewrite their entries in turn, for ever.
bool LogWriter::is_worth_rewriting(raft::GroupId id, std::size_t bytes) const {
  const auto group = log_index_.groups().find(id);
  if (group == log_index_.groups().end() || group->second.held.empty() || group->second.keeps_damaged()) return false;
  const std::uint64_t oldest = group->second.held.front().first;
  if (oldest < damaged_before_) return true;
  const auto last = rewritten_at_.find(id);
  if (last != rewritten_at_.end() && fresh_bytes_ - last->second < bytes) return false;
  return bytes <= (current_.number - oldest) * pool_->segment_size() / 2;
}

// Runs at the end of the current turn of the loop, so that the writes of all groups in one turn form one batch.
void LogWriter::pump_soon() {
  if (state_.is_busy || std::exchange(state_.is_pump_posted, true)) return;
  loop_.post([this, watch = lifetime_.watch()] {
    if (watch.is_over()) return;
    state_.is_pump_posted = false;
    pump();
  });
}

void LogWriter::pump() {
  if (state_.is_busy) return;
  if (error_) return fail_all();
  if (queue_.empty()) return mark_when_idle();
  Batch batch;
  if (state_.must_carry) log_index_.carry(batch.items);
  fill(batch);
  if (!batch.is_begun) return next_segment();
  issue(std::move(batch));
}

std::uint64_t LogWriter::room() const { return current_.size - tail_.offset; }

void LogWriter::fill(Batch& batch) {
  if (room() < block_size) return;
  while (!queue_.empty() && place(batch, queue_.front())) {
    queued_bytes_ -= queue_.front().size;
    batch.whole.push_back(std::move(queue_.front()));
    queue_.pop_front();
    if (queue_.empty() && !backlog_.empty()) queue_.push_back(backlog_.pop_front());
  }
}

// Adds as much of the unit as fits. Returns true if the unit is complete.
bool LogWriter::place(Batch& batch, Unit& unit) {
  const auto fits = [&](std::size_t cost) {
    const std::size_t size = batch.items.size() + cost;
    return batch_header_size + size <= room() && (!batch.is_begun || size <= options_.batch_bytes_max);
  };
  if (!unit.is_begun) {
    if (unit.kind != Kind::start && !log_index_.has(unit.group)) {
      unit.refusal = Error{Code::stopped, name_of(unit.group) + " is no longer in this log"};
      return batch.is_begun = true;
    }
    if (!fits(head_cost(unit))) return false;
    place_head(batch, unit);
    unit.is_begun = true;
  }
  batch.is_fresh = batch.is_fresh || !unit.is_whole;
  if (unit.is_whole) batch.rewritten += unit.size;
  const auto rest = std::span(unit.write.entries).subspan(unit.placed);
  std::size_t count = 0;
  for (std::size_t size = 0; count < rest.size() && fits(size + entry_cost(rest[count])); ++count) {
    size += count == 0 ? entry_cost(rest[count]) : rest[count].size();
    batch.is_begun = true;
  }
  place_entries(batch, unit.group, rest.first(count));
  unit.placed += count;
  batch.durable = batch.durable || (unit.durable && count > 0);
  return count == rest.size();
}

void LogWriter::place_head(Batch& batch, Unit& unit) {
  batch.is_begun = true;
  batch.durable = batch.durable || unit.durable || unit.write.hard_state;
  switch (unit.kind) {
    case Kind::write: break;
    case Kind::start:
      must(log_index_.start(unit.group, unit.base));
      batch.items.group_start(unit.group, unit.base);
      break;
    case Kind::end:
      must(log_index_.end(unit.group));
      batch.items.group_end(unit.group);
      batch.frees = true;
      break;
  }
  // The term comes before its entries, because a batch can end between them.
  if (unit.write.hard_state) {
    must(log_index_.set(unit.group, *unit.write.hard_state));
    batch.items.hard_state(unit.group, *unit.write.hard_state);
  }
  if (unit.write.truncate_from) {
    must(log_index_.truncate(unit.group, *unit.write.truncate_from));
    batch.items.truncate(unit.group, *unit.write.truncate_from);
  }
  if (unit.write.base) {
    must(log_index_.mark(unit.group, *unit.write.base));
    batch.items.mark(unit.group, *unit.write.base);
    batch.frees = true;
  }
  if (!is_whole(unit)) return;
  batch.frees = true;
  place_entries(batch, unit.group, unit.write.entries);
  unit.placed = unit.write.entries.size();
}

void LogWriter::place_entries(Batch& batch, raft::GroupId group, std::span<const raft::Record> records) {
  if (records.empty()) return;
  raft::Index index = records.front().index();
  for (const raft::Record& record : records) {
    CHECK(record.is_intact(), "an entry has changed in memory: check the memory of this machine");
    CHECK(record.index() == std::exchange(index, index + record.count()), "the entries of a write have a gap");
    batch.items.entry(group, record);
  }
  must(log_index_.append(group, current_.number, records.front().index(), raft::count_entries(records)));
}

void LogWriter::issue(Batch batch) {
  // The first batch of a segment contains the state of every group. Old segments are removed because of it, or because
  // of a snapshot mark. So such a batch must be durable.
  const bool frees = std::exchange(state_.must_carry, false) || batch.frees;
  const bool durable = batch.durable || frees;
  BatchHeader header{.directory = options_.directory_id,
                     .segment = current_.number,
                     .sequence = tail_.sequence + 1,
                     .synced_upto = tail_.durable,
                     .chain = tail_.chain,
                     .block = static_cast<std::uint32_t>(tail_.offset / block_size)};
  Pieces pieces = std::move(batch.items).finish(header);
  if (batch.is_fresh) fresh_bytes_ += header.extent() - std::min<std::uint64_t>(batch.rewritten, header.extent());
  const std::uint64_t offset = tail_.offset;
  tail_ = {.offset = offset + header.extent(),
           .sequence = header.sequence,
           .durable = tail_.durable,
           .claimed = header.synced_upto,
           .chain = header.checksum};
  state_.is_busy = true;
  state_.last_issue = loop_.now();
  current_.file->write(offset, std::move(pieces), durable,
                       [this, watch = lifetime_.watch(), units = std::move(batch.whole), durable,
                        frees](Result<> written) mutable {
                         if (!watch.is_over()) on_written(std::move(written), std::move(units), durable, frees);
                       });
}

void LogWriter::measure(const std::vector<Unit>& units, bool durable, Instant now) const {
  if (durable && options_.sync_times != nullptr) options_.sync_times->observe(now - state_.last_issue);
  if (options_.append_times == nullptr) return;
  for (const Unit& unit : units) options_.append_times->observe(now - unit.since);
}

void LogWriter::on_written(Result<> written, std::vector<Unit> units, bool durable, bool frees) {
  state_.is_busy = false;
  if (!written) {
    queue_.insert(queue_.begin(), std::move_iterator(units.begin()), std::move_iterator(units.end()));
    return poison(written.error());
  }
  if (durable) tail_.durable = tail_.sequence;
  const Instant now = loop_.now();
  measure(units, durable, now);
  mark_->note(now, tail_.durable);
  if (frees) release();
  pump();  // first, so that the disk works while the answers are sent
  const auto watch = lifetime_.watch();
  for (Unit& unit : units) {
    unit.done(unit.refusal ? Result<>(std::unexpected(*unit.refusal)) : Result<>());
    if (watch.is_over()) return;  // P87
  }
}

// A disk can lose its newest blocks although it confirmed them. If the mark that freed a segment is among them, the
// next start needs the segment again. So a whole segment is written between the mark and the removal, unless space is
// low or the segment is damaged.
void LogWriter::release() {
  unneeded_before_ = log_index_.first_needed(current_.number);
  while (!closed_.empty() && closed_.front().number < unneeded_before_) closed_.pop_front();
  pool_->release_before(pool_->is_low() ? unneeded_before_ : std::min(unneeded_before_, damaged_before_));
}

// The current segment has no space for the next item.
void LogWriter::next_segment() {
  state_.is_busy = true;
  if (tail_.durable < tail_.sequence) {
    current_.file->write(tail_.offset, {}, true, [this, watch = lifetime_.watch()](Result<> synced) {
      if (watch.is_over()) return;
      state_.is_busy = false;
      if (!synced) return poison(synced.error());
      tail_.durable = tail_.sequence;
      pump();
    });
    return;
  }
  BatchBuilder carry;
  log_index_.carry(carry);
  const Unit& unit = queue_.front();
  const std::size_t first = unit.is_begun ? entry_cost(unit.write.entries[unit.placed]) : head_cost(unit);
  const std::uint64_t size = first_batch_offset + round_to_block(batch_header_size + carry.size() + first);
  auto segment = pool_->take(size, [this, watch = lifetime_.watch()](Result<> made) {
    if (watch.is_over()) return;
    state_.is_busy = false;
    if (!made) return poison(made.error());
    next_segment();
  });
  if (segment) begin_segment(std::move(*segment));
}

void LogWriter::begin_segment(Segment segment) {
  CHECK(segment.number == current_.number + 1, "segment numbers must be consecutive");
  closed_.push_back({.number = current_.number, .sequence = tail_.sequence});
  current_ = std::move(segment);
  tail_.offset = first_batch_offset;
  // Everything in the index is durable here. See release().
  pool_->release_before(std::exchange(unneeded_at_start_, log_index_.first_needed(current_.number)));
  state_.must_carry = true;
  state_.is_busy = false;
  const auto watch = lifetime_.watch();
  pump();
  if (!watch.is_over()) tell_pinned();
}

// Posted, so that the writes it causes are queued after the waiting units. If disk space is low, all closed segments
// should be freed.
void LogWriter::tell_pinned() {
  if (!options_.on_pinned) return;
  const bool is_large = options_.segments_max > 0 && current_.number >= options_.segments_max;
  if (!is_large && !pool_->is_low()) return;
  const std::uint64_t oldest = pool_->is_low() ? current_.number : current_.number - options_.segments_max + 1;
  if (log_index_.first_needed(oldest) == oldest) return;
  loop_.post([this, watch = lifetime_.watch(), oldest] {
    if (!watch.is_over()) options_.on_pinned(log_index_.held_before(oldest));
  });
}

void LogWriter::free_damaged(std::uint64_t segment) {
  damaged_before_ = std::max(damaged_before_, segment + 1);
  if (options_.on_pinned) options_.on_pinned(log_index_.held_before(segment + 1));
}

void LogWriter::poison(const Error& error) {
  const char* what =
      error.code == Code::no_space
          ? "; the disk is full: free some space and restart this node. It acknowledges nothing until then"
          : "; the content of the disk is unknown: this node acknowledges nothing until it is restarted";
  error_ = Error{error.code == Code::no_space ? Code::no_space : Code::io,
                 "the log failed at " + join(options_.directory, segment_name(current_.number)) + ": " + error.text +
                     what};
  const auto watch = lifetime_.watch();
  fail_all();
  // Callers that do not wait for the log would not notice the failure otherwise.
  if (!watch.is_over() && options_.on_failed) options_.on_failed(*error_);
}

void LogWriter::fail_all() {
  std::deque<Unit> failed = std::exchange(queue_, {});
  std::ranges::move(backlog_.take_all(), std::back_inserter(failed));
  queued_bytes_ = 0;
  const auto watch = lifetime_.watch();
  const Error error = *error_;
  for (Unit& unit : failed) {
    unit.done(std::unexpected(error));
    if (watch.is_over()) return;
  }
}

void LogWriter::mark_when_idle() {
  const bool is_said = tail_.durable <= tail_.claimed || tail_.durable < tail_.sequence;
  if (is_said || idle_timer_ != node::TimerId{}) return;
  idle_timer_ = loop_.wake_at(state_.last_issue + options_.idle_mark_after, [this, watch = lifetime_.watch()] {
    if (watch.is_over()) return;
    idle_timer_ = {};
    if (state_.is_busy || error_ || !queue_.empty()) return;  // pump() calls this function again
    if (loop_.now() < state_.last_issue + options_.idle_mark_after) return mark_when_idle();
    if (room() >= block_size) issue(Batch{});
  });
}

}  // namespace zraft::storage
