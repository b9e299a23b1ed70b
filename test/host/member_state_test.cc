// SPDX-License-Identifier: Apache-2.0
//
// Tests every combination of a member's state and an event.
#include "zraft/host/members/member_state.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace zraft::host::members {
namespace {

const Error disk_is_full{Code::no_space, "the disk is full"};
const Error state_is_corrupt{Code::corrupt, "the state is corrupt"};

const std::map<std::string, State> all_states{{"creating", Creating{}},
                                              {"loading", Loading{}},
                                              {"running", Running{}},
                                              {"damaged", Damaged{disk_is_full}},
                                              {"restarting", Damaged{disk_is_full, true}},
                                              {"removed", Removed{}},
                                              {"ending", Ending{}},
                                              {"in doubt", Ending{true}}};
const std::map<std::string, Event> all_events{{"ready", Ready{}},
                                              {"disk is full", Failed{disk_is_full}},
                                              {"state is corrupt", Failed{state_is_corrupt}},
                                              {"handed on", LogReleased{disk_is_full}},
                                              {"retry is due", RetryIsDue{}},
                                              {"remove", Remove{}},
                                              {"destroy", Destroy{}},
                                              {"unlisted", Unlisted{}},
                                              {"save failed", SaveFailed{disk_is_full}}};

std::string label_of(const std::optional<State>& state) {
  if (!state) return "gone";
  if (const auto* damaged = std::get_if<Damaged>(&*state)) return damaged->is_restarting ? "restarting" : "damaged";
  if (const auto* ending = std::get_if<Ending>(&*state)) return ending->is_in_doubt ? "in doubt" : "ending";
  return std::ranges::find(all_states, state->index(), [](const auto& one) { return one.second.index(); })->first;
}

template <class Variant>
bool has_every_type(const std::map<std::string, Variant>& samples) {
  std::set<std::size_t> types;
  for (const auto& [label, sample] : samples) types.insert(sample.index());
  return types.size() == std::variant_size_v<Variant>;
}

TEST(MemberState, EveryPairHasItsTransitionOrChangesNothing) {
  using enum Effect;
  using Outcome = std::pair<std::string, std::vector<Effect>>;
  const Outcome is_damaged{"damaged", {report_failure, repair, tell_view}};
  const Outcome is_removed{"removed", {keep_log, stop, tell_view, list_as_removed}};
  const Outcome is_ending{"ending", {stop, unlist, tell_view, save}};
  const std::map<std::pair<std::string, std::string>, Outcome> expected{
      {{"creating", "ready"}, {"running", {log_creation, run, answer}}},
      {{"creating", "disk is full"}, {"gone", {answer}}},
      {{"creating", "state is corrupt"}, {"gone", {answer}}},
      {{"creating", "save failed"}, {"in doubt", {unlist, save_later, answer}}},
      {{"loading", "ready"}, {"running", {run}}},
      {{"loading", "disk is full"}, is_damaged},
      {{"loading", "state is corrupt"}, is_damaged},
      {{"running", "disk is full"}, {"running", {report_failure, release_log}}},
      {{"running", "state is corrupt"}, {"running", {report_failure, drop_fetch}}},
      {{"running", "handed on"}, {"damaged", {stop, repair, tell_view}}},
      {{"running", "remove"}, is_removed},
      {{"running", "destroy"}, is_ending},
      {{"damaged", "retry is due"}, {"restarting", {prepare}}},
      {{"damaged", "remove"}, is_removed},
      {{"damaged", "destroy"}, is_ending},
      {{"restarting", "ready"}, {"running", {run}}},
      {{"restarting", "disk is full"}, is_damaged},
      {{"restarting", "state is corrupt"}, is_damaged},
      {{"restarting", "remove"}, is_removed},
      {{"restarting", "destroy"}, is_ending},
      {{"removed", "destroy"}, {"ending", {unlist, tell_view, save}}},
      {{"ending", "destroy"}, {"ending", {tell_view, save}}},
      {{"ending", "unlisted"}, {"gone", {delete_data, answer}}},
      {{"ending", "save failed"}, {"in doubt", {save_later, answer}}},
      {{"in doubt", "destroy"}, {"in doubt", {tell_view, save}}},
      {{"in doubt", "unlisted"}, {"gone", {delete_data, answer}}},
      {{"in doubt", "save failed"}, {"in doubt", {save_later, answer}}},
  };
  ASSERT_TRUE(has_every_type(all_states));
  ASSERT_TRUE(has_every_type(all_events));
  for (const auto& [before, state] : all_states) {
    for (const auto& [cause, event] : all_events) {
      const Transition transition = next(state, event);
      const auto listed = expected.find({before, cause});
      EXPECT_EQ(Outcome(label_of(transition.state), transition.effects),
                listed == expected.end() ? Outcome(before, {}) : listed->second)
          << before << " + " << cause;
    }
  }
}

TEST(MemberState, AStateKeepsTheReasonOfItsEvent) {
  EXPECT_EQ(std::get<Damaged>(*next(Damaged{disk_is_full, true}, Failed{state_is_corrupt}).state).why,
            state_is_corrupt);
}

}  // namespace
}  // namespace zraft::host::members
