// SPDX-License-Identifier: Apache-2.0
//
// See costly_calls.h.
#include "zraft/etcd/calls/costly_calls.h"

namespace zraft::etcd {
namespace {

constexpr Duration costly_pause = Duration::milliseconds(1);  // minimum time between retries of waiting calls
constexpr Duration costly_wait_max = Duration::seconds(20);

struct AdmittedCall {
  AdmittedCall(std::shared_ptr<Answers> its_answers, const node::Allowance& allowance, std::size_t cost)
      : answers(std::move(its_answers)), share(allowance, cost) {}

  const std::shared_ptr<Answers> answers;
  const node::Allowance::Charge share;
};

}  // namespace

CostlyCalls::CostlyCalls(node::Loop& loop, const node::Allowance& allowance, bool needs_room)
    : loop_(loop),
      allowance_(allowance),
      needs_room_(needs_room),
      waiter_(loop, costly_pause, [this] { resume_all(); }) {}

std::shared_ptr<Answers> CostlyCalls::admit(const std::shared_ptr<Answers>& answers, std::size_t cost) const {
  if ((allowance_.used() != 0 && !allowance_.has_room(cost)) || (needs_room_ && !answers->has_room())) return nullptr;
  return {std::make_shared<AdmittedCall>(answers, allowance_, cost), answers.get()};
}

void CostlyCalls::wait(std::shared_ptr<Answers> answers, std::size_t cost, Begin begin) {
  waiting_.push_back({std::move(answers), cost, loop_.now() + costly_wait_max, std::move(begin)});
  wait_for_room(waiting_.back());
}

void CostlyCalls::wait_for_room(const Waiting& call) {
  waiter_.wait(allowance_.room());
  waiter_.wait(call.answers->room());
  waiter_.wait_until(call.until);
}

void CostlyCalls::resume_all() {
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    if (resume(*next)) {
      next = waiting_.erase(next);
    } else {
      wait_for_room(*next++);
    }
  }
}

// Returns false if the call must go on waiting.
bool CostlyCalls::resume(Waiting& call) const {
  if (call.answers->has_call_ended()) return true;
  if (auto admitted = admit(call.answers, call.cost)) {
    call.begin(std::move(admitted));
    return true;
  }
  if (loop_.now() < call.until) return false;
  call.answers->finish({.code = Status::Code::unavailable,
                        .text = "this node had no memory for the request in time, and has not run it: send less at "
                                "once, or give it more memory"});
  return true;
}

}  // namespace zraft::etcd
