// SPDX-License-Identifier: Apache-2.0
//
// Gives the results of requests to callers in C (zraft_c_node.h). Code that allocates runs in a noexcept function, so
// std::bad_alloc ends the process and does not reach a caller in C.
#pragma once

#include <algorithm>
#include <atomic>
#include <future>
#include <memory>
#include <utility>
#include <vector>

#include "zraft/c/zraft_c_node.h"
#include "zraft/host/local_member.h"

struct zraft_outcome {
  zraft::Error error = {};
  zraft::Bytes value = {};
  std::uint64_t number = 0;
  std::vector<zraft_outcome> items = {};  // the outcome of each command, if the request has several
  zraft_done done = nullptr;              // the callback; null unless zraft_callback() has created this outcome
  void* user = nullptr;
};

namespace zraft::c {

template <class Call>
auto without_exceptions(Call call) noexcept {
  return call();
}

[[nodiscard]] inline Duration duration_of(std::int64_t ms) {
  return Duration::milliseconds(std::clamp(ms, std::int64_t{1}, std::int64_t{86'400'000}));
}

using Items = std::vector<zraft_outcome>;

inline void store(zraft_outcome& to, Bytes&& value) { to.value = std::move(value); }
inline void store(zraft_outcome& to, raft::Index index) { to.number = index.value; }
inline void store(zraft_outcome& to, std::uint32_t version) { to.number = version; }
inline void store(zraft_outcome& to, host::Proposed&& proposed) {
  to.value = std::move(proposed.result);
  to.number = proposed.index.value;
}
inline void store(zraft_outcome& to, Items&& items) {
  const auto has_failed = [](const zraft_outcome& one) { return one.error.code != Code::ok; };
  to.number = static_cast<std::uint64_t>(std::ranges::count_if(items, has_failed));
  to.items = std::move(items);
}

[[nodiscard]] inline bool is_callback(const zraft_outcome* outcome) {
  return outcome != nullptr && outcome->done != nullptr;
}

// Stores the result of a request in `outcome`, or passes it to the callback that `outcome` stands for. Returns the code
// for the C function to return: that of the result, or ZRAFT_OK with a callback.
template <class T>
zraft_code give(zraft_outcome* outcome, Result<T> result) {
  const zraft_code code = result ? ZRAFT_OK : static_cast<zraft_code>(result.error().code);
  if (outcome == nullptr) return code;
  if (!is_callback(outcome)) *outcome = {};
  if (!result) outcome->error = std::move(result.error());
  if constexpr (!std::is_void_v<T>) {
    if (result) store(*outcome, std::move(*result));
  }
  if (!is_callback(outcome)) return code;
  outcome->done(outcome->user, outcome);
  delete outcome;
  return ZRAFT_OK;
}

// Proposes several commands, and delivers their outcomes as the items of `outcome`. `propose` is called with each
// command and its callback. Blocks unless `outcome` is a callback. If this thread must not block, `may_block` holds the
// error with which a blocking call fails.
template <class Propose>
zraft_code propose_many(const zraft_bytes* commands, std::size_t count, zraft_outcome* outcome,
                        const Result<>& may_block, Propose propose) noexcept {
  if (!is_callback(outcome) && !may_block) return give(outcome, may_block);
  struct Gathered {
    Items items;
    std::atomic<std::size_t> left;
    zraft_outcome* callback;  // null if the caller blocks on `waited`
    std::promise<Items> waited = {};
  };
  if (count == 0) return give<Items>(outcome, {});
  // NOLINTNEXTLINE(bugprone-unhandled-exception-at-new): see the top of this file
  auto* const all = new Gathered{Items(count), count, is_callback(outcome) ? outcome : nullptr};
  std::future<Items> waited = is_callback(outcome) ? std::future<Items>() : all->waited.get_future();
  for (std::size_t at = 0; at < count; ++at) {
    propose(Bytes(static_cast<const char*>(commands[at].data), commands[at].size),
            [all, at](Result<host::Proposed> one) {
              one ? store(all->items[at], std::move(*one)) : void(all->items[at].error = std::move(one.error()));
              if (--all->left != 0) return;
              const std::unique_ptr<Gathered> last(all);
              all->callback == nullptr ? all->waited.set_value(std::move(all->items))
                                       : void(give<Items>(all->callback, std::move(all->items)));
            });
  }
  return waited.valid() ? give<Items>(outcome, waited.get()) : ZRAFT_OK;
}

}  // namespace zraft::c
