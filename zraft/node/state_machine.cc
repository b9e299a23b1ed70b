// SPDX-License-Identifier: Apache-2.0
//
// The implementation of state_machine.h.
#include "zraft/node/state_machine.h"

#include <utility>

#include "zraft/node/own_storage.h"

namespace zraft::node {
namespace {

constexpr const char* state_file = "state";

// C++ cannot tell whether a virtual function is overridden, so the default functions leave a trace.
thread_local bool has_run_default = false;

}  // namespace

raft::Index OwnStorage::durable() const {
  has_run_default = true;
  return {};
}

Result<> OwnStorage::commit(raft::Index /*index*/, const std::vector<SessionRecord>& /*aside*/) {
  has_run_default = true;
  return {};
}

bool runs_default(const std::function<void()>& call) {
  has_run_default = false;
  call();
  return has_run_default;
}

SnapshotTask snapshot_of(Bytes state) {
  return [state = std::move(state)](SnapshotWriter& writer) -> Result<> {
    if (Result<> begun = writer.begin(state_file); !begun) return begun;
    return writer.append(state);
  };
}

Result<Bytes> state_of(SnapshotReader& reader) {
  if (reader.files() != std::vector<std::string>{state_file}) {
    return fail(Code::corrupt, "the snapshot was written by another state machine: expected one file named \"state\"");
  }
  const auto size = reader.size(state_file);
  if (!size) return fail(size);
  return reader.read(state_file, 0, *size);
}

}  // namespace zraft::node
