// SPDX-License-Identifier: Apache-2.0
//
// Finds the keys that a message of the key-value store touches. An invalid message counts as touching all keys.
#pragma once

#include "zraft/base/key_access.h"

namespace zraft::kv {

// A lease can own any key, so a message that names a lease counts as an access to all keys.
[[nodiscard]] KeyFinder key_finder();
// Leaves out the keys of leases, for a message whose Caller has `lease_keys` (accounts.h).
[[nodiscard]] KeyFinder key_finder_without_leases();

}  // namespace zraft::kv
