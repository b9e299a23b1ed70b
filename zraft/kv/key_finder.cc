// SPDX-License-Identifier: Apache-2.0
//
// See key_finder.h.
#include "zraft/kv/key_finder.h"

#include "zraft/kv/messages.h"
#include "zraft/kv/revisions.h"

namespace zraft::kv {
namespace {

void add_accesses(const Operations& operations, std::vector<KeyAccess>& to);

void add_access(const RangeOperation& one, std::vector<KeyAccess>& to) {
  to.push_back({Bytes(one.keys.common_start()), false});
}
void add_access(const PutOperation& one, std::vector<KeyAccess>& to) {
  to.push_back({one.key, true});
  if (one.wants_previous) to.push_back({one.key, false});
}
void add_access(const DeleteOperation& one, std::vector<KeyAccess>& to) {
  to.push_back({Bytes(one.keys.common_start()), true});
  if (one.wants_previous) to.push_back({Bytes(one.keys.common_start()), false});
}
void add_access(const Operations& inner, std::vector<KeyAccess>& to) { add_accesses(inner, to); }

void add_accesses(const Operations& operations, std::vector<KeyAccess>& to) {
  for (const Comparison& one : operations.comparisons) to.push_back({Bytes(one.keys.common_start()), false});
  for (const auto* branch : {&operations.then, &operations.otherwise}) {
    for (const Operation& one : *branch) {
      std::visit([&to](const auto& any) { add_access(any, to); }, one.what);
    }
  }
}

// A lease can own any key, so revoking one is a write of the whole store.
std::vector<KeyAccess> accesses_of(const RevisionCommand& command) {
  std::vector<KeyAccess> accesses;
  if (const auto* operations = std::get_if<Operations>(&command)) {
    add_accesses(*operations, accesses);
  } else if (std::holds_alternative<RevokeLease>(command) || std::holds_alternative<EndLeases>(command) ||
             std::holds_alternative<Compact>(command) || std::holds_alternative<Configure>(command) ||
             std::holds_alternative<SetAlarm>(command)) {
    accesses.push_back({{}, true});
  }
  return accesses;
}

std::vector<KeyAccess> accesses_of(const RevisionQuery& query) {
  std::vector<KeyAccess> accesses;
  if (const auto* operations = std::get_if<Operations>(&query)) {
    add_accesses(*operations, accesses);
  } else if (const auto* changes = std::get_if<ReadChanges>(&query)) {
    accesses.push_back({Bytes(changes->keys.common_start()), false});
  } else if (const auto* lease = std::get_if<ReadLease>(&query); lease != nullptr && lease->wants_keys) {
    accesses.push_back({{}, false});
  }
  return accesses;
}

std::vector<KeyAccess> accesses_of(const Command& command) {
  std::vector<KeyAccess> accesses;
  std::visit(
      [&accesses](const auto& any) {
        if constexpr (requires { any.key; }) {
          accesses.push_back({any.key, true});
        } else {
          for (const Condition& condition : any.conditions) accesses.push_back({condition.key, false});
          for (const Write& write : any.writes) accesses.push_back({write.key, true});
        }
      },
      command);
  return accesses;
}

// No key is empty. Clients read the empty key to check that a group is a key-value store.
std::vector<KeyAccess> accesses_of(const Query& query) {
  if (const auto* scan = std::get_if<Scan>(&query)) return {{scan->prefix, false}};
  if (const auto* count = std::get_if<Count>(&query)) return {{count->prefix, false}};
  if (const Bytes& key = std::get<Get>(query).key; !key.empty()) return {{key, false}};
  return {};
}

template <class Message>
std::vector<KeyAccess> keys_in(const Result<Message>& message, bool is_write) {
  return message ? accesses_of(*message) : std::vector<KeyAccess>{{.is_write = is_write}};
}

std::vector<KeyAccess> keys_of_command(BytesView bytes) {
  if (is_revision_command(bytes)) return keys_in(decode_revision_command(bytes), true);
  return keys_in(decode_command(bytes), true);
}

std::vector<KeyAccess> keys_of_query(BytesView bytes) {
  return is_revision_query(bytes) ? keys_in(decode_revision_query(bytes), false) : keys_in(decode_query(bytes), false);
}

}  // namespace

KeyFinder key_finder() { return {.of_command = keys_of_command, .of_query = keys_of_query}; }

}  // namespace zraft::kv
