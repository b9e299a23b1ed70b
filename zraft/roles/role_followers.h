// SPDX-License-Identifier: Apache-2.0
//
// The open streams of a port, which must hear at once when their clients lose a right. Not thread-safe.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <utility>
#include <vector>

#include "zraft/node/network.h"

namespace zraft::roles {

// Describes one change of the roles, for the clients of a front end. Any thread may call it.
using HasLost = std::function<bool(const node::Principal& client)>;

class RoleFollowers {
 public:
  using Follower = std::function<void(const HasLost&)>;

  // The follower is told as long as the result lives. The result may outlive this object.
  [[nodiscard]] std::shared_ptr<void> add(Follower follower) {
    const auto place = all_->emplace(all_->end());
    std::shared_ptr<Follower> made(new Follower(std::move(follower)), [all = all_, place](const Follower* gone) {
      all->erase(place);
      delete gone;
    });
    *place = made;
    return made;
  }
  // A follower may end any stream.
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
