// SPDX-License-Identifier: Apache-2.0
//
// See features.h. Each search begins with a leader. Only the search in leaps allows another election: in single steps,
// elections would take up nearly all states.
#include "test/model/features.h"

#include <algorithm>
#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "test/model/bounds.h"

namespace zraft::model {
namespace {

using Names = std::set<std::string, std::less<>>;

constexpr auto kinds_of_member = std::to_array<std::string_view>({
    "one_voter",
    "two_voters",
    "five_voters",
    "learner",
    "future_voter",
    "preferred",       // member 2 has a higher priority
    "reluctant",       // the last voter has the priority 0
    "hasty",           // member 2 has a quarter of the others' election timeout
    "fast_clock",      // member 2's clock runs twice as fast
    "small_messages",  // member 2 sends each entry alone
    "own_clocks",
    "dead",     // the last voter is stopped
    "lagging",  // member 2 misses an entry
    "deposed",  // member 1 does not know that there is a later leader
});

// Returns `wanted`, plus the features without which they would have no effect.
Names with_needs(const std::vector<std::string>& wanted) {
  static const std::multimap<std::string_view, std::string_view> needs = {{"free_log", "retained"},
                                                                          {"retained", "snapshot"},
                                                                          {"drop_old", "old_log"},
                                                                          {"old_log", "snapshot"},
                                                                          {"old_log", "lagging"},
                                                                          {"unnoticed", "restore"},
                                                                          {"wake", "quiescence"},
                                                                          {"gone", "pass"},
                                                                          {"look", "pass"},
                                                                          {"look", "crash"},
                                                                          {"leases", "pass"},
                                                                          {"quiescence", "pass"},
                                                                          {"heartbeats", "pass"},
                                                                          {"fast_clock", "pass"},
                                                                          {"singly", "propose_two"},
                                                                          {"narrow", "singly"},
                                                                          {"hang", "propose"},
                                                                          {"long_query", "hang"},
                                                                          {"machines_on_disk", "crash"},
                                                                          {"announcements", "propose"},
                                                                          {"early_snapshots", "snapshot"},
                                                                          {"early_snapshots", "propose_two"},
                                                                          {"small_messages", "propose_two"},
                                                                          {"replace", "wait"},
                                                                          {"shrink", "propose"}};
  Names all;
  for (std::vector<std::string> due = wanted; !due.empty();) {
    const std::string name = std::move(due.back());
    due.pop_back();
    if (!all.insert(name).second) continue;
    for (auto [at, end] = needs.equal_range(name); at != end; ++at) due.emplace_back(at->second);
  }
  return all;
}

std::string digits(std::size_t first, std::size_t last) {
  std::string text;
  for (; first <= last; ++first) text += std::to_string(first);
  return text;
}

// Builds the bounds and the start script of a search from a set of features.
class Plan {
 public:
  explicit Plan(Names names) : names_(std::move(names)) {}

  [[nodiscard]] bool is_possible() const {
    const std::size_t sizes = count("one_voter") + count("two_voters") + count("five_voters");
    const bool needs_follower = has("lagging") || has("restore") || has("wipe") || has("lose") || has("preferred");
    return sizes <= 1 && away_ * 2 < voters_ && members_ + count("replace") <= members_max &&
           !(has("own_clocks") && has("pass")) && (members_ > 1 || !needs_follower);
  }

  [[nodiscard]] std::string bounds(std::size_t elections) const {
    // With `unnoticed`, allow no election: no Raft is safe if a member votes after a data loss that it has not noticed.
    const std::size_t terms = 2 + count("deposed") + (has("unnoticed") ? 0 : elections);
    std::string text = "members=" + digits(1, voters_) + others() + " terms=" + std::to_string(terms);
    for (std::size_t kind = 0; kind < budgets; ++kind) {
      if (has(kind_names[kind])) text += " " + std::string(kind_names[kind]) + budget_of(static_cast<Kind>(kind));
    }
    for (const auto& [name, field] : switches) text += has(name) ? " " + std::string(name) : "";
    if (has("pass") || has("own_clocks")) text += has("pass") ? " clocks=common" : " clocks=own";
    if (has("change")) text += changes();
    if (has("small_messages")) text += " message_bytes=4096,1";
    if (has("fast_clock")) text += " speeds=1,2";
    if (has("hasty") || has("shorten")) text += has("hasty") ? " timeouts=4,1,4,4,4" : " timeouts=2,2,2,2,2";
    if (!has("preferred") && !has("reluctant")) return text;
    text += " priorities=";
    for (std::size_t id = 1; id <= members_; ++id) {
      text += id == 2 && has("preferred") ? "2," : id == voters_ && id > 1 && has("reluctant") ? "0," : "1,";
    }
    return text;
  }

  [[nodiscard]] std::string start() const {
    std::string text = has("dead") ? "stop " + std::to_string(voters_) + "," : "";
    text += "timeout 1,settle";
    if (has("restore") && !has("unnoticed")) text += ",copy 2";
    if (has("deposed")) text += deposition();
    const std::string propose = has("deposed") ? ",propose 2" : ",propose 1";
    if (has("unnoticed")) text += ",copy " + std::to_string(follower_);
    if (has("restore")) text += propose + settle_without(0);
    if (has("lagging")) text += propose + settle_without(follower_);
    return text;
  }

 private:
  [[nodiscard]] bool has(std::string_view name) const { return names_.contains(name); }
  [[nodiscard]] std::size_t count(std::string_view name) const { return names_.count(name); }

  [[nodiscard]] static std::string budget_of(Kind kind) {
    if (kind == Kind::pass) return "=3";
    return kind == Kind::change || kind == Kind::shrink || kind == Kind::gone ? "=2" : "=1";
  }

  [[nodiscard]] std::string others() const {
    return (has("learner") ? "+" + std::to_string(voters_ + 1) : "") +
           (has("future_voter") ? ">" + std::to_string(members_) : "");
  }

  // Returns the `to=` words for these target memberships: unchanged; without the first voter; with one more voter; and
  // with the last voter removed, or demoted to a learner.
  [[nodiscard]] std::string changes() const {
    std::string text = " to=" + digits(1, voters_) + others();
    if (members_ > (voters_ > 1 ? 1 + count("reluctant") : 1)) text += " to=" + digits(2, members_);
    if (members_ + count("replace") < members_max)
      text += " to=" + digits(1, voters_) + ">" + std::to_string(members_ + 1);
    if (voters_ > 1)
      text += " to=" + digits(1, voters_ - 1) + " to=" + digits(1, voters_ - 1) + "+" + digits(voters_, members_);
    return text;
  }

  // Returns a `settle` command for all members except `absent` and a deposed member 1.
  [[nodiscard]] std::string settle_without(std::size_t absent) const {
    std::string text = ",settle";
    for (std::size_t id = 1 + count("deposed"); id <= members_; ++id)
      text += id == absent ? "" : " " + std::to_string(id);
    return text;
  }

  [[nodiscard]] std::string deposition() const {
    std::string text;
    const std::size_t moments = has("hasty") ? 8 : has("shorten") ? 4 : 2;
    for (std::size_t passed = 0; has("pass") && passed < moments; ++passed) text += ",pass";
    for (std::size_t id = 3; has("own_clocks") && id <= voters_; ++id) text += ",wait " + std::to_string(id);
    return text + ",timeout 2" + settle_without(0);
  }

  const Names names_;
  const std::size_t away_ = count("dead") + count("deposed");
  const std::size_t voters_ = has("one_voter") ? 1 : has("two_voters") ? 2 : has("five_voters") || away_ > 1 ? 5 : 3;
  const std::size_t members_ = voters_ + count("learner") + count("future_voter");
  const std::size_t follower_ = 2 + count("deposed");
};

void add_combinations(std::vector<std::string>& chosen, std::span<const std::string> rest, std::size_t count,
                      std::size_t states, std::vector<Profile>& to) {
  if (chosen.size() == count) return void(std::ranges::move(profiles_with(chosen, states), std::back_inserter(to)));
  for (; !rest.empty(); rest = rest.subspan(1)) {
    chosen.push_back(rest.front());
    add_combinations(chosen, rest.subspan(1), count, states, to);
    chosen.pop_back();
  }
}

}  // namespace

std::vector<std::string> features() {
  std::vector<std::string> names(kind_names.begin(), kind_names.begin() + budgets);
  for (const auto& [name, field] : switches) names.emplace_back(name);
  names.insert(names.end(), kinds_of_member.begin(), kinds_of_member.end());
  return names;
}

std::vector<Profile> profiles_with(const std::vector<std::string>& names, std::size_t states) {
  static const std::vector<std::string> known = features();
  const auto is_known = [](const std::string& name) { return std::ranges::count(known, name) != 0; };
  const Plan plan(with_needs(names));
  if (names.empty() || !std::ranges::all_of(names, is_known) || !plan.is_possible()) return {};
  std::string name;
  for (const std::string& one : names) name += (name.empty() ? "" : "+") + one;
  const std::string size = " heals_every=20 states=" + std::to_string(states);
  return {{name + " in leaps", plan.bounds(/*elections=*/1) + size + " leaps", plan.start()},
          {name, plan.bounds(/*elections=*/0) + size, plan.start()}};
}

// Removes duplicates, because features that need each other produce the same search twice.
std::vector<Profile> combinations(std::size_t count, std::size_t states) {
  std::vector<Profile> all;
  std::vector<std::string> chosen;
  add_combinations(chosen, features(), count, states, all);
  std::set<std::pair<std::string, std::string>> seen;
  std::erase_if(all, [&](const Profile& one) { return !seen.emplace(one.bounds, one.start).second; });
  return all;
}

}  // namespace zraft::model
