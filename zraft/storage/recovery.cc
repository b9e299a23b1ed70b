// SPDX-License-Identifier: Apache-2.0
//
// Start-up: lists the files, finds the end of the log, and searches the data after it.
#include "zraft/storage/recovery.h"

#include <algorithm>
#include <utility>

#include "zraft/storage/log_reader.h"
#include "zraft/storage/synced_mark.h"
#include "zraft/storage/wal_format.h"

namespace zraft::storage {
namespace {

constexpr const char* what_to_do =
    ": the disk lost or changed acknowledged data. Nothing was changed. Restore the intact files, or remove "
    "this node from its groups and start it as a new one with an empty directory";

struct Names {
  std::vector<std::uint64_t> segments;  // ascending
  std::vector<std::uint64_t> spares;
};

// A batch header after the end of the log.
struct Stray {
  std::size_t segment;  // index in numbers_
  std::uint64_t offset;
  BatchHeader header;
};

class Recovery {
 public:
  // Reads the segments from `first` on as a complete log. `skips_unread`: an earlier one failed with an I/O error.
  Recovery(Files& files, std::string directory, const Identity& identity, bool only_looks, std::uint64_t first,
           bool skips_unread = false, Covered covered = nullptr, WillRun will_run = nullptr)
      : files_(files),
        directory_(std::move(directory)),
        identity_(identity),
        only_looks_(only_looks),
        first_(first),
        skips_unread_(skips_unread),
        covered_(std::move(covered)),
        will_run_(std::move(will_run)),
        reader_(identity.id) {}

  Result<RecoveredLog> run();
  Result<InspectedLog> look();
  Result<InspectedLog> look_up_to_damage();

  // The segment that could not be read, if the log was refused because of its content.
  [[nodiscard]] std::optional<std::uint64_t> damaged() const { return damaged_; }
  [[nodiscard]] bool has_gaps() const { return !reader_.gaps().empty(); }

 private:
  Result<Names> list();
  Result<> load(std::size_t which);
  Result<> open(std::size_t which);
  Result<> check_header(const Segment& segment, BytesView bytes) const;
  Result<> read();
  Result<> read_all();
  Result<> search_behind_the_end();
  void look_for_strays(std::size_t which, std::uint64_t offset);
  Result<> check_strays(std::size_t which);
  Result<> cut();
  Result<> drop_unused(RecoveredLog& log);
  Result<bool> find_lost_batches();
  Result<std::map<raft::GroupId, raft::Recovered>> take_groups(bool has_lost_batches);
  [[nodiscard]] Result<> check_gaps() const;
  void note_gaps(RecoveredLog& log);
  [[nodiscard]] std::string path(std::size_t which) const;
  [[nodiscard]] std::string end_of_log(std::size_t witness) const;

  Files& files_;
  const std::string directory_;
  const Identity identity_;
  const bool only_looks_;
  const std::uint64_t first_;
  const bool skips_unread_;
  const Covered covered_;
  const WillRun will_run_;
  std::uint64_t oldest_ = 0;                // the oldest segment file, read or not, from which on none is missing
  std::vector<std::uint64_t> before_a_gap_;  // the older ones
  std::optional<std::uint64_t> damaged_;
  LogReader reader_;
  std::vector<std::uint64_t> numbers_;
  std::vector<Segment> segments_;
  LoadedSegment loaded_;
  std::size_t last_ = 0;                       // the segment in which the log ends
  std::uint64_t offset_ = first_batch_offset;  // and the offset in it
  std::vector<Stray> strays_;
  std::vector<InspectedSegment> looked_at_;
  std::vector<std::string> story_;
};

std::string Recovery::path(std::size_t which) const { return join(directory_, segment_name(numbers_[which])); }

// The position of the missing batch: after the last valid one, or, if a later segment confirms it, possibly at the
// start of the next segment.
std::string Recovery::end_of_log(std::size_t witness) const {
  const bool is_full = offset_ >= segments_[last_].size;
  const std::string here = path(last_) + " at byte " + std::to_string(offset_);
  const std::string there = witness > last_ ? path(last_ + 1) + " at byte " + std::to_string(first_batch_offset) : "";
  if (is_full) return there;
  return there.empty() ? here : here + " or " + there;
}

Result<Names> Recovery::list() {
  auto entries = files_.list(directory_);
  if (!entries) return fail(entries);
  Names names;
  for (const std::string& entry : *entries) {
    if (const auto number = parse_segment_name(entry)) names.segments.push_back(*number);
    if (const auto number = parse_spare_name(entry)) names.spares.push_back(*number);
  }
  std::ranges::sort(names.segments);
  std::ranges::sort(names.spares);
  if (names.segments.empty()) {
    return fail(Code::corrupt, directory_ + " has an identity, but no segment of the log" + what_to_do);
  }
  oldest_ = names.segments.front();
  for (std::size_t i = 1; i < names.segments.size(); ++i) {
    if (names.segments[i] == names.segments[i - 1] + 1) continue;
    if (names.segments[i] > first_) {
      damaged_ = names.segments[i] - 1;
      const std::string missing = segment_name(names.segments[i - 1] + 1);
      return fail(Code::corrupt, join(directory_, missing) + " is missing" + what_to_do);
    }
    oldest_ = names.segments[i];
    before_a_gap_.assign(names.segments.begin(), names.segments.begin() + static_cast<std::ptrdiff_t>(i));
  }
  std::erase_if(names.segments, [this](std::uint64_t number) { return number < first_; });
  if (names.segments.empty()) return fail(Code::corrupt, directory_ + " has no segment after the damaged one");
  return names;
}

Result<> Recovery::check_header(const Segment& segment, BytesView bytes) const {
  const std::string file = join(directory_, segment_name(segment.number));
  auto header = decode_segment_header(bytes);
  if (!header && header.error().code == Code::unsupported) {
    return fail(Code::unsupported, file + ": " + header.error().text + "; nothing was changed");
  }
  if (!header) return fail(Code::corrupt, file + " at byte 0: " + header.error().text + what_to_do);
  if (header->directory != identity_.id) {
    return fail(Code::wrong_owner, file + " belongs to the directory with the id " + hex(header->directory) +
                                       ", but this one has the id " + hex(identity_.id) +
                                       ": move the files back to their directories");
  }
  if (header->segment != segment.number) {
    return fail(Code::corrupt, file + " has the header of segment " + std::to_string(header->segment) + what_to_do);
  }
  if (header->size != segment.size) {
    return fail(Code::corrupt, file + " has " + std::to_string(segment.size) + " bytes instead of " +
                                   std::to_string(header->size) + what_to_do);
  }
  return {};
}

Result<> Recovery::load(std::size_t which) {
  Result<> opened = open(which);
  if (!opened && (opened.error().code == Code::corrupt || opened.error().code == Code::io)) damaged_ = numbers_[which];
  return opened;
}

// Opens a segment and reads it completely. Syncs it first: after a process was killed, the cache can contain data that
// is not on disk, and data accepted here is treated as durable.
Result<> Recovery::open(std::size_t which) {
  if (segments_.size() == which) {
    auto file = files_.open(path(which), only_looks_ ? OpenMode::read : OpenMode::read_write);
    if (!file) return fail(file);
    if (!only_looks_) {
      if (auto synced = (*file)->sync(); !synced) return synced;
    }
    auto size = (*file)->size();
    if (!size) return fail(size);
    segments_.push_back({numbers_[which], *size, std::move(*file)});
  }
  Segment& segment = segments_[which];
  if (segment.size > segment_size_max) return fail(Code::corrupt, path(which) + " is larger than the maximum size");
  Bytes().swap(loaded_.bytes);  // so that the memory need not hold two segments
  auto bytes = segment.file->read(0, static_cast<std::size_t>(segment.size));
  if (!bytes) return fail(bytes);
  if (bytes->size() != segment.size) return fail(Code::io, path(which) + " was truncated while it was read");
  if (auto ok = check_header(segment, *bytes); !ok) return ok;
  loaded_ = {segment.number, std::move(*bytes)};
  return {};
}

Result<> Recovery::read() {
  for (std::size_t which = 0; which < numbers_.size(); ++which) {
    if (auto loaded = load(which); !loaded) return loaded;
    auto end = reader_.read(loaded_);
    if (!end) {
      return fail(end.error().code, join(directory_, end.error().text) +
                                        (end.error().code == Code::corrupt ? what_to_do : ""));
    }
    if (which == 0 && numbers_[0] > 1 && *end == first_batch_offset) {
      damaged_ = numbers_[0];
      return fail(Code::corrupt,
                  path(0) + " at byte 4096: the oldest segment does not begin with a batch" + what_to_do);
    }
    looked_at_.push_back({numbers_[which], segments_[which].size, *end, reader_.sequence()});
    const bool is_unused = which > 0 && *end == first_batch_offset;  // the log ends before this segment
    if (!is_unused) strays_.clear();
    look_for_strays(which, *end);
    if (is_unused) break;
    last_ = which;
    offset_ = *end;
  }
  return {};
}

// Requires: the segment is loaded.
void Recovery::look_for_strays(std::size_t which, std::uint64_t offset) {
  for (; offset < loaded_.bytes.size(); offset += block_size) {
    if (const auto header = reader_.header_at(loaded_, offset)) strays_.push_back({which, offset, *header});
  }
}

Result<> Recovery::check_strays(std::size_t which) {
  const std::uint64_t missing = reader_.sequence() + 1;
  for (const auto& [segment, offset, header] : strays_) {
    if (segment != which || header.synced_upto < missing) continue;
    damaged_ = numbers_[last_];
    return fail(Code::corrupt, end_of_log(which) + ": batch " + std::to_string(missing) +
                                   " is damaged, and it was durable: batch " + std::to_string(header.sequence) +
                                   " in " + segment_name(numbers_[which]) + " at byte " + std::to_string(offset) +
                                   " confirms that" + what_to_do);
  }
  return {};
}

// read() has searched the segments that it has loaded, so that a start reads each one only once.
Result<> Recovery::search_behind_the_end() {
  for (std::size_t which = last_; which < numbers_.size(); ++which) {
    if (which >= looked_at_.size()) {
      if (auto loaded = load(which); !loaded) return loaded;
      look_for_strays(which, first_batch_offset);
    }
    if (auto checked = check_strays(which); !checked) return checked;
  }
  if (strays_.empty()) return {};
  story_.push_back((only_looks_ ? "the next start will cut the log at " : "cut the log at ") + path(last_) + ", byte " +
                   std::to_string(offset_) + ": batch " + std::to_string(reader_.sequence() + 1) +
                   " is incomplete and was never acknowledged " + "(" + std::to_string(strays_.size()) +
                   " unfinished batches dropped)");
  return {};
}

// Overwrites the headers after the end. After a crash during this, fewer of them remain, and the next start decides
// the same.
Result<> Recovery::cut() {
  const Bytes zeros(block_size, '\0');
  for (const Stray& stray : strays_) {
    File& file = *segments_[stray.segment].file;
    if (auto written = file.write_now(stray.offset, zeros); !written) return written;
  }
  for (std::size_t which = last_; which < segments_.size() && !strays_.empty(); ++which) {
    if (auto synced = segments_[which].file->sync(); !synced) return synced;
  }
  return {};
}

// Keeps the first unused segment as the next one, and removes the others, and those before a missing one.
Result<> Recovery::drop_unused(RecoveredLog& log) {
  for (std::size_t which = segments_.size(); which-- > last_ + 2;) {
    if (auto removed = files_.remove(path(which)); !removed) return removed;
    if (auto synced = files_.sync_directory(directory_); !synced) return synced;
  }
  for (const std::uint64_t number : before_a_gap_) {
    if (auto removed = files_.remove(join(directory_, segment_name(number))); !removed) return removed;
    if (auto synced = files_.sync_directory(directory_); !synced) return synced;
  }
  if (last_ + 1 < segments_.size()) log.ready = std::move(segments_[last_ + 1]);
  return {};
}

Result<> Recovery::read_all() {
  if (auto ok = read(); !ok) return ok;
  return search_behind_the_end();
}

Result<std::map<raft::GroupId, raft::Recovered>> Recovery::take_groups(bool has_lost_batches) {
  auto groups = reader_.take_groups(has_lost_batches, covered_);
  if (!groups) return fail(groups.error().code, directory_ + ": " + groups.error().text + what_to_do);
  if (auto tolerated = check_gaps(); !tolerated) return fail(tolerated);
  // A member that lost entries can start with a gap. But an I/O error may pass, so it is no reason to give up more.
  const auto has_lost_more = [this](const auto& one) {
    if (will_run_ && !will_run_(one.first)) return false;
    return one.second.hard_state.is_incomplete && (!one.second.later.empty() || one.second.lost_up_to.value != 0);
  };
  if (skips_unread_ && std::ranges::any_of(*groups, has_lost_more)) {
    return fail(Code::io, directory_ + ": a group needs a segment that cannot be read");
  }
  return groups;
}

// An I/O error may pass, so it is no reason to run without a group.
Result<> Recovery::check_gaps() const {
  const auto& gaps = reader_.gaps();
  const auto is_intact = [&](const auto& one) { return will_run_(one.first) && !gaps.contains(one.first); };
  const bool can_others_run =
      will_run_ && !skips_unread_ && std::ranges::any_of(reader_.log_index().groups(), is_intact);
  for (const auto& [id, text] : gaps) {
    const bool is_needed = !will_run_ || will_run_(id);
    if (is_needed && !can_others_run) return fail(Code::corrupt, directory_ + ": " + text + what_to_do);
  }
  return {};
}

void Recovery::note_gaps(RecoveredLog& log) {
  for (const auto& [id, text] : reader_.gaps()) {
    raft::Recovered& group = log.groups.at(id);
    log.log_index.keep_damaged(id, oldest_, group.snapshot_min());
    log.has_skipped_segments = true;
    if (will_run_(id)) {
      before_a_gap_.clear();
      story_.push_back(text + ". Its member waits for a snapshot of another one, and the other groups run. The log " +
                       "keeps all its files until this member is repaired, removed or destroyed");
    } else {
      group.hard_state.is_incomplete = true;
      log.given_up.push_back(id);
      story_.push_back(text + ". Its member was removed, so nothing needs them");
    }
  }
}

// The log looks complete, because zeros follow its end. The synced mark can show that batches are missing.
Result<bool> Recovery::find_lost_batches() {
  const auto synced = read_synced_mark(files_, directory_, identity_.id);
  if (!synced) return fail(synced);
  if (*synced <= reader_.sequence()) return false;
  story_.push_back(directory_ + " ends at batch " + std::to_string(reader_.sequence()) + ", but batch " +
                   std::to_string(*synced) + " was durable: the disk lost the newest entries. The members of this " +
                   "node do not vote until their leaders have sent them again");
  return true;
}

Result<InspectedLog> Recovery::look() {
  auto names = list();
  if (!names) return fail(names);
  numbers_ = names->segments;
  if (auto ok = read_all(); !ok) return fail(ok);
  const auto lost = find_lost_batches();
  if (!lost) return fail(lost);
  auto groups = take_groups(*lost);
  if (!groups) return fail(groups);
  return InspectedLog{.groups = std::move(*groups),
                      .segments = std::move(looked_at_),
                      .story = std::move(story_),
                      .damage = std::nullopt};
}

Result<InspectedLog> Recovery::look_up_to_damage() {
  auto names = list();
  if (!names) return fail(names);
  numbers_ = names->segments;
  InspectedLog log;
  const auto is_damage = [](const Error& error) {
    return error.code == Code::corrupt || error.code == Code::wrong_owner;
  };
  if (auto ok = read_all(); !ok) {
    if (!is_damage(ok.error())) return fail(ok);
    log.damage = ok.error();
  }
  if (auto groups = take_groups(false)) {
    log.groups = std::move(*groups);
  } else if (!log.damage) {
    log.damage = groups.error();
  }
  log.segments = std::move(looked_at_);
  log.story = std::move(story_);
  return log;
}

Result<RecoveredLog> Recovery::run() {
  // After a process was killed, a renamed segment can still have its old name on disk. It must not be reused before its
  // new name is durable.
  if (auto synced = files_.sync_directory(directory_); !synced) return fail(synced);
  auto names = list();
  if (!names) return fail(names);
  numbers_ = names->segments;
  if (auto ok = read_all(); !ok) return fail(ok);
  const auto lost = find_lost_batches();
  if (!lost) return fail(lost);
  auto groups = take_groups(*lost);
  if (!groups) return fail(groups);
  // Everything that could be refused was checked. From here on, files are changed.
  if (auto ok = cut(); !ok) return fail(ok);
  RecoveredLog log;
  log.has_lost_batches = *lost;
  log.has_skipped_segments = first_ != 0;
  log.log_index = reader_.log_index();
  log.groups = std::move(*groups);
  note_gaps(log);
  if (auto ok = drop_unused(log); !ok) return fail(ok);
  log.first_segment = oldest_;
  for (std::size_t which = 0; which < last_; ++which) {
    log.closed.push_back({.number = looked_at_[which].number, .sequence = looked_at_[which].sequence});
  }
  log.current = std::move(segments_[last_]);
  log.tail = {.offset = offset_,
              .sequence = reader_.sequence(),
              .durable = reader_.sequence(),
              .claimed = reader_.claimed(),
              .chain = reader_.chain()};
  log.spares = std::move(names->spares);
  log.story = std::move(story_);
  return log;
}

// Reads the log. If a segment is damaged, reads the segments after it as a complete log, if no group needs an earlier
// entry.
template <class Log>
Result<Log> read_log(Files& files, const std::string& directory, const Identity& identity, bool only_looks,
                     const Covered& covered, const WillRun& will_run, Result<Log> (Recovery::*read)()) {
  std::uint64_t first = 0;
  bool skips_unread = false;
  std::optional<Error> refusal;  // the error of the first attempt, with all segments
  while (true) {
    Recovery recovery(files, directory, identity, only_looks, first, skips_unread, covered, will_run);
    Result<Log> log = (recovery.*read)();
    if (log && refusal) {
      const std::string what = recovery.has_gaps()
                                   ? "the segments before " + segment_name(first) + " are skipped, because"
                                   : "no group needs the segments before " + segment_name(first) + " any more, and";
      log->story.insert(log->story.begin(),
                        what + " one of them is damaged: " + refusal->text.substr(0, refusal->text.find(what_to_do)));
    }
    if (log) return log;
    if (!refusal) refusal = log.error();
    if (!recovery.damaged()) return std::unexpected(*refusal);
    skips_unread |= log.error().code == Code::io;
    first = *recovery.damaged() + 1;
  }
}

}  // namespace

Result<RecoveredLog> recover(Files& files, const std::string& directory, const Identity& identity,
                             const Covered& covered, const WillRun& will_run) {
  return read_log(files, directory, identity, false, covered, will_run, &Recovery::run);
}

Result<InspectedLog> inspect(Files& files, const std::string& directory, const Identity& identity,
                             const Covered& covered, const WillRun& will_run) {
  return read_log(files, directory, identity, true, covered, will_run, &Recovery::look);
}

Result<InspectedLog> inspect_up_to_damage(Files& files, const std::string& directory, const Identity& identity) {
  if (auto log = inspect(files, directory, identity)) return log;
  return Recovery(files, directory, identity, true, 0).look_up_to_damage();
}

}  // namespace zraft::storage
