// SPDX-License-Identifier: Apache-2.0
//
// See held_states.h.
#include "zraft/machines/rules/held_states.h"

#include <algorithm>
#include <utility>

#include "zraft/machines/rules/evaluator.h"

namespace zraft::machines {
namespace {

// The estimated extra memory of one write during a hold. The held copy shares the store's B-tree, so a write must first
// copy the tree nodes on its path.
constexpr std::uint64_t copied_bytes_of_change = 4096;
constexpr std::uint64_t tree_bytes_of_key = 32;

kv::Overview overview_of_held(const MemoryStore& state) {
  return {.revision = state.revision(), .compacted = state.compacted(), .has_history = state.values().has_history()};
}

}  // namespace

Result<kv::RevisionAnswer> read_held(const MemoryStore* state, const kv::Txn& operations, ValueReader& values) {
  if (state == nullptr) return kv::Refusal{.why = kv::Refusal::Why::compacted};
  if (!kv::is_read_only(operations)) return kv::Refusal{.why = kv::Refusal::Why::no_revisions};
  auto result = Evaluator(*state, values).run(operations);
  if (!result) return fail(result);
  if (!*result) return kv::Refusal{.why = result->error()};
  return std::move(**result);
}

Result<kv::RevisionAnswer> HeldStates::answer(const kv::Hold& query, ValueReader& values) {
  using Step = kv::Hold::Step;
  if (query.step == Step::read) return read_held(use(query.id).get(), query.operations, values);
  release(query.id);
  if (query.step == Step::release) return kv::Overview{};
  if (holds_.size() >= holds_max) return kv::Refusal{.why = kv::Refusal::Why::no_space};
  Held& held =
      holds_.emplace_back(Held{.id = query.id, .bytes = store_bytes(), .memory = store_memory(), .began = progress()});
  if (query.step == Step::keep) {
    held.kept = store_.compacted();
    return overview_of_held(store_);
  }
  held.state = std::make_shared<const MemoryStore>(store_.frozen_with_unfreed());
  return overview_of_held(*held.state);
}

std::shared_ptr<const MemoryStore> HeldStates::use(std::uint64_t id) {
  const auto held = std::ranges::find(holds_, id, &Held::id);
  if (held == holds_.end()) return nullptr;
  held->was_used = true;
  return held->state;
}

const MemoryStore* HeldStates::find(std::uint64_t id) const {
  const auto held = std::ranges::find(holds_, id, &Held::id);
  return held == holds_.end() ? nullptr : held->state.get();
}

std::shared_ptr<const MemoryStore> HeldStates::release(std::uint64_t id) {
  const auto held = std::ranges::find(holds_, id, &Held::id);
  if (held == holds_.end()) return nullptr;
  std::shared_ptr<const MemoryStore> state = std::move(held->state);
  holds_.erase(held);
  if (holds_.empty()) cost_.set(0);
  return state;
}

std::uint64_t HeldStates::changes_since(std::uint64_t id) const {
  const auto held = std::ranges::find(holds_, id, &Held::id);
  if (held == holds_.end() || held->state == nullptr) return 0;
  if (held->is_replaced) return held->bytes / change_bytes;
  const Progress now = progress();
  return now.changed_keys - held->began.changed_keys + (now.freed_bytes - held->began.freed_bytes) / change_bytes;
}

HeldStates::Progress HeldStates::progress() const {
  const VersionedMap& values = store_.values();
  return {.freed_bytes = values.freed_bytes() - values.freed_on_disk(), .changed_keys = store_.changed_keys()};
}

std::uint64_t HeldStates::store_bytes() const {
  const Quota& quota = store_.quota();
  return store_.contents().data_bytes() + quota.history_bytes(store_.values()) + quota.spared_bytes();
}

std::uint64_t HeldStates::store_memory() const {
  if (!store_.quota().has_values_on_disk()) return store_bytes();
  return store_.contents().data_memory() + store_.values().history_memory();
}

// True if the held copies of the store together take too much memory. An item that several copies share is counted
// once, for the newest of them.
bool HeldStates::costs_too_much() {
  const std::uint64_t quota = store_.quota().memory_quota();
  std::uint64_t limit = quota == 0 ? history_bytes_max : quota;
  std::uint64_t cost = 0;
  Progress next = progress();
  for (auto held = holds_.rbegin(); held != holds_.rend(); ++held) {
    limit = std::max(limit, held->bytes);
    if (held->state == nullptr) continue;
    const std::uint64_t copied = std::min((next.changed_keys - held->began.changed_keys) * copied_bytes_of_change,
                                          held->state->values().now().size() * tree_bytes_of_key);
    const std::uint64_t freed = next.freed_bytes - held->began.freed_bytes;
    cost += held->is_replaced ? held->memory : std::min(held->bytes, freed + copied);
    next = held->began;
  }
  cost_.set(cost);
  if (cost != 0 && memory_.used() > memory_.size()) return true;
  const std::uint64_t memory = store_.quota().has_values_on_disk() ? store_.quota().settings().default_quota : 0;
  if (memory == 0) return cost > limit;
  const std::uint64_t capacity = memory + memory / kv::history_share;
  return cost > memory / 2 + capacity - std::min(capacity, store_memory());
}

void HeldStates::on_command(ClusterTime time) {
  kv::Revision kept = INT64_MAX;
  if (!holds_.empty()) {
    for (Held& held : holds_) {
      if (std::exchange(held.was_used, false)) held.used = time;
    }
    std::erase_if(holds_, [time](const Held& held) {
      return time.ns - held.used.ns >= (held.state == nullptr ? keeping_time : idle_timeout).ns;
    });
    while (costs_too_much()) holds_.pop_front();
    // Ends the holds that have no copy of the store yet (kv::Hold::Step::keep) if too much history is in memory. Such
    // holds stop the store from freeing compacted history. The limit is generous, because `unfreed` also includes
    // uncompacted history, and the request that uses the hold may move all keys into the history by deleting them.
    const std::uint64_t unfreed = store_.values().unfreed_bytes();
    std::erase_if(holds_, [unfreed, allowed = store_bytes() + history_bytes_max](const Held& held) {
      return held.state == nullptr && unfreed > allowed + 2 * held.bytes;
    });
    for (const Held& held : holds_) kept = std::min(kept, held.kept);
  }
  store_.keep_changes_from(kept);
}

void HeldStates::on_restored() {
  std::erase_if(holds_, [](const Held& held) { return held.state == nullptr; });
  for (Held& held : holds_) held.is_replaced = true;
}

}  // namespace zraft::machines
