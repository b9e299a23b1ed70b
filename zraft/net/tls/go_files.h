// SPDX-License-Identifier: Apache-2.0
//
// Loads certificates and keys as etcd does. A file may mix them with other blocks and with text. Only the certificates
// in the file are sent, and none is refused for being weak: the side that verifies it decides.
#pragma once

#include <openssl/ssl.h>

#include <string>

#include "zraft/base/result.h"

namespace zraft::net {

// Gives the context the signature algorithms of Go, in place of OpenSSL's security level.
void use_algorithms_of_go(SSL_CTX* context);

// Errors of these three: bad_request; the text begins with the setting. load_key() is for all identities, and requires
// that the context has the certificates.
[[nodiscard]] Result<> load_key(SSL_CTX* context, const std::string& cert_file, const std::string& key_file);
[[nodiscard]] Result<> load_pair_as_go(SSL_CTX* context, const std::string& cert_file, const std::string& key_file);
// As a server, the context then names these CAs, so that a client with several certificates can choose.
[[nodiscard]] Result<> load_authorities_as_go(SSL_CTX* context, const std::string& file);

// Trusts the CAs of this machine: the first bundle that exists, and all files in the usual folders. SSL_CERT_FILE and
// SSL_CERT_DIR replace these places. OpenSSL would look only where the system that built it keeps its links.
void load_system_authorities_as_go(SSL_CTX* context);

}  // namespace zraft::net
