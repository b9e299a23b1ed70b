// SPDX-License-Identifier: Apache-2.0
//
// Works on the directories. It holds the same locks as a running zraftd, and reads everything and asks the other
// members before it changes anything.
#include "cli/recover.h"

#include <algorithm>
#include <utility>

#include "cli/connecting.h"
#include "cli/output.h"
#include "zraft/admin/recovery_check.h"
#include "zraft/directories/stopped_hosts.h"
#include "zraft/net/peer_name.h"
#include "zraft/raft/quorum.h"
#include "zraft/roles/roles.h"
#include "zraft/storage/recovery.h"

namespace zraft::cli {
namespace {

std::vector<std::string> names_of(const directories::Directories& directories) {
  std::vector<std::string> names;
  for (const directories::StoppedHost& host : directories.hosts) names.push_back(host.name);
  return names;
}

// --- output ---

std::string joined(const std::vector<std::string>& words) {
  std::string text;
  for (const std::string& word : words) text += (text.empty() ? "" : ", ") + word;
  return text;
}

// True if these copies can elect a leader without a recovery. Then nothing is lost.
bool has_quorum(const Recovery& recovery) {
  const directories::GroupCopy& chosen = recovery.survey.copies[recovery.chosen];
  const std::vector<raft::NodeId> ids = directories::voters_in(recovery.survey, chosen);
  return raft::is_quorum(chosen.membership, [&ids](raft::NodeId id) { return std::ranges::count(ids, id) != 0; });
}

std::string lost_text(const Recovery& recovery) {
  const directories::GroupCopy& chosen = recovery.survey.copies[recovery.chosen];
  std::string text;
  for (const directories::Loss& loss : recovery.losses) {
    const directories::GroupCopy& copy = recovery.survey.copies[loss.copy];
    text += "- " + std::to_string(loss.entries) + (loss.entries == 1 ? " entry" : " entries") + " after " +
            text_of(loss.after) + " of " + copy.entry.peer + " in " + recovery.directories[copy.host] + "\n";
  }
  if (!has_quorum(recovery)) text += "- writes that reached only members whose directories are missing here\n";
  if (!chosen.membership.is_voter(chosen.entry.self)) {
    text += "- writes that had not reached " + chosen.entry.peer +
            ": it has no vote, so it may\n"
            "  lag behind the acknowledged writes\n";
  }
  return text.empty() ? "No acknowledged write is lost.\n" : "Possibly lost:\n" + text;
}

std::string cut_off_text(const Recovery& recovery) {
  const std::vector<std::string> peers = cut_off(recovery);
  if (peers.empty()) return {};
  return "Removed from the group: " + joined(peers) +
         "\nNever start one of them with its old data again, unless its directory is listed above. It could serve\n"
         "the old group next to the new one.\n";
}

// `node`: the data directory of the chosen copy, which may lie in the subdirectory of a shard.
std::string report(const Recovery& recovery, const std::string& node) {
  const directories::GroupCopy& chosen = recovery.survey.copies[recovery.chosen];
  const std::string& group = chosen.entry.group;
  const std::string& peer = chosen.entry.peer;
  const std::string& directory = recovery.directories[chosen.host];
  std::string text = recovery_table(recovery) + "\n";
  for (const std::string& line : recovery.survey.story) text += line + "\n";
  if (recovery.made) {
    text += peer + " in " + directory + " is now the only member of " + group + ", whose new id is " +
            std::to_string(recovery.made->id.value) + ".\n";
  } else {
    if (has_quorum(recovery)) {
      text +=
          "These copies are a majority. Start zraftd on their directories instead, and nothing is lost. Recover only\n"
          "if this is impossible.\n";
    }
    text += "With --apply, " + peer + " in " + directory + " becomes the only member of " + group +
            ", under a new\n"
            "group id. It keeps all entries up to " +
            text_of(chosen.last()) + ", acknowledged or not.\n";
  }
  if (chosen.membership.is_joint()) text += "A membership change was in progress. The recovery ends it.\n";
  text += lost_text(recovery) + cut_off_text(recovery);
  if (!recovery.made) return text + "Nothing was changed.\n";
  return text + "Next:\n- start zraftd on " + node + "\n- zraft add " + group + " NAME@HOST:PORT, for each new member" +
         "\n- zraft health, for the copies of the old members\n";
}

// A node loses its rights only if the group of the roles removes it.
std::string warning_of_former_nodes(const directories::GroupCopy& copy) {
  std::string text;
  for (const raft::Member& member : copy.membership.members) {
    if (member.id == copy.entry.self) continue;
    const std::string node = net::name_in(member.peer);
    text += "zraft: the certificate of " + node + " is still an admin; if that node does not return, run: ";
    text += "zraft role set " + node + " none\n";
  }
  return text;
}

}  // namespace

std::string problem_of(const Recover& recover) {
  if (!recover.log_dirs.empty() && recover.log_dirs.size() != recover.data.size()) {
    return "pass one --log-dir for each --data, in the same order";
  }
  if (!recover.snapshot_dirs.empty() && recover.snapshot_dirs.size() != recover.data.size()) {
    return "pass one --snapshot-dir for each --data, in the same order";
  }
  if (recover.peer.empty()) return {};
  const auto parsed = net::parse_peer(recover.peer);
  return parsed ? std::string() : parsed.error().text;
}

Outcome run_recover(const Command& command, const Recover& recover) {
  auto directories = directories::open_directories(recover.data, recover.log_dirs, recover.snapshot_dirs);
  if (!directories) return failed(command, directories.error());
  auto survey = directories::survey(directories->hosts, command.group);
  if (!survey) return failed(command, survey.error());
  const auto chosen = directories::choose(*survey, recover.peer);
  if (!chosen) return failed(command, chosen.error());
  Recovery recovery{.directories = names_of(*directories),
                    .survey = std::move(*survey),
                    .chosen = *chosen,
                    .losses = {},
                    .made = std::nullopt};
  recovery.losses = directories::losses(recovery.survey, recovery.chosen);
  const directories::GroupCopy& copy = recovery.survey.copies[recovery.chosen];
  const std::vector<raft::NodeId> stopped = directories::voters_in(recovery.survey, copy);
  const bool is_alone = copy.membership.voters == std::vector{copy.entry.self} && !copy.membership.is_joint();
  if (command.is_only_if_needed && is_alone && std::ranges::count(stopped, copy.entry.self) != 0) {
    return {Exit::done,
            command.format == Format::json ? recovery_json(recovery) : copy.entry.peer + " is the only voter already\n",
            {}};
  }
  Result<> may = command.is_forced ? Result<>()
                                   : client::ask_before_recovery(directories::status_of(copy), stopped,
                                                                 settings_of(command, command.group), command.timeout);
  for (const directories::GroupCopy& other : recovery.survey.copies) {
    const bool is_newer = other.entry.group_id == copy.entry.group_id &&
                          copy.last() < storage::last_write(other.log.entries, other.log.base.last);
    if (command.is_forced || !is_newer || !other.problem.empty()) continue;
    may = fail(Code::conflict, other.entry.peer + " has a newer copy: choose it with --peer");
  }
  if (!may) may.error().text += ". Nothing was changed; --force recovers all the same";
  if (!may && recover.applies) return failed(command, may.error());
  std::string problems = may ? "" : "zraft: --apply would be refused: " + may.error().text + "\n";
  if (recover.applies) {
    auto made = directories::recover_now(*directories, recovery.survey, recovery.chosen);
    if (!made) return failed(command, made.error());
    for (const std::string& problem : made->problems) problems += "zraft: " + problem + "\n";
    if (command.group == roles::roles_group) problems += warning_of_former_nodes(copy);
    recovery.made = std::move(*made);
  }
  const std::string& node = directories->nodes[recovery.survey.copies[recovery.chosen].host];
  return {Exit::done, command.format == Format::json ? recovery_json(recovery) : report(recovery, node), problems};
}

}  // namespace zraft::cli
