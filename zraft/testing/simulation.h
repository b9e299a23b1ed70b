// SPDX-License-Identifier: Apache-2.0
//
// Tests your state machine in zraft's simulator. Link zraft::testing. Real hosts and clients run on one thread, in
// virtual time, through crashes, power failures, partitions, snapshots and membership changes. An extra instance of the
// machine, called the reference, gets each committed command once and suffers no faults. All members must agree with
// the reference.
//
//   auto counts = simulate({.factory = [] { return std::make_unique<Counter>(); },
//                           .command = [](Random& random) { return std::to_string(random.below(10)); },
//                           .queries = {"sum"}});
//   if (!counts) std::cerr << counts.error().text;   // seed 3: after index 57, n2 answers the query "sum" with ...
//
// docs/simulation.md is the guide, and lists what cannot be simulated. A run fails in these cases:
// - A member computes, or a client receives, another result than the reference for the same command.
// - A member and the reference answer a query differently at the same index.
// - An acknowledged command is never applied, or is applied more than once.
// - A function of the machine fails or throws, or a member refuses to run. Only admit() may refuse a command.
// - A host logs that the machine has broken a rule of its interface.
// - A command of Simulation::leader_command is committed in another term than the one for which it was proposed.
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

// The previous release of your program, which the members run before a rolling update.
struct EarlierProgram {
  host::Factory factory = {};                         // creates that release's state machine
  std::function<Bytes(Random& random)> command = {};  // draws a command that this release knows
  std::uint32_t program_version = 0;                  // see Options::program_version
};

// What simulate() runs.
struct Simulation {
  // Creates a StateMachine or a DiskStateMachine. MachinePlace::directory is a directory on the real disk.
  host::Factory factory = {};
  // Generates a random command, using `random` as its only source of randomness. The simulator sends one command in
  // four as ephemeral.
  std::function<Bytes(Random& random)> command = {};
  // The queries that compare the instances: after the same log entry, all instances must give the same answers.
  // Together the queries should cover the whole state. They run after every entry, so keep the state small.
  std::vector<Bytes> queries = {};

  std::uint64_t first_seed = 1;  // a seed determines a whole run
  std::uint64_t seeds = 10;      // number of runs
  std::uint64_t commands = 300;  // in each run
  std::size_t members = 3;       // at the start of a run, 1 to 7
  // Where the temporary directory for the files of the machines is created. Empty: $TMPDIR, or /tmp.
  std::string directory = {};
  std::function<void(std::string_view line)> trace = {};  // gets each fault, log line and command; may be null

  std::uint32_t program_version = 0;  // see Options::program_version; the group is upgraded to it
  // If set, tests a rolling update: while faults are injected, the members switch one by one from the earlier release
  // to the present one. Both releases must give the same results and answers, and read each other's snapshots. Members
  // are always compared with the present release. Afterwards the group is upgraded, and gets commands from `command`.
  std::optional<EarlierProgram> earlier = {};
  // Returns the context with which your program would propose this command (Command::context), or null. The simulator
  // applies the command with and without the context, to detect a context that changes the result. May be unset.
  std::function<std::shared_ptr<void>(BytesView command)> context = {};
  // Generates a command that only a leader proposes, as with LocalMember::propose_in_term(). The proposing member may
  // no longer be the leader, and attaches the result of `context` to the command. These commands do not count towards
  // `commands`. May be null.
  std::function<Bytes(Random& random)> leader_command = {};
};

// What has happened in all runs together.
struct Counts {
  std::uint64_t acknowledged = 0;    // commands whose result has reached the client
  std::uint64_t refused = 0;         // commands that were not applied, for example because of admit()
  std::uint64_t comparisons = 0;     // answers of members that were compared with the reference's answer
  std::uint64_t crashes = 0;         // of a process
  std::uint64_t lost_commits = 0;    // crashes between apply() and commit()
  std::uint64_t power_failures = 0;  // crashes that lose the unsynced writes of zraft
  std::uint64_t partitions = 0;      // of the network
  std::uint64_t snapshots = 0;       // that were written
  std::uint64_t late_snapshots = 0;  // snapshots whose task ran after further commands were applied
  std::uint64_t restores = 0;        // from a snapshot
  std::uint64_t new_members = 0;     // that have joined the group
  std::uint64_t updates = 0;         // hosts that switched from Simulation::earlier to the present release
  std::uint64_t in_term = 0;         // commands of Simulation::leader_command that were applied
  std::uint64_t after_term = 0;      // leader commands that were refused because the leadership had ended
  friend bool operator==(const Counts&, const Counts&) = default;
};

// Returns the counts as a line of text.
[[nodiscard]] std::string describe(const Counts& counts);

// Runs all seeds, and stops at the first that fails. Errors: corrupt (a seed has failed: the text begins with
// "seed N: ", and says what went wrong and how to repeat it), bad_request (an invalid field), io (no directory).
[[nodiscard]] Result<Counts> simulate(const Simulation& simulation);

}  // namespace zraft::testing
