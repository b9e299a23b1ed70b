// SPDX-License-Identifier: Apache-2.0
//
// See inspection_report.h. In JSON, numbers that may need all 64 bits are strings.
#include "cli/inspection_report.h"

#include <algorithm>
#include <string_view>
#include <tuple>

#include "cli/output.h"
#include "zraft/admin/json.h"
#include "zraft/storage/directory.h"

namespace zraft::cli {

using client::Json;
using client::line_of;
using client::set;
namespace {

using Rows = std::vector<std::vector<std::string>>;

std::string name_of(raft::EntryType type) {
  switch (type) {
    case raft::EntryType::noop: return "no-op";
    case raft::EntryType::command: return "command";
    case raft::EntryType::membership: return "membership";
    case raft::EntryType::session: return "session";
    case raft::EntryType::version: return "version";
  }
  return "unknown";
}

std::string name_of(SnapshotReport::State state) {
  switch (state) {
    case SnapshotReport::State::complete: return "complete";
    case SnapshotReport::State::partial: return "partial";
    case SnapshotReport::State::damaged: return "damaged";
  }
  return "unknown";
}

// A group in the log, with its name from the catalogue.
struct GroupRow {
  std::string name;  // empty: it is not in the catalogue
  std::string peer;
  raft::GroupId log;
  const raft::Recovered* state;
};

std::vector<GroupRow> groups_of(const LogReport& found, const std::string& wanted) {
  std::vector<GroupRow> groups;
  for (const auto& [log, state] : found.log.groups) {
    const auto entry = std::ranges::find(found.catalogue, log, &directories::CatalogueEntry::log);
    const bool is_named = entry != found.catalogue.end();
    if (!wanted.empty() && (!is_named || entry->group != wanted)) continue;
    groups.push_back({is_named ? entry->group : "", is_named ? entry->peer : "", log, &state});
  }
  // Sorted by log id as well, because clang cannot compile stable_sort of this standard library.
  std::ranges::sort(groups, {}, [](const GroupRow& group) { return std::tie(group.name, group.log); });
  return groups;
}

raft::Position last_of(const raft::Recovered& state) {
  return state.entries.empty() ? state.base.last : state.entries.back().last();
}

std::uint64_t entries_in(const LogReport& found) {
  std::uint64_t sum = 0;
  for (const auto& [log, state] : found.log.groups) sum += raft::count_entries(state.entries);
  return sum;
}

// A record for each.
std::vector<raft::Record> entries_of(const raft::Recovered& state) {
  std::vector<raft::Record> entries;
  for (const raft::Record& record : state.entries) std::ranges::move(record.split(), std::back_inserter(entries));
  return entries;
}

std::uint64_t batches_in(const LogReport& found) {
  return found.log.segments.empty() ? 0 : found.log.segments.back().sequence;
}

std::string payload_text(const raft::Record& entry) {
  constexpr std::string_view digits = "0123456789abcdef";
  std::string text;
  for (const char byte : entry.payload()) {
    text += digits[static_cast<std::uint8_t>(byte) >> 4];
    text += digits[static_cast<std::uint8_t>(byte) & 15];
  }
  return text;
}

std::string log_text(const LogReport& found, const DumpOptions& options) {
  Rows segments{{"SEGMENT", "BYTES", "END", "LAST_BATCH"}};
  for (const auto& segment : found.log.segments) {
    segments.push_back({std::to_string(segment.number), std::to_string(segment.size), std::to_string(segment.end),
                        std::to_string(segment.sequence)});
  }
  Rows groups{{"GROUP", "PEER", "LOG", "TERM", "VOTE", "BASE", "LAST", "ENTRIES"}};
  Rows entries{{"GROUP", "INDEX", "TERM", "TYPE", "BYTES", "TIME"}};
  if (options.with_payloads) entries.back().emplace_back("PAYLOAD");
  for (const GroupRow& group : groups_of(found, options.group)) {
    const raft::HardState& hard = group.state->hard_state;
    groups.push_back({group.name, group.peer, storage::hex(group.log.value), std::to_string(hard.term.value),
                      hard.vote ? std::to_string(hard.vote->value) : "", text_of(group.state->base.last),
                      text_of(last_of(*group.state)), std::to_string(raft::count_entries(group.state->entries))});
    for (const raft::Record& entry : entries_of(*group.state)) {
      entries.push_back({group.name, std::to_string(entry.index().value), std::to_string(entry.term().value),
                         name_of(entry.type()), std::to_string(entry.payload().size()), text_of(entry.time())});
      if (options.with_payloads) entries.back().push_back(payload_text(entry));
    }
  }
  std::string text = found.directory + "\n\n" + table(segments) + "\n" + table(groups) + "\n" + table(entries) + "\n";
  for (const std::string& line : found.log.story) text += line + "\n";
  return text;
}

Json json_of(const LogReport& found, const GroupRow& group) {
  const raft::HardState& hard = group.state->hard_state;
  const raft::Position last = last_of(*group.state);
  return {{"kind", "group"},
          {"directory", found.directory},
          {"group", group.name},
          {"peer", group.peer},
          {"log", storage::hex(group.log.value)},
          {"term", hard.term.value},
          {"vote", hard.vote ? Json(std::to_string(hard.vote->value)) : Json(nullptr)},
          {"base_term", group.state->base.last.term.value},
          {"base", group.state->base.last.index.value},
          {"last_term", last.term.value},
          {"last", last.index.value},
          {"entries", raft::count_entries(group.state->entries)}};
}

Json json_of(const GroupRow& group, const raft::Record& entry) {
  return {{"kind", "entry"},
          {"group", group.name},
          {"log", storage::hex(group.log.value)},
          {"index", entry.index().value},
          {"term", entry.term().value},
          {"type", name_of(entry.type())},
          {"bytes", entry.payload().size()},
          {"time_ns", entry.time().ns}};
}

std::string json_of(const LogReport& found, const DumpOptions& options) {
  std::string text;
  for (const auto& segment : found.log.segments) {
    text += line_of({{"kind", "segment"},
                     {"directory", found.directory},
                     {"segment", segment.number},
                     {"bytes", segment.size},
                     {"end", segment.end},
                     {"last_batch", segment.sequence}});
  }
  for (const GroupRow& group : groups_of(found, options.group)) {
    text += line_of(json_of(found, group));
    for (const raft::Record& entry : entries_of(*group.state)) {
      Json json = json_of(group, entry);
      if (options.with_payloads) json["payload"] = payload_text(entry);
      text += line_of(json);
    }
  }
  const auto add = [&](const char* kind, const std::vector<std::string>& lines) {
    for (const std::string& line : lines) {
      text += line_of({{"kind", kind}, {"directory", found.directory}, {"text", line}});
    }
  };
  add("note", found.log.story);
  add("damage", found.damages);
  return text;
}

Json json_of(const SnapshotReport& found) {
  Json json{{"group", found.group}, {"peer", found.peer}, {"path", found.path}, {"state", name_of(found.state)}};
  if (found.manifest) {
    const storage::SnapshotManifest& manifest = *found.manifest;
    Json members = Json::array();
    for (const raft::Member& member : manifest.meta.membership.members) members.push_back(member.peer);
    Json files = Json::array();
    for (const auto& file : manifest.files) files.push_back({{"name", file.name}, {"bytes", file.size}});
    json["group_id"] = std::to_string(manifest.group.value);
    json["backend"] = manifest.backend;
    json["index"] = manifest.meta.last.index.value;
    json["term"] = manifest.meta.last.term.value;
    json["time_ns"] = manifest.meta.time.ns;
    json["members_at"] = manifest.meta.membership_index.value;
    json["members"] = std::move(members);
    json["bytes"] = manifest.bytes();
    json["files"] = std::move(files);
  }
  json["damage"] = found.damage.empty() ? Json(nullptr) : Json(found.damage);
  return json;
}

}  // namespace

std::string dump_text(const std::vector<LogReport>& found, const DumpOptions& options) {
  std::string text;
  for (const LogReport& one : found) text += log_text(one, options);
  return text;
}

std::string dump_json(const std::vector<LogReport>& found, const DumpOptions& options) {
  std::string text;
  for (const LogReport& one : found) text += json_of(one, options);
  return text;
}

std::string logs_text(const std::vector<LogReport>& found) {
  Rows rows{{"DIRECTORY", "SEGMENTS", "LAST_BATCH", "GROUPS", "ENTRIES", "STATE"}};
  std::string notes;
  for (const LogReport& one : found) {
    rows.push_back({one.directory, std::to_string(one.log.segments.size()), std::to_string(batches_in(one)),
                    std::to_string(one.log.groups.size()), std::to_string(entries_in(one)),
                    one.damages.empty() ? "ok" : "damaged"});
    for (const std::string& line : one.log.story) notes += one.directory + ": " + line + "\n";
  }
  return table(rows) + notes;
}

std::string logs_json(const std::vector<LogReport>& found) {
  Json logs = Json::array();
  for (const LogReport& one : found) {
    logs.push_back({{"directory", one.directory},
                    {"segments", one.log.segments.size()},
                    {"last_batch", batches_in(one)},
                    {"groups", one.log.groups.size()},
                    {"entries", entries_in(one)},
                    {"notes", one.log.story},
                    {"damages", one.damages}});
  }
  const bool is_right = std::ranges::all_of(found, [](const LogReport& one) { return one.damages.empty(); });
  return line_of({{"damaged", !is_right}, {"logs", std::move(logs)}});
}

std::string snapshots_text(const std::vector<SnapshotReport>& found) {
  Rows rows{{"GROUP", "PEER", "LAST", "TIME", "FILES", "BYTES", "STATE", "PATH"}};
  for (const SnapshotReport& one : found) {
    const auto* manifest = one.manifest ? &*one.manifest : nullptr;
    rows.push_back({one.group, one.peer, manifest != nullptr ? text_of(manifest->meta.last) : "",
                    manifest != nullptr ? text_of(manifest->meta.time) : "",
                    manifest != nullptr ? std::to_string(manifest->files.size()) : "",
                    manifest != nullptr ? std::to_string(manifest->bytes()) : "", name_of(one.state), one.path});
  }
  return table(rows);
}

std::string snapshots_json(const std::vector<SnapshotReport>& found) {
  Json snapshots = Json::array();
  for (const SnapshotReport& one : found) snapshots.push_back(json_of(one));
  const bool is_right = std::ranges::all_of(found, [](const SnapshotReport& one) { return one.damage.empty(); });
  return line_of({{"damaged", !is_right}, {"snapshots", std::move(snapshots)}});
}

}  // namespace zraft::cli
