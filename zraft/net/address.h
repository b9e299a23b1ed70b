// SPDX-License-Identifier: Apache-2.0
//
// Parses addresses of the form "host:port". A host is a name, an IPv4 address, or an IPv6 address in brackets, which
// may have a zone: "[fe80::1%eth0]:7101". A port has no leading zeros. An IPv6 address has many spellings, and parsing
// picks the same one for all. So compare what was parsed, and never the text that a user has written.
#pragma once

#include <cstdint>
#include <string>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"

namespace zraft::net {

// Whether this can be the name of a node, a client or a cluster: 1 to 64 of the characters a-z A-Z 0-9 . _ -
[[nodiscard]] bool is_name(BytesView text);

// Whether this can be the host of an address without brackets: a DNS name or an IPv4 address.
[[nodiscard]] bool is_plain_host(BytesView text);

struct Address {
  std::string host;        // without brackets
  std::uint16_t port = 0;  // 0: the listener chooses a free port
};

// Errors: bad_request; the text says what is wrong.
[[nodiscard]] Result<Address> parse_address(BytesView text);

// Adds brackets to an IPv6 host.
[[nodiscard]] std::string to_text(const Address& address);

// A zone names an interface of this machine, so certificates have none.
[[nodiscard]] std::string without_zone(BytesView host);

}  // namespace zraft::net
