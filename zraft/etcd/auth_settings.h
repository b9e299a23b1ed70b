// SPDX-License-Identifier: Apache-2.0
//
// How a node finds out which of etcd's users a client is. All nodes of a group should have the same settings.
#pragma once

#include <cstddef>
#include <string>

namespace zraft::etcd {

struct AuthSettings {
  std::string tokens = "simple";  // the kind of token to issue: "simple", "none", or a JWT algorithm such as "RS256"
  std::size_t token_seconds = 300;
  std::string private_key = {};  // the key files for JWT. With only a public key, the node issues no tokens
  std::string public_key = {};
  std::size_t bcrypt_cost = 10;
  bool has_certificate_users = true;  // without a token, the certificate's common name is the user
  // Each has_open_ flag lets anybody make one kind of call without logging in, as the first releases of etcd 3.4 to 3.6
  // did. calls/open_calls.h lists the calls.
  bool has_open_status = false;
  bool has_open_leases = false;
  bool has_open_compaction = false;
};

}  // namespace zraft::etcd
