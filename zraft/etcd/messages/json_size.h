// SPDX-License-Identifier: Apache-2.0
//
// Measures the JSON that json_writer.h will make of an encoded message, without writing it. A chunk of HTTP begins with
// its size, and a large answer should not be in memory as JSON. The time depends on the number of fields, and not on
// the size of keys and values.
#pragma once

#include <google/protobuf/message.h>

#include <cstddef>

#include "zraft/base/piece.h"

namespace zraft::etcd {

// The result is exact, unless the message has a text, or encodes a default value: then it is too large.
[[nodiscard]] std::size_t json_size_of(const google::protobuf::Message& type, const Pieces& encoded);

}  // namespace zraft::etcd
