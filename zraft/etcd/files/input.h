// SPDX-License-Identifier: Apache-2.0
//
// A file of etcd, as its readers see it. The readers accept any bytes; the file's size bounds their time and memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"

namespace zraft::etcd {

struct Input {
  std::string name = {};  // the file's name in error messages
  std::uint64_t size = 0;
  // Returns exactly these bytes. Requires: they lie within `size`. Errors: io, cancelled.
  std::function<Result<Bytes>(std::uint64_t offset, std::size_t length)> read = nullptr;
};

// Requires: the bytes outlive the result.
[[nodiscard]] inline Input input_of(std::string name, BytesView bytes) {
  return {.name = std::move(name),
          .size = bytes.size(),
          .read = [bytes](std::uint64_t offset, std::size_t length) -> Result<Bytes> {
            return Bytes(bytes.substr(offset, length));
          }};
}

// Calls `read` with the opened files, or passes on the error if they could not be opened.
template <class Read, class Files>
[[nodiscard]] auto read_with(Read read, Result<Files> files) -> decltype(read(std::move(*files))) {
  if (!files) return fail(files);
  return read(std::move(*files));
}

[[nodiscard]] inline std::unexpected<Error> damaged(const std::string& file, const std::string& why) {
  return fail(Code::corrupt, file + " is damaged: " + why);
}

}  // namespace zraft::etcd
