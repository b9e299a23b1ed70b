// SPDX-License-Identifier: Apache-2.0
//
// Checks what a group must be able to do once it has settled (liveness.h). Each check begins with a copy of that state.
#include <algorithm>

#include "test/model/liveness.h"
#include "zraft/raft/quorum.h"

namespace zraft::model {

std::string_view Liveness::try_service(const Run& run, std::size_t leader) {
  const Bounds& bounds = steps_.bounds();
  const raft::Core& leading = core_of(run, leader);
  const raft::Membership& membership = leading.membership();
  // Skip the checks if a member's election timeout is within the heartbeat interval: it keeps losing its leader.
  const auto needs_delay = [&](const raft::Member& one) {
    return core_of(run, one.id.value - 1).config().election_timeout <= leading.config().heartbeat_interval;
  };
  if (std::ranges::any_of(membership.members, needs_delay)) return {};
  std::uint32_t priority = 0;
  bool are_all_healthy = true;
  for (const raft::Member& one : membership.members) {
    const std::size_t member = one.id.value - 1;
    const std::string_view broken = member == leader ? "" : try_follower(run, leader, member);
    if (!broken.empty()) return broken;
    if (is_healthy(run, member) && membership.is_voter(one.id)) priority = std::max(priority, one.priority);
    are_all_healthy = are_all_healthy && is_healthy(run, member);
  }
  const auto is_led_by = [&](const Run& later, auto holds) {
    return std::ranges::any_of(membership.members, [&](const raft::Member& one) {
      const Facts& facts = steps_.facts(later.members[one.id.value - 1]);
      return runs(later, one.id.value - 1) && facts.is_leader && holds(one, facts);
    });
  };
  const auto is_best = [&](const Run& later) {
    return is_led_by(later, [&](const raft::Member& one, const Facts& /*facts*/) { return one.priority >= priority; });
  };
  const auto has_lease = [&](const Run& later) {
    // A leader that has asked another member to campaign gets no lease in this term.
    return std::get<raft::Leader>(leading.role()).lease_is_void ||
           is_led_by(later, [](const raft::Member& /*one*/, const Facts& facts) { return facts.has_lease; });
  };
  const auto is_quiet = [&](const Run& later) {
    return std::ranges::all_of(membership.members,
                               [&](const raft::Member& one) { return core_of(later, one.id.value - 1).is_quiesced(); });
  };
  constexpr int pause_of_handovers = 12;  // election timeouts
  if (!comes_true(run, pause_of_handovers, is_best)) return "the member with the highest priority does not lead";
  if (bounds.has_leases && !comes_true(run, 1, has_lease)) return "a healthy leader gets no lease";
  if (bounds.has_quiescence && are_all_healthy && !comes_true(run, pause_of_handovers, is_quiet)) {
    return "an idle group does not quiesce";
  }
  return {};
}

std::string_view Liveness::try_follower(const Run& run, std::size_t leader, std::size_t member) {
  if (runs(run, member) && steps_.member(run.members[member]).hangs) {
    // The hung member has not applied the new command. The leader gets two election timeouts to notice that.
    return gets_the_lead(run, member, moments_of(2)) ? "a member whose state machine hangs is given the lead" : "";
  }
  if (!is_healthy(run, member)) return {};
  if (!reads_from_afar(run, member)) return "a read at a far follower gets no answer";
  if (!core_of(run, leader).membership().is_voter({member + 1})) return {};
  if (deposes_on_return(run, leader, member)) return "a returning follower deposes a healthy leader";
  // Try a transfer only with needs_pace(): other searches do not track what the leader knows about the state machines.
  return !steps_.bounds().needs_pace() || gets_the_lead(run, member, 0) ? "" : "a transfer to a healthy member fails";
}

bool Liveness::gets_the_lead(Run run, std::size_t member, int moments_before) {
  for (int count = 0; count < moments_before; ++count) pass_moment(run);
  for (std::size_t asked = 0; asked < steps_.bounds().members; ++asked) {
    give(run, asked, Kind::transfer, static_cast<Id>(member + 1));
  }
  deliver_all(run);
  return steps_.facts(run.members[member]).is_leader;
}

// True if the leader's term changes when `member` campaigns after hearing nothing for an election timeout.
bool Liveness::deposes_on_return(Run run, std::size_t leader, std::size_t member) {
  const std::uint8_t term = steps_.facts(run.members[leader]).term;
  give(run, member, Kind::wait);
  give(run, member, Kind::tick);
  deliver_all(run);
  return steps_.facts(run.members[leader]).term != term;
}

// True if a read at `member` is answered although each message to it takes half of the shortest election timeout. The
// delay applies only if the leader does not need this member for its quorum.
bool Liveness::reads_from_afar(Run run, std::size_t member) {
  const auto is_other = [&](raft::NodeId id) { return id.value != member + 1 && is_healthy(run, id.value - 1); };
  const std::size_t before = reads_;
  if (is_quorum(core_of(run, member).membership(), is_other)) far_ = member;
  give(run, member, Kind::read);
  deliver_all(run);
  const bool is_answered = comes_true(run, 1, [&](const Run& /*later*/) { return before < reads_; });
  far_ = members_max;
  on_long_way_.clear();
  return is_answered;
}

bool Liveness::comes_true(Run run, int timeouts, const std::function<bool(const Run&)>& holds) {
  for (int count = 0; count < moments_of(timeouts) && !holds(run); ++count) pass_moment(run);
  return holds(run);
}

}  // namespace zraft::model
