// SPDX-License-Identifier: Apache-2.0
//
// See async_session.h.
#include "zraft/client/async_session.h"

#include <utility>

namespace zraft::client {

Session::Session(node::Loop& loop, AsyncClient& light, const SessionOptions& options, Random random, OnState on_state)
    : loop_(loop),
      light_(light),
      on_state_(std::move(on_state)),
      watches_(loop, light, random.fork(), std::nullopt),
      writes_(loop, light, random.fork(), options, std::bind_front(&Session::on_state, this),
              [this](const Error& why) { watches_.end_all(why); }) {
  watches_.set_on_expired([this](const Error& why) { writes_.session().on_expired(why); });
}

void Session::on_state(SessionState state, const Error& why) {
  if (state == SessionState::connected && !std::exchange(has_opened_, true)) watches_.begin(id());
  if (on_state_) on_state_(state, why);
}

RequestNumber Session::query(Bytes query, net::ReadChoice choice, Instant deadline, Done done) {
  return light_.query(std::move(query), choice, deadline,
                      [done = std::move(done), life = lifetime_.watch()](Outcome outcome) mutable {
                        if (!life.is_over()) done(std::move(outcome));
                      });
}

WatchNumber Session::watch(WatchOptions options, Instant deadline, OnEvent on_event) {
  if (!writes_.session().is_ending()) return watches_.watch(std::move(options), deadline, std::move(on_event));
  Error why = writes_.session().why_over();
  loop_.post([error = std::move(why), on_event = std::move(on_event), life = lifetime_.watch()]() mutable {
    if (life.is_over()) return;
    on_event({.what = Event::What::closed, .is_last = true, .error = std::move(error)});
  });
  return {};
}

}  // namespace zraft::client
