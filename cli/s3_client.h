// SPDX-License-Identifier: Apache-2.0
//
// Sends requests to one bucket of S3. libcurl signs them. A request that fails for a passing reason is repeated, so
// each must be safe to repeat. Follows no redirect, but learns the region of the bucket from one. Thread-safe.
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
  std::string key = {};  // empty: the bucket
  std::map<std::string, std::string> query = {};
  std::optional<BytesView> body = {};
  const char* result_tag = nullptr;  // the answer is XML, and is complete only with the end of this element
  std::uint64_t offset = 0;          // with `length`
  std::size_t length = 0;            // of the wanted part of an object; 0: the request is for none
};

// The contents of the elements with this name, which must not be nested.
[[nodiscard]] std::vector<BytesView> xml_elements(BytesView xml, const std::string& tag);
// The text of the first one; empty if there is none.
[[nodiscard]] std::string xml_text(BytesView xml, const std::string& tag);

class S3Client {
 public:
  struct Response {
    Bytes body;
    std::string etag;
  };

  S3Client(std::string bucket, Duration retry_time, LogSink log);

  [[nodiscard]] Result<S3Settings> settings();
  // Errors: not_found (the key or the upload), bad_request (the bucket), denied, io.
  [[nodiscard]] Result<Response> send(const S3Request& request);

 private:
  struct Attempt;
  using Handle = std::shared_ptr<void>;  // of libcurl, with its open connection

  [[nodiscard]] std::string url_of(const S3Request& request, const S3Settings& settings) const;
  [[nodiscard]] Attempt attempt(const S3Request& request, const S3Settings& settings);
  [[nodiscard]] static Attempt judge(const S3Request& request, const S3Settings& settings, long status,
                                     Response response);
  void learn_from(Attempt& attempt, const S3Settings& settings);

  const std::string bucket_;
  const Duration retry_time_;
  const LogSink log_;
  std::mutex mutex_;  // for the rest
  std::vector<Handle> idle_;
  std::string region_;                   // that the server has named; empty: none
  std::optional<std::string> endpoint_;  // as it was first read
  bool has_warned_of_clock_ = false;
};

}  // namespace zraft::cli
