// SPDX-License-Identifier: Apache-2.0
//
// etcd's users and roles, which together are the accounts of a store, and the messages about them. The messages are
// alternatives of those in revisions.h. Groups understand them since version 10.
//
// While authentication is on, the store checks each command and query when it runs it. A node names the sender by
// "signing" the message, which means adding this prefix (no cryptography is involved):
//
//   u8 7, the fields of Caller, the message
//
// A message without this prefix is anonymous (Caller::Kind::nobody). Hosts accept signed messages only from other
// nodes. Since group version 14, a caller with `lease_keys` has a different prefix:
//
//   u8 8, the fields of Caller, the list of prefixes, the message
#pragma once

#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/kv/key_range.h"

namespace zraft::kv {

constexpr BytesView root_name = "root";  // names the root user, and the role that allows everything

struct Permission {
  enum class Type : std::uint8_t { read, write, read_write, last = read_write };
  Type type = Type::read;
  KeyRange keys = {};
  static void list(auto& self, auto& fields) { fields(self.type, self.keys); }
  friend bool operator==(const Permission&, const Permission&) = default;
};
struct Role {
  Bytes name = {};
  std::vector<Permission> permissions = {};  // sorted by their first key
  static void list(auto& self, auto& fields) { fields(self.name, self.permissions); }
  friend bool operator==(const Role&, const Role&) = default;
};
struct User {
  Bytes name = {};
  std::optional<Bytes> hash = {};  // bcrypt hash of the password; nullopt if the user can never have one
  std::vector<Bytes> roles = {};   // sorted
  static void list(auto& self, auto& fields) { fields(self.name, self.hash, self.roles); }
  friend bool operator==(const User&, const User&) = default;
};
struct Accounts {
  bool is_on = false;            // authentication is enabled
  std::uint64_t revision = 1;    // etcd's auth revision, which counts every change except `auth enable`
  std::uint64_t changes = 0;     // the number of changes to the accounts, including `auth enable`
  std::vector<User> users = {};  // users and roles are sorted by name
  std::vector<Role> roles = {};
  static void list(auto& self, auto& fields) {
    fields(self.is_on, self.revision, self.changes, self.users, self.roles);
  }
  friend bool operator==(const Accounts&, const Accounts&) = default;
};

// Why a caller may not do something, or why the accounts do not allow a change.
enum class Denial : std::uint8_t {
  no_user,
  invalid_token,
  old_revision,
  no_permission,
  wrong_password,
  authentication_is_off,
  user_exists,
  user_not_found,
  role_exists,
  role_not_found,
  no_role_name,
  role_not_granted,
  permission_not_granted,
  no_root_user,
  no_root_role,
  invalid_change,  // the change would remove root, or has an empty key range
  too_large,       // a name or the accounts would exceed their size limit
  foreign_lease,   // the request uses a lease that owns a key outside the prefixes in Caller::lease_keys
  last = foreign_lease,
};
// Translates a denial into an error for zraft's own clients.
[[nodiscard]] Error error_of(Denial why);

// --- callers ---

struct KeyPrefix {
  Bytes start = {};
  bool may_write = false;
  static void list(auto& self, auto& fields) { fields(self.start, self.may_write); }
  friend bool operator==(const KeyPrefix&, const KeyPrefix&) = default;
};

struct Caller {
  enum class Kind : std::uint8_t {
    nobody,
    node,     // a node that acts on its own behalf; it has all rights
    user,     // a user whose certificate or JWT a node has verified
    token,    // a client with one of etcd's simple tokens, which the store looks up
    invalid,  // a client with an invalid token
    last = invalid,
  };
  Kind kind = Kind::nobody;
  Bytes name = {};  // the user's name, or the SHA-256 of the token
  // The auth revision in the caller's JWT, if it has one. If Accounts::revision is newer, the caller may access no key.
  std::optional<std::uint64_t> revision = {};
  // If not empty, the client may use a lease only if all keys of that lease have one of these prefixes. The prefixes
  // come from the client's zraft roles (roles/roles.h). They are checked in addition to the etcd user's permissions,
  // and even while etcd's authentication is off.
  std::vector<KeyPrefix> lease_keys = {};
  static void list(auto& self, auto& fields) { fields(self.kind, self.name, self.revision); }
  friend bool operator==(const Caller&, const Caller&) = default;
};

struct Signed {
  Caller caller;
  BytesView message;
};
[[nodiscard]] Bytes signed_by(const Caller& caller, BytesView message);
[[nodiscard]] bool is_signed(BytesView bytes);
[[nodiscard]] bool has_lease_keys(BytesView bytes);
// Undoes signed_by(): returns the caller that is encoded at the start of `bytes`, and the message that follows. If
// `bytes` does not start with a valid caller, returns all of it as the message of an anonymous caller.
[[nodiscard]] Signed split_signed(BytesView bytes);

// --- commands ---

struct SetAuthentication {
  bool is_on = false;
  static void list(auto& self, auto& fields) { fields(self.is_on); }
  friend bool operator==(const SetAuthentication&, const SetAuthentication&) = default;
};
struct AddUser {
  Bytes user = {};
  std::optional<Bytes> hash = {};
  static void list(auto& self, auto& fields) { fields(self.user, self.hash); }
  friend bool operator==(const AddUser&, const AddUser&) = default;
};
struct DeleteUser {
  Bytes user = {};
  static void list(auto& self, auto& fields) { fields(self.user); }
  friend bool operator==(const DeleteUser&, const DeleteUser&) = default;
};
struct SetPassword {
  Bytes user = {};
  Bytes hash = {};
  static void list(auto& self, auto& fields) { fields(self.user, self.hash); }
  friend bool operator==(const SetPassword&, const SetPassword&) = default;
};
struct GrantRole {
  Bytes user = {};
  Bytes role = {};
  static void list(auto& self, auto& fields) { fields(self.user, self.role); }
  friend bool operator==(const GrantRole&, const GrantRole&) = default;
};
struct RevokeRole {
  Bytes user = {};
  Bytes role = {};
  static void list(auto& self, auto& fields) { fields(self.user, self.role); }
  friend bool operator==(const RevokeRole&, const RevokeRole&) = default;
};
struct AddRole {
  Bytes role = {};
  static void list(auto& self, auto& fields) { fields(self.role); }
  friend bool operator==(const AddRole&, const AddRole&) = default;
};
struct DeleteRole {
  Bytes role = {};
  static void list(auto& self, auto& fields) { fields(self.role); }
  friend bool operator==(const DeleteRole&, const DeleteRole&) = default;
};
struct GrantPermission {
  Bytes role = {};
  Permission permission = {};
  static void list(auto& self, auto& fields) { fields(self.role, self.permission); }
  friend bool operator==(const GrantPermission&, const GrantPermission&) = default;
};
struct RevokePermission {
  Bytes role = {};
  KeyRange keys = {};
  static void list(auto& self, auto& fields) { fields(self.role, self.keys); }
  friend bool operator==(const RevokePermission&, const RevokePermission&) = default;
};
struct ChangeAccounts {
  std::variant<SetAuthentication, AddUser, DeleteUser, SetPassword, GrantRole, RevokeRole, AddRole, DeleteRole,
               GrantPermission, RevokePermission>
      what = {};
  static void list(auto& self, auto& fields) { fields(self.what); }
  friend bool operator==(const ChangeAccounts&, const ChangeAccounts&) = default;
};

// Logs in a user, after a node has verified the password against `hash`. The store refuses the login if the user's hash
// has changed since.
struct LogIn {
  Bytes user = {};
  Bytes hash = {};
  // The SHA-256 of the new simple token. Empty if the client gets a JWT instead, because the store keeps no JWTs.
  Bytes token = {};
  Duration lifetime = {};
  static void list(auto& self, auto& fields) { fields(self.user, self.hash, self.token, self.lifetime); }
  friend bool operator==(const LogIn&, const LogIn&) = default;
};
// Restarts the lifetime of tokens that clients have used.
struct RenewTokens {
  std::vector<Bytes> tokens = {};
  Duration lifetime = {};
  static void list(auto& self, auto& fields) { fields(self.tokens, self.lifetime); }
  friend bool operator==(const RenewTokens&, const RenewTokens&) = default;
};

// --- queries ---

struct ReadAccounts {
  enum class Part : std::uint8_t {
    all,
    names,     // only the names of all users and roles
    user,      // one user with its roles, without the password hash
    password,  // one user with its password hash
    role,
    last = role,
  };
  Part part = Part::all;
  Bytes name = {};
  static void list(auto& self, auto& fields) { fields(self.part, self.name); }
  friend bool operator==(const ReadAccounts&, const ReadAccounts&) = default;
};

struct KeyUse {
  KeyRange keys = {};
  bool is_write = false;
  bool is_prefix = false;  // true if `keys` was made from a prefix by KeyRange::of_prefix()
  static void list(auto& self, auto& fields) { fields(self.keys, self.is_write, self.is_prefix); }
  friend bool operator==(const KeyUse&, const KeyUse&) = default;
};
// An access to all keys that the lease owns.
struct LeaseUse {
  std::int64_t lease = 0;
  bool is_write = false;
  static void list(auto& self, auto& fields) { fields(self.lease, self.is_write); }
  friend bool operator==(const LeaseUse&, const LeaseUse&) = default;
};
// The rights that a message requires (needs.h). Sent as a query, Needs asks whether the caller has these rights.
struct Needs {
  enum class Rank : std::uint8_t {
    anybody,
    user,
    current_user,  // a user whose JWT, if any, has the current auth revision
    root,
    last = root,
  };
  Rank rank = Rank::anybody;
  std::vector<KeyUse> keys = {};
  std::vector<LeaseUse> leases = {};
  static void list(auto& self, auto& fields) { fields(self.rank, self.keys, self.leases); }
  friend bool operator==(const Needs&, const Needs&) = default;
};

}  // namespace zraft::kv
