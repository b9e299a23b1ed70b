// SPDX-License-Identifier: Apache-2.0
//
// See watch_hub.h. A watcher may remove any watch when it is called, so loops look each watch up again.
#include "zraft/etcd/group/watch_hub.h"

#include <algorithm>
#include <bit>
#include <ranges>
#include <tuple>
#include <utility>
#include <variant>

namespace zraft::etcd {
namespace {

constexpr Duration retry_pause = Duration::milliseconds(200);
constexpr Duration idle_pause = Duration::milliseconds(5);
constexpr Duration memory_pause = Duration::milliseconds(20);
constexpr Duration shrinking_pause = Duration::milliseconds(100);
constexpr Duration shrinking_pause_of_watch = Duration::microseconds(200);
// Failing reads are logged only after they have failed for this long, so that a mere election causes no warning.
constexpr Duration silent_failures = Duration::seconds(2);
constexpr Duration warning_interval = Duration::seconds(20);
// Watches with a similar lag share a read of the history. All lags up to this many revisions count as equal.
constexpr std::int64_t few_revisions = 1'000;
constexpr std::size_t reads_max = 8;  // limit for history reads in flight
// A page of changes counts as small up to 1/16 of `page_bytes`. Small pages are still delivered when memory is short.
constexpr std::size_t small_pages_per_page = 16;
constexpr std::size_t stored_overhead = 32;  // bytes per key-value pair, besides the key and the value

const kv::KeyRange all_keys{.key = Bytes(kv::no_end), .end = Bytes(kv::no_end)};

// Estimates the memory for the changes. A change with a previous value counts twice, because it may be encoded both
// with and without that value.
std::size_t bytes_of(const std::vector<kv::ChangeOfKey>& changes) {
  const auto size_of = [](const kv::MvccKeyValue& one) { return one.key.size() + one.value.size() + stored_overhead; };
  std::size_t bytes = 0;
  for (const kv::ChangeOfKey& change : changes) {
    bytes += change.previous ? 2 * size_of(change.now) + size_of(*change.previous) : size_of(change.now);
  }
  return bytes;
}

struct PageMemory {
  explicit PageMemory(const WatchHubOptions& options) : kept(options.kept_bytes), further(options.revision_bytes) {}
  node::Allowance::Charge kept;
  // A single revision may fill at most half of `kept_bytes`. Its remaining bytes count here, against `revision_bytes`.
  node::Allowance::Charge further;
};

// The number of changes before this revision.
std::size_t count_before(const std::vector<kv::ChangeOfKey>& changes, kv::Revision revision) {
  const auto is_before = [revision](const kv::ChangeOfKey& change) { return change.now.mod_revision < revision; };
  return static_cast<std::size_t>(std::ranges::partition_point(changes, is_before) - changes.begin());
}

// Trims the page so that it holds only complete revisions, or only a part of the revision `from`.
void cut_at_revision(kv::Changes& read, kv::Revision from) {
  if (read.next == from) return;
  read.changes.resize(count_before(read.changes, read.next));
  read.passed = 0;
}

Status failure_of(const std::expected<kv::RevisionAnswer, Status>& answer) {
  return answer ? Status{Status::Code::internal, "unexpected answer"} : answer.error();
}

const kv::Refusal* compaction_in(const std::expected<kv::RevisionAnswer, Status>& answer) {
  const auto* refusal = answer ? std::get_if<kv::Refusal>(&*answer) : nullptr;
  return refusal != nullptr && refusal->why == kv::Refusal::Why::compacted ? refusal : nullptr;
}

}  // namespace

WatchHub::WatchHub(GroupClient& group, WatchHubOptions options)
    : group_(group), options_(std::move(options)), waiter_(group.loop(), memory_pause, [this] {
        std::erase_if(starved_, [](const std::shared_ptr<Reader>& reader) { return reader->watches.empty(); });
        start_reads();
        watch_memory();
      }) {}

bool WatchHub::Order::operator()(const kv::KeyRange& left, const kv::KeyRange& right) const {
  return std::tie(left.key, left.end) < std::tie(right.key, right.end);
}

// --- ranges ---

bool WatchHub::Ranges::add(const kv::KeyRange& keys, std::uint64_t watch) {
  const BytesView start = keys.common_start();
  Numbers& watches = by_length_[start.size()][Bytes(start)][keys];
  watches.insert(watch);
  return watches.size() == 1;
}

// The ranges are sorted first, because an insertion into the middle of a KeyCover is slow.
std::vector<kv::KeyRange> WatchHub::Ranges::cover() const {
  std::vector<const kv::KeyRange*> all;
  for (const auto& by_start : by_length_ | std::views::values) {
    for (const auto& [keys, watches] : by_start | std::views::values | std::views::join) all.push_back(&keys);
  }
  std::ranges::sort(all, {}, &kv::KeyRange::key);
  KeyCover cover(SIZE_MAX);
  for (const kv::KeyRange* keys : all) cover.add(*keys);
  return cover.ranges();
}

bool WatchHub::Ranges::remove(const kv::KeyRange& keys, std::uint64_t watch) {
  const BytesView start = keys.common_start();
  auto& by_start = by_length_.at(start.size());
  const auto ranges = by_start.find(start);
  const auto range = ranges->second.find(keys);
  range->second.erase(watch);
  if (!range->second.empty()) return false;
  ranges->second.erase(range);
  if (ranges->second.empty()) by_start.erase(ranges);
  if (by_start.empty()) by_length_.erase(start.size());
  return true;
}

std::vector<WatchHub::Audience> WatchHub::Ranges::keep_wanted(std::vector<kv::ChangeOfKey>& changes) const {
  std::vector<Audience> audiences;
  std::map<const Numbers*, std::size_t> places;  // maps the watches of a key range to their index in `audiences`
  std::size_t kept = 0;
  for (kv::ChangeOfKey& change : changes) {
    bool is_wanted = false;
    for (const auto& [length, by_start] : by_length_) {
      if (length > change.now.key.size()) break;
      const auto ranges = by_start.find(BytesView(change.now.key).substr(0, length));
      if (ranges == by_start.end()) continue;
      for (const auto& [keys, watches] : ranges->second) {
        if (!keys.contains(change.now.key)) continue;
        const auto [place, is_new] = places.try_emplace(&watches, audiences.size());
        if (is_new) audiences.push_back({.watches = watches});
        std::vector<Run>& runs = audiences[place->second].runs;
        if (runs.empty() || runs.back().end != kept) runs.push_back({.begin = kept, .end = kept});
        ++runs.back().end;
        is_wanted = true;
      }
    }
    if (!is_wanted) continue;
    if (&changes[kept] != &change) changes[kept] = std::move(change);
    ++kept;
  }
  changes.resize(kept);
  return audiences;
}

// --- watches ---

std::uint64_t WatchHub::add(Subscription wanted, Watcher& watcher) {
  end_watches_of_former_group();
  const std::uint64_t number = ++last_;
  watches_.emplace(number, Watch{.wanted = std::move(wanted), .watcher = &watcher});
  group_.loop().post([this, number, life = lifetime_.watch()] {
    if (!life.is_over()) resume(number);
  });
  return number;
}

void WatchHub::remove(std::uint64_t watch) {
  const auto found = watches_.find(watch);
  if (found == watches_.end()) return;
  leave_feed(watch, found->second);
  leave_reader(watch, found->second);
  watches_.erase(found);
}

void WatchHub::resume(std::uint64_t watch) {
  const auto found = watches_.find(watch);
  if (found == watches_.end() || found->second.is_fed || found->second.reader != nullptr) return;
  go_on(watch, found->second);
  start_reads_soon();
}

kv::Revision WatchHub::reached(std::uint64_t watch) const {
  const auto found = watches_.find(watch);
  if (found == watches_.end() || !found->second.is_fed || !feed_) return 0;
  return std::max(feed_->next - 1, found->second.read);
}

void WatchHub::say_farewell() {
  if (watches_.empty()) return;
  group_.read_here(nullptr, kv::ReadOverview{}, [this, life = lifetime_.watch()](const Answer& answer) {
    const auto* overview = answer ? std::get_if<kv::Overview>(&*answer) : nullptr;
    if (life.is_over() || overview == nullptr) return;
    for (const std::uint64_t number : all_fed()) {
      const auto found = watches_.find(number);
      if (found != watches_.end()) found->second.watcher->on_farewell(reached(number), overview->compacted);
    }
  });
}

// --- the ends of watches ---

// Ends all watches if the group was replaced. The old group's revisions mean nothing in the new group, which may begin
// at 1 again.
void WatchHub::end_watches_of_former_group() {
  if (std::exchange(generation_, group_.status().generation()) == group_.status().generation()) return;
  Numbers all;
  for (const auto& [number, watch] : watches_) all.insert(number);
  end_compacted(all, std::max<kv::Revision>(group_.reads().highest_revision(), 1));
  feed_.reset();
  open_.clear();
}

void WatchHub::end_compacted(const Numbers& watches, kv::Revision compacted) {
  for (const std::uint64_t number : Numbers(watches)) {
    const auto found = watches_.find(number);
    if (found == watches_.end()) continue;
    Watcher& watcher = *found->second.watcher;
    remove(number);
    watcher.on_compacted(compacted);
  }
}

// Called for each read that has failed. Returns true if the reads have failed for too long.
bool WatchHub::gives_up(Cursor& cursor, const Answer& answer) {
  const Instant now = group_.loop().now();
  cursor.failing_since = cursor.failing_since.value_or(now);
  if (now - *cursor.failing_since >= silent_failures) {
    warn("watches cannot read the changes from revision " + std::to_string(cursor.next.value) +
         " on, and end if this lasts: " + failure_of(answer).text);
  }
  return now - *cursor.failing_since >= failure_timeout;
}

void WatchHub::end_failed(const Numbers& watches, const Answer& answer) {
  Status why = failure_of(answer);
  why.text = "the changes cannot be read: " + why.text;
  for (const std::uint64_t number : Numbers(watches)) {
    const auto found = watches_.find(number);
    if (found == watches_.end()) continue;
    Watcher& watcher = *found->second.watcher;
    remove(number);
    watcher.on_failed(why);
  }
}

void WatchHub::warn(const std::string& text) {
  const Instant now = group_.loop().now();
  if (!options_.log || now < next_warning_) return;
  next_warning_ = now + warning_interval;
  options_.log(LogLevel::warning, "etcd API: " + text);
}

void WatchHub::after(Duration pause, MoveOnlyFunction<void()> then) {
  group_.loop().wake_at(group_.loop().now() + pause, [life = lifetime_.watch(), then = std::move(then)]() mutable {
    if (!life.is_over()) then();
  });
}

// --- pages ---

// Builds a page and charges its memory. Returns nullopt if the page must wait for memory. The rest of a partly
// delivered revision never waits, because the delivered part holds memory until the revision is complete.
std::optional<WatchHub::Page> WatchHub::page_of(std::vector<kv::ChangeOfKey> changes, Cursor& cursor) {
  std::size_t bytes = bytes_of(changes);
  if (cursor.unfinished.empty()) {
    const bool is_small = bytes <= options_.page_bytes / small_pages_per_page;
    if (bytes != 0 && (is_small ? is_out_of_memory() : is_short_of_memory())) return std::nullopt;
    cursor.counted = cursor.bytes = 0;
  }
  cursor.bytes += bytes;
  const std::size_t half = kept().size() / 2;
  const std::size_t counted = std::min(bytes, half - std::min(half, cursor.counted));
  cursor.counted += counted;
  const auto share = std::make_shared<PageMemory>(options_);
  share->kept.set(counted);
  share->further.set(bytes - counted);
  return Page{.changes = std::move(changes), .share = share};
}

// Delivers the part to a watch, without the changes before the watch's first revision. Returns false if the watch
// pauses or no longer exists.
bool WatchHub::give(std::uint64_t number, const Part& part, Cursor& cursor) {
  const auto found = watches_.find(number);
  if (found == watches_.end()) return false;
  Watch& watch = found->second;
  const std::size_t first = count_before(part.page.changes, watch.wanted.next);
  std::vector<Run> later;
  Part own = part;
  if (first != 0) {
    for (const Run& run : part.runs) {
      if (run.end > first) later.push_back({.begin = std::max(run.begin, first), .end = run.end});
    }
    own.runs = later;
  }
  watch.wanted.next = std::max(watch.wanted.next, part.next);
  const bool completes = !part.is_unfinished && cursor.unfinished.erase(number) != 0;
  if (own.runs.empty() && !completes) return true;
  const node::Allowance& further = options_.revision_bytes;
  if (part.is_unfinished && cursor.bytes != cursor.counted && further.used() > further.size()) {
    warn("the events of revision " + std::to_string(part.next.value) + " take more than " +
         std::to_string(cursor.bytes >> 20) + " MiB, so their watches end as compacted. Delete fewer keys " +
         "at once, or give the node more memory");
    cursor.unfinished.erase(number);
    end_compacted({number}, part.next + 1);
    return false;
  }
  if (part.is_unfinished) cursor.unfinished.insert(number);
  const bool goes_on = watch.watcher->on_changes(own) || part.is_unfinished;
  return goes_on && watches_.contains(number);
}

// --- the history ---

// True if the feed, the shared read of new changes, has not yet passed any change that the watch needs.
bool WatchHub::can_join_feed(const Watch& watch) const {
  return feed_ && watch.wanted.next >= feed_->next + (feed_->passed == 0 ? 0 : 1);
}

// Starts or resumes the reading for a watch. A watch that has caught up joins the feed, the shared read of new changes.
// Any other watch joins a Reader of the history, which start_reads() starts later. Watches share a Reader only if their
// lags differ by at most a factor of two. So a watch that has missed little never waits for a long scan.
void WatchHub::go_on(std::uint64_t number, Watch& watch) {
  if (can_join_feed(watch)) return join_feed(number, watch);
  const Subscription& wanted = watch.wanted;
  const std::int64_t behind = std::max(group_.reads().highest_revision().value - wanted.next.value, few_revisions);
  std::shared_ptr<Reader>& reader = open_[{std::bit_width(static_cast<std::uint64_t>(behind)), wanted.wants_previous}];
  if (reader == nullptr || reader->cover_bytes >= Reader::cover_bytes_max) {
    reader = new_reader({.next = wanted.next}, wanted.wants_previous);
  }
  reader->cursor.next = std::min(reader->cursor.next, wanted.next);
  join_reader(number, watch, reader);
}

std::shared_ptr<WatchHub::Reader> WatchHub::new_reader(Cursor cursor, bool wants_previous) {
  return ready_.emplace_back(
      std::make_shared<Reader>(Reader{.cursor = std::move(cursor), .wants_previous = wants_previous}));
}

// Requires: the reader has no read in flight.
void WatchHub::join_reader(std::uint64_t number, Watch& watch, const std::shared_ptr<Reader>& reader) {
  leave_reader(number, watch);
  reader->watches.insert(number);
  if (reader->ranges.add(watch.wanted.keys, number)) {
    reader->cover.clear();
    reader->cover_bytes += KeyCover::bytes_for(watch.wanted.keys);
  }
  watch.reader = reader;
}

void WatchHub::leave_reader(std::uint64_t number, Watch& watch) {
  const std::shared_ptr<Reader> reader = std::exchange(watch.reader, nullptr);
  if (reader == nullptr) return;
  reader->watches.erase(number);
  if (reader->ranges.remove(watch.wanted.keys, number)) reader->cover.clear();
}

// Posts start_reads(), so that watches that resume in the same turn of the loop can share a reader.
void WatchHub::start_reads_soon() {
  if (ready_.empty() || std::exchange(is_start_posted_, true)) return;
  group_.loop().post([this, life = lifetime_.watch()] {
    if (life.is_over()) return;
    is_start_posted_ = false;
    start_reads();
  });
}

void WatchHub::start_reads() {
  if (!starved_.empty() && !is_short_of_memory() && inside_.expired()) {
    ready_.push_front(std::move(starved_.front()));
    starved_.pop_front();
  }
  while (reads_ < reads_max && !ready_.empty()) {
    const std::shared_ptr<Reader> reader = std::move(ready_.front());
    ready_.pop_front();
    std::erase_if(open_, [&reader](const auto& open) { return open.second == reader; });
    if (!reader->watches.empty()) read_history(reader);
  }
}

void WatchHub::read_history(const std::shared_ptr<Reader>& reader) {
  if (reader->cover.empty()) reader->cover = reader->ranges.cover();
  ++reads_;
  group_.read_changes({.from = reader->cursor.next,
                       .keys = all_keys,
                       .wants_previous = reader->wants_previous,
                       .page_bytes = options_.page_bytes,
                       .passed = reader->cursor.passed,
                       .among = reader->cover.empty() ? std::vector{all_keys} : reader->cover,
                       .wants_compacted = true},
                      accounts_.before([this, reader, life = lifetime_.watch()](Answer answer) {
                        if (life.is_over()) return;
                        --reads_;
                        end_watches_of_former_group();
                        if (!reader->watches.empty()) on_history(reader, std::move(answer));
                        start_reads();
                      }));
}

void WatchHub::on_history(const std::shared_ptr<Reader>& reader, Answer answer) {
  Cursor& cursor = reader->cursor;
  const auto read_again = [this, reader] {
    ready_.push_back(reader);
    start_reads();
  };
  if (const kv::Refusal* compaction = compaction_in(answer)) return on_history_compacted(*reader, compaction->revision);
  auto* read = answer ? std::get_if<kv::Changes>(&*answer) : nullptr;
  if (read == nullptr) {
    return gives_up(cursor, answer) ? end_failed(reader->watches, answer) : after(retry_pause, read_again);
  }
  cursor.failing_since.reset();
  // Retries if the answer came from a lagging member that does not have the revision yet.
  if (read->next == cursor.next && read->passed < cursor.passed) return after(retry_pause, read_again);
  cut_at_revision(*read, cursor.next);
  const std::vector<Audience> audiences = reader->ranges.keep_wanted(read->changes);
  const bool begins_to_keep = read->passed != 0 && !read->changes.empty() && cursor.unfinished.empty();
  if (begins_to_keep && !inside_.expired()) return wait_for_memory(reader);
  const std::optional<Page> page = page_of(std::move(read->changes), cursor);
  if (!page) return split_or_wait(reader, audiences);
  give_history(*reader, audiences, *page, *read);
  cursor.passed = read->passed;
  if (read->passed == 0) return move_on(reader, *read);
  if (cursor.unfinished.empty()) return ready_.push_back(reader);
  inside_ = reader;
  ready_.push_front(reader);
}

// Called when the revision that `reader` needs next has been compacted. Ends the watches that need that revision, and
// moves the other watches to new readers. A watch that starts below `compacted` may still succeed, because the member
// frees compacted revisions with a delay. So each such start revision gets its own reader.
void WatchHub::on_history_compacted(Reader& reader, kv::Revision compacted) {
  Numbers lost;
  std::map<kv::Revision, std::shared_ptr<Reader>> later;
  for (const std::uint64_t number : Numbers(reader.watches)) {
    Watch& watch = watches_.at(number);
    if (watch.wanted.next <= reader.cursor.next) {
      lost.insert(number);
      continue;
    }
    const kv::Revision from = std::min(watch.wanted.next, std::max(compacted, reader.cursor.next + 1));
    std::shared_ptr<Reader>& other = later[from];
    if (other == nullptr) other = new_reader({.next = from}, reader.wants_previous);
    join_reader(number, watch, other);
  }
  end_compacted(lost, compacted);
}

void WatchHub::give_history(Reader& reader, const std::vector<Audience>& audiences, const Page& page,
                            const kv::Changes& read) {
  const auto offer = [&](const Numbers& watches, std::span<const Run> runs) {
    for (const std::uint64_t number : watches) {
      if (give(number, {page, runs, read.next, read.passed != 0}, reader.cursor)) continue;
      // The watch pauses until resume().
      if (const auto found = watches_.find(number); found != watches_.end()) leave_reader(number, found->second);
    }
  };
  for (const Audience& audience : audiences) offer(audience.watches, audience.runs);
  if (read.passed == 0) offer(Numbers(reader.watches), {});
}

// Called when `reader` has delivered a page of changes that ends with a complete revision. Moves the watches that have
// caught up to the feed, the shared read of new changes. Queues the reader's next read for the other watches.
void WatchHub::move_on(const std::shared_ptr<Reader>& reader, const kv::Changes& read) {
  if (inside_.lock() == reader) inside_.reset();
  const bool begins_feed = !feed_ && read.next > read.revision && !reader->watches.empty();
  if (begins_feed) feed_ = Cursor{.next = read.revision + 1};
  reader->cursor = {.next = INT64_MAX};
  for (const std::uint64_t number : Numbers(reader->watches)) {
    Watch& watch = watches_.at(number);
    watch.read = std::min(read.next - 1, read.revision);
    if (can_join_feed(watch)) {
      leave_reader(number, watch);
      join_feed(number, watch);
    } else {
      reader->cursor.next = std::min(reader->cursor.next, watch.wanted.next);
    }
  }
  if (!reader->watches.empty()) ready_.push_back(reader);
  if (begins_feed) read_feed(wanting_previous_ != 0);
}

// Splits `reader` in two, because the page of changes that it has read does not fit into memory. `audiences` groups the
// page's watches by key range. Half of these groups move to a new reader, so both readers get smaller pages. After
// repeated splits, only the watches with large events wait. If a split cannot help, the whole reader waits for memory.
void WatchHub::split_or_wait(const std::shared_ptr<Reader>& reader, const std::vector<Audience>& audiences) {
  const bool is_alone = audiences.empty() || audiences.front().watches.size() == reader->watches.size();
  if (is_alone || is_out_of_memory()) return wait_for_memory(reader);
  ready_.push_back(reader);
  const std::shared_ptr<Reader> other = new_reader(reader->cursor, reader->wants_previous);
  for (const Audience& audience : std::span(audiences).first((audiences.size() + 1) / 2)) {
    for (const std::uint64_t number : audience.watches) join_reader(number, watches_.at(number), other);
  }
}

void WatchHub::wait_for_memory(const std::shared_ptr<Reader>& reader) {
  if (is_short_of_memory()) {
    warn("large events wait, because clients have not read " + std::to_string(kept().used() >> 20) +
         " MiB of earlier ones");
  }
  starved_.push_back(reader);
  watch_memory();
}

// Arranges for the readers in `starved_` to be woken when memory is freed. If there is enough memory already, a timer
// wakes them one at a time, `memory_pause` apart.
void WatchHub::watch_memory() {
  if (starved_.empty()) return;
  waiter_.wait(kept().room());
  if (!is_short_of_memory()) waiter_.wait_until(group_.loop().now() + memory_pause);
}

// --- the feed ---

void WatchHub::join_feed(std::uint64_t number, Watch& watch) {
  watch.is_fed = true;
  has_cover_grown_ |= cover_.add(watch.wanted.keys);
  wanting_previous_ += watch.wanted.wants_previous ? 1 : 0;
  fed_.add(watch.wanted.keys, number);
}

void WatchHub::leave_feed(std::uint64_t number, Watch& watch) {
  if (!std::exchange(watch.is_fed, false)) return;
  wanting_previous_ -= watch.wanted.wants_previous ? 1 : 0;
  may_cover_shrink_ |= fed_.remove(watch.wanted.keys, number);
}

WatchHub::Numbers WatchHub::all_fed() const {
  Numbers all;
  for (const auto& [number, watch] : watches_) {
    if (watch.is_fed) all.insert(all.end(), number);
  }
  return all;
}

// Rebuilds `cover_`, the key ranges that the feed reads, after watches have left the feed. The pause between rebuilds
// grows with the number of watches, so that rebuilding takes a small share of the time.
void WatchHub::shrink_cover() {
  const Instant now = group_.loop().now();
  if (!may_cover_shrink_ || now < next_shrinking_) return;
  may_cover_shrink_ = false;
  next_shrinking_ = now + shrinking_pause + shrinking_pause_of_watch * std::ssize(watches_);
  cover_ = KeyCover();
  for (const auto& [number, watch] : watches_) {
    if (watch.is_fed) cover_.add(watch.wanted.keys);
  }
}

// Reads the next page of new changes in the key ranges of `cover_`, for the watches that have caught up. If a new watch
// enlarges `cover_` during the read, the answer may lack that watch's changes, so the read is repeated. The repeated
// read covers all keys (`of_all_keys`), so that further new watches cannot force it to be repeated again.
void WatchHub::read_feed(bool with_previous, bool of_all_keys) {
  if (fed_.is_empty() || !feed_) return feed_.reset();
  shrink_cover();
  has_cover_grown_ = false;
  group_.await_changes({.from = feed_->next,
                        .keys = all_keys,
                        .wants_previous = with_previous,
                        .page_bytes = options_.page_bytes,
                        .passed = feed_->passed,
                        .among = of_all_keys || cover_.ranges().empty() ? std::vector{all_keys} : cover_.ranges(),
                        .wants_compacted = true},
                       accounts_.before([this, life = lifetime_.watch(), generation = generation_, with_previous,
                                         of_all_keys](Answer answer) {
                         if (life.is_over()) return;
                         end_watches_of_former_group();
                         if (generation == generation_) on_feed(std::move(answer), with_previous, of_all_keys);
                       }));
}

void WatchHub::on_feed(Answer answer, bool has_previous, bool has_all_keys) {
  Cursor& feed = *feed_;
  const auto read_again = [this, generation = generation_, has_previous] {
    if (generation == generation_) read_feed(has_previous);
  };
  // While this node lagged, a compaction may have freed revisions that the shared read of new changes has not read yet.
  if (const kv::Refusal* compaction = compaction_in(answer)) {
    Numbers lost = all_fed();
    std::erase_if(lost, [&](std::uint64_t number) { return watches_.at(number).wanted.next >= compaction->revision; });
    end_compacted(lost, compaction->revision);
    feed = {.next = compaction->revision};
    return read_again();
  }
  auto* read = answer ? std::get_if<kv::Changes>(&*answer) : nullptr;
  if (read == nullptr) {
    if (!gives_up(feed, answer)) return after(retry_pause, read_again);
    end_failed(all_fed(), answer);
    return feed_.reset();
  }
  feed.failing_since.reset();
  // The answer made no progress. Without a pause, the feed would spin on a recreated group that has no history yet.
  if (read->next == feed.next && read->passed <= feed.passed) return after(idle_pause, read_again);
  if (has_cover_grown_ && !has_all_keys) return read_feed(wanting_previous_ != 0, true);
  cut_at_revision(*read, feed.next);
  const std::vector<Audience> audiences = fed_.keep_wanted(read->changes);
  const bool needs_previous = wanting_previous_ != 0 && std::ranges::any_of(audiences, [this](const Audience& one) {
                                return std::ranges::any_of(one.watches, [this](auto number) {
                                  return watches_.at(number).wanted.wants_previous;
                                });
                              });
  if (needs_previous && !has_previous) return read_feed(true, has_all_keys);
  give_feed(audiences, std::move(*read));
  // Normally the next read fetches the keys' previous values if any watch wants them. If the read continues a revision
  // that spans several pages, such as a range deletion, only the watches with events in the last page are considered.
  read_feed(feed.passed == 0 ? wanting_previous_ != 0 : needs_previous);
}

void WatchHub::give_feed(const std::vector<Audience>& audiences, kv::Changes read) {
  Cursor& feed = *feed_;
  const std::optional<Page> page = page_of(std::move(read.changes), feed);
  const kv::Revision from = std::exchange(feed.next, read.next);
  feed.passed = read.passed;
  const auto offer = [&](const Numbers& watches, std::span<const Run> runs) {
    for (const std::uint64_t number : watches) {
      if (page && give(number, {*page, runs, read.next, read.passed != 0}, feed)) continue;
      const auto found = watches_.find(number);
      if (found == watches_.end()) continue;
      Watch& watch = found->second;
      leave_feed(number, watch);
      watch.wanted.next = std::max(watch.wanted.next, from);
      if (!page) go_on(number, watch);
    }
  };
  for (const Audience& audience : audiences) offer(audience.watches, audience.runs);
  if (read.passed == 0) {
    offer(Numbers(feed.unfinished), {});
    feed.unfinished.clear();  // only removed watches are left in the set
  }
  if (!page) start_reads();
}

}  // namespace zraft::etcd
