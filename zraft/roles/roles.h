// SPDX-License-Identifier: Apache-2.0
//
// The roles of clients that use TLS. A client is identified by the names in its certificate. The roles of all clients
// are one text, so that each change is atomic. It is the value of the key `roles` in the group `_roles`:
//
//   *      read                            all clients that are not named
//   alice  read:kv write:kv/users/alice/   reads the group kv, and writes the keys with this prefix
//   ops    admin                           everything
//   bob    none                            nothing: his certificate was stolen
//
// Without this group there are no roles, and each client may do everything. The hosts of its members may always do
// everything.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"
#include "zraft/node/network.h"
#include "zraft/raft/membership.h"

namespace zraft::roles {

constexpr const char* roles_group = "_roles";
constexpr const char* roles_key = "roles";
constexpr const char* any_client = "*";

// Each role includes the previous one.
enum class Role : std::uint8_t { none, read, write, admin };

// What a client may do, as one word: ROLE, ROLE:GROUP or ROLE:GROUP/PREFIX.
struct Rule {
  Role role = Role::none;
  std::string group = {};  // empty: all groups; always empty for `none` and `admin`
  Bytes prefix = {};       // of the keys; empty: all keys
  friend bool operator==(const Rule&, const Rule&) = default;
};

// Of a node that has left. It must read the roles if it ever joins again.
[[nodiscard]] inline std::vector<Rule> retired_node() { return {{.role = Role::read, .group = roles_group}}; }

// The rules of each client, by a name in its certificate.
using Roles = std::map<std::string, std::vector<Rule>>;

// Errors: bad_request; the text says what is wrong.
[[nodiscard]] Result<Rule> parse_rule(const std::string& word);
[[nodiscard]] Result<Roles> parse_roles(const std::string& text);
[[nodiscard]] std::string text_of(const std::vector<Rule>& rules);
[[nodiscard]] std::string text_of(const Roles& roles);

// Errors: bad_request, if the name cannot be stored.
[[nodiscard]] Result<> check_client_name(const std::string& name);

// What this host knows about the roles (host/access/role_tracker.h).
struct KnownRoles {
  enum class State : std::uint8_t {
    off,      // it has no reason to think that there is a group `_roles`
    unknown,  // there may be one, and this host could not read its present roles
    known,
  };
  State state = State::off;
  Roles roles = {};                      // while they are unknown: the newest ones on this host's disk
  std::vector<std::string> hosts = {};   // names of the hosts that have a member of the group
  std::set<std::string> addresses = {};  // of these hosts
  raft::Membership membership = {};
  raft::GroupId group = {};
  std::string self = {};       // the name of this host
  bool has_left = false;       // the group has roles, and its leader lists no member of this host
  bool has_no_leader = false;  // this host has asked the others, so it may need a repair
  bool is_starting = false;    // this host has loaded its groups, and is asking the others for the first time
  bool is_forming = false;     // this host is empty, and waits for a majority of its first nodes
  friend bool operator==(const KnownRoles&, const KnownRoles&) = default;
};

// What one client may do.
struct Rights {
  enum class Kind : std::uint8_t {
    everything,
    unknown,
    by_rules,
    repairs,     // unknown, but it may do what needs Need::repair (rights_table.h)
    other_node,  // a node that is not in the group `_roles`: it may read that group, and fetch snapshots
  };
  Kind kind = Kind::everything;
  std::vector<Rule> rules = {};
  friend bool operator==(const Rights&, const Rights&) = default;
};

// True if `now` allows all that `before` did.
[[nodiscard]] bool includes(const Rights& now, const Rights& before);

// True if the client may do everything.
[[nodiscard]] bool is_admin(const Rights& rights);

// `principal` null: there is no TLS. Many certificates of clients are valid for servers too. So unless such a
// certificate names a host of the group `_roles`, the roles of its names are in force, or else those of `*`. Without
// any, it may do everything. `speaks_as_host`: the other side says that it is a host or its front end. If it has
// neither a member of the group nor roles of its own, it is an `other_node`.
[[nodiscard]] Rights rights_of(const KnownRoles& known, const node::Principal* principal, bool speaks_as_host = false);

}  // namespace zraft::roles
