// SPDX-License-Identifier: Apache-2.0
//
// Encodes the operations of a simulated history as messages of kv/revisions.h. Unlike those of kv/messages.h, their
// results include the value that a write has replaced.
#pragma once

#include <optional>

#include "sim/history.h"

namespace zraft::sim {

// Returns the command or query for `op`. If `op` expects both a version and a value, the command compares only the
// version.
[[nodiscard]] Bytes encoded_with_revisions(const Operation& op);
// Decodes the answer to a message from encoded_with_revisions(). Returns nothing if the answer is invalid.
[[nodiscard]] std::optional<Told> told_with_revisions(const Operation& op, BytesView answer);

}  // namespace zraft::sim
