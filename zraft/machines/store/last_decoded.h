// SPDX-License-Identifier: Apache-2.0
//
// Caches the last decoded message. The store estimates the cost of a request, checks its permissions and runs it in
// direct succession, so the three steps share one decoding.
#pragma once

#include <optional>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"

namespace zraft::machines {

template <class Message, Result<Message> (*Decode)(BytesView)>
class LastDecoded {
 public:
  // Returns the decoded message, which is valid until the next call.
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
