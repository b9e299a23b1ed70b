// SPDX-License-Identifier: Apache-2.0
//
// See member_state.h. Each overload of on() is one transition.
#include "zraft/host/members/member_state.h"

#include <concepts>

namespace zraft::host::members {
namespace {

using enum Effect;

template <class Type>
concept IsActive = std::same_as<Type, Running> || std::same_as<Type, Damaged>;

Transition on(const auto& state, const auto& /*late*/) { return {state}; }

Transition on(const Creating&, const Ready&) { return {Running{}, {log_creation, run, answer}}; }
Transition on(const Creating&, const Failed&) { return {std::nullopt, {answer}}; }
// After a failed save, the catalogue on the disk may or may not list the new member. So the member's log is kept until
// the catalogue is saved without the member, or until the host restarts and reads the catalogue.
Transition on(const Creating&, const SaveFailed&) { return {Ending{true}, {unlist, save_later, answer}}; }

Transition on(const Loading&, const Ready&) { return {Running{}, {run}}; }
Transition on(const Loading&, const Failed& event) { return {Damaged{event.why}, {report_failure, repair, tell_view}}; }

// A state machine can fail while the log still works, for example if the disk of its database is full. If the failure
// is transient, the member later starts again from its log, as after a restart of the process.
Transition on(const Running& state, const Failed& event) {
  return {state, {report_failure, is_transient(event.why.code) ? release_log : drop_fetch}};
}
Transition on(const Running&, const LogReleased& event) { return {Damaged{event.why}, {stop, repair, tell_view}}; }

Transition on(const Damaged& state, const RetryIsDue&) {
  return state.is_restarting ? Transition{state} : Transition{Damaged{state.why, true}, {prepare}};
}
Transition on(const Damaged& state, const Ready& event) {
  return state.is_restarting ? on(Loading{}, event) : Transition{state};
}
Transition on(const Damaged& state, const Failed& event) {
  return state.is_restarting ? on(Loading{}, event) : Transition{state};
}

Transition on(const IsActive auto&, const Remove&) { return {Removed{}, {keep_log, stop, tell_view, list_as_removed}}; }
Transition on(const IsActive auto&, const Destroy&) { return {Ending{}, {stop, unlist, tell_view, save}}; }
Transition on(const Removed&, const Destroy&) { return {Ending{}, {unlist, tell_view, save}}; }

// The member leaves the catalogue first and the log second. With the other order, a crash in between would leave a
// catalogue that names a group without a log, and the next start would fail.
Transition on(const Ending&, const Unlisted&) { return {std::nullopt, {delete_data, answer}}; }
Transition on(const Ending&, const SaveFailed&) { return {Ending{true}, {save_later, answer}}; }
Transition on(const Ending& state, const Destroy&) { return {state, {tell_view, save}}; }

}  // namespace

Transition next(const State& state, const Event& event) {
  return std::visit([](const auto& now, const auto& what) { return on(now, what); }, state, event);
}

}  // namespace zraft::host::members
