// SPDX-License-Identifier: Apache-2.0
//
// Splits a peer, "name@host:port", into its name and its address. The text must have passed parse_peer(). Without an @,
// both functions return the whole text.
#pragma once

#include <string>
#include <string_view>

namespace zraft::net {

[[nodiscard]] inline std::string name_in(std::string_view peer) { return std::string(peer.substr(0, peer.find('@'))); }
[[nodiscard]] inline std::string address_in(std::string_view peer) {
  return std::string(peer.substr(peer.find('@') + 1));
}

}  // namespace zraft::net
