// SPDX-License-Identifier: Apache-2.0
//
// Translates the TLS flags. Clients and peers have the same flags under different names. As in etcd, a URL's scheme
// decides whether TLS applies. A flag that should restrict who may connect, but that etcd ignores, gets a warning.
#include <algorithm>
#include <string>
#include <vector>

#include "server/etcd_flags/translator.h"

namespace zraft::server::etcd_flags {
namespace {

struct TlsSide {
  std::string flag;     // the prefix of the flag names for this side (clients or peers)
  std::string setting;  // the prefix of this side's setting names
  // `crl` is the name of the flag for the certificate revocation list. `allowed` is the prefix of the flags that list
  // the allowed certificate names. Both are separate fields, because etcd's names for them do not follow from `flag`.
  std::string crl;
  std::string allowed;
  std::string urls;  // "clients" or "peers", for messages
};

bool has_tls_url(const Translator& to, std::string_view flag) {
  return std::ranges::any_of(to.urls(flag), &net::Url::has_tls);
}

bool has_certificate(const GivenFlags& given, const std::string& prefix) {
  return !given.text(prefix + "cert-file").empty() || !given.text(prefix + "key-file").empty() ||
         given.is_on(prefix + "auto-tls");
}

// Returns the names of the given flags that restrict who may connect, separated by commas.
std::string restrictions_of(const GivenFlags& given, const TlsSide& side) {
  std::string names = given.is_on(side.flag + "client-cert-auth") ? "--" + side.flag + "client-cert-auth" : "";
  for (const std::string& flag :
       {side.flag + "trusted-ca-file", side.crl, side.allowed + "cn", side.allowed + "hostname"}) {
    if (!given.text(flag).empty()) names += (names.empty() ? "--" : ", --") + flag;
  }
  return names;
}

// Prefixes "./" to a file named `auto` or `system`, because these words have a special meaning in the settings.
std::string path_of(const std::string& file) { return file == "auto" || file == "system" ? "./" + file : file; }

void translate_side(Translator& to, const TlsSide& side) {
  const GivenFlags& given = to.given();
  const std::string cert = given.text(side.flag + "cert-file");
  const std::string key = given.text(side.flag + "key-file");
  const std::string ca = given.text(side.flag + "trusted-ca-file");
  const std::string restrictions = restrictions_of(given, side);
  if (cert.empty() && key.empty()) {
    if (!restrictions.empty()) {
      to.note(restrictions + ": without effect, as in etcd, so anyone can connect; replace --" + side.flag +
              "auto-tls by --" + side.flag + "cert-file and --" + side.flag + "key-file");
    }
    return to.set(side.setting + "cert", "auto");
  }
  if (cert.empty() || key.empty()) {
    return to.refuse("--" + side.flag + "cert-file and --" + side.flag + "key-file need each other; set both");
  }
  if (!given.text(side.allowed + "cn").empty() && !given.text(side.allowed + "hostname").empty()) {
    to.refuse("--" + side.allowed + "cn and --" + side.allowed + "hostname exclude each other; remove one of them");
  }
  if (given.is_on(side.flag + "auto-tls")) to.note("--" + side.flag + "auto-tls: without effect, because of " + cert);
  to.set(side.setting + "cert", path_of(cert));
  to.set(side.setting + "key", key);
  to.set(side.setting + "ca", ca.empty() && given.is_on(side.flag + "client-cert-auth") ? "system" : path_of(ca));
  // Without a CA, incoming connections carry no certificate, so the flags that restrict certificates do not affect
  // them. But etcd still checks the allowed names when it connects to a peer.
  const bool has_no_ca = ca.empty() && !given.is_on(side.flag + "client-cert-auth");
  const bool checks_servers =
      !(given.text(side.allowed + "cn") + given.text(side.allowed + "hostname")).empty() && side.urls == "peers";
  if (has_no_ca && !checks_servers && !restrictions.empty()) {
    return to.note(restrictions + ": without effect, as in etcd, so anyone can connect; set --" + side.flag +
                   "trusted-ca-file");
  }
  to.copy(side.crl, side.setting + "crl");
  to.copy(side.allowed + "cn", side.setting + "allowed_names");
  to.copy(side.allowed + "hostname", side.setting + "allowed_hosts");
}

void warn_of_plain_urls(Translator& to, const TlsSide& side, std::string_view flag) {
  if (!has_certificate(to.given(), side.flag) && restrictions_of(to.given(), side).empty()) return;
  for (const net::Url& url : to.urls(flag)) {
    if (!url.has_tls) to.note(net::to_text(url) + " has no TLS, so " + side.urls + " need no certificate there");
  }
}

void translate_client_tls(Translator& to) {
  const TlsSide side{"", "etcd_tls_", "client-crl-file", "client-cert-allowed-", "clients"};
  warn_of_plain_urls(to, side, "listen-client-urls");
  warn_of_plain_urls(to, side, "listen-client-http-urls");
  const bool is_for_clients = has_tls_url(to, "listen-client-urls") || has_tls_url(to, "listen-client-http-urls");
  if (!is_for_clients && !has_tls_url(to, "listen-metrics-urls")) return;
  if (has_certificate(to.given(), side.flag)) return translate_side(to, side);
  to.refuse(std::string("client TLS key/cert (--cert-file, --key-file) must be provided for ") +
            (is_for_clients ? "a client URL with TLS" : "metrics secure url"));
}

void translate_peer_tls(Translator& to) {
  const TlsSide side{"peer-", "tls_", "peer-crl-file", "peer-cert-allowed-", "peers"};
  if (!has_tls_url(to, "listen-peer-urls")) return warn_of_plain_urls(to, side, "listen-peer-urls");
  if (!has_certificate(to.given(), side.flag)) {
    return to.refuse("--listen-peer-urls has TLS; set --peer-cert-file and --peer-key-file, or --peer-auto-tls");
  }
  to.set("tls_identity", to.given().is_on("peer-skip-client-san-verification") ? "server_address" : "address");
  translate_side(to, side);
  // With --peer-auto-tls, the generated certificate is used for outgoing connections too.
  if (to.given().text("peer-cert-file").empty()) return;
  to.copy("peer-client-cert-file", "tls_connect_cert");
  to.copy("peer-client-key-file", "tls_connect_key");
}

void translate_versions(Translator& to) {
  const std::string least = to.given().text("tls-min-version");
  const std::string most = to.given().text("tls-max-version");
  for (const std::string& version : {least, most}) {
    if (version.empty() || version == "TLS1.2" || version == "TLS1.3") continue;
    return to.refuse("unexpected TLS version \"" + version + "\"; use TLS1.2 or TLS1.3");
  }
  if (least == "TLS1.3" && most == "TLS1.2") return to.refuse("--tls-min-version is above --tls-max-version; lower it");
  if (least == "TLS1.3" && !to.given().text("cipher-suites").empty()) {
    return to.refuse("--cipher-suites applies only to TLS1.2; remove it, or lower --tls-min-version");
  }
  if (least != "TLS1.3") to.set("tls_versions", most == "TLS1.2" ? "1.2" : "1.2,1.3");
  to.copy("cipher-suites", "tls_ciphers");
}

}  // namespace

void translate_tls(Translator& to) {
  constexpr std::int64_t years_max = 100;
  constexpr std::int64_t days_per_year = 365;
  translate_client_tls(to);
  translate_peer_tls(to);
  translate_versions(to);
  const std::int64_t years = std::clamp<std::int64_t>(to.given().number("self-signed-cert-validity"), 1, years_max);
  to.set("tls_auto_days", std::to_string(years * days_per_year));
}

}  // namespace zraft::server::etcd_flags
