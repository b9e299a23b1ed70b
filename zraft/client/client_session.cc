// SPDX-License-Identifier: Apache-2.0
//
// Each call posts a task to the client's thread. The callbacks of requests stay here, so that the destructor can end
// all of them, wherever their requests are.
#include "zraft/client/client_session.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <utility>

#include "zraft/client/async_session.h"
#include "zraft/client/client.h"
#include "zraft/client/completion.h"
#include "zraft/net/system_seed.h"

namespace zraft::client {

struct ClientSession::State : std::enable_shared_from_this<State> {
  // Calls `begin` on the client's thread with the session, the deadline and a Done, unless the session is gone.
  template <class Begin>
  void post(Client& client, Duration timeout, Done done, std::stop_token stop, Begin begin) {
    if (client.is_in_child()) return void(Completion(std::move(done)));
    client.post([self = shared_from_this(), timeout, done = Completion(keep(std::move(done))), stop = std::move(stop),
                 begin = std::move(begin)](AsyncClient& light, node::Loop& loop) mutable {
      if (!self->session) return;
      begin_stoppable(loop, std::move(stop), std::move(done), [&](Done told) -> Cancel {
        return begin(self, light, deadline_of(loop, timeout), std::move(told));
      });
    });
  }
  Done keep(Done done) {
    const std::lock_guard lock(mutex);
    open.emplace_hint(open.end(), ++last_number, std::move(done));
    return [self = shared_from_this(), number = last_number](Outcome outcome) {
      if (const auto request = self->take(number)) request.mapped()(std::move(outcome));
    };
  }
  // Removes the callback of this request, or of the oldest request.
  std::map<std::uint64_t, Completion>::node_type take(std::optional<std::uint64_t> number = std::nullopt) {
    const std::lock_guard lock(mutex);
    return open.extract(number.value_or(open.empty() ? 0 : open.begin()->first));
  }

  std::unique_ptr<Session> session;  // only for the client's thread
  std::mutex mutex;                  // guards the members below
  std::map<std::uint64_t, Completion> open;
  std::uint64_t last_number = 0;
};

ClientSession::ClientSession(Client& client, SessionOptions options, Session::OnState on_state)
    : client_(client), state_(std::make_shared<State>()) {
  client_.run([&](AsyncClient& light, node::Loop& loop) {
    state_->session = std::make_unique<Session>(loop, light, options, Random(net::seed_of_the_system()),
                                                without_exceptions(std::move(on_state)));
  });
}

// Ends the requests one by one, because their callbacks may make further requests.
ClientSession::~ClientSession() {
  if (client_.is_in_child()) {  // nothing may use the client's loop here, so the session is not destroyed
    static_cast<void>(new std::shared_ptr<State>(std::move(state_)));
    return;
  }
  client_.run([this](AsyncClient&, node::Loop&) {
    while (auto request = state_->take()) request = {};  // its Completion calls back
    state_->session.reset();
  });
}

// --- asynchronous ---

void ClientSession::write(Bytes command, bool is_ephemeral, Duration timeout, Done done, std::stop_token stop) {
  auto begin = [command = std::move(command), is_ephemeral](const std::shared_ptr<State>& state, AsyncClient&,
                                                            Instant deadline, Done told) mutable -> Cancel {
    const auto sequence = state->session->write(std::move(command), is_ephemeral, deadline, std::move(told));
    if (sequence == 0) return nullptr;
    return [state, sequence] {
      if (state->session) state->session->cancel_write(sequence);
    };
  };
  state_->post(client_, timeout, std::move(done), std::move(stop), std::move(begin));
}

void ClientSession::query(Bytes query, net::ReadChoice choice, Duration timeout, Done done, std::stop_token stop) {
  auto begin = [query = std::move(query), choice](const std::shared_ptr<State>& state, AsyncClient& light,
                                                  Instant deadline, Done told) mutable -> Cancel {
    const auto number = state->session->query(std::move(query), choice, deadline, std::move(told));
    return [&light, number] { light.cancel(number); };
  };
  state_->post(client_, timeout, std::move(done), std::move(stop), std::move(begin));
}

std::future<Result<Bytes>> ClientSession::begin_write(Bytes command, bool is_ephemeral, Duration timeout,
                                                      std::stop_token stop) {
  return future_of([&](Done done) {
    write(std::move(command), is_ephemeral, timeout, client_.for_future(timeout, std::move(done)), std::move(stop));
  });
}

std::future<Result<Bytes>> ClientSession::begin_query(Bytes query, Duration timeout, net::ReadChoice choice,
                                                      std::stop_token stop) {
  return future_of([&](Done done) {
    this->query(std::move(query), choice, timeout, client_.for_future(timeout, std::move(done)), std::move(stop));
  });
}

// --- blocking ---

Result<Bytes> ClientSession::write(Bytes command, bool is_ephemeral, Duration timeout, std::stop_token stop) {
  if (const Result<> good = client_.may_block(); !good) return fail(good);
  return begin_write(std::move(command), is_ephemeral, timeout, std::move(stop)).get();
}

Result<Bytes> ClientSession::query(Bytes query, Duration timeout, net::ReadChoice choice, std::stop_token stop) {
  if (const Result<> good = client_.may_block(); !good) return fail(good);
  return begin_query(std::move(query), timeout, choice, std::move(stop)).get();
}

std::uint64_t ClientSession::reserve() {
  return read_from(client_, [&](node::Loop&) { return state_->session->reserve(); });
}

Result<Bytes> ClientSession::write_as(std::uint64_t sequence, Bytes command, bool is_ephemeral, Duration timeout) {
  if (const Result<> good = client_.may_block(); !good) return fail(good);
  auto begin = [sequence, command = std::move(command), is_ephemeral](const std::shared_ptr<State>& state, AsyncClient&,
                                                                      Instant deadline, Done told) mutable -> Cancel {
    state->session->write_as(sequence, std::move(command), is_ephemeral, deadline, std::move(told));
    return nullptr;
  };
  return future_of([&](Done done) { state_->post(client_, timeout, std::move(done), {}, std::move(begin)); }).get();
}

Result<> ClientSession::close(Duration timeout) {
  return call_blocking<void>(client_, [&](AsyncClient&, node::Loop& loop, auto give) {
    state_->session->close(deadline_of(loop, timeout), give);
  });
}

// --- calls that wait only for the client's thread ---

WatchNumber ClientSession::watch(WatchOptions options, Duration timeout, OnEvent on_event) {
  return read_from(client_, [&](node::Loop& loop) {
    return state_->session->watch(std::move(options), deadline_of(loop, timeout),
                                  without_exceptions(std::move(on_event)));
  });
}

void ClientSession::cancel(WatchNumber watch) {
  client_.run([&](AsyncClient&, node::Loop&) { state_->session->cancel(watch); });
}

std::optional<WatchPosition> ClientSession::position(WatchNumber watch) {
  return read_from(client_, [&](node::Loop&) { return state_->session->watches().position(watch); });
}

SessionState ClientSession::state() {
  SessionState state = SessionState::closed;
  client_.run([&](AsyncClient&, node::Loop&) { state = state_->session->state(); });
  return state;
}

Duration ClientSession::safe_for() {
  const auto left = [&](node::Loop& loop) { return state_->session->safe_until() - loop.now(); };
  return std::max(read_from(client_, left), Duration{});
}

SessionOptions::Known ClientSession::known() {
  return read_from(client_, [&](node::Loop&) {
    return SessionOptions::Known{.id = state_->session->id(), .last_sequence = state_->session->last_sequence()};
  });
}

}  // namespace zraft::client
