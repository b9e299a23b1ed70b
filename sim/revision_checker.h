// SPDX-License-Identifier: Apache-2.0
//
// A model of the revisions and leases of one group. It follows the entries that the members apply, and knows the keys
// at each revision, all changes, and the leases. The users of a front end compare their answers with it (follower.h,
// lease_holder.h, front_end.h). It checks by itself:
//   I13 every member changes the same keys in the same way
//   I54 a lease does not end before its time to live has passed since its last renewal
//   I55 the entry that ends a lease deletes exactly the keys of that lease
//   I64 a change has the index of its entry as its version; or, if revisions are counted, the next revision
//   I65 no entry makes the data larger than the quota, and no put makes the database larger than a quota of etcd
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "sim/by_index.h"
#include "zraft/base/fields.h"
#include "zraft/kv/revisions.h"
#include "zraft/node/machine.h"
#include "zraft/raft/record.h"

namespace zraft::sim {

class RevisionChecker {
 public:
  struct Lease {
    std::int64_t seconds = 0;
    kv::Renewal renewed = 0;
    Instant seen;  // when the first member applied the grant or renewal
  };

  // Sets the index after which the log of a restored group begins. Requires: no other function was called before.
  void begin_after(raft::Index index, bool is_counted = false);
  // Sets the version of a restored group, which comes from the backup and not from an entry. Has no effect after the
  // first entry, or on a group that was not restored.
  void learn_restored_version(raft::Version version);
  // Records that a restore has skipped this number of revisions, in a store that counts revisions as etcd does.
  void skip(std::uint64_t revisions);
  // Called when a member has applied this entry.
  void on_applied(raft::NodeId member, const raft::Record& record, const node::Outcome& outcome, Instant now);

  // The revision of the last change that some member has applied; at least 1.
  [[nodiscard]] kv::Revision revision() const { return revision_; }
  // The newest revision up to which a client or the retention may have compacted, or -1 if there is none. Compaction
  // keeps this revision itself readable.
  [[nodiscard]] kv::Revision compacted() const { return std::max(compacted_, retained_); }
  // The revision of the newest compaction by a client. On an up-to-date member, earlier revisions are unreadable.
  [[nodiscard]] kv::Revision compacted_by_clients() const { return compacted_; }
  [[nodiscard]] const kv::StoreSettings& settings() const { return settings_; }
  [[nodiscard]] std::uint64_t memory_quota() const;
  [[nodiscard]] bool has_history() const { return has_history_; }
  // Returns the keys of the range as they were at a revision. Requires, here and below: the revision is not before
  // compacted_by_clients().
  [[nodiscard]] std::vector<kv::MvccKeyValue> keys_at(const kv::KeyRange& keys, kv::Revision revision) const;
  // Returns the changes of these keys in the revisions [from, before), with the previous values.
  [[nodiscard]] std::vector<kv::ChangeOfKey> changes(const kv::KeyRange& keys, kv::Revision from,
                                                     kv::Revision before) const;
  [[nodiscard]] bool has_changes(const kv::KeyRange& keys, kv::Revision from, kv::Revision before) const;
  [[nodiscard]] const std::map<std::int64_t, Lease>& leases() const { return leases_; }
  [[nodiscard]] const std::map<std::string, std::uint64_t>& counts() const { return counts_; }
  [[nodiscard]] std::vector<std::string> take_broken() { return std::exchange(broken_, {}); }

 private:
  [[nodiscard]] std::optional<BytesView> command_of(const raft::Record& record, const node::Outcome& outcome);
  void begin_history(raft::Index index);
  void on(const kv::GrantLease& grant, kv::Renewal index, Instant now);
  void on(const kv::RevokeLease& revoke, kv::Renewal, Instant);
  void on(const kv::RenewLeases& renew, kv::Renewal index, Instant now);
  void on(const kv::EndLeases& ends, kv::Renewal, Instant now);
  void on(const kv::Compact& compact, kv::Renewal, Instant);
  void on(const kv::Configure& wanted, kv::Renewal, Instant);
  // No client of the simulator sends these commands.
  void on(const Is<kv::SetAlarm, kv::ChangeAccounts, kv::LogIn, kv::RenewTokens, kv::CheckpointLeases> auto&,
          kv::Renewal, Instant) {}
  void on(const kv::Txn&, kv::Renewal, Instant) {}
  void on(const kv::KeepHistory&, kv::Renewal, Instant) {}
  void end(std::int64_t lease);
  void change_all(raft::Index index, const std::vector<node::Change>& changes);
  void change(kv::Revision revision, const node::Change& change);
  void check_ended(raft::Index index, const std::vector<node::Change>& changes);
  void retain(ClusterTime now);
  // The bytes that count against a quota, and the size of that quota. A `limit` of 0 means no limit.
  struct Level {
    std::uint64_t used = 0;
    std::uint64_t limit = 0;
  };
  // Returns the usage of two quotas: first the one on the store's total size, then the one on its memory.
  [[nodiscard]] std::array<Level, 2> levels() const;
  // True if `bytes` more fit into the quota, with sizes counted as in etcd. Requires: the quota is too large to be
  // reached, or the retention has never compacted.
  [[nodiscard]] bool fits_database(std::uint64_t bytes) const;
  void broken(std::string law) { broken_.push_back(std::move(law)); }

  std::map<Bytes, kv::MvccKeyValue> keys_;
  // For each key and revision, the state of the key from that revision on. nullopt if the key does not exist then.
  std::map<Bytes, std::map<kv::Revision, std::optional<kv::MvccKeyValue>>> past_;
  std::map<kv::Revision, std::vector<kv::ChangeOfKey>> changes_;
  std::map<std::int64_t, Lease> leases_;
  std::set<std::uint64_t> ended_;  // the leases that the current entry has ended, in the form of MvccKeyValue::owner
  kv::Revision revision_ = 1;
  kv::Revision compacted_ = -1;
  kv::Revision retained_ = -1;  // the newest revision up to which the retention may have compacted
  std::map<ClusterTime, kv::Revision> revision_at_;
  std::uint64_t changed_bytes_ = 0;  // an upper bound for the size of all changes
  kv::StoreSettings settings_;
  kv::EtcdRules etcd_rules_;
  raft::Version version_ = 0;
  bool is_counted_ = false;
  bool has_history_ = false;
  std::set<std::pair<node::SessionId, std::uint64_t>> written_;  // session and sequence of the writes that were applied
  ByIndex<std::uint32_t> changed_;                               // a checksum of each entry's changes
  std::map<std::string, std::uint64_t> counts_;
  std::vector<std::string> broken_;
};

}  // namespace zraft::sim
