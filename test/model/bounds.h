// SPDX-License-Identifier: Apache-2.0
//
// The bounds of one search: the group, the actions that may happen to it, and how often. The text form has these words:
//
//   members=123+4>5   voters 1 to 3, the learner 4, and the learner 5 that is to be promoted
//   to=23             a membership that the operator may ask for; may be repeated. Its new members start empty
//   terms=3 length=5  the highest term, and the highest index. The group begins with the entry 1^1
//   depth=8           steps from the start; without it, the search goes on until it finds no new state
//   states=1000       the search ends after this many states, visited breadth first
//   heals_every=20    liveness, the most expensive check, runs on the first 20 states, and then on every 20th
//   leaps             a step is an action together with all messages that follow from it (leaps.h)
//   walks=100         the number of random walks, which replace the exhaustive search (walks.h); needs `depth`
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
constexpr std::size_t small_log_bytes = raft::record_header_size + 1;  // the log limit after Kind::shrink: one command
constexpr Duration base_timeout = Duration::milliseconds(400);
constexpr Duration moment = base_timeout / 2;

enum class Kind : std::uint8_t {
  // Each of the following actions has a budget: Bounds::budget limits how often it may happen.
  propose,
  propose_in_term,  // argument 0, 1 or 2: for the term before the leader's, the leader's own term, or the next
  propose_two,      // two commands in one input
  read,             // a linearizable read; uses the leader's lease if leases are on
  change,           // change the membership to one of Bounds::changes
  transfer,         // transfer the leadership to the given member; with 0, the leader chooses
  announce,
  long_query,  // a Tick for a leader whose state machine is busy with a long query
  snapshot,    // save a snapshot; with Bounds::has_early_snapshots, it ends `argument` entries before the applied one
  free_log,
  drop_old,  // the core may no longer read entries that a snapshot covers from the disk
  crash,     // crash and restart
  shorten,   // restart with half the election timeout
  shrink,    // restart with a log limit of one command. Snapshots are then written when the core requests them
  lose,      // restart without the last entry; the member knows of the loss
  restore,   // restart from the disk that `copy` saved; the member knows it, unless Bounds::is_loss_unnoticed
  wipe,      // rejoin with the same id and an empty disk; argument 1 also sets the shortest election timeout
  replace,   // argument 24: the new member 4 replaces member 2. Member 2 may keep running, or return at any time
  hang,      // the state machine applies nothing more until the next start
  pass,      // all clocks advance by `moment`
  wait,      // one member's clock advances by an election timeout, without a Tick. Only a leader uses up budget
  wake,
  hear,  // the member learns that the hosts of all members are alive (raft::Heard)
  gone,  // the member gets the hint that its leader is gone, whether that is true or not
  look,  // the member asks the voters for a leader, if it has had none since its start
  // The following actions have no budget.
  deliver,
  tick,
  timeout,  // a leader finds no quorum; any other member's election timer expires
  written,
  install,   // install the snapshot that the member is fetching
  read_old,  // the disk answers the oldest ReadOldLog; with argument 1, the read fails
  copy,      // save a copy of the disk for `restore`; only in scripts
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
// The argument of Kind::replace has two decimal digits: the id of the lost member, and the id of its successor.
[[nodiscard]] constexpr std::uint32_t lost_in(std::uint32_t form) { return form / 10; }
[[nodiscard]] constexpr std::uint32_t successor_in(std::uint32_t form) { return form % 10; }

enum class Clocks : std::uint8_t {
  // The election timers of followers have always expired, and all pre-votes are granted at once. Timers and pre-votes
  // only delay elections, and a refusal that they cause is like a lost message. So this mode allows every election that
  // real timers and pre-votes would allow.
  lapsed,
  // Each member's clock advances when the search chooses, independently of the other clocks.
  own,
  // All clocks advance together, each at its own speed. Leases and quiescence need this.
  common,
};

using Budget = std::array<std::uint8_t, 27>;  // indexed by Kind; has unused elements for new actions
static_assert(budgets <= Budget().size());

struct Bounds {
  std::string text;
  std::uint8_t members = 0;  // the number of members; their ids begin at 1
  raft::Membership first;
  std::vector<raft::Membership> changes;
  std::uint64_t terms = 2;
  std::uint64_t length = length_max;
  std::uint64_t attempts = 2;  // how many requests for a read index or a repair each member may make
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
  bool has_quiescence = false;          // needs Clocks::common
  bool has_heartbeat_interval = false;  // heartbeats every half election timeout; if false, at each Tick
  bool sends_entries_singly = false;
  bool keeps_old_messages = false;    // turns off Search::drop_old_messages()
  bool is_loss_unnoticed = false;     // after `restore`, the member does not know that its disk is old
  bool has_machines_on_disk = false;  // state machines keep what they have applied across a restart
  bool has_announcements = false;     // a leader announces each commit
  bool has_old_log = false;           // the disks keep the entries that a snapshot covers
  bool retains_log = false;           // the log in memory keeps entries that a snapshot covers, until `free_log`
  bool has_narrow_window = false;     // a leader has at most one Append in flight to each member
  bool has_early_snapshots = false;   // snapshots may end at any applied entry, even inside a record

  [[nodiscard]] bool allows(Kind kind) const { return budget[static_cast<std::size_t>(kind)] > 0; }
  [[nodiscard]] bool has_snapshots() const { return allows(Kind::snapshot) || allows(Kind::shrink); }
  // True if a rule may read how fast the state machines apply entries (raft::Pace). If false, the key of a state leaves
  // those fields out.
  [[nodiscard]] bool needs_pace() const;
  [[nodiscard]] bool needs_long_times() const;  // true if a rule may measure more than two election timeouts
  // The number of different arguments with which the search tries an action of this kind.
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
// Splits `text` at each `at`. A comma that is followed by a space is part of a message's text, and does not split.
[[nodiscard]] std::vector<std::string> split(std::string_view text, char at);

}  // namespace zraft::model
