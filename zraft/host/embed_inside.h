// SPDX-License-Identifier: Apache-2.0
//
// Internal: the functions of a Node (embed.h) that only zraftd needs. The types that they name are not installed.
#pragma once

#include <memory>

#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"
#include "zraft/base/time.h"

namespace zraft::net {
class TlsContext;
struct NetworkSettings;
struct PlainPage;
struct Reply;
struct RequestBody;
}  // namespace zraft::net

namespace zraft::host {

class Host;
class LocalPort;

class HostInside {
 public:
  HostInside(const HostInside&) = delete;
  HostInside& operator=(const HostInside&) = delete;
  HostInside(HostInside&&) = delete;
  HostInside& operator=(HostInside&&) = delete;

  // The certificates of this host, for other servers and clients in the process. Null: no TLS.
  [[nodiscard]] const std::shared_ptr<net::TlsContext>& tls() const;
  // Clients in this process call this host through port(), and connect to other hosts with network_settings().
  [[nodiscard]] const std::shared_ptr<LocalPort>& port() const;
  [[nodiscard]] net::NetworkSettings network_settings() const;
  // Fails if the host is ending, that is, if wait() would return. Errors: stopped, or the failure that ends the host.
  [[nodiscard]] Result<> check_running() const;
  // Runs `task` on the loop of the first shard. Discards it if the host stops first.
  void post(MoveOnlyFunction<void(Host&)> task);
  void set_page(net::PlainPage page);  // sets the page that this host's port serves; see net/tcp_network.h
  // Serves a request as if it came from a client. `done` runs on the loop of any shard, or is discarded if the host
  // stops first. Requests may overtake each other. Requires: this is not a child of fork().
  void submit(net::RequestBody body, Duration timeout, MoveOnlyFunction<void(net::Reply)> done);
  // Like submit(), but blocks until the request is answered. Errors: stopped.
  [[nodiscard]] net::Reply call(net::RequestBody body, Duration timeout);

 protected:
  // --- internal: the state of the derived class ---
  struct World;
  explicit HostInside(std::unique_ptr<World> world);
  ~HostInside();

  std::unique_ptr<World> world_;
};

}  // namespace zraft::host
