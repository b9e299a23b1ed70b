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
// They serve only a few commands, such as `status`, none of which sends or receives keys. If the usual check by name
// fails for such a command, this function tries a context that checks by address. It returns that context only if all
// answering nodes report `serves_only_peers`, which shows that they run with etcd's flags.
[[nodiscard]] Result<std::shared_ptr<net::TlsContext>> load_certificates(const Command& command);

}  // namespace zraft::cli
