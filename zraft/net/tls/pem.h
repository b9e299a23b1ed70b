// SPDX-License-Identifier: Apache-2.0
//
// Reads files in PEM format. The readers of OpenSSL and of Go skip a block that is damaged, or stop at it, and say
// nothing. A CA or a revocation would then be missing. This reader names the line and the cause.
#pragma once

#include <string>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"

namespace zraft::net {

struct PemBlock {
  std::string type;
  std::vector<unsigned char> der;
};

struct PemFile {
  std::vector<PemBlock> blocks;  // all undamaged blocks
  // Describes the first damage, as the rest of a sentence that begins with the file's name. Empty if there is no
  // damage.
  std::string problem;
};

// Accepts CRLF, byte order marks, text between the blocks, and blank lines within them.
[[nodiscard]] PemFile parse_pem(BytesView text);
// Errors of read_tls_file() and read_pem(): bad_request; the text begins with `setting`.
[[nodiscard]] Result<Bytes> read_tls_file(const std::string& setting, const std::string& path);
[[nodiscard]] Result<std::vector<PemBlock>> read_pem(const std::string& setting, const std::string& path);

}  // namespace zraft::net
