// SPDX-License-Identifier: Apache-2.0
//
// See request.h.
#include "zraft/http/request.h"

#include <algorithm>
#include <charconv>

namespace zraft::http {
namespace {

// Decodes percent escapes (RFC 3986, 2.1). A `%` without two hexadecimal digits stands for itself.
std::string decoded(std::string_view text, bool is_plus_space) {
  std::string out;
  out.reserve(text.size());
  for (std::size_t at = 0; at < text.size(); ++at) {
    const std::string_view digits = text.substr(at + 1, 2);
    unsigned char byte = 0;
    if (text[at] == '%' && digits.size() == 2 &&
        std::from_chars(digits.data(), digits.data() + 2, byte, 16).ptr == digits.data() + 2) {
      out += static_cast<char>(byte);
      at += 2;
    } else {
      out += text[at] == '+' && is_plus_space ? ' ' : text[at];
    }
  }
  return out;
}

}  // namespace

void read_address(std::string_view address, Request& request) {
  const std::size_t end = std::min(address.find('?'), address.size());
  request.path = decoded(address.substr(0, end), false);
  request.params.clear();
  std::string_view rest = address.substr(std::min(end + 1, address.size()));
  while (!rest.empty()) {
    const std::string_view one = rest.substr(0, rest.find('&'));
    rest.remove_prefix(std::min(one.size() + 1, rest.size()));
    if (one.empty()) continue;
    const std::size_t equals = std::min(one.find('='), one.size());
    request.params.emplace(decoded(one.substr(0, equals), true),
                           decoded(one.substr(std::min(equals + 1, one.size())), true));
  }
}

}  // namespace zraft::http
