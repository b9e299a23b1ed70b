// SPDX-License-Identifier: Apache-2.0
//
// Reads the credentials and the server of a bucket from the variables and files that the tools of AWS use. Asks no
// service for them. No error contains a secret.
#pragma once

#include <functional>
#include <string>

#include "zraft/base/result.h"

namespace zraft::cli {

struct S3Settings {
  std::string key_id;
  std::string secret;
  std::string token;  // empty: none
  std::string region;
  std::string endpoint;  // a URL without a slash at its end; empty: AWS
  std::string ca_file;   // empty: those of the system
};

using Environment = std::function<std::string(const char* name)>;  // empty: the variable is not set

// Reads the files at each call, so it sees new credentials. Errors: denied (there are none), bad_request.
[[nodiscard]] Result<S3Settings> read_s3_settings(const Environment& environment);

// Whether the name of a bucket or a region can stand in a URL as it is.
[[nodiscard]] bool is_s3_name(const std::string& name);

}  // namespace zraft::cli
