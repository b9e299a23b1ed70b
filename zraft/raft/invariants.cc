// SPDX-License-Identifier: Apache-2.0
//
// The laws of one core. Laws about several cores, for example that a term has one leader, are checked in test clusters
// and in the simulator.
#include <algorithm>

#include "zraft/base/check.h"
#include "zraft/raft/core.h"
#include "zraft/raft/core_laws.h"

namespace zraft::raft {

Laws Laws::of(const Core& core) {
  Laws laws;
  laws.hard_ = core.hard_state();
  laws.last_ = core.log().last();
  laws.snapshot_ = core.snapshot().last;
  laws.base_ = core.log().base().last.index;
  laws.commit_ = core.commit();
  laws.applied_ = core.applied();
  laws.committed_ = {*core.log().term_at(core.commit()), core.commit()};
  laws.led_ = core.is_leader();
  return laws;
}

void Laws::check(const Core& after) const {
  // I4: term, indexes and snapshot never go back.
  CHECK(hard_.term <= after.term(), "the term went back");
  CHECK(commit_ <= after.commit(), "the commit index went back");
  CHECK(applied_ <= after.applied(), "the applied index went back");
  CHECK(base_ <= after.log().base().last.index, "the log's base went back");
  CHECK(snapshot_ <= after.snapshot().last, "the snapshot went back");
  // I2: a vote is final in its term (P04).
  if (hard_.term == after.term() && hard_.vote) CHECK(hard_.vote == after.hard_state().vote, "a vote was changed");
  // I6: committed entries never change.
  const Index base = after.log().base().last.index;
  CHECK(committed_.index < base || after.log().term_at(committed_.index) == committed_.term,
        "a committed entry changed");
  // I9: a leader only appends.
  if (led_ && after.is_leader() && hard_.term == after.term()) {
    CHECK(after.log().term_at(last_.index) == last_.term, "a leader rewrote its log");
  }
  check_state(after);
  check_leader(after);
}

void Laws::check_state(const Core& core) const {
  // I10.
  CHECK(core.log().base().last.index <= core.snapshot().last.index, "the log was dropped beyond the newest snapshot");
  CHECK(core.snapshot().last.index <= core.applied(), "the snapshot is ahead of the applied index");
  CHECK(core.applied() <= core.commit(), "the applied index is after the commit index");
  CHECK(core.commit() <= core.log().last().index, "the commit index is after the end of the log");
  CHECK(core.durable() <= core.log().last().index, "the durable index is after the end of the log");
  CHECK(core.applied() <= std::max(core.durable(), core.snapshot().last.index),
        "an entry was applied that is not durable here");
  CHECK(core.log().last().term <= core.term(), "the last entry has a later term than the core");
  CHECK(!core.is_quiesced() || core.commit() == core.log().last().index, "it is quiesced with uncommitted entries");
}

void Laws::check_leader(const Core& core) const {
  const auto* role = std::get_if<Leader>(&core.role());
  if (role == nullptr) return;
  CHECK(core.hard_state().vote == core.config().self, "a leader that did not vote for itself");
  CHECK(role->term_start < core.log().base().last.index || core.log().term_at(role->term_start) == core.term(),
        "a leader without an entry of its own term");
  // I15: one change of members at a time. Before its first commit, a leader does not know which entries are committed.
  if (role->term_start <= core.commit()) {
    const auto& memberships = core.log().memberships();
    CHECK(memberships.size() < 2 || memberships[memberships.size() - 2].index <= core.commit(),
          "two changes of members are in progress");
  }
  const ReplicationLimits& limits = core.config().replication;
  for (const Progress& progress : role->progresses) {
    // I11.
    CHECK(progress.match() < progress.next(), "match is not below next");
    CHECK(progress.match() <= core.log().last().index, "match is past the end of the log");
    CHECK(progress.next() <= next(core.log().last().index), "next is past the end of the log");
    CHECK(progress.inflight_messages() <= limits.inflight_messages_max, "too many messages are in flight");
    CHECK((progress.inflight_messages() == 0) == (progress.inflight_bytes() == 0), "the window has lost its count");
  }
}

}  // namespace zraft::raft
