// SPDX-License-Identifier: Apache-2.0
//
// Compares the members and clients of one run with the reference: an instance of the user's machine that gets each
// committed entry once, in a batch of its own, and is never restarted or restored.
// - A member applies the commands that the reference applies, with the same results and changes.
// - After its start and after each batch or restore, it answers the queries like the reference at that index.
// - Each acknowledged command is one that the reference has applied, with that result. It applies no other command,
//   except for those whose outcome is unknown.
// - A command for one term is committed in no other.
// - No member fails, no snapshot or restore fails, and no host logs a breach of the machine's contract.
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

constexpr const char* simulated_name = "simulated";  // of the group and its backend

class Referee final : public sim::Machines {
 public:
  // `directory`: of the reference. Requires: the referenced objects outlive this one.
  Referee(sim::World& world, const Simulation& simulation, const std::string& directory, Counts& counts);

  [[nodiscard]] host::Backends backends_of(sim::SimHost& host) override;
  void on_log_line(sim::SimHost& host, std::string_view text) override;
  // To be called after each event of a host, and after its SimHost::look().
  void look(sim::SimHost& host, sim::SimHost::RaftCheckers& checkers);
  // A client has received the outcome of its command.
  void on_outcome(const Bytes& command, const client::Outcome& outcome);
  // A member proposes a command for one term. Its process may end before the outcome.
  void on_proposed_in(raft::Term term, const Bytes& command);
  void on_outcome_in_term(const Bytes& command, const client::Outcome& outcome);
  // Requires: all commands of clients have an outcome.
  void check_end();
  // Instances crash between apply() and commit() while this is set.
  void set_crashing(bool is_crashing) { is_crashing_ = is_crashing; }
  // Until this call, a host that starts may run Simulation::earlier, unless it has run the present release before.
  void end_earlier_release() { is_earlier_over_ = true; }
  [[nodiscard]] bool runs_earlier_release(const sim::SimHost& host) const;

  // Keeps the first failure. That of a host is ignored if its process has died, because all its calls fail then.
  void report(const std::string& failure);
  void report(const sim::SimHost& host, const std::string& failure);
  [[nodiscard]] const std::optional<std::string>& failure() const { return failure_; }
  [[nodiscard]] raft::Index last() const { return {entries_.size() - 1}; }  // of the reference
  // Whether the member was compared at `index` or later, since its last start.
  [[nodiscard]] bool has_compared(raft::NodeId member, raft::Index index) const;

 private:
  class ReferenceWitness;
  class MemberWitness;
  // Bytes in little memory.
  struct Sample {
    explicit Sample(BytesView bytes);
    friend auto operator<=>(const Sample&, const Sample&) = default;
    std::uint64_t digest;
    std::string text;  // the beginning, in quotes
  };
  // A result or an answer of the reference.
  struct Right {
    Sample sample;
    std::weak_ptr<const Bytes> whole;  // only of long ones, as long as `wholes_` has room
  };
  struct Entry {
    std::optional<Right> result = {};  // none: no command was applied
    std::uint64_t changes = 0;         // their digest
    std::vector<Right> answers = {};   // to the queries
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
  std::deque<std::shared_ptr<const Bytes>> wholes_;  // the newest is last
  std::size_t whole_bytes_ = 0;
  std::optional<std::string> failure_;
  std::vector<Entry> entries_{1};                                // by index
  std::map<std::pair<Sample, Sample>, std::int64_t> unclaimed_;  // commands and results that no client has received
  std::map<Sample, std::int64_t> unknown_;                       // commands without a known outcome
  std::set<std::pair<raft::Term, Sample>> bound_;                // commands for one term
  Error last_refusal_;
  bool has_acknowledged_ = false;
  std::map<raft::NodeId, Member> members_;
  std::map<sim::HostId, std::string> stories_;  // how the instance at a host has reached its state
  std::unique_ptr<session::SessionMachine> reference_;
};

}  // namespace zraft::testing
