// SPDX-License-Identifier: Apache-2.0
//
// Opens the log: locks the directory, checks its identity, recovers the log, and starts the writer at its end.
#include "zraft/storage/wal.h"

#include <algorithm>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/storage/log_reader.h"
#include "zraft/storage/log_scrubber.h"
#include "zraft/storage/log_writer.h"
#include "zraft/storage/synced_mark.h"

namespace zraft::storage {
namespace {

class LogOfGroup final : public node::GroupLog {
 public:
  LogOfGroup(LogWriter& writer, Files& files, const OldLog::Source& source, raft::GroupId group)
      : writer_(writer), files_(files), source_(source), group_(group) {}

  void write(raft::Write write, node::Durability durability, MoveOnlyFunction<void(Result<>)> done) override {
    writer_.submit({.kind = LogWriter::Unit::Kind::write,
                    .group = group_,
                    .write = std::move(write),
                    .durable = durability == node::Durability::durable,
                    .done = std::move(done)});
  }
  [[nodiscard]] bool has_room(std::size_t bytes) const override { return writer_.has_room(bytes); }
  [[nodiscard]] bool has_room_in_reserve(std::size_t bytes) const override {
    return writer_.has_room_in_reserve(bytes);
  }
  [[nodiscard]] bool has_room_to_grow(std::size_t bytes) const override { return writer_.has_room_to_grow(bytes); }
  [[nodiscard]] node::Level disk() const override { return writer_.disk(); }
  // A reader passes whole segments.
  [[nodiscard]] bool is_cheaper_than(std::uint64_t state_bytes) const override {
    return source_.segment_size <= state_bytes;
  }
  [[nodiscard]] std::unique_ptr<node::OldLogReader> open_old_log() override {
    return std::make_unique<OldLog>(files_, source_, group_);
  }

 private:
  LogWriter& writer_;
  Files& files_;
  const OldLog::Source& source_;
  const raft::GroupId group_;
};

Result<> check(const Wal::Options& options) {
  if (options.max_segment_size < segment_size_min || options.max_segment_size > std::uint64_t{1} << 30 ||
      options.max_segment_size % block_size != 0) {
    return fail(Code::bad_request, "max_segment_size is " + std::to_string(options.max_segment_size) +
                                       ": it must be 65536 to 1073741824 and a multiple of 4096");
  }
  if (options.directory.empty()) return fail(Code::bad_request, "the log needs a directory");
  return {};
}

void fit_to_disk(Files& files, Wal::Options& options) {
  const auto space = files.space();
  if (!space) return;
  const std::uint64_t share = space->total / std::max<std::uint64_t>(options.logs_on_disk, 1);
  const std::uint64_t segment = std::max(share / 32 / block_size * block_size, segment_size_min);
  options.max_segment_size = std::min(options.max_segment_size, segment);
  if (options.bytes_wanted > 0) options.bytes_wanted = std::min(options.bytes_wanted, share / 4);
}

// True if nothing was ever written: there is no segment, or only an empty one, because the process ended before it
// wrote the identity.
Result<bool> is_unused(Files& files, const std::string& directory) {
  auto names = files.list(directory);
  if (!names) return fail(names);
  for (const std::string& name : *names) {
    const auto number = parse_segment_name(name);
    if (!number) continue;
    auto file = files.open(join(directory, name), OpenMode::read);
    if (!file) return fail(file);
    auto start = (*file)->read(first_batch_offset, batch_header_size);
    if (!start) return fail(start);
    if (*number != 1 || start->find_first_not_of('\0') != Bytes::npos) return false;
  }
  return true;
}

Result<Identity> create(Files& files, const Wal::Options& options) {
  auto unused = is_unused(files, options.directory);
  if (!unused) return fail(unused);
  if (!*unused) {
    return fail(Code::corrupt, options.directory +
                                   " contains a log, but no identity file (zraft.id). "
                                   "Nothing was changed. Restore this file, or remove this "
                                   "node from its groups and start it with an empty directory");
  }
  const Identity identity{options.new_directory_id, options.owner};
  auto first = make_segment(files, options.directory, identity.id, 1, options.max_segment_size, std::nullopt);
  if (!first) return fail(first);
  if (auto written = write_identity(files, options.directory, identity); !written) return fail(written);
  return identity;
}

Result<Identity> identify(Files& files, const Wal::Options& options) {
  if (auto locked = lock_directory(files, options.directory); !locked) return fail(locked);
  auto identity = read_identity(files, options.directory);
  if (!identity) return fail(identity);
  if (!*identity) return create(files, options);
  if (auto ok = check_owner(**identity, options.directory, options.owner); !ok) return fail(ok);
  return **identity;
}

}  // namespace

Wal::Wal(std::unique_ptr<LogWriter> writer, std::unique_ptr<LogScrubber> scrubber, Files& files, OldLog::Source source)
    : writer_(std::move(writer)), scrubber_(std::move(scrubber)), files_(files), source_(std::move(source)) {}
Wal::~Wal() = default;

struct Wal::Contents::Impl {
  Options options;
  Identity identity;
  RecoveredLog log;
  std::unique_ptr<SyncedMark> mark;
};

Wal::Contents::Contents() = default;
Wal::Contents::Contents(Contents&&) noexcept = default;
Wal::Contents& Wal::Contents::operator=(Contents&&) noexcept = default;
Wal::Contents::~Contents() = default;

Result<bool> Wal::is_there(Files& files, const std::string& directory) {
  const auto present = files.exists(directory);
  if (!present || !*present) return present;
  const auto identity = read_identity(files, directory);
  if (!identity) return fail(identity);
  const auto unused = is_unused(files, directory);
  if (!unused) return fail(unused);
  return identity->has_value() || !*unused;
}

Result<Wal::Contents> Wal::read(Files& files, Options options) {
  if (auto ok = check(options); !ok) return fail(ok);
  fit_to_disk(files, options);
  auto identity = identify(files, options);
  if (!identity) return fail(identity);
  auto log = recover(files, options.directory, *identity, options.covered, options.will_run);
  if (!log) return fail(log);
  Contents contents;
  auto mark = std::make_unique<SyncedMark>(files, options.directory, identity->id);
  contents.impl = std::make_unique<Contents::Impl>(Contents::Impl{.options = std::move(options),
                                                                  .identity = std::move(*identity),
                                                                  .log = std::move(*log),
                                                                  .mark = std::move(mark)});
  return contents;
}

Wal::Opened Wal::begin(node::Loop& loop, node::Worker& worker, Files& files, Contents contents) {
  auto& [options, identity, log, mark] = *contents.impl;
  const std::uint64_t segments_max =
      options.bytes_wanted == 0 ? 0 : std::max<std::uint64_t>(options.bytes_wanted / options.max_segment_size, 2);
  auto pool = std::make_unique<SegmentPool>(loop, worker, files,
                                            SegmentPool::Options{.directory = options.directory,
                                                                 .directory_id = identity.id,
                                                                 .segment_size = options.max_segment_size,
                                                                 .segments_max = segments_max,
                                                                 .old_bytes_wanted = options.old_bytes_wanted,
                                                                 .state_bytes = options.state_bytes},
                                            options.tell);
  pool->start(log.first_segment, log.current.number, std::move(log.ready), log.spares);
  auto writer = std::make_unique<LogWriter>(loop,
                                            LogWriter::Options{.directory_id = identity.id,
                                                               .directory = options.directory,
                                                               .batch_bytes_max = options.batch_bytes_max,
                                                               .idle_mark_after = options.idle_mark_after,
                                                               .segments_max = segments_max,
                                                               .on_pinned = std::move(options.on_pinned),
                                                               .on_failed = std::move(options.on_failed),
                                                               .append_times = options.append_times,
                                                               .sync_times = options.sync_times},
                                            std::move(log.log_index), std::move(log.closed), std::move(log.current),
                                            log.tail, std::move(pool), std::move(mark));
  auto scrubber = std::make_unique<LogScrubber>(
      LogScrubber::Seams{.loop = loop, .worker = worker, .files = files},
      LogScrubber::Options{
          .directory = options.directory, .directory_id = identity.id, .bytes_per_second = options.scrub_rate},
      writer->closed(), std::move(options.tell),
      [&writer = *writer](std::uint64_t segment) { writer.free_damaged(segment); });
  // is_incomplete must be durable before anything else is written, and before the synced mark that showed the loss is
  // replaced.
  for (const auto& [id, group] : log.groups) {
    if (!log.has_lost_batches && !std::ranges::binary_search(log.given_up, id)) continue;
    writer->submit({.kind = LogWriter::Unit::Kind::write,
                    .group = id,
                    .write = {.id = {}, .hard_state = group.hard_state, .truncate_from = {}, .base = {}, .entries = {}},
                    .done = [](const Result<>&) {}});
  }
  OldLog::Source source{options.directory, identity.id, options.max_segment_size};
  return {.wal = std::unique_ptr<Wal>(new Wal(std::move(writer), std::move(scrubber), files, std::move(source))),
          .groups = std::move(log.groups),
          .story = std::move(log.story),
          .has_damage = log.has_lost_batches || log.has_skipped_segments};
}

Result<Wal::Opened> Wal::open(node::Loop& loop, node::Worker& worker, Files& files, Options options) {
  auto contents = read(files, std::move(options));
  if (!contents) return fail(contents);
  return begin(loop, worker, files, std::move(*contents));
}

void Wal::start_group(raft::GroupId group, raft::SnapshotMeta base, std::vector<raft::Record> entries,
                      raft::HardState hard_state, Done done) {
  writer_->submit({.kind = LogWriter::Unit::Kind::start,
                   .group = group,
                   .base = std::move(base),
                   .write = {.id = {},
                             .hard_state = hard_state,
                             .truncate_from = {},
                             .base = {},
                             .entries = std::move(entries)},
                   .done = std::move(done)});
}

void Wal::rewrite_group(raft::GroupId group, std::vector<raft::Record> entries) {
  std::size_t size = 0;
  for (const raft::Record& record : entries) size += record.size();
  if (entries.empty() || rewritten_bytes_max < size || !writer_->has_room(size)) return;
  const raft::Index first = entries.front().index();
  writer_->submit({.kind = LogWriter::Unit::Kind::write,
                   .group = group,
                   .write = {.id = {},
                             .hard_state = {},
                             .truncate_from = first,
                             .base = {},
                             .entries = std::move(entries)},
                   .is_whole = true,
                   .done = [](const Result<>&) {}});
}

bool Wal::is_worth_rewriting(raft::GroupId group, std::size_t bytes) const {
  return writer_->is_worth_rewriting(group, bytes);
}

void Wal::end_group(raft::GroupId group, Done done) {
  writer_->submit({.kind = LogWriter::Unit::Kind::end, .group = group, .done = std::move(done)});
}

const std::optional<Error>& Wal::damage() const { return scrubber_->damage(); }

void Wal::measure_disk(Duration age) { writer_->measure_disk(age); }

bool Wal::is_deleted() const { return writer_->is_deleted(); }

bool Wal::has(raft::GroupId group) const { return writer_->has(group); }

std::unique_ptr<node::GroupLog> Wal::log_of(raft::GroupId group) {
  CHECK(has(group), "the group is not in the log");
  return std::make_unique<LogOfGroup>(*writer_, files_, source_, group);
}

}  // namespace zraft::storage
