// SPDX-License-Identifier: Apache-2.0
//
// Identifies a client for the store, by its token or its certificate, and issues new tokens.
//
// A simple token is a random string. The store keeps its SHA-256, so the token works at every node. A token stays valid
// as long as a client uses it: each node renews the tokens that it has seen, with one write per tenth of their
// lifetime. A JWT needs no state, but all nodes need the JWT key, and clocks that agree.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "zraft/etcd/auth/jwt.h"
#include "zraft/etcd/auth_settings.h"
#include "zraft/etcd/group/group_client.h"

namespace zraft::etcd {

class Credentials {
 public:
  using Calendar = std::function<std::int64_t()>;  // seconds since 1970

  // Reads the keys that the settings name. Returns nothing if the settings ask for no JWT. Errors: bad_request.
  [[nodiscard]] static Result<std::optional<Jwt>> load_jwt(const AuthSettings& settings);
  [[nodiscard]] static std::int64_t system_seconds();

  // The group must outlive this object.
  Credentials(GroupClient& group, AuthSettings settings, std::optional<Jwt> jwt, Calendar calendar = system_seconds);

  [[nodiscard]] const AuthSettings& settings() const { return settings_; }
  [[nodiscard]] const std::optional<Jwt>& jwt() const { return jwt_; }
  [[nodiscard]] kv::Caller caller_of(const Answers& call);

  // Returns a new simple token, and puts its digest into `login`. Returns nothing if the system has no random numbers.
  [[nodiscard]] std::optional<std::string> draw_token(kv::LogIn& login) const;
  [[nodiscard]] Jwt::Claims claims_for(const kv::Admitted& login, BytesView hash) const;
  // Selects the member that checks a password. `leader_if_any` means the leader, or this node's member if no leader
  // answers soon.
  enum class Judge : std::uint8_t { leader, leader_if_any, own_member };
  // Refuses the call's JWT if the user's password has changed since the JWT was issued. The store's own check is not
  // enough. Like etcd, the store accepts an outdated JWT for requests that touch no key, so that one login can make
  // several changes to users.
  void check_password_of_jwt(const Answers& call, Judge who, Then<void> then);

 private:
  [[nodiscard]] kv::Caller caller_of_jwt(const std::string& token);
  void note_use(const Bytes& digest);
  [[nodiscard]] Duration renewal_interval() const;
  [[nodiscard]] Duration lifetime() const;

  GroupClient& group_;
  const AuthSettings settings_;
  const std::optional<Jwt> jwt_;
  const Calendar calendar_;
  std::set<Bytes> used_;  // digests of the simple tokens used since the last renewal
  // The claims of the JWTs that were already verified, by token. Verifying takes longer than most requests.
  std::map<std::string, Jwt::Claims> verified_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
