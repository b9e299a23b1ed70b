// SPDX-License-Identifier: Apache-2.0
//
// See session_records.h.
#include "zraft/session/session_records.h"

#include <string>
#include <utility>

#include "zraft/node/own_storage.h"

namespace zraft::session {

Result<Stored> SessionRecords::load() {
  Stored stored{.table = SessionTable(is_on_disk_)};
  const bool lacks_durable = node::runs_default([&] { stored.index = machine_.durable(); });
  if (!is_on_disk_ && stored.index == raft::Index{}) return stored;
  bool has_records = false;
  Result<> good;
  const Result<> all = machine_.load_session_records([&](BytesView key, BytesView value) {
    has_records = true;
    if (good) good = stored.table.load_session_records(key, value);
  });
  if (!all) return fail(all);
  if (!good) return Stored{.doubt = breach("load_session_records() shows records that commit() has not got")};
  if (stored.index != raft::Index{}) return stored;
  if (has_records) return Stored{.doubt = breach("durable() returns 0, although commit() has stored records")};
  if (!has_commands_) return stored;
  // durable() has returned 0, so the whole log will be applied. That is safe only if the machine implements durable()
  // and commit(). A machine without them returns 0 even if its storage already has some entries.
  if (lacks_durable) return Stored{.doubt = breach("is_on_disk() is true, but durable() is not implemented")};
  if (node::runs_default([&] { good = machine_.commit({}, {}); })) {
    return Stored{.doubt = breach("is_on_disk() is true, but commit() is not implemented")};
  }
  if (!good) return fail(good);
  return stored;
}

Result<> SessionRecords::restore(node::SnapshotReader& reader) {
  const raft::Index before = machine_.durable();
  if (Result<> restored = machine_.restore(reader); !restored) return restored;
  if (const raft::Index after = machine_.durable(); after != before) restored_ = after;
  return {};
}

Result<> SessionRecords::end_batch(raft::Index index, SessionTable& /*table*/) {
  const raft::Index restored = std::exchange(restored_, {});
  if (restored <= index) return {};
  return fail(Code::unsupported, breach("the snapshot has the entries up to " + std::to_string(restored.value) +
                                        ". The task of snapshot() must write the state as it was at the call"));
}

}  // namespace zraft::session
