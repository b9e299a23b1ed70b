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
// The usual context checks the node name in each certificate. But nodes that run with etcd's flags identify each other
// by address, so their certificates may lack a node name. Such nodes serve only a few commands, such as `status`, that
// transfer no stored keys. For these commands, if the usual context fails, this function tries one that checks the
// address instead. It returns that context only if all answering nodes report that they run with etcd's flags
// (`serves_only_peers`).
[[nodiscard]] Result<std::shared_ptr<net::TlsContext>> load_certificates(const Command& command);

}  // namespace zraft::cli
