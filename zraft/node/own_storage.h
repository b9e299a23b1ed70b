// SPDX-License-Identifier: Apache-2.0
//
// Tells how a state machine keeps its state on disk, for the session layer.
#pragma once

#include <functional>

#include "zraft/node/disk_state_machine.h"

namespace zraft::node {

// Returns the machine inside a result of as_state_machine(), and null for any other.
[[nodiscard]] DiskStateMachine* disk_machine_of(StateMachine& machine);

// Returns true if `call` reaches StateMachine::durable() or StateMachine::commit(), and not only an override.
[[nodiscard]] bool runs_default(const std::function<void()>& call);

}  // namespace zraft::node
