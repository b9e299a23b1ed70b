// SPDX-License-Identifier: Apache-2.0
//
// Applies TlsRules to OpenSSL: versions and ciphers, and the checks of a certificate beyond its chain. Part of tls.cc.
#pragma once

#include <openssl/ssl.h>

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/net/tls/go_chain.h"
#include "zraft/net/tls_files.h"

namespace zraft::net {

// Errors: bad_request (an unknown cipher).
[[nodiscard]] Result<> set_versions_and_ciphers(SSL_CTX* context, const TlsRules& rules);

// Whether the certificate has this DNS name or IP address. Its common name does not count.
[[nodiscard]] bool is_certificate_for(X509* certificate, const std::string& host);
// Returns nullopt if a certificate with these names may connect from `ip`. Otherwise returns its DNS names, one of
// which must resolve to `ip` (TlsStream::names_to_resolve).
[[nodiscard]] std::optional<std::vector<std::string>> names_to_confirm(const GoNames& names, const std::string& ip);
// Returns the last common name of the certificate, as etcd does.
[[nodiscard]] std::string common_name_of(const X509* certificate);

// Tells the server which host name this client wants (SNI). Does nothing if `host` is an IP address.
void name_server(SSL* ssl, std::string host);

// Refuses a certificate from a trusted CA if it is revoked, or if its name is not among the allowed names.
class CertificateFilter {
 public:
  // Reads the list of revoked certificates. It is trusted like the file of the CA, so neither its signature nor its
  // dates are checked. Errors: bad_request.
  static Result<CertificateFilter> load(const TlsRules& rules);
  // Returns a copy of this filter to use while the revocation list cannot be read. Any certificate might be revoked, so
  // the copy refuses every certificate that it would normally look up in the list.
  [[nodiscard]] CertificateFilter in_doubt() const;
  [[nodiscard]] bool is_in_doubt() const { return is_in_doubt_; }
  // True if the certificate is revoked, according to the last revocation file that could be read. Each list in that
  // file applies only to the certificates of its own issuer (RFC 5280, 5.3).
  [[nodiscard]] bool is_revoked(X509* certificate) const;

  // Returns X509_V_OK, or the reason for a refusal. `is_leaf`: the certificate is the peer's own, not an authority's.
  [[nodiscard]] int judge(X509* certificate, bool is_leaf) const;
  // Like judge(), but for all certificates that the other side has sent. As in etcd, revocation is checked only for the
  // certificates that a client sends, and not for the trusted CAs.
  [[nodiscard]] int judge_as_etcd(std::span<const GoCertificate> sent, CertificateRole role) const;

 private:
  std::vector<std::shared_ptr<X509_CRL>> lists_;
  std::vector<std::string> names_;
  std::vector<std::string> hosts_;
  bool is_in_doubt_ = false;
};

}  // namespace zraft::net
