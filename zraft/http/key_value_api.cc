// SPDX-License-Identifier: Apache-2.0
//
// See key_value_api.h.
#include "zraft/http/key_value_api.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "zraft/http/api.h"
#include "zraft/http/json_body.h"

namespace zraft::http {
namespace {

Result<net::ReadChoice> consistency_of(const Request& request) {
  const std::string name = request.get_param_value("consistency");
  if (name.empty() || name == "linearizable") return net::ReadChoice();
  if (name == "stale") return net::ReadChoice(net::Consistency::stale);
  return fail(Code::bad_request, "consistency must be linearizable or stale, and not \"" + name + "\"");
}

Json json_of(const client::KeyEvent& event) {
  using What = client::KeyEvent::What;
  if (event.what == What::begun) return Json{{"event", "begun"}};
  if (event.what == What::ended) return ending_of(event.error);
  Json json{{"event", event.what == What::put ? "put" : "deleted"}};
  client::set(json, "key", event.key);
  if (event.what == What::put) client::set(json, "value", event.value);
  json["version"] = event.version;
  if (event.expired) json["expired"] = true;
  return json;
}

// Adds the condition ?if_version=N, if it is given.
Result<> add_version(const Request& request, kv::Transaction& transaction) {
  if (!request.has_param("if_version")) return {};
  const auto version = number_in(request, "if_version");
  if (!version) return fail(version);
  transaction.if_version(request.name, *version);
  return {};
}

}  // namespace

void KeyValueApi::add_to(HttpServer& server) {
  server_ = &server;
  const auto with = [this](Handler handler) {
    return [this, handler](const CallPtr& call) { (this->*handler)(call); };
  };
  server.add({"GET", "/v1/kv/KEY", {"group", "consistency"}, with(&KeyValueApi::get)});
  for (const char* path : {"/v1/kv", "/v1/kv/"}) {
    server.add({"GET", path, {"group", "consistency", "prefix", "start_after", "limit"}, with(&KeyValueApi::scan)});
  }
  server.add({"PUT", "/v1/kv/KEY", {"group", "session", "if_absent", "if_version"}, with(&KeyValueApi::put)});
  server.add({"DELETE", "/v1/kv/KEY", {"group", "session", "if_version"}, with(&KeyValueApi::remove)});
  server.add({"POST", "/v1/txn", {"group", "session"}, with(&KeyValueApi::transact)});
  server.add({"GET", "/v1/watch", {"group", "consistency", "key", "prefix"}, with(&KeyValueApi::watch)});
}

void KeyValueApi::get(const CallPtr& call) {
  const auto choice = consistency_of(call->request());
  if (!choice) return call->refuse(choice.error());
  groups_.read(call, kv::Get{call->request().name}, *choice, [call](const kv::Answer& answer) {
    const std::string& key = call->request().name;
    const auto* found = std::get_if<kv::Found>(&answer);
    if (found == nullptr) return call->refuse({Code::not_found, "there is no key \"" + key + "\""});
    call->answer(client::json_of({found->version, key, found->value, found->owner}));
  });
}

void KeyValueApi::scan(const CallPtr& call) {
  const Request& request = call->request();
  const auto choice = consistency_of(request);
  if (!choice) return call->refuse(choice.error());
  const auto limit = number_in(request, "limit");
  if (!limit) return call->refuse(limit.error());
  const kv::Scan scan{.prefix = request.get_param_value("prefix"),
                      .start_after = request.get_param_value("start_after"),
                      .limit = static_cast<std::uint32_t>(std::min<std::uint64_t>(*limit, UINT32_MAX))};
  groups_.read(call, scan, *choice, [this, call](const kv::Answer& answer) {
    if (!server_->has_room_for_work()) return call->refuse(HttpServer::lack_of_memory());
    const auto& page = std::get<kv::Page>(answer);
    std::size_t size = 0;
    for (const kv::KeyValue& item : page.items) size += item.key.size() + item.value.size() + kv::page_item_overhead;
    call->answer(size, [page] {
      Json items = Json::array();
      for (const kv::KeyValue& item : page.items) items.push_back(client::json_of(item));
      return response_of(Json{{"more", page.more}, {"items", std::move(items)}});
    });
  });
}

void KeyValueApi::put(const CallPtr& call) {
  Request& request = call->request();
  kv::Transaction transaction;
  const auto is_new = flag_in(request, "if_absent");
  if (!is_new) return call->refuse(is_new.error());
  if (*is_new) transaction.if_absent(request.name);
  if (const Result<> good = add_version(request, transaction); !good) return call->refuse(good.error());
  sessions_.commit(call, kv::Delete{request.name}, transaction.put(request.name, std::move(request.body)));
}

void KeyValueApi::remove(const CallPtr& call) {
  const Request& request = call->request();
  kv::Transaction transaction;
  if (const Result<> good = add_version(request, transaction); !good) return call->refuse(good.error());
  sessions_.commit(call, kv::Delete{request.name}, transaction.remove(request.name));
}

void KeyValueApi::transact(const CallPtr& call) {
  const auto transaction =
      std::make_shared<Result<kv::Transaction>>(fail(Code::bad_request, "transaction: the body cannot be read"));
  server_->work(
      call->request().body.size(),
      [call, transaction, most = server_->json_values_max()] {
        *transaction = transaction_of(call->request().body, most);
      },
      [this, call, transaction] {
        if (!*transaction) return call->refuse(transaction->error());
        sessions_.commit(call, **transaction, **transaction);
      });
}

void KeyValueApi::watch(const CallPtr& call) {
  const Request& request = call->request();
  if (request.has_param("key") == request.has_param("prefix")) {
    return call->refuse({Code::bad_request, "name the key or the prefix to watch: ?key=K or ?prefix=P"});
  }
  if (!call->may_wait()) return;
  const bool is_key = request.has_param("key");
  const std::string watched = request.get_param_value(is_key ? "key" : "prefix");
  // A count watches the same keys as a scan, but has a shorter answer.
  const kv::Query query = is_key ? kv::Query(kv::Get{watched}) : kv::Query(kv::Count{watched});
  const std::string name = group_in(request);
  const net::Query wanted{.group = name, .data = kv::encode(query)};
  groups_.open(call, name, wanted, [this, call, wanted](GroupRequests& group, const net::RequestBody&) {
    const auto number = std::make_shared<client::WatchNumber>();
    groups_.follow_roles(call, wanted, [](Call& ended, const Error& why) {
      ended.send_event(ending_of(why));
      ended.end_events();
    });
    call->begin_events([&group, number] { group.watches().cancel(*number); });
    const auto tell = [call](const client::KeyEvent& event) {
      call->send_event(json_of(event));
      if (event.what == client::KeyEvent::What::ended) call->end_events();
    };
    *number = group.watches().watch({.is_persistent = true, .query = wanted.data}, group.deadline(),
                                    client::on_event_of(tell), call->requesters());
  });
}

}  // namespace zraft::http
