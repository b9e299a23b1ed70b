// SPDX-License-Identifier: Apache-2.0
//
// Checks the members and clients of one simulated run against the *reference*: an instance of the user's state machine
// that gets each committed entry once, in a batch of its own, and is never restarted or restored. The checks:
// - A member applies the commands that the reference applies, with the same results and changes.
// - After its start and after each batch or restore, a member answers the queries like the reference at that index.
// - The reference has applied each acknowledged command, with the acknowledged result. It applies no other command,
//   except for those whose outcome is unknown.
// - A command that was proposed for a specific term is committed in no other term.
// - No member fails, no snapshot or restore fails, and no host logs a breach of the state machine's contract.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "sim/sim_host.h"
#include "zraft/client/outcome.h"
#include "zraft/session/session_machine.h"
#include "zraft/testing/simulation.h"

namespace zraft::testing {

// The name of the simulated group, and of its kind of state machine.
constexpr const char* simulated_name = "simulated";

class Referee final : public sim::Machines {
 public:
  // `directory` holds the files of the reference state machine, with which all members are compared. Requires: the
  // arguments, except `directory`, outlive this object.
  Referee(sim::World& world, const Simulation& simulation, const std::string& directory, Counts& counts);

  [[nodiscard]] host::Backends backends_of(sim::SimHost& host) override;
  void on_log_line(sim::SimHost& host, std::string_view text) override;
  // Applies newly committed entries to `reference_`, the state machine with which all members are compared. Then
  // queries each member on `host` whose applied index has changed since the last call. Call this function after each
  // event of the host, following SimHost::look().
  void look(sim::SimHost& host, sim::SimHost::RaftCheckers& checkers);
  // Called when a client has received the outcome of its command.
  void on_outcome(const Bytes& command, const client::Outcome& outcome);
  // Called when a member proposes a command that is bound to `term`. The outcome counts as unknown until
  // on_outcome_in_term(), because the member's process may end first.
  void on_proposed_in(raft::Term term, const Bytes& command);
  void on_outcome_in_term(const Bytes& command, const client::Outcome& outcome);
  // Runs the checks for the end of a run. Requires: all commands of clients have an outcome.
  void check_end();
  // While this is set, the members' state machines sometimes crash between apply() and commit().
  void set_crashing(bool is_crashing) { is_crashing_ = is_crashing; }
  // After this call, each host that starts runs the present release of the program. Before it, a host may start with
  // Simulation::earlier, unless it has already run the present release.
  void end_earlier_release() { is_earlier_over_ = true; }
  [[nodiscard]] bool runs_earlier_release(const sim::SimHost& host) const;

  // Records a failure, unless one is recorded already. The overload with a host ignores the failure if the host's
  // process has died, because all calls of a dead process fail.
  void report(const std::string& failure);
  void report(const sim::SimHost& host, const std::string& failure);
  [[nodiscard]] const std::optional<std::string>& failure() const { return failure_; }
  // Returns the last index that `reference_` has applied.
  [[nodiscard]] raft::Index last() const { return {entries_.size() - 1}; }
  // True if the member's query answers were compared with the expected ones at `index` or later, since its last start.
  [[nodiscard]] bool has_compared(raft::NodeId member, raft::Index index) const;

 private:
  class ReferenceWitness;
  class MemberWitness;
  // A compact stand-in for a byte string: its digest, and its beginning for messages.
  struct Sample {
    explicit Sample(BytesView bytes);
    friend auto operator<=>(const Sample&, const Sample&) = default;
    std::uint64_t digest;
    std::string text;  // the first bytes, escaped and in quotes
  };
  // An expected command result or query answer, as `reference_` has produced it.
  struct Right {
    Sample sample;
    // The complete bytes if they are too long for `sample`; expires when `wholes_` drops them.
    std::weak_ptr<const Bytes> whole;
  };
  struct Entry {
    std::optional<Right> result = {};  // nullopt if the entry applied no command
    std::uint64_t changes = 0;         // digest of the command's changes
    std::vector<Right> answers = {};   // the answer to each of Simulation::queries after this entry
  };
  struct Member {
    sim::Process process;
    std::optional<raft::Index> asked = {};
    std::optional<raft::Index> compared = {};
  };

  [[nodiscard]] Result<> open_reference(const std::string& directory);
  [[nodiscard]] Result<> feed(const raft::Record& record);
  void ask_reference();
  [[nodiscard]] Right keep(BytesView bytes);
  [[nodiscard]] static std::string contrast(BytesView wrong, const Right& right);
  void choose_release(sim::SimHost& host);
  void ask(sim::SimHost& host, directories::PeerKey key);
  void compare(const sim::SimHost& host, std::size_t query, const node::Reply& reply);
  [[nodiscard]] std::string story_of(const sim::SimHost& host) const;

  sim::World& world_;
  const Simulation& simulation_;
  Counts& counts_;
  Random random_;
  bool is_crashing_ = false;
  bool is_earlier_over_ = false;
  std::map<sim::HostId, bool> runs_earlier_;
  // Keeps the most recent long results and answers of `reference_` in full, oldest first, for failure messages.
  std::deque<std::shared_ptr<const Bytes>> wholes_;
  std::size_t whole_bytes_ = 0;
  std::optional<std::string> failure_;
  std::vector<Entry> entries_{1};  // the expected outcome of each log entry, by its index
  // For each pair of a command and its result: how often `reference_` has produced the pair, minus how often clients
  // have received it.
  std::map<std::pair<Sample, Sample>, std::int64_t> unclaimed_;
  std::map<Sample, std::int64_t> unknown_;         // number of unknown outcomes of each command
  std::set<std::pair<raft::Term, Sample>> bound_;  // commands that were proposed for a specific term
  Error last_refusal_;
  bool has_acknowledged_ = false;
  std::map<raft::NodeId, Member> members_;
  // For failure messages: whether each host's state machine was created after a restart or restored from a snapshot.
  std::map<sim::HostId, std::string> stories_;
  std::unique_ptr<session::SessionMachine> reference_;
};

}  // namespace zraft::testing
