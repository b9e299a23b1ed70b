// SPDX-License-Identifier: Apache-2.0
//
// Tells which functions for its own storage a StateMachine implements, for the session layer.
#pragma once

#include <functional>

namespace zraft::node {

// Returns true if `call` reaches StateMachine::durable() or StateMachine::commit(), and not only an override.
[[nodiscard]] bool runs_default(const std::function<void()>& call);

}  // namespace zraft::node
