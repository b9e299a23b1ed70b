// SPDX-License-Identifier: Apache-2.0
//
// Runs an AsyncClient on its own thread. When the client is destroyed, all open requests end with `stopped`, so that no
// thread waits for ever.
#include "zraft/client/client.h"

#include <optional>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/client/client_world.h"
#include "zraft/client/completion.h"
#include "zraft/net/address.h"
#include "zraft/net/system_seed.h"
#include "zraft/net/tcp_network.h"

namespace zraft::client {
namespace {

constexpr Duration session_end_timeout = Duration::milliseconds(100);

}  // namespace

ClientInside::ClientInside(std::unique_ptr<World> world) : world_(std::move(world)) {}
ClientInside::~ClientInside() = default;

Client::Client(std::unique_ptr<World> world) : ClientInside(std::move(world)) {}

// Closes the session of the writes, so that the group does not have to keep it until its timeout.
Client::~Client() {
  if (is_in_child()) {
    static_cast<void>(world_.release());  // its thread does not exist here, so it cannot be stopped
    return;
  }
  CHECK(std::this_thread::get_id() != world_->thread_id, "a client was destroyed by one of its own callbacks");
  Awaited<bool> closed;
  post([&](AsyncClient&, node::Loop& loop) {
    world_->writes->close(loop.now() + session_end_timeout, [&closed](const Result<>&) { closed.give(true); });
  });
  static_cast<void>(closed.wait());
  world_->thread.reset();
  world_->has_stopped = true;
  // Destroying these objects ends their requests. The callbacks run on this thread.
  world_->watches.reset();
  world_->writes.reset();
  world_->session.reset();
}

Result<std::unique_ptr<Client>> Client::connect(Settings settings) {
  if (settings.hosts.empty()) return fail(Code::bad_request, "no hosts were given: name at least one \"host:port\"");
  for (const std::string& host : settings.hosts) {
    if (const auto address = net::parse_address(host); !address) return fail(address);
  }
  if (settings.loaded_tls == nullptr) {
    auto loaded = net::TlsContext::load(settings.tls);
    if (!loaded) return fail(loaded);
    settings.loaded_tls = std::move(*loaded);
  }
  auto world = std::make_unique<World>();
  auto loop = net::EventLoop::open();
  if (!loop) return fail(loop);
  world->loop = std::move(*loop);
  world->network = std::make_unique<net::TcpNetwork>(*world->loop, net::NetworkSettings{.tls = settings.loaded_tls});
  world->settings = settings;
  world->random = Random(net::seed_of_the_system());
  world->session =
      std::make_unique<AsyncClient>(*world->loop, *world->network, std::move(settings), world->random.fork());
  world->writes = std::make_unique<Proposer>(*world->loop, *world->session, world->random.fork());
  if (world->settings.waits_for_room) world->writes->wait_for_room();
  world->watches = std::make_unique<Watches>(*world->loop, *world->session, world->random.fork());
  auto thread = net::LoopThread::start(*world->loop, "client");
  if (!thread) return fail(thread);
  world->thread_id = thread->id();
  world->thread.emplace(std::move(*thread));
  return std::unique_ptr<Client>(new Client(std::move(world)));
}

// --- the client's thread ---

bool ClientInside::is_in_child() const { return world_->loop->is_in_child(); }

bool ClientInside::has_thread() const { return !world_->has_stopped && !is_in_child(); }

Result<> ClientInside::may_block() const {
  if (world_->has_stopped) return fail(Code::stopped, "the client is being destroyed");
  if (is_in_child()) {
    return fail(Code::stopped, "this process was forked from the one that runs the client; connect after fork()");
  }
  if (std::this_thread::get_id() != world_->thread_id) return {};
  return fail(Code::bad_request,
              "blocking call in a callback: callbacks must not block; make this call on another thread");
}

Done ClientInside::for_future(Duration timeout, Done done) {
  if (!has_thread() || std::this_thread::get_id() != world_->thread_id) return done;
  return world_->guard.guard(*world_->loop, deadline_of(*world_->loop, timeout), std::move(done));
}

void ClientInside::post(MoveOnlyFunction<void(AsyncClient&, node::Loop&)> task) {
  if (!has_thread()) return;
  world_->loop->post([world = world_.get(), task = std::move(task)]() mutable { task(*world->session, *world->loop); });
}

void ClientInside::run(MoveOnlyFunction<void(AsyncClient&, node::Loop&)> task) {
  if (!has_thread()) return;
  if (std::this_thread::get_id() == world_->thread_id) return task(*world_->session, *world_->loop);
  Awaited<bool> done;
  post([&](AsyncClient& session, node::Loop& loop) {
    task(session, loop);
    done.give(true);
  });
  static_cast<void>(done.wait());
}

// --- asynchronous ---

void Client::propose(Bytes command, Duration timeout, Done done, std::stop_token stop) {
  post([writes = world_->settings.exactly_once ? world_->writes.get() : nullptr, command = std::move(command), timeout,
        done = Completion(std::move(done)), stop = std::move(stop)](AsyncClient& session, node::Loop& loop) mutable {
    begin_stoppable(loop, std::move(stop), std::move(done), [&](Done told) -> Cancel {
      const Instant deadline = deadline_of(loop, timeout);
      if (writes != nullptr) {
        const auto number = writes->write(std::move(command), deadline, std::move(told));
        if (number == 0) return nullptr;
        return [writes, number] { writes->cancel(number); };
      }
      const auto number = session.propose(std::move(command), deadline, std::move(told));
      return [&session, number] { session.cancel(number); };
    });
  });
}

void Client::query(Bytes query, net::ReadChoice choice, Duration timeout, Done done, std::stop_token stop) {
  post([query = std::move(query), choice, timeout, done = Completion(std::move(done)), stop = std::move(stop)](
           AsyncClient& session, node::Loop& loop) mutable {
    begin_stoppable(loop, std::move(stop), std::move(done), [&](Done told) {
      const Instant deadline = deadline_of(loop, timeout);
      const auto number = session.query(std::move(query), choice, deadline, std::move(told));
      return [&session, number] { session.cancel(number); };
    });
  });
}

std::future<Result<Bytes>> Client::begin_propose(Bytes command, Duration timeout, std::stop_token stop) {
  return future_of([&](Done done) {
    propose(std::move(command), timeout, for_future(timeout, std::move(done)), std::move(stop));
  });
}

std::future<Result<Bytes>> Client::begin_query(Bytes query, Duration timeout, net::ReadChoice choice,
                                               std::stop_token stop) {
  return future_of([&](Done done) {
    this->query(std::move(query), choice, timeout, for_future(timeout, std::move(done)), std::move(stop));
  });
}

// --- sessions and watches ---

Result<std::unique_ptr<ClientSession>> Client::open_session(SessionOptions options, OnSessionState on_state,
                                                            std::stop_token stop) {
  if (const Result<> good = may_block(); !good) return fail(good);
  const auto cancelled = [] { return fail(Code::cancelled, "it was cancelled before the session was open"); };
  if (stop.stop_requested()) return cancelled();
  Awaited<Result<>> opened;
  auto session = std::make_unique<ClientSession>(
      *this, options,
      [waiting = &opened, on_state = std::move(on_state)](SessionState state, const Error& why) mutable {
        if (on_state) call_back(on_state, state, why);
        if (waiting == nullptr) return;
        const bool is_open = state == SessionState::connected;
        std::exchange(waiting, nullptr)->give(is_open ? Result<>() : std::unexpected(why));
      });
  const std::stop_callback on_stop(std::move(stop), [&] { opened.give(cancelled()); });
  if (Result<> result = opened.wait(); !result) return std::unexpected(std::move(result.error()));
  return session;
}

WatchNumber Client::watch(WatchOptions options, Duration timeout, OnEvent on_event) {
  if (!has_thread()) {
    on_event({.what = Event::What::closed, .is_last = true, .error = may_block().error()});
    return {};
  }
  return read_from(*this, [&](node::Loop& loop) {
    return world_->watches->watch(std::move(options), deadline_of(loop, timeout),
                                  without_exceptions(std::move(on_event)));
  });
}

void Client::cancel(WatchNumber watch) {
  run([&](AsyncClient&, node::Loop&) { world_->watches->cancel(watch); });
}

std::optional<WatchPosition> Client::position(WatchNumber watch) {
  return read_from(*this, [&](node::Loop&) { return world_->watches->position(watch); });
}

// --- blocking ---

Result<Bytes> Client::propose(Bytes command, Duration timeout, std::stop_token stop) {
  if (const Result<> good = may_block(); !good) return fail(good);
  return begin_propose(std::move(command), timeout, std::move(stop)).get();
}

Result<Bytes> Client::query(Bytes query, Duration timeout, net::ReadChoice choice, std::stop_token stop) {
  if (const Result<> good = may_block(); !good) return fail(good);
  return begin_query(std::move(query), timeout, choice, std::move(stop)).get();
}

net::Reply ClientInside::ask(const std::string& address, net::RequestBody body, Duration timeout) {
  if (Result<> good = may_block(); !good) return {.error = std::move(good.error())};
  return wait_for<net::Reply>(*this, [&](AsyncClient& session, node::Loop& loop, auto give) {
    session.ask(address, std::move(body), deadline_of(loop, timeout), give);
  });
}

}  // namespace zraft::client
