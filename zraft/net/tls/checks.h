// SPDX-License-Identifier: Apache-2.0
//
// Tests certificates before a node depends on them: in a handshake with themselves in memory, and with a running peer.
// The functions block, and change no file. They are for the TlsRules::Identity values `address` and `server_address`;
// TlsContext::check() is for `node`. Their errors name the `tls_` settings, and say what to do.
#pragma once

#include <optional>
#include <string>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/net/tls_files.h"
#include "zraft/net/url.h"

namespace zraft::net {

// Checks that a server with these files and rules could complete a handshake. The test client verifies nothing.
[[nodiscard]] Result<> check_as_server(const TlsFiles& files, const TlsRules& rules);

// Checks that two nodes with these files and rules accept each other. `host`: the name or address to which other nodes
// connect, if it is known.
[[nodiscard]] Result<> check_as_peer(const TlsFiles& files, const TlsRules& rules,
                                     const std::optional<std::string>& host);

struct PeerProbe {
  Url url = {};
  TlsFiles files = {};  // may be empty if `rules.trusts_any_server` is set
  TlsRules rules = {};
  Bytes question = {};    // the request to send; an answer to it shows that the peer has accepted this node
  Duration timeout = {};  // for the whole probe, except for DNS lookups
};

// Connects to a running peer, and sends `probe.question`. Returns the beginning of the answer if both sides accept each
// other. The text of an error begins with the peer's URL or with the name of a setting.
[[nodiscard]] Result<Bytes> check_with_peer(const PeerProbe& probe);

// Sends `probe.question`, an HTTP/1.0 request. Returns the response including its headers, at most 64 KiB.
[[nodiscard]] Result<Bytes> ask_peer(const PeerProbe& probe);

}  // namespace zraft::net
