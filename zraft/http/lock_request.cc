// SPDX-License-Identifier: Apache-2.0
//
// See lock_request.h. Each callback keeps the request alive.
#include "zraft/http/lock_request.h"

#include <algorithm>
#include <utility>

#include "zraft/http/api.h"
#include "zraft/kv/revisions.h"

namespace zraft::http {
namespace {

constexpr Duration keep_alive_interval = Duration::milliseconds(300);  // a third of the shortest session timeout

}  // namespace

void read_candidates(GroupRequests& group, const net::Requesters& requesters, const std::string& name,
                     GroupRequests::Then<Result<client::Candidates>> then) {
  const auto ask = [&group, requesters](Bytes query, client::Done done) {
    group.client().query(std::move(query), {}, group.deadline(), std::move(done), requesters);
  };
  client::Candidates::read(client::Candidates(name), ask, std::move(then));
}

client::Json holder_json(const client::Candidates& queue) {
  if (queue.all().empty()) return nullptr;
  const auto& [holder, token] = queue.all().front();
  client::Json json = client::Json::object();
  if (kv::is_lease(holder.owner)) {
    client::add_owner(json, holder.owner);
  } else {
    json["session"] = holder.owner;
  }
  json["token"] = token;
  client::set(json, "value", holder.value);
  return json;
}

LockRequest::LockRequest(CallPtr call, HttpSession session, Duration wait)
    : call_(std::move(call)),
      session_(std::move(session)),
      loop_(session_.group().loop()),
      deadline_(loop_.now() + wait),
      name_(call_->request().name),
      key_(client::Candidates::key_of(name_, session_.id())) {}

void LockRequest::begin() {
  const auto on_event = [weak = weak_from_this()](const client::Event&) {
    const auto self = weak.lock();
    if (self == nullptr) return;
    self->has_changed_ = true;
    self->wake();
  };
  watch_ =
      session_.group().watches().watch({.is_persistent = true, .query = kv::encode(kv::Query(kv::Count{name_ + "/"}))},
                                       session_.group().deadline(), on_event, call_->requesters());
  keep_alive_later();
  enter();
}

// Renews the session periodically. This runs independently of the request's other steps, which may wait behind large
// writes. A failed renewal also reveals that the session has ended. The lock's queue is not reliable for that, because
// an old session's key stays there for a while after a recovery of the group.
void LockRequest::keep_alive_later() {
  loop_.wake_at(loop_.now() + keep_alive_interval, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self == nullptr) return;
    self->session_.keep_alive([weak](const Result<>& kept) {
      const auto still = weak.lock();
      if (still == nullptr) return;
      still->has_expired_ = !kept && kept.error().code == Code::session_expired;
      if (!still->has_expired_) still->keep_alive_later();
    });
  });
}

// Adds the session to the lock's queue. A session that is in the queue already keeps its place.
void LockRequest::enter() {
  session_.commit(kv::Transaction().if_absent(key_).put(key_, call_->request().body),
                  [self = shared_from_this()](const Result<client::Committed>& entered) {
                    if (!entered) return self->end(refusal_of(entered.error()));
                    self->made_ = entered->is_applied ? entered->version : 0;
                    self->read_queue();
                  });
}

void LockRequest::read_queue() {
  has_changed_ = false;
  read_candidates(session_.group(), requesters_, name_,
                  [self = shared_from_this()](const Result<client::Candidates>& queue) {
                    queue ? self->decide(*queue) : self->give_up(queue.error());
                  });
}

void LockRequest::deny(const Error& why) {
  denial_ = why;
  wake();
}

// Ends the request with the error `why`. If `why` says that the client has lost its access rights, first removes the
// client from the lock's queue. That removal uses the node's own rights.
void LockRequest::give_up(const Error& why) {
  if (why.code != Code::denied || requesters_.empty()) return end(refusal_of(why));
  denial_ = why;
  requesters_.clear();
  read_queue();
}

void LockRequest::decide(const client::Candidates& queue) {
  const auto own = queue.find(key_);
  if (own == queue.all().end() || has_expired_) {
    // If `made_` is 0, the session's key in the queue belonged to another request of the same session. That request has
    // now removed the key, so enter the queue again.
    if (made_ == 0 && !has_expired_ && !call_->is_left()) return enter();
    return end(refusal_of({Code::session_expired, "the session has ended, or has released the lock"}));
  }
  if (own == queue.all().begin()) return end(response_of({{"done", true}, {"token", own->item.version}}));
  if (!denial_ && loop_.now() < deadline_ && !call_->is_left()) return wait();
  Response refusal =
      denial_ ? refusal_of(*denial_) : response_of({{"done", false}, {"holder", holder_json(queue)}}, 409);
  own->item.version == made_ ? leave(queue.all().front().item, std::move(refusal)) : end(std::move(refusal));
}

// Removes this session from the lock's queue, and then answers with `refusal`. If `holder` has lost the lock meanwhile,
// reads the queue again instead. This session may then hold the lock, and its other requests may rely on holding it.
void LockRequest::leave(const kv::KeyValue& holder, Response refusal) {
  session_.group().commit(
      requesters_, kv::Transaction().if_version(holder.key, holder.version).if_version(key_, made_).remove(key_),
      [self = shared_from_this(), refusal = std::move(refusal)](const Result<client::Committed>& left) mutable {
        if (!left) return self->give_up(left.error());
        left->is_applied ? self->end(std::move(refusal)) : self->read_queue();
      });
}

void LockRequest::wait() {
  is_waiting_ = true;
  if (has_changed_) return wake();
  const Instant next = std::min(deadline_, loop_.now() + keep_alive_interval);
  timer_ = loop_.wake_at(next, [self = shared_from_this()] { self->wake(); });
}

void LockRequest::wake() {
  if (!std::exchange(is_waiting_, false)) return;
  loop_.cancel(timer_);
  read_queue();
}

void LockRequest::end(Response response) {
  session_.group().watches().cancel(watch_);
  call_->answer(std::move(response));
}

}  // namespace zraft::http
