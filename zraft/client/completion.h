// SPDX-License-Identifier: Apache-2.0
//
// Connects the caller's thread with the client's thread: a callback that is called exactly once, and cancellation with
// a std::stop_token.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "zraft/client/async_client.h"
#include "zraft/client/blocking.h"
#include "zraft/client/callback_guard.h"
#include "zraft/client/client_inside.h"

namespace zraft::client {

// Calls a callback exactly once: if it is destroyed without a result, with the error `stopped`. So no thread waits for
// ever.
class Completion {
 public:
  explicit Completion(Done done) : done_(std::move(done)) {}
  Completion(Completion&& other) noexcept : done_(std::exchange(other.done_, nullptr)) {}
  Completion& operator=(Completion&&) = delete;
  ~Completion() {
    constexpr const char* why = "the client was stopped before the answer arrived: a write may have been applied";
    if (done_) (*this)({.error = {Code::stopped, why}, .data = {}});
  }
  void operator()(Outcome outcome) {
    Done done = std::exchange(done_, nullptr);
    call_back(done, std::move(outcome));
  }

 private:
  Done done_;
};

[[nodiscard]] inline Instant deadline_of(const node::Loop& loop, Duration timeout) {
  return loop.now() + std::max(timeout, Duration::nanoseconds(1));
}

[[nodiscard]] inline Result<Bytes> result_of(Outcome outcome) {
  if (outcome.error.code != Code::ok) return std::unexpected(std::move(outcome.error));
  return std::move(outcome.data);
}

// Returns a future for the result that `ask` passes to its Done, as `read` decodes it.
template <class Read = std::identity>
[[nodiscard]] auto future_of(auto ask, Read read = {}) {
  std::promise<std::decay_t<std::invoke_result_t<Read, Result<Bytes>>>> promise;
  auto future = promise.get_future();
  ask(Done([promise = std::move(promise), read](Outcome outcome) mutable {
    promise.set_value(read(result_of(std::move(outcome))));
  }));
  return future;
}

// Calls `begin` on the client's thread, and waits until the callback that it gets has a result. Requires: may_block().
template <class T>
[[nodiscard]] T wait_for(ClientInside& client, auto begin) {
  Awaited<T> answer;
  client.post([&](AsyncClient& session, node::Loop& loop) {
    begin(session, loop, [&answer](T result) { answer.give(std::move(result)); });
  });
  return answer.wait();
}

// The same for a Result, which also tells why the caller may not block.
template <class T>
[[nodiscard]] Result<T> call_blocking(ClientInside& client, auto begin) {
  if (const Result<> good = client.may_block(); !good) return fail(good);
  return wait_for<Result<T>>(client, begin);
}

// Returns what `read` returns on the client's thread. In a child of fork(), returns the default value.
[[nodiscard]] auto read_from(ClientInside& client, auto read) {
  std::invoke_result_t<decltype(read), node::Loop&> value{};
  client.run([&](AsyncClient&, node::Loop& loop) { value = read(loop); });
  return value;
}

// Cancels a request in progress. Null: the request was refused, and cannot be cancelled.
using Cancel = std::function<void()>;

// Starts a request that `stop` can cancel. Runs on the loop. `begin` takes a Done and returns a Cancel, which is called
// on the loop if a stop is requested before the Done is called or destroyed.
template <class Begin>
void begin_stoppable(node::Loop& loop, std::stop_token stop, Completion done, Begin begin) {
  if (!stop.stop_possible()) return static_cast<void>(begin(Done(std::move(done))));
  if (stop.stop_requested()) {
    return loop.post([done = std::move(done)]() mutable {
      done({.error = {Code::cancelled, "it was cancelled before it was started"}, .data = {}});
    });
  }
  // The callback runs on the thread that requests the stop, so it only posts. If the request has ended by then, the
  // hook is gone.
  const auto hook = std::make_shared<std::optional<std::stop_callback<Cancel>>>();
  const Cancel cancel = begin(Done([hook, done = std::move(done)](Outcome outcome) mutable {
    hook->reset();
    done(std::move(outcome));
  }));
  if (!cancel) return;
  hook->emplace(std::move(stop), [&loop, weak = std::weak_ptr(hook), cancel] {
    loop.post([weak, cancel] {
      if (!weak.expired()) cancel();
    });
  });
}

}  // namespace zraft::client
