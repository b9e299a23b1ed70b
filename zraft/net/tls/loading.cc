// SPDX-License-Identifier: Apache-2.0
//
// See loading.h.
#include "zraft/net/tls/loading.h"

#include <openssl/err.h>

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "zraft/net/tls/go_chain.h"
#include "zraft/net/tls/go_files.h"
#include "zraft/net/tls/pem.h"

namespace zraft::net {
namespace {

const Handshake* handshake_of(const SSL* ssl) { return static_cast<const Handshake*>(SSL_get_app_data(ssl)); }

// OpenSSL calls this for each certificate of the chain.
int apply_filter(int is_trusted, X509_STORE_CTX* chain) {
  const Handshake* const handshake =
      handshake_of(static_cast<SSL*>(X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx())));
  if (is_trusted != 1) return is_trusted;
  const int verdict =
      handshake->filter->judge(X509_STORE_CTX_get_current_cert(chain), X509_STORE_CTX_get_error_depth(chain) == 0);
  if (verdict != X509_V_OK) X509_STORE_CTX_set_error(chain, verdict);
  return verdict == X509_V_OK ? 1 : 0;
}

// The callback that replaces OpenSSL's certificate verification with the rules of etcd.
int verify_as_etcd(X509_STORE_CTX* chain, void* /*unused*/) {
  const auto* const ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx()));
  ERR_set_mark();
  const int verdict = judge_as_etcd(chain, *handshake_of(ssl));
  // Drops the OpenSSL errors from chains that were tried and rejected, because they would end the connection.
  ERR_pop_to_mark();
  X509_STORE_CTX_set_error(chain, verdict);
  return verdict == X509_V_OK ? 1 : 0;
}

// The ALPN list: each protocol name follows its length.
constexpr std::string_view http_protocols = "\x02h2\x08http/1.1";

// The ALPN callback: chooses the first of `http_protocols` that the client offers. A connection that carries zraft's
// frames instead of HTTP ignores the offer.
int choose_protocol(SSL* ssl, const unsigned char** chosen, unsigned char* chosen_size, const unsigned char* offered,
                    unsigned int offered_size, void* /*unused*/) {
  if (!handshake_of(ssl)->is_http) return SSL_TLSEXT_ERR_NOACK;
  unsigned char* found = nullptr;
  const int result =
      SSL_select_next_proto(&found, chosen_size, reinterpret_cast<const unsigned char*>(http_protocols.data()),
                            static_cast<unsigned int>(http_protocols.size()), offered, offered_size);
  *chosen = found;
  return result == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

// Skips blocks of other types, such as a key in the same file.
Result<std::vector<Owned<X509>>> certificates_in(const std::string& setting, const std::string& path) {
  const auto blocks = read_pem(setting, path);
  if (!blocks) return fail(blocks);
  std::vector<Owned<X509>> all;
  for (const PemBlock& block : *blocks) {
    if (!block.type.ends_with("CERTIFICATE")) continue;
    const unsigned char* bytes = block.der.data();
    const auto decode = block.type.starts_with("TRUSTED") ? d2i_X509_AUX : d2i_X509;
    if (all.emplace_back(decode(nullptr, &bytes, static_cast<long>(block.der.size()))) != nullptr) continue;
    return fail(Code::bad_request,
                setting + ": certificate " + std::to_string(all.size()) + " in " + path + " is damaged; copy it again");
  }
  if (all.empty()) return fail(Code::bad_request, setting + ": " + path + " has no certificate in PEM format");
  return all;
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

// True if the file `tls_ca` can verify the certificate of some other process. False if the file has only this process's
// own certificate, and that certificate is neither a CA nor self-signed.
bool can_verify(SSL_CTX* context) {
  return std::ranges::any_of(certificates_of_ca(context), [own = SSL_CTX_get0_certificate(context)](X509* one) {
    return X509_check_ca(one) != 0 || X509_self_signed(one, 0) == 1 || X509_cmp(one, own) != 0;
  });
}

Result<> load_authorities(SSL_CTX* context, const TlsFiles& files, const TlsRules& rules) {
  if (!has_file_of_ca(files, rules)) {
    load_system_authorities_as_go(context);
    return {};
  }
  if (rules.identity != TlsIdentity::node) return load_authorities_as_go(context, files.ca);
  const auto authorities = certificates_in("tls_ca", files.ca);
  if (!authorities) return fail(authorities);
  for (const Owned<X509>& one : *authorities) X509_STORE_add_cert(SSL_CTX_get_cert_store(context), one.get());
  if (can_verify(context)) return {};
  return fail(Code::bad_request, "tls_ca: " + files.ca + " is not the certificate of a CA; use that of the CA, ca.crt");
}

Result<> load_pair(SSL_CTX* context, const TlsFiles& files) {
  const auto chain = certificates_in("tls_cert", files.cert);
  if (!chain) return fail(chain);
  for (const Owned<X509>& one : *chain) {
    const bool is_first = one == chain->front();
    if ((is_first ? SSL_CTX_use_certificate(context, one.get()) : SSL_CTX_add1_chain_cert(context, one.get())) == 1)
      continue;
    const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
    return fail(Code::bad_request, "tls_cert: " + files.cert + " is too weak (" +
                                       (reason == nullptr ? "or unusual" : reason) +
                                       "); use RSA with 2048 bits or more, or P-256, and SHA-256");
  }
  return load_key(context, files.cert, files.key);
}

Result<Owned<SSL_CTX>> load_files(const TlsFiles& files, const std::string& name, const TlsRules& rules) {
  auto context = new_context(rules);
  if (!context) return context;
  SSL_CTX* const raw = context->get();
  ERR_clear_error();
  // A client of servers with self-signed certificates needs no certificate itself, because such servers request none.
  if (rules.trusts_any_server && files.cert.empty() && files.key.empty()) return context;
  Result<> good =
      rules.identity == TlsIdentity::node ? load_pair(raw, files) : load_pair_as_go(raw, files.cert, files.key);
  if (good) good = load_authorities(raw, files, rules);
  if (good && !name.empty()) good = check_name(raw, files.cert, name);
  if (!good) return fail(good);
  return context;
}

}  // namespace

Result<Owned<SSL_CTX>> new_context(const TlsRules& rules) {
  Owned<SSL_CTX> context(SSL_CTX_new(TLS_method()));
  SSL_CTX* const raw = context.get();
  if (raw == nullptr) return fail(Code::io, "cannot start TLS: OpenSSL has no memory");
  if (const Result<> known = set_versions_and_ciphers(raw, rules); !known) return fail(known);
  SSL_CTX_set_verify(raw, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, apply_filter);
  // Trust every certificate in tls_ca, even an intermediate CA whose root is not there.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(raw), X509_V_FLAG_PARTIAL_CHAIN);
  SSL_CTX_set_mode(raw, SSL_MODE_RELEASE_BUFFERS);  // frees the buffers of idle connections
  SSL_CTX_set_session_cache_mode(raw, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(raw, 0);
  SSL_CTX_set_alpn_select_cb(raw, choose_protocol, nullptr);
  if (rules.identity == TlsIdentity::node) return context;
  use_algorithms_of_go(raw);
  if (!rules.completes_chain) SSL_CTX_set_mode(raw, SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_cert_verify_callback(raw, verify_as_etcd, nullptr);
  return context;
}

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
  if (!context) {
    std::string text = context.error().text;
    if (text.starts_with("tls_cert") || text.starts_with("tls_key")) text.insert(text.find('_'), "_connect");
    return fail(context.error().code, text);
  }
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

Owned<SSL> new_connection(const LoadedFiles& loaded, const TlsFiles& files, const TlsRules& rules,
                          Handshake& handshake) {
  const bool is_connecting = handshake.is_connecting;
  Owned<SSL> ssl(SSL_new((is_connecting && loaded.for_connecting ? loaded.for_connecting : loaded.context).get()));
  if (ssl == nullptr) return nullptr;
  handshake.filter = loaded.filter;
  handshake.identity = rules.identity;
  SSL_set_app_data(ssl.get(), &handshake);
  if (handshake.is_http && is_connecting) {
    SSL_set_alpn_protos(ssl.get(), reinterpret_cast<const unsigned char*>(http_protocols.data()),
                        static_cast<unsigned int>(http_protocols.size()));
  }
  if (rules.identity == TlsIdentity::node) return ssl;
  if (is_connecting && handshake.server) name_server(ssl.get(), *handshake.server);
  if (is_connecting ? rules.trusts_any_server : files.ca.empty()) SSL_set_verify(ssl.get(), SSL_VERIFY_NONE, nullptr);
  return ssl;
}

int judge_as_etcd(X509_STORE_CTX* chain, const Handshake& handshake) {
  constexpr int rsa_bits_max = 8192;  // a longer key takes too long to verify
  const STACK_OF(X509)* const all = X509_STORE_CTX_get0_untrusted(chain);
  std::vector<GoCertificate> sent;
  for (int i = 0; i < sk_X509_num(all); ++i) {
    auto read = read_as_go(sk_X509_value(all, i));
    if (!read) return X509_V_ERR_INVALID_EXTENSION;
    const EVP_PKEY* const key = X509_get0_pubkey(read->x509);
    if (key != nullptr && EVP_PKEY_get_bits(key) > rsa_bits_max) return X509_V_ERR_INVALID_EXTENSION;
    sent.push_back(std::move(*read));
  }
  if (sent.empty()) return X509_V_ERR_UNSPECIFIED;
  const GoCertificate& leaf = sent.front();
  hide_extensions(leaf.x509);
  if (!is_usable_by_go(X509_get0_pubkey(leaf.x509))) return X509_V_ERR_EE_KEY_TOO_SMALL;
  const CertificateRole role = handshake.is_connecting ? CertificateRole::server : CertificateRole::client;
  if (const int verdict = verify_as_go(sent, chain, role); verdict != X509_V_OK) return verdict;
  if (handshake.is_connecting && handshake.server && !has_host(leaf.names, *handshake.server)) {
    return X509_V_ERR_HOSTNAME_MISMATCH;
  }
  return handshake.filter->judge_as_etcd(sent, role);
}

Result<SSL*> shake_hands_in_memory(SSL* connecting, SSL* accepting) {
  const std::array<SSL*, 2> sides{connecting, accepting};
  std::array<BIO*, 2> ends{};
  if (connecting == nullptr || accepting == nullptr || BIO_new_bio_pair(&ends[0], 0, &ends[1], 0) != 1) {
    return fail(Code::io, "cannot start TLS: OpenSSL has no memory");
  }
  for (const std::size_t side : {0U, 1U}) SSL_set_bio(sides[side], ends[side], ends[side]);
  SSL_set_connect_state(connecting);
  SSL_set_accept_state(accepting);
  // The two sides call SSL_do_handshake() in turns. A long certificate chain needs several turns.
  constexpr std::size_t turns_max = 64;
  for (std::size_t turn = 0; turn < turns_max && SSL_is_init_finished(accepting) != 1; ++turn) {
    SSL* const ssl = sides[turn % 2];
    ERR_clear_error();
    const int error = SSL_get_error(ssl, SSL_do_handshake(ssl));
    if (error != SSL_ERROR_NONE && error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE) return ssl;
  }
  return nullptr;
}

bool has_file_of_ca(const TlsFiles& files, const TlsRules& rules) {
  return rules.identity == TlsIdentity::node || (!files.ca.empty() && files.ca != "system");
}

std::vector<X509*> certificates_of_ca(SSL_CTX* context) {
  const STACK_OF(X509_OBJECT)* const trusted = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
  std::vector<X509*> all;
  for (int i = 0; i < sk_X509_OBJECT_num(trusted); ++i) {
    // Skips revocation lists, for which X509_OBJECT_get0_X509() returns null.
    if (X509* const certificate = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(trusted, i))) all.push_back(certificate);
  }
  return all;
}

node::Principal principal_of(X509* certificate) {
  node::Principal principal;
  principal.common_name = common_name_of(certificate);
  principal.may_be_host = X509_check_purpose(certificate, X509_PURPOSE_SSL_SERVER, 0) == 1;
  const Owned<GENERAL_NAMES> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; names != nullptr && i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_DNS || ASN1_STRING_length(name->d.dNSName) == 0) continue;  // cfssl creates empty DNS names
    principal.names.emplace_back(reinterpret_cast<const char*>(ASN1_STRING_get0_data(name->d.dNSName)),
                                 static_cast<std::size_t>(ASN1_STRING_length(name->d.dNSName)));
  }
  return principal;
}

}  // namespace zraft::net
