// SPDX-License-Identifier: Apache-2.0
//
// A member as clients of etcd see it, and its translation from and to a member of Raft.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/raft/membership.h"

namespace zraft::etcd {

struct Member {
  std::uint64_t id = 0;
  std::string name = {};  // empty: the member has not started yet
  std::vector<std::string> peer_urls = {};
  std::vector<std::string> client_urls = {};
  bool is_learner = false;
  friend bool operator==(const Member&, const Member&) = default;
};

// The "HOST:PORT" of "SCHEME://HOST:PORT". Errors: bad_request.
[[nodiscard]] Result<std::string> address_of_url(std::string_view url);
// Returns the address of the first URL, where other nodes reach a member. Errors: bad_request (no URL, or a bad URL).
[[nodiscard]] Result<std::string> address_of_urls(const std::vector<std::string>& urls);
[[nodiscard]] std::string address_of(const raft::Member& member);

// Returns the member as etcd's clients see it. A member that was added as a voter appears as a voter even while it is
// still catching up. `scheme`: "http://" or "https://", for a member whose URLs are not known.
[[nodiscard]] Member member_of(const raft::Membership& membership, const raft::Member& member,
                               std::string_view scheme = "http://");
[[nodiscard]] std::vector<Member> members_of(const raft::Membership& membership, std::string_view scheme = "http://");

// Adds the member as a learner, or updates the member with the same id. `node`: the name of the member's node; empty if
// not known yet. Errors: bad_request.
[[nodiscard]] Result<> put_member(raft::Membership& membership, const Member& member, std::string_view node,
                                  bool awaits_vote = false);

// Formats an id as etcdctl prints it.
[[nodiscard]] std::string text_of_id(std::uint64_t id);

}  // namespace zraft::etcd
