// SPDX-License-Identifier: Apache-2.0
//
// Addresses and names of peers. They are used as keys, in log messages and as arguments of the resolver, so only a
// small set of characters is allowed (W-62).
#include "zraft/net/address.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>

#include "zraft/net/wire.h"

namespace zraft::net {
namespace {

constexpr std::size_t name_max = 64;
constexpr std::size_t host_max = 253;  // limit for DNS names
constexpr std::size_t shown_max = 80;  // maximum length of invalid input in an error message
constexpr unsigned port_max = 65535;

bool is_digit(char c) { return '0' <= c && c <= '9'; }
bool is_of_name(char c) {
  return is_digit(c) || ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || c == '.' || c == '_' || c == '-';
}
bool is_ipv6(char c) {
  return is_digit(c) || ('a' <= c && c <= 'f') || ('A' <= c && c <= 'F') || c == ':' || c == '.';
}

// Quotes the text for an error message: printable, and not too long for a log line.
std::string shown(BytesView text) {
  std::string out = "\"";
  for (const char c : text.substr(0, shown_max)) out += ' ' <= c && c <= '~' ? c : '?';
  if (text.size() > shown_max) out += "...";
  return out + "\"";
}

std::unexpected<Error> bad(BytesView text, const char* what) {
  return fail(Code::bad_request, shown(text) + ": " + what);
}

bool is_host(BytesView host, bool is_bracketed) {
  if (host.empty() || host.size() > host_max) return false;
  if (!is_bracketed) return std::ranges::all_of(host, is_of_name);
  // An IPv6 address contains a colon. Without one, this would be a second spelling of a host that needs no brackets.
  const std::string ip = without_zone(host);
  const bool has_valid_zone = ip.size() == host.size() || is_name(host.substr(ip.size() + 1));
  return std::ranges::all_of(ip, is_ipv6) && ip.contains(':') && has_valid_zone;
}

// Returns the spelling of RFC 5952, or the IPv4 address for a mapped one. An invalid address stays as it is, because a
// stored membership may have one.
std::string usual_ipv6(BytesView host) {
  const std::string ip = without_zone(host);
  const BytesView zone = host.substr(ip.size());
  in6_addr bytes{};
  if (::inet_pton(AF_INET6, ip.c_str(), &bytes) != 1) return std::string(host);
  std::array<char, INET6_ADDRSTRLEN> text{};
  const std::string usual = ::inet_ntop(AF_INET6, &bytes, text.data(), text.size());
  return IN6_IS_ADDR_V4MAPPED(&bytes) ? usual.substr(usual.rfind(':') + 1) : usual + std::string(zone);
}

// Returns 65536 for an invalid port.
unsigned parse_port(BytesView text) {
  if (text.empty() || text.size() > 5 || (text.size() > 1 && text.front() == '0')) return port_max + 1;
  unsigned port = 0;
  for (const char c : text) {
    if (!is_digit(c)) return port_max + 1;
    port = port * 10 + static_cast<unsigned>(c - '0');
  }
  return port;
}

}  // namespace

Result<Address> parse_address(BytesView text) {
  const std::size_t colon = text.rfind(':');
  if (colon == BytesView::npos) return bad(text, "invalid address: use host:port");
  BytesView host = text.substr(0, colon);
  const bool is_bracketed = host.size() >= 2 && host.front() == '[' && host.back() == ']';
  if (is_bracketed) host = host.substr(1, host.size() - 2);
  if (!is_host(host, is_bracketed)) {
    return bad(text, "invalid host: use a name, an IPv4 address, or an IPv6 address in brackets");
  }
  const unsigned port = parse_port(text.substr(colon + 1));
  if (port > port_max) return bad(text, "invalid port: use a number up to 65535");
  return Address{is_bracketed ? usual_ipv6(host) : std::string(host), static_cast<std::uint16_t>(port)};
}

bool is_plain_host(BytesView text) { return is_host(text, false); }

std::string to_text(const Address& address) {
  const bool is_ipv6_host = address.host.find(':') != std::string::npos;
  return (is_ipv6_host ? "[" + address.host + "]" : address.host) + ":" + std::to_string(address.port);
}

std::string without_zone(BytesView host) { return std::string(host.substr(0, host.find('%'))); }

bool is_name(BytesView text) {
  return !text.empty() && text.size() <= name_max && std::ranges::all_of(text, is_of_name);
}

Result<PeerName> parse_peer(BytesView text) {
  const std::size_t at = text.find('@');
  if (at == BytesView::npos) return bad(text, "invalid peer: use name@host:port");
  const BytesView name = text.substr(0, at);
  if (!is_name(name)) {
    return bad(text, "invalid name before the @: use 1 to 64 letters, digits, '.', '_' or '-'");
  }
  auto address = parse_address(text.substr(at + 1));
  if (!address) return bad(text, "invalid address after the @: use host:port");
  if (address->port == 0) return bad(text, "invalid port of a peer: use 1 to 65535");
  return PeerName{.name = std::string(name), .address = to_text(*address)};
}

}  // namespace zraft::net
