// SPDX-License-Identifier: Apache-2.0
//
// See access.h.
#include "zraft/host/access/access.h"

#include <utility>

namespace zraft::host {

Access::Access(const HostParts& parts, const Formations& formations)
    : host_(parts.host),
      role_tracker_(parts, formations, std::bind_front(&Access::on_roles_changed, this)),
      members_(parts) {
  host_.guard->set_roles(role_tracker_.roles());
}

// NOLINTNEXTLINE(misc-no-recursion): through a later task
void Access::admit(net::Request request, const roles::Caller& caller, Admitted then, bool has_waited) {
  const auto verdict = host_.guard->admit(caller, request.body, host_.loop().now());
  const bool must_wait = verdict ? role_tracker_.must_ask_before(request.body)
                                 : verdict.error().code == Code::loading && !has_waited && role_tracker_.can_poll();
  if (!must_wait) return verdict ? then(std::move(request)) : then(fail(verdict));
  role_tracker_.after_poll([this, request = std::move(request), caller, then = std::move(then)]() mutable {
    admit(std::move(request), caller, std::move(then), /*has_waited=*/true);
  });
}

void Access::on_roles_changed(const roles::KnownRoles& before) {
  host_.guard->set_roles(role_tracker_.roles());
  const roles::HasLost has_lost = [old = std::make_shared<roles::KnownRoles>(before),
                                   now = host_.guard->roles()](const node::Principal& certificate) {
    const net::Requester client{.certificate = certificate, .address = {}};
    return !roles::includes(roles::rights_of(*now, client), roles::rights_of(*old, client));
  };
  std::erase_if(listeners_, [&has_lost](const auto& listener) { return !listener(has_lost); });
}

}  // namespace zraft::host
