// SPDX-License-Identifier: Apache-2.0
//
// A certificate as Go's package x509, and therefore etcd, sees it. OpenSSL decodes the fields. But Go and OpenSSL
// differ in which fields matter, and in which make a certificate unreadable. test/suites/comparisons compares these
// rules with Go's.
#pragma once

#include <openssl/x509.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "zraft/base/result.h"

namespace zraft::net {

// The names of a certificate, or those that a CA permits or excludes.
struct GoNames {
  std::vector<std::string> dns;
  std::vector<std::string> ips;  // 4 or 16 bytes. In a constraint, a mask of the same size follows
  std::vector<std::string> emails;
  std::vector<std::string> uris;

  [[nodiscard]] bool is_empty() const { return dns.empty() && ips.empty() && emails.empty() && uris.empty(); }
};

// The policies of a certificate, as dotted numbers, and its limits for the chain below it (RFC 5280, section 4.2.1).
struct GoPolicies {
  std::set<std::string> own;
  std::vector<std::pair<std::string, std::string>> mappings;  // from the issuer's policy to the subject's
  std::optional<std::int64_t> require_explicit;
  std::optional<std::int64_t> inhibit_mapping;
  std::optional<std::int64_t> inhibit_any;
};

struct GoCertificate {
  X509* x509 = nullptr;  // not owned
  std::string subject;   // in DER: Go compares names byte by byte
  std::string issuer;
  std::string identity;  // subject, key and alternative names; must be unique within a chain
  bool is_ca = false;    // according to the basic constraints
  bool may_sign = true;  // may sign certificates. Before X.509 version 3, a root may do so without being a CA
  std::optional<std::int64_t> path_length;
  bool may_be_server = true;  // according to the extended key usage
  bool may_be_client = true;
  bool has_unknown_critical_extension = false;
  GoNames names;
  GoNames permitted;
  GoNames excluded;
  bool has_name_constraints = false;
  GoPolicies policies;
};

// Parses the certificate as Go does. Errors: bad_request; the text is the rest of a sentence, which the caller begins
// with the certificate's name.
[[nodiscard]] Result<GoCertificate> read_as_go(X509* certificate);

// Returns the subject's alternative names. Returns none if they cannot be decoded.
[[nodiscard]] GoNames go_names_of(const X509* certificate);

// Whether Go accepts a server with these names for this DNS name or IP address.
[[nodiscard]] bool has_host(const GoNames& names, std::string host);

// Whether the CA's name constraints allow all these names.
[[nodiscard]] bool allows_names(const GoCertificate& authority, const GoNames& names);

// Whether a name has no empty label and no special character. The empty name is valid.
[[nodiscard]] bool is_valid_domain(std::string_view name);

// Returns the host and port of a URI, or "" if it has no host.
[[nodiscard]] std::string_view authority_of_uri(std::string_view uri);

// Whether Go verifies signatures of this key: RSA from 1024 bits, ECDSA and Ed25519.
[[nodiscard]] bool is_usable_by_go(const EVP_PKEY* key);

// Hides all extensions but the names from OpenSSL, whose TLS 1.2 would refuse an EC key without the key usage
// digitalSignature. The encoded form, which is sent and whose signature is verified, stays as it is.
// Requires: the certificate was decoded, and nothing but read_as_go() has used it since.
void hide_extensions(X509* certificate);

}  // namespace zraft::net
