// SPDX-License-Identifier: Apache-2.0
//
// Generates the certificates that the settings give as `auto`, and loads the certificate of the etcd port.
#pragma once

#include <memory>

#include "server/settings.h"

namespace zraft::server {

// Replaces each `auto` certificate by files in the data directory, and generates the files unless valid ones exist.
// Returns the etcd port's TLS context, or null if the port has no own certificate. Errors: bad_request, io, no_space.
[[nodiscard]] Result<std::shared_ptr<net::TlsContext>> prepare_certificates(Settings& settings, LogSink log);

// For --check-config. Changes no file. Errors: bad_request.
[[nodiscard]] Result<> check_files_of_tls(const Settings& settings);

}  // namespace zraft::server
