// SPDX-License-Identifier: Apache-2.0
//
// A member as clients of etcd see it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace zraft::etcd {

struct Member {
  std::uint64_t id = 0;
  std::string name = {};  // empty: it has not started yet
  std::vector<std::string> peer_urls = {};
  std::vector<std::string> client_urls = {};
  bool is_learner = false;
  friend bool operator==(const Member&, const Member&) = default;
};

}  // namespace zraft::etcd
