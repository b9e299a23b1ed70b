// SPDX-License-Identifier: Apache-2.0
//
// The semantics of the key-value store: one function per command and query.
#include "zraft/machines/kv_rules.h"

#include <string>
#include <utility>

#include "zraft/base/digest.h"
#include "zraft/kv/put_view.h"
#include "zraft/kv/revisions.h"

namespace zraft::machines {

using namespace kv;  // NOLINT: this file implements these messages

namespace {

// Smaller than a log record (64 MiB), to leave room for the rest of the command.
constexpr std::size_t limit_max = std::size_t{32} << 20;

std::unexpected<Error> no_revisions() {
  return fail(Code::unsupported,
              "the backend of the group keeps no revisions: create a group with the backend `memory`");
}

// --- limits ---

std::string beyond(std::string_view what, std::size_t size, std::size_t max, std::string_view setting) {
  return std::string(what) + " has " + std::to_string(size) + " bytes, the limit is " + std::to_string(max) +
         ": make it smaller or raise " + std::string(setting);
}

Result<> check_value(BytesView value, const KvLimits& limits) {
  if (value.size() <= limits.value_bytes_max) return {};
  return fail(Code::too_large, beyond("the value", value.size(), limits.value_bytes_max, "value_bytes_max"));
}

Result<> check_key(BytesView key, const KvLimits& limits) {
  if (key.size() <= limits.key_bytes_max) return {};
  return fail(Code::too_large, beyond("the key", key.size(), limits.key_bytes_max, "key_bytes_max"));
}

Result<> check(const kv::PutView& command, const KvLimits& limits) {
  if (auto ok = check_key(command.key, limits); !ok) return ok;
  return check_value(command.value, limits);
}

Result<> check(const Put& command, const KvLimits& limits) {
  return check(kv::PutView{command.key, command.value}, limits);
}

Result<> check(const Delete& command, const KvLimits& limits) { return check_key(command.key, limits); }

Result<> check(const CompareAndPut& command, const KvLimits& limits) {
  if (auto ok = check_key(command.key, limits); !ok) return ok;
  if (auto ok = check_value(command.expected.value_or(Bytes()), limits); !ok) return ok;
  return check_value(command.value, limits);
}

Result<> check(const CompareAndDelete& command, const KvLimits& limits) { return check_key(command.key, limits); }

Result<> check(const Transaction& command, const KvLimits& limits) {
  for (const Condition& condition : command.conditions) {
    if (auto ok = check_key(condition.key, limits); !ok) return ok;
    if (auto ok = check_value(condition.value, limits); !ok) return ok;
  }
  for (const Write& one : command.writes) {
    if (auto ok = check_key(one.key, limits); !ok) return ok;
    if (auto ok = check_value(one.value.value_or(Bytes()), limits); !ok) return ok;
  }
  return {};
}

// --- commands ---

// The execution of one log entry.
struct Entry {
  KvStore& store;
  std::uint64_t version;
  std::uint64_t owner = 0;  // owner of the written keys
  std::vector<node::Change> changes = {};
};

Result<kv::Outcome> put(Entry& entry, Bytes key, BytesView value, std::shared_ptr<const void> buffer = {}) {
  const Result<bool> existed = entry.store.put(
      {.version = entry.version, .key = key, .value = value, .owner = entry.owner, .buffer = std::move(buffer)});
  if (!existed) return fail(existed);
  entry.changes.push_back({.key = std::move(key), .event = encode_put_event(entry.version, entry.owner, value)});
  return Done{.version = entry.version, .existed = *existed};
}

Result<kv::Outcome> erase(Entry& entry, Bytes key, bool expired) {
  const Result<bool> existed = entry.store.erase(key);
  if (!existed) return fail(existed);
  const kv::Event event = DeletedEvent{.version = entry.version, .expired = expired};
  if (*existed) entry.changes.push_back({.key = std::move(key), .event = encode(event)});
  return Done{.version = entry.version, .existed = *existed};
}

Result<kv::Outcome> carry_out(Entry& entry, Put&& command) {
  return put(entry, std::move(command.key), command.value);
}

Result<kv::Outcome> carry_out(Entry& entry, Delete&& command) { return erase(entry, std::move(command.key), false); }

Result<kv::Outcome> carry_out(Entry& entry, CompareAndPut&& command) {
  Result<std::optional<Found>> found = entry.store.get(command.key);
  if (!found) return fail(found);
  std::optional<Bytes> actual;
  if (*found) actual = std::move((*found)->value);
  if (command.expected != actual) return Conflict{.actual = std::move(actual)};
  return put(entry, std::move(command.key), command.value);
}

Result<kv::Outcome> carry_out(Entry& entry, CompareAndDelete&& command) {
  Result<std::optional<Found>> found = entry.store.get(command.key);
  if (!found) return fail(found);
  if (!*found) return Conflict{.actual = std::nullopt};
  if ((*found)->version != command.version) return Conflict{.actual = std::move((*found)->value)};
  return erase(entry, std::move(command.key), false);
}

bool holds(const Condition& condition, const std::optional<Found>& found) {
  switch (condition.what) {
    case Condition::What::absent: return !found;
    case Condition::What::exists: return found.has_value();
    case Condition::What::has_value: return found && found->value == condition.value;
    case Condition::What::has_version: return found && found->version == condition.version;
  }
  return false;
}

// Reads all keys before the first write, because a store need not return what the same entry wrote.
Result<kv::Outcome> carry_out(Entry& entry, Transaction&& command) {
  for (std::size_t i = 0; i < command.conditions.size(); ++i) {
    Result<std::optional<Found>> found = entry.store.get(command.conditions[i].key);
    if (!found) return fail(found);
    if (holds(command.conditions[i], *found)) continue;
    Conflict conflict{.actual = std::nullopt, .condition = static_cast<std::uint32_t>(i)};
    if (*found) conflict.actual = std::move((*found)->value);
    return conflict;
  }
  bool existed = false;
  for (Write& one : command.writes) {
    const Result<kv::Outcome> written =
        one.value ? put(entry, std::move(one.key), *one.value) : erase(entry, std::move(one.key), false);
    if (!written) return written;
    existed |= std::get<Done>(*written).existed;
  }
  return Done{.version = entry.version, .existed = existed};
}

Result<kv::Outcome> decode_and_carry_out(Entry& entry, const node::Command& command) {
  const auto view = view_put(command.data);
  if (view && !view->key.empty()) {
    return put(entry, Bytes(view->key), view->value, view->is_mostly_value() ? command.buffer : nullptr);
  }
  Result<kv::Command> decoded = decode_command(command.data);
  if (!decoded) return Refused{decoded.error()};
  if (const auto ok = kv::check(*decoded); !ok) return Refused{ok.error()};
  return std::visit([&entry](auto& alternative) { return carry_out(entry, std::move(alternative)); }, *decoded);
}

// --- queries ---

Result<kv::Answer> answer(const KvStore& store, const Get& query, const KvLimits&) {
  Result<std::optional<Found>> found = store.get(query.key);
  if (!found) return fail(found);
  if (!*found) return Absent{};
  return std::move(**found);
}

Result<kv::Answer> answer(const KvStore& store, const Scan& query, const KvLimits& limits) {
  Page page;
  std::size_t bytes = 0;
  const auto visit = [&](const KvItem& item) {
    const std::size_t size = page_item_overhead + item.key.size() + item.value.size();
    const bool is_full = query.limit != 0 && page.items.size() >= query.limit;
    if (is_full || (!page.items.empty() && bytes + size > limits.page_bytes_max)) {
      page.more = true;
      return false;
    }
    bytes += size;
    page.items.push_back(
        {.version = item.version, .key = Bytes(item.key), .value = Bytes(item.value), .owner = item.owner});
    return true;
  };
  if (auto ok = store.walk(query.prefix, query.start_after, visit); !ok) return fail(ok);
  return page;
}

Result<kv::Answer> answer(const KvStore& store, const Count& query, const KvLimits&) {
  const Result<std::uint64_t> counted = store.count(query.prefix);
  if (!counted) return fail(counted);
  return Counted{.count = *counted};
}

node::Watchable watchable_of(const Get& query) { return {.key = query.key, .is_prefix = false}; }
node::Watchable watchable_of(const Scan& query) { return {.key = query.prefix, .is_prefix = true}; }
node::Watchable watchable_of(const Count& query) { return {.key = query.prefix, .is_prefix = true}; }

}  // namespace

Result<> KvLimits::valid() const {
  const auto one = [](std::string_view name, std::size_t value) -> Result<> {
    if (value > 0 && value <= limit_max) return {};
    return fail(Code::bad_request, std::string(name) + " is " + std::to_string(value) + ": give 1 to " +
                                       std::to_string(limit_max) + " bytes");
  };
  if (auto ok = one("key_bytes_max", key_bytes_max); !ok) return ok;
  if (auto ok = one("value_bytes_max", value_bytes_max); !ok) return ok;
  return one("page_bytes_max", page_bytes_max);
}

Result<> admit_command(BytesView command, const KvLimits& limits) {
  if (is_revision_command(command)) return no_revisions();
  const auto put = view_put(command);
  if (put && !put->key.empty()) return check(*put, limits);
  const Result<kv::Command> decoded = decode_command(command);
  if (!decoded) return fail(decoded);
  if (auto ok = kv::check(*decoded); !ok) return ok;
  return std::visit([&](const auto& alternative) { return check(alternative, limits); }, *decoded);
}

Result<node::Applied> apply_command(KvStore& store, const node::Command& command) {
  Entry entry{.store = store,
              .version = command.index.value,
              .owner = command.is_ephemeral ? command.session.value : 0};
  const auto outcome = decode_and_carry_out(entry, command);
  if (!outcome) return fail(outcome);
  return node::Applied{.result = encode(*outcome), .changes = std::move(entry.changes)};
}

Result<node::Applied> expire_session(KvStore& store, raft::Index index, node::SessionId session) {
  Result<std::vector<Bytes>> keys = store.owned_by(session.value);
  if (!keys) return fail(keys);
  Entry entry{.store = store, .version = index.value};
  entry.changes.reserve(keys->size());
  for (Bytes& key : *keys) {
    if (const auto erased = erase(entry, std::move(key), true); !erased) return fail(erased);
  }
  return node::Applied{.result = {}, .changes = std::move(entry.changes)};
}

Result<node::Queried> answer_query(const KvStore& store, BytesView query, const KvLimits& limits) {
  if (is_revision_query(query)) return no_revisions();
  const Result<kv::Query> decoded = decode_query(query);
  if (!decoded) return fail(decoded);
  const Result<kv::Answer> answered =
      std::visit([&](const auto& alternative) { return answer(store, alternative, limits); }, *decoded);
  if (!answered) return fail(answered);
  const auto watchable = std::visit([](const auto& alternative) { return watchable_of(alternative); }, *decoded);
  return node::Queried{.result = encode(*answered), .watchable = {watchable}};
}

Result<std::uint64_t> digest_of(const KvStore& store) {
  std::uint64_t hash = 0;
  std::uint64_t items = 0;
  const auto visit = [&](const KvItem& item) {
    hash = mix(mix(mix(mix(hash, item.key), item.value), item.version), item.owner);
    ++items;
    return true;
  };
  if (auto ok = store.walk({}, {}, visit); !ok) return fail(ok);
  return mix(hash, items);
}

}  // namespace zraft::machines
