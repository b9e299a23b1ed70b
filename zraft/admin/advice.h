// SPDX-License-Identifier: Apache-2.0
//
// What an error, a log line, `zraft health` or the page /readyz tells an operator: why a member cannot do its part, and
// the commands of `zraft` that help. An operator can run them as they stand. Before a rolling restart continues with
// the next node, no member may have such a problem: the group could lose its majority.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "zraft/net/wire.h"

namespace zraft::client {

using CommandWords = std::vector<std::string>;

// `host`: a node that knows the group; empty: the command needs none, or the operator has just named some.
[[nodiscard]] CommandWords command_of(const std::string& host, const std::string& verb, const CommandWords& arguments,
                                      const CommandWords& options = {});
// Gives the node of `peer` a working member again. It leaves a member alone that works.
[[nodiscard]] CommandWords renewal_of(const std::string& host, const std::string& group, const std::string& peer);
// Deletes the copy of one member, if the group does not need it.
[[nodiscard]] CommandWords deletion_of(const std::string& host, const std::string& group, const std::string& peer,
                                       const CommandWords& options = {});
// Quotes the words for a shell where necessary.
[[nodiscard]] std::string shell_line(const CommandWords& words);

// Returns an empty text if the member serves and is in contact with a leader. Requires: the member was not removed.
[[nodiscard]] std::string problem_of(const net::PeerStatus& member);

// Describes a member that the group lists, but that is missing from its running node.
[[nodiscard]] std::string problem_of_lost(const std::string& group, const std::string& peer, bool has_leader);
// For a member whose node cannot hold the store. `needed`: net::PeerStatus::memory_needed.
[[nodiscard]] std::string problem_of_small(const std::string& peer, std::uint64_t needed);
// For a node with net::PeerStatus::lacks_reserve.
[[nodiscard]] std::string problem_of_reserve(const std::string& node);

// --- how far the transfer of a snapshot is ---

// Rounded down: 100 means that all bytes have arrived.
[[nodiscard]] inline std::uint64_t percent_of(const net::SnapshotProgress& progress) {
  if (progress.bytes >= progress.bytes_total) return progress.bytes_total == 0 ? 0 : 100;
  return static_cast<std::uint64_t>(100.0 * static_cast<double>(progress.bytes) /
                                    static_cast<double>(progress.bytes_total));
}

// At the present rate; none: the transfer does not move.
[[nodiscard]] inline std::optional<std::uint64_t> seconds_left(const net::SnapshotProgress& progress) {
  if (progress.bytes_per_second == 0) return std::nullopt;
  const std::uint64_t left = progress.bytes_total - std::min(progress.bytes, progress.bytes_total);
  return left / progress.bytes_per_second + (left % progress.bytes_per_second == 0 ? 0 : 1);
}

}  // namespace zraft::client
