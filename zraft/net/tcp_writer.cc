// SPDX-License-Identifier: Apache-2.0
//
// See tcp_writer.h. If more data follows, MSG_MORE lets the kernel fill the last packet with it. Otherwise
// TCP_NODELAY would send the header of a chunk in its own packet.
#include "zraft/net/tcp_writer.h"

#include <fcntl.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <system_error>
#include <utility>

#include "zraft/net/broken_pipes.h"

namespace zraft::net {
namespace {

// Limits the time that the loop waits for the disk in one call.
constexpr std::size_t file_bytes_per_write = std::size_t{1} << 20;
constexpr std::size_t encrypted_bytes_per_write = std::size_t{128} << 10;

ssize_t write_pieces(int socket, const SendQueue& queue) {
  NextBytes next(queue);
  msghdr message{};
  message.msg_iov = next.parts.data();
  message.msg_iovlen = next.count;
  return ::sendmsg(socket, &message, next.flags);
}

ssize_t write_file(int socket, const SendQueue::FileBytes& bytes) {
  auto offset = static_cast<off_t>(bytes.offset);
  const std::size_t length = std::min(bytes.length, file_bytes_per_write);
  ssize_t sent = 0;
  without_sigpipe([&] {
    sent = ::sendfile(socket, bytes.file->descriptor(), &offset, length);
    return std::cmp_equal(sent, length);
  });
  return sent;
}

// Moves bytes from the queue to the output of TLS. Small pieces share a record.
Result<std::size_t> encrypt(SendQueue& queue, TlsStream& tls) {
  std::array<BytesView, parts_per_write> parts;
  std::array<char, TlsStream::record_max> record;
  std::size_t size = 0;
  const std::size_t count = queue.gather(parts);
  for (std::size_t i = 0; i < count && size < record.size(); ++i) {
    size += parts[i].copy(record.data() + size, record.size() - size);
  }
  if (const Result<> written = tls.write({record.data(), size}); !written) return fail(written);
  queue.consume(size);
  return size;
}

Result<bool> write_encrypted(int socket, SendQueue& queue, std::size_t size_max, TlsStream& tls) {
  for (std::size_t taken = 0;;) {
    const auto size = encrypt_queue(queue, size_max - std::min(taken, size_max), tls);
    if (!size) return fail(size);
    taken += *size;
    if (tls.output().empty()) return true;
    const ssize_t sent = ::send(socket, tls.output().data(), tls.output().size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (sent < 0 && errno == EINTR) continue;
    if (sent < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) return false;
    if (sent < 0) return fail(Code::io, std::error_code(errno, std::system_category()).message());
    tls.remove_output(static_cast<std::size_t>(sent));
  }
}

}  // namespace

NextBytes::NextBytes(const SendQueue& queue) {
  static thread_local std::array<BytesView, parts_per_write> views;  // a new array would be cleared for each answer
  count = queue.gather(views);
  std::size_t size = 0;
  for (std::size_t i = 0; i < count; ++i) {
    parts[i] = {const_cast<char*>(views[i].data()), views[i].size()};
    size += views[i].size();
  }
  flags = MSG_NOSIGNAL | MSG_DONTWAIT | (size < queue.bytes() ? MSG_MORE : 0);
}

Result<bool> write_queue(int socket, SendQueue& queue, std::size_t size_max, TlsStream* tls) {
  if (tls != nullptr) return write_encrypted(socket, queue, size_max, *tls);
  for (std::size_t written = 0; !queue.is_empty() && written < size_max;) {
    const auto file = queue.next_file();
    const ssize_t size = file ? write_file(socket, *file) : write_pieces(socket, queue);
    if (size < 0 && errno == EINTR) continue;
    if (size < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) return false;
    if (size < 0) return fail(Code::io, std::error_code(errno, std::system_category()).message());
    // The length was already sent in the header, so the stream cannot continue.
    if (size == 0 && file) return fail(Code::io, "a file was truncated while it was sent");
    queue.consume(static_cast<std::size_t>(size));
    written += static_cast<std::size_t>(size);
  }
  return true;
}

Result<std::size_t> encrypt_queue(SendQueue& queue, std::size_t size_max, TlsStream& tls) {
  std::size_t taken = 0;
  while (tls.is_ready() && !queue.is_empty() && taken < size_max && tls.output().size() < encrypted_bytes_per_write) {
    const auto size = encrypt(queue, tls);
    if (!size) return fail(size);
    taken += *size;
  }
  return taken;
}

void read_ahead(const node::FilePart& part) {
  // Only an optimisation, so errors are ignored.
  static_cast<void>(::posix_fadvise(part.file->descriptor(), static_cast<off_t>(part.offset),
                                    static_cast<off_t>(part.length), POSIX_FADV_WILLNEED));
}

}  // namespace zraft::net
