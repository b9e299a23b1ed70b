// SPDX-License-Identifier: Apache-2.0
//
// Computes the size of the JSON that json_writer.h will write for an encoded message, without writing it. An HTTP chunk
// begins with its size, and a large answer should not be in memory as JSON. The run time depends on the number of
// fields, not on the size of keys and values.
#pragma once

#include <google/protobuf/message.h>

#include <cstddef>

#include "zraft/base/piece.h"

namespace zraft::etcd {

// The result is exact, unless the message has a string field or encodes a default value. Then it is an upper bound.
[[nodiscard]] std::size_t json_size_of(const google::protobuf::Message& type, const Pieces& encoded);

}  // namespace zraft::etcd
