// SPDX-License-Identifier: Apache-2.0
//
// Reads ranges in pages, all of one revision, so that a long list never delays other requests of the group. A client of
// etcd wants the whole list in one message, so the pages are collected here. Their memory has a limit for all clients
// together: above it only the oldest read goes on, and the others wait.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "zraft/etcd/group/group.h"

namespace zraft::etcd {

// Makes `range` the rest after this page, which is cut: at the same revision, and with what is left of the limit.
void continue_after(const kv::RangeResult& page, kv::RangeOperation& range);

class PagedReads {
 public:
  explicit PagedReads(Group& group) : group_(group) {}

  // `take` gets each page; the callbacks keep what they need. `then` gets the revision of the store.
  using Take = std::function<void(kv::RangeResult)>;
  void read(std::shared_ptr<const Answers> caller, kv::RangeOperation range, bool is_stale, Take take,
            Group::Then<kv::Revision> then);

 private:
  struct Read {
    std::shared_ptr<const Answers> caller;
    kv::RangeOperation range;
    bool is_stale = false;
    Take take;
    Group::Then<kv::Revision> then;
    kv::Revision revision = 0;
    std::size_t bytes = 0;  // of its pages
    bool is_waiting = false;
  };

  void read_page(std::uint64_t number);
  void on_page(std::uint64_t number, std::expected<kv::RevisionAnswer, Status> answer);
  void end(std::uint64_t number, std::expected<kv::Revision, Status> outcome);

  Group& group_;
  std::map<std::uint64_t, Read> reads_;  // oldest first
  std::uint64_t last_ = 0;
  std::size_t bytes_ = 0;  // of all pages
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
