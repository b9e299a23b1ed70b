// SPDX-License-Identifier: Apache-2.0
//
// See watches.h.
#include "zraft/session/watches.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "zraft/base/check.h"

namespace zraft::session {
namespace {

template <class Map, class Key>
void drop(Map& map, const Key& key, WatchId watch) {
  const auto found = map.find(key);
  if (found == map.end()) return;
  found->second.erase(watch);
  if (found->second.empty()) map.erase(found);
}

}  // namespace

Watches::Watches(Sink& sink, std::size_t history_bytes, raft::Index applied)
    : sink_(sink), history_(history_bytes, applied), applied_(applied) {}

Result<> Watches::may_add(WatchId watch, const Wanted& wanted) const {
  if (wanted.watchable.empty()) {
    return fail(Code::bad_request,
                "cannot watch this query: the state machine does not report changes for it; use another query");
  }
  if (wanted.watchable.size() > watchable_max) {
    return fail(Code::bad_request, "cannot set the watch: it has more than " + std::to_string(watchable_max) +
                                       " keys; use a prefix, or several watches");
  }
  if (set_ != nullptr && set_->watches.contains(watch)) {
    return fail(Code::bad_request, "cannot set the watch: the request has already set one; use a new request");
  }
  if (wanted.after < history_.known_from()) {
    return fail(Code::compacted, "changes after index " + std::to_string(wanted.after.value) +
                                     " are no longer stored, only those after " +
                                     std::to_string(history_.known_from().value) + "; read again, and set a new watch");
  }
  return {};
}

void Watches::add(WatchId watch, Wanted wanted) {
  const raft::Index after = wanted.after;
  if (set_ == nullptr) set_ = std::make_unique<Set>();
  const auto [at, is_new] = set_->watches.emplace(watch, std::move(wanted));
  CHECK(is_new, "the id of the watch is already in use");
  set_->listeners.add(watch, at->second);
  if (at->second.session != SessionId{}) set_->by_session[at->second.session].insert(watch);
  if (applied_ <= after) return;
  Listeners alone;
  alone.add(watch, at->second);
  const auto tell_part = [&](const Changed& entry) {
    const std::map<WatchId, Changed> parts = alone.parts_of(entry);
    return parts.empty() || tell(watch, parts.begin()->second);
  };
  history_.read(after, [&alone](BytesView key) { return alone.hear(key); }, tell_part);
}

bool Watches::remove(WatchId watch) {
  if (set_ == nullptr) return false;
  const auto found = set_->watches.find(watch);
  if (found == set_->watches.end()) return false;
  const Wanted wanted = std::move(found->second);
  set_->watches.erase(found);
  set_->listeners.remove(watch, wanted);
  drop(set_->by_session, wanted.session, watch);
  if (set_->watches.empty()) set_.reset();
  return true;
}

void Watches::remove_link(std::uint64_t link) {
  if (set_ == nullptr) return;
  std::vector<WatchId> of_link;
  for (auto at = set_->watches.lower_bound({link, 0}); at != set_->watches.end() && at->first.link == link; ++at) {
    of_link.push_back(at->first);
  }
  for (const WatchId watch : of_link) remove(watch);
}

// --- who hears what ---

void Watches::Listeners::add(WatchId watch, const Wanted& wanted) {
  for (const node::Watchable& any : wanted.watchable) (any.is_prefix ? by_prefix : by_key)[any.key].insert(watch);
}

void Watches::Listeners::remove(WatchId watch, const Wanted& wanted) {
  for (const node::Watchable& any : wanted.watchable) drop(any.is_prefix ? by_prefix : by_key, any.key, watch);
}

template <class Tell>
void Watches::Listeners::collect(BytesView key, Tell tell) const {
  if (const auto found = by_key.find(key); found != by_key.end()) std::ranges::for_each(found->second, tell);
  // Checks the prefixes that could match, in descending order. At a prefix that does not match, continue with the
  // longest prefix of the key that sorts before it.
  auto at = by_prefix.upper_bound(key);
  while (at != by_prefix.begin()) {
    --at;
    if (key.starts_with(at->first)) {
      std::ranges::for_each(at->second, tell);
      continue;
    }
    const auto differs = std::ranges::mismatch(key, at->first).in1;
    at = by_prefix.upper_bound(key.substr(0, static_cast<std::size_t>(differs - key.begin())));
  }
}

bool Watches::Listeners::hear(BytesView key) const {
  bool is_heard = false;
  collect(key, [&is_heard](WatchId) { is_heard = true; });
  return is_heard;
}

std::map<WatchId, Changed> Watches::Listeners::parts_of(const Changed& what) const {
  std::map<WatchId, std::vector<const node::Change*>> heard;
  for (const node::Change& change : *what.changes) {
    collect(change.key, [&](WatchId watch) {
      auto& list = heard[watch];
      const bool is_known = !list.empty() && list.back() == &change;  // by its key and by a prefix
      if (!is_known) list.push_back(&change);
    });
  }
  std::map<WatchId, Changed> parts;
  for (const auto& [watch, list] : heard) {
    Changed part = what;  // usually these are all changes of the entry; then the list is shared
    if (list.size() < what.changes->size()) {
      auto some = std::make_shared<std::vector<node::Change>>();
      some->reserve(list.size());
      for (const node::Change* change : list) some->push_back(*change);
      part.changes = std::move(some);
    }
    parts.emplace_hint(parts.end(), watch, std::move(part));
  }
  return parts;
}

// --- what happens ---

void Watches::on_applied(raft::Index index, std::vector<node::Change> changes) {
  applied_ = index;
  if (changes.empty()) return;
  if (set_ == nullptr) {
    told_bytes_ += history_.add(index, std::move(changes));
  } else {
    const Changed what{index, std::make_shared<const std::vector<node::Change>>(std::move(changes))};
    for (const auto& [watch, part] : set_->listeners.parts_of(what)) tell(watch, part);
    told_bytes_ += history_.add(what);
  }
  if (told_bytes_ >= history_.bytes_max() / 2) tell_progress();
}

// The result begins with all changes, until they overflow the history. So the history never keeps an incomplete list.
Result<std::vector<node::Change>> Watches::choose(const node::LongChanges& changes, std::size_t bytes_max,
                                                  std::size_t room) {
  constexpr std::size_t copies = 3;  // in the result, in the message of a watch, and in its frame
  struct Heard {
    std::size_t bytes = 0;
    std::size_t memory = 0;
  };
  const std::size_t fair_memory = set_ == nullptr ? room : room / std::max<std::size_t>(set_->watches.size(), 1);
  std::vector<node::Change> chosen;
  std::size_t counted = 0;
  std::size_t memory = 0;
  std::map<WatchId, Heard> heard;
  const Result<> shown = changes([&](BytesView key, const auto& event) -> Result<> {
    std::set<WatchId> hearing;
    if (set_ != nullptr) set_->listeners.collect(key, [&hearing](WatchId watch) { hearing.insert(watch); });
    if (hearing.empty() && counted > history_.bytes_max()) return {};
    Result<Bytes> read = event();
    if (!read) return fail(read);
    const node::Change& change = chosen.emplace_back(node::Change{Bytes(key), std::move(*read)});
    counted += counted_size(change);
    for (const WatchId watch : hearing) {
      Heard& own = heard[watch];
      own.bytes += key.size() + change.event.size();
      own.memory += copies * counted_size(change);
      memory += copies * counted_size(change);
      if (own.bytes <= bytes_max && (memory <= room || own.memory <= fair_memory)) continue;
      remove(watch);
      const std::string limit = own.bytes <= bytes_max ? "the node has memory for" : "a message can have";
      sink_.on_ended(watch, {Code::too_large, "one write has changed more bytes that are watched than " + limit +
                                                  "; read them, and watch again"});
    }
    return {};
  });
  if (!shown) return fail(shown);
  return chosen;
}

bool Watches::tell(WatchId watch, const Changed& part) {
  Wanted& wanted = set_->watches.at(watch);
  // A resumed watch may have received this change from another member already.
  if (part.index <= wanted.after) return true;
  wanted.after = part.index;
  const bool is_last = !wanted.is_persistent;
  if (is_last) remove(watch);
  sink_.on_changed(watch, part, is_last);
  return !is_last;
}

// Without progress events, a watch whose keys never change could not resume at another member, because the changes
// after its last event would no longer be stored there. One event per connection is enough.
void Watches::tell_progress() {
  told_bytes_ = 0;
  if (set_ == nullptr) return;
  std::optional<std::uint64_t> told_link;
  for (auto& [watch, wanted] : set_->watches) {
    if (!wanted.is_persistent || wanted.after >= applied_) continue;
    wanted.after = applied_;
    if (told_link == watch.link) continue;
    told_link = watch.link;
    sink_.on_progress(watch, applied_);
  }
}

void Watches::on_session_ended(SessionId session) {
  if (set_ == nullptr) return;
  const auto found = set_->by_session.find(session);
  if (found == set_->by_session.end()) return;
  for (const WatchId watch : std::set<WatchId>(found->second)) {
    remove(watch);
    sink_.on_ended(watch, {Code::session_expired, "the session of the watch has ended"});
  }
}

void Watches::forget_history() {
  history_.begin_after(applied_);
  tell_progress();
}

// A member may become leader and accept watches while it still restores a snapshot that it fetched before.
void Watches::on_installed(raft::Index index) {
  history_.begin_after(index);
  told_bytes_ = 0;
  applied_ = index;
  if (set_ == nullptr) return;
  std::vector<WatchId> behind;
  for (const auto& [watch, wanted] : set_->watches) {
    if (wanted.after < index) behind.push_back(watch);
  }
  for (const WatchId watch : behind) {
    remove(watch);
    sink_.on_ended(watch,
                   {Code::compacted, "the member has installed a snapshot up to index " + std::to_string(index.value) +
                                         " and does not know the changes before it"});
  }
}

void Watches::end_all(const Error& why) {
  const std::unique_ptr<Set> ended = std::exchange(set_, nullptr);
  if (ended == nullptr) return;
  for (const auto& [watch, wanted] : ended->watches) sink_.on_ended(watch, why);
}

}  // namespace zraft::session
