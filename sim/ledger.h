// SPDX-License-Identifier: Apache-2.0
//
// The state machines of a service run (service_cluster.h), and the record of what they have applied. A command is a
// unique number, and its result is the same number. On a worker, applying it takes SimHost::command_time(). A "life" is
// one incarnation of the group, from its creation to its destruction. The invariants:
//   I27 a write is applied at most once in each life of its group
//   I28 a write that was reported as not applied is never applied
//   I72 a write is answered soon after it is applied
//   I73 a write that succeeds was applied, and gets its own answer, even after its group was created again
//   I88 the writes of a handle (LocalMember) take effect in order. The exception: a write that is bound to a term may
//       overtake writes that are not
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
  // Call this before each creation of the group. Requires: no member of an earlier incarnation of the group runs.
  void begin_life();

  // Registers a LocalMember, and returns the number that identifies it in add_write().
  [[nodiscard]] std::size_t add_handle();
  // Registers a write, and returns its unique number. `handle` is a number from add_handle(): the writes of that
  // LocalMember must take effect in order. Without `handle`, the write may take effect in any order.
  [[nodiscard]] std::uint64_t add_write(std::optional<std::size_t> handle = {}, bool is_for_term = false);
  // Checks the outcome of `write`. If `answer_limit` is set, at most that time may have passed since the write was
  // first applied.
  void on_outcome(std::uint64_t write, const client::Outcome& outcome, std::optional<Duration> answer_limit);

  // Returns the time since the entry after `applied` was first applied on any member, or 0 if no member has applied it.
  [[nodiscard]] Duration lag_after(raft::Index applied) const;
  [[nodiscard]] std::uint64_t writes() const { return writes_.size(); }
  // The size of all applied entries, including repeated writes.
  [[nodiscard]] std::uint64_t applied_bytes() const { return applied_bytes_; }
  [[nodiscard]] std::uint64_t successes() const { return successes_; }
  void broken(const std::string& law, std::uint64_t write, const std::string& what);
  [[nodiscard]] std::vector<std::string> take_broken() { return std::exchange(broken_, {}); }

 private:
  class Machine;
  struct Write {
    std::uint64_t life = 0;  // the incarnation of the group that last applied the write; 0 if none has
    raft::Index index;
    Instant applied_at;  // when the first member applied the write
    bool is_refused = false;
    std::optional<std::size_t> handle;
    bool is_for_term = false;
  };
  // The numbers of one LocalMember's latest applied writes since the group was last created. Writes that are valid only
  // in a given term are tracked separately. check_order() uses these numbers to detect reordering.
  struct Newest {
    std::uint64_t for_any_leader = 0;
    std::uint64_t for_a_term = 0;
  };

  void on_effect(std::uint64_t write, raft::Index index);
  void check_order(std::uint64_t write, const Write& known);

  World& world_;
  const bool may_block_;
  std::uint64_t life_ = 0;
  std::vector<Write> writes_;  // indexed by the number of the write
  std::vector<Newest> handles_;
  std::map<raft::Index, Instant> applied_at_;  // when each entry of the current incarnation was first applied
  std::uint64_t successes_ = 0;
  std::uint64_t applied_bytes_ = 0;
  std::vector<std::string> broken_;
};

}  // namespace zraft::sim
