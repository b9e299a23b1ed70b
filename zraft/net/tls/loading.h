// SPDX-License-Identifier: Apache-2.0
//
// Turns TlsFiles and TlsRules into the contexts and connections of OpenSSL. Part of tls.cc and checks.cc.
//
// With TlsRules::Identity::node, OpenSSL's rules decide which certificates are valid. Otherwise etcd's rules decide
// (go_certificate.h, go_chain.h, go_files.h).
#pragma once

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/net/tls_files.h"
#include "zraft/net/tls_rules.h"
#include "zraft/node/network.h"

namespace zraft::net {

struct FreeOpenSsl {
  void operator()(SSL* ssl) const { SSL_free(ssl); }
  void operator()(SSL_CTX* context) const { SSL_CTX_free(context); }
  void operator()(X509* certificate) const { X509_free(certificate); }
  void operator()(GENERAL_NAMES* names) const { GENERAL_NAMES_free(names); }
  void operator()(X509_STORE_CTX* chain) const { X509_STORE_CTX_free(chain); }
  void operator()(STACK_OF(X509) * all) const { sk_X509_pop_free(all, X509_free); }
};
template <class T>
using Owned = std::unique_ptr<T, FreeOpenSsl>;

using TlsIdentity = TlsRules::Identity;

struct LoadedFiles {
  Owned<SSL_CTX> context;
  Owned<SSL_CTX> for_connecting;  // for outbound connections; null if they use `context` too
  std::shared_ptr<const CertificateFilter> filter;
};

// The data about one connection that this library's OpenSSL callbacks need.
struct Handshake {
  bool is_connecting = false;
  bool is_http = false;
  // The host name or address for which the server's certificate must be valid; nullopt skips that check.
  std::optional<std::string> server = std::string();
  // new_connection() sets `filter` and `identity`.
  std::shared_ptr<const CertificateFilter> filter = {};
  TlsIdentity identity = TlsIdentity::node;
};

// Returns a context without certificates. Errors: bad_request, io.
[[nodiscard]] Result<Owned<SSL_CTX>> new_context(const TlsRules& rules);
// Loads all TLS files. `name`: the node name that the certificate must contain; empty skips that check. Errors:
// bad_request, io.
[[nodiscard]] Result<LoadedFiles> load_all(const TlsFiles& files, const std::string& name, const TlsRules& rules);
// Returns a connection without a BIO, or null if OpenSSL has no memory. `handshake` must outlive the connection.
[[nodiscard]] Owned<SSL> new_connection(const LoadedFiles& loaded, const TlsFiles& files, const TlsRules& rules,
                                        Handshake& handshake);

// Applies the rules of etcd to the certificates that the peer has sent, which are the untrusted certificates in
// `chain`. Returns X509_V_OK, or the reason for a refusal.
// Requires: nothing has used these certificates since they were decoded.
[[nodiscard]] int judge_as_etcd(X509_STORE_CTX* chain, const Handshake& handshake);

// Performs a handshake between two connections of this process. Returns the side that failed first, or null if none
// failed. Errors: io, also if an argument is null.
[[nodiscard]] Result<SSL*> shake_hands_in_memory(SSL* connecting, SSL* accepting);

// Whether the context's own certificate is valid now. Errors: bad_request.
[[nodiscard]] Result<> check_dates(SSL_CTX* context, const TlsFiles& files);
[[nodiscard]] bool has_file_of_ca(const TlsFiles& files, const TlsRules& rules);
[[nodiscard]] std::vector<X509*> certificates_of_ca(SSL_CTX* context);
[[nodiscard]] node::Principal principal_of(X509* certificate);

}  // namespace zraft::net
