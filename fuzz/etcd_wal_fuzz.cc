// SPDX-License-Identifier: Apache-2.0
//
// The WAL of etcd, and its replay into an empty store. Each input is read as a segment. To pass the checksums, it is
// also read as a list of u8 type, u8 size and the data of a record; the type 0 begins a new segment.
#include "fuzz/etcd_import.h"
#include "test/etcd/files/samples.h"
#include "zraft/etcd/files/replay.h"

namespace zraft::fuzz {
namespace {

// An empty operation takes 2 bytes in the WAL, but becomes a protobuf message and a kv::Operation in memory.
constexpr std::size_t memory_per_request_byte = 512;

Result<machines::StoreImport> replayed(const std::vector<Bytes>& segments) {
  static const Bytes file = test::DatabaseSample().bytes();
  static const etcd::Database database = etcd::Database::open(etcd::input_of("db", file)).value();
  std::vector<etcd::Input> inputs;
  inputs.reserve(segments.size());
  for (const Bytes& segment : segments) inputs.push_back(etcd::input_of("wal", segment));
  const Result<etcd::WalReader> wal = etcd::WalReader::open(std::move(inputs));
  if (!wal) return fail(wal);
  Result<machines::StoreImport> store = database.load();
  const auto end = etcd::replay(*wal, database, {}, {.list = database.members()}, /*learners_max=*/1, &*store);
  if (!end) return fail(end);
  return store;
}

void run(BytesView input) {
  test::WalSample framed;
  for (Decoder in(input); in.left() != 0 && !in.failed();) {
    const std::uint8_t type = in.u8();
    const BytesView data = in.raw(in.u8());
    type == 0 ? framed.cut() : framed.add(type, data);
  }
  for (const std::vector<Bytes>& segments : {std::vector{Bytes(input)}, framed.segments}) {
    auto store = decode_within(input, memory_of_an_import + memory_per_request_byte * input.size(),
                               [&segments](BytesView) { return replayed(segments); });
    store ? expect_restorable(std::move(*store)) : expect_refusal(store.error());
  }
}

}  // namespace
}  // namespace zraft::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  zraft::fuzz::run(zraft::fuzz::view(data, size));
  return 0;
}
