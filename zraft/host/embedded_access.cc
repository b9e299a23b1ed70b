// SPDX-License-Identifier: Apache-2.0
//
// See embedded_access.h.
#include "zraft/host/embedded_access.h"

#include <future>
#include <utility>

#include "zraft/host/host.h"

namespace zraft::host {

// Posts a task to the host and waits for it. Tasks run in order, so all earlier ones have then run. If the host has
// stopped, it drops the task, which destroys the promise and also ends the wait.
EmbeddedAccess::~EmbeddedAccess() {
  std::promise<void> last;
  const std::future<void> is_last = last.get_future();
  host_.post([is_in_use = is_in_use_, last = std::move(last)](Host&) mutable {
    *is_in_use = false;
    last.set_value();
  });
  is_last.wait();
}

void EmbeddedAccess::listen(std::function<void(const roles::HasLost&)> listener) {
  auto pass_on = [&loop = loop_, is_in_use = is_in_use_,
                  listener = std::move(listener)](const roles::HasLost& has_lost) {
    if (*is_in_use) loop.post([listener, has_lost] { listener(has_lost); });
    return *is_in_use;
  };
  host_.post([pass_on = std::move(pass_on)](Host& host) { host.access().listen(pass_on); });
}

// `is_in_use` guards the callback, because another shard may answer after this object has been destroyed.
void EmbeddedAccess::read_load(std::string group, MoveOnlyFunction<void(std::optional<monitoring::MemberLoad>)> then) {
  auto pass_on = [&loop = loop_, is_in_use = is_in_use_, then = std::move(then)](auto load) mutable {
    if (*is_in_use) loop.post([load = std::move(load), then = std::move(then)]() mutable { then(std::move(load)); });
  };
  host_.post([group = std::move(group), pass_on = std::move(pass_on)](Host& host) mutable {
    host.read_load(group, std::move(pass_on));
  });
}

void EmbeddedAccess::read_host_load(TakeLoad then) {
  host_.post([&loop = loop_, is_in_use = is_in_use_, then = std::move(then)](Host& host) mutable {
    host.read_lag([&host, &loop, is_in_use, then = std::move(then)](std::optional<std::uint64_t> lag) mutable {
      if (!*is_in_use) return;
      loop.post([load = host.load(), lag, then = std::move(then)]() mutable { then(std::move(load), lag); });
    });
  });
}

}  // namespace zraft::host
