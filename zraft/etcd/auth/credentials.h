// SPDX-License-Identifier: Apache-2.0
//
// Tells the store who a client is, from its token or its certificate, and makes new tokens.
//
// A simple token is random. The store has its SHA-256, so it works at every node. It lasts as long as a client uses it:
// each node renews those that it has seen, with one write in each tenth of their lifetime. A JWT needs no state, but
// all nodes need its key, and clocks that agree.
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

  // Reads the keys that the settings name. Nothing: they ask for no JWT. Errors: bad_request.
  [[nodiscard]] static Result<std::optional<Jwt>> load_jwt(const AuthSettings& settings);
  [[nodiscard]] static std::int64_t system_seconds();

  // The group must outlive this object.
  Credentials(GroupClient& group, AuthSettings settings, std::optional<Jwt> jwt, Calendar calendar = system_seconds);

  [[nodiscard]] const AuthSettings& settings() const { return settings_; }
  [[nodiscard]] const std::optional<Jwt>& jwt() const { return jwt_; }
  [[nodiscard]] kv::Caller caller_of(const Answers& call);

  // Returns a new simple token, and enters it into the command. Nothing: the system has no random numbers.
  [[nodiscard]] std::optional<std::string> draw_token(kv::LogIn& login) const;
  [[nodiscard]] Jwt::Claims claims_for(const kv::Admitted& login) const;

 private:
  [[nodiscard]] kv::Caller caller_of_jwt(const std::string& token);
  void note_use(const Bytes& digest);
  [[nodiscard]] Duration renewal_interval() const;
  [[nodiscard]] Duration lifetime() const;

  GroupClient& group_;
  const AuthSettings settings_;
  const std::optional<Jwt> jwt_;
  const Calendar calendar_;
  std::set<Bytes> used_;                         // the digests of simple tokens, since the last renewal
  std::map<std::string, Jwt::Claims> verified_;  // by token, because a signature takes longer than most requests
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
