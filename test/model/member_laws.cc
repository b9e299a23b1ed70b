// SPDX-License-Identifier: Apache-2.0
//
// See member_laws.h.
#include "test/model/member_laws.h"

#include <algorithm>

namespace zraft::model {
namespace {

std::string_view check_proposal(const raft::Core& core, Request request, const raft::Answer& answer) {
  const bool is_for_another_term = kind_of(request.id) == Kind::propose_in_term && number_of(request.id) != 1;
  const auto* const accepted = std::get_if<raft::Accepted>(&answer);
  if (accepted == nullptr) {
    const bool has_reason = is_for_another_term || has_small_log(core) || std::get<raft::Leader>(core.role()).handover;
    return has_reason ? "" : "a proposal is refused without a reason";
  }
  if (is_for_another_term) return "a proposal for another term is accepted";
  const std::size_t count = kind_of(request.id) == Kind::propose_two && !has_small_log(core) ? 2 : 1;
  const raft::Position last{accepted->position.term, accepted->position.index + (count - 1)};
  return accepted->count == count && last == core.log().last() ? "" : "a proposal is not where its answer says";
}

std::string_view check_membership(const raft::LogWindow& log) {
  raft::Index index = log.last().index;
  while (log.base().last.index < index && log.at(index).type() != raft::EntryType::membership) index = index - 1;
  const bool is_implied =
      index == log.base().last.index
          ? log.membership() == log.base().membership && log.membership_index() == log.base().membership_index
          : log.membership() == raft::decode_membership(log.at(index).payload()) && log.membership_index() == index;
  return is_implied ? "" : "the membership is not the one that the log implies";
}

}  // namespace

bool is_durable(const Member& member, raft::Position position) {
  return position.index <= member.disk.snapshot.last.index || term_on(member.disk, position.index) == position.term;
}

bool meets(const raft::Membership& membership, const raft::Membership& wanted) {
  return !membership.is_joint() && membership.members == wanted.members && membership.voters == wanted.voters;
}

std::string_view check_message(const Member& member, const raft::Message& message) {
  const raft::HardState& stored = member.disk.hard_state;
  const raft::LogWindow& log = member.core->log();
  if (stored.term < message.term) return "a message is sent before its term is durable";
  if (const auto* vote = std::get_if<raft::Vote>(&message.body); vote != nullptr && vote->granted) {
    if (stored.vote != message.to) return "a vote is sent before it is durable";
  } else if (std::holds_alternative<raft::RequestVote>(message.body)) {
    const auto votes = [&](const raft::LogWindow::Placed& one) { return one.membership.is_voter(message.from); };
    if (stored.vote != message.from) return "a candidate's own vote is not durable";
    if (std::ranges::none_of(log.memberships(), votes)) return "a learner campaigns";
    if (stored.is_incomplete) return "a member campaigns although it has lost entries";
  } else if (const auto* body = std::get_if<raft::Appended>(&message.body)) {
    const raft::Term term = log.term_at(body->match).value_or(raft::Term{});
    if (!is_durable(member, {term, body->match})) return "an entry is acknowledged before it is durable";
  } else if (std::holds_alternative<raft::LostEntries>(message.body) && !stored.is_incomplete) {
    return "a loss is told before it is durable";
  }
  return {};
}

std::string_view check_answer(const Member& member, const Bounds& bounds, Request request, const raft::Answer& answer) {
  const raft::Core& core = *member.core;
  const Kind kind = kind_of(request.id);
  if (kind < Kind::read) return check_proposal(core, request, answer);
  if (std::holds_alternative<raft::Refused>(answer)) return {};
  if (kind == Kind::read) return std::holds_alternative<raft::ReadReady>(answer) ? "" : "a read gets another answer";
  if (!std::holds_alternative<raft::Completed>(answer)) return "a change or a transfer gets another answer";
  if (kind == Kind::transfer) return core.is_leader() ? "a transfer is complete, and the leader goes on" : "";
  const raft::Membership& committed = core.log().membership_at(core.commit()).membership;
  const bool is_met =
      request.was_met || (kind == Kind::replace ? committed.find({number_of(request.id)}) == nullptr
                                                : meets(committed, bounds.changes[number_of(request.id)]));
  return is_met ? "" : "a change is complete, and another membership is committed";
}

std::string_view check_state(const Member& member) {
  const raft::Core& core = *member.core;
  const raft::LogWindow& log = core.log();
  const raft::Recovered& disk = member.disk;
  if (!is_durable(member, {log.term_at(core.durable()).value_or(raft::Term{}), core.durable()})) {
    return "an entry counts as durable, and is not";
  }
  if (core.has_more()) return "a committed entry is not given out";
  if (member.writes.empty()) {
    const raft::Position last = disk.entries.empty() ? disk.base.last : disk.entries.back().last();
    if (disk.hard_state != core.hard_state()) return "a term, a vote or a loss is not saved";
    if (last != log.last() || disk.base != log.base()) return "the log on the disk is not that of the core";
    if (core.durable() != last.index) return "a durable entry does not count";
  }
  return check_membership(log);
}

std::string_view check_kept_entries(const Member& member) {
  const auto* const leader = std::get_if<raft::Leader>(&member.core->role());
  const auto lacks_entries = [&](const raft::Progress& one) {
    return one.state() == raft::Progress::State::snapshot && member.now - one.heard() < base_timeout &&
           one.snapshot().index < member.core->log().base().last.index;
  };
  const bool is_broken =
      leader != nullptr && !has_small_log(*member.core) && std::ranges::any_of(leader->progresses, lacks_entries);
  return is_broken ? "the entries after a snapshot are dropped while it travels" : "";
}

}  // namespace zraft::model
