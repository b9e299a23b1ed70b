// SPDX-License-Identifier: Apache-2.0
//
// See uplinks.h.
#include "sim/uplinks.h"

#include <algorithm>
#include <utility>

#include "zraft/node/network.h"

namespace zraft::sim {

constexpr std::size_t packet_bytes = 1'448;

void Uplinks::send(HostId machine, Flow flow, std::size_t size, node::Task sent) {
  std::deque<Frame>& frames = frames_[flow];
  frames.push_back({.left = size, .is_long = size >= node::long_queue_bytes, .sent = std::move(sent)});
  if (frames.size() > 1) return;
  turns_[machine].push_back(flow);
  if (turns_[machine].size() == 1) send_packet(machine);
}

std::uint64_t Uplinks::progress(Flow flow) const {
  const auto found = progress_.find(flow);
  return found == progress_.end() ? 0 : found->second;
}

void Uplinks::send_packet(HostId machine) {
  const Flow flow = turns_[machine].front();
  const std::size_t left = frames_[flow].front().left;
  const std::size_t size = rate_ == 0 ? left : std::min(left, packet_bytes);
  const Duration time = rate_ == 0 ? Duration{} : Duration::seconds(static_cast<std::int64_t>(size)) / rate_;
  world_.after(time, the_world, EventKind::frame, flow, [this, machine, size] { on_packet_sent(machine, size); });
}

void Uplinks::on_packet_sent(HostId machine, std::size_t size) {
  std::deque<Flow>& turns = turns_[machine];
  const Flow flow = turns.front();
  turns.pop_front();
  std::deque<Frame>& frames = frames_[flow];
  if (frames.front().is_long) progress_[flow] += size;
  frames.front().left -= size;
  if (frames.front().left == 0) {
    frames.front().sent();
    frames.pop_front();
  }
  frames.empty() ? static_cast<void>(frames_.erase(flow)) : turns.push_back(flow);
  if (!turns.empty()) send_packet(machine);
}

}  // namespace zraft::sim
