// SPDX-License-Identifier: Apache-2.0
//
// Parses the text form of the bounds, which bounds.h describes.
#include "test/model/bounds.h"

#include <algorithm>
#include <cstdlib>
#include <map>

namespace zraft::model {
namespace {

raft::Membership membership_from(std::string_view text, const Bounds& bounds) {
  raft::Membership membership;
  char list = ' ';
  for (const char sign : text) {
    if (sign == '+' || sign == '>') {
      list = sign;
      continue;
    }
    const raft::NodeId id{static_cast<std::uint64_t>(sign - '0')};
    if (id.value < 1 || id.value > members_max) return {};
    membership.members.push_back({id, {'n', sign}, static_cast<std::uint32_t>(bounds.priorities[id.value - 1])});
    if (list == ' ') membership.voters.push_back(id);
    if (list == '>') membership.promoting.push_back(id);
  }
  std::ranges::sort(membership.members, {}, &raft::Member::id);
  return membership;
}

bool set(Bounds& bounds, const std::string& name, const std::string& value) {
  const std::map<std::string_view, std::uint64_t*> numbers = {
      {"terms", &bounds.terms}, {"length", &bounds.length}, {"attempts", &bounds.attempts},
      {"depth", &bounds.depth}, {"states", &bounds.states}, {"heals_every", &bounds.heals_every},
      {"walks", &bounds.walks}};
  const std::map<std::string_view, std::array<std::int64_t, members_max>*> lists = {
      {"timeouts", &bounds.timeouts},
      {"speeds", &bounds.speeds},
      {"priorities", &bounds.priorities},
      {"message_bytes", &bounds.message_bytes}};
  std::map<std::string_view, bool*> flags = {{"leaps", &bounds.leaps}, {"founder", &bounds.has_founder}};
  for (const auto& [word, field] : switches) flags.emplace(word, &(bounds.*field));
  const std::map<std::string_view, Clocks> clocks = {
      {"lapsed", Clocks::lapsed}, {"own", Clocks::own}, {"common", Clocks::common}};
  const auto kind = static_cast<std::size_t>(std::ranges::find(kind_names, name) - kind_names.begin());
  if (numbers.contains(name)) {
    *numbers.at(name) = std::strtoull(value.c_str(), nullptr, 10);
  } else if (lists.contains(name)) {
    const std::vector<std::string> parts = split(value, ',');
    if (parts.size() > members_max) return false;
    std::ranges::transform(parts, lists.at(name)->begin(), [](const auto& part) { return std::atoll(part.c_str()); });
  } else if (flags.contains(name)) {
    *flags.at(name) = true;
  } else if (name == "clocks" && clocks.contains(value)) {
    bounds.clocks = clocks.at(value);
  } else if (kind < budgets) {
    bounds.budget[kind] = static_cast<std::uint8_t>(std::atoi(value.c_str()));
  } else {
    return false;
  }
  return true;
}

}  // namespace

bool Bounds::needs_pace() const {
  return allows(Kind::change) || allows(Kind::transfer) || allows(Kind::replace) || !first.promoting.empty() ||
         needs_long_times();
}

bool Bounds::needs_long_times() const {
  return allows(Kind::hang) || std::ranges::any_of(priorities, [](std::int64_t priority) { return priority != 1; });
}

std::size_t Bounds::forms_of(Kind kind) const {
  if (kind == Kind::propose_in_term) return 3;
  if (kind == Kind::change) return changes.size();
  if (kind == Kind::transfer) return members + 1U;
  if (kind == Kind::replace) return members;
  if (kind == Kind::snapshot && has_early_snapshots) return length;
  return kind == Kind::wipe || kind == Kind::read_old ? 2 : 1;
}

std::vector<std::string> split(std::string_view text, char at) {
  std::vector<std::string> parts;
  for (std::size_t begin = 0, end = 0; begin < text.size(); begin = end + 1) {
    end = std::min(text.find(at, begin), text.size());
    while (text.substr(end).starts_with(", ")) end = std::min(text.find(at, end + 1), text.size());
    if (end > begin) parts.emplace_back(text.substr(begin, end - begin));
  }
  return parts;
}

Result<Bounds> parse_bounds(std::string_view text) {
  Bounds bounds;
  bounds.text = text;
  std::vector<std::string> memberships = {"123"};
  for (const std::string& word : split(text, ' ')) {
    const std::size_t equals = std::min(word.find('='), word.size());
    const std::string name = word.substr(0, equals);
    const std::string value = word.substr(std::min(equals + 1, word.size()));
    if (name == "members") {
      memberships.front() = value;
    } else if (name == "to") {
      memberships.push_back(value);
    } else if (!set(bounds, name, value)) {
      return fail(Code::bad_request, "unknown bound " + word + ": see test/model/bounds.h");
    }
  }
  for (const std::string& one : memberships) {
    raft::Membership membership = membership_from(one, bounds);
    if (const Result<> valid = membership.valid(); !valid)
      return fail(Code::bad_request, one + ": " + valid.error().text);
    bounds.members = std::max(bounds.members, static_cast<std::uint8_t>(membership.members.back().id.value));
    bounds.changes.push_back(std::move(membership));
  }
  bounds.members += bounds.budget[static_cast<std::size_t>(Kind::replace)];
  if (bounds.members > members_max) return fail(Code::bad_request, "too many members: each `replace` needs a new one");
  if (bounds.walks > 0 && bounds.depth == UINT64_MAX) return fail(Code::bad_request, "walks need a depth");
  bounds.first = bounds.changes.front();
  bounds.changes.erase(bounds.changes.begin());
  bounds.heals_every = std::max<std::uint64_t>(bounds.heals_every, 1);
  const bool has_few_reads = bounds.budget[static_cast<std::size_t>(Kind::read)] <= reads_max;
  if (bounds.terms > terms_max || bounds.length > length_max || !has_few_reads) {
    return fail(Code::bad_request, "too many terms, entries or reads: see test/model/bounds.h");
  }
  if ((bounds.has_leases || bounds.has_quiescence || bounds.allows(Kind::pass)) && bounds.clocks != Clocks::common) {
    return fail(Code::bad_request, "leases, quiescence and pass need clocks=common");
  }
  return bounds;
}

}  // namespace zraft::model
