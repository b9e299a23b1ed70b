// SPDX-License-Identifier: Apache-2.0
//
// Explains why a TLS connection failed, in words that say what to do. Part of tls.cc.
#pragma once

#include <openssl/ssl.h>

#include <string>

#include "zraft/base/bytes.h"

namespace zraft::net {

struct TlsProblem {
  std::string text;            // continues a sentence that begins with the other side
  bool is_plain_text = false;  // the other side does not use TLS
};

// Requires: a call of OpenSSL for this connection has just failed.
[[nodiscard]] TlsProblem problem_of(const SSL* ssl);

// The same for a certificate that this side has refused with this result of a verification.
[[nodiscard]] std::string refused_here(long reason);

// Rewords a problem for a port whose clients are other programs, and which may have a certificate of its own.
[[nodiscard]] std::string without_settings(std::string text);

// The problem of a node that has connected to itself. Continues a sentence that begins with its certificate.
[[nodiscard]] std::string problem_of_own(const SSL* ssl, const std::string& ca_file);

// Sent to a side that does not use TLS, which recognises it (FrameReader::is_tls): the alert protocol_version.
constexpr BytesView tls_alert{"\x15\x03\x03\x00\x02\x02\x46", 7};

}  // namespace zraft::net
