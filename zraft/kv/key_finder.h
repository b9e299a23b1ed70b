// SPDX-License-Identifier: Apache-2.0
//
// Finds the keys that a message of the key-value store touches. An invalid message counts as touching all keys.
#pragma once

#include "zraft/base/key_access.h"

namespace zraft::kv {

// Returns the functions that tell which keys a command or query of the key-value store touches. A message that names a
// lease counts as an access to all keys, because a lease can own any key.
[[nodiscard]] KeyFinder key_finder();
// Like key_finder(), but ignores leases. Use it for a message whose Caller has `lease_keys` (accounts.h), because the
// store then checks the keys of the leases itself.
[[nodiscard]] KeyFinder key_finder_without_leases();

}  // namespace zraft::kv
