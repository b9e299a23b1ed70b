// SPDX-License-Identifier: Apache-2.0
//
// See replay.h.
#include "zraft/session/replay.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace zraft::session {
namespace {

constexpr std::size_t replay_batch_bytes = std::size_t{1} << 20;
constexpr std::size_t file_index_digits = 20;  // enough for any index

// Reads about `replay_batch_bytes` from `offset` on, and returns the complete records in them. Returns at least one
// record, however large it is.
Result<std::vector<raft::Record>> read_records(node::SnapshotReader& reader, const std::string& file,
                                               std::uint64_t offset) {
  Result<Bytes> read = reader.read(file, offset, replay_batch_bytes);
  const Result<std::size_t> first_size = read ? raft::Record::size_in(*read) : fail(read);
  if (!first_size) return fail(first_size);
  if (*first_size > read->size()) read = reader.read(file, offset, *first_size);
  if (!read) return fail(read);
  const auto owner = std::make_shared<const Bytes>(std::move(*read));
  std::vector<raft::Record> records;
  for (BytesView rest = *owner; records.empty() || raft::Record::size_in(rest).value_or(SIZE_MAX) <= rest.size();) {
    Result<raft::Record> record = raft::Record::parse(owner, rest);
    if (!record) return fail(record);
    rest.remove_prefix(record->size());
    records.push_back(std::move(*record));
  }
  return records;
}

Result<> apply_records(SessionMachine& machine, const std::vector<raft::Record>& records, raft::Index held) {
  for (const raft::Record& record : records) {
    if (Result<> applied = apply_record(machine, record, next(held)); !applied) return applied;
  }
  return records.back().last().index <= held ? Result<>() : machine.commit(records.back().last().index);
}

class Replay {
 public:
  Replay(SessionMachine& machine, node::SnapshotReader& reader, const AfterBatch& after_batch)
      : machine_(machine), reader_(reader), after_batch_(after_batch) {}

  // Applies the entries of one file. `has_state` is true if the machine was just restored to the state before the
  // file's first entry.
  Result<> run(const std::string& file, bool has_state) {
    const Result<std::uint64_t> size = reader_.size(file);
    if (!size) return fail(size);
    raft::Index last;
    for (std::uint64_t offset = 0; offset < *size;) {
      const auto records = read_records(reader_, file, offset);
      if (!records) return fail(records);
      if (offset == 0) last = records->front().index() - 1;
      Result<> done = offset == 0 && has_state ? machine_.commit(last) : Result<>();
      std::uint64_t bytes = 0;
      for (const raft::Record& record : *records) {
        if (record.index() != next(last)) return fail(Code::corrupt, "the entries in " + file + " have a gap");
        last = record.last().index;
        bytes += record.size();
      }
      if (done) done = node::guarded([&] { return apply_records(machine_, *records, held_); });
      machine_.after_job();
      if (done && after_batch_ != nullptr) done = after_batch_(bytes);
      if (!done) return done;
      offset += bytes;
    }
    return {};
  }

  // Skips the entries that the machine already has. A machine with its own storage may have kept entries from an
  // earlier run, unless a restore has replaced its state.
  void skip_stored_entries() { held_ = machine_.durable(); }

 private:
  SessionMachine& machine_;
  node::SnapshotReader& reader_;
  const AfterBatch& after_batch_;
  raft::Index held_;
};

}  // namespace

std::string entries_file_of(raft::Index first) {
  const std::string digits = std::to_string(first.value);
  return std::string(entries_file_prefix) + std::string(file_index_digits - digits.size(), '0') + digits;
}

Result<> apply_record(SessionMachine& machine, const raft::Record& record, raft::Index from) {
  for (raft::Index index = std::max(record.index(), from); index <= record.last().index;) {
    node::Outcomes outcomes(index, record.last().index);
    const Result<> applied =
        record.count() == 1 ? machine.apply_entry(record, nullptr, outcomes) : machine.apply_batch(record, outcomes);
    index = outcomes.next();
    if (applied) continue;
    return fail(applied.error().code, "at index " + std::to_string(index.value) + " " + applied.error().text);
  }
  return {};
}

Result<> replay(SessionMachine& machine, node::SnapshotReader& reader, const AfterBatch& after_batch) {
  const std::vector<std::string> files = reader.files();
  bool has_state = !std::ranges::all_of(files, is_entries_file);
  Replay entries(machine, reader, after_batch);
  if (!has_state) entries.skip_stored_entries();
  if (Result<> restored = has_state ? machine.restore_state(reader) : Result<>(); !restored) return restored;
  for (const std::string& file : files) {
    if (!is_entries_file(file)) continue;
    if (Result<> applied = entries.run(file, std::exchange(has_state, false)); !applied) return applied;
  }
  return {};
}

}  // namespace zraft::session
