// SPDX-License-Identifier: Apache-2.0
//
// One connection over TCP, with or without TLS, for the bytes of any protocol. A subclass interprets the bytes as
// frames (tcp_network.cc), or as HTTP (http/connection.h).
//
// Sockets are non-blocking, and the loop reports when they are ready. What is sent during one turn of the loop leaves
// together, and connections that are ready in the same turn share system calls (TcpCalls). Data that the kernel does
// not accept yet waits in the queue, so no call blocks.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/send_queue.h"
#include "zraft/net/tcp_calls.h"
#include "zraft/net/tcp_dialer.h"
#include "zraft/net/tls.h"
#include "zraft/node/allowance.h"

namespace zraft::net {

class TcpConnection;

// The state that the connections of one network, or of one server, share. The loop must outlive this object.
struct TcpConnections {
  struct Settings {
    Duration dead_after = {};               // how long the peer may be unresponsive; see NetworkSettings
    node::Allowance inbound_bytes_max = 0;  // memory limit for all inbound connections together
    std::string advice = {};  // appended to the error when `inbound_bytes_max` is reached; tells the user what to do
    std::shared_ptr<TlsContext> tls = {};
    bool is_http = false;  // true if the connections carry HTTP, so that TLS negotiates h2 or http/1.1 (ALPN)
    bool is_unix = false;  // addresses are names of Unix sockets
  };
  TcpConnections(EventLoop& its_loop, Settings its_settings) : loop(its_loop), settings(std::move(its_settings)) {}

  static constexpr std::size_t part_size = std::size_t{16} << 10;

  EventLoop& loop;
  const Settings settings;
  TcpResolver resolver{loop};
  std::vector<char> read_buffer = std::vector<char>(std::size_t{256} << 10);
  TcpCalls calls;
  // The buffer for reading several connections in one system call. Each connection gets `part_size` bytes of it.
  const std::unique_ptr<char[]> parts = std::make_unique_for_overwrite<char[]>(TcpCalls::calls_max * part_size);
  // The connections that wait to send. Weak pointers avoid a cycle, because the connections own this struct.
  std::vector<std::weak_ptr<TcpConnection>> to_flush;
  std::vector<std::weak_ptr<TcpConnection>> to_read;
  // Scratch lists, used only while `to_flush` or `to_read` is processed. They are members so that they keep their
  // capacity.
  std::vector<std::weak_ptr<TcpConnection>> serving;
  std::vector<std::shared_ptr<TcpConnection>> taken;
  std::vector<TcpConnection*> senders;
  std::size_t inbound = 0;  // number of open inbound connections
  std::size_t inbound_bytes = 0;
  // The bytes of the connections that are about to be closed to free memory. `inbound_bytes` does not include them.
  std::size_t evicted_bytes = 0;
  std::set<TcpConnection*> large;  // the inbound connections that are large enough to be closed to free memory
  // The one connection whose large incomplete frame does not count towards `inbound_bytes`; see count_memory().
  const TcpConnection* exempt = nullptr;
  node::Allowance::Charge charge{settings.inbound_bytes_max};
  // The current memory limit for all inbound connections. It is read again whenever `charge` changes.
  std::size_t bytes_max = settings.inbound_bytes_max.size();
};

class TcpConnection : public std::enable_shared_from_this<TcpConnection> {
 public:
  TcpConnection(std::shared_ptr<TcpConnections> shared, std::string remote, bool is_inbound);
  virtual ~TcpConnection();
  TcpConnection(const TcpConnection&) = delete;
  TcpConnection& operator=(const TcpConnection&) = delete;

  // Whether a connection uses the TLS of the settings. by_client: only if the first byte starts a TLS handshake.
  enum class Encryption : std::uint8_t { always, never, by_client };

  void dial(Duration timeout);                                        // connects to remote()
  void open(int socket, Encryption encryption = Encryption::always);  // takes a connected socket
  void close(const Error& why);
  void close_soon(const Error& why);  // closes in a later task
  void set_of_host() { is_of_host_ = true; }

  [[nodiscard]] bool is_open() const { return state_ == State::open; }
  [[nodiscard]] bool is_closed() const { return state_ == State::closed; }
  [[nodiscard]] std::size_t queued_bytes() const { return queue_.bytes() + (tls_ ? tls_->output().size() : 0); }
  [[nodiscard]] std::size_t undelivered_bytes() const;  // queued_bytes(), plus the bytes still in the kernel
  // The authenticated identity of the other side. Null: the other side is not authenticated.
  [[nodiscard]] const node::Principal* principal() const { return tls_ ? tls_->principal() : nullptr; }
  [[nodiscard]] const std::string& remote() const { return remote_; }

 protected:
  // The state of an open connection while it moves to another loop.
  struct Detached {
    Detached() = default;
    ~Detached();  // closes the socket
    Detached(const Detached&) = delete;
    Detached& operator=(const Detached&) = delete;

    int socket = -1;
    std::unique_ptr<TlsStream> tls;
    SendQueue queue;
    bool is_of_host = false;
  };
  // Moves the open socket to `to`, and closes this object without a callback. Requires: is_open(), outside callbacks.
  void detach(Detached& to);
  void attach(Detached& from);  // adopts a detached connection; call this instead of open()

  // --- the protocol ---

  virtual void on_open() {}  // called when an outbound connection (dial()) is ready
  // Called when bytes arrive. An error closes the connection. take() may call close(), but must then return at once.
  [[nodiscard]] virtual Result<> take(BytesView input) = 0;
  // Called when the peer has closed its side. Returns true if output will still be sent.
  [[nodiscard]] virtual bool end_input() { return false; }
  // Called when the queue is empty, to add the next bytes. Returns false if there is nothing to send.
  [[nodiscard]] virtual bool fill() { return false; }
  virtual void on_all_sent() {}  // called when all is sent and fill() has nothing more
  // Returns the bytes that the subclass buffers: incomplete input, and output that is not yet in the queue.
  [[nodiscard]] virtual std::size_t memory() const = 0;
  virtual void on_flushed() {}  // called after each attempt to send; may call close()
  // Returns the end of the error text for a connection that the peer has closed. The peer's address comes before it.
  [[nodiscard]] virtual std::string end_text() const;
  // The last callback. The owner may destroy its pointer to this object here.
  virtual void on_closed(const Error& why) = 0;

  // --- for the protocol ---

  [[nodiscard]] SendQueue& queue() { return queue_; }
  [[nodiscard]] bool has_tls() const { return shared_->settings.tls != nullptr; }
  void flush_soon();    // schedules a flush(); call it after adding to the send queue
  void flush();         // sends at once
  void count_memory();  // updates the memory count; call it after a change of memory() or of the send queue
  // Call before queueing `size` bytes. Returns false if the connection will be closed for lack of memory; the bytes
  // must then not be queued.
  [[nodiscard]] bool may_grow(std::size_t size);
  // Makes an inbound connection fail once the peer is unresponsive for `dead_after`. Without this call, the connection
  // survives a network outage of minutes. Requires: is_open().
  void use_short_timeout();
  // While the input is paused, the connection reads almost nothing, so the other side must wait. Requires: is_open().
  void pause_input(bool is_paused);
  // Closes the sending side; the peer may still send. Requires: is_open().
  void end_output() const;
  // Sends what the kernel accepts at once, and closes without a callback.
  void leave();

 private:
  enum class State { connecting, open, closed };
  enum class Next { wait, read_more, nothing };

  // These functions flush or read all waiting connections in batches, with few system calls.
  static void flush_together(TcpConnections& shared);
  static void read_together(TcpConnections& shared);
  static bool take_some(TcpConnections& shared, std::size_t& next);

  [[nodiscard]] bool begin_tls();
  void watch_socket();
  void read_soon();
  [[nodiscard]] bool prepare_send();
  void on_sent(std::size_t size);
  [[nodiscard]] Result<bool> write();
  void watch_delivery();
  void on_ready();
  [[nodiscard]] bool read();
  [[nodiscard]] Next on_received(std::ptrdiff_t size, std::span<char> buffer);
  [[nodiscard]] bool decrypt(BytesView input);
  void check_address();
  void on_address_checked(bool is_good);
  [[nodiscard]] bool wants_input() const { return !is_input_over_ && !held_ && !is_paused_; }
  [[nodiscard]] bool give(BytesView input);
  void shut();
  void forget_memory();
  void charge_memory();
  void evict();
  [[nodiscard]] std::size_t small_bytes() const;

  const std::shared_ptr<TcpConnections> shared_;
  int socket_ = -1;
  const std::string remote_;
  const bool is_inbound_;
  State state_ = State::connecting;
  std::unique_ptr<TcpDialer> dialer_;  // set only while the connection is being established
  std::unique_ptr<TlsStream> tls_;     // null: no TLS
  // Input that is held back while DNS lookups check that the peer's certificate is valid for the peer's IP address.
  std::optional<Bytes> held_;
  SendQueue queue_;
  std::size_t counted_bytes_ = 0;  // this connection's part of TcpConnections::inbound_bytes
  // Set once this connection is to be closed to free memory: the error to close it with. From then on, `counted_bytes_`
  // is part of TcpConnections::evicted_bytes instead of `inbound_bytes`.
  std::unique_ptr<Error> evicted_;
  // True if the client's first byte has not arrived yet, and will decide whether TLS is used.
  bool may_begin_tls_ = false;
  bool is_flush_wanted_ = false;
  bool is_read_wanted_ = false;
  bool is_waiting_to_write_ = false;  // true while the socket's send buffer is full
  bool is_input_over_ = false;
  bool is_paused_ = false;
  bool has_short_timeout_ = false;
  bool is_of_host_ = false;
  node::TimerId delivery_timer_;
};

}  // namespace zraft::net
