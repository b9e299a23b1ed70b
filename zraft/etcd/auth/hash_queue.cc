// SPDX-License-Identifier: Apache-2.0
//
// See hash_queue.h.
#include "zraft/etcd/auth/hash_queue.h"

#include <algorithm>
#include <utility>

#include "zraft/etcd/group/statuses.h"

namespace zraft::etcd {

void HashQueue::run(std::shared_ptr<Answers> call, const std::string& user, node::Task work, node::Task then) {
  const std::string remote = call->remote();
  const auto [jobs, is_new] = jobs_.try_emplace(remote.substr(0, remote.rfind(':')) + " " + user);
  if (is_new) turns_.push_back(jobs->first);
  jobs->second.push_back({std::move(call), std::move(work), std::move(then)});
  if (++waiting_ > waiting_max) drop_one();
  start_next();
}

void HashQueue::drop_one() {
  const auto longest = std::ranges::max_element(jobs_, {}, [](const auto& sender) { return sender.second.size(); });
  const std::shared_ptr<Answers> call = std::move(longest->second.back().call);
  longest->second.pop_back();
  --waiting_;
  if (longest->second.empty()) {
    turns_.remove(longest->first);
    jobs_.erase(longest);
  }
  call->finish(status_of(Error{Code::busy, "too many logins wait at this node; try again later"}));
}

void HashQueue::start_next() {
  while (idle_threads_ > 0 && !turns_.empty()) {
    const auto sender = jobs_.find(turns_.front());
    Job job = std::move(sender->second.front());
    sender->second.pop_front();
    --waiting_;
    if (sender->second.empty()) {
      jobs_.erase(sender);
      turns_.pop_front();
    } else {
      turns_.splice(turns_.end(), turns_, turns_.begin());
    }
    if (job.call->has_call_ended()) continue;
    --idle_threads_;
    worker_.run(std::move(job.work), [this, life = lifetime_.watch(), then = std::move(job.then)]() mutable {
      if (life.is_over()) return;
      ++idle_threads_;
      then();
      start_next();
    });
  }
}

}  // namespace zraft::etcd
