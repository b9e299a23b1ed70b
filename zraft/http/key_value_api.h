// SPDX-License-Identifier: Apache-2.0
//
// The key-value store over HTTP and JSON, for programs in every language (docs/http.md):
//
//   GET    /v1/kv/KEY                 {"key":..,"value":..,"version":..}        404: no such key
//   PUT    /v1/kv/KEY                 the body is the value; ?if_version=N, ?if_absent
//   DELETE /v1/kv/KEY                 ?if_version=N
//   GET    /v1/kv?prefix=P            one page of keys; ?start_after=K, ?limit=N
//   POST   /v1/txn                    {"if":[..],"then":[..]}
//   GET    /v1/watch?key=K            server-sent events; or ?prefix=P
//
// Each takes ?group=G (default: kv), reads take ?consistency=stale, and writes ?session=ID (session_api.h). Requests
// find the leader like those of other programs, and writes are applied exactly once.
#pragma once

#include "zraft/http/http_server.h"
#include "zraft/http/session_api.h"

namespace zraft::http {

class KeyValueApi {
 public:
  KeyValueApi(Groups& groups, SessionApi& sessions) : groups_(groups), sessions_(sessions) {}

  // Requires: this object outlives the server.
  void add_to(HttpServer& server);

 private:
  using Handler = void (KeyValueApi::*)(const CallPtr& call);

  void get(const CallPtr& call);
  void scan(const CallPtr& call);
  void put(const CallPtr& call);
  void remove(const CallPtr& call);
  void transact(const CallPtr& call);
  void watch(const CallPtr& call);

  Groups& groups_;
  SessionApi& sessions_;
  HttpServer* server_ = nullptr;
};

}  // namespace zraft::http
