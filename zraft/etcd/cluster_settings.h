// SPDX-License-Identifier: Apache-2.0
//
// How a node finds its place in the group `kv` without a command of an operator, in the terms of etcd.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "zraft/kv/store_settings.h"

namespace zraft::etcd {

struct ClusterSettings {
  enum class State : std::uint8_t { fresh, existing };

  // "NAME=URL,NAME=URL". A name may occur with several URLs. Empty: the node forms and joins no group by itself.
  std::string initial_cluster = {};
  State initial_state = State::fresh;          // existing: a node without data never founds the group
  std::string initial_token = "etcd-cluster";  // the ids of the first members and of the cluster follow from it
  std::string member_name = {};                // in initial_cluster and in the list of members; empty: that of the node
  std::vector<std::string> peer_urls = {};     // of this node; empty: those that initial_cluster has for its name
  std::vector<std::string> client_urls = {};   // of this node, for the list of members; empty: the open addresses

  // The folder `member` of a stopped etcd, whose data the group begins with. Empty: none.
  std::string etcd_data = {};
  std::string etcd_wal = {};  // empty: the folder `wal` in etcd_data

  bool is_forced_alone = false;                 // at its start, this node removes all other members
  bool has_strict_changes = true;               // refuses changes of members after which no majority would run
  std::size_t learners_max = 1;                 // that clients of etcd can add
  std::uint64_t quota_bytes = 0;                // of the store, with an alarm above it; 0: not chosen
  std::optional<kv::Retention> retention = {};  // of the store; none: not chosen
};

}  // namespace zraft::etcd
