// SPDX-License-Identifier: Apache-2.0
//
// Runs the slow work of logins on a worker, a few tasks at a time. Senders take turns, so a sender that floods the node
// delays each login of another sender by only one task.
#pragma once

#include <cstddef>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <string>

#include "zraft/etcd/group/answers.h"
#include "zraft/node/loop.h"
#include "zraft/node/worker.h"

namespace zraft::etcd {

class HashQueue {
 public:
  static constexpr std::size_t waiting_max = 10'000;

  // The worker must outlive this object.
  HashQueue(node::Worker& worker, std::size_t threads) : worker_(worker), idle_threads_(threads) {}

  // Runs `work` on the worker, and afterwards `then` on the loop. Neither runs if the call has already ended. Jobs are
  // queued by sender, which is the client's host and `user`. On overflow, the longest queue's newest call fails.
  void run(std::shared_ptr<Answers> call, const std::string& user, node::Task work, node::Task then);

 private:
  struct Job {
    std::shared_ptr<Answers> call;
    node::Task work;
    node::Task then;
  };

  void drop_one();
  void start_next();

  node::Worker& worker_;
  std::size_t idle_threads_;
  std::map<std::string, std::deque<Job>> jobs_;  // by sender; no list is empty
  std::list<std::string> turns_;                 // the senders in `jobs_`, in the order of their turns
  std::size_t waiting_ = 0;
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
