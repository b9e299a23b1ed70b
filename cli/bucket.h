// SPDX-License-Identifier: Apache-2.0
//
// An ObjectStore in a bucket of S3, or of an S3-compatible server. A build without libcurl has no_bucket.cc instead of
// bucket.cc.
#pragma once

#include <memory>
#include <string>

#include "zraft/archive/object_store.h"
#include "zraft/base/log_sink.h"

namespace zraft::cli {

// True for any URL, so that a mistyped scheme is not taken for a directory.
[[nodiscard]] inline bool is_url(const std::string& place) {
  const std::size_t end = place.find("://");
  return end != std::string::npos && end != 0 && place.find('/') == end + 1;
}

// `url` is s3://BUCKET or s3://BUCKET/PREFIX. Opening sends no request. The store retries a request for `retry_time`
// after a transient error. Errors: bad_request, denied (there are no credentials), unsupported.
[[nodiscard]] Result<std::unique_ptr<archive::ObjectStore>> open_bucket(const std::string& url, Duration retry_time,
                                                                        const LogSink& log);

}  // namespace zraft::cli
