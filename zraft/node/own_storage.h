// SPDX-License-Identifier: Apache-2.0
//
// Lets the session layer detect whether a StateMachine with its own storage overrides durable() and commit().
#pragma once

#include <functional>

namespace zraft::node {

// Runs `call`. Returns true if `call` has invoked the default implementation of StateMachine::durable() or
// StateMachine::commit().
[[nodiscard]] bool runs_default(const std::function<void()>& call);

}  // namespace zraft::node
