// SPDX-License-Identifier: Apache-2.0
//
// Changes of the members of a group over HTTP and JSON (docs/http.md):
//
//   POST /v1/groups/GROUP/members   {"add":[PEER..],"learners":[PEER..],"remove":[PEER..]}
//   POST /v1/groups/GROUP/leader    {"to":PEER}; without "to": the most suitable member
//
// A PEER is "name@host:port". To replace a member, add and remove in one request.
#pragma once

#include "zraft/http/groups.h"
#include "zraft/http/http_server.h"

namespace zraft::http {

class MemberApi {
 public:
  explicit MemberApi(Groups& groups) : groups_(groups) {}

  // Requires: this object outlives the server.
  void add_to(HttpServer& server);

 private:
  static void change(const CallPtr& call, GroupRequests& group, const client::Json& wanted);
  static void transfer(const CallPtr& call, GroupRequests& group, const client::Json& wanted);

  Groups& groups_;
};

}  // namespace zraft::http
