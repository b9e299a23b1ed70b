// SPDX-License-Identifier: Apache-2.0
//
// Reads ranges in pages, all from one HeldState, so that a long list never delays other requests of the group. The
// calls of a node take turns, and only a few pages are in flight at a time. A page that goes to a client waits until
// the client has read the earlier pages, and while the port applies backpressure (Answers::has_room).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>

#include "zraft/etcd/group/held_state.h"

namespace zraft::etcd {

constexpr std::uint32_t range_page_bytes = 1U << 20;  // page size on a node with plenty of memory

// Advances `range` past a page that ended early (`is_cut`). The rest is read at the same revision, with the remaining
// limit.
void continue_after(const kv::RangeResult& page, kv::RangeOperation& range);

class PagedReads {
 public:
  enum class Pace : std::uint8_t { of_store, of_client };

  explicit PagedReads(GroupClient& group, std::uint32_t page_bytes = range_page_bytes);

  [[nodiscard]] std::uint32_t page_bytes() const { return page_bytes_; }

  // read() reads `range` page by page, and passes each page to `take`. At the end, `then` gets the revision that the
  // store had at the first page. If the client's call ends earlier, `then` gets the status `cancelled`.
  using Take = std::function<void(kv::RangeResult)>;
  void read(std::shared_ptr<const Answers> caller, kv::RangeOperation range, bool is_stale, Take take,
            Then<kv::Revision> then, Pace pace = Pace::of_store);
  // Like read(), but takes all pages from `held`, a fixed state of the store, and checks no permissions.
  // Requires: the caller's rights were checked, and `range` names its revision.
  void read_held(std::shared_ptr<const Answers> caller, std::shared_ptr<HeldState> held, kv::RangeOperation range,
                 Take take, Then<kv::Revision> then, Pace pace = Pace::of_store);
  // Queues the read of one page from `held`, a fixed state of the store, without checking the caller's rights. If
  // `held` is null, reads this node's store and checks the rights. If the store refuses, `then` gets an error Status.
  void read_page(std::shared_ptr<const Answers> caller, std::shared_ptr<HeldState> held, kv::Txn page, Pace pace,
                 Then<kv::TxnResult> then);
  // Calls `then` in a new task when the client can take another page. Drops `then` if the call ends first.
  void await_client(std::shared_ptr<const Answers> caller, node::Task then);
  // Starts the page reads that need not wait any more. Call resume() when a client has read its answers.
  void resume();

 private:
  struct Read {
    std::shared_ptr<const Answers> caller;
    std::shared_ptr<HeldState> held;
    kv::RangeOperation range;  // the part of the range that is still unread
    Pace pace = Pace::of_store;
    Take take;
    Then<kv::Revision> then;
    kv::Revision revision = 0;
    // True once the caller's rights are checked and `held` is frozen. Further pages then come from `held`.
    bool is_allowed = false;
  };
  struct QueuedRead {
    std::shared_ptr<const Answers> caller;
    std::shared_ptr<HeldState> held;
    // The read to run. If it is empty, nothing is read, and the entry only waits for its turn.
    kv::Txn page;
    Pace pace = Pace::of_store;
    Then<kv::TxnResult> then;
  };

  void read_first(std::unique_ptr<Read> read, bool is_stale);
  void read_rest(std::unique_ptr<Read> read);
  void take_page(std::unique_ptr<Read> read, std::expected<kv::TxnResult, Status> result);
  void start(QueuedRead waiting);

  GroupClient& group_;
  const std::uint32_t page_bytes_;
  std::list<QueuedRead> waiting_;  // oldest first
  std::size_t in_flight_ = 0;
  node::RoomWaiter waiter_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
