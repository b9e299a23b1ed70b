// SPDX-License-Identifier: Apache-2.0
//
// See node_machine.h. Snapshots have the format of node::snapshot_of(), so members in C and in C++ can share a group.
#include "zraft/c/node_machine.h"

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <string>
#include <utility>

struct zraft_answer {
  zraft::Bytes bytes;
};

void zraft_answer_append(zraft_answer* answer, zraft_bytes bytes) {
  [&]() noexcept { answer->bytes.append(zraft::c::bytes_from_c(bytes)); }();
}

namespace zraft::c {
namespace {

constexpr std::size_t error_bytes_max = std::size_t{16} << 10;  // limits the error text, which every status repeats

// Calls a function of the C backend, and returns its answer or its error. An unknown code, such as -1 or an errno,
// becomes bad_request, because the peers would reject a code that they do not know.
template <class Function, class... Arguments>
Result<Bytes> answer_of(const char* name, Function function, Arguments... arguments) {
  zraft_answer answer;
  const auto number = static_cast<int>(function(arguments..., &answer));
  if (number == ZRAFT_OK) return std::move(answer.bytes);
  const auto code = static_cast<Code>(number);
  const bool is_known = static_cast<int>(code) == number && name_of(code) != "unknown";
  if (answer.bytes.empty()) answer.bytes = std::string(name) + "() has returned the code " + std::to_string(number);
  if (answer.bytes.size() > error_bytes_max) answer.bytes.replace(error_bytes_max, Bytes::npos, "...");
  return fail(is_known ? code : Code::bad_request, std::move(answer.bytes));
}

class MachineInC final : public node::StateMachine {
 public:
  MachineInC(const zraft_backend& backend, void* machine) : backend_(backend), machine_(machine) {}
  ~MachineInC() override {
    if (backend_.destroy != nullptr) backend_.destroy(machine_);
  }
  MachineInC(const MachineInC&) = delete;
  MachineInC& operator=(const MachineInC&) = delete;

  node::Applied apply(const node::Command& command) override {
    const zraft_command for_c{bytes_for_c(command.data), command.index.value, command.term.value, command.time.ns,
                              command.program_version};
    Result<Bytes> result = answer_of("apply", backend_.apply, machine_, &for_c);
    return result ? node::Applied{std::move(*result)} : node::Applied{.result = {}, .failure = result.error()};
  }

  [[nodiscard]] Result<node::Queried> query(BytesView query) const override {
    Result<Bytes> result = answer_of("query", backend_.query, machine_, bytes_for_c(query));
    // Report every failure as bad_request, because clients would retry the query after other codes.
    if (!result) return fail(Code::bad_request, std::move(result.error().text));
    return node::Queried{std::move(*result)};
  }

  Result<node::SnapshotTask> snapshot() override {
    if (backend_.snapshot_begin != nullptr) return snapshot_in_pieces();
    if (backend_.snapshot == nullptr) return StateMachine::snapshot();
    Result<Bytes> state = answer_of("snapshot", backend_.snapshot, machine_);
    if (!state) return fail(state);
    return node::snapshot_of(std::move(*state));
  }

  Result<> restore(node::SnapshotReader& reader) override {
    if (backend_.restore == nullptr) return StateMachine::restore(reader);
    const Result<Bytes> state = node::state_of(reader);
    if (!state) return fail(state);
    const Result<Bytes> restored = answer_of("restore", backend_.restore, machine_, bytes_for_c(*state));
    return restored ? Result<>() : fail(restored);
  }

  void after_batch_of_calls() noexcept override {
    if (backend_.after_batch != nullptr) backend_.after_batch(machine_);
  }

 private:
  Result<node::SnapshotTask> snapshot_in_pieces() {
    void* begun = nullptr;
    if (const Result<Bytes> how = answer_of("snapshot_begin", backend_.snapshot_begin, machine_, &begun); !how) {
      return fail(how);
    }
    return [task = std::shared_ptr<void>(begun, backend_.snapshot_end),
            next = backend_.snapshot_next](node::SnapshotWriter& writer) mutable {
      // Take the task out of the closure, so that its deleter, snapshot_end, runs on this thread.
      const std::shared_ptr<void> own = std::move(task);
      Result<> written = node::snapshot_of({})(writer);
      while (written) {
        const Result<Bytes> piece = answer_of("snapshot_next", next, own.get());
        if (!piece) return Result<>(fail(piece));
        if (piece->empty()) break;
        written = writer.append(*piece);
      }
      return written;
    };
  }

  const zraft_backend backend_;
  void* const machine_;
};

// Why the backend cannot be used, or null.
const char* flaw_of(const zraft_backend& backend) {
  if (backend.size < offsetof(zraft_backend, snapshot_begin)) return "set its field size to sizeof(zraft_backend)";
  if (backend.size > sizeof backend) return "the program was built for a later zraft: install that library";
  if (backend.name == nullptr) return "give it a name";
  if (!backend.create || !backend.apply || !backend.query) return "give it the functions create, apply and query";
  if (!backend.snapshot_begin != !backend.snapshot_next || !backend.snapshot_begin != !backend.snapshot_end) {
    return "give it all of the functions snapshot_begin, snapshot_next and snapshot_end, or none";
  }
  if ((!backend.snapshot && !backend.snapshot_begin) != !backend.restore) {
    return "give it both of the functions snapshot and restore, or neither";
  }
  return nullptr;
}

}  // namespace

Result<host::Backends> backends_of(const zraft_backend* const* backends) {
  host::Backends all;
  for (; backends != nullptr && *backends != nullptr; ++backends) {
    // Start with zeros, because a caller built with an earlier release passes a shorter struct.
    zraft_backend backend{};
    std::memcpy(&backend, *backends, std::min((*backends)->size, sizeof backend));
    const char* flaw = flaw_of(backend);
    if (flaw == nullptr && all.contains((*backends)->name)) flaw = "give it a name that no other one has";
    if (flaw != nullptr) {
      return fail(Code::bad_request, "backends[" + std::to_string(all.size()) + "] is invalid: " + flaw);
    }
    all[(*backends)->name] = [backend](const node::MachinePlace& place) -> host::Factory::Made {
      void* machine = nullptr;
      const Result<Bytes> made = answer_of("create", backend.create, backend.user, place.group.c_str(), &machine);
      if (!made) return fail(made);
      return std::make_unique<MachineInC>(backend, machine);
    };
  }
  return all;
}

}  // namespace zraft::c
