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
// Nodes that run with etcd's flags identify each other by address, so their certificates need not contain a node name.
// If the usual check by name fails, and the command is one that such nodes serve, this function tries the check by
// address. It returns that context only if all answering nodes report `serves_only_peers`. None of these commands sends
// or receives keys.
[[nodiscard]] Result<std::shared_ptr<net::TlsContext>> load_certificates(const Command& command);

}  // namespace zraft::cli
