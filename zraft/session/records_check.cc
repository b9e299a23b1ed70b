// SPDX-License-Identifier: Apache-2.0
//
// See records_check.h.
#include "zraft/session/records_check.h"

#include <algorithm>
#include <memory>
#include <set>
#include <tuple>
#include <utility>

#include "zraft/base/versions.h"
#include "zraft/session/session_machine.h"

namespace zraft::session {
namespace {

class WithoutState final : public node::StateMachine {
 public:
  node::Applied apply(const node::Command& /*command*/) override { return {}; }
  [[nodiscard]] Result<node::Queried> query(BytesView /*query*/) const override { return {}; }
  Result<> restore(node::SnapshotReader& /*reader*/) override { return {}; }
};

using Replies = std::set<std::pair<SessionId, std::uint64_t>>;

Replies replies_of(const SessionTable& table) {
  Replies replies;
  for (const auto& [session, state] : table.all()) {
    for (const auto& [sequence, reply] : state.replies) replies.emplace(session, sequence);
  }
  return replies;
}

// Adds the write in `record` to `certain` if it is the oldest unacknowledged write of its session. `certain` lists the
// writes whose replies the session table must hold. A later write may have no reply there, because a write is refused
// if the session's unacknowledged results are too large.
void add_if_oldest(const raft::Record& record, Replies& certain) {
  if (record.type() != raft::EntryType::session) return;
  const auto entry = decode_entry(split(record.payload()).entry);
  const auto* write = entry ? std::get_if<Write>(&*entry) : nullptr;
  if (write != nullptr && write->sequence == write->acknowledged + 1) certain.emplace(write->session, write->sequence);
}

bool agree(const SessionTable& stored, const SessionTable& expected, const Replies& certain) {
  const auto header = [](const auto& one) {
    const SessionState& state = one.second;
    return std::tie(one.first, state.nonce, state.owner, state.seen, state.deadline, state.acknowledged);
  };
  if (stored.version() != expected.version() || stored.program_version() != expected.program_version() ||
      !std::ranges::equal(stored.all(), expected.all(), {}, header, header)) {
    return false;
  }
  const Replies found = replies_of(stored);
  const Replies possible = replies_of(expected);
  const auto is_missing = [&](const auto& reply) { return certain.contains(reply) && !found.contains(reply); };
  return std::ranges::includes(possible, found) && std::ranges::none_of(possible, is_missing);
}

}  // namespace

Result<RecordsCheck> check_records(const SessionTable& stored, bool is_on_disk, node::SnapshotReader* snapshot,
                                   std::span<const raft::Record> entries) {
  const auto opened = SessionMachine::open(std::make_unique<WithoutState>(), entries_compared, versions::newest,
                                           {.program_version = UINT32_MAX});
  if (!opened) return fail(opened);
  SessionMachine& again = **opened;
  if (const Result<> restored = snapshot == nullptr ? Result<>() : again.restore(*snapshot); !restored) {
    return fail(restored);
  }
  const Replies of_snapshot = replies_of(again.table());
  Replies certain = of_snapshot;
  for (const raft::Record& record : entries) {
    for (const raft::Record& entry : record.split()) {
      if (const auto applied = again.apply(entry); !applied) return fail(applied);
      add_if_oldest(entry, certain);
    }
  }
  if (agree(stored, again.table(), certain)) return RecordsCheck{};
  if (stored.size() > 0 || stored.version() != versions::v3) {
    return RecordsCheck{.breach = breach("its session records do not match durable(). commit() must store them with "
                                         "the index, and snapshot() and restore() must include them")};
  }
  RecordsCheck check{.breach = breach(is_on_disk ? "load_session_records() shows no records. Implement it, store them "
                                                   "in commit(), and include them in snapshot() and restore()"
                                                 : "durable() is implemented, but is_on_disk() returns false")};
  if (!std::ranges::includes(of_snapshot, replies_of(again.table()))) return check;
  auto table = SessionTable::decode(again.table().encode(), is_on_disk);
  if (!table) return fail(table);
  check.instead = std::move(*table);
  return check;
}

}  // namespace zraft::session
