// SPDX-License-Identifier: Apache-2.0
//
// Generates the certificates that the settings give as `auto`, and loads the certificate of the etcd port.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "server/settings.h"

namespace zraft::server {

// Replaces each `auto` certificate by files in the data directory, and generates the files unless valid ones exist.
// Returns the etcd port's TLS context, or null if the port has no own certificate. Errors: bad_request, io, no_space.
[[nodiscard]] Result<std::shared_ptr<net::TlsContext>> prepare_certificates(Settings& settings, LogSink log);

[[nodiscard]] bool is_automatic(const net::TlsFiles& files, const net::TlsRules& rules);

// Replaces each `tls_` setting in a message of TlsContext with the matching `etcd_tls_` setting of the etcd port.
[[nodiscard]] std::string for_etcd_port(std::string_view text);

}  // namespace zraft::server
