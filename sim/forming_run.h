// SPDX-License-Identifier: Apache-2.0
//
// A simulation run in which the faults and the writes begin before the group exists (host/forming/forming.h). Each host
// runs a program that calls ensure_group() at every start. Hosts start late, crash and lose their disks. A run may add:
// - An operator creates or imports the group at the same time and dies half way, or moves a member.
// - A voter dies permanently while spare nodes exist.
// - A node starts a few times without its volume, and then the volume returns.
// - A second machine, the twin, runs with the settings of a node.
// - The settings spell the addresses differently at each start.
// - The group is idle for a long time.
// - The group grows from one member, and that member's node then reverts to a disk image from before the growth.
//
//   I85  No acknowledged write is missing at the end, and only one group ever commits a command.
//   I86  Once the faults end, the group gets a leader and all its members without an operator. A spare has replaced a
//        dead voter, and the number of voters is unchanged. The exception is an unused group in which a failed creation
//        has left members behind, or has deleted a member after a vote. The operator only mounts the right volume, or
//        moves away the data of a removed member. A group of two may stay without a leader if one voter has lost its
//        disk and the other has restarted.
//   I87  At the end, no host has a member of another group, or is still forming a group. No node is listed twice, and
//        the twin has no member.
//   I91  A member that runs from an old image of the only voter stops once the faults end, even if the group is idle.
//        Only the writes made while it runs may be lost.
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
  // An operation that a simulated operator runs concurrently, while the hosts form the group.
  Rival rival = Rival::none;
  Duration rival_timeout;
  Duration rival_lifetime;  // the operator's process ends after this time
  Duration start_spread;
  Duration wipe_every;  // 0 means never, here and in the next five fields
  Duration unmount_every;
  Duration idle_every;
  Duration hang_at;  // when the host of the last initial member is paused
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
