// SPDX-License-Identifier: Apache-2.0
//
// The algorithms that can sign a JWT, with OpenSSL's names for their keys and digests. The table is in a header so that
// the settings can use it without linking the etcd front end.
#pragma once

#include <algorithm>
#include <array>
#include <string_view>

namespace zraft::etcd {

struct JwtAlgorithm {
  std::string_view name;
  const char* key_type;
  const char* digest;
  int curve_bits = 0;
};
inline constexpr auto jwt_algorithms = std::to_array<JwtAlgorithm>({
    {"HS256", "HMAC", "SHA256"},
    {"HS384", "HMAC", "SHA384"},
    {"HS512", "HMAC", "SHA512"},
    {"RS256", "RSA", "SHA256"},
    {"RS384", "RSA", "SHA384"},
    {"RS512", "RSA", "SHA512"},
    {"PS256", "RSA", "SHA256"},
    {"PS384", "RSA", "SHA384"},
    {"PS512", "RSA", "SHA512"},
    {"ES256", "EC", "SHA256", 256},
    {"ES384", "EC", "SHA384", 384},
    {"ES512", "EC", "SHA512", 521},
    {"EdDSA", "ED25519", nullptr},
});

// Returns null if no algorithm has this name.
[[nodiscard]] inline const JwtAlgorithm* find_jwt_algorithm(std::string_view name) {
  const auto* found = std::ranges::find(jwt_algorithms, name, &JwtAlgorithm::name);
  return found == jwt_algorithms.end() ? nullptr : found;
}

}  // namespace zraft::etcd
