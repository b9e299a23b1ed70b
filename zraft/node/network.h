// SPDX-License-Identifier: Apache-2.0
//
// Seam: frames between hosts, and between clients and hosts. Real: net/tcp_network, over TCP, which also handles
// framing, checksums and length limits. Simulated: sim/network, with delay, loss, repetition, reordering and
// partitions.
//
// A link delivers frames in order until it closes. Frames that are sent shortly before it closes may be lost. Frames of
// the kinds `peer`, `peers` and `beat` may also be lost, repeated and reordered while the link is open.
//
// All calls and callbacks run on the loop.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/piece.h"
#include "zraft/base/result.h"

namespace zraft::node {

// The content of a frame. docs/wire_format.md and net/wire.h describe the layouts. The numbers are used on the wire.
enum class FrameKind : std::uint8_t {
  hello = 1,        // first frame of each side: version, role, identity
  peer = 2,         // one Raft message of one group
  request = 3,      // client to host; since version 12 also host to host
  reply = 4,        // the other way
  beat = 5,         // host to host: the process is alive
  turned_away = 6,  // host to host: answers a Raft message for a member that is not here
  bulk = 7,         // part of a snapshot transfer: net/wire_bulk.h
  watch_event = 8,  // host to client: a watched key changed
  peers = 9,        // several Raft messages, of any groups; since version 11
};

// The sender repeats what is important in these frames. All others arrive, in order, unless the link breaks.
[[nodiscard]] constexpr bool may_be_lost(FrameKind kind) {
  return kind == FrameKind::peer || kind == FrameKind::peers || kind == FrameKind::beat;
}

// An open file that is being sent. Its contents never change. Any thread may read it.
class SendableFile {
 public:
  virtual ~SendableFile() = default;
  [[nodiscard]] virtual std::uint64_t size() const = 0;
  virtual Result<Bytes> read(std::uint64_t offset, std::size_t length) = 0;
  // For sendfile(2). -1: not available, use read().
  [[nodiscard]] virtual int descriptor() const { return -1; }
};

// Requires: the part lies within the file, and `checksum` is the CRC32C of its bytes.
struct FilePart {
  std::shared_ptr<SendableFile> file;
  std::uint64_t offset = 0;
  std::size_t length = 0;
  std::uint32_t checksum = 0;
};

// The identity that the other side of a link has proved with its certificate.
struct Principal {
  std::vector<std::string> names;  // the DNS names in the certificate
  bool may_be_host = false;        // false: the certificate is for clients only
  std::string common_name = {};    // names a client too, but never a host
  bool is_anonymous = false;       // it has shown no certificate, on a port that asks for none

  [[nodiscard]] bool has(const std::string& name) const { return std::ranges::find(names, name) != names.end(); }
};

// "n1, n1.example.com", for messages.
[[nodiscard]] inline std::string text_of(const Principal& principal) {
  std::string text;
  for (const std::string& name : principal.names) text += (text.empty() ? "" : ", ") + name;
  if (text.empty()) text = principal.common_name;
  return text.empty() ? "no DNS name" : text;
}

class LinkHandler {
 public:
  virtual ~LinkHandler() = default;
  virtual void on_open() {}  // only for links that this side connected; frames may be sent before
  virtual void on_frame(FrameKind kind, const SharedBytes& body) = 0;
  virtual void on_sent() {}  // Link::queued_bytes() may have fallen. The handler may send, or destroy the link
  // The link has closed: the other side was unreachable, disconnected, or violated the format; `why` says which. No
  // callback follows. The handler may destroy the link here.
  virtual void on_closed(const Error& why) = 0;
};

constexpr std::size_t long_queue_bytes = std::size_t{16} << 10;  // see Link::progress()

class Loop;
class Network;

// Destroying a link closes it without on_closed. Frames already sent are still flushed if this needs no waiting.
class Link {
 public:
  virtual ~Link() = default;
  virtual void set_handler(LinkHandler* handler) = 0;
  // Sets the maximum size of a received body, from the next frame on. A longer one closes the link. The limit of the
  // network itself always applies too. The simulated network may ignore this function.
  virtual void set_frame_bytes_max(std::size_t size) { (void)size; }
  // The other side has shown that it is a host. It may send entries that are larger than this one would admit.
  virtual void set_of_host() {}
  // Never blocks. Frames that the other side does not receive yet are queued. The caller checks queued_bytes() and
  // pauses.
  virtual void send(FrameKind kind, Pieces body) = 0;
  // Sends one frame that consists of `head` and a part of a file. If the system allows it, the file goes from the disk
  // to the socket without being copied into this process.
  virtual void send_file(FrameKind kind, Bytes head, FilePart part) {
    if (auto bytes = part.file->read(part.offset, part.length)) {
      send(kind, {piece_of(std::move(head)), piece_of(std::move(*bytes))});
    }
  }
  [[nodiscard]] virtual std::size_t queued_bytes() const = 0;
  // Differs from the result of the last call if something large is on its way and has moved since then: a frame that
  // has not arrived completely, or a long queue that the other machine takes. Silence then only shows that the link is
  // slow.
  [[nodiscard]] virtual std::uint64_t progress() { return 0; }
  [[nodiscard]] virtual std::string remote() const = 0;  // for logs
  // Known when the first frame arrives. Null: links of this network have no TLS, and prove nothing.
  [[nodiscard]] virtual const Principal* principal() const { return nullptr; }

  // Move an accepted link to another loop, without a loss of frames. After suspend(), no callback runs, and the link
  // may only be resumed or destroyed, on any loop. False: it cannot move, and continues here. Requires: the caller is
  // not a callback of this link.
  [[nodiscard]] virtual bool suspend() { return false; }
  // Requires: this runs on `loop`, whose network is of the same kind as that of the former loop.
  virtual void resume(Loop& loop, Network& network, LinkHandler* handler) { (void)loop, (void)network, (void)handler; }
};

class Listener {
 public:
  virtual ~Listener() = default;                          // stops listening
  [[nodiscard]] virtual std::string address() const = 0;  // "host:port", with the real port if 0 was requested
};

class Network {
 public:
  virtual ~Network() = default;

  // `accept` receives each incoming link. It sets a handler before it returns, or drops the link. Errors: io (the
  // address is in use, or not an address of this machine; the text names it), bad_request (not "host:port").
  virtual Result<std::unique_ptr<Listener>> listen(const std::string& address,
                                                   std::function<void(std::unique_ptr<Link>)> accept) = 0;

  // Returns a link at once; on_open or on_closed follows. Requires: the handler outlives the link.
  virtual std::unique_ptr<Link> connect(const std::string& address, LinkHandler* handler) = 0;
};

}  // namespace zraft::node
