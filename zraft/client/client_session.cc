// SPDX-License-Identifier: Apache-2.0
//
// Each call posts a task to the client's thread. Tasks run in order, and the destructor waits for its own task, so no
// earlier task can run after it.
#include "zraft/client/client_session.h"

#include <algorithm>
#include <utility>

#include "zraft/client/async_session.h"
#include "zraft/client/client.h"
#include "zraft/client/completion.h"
#include "zraft/net/system_seed.h"

namespace zraft::client {
ClientSession::ClientSession(Client& client, SessionOptions options, Session::OnState on_state) : client_(client) {
  client_.run([&](AsyncClient& light, node::Loop& loop) {
    session_ = std::make_shared<Session>(loop, light, options, Random(net::seed_of_the_system()),
                                         without_exceptions(std::move(on_state)));
  });
}

ClientSession::~ClientSession() {
  if (client_.is_in_child()) {  // nothing may use the client's loop here, so the session is not destroyed
    static_cast<void>(new std::shared_ptr<Session>(std::move(session_)));
    return;
  }
  client_.run([this](AsyncClient&, node::Loop&) { session_.reset(); });
}

// --- asynchronous ---

void ClientSession::write(Bytes command, bool is_ephemeral, Duration timeout, Done done, std::stop_token stop) {
  client_.post([this, command = std::move(command), is_ephemeral, timeout, done = Completion(std::move(done)),
                stop = std::move(stop)](AsyncClient&, node::Loop& loop) mutable {
    begin_stoppable(loop, std::move(stop), std::move(done), [&](Done told) -> Cancel {
      const Instant deadline = deadline_of(loop, timeout);
      const auto sequence = session_->write(std::move(command), is_ephemeral, deadline, std::move(told));
      if (sequence == 0) return nullptr;
      return [weak = std::weak_ptr(session_), sequence] {
        if (const auto session = weak.lock()) session->cancel_write(sequence);
      };
    });
  });
}

void ClientSession::query(Bytes query, net::ReadChoice choice, Duration timeout, Done done, std::stop_token stop) {
  client_.post([this, query = std::move(query), choice, timeout, done = Completion(std::move(done)),
                stop = std::move(stop)](AsyncClient& light, node::Loop& loop) mutable {
    begin_stoppable(loop, std::move(stop), std::move(done), [&](Done told) {
      const auto number = session_->query(std::move(query), choice, deadline_of(loop, timeout), std::move(told));
      return [&light, number] { light.cancel(number); };
    });
  });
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
  return read_from(client_, [&](node::Loop&) { return session_->reserve(); });
}

Result<Bytes> ClientSession::write_as(std::uint64_t sequence, Bytes command, bool is_ephemeral, Duration timeout) {
  if (const Result<> good = client_.may_block(); !good) return fail(good);
  return future_of([&](Done done) {
           client_.post([this, sequence, command = std::move(command), is_ephemeral, timeout,
                         done = Completion(std::move(done))](AsyncClient&, node::Loop& loop) mutable {
             session_->write_as(sequence, std::move(command), is_ephemeral, deadline_of(loop, timeout),
                                std::move(done));
           });
         })
      .get();
}

Result<> ClientSession::close(Duration timeout) {
  return call_blocking<void>(
      client_, [&](AsyncClient&, node::Loop& loop, auto give) { session_->close(deadline_of(loop, timeout), give); });
}

// --- calls that wait only for the client's thread ---

WatchNumber ClientSession::watch(WatchOptions options, Duration timeout, OnEvent on_event) {
  return read_from(client_, [&](node::Loop& loop) {
    return session_->watch(std::move(options), deadline_of(loop, timeout), without_exceptions(std::move(on_event)));
  });
}

void ClientSession::cancel(WatchNumber watch) {
  client_.run([&](AsyncClient&, node::Loop&) { session_->cancel(watch); });
}

std::optional<WatchPosition> ClientSession::position(WatchNumber watch) {
  return read_from(client_, [&](node::Loop&) { return session_->watches().position(watch); });
}

SessionState ClientSession::state() {
  SessionState state = SessionState::closed;
  client_.run([&](AsyncClient&, node::Loop&) { state = session_->state(); });
  return state;
}

Duration ClientSession::safe_for() {
  const auto left = [&](node::Loop& loop) { return session_->safe_until() - loop.now(); };
  return std::max(read_from(client_, left), Duration{});
}

SessionOptions::Known ClientSession::known() {
  return read_from(client_, [&](node::Loop&) {
    return SessionOptions::Known{.id = session_->id(), .last_sequence = session_->last_sequence()};
  });
}

}  // namespace zraft::client
