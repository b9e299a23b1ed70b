// SPDX-License-Identifier: Apache-2.0
//
// See handshake_checks.h.
#include "server/handshake_checks.h"

#include <optional>
#include <utility>

#include "server/certificates.h"
#include "server/wording.h"
#include "zraft/net/address.h"
#include "zraft/net/frame.h"
#include "zraft/net/tls.h"
#include "zraft/net/tls/checks.h"
#include "zraft/net/wire.h"

namespace zraft::server {
namespace {

constexpr Duration probe_timeout = Duration::seconds(5);
constexpr Duration answer_timeout = Duration::seconds(30);  // etcd may wait for its disk, or read its database

Result<> check_peer_certificate(const host::EmbedOptions& host, bool has_peers) {
  if (!host.tls.is_on() || is_automatic(host.tls, host.tls_rules)) return {};
  if (host.tls_rules.identity == net::TlsRules::Identity::node) {
    return net::TlsContext::check(host.tls, host.host.name, host.tls_rules);
  }
  if (!has_peers) {
    const auto loaded = net::TlsContext::load(host.tls, "", nullptr, host.tls_rules);
    return loaded ? Result<>() : fail(loaded);
  }
  const auto advertised = net::parse_address(host.host.advertised);
  return net::check_as_peer(host.tls, host.tls_rules, advertised ? std::optional(advertised->host) : std::nullopt);
}

// Returns a zraft hello frame that gets a response from both zraft and etcd. zraft responds with its own hello. The
// frame's name field ends in a line break, so etcd reads it as an HTTP request line, and responds with Bad Request.
Bytes question_for_any_peer() {
  net::Hello hello;
  hello.name = "a check of the certificates\r\n";
  const Bytes body = net::encode(hello);
  const net::FrameHeader header = net::frame_header(node::FrameKind::hello, {piece_of(body)});
  return Bytes(header.data(), header.size()) + body;
}

net::PeerProbe probe_of(const host::EmbedOptions& host, const net::Url& url, Bytes question, Duration timeout) {
  net::PeerProbe probe{
      .url = url, .files = host.tls, .rules = host.tls_rules, .question = std::move(question), .timeout = timeout};
  if (is_automatic(host.tls, host.tls_rules)) {
    probe.files = {};
    probe.rules.trusts_any_server = true;
  }
  return probe;
}

// Returns a GET request. It uses HTTP/1.0, so that the response is not chunked. It has an absolute URL and not just a
// path, so that a zraft node does not take the sender for an etcd member.
Bytes get_request(const std::string& path, const std::string& body) {
  return "GET http://peer" + path + " HTTP/1.0\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
}

// Classifies a peer as zraft, etcd or an HTTP proxy, from its `answer` to question_for_any_peer(). A proxy written in
// Go sends the same error as etcd. To tell those two apart, this function sends GET /version: etcd puts Date before
// Content-Length, while a Go proxy sorts the headers.
PeerKind kind_of_answer(const host::EmbedOptions& host, const net::Url& url, BytesView answer) {
  constexpr BytesView refusal_of_go =
      "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n";
  if (answer.starts_with("ZF")) return PeerKind::zraft;
  if (!answer.starts_with(refusal_of_go)) return PeerKind::proxy;
  const auto version = net::ask_peer(probe_of(host, url, get_request("/version", ""), answer_timeout));
  if (!version) return PeerKind::unreachable;
  const bool is_direct =
      version->contains("etcdserver") && version->find("\nDate:") < version->find("\nContent-Length:");
  return is_direct ? PeerKind::etcd : PeerKind::proxy;
}

}  // namespace

std::vector<std::string> check_own_certificates(const Settings& settings, bool has_peers) {
  const Settings used = in_force(settings);
  std::vector<std::string> problems;
  if (const Result<> good = check_peer_certificate(used.host, has_peers); !good) {
    problems.push_back(in_terms_of(settings, good.error().text));
  }
  if (!used.etcd_tls.is_on() || is_automatic(used.etcd_tls, used.etcd_tls_rules)) return problems;
  if (const Result<> good = net::check_as_server(used.etcd_tls, used.etcd_tls_rules); !good) {
    problems.push_back(in_terms_of(settings, for_etcd_port(good.error().text)));
  }
  return problems;
}

std::vector<std::string> check_handshake_with(const Settings& settings, const std::string& peer_url) {
  const auto url = net::parse_url(peer_url);
  if (!url) return {url.error().text + "; correct it with etcdctl member update"};
  const host::EmbedOptions& host = settings.host;
  if (url->has_tls != host.tls.is_on()) {
    return {peer_url + (url->has_tls ? " has TLS, and this node has none" : " has no TLS, unlike this node") +
            ", but zraft uses one scheme between all members; give all the same one, in --listen-peer-urls and with "
            "etcdctl member update"};
  }
  const auto answer = net::check_with_peer(probe_of(host, *url, question_for_any_peer(), probe_timeout));
  if (!answer) return {in_terms_of(settings, answer.error().text)};
  const PeerKind kind = kind_of_answer(host, *url, *answer);
  if (kind == PeerKind::unreachable)
    return {peer_url + " does not tell its version; check this member, and the network"};
  if (kind == PeerKind::proxy) return {problem_of_proxy(peer_url)};
  return {};
}

PeerKind kind_of_peer(const Settings& settings, const std::string& peer_url) {
  const auto url = net::parse_url(peer_url);
  if (!url) return PeerKind::unreachable;
  const auto answer = net::check_with_peer(probe_of(settings.host, *url, question_for_any_peer(), probe_timeout));
  return answer ? kind_of_answer(settings.host, *url, *answer) : PeerKind::unreachable;
}

std::string problem_of_proxy(const std::string& peer_url) {
  return peer_url +
         " leads to a proxy for HTTP, and the members of zraft do not speak HTTP to each other. Let the proxy pass TCP "
         "on as it is, or give the member its own address with etcdctl member update";
}

std::optional<std::string> get_from_peer(const Settings& settings, const std::string& peer_url, const std::string& path,
                                         const std::string& body) {
  const auto url = net::parse_url(peer_url);
  if (!url) return std::nullopt;
  const Bytes answer =
      net::ask_peer(probe_of(settings.host, *url, get_request(path, body), answer_timeout)).value_or("");
  const std::size_t end_of_head = answer.find("\r\n\r\n");
  if (!answer.starts_with("HTTP/1.0 200") || end_of_head == Bytes::npos) return std::nullopt;
  return answer.substr(end_of_head + 4);
}

}  // namespace zraft::server
