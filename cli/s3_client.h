// SPDX-License-Identifier: Apache-2.0
//
// Sends requests to one S3 bucket; libcurl signs them. Retries a request after a transient error, so each request must
// be idempotent. Follows no redirect, but reads the bucket's region from a redirect response. Thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "cli/s3_settings.h"
#include "zraft/base/bytes.h"
#include "zraft/base/log_sink.h"
#include "zraft/base/time.h"

namespace zraft::cli {

struct S3Request {
  const char* method = "GET";
  std::string key = {};  // empty for a request to the bucket itself
  std::map<std::string, std::string> query = {};
  std::optional<BytesView> body = {};
  const char* result_tag = nullptr;  // if set, the response is complete only if it has this closing XML tag
  std::uint64_t offset = 0;          // start of the byte range to read
  std::size_t length = 0;            // length of the byte range to read; 0 if the request reads no object
};

// Returns the contents of all elements named `tag`. Requires: these elements are not nested.
[[nodiscard]] std::vector<BytesView> xml_elements(BytesView xml, const std::string& tag);
// Returns the unescaped text of the first element named `tag`, or "" if there is none.
[[nodiscard]] std::string xml_text(BytesView xml, const std::string& tag);

class S3Client {
 public:
  struct Response {
    Bytes body;
    std::string etag;
  };

  S3Client(std::string bucket, Duration retry_time, LogSink log);

  [[nodiscard]] Result<S3Settings> settings();
  // Errors: not_found (no such key or upload), bad_request (no such bucket), denied, io.
  [[nodiscard]] Result<Response> send(const S3Request& request);

 private:
  struct Attempt;
  using Handle = std::shared_ptr<void>;  // a libcurl handle, which keeps its connection open

  [[nodiscard]] std::string url_of(const S3Request& request, const S3Settings& settings) const;
  [[nodiscard]] Attempt attempt(const S3Request& request, const S3Settings& settings);
  [[nodiscard]] static Attempt judge(const S3Request& request, const S3Settings& settings, long status,
                                     Response response);
  void learn_from(Attempt& attempt, const S3Settings& settings);

  const std::string bucket_;
  const Duration retry_time_;
  const LogSink log_;
  std::mutex mutex_;  // guards the members below
  std::vector<Handle> idle_;
  std::string region_;                   // the bucket's region, if the server has reported it; otherwise empty
  std::optional<std::string> endpoint_;  // the endpoint that the settings named at first; later changes are ignored
  bool has_warned_of_clock_ = false;
};

}  // namespace zraft::cli
