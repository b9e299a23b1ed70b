// SPDX-License-Identifier: Apache-2.0
//
// See tls.h. OpenSSL reads from and writes to a BIO that refers to the input and the output of the stream, so nothing
// is copied but the bytes themselves.
#include "zraft/net/tls.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <optional>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/net/tls_errors.h"

namespace zraft::net {
namespace {

constexpr Duration check_interval = Duration::seconds(1);  // between checks whether the files have changed
// An idle stream keeps the memory of a small output only. A larger one gets room at once, because growing copies it.
constexpr std::size_t small_output = TlsStream::record_max;
constexpr std::size_t large_output = 10 * TlsStream::record_max;

struct FreeOpenSsl {
  void operator()(SSL* ssl) const { SSL_free(ssl); }
  void operator()(SSL_CTX* context) const { SSL_CTX_free(context); }
  void operator()(GENERAL_NAMES* names) const { GENERAL_NAMES_free(names); }
};
template <class T>
using Owned = std::unique_ptr<T, FreeOpenSsl>;

node::Principal principal_of(X509* certificate) {
  node::Principal principal;
  principal.may_be_host = X509_check_purpose(certificate, X509_PURPOSE_SSL_SERVER, 0) == 1;
  const Owned<GENERAL_NAMES> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; names != nullptr && i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_DNS) continue;
    principal.names.emplace_back(reinterpret_cast<const char*>(ASN1_STRING_get0_data(name->d.dNSName)),
                                 static_cast<std::size_t>(ASN1_STRING_length(name->d.dNSName)));
  }
  return principal;
}

// With the length of each one before it.
constexpr std::string_view http_protocols = "\x02h2\x08http/1.1";

// Chooses the first of our protocols that the client offers. A stream of frames has none, and ignores the offer.
int choose_protocol(SSL* ssl, const unsigned char** chosen, unsigned char* chosen_size, const unsigned char* offered,
                    unsigned int offered_size, void* /*unused*/) {
  if (SSL_get_app_data(ssl) == nullptr) return SSL_TLSEXT_ERR_NOACK;
  unsigned char* found = nullptr;
  const int result =
      SSL_select_next_proto(&found, chosen_size, reinterpret_cast<const unsigned char*>(http_protocols.data()),
                            static_cast<unsigned int>(http_protocols.size()), offered, offered_size);
  *chosen = found;
  return result == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

Result<> check_readable(const std::string& setting, const std::string& path) {
  if (path.empty()) return fail(Code::bad_request, setting + " is missing; TLS needs tls_cert, tls_key and tls_ca");
  if (std::ifstream(path).good()) return {};
  return fail(Code::bad_request, setting + ": cannot read " + path + ": " + std::strerror(errno));
}

Result<> check_name(SSL_CTX* context, const std::string& file, const std::string& name) {
  const node::Principal self = principal_of(SSL_CTX_get0_certificate(context));
  if (!self.may_be_host) {
    return fail(Code::bad_request,
                "tls_cert: " + file + " is for clients only; use a certificate for the node " + name);
  }
  if (self.has(name)) return {};
  return fail(Code::bad_request, "tls_cert: " + file + " is for " + text_of(self) + ", and this node is " + name +
                                     "; use a certificate with the DNS name " + name);
}

// Whether OpenSSL can trust a certificate of another process because of those in tls_ca.
bool can_verify(SSL_CTX* context) {
  const STACK_OF(X509_OBJECT)* const trusted = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
  for (int i = 0; i < sk_X509_OBJECT_num(trusted); ++i) {
    X509* const certificate = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(trusted, i));
    if (certificate == nullptr) continue;  // a list of revoked certificates
    if (X509_check_ca(certificate) != 0 || X509_self_signed(certificate, 0) == 1) return true;
  }
  return false;
}

Result<Owned<SSL_CTX>> load_files(const TlsFiles& files, const std::string& name) {
  for (const auto& [setting, path] :
       {std::pair("tls_cert", files.cert), {"tls_key", files.key}, {"tls_ca", files.ca}}) {
    if (const Result<> readable = check_readable(setting, path); !readable) return fail(readable);
  }
  Owned<SSL_CTX> context(SSL_CTX_new(TLS_method()));
  SSL_CTX* const raw = context.get();
  if (raw == nullptr) return fail(Code::io, "cannot start TLS: OpenSSL has no memory");
  SSL_CTX_set_min_proto_version(raw, TLS1_3_VERSION);
  SSL_CTX_set_verify(raw, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  SSL_CTX_set_mode(raw, SSL_MODE_RELEASE_BUFFERS);  // idle connections use little memory
  SSL_CTX_set_session_cache_mode(raw, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(raw, 0);
  SSL_CTX_set_alpn_select_cb(raw, choose_protocol, nullptr);
  // Without this, OpenSSL would ask for the password on the terminal.
  SSL_CTX_set_default_passwd_cb(raw, [](char*, int, int, void*) { return 0; });
  ERR_clear_error();
  if (SSL_CTX_use_certificate_chain_file(raw, files.cert.c_str()) != 1) {
    return fail(Code::bad_request, "tls_cert: " + files.cert + " has no certificate in PEM format");
  }
  if (SSL_CTX_use_PrivateKey_file(raw, files.key.c_str(), SSL_FILETYPE_PEM) != 1) {
    return fail(Code::bad_request, "tls_key: " + files.key + " must have the private key of the certificate in " +
                                       files.cert + ", in PEM format and without a password");
  }
  if (SSL_CTX_load_verify_file(raw, files.ca.c_str()) != 1) {
    return fail(Code::bad_request, "tls_ca: " + files.ca + " has no certificate in PEM format");
  }
  if (!can_verify(raw)) {
    return fail(Code::bad_request,
                "tls_ca: " + files.ca + " is not the certificate of a CA; use that of the CA, ca.crt");
  }
  if (name.empty()) return context;
  if (const Result<> good = check_name(raw, files.cert, name); !good) return fail(good);
  return context;
}

bool has_expired(SSL_CTX* context) {
  return X509_cmp_current_time(X509_get0_notAfter(SSL_CTX_get0_certificate(context))) < 0;
}

}  // namespace

// --- the stream ---

struct TlsStream::Impl {
  Owned<SSL> ssl;
  BytesView input;
  Bytes output;
  std::size_t removed = 0;  // from the front of `output`
  std::optional<node::Principal> principal;
  std::uint64_t records = 0;  // written with the current key
};

namespace {

TlsStream::Impl& stream_of(BIO* bio) { return *static_cast<TlsStream::Impl*>(BIO_get_data(bio)); }

int read_input(BIO* bio, char* to, int size_max) {
  BytesView& input = stream_of(bio).input;
  BIO_clear_retry_flags(bio);
  if (input.empty()) {
    BIO_set_retry_read(bio);
    return -1;
  }
  const std::size_t size = input.copy(to, static_cast<std::size_t>(size_max));
  input.remove_prefix(size);
  return static_cast<int>(size);
}

int write_output(BIO* bio, const char* from, int size) {
  Bytes& output = stream_of(bio).output;
  if (output.size() > small_output) output.reserve(large_output);
  output.append(from, static_cast<std::size_t>(size));
  return size;
}

BIO* make_bio(TlsStream::Impl& stream) {
  static BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "zraft");
    BIO_meth_set_read(made, read_input);
    BIO_meth_set_write(made, write_output);
    BIO_meth_set_ctrl(made, [](BIO*, int command, long, void*) -> long { return command == BIO_CTRL_FLUSH ? 1 : 0; });
    return made;
  }();
  BIO* bio = BIO_new(method);
  CHECK(bio != nullptr, "OpenSSL has no memory");
  BIO_set_data(bio, &stream);
  BIO_set_init(bio, 1);
  return bio;
}

}  // namespace

TlsStream::TlsStream(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
TlsStream::~TlsStream() = default;

bool TlsStream::is_ready() const { return impl_->principal.has_value(); }

Result<std::size_t> TlsStream::read(BytesView& input, std::span<char, record_max> plain) {
  SSL* const ssl = impl_->ssl.get();
  impl_->input = input;
  ERR_clear_error();
  const int size = SSL_read(ssl, plain.data(), static_cast<int>(plain.size()));
  const int error = size > 0 ? SSL_ERROR_NONE : SSL_get_error(ssl, size);
  input = std::exchange(impl_->input, {});
  if (error != SSL_ERROR_NONE && error != SSL_ERROR_WANT_READ && error != SSL_ERROR_ZERO_RETURN) {
    const TlsProblem problem = problem_of(ssl);
    if (problem.is_plain_text) impl_->output += tls_alert;
    return fail(Code::wrong_owner, problem.text);
  }
  if (!is_ready() && SSL_is_init_finished(ssl) == 1) impl_->principal = principal_of(SSL_get0_peer_certificate(ssl));
  return static_cast<std::size_t>(std::max(size, 0));
}

Result<> TlsStream::write(BytesView plain) {
  CHECK(is_ready() && !plain.empty() && plain.size() <= record_max, "the handshake must be complete");
  ERR_clear_error();
  // OpenSSL never does this by itself. The other side need not change its key now; it counts its own records.
  if (++impl_->records > records_per_key && SSL_key_update(impl_->ssl.get(), SSL_KEY_UPDATE_NOT_REQUESTED) == 1) {
    impl_->records = 1;
  }
  if (SSL_write(impl_->ssl.get(), plain.data(), static_cast<int>(plain.size())) > 0) return {};
  return fail(Code::wrong_owner, problem_of(impl_->ssl.get()).text);
}

void TlsStream::count_records(std::uint64_t records) { impl_->records += records; }

BytesView TlsStream::output() const { return BytesView(impl_->output).substr(impl_->removed); }

void TlsStream::remove_output(std::size_t size) {
  Bytes& output = impl_->output;
  impl_->removed += size;
  if (impl_->removed < output.size() / 2) return;  // so that each byte moves about once at most
  output.erase(0, std::exchange(impl_->removed, 0));
  if (output.empty() && output.capacity() > small_output) Bytes().swap(output);
}

const node::Principal* TlsStream::principal() const { return impl_->principal ? &*impl_->principal : nullptr; }

std::string_view TlsStream::protocol() const {
  const unsigned char* name = nullptr;
  unsigned int size = 0;
  SSL_get0_alpn_selected(impl_->ssl.get(), &name, &size);
  return {reinterpret_cast<const char*>(name), size};
}

// --- the certificates ---

struct TlsContext::Impl {
  using Times = std::array<std::filesystem::file_time_type, 3>;

  Impl(TlsFiles its_files, std::string its_name, LogSink its_log_sink)
      : files(std::move(its_files)), name(std::move(its_name)), log_sink(std::move(its_log_sink)) {}
  [[nodiscard]] Times times() const;
  void refresh(Instant now);
  [[nodiscard]] Result<Owned<SSL_CTX>> load_changed() const;
  void say(LogLevel level, const std::string& text) const {
    if (log_sink) log_sink(level, text);
  }

  const TlsFiles files;
  const std::string name;
  const LogSink log_sink;
  std::mutex mutex;  // guards the members below
  Instant checked_at;
  Times loaded{};  // modification times of the files that were loaded last
  Owned<SSL_CTX> context;
};

TlsContext::Impl::Times TlsContext::Impl::times() const {
  Times found;
  std::ranges::transform(std::array{files.cert, files.key, files.ca}, found.begin(), [](const std::string& path) {
    std::error_code missing;  // gives the earliest time
    return std::filesystem::last_write_time(path, missing);
  });
  return found;
}

// The other side would refuse an expired certificate. At the start it is accepted, because there is no better one, and
// the node can then use a new one without a restart.
Result<Owned<SSL_CTX>> TlsContext::Impl::load_changed() const {
  auto changed = load_files(files, name);
  if (!changed || !has_expired(changed->get())) return changed;
  return fail(Code::bad_request, "tls_cert: " + files.cert + " has expired; create a new certificate");
}

void TlsContext::Impl::refresh(Instant now) {
  if (checked_at != Instant{} && now - checked_at < check_interval) return;
  checked_at = now;
  const Times found = times();
  if (found == loaded) return;
  loaded = found;
  auto changed = load_changed();
  if (!changed) {
    return say(LogLevel::error,
               "cannot use the changed certificates, so the previous ones stay in use: " + changed.error().text);
  }
  context = std::move(*changed);
  say(LogLevel::info, "the certificates have changed; new connections use them");
}

TlsContext::TlsContext(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
TlsContext::~TlsContext() = default;

Result<std::shared_ptr<TlsContext>> TlsContext::load(TlsFiles files, std::string name, LogSink log_sink) {
  if (!files.is_on()) return nullptr;
  auto impl = std::make_unique<Impl>(std::move(files), std::move(name), std::move(log_sink));
  impl->loaded = impl->times();
  auto context = load_files(impl->files, impl->name);
  if (!context) return fail(context);
  impl->context = std::move(*context);
  return std::shared_ptr<TlsContext>(new TlsContext(std::move(impl)));
}

Result<std::unique_ptr<TlsStream>> TlsContext::begin(bool is_connecting, Instant now, bool is_http) {
  auto stream = std::make_unique<TlsStream::Impl>();
  {
    const std::lock_guard lock(impl_->mutex);
    impl_->refresh(now);
    stream->ssl.reset(SSL_new(impl_->context.get()));
  }
  SSL* const ssl = stream->ssl.get();
  if (ssl == nullptr) return fail(Code::io, "cannot start TLS: OpenSSL has no memory");
  BIO* const bio = make_bio(*stream);
  SSL_set_bio(ssl, bio, bio);
  if (is_http && is_connecting) {
    SSL_set_alpn_protos(ssl, reinterpret_cast<const unsigned char*>(http_protocols.data()),
                        static_cast<unsigned int>(http_protocols.size()));
  }
  if (is_http) SSL_set_app_data(ssl, stream.get());  // for choose_protocol()
  if (is_connecting) {
    SSL_set_connect_state(ssl);
    SSL_do_handshake(ssl);  // writes the first message
  } else {
    SSL_set_accept_state(ssl);
  }
  return std::make_unique<TlsStream>(std::move(stream));
}

}  // namespace zraft::net
