// SPDX-License-Identifier: Apache-2.0
//
// A queue that shares a resource fairly between callers. It is used wherever they compete: for the log, the network,
// the state machine and the answers. Groups get equal shares of bytes, and so do the callers within a group. The items
// of one caller keep their order. So a backlog delays only the caller that has caused it.
//
// This is self-clocked fair queuing (Golestani, 1994). Each item gets the virtual time at which it would be complete if
// all callers were served side by side, and the earliest item is next:
//
//   a pushes 1,000 bytes three times, and b pushes 10     a: 1,000  2,000  3,000     b: 10, so it goes first
//   the first item of a is popped too, and b pushes 10    a:        2,000  3,000     b: 1,010
//
// Uses no memory while it is empty. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <ranges>
#include <utility>
#include <vector>

#include "zraft/base/flow.h"

namespace zraft {

template <class Item>
class FairQueue {
 public:
  [[nodiscard]] bool empty() const { return entries_.empty(); }
  [[nodiscard]] std::size_t size() const { return entries_.size(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  // Returns the items in the order in which pop_front() would.
  [[nodiscard]] auto items() const { return entries_ | std::views::values | std::views::transform(&Entry::item); }

  // Adds an item. Flows share the queue by cost, and an item costs `bytes` plus `further_cost`. Use `further_cost` for
  // work that does not depend on the size. An item of cost 0 overtakes other flows' items of nonzero cost.
  void push(const Flow& flow, std::size_t bytes, Item item, std::uint64_t further_cost = 0) {
    push_after(now_, {.flow = flow, .bytes = bytes, .cost = bytes + further_cost, .item = std::move(item)});
  }
  // Puts the item behind all items that are in the queue now, of any flow.
  void push_last(const Flow& flow, std::size_t bytes, Item item) {
    push_after(empty() ? now_ : entries_.rbegin()->first,
               {.flow = flow, .bytes = bytes, .cost = bytes, .item = std::move(item)});
  }

  // Returns the next item. A push() may put another one before it. This function and the next three require !empty().
  [[nodiscard]] Item& front() { return entries_.begin()->second.item; }
  Item pop_front() {
    now_ = entries_.begin()->first;
    return take(entries_.begin());
  }
  // Returns the last item of the flow with the longest backlog, which is the item that a full queue should drop.
  [[nodiscard]] const Item& back() const { return entries_.rbegin()->second.item; }
  Item pop_back() {
    const auto last = std::prev(entries_.end());
    flows_.at(last->second.flow).end -= last->second.cost;
    return take(last);
  }

  // Removes the items for which `is_unwanted(item)` holds, and returns them. Later items of their flows move up.
  std::vector<Item> take_if(auto is_unwanted) {
    std::vector<Item> taken;
    std::map<Flow, std::uint64_t> saved;
    // The items that move forward. They are reinserted after the loop, so that the loop does not visit them twice.
    std::vector<typename Entries::node_type> earlier;
    for (auto next = entries_.begin(); next != entries_.end();) {
      const auto at = next++;
      Entry& entry = at->second;
      if (is_unwanted(entry.item)) {
        saved[entry.flow] += entry.cost;
        flows_.at(entry.flow).end -= entry.cost;
        taken.push_back(take(at));
      } else if (const auto gain = saved.find(entry.flow); gain != saved.end()) {
        const std::uint64_t time = std::max(at->first - gain->second, now_);
        earlier.emplace_back(entries_.extract(at)).key() = time;
      }
    }
    for (auto& entry : earlier) entries_.insert(std::move(entry));
    return taken;
  }
  std::vector<Item> take_all() {
    return take_if([](const Item& /*item*/) { return true; });
  }

 private:
  struct Entry {
    Flow flow;
    std::size_t bytes = 0;
    std::uint64_t cost = 0;  // how far the item advances its flow's virtual time (see the top of this file)
    Item item;
  };
  struct Backlog {
    std::size_t items = 0;
    std::uint64_t end = 0;  // the virtual time of the flow's last item
  };
  using Entries = std::multimap<std::uint64_t, Entry>;  // by virtual time, and then by arrival

  // Queues the entry after the virtual time `time` and after the other items of its flow. Multiplies its cost by the
  // number of flows in its group, so that all groups get equal shares.
  void push_after(std::uint64_t time, Entry entry) {
    Backlog& backlog = flows_[entry.flow];
    std::size_t& flows_of_group = groups_[entry.flow.group];
    if (backlog.items++ == 0) ++flows_of_group;
    entry.cost *= flows_of_group;
    backlog.end = std::max(backlog.end, time) + entry.cost;
    bytes_ += entry.bytes;
    entries_.emplace(backlog.end, std::move(entry));
  }

  Item take(Entries::iterator at) {
    Entry entry = std::move(entries_.extract(at).mapped());
    bytes_ -= entry.bytes;
    if (--flows_.at(entry.flow).items == 0) {
      flows_.erase(entry.flow);
      if (--groups_.at(entry.flow.group) == 0) groups_.erase(entry.flow.group);
    }
    if (flows_.empty()) now_ = 0;
    return std::move(entry.item);
  }

  Entries entries_;
  std::map<Flow, Backlog> flows_;                // the backlog of each flow that has items in the queue
  std::map<std::uint64_t, std::size_t> groups_;  // how many of `flows_` each group has
  std::uint64_t now_ = 0;                        // the virtual time of the item that was popped last
  std::size_t bytes_ = 0;
};

}  // namespace zraft
