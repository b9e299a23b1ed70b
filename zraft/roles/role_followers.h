// SPDX-License-Identifier: Apache-2.0
//
// Notifies the open streams of a port when the roles change, so that a stream can react at once if its client has lost
// a right. Not thread-safe.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <utility>
#include <vector>

#include "zraft/node/network.h"

namespace zraft::roles {

// A function that describes one change of the roles. It returns true if that change has taken a right from `client`, a
// client of the HTTP or etcd port. Any thread may call it.
using HasLost = std::function<bool(const node::Principal& client)>;

class RoleSubscribers {
 public:
  using Follower = std::function<void(const HasLost&)>;

  // Calls `follower` after each change of the roles, until the returned subscription is destroyed. The subscription may
  // outlive this object.
  [[nodiscard]] std::shared_ptr<void> add(Follower follower) {
    const auto place = all_->emplace(all_->end());
    std::shared_ptr<Follower> made(new Follower(std::move(follower)), [all = all_, place](const Follower* gone) {
      all->erase(place);
      delete gone;
    });
    *place = made;
    return made;
  }
  // Calls all subscribers. Iterates over a copy of the list, because a subscriber may end any subscription.
  void tell(const HasLost& has_lost) const {
    for (const std::weak_ptr<Follower>& one : std::vector(all_->begin(), all_->end())) {
      if (const auto follower = one.lock()) (*follower)(has_lost);
    }
  }

 private:
  using List = std::list<std::weak_ptr<Follower>>;
  std::shared_ptr<List> all_ = std::make_shared<List>();
};

}  // namespace zraft::roles
