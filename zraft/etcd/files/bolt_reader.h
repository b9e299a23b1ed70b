// SPDX-License-Identifier: Apache-2.0
//
// Reads a file of bbolt (bolt_format.h) as its last complete transaction left it. Only the two head pages have
// checksums, so the reader checks the structure: no page is reached too often, and the keys of a bucket ascend.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "zraft/etcd/files/input.h"

namespace zraft::etcd::bolt {

// True if the file starts with bbolt's magic number.
[[nodiscard]] bool has_magic(const Input& file);

class Reader {
 public:
  // Receives one item. The views are valid only during the call. An error ends the visit.
  using Visit = std::function<Result<>(BytesView key, BytesView value)>;
  // Like Visit, with the file offset of the value. `offset` is nullopt in a small bucket that is stored inline.
  using VisitAt = std::function<Result<>(BytesView key, BytesView value, std::optional<std::uint64_t> offset)>;

  // Errors, here and below: corrupt, and those of the file.
  [[nodiscard]] static Result<Reader> open(Input file);

  enum class Pages : std::uint8_t { all, last };
  // Visits the items in the order of their keys. A bucket that does not exist is empty.
  [[nodiscard]] Result<> visit(BytesView bucket, const Visit& visit, Pages pages = Pages::all) const;
  [[nodiscard]] Result<> visit_at(BytesView bucket, const VisitAt& visit, Pages pages = Pages::all) const;
  // Returns the id of the file's last complete transaction. The id rises with each write.
  [[nodiscard]] std::uint64_t transaction() const { return head_.transaction; }
  [[nodiscard]] const Input& file() const { return file_; }
  [[nodiscard]] const std::string& name() const { return file_.name; }

  struct Head {
    std::uint64_t page_size = 0;
    std::uint64_t root = 0;
    std::uint64_t pages = 0;
    std::uint64_t transaction = 0;
  };

 private:
  Reader(Input file, const Head& head) : file_(std::move(file)), head_(head) {}

  Input file_;
  Head head_;
  std::map<Bytes, Bytes, std::less<>> buckets_;
};

}  // namespace zraft::etcd::bolt
