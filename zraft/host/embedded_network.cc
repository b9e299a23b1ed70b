// SPDX-License-Identifier: Apache-2.0
//
// See embedded_network.h.
#include "zraft/host/embedded_network.h"

#include <utility>

#include "zraft/host/host.h"
#include "zraft/net/inner_link.h"

namespace zraft::host {

std::unique_ptr<node::Link> EmbeddedNetwork::connect(const std::string& address, node::LinkHandler* handler) {
  if (address != host_.address() && !(is_own_ && is_own_(address))) return tcp_.connect(address, handler);
  auto [near, far] = net::InnerLink::pair();
  near->set_handler(handler);
  near->read_on(loop_);
  const bool has_names = host_.tls() != nullptr && host_.tls()->names_nodes();
  // If the host has stopped, `far` is destroyed with the task, and the handler gets on_closed().
  host_.post([far = std::move(far), has_names](Host& host) mutable {
    if (has_names) far->set_principal({.names = {host.options().name}, .may_be_host = true});
    far->read_on(host.loop());
    host.accept(std::move(far));
  });
  return std::move(near);
}

}  // namespace zraft::host
