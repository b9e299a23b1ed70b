// SPDX-License-Identifier: Apache-2.0
//
// The settings of Client and KvClient.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "zraft/base/time.h"
#include "zraft/net/tls_files.h"

namespace zraft::net {
class TlsContext;
enum class Origin : std::uint8_t;
}  // namespace zraft::net

namespace zraft::client {

class LocalNode;

struct Settings {
  // One running host is enough if it has a member of the group; the client learns the others from it.
  std::vector<std::string> hosts = {};  // "host:port"
  std::string group = "kv";             // name of the group
  std::string name = "client";          // appears in the logs of the hosts
  net::TlsFiles tls = {};               // needed if the hosts use TLS
  // A host that sends nothing for this time after a request is avoided, and the request is retried at another host if
  // possible. If the host sends other messages, the limit is four times as long. If the leader has not answered for an
  // eighth of this time, the client asks other hosts for the current leader.
  Duration attempt_timeout = Duration::seconds(1);
  // Pause before a failed host is tried again. It grows from the minimum to the maximum with each failure.
  Duration pause_min = Duration::milliseconds(20);
  Duration pause_max = Duration::seconds(1);
  // Client::propose() writes in a session that the client opens by itself, so it can retry a write until the timeout,
  // and the group applies it at most once. If false, a write that was sent and not answered has an unknown outcome.
  bool exactly_once = true;
  std::size_t requests_max = 100'000;                   // in flight; beyond: busy. Small writes share one
  std::size_t queue_bytes_max = std::size_t{64} << 20;  // send queue of a connection; beyond: busy
  std::shared_ptr<net::TlsContext> loaded_tls = {};     // internal: certificates to use instead of `tls`
  // false: the client asks only `hosts`, and the leader that they name. It learns no other members.
  bool learns_hosts = true;
  net::Origin origin = {};                   // internal
  std::shared_ptr<LocalNode> local_node = {};  // internal
  // true: while the state machine is overloaded, Client::propose() waits until its timeout, and does not get `busy`.
  bool waits_for_room = false;
};

}  // namespace zraft::client
