// SPDX-License-Identifier: Apache-2.0
//
// The bounds of one search: the group, what may happen to it, and how often. They are written as words:
//
//   members=123+4>5   voters 1 to 3, the learner 4, and the learner 5 that is to be promoted
//   to=23             a membership that the operator may ask for; may be repeated. Its new members start empty
//   terms=3 length=5  the highest term, and the highest index. The group begins with the entry 1^1
//   depth=8           steps from the start; without it, the search goes on until it finds no new state
//   propose=2 crash=1 ...   how often an action may happen; see Kind
//   clocks=lapsed|own|common   see Clocks
//   timeouts=2,1,1 speeds=1,2,2 priorities=1,2,0   for each member; timeouts in multiples of base_timeout
//   slow_disks leases quiescence heartbeats singly old_messages unnoticed machines_on_disk announcements old_log
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "zraft/raft/core.h"

namespace zraft::model {

constexpr std::size_t members_max = 5;
constexpr std::size_t length_max = 15;
constexpr std::size_t terms_max = 7;
constexpr std::size_t reads_max = 3;
constexpr Duration base_timeout = Duration::milliseconds(400);
constexpr Duration moment = base_timeout / 2;

enum class Kind : std::uint8_t {
  // Each of these has a budget.
  propose,
  read,
  change,    // to one of Bounds::changes
  transfer,  // to a member, or to 0: the best one
  snapshot,
  crash,    // and start again
  shorten,  // start again with half the election timeout
  lose,     // start again without the last entry, and know it
  restore,  // start again from the disk that `copy` has saved, and know it, unless Bounds::is_loss_unnoticed
  wipe,     // start again with the same id and an empty disk, as a member that joins and has lost entries
  hang,     // the state machine applies nothing more until the next start
  pass,     // a moment, on all clocks
  wait,     // an election timeout, on the clock of one member, without a Tick. Only a leader needs a budget
  wake,
  // These have none.
  deliver,
  tick,
  timeout,  // a leader finds no quorum; any other member's election timer expires
  written,
  install,   // the snapshot that the member fetches
  read_old,  // the disk answers the oldest ReadOldLog; 1: it fails
  copy,      // only in scripts
};
constexpr std::size_t budgets = static_cast<std::size_t>(Kind::deliver);
constexpr std::array<std::string_view, 21> kind_names = {
    "propose", "read", "change", "transfer", "snapshot", "crash",   "shorten", "lose",    "restore",  "wipe", "hang",
    "pass",    "wait", "wake",   "deliver",  "tick",     "timeout", "written", "install", "read_old", "copy"};

enum class Clocks : std::uint8_t {
  // The timers of followers have always expired, and all pre-votes are granted at once. Both rules only hold members
  // back, and a refusal that they cause is like a lost message. So this allows every election that they would allow.
  lapsed,
  // Each member's clock advances when the search chooses, whatever the others show.
  own,
  // All clocks advance together, each at its own speed. Leases and quiescence need this.
  common,
};

struct Bounds {
  std::string text;
  std::uint8_t members = 0;  // their ids begin at 1
  raft::Membership first;
  std::vector<raft::Membership> changes;
  std::uint64_t terms = 2;
  std::uint64_t length = length_max;
  std::uint64_t attempts = 2;  // requests for a read index or a repair, of each member
  std::uint64_t depth = UINT64_MAX;
  std::array<std::uint8_t, budgets> budget{};
  Clocks clocks = Clocks::lapsed;
  std::array<std::int64_t, members_max> timeouts{1, 1, 1, 1, 1};
  std::array<std::int64_t, members_max> speeds{1, 1, 1, 1, 1};
  std::array<std::int64_t, members_max> priorities{1, 1, 1, 1, 1};
  bool has_slow_disks = false;  // writes complete when the search chooses, and not at once
  bool has_leases = false;
  bool has_quiescence = false;
  bool has_heartbeat_interval = false;  // otherwise each Tick of a leader sends heartbeats
  bool sends_entries_singly = false;
  bool keeps_old_messages = false;  // see Search::drop_old_messages
  bool is_loss_unnoticed = false;
  bool has_machines_on_disk = false;  // they keep what they have applied across a restart
  bool has_announcements = false;     // a leader announces each commit
  bool has_old_log = false;           // the disks keep the entries that a snapshot covers

  [[nodiscard]] bool allows(Kind kind) const { return budget[static_cast<std::size_t>(kind)] > 0; }
  // False if no rule that reads these parts of a core can apply. The key of a state then leaves them out.
  [[nodiscard]] bool needs_pace() const;
  [[nodiscard]] bool needs_long_times() const;  // more than two election timeouts
};

// Errors: bad_request.
[[nodiscard]] Result<Bounds> parse_bounds(std::string_view text);
[[nodiscard]] std::vector<std::string> split(std::string_view text, char at);

}  // namespace zraft::model
