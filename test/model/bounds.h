// SPDX-License-Identifier: Apache-2.0
//
// The bounds of one search: the group, what may happen to it, and how often. They are written as words:
//
//   members=123+4>5   voters 1 to 3, the learner 4, and the learner 5 that is to be promoted
//   to=23             a membership that the operator may ask for; may be repeated. Its new members start empty
//   terms=3 length=5  the highest term, and the highest index. The group begins with the entry 1^1
//   depth=8           steps from the start; without it, the search goes on until it finds no new state
//   states=1000       the search ends after so many states, nearest first
//   heals_every=20    liveness, which costs the most, is checked from the first 20 states, and then from every 20th
//   leaps             see leaps.h
//   walks=100         see walks.h; needs `depth`
//   founder           only member 1 begins with a log
//   propose=2 crash=1 ...   how often an action may happen; see Kind
//   clocks=lapsed|own|common   see Clocks
//   timeouts=2,1,1 speeds=1,2,2 priorities=1,2,0   for each member; timeouts in multiples of base_timeout
//   message_bytes=4096,1,4096   for each member; with 1, it sends each entry alone, also from a larger record
//   slow_disks leases ...   see `switches`
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "zraft/raft/core.h"

namespace zraft::model {

constexpr std::size_t members_max = 5;
constexpr std::size_t length_max = 15;
constexpr std::size_t terms_max = 7;
constexpr std::size_t reads_max = 3;
constexpr std::size_t small_log_bytes = raft::record_header_size + 1;  // see Kind::shrink
constexpr Duration base_timeout = Duration::milliseconds(400);
constexpr Duration moment = base_timeout / 2;

enum class Kind : std::uint8_t {
  // Each of these has a budget.
  propose,
  propose_in_term,  // 0, 1, 2: the term before the leader's, its own, or the next
  propose_two,      // in one input
  read,             // by the lease, if there is one
  change,           // to one of Bounds::changes
  transfer,         // to a member, or to 0: the best one
  announce,
  long_query,  // a Tick of a leader whose state machine is busy with one
  snapshot,    // with Bounds::has_early_snapshots: so many entries before the last applied one
  free_log,
  drop_old,  // the disk may not be asked for old entries any more
  crash,     // and start again
  shorten,   // start again with half the election timeout
  shrink,    // start again with room for one command in the log. Snapshots are then written when the core asks
  lose,      // start again without the last entry, and know it
  restore,   // start again from the disk that `copy` has saved, and know it, unless Bounds::is_loss_unnoticed
  wipe,      // join again with the same id and an empty disk; 1: and with the shortest election timeout
  replace,   // 24: the new member 4 takes the place of 2. The directory of 2 may run on, or return at any time
  hang,      // the state machine applies nothing more until the next start
  pass,      // a moment, on all clocks
  wait,      // an election timeout, on the clock of one member, without a Tick. Only a leader needs a budget
  wake,
  hear,  // the hosts of all members
  gone,  // the hint that its leader is gone, whether that is true or not
  look,  // for a leader, if it has had none since its start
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
constexpr auto kind_names = std::to_array<std::string_view>(
    {"propose",  "propose_in_term", "propose_two", "read",    "change",  "transfer", "announce", "long_query",
     "snapshot", "free_log",        "drop_old",    "crash",   "shorten", "shrink",   "lose",     "restore",
     "wipe",     "replace",         "hang",        "pass",    "wait",    "wake",     "hear",     "gone",
     "look",     "deliver",         "tick",        "timeout", "written", "install",  "read_old", "copy"});
static_assert(kind_names.size() == static_cast<std::size_t>(Kind::copy) + 1, "each action needs its name");

[[nodiscard]] constexpr bool needs_leader(Kind kind) { return kind <= Kind::long_query && kind != Kind::read; }
[[nodiscard]] constexpr bool changes_members(Kind kind) { return kind == Kind::change || kind == Kind::replace; }
[[nodiscard]] constexpr bool loses_data(Kind kind) { return Kind::lose <= kind && kind <= Kind::wipe; }
// The two ids in a form of Kind::replace.
[[nodiscard]] constexpr std::uint32_t lost_in(std::uint32_t form) { return form / 10; }
[[nodiscard]] constexpr std::uint32_t successor_in(std::uint32_t form) { return form % 10; }

enum class Clocks : std::uint8_t {
  // The timers of followers have always expired, and all pre-votes are granted at once. Both rules only hold members
  // back, and a refusal that they cause is like a lost message. So this allows every election that they would allow.
  lapsed,
  // Each member's clock advances when the search chooses, whatever the others show.
  own,
  // All clocks advance together, each at its own speed. Leases and quiescence need this.
  common,
};

using Budget = std::array<std::uint8_t, 27>;  // by Kind, with room for more
static_assert(budgets <= Budget().size());

struct Bounds {
  std::string text;
  std::uint8_t members = 0;  // their ids begin at 1
  raft::Membership first;
  std::vector<raft::Membership> changes;
  std::uint64_t terms = 2;
  std::uint64_t length = length_max;
  std::uint64_t attempts = 2;  // requests for a read index or a repair, of each member
  std::uint64_t depth = UINT64_MAX;
  std::uint64_t states = UINT64_MAX;
  std::uint64_t heals_every = 1;
  std::uint64_t walks = 0;
  bool leaps = false;
  bool has_founder = false;
  Budget budget{};
  Clocks clocks = Clocks::lapsed;
  std::array<std::int64_t, members_max> timeouts{1, 1, 1, 1, 1};
  std::array<std::int64_t, members_max> speeds{1, 1, 1, 1, 1};
  std::array<std::int64_t, members_max> priorities{1, 1, 1, 1, 1};
  std::array<std::int64_t, members_max> message_bytes{4096, 4096, 4096, 4096, 4096};
  bool has_slow_disks = false;          // writes complete when the search chooses, and not at once
  bool has_leases = false;              // needs Clocks::common
  bool has_quiescence = false;          // the same
  bool has_heartbeat_interval = false;  // half the election timeout; otherwise each Tick sends heartbeats
  bool sends_entries_singly = false;
  bool keeps_old_messages = false;    // see Search::drop_old_messages
  bool is_loss_unnoticed = false;     // after `restore`
  bool has_machines_on_disk = false;  // they keep what they have applied across a restart
  bool has_announcements = false;     // a leader announces each commit
  bool has_old_log = false;           // the disks keep the entries that a snapshot covers
  bool retains_log = false;           // so does the memory, until `free_log`
  bool has_narrow_window = false;     // of one message
  bool has_early_snapshots = false;   // they end at any applied entry, also inside a record

  [[nodiscard]] bool allows(Kind kind) const { return budget[static_cast<std::size_t>(kind)] > 0; }
  [[nodiscard]] bool has_snapshots() const { return allows(Kind::snapshot) || allows(Kind::shrink); }
  // False if no rule that reads these parts of a core can apply. The key of a state then leaves them out.
  [[nodiscard]] bool needs_pace() const;
  [[nodiscard]] bool needs_long_times() const;  // more than two election timeouts
  // The number of forms in which the search tries an action.
  [[nodiscard]] std::size_t forms_of(Kind kind) const;
};

constexpr auto switches = std::to_array<std::pair<std::string_view, bool Bounds::*>>({
    {"slow_disks", &Bounds::has_slow_disks},
    {"leases", &Bounds::has_leases},
    {"quiescence", &Bounds::has_quiescence},
    {"heartbeats", &Bounds::has_heartbeat_interval},
    {"singly", &Bounds::sends_entries_singly},
    {"old_messages", &Bounds::keeps_old_messages},
    {"unnoticed", &Bounds::is_loss_unnoticed},
    {"machines_on_disk", &Bounds::has_machines_on_disk},
    {"announcements", &Bounds::has_announcements},
    {"old_log", &Bounds::has_old_log},
    {"retained", &Bounds::retains_log},
    {"narrow", &Bounds::has_narrow_window},
    {"early_snapshots", &Bounds::has_early_snapshots},
});

// Errors: bad_request.
[[nodiscard]] Result<Bounds> parse_bounds(std::string_view text);
// A comma before a space belongs to the text of a message, and separates nothing.
[[nodiscard]] std::vector<std::string> split(std::string_view text, char at);

}  // namespace zraft::model
