// SPDX-License-Identifier: Apache-2.0
//
// The rows of the status of a group `kv` with three voters, of which the first leads.
#pragma once

#include <string>

#include "zraft/client/admin.h"

namespace zraft::cli::three_voters {

inline std::string peer_of(std::uint64_t id) { return "n" + std::to_string(id) + "@h:" + std::to_string(id); }

inline client::MemberStatus member(std::uint64_t id) {
  client::MemberStatus row{.peer = peer_of(id), .host = {}, .version = {}, .error = {}, .status = {}};
  row.address = "h:" + std::to_string(id);
  row.status.group = "kv";
  row.status.peer = row.peer;
  row.status.self = {id};
  row.status.role = id == 1 ? "leader" : "follower";
  row.status.leader = peer_of(1);
  row.status.term = {7};
  row.status.last = row.status.durable = row.status.commit = {100};
  for (const std::uint64_t one : {1, 2, 3}) {
    row.status.membership.members.push_back({.id = {one}, .peer = peer_of(one)});
    row.status.membership.voters.push_back({one});
  }
  if (id == 1) row.status.followers = {{.id = {2}, .match = {100}}, {.id = {3}, .match = {40}}};
  return row;
}

inline client::MemberStatus silent(std::uint64_t id) {
  return {.peer = peer_of(id), .host = {}, .version = {}, .error = {Code::timeout, "no answer"}, .status = {}};
}

}  // namespace zraft::cli::three_voters
