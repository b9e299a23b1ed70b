// SPDX-License-Identifier: Apache-2.0
//
// The table and the parts in a snapshot of the backend `memory`. The input is a list of files, each as `bytes` name and
// `bytes` content. What was read is written again, first alone and then with the input as the earlier snapshot.
#include "fuzz/fuzzer.h"
#include "fuzz/mend.h"
#include "test/machines/memory_snapshot.h"
#include "zraft/machines/files/history_file.h"
#include "zraft/machines/files/part_files.h"
#include "zraft/machines/files/store_snapshot.h"

namespace zraft::fuzz {
namespace {

constexpr std::size_t memory_of_a_store = 64 << 10;
constexpr std::size_t small_part = 64;

test::SnapshotFiles files_of(BytesView input) {
  test::SnapshotFiles files;
  for (Decoder in(input); in.left() > 0 && !in.failed();) {
    const std::string name(in.bytes());
    files[name] = in.bytes();
  }
  return files;
}

Result<machines::MemoryStore> restore(const test::SnapshotFiles& files) {
  test::MemorySnapshotReader reader(files);
  return machines::restore_store(reader);
}

test::SnapshotFiles write(machines::MemoryStore& store, const test::SnapshotFiles& earlier) {
  test::MemorySnapshotWriter writer;
  writer.earlier = earlier;
  CHECK(machines::snapshot_of_store(store, small_part)(writer).has_value(), "memory takes everything");
  return writer.files;
}

void run(BytesView input) {
  auto store = decode_within(input, memory_of_a_store, [](BytesView bytes) { return restore(files_of(bytes)); });
  if (!store) return expect_refusal(store.error());
  const test::SnapshotFiles written = write(*store, {});
  for (const test::SnapshotFiles& files : {written, write(*store, written)}) {
    auto again = restore(files);
    CHECK(again.has_value(), again.error().text);
    CHECK(again->contents().digest() == store->contents().digest(), "what was written reads to an equal store");
    CHECK(write(*again, {}) == written, "an equal store has the same files");
  }
  // Only parts that a store has written keep its invariants. Other parts may be shared wrongly, but must not crash it.
  const auto shared = restore(write(*store, files_of(input)));
  if (!shared) expect_refusal(shared.error());
}

void mend_part(std::span<char> bytes) {
  std::uint32_t checksum = 0;
  for (std::size_t at = machines::part_file_magic.size() + 2; at + 8 <= bytes.size();) {
    const std::span<char> rest = bytes.subspan(at + 8);
    const std::span<char> block = rest.first(std::min<std::size_t>(rest.size(), u32_at(bytes, at)));
    checksum = crc32c(view(block), checksum);
    put_u32(bytes, at + 4, checksum);
    at += 8 + block.size();
  }
}

void mend(std::span<char> bytes) {
  for (Decoder in(view(bytes)); in.left() > 0;) {
    const BytesView name = in.bytes();
    const std::size_t size = in.bytes().size();
    if (in.failed()) return;
    const std::span<char> file = bytes.subspan(bytes.size() - in.left() - size, size);
    name == machines::history_file_name ? mend_blocks(file, machines::history_file_magic.size() + 2) : mend_part(file);
  }
}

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
