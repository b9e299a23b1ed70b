// SPDX-License-Identifier: Apache-2.0
//
// The transitions between the states of replication to one member.
#include "zraft/raft/progress.h"

#include <algorithm>
#include <utility>

#include "zraft/base/check.h"

namespace zraft::raft {

constexpr std::size_t window_min = 2;  // messages

bool Progress::can_send(const ReplicationLimits& limits) const {
  if (state_ == State::snapshot) return false;
  if (state_ == State::probe) return !probe_is_out_;
  const std::size_t messages_max = std::min(window_, limits.inflight_messages_max);
  return inflight_.size() < messages_max && inflight_bytes_ < limits.inflight_bytes_max;
}

void Progress::on_round(Round round, Instant sent, Duration lease) {
  acknowledged_ = std::max(acknowledged_, round);
  if (sent < lease_from_) return;
  lease_from_ = sent;
  lease_end_ = sent + lease;
}

void Progress::on_sent(Index last, std::size_t bytes) {
  if (state_ == State::probe) {
    probe_is_out_ = true;
    return;
  }
  if (last < next_) return;
  next_ = zraft::raft::next(last);
  inflight_.push_back({last, bytes});
  inflight_bytes_ += bytes;
}

bool Progress::on_appended(Index match) {
  while (!inflight_.empty() && inflight_.front().last <= match) {
    inflight_bytes_ -= inflight_.front().bytes;
    inflight_.pop_front();
    ++window_;
  }
  const bool rose = match_ < match;
  match_ = std::max(match_, match);
  if (state_ == State::probe) {
    // Even an acknowledgement without new entries shows that the logs agree there.
    state_ = State::replicate;
    probe_is_out_ = false;
    next_ = zraft::raft::next(match_);
  }
  next_ = std::max(next_, zraft::raft::next(match_));
  return rose;
}

void Progress::begin_snapshot(Position last) {
  state_ = State::snapshot;
  snapshot_ = last;
  catches_up_ = true;
  probe_is_out_ = false;
  inflight_.clear();
  inflight_bytes_ = 0;
}

void Progress::end_snapshot() {
  state_ = State::replicate;
  next_ = zraft::raft::next(match_);
}

bool Progress::on_rejected(Index rejected, Index agreed) {
  if (state_ == State::snapshot) return false;  // an answer to an earlier message
  if (rejected <= match_) return false;  // the logs have matched since
  if (state_ == State::probe && rejected != next_ - 1) return false;  // an answer to an earlier probe
  if (state_ == State::replicate) {
    state_ = State::probe;
    window_ = std::max(inflight_.size() / 2, window_min);
    inflight_.clear();
    inflight_bytes_ = 0;
  }
  probe_is_out_ = false;
  next_ = zraft::raft::next(std::max(match_, std::min(agreed, rejected - 1)));
  return true;
}

void Progress::on_sent_old(Position previous, Position last, std::size_t bytes) {
  next_ = zraft::raft::next(previous.index);
  on_sent(last.index, bytes);
  old_previous_ = state_ == State::probe ? previous : last;
}

std::optional<Position> Progress::old_previous() const {
  return old_previous_ && old_previous_->index == next_ - 1 ? old_previous_ : std::nullopt;
}

void Progress::probe_again() {
  probe_is_out_ = false;
  if (state_ == State::probe) return;
  state_ = State::probe;
  next_ = zraft::raft::next(match_);
  term_max_ = {UINT64_MAX};
  inflight_.clear();
  inflight_bytes_ = 0;
}

void Progress::on_lost_entries(Index agreed, Instant now) {
  lease_from_ = now + Duration::nanoseconds(1);
  lease_end_ = {};
  state_ = State::probe;
  probe_is_out_ = false;
  match_ = {};
  next_ = zraft::raft::next(agreed);
  inflight_.clear();
  inflight_bytes_ = 0;
}

void Progresses::follow(const Membership& membership, NodeId self, Index last, Instant heard) {
  std::vector<Progress> all;
  for (const Member& member : membership.members) {
    if (member.id == self) continue;
    if (Progress* known = find(member.id)) {
      all.push_back(std::move(*known));
    } else {
      all.emplace_back(member.id, last, heard);
    }
  }
  all_ = std::move(all);
}

Progress* Progresses::find(NodeId id) {
  return const_cast<Progress*>(std::as_const(*this).find(id));
}

const Progress* Progresses::find(NodeId id) const {
  const auto at = std::ranges::lower_bound(all_, id, {}, &Progress::id);
  return at != all_.end() && at->id() == id ? &*at : nullptr;
}

}  // namespace zraft::raft
