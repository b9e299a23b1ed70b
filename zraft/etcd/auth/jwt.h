// SPDX-License-Identifier: Apache-2.0
//
// JSON Web Tokens (RFC 7519) with etcd's claims, and all its algorithms: HS, RS, PS and ES with 256, 384 and 512, and
// EdDSA. A Jwt is thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"

namespace zraft::etcd {

class Jwt {
 public:
  struct Claims {
    std::string user = {};
    std::uint64_t revision = 0;   // etcd's auth revision when the token was issued
    std::int64_t not_before = 0;  // in seconds since 1970
    std::int64_t expires = INT64_MAX;
    std::string password = {};  // a digest of the user's salted password hash; empty in tokens issued by etcd
  };

  // The keys are in PEM; for HS, the key is the secret itself. One of the two keys may be empty. Errors: bad_request.
  [[nodiscard]] static Result<Jwt> with_keys(std::string_view algorithm, BytesView private_key, BytesView public_key);

  // Returns the signed token, or nothing if there is no private key.
  [[nodiscard]] std::optional<std::string> sign(const Claims& claims) const;
  // Returns the claims of a valid token. Any input is safe. The caller checks `not_before` and `expires`.
  [[nodiscard]] std::optional<Claims> verify(std::string_view token) const;

 private:
  struct Key;
  explicit Jwt(std::shared_ptr<const Key> key) : key_(std::move(key)) {}

  std::shared_ptr<const Key> key_;
};

}  // namespace zraft::etcd
