// SPDX-License-Identifier: Apache-2.0
//
// See store_snapshot.h.
#include "zraft/machines/files/store_snapshot.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/fields.h"
#include "zraft/base/versions.h"
#include "zraft/machines/files/history_file.h"
#include "zraft/machines/files/kv_file.h"
#include "zraft/machines/files/part_files.h"

namespace zraft::machines {
namespace {

constexpr std::uint16_t settings_file_version = 1;
constexpr std::uint16_t settings_file_version_of_etcd = 2;
constexpr std::size_t settings_file_bytes_max = 1024;
constexpr std::uint64_t small_waste_bytes = std::uint64_t{64} << 10;
constexpr std::uint16_t accounts_file_version = 1;
// The size limit of the file `accounts`. It exceeds the size of the largest allowed set of users, roles and tokens.
constexpr std::size_t accounts_file_bytes_max = std::size_t{256} << 20;

Result<> write_unless_empty(node::SnapshotWriter& writer, const char* file, BytesView bytes) {
  if (bytes.empty()) return {};
  const Result<> begun = writer.begin(file);
  return begun ? writer.append(bytes) : begun;
}

// Reads the keys and leases of a snapshot. `files` names the snapshot's files, except `settings`, `accounts`, `table`
// and the part files. If the snapshot has part files, sets `version` to the group version that introduced their format.
Result<Contents> read_contents(const std::vector<std::string>& files, bool has_parts, const MemoryStore& store,
                               node::SnapshotReader& reader, std::uint16_t& version) {
  Result<Contents> contents;
  if (files == std::vector<std::string>{history_file_name}) {
    contents = read_history_file(reader);
  } else if (!has_parts && files == std::vector<std::string>{kv_file_name}) {
    Result<CowMap> keys = read_kv_file(reader);
    if (!keys) return fail(keys);
    contents->values = VersionedMap(std::move(*keys));
  } else if (!has_parts || !files.empty()) {
    return fail(Code::corrupt,
                "the snapshot is not from the backend `memory`, because it has other files; use the backend that "
                "wrote it");
  }
  if (!contents || !has_parts) return contents;
  if (contents->values.now().size() != 0 || contents->values.changes() != 0) {
    return fail(Code::corrupt, "the snapshot has keys in parts and in the file history: fetch or take another one");
  }
  Result<ReadParts> parts = read_part_files(std::move(contents->values), reader, store.disk());
  if (!parts) return fail(parts);
  contents->values = std::move(parts->values);
  version = parts->group_version;
  return contents;
}

Result<> read_accounts_file(MemoryStore& store, node::SnapshotReader& reader) {
  const Result<std::uint64_t> size = reader.size(accounts_file_name);
  if (!size) return fail(size);
  const Result<Bytes> bytes = reader.read(accounts_file_name, 0, std::min<std::size_t>(*size, accounts_file_bytes_max));
  if (!bytes) return fail(bytes);
  std::uint16_t version = 0;
  kv::Accounts accounts;
  std::vector<TokenTable::Token> tokens;
  const bool is_valid = decode_fields<OwnFields>(*bytes, version, accounts, tokens) && accounts.changes != 0;
  if (version > accounts_file_version) {
    return fail(Code::unsupported,
                "the file accounts of the snapshot has version " + std::to_string(version) + ": run a newer build");
  }
  std::optional<kv::AccountTable> table = is_valid ? kv::AccountTable::of(std::move(accounts)) : std::nullopt;
  if (!table) {
    return fail(Code::corrupt, "the file accounts of the snapshot is invalid: fetch or take another snapshot");
  }
  store.accounts() = std::move(*table);
  for (TokenTable::Token& token : tokens) store.tokens().add(std::move(token));
  return {};
}

// True if the snapshot's part files are much larger than the store's data, and so probably hold many obsolete records.
// That happens if the process stopped during a cleanup that takes several snapshots (part_plan.h). A false positive is
// harmless: the next snapshot corrects it.
bool may_have_waste(const MemoryStore& store, node::SnapshotReader& reader) {
  std::uint64_t bytes = 0;
  for (const std::string& file : reader.files()) {
    if (file.starts_with(node::snapshot_part_prefix)) bytes += reader.size(file).value_or(0);
  }
  return store.quota().has_values_on_disk() && bytes > store.contents().database_bytes() / 2 * 3 + small_waste_bytes;
}

}  // namespace

// Writes the files in the order of their names, because an import requires that order.
node::SnapshotTask snapshot_of_store(MemoryStore& store, std::size_t part_bytes) {
  const Quota& quota = store.quota();
  const bool is_counted = store.is_counted();
  Bytes settings;
  if (const kv::EtcdRules& of_etcd = quota.etcd_rules(); of_etcd != kv::EtcdRules()) {
    settings = encode_fields<OwnFields>(settings_file_version_of_etcd, of_etcd, is_counted, store.entry().index, quota);
  } else if (quota.has_begun()) {
    settings = encode_fields<OwnFields>(settings_file_version, is_counted, store.entry().index, quota);
  }
  Bytes accounts;
  if (store.accounts().accounts().changes != 0) {
    accounts = encode_fields<OwnFields>(accounts_file_version, store.accounts().accounts(), store.tokens().all());
  }
  const PartRules rules{part_bytes, quota.has_values_on_disk() ? store.disk() : nullptr, store.begin_snapshot(),
                        store.version() >= versions::v12};
  return [values = store.values().copy(), leases = store.leases().all(), settings = std::move(settings),
          accounts = std::move(accounts), has_parts = store.version() >= versions::v10,
          rules](node::SnapshotWriter& writer) mutable -> Result<> {
    // Moves the map into a local, so that the thread that runs the task frees it, not the thread that destroys the
    // task.
    VersionedMap here = std::move(values);
    Result<> ok = write_unless_empty(writer, accounts_file_name, accounts);
    if (ok && here.has_history()) {
      ok = write_history_file(here, leases, writer, has_parts ? HistoryKeys::in_parts : HistoryKeys::here);
    }
    if (ok && !here.has_history() && !has_parts) ok = write_kv_file(here.now(), writer);
    if (ok) ok = write_unless_empty(writer, settings_file_name, settings);
    return ok && has_parts ? write_part_files(std::move(here), rules, writer) : ok;
  };
}

Result<MemoryStore> restore_store(node::SnapshotReader& reader, std::shared_ptr<ValueDisk> disk) {
  MemoryStore store(false, std::move(disk));
  std::vector<std::string> files = reader.files();
  const bool has_parts = std::erase(files, table_file_name) != 0;
  if (has_parts) {
    std::erase_if(files, [](const std::string& file) { return file.starts_with(node::snapshot_part_prefix); });
  }
  if (std::erase(files, accounts_file_name) != 0) {
    if (const Result<> read = read_accounts_file(store, reader); !read) return fail(read);
  }
  bool is_counted = false;
  raft::Index last;
  if (std::erase(files, settings_file_name) != 0) {
    const Result<Bytes> bytes = reader.read(settings_file_name, 0, settings_file_bytes_max);
    if (!bytes) return fail(bytes);
    std::uint16_t version = Decoder(*bytes).u16();
    const auto decode = [&](auto&... first) {
      return decode_fields<OwnFields>(*bytes, first..., is_counted, last, store.quota());
    };
    const bool is_valid =
        version == settings_file_version_of_etcd ? decode(version, store.quota().etcd_rules()) : decode(version);
    if (version > settings_file_version_of_etcd) {
      return fail(Code::unsupported,
                  "the file settings of the snapshot has version " + std::to_string(version) + ": run a newer build");
    }
    if (!is_valid || (is_counted && files != std::vector<std::string>{history_file_name})) {
      return fail(Code::corrupt, "the file settings of the snapshot is invalid: fetch or take another snapshot");
    }
  }
  std::uint16_t group_version = 0;
  Result<Contents> contents = read_contents(files, has_parts, store, reader, group_version);
  if (!contents) return fail(contents);
  if (group_version >= versions::v11) store.quota().begin_values_on_disk();
  store.set_origin(is_counted, last, group_version);
  store.set_contents(std::move(*contents));
  store.disk()->set_waste(may_have_waste(store, reader));
  return store;
}

}  // namespace zraft::machines
