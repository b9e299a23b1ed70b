// SPDX-License-Identifier: Apache-2.0
//
// Texts for operators, used in errors, log lines, `zraft health` and the page /readyz: why a member cannot serve, and
// which `zraft` commands fix that. An operator can run the commands unchanged. A rolling restart must not continue with
// the next node while any member has one of these problems, because the group could lose its majority.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "zraft/net/wire.h"

namespace zraft::client {

using CommandWords = std::vector<std::string>;

// Builds a `zraft` command line. `host` is a node that knows the group, and becomes --hosts. Pass an empty `host` if
// the command needs no node, or if the operator has just given --hosts.
[[nodiscard]] CommandWords command_of(const std::string& host, const std::string& verb, const CommandWords& arguments,
                                      const CommandWords& options = {});
// Returns the command that recreates the member of `peer`. The command does nothing if that member is running.
[[nodiscard]] CommandWords renewal_of(const std::string& host, const std::string& group, const std::string& peer);
// Returns the command that deletes one member's data, provided that the group does not need the data.
[[nodiscard]] CommandWords deletion_of(const std::string& host, const std::string& group, const std::string& peer,
                                       const CommandWords& options = {});
// Quotes the words for a shell where necessary.
[[nodiscard]] std::string shell_line(const CommandWords& words);

// Returns why the member cannot serve, or an empty text if it serves and is in contact with a leader.
// Requires: the member was not removed.
[[nodiscard]] std::string problem_of(const net::PeerStatus& member);

// Describes this problem: the group lists `peer`, and the peer's node runs, but the node has no such member.
[[nodiscard]] std::string problem_of_lost(const std::string& group, const std::string& peer, bool has_leader);
// Describes a member whose node has too little memory for the store. `needed` is net::PeerStatus::memory_needed.
[[nodiscard]] std::string problem_of_small(const std::string& peer, std::uint64_t needed);
// Describes this problem: the quotas of the groups on `node` exceed its memory (net::PeerStatus::lacks_reserve).
[[nodiscard]] std::string problem_of_reserve(const std::string& node);

// --- progress of a snapshot transfer ---

// Returns the percentage of the snapshot that has arrived. Rounds down, so 100 means complete.
[[nodiscard]] inline std::uint64_t percent_of(const net::SnapshotProgress& progress) {
  if (progress.bytes >= progress.bytes_total) return progress.bytes_total == 0 ? 0 : 100;
  return static_cast<std::uint64_t>(100.0 * static_cast<double>(progress.bytes) /
                                    static_cast<double>(progress.bytes_total));
}

// Estimates the remaining time at the current rate. Returns nullopt if the transfer is stalled.
[[nodiscard]] inline std::optional<std::uint64_t> seconds_left(const net::SnapshotProgress& progress) {
  if (progress.bytes_per_second == 0) return std::nullopt;
  const std::uint64_t left = progress.bytes_total - std::min(progress.bytes, progress.bytes_total);
  return left / progress.bytes_per_second + (left % progress.bytes_per_second == 0 ? 0 : 1);
}

}  // namespace zraft::client
