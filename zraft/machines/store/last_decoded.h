// SPDX-License-Identifier: Apache-2.0
//
// Remembers the last message that was decoded. The estimate of a request's work, the check of its rights and its
// execution follow each other, and so share one decoding.
#pragma once

#include <optional>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"

namespace zraft::machines {

template <class Message, Result<Message> (*Decode)(BytesView)>
class LastDecoded {
 public:
  // The result is valid until the next call.
  [[nodiscard]] const Result<Message>& of(BytesView bytes) {
    if (!message_ || bytes != bytes_) {
      message_.emplace(Decode(bytes));
      bytes_ = bytes;
    }
    return *message_;
  }

 private:
  Bytes bytes_;
  std::optional<Result<Message>> message_;
};

}  // namespace zraft::machines
