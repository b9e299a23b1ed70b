// SPDX-License-Identifier: Apache-2.0
//
// See allowance.h.
#include "zraft/node/allowance.h"

#include <algorithm>
#include <utility>

namespace zraft::node {
namespace {

constexpr std::size_t own_per_left_max = 7;
constexpr std::size_t rough_bytes = std::size_t{4} << 10;

}  // namespace

Allowance::Allowance(std::shared_ptr<MemoryAccount> account, Terms terms)
    : state_(std::make_shared<State>(std::move(account), terms)) {}

void Allowance::State::add(std::size_t bytes) {
  used.fetch_add(bytes);
  if (account != nullptr) return account->add(terms.kind, static_cast<std::int64_t>(bytes));
  if (static_cast<std::int64_t>(bytes) < 0) room->notify();
}

// The allowances of the long-lived kinds (up to MemoryKind::watches) exclude MemoryKind::reserve, the memory that is
// kept free for a deletion of all keys. So these allowances do not shrink while short-lived kinds borrow the reserve.
std::size_t Allowance::size() const {
  const Terms& terms = state_->terms;
  const MemoryAccount* const account = state_->account.get();
  if (account == nullptr) return terms.most;
  std::int64_t free = account->free();
  if (terms.kind <= MemoryKind::watches) {
    const std::int64_t promised = terms.kind >= MemoryKind::connections ? account->promised() : 0;
    free = std::min(free + account->held(MemoryKind::reserve), account->free_for_long_lived() - promised);
  }
  const std::int64_t part = (free + static_cast<std::int64_t>(used())) / 8 * terms.eighths;
  const auto size = static_cast<std::size_t>(std::max(part, account->limit() / terms.least_part));
  return std::min(std::max(size, terms.least), terms.most);
}

bool Allowance::has_room(std::size_t amount, std::size_t own) const {
  const std::size_t all = size();
  const std::size_t left = all - std::min(all, used());
  return amount <= left && own / own_per_left_max <= left - amount;
}

Allowance::Share Allowance::take(std::size_t amount, std::size_t own) const {
  return has_room(amount, own) ? std::make_shared<const Charge>(*this, amount) : nullptr;
}

std::size_t Allowance::surplus() const {
  const std::int64_t missing = account() == nullptr ? 0 : -account()->free_for_long_lived();
  if (missing <= 0) return 0;
  const std::size_t held = used();
  return std::min(static_cast<std::size_t>(missing), held - std::min(held, size()));
}

void Allowance::Charge::set(std::size_t bytes) {
  if (const std::size_t before = std::exchange(bytes_, bytes); before != bytes) state_->add(bytes - before);
}

bool Allowance::Charge::set_roughly(std::size_t bytes) {
  const std::size_t before = bytes_;
  set(bytes / rough_bytes * rough_bytes);
  return bytes_ != before;
}

}  // namespace zraft::node
