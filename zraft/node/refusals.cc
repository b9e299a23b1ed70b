// SPDX-License-Identifier: Apache-2.0
//
// The texts of refusals.h.
#include "zraft/node/refusals.h"

#include <utility>

namespace zraft::node {

Reply refusal(Code code, std::string text, std::optional<raft::NodeId> leader) {
  return {.error = {code, std::move(text)}, .data = {}, .leader = leader};
}

Reply refusal_without_snapshots() {
  return refusal(
      Code::unsupported,
      "the log is nearly full (log_bytes_max), and this state machine has no snapshots to free it: implement "
      "snapshot() and restore(), then restart the members");
}

Reply refusal_of(const raft::Refused& refused, const raft::Config& config) {
  switch (refused.code) {
    case Code::busy:
      return refusal(Code::busy, "the leader is handing over, or a limit is reached (uncommitted_bytes_max, "
                                 "log_bytes_max, reads_max): try again later");
    case Code::too_large:
      return {.error = command_is_too_large(config)};
    case Code::not_stable:
      return refusal(Code::not_stable,
                     "the leader is new, is handing over, or hears too few of the new voters: try again "
                     "in a moment");
    case Code::process_prev_change:
      return refusal(Code::process_prev_change, "another change of members is in progress: try again when it ends");
    case Code::newer_exists:
      return refusal(Code::newer_exists, "the members have changed since you read them: read them again, then decide");
    case Code::peers_changed:
      return refusal(Code::peers_changed, "the members that you want to change are not in force: read them again");
    case Code::leader_changed:
      return refusal(Code::leader_changed, "the leader stepped down first: check whether the change was made");
    case Code::bad_request:
      return refusal(Code::bad_request,
                     "the membership is invalid or contains a removed member, or the member that should lead is "
                     "not another voter");
    case Code::timeout:
      return refusal(Code::timeout, "no member took over within an election timeout; the leader is still the same");
    default:
      return refusal(refused.code, "this member is not the leader: ask the leader", refused.leader);
  }
}

Error command_is_too_large(const raft::Config& config) {
  return {Code::too_large, "the command is longer than " + std::to_string(config.command_bytes_max) +
                               " bytes: make it smaller or raise command_bytes_max"};
}

}  // namespace zraft::node
