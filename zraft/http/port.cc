// SPDX-License-Identifier: Apache-2.0
//
// See port.h.
#include "zraft/http/port.h"

#include <algorithm>
#include <utility>

#include "zraft/http/connections.h"
#include "zraft/net/tcp_acceptor.h"

namespace zraft::http {
namespace {

constexpr Duration accept_pause = Duration::milliseconds(100);  // retry delay when descriptors run out

}  // namespace

Result<std::vector<net::Url>> urls_of(const std::string& listen, bool has_tls) {
  if (listen.contains('/')) return net::parse_urls(listen);
  if (const auto address = net::parse_address(listen); !address) return fail(address);
  return std::vector<net::Url>{{.address = listen, .has_tls = has_tls}};
}

Port::Port(std::shared_ptr<Connections> connections) : connections_(std::move(connections)) {}

Port::~Port() { connections_->stop(); }

void Port::drain_clients(MoveOnlyFunction<void()> done) {
  acceptors_.clear();
  connections_->drain_clients(std::move(done));
}

Result<> Port::listen(net::EventLoop& loop, const std::string& name, net::Url url, bool has_both_forms) {
  using Encryption = net::TcpConnection::Encryption;
  Encryption encryption = url.has_tls ? Encryption::always : Encryption::never;
  if (has_both_forms) encryption = Encryption::by_client;
  const std::weak_ptr<Connections> weak = connections_;
  const auto open = url.is_unix ? net::TcpAcceptor::listen_at_path : net::TcpAcceptor::listen;
  auto acceptor = open(
      loop, url.address, accept_pause,
      [weak, encryption](int socket, const net::Endpoint& from) {
        if (const auto all = weak.lock()) all->accept(socket, net::to_text(from.to_address()), encryption);
      },
      [weak, name](const std::string& why) {
        if (const auto all = weak.lock()) {
          all->log("the " + name + " cannot accept a connection now, and tries again: " + why);
        }
      });
  if (!acceptor) return fail(acceptor);
  url.address = (*acceptor)->address();
  if (address_.empty() && !url.is_unix) address_ = url.address;
  urls_.push_back(url);
  url.has_tls = !url.has_tls;
  if (has_both_forms) urls_.push_back(std::move(url));
  acceptors_.push_back(std::move(*acceptor));
  return {};
}

Result<std::unique_ptr<Port>> Port::open(const PortOptions& options, net::EventLoop& loop,
                                         std::unique_ptr<Application> application) {
  std::unique_ptr<Port> port(new Port(std::make_shared<Connections>(loop, options, std::move(application))));
  const auto urls = urls_of(options.listen, options.tls != nullptr);
  if (!urls) return fail(urls);
  for (const net::Url& url : *urls) {
    if (url.has_tls && options.tls == nullptr) {
      return fail(Code::bad_request, net::to_text(url) + " needs a certificate; give the " + options.name + " one");
    }
    const net::Url twin{.address = url.address, .is_unix = url.is_unix, .has_tls = !url.has_tls};
    const bool has_both_forms = std::ranges::find(*urls, twin) != urls->end();
    // If an address is listed both with and without TLS, the socket of the TLS URL serves both, so skip the other URL.
    if (has_both_forms && !url.has_tls) continue;
    if (const Result<> opened = port->listen(loop, options.name, url, has_both_forms); !opened) return fail(opened);
  }
  return port;
}

}  // namespace zraft::http
