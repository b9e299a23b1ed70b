// SPDX-License-Identifier: Apache-2.0
//
// See session_api.h.
#include "zraft/http/session_api.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "zraft/http/api.h"
#include "zraft/http/lock_request.h"
#include "zraft/net/system_seed.h"

namespace zraft::http {
namespace {

constexpr std::uint64_t session_seconds = 10;  // if the request does not say it
constexpr std::uint64_t session_seconds_max = 86'400;
constexpr std::uint64_t wait_seconds_max = 300;

}  // namespace

void SessionApi::add_to(HttpServer& server) {
  const auto with = [this](Handler handler) {
    return [this, handler](const CallPtr& call) {
      open(call, call->request().name,
           [this, handler, call](const HttpSession& session) { (this->*handler)(call, session); });
    };
  };
  const auto with_lock = [this](Handler handler) {
    return [this, handler](const CallPtr& call) {
      open(call, call->request().get_param_value("session"), [this, handler, call](const HttpSession& session) {
        groups_.open_to_write(
            call, kv::Delete{call->request().name + "/"},
            [this, handler, call, session](GroupRequests&, net::RequestBody&) { (this->*handler)(call, session); });
      });
    };
  };
  server.add({"GET", "/v1/sessions", {"group", "consistency"}, [this](const CallPtr& call) { list(call); }});
  server.add({"POST", "/v1/sessions", {"group", "timeout"}, [this](const CallPtr& call) { create(call); }});
  server.add({"PUT", "/v1/sessions/ID", {"group"}, with(&SessionApi::keep_alive)});
  server.add({"DELETE", "/v1/sessions/ID", {"group"}, with(&SessionApi::close)});
  server.add({"GET", "/v1/locks/NAME", {"group", "consistency"}, [this](const CallPtr& call) { show(call); }});
  server.add({"POST", "/v1/locks/NAME", {"group", "session", "wait"}, with_lock(&SessionApi::acquire)});
  server.add({"DELETE", "/v1/locks/NAME", {"group", "session", "token"}, with_lock(&SessionApi::release)});
}

void SessionApi::open(const CallPtr& call, const std::string& id, MoveOnlyFunction<void(const HttpSession&)> then) {
  const auto number = number_of("session", id);
  if (!number) {
    return call->refuse({Code::bad_request, number.error().text + ": POST /v1/sessions opens a session"});
  }
  const std::string group = group_in(call->request());
  groups_.open(call, group, net::KeepAlive{.group = group, .session = {*number}},
               [this, call, then = std::move(then)](GroupRequests& found, net::RequestBody& request) mutable {
                 then(HttpSession(found, call->requesters(), std::get<net::KeepAlive>(std::move(request)), numbers_));
               });
}

void SessionApi::commit(const CallPtr& call, const kv::Command& wanted, kv::Transaction transaction) {
  const auto answer = [call](const Result<client::Committed>& committed) {
    call->answer(response_to_write(committed));
  };
  groups_.open_to_write(
      call, wanted,
      [this, call, answer, transaction = std::move(transaction)](GroupRequests& group, net::RequestBody&) {
        if (!call->request().has_param("session")) return group.commit(call->requesters(), transaction, answer, call);
        open(call, call->request().get_param_value("session"),
             [answer, transaction, call](const HttpSession& session) { session.commit(transaction, answer, call); });
      });
}

// --- sessions ---

void SessionApi::list(const CallPtr& call) {
  const std::string group = group_in(call->request());
  groups_.open(call, group, net::GetStatus{.group = group}, [call](GroupRequests& found, net::RequestBody&) {
    found.status(found.request_time(), [call](const std::vector<client::MemberStatus>& members) {
      const auto leader =
          std::ranges::find_if(members, [](const auto& member) { return member.status.is(net::MemberRole::leader); });
      if (leader == members.end()) return call->refuse({Code::busy, "the group has no leader; try again later"});
      Json sessions = Json::array();
      for (const net::SessionStatus& one : leader->status.first_sessions) {
        sessions.push_back({{"session", one.id}, {"timeout", static_cast<double>(one.timeout_ms) / 1000}});
      }
      call->answer(Json{{"count", leader->status.sessions}, {"sessions", std::move(sessions)}});
    });
  });
}

void SessionApi::create(const CallPtr& call) {
  const Request& request = call->request();
  if (!request.body.empty() && request.body != "{}") {
    return call->refuse({Code::bad_request, "the request takes no body: give the timeout as ?timeout=SECONDS"});
  }
  const auto seconds = number_in(request, "timeout", session_seconds);
  if (!seconds) return call->refuse(seconds.error());
  if (*seconds < 1 || *seconds > session_seconds_max) {
    return call->refuse({Code::bad_request, "timeout must be between 1 and 86400 seconds"});
  }
  const std::string group = group_in(request);
  net::OpenSession wanted{.group = group,
                          .nonce = {net::seed_of_the_system(), net::seed_of_the_system()},
                          .session_timeout_ms = static_cast<std::uint32_t>(*seconds * 1000)};
  groups_.open(call, group, std::move(wanted), [call, seconds](GroupRequests& found, net::RequestBody& opening) {
    found.repeat(call->requesters(), std::move(opening), [call, seconds](const client::Repeated& answer) {
      if (answer.reply.error.code != Code::ok) return call->refuse(answer.reply.error);
      const auto* opened = std::get_if<net::SessionOpened>(&answer.reply.body);
      if (opened != nullptr) return call->answer(Json{{"session", opened->session.value}, {"timeout", *seconds}});
      call->refuse({Code::corrupt, answer.host + " sent an invalid answer to the opening of a session"});
    });
  });
}

void SessionApi::keep_alive(const CallPtr& call, const HttpSession& session) {
  session.keep_alive(
      [call](const Result<>& kept) { kept ? call->answer(Json{{"done", true}}) : call->refuse(kept.error()); });
}

void SessionApi::close(const CallPtr& call, const HttpSession& session) {
  session.close(
      [call](const Result<>& closed) { closed ? call->answer(Json{{"done", true}}) : call->refuse(closed.error()); });
}

// --- locks ---

void SessionApi::show(const CallPtr& call) {
  const std::string group = group_in(call->request());
  const std::string name = call->request().name;
  const kv::Query wanted = kv::Scan{.prefix = name + "/", .start_after = {}};
  groups_.open(call, group, net::Query{.group = group, .data = kv::encode(wanted)},
               [call, name](GroupRequests& found, net::RequestBody&) {
                 read_candidates(found, call->requesters(), name, [call](const Result<client::Candidates>& queue) {
                   if (!queue) return call->refuse(queue.error());
                   const std::size_t waiting = queue->all().empty() ? 0 : queue->all().size() - 1;
                   call->answer(Json{{"holder", holder_json(*queue)}, {"waiting", waiting}});
                 });
               });
}

void SessionApi::acquire(const CallPtr& call, const HttpSession& session) {
  const auto seconds = number_in(call->request(), "wait");
  if (!seconds) return call->refuse(seconds.error());
  if (!call->may_wait()) return;
  const Duration wait = Duration::seconds(static_cast<std::int64_t>(std::min(*seconds, wait_seconds_max)));
  const kv::Command entry = kv::Transaction().put(client::Candidates::key_of(call->request().name, session.id()), "");
  const auto request = std::make_shared<LockRequest>(call, session, wait);
  groups_.follow_roles(call, net::Propose{group_in(call->request()), kv::encode(entry)},
                       [weak = std::weak_ptr(request)](Call& /*call*/, const Error& why) {
                         if (const auto waiting = weak.lock()) waiting->deny(why);
                       });
  request->begin();
}

// A repeated request can arrive after the session has the lock again. Its token then protects the new lock.
void SessionApi::release(const CallPtr& call, const HttpSession& session) {
  const Request& request = call->request();
  const Bytes key = client::Candidates::key_of(request.name, session.id());
  const auto token = number_in(request, "token");
  if (!token) return call->refuse(token.error());
  const std::string with_token = request.has_param("token") ? " with the token " + std::to_string(*token) : "";
  kv::Transaction transaction;
  transaction.if_exists(key);
  if (!with_token.empty()) transaction.if_version(key, *token);
  session.group().commit(
      call->requesters(), transaction.remove(key), [call, with_token](const Result<client::Committed>& removed) {
        if (!removed) return call->refuse(removed.error());
        if (removed->is_applied) return call->answer(Json{{"done", true}});
        call->refuse({Code::not_found, "the session does not hold the lock " + call->request().name + with_token});
      });
}

}  // namespace zraft::http
