// SPDX-License-Identifier: Apache-2.0
//
// See logged_rights.h.
#include "zraft/host/logged_rights.h"

#include <algorithm>
#include <utility>

#include "zraft/roles/access.h"
#include "zraft/session/entry.h"

namespace zraft::host {

void for_unapplied_commands(const raft::Core& core, const std::function<void(raft::Index, BytesView)>& take) {
  const raft::LogWindow& log = core.log();
  for (const raft::Record& record : log.entries_after(std::max(log.base().last.index, core.applied()))) {
    for (const raft::Record& entry : record.split()) {
      if (entry.type() == raft::EntryType::command) take(entry.index(), entry.payload());
      if (entry.type() != raft::EntryType::session) continue;
      session::Write write;
      if (session::decode_write(session::split(entry.payload()).entry, write)) take(entry.index(), write.command);
    }
  }
}

std::optional<roles::Roles> unapplied_roles(const raft::Core& core) {
  std::optional<roles::Roles> newest;
  for_unapplied_commands(core, [&newest](raft::Index /*index*/, BytesView command) {
    if (auto written = roles::roles_in_command(command)) newest = std::move(*written);
  });
  return newest;
}

}  // namespace zraft::host
