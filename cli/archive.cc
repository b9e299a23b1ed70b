// SPDX-License-Identifier: Apache-2.0
//
// See archive.h.
#include "cli/archive.h"

#include <unistd.h>

#include <algorithm>
#include <format>
#include <utility>

#include "cli/backup.h"
#include "cli/dates.h"
#include "cli/output.h"
#include "cli/printing.h"
#include "cli/server_stores.h"
#include "zraft/admin/json.h"
#include "zraft/backup/import.h"
#include "zraft/base/digest.h"

namespace zraft::cli {
namespace {

using archive::Date;
using client::Json;

constexpr Duration verification_notice_pause = Duration::seconds(5);
constexpr std::uint64_t revision_bump_min = 1'000'000'000;  // the --bump-revision that etcd recommends

// A time range to which a group can be restored, or a gap between such ranges. For display, the dates are rounded to
// whole seconds, always towards the inside of a restorable range.
struct Range {
  bool is_gap = false;
  Date from;
  Date to;
  raft::Index first;
  raft::Index last;
  std::size_t fulls = 0;
};

// Returns the restorable ranges and the gaps of a history. The entries before the first full backup do not count as a
// gap, because they were never restorable.
std::vector<Range> ranges_in(const archive::History& history) {
  std::vector<Range> ranges;
  const auto add_gap = [&ranges](Date to, raft::Index last) {
    if (ranges.empty()) return;
    ranges.push_back(
        {.is_gap = true, .from = ranges.back().to, .to = to, .first = next(ranges.back().last), .last = last});
  };
  for (const archive::Chain& chain : history.chains) {
    if (chain.fulls.empty()) continue;
    const archive::Full& first = chain.fulls.front();
    add_gap(first.date, chain.first() - 1);
    ranges.push_back({.from = first.date,
                      .to = std::max(first.date, chain.span.until),
                      .first = chain.first(),
                      .last = chain.span.last,
                      .fulls = chain.fulls.size()});
  }
  if (history.chains.back().fulls.empty()) add_gap(history.newest().until, history.newest().last);
  return ranges;
}

Json json_of(const archive::History& history) {
  Json ranges = Json::array();
  Json gaps = Json::array();
  for (const Range& range : ranges_in(history)) {
    Json json{{"from", iso_text_of(range.from + Duration::milliseconds(range.is_gap ? 0 : 1))},
              {"to", iso_text_of(std::max(range.from, range.to))},
              {"first_index", range.first.value},
              {"last_index", range.last.value}};
    if (!range.is_gap) json["full_backups"] = range.fulls;
    (range.is_gap ? gaps : ranges).push_back(std::move(json));
  }
  const archive::Span& newest = history.newest();
  return {{"group", newest.group},
          {"group_id", std::to_string(newest.id.value)},
          {"backend", newest.backend},
          {"ended", newest.has_ended()},
          {"newest_write", newest.last_write == Date{} ? Json() : Json(iso_text_of(newest.last_write))},
          {"ranges", std::move(ranges)},
          {"gaps", std::move(gaps)}};
}

Result<archive::Catalog> read_all_objects(archive::ObjectStore& store, archive::Catalog catalog, std::uint64_t& read) {
  std::uint64_t log_objects = 0;
  for (const archive::Volume& volume : catalog.volumes) log_objects += volume.objects;
  return archive::verify(store, std::move(catalog), [&, printed_at = present_date()]() mutable {
    ++read;
    if (present_date() - printed_at < verification_notice_pause || ::isatty(STDERR_FILENO) != 1) return;
    printed_at = present_date();
    print_problem(std::format("zraft: has verified {} of about {} objects; --quick reads only the indexes\n", read,
                              std::max(read, log_objects)));
  });
}

Result<archive::Moment> moment_of(const Command& command, const Restore& restore) {
  if (restore.index) return raft::Index{*restore.index};
  if (restore.revision) return archive::Revision{*restore.revision};
  if (restore.at.empty()) return archive::Newest{};
  const Result<Date> date = parse_date(restore.at, present_date());
  if (!date) return fail(date);
  const std::string local = local_text_of(*date);
  const std::string utc = archive::utc_text_of(*date);
  if (command.format == Format::table) {
    print_problem(
        std::format("zraft: takes \"{}\" as {}{}\n", restore.at, local, local == utc ? "" : ", which is " + utc));
  }
  return *date;
}

// Returns a hash of the restore request. The hash becomes part of the new group's id, so a repeated restore recognizes
// the group that it has already created. A hash of the restored state would not do, because the same request can select
// a newer state when it is repeated.
std::uint32_t digest_of(const Restore& restore, const std::string& place) {
  std::uint64_t hash = 0;
  for (const std::string& text : {place, restore.from, restore.at}) hash = mix(hash, text);
  hash = mix(mix(hash, restore.index.value_or(0)), restore.revision.value_or(0));
  return static_cast<std::uint32_t>(mix(hash, restore.id.value_or(raft::GroupId{}).value)) | 1U;
}

Result<Folder> open_scratch(const Command& command, const TemporaryDirectory& directory) {
  if (directory.path().empty()) return fail(Code::io, "cannot create a temporary directory; set TMPDIR");
  return open_folder(command, directory.path());
}

Result<std::int64_t> write_store(const Object& file, const Restore& restore, const archive::LocalStore& store) {
  if (restore.is_dry_run) return 0;
  const auto output = file.store().begin(file.name, 0);
  return output ? write_file_of_etcd(store.machine(), **output) : fail(output);
}

// Returns the output of a restore into an etcd snapshot. `highest`: an upper bound for all revisions in the archive.
Outcome snapshot_outcome(const Command& command, const Restore& restore, const Result<std::int64_t>& revision,
                         std::uint64_t highest) {
  if (!revision) return failed(command, revision.error());
  const std::uint64_t bump = highest - std::min(highest, kv::number_of(kv::Revision{*revision})) + revision_bump_min;
  if (command.format == Format::json) {
    return {.out = client::line_of({{"file", restore.etcd_snapshot},
                                    {"applied", !restore.is_dry_run},
                                    {"revision", restore.is_dry_run ? Json() : Json(*revision)},
                                    {"bump_revision", bump}})};
  }
  if (restore.is_dry_run) return {.out = restore.etcd_snapshot + " could be written. Nothing was changed.\n"};
  return {.out = std::format("{} has the store at revision {}. So that no revision repeats, give `etcdutl snapshot "
                             "restore` the flags --bump-revision {} --mark-compacted\n",
                             restore.etcd_snapshot, *revision, bump)};
}

}  // namespace

std::string archive_table(const std::vector<archive::History>& histories) {
  std::vector<std::vector<std::string>> rows{
      {"GROUP", "GROUP_ID", "STATE", "FROM", "TO", "FIRST_INDEX", "LAST_INDEX", "FULL_BACKUPS"}};
  for (const archive::History& history : histories) {
    const archive::Span& newest = history.newest();
    const std::string id = std::to_string(newest.id.value);
    const std::vector<Range> ranges = ranges_in(history);
    if (ranges.empty()) rows.push_back({newest.group, id, "no-full-backup", "", "", "", "", "0"});
    for (const Range& range : ranges) {
      const Date from = range.is_gap ? range.from : archive::rounded_up(range.from);
      const Date to = range.is_gap ? archive::rounded_up(range.to) : range.to;
      const bool has_whole_second = from <= to;
      rows.push_back({newest.group, id, range.is_gap ? "gap" : "restorable",
                      local_text_of(has_whole_second ? from : range.from), to == Date{} ? "" : local_text_of(to),
                      std::to_string(range.first.value), std::to_string(range.last.value),
                      range.is_gap ? "" : std::to_string(range.fulls)});
    }
  }
  return table(rows);
}

Outcome inspect_archive(const Command& command, const std::string& place, bool is_quick) {
  const Result<Folder> folder = open_folder(command, place);
  Result<archive::Catalog> catalog = folder ? archive::read_catalog(*folder->store) : fail(folder);
  std::uint64_t verified = 0;
  if (catalog && !is_quick) catalog = read_all_objects(*folder->store, std::move(*catalog), verified);
  if (!catalog) return failed(command, catalog.error());
  const std::vector<archive::History> histories = catalog->histories();
  Outcome outcome{.status = catalog->damage.empty() ? Exit::done : Exit::damaged};
  Json damage = Json::array();
  for (const archive::Damage& one : catalog->damage) {
    outcome.problem += "zraft: " + one.text + "\n";
    damage.push_back({{"object", folder->store->place_of(one.path)}, {"problem", one.text}});
  }
  if (command.format == Format::json) {
    Json groups = Json::array();
    for (const archive::History& history : histories) groups.push_back(json_of(history));
    outcome.out = client::line_of(
        {{"archive", place}, {"verified", !is_quick}, {"groups", std::move(groups)}, {"damage", std::move(damage)}});
    return outcome;
  }
  outcome.out = archive_table(histories);
  if (!is_quick && damage.empty()) outcome.out += std::format("\nAll {} objects are intact.\n", verified);
  return outcome;
}

Result<std::unique_ptr<ArchivedMoment>> ArchivedMoment::extract(const Command& command, const Restore& restore) {
  const Result<archive::Moment> moment = moment_of(command, restore);
  const Result<Folder> folder = moment ? open_folder(command, restore.file) : fail(moment);
  auto result = std::make_unique<ArchivedMoment>();
  Result<Folder> scratch = folder ? open_scratch(command, result->directory_) : fail(folder);
  if (!scratch) return fail(scratch);
  result->scratch_ = std::move(*scratch);
  const archive::Wanted wanted{.group = restore.from.empty() ? command.group : restore.from,
                               .may_be_other = restore.from.empty(),
                               .id = restore.id,
                               .moment = *moment,
                               .text_of = local_text_of};
  const auto purpose = restore.etcd_snapshot.empty() ? archive::Purpose::new_group : archive::Purpose::local_store;
  auto extracted = archive::extract(*folder->store, wanted, purpose, *result->scratch_.files);
  if (!extracted && extracted.error().code == Code::no_space) extracted.error().text += "; set TMPDIR to a larger disk";
  if (!extracted) return fail(extracted);
  for (const std::string& note : extracted->notes) print_problem("zraft: " + note + "\n");
  result->digest_ = digest_of(restore, folder->store->place_of(archive::index_folder));
  result->extracted_ = std::move(*extracted);
  return result;
}

Result<backup::Restoration> ArchivedMoment::restore(backup::RestoreOptions options) const {
  options.digest = digest_;
  return backup::restore_source(options, archive::source_of(extracted_, present_date()));
}

void ArchivedMoment::describe_in(Outcome& outcome, Format format) const {
  const archive::Extracted& it = extracted_;
  const std::uint64_t entries = it.last.index - it.base.index;
  if (format == Format::json) {
    const auto date_in_json = [](Date date) { return date == Date{} ? Json() : Json(iso_text_of(date)); };
    Json json = Json::parse(outcome.out, nullptr, false);
    if (!json.is_object()) return;
    json["moment"] = {{"group", it.group.group},
                      {"group_id", std::to_string(it.group.id.value)},
                      {"index", it.last.index.value},
                      {"last_write", date_in_json(it.written)},
                      {"current_until", date_in_json(it.current_until)},
                      {"full_backup", it.base.name},
                      {"entries", entries}};
    outcome.out = client::line_of(json);
    return;
  }
  std::string text = std::format("The state is that of {} at index {}: ", it.group.group, it.last.index.value);
  text += it.base.name.empty() ? "an empty state" : "the full backup of " + local_text_of(it.base.date);
  if (entries != 0) text += std::format(", and {} entries up to {}", entries, local_text_of(it.written));
  if (it.current_until != Date{}) text += ". The archive has all writes until " + local_text_of(it.current_until);
  outcome.out = text + ".\n" + (outcome.out.contains("\n\n") ? "\n" : "") + outcome.out;
}

Outcome write_etcd_snapshot(const Command& command, const Restore& restore, bool is_from_archive) {
  const Result<Object> file = open_object(command, restore.etcd_snapshot);
  if (const Result<> absent = file ? file->check_absent() : fail(file); !absent) return failed(command, absent.error());
  if (is_from_archive) {
    const auto moment = ArchivedMoment::extract(command, restore);
    if (!moment) return failed_to_read(command, moment.error());
    const archive::Extracted& it = (*moment)->extracted();
    Outcome outcome = snapshot_outcome(command, restore, write_store(*file, restore, *it.store), it.highest_revision);
    if (outcome.status == Exit::done) (*moment)->describe_in(outcome, command.format);
    return outcome;
  }
  const TemporaryDirectory directory;
  const Result<Folder> scratch = open_scratch(command, directory);
  const Result<Object> source = scratch ? open_object(command, restore.file) : fail(scratch);
  const auto backup = source ? backup::open_backup(*source->folder.files, source->name) : fail(source);
  const auto store = backup ? archive::LocalStore::open(**backup, *scratch->files) : fail(backup);
  if (!store) return failed_to_read(command, store.error());
  return snapshot_outcome(command, restore, write_store(*file, restore, **store), 0);
}

}  // namespace zraft::cli
