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
  std::vector<std::string> ips;  // IP addresses of 4 or 16 bytes; in a name constraint, each is followed by its mask
  std::vector<std::string> emails;
  std::vector<std::string> uris;

  [[nodiscard]] bool is_empty() const { return dns.empty() && ips.empty() && emails.empty() && uris.empty(); }
};

// The policy OIDs of a certificate in dotted form, and the policy constraints that it imposes on the certificates below
// it in a chain (RFC 5280, section 4.2.1).
struct GoPolicies {
  std::set<std::string> own;
  std::vector<std::pair<std::string, std::string>> mappings;  // pairs of (issuer's policy, subject's policy)
  std::optional<std::int64_t> require_explicit;
  std::optional<std::int64_t> inhibit_mapping;
  std::optional<std::int64_t> inhibit_any;
};

struct GoCertificate {
  X509* x509 = nullptr;  // not owned
  std::string subject;   // DER-encoded, because Go compares names byte by byte
  std::string issuer;
  // The subject, the public key and the alternative names, concatenated. A chain may not repeat an identity.
  std::string identity;
  bool is_ca = false;  // true if the basic constraints extension marks this as a CA
  // True if this certificate may sign other certificates. A root older than X.509 version 3 may sign without `is_ca`.
  bool may_sign = true;
  std::optional<std::int64_t> path_length;
  bool may_be_server = true;  // true if the extended key usage allows server authentication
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

// Keeps OpenSSL from seeing any extension except the alternative names. Otherwise OpenSSL's TLS 1.2 would refuse an EC
// key that lacks the key usage digitalSignature. The certificate's encoded bytes do not change, so its signature stays
// valid. Requires: since the certificate was decoded, only read_as_go() has used it.
void hide_extensions(X509* certificate);

}  // namespace zraft::net
