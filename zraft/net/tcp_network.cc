// SPDX-License-Identifier: Apache-2.0
//
// See tcp_network.h. A Link is a handle to a connection, which drops its handler when the Link is destroyed. Each frame
// is copied only once, from the read buffer into its own body.
#include "zraft/net/tcp_network.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "zraft/net/address.h"
#include "zraft/net/tcp_acceptor.h"
#include "zraft/net/tcp_connection.h"
#include "zraft/net/tcp_socket.h"
#include "zraft/net/tcp_writer.h"

namespace zraft::net {
namespace {

// Only nodes and transfers of snapshots send these frames. Both connect again by themselves.
bool is_of_node(node::FrameKind kind) { return node::may_be_lost(kind) || kind == node::FrameKind::bulk; }

class FrameConnection final : public TcpConnection {
 public:
  FrameConnection(std::shared_ptr<TcpConnections> shared, std::string remote, bool is_inbound, std::size_t size_max)
      : TcpConnection(std::move(shared), std::move(remote), is_inbound), size_max_(size_max), reader_(size_max) {}

  void set_handler(node::LinkHandler* handler) { handler_ = handler; }
  [[nodiscard]] bool has_handler() const { return handler_ != nullptr; }
  void set_frame_bytes_max(std::size_t size) { reader_.set_body_max(std::min(size, size_max_)); }
  void offer(PlainPage page, EventLoop& loop) { visit_.reset(new Visit{std::move(page), loop}); }
  void send(node::FrameKind kind, Pieces body);
  void send_file(node::FrameKind kind, Bytes head, node::FilePart part);
  [[nodiscard]] std::uint64_t progress();
  void on_open() override {
    if (handler_ != nullptr) handler_->on_open();
  }
  void release() {  // the Link was destroyed
    handler_ = nullptr;
    leave();
  }

  struct Suspended {
    std::string remote;
    Detached connection;
    FrameReader reader;
  };
  [[nodiscard]] std::unique_ptr<Suspended> suspend();
  void resume(Suspended& from);

 private:
  // The beginning of a connection that may ask for the page.
  struct Visit {
    PlainPage page;
    EventLoop& loop;
    Bytes head = {};
    bool has_asked = false;
    bool has_answer = false;
  };

  [[nodiscard]] Result<> take(BytesView input) override;
  [[nodiscard]] Result<> take_frames(BytesView input);
  [[nodiscard]] Result<> take_request(BytesView input);
  void send_page(Bytes answer);
  [[nodiscard]] bool end_input() override { return visit_ != nullptr && visit_->has_asked; }
  void on_all_sent() override {
    if (visit_ != nullptr && visit_->has_answer) close({Code::io, remote() + " has got " + visit_->page.path});
  }
  void on_flushed() override {
    if (handler_ != nullptr) handler_->on_sent();
  }
  [[nodiscard]] std::size_t memory() const override { return reader_.memory(); }
  [[nodiscard]] std::string end_text() const override {
    return reader_.is_tls() ? " requires TLS; set tls_cert, tls_key and tls_ca" : TcpConnection::end_text();
  }
  void on_closed(const Error& why) override {
    std::exchange(reader_, FrameReader(0));  // frees an incomplete frame now: tasks may keep this object
    if (node::LinkHandler* handler = std::exchange(handler_, nullptr)) handler->on_closed(why);
  }
  [[nodiscard]] bool may_send(std::size_t size);

  const std::size_t size_max_;            // of the body of a frame
  node::LinkHandler* handler_ = nullptr;  // null: the Link was destroyed, or on_closed was called
  FrameReader reader_;
  std::unique_ptr<Visit> visit_;  // null: the connection carries frames
  struct {
    std::uint64_t sent = 0;  // into the queue
    std::uint64_t received = 0;
    std::uint64_t delivered = 0;  // when progress() last saw a long queue
    std::uint64_t arrived = 0;    // when it last saw an incomplete frame
  } bytes_;
};

// Small frames count for nothing, because the machine of a program that hangs still takes them.
std::uint64_t FrameConnection::progress() {
  const std::uint64_t undelivered = undelivered_bytes();
  if (undelivered >= node::long_queue_bytes) {
    bytes_.delivered = std::max(bytes_.delivered, bytes_.sent - std::min(bytes_.sent, undelivered));
  }
  if (reader_.is_inside_frame()) bytes_.arrived = bytes_.received;
  return bytes_.delivered + bytes_.arrived;
}

void FrameConnection::send(node::FrameKind kind, Pieces body) {
  const std::size_t size = size_of(body);
  if (!may_send(size)) return;
  bytes_.sent += frame_header_size + size;
  queue().push(kind, std::move(body));
  count_memory();
  flush_soon();
}

void FrameConnection::send_file(node::FrameKind kind, Bytes head, node::FilePart part) {
  if (!may_send(head.size() + part.length)) return;
  if (part.file->descriptor() >= 0 && part.length > 0 && !has_tls()) {
    read_ahead(part);
    queue().push_file(kind, std::move(head), std::move(part));
    return flush_soon();
  }
  auto bytes = part.file->read(part.offset, part.length);
  if (!bytes) return close_soon(bytes.error());
  send(kind, {piece_of(std::move(head)), piece_of(*std::move(bytes))});
}

std::unique_ptr<FrameConnection::Suspended> FrameConnection::suspend() {
  auto suspended = std::make_unique<Suspended>();
  suspended->remote = remote();
  suspended->reader = std::move(reader_);
  detach(suspended->connection);
  return suspended;
}

void FrameConnection::resume(Suspended& from) {
  reader_ = std::move(from.reader);
  attach(from.connection);
}

// A frame that the other side would refuse closes the link.
bool FrameConnection::may_send(std::size_t size) {
  if (is_closed()) return false;
  if (size <= size_max_) return may_grow(size);
  close_soon({Code::too_large, "cannot send a frame of " + std::to_string(size) + " bytes to " + remote() +
                                   "; the limit is " + std::to_string(size_max_)});
  return false;
}

Result<> FrameConnection::take(BytesView input) { return visit_ == nullptr ? take_frames(input) : take_request(input); }

// The page is sent only after the whole head has arrived: a socket that is closed with unread input drops its output.
Result<> FrameConnection::take_request(BytesView input) {
  constexpr std::size_t head_bytes_max = std::size_t{8} << 10;
  if (visit_->has_asked) return {};
  Bytes& head = visit_->head += input;
  const Bytes line = "GET " + visit_->page.path;
  if (line.starts_with(head)) return {};
  if (!head.starts_with(line + " ") && !head.starts_with(line + "?")) {
    return take_frames(std::exchange(visit_, nullptr)->head);
  }
  if (head.size() > head_bytes_max) return fail(Code::too_large, remote() + " sent more than 8 KiB of HTTP headers");
  if (!head.contains("\n\r\n") && !head.contains("\n\n")) return {};
  visit_->has_asked = true;
  visit_->page.answer([weak = weak_from_this(), &loop = visit_->loop](Bytes answer) {
    loop.post([weak, answer = std::move(answer)]() mutable {
      if (const auto self = weak.lock()) static_cast<FrameConnection&>(*self).send_page(std::move(answer));
    });
  });
  return {};
}

void FrameConnection::send_page(Bytes answer) {
  if (!is_open()) return;
  visit_->has_answer = true;
  queue().push(std::move(answer));
  count_memory();
  flush_soon();
}

Result<> FrameConnection::take_frames(BytesView input) {
  bytes_.received += input.size();
  while (!input.empty() && is_open()) {
    auto frame = reader_.take(input);
    if (!frame) return fail(frame.error().code, remote() + " sent " + frame.error().text);
    if (*frame && is_of_node((*frame)->kind)) use_short_timeout();
    if (*frame && handler_ != nullptr) handler_->on_frame((*frame)->kind, (*frame)->body);
  }
  return {};
}

class TcpListener final : public node::Listener {
 public:
  explicit TcpListener(std::unique_ptr<TcpAcceptor> acceptor) : acceptor_(std::move(acceptor)) {}
  [[nodiscard]] std::string address() const override { return acceptor_->address(); }

 private:
  const std::unique_ptr<TcpAcceptor> acceptor_;
};

}  // namespace

class TcpNetwork::TcpLink final : public node::Link {
 public:
  explicit TcpLink(std::shared_ptr<FrameConnection> connection, std::optional<node::Principal> known = std::nullopt)
      : connection_(std::move(connection)), known_(std::move(known)) {}
  ~TcpLink() override {
    if (connection_ != nullptr) connection_->release();
  }
  void set_handler(node::LinkHandler* handler) override { connection_->set_handler(handler); }
  void set_frame_bytes_max(std::size_t size) override { connection_->set_frame_bytes_max(size); }
  void set_of_host() override { connection_->set_of_host(); }
  void send(node::FrameKind kind, Pieces body) override { connection_->send(kind, std::move(body)); }
  void send_file(node::FrameKind kind, Bytes head, node::FilePart part) override {
    connection_->send_file(kind, std::move(head), std::move(part));
  }
  [[nodiscard]] std::size_t queued_bytes() const override { return connection_->queued_bytes(); }
  [[nodiscard]] std::uint64_t progress() override { return connection_->progress(); }
  [[nodiscard]] std::string remote() const override { return connection_->remote(); }
  [[nodiscard]] const node::Principal* principal() const override {
    return known_ ? &*known_ : connection_->principal();
  }

  [[nodiscard]] bool suspend() override {
    if (!connection_->is_open()) return false;
    suspended_ = std::exchange(connection_, nullptr)->suspend();
    return true;
  }
  void resume(node::Loop&, node::Network& network, node::LinkHandler* handler) override {
    const auto& there = dynamic_cast<TcpNetwork&>(network);
    connection_ = std::make_shared<FrameConnection>(there.connections_, suspended_->remote, true,
                                                    there.settings_.frame_bytes_max);
    connection_->set_handler(handler);
    connection_->resume(*std::exchange(suspended_, nullptr));
  }

 private:
  std::shared_ptr<FrameConnection> connection_;  // null: suspended
  std::unique_ptr<FrameConnection::Suspended> suspended_;
  const std::optional<node::Principal> known_;
};

TcpNetwork::TcpNetwork(EventLoop& loop, NetworkSettings settings)
    : settings_(std::move(settings)),
      connections_(std::make_shared<TcpConnections>(
          loop, TcpConnections::Settings{.dead_after = settings_.dead_after,
                                         .inbound_bytes_max = settings_.inbound_bytes_max,
                                         .advice = " (inbound_bytes_max)",
                                         .tls = settings_.tls,
                                         .is_unix = settings_.is_unix})) {}

TcpNetwork::~TcpNetwork() = default;

Result<std::unique_ptr<node::Listener>> TcpNetwork::listen(const std::string& address,
                                                           std::function<void(std::unique_ptr<node::Link>)> accept) {
  auto take = [all = connections_, settings = settings_, page = page_, accept = std::move(accept)](
                  int socket, const Endpoint& from) {
    if (all->inbound >= settings.inbound_max || is_one_too_many(socket)) {
      ::close(socket);
      return;
    }
    const auto connection =
        std::make_shared<FrameConnection>(all, to_text(from.to_address()), true, settings.frame_bytes_max);
    if (!page->path.empty()) connection->offer(*page, all->loop);
    accept(std::make_unique<TcpLink>(connection));
    if (connection->has_handler()) {
      connection->open(socket);
    } else {
      ::close(socket);
    }
  };
  const auto open = settings_.is_unix ? TcpAcceptor::listen_at_path : TcpAcceptor::listen;
  auto acceptor = open(connections_->loop, address, settings_.accept_pause, std::move(take), {});
  if (!acceptor) return fail(acceptor);
  return std::make_unique<TcpListener>(std::move(*acceptor));
}

std::unique_ptr<node::Link> TcpNetwork::connect(const std::string& address, node::LinkHandler* handler) {
  const auto connection =
      std::make_shared<FrameConnection>(connections_, address, false, settings_.frame_bytes_max);
  connection->set_handler(handler);
  const int inner = settings_.connect_inner && address == settings_.own_address ? settings_.connect_inner() : -1;
  if (inner < 0) {
    connection->dial(settings_.connect_timeout);
  } else {
    connection->open(inner, TcpConnection::Encryption::never);
    connections_->loop.post([weak = std::weak_ptr(connection)] {
      if (const auto opened = weak.lock()) opened->on_open();
    });
  }
  return std::make_unique<TcpLink>(connection);
}

void TcpNetwork::accept_inner(int socket, std::optional<node::Principal> principal,
                              const std::function<void(std::unique_ptr<node::Link>)>& accept) {
  const auto connection =
      std::make_shared<FrameConnection>(connections_, "this process", true, settings_.frame_bytes_max);
  accept(std::make_unique<TcpLink>(connection, std::move(principal)));
  connection->has_handler() ? connection->open(socket, TcpConnection::Encryption::never) : void(::close(socket));
}

std::size_t TcpNetwork::inbound() const { return connections_->inbound; }

}  // namespace zraft::net
