// SPDX-License-Identifier: Apache-2.0
//
// See admission.h.
#include "zraft/http/admission.h"

#include <algorithm>
#include <utility>

namespace zraft::http {
namespace {

// A request up to this size needs no reservation, because the fixed overhead that is counted per request covers it.
constexpr std::size_t tiny_request_bytes = 512;
// The shortest time between two attempts to admit the waiting requests.
constexpr Duration admission_pause = Duration::milliseconds(1);
// The longest pause allowed while a client sends an admitted body. Enforced only while other requests wait for memory.
constexpr Duration silence_max = Duration::seconds(4);
constexpr std::size_t socket_bytes = std::size_t{128} << 10;  // Linux's default receive buffer

std::size_t running_max_of(const node::MemoryAccount* account) {
  constexpr std::int64_t part_of_limit = 32;
  if (account == nullptr) return SIZE_MAX;
  return static_cast<std::size_t>(std::clamp<std::int64_t>(account->limit() / part_of_limit, 6 << 20, 512 << 20));
}

}  // namespace

Admission::Admission(node::Loop& loop, const node::Allowance& bytes, const node::Allowance& waiting)
    : loop_(loop),
      bytes_(bytes),
      waiting_bytes_(waiting),
      waiter_(loop, admission_pause, [this] { retry_waiting(); }) {}

bool Admission::Ticket::may_go_on(Duration interval) {
  running_.set(0);
  silent_ = silent_ + interval;
  return silent_ <= silence_max || !from_.has_waiting();
}

bool Admission::admit(std::size_t request_bytes, std::shared_ptr<Ticket>& ticket) const {
  if (request_bytes <= tiny_request_bytes) return true;
  if (request_bytes > small_bytes && has_waiting() && !is_retrying_) return false;
  if (running_.used() != 0 && running_.used() + request_bytes > running_max_of(bytes_.account())) return false;
  std::shared_ptr<Ticket> taken = take(request_bytes);
  if (taken == nullptr) return false;
  ticket = std::move(taken);
  return true;
}

std::shared_ptr<Admission::Ticket> Admission::take(std::size_t request_bytes) const {
  return bytes_.has_room(request_bytes) ? std::make_shared<Ticket>(*this, request_bytes) : nullptr;
}

node::Allowance::Share Admission::take_for_socket(std::size_t request_bytes) const {
  return waiting_bytes_.take(std::min(request_bytes, socket_bytes));
}

void Admission::await(std::uint64_t& last_turn, MoveOnlyFunction<bool()> retry) {
  last_turn = std::max(last_turn, turn_) + 1;
  const auto added = waiting_.emplace(last_turn, std::move(retry));
  // If the new request is first in the queue, try it now. It may fit even if the requests that it overtook do not.
  if (added == waiting_.begin()) bytes_.room()->notify();
  wait_for_room();
}

// Schedules the next attempt to admit the waiting requests, both on a timer and for when memory is freed. Without the
// timer, a request that was abandoned at the front of the queue would block the requests behind it.
void Admission::wait_for_room() {
  waiter_.wait_until(loop_.now() + silence_max / 8);
  waiter_.wait(bytes_.room());
  waiter_.wait(running_.room());
}

void Admission::retry_waiting() {
  is_retrying_ = true;
  while (has_waiting()) {
    const auto first = waiting_.begin();
    if (!first->second()) break;
    turn_ = first->first;
    waiting_.erase(first);
  }
  is_retrying_ = false;
  if (has_waiting()) wait_for_room();
}

}  // namespace zraft::http
