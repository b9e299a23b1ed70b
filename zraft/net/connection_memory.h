// SPDX-License-Identifier: Apache-2.0
//
// How much of a node's memory an idle connection uses, in the process and in the kernel.
#pragma once

#include <cstddef>

namespace zraft::net {

constexpr std::size_t connection_bytes = std::size_t{6} << 10;
// The extra memory of an idle connection that uses TLS or HTTP/2, in addition to connection_bytes.
constexpr std::size_t tls_connection_bytes = std::size_t{24} << 10;
constexpr std::size_t http2_connection_bytes = std::size_t{24} << 10;

// The error text for a connection or watch that the node ends to free memory for its growing key-value stores
// (node::Allowance::surplus).
constexpr const char* stores_need_memory = "the stores need its memory; give this node more, or use another node";

}  // namespace zraft::net
