// SPDX-License-Identifier: Apache-2.0
//
// How a command reaches the nodes: the settings of its clients, and the rules for the certificates of the nodes.
#pragma once

#include <memory>
#include <string>

#include "cli/command_line.h"
#include "zraft/client/settings.h"

namespace zraft::cli {

// Requires: Command::loaded_tls is set, if the command has certificates.
[[nodiscard]] client::Settings settings_of(const Command& command, std::string group);

// Returns null without TLS. Errors: bad_request.
//
// Members in etcd's place know each other by their addresses, and their certificates need not name them. So if the
// nodes fail the usual check, a command that such members serve checks them as they check each other. It keeps to that
// only if the nodes say that they serve no other clients. None of these commands sends or receives keys.
[[nodiscard]] Result<std::shared_ptr<net::TlsContext>> load_certificates(const Command& command);

}  // namespace zraft::cli
