// SPDX-License-Identifier: Apache-2.0
//
// See leader_waits.h.
#include "zraft/host/leader_waits.h"

#include <algorithm>
#include <utility>

namespace zraft::host {

LeaderWaits::~LeaderWaits() {
  for (const auto& [member, wait] : waits_) loop_.cancel(wait.timer);
}

void LeaderWaits::add(directories::PeerKey member, Instant deadline, node::Task resume) {
  Wait& wait = waits_[member];
  wait.requests.push_back(std::move(resume));
  const Instant now = loop_.now();
  end_by(member, wait, wait.requests.size() > requests_max ? now : now + std::min(wait_max, (deadline - now) / 2));
}

void LeaderWaits::release(directories::PeerKey member) {
  if (const auto found = waits_.find(member); found != waits_.end()) end_by(member, found->second, loop_.now());
}

void LeaderWaits::end_by(directories::PeerKey member, Wait& wait, Instant end) {
  if (wait.end <= end) return;
  loop_.cancel(wait.timer);
  wait.end = end;
  wait.timer = loop_.wake_at(end, [this, member] {
    auto ended = waits_.extract(member);
    for (node::Task& resume : ended.mapped().requests) resume();
  });
}

}  // namespace zraft::host
