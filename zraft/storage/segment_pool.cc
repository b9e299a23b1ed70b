// SPDX-License-Identifier: Apache-2.0
//
// See segment_pool.h. Jobs run on another thread, so they get copies of their data. Their results are processed on the
// loop.
#include "zraft/storage/segment_pool.h"

#include <algorithm>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/storage/directory.h"

namespace zraft::storage {
namespace {

constexpr Duration surplus_look_interval = Duration::seconds(10);
constexpr std::uint64_t old_part_of_disk = 4;  // the old log takes at most a quarter of the space that is left

// Removes a segment from the log. A spare keeps its blocks, so the next segment needs no allocation. Blocks.
// `is_gone`: only the sync of the directory is missing.
Result<> retire(Files& files, const std::string& directory, std::uint64_t number, std::uint64_t usual_size,
                bool& keep, bool& is_gone) {
  if (is_gone) return files.sync_directory(directory);
  const std::string path = join(directory, segment_name(number));
  {
    auto file = files.open(path, OpenMode::read);
    if (!file) return fail(file);
    auto size = (*file)->size();
    if (!size) return fail(size);
    keep = keep && *size == usual_size;
  }
  auto gone = keep ? files.rename(path, join(directory, spare_name(number))) : files.remove(path);
  if (!gone) return gone;
  is_gone = true;
  return files.sync_directory(directory);
}

// Returns the disk space that segments may use. `kept`: the space reserved for snapshots.
std::uint64_t left_for_segments(const Result<Space>& space, std::uint64_t kept) {
  if (!space) return SegmentPool::unlimited;
  return space->free - std::min(space->free, kept);
}

// Nothing was written, so the attempt can be repeated later.
bool may_be_tried_again(const Error& error) { return error.code == Code::no_space || error.code == Code::busy; }

}  // namespace

SegmentPool::SegmentPool(node::Loop& loop, node::Worker& worker, Files& files, Options options,
                         std::function<void(const std::string&)> tell)
    : loop_(loop),
      worker_(worker),
      files_(files),
      options_(std::move(options)),
      tell_(std::move(tell)),
      retry_after_(options_.retry_min) {}

SegmentPool::~SegmentPool() {
  loop_.cancel(retry_timer_);
  loop_.cancel(surplus_timer_);
  loop_.cancel(retire_timer_);
}

void SegmentPool::start(std::uint64_t oldest, std::uint64_t current, std::optional<Segment> ready,
                        const std::vector<std::uint64_t>& spares) {
  numbers_ = {.oldest = oldest, .needed = oldest, .next = current + 1};
  ready_ = std::move(ready);
  spares_.assign(spares.begin(), spares.end());
  work();
}

std::optional<Segment> SegmentPool::take(std::uint64_t size, std::function<void(Result<>)> then) {
  if (ready_ && ready_->size >= size) {
    std::optional<Segment> taken = std::exchange(ready_, std::nullopt);
    ++numbers_.next;
    work();
    return taken;
  }
  CHECK(!wanted_, "take() was called again before it ended");
  wanted_ = Wanted{.size = size, .then = std::move(then), .is_tried = false};
  loop_.cancel(std::exchange(retry_timer_, {}));
  work();
  return std::nullopt;
}

void SegmentPool::release_before(std::uint64_t number) {
  CHECK(number < numbers_.next, "the current segment cannot be released");
  numbers_.needed = std::max(numbers_.needed, number);
  work();
}

std::uint64_t SegmentPool::room() const {
  if (left_ == unlimited) return unlimited;
  const std::uint64_t segments = spares_.size() + left_ / options_.segment_size;
  return (ready_ ? ready_->size : 0) + segments * options_.segment_size;
}

node::Level SegmentPool::disk() const {
  if (free_ == unlimited) return {};
  return {.used = disk_size_ - std::min(disk_size_, free_), .limit = disk_size_};
}

void SegmentPool::measure(Duration age) {
  if (is_measuring_ || (is_short_ && disk_size_ != 0) || loop_.now() < measured_ + std::max(age, options_.retry_min))
    return;
  is_measuring_ = true;
  auto space = std::make_shared<Result<Space>>();
  worker_.run([&files = files_, space] { *space = files.space(); },
              [this, watch = lifetime_.watch(), space] {
                if (watch.is_over()) return;
                is_measuring_ = false;
                measured_ = loop_.now();
                disk_size_ = *space ? (*space)->total : 0;
                if (!is_short_) left_ = free_ = left_for_segments(*space, low_segments * options_.segment_size);
              });
}

void SegmentPool::work() {
  if (is_working_) return;
  const bool is_missing = !ready_ || (wanted_ && ready_->size < wanted_->size);
  if (is_missing && retry_timer_ == node::TimerId{}) {
    if (wanted_) wanted_->is_tried = true;
    make_next(wanted_ ? std::max(wanted_->size, options_.segment_size) : options_.segment_size);
  } else if (may_retire_ && numbers_.oldest < numbers_.needed) {
    retire_oldest();
  } else if (spares_.size() > options_.spares_max) {
    spares_.size() > old_spares_wanted() + 1 ? remove_oldest_spare() : look_at_surplus_later();
  }
}

void SegmentPool::make_next(std::uint64_t size) {
  is_working_ = true;
  ready_.reset();  // too small, if there is one; the new file replaces it
  std::optional<std::string> spare;
  if (spares_.size() > old_spares_wanted() && size == options_.segment_size) {
    spare = spare_name(spares_.front());
    spares_.pop_front();
  }
  auto made = std::make_shared<Made>();
  // The waiting write may be the mark of a snapshot, which frees segments. So it may use the space reserved for
  // snapshots.
  const bool is_urgent = wanted_.has_value();
  worker_.run(
      [&files = files_, directory = options_.directory, id = options_.directory_id, number = numbers_.next, size,
       kept = low_segments * options_.segment_size, spare = std::move(spare), is_urgent, made] {
        if (!spare && !is_urgent && left_for_segments(files.space(), kept) < size) {
          made->segment =
              fail(Code::no_space, directory + ": the remaining disk space is reserved for snapshots; free some space");
          return;
        }
        made->segment = make_segment(files, directory, id, number, size, spare);
        made->left = left_for_segments(files.space(), kept);
      },
      [this, watch = lifetime_.watch(), made] {
        if (watch.is_over()) return;
        is_working_ = false;
        on_made(std::move(*made));
      });
}

void SegmentPool::on_made(Made made) {
  left_ = made.segment ? made.left : 0;
  if (made.segment || made.segment.error().code != Code::busy) free_ = left_;
  if (!made.segment) return on_failed(made.segment.error());
  if (std::exchange(is_short_, false)) tell_("the log can grow again");
  ready_ = std::move(*made.segment);
  retry_after_ = options_.retry_min;
  if (!wanted_ || ready_->size < wanted_->size) return work();
  auto then = std::move(wanted_->then);
  wanted_.reset();
  work();
  then({});
}

void SegmentPool::on_failed(const Error& why) {
  if (wanted_ && !wanted_->is_tried) return work();
  if (wanted_ && !may_be_tried_again(why)) {
    auto then = std::move(wanted_->then);
    wanted_.reset();
    return then(std::unexpected(why));
  }
  lacks_descriptors_ = why.code == Code::busy;
  if (!std::exchange(is_short_, true)) {
    tell_("cannot make the next segment of the log: " + why.text +
          "; retrying. Writes are refused when the existing segments are full");
  }
  retry_later();
  work();
  if (short_) short_();
}

void SegmentPool::retry_later() {
  retry_timer_ = loop_.wake_at(loop_.now() + retry_after_, [this, watch = lifetime_.watch()] {
    if (watch.is_over()) return;
    retry_timer_ = {};
    work();
  });
  retry_after_ = std::min(retry_after_ * 2, options_.retry_max);
}

bool SegmentPool::has_space() const { return free_ / options_.segment_size >= options_.spares_max * 4; }

std::size_t SegmentPool::old_spares_wanted() const {
  const std::uint64_t bytes = options_.old_bytes_wanted && has_space() ? options_.old_bytes_wanted() : 0;
  if (bytes == 0) return 0;
  const std::uint64_t in_log = numbers_.next - numbers_.needed;
  const std::uint64_t allowed =
      options_.segments_max == 0 ? unlimited : options_.segments_max - std::min(options_.segments_max, in_log);
  // Without room for a snapshot the log could not be cut, and would fill the disk.
  const std::uint64_t for_snapshots = options_.state_bytes ? options_.state_bytes() / options_.segment_size + 1 : 0;
  const std::uint64_t unused = free_ / options_.segment_size + spares_.size();
  const std::uint64_t of_disk = (unused - std::min(unused, for_snapshots)) / old_part_of_disk;
  return std::min({bytes / options_.segment_size + 1, allowed, of_disk});
}

// A snapshot frees several segments at once. The log fills as many until the next snapshot, and new ones cost a write
// of zeros. The old log must have no gap, so it keeps each segment, and loses the oldest ones afterwards.
std::size_t SegmentPool::spares_wanted() const {
  if (old_spares_wanted() > 0) return SIZE_MAX;
  return has_space() ? options_.spares_max : std::min<std::size_t>(options_.spares_max, 2);
}

// After an error, the next start finds the file again.
void SegmentPool::remove_oldest_spare() {
  is_working_ = true;
  const std::string path = join(options_.directory, spare_name(spares_.front()));
  spares_.pop_front();
  worker_.run([&files = files_, path] { static_cast<void>(files.remove(path)); },
              [this, watch = lifetime_.watch()] {
                if (watch.is_over()) return;
                is_working_ = false;
                measure();
                work();
              });
}

// The member may catch up, or others may fill the disk, while nothing is written here.
void SegmentPool::look_at_surplus_later() {
  if (surplus_timer_ != node::TimerId{}) return;
  surplus_timer_ = loop_.wake_at(loop_.now() + surplus_look_interval, [this] {
    surplus_timer_ = {};
    measure();
    work();
  });
}

void SegmentPool::retire_oldest() {
  is_working_ = true;
  auto result = std::make_shared<Result<>>();
  if (retiring_ == nullptr) retiring_ = std::make_shared<Retiring>(Retiring{.keeps = spares_.size() < spares_wanted()});
  worker_.run([&files = files_, directory = options_.directory, number = numbers_.oldest, size = options_.segment_size,
               how = retiring_, result] { *result = retire(files, directory, number, size, how->keeps, how->is_gone); },
              [this, watch = lifetime_.watch(), result] {
                if (watch.is_over()) return;
                is_working_ = false;
                on_retired(std::move(*result));
              });
}

void SegmentPool::on_retired(Result<> retired) {
  // No file descriptor was free, so the step that is missing has not begun.
  if (!retired && retired.error().code == Code::busy) {
    may_retire_ = false;
    retire_timer_ = loop_.wake_at(loop_.now() + options_.retry_min, [this] {
      may_retire_ = true;
      work();
    });
    return work();
  }
  if (!retired) {
    // It is not certain which name the file has on disk. So no more segments are removed until the next start checks
    // it.
    may_retire_ = false;
    tell_("cannot remove an old segment from the log: " + retired.error().text +
          "; the log grows until the next start");
    return work();
  }
  if (std::exchange(retiring_, nullptr)->keeps) spares_.push_back(numbers_.oldest);
  ++numbers_.oldest;
  if (is_short_) loop_.cancel(std::exchange(retry_timer_, {}));  // there may be space now
  work();
}

}  // namespace zraft::storage
