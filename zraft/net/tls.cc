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
#include <atomic>
#include <ctime>
#include <filesystem>
#include <mutex>
#include <optional>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/net/tls_errors.h"
#include "zraft/net/tls/go_certificate.h"
#include "zraft/net/tls/loading.h"
#include "zraft/net/tls/pem.h"
#include "zraft/net/tls_rules.h"
#include "zraft/node/absolute_path.h"
#include "zraft/node/loop.h"

namespace zraft::net {
namespace {

constexpr Duration check_interval = Duration::seconds(1);  // between checks whether the files have changed
constexpr std::int64_t day_seconds = 86'400;
constexpr std::int64_t warning_days = 30;  // before a certificate expires
// An idle stream keeps the memory of a small output only. A larger one gets room at once, because growing copies it.
constexpr std::size_t small_output = TlsStream::record_max;
constexpr std::size_t large_output = 10 * TlsStream::record_max;

std::vector<X509*> certificates_of_cert(SSL_CTX* context) {
  std::vector<X509*> all{SSL_CTX_get0_certificate(context)};
  if (all.front() == nullptr) return {};
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(context, &chain);
  for (int i = 0; i < sk_X509_num(chain); ++i) all.push_back(sk_X509_value(chain, i));
  return all;
}

// In seconds since 1970.
std::int64_t first_expiry(const std::vector<X509*>& certificates) {
  std::int64_t first = INT64_MAX;
  for (const X509* certificate : certificates) {
    std::tm end{};
    if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) != 1) continue;
    first = std::min<std::int64_t>(first, ::timegm(&end));
  }
  return first;
}

// Connects a node to itself in memory, which shows whether other nodes with the same settings accept its certificates.
// Nodes without names often trust other CAs than their own, so there only the list and the allowed names count.
Result<> check_handshake(const LoadedFiles& loaded, const TlsFiles& files, const TlsRules& rules,
                         bool has_filter = true) {
  if (Result<> current = check_dates(loaded.context.get(), files); !current) return current;
  Handshake of_client{.is_connecting = true, .server = std::nullopt};
  Handshake of_server;
  const Owned<SSL> connecting = new_connection(loaded, files, rules, of_client);
  const Owned<SSL> accepting = new_connection(loaded, files, rules, of_server);
  if (!has_filter) of_client.filter = of_server.filter = std::make_shared<const CertificateFilter>();
  const auto failed = shake_hands_in_memory(connecting.get(), accepting.get());
  if (!failed) return fail(failed);
  if (*failed == nullptr) return {};
  const long verdict = SSL_get_verify_result(*failed);
  if (rules.identity != TlsIdentity::node && verdict != X509_V_ERR_CERT_REVOKED && verdict != X509_V_ERR_CERT_REJECTED)
    return {};
  const bool is_for_connecting = *failed == accepting.get() && loaded.for_connecting != nullptr;
  return fail(Code::bad_request,
              (is_for_connecting ? "tls_connect_cert: " + rules.connect_cert : "tls_cert: " + files.cert) + " " +
                  problem_of_own(*failed, files.ca));
}

// What a context tells its open connections.
struct Revocations {
  std::atomic<std::uint64_t> changes = 0;
  std::mutex mutex;  // guards the filter
  std::shared_ptr<const CertificateFilter> filter;
};

// Changes with the content. The time of a file may stay the same: `cp -p`, rsync and images of containers set it.
std::size_t digest_of(std::initializer_list<std::string> paths) {
  std::string all;
  for (const std::string& path : paths) {
    std::error_code missing;
    if (std::filesystem::is_regular_file(path, missing)) all += read_tls_file({}, path).value_or("");  // not a pipe
    all += '\0';
  }
  return std::hash<std::string>()(all);
}

}  // namespace

// --- the stream ---

struct TlsStream::Impl {
  Handshake handshake;
  bool is_ready = false;
  Owned<SSL> ssl;
  BytesView input;
  Bytes output;
  std::size_t removed = 0;  // from the front of `output`
  std::optional<node::Principal> principal;
  std::uint64_t records = 0;  // written with the current key
  std::shared_ptr<Revocations> revocations;
  std::uint64_t changes_seen = 0;  // of the revocations

  [[nodiscard]] Result<> check_revocations();
};

// The same certificates count as in the handshake (CertificateFilter).
Result<> TlsStream::Impl::check_revocations() {
  const bool names_nodes = handshake.identity == TlsIdentity::node;
  if (!is_ready || changes_seen == revocations->changes || (handshake.is_connecting && !names_nodes)) return {};
  const std::lock_guard lock(revocations->mutex);
  X509* const leaf = SSL_get0_peer_certificate(ssl.get());
  const STACK_OF(X509)* const chain = (names_nodes ? SSL_get0_verified_chain : SSL_get_peer_cert_chain)(ssl.get());
  bool is_revoked = leaf != nullptr && revocations->filter->is_revoked(leaf);
  for (int i = 0; i < sk_X509_num(chain); ++i) is_revoked |= revocations->filter->is_revoked(sk_X509_value(chain, i));
  if (is_revoked) return fail(Code::wrong_owner, refused_here(X509_V_ERR_CERT_REVOKED));
  changes_seen = revocations->changes;
  return {};
}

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

bool TlsStream::is_ready() const { return impl_->is_ready; }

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
    const bool is_for_others = impl_->handshake.is_http && impl_->handshake.identity != TlsIdentity::node;
    return fail(Code::wrong_owner, is_for_others ? without_settings(problem.text) : problem.text);
  }
  if (!is_ready() && SSL_is_init_finished(ssl) == 1) {
    impl_->is_ready = true;
    X509* const certificate = SSL_get0_peer_certificate(ssl);
    const bool names_nodes = impl_->handshake.identity == TlsIdentity::node;
    if (certificate != nullptr && (names_nodes || impl_->handshake.is_http)) {
      impl_->principal = principal_of(certificate);
      impl_->principal->may_be_host = impl_->principal->may_be_host && names_nodes;
    }
  }
  if (const Result<> valid = impl_->check_revocations(); !valid) return fail(valid);
  return static_cast<std::size_t>(std::max(size, 0));
}

Result<> TlsStream::write(BytesView plain) {
  CHECK(is_ready() && !plain.empty() && plain.size() <= record_max, "the handshake must be complete");
  if (Result<> valid = impl_->check_revocations(); !valid) return valid;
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

std::optional<std::vector<std::string>> TlsStream::names_to_resolve(const std::string& ip) const {
  X509* const certificate = SSL_get0_peer_certificate(impl_->ssl.get());
  if (impl_->handshake.identity != TlsIdentity::address || impl_->handshake.is_http || certificate == nullptr) {
    return std::nullopt;
  }
  return names_to_confirm(go_names_of(certificate), ip);
}

std::string_view TlsStream::protocol() const {
  const unsigned char* name = nullptr;
  unsigned int size = 0;
  SSL_get0_alpn_selected(impl_->ssl.get(), &name, &size);
  return {reinterpret_cast<const char*>(name), size};
}

// --- the certificates ---

struct TlsContext::Impl {
  Impl(TlsFiles its_files, std::string its_name, LogSink its_log_sink, TlsRules its_rules)
      : files(std::move(its_files)),
        rules(std::move(its_rules)),
        is_of_node(!its_name.empty()),
        name(rules.identity == TlsIdentity::node ? std::move(its_name) : ""),
        log_sink(std::move(its_log_sink)) {}
  void refresh(Instant now);
  void refresh_revocations();
  [[nodiscard]] std::size_t digest_of_certificates() const {
    return digest_of({files.cert, files.key, files.ca, rules.connect_cert, rules.connect_key});
  }
  void use(LoadedFiles loaded);
  void warn_of_expiry();
  [[nodiscard]] Result<LoadedFiles> load_changed() const;
  void say(LogLevel level, const std::string& text) const {
    if (log_sink) log_sink(level, text);
  }

  TlsFiles files;  // constant after load(), like the rules
  TlsRules rules;
  const bool is_of_node;   // other nodes see the certificate
  const std::string name;  // empty: the certificate need not name a node
  const LogSink log_sink;
  std::mutex mutex;  // guards the members below
  Instant checked_at;
  std::size_t digest = 0;  // of the files in use
  std::string refusal;     // why the present files are not in use, as logged
  LoadedFiles in_use;
  std::size_t digest_of_list = 0;  // as it was read last
  const std::shared_ptr<Revocations> revocations = std::make_shared<Revocations>();
  std::vector<Expiry> expiries;
  std::int64_t warned_at = 0;  // seconds since 1970
};

void TlsContext::Impl::use(LoadedFiles loaded) {
  in_use = std::move(loaded);
  SSL_CTX* const context = in_use.context.get();
  expiries = {{"tls_cert", first_expiry(certificates_of_cert(context))}};
  if (has_file_of_ca(files, rules)) expiries.push_back({"tls_ca", first_expiry(certificates_of_ca(context))});
  if (in_use.for_connecting != nullptr) {
    expiries.push_back({"tls_connect_cert", first_expiry(certificates_of_cert(in_use.for_connecting.get()))});
  }
  warned_at = 0;
}

void TlsContext::Impl::warn_of_expiry() {
  const std::int64_t now = std::time(nullptr);
  if (now - warned_at < day_seconds) return;
  for (const auto& [setting, at] : expiries) {
    if (at - now >= warning_days * day_seconds) continue;
    warned_at = now;
    const std::time_t end = at;
    std::tm parts{};
    std::array<char, 32> date{};
    std::strftime(date.data(), date.size(), "%Y-%m-%dT%H:%M:%SZ", ::gmtime_r(&end, &parts));
    const std::string& file = setting == "tls_ca" ? files.ca : setting == "tls_cert" ? files.cert : rules.connect_cert;
    say(LogLevel::warning, setting + ": a certificate in " + file +
                               (at < now ? " expired at " : " expires at ") + date.data() +
                               "; renew it, because connections that need it fail from then on");
  }
}

// Refuses what the other side would refuse. At the start such files are accepted, because there are no better ones, and
// the node can then use new ones without a restart.
Result<LoadedFiles> TlsContext::Impl::load_changed() const {
  auto changed = load_all(files, name, rules);
  if (!changed) return changed;
  if (const Result<> current = check_dates(changed->context.get(), files); !current) return fail(current);
  if (!is_of_node) return changed;
  // The filter may refuse the present certificate too, for example because it allows only the other nodes.
  for (const bool has_filter : {false, true}) {
    const Result<> accepted = check_handshake(*changed, files, rules, has_filter);
    if (!accepted && check_handshake(in_use, files, rules, has_filter)) return fail(accepted);
  }
  return changed;
}

void TlsContext::Impl::refresh_revocations() {
  const std::size_t found = digest_of({rules.crl});
  const bool was_in_doubt = in_use.filter->is_in_doubt();
  if (std::exchange(digest_of_list, found) == found && !was_in_doubt) return;
  auto filter = CertificateFilter::load(rules);
  if (!filter && was_in_doubt) return;
  filter ? say(LogLevel::info, "tls_crl: " + rules.crl + " has changed, and is in force")
         : say(LogLevel::error, "new connections are refused until this is mended: " + filter.error().text);
  in_use.filter = std::make_shared<const CertificateFilter>(filter ? std::move(*filter) : in_use.filter->in_doubt());
  const std::lock_guard lock(revocations->mutex);
  revocations->filter = in_use.filter;
  ++revocations->changes;
}

void TlsContext::Impl::refresh(Instant now) {
  const bool is_due = checked_at == Instant{} || now - checked_at >= check_interval;
  if (is_due || in_use.filter->is_in_doubt()) refresh_revocations();  // it may only have been half written
  if (!is_due) return;
  checked_at = now;
  const std::size_t found = digest_of_certificates();
  if (found == digest) return refusal.clear();
  // Refused files are tried again, because a certificate may only be too early for this clock.
  auto changed = load_changed();
  if (!changed) {
    if (std::exchange(refusal, changed.error().text) == changed.error().text) return;
    return say(LogLevel::error, "cannot use the changed certificates, so the previous ones stay in use: " + refusal);
  }
  digest = found;
  refusal.clear();
  use(std::move(*changed));
  say(LogLevel::info, "the certificates have changed; new connections use them");
}

TlsContext::TlsContext(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
TlsContext::~TlsContext() = default;

Result<std::shared_ptr<TlsContext>> TlsContext::load(TlsFiles files, std::string name, LogSink log_sink,
                                                     TlsRules rules) {
  if (!files.is_on()) return nullptr;
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);  // a program may exit while the threads of its node use it
  auto impl = std::make_unique<Impl>(std::move(files), std::move(name), std::move(log_sink), std::move(rules));
  impl->digest = impl->digest_of_certificates();
  impl->digest_of_list = digest_of({impl->rules.crl});
  auto loaded = load_all(impl->files, impl->name, impl->rules);
  if (!loaded) return fail(loaded);
  impl->use(std::move(*loaded));
  const Result<> accepted = impl->name.empty() ? Result<>() : check_handshake(impl->in_use, impl->files, impl->rules);
  if (!accepted) impl->say(LogLevel::error, "other nodes will refuse this one: " + accepted.error().text);
  node::make_absolute({&impl->files.cert, &impl->files.key});
  node::make_absolute({&impl->rules.connect_cert, &impl->rules.connect_key, &impl->rules.crl});
  if (impl->files.ca != "system") node::make_absolute({&impl->files.ca});
  return std::shared_ptr<TlsContext>(new TlsContext(std::move(impl)));
}

Result<> TlsContext::check(const TlsFiles& files, const std::string& name, const TlsRules& rules) {
  if (!files.is_on()) return {};
  const bool names_nodes = rules.identity == TlsIdentity::node;
  const auto loaded = load_all(files, names_nodes ? name : "", rules);
  if (!loaded) return fail(loaded);
  return names_nodes ? check_handshake(*loaded, files, rules) : check_dates(loaded->context.get(), files);
}

bool TlsContext::names_nodes() const { return impl_->rules.identity == TlsIdentity::node; }

void TlsContext::look_at_files(Instant now) {
  const std::lock_guard lock(impl_->mutex);
  impl_->refresh(now);
  impl_->warn_of_expiry();
}

std::vector<TlsContext::Expiry> TlsContext::expiries() const {
  const std::lock_guard lock(impl_->mutex);
  return impl_->expiries;
}

bool TlsContext::is_valid_for(const std::string& host) const {
  const std::lock_guard lock(impl_->mutex);
  X509* const own = SSL_CTX_get0_certificate(impl_->in_use.context.get());
  return names_nodes() ? is_certificate_for(own, host) : has_host(go_names_of(own), host);
}

Result<std::unique_ptr<TlsStream>> TlsContext::begin(bool is_connecting, Instant now, bool is_http,
                                                     const std::string& server) {
  auto stream = std::make_unique<TlsStream::Impl>();
  {
    const std::lock_guard lock(impl_->mutex);
    impl_->refresh(now);
    stream->revocations = impl_->revocations;
    stream->changes_seen = impl_->revocations->changes;
    stream->handshake = {.is_connecting = is_connecting, .is_http = is_http, .server = server};
    stream->ssl = new_connection(impl_->in_use, impl_->files, impl_->rules, stream->handshake);
  }
  SSL* const ssl = stream->ssl.get();
  if (ssl == nullptr) return fail(Code::io, "cannot start TLS: OpenSSL has no memory");
  BIO* const bio = make_bio(*stream);
  SSL_set_bio(ssl, bio, bio);
  if (is_connecting) {
    SSL_set_connect_state(ssl);
    SSL_do_handshake(ssl);  // writes the first message
  } else {
    SSL_set_accept_state(ssl);
  }
  return std::make_unique<TlsStream>(std::move(stream));
}

void watch_files(node::Loop& loop, std::shared_ptr<TlsContext> tls) {
  tls->look_at_files(loop.now());
  loop.wake_at(loop.now() + check_interval, [&loop, tls = std::move(tls)] { watch_files(loop, tls); });
}

}  // namespace zraft::net
