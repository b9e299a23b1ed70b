// SPDX-License-Identifier: Apache-2.0
//
// Translates the flags for the logins of users. --auth-token has the form "jwt,sign-method=RS256,priv-key=FILE,ttl=5m".
#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/etcd_flags/go_values.h"
#include "server/etcd_flags/translator.h"
#include "zraft/etcd/auth/passwords.h"

namespace zraft::server::etcd_flags {
namespace {

constexpr std::int64_t token_seconds_max = 1'000'000'000;

void set_token_seconds(Translator& to, std::int64_t seconds) {
  to.set("etcd_token_seconds", std::to_string(std::clamp<std::int64_t>(seconds, 1, token_seconds_max)));
}

void translate_jwt(Translator& to, std::map<std::string, std::string> options) {
  const auto take = [&options](const std::string& name) {
    const auto found = options.extract(name);
    return found.empty() ? std::string() : found.mapped();
  };
  const std::string algorithm = take("sign-method");
  if (algorithm.empty() || algorithm == "simple" || algorithm == "none") {
    return to.refuse("--auth-token: invalid auth signature method; add one such as sign-method=RS256");
  }
  to.set("etcd_tokens", algorithm);
  to.set("etcd_jwt_private_key", take("priv-key"));
  to.set("etcd_jwt_public_key", take("pub-key"));
  if (const std::string ttl = take("ttl"); !ttl.empty()) {
    const std::optional<Duration> lifetime = parse_duration(ttl);
    if (!lifetime) return to.refuse("--auth-token: invalid ttl \"" + ttl + "\"; use a time such as 10m");
    set_token_seconds(to, (lifetime->to_milliseconds() + 999) / 1'000);
  }
  for (const auto& [name, value] : options)
    to.note("--auth-token: etcd has no option " + name + ", so it has no effect");
}

void translate_tokens(Translator& to) {
  const std::vector<std::string> parts = net::split_list(to.given().text("auth-token"));
  if (parts.empty()) return to.set("etcd_tokens", "none");
  std::map<std::string, std::string> options;
  for (std::size_t at = 1; at < parts.size(); ++at) {
    const std::size_t sign = parts[at].find('=');
    if (sign != std::string::npos && options.emplace(parts[at].substr(0, sign), parts[at].substr(sign + 1)).second)
      continue;
    return to.refuse("--auth-token: invalid auth options; give each option once, as NAME=VALUE");
  }
  if (parts.front() == "jwt") return translate_jwt(to, std::move(options));
  if (parts.front() != "simple") return to.refuse("--auth-token: invalid auth options; begin with simple or jwt");
  if (const std::int64_t seconds = to.given().number("auth-token-ttl"); seconds > 0) set_token_seconds(to, seconds);
}

}  // namespace

void translate_logins(Translator& to) {
  translate_tokens(to);
  to.set("etcd_certificate_users", to.given().is_on("client-cert-auth") ? "true" : "false");
  const std::int64_t cost = to.given().number("bcrypt-cost");
  if (std::cmp_less(cost, etcd::bcrypt_cost_min) || std::cmp_greater(cost, etcd::bcrypt_cost_max)) {
    return to.note("--bcrypt-cost: without effect, because it is not from 4 to 31");
  }
  to.set("etcd_bcrypt_cost", std::to_string(cost));
}

}  // namespace zraft::server::etcd_flags
