// SPDX-License-Identifier: Apache-2.0
//
// See event_order.h.
#include "zraft/etcd/calls/event_order.h"

#include <algorithm>
#include <utility>

namespace zraft::etcd {

void append_events(Pieces& pieces, Piece more) {
  if (!pieces.empty() && pieces.back().owner == more.owner && pieces.back().bytes.end() == more.bytes.begin()) {
    pieces.back().bytes = {pieces.back().bytes.begin(), more.bytes.end()};
  } else {
    pieces.push_back(std::move(more));
  }
}

void EventOrder::add(Events events) {
  for (const Pieces& response : events.responses) bytes_ += size_of(response);
  waiting_.push_back(std::move(events));
}

std::vector<EventOrder::Events> EventOrder::take() {
  std::vector<Events> all = std::exchange(waiting_, {});
  bytes_ = 0;
  // Sorts by revision and then by position, because clang cannot compile this standard library's stable_sort.
  std::vector<std::pair<kv::Revision, std::size_t>> order;
  order.reserve(all.size());
  for (const Events& events : all) order.emplace_back(events.first, order.size());
  std::ranges::sort(order);
  std::vector<Events> merged;
  for (const auto& [first, position] : order) {
    Events& next = all[position];
    if (merged.empty() || merged.back().watch != next.watch || next.wants_fragments) {
      merged.push_back(std::move(next));
      continue;
    }
    merged.back().header = next.header;
    for (Piece& piece : next.responses.front()) append_events(merged.back().responses.back(), std::move(piece));
  }
  return merged;
}

}  // namespace zraft::etcd
