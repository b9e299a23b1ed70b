// SPDX-License-Identifier: Apache-2.0
//
// See member_problem.h.
#include "zraft/client/member_problem.h"

#include "zraft/client/advice.h"

namespace zraft::client {

std::string problem_of(const net::PeerStatus& member) {
  if (!member.problem.empty()) return member.problem;
  if (member.is(net::MemberRole::loading))
    return "it is still loading its data, and cannot vote yet: wait until it has finished";
  if (member.is(net::MemberRole::incomplete)) {
    return "its disk has lost entries, and it does not vote until it has fetched them from the leader";
  }
  if (member.leader.empty()) {
    return "it knows no leader: a majority of the members must run and reach each other";
  }
  return {};
}

std::string problem_of_lost(const std::string& group, const std::string& peer, bool has_leader) {
  return "its node has no data for it: mount its disk and restart it; if the disk is lost, " +
         (has_leader ? "run: " + shell_line(renewal_of({}, group, peer)) : "see zraft health");
}

std::string problem_of_small(const std::string& peer, std::uint64_t needed) {
  return peer + " has too little memory for the store, and may be killed: give its node " +
         (needed == 0 ? "more" : "at least " + std::to_string(needed >> 20) + " MiB") + ", or remove the member";
}

}  // namespace zraft::client
