// SPDX-License-Identifier: Apache-2.0
//
// See host_memory.h.
#include "zraft/host/host_memory.h"

#include <algorithm>
#include <utility>

namespace zraft::host {
namespace {

// The memory of a log record besides its payload. The 40 bytes cover its end offset and the header of its buffer.
constexpr std::size_t record_overhead = sizeof(raft::Record) + 40;
constexpr std::int64_t logs_least_part = 32;  // the logs get at least 1/32 of the memory limit
constexpr std::size_t client_links_least_bytes = std::size_t{2} << 20;
constexpr std::size_t member_bytes = std::size_t{12} << 10;  // memory of an idle, empty member
constexpr std::size_t members_least = 64;                    // this many members may start even if the memory is full
constexpr int vacancies_max = 16;

std::size_t memory_after(const raft::LogWindow& log, raft::Index index) {
  return log.bytes_after(index) + (log.records_after(index) * record_overhead);
}

}  // namespace

std::shared_ptr<HostMemory> host_memory_of(const std::shared_ptr<node::MemoryAccount>& account) {
  auto memory = std::make_shared<HostMemory>();
  memory->account = account;
  memory->stores = {account, {.kind = node::MemoryKind::stores}};
  memory->reserve = {account, {.kind = node::MemoryKind::reserve}};
  memory->logs = {account, {.kind = node::MemoryKind::logs, .least_part = logs_least_part}};
  memory->events = {account, {.kind = node::MemoryKind::events, .eighths = 2}};
  memory->connections = {account,
                         {.kind = node::MemoryKind::connections, .eighths = 6, .least = client_links_least_bytes}};
  // Sessions get only two eighths of the free memory, because they are copied while a snapshot is written.
  memory->sessions = {account, {.kind = node::MemoryKind::stores, .eighths = 2}};
  memory->watches = {account, {.kind = node::MemoryKind::watches, .eighths = 6}};
  memory->requests = {account, {.kind = node::MemoryKind::requests, .eighths = 2}};
  memory->waiting_writes = {account, {.kind = node::MemoryKind::requests, .least_part = logs_least_part}};
  return memory;
}

// Keeps a large number of empty members from using up the memory that data and clients need. The first `members_least`
// members always fit. A further member fits if it replaces one that has ended (`vacancies`), or if more than an eighth
// of the memory is free.
bool HostMemory::has_room_for_member() const {
  return account == nullptr || members < members_least || vacancies > 0 ||
         account->free_for_long_lived() > account->limit() / 8;
}

std::size_t HostMemory::command_bytes_max() const {
  if (account == nullptr) return 0;
  return std::min<std::size_t>(command_bytes_for(static_cast<std::uint64_t>(account->limit())),
                               raft::record_payload_max);
}

MemberMemory::MemberMemory(std::shared_ptr<HostMemory> all, node::Loop& loop, node::Node& node,
                           const session::SessionMachine& machine, const kv::StoreUsage& usage,
                           session::Watches& watches)
    : all_(std::move(all)), loop_(loop), node_(node), machine_(machine), usage_(usage), watches_(watches) {
  ++all_->members;
  if (all_->vacancies > 0) --all_->vacancies;
  count();
}

MemberMemory::~MemberMemory() {
  --all_->members;
  if (all_->vacancies < vacancies_max) ++all_->vacancies;
}

// Posts relieve() instead of calling it, because this function runs inside a callback of the node.
void MemberMemory::count() {
  const raft::LogWindow& log = node_.core().log();
  store_.set_roughly(member_bytes + usage_.held_bytes);
  reserve_.set_roughly(usage_.deletion_bytes);
  sessions_.set_roughly(machine_.table_memory());
  log_.set_roughly(memory_after(log, log.base().last.index) + node_.saver().copied_bytes() + watches_.history_bytes());
  if (is_relief_posted_ || !all_->are_logs_long() || excess() == 0) return;
  is_relief_posted_ = true;
  loop_.post([this, life = lifetime_.watch()] {
    if (life.is_over()) return;
    relieve(/*may_save=*/true);
    is_relief_posted_ = false;
  });
}

// Returns a member's fair share of the log memory: half of the allowance for logs, divided by the number of members. So
// while no member exceeds its share, are_logs_long() is false.
std::size_t MemberMemory::fair_bytes() const { return all_->logs.size() / 2 / all_->members; }

raft::Index MemberMemory::last_saved() const {
  const raft::LogWindow& log = node_.core().log();
  return std::clamp(node_.core().snapshot().last.index, log.base().last.index, log.last().index);
}

// Returns the memory that a snapshot at `up_to` would free. That is the entries from the last snapshot to `up_to`, plus
// the state machine's memory that only a snapshot releases.
std::size_t MemberMemory::unsaved_bytes(raft::Index up_to) const {
  const raft::LogWindow& log = node_.core().log();
  const raft::Index first = last_saved();
  const raft::Index last = std::clamp(up_to, first, log.last().index);
  return memory_after(log, first) - memory_after(log, last) + node_.saver().copied_bytes();
}

// The log memory has three parts: entries that are already in a snapshot, entries that are not, and the history for
// watches. Each part is freed only if it exceeds a quarter of the total. A smaller part is worth keeping: lagging
// members need old entries, and watches need the history.
bool MemberMemory::relieve(bool may_save) {
  if (node_.stopped()) return false;
  const std::size_t quarter = log_.bytes() / 4;
  const raft::LogWindow& log = node_.core().log();
  const raft::Index saved = last_saved();
  if (memory_after(log, log.base().last.index) - memory_after(log, saved) > quarter) {
    node_.free_log(saved);
  }
  if (watches_.history_bytes() > quarter) {
    watches_.forget_history();
    count();
  }
  if (!may_save || node_.saver().is_saving() || !node_.saver().may_save()) return false;
  if (unsaved_bytes(node_.runner().applied()) <= quarter) return false;
  node_.shorten_log();
  return true;
}

// A follower's log fills up later than the leader's, in two ways. Its limit is 1.5 times as high, because a follower
// with a full log drops all new entries, even deletions. And its uncommitted entries do not count, because it may have
// to accept more entries before it learns that these are committed.
bool MemberMemory::is_log_full() const {
  const raft::Core& core = node_.core();
  const std::size_t used = all_->logs.used();
  if ((core.is_leader() ? used : used / 3 * 2) <= all_->logs.size() || !node_.saver().may_save()) return false;
  const std::size_t unsaved = unsaved_bytes(core.is_leader() ? core.log().last().index : core.commit());
  return excess() != 0 && unsaved > log_.bytes() / 4;
}

}  // namespace zraft::host
