// SPDX-License-Identifier: Apache-2.0
//
// Reads ranges in pages, all of one revision, so that a long list never delays other requests of the group. The calls
// of a node take turns, and only a few pages are in flight at a time. A page that goes to a client waits until the
// client has taken the earlier ones, and until the port has room (Answers::has_room).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>

#include "zraft/etcd/group/group_client.h"

namespace zraft::etcd {

constexpr std::uint32_t range_page_bytes = 1U << 20;

// Makes `range` the rest after this page, which is cut: at the same revision, and with what is left of the limit.
void continue_after(const kv::RangeResult& page, kv::RangeOperation& range);

class PagedReads {
 public:
  enum class Pace : std::uint8_t { of_store, of_client };

  explicit PagedReads(GroupClient& group) : group_(group) {}

  // `take` gets each page. `then` gets the revision of the store at the first one, or `cancelled` if the call has
  // ended.
  using Take = std::function<void(kv::RangeResult)>;
  void read(std::shared_ptr<const Answers> caller, kv::RangeOperation range, bool is_stale, Take take,
            GroupClient::Then<kv::Revision> then, Pace pace = Pace::of_store);
  // Reads one page at this node, when it is the turn of the call. A refusal of the store becomes a status.
  void read_page(std::shared_ptr<const Answers> caller, kv::Txn page, Pace pace, GroupClient::Then<kv::TxnResult> then);
  // Calls `then` in a task of its own, when the client can take another page. Not if the call ends first.
  void await_client(std::shared_ptr<const Answers> caller, node::Task then);
  // Starts the pages that need not wait any more. Call it when a client has taken its answers.
  void resume();

 private:
  struct Read {
    std::shared_ptr<const Answers> caller;
    kv::RangeOperation range;  // the rest
    Pace pace = Pace::of_store;
    Take take;
    GroupClient::Then<kv::Revision> then;
    kv::Revision revision = 0;
  };
  struct QueuedRead {
    std::shared_ptr<const Answers> caller;
    kv::Txn page;  // without operations: nothing is read
    Pace pace = Pace::of_store;
    GroupClient::Then<kv::TxnResult> then;
  };

  void read_rest(std::unique_ptr<Read> read);
  void take_page(std::unique_ptr<Read> read, std::expected<kv::TxnResult, Status> result);
  void start(QueuedRead waiting);

  GroupClient& group_;
  std::list<QueuedRead> waiting_;  // oldest first
  std::size_t in_flight_ = 0;
  bool has_timer_ = false;
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
