// SPDX-License-Identifier: Apache-2.0
//
// See recovery.h. The work is done in directories/recover.h.
#include "zraft/host/recovery.h"

#include <utility>

#include "zraft/admin/recovery_check.h"
#include "zraft/directories/stopped_hosts.h"

namespace zraft::host {
namespace {

constexpr Duration asking_timeout = Duration::seconds(5);

enum class Recovers : std::uint8_t { no, yes, by_force };

Result<MemberData> look_at_member(const EmbedOptions& node, const std::string& group, Recovers recovers) {
  const auto or_data_dir = [&node](const std::string& path) { return path.empty() ? node.data_dir : path; };
  auto places =
      directories::open_directories({node.data_dir}, {or_data_dir(node.log_dir)}, {or_data_dir(node.snapshot_dir)});
  if (!places) return fail(places);
  auto survey = directories::survey(places->hosts, group);
  if (!survey) return fail(survey);
  const auto chosen = directories::choose(*survey, {});
  if (!chosen) return fail(chosen);
  const directories::GroupCopy& copy = survey->copies[*chosen];
  MemberData data{.peer = copy.entry.peer, .term = copy.last().term, .index = copy.last().index};
  for (const raft::Member& member : copy.membership.members) data.members.push_back(member.peer);
  if (recovers == Recovers::no) return data;
  if (recovers == Recovers::yes) {
    const Result<> may = client::ask_before_recovery(
        directories::status_of(copy), directories::voters_in(*survey, copy), {.tls = node.tls}, asking_timeout);
    if (!may) return fail(may);
  }
  const auto made = directories::recover_now(*places, std::move(*survey), *chosen);
  if (!made) return fail(made);
  return data;
}

}  // namespace

Result<MemberData> inspect_member(const EmbedOptions& node, const std::string& group) {
  return look_at_member(node, group, Recovers::no);
}

Result<MemberData> recover_group(const EmbedOptions& node, const std::string& group) {
  return look_at_member(node, group, Recovers::yes);
}

Result<MemberData> recover_group_by_force(const EmbedOptions& node, const std::string& group) {
  return look_at_member(node, group, Recovers::by_force);
}

}  // namespace zraft::host
