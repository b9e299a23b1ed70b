// SPDX-License-Identifier: Apache-2.0
//
// See tls_rules.h.
#include "zraft/net/tls_rules.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>
#include <string_view>

#include "zraft/net/tcp_socket.h"
#include "zraft/net/tls/pem.h"

namespace zraft::net {
namespace {

constexpr unsigned host_flags = X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS;

// Converts Go's cipher names to a cipher list for OpenSSL. Leaves out the ciphers that OpenSSL no longer supports, and
// those of TLS 1.3, which are always enabled.
Result<std::string> cipher_list_of(const std::vector<std::string>& ciphers) {
  std::string list;
  for (const std::string& cipher : ciphers) {
    // Go accepts the names of the POLY1305 ciphers with and without "_SHA256", but OpenSSL needs the suffix.
    const std::string standard = cipher.ends_with("_POLY1305") ? cipher + "_SHA256" : cipher;
    const std::string_view name = OPENSSL_cipher_name(standard.c_str());
    if (name.starts_with("TLS_") || cipher.contains("_WITH_RC4_") || cipher.contains("_WITH_3DES_")) continue;
    if (name == "(NONE)") {
      return fail(Code::bad_request, "tls_ciphers: unknown cipher suite \"" + cipher +
                                         "\"; use names such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256");
    }
    list.append(name).append(":");
  }
  return list;
}

}  // namespace

Result<> set_versions_and_ciphers(SSL_CTX* context, const TlsRules& rules) {
  using Versions = TlsRules::Versions;
  const auto list =
      rules.ciphers.empty() ? "ECDHE+AESGCM:ECDHE+CHACHA20:ECDHE+AES+SHA1:" : cipher_list_of(rules.ciphers);
  if (!list) return fail(list);
  const bool has_old_version = rules.versions != Versions::only_1_3 && !list->empty();
  SSL_CTX_set_min_proto_version(context, has_old_version ? TLS1_2_VERSION : TLS1_3_VERSION);
  if (rules.versions == Versions::only_1_2) SSL_CTX_set_max_proto_version(context, TLS1_2_VERSION);
  if (!has_old_version && rules.versions != Versions::only_1_2) return {};
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET | SSL_OP_CIPHER_SERVER_PREFERENCE);
  // The ciphers that HTTP/2 forbids come last.
  const std::string ordered = *list + "!aNULL:!eNULL:+SHA384:+SHA256:+SHA1:+kRSA";
  if (has_old_version && SSL_CTX_set_cipher_list(context, ordered.c_str()) == 1) return {};
  return fail(Code::bad_request, "tls_ciphers has no safe cipher suite of TLS 1.2; add one with ECDHE and GCM");
}

bool is_certificate_for(X509* certificate, const std::string& host) {
  return X509_check_ip_asc(certificate, without_zone(host).c_str(), 0) == 1 ||
         X509_check_host(certificate, host.data(), host.size(), host_flags, nullptr) == 1;
}

// As in etcd, a certificate without any DNS name or IP address is valid from everywhere.
std::optional<std::vector<std::string>> names_to_confirm(const GoNames& names, const std::string& ip) {
  if ((names.dns.empty() && names.ips.empty()) || has_host(names, ip)) return std::nullopt;
  return names.dns;
}

std::string common_name_of(const X509* certificate) {
  const X509_NAME* const subject = X509_get_subject_name(certificate);
  std::string name;
  for (int at = -1; (at = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >= 0;) {
    unsigned char* text = nullptr;
    const int size = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    if (size >= 0) name.assign(reinterpret_cast<const char*>(text), static_cast<std::size_t>(size));
    OPENSSL_free(text);
  }
  return name;
}

void name_server(SSL* ssl, std::string host) {
  if (host.ends_with('.')) host.pop_back();
  if (host.empty() || numeric_endpoint({.host = without_zone(host)})) return;
  SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, host.data());
}

Result<CertificateFilter> CertificateFilter::load(const TlsRules& rules) {
  CertificateFilter filter;
  filter.names_ = rules.allowed_names;
  filter.hosts_ = rules.allowed_hosts;
  if (rules.crl.empty()) return filter;
  const Result<Bytes> text = read_tls_file("tls_crl", rules.crl);
  if (!text) return fail(text);
  const auto refuse = [&rules](const std::string& why) {
    return fail(Code::bad_request, "tls_crl: " + rules.crl + " " + why);
  };
  const PemFile pem = parse_pem(*text);
  if (!pem.problem.empty()) return refuse(pem.problem);
  std::vector<unsigned char> lists;
  if (pem.blocks.empty()) lists.assign(text->begin(), text->end());
  for (const PemBlock& block : pem.blocks) {
    if (block.type == "X509 CRL") lists.insert(lists.end(), block.der.begin(), block.der.end());
  }
  // A file with PEM blocks also contains DER if it has the byte 0x06. That is DER's tag for an OID, and never occurs in
  // PEM text.
  if (!pem.blocks.empty() && text->contains('\x06')) return refuse("mixes DER and PEM; use one format");
  const unsigned char* const end = lists.data() + lists.size();
  for (const unsigned char* at = lists.data(); at != end;) {
    if (!filter.lists_.emplace_back(d2i_X509_CRL(nullptr, &at, end - at), X509_CRL_free)) break;
    if (std::all_of(at, end, [](unsigned char c) { return c == '\n' || c == '\r'; })) return filter;
  }
  return refuse("must be a list of revoked certificates, in DER or PEM format, and whole");
}

CertificateFilter CertificateFilter::in_doubt() const {
  CertificateFilter copy = *this;
  copy.is_in_doubt_ = true;
  return copy;
}

bool CertificateFilter::is_revoked(X509* certificate) const {
  return std::ranges::any_of(lists_, [certificate](const std::shared_ptr<X509_CRL>& list) {
    X509_REVOKED* entry = nullptr;
    return X509_CRL_get0_by_cert(list.get(), &entry, certificate) == 1;
  });
}

int CertificateFilter::judge(X509* certificate, bool is_leaf) const {
  if (is_in_doubt_) return X509_V_ERR_UNABLE_TO_GET_CRL;
  if (is_revoked(certificate)) return X509_V_ERR_CERT_REVOKED;
  if (!is_leaf) return X509_V_OK;
  const auto is_its = [certificate](const std::string& host) { return is_certificate_for(certificate, host); };
  const bool has_name = names_.empty() || std::ranges::find(names_, common_name_of(certificate)) != names_.end();
  return has_name && (hosts_.empty() || std::ranges::any_of(hosts_, is_its)) ? X509_V_OK : X509_V_ERR_CERT_REJECTED;
}

// Checks revocation only if the peer is the client of the connection. That is enough to silence a revoked node, because
// a node sends messages only over connections that it has opened as a client.
int CertificateFilter::judge_as_etcd(std::span<const GoCertificate> sent, CertificateRole role) const {
  const auto is_listed = [this](const GoCertificate& one) { return is_revoked(one.x509); };
  if (role == CertificateRole::client && is_in_doubt_) return X509_V_ERR_UNABLE_TO_GET_CRL;
  if (role == CertificateRole::client && std::ranges::any_of(sent, is_listed)) return X509_V_ERR_CERT_REVOKED;
  const GoCertificate& leaf = sent.front();
  const auto is_its = [&leaf](const std::string& host) { return has_host(leaf.names, host); };
  const bool has_name = names_.empty() || std::ranges::find(names_, common_name_of(leaf.x509)) != names_.end();
  return has_name && (hosts_.empty() || std::ranges::any_of(hosts_, is_its)) ? X509_V_OK : X509_V_ERR_CERT_REJECTED;
}

}  // namespace zraft::net
