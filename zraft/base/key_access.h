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

// The functions get bytes from clients, which may be invalid, and run on the loop of the node, so they must be quick.
// If a function is missing or throws, the message needs the role for the whole group. An empty list means that the
// message touches no key: then the role for any prefix is enough.
struct KeyFinder {
  std::vector<KeyAccess> (*of_command)(BytesView command) = nullptr;  // for StateMachine::apply
  std::vector<KeyAccess> (*of_query)(BytesView query) = nullptr;      // for StateMachine::query
  bool (*needs_admin)(BytesView command) = nullptr;  // true if the role `write` is not enough; missing: it always is
};

}  // namespace zraft
