// SPDX-License-Identifier: Apache-2.0
//
// The network of real programs, over TCP. All frames sent to a link during one turn of the loop use one system call.
// Data that the kernel does not accept yet waits in the link's queue, so no call blocks. Names are resolved on
// another thread. A link that receives invalid data is closed with an error.
//
// Callbacks never run inside a call of this object. No callback runs after on_closed, or after the link is
// destroyed, even by one of its own callbacks (P87). The loop must outlive the network, its links and its listeners.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "zraft/base/move_only_function.h"
#include "zraft/base/time.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/frame.h"
#include "zraft/net/tls.h"
#include "zraft/node/allowance.h"
#include "zraft/node/network.h"

namespace zraft::net {

struct NetworkSettings {
  std::size_t frame_bytes_max = frame_body_max;     // maximum size of a frame's body, for sending and receiving
  Duration connect_timeout = Duration::seconds(5);  // for resolving and connecting together
  // A connection is closed if the other machine does not respond to keep-alive probes, or does not acknowledge data,
  // for this long. This is short on purpose: after a partition, TCP retries less and less often, and a new
  // connection is faster. It does not apply to inbound connections of clients: one that only waits for events would
  // never learn that its connection was closed during an outage.
  Duration dead_after = Duration::seconds(5);
  std::size_t inbound_max = 10'000;  // further connections are closed at once
  // Maximum memory of all inbound links together: frames that the other side has not read yet, and incomplete
  // incoming frames. Above it, the link that uses the most memory is closed.
  node::Allowance inbound_bytes_max = std::size_t{256} << 20;
  std::shared_ptr<TlsContext> tls;                      // null: no TLS
  Duration accept_pause = Duration::milliseconds(100);  // before accepting again without free descriptors
  bool is_unix = false;  // each address is the name of a Unix socket in the working directory
  // The node of this process. Watches and snapshots need a connection to it, which is then a pair of sockets without
  // TLS. The function returns one end, or -1.
  std::string own_address = {};
  std::function<int()> connect_inner = nullptr;
};

// A page that HTTP clients can get from a port for frames.
struct PlainPage {
  std::string path = {};  // empty: there is no page
  // Called on the loop for each request. Any thread may call `send`, with the whole answer of HTTP. The connection then
  // ends. The loop must outlive `send`.
  std::function<void(MoveOnlyFunction<void(Bytes)> send)> answer = nullptr;
};

struct TcpConnections;

class TcpNetwork final : public node::Network {
 public:
  explicit TcpNetwork(EventLoop& loop, NetworkSettings settings = {});
  ~TcpNetwork() override;

  // Resolves a host name before it returns, which can block. A numeric address does not block.
  Result<std::unique_ptr<node::Listener>> listen(const std::string& address,
                                                 std::function<void(std::unique_ptr<node::Link>)> accept) override;
  std::unique_ptr<node::Link> connect(const std::string& address, node::LinkHandler* handler) override;
  // Takes the other end of such a pair, like a listener. Its side has this identity without a proof.
  void accept_inner(int socket, std::optional<node::Principal> principal,
                    const std::function<void(std::unique_ptr<node::Link>)>& accept);

  void set_page(PlainPage page) { *page_ = std::move(page); }  // for connections that are accepted from now on

  [[nodiscard]] std::size_t inbound() const;  // number of open inbound links

 private:
  class TcpLink;

  const NetworkSettings settings_;
  const std::shared_ptr<TcpConnections> connections_;
  const std::shared_ptr<PlainPage> page_ = std::make_shared<PlainPage>();
};

}  // namespace zraft::net
