// SPDX-License-Identifier: Apache-2.0
//
// Tests your state machine in zraft's simulator. Link zraft::testing. Real hosts and clients run on one thread, in
// virtual time, through crashes, power failures, partitions, snapshots and changes of members. One more instance of the
// machine, the reference, gets each committed command once and has no faults. All members must agree with it.
//
//   auto counts = simulate({.factory = [] { return std::make_unique<Counter>(); },
//                           .command = [](Random& random) { return std::to_string(random.below(10)); },
//                           .queries = {"sum"}});
//   if (!counts) std::cerr << counts.error().text;   // seed 3: after index 57, n2 answers the query "sum" with ...
//
// docs/testing.md lists what is checked, and what cannot be simulated.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/base/random.h"
#include "zraft/base/result.h"
#include "zraft/host/options.h"

namespace zraft::testing {

// The release of your program that the members run before the present one.
struct EarlierProgram {
  host::Factory factory = {};                         // of its state machine
  std::function<Bytes(Random& random)> command = {};  // draws a command that this release knows
  std::uint32_t program_version = 0;                  // see Options::program_version
};

// What simulate() runs.
struct Simulation {
  host::Factory factory = {};  // of a StateMachine or a DiskStateMachine; MachinePlace::directory is a real one
  // Draws a command. It must use no other source of random numbers. One command in four is sent as ephemeral.
  std::function<Bytes(Random& random)> command = {};
  // The comparison: after the same entry of the log, all instances must give the same answers to these queries.
  // Together they should show the whole state. They are asked after every entry, so keep the state small.
  std::vector<Bytes> queries = {};

  std::uint64_t first_seed = 1;  // a seed determines a whole run
  std::uint64_t seeds = 10;      // number of runs
  std::uint64_t commands = 300;  // in each run
  std::size_t members = 3;       // at the start of a run, 1 to 7
  // Where the temporary directory for the files of the machines is created. Empty: $TMPDIR, or /tmp.
  std::string directory = {};
  std::function<void(std::string_view line)> trace = {};  // gets each fault, log line and command; may be null

  std::uint32_t program_version = 0;  // see Options::program_version; the group is upgraded to it
  // Tests a rolling update. While the faults last, the members change one by one from this release to the present one,
  // which the reference runs all the time. Both must give the same results and answers, and read each other's
  // snapshots. Then the group is upgraded, and gets commands from `command`.
  std::optional<EarlierProgram> earlier = {};
  // Returns the context with which your program would propose this command (Command::context), or null. The
  // reference gets it, so a context that leads to another result than the command is found. May be null.
  std::function<std::shared_ptr<void>(BytesView command)> context = {};
  // Draws a command that only a leader proposes, as with LocalMember::propose_in_term(). The member acts on a view that
  // may be outdated by then, and gets the `context` too. These commands add to `commands`. May be null.
  std::function<Bytes(Random& random)> leader_command = {};
};

// What has happened in all runs together.
struct Counts {
  std::uint64_t acknowledged = 0;    // commands whose result has reached the client
  std::uint64_t refused = 0;         // commands that were not applied, for example because of admit()
  std::uint64_t comparisons = 0;     // of a member's answer to a query with that of the reference
  std::uint64_t crashes = 0;         // of a process
  std::uint64_t lost_commits = 0;    // crashes between apply() and commit()
  std::uint64_t power_failures = 0;  // crashes that lose the unsynced writes of zraft
  std::uint64_t partitions = 0;      // of the network
  std::uint64_t snapshots = 0;       // that were written
  std::uint64_t late_snapshots = 0;  // those of them whose task ran after further commands
  std::uint64_t restores = 0;        // from a snapshot
  std::uint64_t new_members = 0;     // that have joined the group
  std::uint64_t updates = 0;         // of a host from Simulation::earlier to the present release
  std::uint64_t in_term = 0;         // commands of Simulation::leader_command that were applied
  std::uint64_t after_term = 0;      // those that were refused, because their leadership had ended
  friend bool operator==(const Counts&, const Counts&) = default;
};

// Returns the counts as a line of text.
[[nodiscard]] std::string describe(const Counts& counts);

// Runs all seeds, and stops at the first that fails. Errors: corrupt (a seed has failed: the text begins with
// "seed N: ", and says what went wrong and how to repeat it), bad_request (an invalid field), io (no directory).
[[nodiscard]] Result<Counts> simulate(const Simulation& simulation);

}  // namespace zraft::testing
