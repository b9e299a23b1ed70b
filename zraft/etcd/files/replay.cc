// SPDX-License-Identifier: Apache-2.0
//
// See replay.h. Lease checkpoints are skipped: an imported lease gets its whole time to live again.
#include "zraft/etcd/files/replay.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "zraft/etcd/files/account_records.h"
#include "zraft/etcd/group/operations.h"
#include "zraft/etcd/messages/account_messages.h"
#include "zraft/etcd/messages/messages.h"
#include "zraft/kv/needs.h"
#include "zraft/machines/rules/account_rules.h"

namespace zraft::etcd {
namespace {

constexpr int nested_messages_max = 300;  // protobuf's nesting limit; each nested transaction takes two levels

bool parse_request(const Bytes& bytes, etcdfiles::Request& request) {
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const std::uint8_t*>(bytes.data()),
                                            static_cast<int>(bytes.size()));
  in.SetRecursionLimit(nested_messages_max);
  return request.ParseFromCodedStream(&in) && in.ConsumedEntireMessage();
}

std::optional<kv::RevisionCommand> command_in(const etcdfiles::Request& request) {
  if (request.has_put()) return only(operation_of(request.put()));
  if (request.has_delete_range()) return only(operation_of(request.delete_range()));
  if (request.has_txn()) return operation_of(request.txn());
  if (request.has_compaction()) return kv::Compact{request.compaction().revision()};
  if (request.has_lease_revoke()) return kv::RevokeLease{request.lease_revoke().id()};
  const pb::LeaseGrantRequest& grant = request.lease_grant();
  if (grant.id() == 0 || grant.ttl() > machines::StoreImport::lease_seconds_max) return std::nullopt;
  return kv::GrantLease{.lease = grant.id(), .seconds = grant.ttl()};
}

// True if etcd refuses the request under the alarm NOSPACE. A put in either branch of a transaction counts, even if
// that branch would not run.
bool needs_space(const etcdfiles::Request& request) {
  const auto has_put = [](const auto& branch) { return std::ranges::any_of(branch, &pb::RequestOp::has_request_put); };
  return request.has_put() || request.has_lease_grant() || has_put(request.txn().success()) ||
         has_put(request.txn().failure());
}

void change_guards(Guards& guards, const etcdfiles::Request& request) {
  const pb::AlarmRequest& alarm = request.alarm();
  if (alarm.action() == pb::AlarmRequest::ACTIVATE) guards.alarms.emplace(alarm.alarm(), alarm.memberid());
  if (alarm.action() == pb::AlarmRequest::DEACTIVATE) guards.alarms.erase({alarm.alarm(), alarm.memberid()});
}

// Returns the identity whose permissions the store checks when it replays the request. A request runs as the user in
// its header. An empty user name has no right to any key, but may revoke a lease that has no keys. Compactions and
// lease grants run as the node itself, without a check: etcd makes any check for them before it writes the WAL.
kv::Caller caller_of(const etcdfiles::Request& request) {
  if (request.has_compaction() || request.has_lease_grant()) return {.kind = kv::Caller::Kind::node};
  return {
      .kind = kv::Caller::Kind::user, .name = request.header().user(), .revision = request.header().rights_revision()};
}

std::uint64_t growth_of_puts(const kv::Txn& operations) {  // NOLINT(misc-no-recursion): nested_messages_max
  std::uint64_t bytes = 0;
  for (const auto* branch : {&operations.then, &operations.otherwise}) {
    for (const kv::Operation& one : *branch) {
      if (const auto* inner = std::get_if<kv::Txn>(&one.what)) bytes += growth_of_puts(*inner);
      if (const auto* put = std::get_if<kv::PutOperation>(&one.what)) {
        const bool has_owner = put->lease != 0 || put->keeps_owner;
        bytes += machines::change_bytes +
                 static_cast<std::uint64_t>(machines::quota_bytes(put->key.size(), put->value.size(), has_owner));
      }
    }
  }
  return bytes;
}

std::uint64_t growth_of(const kv::RevisionCommand& command) {
  if (const auto* operations = std::get_if<kv::Txn>(&command)) return growth_of_puts(*operations);
  return std::holds_alternative<kv::GrantLease>(command) ? machines::lease_bytes : 0;
}

// Returns the part of the transaction whose permissions every etcd release checks. That part has no nested
// transactions, and only the key of each put. Later releases check the rest too.
kv::Txn always_checked(kv::Txn operations) {
  for (auto* branch : {&operations.then, &operations.otherwise}) {
    std::erase_if(*branch, [](const kv::Operation& one) { return std::holds_alternative<kv::Txn>(one.what); });
    for (kv::Operation& one : *branch) {
      if (auto* put = std::get_if<kv::PutOperation>(&one.what)) *put = {.key = put->key};
    }
  }
  return operations;
}

// What etcd did with a write in the WAL. The WAL does not record that, so it is inferred from the etcd releases that
// may have written the files. See the table in replay.h.
enum class Outcome : std::uint8_t {
  carried_out,
  refused,
  in_doubt,  // etcd may have applied or refused it; harmless if it would not change the store
  disputed,  // etcd may have applied the write differently than the store would
};

bool is_without_keys(const kv::KeyRange& keys) {
  return !keys.end.empty() && keys.end != kv::no_end && keys.end <= keys.key;
}

// True if the command names a key range whose end is not after its start. Whether etcd permits such a command depends
// on the order in which etcd holds the user's permissions, so the outcome cannot be inferred.
bool names_range_without_keys(const kv::RevisionCommand& command) {
  return std::ranges::any_of(kv::needs_of(command).keys, is_without_keys, &kv::KeyUse::keys);
}

// True if the command grants a permission, and etcd may record that grant differently than the store would. `is_early`:
// the files may come from etcd 3.5 or earlier.
bool is_disputed(const kv::RevisionCommand& command, const kv::AccountTable& table, bool is_early) {
  const auto* change = std::get_if<kv::ChangeAccounts>(&command);
  const auto* grant = change == nullptr ? nullptr : std::get_if<kv::GrantPermission>(&change->what);
  const kv::Role* role = grant == nullptr ? nullptr : table.find_role(grant->role);
  if (role == nullptr) return false;
  const kv::Permission& wanted = grant->permission;
  const kv::KeyRange& keys = wanted.keys;
  if (keys.key.empty() || is_without_keys(keys)) return is_early;
  const auto has_same_key = [&](const kv::Permission& one) { return one.keys.key == keys.key; };
  const auto is_narrowed = [&](const kv::Permission& one) {
    return one.keys == keys && one.type != wanted.type && wanted.type != kv::Permission::Type::read_write;
  };
  return std::ranges::count_if(role->permissions, has_same_key) > 1 &&
         std::ranges::any_of(role->permissions, is_narrowed);
}

bool is_barred(const etcdfiles::Request& request, const Guards& guards) {
  return guards.has(pb::CORRUPT) || (guards.has(pb::NOSPACE) && needs_space(request));
}

Outcome outcome_of(const etcdfiles::Request& request, const kv::RevisionCommand& command, const Replayed& now,
                   const machines::MemoryStore& store, int minor_version) {
  const bool lacks_space = now.guards.has(pb::NOSPACE);
  const kv::Caller caller = caller_of(request);
  const kv::Accounts& accounts = store.accounts().accounts();
  const auto is_allowed = [&](const kv::RevisionCommand& part) {
    return !accounts.is_on || machines::check_command(store, {caller, encode(part)});
  };
  const bool is_early = minor_version <= 5;
  if (!is_allowed(command)) {
    const bool is_checked_less =
        request.has_txn() && minor_version <= 6 && is_allowed(always_checked(std::get<kv::Txn>(command)));
    const bool is_sure = !is_checked_less && (!is_early || now.guards.alarms.empty()) && !now.has_changed_rights;
    return is_sure ? Outcome::refused : Outcome::in_doubt;
  }
  const bool is_of_unknown_type = request.has_grant_permission() && !permission_of(request.grant_permission().perm());
  if (is_of_unknown_type || is_disputed(command, store.accounts(), is_early)) return Outcome::disputed;
  const bool is_of_accounts = std::holds_alternative<kv::ChangeAccounts>(command);
  if (!is_of_accounts && is_barred(request, now.guards)) return Outcome::disputed;
  if (!is_of_accounts && accounts.is_on && now.has_changed_rights) return Outcome::in_doubt;
  if (lacks_space && growth_of(command) != 0) return Outcome::in_doubt;
  const bool needs_rights = accounts.is_on && !store.accounts().has_role(caller.name, kv::root_name);
  if (needs_rights && names_range_without_keys(command)) return Outcome::in_doubt;
  const bool is_outdated = accounts.is_on && caller.revision && *caller.revision < accounts.revision;
  return is_early && is_outdated && request.has_lease_revoke() ? Outcome::in_doubt : Outcome::carried_out;
}

Result<> apply_request(const etcdfiles::Request& request, const Database& database, Replayed& now,
                       machines::StoreImport* store) {
  change_guards(now.guards, request);
  now.may_have_logins = now.may_have_logins || request.has_auth_enable();
  std::optional<kv::RevisionCommand> command = command_in(request);
  if (database.minor_version() >= 6 && is_barred(request, now.guards)) command.reset();
  if (command) now.growth += growth_of(*command);
  if (store == nullptr) return {};
  if (auto change = account_change_in(request)) command = std::move(*change);
  if (!command) return {};
  const Outcome outcome = outcome_of(request, *command, now, store->store(), database.minor_version());
  if (outcome == Outcome::refused) return {};
  const kv::Revision revision = store->store().revision();
  const std::uint64_t rights = store->store().account_changes();
  now.has_changed_rights = now.has_changed_rights || std::holds_alternative<kv::ChangeAccounts>(*command);
  if (Result<> applied = store->apply(std::move(*command)); !applied) return applied;
  const bool has_effect = store->store().account_changes() != rights || store->store().revision() != revision;
  if (outcome == Outcome::carried_out || (outcome == Outcome::in_doubt && !has_effect)) return {};
  return fail(
      Code::unsupported,
      "etcd was stopped before its database had the last requests of its WAL. The effect of one of them depends on "
      "the release of etcd, and the files do not say which one ran here. Nothing was changed. If the other members "
      "serve with zraft, start this node again: it then gets the data from them. Otherwise start etcd again on all "
      "members, disarm its alarms, put or delete any key, stop etcd with SIGTERM, and swap again");
}

}  // namespace

Result<Replayed> replay(const WalReader& wal, const Database& database, raft::Index applied, MembersAt members,
                        std::size_t learners_max, machines::StoreImport* store) {
  Replayed now{
      .members = std::move(members.list), .guards = database.guards(), .may_have_logins = database.has_logins()};
  const Result<> read =
      wal.visit_after(std::min(applied, members.index), [&](const etcdfiles::Entry& entry) -> Result<> {
        const bool changes_members = entry.index() > members.index.value;
        etcdfiles::MemberChange change;
        etcdfiles::V2Request old;
        etcdfiles::Request request;
        if (entry.type() == etcdfiles::Entry::MEMBER_CHANGE && change.ParseFromString(entry.data())) {
          // Chooses etcd's learner limit for this entry. Unapplied entries use `learners_max`, except in etcd 3.4,
          // which lacks that setting. Applied entries use 1, because the setting may have changed since. Beyond the
          // limit, apply() still accepts a learner that the database lists.
          const bool is_undecided = entry.index() > applied.value && database.minor_version() != 4;
          const std::size_t limit = is_undecided ? learners_max : 1;
          if (!changes_members || now.members.apply(change, database.members(), limit)) return {};
        } else if (entry.type() == etcdfiles::Entry::REQUEST && old.ParseFromString(entry.data())) {
          if (!old.method().empty()) {
            if (changes_members) now.members.apply(old);
            return {};
          }
          if (parse_request(entry.data(), request)) {
            if (changes_members && request.has_publication()) now.members.apply(request.publication());
            return entry.index() > applied.value ? apply_request(request, database, now, store) : Result<>();
          }
        }
        return damaged("the WAL of " + database.name(), "its entry " + std::to_string(entry.index()) + " is invalid");
      });
  if (!read) return fail(read);
  return now;
}

}  // namespace zraft::etcd
