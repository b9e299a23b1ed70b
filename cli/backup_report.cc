// SPDX-License-Identifier: Apache-2.0
//
// See backup_report.h. Numbers that need all of their 64 bits are strings in JSON.
#include "cli/backup_report.h"

#include <utility>

#include "cli/output.h"
#include "zraft/admin/json.h"

namespace zraft::cli {

using client::Json;
using client::line_of;
using client::set;
namespace {

Json json_of(const backup::Backup& backup) {
  Json members = Json::array();
  for (const raft::Member& member : backup.membership.members) members.push_back(member.peer);
  Json json{{"group", backup.group},       {"group_id", std::to_string(backup.group_id.value)},
          {"backend", backup.backend},   {"term", backup.term.value},
          {"index", backup.index.value}, {"time_ns", backup.time.ns},
          {"files", backup.state_files}, {"state_bytes", backup.state_bytes},
          {"bytes", backup.bytes},       {"members", std::move(members)},
          {"file", backup.file}};
  if (backup.is_unconfirmed) json["unconfirmed"] = true;
  return json;
}

std::string note_on(const backup::Backup& backup) {
  return backup.is_unconfirmed ? backup.file + unconfirmed_text + "\n" : "";
}

}  // namespace

std::string backup_text(const backup::Backup& backup, std::optional<bool> is_restored) {
  std::string verified;
  if (is_restored) {
    verified = *is_restored
                   ? "; verified by a trial restore"
                   : "; verified by checksums only, because zraft does not contain the state machine " + backup.backend;
  }
  return "the group " + backup.group + " up to " + text_of({backup.term, backup.index}) + ", from " + backup.peer +
         ", is in " + backup.file + verified + "\n" + note_on(backup);
}

std::string backup_table(const std::vector<backup::Backup>& backups) {
  std::vector<std::vector<std::string>> rows{
      {"GROUP", "GROUP_ID", "BACKEND", "LAST", "TIME", "FILES", "STATE_BYTES", "BYTES", "MEMBERS"}};
  for (const backup::Backup& backup : backups) {
    std::string members;
    for (const raft::Member& member : backup.membership.members) {
      members += (members.empty() ? "" : ",") + member.peer;
    }
    rows.push_back({backup.group, std::to_string(backup.group_id.value), backup.backend,
                    text_of({backup.term, backup.index}), text_of(backup.time), std::to_string(backup.state_files),
                    std::to_string(backup.state_bytes), std::to_string(backup.bytes), members});
  }
  if (backups.size() > 1) {
    rows.front().insert(rows.front().begin(), "FILE");
    for (std::size_t at = 0; at < backups.size(); ++at) rows[at + 1].insert(rows[at + 1].begin(), backups[at].file);
  }
  std::string text = table(rows);
  for (const backup::Backup& backup : backups) text += note_on(backup);
  return text;
}

std::string backup_json(const backup::Backup& backup, std::optional<bool> is_restored) {
  Json json = json_of(backup);
  if (!backup.peer.empty()) json["peer"] = backup.peer;
  if (is_restored) json["restored"] = *is_restored;
  return line_of(json);
}

std::string restoration_text(const backup::Restoration& restoration) {
  const std::string what = "group " + restoration.group;
  const std::string reach = "up to " + text_of({restoration.backup.term, restoration.backup.index});
  if (restoration.group_id != raft::GroupId{}) {
    const std::size_t others = restoration.peers.size() - 1;
    return what + " is restored from " + restoration.backup.file + ", " + reach + ": " +
           restoration.peers.front().name + " has its state" +
           (others == 0 ? ""
                        : ", and the other " + (others == 1 ? "" : std::to_string(others) + " ") +
                              (others == 1 ? "member fetches it" : "members fetch it")) +
           "\n";
  }
  std::vector<std::vector<std::string>> rows{{"PEER", "BEGINS", "ANSWER"}};
  for (const backup::Restoration::Peer& peer : restoration.peers) {
    rows.push_back({peer.name, rows.size() == 1 ? "with-the-state" : "empty",
                    peer.problem.code == Code::ok ? "could-be-started" : peer.problem.text});
  }
  return backup_table({restoration.backup}) + "\nThe backup is intact. The " + what + " would start with its state, " +
         reach + ", under a new id:\n\n" + table(rows) + "\nNothing was changed.\n";
}

std::string restoration_json(const backup::Restoration& restoration) {
  Json peers = Json::array();
  for (const backup::Restoration::Peer& peer : restoration.peers) {
    peers.push_back({{"peer", peer.name},
                     {"problem", peer.problem.code == Code::ok ? Json() : Json(peer.problem.text)}});
  }
  const bool is_applied = restoration.group_id != raft::GroupId{};
  return line_of({{"group", restoration.group},
                  {"applied", is_applied},
                  {"group_id", is_applied ? Json(std::to_string(restoration.group_id.value)) : Json()},
                  {"peers", std::move(peers)},
                  {"backup", json_of(restoration.backup)}});
}

}  // namespace zraft::cli
