// SPDX-License-Identifier: Apache-2.0
//
// Ends the requests of a node that get no result, because their deadline has passed or the node stops, and reports the
// times of all requests.
#include <algorithm>
#include <utility>

#include "zraft/node/node.h"
#include "zraft/node/refusals.h"

namespace zraft::node {
namespace {

// Minimum time between two checks for expired requests, because each looks at all of them.
constexpr Duration sweep_interval = Duration::milliseconds(50);

}  // namespace

void Node::tell_times(const Request& request, RequestTimes times) const {
  if (request.arrived == Instant{}) return;
  times.is_read = request.is_read;
  times.arrived = request.arrived;
  times.accepted = request.accepted;
  times.count = std::max<std::size_t>(request.count, 1);
  seams_.observer.on_ended(times);
}

void Node::sweep() {
  const Instant now = seams_.loop.now();
  std::vector<std::pair<raft::Index, Request>> late;
  sweep_due_ = Instant::never();
  for (auto at = requests_.begin(); at != requests_.end();) {
    if (now < at->second.deadline) {
      sweep_due_ = std::min(sweep_due_, std::max(at->second.deadline, now + sweep_interval));
      ++at;
      continue;
    }
    late.emplace_back(at->first.index, std::move(at->second));
    at = requests_.erase(at);
  }
  // A proposal that is still in the queue will reach the core, so its outcome is unknown too.
  for (auto& [index, request] : late) {
    tell_times(request, {.is_answered = false, .committed = commits_.of(index), .ended = now});
    const bool is_committed = index != raft::Index{} && index <= core_.commit();
    const std::string why = !is_committed             ? "no majority answered in time"
                            : core_.durable() < index ? "the disk of this member did not answer in time"
                                                      : "the state machine of this member did not answer in time";
    request.done(request.is_read ? refusal(Code::timeout, "no answer in time; nothing was changed", core_.leader())
                                 : refusal(Code::timeout_unknown_outcome,
                                           why + ": the write may or may not be applied", core_.leader()));
  }
}

// --- stopping ---

void Node::stop(Error why) {
  stopped_ = why;
  seams_.loop.cancel(timer_);
  end_requests(why.text);
  seams_.observer.on_stopped(why);
}

void Node::end_requests(const std::string& why) {
  // Callbacks may send new requests, so the present ones are taken first.
  Requests requests = std::exchange(requests_, {});
  runner_.stop(why);
  inputs_.clear();
  for (auto& [place, request] : requests) {
    const bool may_take_effect = !request.is_read && (place.stage == Stage::accepted || !stopped_);
    request.done(may_take_effect
                     ? refusal(Code::timeout_unknown_outcome, "the member stopped before the outcome was known: " + why)
                     : refusal(Code::stopped, why));
  }
}

}  // namespace zraft::node
