// SPDX-License-Identifier: Apache-2.0
//
// The state machines of a service run (service_cluster.h), and the record of what they have applied. A command is a
// number that is used once, and its answer is the same number. On a worker, it takes SimHost::command_time(). Laws:
//   I27 a write is applied at most once in a life of its group
//   I28 a write that was reported as not applied is never applied
//   I72 the answer to a write follows its effect soon
//   I73 a write that succeeds was applied, and gets its own answer, also after its group was created again
//   I88 the writes of a handle take effect in their order; only one for a term may overtake, and none of its own kind
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/sim_host.h"
#include "zraft/client/outcome.h"

namespace zraft::sim {

class Ledger final : public Machines {
 public:
  static constexpr const char* backend = "ledger";

  Ledger(World& world, bool may_block) : world_(world), may_block_(may_block) {}

  [[nodiscard]] host::Backends backends_of(SimHost& host) override;
  void on_applied(SimHost& host, const directories::CatalogueEntry& peer, const raft::Record& record,
                  const node::Outcome& outcome) override;
  // The group is about to be created. Requires: no member of an earlier one runs.
  void begin_life();

  // Returns a new number for a handle.
  [[nodiscard]] std::size_t add_handle();
  // Returns a new command. Without a handle, it may take effect in any order.
  [[nodiscard]] std::uint64_t add_write(std::optional<std::size_t> handle = {}, bool is_for_term = false);
  // `answer_limit`: the longest time between the first effect of the write and now. Nothing: any.
  void on_outcome(std::uint64_t write, const client::Outcome& outcome, std::optional<Duration> answer_limit);

  // For how long a member that has applied up to here has been behind another one.
  [[nodiscard]] Duration lag_after(raft::Index applied) const;
  [[nodiscard]] std::uint64_t writes() const { return writes_.size(); }
  [[nodiscard]] std::uint64_t applied_bytes() const { return applied_bytes_; }  // of all entries, also of repeated ones
  [[nodiscard]] std::uint64_t successes() const { return successes_; }
  void broken(const std::string& law, std::uint64_t write, const std::string& what);
  [[nodiscard]] std::vector<std::string> take_broken() { return std::exchange(broken_, {}); }

 private:
  class Machine;
  struct Write {
    std::uint64_t life = 0;  // in which it was last applied; 0: never
    raft::Index index;
    Instant applied_at;  // by the first member
    bool is_refused = false;
    std::optional<std::size_t> handle;
    bool is_for_term = false;
  };
  // The newest writes of a handle that have taken effect in this life.
  struct Newest {
    std::uint64_t for_any_leader = 0;
    std::uint64_t for_a_term = 0;
  };

  void on_effect(std::uint64_t write, raft::Index index);
  void check_order(std::uint64_t write, const Write& known);

  World& world_;
  const bool may_block_;
  std::uint64_t life_ = 0;
  std::vector<Write> writes_;  // by command
  std::vector<Newest> handles_;
  std::map<raft::Index, Instant> applied_at_;  // all entries of this life, by the first member
  std::uint64_t successes_ = 0;
  std::uint64_t applied_bytes_ = 0;
  std::vector<std::string> broken_;
};

}  // namespace zraft::sim
