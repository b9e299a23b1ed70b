// SPDX-License-Identifier: Apache-2.0
//
// Parses the URLs with which operators of etcd name a socket: http://HOST:PORT and https://HOST:PORT, and unix://PATH
// and unixs://PATH for Unix sockets. The schemes that end with an s have TLS. In a URL, "%25" precedes the zone of an
// IPv6 address: http://[fe80::1%25eth0]:2380.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "zraft/base/result.h"

namespace zraft::net {

struct Url {
  std::string address = {};  // "host:port" as to_text(Address) writes it, or the path of a Unix socket
  bool is_unix = false;
  bool has_tls = false;
  friend bool operator==(const Url&, const Url&) = default;
};

// Errors: bad_request; the text says what is wrong.
[[nodiscard]] Result<Url> parse_url(std::string_view text);
// Parses a comma-separated list. A URL that is repeated counts once.
[[nodiscard]] Result<std::vector<Url>> parse_urls(std::string_view text);

[[nodiscard]] std::string to_text(const Url& url);

// Splits a list at its commas. Drops empty items, and the spaces around the others.
[[nodiscard]] std::vector<std::string> split_list(std::string_view text);
[[nodiscard]] std::string join_list(const std::vector<std::string>& items);

}  // namespace zraft::net
