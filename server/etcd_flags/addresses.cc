// SPDX-License-Identifier: Apache-2.0
//
// Translates the URLs on which etcd listens, and the URLs that etcd advertises.
#include <algorithm>
#include <string>
#include <vector>

#include "server/etcd_flags/machine.h"
#include "server/etcd_flags/translator.h"
#include "zraft/net/address.h"
#include "zraft/net/tcp_socket.h"

namespace zraft::server::etcd_flags {
namespace {

net::Address address_of(const net::Url& url) { return net::parse_address(url.address).value_or(net::Address()); }

// Returns the address that etcd binds for a URL: localhost means IPv4 only, and 0.0.0.0 includes IPv6.
net::Url as_bound(net::Url url) {
  if (url.is_unix) return url;
  net::Address address = address_of(url);
  if (address.host == "localhost") address.host = "127.0.0.1";
  if (address.host == "0.0.0.0" && has_dual_stack()) address.host = "::";
  url.address = net::to_text(address);
  return url;
}

void add_bound(const std::vector<net::Url>& urls, std::vector<std::string>& list) {
  for (const net::Url& url : urls) list.push_back(net::to_text(as_bound(url)));
}

// Returns the URLs to advertise, from `flag`. If `flag` has its default value and the first URL of `listen_flag` has
// the host 0.0.0.0, returns a URL with this machine's address instead.
std::vector<std::string> advertised(const Translator& to, std::string_view flag, std::string_view listen_flag) {
  const std::string given = to.given().text(flag);
  const net::Address listens = address_of(to.urls(listen_flag).front());
  if (given == find_flag(flag)->by_default && listens.host == "0.0.0.0") {
    const std::string host = default_host();
    if (!host.empty()) return {"http://" + net::to_text({.host = host, .port = listens.port})};
  }
  std::vector<std::string> urls = net::split_list(given);
  std::ranges::sort(urls);
  urls.erase(std::unique(urls.begin(), urls.end()), urls.end());
  return urls;
}

void translate_peer_urls(Translator& to) {
  const std::vector<net::Url> urls = to.urls("listen-peer-urls");
  const net::Url& first = urls.front();
  std::vector<std::string> further;
  for (const net::Url& url : urls) {
    if (url.has_tls != first.has_tls || url.is_unix != first.is_unix) {
      return to.refuse("--listen-peer-urls has several schemes, but zraft uses one between all members; remove " +
                       net::to_text(first) + " or " + net::to_text(url));
    }
    if (!net::parse_address(url.address)) {
      return to.refuse("--listen-peer-urls: name the Unix socket of a peer as unix://NAME:NUMBER");
    }
    if (url != first) further.push_back(as_bound(url).address);
  }
  to.set("listen", as_bound(first).address);
  to.set("listen_also", net::join_list(further));
  to.set("unix_sockets", first.is_unix ? "true" : "false");
}

// Sets advertise_peer_urls to `own`, provided that the advertised URLs agree with --listen-peer-urls on TLS. Otherwise
// peers could not connect, so the setting stays unset and the flag is refused. The flag is only ignored, not refused,
// if the member already has data or if the flag has its default value.
void translate_own_urls(Translator& to, const std::vector<std::string>& own) {
  constexpr std::string_view flag = "initial-advertise-peer-urls";
  const bool has_tls = to.urls("listen-peer-urls").front().has_tls;
  const std::vector<net::Url> urls = to.urls(flag);
  const auto other = std::ranges::find(urls, !has_tls, &net::Url::has_tls);
  if (other == urls.end()) return to.set("advertise_peer_urls", net::join_list(own));
  if (to.has_data || to.given().text(flag) == find_flag(flag)->by_default) return;
  to.refuse("--initial-advertise-peer-urls has " + net::to_text(*other) +
            ", but zraft uses one scheme between all members; use that of --listen-peer-urls");
}

bool is_member(const std::string& entry) {
  return entry.contains('=') && net::parse_url(entry.substr(entry.find('=') + 1));
}

void translate_initial_cluster(Translator& to) {
  const std::vector<std::string> own = advertised(to, "initial-advertise-peer-urls", "listen-peer-urls");
  translate_own_urls(to, own);
  std::vector<std::string> members = net::split_list(to.given().text("initial-cluster"));
  const std::string name = to.given().text("name");
  if (members == std::vector<std::string>{"default=http://localhost:2380"} && name != "default") members.clear();
  if (to.has_data && !std::ranges::all_of(members, is_member)) {
    to.ignore_for_member("--initial-cluster");
    members.clear();
  }
  if (members.empty()) {
    for (const std::string& url : own) members.push_back(std::string(name).append("=").append(url));
  }
  to.set("initial_cluster", net::join_list(members));
}

// Translates the flags for client and metrics URLs. The URLs of --listen-client-http-urls count as client URLs if the
// gRPC gateway is on. Otherwise they serve no keys, so they count as metrics URLs.
void translate_client_urls(Translator& to) {
  std::vector<std::string> clients;
  std::vector<std::string> metrics;
  add_bound(to.urls("listen-client-urls"), clients);
  add_bound(to.urls("listen-metrics-urls"), metrics);
  add_bound(to.urls("listen-client-http-urls"), to.given().is_on("enable-grpc-gateway") ? clients : metrics);
  to.set("etcd_listen", net::join_list(clients));
  to.set("etcd_metrics_listen", net::join_list(metrics));
  to.set("advertise_client_urls", net::join_list(advertised(to, "advertise-client-urls", "listen-client-urls")));
}

}  // namespace

void check_url_flags(Translator& to) {
  const GivenFlags& given = to.given();
  for (const std::string_view flag : {"listen-peer-urls", "listen-client-urls", "listen-client-http-urls",
                                      "listen-metrics-urls", "initial-advertise-peer-urls", "advertise-client-urls"}) {
    const std::string name = "--" + std::string(flag);
    const auto urls = net::parse_urls(given.text(flag));
    if (!urls) to.refuse(name + ": " + urls.error().text);
    if (urls && urls->empty() && !find_flag(flag)->by_default.empty()) to.refuse(name + " is empty; give it a URL");
    if (!flag.starts_with("listen")) continue;
    for (const net::Url& url : to.urls(flag)) {
      if (url.is_unix || net::numeric_endpoint(address_of(as_bound(url)))) continue;
      to.refuse(name + ": expected IP in URL for binding (" + net::to_text(url) + "); use an address of this machine");
    }
  }
  if (!given.is_from_file && given.has("listen-client-urls") && !given.has("advertise-client-urls")) {
    to.refuse("--advertise-client-urls is required when --listen-client-urls is set explicitly");
  }
  const std::vector<net::Url> clients = to.urls("listen-client-urls");
  for (const net::Url& url : to.urls("listen-client-http-urls")) {
    if (std::ranges::find(clients, url.address, &net::Url::address) == clients.end()) continue;
    to.refuse("--listen-client-urls and --listen-client-http-urls both have " + url.address + "; remove one of them");
  }
}

void translate_addresses(Translator& to) {
  translate_peer_urls(to);
  translate_initial_cluster(to);
  translate_client_urls(to);
  to.set("admin_listen", "none");
  to.set("peers_only", "true");
  to.set("ports_required", "true");
  to.set("insecure", "true");  // allow connections without TLS: with etcd's flags, each URL's scheme decides on TLS
}

}  // namespace zraft::server::etcd_flags
