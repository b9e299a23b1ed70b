// SPDX-License-Identifier: Apache-2.0
//
// TLS below the frames, with OpenSSL. A TlsStream encrypts and decrypts the bytes of one connection. It has no
// socket: the caller moves the encrypted bytes. By default (TlsRules), it is TLS 1.3, and both sides must have a
// certificate of an accepted authority.
//
// The end of a connection is not authenticated (no close_notify), because a link may lose its last frames anyway, and
// an incomplete frame is dropped.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "zraft/base/log_sink.h"
#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/net/tls_files.h"
#include "zraft/node/network.h"

namespace zraft::net {

class TlsStream {
 public:
  static constexpr std::size_t record_max = std::size_t{16} << 10;  // plain bytes in one record of TLS
  // Records that are encrypted with one key. AES-GCM is safe for 2^24.5 (RFC 8446, section 5.5).
  static constexpr std::uint64_t records_per_key = std::uint64_t{1} << 24;

  struct Impl;
  explicit TlsStream(std::unique_ptr<Impl> impl);  // see TlsContext::begin()
  ~TlsStream();
  TlsStream(const TlsStream&) = delete;
  TlsStream& operator=(const TlsStream&) = delete;

  // The handshake is complete, and the certificate of the other side is valid. Only then may the caller use write().
  [[nodiscard]] bool is_ready() const;

  // Decrypts bytes from the other side, and performs the handshake. Removes the used bytes from the front of `input`.
  // Returns the number of plain bytes in `plain`, or 0 when more input is needed. After an error, send output() and
  // close the connection. Errors: wrong_owner; the text continues a sentence that begins with the other side.
  [[nodiscard]] Result<std::size_t> read(BytesView& input, std::span<char, record_max> plain);

  // Encrypts bytes, and appends them to output(). Changes to a new key in time. Errors: as read().
  [[nodiscard]] Result<> write(BytesView plain);
  // For tests: counts records as written without writing them.
  void count_records(std::uint64_t records);

  // The encrypted bytes that must be sent to the other side. remove_output() removes the first `size` of them.
  [[nodiscard]] BytesView output() const;
  void remove_output(std::size_t size);

  // The identity of the other side. Null before the stream is ready, without a certificate, and for frames unless
  // certificates name nodes.
  [[nodiscard]] const node::Principal* principal() const;
  // With TlsRules::Identity::address, a node that connects must do so from an address in its certificate. Returns
  // nothing if it does. Otherwise the caller must find `ip` among the addresses of these DNS names, or refuse the
  // connection. Requires: is_ready().
  [[nodiscard]] std::optional<std::vector<std::string>> names_to_resolve(const std::string& ip) const;
  // The protocol that both sides have agreed on, "h2" or "http/1.1". Empty if there is none, as for frames.
  [[nodiscard]] std::string_view protocol() const;

 private:
  std::unique_ptr<Impl> impl_;
};

// The certificates of this process. Files that have changed are loaded again, at most once a second. If they cannot be
// used, this is logged, and the previous ones stay in use. The list of revoked certificates is loaded on its own, and
// also ends open connections. While it cannot be read, new ones are refused. All networks and servers of a node share
// one object, so that they use the same certificates at any time. Thread-safe.
class TlsContext {
 public:
  // Loads the files. `name`: of this node, for which the certificate must be; empty: a client. Returns null without
  // TLS. Errors: bad_request; the text names the setting and says what to do.
  static Result<std::shared_ptr<TlsContext>> load(TlsFiles files, std::string name = {}, LogSink log_sink = nullptr,
                                                  TlsRules rules = {});
  // Loads the files of a node, and returns why it could not start with them, or could not connect to another node that
  // has such files. A node starts in spite of the latter, and logs it: alone, it may still serve its clients.
  [[nodiscard]] static Result<> check(const TlsFiles& files, const std::string& name, const TlsRules& rules = {});
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  // Begins a connection. The stream of the connecting side has output at once. `is_http`: that side offers h2 and
  // http/1.1 (ALPN), and the accepting side chooses one of them. `server`: the host to which it connects.
  // Errors: io (no memory).
  [[nodiscard]] Result<std::unique_ptr<TlsStream>> begin(bool is_connecting, Instant now, bool is_http = false,
                                                         const std::string& server = {});
  // Loads changed files as begin() does, and warns once a day of certificates that expire within 30 days. Call it
  // regularly, because new connections may be rare.
  void look_at_files(Instant now);

  struct Expiry {
    std::string setting;  // tls_cert, tls_ca or tls_connect_cert
    std::int64_t at = 0;  // of the first certificate of this file to expire, in seconds since 1970
  };
  [[nodiscard]] std::vector<Expiry> expiries() const;  // of the files in use
  [[nodiscard]] bool names_nodes() const;              // TlsRules::Identity::node
  // Whether programs that connect to this DNS name or IP address accept the certificate.
  [[nodiscard]] bool is_valid_for(const std::string& host) const;

 private:
  struct Impl;
  explicit TlsContext(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

// Calls look_at_files() now, and then regularly while the loop runs. Call it on the loop.
void watch_files(node::Loop& loop, std::shared_ptr<TlsContext> tls);

}  // namespace zraft::net
