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
  // As etcd's --initial-cluster-state. With `existing`, a node without data only joins the group, and never founds it.
  State initial_state = State::fresh;
  std::string initial_token = "etcd-cluster";  // seeds the ids of the first members and of the cluster
  std::string member_name = {};                // this member's name, also in initial_cluster; empty: the node's name
  std::vector<std::string> peer_urls = {};     // this node's peer URLs; empty: taken from initial_cluster
  // The client URLs that this node advertises. If empty, it advertises the addresses on which it listens for clients.
  std::vector<std::string> client_urls = {};

  // The folder `member` of a stopped etcd. The group begins with the data in that folder. Empty: nothing is imported.
  std::string etcd_data = {};
  std::string etcd_wal = {};  // the folder with etcd's WAL; empty: the folder `wal` in etcd_data

  // True if this node removes all other members when it starts, as with etcd's --force-new-cluster.
  bool is_forced_alone = false;
  // True if a membership change is refused when too few members would be running to form a majority afterwards.
  bool has_strict_changes = true;
  std::size_t learners_max = 1;  // limit for learners that clients of etcd add
  // The store's size limit. A write that would exceed it raises the alarm NOSPACE. 0: the setting was not given.
  std::uint64_t quota_bytes = 0;
  // True if the store shall have no quota, even if an earlier configuration has set one.
  bool is_quota_off = false;
  // When the store compacts its history by itself. nullopt: the setting was not given.
  std::optional<kv::Retention> retention = {};
};

}  // namespace zraft::etcd
