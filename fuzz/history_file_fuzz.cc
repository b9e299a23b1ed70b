// SPDX-License-Identifier: Apache-2.0
//
// Fuzzes the snapshot file of a store with a history. An accepted input is written again, and that file must restore an
// equal store. It may differ from the input, because only the files that a store writes are canonical.
#include "fuzz/fuzzer.h"
#include "fuzz/mend.h"
#include "test/machines/memory_snapshot.h"
#include "zraft/machines/files/history_file.h"

namespace zraft::fuzz {
namespace {

// A change takes 17 bytes in the file, but an item and a slot in the log of changes in memory.
constexpr std::size_t memory_per_file_byte = 16;
constexpr std::size_t memory_of_a_store = 64 << 10;

Result<machines::Contents> decode(BytesView input) {
  const test::SnapshotFiles files{{machines::history_file_name, Bytes(input)}};
  test::MemorySnapshotReader reader(files);
  return machines::read_history_file(reader);
}

Bytes encode(const machines::Contents& contents) {
  test::MemorySnapshotWriter writer;
  CHECK(machines::write_history_file(contents.values, contents.leases.all(), writer).has_value(),
        "memory takes everything");
  return writer.files[machines::history_file_name];
}

void run(BytesView input) {
  auto values = decode_within(input, memory_of_a_store + memory_per_file_byte * input.size(), decode);
  if (!values) return expect_refusal(values.error());
  const Bytes written = encode(*values);
  auto again = decode(written);
  CHECK(again.has_value(), again.error().text);
  CHECK(again->digest() == values->digest(), "what was written reads to an equal store");
  CHECK(encode(*again) == written, "an equal store has the same file");
  // The restored store can be used.
  const auto next = kv::number_of(values->values.revision()) + 1;
  for (machines::VersionedMap* each : {&values->values, &again->values}) {
    each->begin_change(next);
    each->put("k", "v", 0);
    each->compact(each->revision());
    each->free_compacted(SIZE_MAX);
  }
  CHECK(again->digest() == values->digest(), "equal stores stay equal");
}

void mend(std::span<char> bytes) { mend_blocks(bytes, machines::history_file_magic.size() + 2); }

}  // namespace
}  // namespace zraft::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  zraft::fuzz::run(zraft::fuzz::view(data, size));
  return 0;
}

extern "C" std::size_t LLVMFuzzerCustomMutator(std::uint8_t* data, std::size_t size, std::size_t size_max,
                                               unsigned seed) {
  return zraft::fuzz::mutate_and_mend(data, size, size_max, seed, zraft::fuzz::mend);
}
