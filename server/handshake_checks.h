// SPDX-License-Identifier: Apache-2.0
//
// Finds out before the start whether TLS will work with these settings, for --check-config and --rehearse. The
// functions block and write no file. They return one sentence for each problem, which says what to do in the terms of
// the settings (wording.h). The settings need not be in_force(), but must not have been through prepare_certificates().
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "server/settings.h"

namespace zraft::server {

// Loads the certificates, and shakes hands in memory: as two nodes with the same settings, and on the port for clients.
// `has_peers`: false for the only member of a cluster, whose peer certificate nobody verifies.
[[nodiscard]] std::vector<std::string> check_own_certificates(const Settings& settings, bool has_peers = true);

// Connects to a running member of etcd or zraft, and checks that each side accepts the other as
// server and as caller, and that no proxy for HTTP is between them.
[[nodiscard]] std::vector<std::string> check_handshake_with(const Settings& settings, const std::string& peer_url);

enum class PeerKind : std::uint8_t { unreachable, zraft, etcd, proxy };
// Finds out in the same way what answers at this URL.
[[nodiscard]] PeerKind kind_of_peer(const Settings& settings, const std::string& peer_url);
[[nodiscard]] std::string problem_of_proxy(const std::string& peer_url);

// Sends GET with this body to a running member of etcd, as its peers do. Returns the body of an answer with status 200.
[[nodiscard]] std::optional<std::string> get_from_peer(const Settings& settings, const std::string& peer_url,
                                                       const std::string& path, const std::string& body);

}  // namespace zraft::server
