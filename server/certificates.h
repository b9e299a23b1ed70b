// SPDX-License-Identifier: Apache-2.0
//
// The certificates that the settings name: makes those that are `auto`, and loads that of the etcd port.
#pragma once

#include <memory>

#include "server/settings.h"

namespace zraft::server {

// Replaces each certificate `auto` by files in the data directory, which it makes if there are no valid ones. Returns
// the certificates of the etcd port, or null if it has none of its own. Errors: bad_request, io, no_space.
[[nodiscard]] Result<std::shared_ptr<net::TlsContext>> prepare_certificates(Settings& settings, LogSink log);

// For --check-config. Changes no file. Errors: bad_request.
[[nodiscard]] Result<> check_files_of_tls(const Settings& settings);

}  // namespace zraft::server
