// SPDX-License-Identifier: Apache-2.0
//
// The settings, in etcd's terms, with which a node founds or joins the group `kv` without an operator's command.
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
  std::string initial_token = "etcd-cluster";  // seeds the ids of the first members and of the cluster
  std::string member_name = {};                // this member's name, also in initial_cluster; empty: the node's name
  std::vector<std::string> peer_urls = {};     // this node's peer URLs; empty: taken from initial_cluster
  std::vector<std::string> client_urls = {};   // this node's advertised client URLs; empty: the open addresses

  // The folder `member` of a stopped etcd. The group begins with the data in that folder. Empty: nothing is imported.
  std::string etcd_data = {};
  std::string etcd_wal = {};  // empty: the folder `wal` in etcd_data

  bool is_forced_alone = false;                 // at its start, this node removes all other members
  bool has_strict_changes = true;               // refuses membership changes after which no majority would run
  std::size_t learners_max = 1;                 // limit for learners that clients of etcd add
  std::uint64_t quota_bytes = 0;                // the store's quota, with an alarm above it; 0: not set
  bool is_quota_off = false;                    // removes a quota that was set earlier
  std::optional<kv::Retention> retention = {};  // the store's retention; nullopt: not set
};

}  // namespace zraft::etcd
