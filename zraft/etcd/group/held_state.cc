// SPDX-License-Identifier: Apache-2.0
//
// See held_state.h.
#include "zraft/etcd/group/held_state.h"

#include <utility>
#include <variant>

#include "zraft/etcd/group/operations.h"

namespace zraft::etcd {
namespace {

bool is_compacted(const StoreAnswer& answer) {
  const auto* refusal = answer ? std::get_if<kv::Refusal>(&*answer) : nullptr;
  return refusal != nullptr && refusal->why == kv::Refusal::Why::compacted;
}

}  // namespace

void HeldState::keep(node::Task then) {
  is_known_ = true;
  group_.ask_hold({.id = id_, .step = kv::Hold::Step::keep},
                  [self = shared_from_this(), then = std::move(then)](const auto& /*answer*/) mutable { then(); });
}

void HeldState::freeze(node::Task then) {
  is_known_ = true;
  group_.ask_hold({.id = id_, .step = kv::Hold::Step::freeze},
                  [self = shared_from_this(), then = std::move(then)](const auto& answer) mutable {
                    if (const auto* state = answer ? std::get_if<kv::Overview>(&*answer) : nullptr) {
                      self->is_frozen_ = true;
                      self->oldest_ = state->compacted;
                      self->note_progress();
                      self->watch_progress();
                    }
                    then();
                  });
}

void HeldState::freeze_for(const Answers& caller, Then<void> then) {
  const kv::RangeOperation count{.keys = {.key = Bytes(kv::no_end), .end = Bytes(kv::no_end)}, .only_count = true};
  group_.read_here(&caller, only(count), [self = shared_from_this(), then = std::move(then)](auto answer) mutable {
    if (!answer) return then(std::unexpected(std::move(answer.error())));
    self->freeze([then = std::move(then)]() mutable { then({}); });
  });
}

// Reads from the frozen state. If that fails, falls back to the same revision in the store's history. If the history is
// compacted there, retries the frozen state, because the member may only have been too busy to answer.
// NOLINTNEXTLINE(misc-no-recursion): from a callback
void HeldState::read(kv::Txn ranges, Then<kv::RevisionAnswer> then) {
  if (!is_frozen_) return group_.read_here(nullptr, std::move(ranges), std::move(then));
  note_progress();
  const kv::Hold query{.id = id_, .step = kv::Hold::Step::read, .operations = ranges};
  group_.ask_hold(
      query, [self = shared_from_this(), ranges = std::move(ranges), then = std::move(then)](auto answer) mutable {
        if (answer && std::holds_alternative<kv::TxnResult>(*answer)) return then(std::move(answer));
        if (answer) self->release();
        const kv::RevisionQuery again(ranges);
        self->group_.read_here(
            nullptr, again, [self, ranges = std::move(ranges), then = std::move(then)](auto other) mutable {
              const bool may_ask_again = is_compacted(other) && self->is_frozen_ && self->group_.status().follows();
              may_ask_again ? self->read(std::move(ranges), std::move(then)) : then(std::move(other));
            });
      });
}

void HeldState::watch_progress() {
  timer_ = group_.loop().wake_at(used_ + idle_timeout, [weak = weak_from_this()] {
    const std::shared_ptr<HeldState> self = weak.lock();
    if (self == nullptr || self->group_life_.is_over()) return;
    self->timer_ = {};
    self->group_.loop().now() < self->used_ + idle_timeout ? self->watch_progress() : self->release();
  });
}

void HeldState::release() {
  if (!std::exchange(is_known_, false) || group_life_.is_over()) return;
  is_frozen_ = false;
  group_.loop().cancel(std::exchange(timer_, {}));
  group_.ask_hold({.id = id_, .step = kv::Hold::Step::release}, [](const auto& /*answer*/) {});
}

}  // namespace zraft::etcd
