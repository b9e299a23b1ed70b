// SPDX-License-Identifier: Apache-2.0
//
// Linearizable reads: thesis 6.4 (ReadIndex, also at followers) and 6.4.1 (leases). The leader confirms its leadership
// with a round of heartbeats that begins after the read arrived. A follower asks the leader for the index, and answers
// when it has applied everything up to there. A lease makes the round unnecessary, but depends on the speed of clocks.
#include <algorithm>
#include <utility>

#include "zraft/raft/core.h"

namespace zraft::raft {

// --- the leader ---

// When a member answers a heartbeat, it promises not to elect another leader for its own election timeout. A lease
// needs this promise from a quorum (P41). There is none before the first commit of the term (P36), or after a successor
// was asked to campaign (P40). Nor for a leader that is leaving the voters: an only voter leads at once when it
// restarts.
bool Core::has_lease(Instant now) const {
  const auto* role = std::get_if<Leader>(&role_);
  if (role == nullptr || !config_.lease_reads || role->lease_is_void || commit_ < role->term_start) return false;
  if (!membership().is_voter(config_.self)) return false;
  return now < quorum_of(*role, Instant::never(), &Progress::lease_end);
}

void Core::on(Leader& role, const ReadBarrier& input) {
  if (input.from == ReadFrom::lease && has_lease(now_)) {
    out_.answers.emplace_back(ReadReady{.id = input.id, .index = commit_, .by_lease = true});
  } else if (role.reads.size() >= config_.reads_max) {
    out_.answers.emplace_back(Refused{input.id, Code::busy, leader()});
  } else {
    role.reads.add({.follower = {}, .number = input.id.value});
  }
}

void Core::settle_reads(Leader& role) {
  if (role.reads.size() == 0) return;
  const Round confirmed = quorum_of(role, role.reads.newest(), &Progress::acknowledged);
  for (const Reads::Batch& batch : role.reads.confirmed(confirmed)) {
    for (const Reads::Reader& reader : batch.readers) {
      if (reader.is_change) {
        out_.answers.emplace_back(Completed{{reader.number}});
      } else if (reader.follower == NodeId{}) {
        out_.answers.emplace_back(ReadReady{.id = {reader.number}, .index = batch.index});
      } else {
        send(reader.follower, ReadIndex{.attempt = reader.number, .index = batch.index});
      }
    }
  }
}

// Without room, the request is dropped, and the follower repeats it.
void Core::on(Leader& role, const Message& message, const RequestReadIndex& body) {
  if (role.reads.size() < config_.reads_max) role.reads.add({.follower = message.from, .number = body.attempt});
}

// --- followers and candidates ---

void Core::on(Follower& role, const ReadBarrier& input) {
  if (input.from != ReadFrom::anywhere || !role.leader) {
    out_.answers.emplace_back(Refused{input.id, Code::not_leader, role.leader});
  } else if (role.reads.size() + role.asked.size() >= config_.reads_max) {
    out_.answers.emplace_back(Refused{input.id, Code::busy, role.leader});
  } else {
    role.reads.push_back(input.id);
  }
}
void Core::on(Candidate&, const ReadBarrier& input) {
  out_.answers.emplace_back(Refused{input.id, Code::not_leader, std::nullopt});
}

// One attempt at a time. Reads that arrive during an attempt share the next one.
void Core::ask_leader(Follower& role) {
  if (role.reads.empty() || role.attempt || !role.leader) return;
  role.asked = std::exchange(role.reads, {});
  role.attempt = random_.next();
  role.asked_at = now_;
  send(*role.leader, RequestReadIndex{*role.attempt});
}

// The request or its answer may be lost, or only slow. So the number stays, and either answer counts.
void Core::ask_leader_again(Follower& role) {
  if (!role.attempt || now_ - role.asked_at < config_.election_timeout / 2) return;
  role.asked_at = now_;
  send(*role.leader, RequestReadIndex{*role.attempt});
}

// Requires: the caller replaces the role next.
void Core::refuse_reads(Follower& role) {
  for (const auto* list : {&role.asked, &role.reads}) {
    for (const RequestId id : *list) out_.answers.emplace_back(Refused{id, Code::not_leader, std::nullopt});
  }
}

// The answer to an earlier attempt does not answer the reads of a later one (P37).
void Core::on(Follower& role, const Message&, const ReadIndex& body) {
  if (role.repair.attempt == body.attempt) {
    role.repair.fence = body.index;
    role.repair.is_known = true;
  }
  if (role.attempt != body.attempt) return;
  for (const RequestId id : std::exchange(role.asked, {})) {
    out_.answers.emplace_back(ReadReady{.id = id, .index = body.index});
  }
  role.attempt.reset();
  // The heartbeat of the round had no such commit index if this member had not acknowledged the entry yet, and the
  // reads would wait for the next one.
  learn_commit(body.index);
}

}  // namespace zraft::raft
