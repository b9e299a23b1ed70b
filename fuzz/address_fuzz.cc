// SPDX-License-Identifier: Apache-2.0
//
// Addresses and names of peers, which are part of memberships. Parsing gives an address one spelling, which it keeps
// when it is parsed again, also as part of a URL.
#include "fuzz/fuzzer.h"
#include "zraft/net/address.h"
#include "zraft/net/url.h"
#include "zraft/net/wire.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace zraft;
  const BytesView input = fuzz::view(data, size);
  const auto is_usual = [](const std::string& text) {
    const auto again = net::parse_address(text);
    const net::Url url{.address = text};
    return again && net::to_text(*again) == text && net::parse_url(net::to_text(url)) == url;
  };
  if (const auto address = net::parse_address(input)) {
    CHECK(is_usual(net::to_text(*address)), "a parsed address keeps its spelling");
    CHECK(input.starts_with('[') || net::to_text(*address) == input, "only IPv6 has several spellings");
  }
  if (const auto peer = net::parse_peer(input)) CHECK(is_usual(peer->address), "the address of a peer is one");
  return 0;
}
