// SPDX-License-Identifier: Apache-2.0
//
// The key-value store in memory. The commands are implemented in kv_rules.cc and revision_rules.cc. Nothing here can
// fail.
#include "zraft/machines/memory_kv.h"

#include <string>
#include <utility>
#include <vector>

#include "zraft/kv/key_finder.h"
#include "zraft/machines/history_file.h"
#include "zraft/machines/kv_file.h"
#include "zraft/machines/memory_store.h"
#include "zraft/machines/revision_rules.h"

namespace zraft::machines {

MemoryKv::MemoryKv(KvLimits limits) : limits_(limits), store_(std::make_unique<MemoryStore>()) {}
MemoryKv::~MemoryKv() = default;

KeyFinder MemoryKv::key_finder() const noexcept { return kv::key_finder(); }

Result<> MemoryKv::admit(BytesView command) const {
  return kv::is_revision_command(command) ? admit_revision_command(command, limits_) : admit_command(command, limits_);
}

void MemoryKv::begin_entry(const node::LogEntry& entry) { store_->begin_entry(entry); }

node::Applied MemoryKv::apply(const node::Command& command) {
  store_->values().begin_entry(command.index.value);
  store_->values().forget(command.time);
  return kv::is_revision_command(command.data) ? apply_revision_command(*store_, command)
                                               : apply_command(*store_, command).value();
}

node::Applied MemoryKv::expire(raft::Index index, node::SessionId session) {
  store_->values().begin_entry(index.value);
  return expire_session(*store_, index, session).value();
}

Result<node::Queried> MemoryKv::query(BytesView query) const {
  return kv::is_revision_query(query) ? answer_revision_query(*store_, query) : answer_query(*store_, query, limits_);
}

Result<node::SnapshotTask> MemoryKv::snapshot() {
  return [values = store_->values().copy()](node::SnapshotWriter& writer) mutable {
    // Frees the memory here, and not on the thread that destroys the task.
    const VersionedMap here = std::move(values);
    return here.has_history() ? write_history_file(here, writer) : write_kv_file(here.now(), writer);
  };
}

Result<> MemoryKv::restore(node::SnapshotReader& reader) {
  if (reader.files() == std::vector<std::string>{history_file_name}) {
    Result<VersionedMap> values = read_history_file(reader);
    if (!values) return fail(values);
    store_->replace(std::move(*values));
    return {};
  }
  Result<CowMap> values = read_kv_file(reader);
  if (!values) return fail(values);
  store_->replace(VersionedMap(std::move(*values)));
  return {};
}

std::uint16_t MemoryKv::version_needed(BytesView command) const {
  return kv::is_revision_command(command) ? kv::version_of_revisions : std::uint16_t{0};
}

std::uint64_t MemoryKv::state_digest() const { return store_->values().digest(); }

std::size_t MemoryKv::size() const { return store_->values().now().size(); }

std::uint64_t MemoryKv::digest() const { return digest_of(*store_).value(); }

}  // namespace zraft::machines
