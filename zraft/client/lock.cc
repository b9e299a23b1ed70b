// SPDX-License-Identifier: Apache-2.0
//
// The session and the queue run on the client's thread. The calling thread waits for the result.
#include "zraft/client/lock.h"

#include <algorithm>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/client/blocking.h"
#include "zraft/client/callback_guard.h"
#include "zraft/client/completion.h"
#include "zraft/client/lock_queue.h"
#include "zraft/net/system_seed.h"

namespace zraft::client {
namespace {

constexpr Duration release_timeout = Duration::seconds(2);
constexpr Duration query_timeout = Duration::seconds(10);
constexpr Duration try_timeout = Duration::seconds(5);  // to reach the group if the caller does not want to wait
constexpr int notice_part = 8;  // on_lost is called when this part of the session timeout is left
constexpr Duration longest = Duration::seconds(86'400);  // of both timeouts

}  // namespace

struct Lock::State {
  State(AsyncClient& light, node::Loop& used, std::string lock_name, LockOptions given)
      : loop(used),
        name(std::move(lock_name)),
        options(std::move(given)),
        wait_max(options.wait > Duration{} ? std::min(options.wait, longest) : try_timeout),
        notice(std::min(options.session_timeout, longest) / notice_part),
        session(loop, light, {.timeout = options.session_timeout, .open_timeout = wait_max},
                Random(net::seed_of_the_system()),
                [this](SessionState state, const Error& why) { on_state(state, why); }),
        queue(loop, session, name, options.value, query_timeout,
              {.on_held = [this](std::uint64_t token) { on_held(token); },
               .on_waiting = [this](const Candidate& ahead) { on_waiting(ahead.item); },
               .on_failed = [this](const Error& why) { on_failed(why); }}) {
    late = loop.wake_at(deadline_of(loop, wait_max), [this] {
      late = {};
      // While the session is being opened, it ends by itself, and knows why.
      if (session.state() != SessionState::opening) give_up();
    });
  }
  ~State() {
    loop.cancel(late);
    loop.cancel(doubt);
  }

  void on_state(SessionState state, const Error& why) {
    if (state == SessionState::connected && queue.token() == 0 && !std::exchange(has_entered, true)) queue.enter();
    if (state == SessionState::expired || state == SessionState::closed) on_failed(why);
  }
  void on_held(std::uint64_t token) {
    is_held = true;
    watch_time();
    acquired.give(token);
  }
  void on_waiting(const kv::KeyValue& ahead) {
    is_behind = true;
    if (options.on_waiting) call_back(options.on_waiting, ahead.value);
    if (options.wait <= Duration{}) give_up();
  }
  void on_failed(const Error& why) {
    acquired.give(std::unexpected(why));
    if (std::exchange(is_held, false) && options.on_lost) call_back(options.on_lost, why);
  }
  void give_up() {
    acquired.give(fail(Code::timeout, is_behind
                                          ? "another candidate holds " + name + "; gave up after the maximum wait"
                                          : "the group did not answer in time, so " + name + " was not acquired"));
  }

  // The group ends the session after its timeout, even if this client cannot reach it to hear that. So the time alone
  // ends the lock. A confirmation in the meantime sets the timer again.
  void watch_time() {
    const Instant until = session.safe_until() - notice;
    doubt = loop.wake_at(until, [this, until] {
      doubt = {};
      if (!is_held) return;
      if (until < session.safe_until() - notice) return watch_time();
      on_failed({Code::timeout, "no node confirms the lock " + name + ", so another candidate may get it now"});
    });
  }

  node::Loop& loop;
  const std::string name;
  const LockOptions options;
  const Duration wait_max;
  const Duration notice;  // between on_lost and the moment when another candidate can get the lock
  Awaited<Result<std::uint64_t>> acquired;
  bool has_entered = false;  // the queue
  bool is_behind = false;    // another candidate
  bool is_held = false;
  node::TimerId late;
  node::TimerId doubt;  // when the lock may be lost
  Session session;
  LockQueue queue;
};

Lock::Lock(Client& client) : client_(client) {}

Result<std::unique_ptr<Lock>> Lock::acquire(Client& client, const std::string& name, LockOptions options,
                                            std::stop_token stop) {
  if (const Result<> good = client.may_block(); !good) return fail(good);
  std::unique_ptr<Lock> lock(new Lock(client));
  client.run([&](AsyncClient& light, node::Loop& loop) {
    lock->state_ = std::make_unique<State>(light, loop, name, std::move(options));
  });
  const std::stop_callback on_stop(std::move(stop), [&] {
    lock->state_->acquired.give(fail(Code::cancelled, "it was cancelled before the lock was acquired"));
  });
  const Result<std::uint64_t> token = lock->state_->acquired.wait();
  if (!token) return fail(token);
  lock->token_ = *token;
  return lock;
}

Lock::~Lock() {
  if (client_.is_in_child()) {
    static_cast<void>(state_.release());  // it belongs to a thread that does not exist here
    return;
  }
  CHECK(client_.may_block().has_value(), "a lock was destroyed by a callback of its client");
  Awaited<bool> closed;
  client_.run([&](AsyncClient&, node::Loop& loop) {
    state_->is_held = false;
    if (state_->session.state() == SessionState::opening) return closed.give(true);  // there is nothing to release
    state_->session.close(loop.now() + release_timeout, [&closed](const Result<>&) { closed.give(true); });
  });
  static_cast<void>(closed.wait());
  client_.run([this](AsyncClient&, node::Loop&) { state_.reset(); });
}

Duration Lock::safe_for() {
  const auto left = [&](node::Loop& loop) { return state_->session.safe_until() - loop.now(); };
  return std::max(read_from(client_, left), Duration{});
}

Result<std::unique_ptr<Election>> Election::campaign(Client& client, const std::string& election, Bytes name,
                                                     LockOptions options, std::stop_token stop) {
  options.value = std::move(name);
  auto lock = Lock::acquire(client, election, std::move(options), std::move(stop));
  if (!lock) return fail(lock);
  return std::unique_ptr<Election>(new Election(std::move(*lock)));
}

Result<std::optional<Election::Leader>> Election::leader(Client& client, const std::string& election,
                                                         Duration timeout) {
  const auto ask = [&](Bytes query, Done done) {
    Result<Bytes> answer = client.query(std::move(query), timeout);
    done(answer ? Outcome{.error = {}, .data = std::move(*answer)} : Outcome{.error = answer.error(), .data = {}});
  };
  Result<std::optional<Leader>> leader;
  Candidates::read(Candidates(election), ask, [&leader](const Result<Candidates>& queue) {
    if (!queue) leader = fail(queue);
    if (queue && !queue->all().empty()) leader = Leader{queue->all()[0].item.value, queue->all()[0].token};
  });
  return leader;
}

}  // namespace zraft::client
