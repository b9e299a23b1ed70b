// SPDX-License-Identifier: Apache-2.0
//
// Checks before the start whether TLS will work with the given settings, for --check-config and --rehearse. The
// functions block and write no file. They return one sentence for each problem, with advice that uses the operator's
// names for the settings (wording.h). The settings need not have passed through in_force(), and must not have passed
// through prepare_certificates().
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "server/settings.h"

namespace zraft::server {

// Loads the certificates, and runs TLS handshakes in memory: between two nodes with these settings, and for the client
// port. `has_peers` is false for the only member of a cluster, whose peer certificate nobody verifies.
[[nodiscard]] std::vector<std::string> check_own_certificates(const Settings& settings, bool has_peers = true);

// Connects to a running member of etcd or zraft. Checks that each side accepts the other as TLS server and as TLS
// client, and that no HTTP proxy is between them.
[[nodiscard]] std::vector<std::string> check_handshake_with(const Settings& settings, const std::string& peer_url);

enum class PeerKind : std::uint8_t { unreachable, zraft, etcd, proxy };
// Connects like check_handshake_with(), and returns what kind of server answers at this URL.
[[nodiscard]] PeerKind kind_of_peer(const Settings& settings, const std::string& peer_url);
[[nodiscard]] std::string problem_of_proxy(const std::string& peer_url);

// Sends GET with this body to the peer URL of a running etcd member. Returns the body of the response, or nullopt
// unless its status is 200.
[[nodiscard]] std::optional<std::string> get_from_peer(const Settings& settings, const std::string& peer_url,
                                                       const std::string& path, const std::string& body);

}  // namespace zraft::server
