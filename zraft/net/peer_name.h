// SPDX-License-Identifier: Apache-2.0
//
// The two parts of a peer, "name@host:port", for texts that parse_peer() has accepted before. Without an @, each part
// is the whole text.
#pragma once

#include <string>
#include <string_view>

namespace zraft::net {

[[nodiscard]] inline std::string name_in(std::string_view peer) { return std::string(peer.substr(0, peer.find('@'))); }
[[nodiscard]] inline std::string address_in(std::string_view peer) {
  return std::string(peer.substr(peer.find('@') + 1));
}

}  // namespace zraft::net
