// SPDX-License-Identifier: Apache-2.0
//
// See key_finder.h.
#include "zraft/kv/key_finder.h"

#include "zraft/kv/needs.h"

namespace zraft::kv {
namespace {

// A lease can own any key, so its use counts for the whole store. The etcd port looks its keys up instead.
bool is_of_all_keys(const RevisionCommand& /*command*/, const Needs& needs) {
  return needs.rank == Needs::Rank::root || !needs.leases.empty();
}
bool is_of_all_keys(const RevisionQuery& query, const Needs& needs) {
  return !needs.leases.empty() || std::holds_alternative<Hold>(query) || std::holds_alternative<ReadLeases>(query) ||
         std::holds_alternative<ReadAccounts>(query);
}
bool is_of_all_keys(const Command&, const Needs&) { return false; }
bool is_of_all_keys(const Query&, const Needs&) { return false; }

template <class Message>
std::vector<KeyAccess> keys_in(const Result<Message>& message, bool is_write) {
  const Needs needs = message ? needs_of(*message) : Needs();
  if (!message || is_of_all_keys(*message, needs)) return {{.is_write = is_write}};
  std::vector<KeyAccess> accesses;
  for (const KeyUse& use : needs.keys) {
    accesses.push_back({use.is_prefix ? use.keys.key : Bytes(use.keys.common_start()), use.is_write});
  }
  return accesses;
}

std::vector<KeyAccess> keys_of_command(BytesView bytes) {
  if (is_revision_command(bytes)) return keys_in(decode_revision_command(bytes), true);
  return keys_in(decode_command(bytes), true);
}

std::vector<KeyAccess> keys_of_query(BytesView bytes) {
  return is_revision_query(bytes) ? keys_in(decode_revision_query(bytes), false) : keys_in(decode_query(bytes), false);
}

}  // namespace

KeyFinder key_finder() {
  return {.of_command = [](BytesView bytes) { return keys_of_command(split_signed(bytes).message); },
          .of_query = [](BytesView bytes) { return keys_of_query(split_signed(bytes).message); },
          .needs_admin = [](BytesView bytes) { return is_account_command(split_signed(bytes).message); }};
}

}  // namespace zraft::kv
