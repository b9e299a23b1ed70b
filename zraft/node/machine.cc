// SPDX-License-Identifier: Apache-2.0
//
// The default implementations for batches, which handle the entries one by one. A Machine may override them with faster
// code that gives the same results.
#include "zraft/node/machine.h"

namespace zraft::node {

Result<> Machine::apply_entry(const raft::Record& entry, void* context, Outcomes& outcomes) {
  if (outcomes.is_on_loop() && is_long(entry)) {
    outcomes.end_before_long_entry();
    return {};
  }
  Outcome outcome;
  if (Result<> applied = apply_into(entry, context, outcome); !applied) return applied;
  outcomes.add(outcome, entry.size() >= raft::record_large);
  return {};
}

Result<> Machine::apply_batch(const raft::Record& record, Outcomes& outcomes) {
  raft::Batch rest = record.batch();
  rest.take(outcomes.next() - record.index());
  while (rest.size() > 0 && !outcomes.is_complete()) {
    const raft::Position position{record.term(), outcomes.next()};
    const auto entry = raft::Record::make(record.group(), position, record.type(), record.time(), rest.take(1));
    if (Result<> applied = apply_entry(entry, nullptr, outcomes); !applied) return applied;
  }
  return {};
}

void Machine::admit_batch(raft::EntryType type, const raft::Batch& batch, std::size_t& admitted) const {
  for (const BytesView command : batch.commands) {
    const auto [data, rest] = parts_of(batch, command);
    if (!admit(type, data, rest)) return;
    ++admitted;
  }
}

}  // namespace zraft::node
