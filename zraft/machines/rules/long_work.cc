// SPDX-License-Identifier: Apache-2.0
//
// See long_work.h. Costs are measured in steps. One step is the time that a read needs to visit one key.
#include "zraft/machines/rules/long_work.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "zraft/kv/messages.h"
#include "zraft/kv/put_view.h"
#include "zraft/machines/rules/account_rules.h"
#include "zraft/machines/rules/evaluator.h"
#include "zraft/machines/rules/kv_rules.h"
#include "zraft/machines/rules/ranges.h"
#include "zraft/machines/rules/revision_rules.h"

namespace zraft::machines {
namespace {

// The estimated cost of a change, or of a search in the tree, in steps. One step is the visit of one key in a range.
constexpr std::uint64_t steps_of_change = 8;

std::uint64_t keys_in(const MemoryStore& store, Keys keys) {
  return keys.is_one_key() ? 1 : static_cast<std::uint64_t>(store.values().count(keys, store.revision()));
}

std::uint64_t steps_of(const MemoryStore& store, const kv::RangeOperation& range, bool is_after_write) {
  const bool is_old = range.revision > 0 && range.revision >= store.compacted();
  const std::uint64_t detours = is_old ? store.values().detours(range.keys, range.revision) : 0;
  if (range.only_count) return detours;
  std::uint64_t keys = keys_in(store, range.keys);
  const bool has_filter = range.min_mod_revision != 0 || range.max_mod_revision != 0 ||
                          range.min_create_revision != 0 || range.max_create_revision != 0;
  if (is_in_key_order(range) && !has_filter && !is_after_write) {
    if (range.limit > 0) keys = std::min(keys, static_cast<std::uint64_t>(range.limit));
    if (range.page_bytes != 0) keys = std::min<std::uint64_t>(keys, range.page_bytes / item_overhead);
  }
  return detours + keys;
}

// Runs `read` on a worker thread, at most twice. The first run does not touch the disk, and only finds out which values
// are missing from memory. If some are, the disk is asked to load them all at once, and `read` runs again.
template <class Read>
Result<node::Queried> with_announced_values(Read read) {
  ValueReader values;
  values.begin_trial();
  Result<node::Queried> answer = read(values);
  const std::shared_ptr<node::Fetch> missed = values.end_trial();
  if (missed == nullptr) return answer;
  missed->announce();
  return read(values);
}

}  // namespace

std::uint64_t LongWork::keys_of(std::int64_t lease) const { return store_.count_owned_by(kv::owner_of_lease(lease)); }

// If the transaction may write, a range read is charged for all keys in the range, even if the read has a limit. The
// reason is that result_size() visits all these keys.
void LongWork::add_steps(const MemoryStore& store, const kv::Txn& operations, std::uint64_t& steps) const {
  for (const kv::Comparison& one : operations.comparisons) {
    if (steps <= steps_max_) steps += steps_of_change + keys_in(store, one.keys);
  }
  const bool may_write = !kv::is_read_only(operations);
  for (const auto* branch : {&operations.then, &operations.otherwise}) {
    for (const kv::Operation& one : *branch) {
      if (steps > steps_max_) return;
      steps += steps_of_change;
      if (const auto* range = std::get_if<kv::RangeOperation>(&one.what)) steps += steps_of(store, *range, may_write);
      if (const auto* erase = std::get_if<kv::DeleteOperation>(&one.what)) {
        steps += steps_of_change * keys_in(store, erase->keys);
      }
      if (const auto* inner = std::get_if<kv::Txn>(&one.what)) add_steps(store, *inner, steps);
    }
  }
}

// True if a command of kv/messages.h costs more than `steps_max_`, and so would block the event loop for too long. A
// short command need not be decoded, because every command costs less than two steps per encoded byte.
bool LongWork::is_long_native(BytesView command) const {
  if (command.size() <= steps_max_ / 2) return false;
  const auto decoded = kv::decode_command(command);
  const auto* all = decoded ? std::get_if<kv::Transaction>(&*decoded) : nullptr;
  return all != nullptr && steps_of_change * (all->conditions.size() + all->writes.size()) > steps_max_;
}

bool LongWork::is_long_command(BytesView command) const {
  command = kv::split_signed(command).message;
  if (kv::view_put(command)) return false;
  if (has_many_steps(command)) return true;
  if (!store_.values().has_had_large_values()) return false;
  values_.begin_pinning();
  touch_values(command);
  return values_.end_trial() != nullptr;
}

// A command of kv/messages.h reads only the values of the keys in its conditions. It compares these values, and returns
// the value if a condition fails.
void LongWork::touch_values(BytesView command) const {
  if (kv::is_revision_command(command)) {
    const auto& decoded = store_.command_in(command);
    if (const auto* operations = decoded ? std::get_if<kv::Txn>(&*decoded) : nullptr) touch_values(*operations);
  } else if (const Result<kv::Txn> operations = operations_of(command)) {
    for (const kv::Comparison& one : operations->comparisons) touch_values(one.keys);
  }
}

// Reads only the values that the selected branches need. The branches can be selected in advance, because all
// comparisons see the state before the command. The limit of a range is ignored, because an earlier deletion in the
// transaction can change which keys the range returns.
void LongWork::touch_values(const kv::Txn& operations) const {  // NOLINT(misc-no-recursion): the decoder limits it
  Evaluator evaluator(store_, values_);
  const bool holds = std::ranges::all_of(operations.comparisons, [&](const auto& one) { return evaluator.holds(one); });
  for (const kv::Operation& one : holds ? operations.then : operations.otherwise) {
    if (const auto* range = std::get_if<kv::RangeOperation>(&one.what); range != nullptr && !range->only_count) {
      const bool has_values = !range->without_values || range->sorted_by == kv::RangeOperation::SortedBy::value;
      if (has_values) touch_values(range->keys, range->revision);
    }
    const auto* put = std::get_if<kv::PutOperation>(&one.what);
    if (put != nullptr && (put->wants_previous || put->keeps_value)) touch_values(Keys(put->key));
    const auto* erase = std::get_if<kv::DeleteOperation>(&one.what);
    if (erase != nullptr && erase->wants_previous) touch_values(erase->keys);
    if (const auto* inner = std::get_if<kv::Txn>(&one.what)) touch_values(*inner);
  }
}

void LongWork::touch_values(Keys keys, kv::Revision revision) const {
  if (values_.has_missed() || (revision > 0 && revision < store_.compacted())) return;
  store_.values().visit(keys, revision > 0 ? revision : store_.revision(), [this](const CowMap::Item& item) {
    return values_.read(item.view()) && !values_.has_missed();
  });
}

// Decodes the command itself instead of calling store_.command_in(). That call updates a cache in the store, which a
// worker thread may be using meanwhile.
bool LongWork::adds_data(BytesView command) const {
  command = kv::split_signed(command).message;
  if (kv::view_put(command)) return true;
  if (!kv::is_revision_command(command)) return has_put(operations_of(command).value_or(kv::Txn()));
  const auto decoded = kv::decode_revision_command_without_values(command);
  const auto* operations = decoded ? std::get_if<kv::Txn>(&*decoded) : nullptr;
  return operations != nullptr ? has_put(*operations) : decoded && std::holds_alternative<kv::GrantLease>(*decoded);
}

bool LongWork::outlives_deadline(BytesView command) const {
  command = kv::split_signed(command).message;
  if (kv::view_put(command) || !kv::is_revision_command(command)) return false;
  const auto decoded = kv::decode_revision_command_without_values(command);
  return decoded && std::holds_alternative<kv::RenewLeases>(*decoded);
}

MoveOnlyFunction<void()> LongWork::take_chore() {
  auto files = disk_->take_retired();
  if (files.empty()) return nullptr;
  return [files = std::move(files)]() mutable { files.clear(); };
}

bool LongWork::has_many_steps(BytesView command) const {
  if (!kv::is_revision_command(command)) return is_long_native(command);
  const auto& decoded = store_.command_in(command);
  if (!decoded) return false;
  std::uint64_t steps = 0;
  if (const auto* operations = std::get_if<kv::Txn>(&*decoded)) add_steps(store_, *operations, steps);
  if (const auto* revoke = std::get_if<kv::RevokeLease>(&*decoded)) steps = steps_of_change * keys_of(revoke->lease);
  if (const auto* ends = std::get_if<kv::EndLeases>(&*decoded)) {
    for (const kv::EndLeases::Overdue& one : ends->leases) steps += steps_of_change * (1 + keys_of(one.lease));
  }
  return steps > steps_max_;
}

bool LongWork::is_long_expiry(node::SessionId session) const {
  return steps_of_change * store_.count_owned_by(session.value) > steps_max_;
}

bool LongWork::is_long_query(BytesView query) const {
  query = kv::split_signed(query).message;
  if (!kv::is_revision_query(query) || kv::is_read_of_one_key(query)) return false;
  const auto& decoded = store_.query_in(query);
  if (!decoded) return false;
  std::uint64_t steps = 0;
  if (const auto* operations = std::get_if<kv::Txn>(&*decoded)) add_steps(store_, *operations, steps);
  if (const auto* hold = std::get_if<kv::Hold>(&*decoded)) {
    const MemoryStore* state = holds_.find(hold->id);
    if (state != nullptr && hold->step == kv::Hold::Step::read) add_steps(*state, hold->operations, steps);
    if (hold->step == kv::Hold::Step::release) steps = steps_of_change * holds_.changes_since(hold->id);
  }
  const auto* lease = std::get_if<kv::ReadLease>(&*decoded);
  if (lease != nullptr && lease->wants_keys) steps = keys_of(lease->lease);
  const auto* accounts = std::get_if<kv::ReadAccounts>(&*decoded);
  if (accounts != nullptr && accounts->name.empty()) steps = store_.accounts().accounts().users.size();
  return steps > steps_max_;
}

std::vector<Bytes> LongWork::ends_of_leases(ClusterTime now, ClusterTime since) {
  std::vector<Bytes> commands;
  LeaseTable::Due due = store_.leases().due(now, since, has_checkpoints_ && store_.version() >= versions::v13);
  commands.reserve(due.ends.size() + 1);
  for (const kv::EndLeases::Overdue& lease : due.ends) {
    commands.push_back(encode(kv::RevisionCommand(kv::EndLeases{{lease}})));
  }
  if (!due.checkpoints.leases.empty()) commands.push_back(encode(kv::RevisionCommand(std::move(due.checkpoints))));
  return commands;
}

// Returns a task that runs the `read` or `release` step of a hold on a worker thread, or null for other steps. The task
// drops its reference to the held copy of the store on the worker, so the event loop need not free that copy.
node::FrozenQuery LongWork::freeze_hold(const kv::Hold& hold) {
  if (hold.step == kv::Hold::Step::release) {
    return [state = holds_.release(hold.id)]() mutable -> Result<node::Queried> {
      state.reset();
      return node::Queried{encode(kv::RevisionAnswer(kv::Overview{}))};
    };
  }
  if (hold.step != kv::Hold::Step::read) return nullptr;
  return [state = holds_.use(hold.id), operations = hold.operations]() mutable -> Result<node::Queried> {
    const std::shared_ptr<const MemoryStore> here = std::move(state);
    return with_announced_values(
        [&](ValueReader& values) { return queried_of(read_held(here.get(), operations, values)); });
  };
}

// Returns a task that runs the query on a copy of the store. The copy has no users or roles, so the caller's rights are
// checked here, before the copy is made.
node::FrozenQuery LongWork::freeze(BytesView query) {
  const kv::Signed parts = kv::split_signed(query);
  if (!check_query(store_, parts)) return nullptr;
  query = parts.message;
  const auto& decoded = store_.query_in(query);
  if (const auto* hold = decoded ? std::get_if<kv::Hold>(&*decoded) : nullptr) return freeze_hold(*hold);
  if (!decoded || !std::holds_alternative<kv::Txn>(*decoded)) return nullptr;
  return [frozen = store_.frozen(), query = Bytes(query)]() mutable {
    // Destroys the copy on the worker, so that the loop need not free the memory that only this copy holds.
    const MemoryStore here = std::move(frozen);
    return with_announced_values([&](ValueReader& values) { return answer_revision_query(here, values, query); });
  };
}

}  // namespace zraft::machines
