// SPDX-License-Identifier: Apache-2.0
//
// The files that turn on TLS, in PEM format. `zraft certs create` makes them, and docs/security.md explains them. Files
// that change are loaded again for new connections, without a restart.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace zraft::net {

struct TlsFiles {
  std::string cert = {};  // the certificate of this side, which names it
  std::string key = {};   // the private key of this certificate
  std::string ca = {};    // the authorities whose certificates are accepted from the other side

  // Whether TLS is turned on.
  [[nodiscard]] bool is_on() const { return !cert.empty() || !key.empty() || !ca.empty(); }
};

// What a node demands of the other side of a connection. The defaults are the strictest rules.
struct TlsRules {
  // How a certificate identifies a node. With `address` and `server_address`, nodes have no names and roles do not
  // apply between them. TlsFiles::ca may then be "system" for the authorities of the machine, or empty: the side that
  // connects trusts those of the machine, and needs no certificate itself.
  enum class Identity : std::uint8_t {
    node,            // by the name of the node
    address,         // by the host to which the other side connects, and by the address from which it connects
    server_address,  // only by the host to which the other side connects
  };
  // The versions of TLS.
  enum class Versions : std::uint8_t { only_1_3, from_1_2, only_1_2 };

  Identity identity = Identity::node;           // of nodes
  Versions versions = Versions::only_1_3;       // that are allowed
  std::vector<std::string> ciphers = {};        // of TLS 1.2, by their names at IANA; empty: those with ECDHE
  std::string connect_cert = {};                // replaces TlsFiles::cert when this side connects; empty: none
  std::string connect_key = {};                 // the private key of this certificate
  std::string crl = {};                         // a list of revoked certificates, in DER or PEM format; empty: none
  std::vector<std::string> allowed_names = {};  // the other side must have one of these common names; empty: any
  std::vector<std::string> allowed_hosts = {};  // it must be valid for one of these hosts; empty: any
  bool trusts_any_server = false;               // for certificates that their owners have issued themselves
  bool completes_chain = true;                  // also sends the authorities of TlsFiles::ca that lead to `cert`
};

}  // namespace zraft::net
