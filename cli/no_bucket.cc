// SPDX-License-Identifier: Apache-2.0
//
// Implements bucket.h for a build without libcurl: opening a bucket always fails.
#include "cli/bucket.h"

namespace zraft::cli {

Result<std::unique_ptr<archive::ObjectStore>> open_bucket(const std::string& url, Duration /*retry_time*/,
                                                          const LogSink& /*log*/) {
  return fail(Code::unsupported, "this zraft was built without libcurl, and cannot reach " + url +
                                     "; use a directory, or the zraft of the Debian package");
}

}  // namespace zraft::cli
