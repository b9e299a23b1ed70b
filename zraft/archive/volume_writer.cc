// SPDX-License-Identifier: Apache-2.0
//
// See volume_writer.h.
#include "zraft/archive/volume_writer.h"

#include <algorithm>
#include <ranges>
#include <utility>

namespace zraft::archive {
namespace {

constexpr std::size_t log_object_bytes = std::size_t{8} << 20;
// Limits a volume, because a restore reads whole volumes.
constexpr std::uint64_t volume_bytes_max = std::uint64_t{1} << 30;
constexpr std::uint32_t volume_objects_max = 100'000;
// The pause between two calls of work(), so that the entries of all groups that one poll has found share a log object.
constexpr Duration work_pause = Duration::milliseconds(25);
constexpr Duration retry_pause = Duration::milliseconds(500);
// The index is rewritten regularly, because only the index lets a reader see that the newest log objects are missing,
// or that time has passed without a write.
constexpr Duration busy_index_pause = Duration::seconds(10);
constexpr Duration idle_index_pause_max = Duration::seconds(60);
// A pause in which no data arrives adds at most Settings::interval plus this value to Volume::archived.
constexpr Duration silence_max = Duration::seconds(2);

bool is_among(const std::vector<Full>& fulls, const Full& full) {
  return std::ranges::any_of(fulls, [&full](const Full& one) { return one.id == full.id && one.name == full.name; });
}

std::size_t bytes_of(const Piece& piece) { return piece.records.size() + sizeof piece; }

}  // namespace

VolumeWriter::VolumeWriter(const Seams& seams, Settings settings, Volume past, Random random, Callbacks callbacks)
    : seams_(seams), settings_(settings), random_(random), callbacks_(std::move(callbacks)), volume_(std::move(past)) {
  begin_volume();
  work_soon();
}

bool VolumeWriter::has_room() const { return next_.bytes < log_object_bytes && on_closed_ == nullptr; }

void VolumeWriter::add(Piece piece) {
  next_.bytes += bytes_of(piece);
  next_.pieces.push_back(std::move(piece));
  if (!has_room()) work();
}

void VolumeWriter::note(Span span, bool is_urgent) {
  // After close(), ignore a span that only advances Span::until. Such spans keep coming, and would delay the close for
  // ever.
  if (on_closed_ != nullptr && !is_urgent) return;
  span.after = span.last;
  const raft::GroupId id = span.id;
  next_.notes.insert_or_assign(id, std::move(span));
  next_.is_urgent = next_.is_urgent || is_urgent;
}

void VolumeWriter::add(Full full) {
  unindexed_.push_back(full);
  next_.fulls.push_back(std::move(full));
  next_.is_urgent = true;
}

void VolumeWriter::keep_from(Date cutoff, node::Task then) {
  volume_.kept_from = std::max(volume_.kept_from, cutoff);
  after_index_ = std::move(then);
}

void VolumeWriter::close(node::Task then) { on_closed_ = std::move(then); }

bool VolumeWriter::has(const Full& full) const { return is_among(volume_.fulls, full) || !is_indexed(full); }

bool VolumeWriter::is_indexed(const Full& full) const { return !is_among(unindexed_, full); }

void VolumeWriter::work_soon() {
  run_after(seams_, lifetime_, std::min(work_pause, settings_.interval), [this] {
    work();
    work_soon();
  });
}

// NOLINTBEGIN(misc-no-recursion): through later tasks
void VolumeWriter::work() {
  if (is_writing_) return;
  const Instant now = seams_.loop.now();
  // Check whether the volume is over before adding queued data to it. The next volume may take data that was read
  // earlier, but this volume must not take data that was read after Volume::ends.
  const Date date = seams_.calendar();
  const bool is_over = is_ending_ || volume_.ends <= date ||
                       date + clock_error_max < volume_.ends - settings_.volume_time ||
                       volume_bytes_ >= volume_bytes_max || volume_.objects >= volume_objects_max;
  if (!is_over && next_.pieces.empty()) take_over(std::exchange(next_, {}));
  if (is_over || (on_closed_ != nullptr && next_.pieces.empty())) {
    volume_.is_closed = true;
    return write_index();
  }
  if (after_index_ != nullptr || (has_changed_ && std::min(index_due_, urgent_due_) <= now)) return write_index();
  if (!next_.pieces.empty() && (next_object_ <= now || !has_room())) write_log_object();
}

void VolumeWriter::begin_volume() {
  const Date now = seams_.calendar();
  Volume next = volume_.ends_of_groups();
  next.name = new_volume_name(now, static_cast<std::uint32_t>(random_.next()));
  next.previous = volume_.name;
  next.cluster = volume_.cluster;
  next.keep_for = settings_.keep_for;
  next.ends = now + settings_.volume_time;
  next.kept_from = volume_.kept_from;
  volume_ = std::move(next);
  volume_bytes_ = 0;
  is_ending_ = false;
  has_changed_ = true;
  urgent_due_ = {};
}

// Takes the pieces for one log object, and leaves the rest in `next_`. Reads that were in flight may have added more
// than fits into one object.
VolumeWriter::Batch VolumeWriter::take_batch() {
  Batch first = std::exchange(next_, {});
  auto end = first.pieces.begin();
  for (std::size_t bytes = 0; end != first.pieces.end() && bytes < log_object_bytes; ++end) bytes += bytes_of(*end);
  for (Piece& piece : std::ranges::subrange(end, first.pieces.end())) {
    next_.is_urgent = first.is_urgent;
    next_.notes.insert(first.notes.extract(piece.span.id));
    next_.bytes += bytes_of(piece);
    next_.pieces.push_back(std::move(piece));
  }
  first.pieces.erase(end, first.pieces.end());
  return first;
}

void VolumeWriter::write_log_object() {
  next_object_ = seams_.loop.now() + settings_.interval;
  const auto batch = std::make_shared<Batch>(take_batch());
  LogObject object{.name = log_path(volume_.name, volume_.objects + 1)};
  for (Piece& piece : batch->pieces) {
    object.pieces.push_back(
        {.span = piece.span, .before = piece.before, .epoch = piece.epoch, .records = std::move(piece.records)});
  }
  std::string path = object.name;
  put(std::move(path),
      std::make_shared<std::function<Bytes()>>([object = std::move(object)] { return encode(object); }), [this, batch] {
        ++volume_.objects;
        idle_pause_ = settings_.interval * 2;
        index_due_ = std::min(seams_.loop.now() + idle_pause_, indexed_at_ + busy_index_pause);
        take_over(std::move(*batch));
      });
  callbacks_.on_room();
}

void VolumeWriter::write_index() {
  has_changed_ = false;
  indexed_at_ = seams_.loop.now();
  idle_pause_ =
      std::clamp(idle_pause_ * 4, std::min(settings_.interval * 2, idle_index_pause_max), idle_index_pause_max);
  index_due_ = indexed_at_ + idle_pause_;
  urgent_due_ = Instant::never();
  const std::size_t unindexed = next_.fulls.size();
  const std::size_t indexed = unindexed_.size() - unindexed;
  put(index_path(volume_.name), std::make_shared<std::function<Bytes()>>([volume = volume_] { return encode(volume); }),
      [this, indexed, kept_from = volume_.kept_from] {
        unindexed_.erase(unindexed_.begin(), unindexed_.begin() + static_cast<std::ptrdiff_t>(indexed));
        if (after_index_ != nullptr && kept_from == volume_.kept_from) std::exchange(after_index_, nullptr)();
        if (!volume_.is_closed) return;
        if (on_closed_ == nullptr || !next_.pieces.empty() || !next_.notes.empty() || !next_.fulls.empty()) {
          return begin_volume();
        }
        is_writing_ = true;  // stays true for ever, which blocks all writes after close()
        on_closed_();
      });
}

void VolumeWriter::take_over(Batch batch) {
  has_changed_ = has_changed_ || !batch.pieces.empty() || !batch.notes.empty() || !batch.fulls.empty();
  if (!batch.pieces.empty() || !batch.notes.empty()) {
    const Duration passed = seams_.loop.now() - std::exchange(heard_at_, seams_.loop.now());
    volume_.archived = volume_.archived + std::min(passed, settings_.interval + silence_max);
  }
  if (batch.is_urgent) urgent_due_ = std::min(urgent_due_, indexed_at_ + settings_.interval / 4);
  for (Piece& piece : batch.pieces) volume_.add(std::move(piece.span));
  for (auto& [id, span] : batch.notes) volume_.add(std::move(span));
  for (Full& full : batch.fulls) volume_.fulls.push_back(std::move(full));
}

void VolumeWriter::put(std::string path, std::shared_ptr<std::function<Bytes()>> content, std::function<void()> then) {
  is_writing_ = true;
  auto write = [&store = seams_.store, path, content] {
    const Bytes bytes = (*content)();
    return store.put(path, bytes).transform([&bytes] { return bytes.size(); });
  };
  auto end = [this, path = std::move(path), content = std::move(content),
              then = std::move(then)](const Result<std::size_t>& written) {
    if (!written) {
      callbacks_.on_failed(written.error());
      if (after_index_ != nullptr && written.error().code == Code::no_space) std::exchange(after_index_, nullptr)();
      return run_after(seams_, lifetime_, retry_pause, [this, path, content, then] { put(path, content, then); });
    }
    is_writing_ = false;
    volume_bytes_ += path.starts_with(log_folder) ? *written : 0;
    bytes_written_ += *written;
    then();
    work();
  };
  run_off_loop(seams_, lifetime_, std::move(write), std::move(end));
}
// NOLINTEND(misc-no-recursion)

}  // namespace zraft::archive
