// SPDX-License-Identifier: Apache-2.0
//
// See watched_machine.h.
#include "zraft/testing/watched_machine.h"

#include <utility>

#include "zraft/node/disk_state_machine.h"
#include "zraft/node/guarded.h"

namespace zraft::testing {
namespace {

// Wraps a user's state machine, and reports its calls to a Witness. `Form` is StateMachine or DiskStateMachine; this
// class has the functions that both share. A snapshot task keeps its machine alive, so the task may capture `this`.
template <class Form>
class Watched : public Form {
 public:
  // `owner` keeps the wrapped machine alive. `machine` refers to `*owner` itself, or to the DiskStateMachine inside it.
  Watched(std::unique_ptr<node::StateMachine> owner, Form& machine, std::unique_ptr<Witness> witness)
      : machine_(machine), owner_(std::move(owner)), witness_(std::move(witness)) {}

  node::Applied apply(const node::Command& command) override {
    const std::shared_ptr<void> context = witness_->context_of(command.data);
    node::Command with_context = command;
    if (context != nullptr) with_context.context = context.get();
    node::Applied applied = machine_.apply(with_context);
    ++commands_;
    if (!applied.failure) witness_->on_applied(command, applied);
    return applied;
  }
  node::Applied expire(raft::Index index, node::SessionId session) override { return machine_.expire(index, session); }
  [[nodiscard]] Result<node::Queried> query(BytesView query) const override { return machine_.query(query); }
  [[nodiscard]] Result<> admit(BytesView command) const override { return machine_.admit(command); }
  [[nodiscard]] std::uint64_t state_digest() const override { return machine_.state_digest(); }

  Result<node::SnapshotTask> snapshot() override {
    Result<node::SnapshotTask> task = node::guarded([this] { return machine_.snapshot(); });
    if (task && *task == nullptr) task = fail(Code::bad_request, "snapshot() returned an empty task");
    if (!task && task.error().code != Code::unsupported) witness_->on_snapshot(fail(task), false);
    if (!task) return task;
    return [this, task = std::move(*task), before = commands_](node::SnapshotWriter& writer) mutable {
      Result<> written = node::guarded([&] { return task(writer); });
      witness_->on_snapshot(written, commands_ > before);
      return written;
    };
  }

  Result<> restore(node::SnapshotReader& reader) override {
    Result<> restored = node::guarded([&] { return machine_.restore(reader); });
    witness_->on_restore(restored);
    return restored;
  }

 protected:
  template <class... Arguments>
  Result<> commit_or_crash(const Arguments&... arguments) {
    const bool has_commands = std::exchange(committed_, commands_) != commands_;
    if (has_commands && witness_->crashes()) return fail(Code::stopped, "the process has crashed");
    return machine_.commit(arguments...);
  }

  Form& machine_;

 private:
  const std::unique_ptr<node::StateMachine> owner_;
  const std::unique_ptr<Witness> witness_;
  std::uint64_t commands_ = 0;
  std::uint64_t committed_ = 0;  // the value of `commands_` at the last commit
};

class WatchedMachine final : public Watched<node::StateMachine> {
 public:
  using Watched::Watched;

  void begin_entry(const node::LogEntry& entry) override { machine_.begin_entry(entry); }
  [[nodiscard]] std::uint16_t version_needed(BytesView command) const override {
    return machine_.version_needed(command);
  }
  [[nodiscard]] bool is_on_disk() const override { return machine_.is_on_disk(); }
  [[nodiscard]] raft::Index durable() const override { return machine_.durable(); }
  Result<> commit(raft::Index index, const std::vector<node::SessionRecord>& aside) override {
    return commit_or_crash(index, aside);
  }
  Result<> load_session_records(const std::function<void(BytesView, BytesView)>& show) const override {
    return machine_.load_session_records(show);
  }
};

class WatchedDiskMachine final : public Watched<node::DiskStateMachine> {
 public:
  using Watched::Watched;

  Result<> open(const node::MachinePlace& place) override { return machine_.open(place); }
  Result<Bytes> bookmark() override { return machine_.bookmark(); }
  Result<> commit(BytesView bookmark) override { return commit_or_crash(bookmark); }
  Result<> sync() override { return machine_.sync(); }
};

}  // namespace

host::Factory::Made make_watched(const host::Factory& factory, const host::MachinePlace& place,
                                 std::unique_ptr<Witness> witness) {
  host::Factory::Made made = factory.make(place);
  if (!made || *made == nullptr) return made;
  node::StateMachine& machine = **made;
  node::DiskStateMachine* const on_disk = machine.disk_machine();
  if (on_disk == nullptr) return std::make_unique<WatchedMachine>(std::move(*made), machine, std::move(witness));
  return node::as_state_machine(std::make_unique<WatchedDiskMachine>(std::move(*made), *on_disk, std::move(witness)));
}

}  // namespace zraft::testing
