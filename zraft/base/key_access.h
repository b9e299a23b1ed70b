// SPDX-License-Identifier: Apache-2.0
//
// How a state machine says which keys its commands and queries touch. Roles that are limited to a prefix of keys need
// this (docs/security.md).
#pragma once

#include <vector>

#include "zraft/base/bytes.h"

namespace zraft {

// Keys that a command or query reads or writes.
struct KeyAccess {
  Bytes start = {};       // the key, or the common prefix of several keys; empty: any key
  bool is_write = false;  // false: the keys are only read
};

// Functions that return the keys which a command or query touches. Their argument comes from a client and may be
// invalid. They run on the node's event loop, so they must be quick. If a function is missing or throws, the client
// needs the role for the whole group. An empty list means that no key is touched; a role for any prefix is then enough.
struct KeyFinder {
  std::vector<KeyAccess> (*of_command)(BytesView command) = nullptr;  // for StateMachine::apply
  std::vector<KeyAccess> (*of_query)(BytesView query) = nullptr;      // for StateMachine::query
  // Returns true if the command needs more than the role `write`. If null, `write` is always enough.
  bool (*needs_admin)(BytesView command) = nullptr;
};

}  // namespace zraft
