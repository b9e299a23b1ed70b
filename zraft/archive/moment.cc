// SPDX-License-Identifier: Apache-2.0
//
// See moment.h.
#include "zraft/archive/moment.h"

#include <algorithm>
#include <format>
#include <ranges>
#include <set>
#include <utility>

#include "zraft/archive/local_store.h"
#include "zraft/machines/files/history_file.h"

namespace zraft::archive {
namespace {

constexpr std::size_t listed_max = 12;
constexpr const char* roles_group_name = "_roles";

// Joins the lines for a message. Of a long list, shows only the last `listed_max`.
std::string lines_of(const std::vector<std::string>& lines) {
  std::string text = lines.size() > listed_max ? "\n  ..." : "";
  for (const std::string& line : lines | std::views::drop(lines.size() - std::min(lines.size(), listed_max))) {
    text += "\n  " + line;
  }
  return text;
}

std::string ranges_of(const std::vector<History>& histories, const Wanted& wanted) {
  std::vector<std::string> lines;
  for (const History& history : histories) {
    for (const Chain& chain : history.chains) {
      if (chain.fulls.empty()) continue;
      const Date from = rounded_up(chain.fulls.front().date);
      lines.push_back(std::format("--id {}: from {} to {}, the indexes {} to {}", chain.span.id.value,
                                  wanted.text_of(from), wanted.text_of(std::max(from, chain.span.until)),
                                  chain.first().value, chain.span.last.value));
    }
  }
  return lines.empty() ? "It has no full backup of this group" : "It can restore:" + lines_of(lines);
}

// Returns the histories of the group, with the newest one last.
Result<std::vector<History>> histories_of(const Catalog& catalog, const Wanted& wanted) {
  std::vector<History> all = catalog.histories();
  std::set<std::string> names;
  std::string name = wanted.group;
  for (const History& history : all) {
    names.insert(history.newest().group);
    if (wanted.may_be_other && history.newest().id == wanted.id) name = history.newest().group;
  }
  std::vector<std::string> others(names.begin(), names.end());
  std::erase(others, roles_group_name);
  if (!names.contains(name) && wanted.may_be_other && others.size() == 1 && name != roles_group_name) {
    name = others.front();
  }
  std::erase_if(all, [&name](const History& one) { return one.newest().group != name; });
  if (!all.empty()) return all;
  return fail(Code::not_found, std::format("the archive has no group {}. Name one of these with --from:{}", name,
                                           lines_of({names.begin(), names.end()})));
}

// Returns how many of the chain's backups are at or before `moment`, the state to restore. Returns 0 if the chain does
// not contain that state. If `moment` is a revision, a nonzero result does not guarantee that the entries reach it.
Result<std::size_t> count_bases(ObjectStore& store, const Chain& chain, const Moment& moment,
                                std::optional<Error>& damage) {
  const auto count = [&chain](auto is_base) {
    return static_cast<std::size_t>(chain.fulls.rend() -
                                    std::find_if(chain.fulls.rbegin(), chain.fulls.rend(), is_base));
  };
  if (const auto* date = std::get_if<Date>(&moment)) {
    return chain.span.until < *date ? 0 : count([date](const Full& full) { return full.date <= *date; });
  }
  if (const auto* index = std::get_if<raft::Index>(&moment)) {
    return chain.span.last < *index ? 0 : count([index](const Full& full) { return full.index <= *index; });
  }
  const std::uint64_t wanted = std::get<Revision>(moment).value;
  std::vector<const Full*> intact;
  for (const Full& full : chain.fulls) intact.push_back(&full);
  std::size_t low = 0;
  std::uint64_t reached = 0;
  for (std::size_t high = intact.size(); low < high;) {
    const std::size_t middle = (low + high) / 2;
    const Result<std::uint64_t> revision = revision_of(store, *intact[middle]);
    if (!revision && revision.error().code != Code::corrupt) return fail(revision);
    if (!revision) {
      damage = revision.error();
      intact.erase(intact.begin() + static_cast<std::ptrdiff_t>(middle));
      --high;
    } else if (wanted < *revision) {
      high = middle;
    } else {
      low = middle + 1;
      reached = *revision;
    }
  }
  // At least `wanted - reached` entries must follow the backup, because an entry creates at most one revision. (The
  // first entry of a restored group skips revisions, but that entry never follows a backup in the chain.)
  if (low == 0 || chain.span.last - intact[low - 1]->index < wanted - reached) return 0;
  return static_cast<std::size_t>(intact[low - 1] - chain.fulls.data()) + 1;
}

bool ran_at_the_same_time(const std::vector<History>& histories) {
  std::vector<Period> periods;
  for (const History& history : histories) {
    const auto chain = std::ranges::find_if(history.chains, [](const Chain& one) { return !one.fulls.empty(); });
    if (chain == history.chains.end() || history.newest().has_wrong_dates()) continue;
    const Period period{.from = chain->fulls.front().date, .until = history.newest().until};
    if (std::ranges::any_of(periods, [&period](const Period& other) { return period.overlaps(other); })) return true;
    periods.push_back(period);
  }
  return false;
}

Found found_in(const Chain& chain, std::size_t bases, Moment end) {
  return {.chain = chain.span,
          .bases = {chain.fulls.rend() - static_cast<std::ptrdiff_t>(bases), chain.fulls.rend()},
          .end = end,
          .highest = {},
          .highest_revision = 0,
          .notes = {}};
}

Result<Found> find_newest(const Catalog& catalog, const std::vector<History>& histories, const Wanted& wanted) {
  const Chain& chain = histories.back().chains.back();
  const auto may_hide = [&chain](const Damage& damage) { return chain.span.until < damage.hides_until; };
  if (const auto damage = std::ranges::find_if(catalog.damage, may_hide); damage != catalog.damage.end()) {
    return fail(Code::corrupt, std::format("{}, and may have had the newest writes. Choose a moment with --index or "
                                           "--at. {}",
                                           damage->text, ranges_of(histories, wanted)));
  }
  if (chain.fulls.empty()) {
    return fail(Code::not_found, std::format("the archive has no full backup for the newest state of {}, at index {}. "
                                             "Wait for the archiver, or choose a moment with --index or --at. {}",
                                             chain.span.group, chain.span.last.value, ranges_of(histories, wanted)));
  }
  Found found = found_in(chain, chain.fulls.size(), chain.span.last);
  if (!catalog.damage.empty())
    found.notes.push_back(catalog.damage.front().text + "; later objects have a newer state");
  if (histories.size() > 1) {
    found.notes.push_back(
        std::format("the archive has several groups with the name {}; this is the newest, --id {}. {}",
                    chain.span.group, chain.span.id.value, ranges_of(histories, wanted)));
  }
  return found;
}

std::string text_of(const Moment& moment, const Wanted& wanted) {
  if (const auto* date = std::get_if<Date>(&moment)) return wanted.text_of(*date);
  if (const auto* index = std::get_if<raft::Index>(&moment)) return std::format("index {}", index->value);
  return std::format("revision {}", std::get<Revision>(moment).value);
}

Result<Found> find_in(ObjectStore& store, const std::vector<History>& histories, const Wanted& wanted) {
  std::vector<Found> found;
  bool has_wrong_dates = false;
  std::optional<Error> damage;
  for (const History& history : histories) {
    Moment moment = wanted.moment;
    const std::string& backend = history.newest().backend;
    if (const auto* revision = std::get_if<Revision>(&wanted.moment); revision != nullptr && backend != counted_store) {
      if (backend != indexed_store && histories.size() > 1) continue;
      if (backend != indexed_store)
        return fail(Code::bad_request, "the backend " + backend + " has no revisions; use --index");
      moment = raft::Index{revision->value};
    }
    for (const Chain& chain : history.chains | std::views::reverse) {
      const Result<std::size_t> bases = count_bases(store, chain, moment, damage);
      if (!bases) return fail(bases);
      if (*bases == 0) continue;
      found.push_back(found_in(chain, *bases, moment));
      has_wrong_dates = has_wrong_dates || history.newest().has_wrong_dates();
      break;
    }
  }
  if (has_wrong_dates && std::holds_alternative<Date>(wanted.moment) && !wanted.id) {
    return fail(Code::conflict,
                "the archiver's clock was set back, so the times of the history before that may be "
                "wrong; choose a history with --id. " +
                    ranges_of(histories, wanted));
  }
  if (found.size() == 1) return std::move(found.front());
  const Span& newest = histories.back().newest();
  const std::string what = std::format("{} at {}", newest.group, text_of(wanted.moment, wanted));
  if (!found.empty()) {
    return fail(Code::conflict, std::format("the archive has several groups {}; choose one with --id. {}", what,
                                            ranges_of(histories, wanted)));
  }
  if (damage) return std::unexpected(*damage);
  const auto* const date = std::get_if<Date>(&wanted.moment);
  const char* const advice = date != nullptr && newest.until < *date
                                 ? " For the newest state that it has, leave out --at. While nothing is written, an "
                                   "archiver notes the time only once a minute."
                                 : "";
  return fail(Code::not_found,
              std::format("the archive does not have {}.{} {}", what, advice, ranges_of(histories, wanted)));
}

// Returns an upper bound for the history's revisions: the revision of its newest intact backup, plus one for each later
// entry.
Result<std::uint64_t> highest_revision_of(ObjectStore& store, const History& history) {
  if (history.newest().backend != counted_store) return history.newest().last.value;
  for (const Chain& chain : history.chains | std::views::reverse) {
    for (const Full& full : chain.fulls | std::views::reverse) {
      const Result<std::uint64_t> revision = revision_of(store, full);
      if (revision) return *revision + (history.newest().last - full.index);
      if (revision.error().code != Code::corrupt) return revision;
    }
  }
  return 0;
}

}  // namespace

Result<std::uint64_t> revision_of(ObjectStore& store, const Full& full) {
  const Result<Bytes> start =
      backup::read_first_chunk(reader_of(store, full_path(full.name)), machines::history_file_name);
  const auto revision = start ? machines::revision_in_history_file(*start) : fail(start);
  if (!revision) return fail(check_full(store, full, fail(revision)));
  return kv::number_of(*revision);
}

Result<Found> find_moment(ObjectStore& store, const Catalog& catalog, const Wanted& wanted) {
  const Result<std::vector<History>> named = histories_of(catalog, wanted);
  Result<Found> found = named ? Result<Found>() : fail(named);
  if (named) {
    std::vector<History> histories = *named;
    std::erase_if(histories, [&wanted](const History& one) { return wanted.id && one.newest().id != *wanted.id; });
    if (histories.empty()) {
      found = fail(Code::not_found, "the archive has no such group with this id. " + ranges_of(*named, wanted));
    } else if (ran_at_the_same_time(histories)) {
      found = fail(Code::conflict, std::format("several groups {} ran at the same time, perhaps in different clusters; "
                                               "choose one with --id. {}",
                                               histories.back().newest().group, ranges_of(histories, wanted)));
    } else {
      found = std::holds_alternative<Newest>(wanted.moment) ? find_newest(catalog, histories, wanted)
                                                            : find_in(store, histories, wanted);
    }
  }
  if (!found && found.error().code == Code::not_found && !catalog.damage.empty()) {
    return fail(Code::corrupt, catalog.damage.front().text + "; " + found.error().text);
  }
  if (!found) return found;
  for (const History& history : *named) {
    const Result<std::uint64_t> revision = highest_revision_of(store, history);
    if (!revision) return fail(revision);
    found->highest = std::max(found->highest, history.newest().last);
    found->highest_revision = std::max(found->highest_revision, *revision);
  }
  return found;
}

}  // namespace zraft::archive
