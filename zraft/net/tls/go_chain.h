// SPDX-License-Identifier: Apache-2.0
//
// Verifies a certificate by the rules of Go's package x509, which etcd uses. OpenSSL verifies the signatures.
//
// As a parent, Go tries every certificate whose subject equals the child's issuer, whatever the key identifiers say. It
// accepts the leaf if any chain is valid. Each trusted certificate ends a chain. Go ignores the key usage of a leaf,
// and Netscape's certificate types.
#pragma once

#include <openssl/x509.h>

#include <cstdint>
#include <span>

#include "zraft/net/tls/go_certificate.h"

namespace zraft::net {

enum class CertificateRole : std::uint8_t { server, client };

// `sent`: the leaf, and then the other certificates that the peer has sent. `trusted` is used to look up the trusted
// certificates. Returns X509_V_OK, or the reason for a refusal.
[[nodiscard]] int verify_as_go(std::span<const GoCertificate> sent, X509_STORE_CTX* trusted, CertificateRole role);

}  // namespace zraft::net
