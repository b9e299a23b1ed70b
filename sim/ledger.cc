// SPDX-License-Identifier: Apache-2.0
//
// See ledger.h. The state machines have no state of their own, because RaftChecker compares the entries that they get.
#include "sim/ledger.h"

#include <algorithm>
#include <array>
#include <memory>

namespace zraft::sim {

namespace {

// The errors with which a write may end when its group has no leader, too much to do, or no members.
constexpr std::array refusals = {Code::timeout, Code::all_failed, Code::busy,      Code::loading,
                                 Code::stopped, Code::not_found,  Code::not_leader};

}  // namespace

class Ledger::Machine final : public node::StateMachine {
 public:
  Machine(Ledger& ledger, SimHost& host) : ledger_(ledger), host_(host) {}

 private:
  node::Applied apply(const node::Command& command) override {
    ledger_.world_.spend_on_worker(host_.command_time());
    const Bytes data(command.data.substr(0, command.data.find(' ')));
    ledger_.on_effect(std::stoull(data), command.index);
    return {.result = data};
  }
  [[nodiscard]] Result<node::Queried> query(BytesView /*query*/) const override { return node::Queried{}; }
  Result<node::SnapshotTask> snapshot() override { return node::snapshot_of("ledger"); }
  Result<> restore(node::SnapshotReader& /*reader*/) override { return {}; }
  [[nodiscard]] bool may_block() const override { return ledger_.may_block_; }

  Ledger& ledger_;
  SimHost& host_;
};

host::Backends Ledger::backends_of(SimHost& host) {
  host::Backends backends;
  backends[backend] = [this, &host]() -> std::unique_ptr<node::StateMachine> {
    return std::make_unique<Machine>(*this, host);
  };
  return backends;
}

void Ledger::on_applied(SimHost& /*host*/, const directories::CatalogueEntry& /*peer*/, const raft::Record& record,
                        const node::Outcome& /*outcome*/) {
  if (applied_at_.try_emplace(record.index(), world_.now()).second) applied_bytes_ += record.size();
}

void Ledger::begin_life() {
  ++life_;
  applied_at_.clear();
  std::ranges::fill(handles_, Newest{});
}

std::size_t Ledger::add_handle() {
  handles_.emplace_back();
  return handles_.size() - 1;
}

std::uint64_t Ledger::add_write(std::optional<std::size_t> handle, bool is_for_term) {
  writes_.push_back({.index = {}, .applied_at = {}, .handle = handle, .is_for_term = is_for_term});
  return writes_.size() - 1;
}

void Ledger::on_effect(std::uint64_t write, raft::Index index) {
  Write& known = writes_.at(write);
  if (known.is_refused) broken("I28", write, "is applied, although it was reported as not applied");
  if (known.life == life_ && known.index != index) broken("I27", write, "is applied twice");
  if (known.life != life_) known.applied_at = world_.now();
  if (known.life != life_ && known.handle) check_order(write, known);
  known.life = life_;
  known.index = index;
}

void Ledger::check_order(std::uint64_t write, const Write& known) {
  Newest& newest = handles_.at(*known.handle);
  const std::uint64_t later = std::max(newest.for_any_leader, known.is_for_term ? newest.for_a_term : 0);
  if (write < later) broken("I88", write, "takes effect after write " + std::to_string(later) + " of its handle");
  (known.is_for_term ? newest.for_a_term : newest.for_any_leader) = write;
}

void Ledger::on_outcome(std::uint64_t write, const client::Outcome& outcome, std::optional<Duration> answer_limit) {
  Write& known = writes_.at(write);
  const Code code = outcome.error.code;
  const bool is_applied = known.life != 0;
  world_.trace((write << 8) | static_cast<std::uint64_t>(code));
  if (is_applied && answer_limit && world_.now() - known.applied_at > *answer_limit) {
    const std::string late = std::to_string((world_.now() - known.applied_at).to_milliseconds());
    broken("I72", write, "ends " + late + "ms after it was applied, with " + std::string(name_of(code)));
  }
  if (code == Code::timeout_unknown_outcome) return;
  if (code == Code::ok) {
    ++successes_;
    if (outcome.data != std::to_string(write)) return broken("I73", write, "gets the answer of write " + outcome.data);
    if (!is_applied) broken("I73", write, "succeeds and was not applied");
    return;
  }
  known.is_refused = true;
  if (is_applied) broken("I28", write, "was applied, and ends with: " + outcome.error.text);
  if (std::ranges::find(refusals, code) == refusals.end()) broken("I73", write, "is refused: " + outcome.error.text);
}

Duration Ledger::lag_after(raft::Index applied) const {
  const auto missing = applied_at_.upper_bound(applied);
  return missing == applied_at_.end() ? Duration{} : world_.now() - missing->second;
}

// Records only the first violation, because one fault often affects hundreds of writes at once.
void Ledger::broken(const std::string& law, std::uint64_t write, const std::string& what) {
  if (broken_.empty()) broken_.push_back(law + ": write " + std::to_string(write) + " " + what);
}

}  // namespace zraft::sim
