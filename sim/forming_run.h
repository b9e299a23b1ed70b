// SPDX-License-Identifier: Apache-2.0
//
// A run in which the faults and the writes begin before the group does (host/forming/forming.h). Each host runs a
// program that calls ensure_group() at every start. Hosts start late, crash and lose their disks. An operator may
// create or import the group at the same time and die half way, or move a member. A voter may die for good, beside
// spares. A volume may miss some starts and return, a second machine may run with the settings of a node, the
// settings may spell the addresses differently at each start, and the group may be idle for long. Or the group grows
// from one member, whose node then goes back to an image of that time.
//
//   I85  No acknowledged write is missing at the end, and only one group ever commits a command.
//   I86  Without faults and without an operator, the group gets a leader and all its members. A spare has replaced a
//        dead voter, and the number of voters is as it was. The exception is an unused group in which a failed
//        creation has left members behind, or has undone one after a vote. The operator only mounts the right volume,
//        or moves away the data of a removed member. A group of two may wait if its other voter has restarted.
//   I87  Then no host has a member of another group, or still forms one. No node is listed twice, and no twin has a
//        member.
//   I91  An old image of the only voter stops without faults, also if the group is idle. Only the writes while it runs
//        may be lost.
#pragma once

#include <cstdint>
#include <string>

#include "sim/nemesis.h"
#include "sim/run_result.h"

namespace zraft::sim {

struct FormingPlan {
  enum class Rival : std::uint8_t { none, creation, import };

  std::uint64_t seed = 0;
  std::size_t members = 3;
  std::size_t spares = 0;
  std::size_t shards = 1;
  bool founds_with_majority = false;
  bool has_twin = false;
  bool has_image = false;
  bool edits_settings = false;
  Rival rival = Rival::none;  // what the operator does at the beginning
  Duration rival_patience;
  Duration rival_life;  // then the operator's process ends
  Duration start_spread;
  Duration wipe_every;  // 0: never; the same for the next five
  Duration unmount_every;
  Duration idle_every;
  Duration hang_at;  // of one of the first members
  Duration move_at;
  Duration death_at;
  Duration length;
  FaultPlan faults;
};

[[nodiscard]] FormingPlan draw_forming_plan(std::uint64_t seed);
[[nodiscard]] std::string describe(const FormingPlan& plan);
// `narrator` may be empty.
[[nodiscard]] RunResult run_forming(const FormingPlan& plan, World::Narrator narrator);

}  // namespace zraft::sim
