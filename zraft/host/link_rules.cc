// SPDX-License-Identifier: Apache-2.0
//
// See link_rules.h.
#include "zraft/host/link_rules.h"

#include <string>
#include <utility>
#include <variant>

#include "zraft/net/frame.h"

namespace zraft::host {

void tie_to_link(net::RequestBody& request, const std::shared_ptr<LinkLoad>& load) {
  if (auto* query = std::get_if<net::Query>(&request)) query->is_abandoned = {load, &load->is_closed};
}

bool is_for_member(const net::RequestBody& request) {
  return std::holds_alternative<net::Propose>(request) || std::holds_alternative<net::Query>(request) ||
         std::holds_alternative<net::QueryChanges>(request) || std::holds_alternative<net::OpenSession>(request) ||
         std::holds_alternative<net::SessionWrite>(request) || std::holds_alternative<net::KeepAlive>(request) ||
         std::holds_alternative<net::CloseSession>(request);
}

void send_reply(node::Link& link, net::Reply&& reply, std::uint16_t version, bool takes_objects) {
  const auto size = takes_objects && link.carries_objects() ? net::size_as_object(reply) : std::nullopt;
  if (size) return link.send_object(std::move(reply), *size);
  Bytes body = net::encode(reply, version);
  if (body.size() > net::frame_body_max) {
    // A reply with this error and an empty Data body tells the client not to retry.
    const Error why{Code::too_large, "the answer has " + std::to_string(body.size()) +
                                         " bytes, and a message can have at most " +
                                         std::to_string(net::frame_body_max) +
                                         "; ask for less at a time. If this was a write, it was applied"};
    body = net::encode(net::Reply{.id = reply.id, .error = why, .leader = {}, .body = net::Data{}}, version);
  }
  link.send(node::FrameKind::reply, {piece_of(std::move(body))});
}

}  // namespace zraft::host
