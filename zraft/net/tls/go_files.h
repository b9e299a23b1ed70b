// SPDX-License-Identifier: Apache-2.0
//
// Loads certificates and keys as etcd does. A file may mix them with other blocks and with text. A node sends only the
// certificates that are in its file, and loads a weak chain too: the side that verifies the chain decides.
#pragma once

#include <openssl/ssl.h>

#include <string>

#include "zraft/base/result.h"

namespace zraft::net {

// Gives the context the signature algorithms of Go, in place of OpenSSL's security level.
void use_algorithms_of_go(SSL_CTX* context);

// Errors of the next three functions: bad_request; the text begins with the name of the setting. load_key() works for
// every TlsRules::Identity, and requires that the context already has its certificates.
[[nodiscard]] Result<> load_key(SSL_CTX* context, const std::string& cert_file, const std::string& key_file);
[[nodiscard]] Result<> load_pair_as_go(SSL_CTX* context, const std::string& cert_file, const std::string& key_file);
// Trusts the CAs in `file`. A server also sends their names, so that a client with several certificates can choose one.
[[nodiscard]] Result<> load_authorities_as_go(SSL_CTX* context, const std::string& file);

// Trusts the system's CAs: the first bundle that exists, and all files in the usual folders. SSL_CERT_FILE and
// SSL_CERT_DIR override these places. OpenSSL's default paths are not used, because they fit only the system on which
// OpenSSL was built.
void load_system_authorities_as_go(SSL_CTX* context);

}  // namespace zraft::net
