// SPDX-License-Identifier: Apache-2.0
//
// See logged_rights.h.
#include "zraft/host/logged_rights.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "zraft/kv/revisions.h"
#include "zraft/roles/access.h"
#include "zraft/session/entry.h"

namespace zraft::host {
namespace {

void for_unapplied_commands(const raft::Core& core, const auto& take) {
  const raft::LogWindow& log = core.log();
  for (raft::Index index = std::max(log.first(), next(core.applied())); index <= log.last().index;
       index = next(index)) {
    const raft::Record& record = log.at(index);
    if (record.type() == raft::EntryType::command) take(index, record.payload());
    if (record.type() != raft::EntryType::session) continue;
    session::Write write;
    if (session::decode_write(session::split(record.payload()).entry, write)) take(index, write.command);
  }
}

std::optional<kv::ChangeAccounts> change_of_accounts_in(BytesView message) {
  if (!kv::is_account_command(message)) return std::nullopt;
  auto command = kv::decode_revision_command(message);
  auto* const change = command ? std::get_if<kv::ChangeAccounts>(&*command) : nullptr;
  return change == nullptr ? std::nullopt : std::optional(std::move(*change));
}

}  // namespace

// A permission that is granted replaces the earlier one for the same keys.
bool may_restrict_users(BytesView command) {
  const auto change = change_of_accounts_in(kv::split_signed(command).message);
  if (!change) return false;
  if (const auto* switched = std::get_if<kv::SetAuthentication>(&change->what)) return switched->is_on;
  return !std::holds_alternative<kv::AddUser>(change->what) && !std::holds_alternative<kv::AddRole>(change->what) &&
         !std::holds_alternative<kv::GrantRole>(change->what);
}

std::optional<roles::Roles> unapplied_roles(const raft::Core& core) {
  std::optional<roles::Roles> newest;
  for_unapplied_commands(core, [&newest](raft::Index /*index*/, BytesView command) {
    if (auto written = roles::roles_in_command(command)) newest = std::move(*written);
  });
  return newest;
}

raft::Index last_change_of_users(const raft::Core& core, bool is_on) {
  raft::Index last;
  for_unapplied_commands(core, [&](raft::Index index, BytesView bytes) {
    const auto [caller, message] = kv::split_signed(bytes);
    const auto change = change_of_accounts_in(message);
    if (!change) return;
    const auto* const switched = std::get_if<kv::SetAuthentication>(&change->what);
    // The store lets only root turn it off. A token has passed the gate of the etcd port.
    const bool is_root = caller.kind == kv::Caller::Kind::token || caller.name == kv::root_name;
    if (switched != nullptr && (switched->is_on || is_root)) is_on = switched->is_on;
    last = is_on ? index : raft::Index{};
  });
  return last;
}

}  // namespace zraft::host
