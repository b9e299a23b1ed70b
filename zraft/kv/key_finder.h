// SPDX-License-Identifier: Apache-2.0
//
// The keys that the messages of the key-value store touch. An invalid message counts as one for all keys.
#pragma once

#include "zraft/base/key_access.h"

namespace zraft::kv {

[[nodiscard]] KeyFinder key_finder();

}  // namespace zraft::kv
