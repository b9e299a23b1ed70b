// SPDX-License-Identifier: Apache-2.0
//
// See memory_kv.h. The commands are implemented in kv_rules.cc and revision_rules.cc. Only a read of a value can fail.
#include "zraft/machines/memory_kv.h"

#include <utility>

#include "zraft/base/digest.h"
#include "zraft/base/versions.h"
#include "zraft/kv/key_finder.h"
#include "zraft/machines/files/store_snapshot.h"
#include "zraft/machines/rules/account_rules.h"
#include "zraft/machines/rules/held_states.h"
#include "zraft/machines/rules/kv_rules.h"
#include "zraft/machines/rules/long_work.h"
#include "zraft/machines/rules/revision_rules.h"
#include "zraft/machines/store/memory_store.h"

namespace zraft::machines {
namespace {

// Each command frees so many compacted changes, and one more for each of so many bytes that it may add.
constexpr std::size_t freed_by_command = 512;
constexpr std::size_t bytes_of_freed_change = 64;

}  // namespace

std::shared_ptr<ValueCache> make_value_cache(std::size_t bytes) { return std::make_shared<ValueCache>(bytes); }

MemoryKv::MemoryKv(KvLimits limits, Revisions revisions, std::shared_ptr<ValueCache> cache)
    : MemoryKv(limits, revisions, std::move(cache), node::Allowance()) {}

MemoryKv::MemoryKv(KvLimits limits, Revisions revisions, std::shared_ptr<ValueCache> cache,
                   const node::Allowance& for_long_reads)
    : limits_(limits),
      store_(std::make_unique<MemoryStore>(revisions == Revisions::counted,
                                           std::make_shared<ValueDisk>(std::move(cache)))),
      holds_(std::make_unique<HeldStates>(*store_, for_long_reads)),
      values_(std::make_unique<ValueReader>()),
      work_(std::make_unique<LongWork>(*store_, *holds_, *values_, limits)) {}

MemoryKv::~MemoryKv() = default;

KeyFinder MemoryKv::key_finder() const noexcept { return kv::key_finder(); }

Result<> MemoryKv::admit(BytesView command) const { return admit_command(kv::split_signed(command).message, limits_); }

void MemoryKv::begin_entry(const node::LogEntry& entry) { store_->begin_entry(entry); }

node::Applied MemoryKv::apply(const node::Command& command) {
  Result<node::Applied> applied = apply_checked(command);
  values_->unpin();
  return applied ? std::move(*applied) : node::Applied{.result = {}, .failure = std::move(applied.error())};
}

Result<node::Applied> MemoryKv::apply_checked(const node::Command& command) {
  holds_->on_command(command.time);
  store_->forget(command.time, freed_by_command + command.data.size() / bytes_of_freed_change);
  const kv::Signed parts = kv::split_signed(command.data);
  const Admission may = check_command(*store_, parts);
  if (!may) return denied_command(*store_, parts.message, may.error());
  const auto run = [this](const node::Command& bare) {
    return kv::is_revision_command(bare.data) ? apply_revision_command(*store_, *values_, bare)
                                              : apply_command(*store_, *values_, bare);
  };
  if (!kv::is_signed(command.data)) return run(command);
  node::Command bare = command;
  bare.data = parts.message;
  return run(bare);
}

node::Applied MemoryKv::expire(raft::Index index, node::SessionId session) {
  if (store_->quota().has_begun()) store_->forget(store_->entry().time, freed_by_command);
  return expire_session(*store_, index, session).value();
}

Result<node::Queried> MemoryKv::query(BytesView query) const {
  const kv::Signed parts = kv::split_signed(query);
  const Admission user = check_query(*store_, parts);
  if (!user) return denied_query(*store_, parts.message, user.error());
  if (kv::is_hold(parts.message)) {
    const auto& hold = store_->query_in(parts.message);
    if (!hold) return fail(hold);
    return queried_of(holds_->answer(std::get<kv::Hold>(*hold), *values_));
  }
  return kv::is_revision_query(parts.message) ? answer_revision_query(*store_, *values_, parts.message, *user)
                                              : answer_query(*store_, *values_, parts.message, limits_);
}

Result<node::SnapshotTask> MemoryKv::snapshot() { return snapshot_of_store(*store_, limits_.snapshot_part_bytes); }

Result<> MemoryKv::restore(node::SnapshotReader& reader) {
  Result<MemoryStore> store = restore_store(reader, store_->disk());
  if (!store) return fail(store);
  *store_ = std::move(*store);
  holds_->on_restored();
  return {};
}

std::uint16_t MemoryKv::version_needed(BytesView command) const {
  const BytesView message = kv::split_signed(command).message;
  if (kv::has_lease_keys(command)) return versions::v14;
  if (kv::is_checkpoint(message)) return versions::v13;
  if (kv::is_configure(message)) {
    const auto wanted = kv::decode_revision_command(message);
    if (wanted && std::get<kv::Configure>(*wanted).is_of_etcd) return versions::v11;
  }
  if (kv::is_signed(command) || kv::is_account_command(command) || kv::is_set_alarm(command) ||
      kv::is_configure(command)) {
    return versions::v10;
  }
  return kv::is_revision_command(command) ? versions::v5 : std::uint16_t{0};
}

std::uint64_t MemoryKv::state_digest() const {
  const std::uint64_t account_changes = store_->accounts().accounts().changes;
  return account_changes == 0 ? store_->contents().digest() : mix(store_->contents().digest(), account_changes);
}

std::size_t MemoryKv::size() const { return store_->values().now().size(); }

std::uint64_t MemoryKv::digest() const { return digest_of(*store_).value_or(0); }

}  // namespace zraft::machines
