// SPDX-License-Identifier: Apache-2.0
//
// Compares the names of a certificate with a host, and with the constraints of a CA. See go_certificate.h.
#include <arpa/inet.h>

#include <algorithm>
#include <array>

#include "zraft/net/address.h"
#include "zraft/net/tls/go_certificate.h"

namespace zraft::net {
namespace {

std::string in_lower_case(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return lower;
}

constexpr std::string_view mapped_ipv4{"\0\0\0\0\0\0\0\0\0\0\xff\xff", 12};  // the beginning of ::ffff:a.b.c.d

// Converts a binary IPv4 address to ::ffff:a.b.c.d, so that both forms compare equal. Other addresses stay the same.
std::string as_ipv6(const std::string& ip) { return ip.size() == 4 ? std::string(mapped_ipv4) + ip : ip; }

// Returns nothing if the host is no IP address.
std::optional<std::string> bytes_of_ip(std::string host) {
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  host = without_zone(host);
  std::array<char, 16> bytes{};
  if (::inet_pton(AF_INET, host.c_str(), bytes.data()) == 1) return std::string(bytes.data(), 4);
  if (::inet_pton(AF_INET6, host.c_str(), bytes.data()) == 1) return std::string(bytes.data(), bytes.size());
  return std::nullopt;
}

// Requires: the name is in lower case.
bool is_usual_host(std::string_view name) {
  return !name.empty() && is_valid_domain(name) && !name.starts_with('-') && !name.contains(".-") &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") == std::string_view::npos;
}

// Returns ".b.c" for "a.b.c", and "" for a single label.
std::string_view after_first_label(std::string_view name) { return name.substr(std::min(name.find('.'), name.size())); }

// True if `pattern`, a DNS name of a certificate, matches `host`. A leading star stands for one whole label, even if
// only one label follows, as in "*.etcd". A host that fails is_usual_host() must match exactly.
// Requires: both names are in lower case.
bool covers_host(std::string_view pattern, std::string_view host) {
  if (pattern == host) return !host.empty() && host != ".";
  if (host.ends_with('.')) host.remove_suffix(1);
  if (!is_usual_host(host)) return false;
  return pattern == host || (pattern.starts_with("*.") && pattern.substr(1) == after_first_label(host));
}

// True if `domain` falls under the name constraint. The constraint "b.c" covers b.c and its subdomains, ".b.c" covers
// only the subdomains, and "" covers every name.
bool contains_domain(std::string_view constraint, std::string_view domain, bool is_excluded) {
  const std::string tree = in_lower_case(constraint);
  const std::string name = in_lower_case(domain);
  if (tree.empty() || name == tree || name.ends_with(tree.starts_with('.') ? tree : "." + tree)) return true;
  // A wildcard name is excluded if any name that it matches is excluded.
  return is_excluded && name.starts_with('*') && tree.contains('.') &&
         after_first_label(name) == after_first_label(tree);
}

bool contains_ip(std::string_view network, std::string_view ip, bool /*is_excluded*/) {
  if (network.size() != 2 * ip.size()) return false;
  // An IPv4-mapped address (::ffff:a.b.c.d) never matches an ordinary IPv6 network.
  if (ip.size() > 4 && ip.starts_with(mapped_ipv4) != network.starts_with(mapped_ipv4)) return false;
  for (std::size_t i = 0; i < ip.size(); ++i) {
    if (((network[i] ^ ip[i]) & network[ip.size() + i]) != 0) return false;
  }
  return true;
}

// Requires: the address has an @.
bool contains_email(std::string_view constraint, std::string_view address, bool is_excluded) {
  const std::size_t at = address.rfind('@') + 1;
  if (!constraint.contains('@')) return contains_domain(constraint, address.substr(at), is_excluded);
  return constraint.starts_with(address.substr(0, at)) && in_lower_case(constraint) == in_lower_case(address);
}

}  // namespace

bool is_valid_domain(std::string_view name) {
  return !name.starts_with('.') && !name.ends_with('.') && !name.contains("..") &&
         std::ranges::all_of(name, [](char c) { return c > ' ' && c <= '~'; });
}

std::string_view authority_of_uri(std::string_view uri) {
  const std::size_t slashes = uri.find('/');
  if (slashes == std::string_view::npos || !uri.substr(slashes).starts_with("//")) return {};
  uri.remove_prefix(slashes + 2);
  uri = uri.substr(0, uri.find_first_of("/?#"));
  return uri.substr(uri.rfind('@') + 1);
}

bool has_host(const GoNames& names, std::string host) {
  if (const auto ip = bytes_of_ip(host)) {
    return std::ranges::any_of(names.ips, [&ip](const std::string& one) { return as_ipv6(one) == as_ipv6(*ip); });
  }
  host = in_lower_case(host);
  return std::ranges::any_of(names.dns,
                             [&host](const std::string& one) { return covers_host(in_lower_case(one), host); });
}

// The CA's name constraints apply only to alternative names. Unlike in OpenSSL, they do not apply to the common name or
// to the rest of the subject.
bool allows_names(const GoCertificate& authority, const GoNames& names) {
  if (!authority.has_name_constraints) return true;
  const auto allows = [&authority](std::vector<std::string> GoNames::* kind, std::string_view name, auto contains) {
    const auto has = [&](const GoNames& set, bool is_excluded) {
      return std::ranges::any_of(set.*kind, [&](const std::string& one) { return contains(one, name, is_excluded); });
    };
    return ((authority.permitted.*kind).empty() || has(authority.permitted, false)) && !has(authority.excluded, true);
  };
  const auto allows_ip = [&](const std::string& ip) { return allows(&GoNames::ips, ip, contains_ip); };
  const auto allows_dns = [&](const std::string& name) {
    return is_valid_domain(name) && allows(&GoNames::dns, name, contains_domain);
  };
  const auto allows_email = [&](std::string_view address) {
    const std::size_t at = address.rfind('@');
    return at != 0 && at != std::string_view::npos && is_valid_domain(address.substr(at + 1)) &&
           allows(&GoNames::emails, address, contains_email);
  };
  const auto allows_uri = [&](const std::string& uri) {
    const std::string_view with_port = authority_of_uri(uri);
    const std::string host(with_port.substr(0, with_port.find(':')));
    return !host.empty() && !host.starts_with('[') && !bytes_of_ip(host) && is_valid_domain(host) &&
           allows(&GoNames::uris, host, contains_domain);
  };
  return std::ranges::all_of(names.ips, allows_ip) && std::ranges::all_of(names.dns, allows_dns) &&
         std::ranges::all_of(names.emails, allows_email) && std::ranges::all_of(names.uris, allows_uri);
}

}  // namespace zraft::net
