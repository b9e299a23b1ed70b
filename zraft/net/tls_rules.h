// SPDX-License-Identifier: Apache-2.0
//
// Applies TlsRules to OpenSSL: versions and ciphers, and the checks of a certificate beyond its chain. Part of tls.cc.
#pragma once

#include <openssl/ssl.h>

#include <set>
#include <string>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/net/tls_files.h"

namespace zraft::net {

// Errors: bad_request (an unknown cipher).
[[nodiscard]] Result<> set_versions_and_ciphers(SSL_CTX* context, const TlsRules& rules);

// Whether the certificate has this DNS name or IP address. Its common name does not count.
[[nodiscard]] bool is_certificate_for(X509* certificate, const std::string& host);
[[nodiscard]] bool has_ip_addresses(const X509* certificate);
// Returns the last common name of the certificate, as etcd does.
[[nodiscard]] std::string common_name_of(const X509* certificate);

// Makes the handshake fail unless the certificate of the server is for this host.
void expect_server(SSL* ssl, std::string host);

// Refuses certain certificates although their authority is trusted.
class CertificateFilter {
 public:
  // Reads the list of revoked certificates. It is trusted like the file of the CA, so neither its signature nor its
  // dates are checked. Errors: bad_request.
  static Result<CertificateFilter> load(const TlsRules& rules);

  // Returns X509_V_OK, or the reason for a refusal. `is_leaf`: the certificate is the peer's own, not an authority's.
  [[nodiscard]] int judge(X509* certificate, bool is_leaf) const;

 private:
  std::set<std::string> revoked_;  // serial numbers
  std::vector<std::string> names_;
  std::vector<std::string> hosts_;
};

}  // namespace zraft::net
