// SPDX-License-Identifier: Apache-2.0
//
// Reads the S3 credentials and endpoint from the environment variables and files that the AWS tools use. Contacts no
// metadata or token service. No error text contains a secret.
#pragma once

#include <functional>
#include <string>

#include "zraft/base/result.h"

namespace zraft::cli {

struct S3Settings {
  std::string key_id;
  std::string secret;
  std::string token;  // session token; may be empty
  std::string region;
  std::string endpoint;  // a URL without a trailing slash; empty for AWS
  std::string ca_file;   // empty to use the system's CAs
};

using Environment = std::function<std::string(const char* name)>;  // returns "" for a variable that is not set

// Reads the files at each call, so it sees renewed credentials. Errors: denied (no credentials), bad_request.
[[nodiscard]] Result<S3Settings> read_s3_settings(const Environment& environment);

// Whether the name of a bucket or a region can stand in a URL as it is.
[[nodiscard]] bool is_s3_name(const std::string& name);

}  // namespace zraft::cli
