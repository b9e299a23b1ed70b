// SPDX-License-Identifier: Apache-2.0
//
// Finds the keys that a message of the key-value store touches. An invalid message counts as touching all keys.
#pragma once

#include "zraft/base/key_access.h"

namespace zraft::kv {

[[nodiscard]] KeyFinder key_finder();

}  // namespace zraft::kv
