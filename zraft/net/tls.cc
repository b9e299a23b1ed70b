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
#include <ctime>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <optional>
#include <sstream>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/net/tls_errors.h"
#include "zraft/net/tls_rules.h"

namespace zraft::net {
namespace {

constexpr Duration check_interval = Duration::seconds(1);  // between checks whether the files have changed
constexpr std::int64_t day_seconds = 86'400;
constexpr std::int64_t warning_days = 30;  // before a certificate expires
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

using TlsIdentity = TlsRules::Identity;

// What the callbacks of OpenSSL know of a connection.
struct Handshake {
  std::shared_ptr<const CertificateFilter> filter;
  TlsIdentity identity = TlsIdentity::node;
  bool is_http = false;
};

// Null: the node connects to itself.
const Handshake* handshake_of(const SSL* ssl) { return static_cast<const Handshake*>(SSL_get_app_data(ssl)); }

// OpenSSL calls this for each certificate of the chain.
int apply_filter(int is_trusted, X509_STORE_CTX* chain) {
  const Handshake* const handshake =
      handshake_of(static_cast<SSL*>(X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx())));
  if (is_trusted != 1 || handshake == nullptr) return is_trusted;
  const int verdict =
      handshake->filter->judge(X509_STORE_CTX_get_current_cert(chain), X509_STORE_CTX_get_error_depth(chain) == 0);
  if (verdict != X509_V_OK) X509_STORE_CTX_set_error(chain, verdict);
  return verdict == X509_V_OK ? 1 : 0;
}

node::Principal principal_of(X509* certificate) {
  node::Principal principal;
  principal.common_name = common_name_of(certificate);
  principal.may_be_host = X509_check_purpose(certificate, X509_PURPOSE_SSL_SERVER, 0) == 1;
  const Owned<GENERAL_NAMES> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; names != nullptr && i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_DNS || ASN1_STRING_length(name->d.dNSName) == 0) continue;  // cfssl makes empty ones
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
  if (handshake_of(ssl) == nullptr || !handshake_of(ssl)->is_http) return SSL_TLSEXT_ERR_NOACK;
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
  const std::string has = self.names.empty() ? " has no DNS name" : " is for " + text_of(self);
  return fail(Code::bad_request, "tls_cert: " + file + has + ", and this node is " + name +
                                     "; use a certificate with the DNS name " + name);
}

std::vector<X509*> certificates_of_ca(SSL_CTX* context) {
  const STACK_OF(X509_OBJECT)* const trusted = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
  std::vector<X509*> all;
  for (int i = 0; i < sk_X509_OBJECT_num(trusted); ++i) {
    // Null: a list of revoked certificates.
    if (X509* const certificate = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(trusted, i))) all.push_back(certificate);
  }
  return all;
}

std::vector<X509*> certificates_of_cert(SSL_CTX* context) {
  std::vector<X509*> all{SSL_CTX_get0_certificate(context)};
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(context, &chain);
  for (int i = 0; i < sk_X509_num(chain); ++i) all.push_back(sk_X509_value(chain, i));
  return all;
}

// Whether OpenSSL can trust a certificate of another process because of those in tls_ca.
bool can_verify(SSL_CTX* context) {
  return std::ranges::any_of(certificates_of_ca(context), [own = SSL_CTX_get0_certificate(context)](X509* one) {
    return X509_check_ca(one) != 0 || X509_self_signed(one, 0) == 1 || X509_cmp(one, own) != 0;
  });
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

bool has_file_of_ca(const TlsFiles& files, const TlsRules& rules) {
  return rules.identity == TlsIdentity::node || (!files.ca.empty() && files.ca != "system");
}

Result<> load_authorities(SSL_CTX* context, const TlsFiles& files, const TlsRules& rules) {
  if (!has_file_of_ca(files, rules)) {
    SSL_CTX_set_default_verify_paths(context);
    return {};
  }
  if (Result<> readable = check_readable("tls_ca", files.ca); !readable) return readable;
  if (SSL_CTX_load_verify_file(context, files.ca.c_str()) != 1) {
    return fail(Code::bad_request, "tls_ca: " + files.ca + " has no certificate in PEM format");
  }
  if (rules.identity != TlsIdentity::node || can_verify(context)) return {};
  return fail(Code::bad_request, "tls_ca: " + files.ca + " is not the certificate of a CA; use that of the CA, ca.crt");
}

Result<Owned<SSL_CTX>> load_files(const TlsFiles& files, const std::string& name, const TlsRules& rules) {
  for (const auto& [setting, path] : {std::pair("tls_cert", files.cert), {"tls_key", files.key}}) {
    if (const Result<> readable = check_readable(setting, path); !readable) return fail(readable);
  }
  Owned<SSL_CTX> context(SSL_CTX_new(TLS_method()));
  SSL_CTX* const raw = context.get();
  if (raw == nullptr) return fail(Code::io, "cannot start TLS: OpenSSL has no memory");
  if (const Result<> known = set_versions_and_ciphers(raw, rules); !known) return fail(known);
  SSL_CTX_set_verify(raw, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, apply_filter);
  // Each certificate in tls_ca is trusted, also that of an intermediate CA without its root.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(raw), X509_V_FLAG_PARTIAL_CHAIN);
  SSL_CTX_set_mode(raw, SSL_MODE_RELEASE_BUFFERS);  // idle connections use little memory
  SSL_CTX_set_session_cache_mode(raw, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(raw, 0);
  SSL_CTX_set_alpn_select_cb(raw, choose_protocol, nullptr);
  // Without this, OpenSSL would ask for the password on the terminal.
  SSL_CTX_set_default_passwd_cb(raw, [](char*, int, int, void*) { return 0; });
  ERR_clear_error();
  if (SSL_CTX_use_certificate_chain_file(raw, files.cert.c_str()) != 1) {
    const unsigned long error = ERR_peek_last_error();
    const char* const reason = ERR_reason_error_string(error);
    if (const int code = ERR_GET_REASON(error); reason != nullptr && ERR_GET_LIB(error) == ERR_LIB_SSL &&
                                                (code == SSL_R_EE_KEY_TOO_SMALL || code == SSL_R_CA_KEY_TOO_SMALL ||
                                                 code == SSL_R_CA_MD_TOO_WEAK)) {
      return fail(Code::bad_request, "tls_cert: " + files.cert + " is too weak (" + reason +
                                         "); use RSA with 2048 bits or more, or P-256, and SHA-256");
    }
    return fail(Code::bad_request, "tls_cert: " + files.cert + " has no certificate in PEM format");
  }
  // OpenSSL keeps a pair for each type of key. So it takes a key of another type, which then has no certificate.
  if (SSL_CTX_use_PrivateKey_file(raw, files.key.c_str(), SSL_FILETYPE_PEM) != 1 ||
      SSL_CTX_check_private_key(raw) != 1) {
    return fail(Code::bad_request, "tls_key: " + files.key + " must have the private key of the certificate in " +
                                       files.cert + ", in PEM format and without a password");
  }
  if (const Result<> loaded = load_authorities(raw, files, rules); !loaded) return fail(loaded);
  if (name.empty()) return context;
  if (const Result<> good = check_name(raw, files.cert, name); !good) return fail(good);
  return context;
}

struct LoadedFiles {
  Owned<SSL_CTX> context;
  Owned<SSL_CTX> for_connecting;  // null: `context`
  std::shared_ptr<const CertificateFilter> filter;
};

Result<LoadedFiles> load_all(const TlsFiles& files, const std::string& name, const TlsRules& rules) {
  if (files.ca.empty() && !(rules.crl.empty() && rules.allowed_names.empty() && rules.allowed_hosts.empty())) {
    return fail(Code::bad_request, "tls_ca is missing; revoked certificates and allowed names need a CA");
  }
  auto context = load_files(files, name, rules);
  if (!context) return fail(context);
  auto filter = CertificateFilter::load(rules);
  if (!filter) return fail(filter);
  LoadedFiles loaded{.context = std::move(*context),
                     .for_connecting = nullptr,
                     .filter = std::make_shared<const CertificateFilter>(std::move(*filter))};
  if (rules.connect_cert.empty() && rules.connect_key.empty()) return loaded;
  context = load_files({.cert = rules.connect_cert, .key = rules.connect_key, .ca = files.ca}, name, rules);
  if (!context) return fail(context.error().code, "tls_connect_cert and tls_connect_key: " + context.error().text);
  loaded.for_connecting = std::move(*context);
  return loaded;
}

Result<> check_dates(SSL_CTX* context, const TlsFiles& files) {
  const X509* const own = SSL_CTX_get0_certificate(context);
  if (X509_cmp_current_time(X509_get0_notAfter(own)) < 0) {
    return fail(Code::bad_request, "tls_cert: " + files.cert + " has expired; create a new certificate");
  }
  if (X509_cmp_current_time(X509_get0_notBefore(own)) <= 0) return {};
  return fail(Code::bad_request, "tls_cert: " + files.cert + " is not valid yet; check the clocks");
}

// Connects a node to itself in memory, which shows whether other nodes with the same CA accept its certificate.
Result<> check_handshake(SSL_CTX* context, const TlsFiles& files) {
  if (Result<> current = check_dates(context, files); !current) return current;
  const std::array<Owned<SSL>, 2> sides{Owned<SSL>(SSL_new(context)), Owned<SSL>(SSL_new(context))};
  std::array<BIO*, 2> ends{};
  if (sides[0] == nullptr || sides[1] == nullptr || BIO_new_bio_pair(&ends[0], 0, &ends[1], 0) != 1) {
    return fail(Code::io, "cannot start TLS: OpenSSL has no memory");
  }
  for (const std::size_t side : {0U, 1U}) SSL_set_bio(sides[side].get(), ends[side], ends[side]);
  SSL_set_connect_state(sides[0].get());
  SSL_set_accept_state(sides[1].get());
  constexpr std::size_t turns_max = 64;  // a long chain of certificates needs several
  for (std::size_t turn = 0; turn < turns_max && SSL_is_init_finished(sides[1].get()) != 1; ++turn) {
    SSL* const ssl = sides[turn % 2].get();
    ERR_clear_error();
    const int error = SSL_get_error(ssl, SSL_do_handshake(ssl));
    if (error == SSL_ERROR_NONE || error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) continue;
    return fail(Code::bad_request, "tls_cert: " + files.cert + " " + problem_of_own(ssl, files.ca));
  }
  return {};
}

// Changes with the content. The time of a file may stay the same: `cp -p`, rsync and images of containers set it.
std::size_t digest_of(const TlsFiles& files, const TlsRules& rules) {
  std::ostringstream all;
  for (const std::string& path : {files.cert, files.key, files.ca, rules.connect_cert, rules.connect_key, rules.crl}) {
    std::error_code missing;
    if (std::filesystem::is_regular_file(path, missing)) all << std::ifstream(path).rdbuf();  // a pipe has one reader
    all.clear();
    all << '\0';
  }
  return std::hash<std::string>()(all.str());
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
    return fail(Code::wrong_owner, problem.text);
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

// As in etcd, a certificate without any DNS name or IP address is valid from everywhere.
std::optional<std::vector<std::string>> TlsStream::names_to_resolve(const std::string& ip) const {
  X509* const certificate = SSL_get0_peer_certificate(impl_->ssl.get());
  if (impl_->handshake.identity != TlsIdentity::address || impl_->handshake.is_http || certificate == nullptr ||
      is_certificate_for(certificate, ip)) {
    return std::nullopt;
  }
  std::vector<std::string> names = principal_of(certificate).names;
  if (names.empty() && !has_ip_addresses(certificate)) return std::nullopt;
  return names;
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
        name(rules.identity == TlsIdentity::node ? std::move(its_name) : ""),
        log_sink(std::move(its_log_sink)) {}
  void refresh(Instant now);
  void use(LoadedFiles loaded);
  void warn_of_expiry();
  [[nodiscard]] Result<LoadedFiles> load_changed() const;
  void say(LogLevel level, const std::string& text) const {
    if (log_sink) log_sink(level, text);
  }

  const TlsFiles files;
  const TlsRules rules;
  const std::string name;  // empty: the certificate need not name a node
  const LogSink log_sink;
  std::mutex mutex;  // guards the members below
  Instant checked_at;
  std::size_t digest = 0;  // of the files in use
  std::string refusal;     // why the present files are not in use, as logged
  LoadedFiles in_use;
  std::vector<Expiry> expiries;
  std::int64_t warned_at = 0;  // seconds since 1970
};

void TlsContext::Impl::use(LoadedFiles loaded) {
  in_use = std::move(loaded);
  SSL_CTX* const context = in_use.context.get();
  expiries = {{"tls_cert", first_expiry(certificates_of_cert(context))}};
  if (has_file_of_ca(files, rules)) expiries.push_back({"tls_ca", first_expiry(certificates_of_ca(context))});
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
    say(LogLevel::warning, setting + ": a certificate in " + (setting == "tls_ca" ? files.ca : files.cert) +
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
  if (name.empty()) return changed;
  const Result<> accepted = check_handshake(changed->context.get(), files);
  if (!accepted && check_handshake(in_use.context.get(), files)) return fail(accepted);
  return changed;
}

void TlsContext::Impl::refresh(Instant now) {
  if (checked_at != Instant{} && now - checked_at < check_interval) return;
  checked_at = now;
  const std::size_t found = digest_of(files, rules);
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
  auto impl = std::make_unique<Impl>(std::move(files), std::move(name), std::move(log_sink), std::move(rules));
  impl->digest = digest_of(impl->files, impl->rules);
  auto loaded = load_all(impl->files, impl->name, impl->rules);
  if (!loaded) return fail(loaded);
  impl->use(std::move(*loaded));
  const Result<> accepted = impl->name.empty() ? Result<>() : check_handshake(impl->in_use.context.get(), impl->files);
  if (!accepted) impl->say(LogLevel::error, "other nodes will refuse this one: " + accepted.error().text);
  return std::shared_ptr<TlsContext>(new TlsContext(std::move(impl)));
}

Result<> TlsContext::check(const TlsFiles& files, const std::string& name, const TlsRules& rules) {
  if (!files.is_on()) return {};
  const bool names_nodes = rules.identity == TlsIdentity::node;
  const auto loaded = load_all(files, names_nodes ? name : "", rules);
  if (!loaded) return fail(loaded);
  return names_nodes ? check_handshake(loaded->context.get(), files) : check_dates(loaded->context.get(), files);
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
  return is_certificate_for(SSL_CTX_get0_certificate(impl_->in_use.context.get()), host);
}

Result<std::unique_ptr<TlsStream>> TlsContext::begin(bool is_connecting, Instant now, bool is_http,
                                                     const std::string& server) {
  auto stream = std::make_unique<TlsStream::Impl>();
  {
    const std::lock_guard lock(impl_->mutex);
    impl_->refresh(now);
    const LoadedFiles& files = impl_->in_use;
    stream->ssl.reset(SSL_new((is_connecting && files.for_connecting ? files.for_connecting : files.context).get()));
    stream->handshake = {.filter = files.filter, .identity = impl_->rules.identity, .is_http = is_http};
  }
  SSL* const ssl = stream->ssl.get();
  if (ssl == nullptr) return fail(Code::io, "cannot start TLS: OpenSSL has no memory");
  BIO* const bio = make_bio(*stream);
  SSL_set_bio(ssl, bio, bio);
  if (is_http && is_connecting) {
    SSL_set_alpn_protos(ssl, reinterpret_cast<const unsigned char*>(http_protocols.data()),
                        static_cast<unsigned int>(http_protocols.size()));
  }
  SSL_set_app_data(ssl, &stream->handshake);
  if (!names_nodes() && is_connecting) expect_server(ssl, server);
  if (!names_nodes() && (is_connecting ? impl_->rules.trusts_any_server : impl_->files.ca.empty())) {
    SSL_set_verify(ssl, SSL_VERIFY_NONE, nullptr);
  }
  if (is_connecting) {
    SSL_set_connect_state(ssl);
    SSL_do_handshake(ssl);  // writes the first message
  } else {
    SSL_set_accept_state(ssl);
  }
  return std::make_unique<TlsStream>(std::move(stream));
}

}  // namespace zraft::net
