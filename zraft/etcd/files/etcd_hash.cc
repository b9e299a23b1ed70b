// SPDX-License-Identifier: Apache-2.0
//
// See etcd_hash.h.
#include "zraft/etcd/files/etcd_hash.h"

#include <google/protobuf/util/json_util.h>

#include <algorithm>

#include "zraft/base/checksum.h"
#include "zraft/etcd/files/bolt_file.h"
#include "zraft/etcd/messages/kv.pb.h"
#include "zraft/etcd/messages/rpc.pb.h"
#include "zraft/machines/store/value_reader.h"

namespace zraft::etcd {
namespace {

// Returns `hash` extended by `key` and by the record that etcd's database has for the item.
Result<std::uint32_t> hash_with(std::uint32_t hash, BytesView key, const machines::CowMap::Item& item) {
  mvccpb::KeyValue record;
  record.set_key(Bytes(item.key()));
  if (!item.is_deletion()) {
    const Result<Piece> value = machines::ValueReader().read(item.view());
    if (!value) return fail(value);
    record.set_create_revision(kv::revision_of_number(item.create_revision()).value);
    record.set_mod_revision(kv::revision_of_number(item.revision()).value);
    record.set_version(static_cast<std::int64_t>(item.writes()));
    record.set_value(Bytes(value->bytes));
    record.set_lease(kv::id_of_owner(item.owner()));
  }
  return crc32c(record.SerializeAsString(), crc32c(key, hash));
}

}  // namespace

Result<std::uint32_t> etcd_hash_of(const machines::MemoryStore& store, const Database& database,
                                   kv::Revision compacted) {
  const machines::VersionedMap& values = store.values();
  Result<std::uint32_t> hash = crc32c("key");
  mvccpb::KeyValue record;
  const Result<> read = database.visit_records(compacted, [&](BytesView key, BytesView value) {
    if (!hash || !record.ParseFromString(Bytes(value))) return;
    const machines::CowMap::Item* item = values.now().find(record.key());
    if (item != nullptr && item->revision() == bolt::number_at(key) && key.back() != 't') {
      hash = hash_with(*hash, key, *item);
    } else if (value.empty() && key.back() != 't') {
      // `etcdutl snapshot restore --bump-revision` writes this empty record. No later change replaces the record, so
      // etcd treats it as current and includes it in the hash.
      hash = crc32c(key, *hash);
    }
  });
  if (!read) return fail(read);
  std::uint64_t version = 0;
  std::uint64_t number = 0;
  values.visit_changes(std::max<kv::Revision>(compacted, 0) + 1, [&](const machines::ChangeLog::Change& change) {
    number = std::exchange(version, change.revision) == change.revision ? number + 1 : 0;
    Bytes key;
    bolt::append_number(key, version);
    bolt::append_number(key += '_', number);
    if (change.now->is_deletion()) key += 't';
    if (hash) hash = hash_with(*hash, key, *change.now);
    return hash.has_value();
  });
  return hash;
}

Result<std::optional<bool>> has_hash_of(const machines::MemoryStore& store, const Database& database,
                                        BytesView answer) {
  etcdserverpb::HashKVResponse theirs;
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  if (!google::protobuf::util::JsonStringToMessage(Bytes(answer), &theirs, options).ok()) return std::nullopt;
  const kv::Revision compacted = theirs.compact_revision();
  if (!theirs.has_header() || compacted < store.compacted() || compacted > store.revision()) return std::nullopt;
  // Hashes are not comparable if the store has no current keys: etcd then also hashes items that a compaction has not
  // removed yet, or never removes.
  if (compacted > 0 && store.values().now().size() == 0) return std::nullopt;
  const Result<std::uint32_t> ours = etcd_hash_of(store, database, compacted);
  if (!ours) return fail(ours);
  return *ours == theirs.hash();
}

}  // namespace zraft::etcd
