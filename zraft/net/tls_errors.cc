// SPDX-License-Identifier: Apache-2.0
//
// See tls_errors.h. A certificate is either refused here, or refused by the other side, which sends an alert.
#include "zraft/net/tls_errors.h"

#include <openssl/err.h>
#include <openssl/x509_vfy.h>

#include <array>
#include <string_view>
#include <utility>

namespace zraft::net {
namespace {

constexpr const char* other_authority =
    "issued by an unknown CA; use certificates of the same CA on both sides (tls_ca)";

// For two reasons, the words of OpenSSL mislead.
std::string invalid_because(long reason) {
  switch (reason) {
    case X509_V_ERR_INVALID_EXTENSION:
      return "a negative serial number, an unsupported key, or an invalid name or extension";
    case X509_V_ERR_CA_MD_TOO_WEAK: return "a weak or unusual signature, such as SHA-1";
    default: return X509_verify_cert_error_string(reason);
  }
}

}  // namespace

std::string refused_here(long reason) {
  switch (reason) {
    case X509_V_ERR_CERT_HAS_EXPIRED: return "has a certificate that has expired; replace it there";
    case X509_V_ERR_CERT_NOT_YET_VALID: return "has a certificate that is not valid yet; check the clocks";
    case X509_V_ERR_INVALID_PURPOSE: return "has a certificate for another purpose, for example a client's";
    case X509_V_ERR_UNABLE_TO_GET_CRL: return "may be revoked, because that list cannot be read here; mend its file";
    case X509_V_ERR_CERT_REVOKED: return "has a certificate that is revoked; replace it there";
    case X509_V_ERR_CERT_REJECTED:
      return "has a name that is not allowed here (client certificate authentication failed); allow it, or replace "
             "the certificate there";
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH: return "has a certificate for other hosts; add this one to it";
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE: return std::string("has a certificate ") + other_authority;
    default: return "has an invalid certificate: " + invalid_because(reason) + "; replace it there";
  }
}

TlsProblem problem_of(const SSL* ssl) {
  const unsigned long error = ERR_peek_last_error();
  const long verified = SSL_get_verify_mode(ssl) == SSL_VERIFY_NONE ? X509_V_OK : SSL_get_verify_result(ssl);
  if (verified != X509_V_OK) return {refused_here(verified)};
  switch (ERR_GET_REASON(error)) {
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE: return {"has no certificate; set tls_cert and tls_key there"};
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED: return {"requires a certificate; set tls_cert and tls_key"};
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
      return {"refused our certificate, because it has expired; replace it (tls_cert)"};
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
      return {std::string("refused our certificate, because it was ") + other_authority};
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
      return {"refused our certificate, because it is for another purpose (tls_cert)"};
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED: return {"refused our certificate, because it is revoked; replace it"};
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN: return {"refused our certificate (tls_cert); the log there says why"};
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
      return {"refused our certificate (remote error: tls: bad certificate); the log there says why"};
    case SSL_R_WRONG_VERSION_NUMBER:
    case SSL_R_HTTP_REQUEST:
    case SSL_R_HTTPS_PROXY_REQUEST:
      return {"sent plain text, but TLS is on here; set tls_cert, tls_key and tls_ca there", true};
    default: break;
  }
  const char* reason = ERR_reason_error_string(error);
  return {std::string("failed in TLS: ") + (reason == nullptr ? "unknown error" : reason)};
}

std::string without_settings(std::string text) {
  constexpr std::array<std::pair<std::string_view, std::string_view>, 4> endings{{
      {"set tls_cert and tls_key there", "give it one, for example with --cert and --key of etcdctl"},
      {"set tls_cert, tls_key and tls_ca there", "use https:// there"},
      {" (tls_cert)", ""},
      {" (tls_ca)", ""},
  }};
  for (const auto& [ours, general] : endings) {
    if (const std::size_t at = text.find(ours); at != std::string::npos) text.replace(at, ours.size(), general);
  }
  return text;
}

std::string problem_of_own(const SSL* ssl, const std::string& ca_file) {
  const long verified = SSL_get_verify_result(ssl);
  if (verified == X509_V_OK) return problem_of(ssl).text + "; use a key that TLS 1.3 allows, for example RSA or P-256";
  if (verified == X509_V_ERR_INVALID_PURPOSE) {
    return "is not valid for both servers and clients; a node needs the extended key usages serverAuth and clientAuth";
  }
  switch (verified) {
    case X509_V_ERR_CERT_REVOKED: return "is revoked in tls_crl; create a new certificate";
    case X509_V_ERR_CERT_REJECTED:
      return "has none of the names in tls_allowed_names or tls_allowed_hosts; check that all other nodes allow it";
    case X509_V_ERR_INVALID_EXTENSION:
    case X509_V_ERR_CA_MD_TOO_WEAK: return "has " + invalid_because(verified) + "; create a new certificate";
    default: break;
  }
  return "cannot be verified with " + ca_file + ": " + X509_verify_cert_error_string(verified) +
         "; set tls_ca to the valid certificate of the CA that issued it";
}

}  // namespace zraft::net
