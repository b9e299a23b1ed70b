// SPDX-License-Identifier: Apache-2.0
//
// The paths of etcd's JSON gateway, and how it reports errors.
#pragma once

#include <optional>
#include <string_view>

#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

// Returns "/etcdserverpb.KV/Range" for "/v3/kv/range", or nothing if the gateway has no such path.
[[nodiscard]] std::optional<std::string_view> method_of_path(std::string_view path);

// Returns the HTTP status for a call that ends with this gRPC code.
[[nodiscard]] int http_status_of(Status::Code code);

}  // namespace zraft::etcd
