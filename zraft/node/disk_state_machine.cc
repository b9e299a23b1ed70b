// SPDX-License-Identifier: Apache-2.0
//
// Adapts a DiskStateMachine to the interface StateMachine, by forwarding the functions that both have.
// session/bookmarks.h calls the remaining functions of the DiskStateMachine directly.
#include "zraft/node/disk_state_machine.h"

#include <memory>
#include <utility>

namespace zraft::node {
namespace {

class OnDisk final : public StateMachine {
 public:
  explicit OnDisk(std::unique_ptr<DiskStateMachine> machine) : machine_(std::move(machine)) {}

  [[nodiscard]] DiskStateMachine* disk_machine() noexcept override { return machine_.get(); }
  Applied apply(const Command& command) override { return machine_->apply(command); }
  Applied expire(raft::Index index, SessionId session) override { return machine_->expire(index, session); }
  [[nodiscard]] Result<Queried> query(BytesView query) const override { return machine_->query(query); }
  [[nodiscard]] Result<> admit(BytesView command) const override { return machine_->admit(command); }
  [[nodiscard]] KeyFinder key_finder() const noexcept override { return machine_->key_finder(); }
  [[nodiscard]] std::uint64_t state_digest() const override { return machine_->state_digest(); }
  Result<SnapshotTask> snapshot() override { return machine_->snapshot(); }
  Result<> restore(SnapshotReader& reader) override { return machine_->restore(reader); }

 private:
  const std::unique_ptr<DiskStateMachine> machine_;
};

}  // namespace

std::unique_ptr<StateMachine> as_state_machine(std::unique_ptr<DiskStateMachine> machine) {
  return machine == nullptr ? nullptr : std::make_unique<OnDisk>(std::move(machine));
}

}  // namespace zraft::node
