// SPDX-License-Identifier: Apache-2.0
//
// Calls user code, and turns an exception into an error (W-29). Exceptions of libraries, such as that of a thread that
// cannot start, are caught where these libraries are called.
#pragma once

#include <exception>
#include <string>

#include "zraft/base/result.h"

namespace zraft::node {

// Requires: `call` returns a Result. `what` is the subject of the error.
template <class Call>
auto guarded(Call call, const char* what = "the state machine") -> decltype(call()) {
  try {
    return call();
  } catch (const std::exception& thrown) {
    return fail(Code::bad_request, std::string(what) + " threw: " + thrown.what());
  } catch (...) {
    return fail(Code::bad_request, std::string(what) + " threw something other than a std::exception");
  }
}

}  // namespace zraft::node
