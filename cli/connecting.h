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

// Loads the TLS context of a command. Returns null without TLS. Errors: bad_request.
//
// The usual context checks the node name in each certificate. Nodes that run with etcd's flags may have certificates
// without a node name, so there is a fallback that checks the address instead. The fallback is tried only if the usual
// context fails, and only for the few commands that such nodes serve, such as `status`. It is returned only if all
// answering nodes report that they run with etcd's flags (`serves_only_peers`).
[[nodiscard]] Result<std::shared_ptr<net::TlsContext>> load_certificates(const Command& command);

}  // namespace zraft::cli
