// SPDX-License-Identifier: Apache-2.0
//
// See checks.h.
#include "zraft/net/tls/checks.h"

#include <openssl/err.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <cstring>
#include <span>
#include <utility>
#include <vector>

#include "zraft/net/tcp_socket.h"
#include "zraft/net/tls/loading.h"
#include "zraft/net/tls_errors.h"

namespace zraft::net {
namespace {

// A blocking socket with one deadline for all its calls. Its error texts, such as "cannot be reached", are meant to
// follow the name of the peer, which the caller adds.
class ProbeSocket {
 public:
  explicit ProbeSocket(Duration timeout) : deadline_(Clock::now() + std::chrono::nanoseconds(timeout.ns)) {}
  ~ProbeSocket() { close(); }
  ProbeSocket(const ProbeSocket&) = delete;
  ProbeSocket& operator=(const ProbeSocket&) = delete;

  Result<> connect(const Url& url) {
    const auto endpoints = endpoints_of(url);
    std::string why = endpoints ? "" : endpoints.error().text;
    for (const Endpoint& endpoint : endpoints.value_or(std::vector<Endpoint>())) {
      const int error = connect(endpoint);
      if (error == 0) return {};
      why = std::strerror(error);
    }
    return fail(Code::io, "cannot be reached: " + why + "; check that this member runs, and the network");
  }

  // Ignores errors. The next receive() reports a closed connection, after any TLS alert that arrived before.
  void send(BytesView rest) {
    while (!rest.empty() && waits_for(POLLOUT)) {
      const ssize_t sent = ::send(socket_, rest.data(), rest.size(), MSG_NOSIGNAL);
      if (sent < 0 && errno != EAGAIN) break;
      rest.remove_prefix(static_cast<std::size_t>(std::max<ssize_t>(sent, 0)));
    }
  }
  void send(BIO* from) {
    char* bytes = nullptr;
    const long size = BIO_get_mem_data(from, &bytes);
    send(BytesView(bytes, static_cast<std::size_t>(size)));
    static_cast<void>(BIO_reset(from));
  }

  // Both overloads of receive() return false if the other side has closed the connection.
  Result<bool> receive(std::span<char> into, int& size) {
    if (!waits_for(POLLIN)) return fail(Code::io, "does not answer in time; check this member, and the network");
    size = static_cast<int>(::recv(socket_, into.data(), into.size(), 0));
    return size > 0;
  }
  Result<bool> receive(BIO* into) {
    std::array<char, 4096> bytes{};
    int size = 0;
    Result<bool> has_more = receive(bytes, size);
    if (!has_more || !*has_more) return has_more;
    return BIO_write(into, bytes.data(), size) == size;
  }

  [[nodiscard]] std::string own_ip() const { return local_endpoint(socket_).to_address().host; }

 private:
  using Clock = std::chrono::steady_clock;

  static Result<std::vector<Endpoint>> endpoints_of(const Url& url) {
    if (url.is_unix) {
      const auto endpoint = unix_endpoint(url.address);
      if (!endpoint) return fail(endpoint);
      return std::vector{*endpoint};
    }
    const auto address = parse_address(url.address);
    if (!address) return fail(address);
    return resolve(*address);
  }

  // Returns errno, or 0.
  int connect(const Endpoint& endpoint) {
    close();
    socket_ = ::socket(endpoint.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (socket_ < 0) return errno;
    if (::connect(socket_, endpoint.address(), endpoint.size) == 0) return 0;
    if (errno != EINPROGRESS) return errno;
    if (!waits_for(POLLOUT)) return ETIMEDOUT;
    int error = 0;
    socklen_t size = sizeof error;
    return ::getsockopt(socket_, SOL_SOCKET, SO_ERROR, &error, &size) == 0 ? error : errno;
  }

  [[nodiscard]] bool waits_for(short event) const {
    for (pollfd wanted{.fd = socket_, .events = event, .revents = 0};;) {
      const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline_ - Clock::now()).count();
      const int ready = left <= 0 ? 0 : ::poll(&wanted, 1, static_cast<int>(left));
      if (ready >= 0 || errno != EINTR) return ready > 0;
    }
  }

  void close() {
    if (socket_ >= 0) ::close(std::exchange(socket_, -1));
  }

  const Clock::time_point deadline_;
  int socket_ = -1;
};

// Repeats an OpenSSL call until it succeeds. Returns false if the other side closes the connection first.
template <class Call>
Result<bool> completes(SSL* ssl, ProbeSocket& socket, Call call) {
  for (;;) {
    ERR_clear_error();
    const int error = SSL_get_error(ssl, call());
    socket.send(SSL_get_wbio(ssl));
    if (error == SSL_ERROR_NONE || error == SSL_ERROR_ZERO_RETURN) return error == SSL_ERROR_NONE;
    if (error != SSL_ERROR_WANT_READ) {
      const TlsProblem problem = problem_of(ssl);
      return fail(Code::wrong_owner, problem.is_plain_text ? "has no TLS; use one scheme on all nodes" : problem.text);
    }
    auto has_more = socket.receive(SSL_get_rbio(ssl));
    if (!has_more || !*has_more) return has_more;
  }
}

// Checks the reverse direction: would this node accept the certificates that the server has just sent as those of a
// client? Returns an X509_V_* code.
int verdict_on_caller(SSL* ssl, Handshake handshake) {
  const Owned<STACK_OF(X509)> sent(sk_X509_deep_copy(SSL_get_peer_cert_chain(ssl), X509_dup, X509_free));
  const Owned<X509_STORE_CTX> chain(X509_STORE_CTX_new());
  X509_STORE* const trusted = SSL_CTX_get_cert_store(SSL_get_SSL_CTX(ssl));
  if (sent == nullptr || chain == nullptr || X509_STORE_CTX_init(chain.get(), trusted, nullptr, sent.get()) != 1) {
    return X509_V_ERR_OUT_OF_MEM;
  }
  handshake.is_connecting = false;
  return judge_as_etcd(chain.get(), handshake);
}

// Guesses why the peer has closed the connection after the handshake. At that point a zraft node checks the address of
// the client, and etcd also checks its list of revoked certificates. Both close the connection without an alert.
std::string why_closed(const SSL* ssl, const std::string& own_ip) {
  const X509* const own = SSL_get_certificate(ssl);
  const auto names = own == nullptr ? std::nullopt : names_to_confirm(go_names_of(own), own_ip);
  if (names && !is_address_of(own_ip, *names)) {
    return "refused our certificate, which is not valid for " + own_ip +
           ", from which this node connects; add this address to it, or set tls_identity to server_address there";
  }
  return "closed the connection, probably because tls_crl there revokes our certificate; the log there says why";
}

Handshake handshake_with(const Url& url) {
  return {.is_connecting = true, .server = parse_address(url.address).value_or(Address()).host};
}

// Performs the TLS handshake, and sends `probe.question`. `handshake` must outlive the result.
Result<Owned<SSL>> begin_talk(const PeerProbe& probe, const LoadedFiles& loaded, ProbeSocket& socket,
                              Handshake& handshake) {
  Owned<SSL> owned = new_connection(loaded, probe.files, probe.rules, handshake);
  SSL* const ssl = owned.get();
  if (ssl != nullptr) SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
  if (ssl == nullptr || SSL_get_rbio(ssl) == nullptr || SSL_get_wbio(ssl) == nullptr) {
    return fail(Code::io, "cannot be tried: OpenSSL has no memory");
  }
  const auto is_done = completes(ssl, socket, [ssl] { return SSL_connect(ssl); });
  if (!is_done) return fail(is_done);
  if (!*is_done) return fail(Code::io, "closed the connection during the TLS handshake; check that TLS is on there");
  SSL_write(ssl, probe.question.data(), static_cast<int>(probe.question.size()));
  return owned;
}

using AnswerPart = std::array<char, 4096>;

Result<Bytes> talk_without_tls(const PeerProbe& probe, ProbeSocket& socket) {
  socket.send(probe.question);
  AnswerPart part{};
  int size = 0;
  const Result<bool> has_answer = socket.receive(part, size);
  if (!has_answer) return fail(has_answer);
  if (*has_answer) return Bytes(part.data(), static_cast<std::size_t>(size));
  return fail(Code::io, "closed the connection without an answer; check this member, and any proxy before it");
}

Result<Bytes> talk_with_peer(const PeerProbe& probe, const LoadedFiles& loaded, ProbeSocket& socket) {
  Handshake handshake = handshake_with(probe.url);
  const auto owned = begin_talk(probe, loaded, socket, handshake);
  if (!owned) return fail(owned);
  SSL* const ssl = owned->get();
  AnswerPart part{};
  int size = 0;
  const auto is_done =
      completes(ssl, socket, [&] { return size = SSL_read(ssl, part.data(), static_cast<int>(part.size())); });
  if (!is_done) return fail(is_done);
  if (!*is_done) return fail(Code::wrong_owner, why_closed(ssl, socket.own_ip()));
  Bytes answer(part.data(), static_cast<std::size_t>(size));
  // The rest checks that this node would accept the peer as a client. That needs a CA and the peer's client
  // certificate. If this node has a separate client certificate, the peer probably has one too, and has not sent it.
  if (probe.files.ca.empty() || loaded.for_connecting != nullptr) return answer;
  const int verdict = verdict_on_caller(ssl, handshake);
  if (verdict == X509_V_OK) return answer;
  return fail(Code::wrong_owner, "could not connect to this node: it " + refused_here(verdict));
}

Result<LoadedFiles> load_for_probe(const PeerProbe& probe) {
  if (probe.files.is_on()) return load_all(probe.files, "", probe.rules);
  auto context = new_context(probe.rules);
  if (!context) return fail(context);
  return LoadedFiles{std::move(*context), nullptr, std::make_shared<const CertificateFilter>()};
}

// True if the HTTP response is complete according to its Content-Length. Waiting for the end of the connection would be
// slow, because etcd 3.4 often closes it only 5 seconds after its answer.
bool is_whole_answer(BytesView http) {
  constexpr BytesView field = "\r\nContent-Length: ";
  constexpr BytesView end_of_head = "\r\n\r\n";
  const std::size_t head = http.find(end_of_head);
  const std::size_t at = http.find(field);
  if (head == BytesView::npos || at >= head) return false;
  std::size_t length = 0;
  const bool is_number = std::from_chars(&http[at + field.size()], &http[head], length).ec == std::errc();
  return is_number && http.size() - head - end_of_head.size() >= length;
}

}  // namespace

Result<> check_as_server(const TlsFiles& files, const TlsRules& rules) {
  const auto loaded = load_all(files, "", rules);
  if (!loaded) return fail(loaded);
  if (Result<> current = check_dates(loaded->context.get(), files); !current) return current;
  TlsRules trusting = rules;
  trusting.trusts_any_server = true;
  Handshake of_client{.is_connecting = true};
  Handshake of_server;
  const Owned<SSL> client = new_connection(*loaded, {}, trusting, of_client);
  const Owned<SSL> server = new_connection(*loaded, {}, trusting, of_server);
  const auto failed = shake_hands_in_memory(client.get(), server.get());
  if (!failed) return fail(failed);
  if (*failed == nullptr) return {};
  return fail(Code::bad_request, "tls_cert: a server with " + files.cert + " " + problem_of(*failed).text +
                                     "; use a key that tls_versions and tls_ciphers allow, for example RSA or P-256");
}

Result<> check_as_peer(const TlsFiles& files, const TlsRules& rules, const std::optional<std::string>& host) {
  if (Result<> good = check_as_server(files, rules); !good) return good;
  const auto loaded = load_all(files, "", rules);
  if (!loaded) return fail(loaded);
  Handshake of_client{.is_connecting = true, .server = host};
  Handshake of_server;
  const Owned<SSL> client = new_connection(*loaded, files, rules, of_client);
  const Owned<SSL> server = new_connection(*loaded, files, rules, of_server);
  const auto failed = shake_hands_in_memory(client.get(), server.get());
  if (!failed) return fail(failed);
  if (*failed == nullptr) return {};
  std::string problem = problem_of_own(*failed, has_file_of_ca(files, rules) ? files.ca : "the CAs of this machine");
  if (SSL_get_verify_result(*failed) == X509_V_ERR_HOSTNAME_MISMATCH) {
    problem = "is not valid for " + host.value_or("") + ", to which they connect; add it to the certificate's names";
  }
  const bool is_for_connecting = *failed == server.get() && loaded->for_connecting != nullptr;
  return fail(Code::bad_request, (is_for_connecting ? "tls_connect_cert" : "tls_cert") +
                                     std::string(": other nodes will refuse this one, because ") +
                                     (is_for_connecting ? rules.connect_cert : files.cert) + " " + problem);
}

Result<Bytes> check_with_peer(const PeerProbe& probe) {
  const auto loaded = probe.url.has_tls ? load_for_probe(probe) : LoadedFiles();
  if (!loaded) return fail(loaded);
  ProbeSocket socket(probe.timeout);
  const Result<> connected = socket.connect(probe.url);
  const auto talk = [&] {
    return probe.url.has_tls ? talk_with_peer(probe, *loaded, socket) : talk_without_tls(probe, socket);
  };
  Result<Bytes> answer = connected ? talk() : fail(connected);
  if (answer) return answer;
  return fail(answer.error().code, to_text(probe.url) + " " + answer.error().text);
}

Result<Bytes> ask_peer(const PeerProbe& probe) {
  constexpr std::size_t answer_bytes_max = std::size_t{64} << 10;
  const auto loaded = probe.url.has_tls ? load_for_probe(probe) : LoadedFiles();
  if (!loaded) return fail(loaded);
  ProbeSocket socket(probe.timeout);
  if (const Result<> connected = socket.connect(probe.url); !connected) return fail(connected);
  Handshake handshake = handshake_with(probe.url);
  const auto ssl = probe.url.has_tls ? begin_talk(probe, *loaded, socket, handshake) : Owned<SSL>();
  if (!ssl) return fail(ssl);
  if (*ssl == nullptr) socket.send(probe.question);
  Bytes answer;
  AnswerPart part{};
  for (int size = 1; size > 0 && answer.size() < answer_bytes_max && !is_whole_answer(answer);) {
    const auto read = [&] { return size = SSL_read(ssl->get(), part.data(), static_cast<int>(part.size())); };
    const Result<bool> has_more = *ssl == nullptr ? socket.receive(part, size) : completes(ssl->get(), socket, read);
    if (!has_more) return fail(has_more);
    if (size > 0) answer.append(part.data(), static_cast<std::size_t>(size));
  }
  return answer;
}

}  // namespace zraft::net
