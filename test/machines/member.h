// SPDX-License-Identifier: Apache-2.0
//
// A member of a group with the backend `memory`, which gets the entries of a log from a test. Each entry comes 100 ms
// after the one before it.
#pragma once

#include <utility>

#include "test/machines/backends.h"
#include "zraft/base/versions.h"
#include "zraft/kv/revisions.h"
#include "zraft/kv/store.h"
#include "zraft/raft/record.h"

namespace zraft::machines::test {

inline const KeyRange all{.key = Bytes(no_end), .end = Bytes(no_end)};

class Member {
 public:
  explicit Member(Revisions revisions = Revisions::index, KvLimits limits = {},
                  std::shared_ptr<ValueCache> cache = make_value_cache())
      : machine(limits, revisions, std::move(cache)) {}

  RevisionOutcome apply(const RevisionCommand& command) {
    return decode_revision_outcome(apply(encode(command))).value();
  }
  kv::Outcome apply(const kv::Command& command) { return decode_outcome(apply(encode(command))).value(); }
  Bytes apply(const Bytes& data) {
    begin_entry();
    return machine.apply({.index = {index}, .time = {time.ns}, .data = data}).result;
  }
  void begin_entry() {
    index += 1;
    time = time + Duration::milliseconds(100);
    machine.begin_entry({.index = {index}, .time = {time.ns}, .version = version});
  }
  [[nodiscard]] RevisionAnswer ask(const RevisionQuery& query) const {
    return decode_revision_answer(machine.query(encode(query)).value().result).value();
  }
  TxnResult run(Txn operations) { return std::get<TxnResult>(apply(RevisionCommand(std::move(operations)))); }
  [[nodiscard]] RangeResult read(RangeOperation range) const {
    const auto result = std::get<TxnResult>(ask(Txn{.then = {{std::move(range)}}}));
    return std::get<RangeResult>(result.results.at(0).what);
  }
  [[nodiscard]] StoreStatus status() const { return std::get<StoreStatus>(ask(ReadStoreStatus{})); }
  // Continues from the snapshot of another member.
  void restore_from(Member& other) {
    ASSERT_TRUE(restore(machine, files_of(other.machine)).has_value());
    index = other.index;
    time = other.time;
  }

  MemoryKv machine;
  std::uint16_t version = versions::newest;
  std::uint64_t index = 100;
  Instant time;
};

inline Txn put(Bytes key, Bytes value, std::int64_t lease = 0) {
  return {.then = {{PutOperation{.key = std::move(key), .value = std::move(value), .lease = lease}}}};
}
inline Txn erase(KeyRange keys) { return {.then = {{DeleteOperation{.keys = std::move(keys)}}}}; }

inline Refusal::Why why(const RevisionOutcome& outcome) { return std::get<Refusal>(outcome).why; }

}  // namespace zraft::machines::test
