// SPDX-License-Identifier: Apache-2.0
//
// Sessions and locks over HTTP and JSON (docs/http.md):
//
//   GET    /v1/sessions               the open sessions
//   POST   /v1/sessions               {"session":ID}; ?timeout=SECONDS
//   PUT    /v1/sessions/ID            keeps the session alive
//   DELETE /v1/sessions/ID            ends it, and deletes its keys
//   GET    /v1/locks/NAME             the holder
//   POST   /v1/locks/NAME?session=ID  acquires the lock; ?wait=SECONDS
//   DELETE /v1/locks/NAME?session=ID  releases it; ?token=N: only if this is still its token
//
// A lock is the queue of client/lock_queue.h, so `zraft lock` and the C++ client can wait in the same queue. The group
// holds the sessions, and the nodes only pass requests on: see http_session.h.
#pragma once

#include <string>

#include "zraft/base/move_only_function.h"
#include "zraft/http/http_server.h"
#include "zraft/http/http_session.h"

namespace zraft::http {

class SessionApi {
 public:
  explicit SessionApi(Groups& groups) : groups_(groups) {}

  // Requires: this object outlives the server.
  void add_to(HttpServer& server);

  // Answers a write of the key-value API. With ?session=ID, this session owns the keys. `wanted`: a write that needs
  // the same rights.
  void commit(const CallPtr& call, const kv::Command& wanted, kv::Transaction transaction);

 private:
  using Handler = void (SessionApi::*)(const CallPtr& call, const HttpSession& session);

  // Calls `then` if the client may use the session. Otherwise refuses the call.
  void open(const CallPtr& call, const std::string& id, MoveOnlyFunction<void(const HttpSession&)> then);
  void list(const CallPtr& call);
  void create(const CallPtr& call);
  void keep_alive(const CallPtr& call, const HttpSession& session);
  void close(const CallPtr& call, const HttpSession& session);
  void show(const CallPtr& call);
  void acquire(const CallPtr& call, const HttpSession& session);
  void release(const CallPtr& call, const HttpSession& session);

  Groups& groups_;
  WriteNumbers numbers_;
};

}  // namespace zraft::http
