// SPDX-License-Identifier: Apache-2.0
//
// See watch_hub.h.
#include "zraft/etcd/group/watch_hub.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace zraft::etcd {
namespace {

constexpr Duration retry_pause = Duration::milliseconds(200);
constexpr Duration idle_pause = Duration::milliseconds(5);
constexpr std::uint32_t history_page_bytes = 1U << 20;

const kv::KeyRange all_keys{.key = Bytes(kv::no_end), .end = Bytes(kv::no_end)};

}  // namespace

std::uint64_t WatchHub::add(Wanted wanted, Watcher& watcher) {
  end_watches_of_former_group();
  const std::uint64_t number = ++last_;
  watches_.emplace(number, Watch{.wanted = std::move(wanted), .watcher = &watcher});
  group_.loop().post([this, number, life = lifetime_.watch()] {
    if (!life.is_over()) read_history(number);
  });
  return number;
}

void WatchHub::remove(std::uint64_t watch) {
  const auto found = watches_.find(watch);
  if (found == watches_.end()) return;
  leave_feed(watch, found->second);
  watches_.erase(found);
}

void WatchHub::resume(std::uint64_t watch) {
  const auto found = watches_.find(watch);
  if (found != watches_.end() && !found->second.is_fed) read_history(watch);
}

kv::Revision WatchHub::reached(std::uint64_t watch) const {
  const auto found = watches_.find(watch);
  return found == watches_.end() || !found->second.is_fed ? 0 : next_ - 1;
}

// The revisions of the former group mean nothing in the new one, which may begin at 1 again.
void WatchHub::end_watches_of_former_group() {
  if (std::exchange(generation_, group_.generation()) == group_.generation()) return;
  while (!watches_.empty()) {
    Watcher& watcher = *watches_.begin()->second.watcher;
    remove(watches_.begin()->first);
    watcher.on_compacted(std::max<kv::Revision>(group_.told(), 1));
  }
}

// --- the history ---

void WatchHub::read_history(std::uint64_t number) {
  const auto found = watches_.find(number);
  if (found == watches_.end() || found->second.is_reading) return;
  found->second.is_reading = true;
  const Wanted& wanted = found->second.wanted;
  group_.read_here(nullptr,
                   kv::ReadChanges{.from = wanted.next,
                                   .keys = wanted.keys,
                                   .wants_previous = wanted.wants_previous,
                                   .page_bytes = history_page_bytes},
                   [this, number, life = lifetime_.watch()](auto answer) {
                     if (!life.is_over()) on_history(number, std::move(answer));
                   });
}

void WatchHub::on_history(std::uint64_t number, std::expected<kv::RevisionAnswer, Status> answer) {
  end_watches_of_former_group();
  const auto found = watches_.find(number);
  if (found == watches_.end()) return;
  Watch& watch = found->second;
  watch.is_reading = false;
  if (ended(number, answer)) return;
  const auto* read = answer ? std::get_if<kv::Changes>(&*answer) : nullptr;
  if (read == nullptr) {
    group_.loop().wake_at(group_.loop().now() + retry_pause, [this, number, life = lifetime_.watch()] {
      if (!life.is_over()) read_history(number);
    });
    return;
  }
  watch.wanted.next = std::max(watch.wanted.next, read->next);
  Changes part;
  for (const kv::ChangeOfKey& change : read->changes) part.push_back(&change);
  const bool is_at_end = read->next > read->revision;
  const bool goes_on = part.empty() || watch.watcher->on_changes(part, read->next);
  if (!goes_on) return;  // until resume()
  if (!is_at_end) return read_history(number);
  join_feed(number, watch, std::min(watch.wanted.next, read->revision + 1));
}

// A refusal ends the watch. Other failures pass.
bool WatchHub::ended(std::uint64_t number, const std::expected<kv::RevisionAnswer, Status>& answer) {
  const auto found = watches_.find(number);
  Watcher& watcher = *found->second.watcher;
  if (answer) {
    const auto* refusal = std::get_if<kv::Refusal>(&*answer);
    if (refusal == nullptr) return false;
    remove(number);
    watcher.on_compacted(refusal->revision);
    return true;
  }
  const Status::Code code = answer.error().code;
  if (code != Status::Code::unimplemented && code != Status::Code::invalid_argument) return false;
  remove(number);
  watcher.on_failed(answer.error());
  return true;
}

// --- the feed ---

// The feed may have read more than the watch: then the watch reads this part of the history first.
void WatchHub::join_feed(std::uint64_t number, Watch& watch, kv::Revision next) {
  const bool has_feed = !fed_.empty();
  if (has_feed && next < next_) return read_history(number);
  if (!has_feed) next_ = next;
  watch.is_fed = true;
  wanting_previous_ += watch.wanted.wants_previous ? 1 : 0;
  const BytesView start = watch.wanted.keys.common_start();
  fed_[start.size()][Bytes(start)].insert(number);
  if (!is_reading_) read_feed();
}

void WatchHub::leave_feed(std::uint64_t number, Watch& watch) {
  if (!std::exchange(watch.is_fed, false)) return;
  watch.wanted.next = std::max(watch.wanted.next, next_);
  wanting_previous_ -= watch.wanted.wants_previous ? 1 : 0;
  const BytesView start = watch.wanted.keys.common_start();
  auto& by_start = fed_.at(start.size());
  const auto found = by_start.find(start);
  found->second.erase(number);
  if (found->second.empty()) by_start.erase(found);
  if (by_start.empty()) fed_.erase(start.size());
}

// These watches read the history by themselves, from the position of the feed.
void WatchHub::leave_feed_if(bool (*belongs)(const Watch&)) {
  for (auto& [number, watch] : watches_) {
    if (!watch.is_fed || !belongs(watch)) continue;
    leave_feed(number, watch);
    read_history(number);
  }
}

void WatchHub::read_feed() {
  if (fed_.empty()) return;
  is_reading_ = true;
  has_previous_ = wanting_previous_ != 0;
  group_.read_after(
      next_ - 1,
      kv::ReadChanges{
          .from = next_, .keys = all_keys, .wants_previous = has_previous_, .page_bytes = history_page_bytes},
      [this, life = lifetime_.watch(), from = next_](auto answer) {
        if (life.is_over()) return;
        is_reading_ = false;
        end_watches_of_former_group();
        // All watches may have left during this read, and the next one have begun the feed at an earlier revision.
        next_ < from ? read_feed() : on_feed(std::move(answer));
      });
}

void WatchHub::on_feed(std::expected<kv::RevisionAnswer, Status> answer) {
  if (answer && std::holds_alternative<kv::Changes>(*answer)) {
    // Watches that joined during this read may want more than it brought.
    if (!has_previous_ && wanting_previous_ != 0) {
      leave_feed_if([](const Watch& watch) { return watch.wanted.wants_previous; });
    }
    const kv::Revision before = next_;
    give(std::get<kv::Changes>(*answer));
    // Without this pause, a group that was created again, and has no history yet, would be asked without end.
    return next_ == before ? read_feed_after(idle_pause) : read_feed();
  }
  // The history may have been compacted beyond the feed while this node was behind. Each watch then finds out by
  // itself.
  if (answer) return leave_feed_if([](const Watch&) { return true; });
  read_feed_after(retry_pause);
}

void WatchHub::read_feed_after(Duration pause) {
  group_.loop().wake_at(group_.loop().now() + pause, [this, life = lifetime_.watch()] {
    if (!life.is_over() && !is_reading_) read_feed();
  });
}

void WatchHub::give(const kv::Changes& changes) {
  next_ = std::max(next_, changes.next);
  std::map<std::uint64_t, Changes> parts;
  for (const kv::ChangeOfKey& change : changes.changes) {
    const auto offer = [&](std::uint64_t number) {
      const Wanted& wanted = watches_.at(number).wanted;
      if (change.now.changed >= wanted.next && wanted.keys.contains(change.now.key)) parts[number].push_back(&change);
    };
    for (const auto& [length, by_start] : fed_) {
      if (length > change.now.key.size()) break;
      const auto found = by_start.find(BytesView(change.now.key).substr(0, length));
      if (found != by_start.end()) std::ranges::for_each(found->second, offer);
    }
  }
  for (const auto& [number, part] : parts) {
    const auto found = watches_.find(number);  // a watcher may remove others
    if (found == watches_.end() || !found->second.is_fed) continue;
    if (!found->second.watcher->on_changes(part, next_)) leave_feed(number, found->second);
  }
}

}  // namespace zraft::etcd
