// SPDX-License-Identifier: Apache-2.0
//
// The database of etcd: `member/snap/db`, and also the contents of a snapshot file. Numbers in it are big-endian.
//
//   bucket            key                                          value
//   key               u64 revision, '_', u64 number, 't': deleted  KeyValue
//   lease             u64 id                                       StoredLease
//   meta              consistent_index                             u64: the last entry of the WAL that it contains
//                     scheduledCompactRev, finishedCompactRev      as a key of the bucket `key`
//                     storageVersion                               only since etcd 3.6
//   cluster           clusterVersion                               "3.5.0": no member runs an earlier minor version
//   alarm             AlarmMember
//   members           id, hexadecimal                              JSON (member_list.h)
//   members_removed   id, hexadecimal
//   auth, authUsers, authRoles                                     see account_records.h
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "zraft/base/log_sink.h"
#include "zraft/etcd/files/bolt_reader.h"
#include "zraft/etcd/files/member_list.h"
#include "zraft/machines/rules/store_import.h"

namespace zraft::etcd {

// The alarms of etcd, which decide whether etcd allows a request. An import does not carry the alarms over.
struct Guards {
  std::set<std::pair<etcdserverpb::AlarmType, std::uint64_t>> alarms = {};  // pairs of alarm and member id

  [[nodiscard]] bool has(etcdserverpb::AlarmType alarm) const;
  void warn(const LogSink& log) const;  // logs a warning for each alarm that the import drops
};

struct StoreSize {
  std::uint64_t bytes = 0;   // size of keys, values, leases and history
  std::uint64_t memory = 0;  // like `bytes`, without the large values that stay on disk
};

class Database {
 public:
  // Reads everything but keys and leases. Errors, here and below: corrupt, unsupported, and those of the file.
  [[nodiscard]] static Result<Database> open(Input file);

  [[nodiscard]] const std::string& name() const { return bolt_.name(); }
  [[nodiscard]] std::uint64_t transaction() const { return bolt_.transaction(); }
  [[nodiscard]] raft::Index applied() const { return applied_; }
  [[nodiscard]] const Guards& guards() const { return guards_; }
  [[nodiscard]] const MemberList& members() const { return members_; }
  // True if members() is authoritative, which is so if etcd 3.6 or later wrote the file. Earlier releases keep the
  // authoritative list of members in their v2 store (member_list.h).
  [[nodiscard]] bool has_true_members() const { return has_storage_version_; }
  [[nodiscard]] bool has_logins() const { return accounts_.accounts().is_on; }
  // The etcd that wrote the file had at least this minor version, for example 5 for 3.5. 0: unknown.
  [[nodiscard]] int minor_version() const { return minor_version_; }

  // Returns upper bounds for the size of the loaded store, as the quota counts it. This call needs little memory.
  [[nodiscard]] Result<StoreSize> store_size() const;
  // Returns the size that the store from load() will have by the rules of etcd's quota. That size is less than the size
  // of the pages in use in this file. The result is an overestimate while etcd has an unfinished compaction. This call
  // needs little memory.
  [[nodiscard]] Result<std::uint64_t> database_bytes() const;
  // Loads keys, history, leases and accounts into a store. Large values stay in the file, which the store keeps open.
  [[nodiscard]] Result<machines::StoreImport> load() const;
  // Visits the items of the bucket `key` up to this revision, as they are stored.
  [[nodiscard]] Result<> visit_records(kv::Revision last, const std::function<void(BytesView, BytesView)>& take) const;
  // Reads the pages that any write of a running etcd may replace. These are all pages of the bucket `lease`, and the
  // last pages of the bucket `key`.
  [[nodiscard]] Result<> read_changing_pages() const;

 private:
  explicit Database(bolt::Reader bolt) : bolt_(std::move(bolt)) {}
  [[nodiscard]] bool take_meta(BytesView key, BytesView value);
  [[nodiscard]] bool take_alarm(BytesView key);
  [[nodiscard]] bool take_version(BytesView key, BytesView value);
  using TakeChange = std::function<bool(const kv::ChangeOfKey&, std::optional<std::uint64_t> value_offset)>;
  [[nodiscard]] Result<> visit_changes(const TakeChange& take) const;

  bolt::Reader bolt_;
  raft::Index applied_;
  kv::Revision compacted_ = -1;
  kv::Revision removed_before_ = -1;  // the revision of the last compaction that etcd has finished
  bool has_storage_version_ = false;
  int minor_version_ = 0;
  Guards guards_;
  kv::AccountTable accounts_;
  MemberList members_;
};

}  // namespace zraft::etcd
