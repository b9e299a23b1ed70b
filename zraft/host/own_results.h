// SPDX-License-Identifier: Apache-2.0
//
// The large results of the writes that a member forwards. A member applies these writes too, so the leader need not
// send their results over the link, where they would delay the answers to all other clients of this node.
//
// 1. The member calls expect(), and forwards the write with net::SessionWrite::omits_results.
// 2. The leader answers with an empty result in place of each large one.
// 3. The member applies the write, before or after that answer, and keeps the result. complete() puts it in.
//
// Runs on the loop of the member.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "zraft/net/wire.h"
#include "zraft/node/outcomes.h"

namespace zraft::host {

class OwnResults {
 public:
  static constexpr std::size_t sent_bytes_max = std::size_t{2} << 10;  // of one result

  class Expected;

  // Empties the results that are larger than `sent_bytes_max`. The leader calls this.
  static void omit_large(net::Reply& reply);

  // Keeps the results of `count` writes from the sequence number `first` on, until the returned object is destroyed.
  [[nodiscard]] std::shared_ptr<Expected> expect(node::SessionId session, std::uint64_t first, std::size_t count);
  void on_applied(const node::AppliedEntries& entries);

 private:
  using Write = std::pair<node::SessionId, std::uint64_t>;  // with its sequence number
  using Requests = std::multimap<Write, Expected*>;         // by their first writes

  void keep(Write write, BytesView result);

  std::shared_ptr<Requests> requests_;  // null until the first call of expect()
};

// The results that the member has kept for one forwarded request. May outlive the member.
class OwnResults::Expected {
 public:
  Expected(std::shared_ptr<Requests> all, Write first, std::size_t count)
      : all_(std::move(all)), place_(all_->emplace(first, this)), count_(count) {}
  ~Expected() { all_->erase(place_); }
  Expected(const Expected&) = delete;
  Expected& operator=(const Expected&) = delete;

  // Puts the kept results into the reply. Returns false if the member has not applied one of the omitted ones.
  [[nodiscard]] bool complete(net::Reply& reply) const;
  // Ignores a write after the last one of this request. `at` counts from its first write.
  void keep(std::uint64_t at, BytesView result);

 private:
  const std::shared_ptr<Requests> all_;
  const Requests::iterator place_;
  const std::size_t count_;
  std::map<std::size_t, Bytes> results_;
};

}  // namespace zraft::host
