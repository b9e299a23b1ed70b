// SPDX-License-Identifier: Apache-2.0
//
// Lets a follower supply the large results of the writes that it forwards. The follower applies these writes too, so
// the leader need not send their results over the link, where they would delay the replies to the node's other clients.
//
// 1. The member calls expect(), and forwards the write with net::SessionWrite::omits_results.
// 2. The leader replies with an empty result in place of each large one.
// 3. The member applies the write, before or after that reply, and keeps the result. complete() adds it to the reply.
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
  // The largest result that the leader includes in its reply to a forwarded write. Larger results are omitted.
  static constexpr std::size_t sent_bytes_max = std::size_t{2} << 10;

  class Expected;

  // Empties the results that are larger than `sent_bytes_max`. The leader calls this.
  static void omit_large(net::Reply& reply);

  // Keeps the results of `count` writes from the sequence number `first` on, until the returned object is destroyed.
  [[nodiscard]] std::shared_ptr<Expected> expect(node::SessionId session, std::uint64_t first, std::size_t count);
  void on_applied(const node::AppliedEntries& entries);

 private:
  using Write = std::pair<node::SessionId, std::uint64_t>;  // a session, and a sequence number in it
  // The forwarded requests that wait for results. The key is the request's first write.
  using Requests = std::multimap<Write, Expected*>;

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

  // Fills the results that the leader has omitted into `reply`, using this member's own results. Returns false if a
  // result is still missing, because this member has not applied that write yet.
  [[nodiscard]] bool complete(net::Reply& reply) const;
  // Stores the result of the write at position `at` in this request. Ignores a position beyond the request's last
  // write.
  void keep(std::uint64_t at, BytesView result);

 private:
  const std::shared_ptr<Requests> all_;
  const Requests::iterator place_;
  const std::size_t count_;
  std::map<std::size_t, Bytes> results_;
};

}  // namespace zraft::host
