// SPDX-License-Identifier: Apache-2.0
//
// See key_finder.h.
#include "zraft/kv/key_finder.h"

#include "zraft/kv/needs.h"

namespace zraft::kv {
namespace {

bool is_of_all_keys(const RevisionCommand& /*command*/, const Needs& needs) { return needs.rank == Needs::Rank::root; }
bool is_of_all_keys(const RevisionQuery& query, const Needs& /*needs*/) {
  return std::holds_alternative<Hold>(query) || std::holds_alternative<ReadLeases>(query) ||
         std::holds_alternative<ReadAccounts>(query);
}
bool is_of_all_keys(const Command&, const Needs&) { return false; }
bool is_of_all_keys(const Query&, const Needs&) { return false; }

template <class Message>
std::vector<KeyAccess> keys_in(const Result<Message>& message, bool is_write, bool counts_leases) {
  const Needs needs = message ? needs_of(*message) : Needs();
  if (!message || is_of_all_keys(*message, needs)) return {{.is_write = is_write}};
  if (counts_leases && !needs.leases.empty()) return {{.is_write = is_write || needs.leases.front().is_write}};
  std::vector<KeyAccess> accesses;
  for (const KeyUse& use : needs.keys) {
    accesses.push_back({use.is_prefix ? use.keys.key : Bytes(use.keys.common_start()), use.is_write});
  }
  return accesses;
}

template <bool CountsLeases>
std::vector<KeyAccess> keys_of_command(BytesView bytes) {
  bytes = split_signed(bytes).message;
  if (is_revision_command(bytes)) return keys_in(decode_revision_command_without_values(bytes), true, CountsLeases);
  return keys_in(decode_command(bytes), true, CountsLeases);
}

template <bool CountsLeases>
std::vector<KeyAccess> keys_of_query(BytesView bytes) {
  bytes = split_signed(bytes).message;
  if (is_revision_query(bytes)) return keys_in(decode_revision_query(bytes), false, CountsLeases);
  return keys_in(decode_query(bytes), false, CountsLeases);
}

// True if the command may change users or roles. Skips one prefix that names the caller (signed_by()). A command with a
// second such prefix counts as a change, because that prefix could hide one.
bool changes_accounts(BytesView command) {
  const BytesView message = split_signed(command).message;
  return is_account_command(message) || is_signed(message);
}

}  // namespace

KeyFinder key_finder() { return {keys_of_command<true>, keys_of_query<true>, changes_accounts}; }

KeyFinder key_finder_without_leases() { return {keys_of_command<false>, keys_of_query<false>, changes_accounts}; }

}  // namespace zraft::kv
