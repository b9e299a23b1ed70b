// SPDX-License-Identifier: Apache-2.0
//
// The etcd-style messages of the key-value store: operations on ranges of keys, the history of each key, and leases.
// Groups with the backend `memory` understand these messages since group version 5. The store starts to keep a history
// at the first such command.
//
// A revision is the version of a key (messages.h). The backend `memory` uses the index of the log entry that wrote it.
// The backend `memory-counted` counts as etcd does. Compare the revisions after some entries:
//
//   index  entry                         memory  memory-counted
//   3      (the store is empty)          1       1
//   4      put a and b, in one request   4       2
//   5      grant a lease                 4       2
//   6      delete c, which is not there  4       2
//   7      delete a                      7       3
//
// The layout of each message is its list of fields (base/fields.h), after a u8 tag that continues the numbering of
// messages.h: 6 for every command, 4 for every query, and 4 for their results.
#pragma once

#include <compare>
#include <concepts>
#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/base/versions.h"
#include "zraft/kv/accounts.h"
#include "zraft/kv/key_range.h"
#include "zraft/kv/store_settings.h"

namespace zraft::kv {

// The number of a state of the store. It is signed, as in etcd. There is no implicit conversion from an unsigned
// integer, or to any integer, so a revision cannot be confused with the index of a log entry.
struct Revision {
  std::int64_t value = 0;

  constexpr Revision() = default;
  constexpr Revision(std::signed_integral auto number) : value(number) {}
  friend constexpr auto operator<=>(const Revision&, const Revision&) = default;
  friend constexpr Revision operator+(Revision revision, std::int64_t steps) { return revision.value + steps; }
  friend constexpr Revision operator-(Revision revision, std::int64_t steps) { return revision.value - steps; }
  friend auto& operator<<(auto& stream, Revision revision) { return stream << revision.value; }
};
// These two functions convert between a Revision and the same number as an unsigned integer. The store uses the
// unsigned form, and so does zraft's own client protocol (messages.h), which calls it a version.
constexpr Revision revision_of_number(std::uint64_t number) { return static_cast<std::int64_t>(number); }
constexpr std::uint64_t number_of(Revision revision) { return static_cast<std::uint64_t>(revision.value); }

// The index of the log entry that granted or renewed a lease. A renewal does not create a revision.
using Renewal = std::int64_t;

// A key as it was at some revision.
struct MvccKeyValue {
  Bytes key = {};
  Bytes value = {};
  Revision create_revision = 0;  // the revision that created the key
  Revision mod_revision = 0;     // the revision of the key's last write
  std::int64_t writes = 0;       // number of writes since the key was created
  std::uint64_t owner = 0;       // the owner number (see below) of the key's lease or session; 0: none
  static void list(auto& self, auto& fields) {
    fields(self.key, self.value, self.create_revision, self.mod_revision, self.writes, self.owner);
  }
  friend bool operator==(const MvccKeyValue&, const MvccKeyValue&) = default;
};

// Leases and sessions own keys in the same way, so they share one space of owner numbers:
//
//   1 to 2^53 - 1      sessions, whose ids are log indexes
//   2^53 to 2^63 - 1   leases with a negative id, since version 10 of the group
//   above 2^63         leases with a positive id
//
// The middle range is too small for all negative ids (has_own_number()). A negative id that does not fit shares the
// number of the positive id that differs from it only in the sign bit.
constexpr std::uint64_t lease_bit = std::uint64_t{1} << 63;
constexpr std::uint64_t sessions_end = std::uint64_t{1} << 53;
// A lease with a negative id has the owner number `id ^ negative_lease_mask`. For the ids 0xda40... to 0xda5f..., that
// number would collide with a session's, so it is not used. The mask is chosen so that people rarely pick these ids.
constexpr std::uint64_t negative_lease_mask = 0xda40'0000'0000'0000;

constexpr bool has_own_number(std::int64_t lease) {
  return (static_cast<std::uint64_t>(lease) ^ negative_lease_mask) >= sessions_end;
}
constexpr std::uint64_t owner_of_lease(std::int64_t lease, std::uint16_t version = versions::v10) {
  const auto id = static_cast<std::uint64_t>(lease);
  if (lease < 0 && version >= versions::v10 && has_own_number(lease)) return id ^ negative_lease_mask;
  return lease == 0 ? 0 : id | lease_bit;
}
constexpr bool is_lease(std::uint64_t owner) { return owner >= sessions_end; }
// Returns the id of the lease or session that has this owner number.
constexpr std::int64_t id_of_owner(std::uint64_t owner) {
  const bool is_negative = is_lease(owner) && owner < lease_bit;
  return static_cast<std::int64_t>(is_negative ? owner ^ negative_lease_mask : owner & ~lease_bit);
}

// --- operations ---

struct RangeOperation {
  enum class SortedBy : std::uint8_t { key, writes, create_revision, mod_revision, value, last = value };
  KeyRange keys = {};
  Revision revision = 0;   // the revision to read; 0 or less: the current one
  std::int64_t limit = 0;  // maximum number of items; 0 or less: no limit
  SortedBy sorted_by = SortedBy::key;
  bool is_descending = false;
  // If true, `limit` selects items in key order, and only those items are then sorted.
  bool has_limit_first = false;
  bool without_values = false;
  bool only_count = false;
  bool without_count = false;
  // The next four fields filter the keys by their revisions. 0 disables a filter.
  Revision min_mod_revision = 0;
  Revision max_mod_revision = 0;
  Revision min_create_revision = 0;
  Revision max_create_revision = 0;
  // The size at which the result ends early and sets RangeResult::is_cut. 0: no size limit.
  std::uint32_t page_bytes = 0;
  static void list(auto& self, auto& fields) {
    fields(self.keys, self.revision, self.limit, self.sorted_by, self.is_descending, self.has_limit_first,
           self.without_values, self.only_count, self.without_count, self.min_mod_revision, self.max_mod_revision,
           self.min_create_revision, self.max_create_revision, self.page_bytes);
  }
  friend bool operator==(const RangeOperation&, const RangeOperation&) = default;
};
// Only a range in ascending key order can be read in pages. Other orders need all keys at once.
[[nodiscard]] inline bool is_in_key_order(const RangeOperation& range) {
  return range.sorted_by == RangeOperation::SortedBy::key && !range.is_descending;
}
struct PutOperation {
  Bytes key = {};
  Bytes value = {};
  std::int64_t lease = 0;  // the lease that will own the key; 0: none
  // If true, the key keeps its current value. The key must exist if this flag or `keeps_owner` is set.
  bool keeps_value = false;
  bool keeps_owner = false;
  bool wants_previous = false;
  static void list(auto& self, auto& fields) { list(self, self.value, fields); }
  static void list(auto& self, auto& its_value, auto& fields) {
    fields(self.key, its_value, self.lease, self.keeps_value, self.keeps_owner, self.wants_previous);
  }
  friend bool operator==(const PutOperation&, const PutOperation&) = default;
};
struct DeleteOperation {
  KeyRange keys = {};
  bool wants_previous = false;
  static void list(auto& self, auto& fields) { fields(self.keys, self.wants_previous); }
  friend bool operator==(const DeleteOperation&, const DeleteOperation&) = default;
};

// A condition of a Txn. It holds if it is true for each key of the range. A missing key counts as having 0 for its
// revisions, write count and lease. Comparing the value of a missing key is always false.
struct Comparison {
  enum class Of : std::uint8_t { writes, create_revision, mod_revision, value, lease, last = lease };
  enum class Is : std::uint8_t { equal, greater, less, not_equal, last = not_equal };
  KeyRange keys = {};
  Of of = Of::writes;
  Is is = Is::equal;
  std::int64_t number = 0;
  Bytes value = {};  // the operand for Of::value
  static void list(auto& self, auto& fields) { fields(self.keys, self.of, self.is, self.number, self.value); }
  friend bool operator==(const Comparison&, const Comparison&) = default;
};

struct Operation;
// A transaction. If all comparisons hold, the operations in `then` run in order; otherwise those in `otherwise` run.
// All comparisons, including those of nested transactions, see the state before the first operation. No key is written
// twice.
struct Txn {
  std::vector<Comparison> comparisons = {};
  std::vector<Operation> then;
  std::vector<Operation> otherwise;
  static void list(auto& self, auto& fields) { fields(self.comparisons, self.then, self.otherwise); }
  friend bool operator==(const Txn&, const Txn&) = default;
};
struct Operation {
  std::variant<RangeOperation, PutOperation, DeleteOperation, Txn> what = {};
  static void list(auto& self, auto& fields) { fields(self.what); }
  friend bool operator==(const Operation&, const Operation&) = default;
};

// True if both branches contain only range reads.
[[nodiscard]] bool is_read_only(const Txn& operations);

struct RangeResult {
  // The store's revision when the operation ran. The field has the same meaning in the result types below.
  Revision revision = 0;
  std::vector<MvccKeyValue> items = {};
  std::int64_t count = 0;  // number of keys in the whole range
  bool has_more = false;   // the limit left out some items
  // True if the result stopped at RangeOperation::page_bytes. Read on after its last key, at the same revision.
  bool is_cut = false;
  static void list(auto& self, auto& fields) {
    fields(self.revision, self.items, self.count, self.has_more, self.is_cut);
  }
  friend bool operator==(const RangeResult&, const RangeResult&) = default;
};
struct PutResult {
  Revision revision = 0;
  std::optional<MvccKeyValue> previous = {};
  static void list(auto& self, auto& fields) { fields(self.revision, self.previous); }
  friend bool operator==(const PutResult&, const PutResult&) = default;
};
struct DeleteResult {
  Revision revision = 0;
  std::int64_t deleted = 0;
  std::vector<MvccKeyValue> previous = {};
  static void list(auto& self, auto& fields) { fields(self.revision, self.deleted, self.previous); }
  friend bool operator==(const DeleteResult&, const DeleteResult&) = default;
};
struct OperationResult;
struct TxnResult {
  Revision revision = 0;
  bool has_held = false;  // all comparisons held
  std::vector<OperationResult> results;
  static void list(auto& self, auto& fields) { fields(self.revision, self.has_held, self.results); }
  friend bool operator==(const TxnResult&, const TxnResult&) = default;
};
struct OperationResult {
  std::variant<RangeResult, PutResult, DeleteResult, TxnResult> what = {};
  static void list(auto& self, auto& fields) { fields(self.what); }
  friend bool operator==(const OperationResult&, const OperationResult&) = default;
};

// --- further commands ---

// A lease owns keys, which are deleted when the lease ends. A lease expires unless renewed within its time to live.
struct GrantLease {
  std::int64_t lease = 0;  // the id of the new lease; with 0, the store chooses an id
  std::int64_t seconds = 0;
  static void list(auto& self, auto& fields) { fields(self.lease, self.seconds); }
  friend bool operator==(const GrantLease&, const GrantLease&) = default;
};
struct RevokeLease {
  std::int64_t lease = 0;
  static void list(auto& self, auto& fields) { fields(self.lease); }
  friend bool operator==(const RevokeLease&, const RevokeLease&) = default;
};
// Restarts the time to live of each listed lease. Since group version 12, it can also be sent as a query, which writes
// no log entry. That is safe because a new leader restarts the time to live of all leases anyway.
struct RenewLeases {
  static constexpr std::size_t at_once = 10'000;  // maximum number of leases that a node sends in one request

  std::vector<std::int64_t> leases = {};
  static void list(auto& self, auto& fields) { fields(self.leases); }
  friend bool operator==(const RenewLeases&, const RenewLeases&) = default;
};
// Ends each listed lease unless it was renewed after `renewed`. So a renewal at the last moment wins.
struct EndLeases {
  struct Overdue {
    std::int64_t lease = 0;
    Renewal renewed = 0;
    static void list(auto& self, auto& fields) { fields(self.lease, self.renewed); }
    friend bool operator==(const Overdue&, const Overdue&) = default;
  };
  std::vector<Overdue> leases = {};
  static void list(auto& self, auto& fields) { fields(self.leases); }
  friend bool operator==(const EndLeases&, const EndLeases&) = default;
};
// Records how much of its time to live each lease has used, so that a later leader grants only the remaining time. A
// lease is skipped if it was renewed after the log index `renewed`. After a checkpoint, the next RenewLeases for the
// lease must be sent as a command, not as a query. Available since group version 13.
struct CheckpointLeases {
  struct Running {
    std::int64_t lease = 0;
    Renewal renewed = 0;
    ClusterTime start = {};  // when the lease's time to live started
    static void list(auto& self, auto& fields) { fields(self.lease, self.renewed, self.start); }
    friend bool operator==(const Running&, const Running&) = default;
  };
  std::vector<Running> leases = {};
  static void list(auto& self, auto& fields) { fields(self.leases); }
  friend bool operator==(const CheckpointLeases&, const CheckpointLeases&) = default;
};
// Drops the history before `revision`. Earlier revisions can no longer be read.
struct Compact {
  Revision revision = 0;
  static void list(auto& self, auto& fields) { fields(self.revision); }
  friend bool operator==(const Compact&, const Compact&) = default;
};
// Makes the store keep a history of its changes from now on. If the store already has a history, the command is a
// no-op, except that the store may drop expired history while applying it.
struct KeepHistory {
  static void list(auto&, auto&) {}
  friend bool operator==(const KeepHistory&, const KeepHistory&) = default;
};

// Changes each setting whose field has a value. Unlike the other commands of this file, Configure does not make the
// store begin to keep a history.
struct Configure {
  std::optional<std::uint64_t> chosen_quota = {};
  std::optional<std::uint64_t> default_quota = {};
  std::optional<Retention> retention = {};
  bool is_of_etcd = false;  // if true, `chosen_quota` and `retention` mean the same as etcd's flags (EtcdRules)
  static void list(auto& self, auto& fields) {
    fields(self.chosen_quota, self.default_quota, self.retention);
    fields.ending(self.is_of_etcd, [](bool is_set) { return is_set; });
  }
  friend bool operator==(const Configure&, const Configure&) = default;
};

// Raises or clears etcd's alarm NOSPACE. While an alarm is raised, the store refuses puts and lease grants.
struct SetAlarm {
  std::uint64_t member = 0;  // the member for which the alarm is raised or cleared
  bool is_raised = false;
  static void list(auto& self, auto& fields) { fields(self.member, self.is_raised); }
  friend bool operator==(const SetAlarm&, const SetAlarm&) = default;
};

using RevisionCommand = std::variant<Txn, GrantLease, RevokeLease, RenewLeases, EndLeases, Compact, KeepHistory,
                                     Configure, SetAlarm, ChangeAccounts, LogIn, RenewTokens, CheckpointLeases>;

// Why a command changed nothing, or a query has no answer.
struct Refusal {
  enum class Why : std::uint8_t {
    key_not_found,
    lease_not_found,
    lease_exists,
    compacted,
    future_revision,
    result_too_large,
    too_many_leases,
    no_revisions,  // the backend keeps no revisions
    no_space,      // the store has reached its quota
    has_alarm,     // the alarm NOSPACE is raised (SetAlarm)
    last = has_alarm,
  };
  Why why = Why::key_not_found;
  Revision revision = 0;  // the store's current revision; with Why::compacted, the revision of the last compaction
  static void list(auto& self, auto& fields) { fields(self.why, self.revision); }
  friend bool operator==(const Refusal&, const Refusal&) = default;
};
struct Granted {
  Revision revision = 0;
  std::int64_t lease = 0;
  std::int64_t seconds = 0;
  static void list(auto& self, auto& fields) { fields(self.revision, self.lease, self.seconds); }
  friend bool operator==(const Granted&, const Granted&) = default;
};
// The result of RenewLeases: the time to live of each lease in seconds, or 0 if the lease does not exist.
struct Renewed {
  // This value in `seconds` means that the renewal was sent as a query, and must be repeated as a command. That happens
  // if the lease has a checkpoint, or if the log may hold an entry that ends or checkpoints the lease.
  static constexpr std::int64_t needs_command = -1;
  Revision revision = 0;
  std::vector<std::int64_t> seconds = {};
  static void list(auto& self, auto& fields) { fields(self.revision, self.seconds); }
  friend bool operator==(const Renewed&, const Renewed&) = default;
};
struct Applied {
  Revision revision = 0;
  static void list(auto& self, auto& fields) { fields(self.revision); }
  friend bool operator==(const Applied&, const Applied&) = default;
};
struct Denied {
  Revision revision = 0;
  Denial why = Denial::no_user;
  static void list(auto& self, auto& fields) { fields(self.revision, self.why); }
  friend bool operator==(const Denied&, const Denied&) = default;
};
// The reply to a successful ChangeAccounts, LogIn or Needs.
struct Admitted {
  Revision revision = 0;
  Bytes user = {};
  bool is_on = false;  // this field and the next two copy `is_on`, `revision` and `changes` of Accounts
  std::uint64_t rights_revision = 1;
  std::uint64_t account_changes = 0;
  static void list(auto& self, auto& fields) {
    fields(self.revision, self.user, self.is_on, self.rights_revision, self.account_changes);
  }
  friend bool operator==(const Admitted&, const Admitted&) = default;
};
using RevisionOutcome = std::variant<Refusal, TxnResult, Granted, Renewed, Applied, Denied, Admitted>;

// --- queries ---

// Reads the changes of `keys` from the revision `from` on, in order.
struct ReadChanges {
  Revision from = 0;
  KeyRange keys = {};
  bool wants_previous = false;
  std::uint32_t page_bytes = 0;
  // How many changes of the revision `from` to skip, because the reader has already seen them. Setting this field also
  // allows the answer to end in the middle of a revision. Without it, a revision may be too large for one answer.
  // Builds before group version 10 refuse a query that sets this field.
  std::optional<std::uint64_t> passed = {};
  // If `among` is not empty, only keys in its ranges are reported. The ranges ascend and do not overlap. Requires:
  // `passed` is set. Builds before group version 10 refuse `among`.
  std::vector<KeyRange> among = {};
  // If set, the answer includes changes that are already compacted, as long as the queried member still has them in
  // memory. This is for a watch that began before the compaction. Requires: `among` is not empty.
  bool wants_compacted = false;
  static void list(auto& self, auto& fields) {
    fields(self.from, self.keys, self.wants_previous, self.page_bytes);
    fields.ending(self.passed, [](const auto& passed) { return passed.has_value(); });
    fields.ending(self.among, [](const auto& among) { return !among.empty(); });
    fields.ending(self.wants_compacted, [](bool wants) { return wants; });
  }
  friend bool operator==(const ReadChanges&, const ReadChanges&) = default;
};
struct ReadLease {
  std::int64_t lease = 0;
  bool wants_keys = false;
  static void list(auto& self, auto& fields) { fields(self.lease, self.wants_keys); }
  friend bool operator==(const ReadLease&, const ReadLease&) = default;
};
// Lists one page of leases, ordered by the log index of their grant or last renewal. The page starts after the index
// `after`. For the next page, set `after` to the last lease's `renewed`. Stop at Leases::is_last_page(), not at an
// empty page: renewals keep moving leases to the end of the list, so an empty page may never come.
struct ReadLeases {
  // The number of leases in a full page. A page can be longer, because it never splits the leases of one log entry.
  static constexpr std::size_t page_size = 10'000;
  Renewal after = 0;
  static void list(auto& self, auto& fields) { fields(self.after); }
  friend bool operator==(const ReadLeases&, const ReadLeases&) = default;
};
struct ReadOverview {
  static void list(auto&, auto&) {}
  friend bool operator==(const ReadOverview&, const ReadOverview&) = default;
};
// Asks when the time to live of a lease started. Only the leader's answer is exact.
struct ReadLeaseStart {
  std::int64_t lease = 0;
  static void list(auto& self, auto& fields) { fields(self.lease); }
  friend bool operator==(const ReadLeaseStart&, const ReadLeaseStart&) = default;
};
struct ReadStoreStatus {
  static void list(auto&, auto&) {}
  friend bool operator==(const ReadStoreStatus&, const ReadStoreStatus&) = default;
};
struct ReadAlarms {
  static void list(auto&, auto&) {}
  friend bool operator==(const ReadAlarms&, const ReadAlarms&) = default;
};
// One step of a long read that takes several queries. The queried member keeps a frozen copy of the store for that
// read, called a hold (machines/rules/held_states.h). A hold is not replicated, so the group's version does not matter.
// But the member's build must support group version 11, or it refuses this query.
struct Hold {
  enum class Step : std::uint8_t {
    // Keeps the currently readable revisions in memory for some seconds, even if they get compacted. Answer: Overview.
    keep,
    // Makes the frozen copy, including compacted revisions that are still in memory. Answer: Overview of the copy.
    freeze,
    read,     // runs `operations` on the held state. Answer: TxnResult, or Refusal
    release,  // ends the hold. Answer: Overview
    last = release,
  };
  std::uint64_t id = 0;  // identifies the hold; the reader chooses the id
  Step step = Step::keep;
  Txn operations = {};
  static void list(auto& self, auto& fields) { fields(self.id, self.step, self.operations); }
  friend bool operator==(const Hold&, const Hold&) = default;
};
// All queries of this file. A Txn that is sent as a query must not write.
using RevisionQuery = std::variant<Txn, ReadChanges, ReadLease, ReadLeases, ReadOverview, ReadLeaseStart,
                                   ReadStoreStatus, ReadAlarms, ReadAccounts, Needs, Hold, RenewLeases>;

struct ChangeOfKey {
  MvccKeyValue now = {};  // the key after the change; a deletion sets only `key` and `mod_revision`
  bool is_deletion = false;
  std::optional<MvccKeyValue> previous = {};  // the key before the change, if `wants_previous` was set
  static void list(auto& self, auto& fields) { fields(self.now, self.is_deletion, self.previous); }
  friend bool operator==(const ChangeOfKey&, const ChangeOfKey&) = default;
};
struct Changes {
  Revision revision = 0;  // the store's current revision
  Revision next = 0;      // all changes before this revision have been reported
  std::vector<ChangeOfKey> changes = {};
  // The position within the revision `next` at which to continue; pass it as ReadChanges::passed. It counts all changes
  // covered so far in that revision, including changes of keys that were not asked for.
  std::uint64_t passed = 0;
  std::uint64_t account_changes = 0;  // the current Accounts::changes, or 0 if authentication is off
  static void list(auto& self, auto& fields) {
    fields(self.revision, self.next, self.changes);
    fields.endings(self.passed, self.account_changes);
  }
  friend bool operator==(const Changes&, const Changes&) = default;
};
struct LeaseState {
  std::int64_t lease = 0;
  std::int64_t seconds = 0;
  Renewal renewed = 0;
  // How much of its time to live the lease had used at its last checkpoint. Only snapshots encode this field.
  Duration used = {};
  static void list(auto& self, auto& fields) { fields(self.lease, self.seconds, self.renewed); }
  friend bool operator==(const LeaseState&, const LeaseState&) = default;
};
struct Leases {
  Revision revision = 0;
  std::int64_t count = 0;  // number of all leases in the store
  std::vector<LeaseState> leases = {};
  std::vector<Bytes> keys = {};  // the keys that the lease owns; only for ReadLease
  [[nodiscard]] bool is_last_page() const { return leases.size() < ReadLeases::page_size; }
  static void list(auto& self, auto& fields) { fields(self.revision, self.count, self.leases, self.keys); }
  friend bool operator==(const Leases&, const Leases&) = default;
};
struct Overview {
  Revision revision = 0;
  Revision compacted = 0;  // the oldest readable revision; -1: never compacted
  std::int64_t keys = 0;
  std::int64_t changes = 0;  // number of changes in the history
  std::uint64_t digest = 0;  // checksum of the state
  bool has_history = false;
  static void list(auto& self, auto& fields) {
    fields(self.revision, self.compacted, self.keys, self.changes, self.digest, self.has_history);
  }
  friend bool operator==(const Overview&, const Overview&) = default;
};
struct LeaseStart {
  Revision revision = 0;
  ClusterTime time = {};  // start of the time to live: see machines::LeaseTable::start_of()
  static void list(auto& self, auto& fields) { fields(self.revision, self.time); }
  friend bool operator==(const LeaseStart&, const LeaseStart&) = default;
};
struct StoreStatus {
  Revision revision = 0;
  Revision compacted = 0;
  bool is_counted = false;    // the store counts revisions as etcd does
  bool has_settings = false;  // the group has reached version 10, which introduced the settings
  bool has_history = false;   // false: the store keeps no history, and `revision` is 1
  std::uint64_t keys = 0;
  std::uint64_t data_bytes = 0;  // size of the data, as the quota counts it
  std::uint64_t history_bytes = 0;
  StoreSettings settings = {};
  static void list(auto& self, auto& fields) {
    fields(self.revision, self.compacted, self.is_counted, self.has_settings, self.has_history, self.keys,
           self.data_bytes, self.history_bytes, self.settings);
  }
  friend bool operator==(const StoreStatus&, const StoreStatus&) = default;
};
struct Alarms {
  Revision revision = 0;
  std::vector<std::uint64_t> members = {};  // the members for which an alarm is raised
  static void list(auto& self, auto& fields) { fields(self.revision, self.members); }
  friend bool operator==(const Alarms&, const Alarms&) = default;
};
struct AccountsRead {
  Revision revision = 0;
  Accounts accounts = {};  // holds only the part that the query asked for
  static void list(auto& self, auto& fields) { fields(self.revision, self.accounts); }
  friend bool operator==(const AccountsRead&, const AccountsRead&) = default;
};
using RevisionAnswer = std::variant<Refusal, TxnResult, Changes, Leases, Overview, LeaseStart, StoreStatus, Alarms,
                                    Denied, Admitted, AccountsRead, Renewed>;

[[nodiscard]] Bytes encode(const RevisionCommand& command);
[[nodiscard]] Bytes encode(const RevisionOutcome& outcome);
[[nodiscard]] Bytes encode(const RevisionQuery& query);
[[nodiscard]] Bytes encode(const RevisionAnswer& answer);

// These functions test which kind of message `bytes` holds. They look only at the leading tag bytes, and do not
// validate the rest.
[[nodiscard]] bool is_revision_command(BytesView bytes);
[[nodiscard]] bool is_revision_query(BytesView bytes);
[[nodiscard]] bool is_configure(BytesView bytes);
[[nodiscard]] bool is_set_alarm(BytesView bytes);
[[nodiscard]] bool is_account_command(BytesView bytes);
[[nodiscard]] bool is_checkpoint(BytesView bytes);
[[nodiscard]] bool is_hold(BytesView bytes);
[[nodiscard]] bool is_renewing_query(BytesView bytes);
// True for the requests that must not wait behind large writes: renewals of leases and tokens, the queries that precede
// a renewal, and reads of a lease's remaining time. Their answers are small.
[[nodiscard]] bool is_urgent(BytesView bytes);

// Errors of the decoders: bad_request for a command or query, which comes from a client; corrupt for an outcome or
// answer, which comes from a server.
[[nodiscard]] Result<RevisionCommand> decode_revision_command(BytesView bytes);
// Like decode_revision_command(), but leaves the values of puts empty to avoid copying them.
[[nodiscard]] Result<RevisionCommand> decode_revision_command_without_values(BytesView bytes);
[[nodiscard]] Result<RevisionOutcome> decode_revision_outcome(BytesView bytes);
[[nodiscard]] Result<RevisionQuery> decode_revision_query(BytesView bytes);
[[nodiscard]] Result<RevisionAnswer> decode_revision_answer(BytesView bytes);

}  // namespace zraft::kv
