// SPDX-License-Identifier: Apache-2.0
//
// See members_page.h. The response omits etcd's header X-Etcd-Cluster-ID on purpose. With that header, an etcd that was
// added as a member would begin to join this cluster, whose peer protocol it does not speak.
#include "zraft/etcd/cluster/members_page.h"

#include <utility>
#include <variant>
#include <vector>

#include "zraft/etcd/cluster/member.h"
#include "zraft/etcd/messages/json_format.h"
#include "zraft/net/tcp_network.h"
#include "zraft/net/url.h"
#include "zraft/net/wire.h"

namespace zraft::etcd {
namespace {

std::string json_of_urls(std::vector<std::string> urls) {
  for (std::string& url : urls) url = quote_json(url);
  return "[" + net::join_list(urls) + "]";
}

std::string json_of_members(const std::vector<Member>& members) {
  std::vector<std::string> objects;
  for (const Member& member : members) {
    std::string json = R"({"id":)" + std::to_string(member.id) + R"(,"peerURLs":)" + json_of_urls(member.peer_urls);
    if (member.is_learner) json += R"(,"isLearner":true)";
    if (!member.name.empty()) json += R"(,"name":)" + quote_json(member.name);
    if (!member.client_urls.empty()) json += R"(,"clientURLs":)" + json_of_urls(member.client_urls);
    objects.push_back(json + "}");
  }
  return "[" + net::join_list(objects) + "]";
}

Bytes members_page_of(const net::Reply& reply, bool has_tls) {
  const auto answer = [](const std::string& status, const std::string& type, const std::string& body) {
    return "HTTP/1.1 " + status + "\r\nContent-Type: " + type + "\r\nContent-Length: " + std::to_string(body.size()) +
           "\r\nConnection: close\r\n\r\n" + body;
  };
  const auto* status = std::get_if<net::Status>(&reply.body);
  if (status == nullptr || status->peers.empty() || status->peers.back().membership.members.empty()) {
    return answer("503 Service Unavailable", "text/plain", "this node is no member yet; ask another one\n");
  }
  const std::vector<Member> members = members_of(status->peers.back().membership, has_tls ? "https://" : "http://");
  return answer("200 OK", "application/json", json_of_members(members) + "\n");
}

}  // namespace

void serve_members_page(host::EmbeddedHost& host, const std::string& group) {
  const auto answer = [&host, group, has_tls = host.tls() != nullptr](MoveOnlyFunction<void(Bytes)> send) {
    host.submit(
        net::GetStatus{group}, Duration::seconds(1),
        [send = std::move(send), has_tls](const net::Reply& reply) mutable { send(members_page_of(reply, has_tls)); });
  };
  host.set_page({.path = "/members", .answer = answer});
}

}  // namespace zraft::etcd
