// SPDX-License-Identifier: Apache-2.0
//
// Adapts the C functions of a zraft_backend (zraft_c_node.h) to the interface StateMachine.
#pragma once

#include "zraft/c/zraft_c_node.h"
#include "zraft/host/options.h"

namespace zraft::c {

[[nodiscard]] inline zraft_bytes bytes_for_c(BytesView bytes) { return {bytes.data(), bytes.size()}; }
[[nodiscard]] inline BytesView bytes_from_c(zraft_bytes bytes) {
  return {static_cast<const char*>(bytes.data), bytes.size};
}

// Copies the backends. Errors: bad_request.
[[nodiscard]] Result<host::Backends> backends_of(const zraft_backend* const* backends);

}  // namespace zraft::c
