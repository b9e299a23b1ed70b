// SPDX-License-Identifier: Apache-2.0
//
// See admission.h.
#include "zraft/http/admission.h"

#include <algorithm>
#include <utility>

namespace zraft::http {
namespace {

constexpr std::size_t tiny_request_bytes = 512;                  // the memory of its call includes it
constexpr Duration admission_pause = Duration::milliseconds(1);  // polling interval while requests wait

}  // namespace

bool Admission::admit(std::size_t request_bytes, node::Allowance::Share& share) const {
  if (request_bytes <= tiny_request_bytes) return true;
  if (request_bytes > small_bytes && has_waiting() && !is_retrying_) return false;
  node::Allowance::Share taken = bytes_.take(request_bytes);
  if (taken == nullptr) return false;
  share = std::move(taken);
  return true;
}

void Admission::await(std::uint64_t& last_turn, MoveOnlyFunction<bool()> retry) {
  last_turn = has_waiting() ? std::max(last_turn, waiting_.begin()->first) + 1 : last_turn;
  waiting_.emplace(last_turn, std::move(retry));
  if (timer_ == node::TimerId{}) retry_later();
}

void Admission::retry_later() {
  timer_ = loop_.wake_at(loop_.now() + admission_pause, [this] {
    is_retrying_ = true;
    while (has_waiting() && waiting_.begin()->second()) waiting_.erase(waiting_.begin());
    is_retrying_ = false;
    timer_ = {};
    if (has_waiting()) retry_later();
  });
}

}  // namespace zraft::http
