// SPDX-License-Identifier: Apache-2.0
//
// The database of etcd, in the format of bbolt. The seeds have pages of 256 bytes, so few mutations fall into padding.
#include "fuzz/etcd_import.h"
#include "zraft/etcd/files/database.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace zraft;
  auto store = fuzz::decode_within(
      fuzz::view(data, size), fuzz::memory_of_an_import, [](BytesView input) -> Result<machines::StoreImport> {
        const Result<etcd::Database> database = etcd::Database::open(etcd::input_of("db", input));
        if (!database) return fail(database);
        if (const Result<etcd::StoreSize> stored = database->store_size(); !stored) return fail(stored);
        return database->load();
      });
  store ? fuzz::expect_restorable(std::move(*store)) : fuzz::expect_refusal(store.error());
  return 0;
}
