// SPDX-License-Identifier: Apache-2.0
//
// See access.h.
#include "zraft/host/access/access.h"

#include <utility>

#include "zraft/host/links/link_rules.h"
#include "zraft/roles/access.h"

namespace zraft::host {
namespace {

// A front end sends the requests of its clients with the rights of a node.
roles::Rights rights_at_front_end(const roles::KnownRoles& known, const node::Principal& client) {
  return known.has_left ? roles::Rights{.kind = roles::Rights::Kind::unknown} : roles::rights_of(known, &client);
}

}  // namespace

Access::Access(const Surroundings& around, const Formations& formations)
    : around_(around), keeper_(around, formations, std::bind_front(&Access::on_roles_changed, this)) {}

Result<> Access::check(const roles::Rights& rights, const node::Principal* client, const std::string& from,
                       const net::RequestBody& request) {
  const bool is_limited = rights.kind != roles::Rights::Kind::everything;
  if (Result<> allowed =
          is_limited ? roles::check_access(rights, client, request, around_.shards.keys_of(request)) : Result<>();
      !allowed) {
    log_refusal(from, allowed.error());
    return allowed;
  }
  return roles::check_effect_on_roles(keeper_.roles(), client, request);
}

Result<> Access::check_peers_only(const node::Principal* caller) const {
  if (!host_.options.serves_only_peers || caller == nullptr || caller->may_be_host) return {};
  return fail(Code::denied, "this port of node " + host_.options.name +
                                " serves only other nodes (peers_only); use etcdctl with a client URL");
}

bool Access::needs_look(const roles::Rights& rights, const net::RequestBody& request) {
  if (!keeper_.can_look() || !roles::is_checked_by_port(roles::right_of(request).need)) return false;
  return rights.kind == roles::Rights::Kind::unknown || keeper_.must_ask_before(request);
}

Result<> Access::admit(const roles::Rights& rights, const node::Principal* client, const std::string& from,
                       net::Request& request) {
  Result<> allowed = is_open_to_all(request.body) ? Result<>() : check_peers_only(request.outsider.get());
  if (allowed) allowed = check(rights, client, from, request.body);
  if (!allowed) return allowed;
  roles::sign(rights, client, request.body);
  // The client may have been an admin only in the past. The roles then end when all their members are destroyed.
  auto* const destruction = std::get_if<net::DestroyPeer>(&request.body);
  if (destruction != nullptr && rights.kind == roles::Rights::Kind::repairs) destruction->ends_group = false;
  return {};
}

Result<> Access::admit_to_snapshot(roles::Rights rights, const node::Principal* client, const std::string& from,
                                   const node::Principal* caller, bool is_host) {
  // A group must repair itself while the roles are unknown. For that, the newest ones on the disk count, if any.
  if (rights.kind == roles::Rights::Kind::unknown && is_host && !keeper_.roles().roles.empty()) {
    roles::KnownRoles newest = keeper_.roles();
    newest.state = roles::KnownRoles::State::known;
    rights = roles::rights_of(newest, client, /*speaks_as_host=*/true);
  }
  Result<> allowed = check_peers_only(caller);
  if (allowed) allowed = roles::check_snapshot_access(rights, client);
  if (!allowed) log_refusal(from, allowed.error());
  return allowed;
}

void Access::serve_front_end(net::Request&& request, Answer answer, bool may_wait) {
  const node::Principal own{.names = {host_.options.name}, .may_be_host = true};
  const node::Principal* const client = host_.seams.front().names_nodes ? &own : nullptr;
  const roles::Rights rights = roles::rights_of(keeper_.roles(), client, /*speaks_as_host=*/client != nullptr);
  if (may_wait && needs_look(rights, request.body)) {
    return keeper_.after_look([this, later = std::move(request), answer = std::move(answer)]() mutable {
      serve_front_end(std::move(later), std::move(answer), /*may_wait=*/false);
    });
  }
  const Result<> allowed = admit(rights, client, "this process", request);
  allowed ? around_.services.serve(std::move(request), std::move(answer)) : answer(reply_of(allowed));
}

Result<Audited> Access::authorise(const node::Principal& client, const std::string& from, net::RequestBody& request) {
  const roles::Rights rights = rights_at_front_end(keeper_.roles(), client);
  if (const Result<> allowed = check(rights, &client, from, request); !allowed) return fail(allowed);
  Audited audited = is_audited(&client, request) ? this->audited(client, from, request) : nullptr;
  roles::sign(rights, &client, request);
  return audited;
}

Result<> Access::permit(const node::Principal& client, const std::string& from, const roles::Right& right,
                        const std::string& group) {
  Result<> allowed = roles::check_right(rights_at_front_end(keeper_.roles(), client), &client, right, group);
  if (!allowed && !from.empty()) log_refusal(from, allowed.error());
  return allowed;
}

Audited Access::audited(const node::Principal& client, const std::string& from, const net::RequestBody& request) {
  return [this, life = lifetime_.watch(), client = text_of(client), from,
          what = roles::describe(request, around_.shards.keys_of(request))](const Error& outcome) {
    if (life.is_over()) return;
    const std::string how =
        outcome.code == Code::ok ? "done" : std::string(name_of(outcome.code)) + ", " + outcome.text;
    host_.say(LogLevel::info, "audit: " + client + " at " + from + ": " + what + ": " + how);
  };
}

bool Access::is_audited(const node::Principal* client, const net::RequestBody& request) const {
  if (client == nullptr || host_.options.audit == Audit::none || !host_.log_sink) return false;
  return roles::is_administrative(request) || (host_.options.audit == Audit::writes && roles::is_write(request));
}

void Access::log_refusal(const std::string& from, const Error& why) {
  if (host_.options.audit == Audit::none || !host_.log_sink || why.code != Code::denied) return;
  if (!refusals_.take(1)) {
    ++unreported_;
    return;
  }
  std::string text = "audit: refused a request from " + from + ": " + why.text;
  if (const std::uint64_t others = std::exchange(unreported_, 0); others > 0) {
    text += " (" + std::to_string(others) + " other refused requests were not logged)";
  }
  host_.say(LogLevel::warning, text);
}

void Access::on_roles_changed(const roles::KnownRoles& before) {
  const auto both = std::make_shared<std::pair<roles::KnownRoles, roles::KnownRoles>>(before, keeper_.roles());
  const node::Principal anybody;
  *allows_all_keys_ = keeper_.roles().state == roles::KnownRoles::State::off && !is_audited(&anybody, net::Propose{});
  const roles::HasLost has_lost = [both](const node::Principal& client) {
    return !roles::includes(rights_at_front_end(both->second, client), rights_at_front_end(both->first, client));
  };
  std::erase_if(listeners_, [&has_lost](const auto& listener) { return !listener(has_lost); });
}

}  // namespace zraft::host
