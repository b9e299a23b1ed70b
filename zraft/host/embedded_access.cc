// SPDX-License-Identifier: Apache-2.0
//
// See embedded_access.h.
#include "zraft/host/embedded_access.h"

#include <future>
#include <utility>

#include "zraft/host/host.h"

namespace zraft::host {

// Posts a last task and waits for it, because tasks run in order. A stopped host destroys the promise, ending the wait.
EmbeddedAccess::~EmbeddedAccess() {
  std::promise<void> last;
  const std::future<void> is_last = last.get_future();
  host_.post([is_in_use = is_in_use_, last = std::move(last)](Host&) mutable {
    *is_in_use = false;
    last.set_value();
  });
  is_last.wait();
}

// The tasks wait in this object, because they own parts of the front end, and must not outlive it.
void EmbeddedAccess::at_host(Task task) {
  host_.post([this, task = std::move(task)](Host& host) mutable {
    waiting_.push_back(std::move(task));
    if (waiting_.size() > 1) return;
    host.access().when_roles_asked([this, &host, is_in_use = is_in_use_] {
      if (!*is_in_use) return;
      for (auto& one : waiting_) one(&host);
      waiting_.clear();
    });
  });
}

void EmbeddedAccess::permit(const node::Principal& client, std::string from, const roles::Right& right,
                            std::string group, MoveOnlyFunction<void(Result<>)> then) {
  at_host([this, client, from = std::move(from), right, group = std::move(group),
           then = std::move(then)](Host* host) mutable {
    loop_.post(
        [may = host->access().permit(client, from, right, group), then = std::move(then)]() mutable { then(may); });
  });
}

void EmbeddedAccess::listen(std::function<void(const roles::HasLost&)> listener) {
  auto pass_on = [&loop = loop_, is_in_use = is_in_use_,
                  listener = std::move(listener)](const roles::HasLost& has_lost) {
    if (*is_in_use) loop.post([listener, has_lost] { listener(has_lost); });
    return *is_in_use;
  };
  host_.post([pass_on = std::move(pass_on)](Host& host) { host.access().listen(pass_on); });
}

void EmbeddedAccess::check(const node::Principal& client, std::string from, net::RequestBody request,
                           MoveOnlyFunction<void(Result<Allowed>)> then) {
  at_host(
      [this, client, from = std::move(from), request = std::move(request), then = std::move(then)](Host* host) mutable {
        auto audited = host->access().authorise(client, from, request);
        Result<Allowed> answer =
            audited ? Result<Allowed>({std::move(request), host_.from_any_thread(std::move(*audited))}) : fail(audited);
        loop_.post([this, flag = host->access().allows_all_keys(), answer = std::move(answer),
                    then = std::move(then)]() mutable {
          allows_all_keys_ = std::move(flag);
          then(std::move(answer));
        });
      });
}

bool EmbeddedAccess::allows_all_keys(const std::string& group) const {
  return allows_all_keys_ != nullptr && *allows_all_keys_ && group != roles::roles_group;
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

}  // namespace zraft::host
