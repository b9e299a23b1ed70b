// SPDX-License-Identifier: Apache-2.0
//
// Catches the exceptions of the program's callbacks. They run on threads of zraft, where an uncaught exception would
// end the process.
#pragma once

#include <utility>

#include "zraft/net/broken_pipes.h"
#include "zraft/node/guarded.h"

namespace zraft::client {

// Errors: bad_request, if the callback throws. The text begins with `name`.
template <class Callback, class... Arguments>
[[nodiscard]] Result<> call_guarded(const char* name, Callback& callback, Arguments&&... arguments) {
  const auto call = [&]() -> Result<> {
    callback(std::forward<Arguments>(arguments)...);
    return {};
  };
  Result<> called = node::guarded(call, name);
  if (!called) called.error().text += "; catch exceptions inside the callback";
  return called;
}

// Like call_guarded(), but writes the error to stderr, because a Client has no log.
template <class Callback, class... Arguments>
void call_back(Callback& callback, Arguments&&... arguments) {
  const Result<> called = call_guarded("a callback of a client", callback, std::forward<Arguments>(arguments)...);
  if (!called) net::write_to_stderr("zraft: " + called.error().text + "\n");
}

// Wraps `callback` in call_back(), which catches its exceptions. Returns null if `callback` is null.
template <class Function>
[[nodiscard]] Function without_exceptions(Function callback) {
  if (callback == nullptr) return callback;
  return [callback = std::move(callback)]<class... Arguments>(Arguments&&... arguments) mutable {
    call_back(callback, std::forward<Arguments>(arguments)...);
  };
}

}  // namespace zraft::client
