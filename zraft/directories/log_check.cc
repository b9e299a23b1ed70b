// SPDX-License-Identifier: Apache-2.0
//
// See log_check.h.
#include "zraft/directories/log_check.h"

#include <set>
#include <utility>

#include "zraft/storage/wal.h"

namespace zraft::directories {

Result<storage::Identity> identity_of_log(storage::Files& data, storage::Files& log) {
  auto identity = storage::read_identity(log, storage::log_directory);
  if (!identity) return fail(identity);
  if (!*identity) {
    return fail(Code::not_found, "no log found; pass the log_dir of this node with --log-dir");
  }
  const auto of_data = storage::read_identity(data, "");
  if (!of_data) return fail(of_data);
  if (*of_data && (*of_data)->id != (*identity)->id) {
    return fail(Code::corrupt, "the log does not belong to this data directory; pass the log_dir of this node with "
                               "--log-dir");
  }
  return std::move(**identity);
}

storage::WillRun will_run_by(const Catalogue& catalogue) {
  std::set<raft::GroupId> running;
  for (const CatalogueEntry& entry : catalogue) {
    if (!entry.is_removed) running.insert(entry.log);
  }
  return [running = std::move(running)](raft::GroupId log) { return running.contains(log); };
}

Result<> check_presence(const CatalogueEntry& entry, const std::map<raft::GroupId, raft::Recovered>& groups) {
  if (groups.contains(entry.log)) return {};
  return fail(Code::corrupt, "the catalogue names the group " + entry.group +
                                 ", but the log does not contain it: log_dir does not belong to this data, or the end "
                                 "of the log is lost. Nothing was changed");
}

Result<NewestMembership> check_entries(const CatalogueEntry& entry, const raft::Recovered& log) {
  NewestMembership newest{.membership = log.base.membership, .index = log.base.membership_index};
  for (const raft::Record& record : log.entries) {
    const std::string where = "group " + entry.group + ", entry " + std::to_string(record.index().value) + ": ";
    if (record.group() != entry.group_id) return fail(Code::corrupt, where + "the entry belongs to another group");
    if (record.type() != raft::EntryType::membership) continue;
    auto membership = raft::decode_membership(record.payload());
    if (!membership) return fail(Code::corrupt, where + membership.error().text);
    newest = {.membership = std::move(*membership), .index = record.index()};
  }
  const bool is_empty = log.entries.empty() && log.base.last == raft::Position{};
  if (Result<> good = newest.membership.valid(); !is_empty && !good) {
    return fail(Code::corrupt, "the log of group " + entry.group + " has no valid membership: " + good.error().text);
  }
  return newest;
}

}  // namespace zraft::directories
