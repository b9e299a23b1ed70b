// SPDX-License-Identifier: Apache-2.0
//
// See url.h.
#include "zraft/net/url.h"

#include <algorithm>
#include <utility>

#include "zraft/base/printable.h"
#include "zraft/net/address.h"

namespace zraft::net {

Result<Url> parse_url(std::string_view text) {
  const auto invalid = [text](const std::string& advice) {
    return fail(Code::bad_request, "invalid URL \"" + printable(text) + "\": " + advice);
  };
  const std::string_view scheme = text.substr(0, text.find(':'));
  std::string_view rest = text.substr(std::min(scheme.size() + 1, text.size()));
  const bool has_slashes = rest.starts_with("//");
  if (has_slashes) rest.remove_prefix(2);
  Url url{.address = std::string(rest),
          .is_unix = scheme == "unix" || scheme == "unixs",
          .has_tls = scheme == "https" || scheme == "unixs"};
  if (url.is_unix) {
    if (rest.empty()) return invalid("add the path of the socket");
    return url;
  }
  if (!has_slashes || (scheme != "http" && scheme != "https")) {
    return invalid("begin it with http://, https://, unix:// or unixs://");
  }
  if (rest.contains('/')) return invalid("remove the path after the port");
  if (const std::size_t zone = rest.find('%'); zone != std::string_view::npos && rest.starts_with('[')) {
    if (!rest.substr(zone).starts_with("%25")) return invalid("write %25 before the zone, as in [fe80::1%25eth0]");
    url.address.erase(zone + 1, 2);
  }
  const auto address = parse_address(url.address);
  if (!address) return invalid(address.error().text);
  url.address = to_text(*address);
  return url;
}

Result<std::vector<Url>> parse_urls(std::string_view text) {
  std::vector<Url> urls;
  for (const std::string& item : split_list(text)) {
    auto url = parse_url(item);
    if (!url) return fail(url);
    if (std::ranges::find(urls, *url) == urls.end()) urls.push_back(std::move(*url));
  }
  return urls;
}

std::string to_text(const Url& url) {
  std::string address = url.address;
  if (const std::size_t zone = address.find('%'); zone != std::string::npos && !url.is_unix) {
    address.insert(zone + 1, "25");
  }
  return std::string(url.is_unix ? "unix" : "http") + (url.has_tls ? "s://" : "://") + address;
}

std::vector<std::string> split_list(std::string_view text) {
  constexpr std::string_view spaces = " \t\r\n";
  std::vector<std::string> items;
  while (!text.empty()) {
    const std::string_view item = text.substr(0, text.find(','));
    text.remove_prefix(std::min(item.size() + 1, text.size()));
    const std::size_t first = item.find_first_not_of(spaces);
    if (first != std::string_view::npos)
      items.emplace_back(item.substr(first, item.find_last_not_of(spaces) + 1 - first));
  }
  return items;
}

std::string join_list(const std::vector<std::string>& items) {
  std::string text;
  for (const std::string& item : items) {
    if (!text.empty()) text += ',';
    text += item;
  }
  return text;
}

}  // namespace zraft::net
