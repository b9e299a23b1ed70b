// SPDX-License-Identifier: Apache-2.0
//
// The operations of a history as messages of kv/revisions.h. Their results tell more than those of kv/messages.h: the
// value that a write has replaced.
#pragma once

#include <optional>

#include "sim/history.h"

namespace zraft::sim {

// The encoded command or query of an operation. An expected version takes the place of the expected value.
[[nodiscard]] Bytes encoded_with_revisions(const Operation& op);
// Decodes the answer to a message from encoded_with_revisions(). Returns nothing if the answer is invalid.
[[nodiscard]] std::optional<Told> told_with_revisions(const Operation& op, BytesView answer);

}  // namespace zraft::sim
