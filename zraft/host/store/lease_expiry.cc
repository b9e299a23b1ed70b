// SPDX-License-Identifier: Apache-2.0
//
// See lease_expiry.h. One round of expiry runs check_leases(), await_writes(), propose() and check_again_after().
#include "zraft/host/store/lease_expiry.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "zraft/host/store/quota_manager.h"

namespace zraft::host {
namespace {

constexpr Duration time_for_renewals = Duration::milliseconds(100);
constexpr Duration time_for_slow_renewals_max = Duration::seconds(2);
constexpr Duration pause_between_checks = Duration::milliseconds(5);
constexpr Duration timeout_of_end = Duration::seconds(30);
constexpr Duration pause_after_failed_end = Duration::seconds(1);

}  // namespace

void LeaseExpiry::begin_leadership() {
  end_leadership();
  leadership_ = std::make_unique<Leadership>(node_.core().cluster_time(loop_.now()).value_or(ClusterTime{}));
  on_applied();
}

void LeaseExpiry::end_leadership() {
  if (leadership_) loop_.cancel(leadership_->timer);
  leadership_.reset();
}

void LeaseExpiry::on_applied() {
  const std::optional<ClusterTime> due = usage_.lease_due;
  if (!due || !leadership_ || leadership_->is_ending) return;
  const ClusterTime now = node_.core().cluster_time(loop_.now()).value_or(*due);
  const Duration pause = Duration::nanoseconds(std::max<std::int64_t>(due->ns - now.ns, 0));
  if (loop_.now() + pause < leadership_->due) after(pause, [this] { check_leases(); });
}

void LeaseExpiry::on_answering(raft::Index first) {
  if (!usage_.lease_due) return;
  if (const auto now = node_.core().cluster_time(loop_.now())) store_.on_answered(first.value, *now);
}

// Calls `then` after `pause`. If the timer fires late, the process was stalled, and lease renewals may be unread in its
// sockets. The call is then delayed a little more, so that the renewals are read first.
void LeaseExpiry::after(Duration pause, node::Task then) {
  loop_.cancel(leadership_->timer);
  leadership_->due = loop_.now() + pause;
  leadership_->timer = loop_.wake_at(leadership_->due, [this, then = std::move(then)]() mutable {
    const Duration late = loop_.now() - leadership_->due;
    if (late < time_for_renewals) return then();
    leadership_->timer = loop_.wake_at(loop_.now() + std::min(late, time_for_slow_renewals_max), std::move(then));
  });
}

void LeaseExpiry::check_leases() {
  leadership_->is_ending = true;
  const std::optional<ClusterTime> now = node_.core().cluster_time(loop_.now());
  if (!now) return;
  node_.when_machine_is_free([this, life = leadership_->lifetime.watch(), now = *now] {
    if (life.is_over()) return;
    std::vector<Bytes> ends = store_.ends_of_leases(now, leadership_->began);
    usage_ = store_.usage();
    ends.empty() ? check_again_after(pause_between_checks) : await_writes(std::move(ends));
  });
}

// Proposes `ends`, the commands that end expired leases, after giving delayed renewals time to arrive. A renewal may be
// queued behind the writes in progress. So the function first waits for a no-op that it queues behind those writes.
// Then it pauses; the slower the no-op was, the longer the pause.
void LeaseExpiry::await_writes(std::vector<Bytes> ends) {
  auto then = [this, life = leadership_->lifetime.watch(), began = loop_.now(),
               ends = std::move(ends)](const node::Reply& reply) mutable {
    if (life.is_over()) return;
    if (reply.error.code != Code::ok) return check_again_after(pause_after_failed_end);
    after(time_for_renewals + std::min(loop_.now() - began, time_for_slow_renewals_max),
          [this, ends = std::move(ends)]() mutable { propose(std::move(ends)); });
  };
  if (node_.core().applied() == node_.core().log().last().index && writes_.is_empty()) return then({});
  // Propose from a timer, because this function may run inside a callback of the node.
  after({}, [this, then = std::move(then)]() mutable {
    writes_.propose(node::WriteQueue::after_all, raft::EntryType::command,
                    from_node(usage_, encode(kv::RevisionCommand(kv::KeepHistory{}))), loop_.now() + timeout_of_end,
                    std::move(then));
  });
}

// Proposes one entry for each expired lease. The deletion of each lease's keys thus gets its own revision, as when a
// client revokes the lease.
void LeaseExpiry::propose(std::vector<Bytes> ends) {
  struct Round {
    std::size_t missing = 0;
    Duration pause = {};
  };
  const auto round = std::make_shared<Round>(ends.size());
  const auto done = [this, life = leadership_->lifetime.watch(), round](const node::Reply& reply) {
    if (reply.error.code != Code::ok) round->pause = pause_after_failed_end;
    if (--round->missing == 0 && !life.is_over()) check_again_after(round->pause);
  };
  for (Bytes& end : ends) node_.propose(from_node(usage_, std::move(end)), loop_.now() + timeout_of_end, done);
}

void LeaseExpiry::check_again_after(Duration pause) {
  after(pause, [this] {
    leadership_->is_ending = false;
    leadership_->due = Instant::never();
    on_applied();
  });
}

}  // namespace zraft::host
