// SPDX-License-Identifier: Apache-2.0
//
// See session_machine.h.
#include "zraft/session/session_machine.h"

#include <algorithm>
#include <string>
#include <utility>

#include "zraft/base/codec.h"
#include "zraft/base/digest.h"
#include "zraft/base/versions.h"
#include "zraft/node/new_life.h"
#include "zraft/session/replay.h"
#include "zraft/session/session_records.h"

namespace zraft::session {
namespace {

constexpr const char* reply_was_not_kept =
    "a condition did not hold, and nothing was changed. The answer was lost, and was too large to keep: write again";

std::unique_ptr<MachineStorage> storage_of(node::StateMachine& machine, MachineSetup& setup) {
  node::DiskStateMachine* const on_disk = machine.disk_machine();
  if (on_disk != nullptr) return std::make_unique<Bookmarks>(*on_disk, std::move(setup.disk));
  return std::make_unique<SessionRecords>(machine, setup.has_commands);
}

Result<SessionTable> read_table(node::SnapshotReader& reader, bool keeps_session_records) {
  // Without its session table, this member would answer differently from the others (W-26).
  if (const auto files = reader.files(); std::ranges::find(files, sessions_file) == files.end()) {
    return fail(Code::corrupt,
                std::string("the snapshot has no file ") + sessions_file + ": fetch or take another snapshot");
  }
  const auto bytes = read_file(reader, sessions_file);
  if (!bytes) return fail(bytes);
  return SessionTable::decode(*bytes, keeps_session_records);
}

Result<> deny(SessionId session, BytesView client, node::Outcome& outcome) {
  outcome.refusal = {Code::denied, "the session " + std::to_string(session.value) + " does not belong to " +
                                       std::string(client) + "; only its owner and admins can use it"};
  return {};
}

std::shared_ptr<const void> buffer_of(const raft::Record& record) {
  return record.is_alone() && record.count() == 1 && record.size() >= raft::record_large ? record.owner() : nullptr;
}

// Something is kept in any case, because a late copy of the write must not succeed.
bool is_too_large_to_keep(const node::Applied& applied, const SessionTable& table) {
  const std::size_t bytes = applied.result.size();
  return applied.is_declined && table.version() >= versions::v12 && bytes > small_reply_bytes &&
         table.reply_bytes() + bytes > few_replies_bytes;
}

// Replaces the codes of StateMachine::admit() that would mislead a client: `ok` means applied, timeout_unknown_outcome
// means perhaps applied, and after `loading` the client would retry until its timeout.
Code code_of_refusal(Code given) {
  if (given == Code::ok || given == Code::timeout_unknown_outcome) return Code::bad_request;
  return given == Code::loading ? Code::busy : given;
}

Result<> take(node::Applied&& applied, node::Outcome& outcome) {
  if (applied.failure) return std::unexpected(*applied.failure);
  if (!applied.result.empty()) outcome.result = std::move(applied.result);
  if (!applied.changes.empty()) outcome.changes.swap(applied.changes);
  return {};
}

}  // namespace

SessionMachine::SessionMachine(std::unique_ptr<node::StateMachine> machine, std::uint64_t digest_interval,
                               raft::Version newest, MachineSetup setup)
    : machine_(std::move(machine)),
      large_state_(machine_->large_state()),
      storage_(storage_of(*machine_, setup)),
      digest_(digest_interval),
      newest_(newest),
      program_newest_(setup.program_version) {}

Result<std::unique_ptr<SessionMachine>> SessionMachine::open(std::unique_ptr<node::StateMachine> machine,
                                                             std::uint64_t digest_interval, raft::Version newest,
                                                             MachineSetup setup) {
  std::unique_ptr<SessionMachine> made(
      new SessionMachine(std::move(machine), digest_interval, newest, std::move(setup)));
  Result<Stored> stored = made->storage_->load();
  if (!stored) return fail(stored);
  made->durable_ = stored->index;
  made->is_new_ = stored->is_new;
  made->doubt_ = std::move(stored->doubt);
  if (Result<> supported = made->set_table(std::move(stored->table)); !supported) return fail(supported);
  return made;
}

Result<> SessionMachine::set_table(SessionTable table) {
  if (Result<> supported = check_versions(table.version(), table.program_version()); !supported) return supported;
  table_ = std::move(table);
  table_memory_ = table_.memory();
  version_ = table_.version();
  program_version_ = table_.program_version();
  return {};
}

Result<> SessionMachine::raise_versions(BytesView payload) {
  const raft::Version version = std::max(table_.version(), raft::decode_version(payload));
  const std::uint32_t program_version = std::max(table_.program_version(), raft::decode_program_version(payload));
  if (Result<> supported = check_versions(version, program_version); !supported) return supported;
  table_.set_version(version, program_version);
  version_ = version;
  program_version_ = program_version;
  return {};
}

Result<> SessionMachine::check_versions(raft::Version version, std::uint32_t program_version) const {
  if (Result<> supported = check_version(version, newest_); !supported) return supported;
  return check_program_version(program_version, program_newest_);
}

Result<> check_program_version(std::uint32_t version, std::uint32_t newest) {
  if (version <= newest) return {};
  return fail(Code::unsupported, "the group has the program version " + std::to_string(version) +
                                     ", and this program supports only version " + std::to_string(newest) +
                                     " (program_version). Run a newer program on this node. Nothing was changed");
}

Result<> check_version(raft::Version version, raft::Version newest) {
  if (versions::is_unreleased(version)) {
    return fail(Code::unsupported,
                "the group has version " + std::to_string(version) +
                    ", which only builds between two releases wrote. Start its nodes with the build 630555c6, and run "
                    "zraft upgrade and zraft snapshot take for the group. Nothing was changed");
  }
  if (version <= newest) return {};
  return fail(Code::unsupported, "the group has version " + std::to_string(version) +
                                     ", and this build of zraft supports only version " + std::to_string(newest) +
                                     ". Run a newer build on this node. Nothing was changed");
}

Result<> SessionMachine::admit(raft::EntryType type, BytesView data, BytesView command) const {
  if (type == raft::EntryType::version) return {};
  if (type != raft::EntryType::session) return admit_command(data);
  const Sent sent = split(data);
  if (!sent.client.empty() && version() < versions::v4) {
    return fail(Code::unsupported, "the sessions of this group cannot have owners yet: it has version " +
                                       std::to_string(version()) + "; upgrade all its nodes, then run `zraft upgrade`");
  }
  Write write;
  if (!decode_write(sent.entry, write)) {
    const auto entry = decode_entry(sent.entry);
    return entry ? session::admit(*entry) : fail(entry);
  }
  if (Result<> good = session::admit(write); !good) return good;
  if (write.is_ordered && version() < versions::v11) {
    return fail(Code::loading,
                "the group has version " + std::to_string(version()) +
                    ", which cannot keep writes in order; upgrade all its nodes, then run `zraft upgrade`");
  }
  if (write.opening && version() < versions::v12) {
    return fail(Code::loading, "the group has version " + std::to_string(version()) +
                                   ", in which a write cannot open a session; try again after `zraft upgrade`");
  }
  return admit_command(command.empty() ? write.command : command);
}

void SessionMachine::admit_batch(raft::EntryType type, const raft::Batch& batch, std::size_t& admitted) const {
  BytesView client;
  Write write;
  if (type != raft::EntryType::session || !decode_head(batch, client, write)) {
    return Machine::admit_batch(type, batch, admitted);
  }
  for (const BytesView command : batch.commands) {
    if (!(admitted == 0 ? admit(type, batch.head, command) : admit_command(command))) return;
    ++admitted;
    if (write.sequence++ == UINT64_MAX) return;
  }
}

bool SessionMachine::outlives_deadline(raft::EntryType type, BytesView data, BytesView command) const {
  const auto renews = [this](BytesView any) { return large_state_ != nullptr && large_state_->outlives_deadline(any); };
  if (type != raft::EntryType::session) return type == raft::EntryType::command && renews(data);
  const BytesView bytes = split(data).entry;
  if (Write write; decode_write(bytes, write)) return renews(command.empty() ? write.command : command);
  const auto entry = decode_entry(bytes);
  return entry && std::holds_alternative<Close>(*entry);
}

// A new leader may not have applied the entry with the version yet, so the client tries again.
Result<> SessionMachine::admit_command(BytesView command) const {
  const raft::Version needed = machine_->version_needed(command);
  if (needed <= version()) {
    Result<> admitted = machine_->admit(command);
    if (!admitted) admitted.error().code = code_of_refusal(admitted.error().code);
    return admitted;
  }
  return fail(Code::loading, "the group has version " + std::to_string(version()) + ", and the command needs version " +
                                 std::to_string(needed) + "; upgrade all its nodes, then run `zraft upgrade`");
}

Result<node::Queried> SessionMachine::query(BytesView query) const {
  Result<node::Queried> answer = machine_->query(query);
  if (!answer && answer.error().code == Code::ok) answer.error().code = Code::bad_request;
  return answer;
}

// --- entries ---

bool SessionMachine::is_long(const raft::Record& record) const {
  if (large_state_ == nullptr) return false;
  if (record.type() == raft::EntryType::command) return large_state_->is_long_command(record.payload());
  if (record.type() != raft::EntryType::session) return false;
  const BytesView bytes = split(record.payload()).entry;
  if (Write write; decode_write(bytes, write)) return large_state_->is_long_command(write.command);
  const auto entry = decode_entry(bytes);
  if (!entry) return false;
  if (const auto* close = std::get_if<Close>(&*entry))
    return large_state_->is_long_expiry(table_.id_of(close->session));
  const auto* expire = std::get_if<Expire>(&*entry);
  return expire != nullptr && large_state_->is_long_expiry(expire->session);
}

bool SessionMachine::adds_data(raft::EntryType type, BytesView data, BytesView command) const {
  if (large_state_ == nullptr) return false;
  if (type != raft::EntryType::session) return type == raft::EntryType::command && large_state_->adds_data(data);
  Write write;
  return decode_write(split(data).entry, write) && large_state_->adds_data(command.empty() ? write.command : command);
}

Result<> SessionMachine::apply_into(const raft::Record& record, void* context, node::Outcome& outcome) {
  if (record.type() == raft::EntryType::version) {
    if (Result<> supported = raise_versions(record.payload()); !supported) return supported;
  }
  begin_entry(entry_of(record));
  if (Result<> applied = apply_by_type(record, context, outcome); !applied) return applied;
  table_memory_.store(table_.memory(), std::memory_order_relaxed);
  return end_entry(record.index(), outcome);
}

// The writes of a batch share the decoding of their head, and the search for their session. Without the attribute,
// the calls for each write take a third of the time.
[[gnu::flatten]] Result<> SessionMachine::apply_batch(const raft::Record& record, node::Outcomes& outcomes) {
  raft::Batch batch = record.batch();
  if (record.index() < outcomes.next()) batch.take(outcomes.next() - record.index());
  BytesView client;
  Write write;
  if (record.type() != raft::EntryType::session || !decode_head(batch, client, write)) {
    return Machine::apply_batch(record, outcomes);
  }
  const bool ends_before_long = large_state_ != nullptr && outcomes.is_on_loop();
  node::LogEntry entry = entry_of(record);
  node::Command command = command_of(record);
  SessionTable::Entered* session = nullptr;
  node::Outcome outcome;
  for (const BytesView data : batch.commands) {
    if (ends_before_long && large_state_->is_long_command(data)) {
      outcomes.end_before_long_entry();
      break;
    }
    entry.index = command.index = outcomes.next();
    write.command = data;
    begin_entry(entry);
    if (session == nullptr) session = enter(write, client, command, outcome);
    if (session != nullptr) {
      if (Result<> applied = apply_write(*session, write, command, outcome); !applied) return applied;
    }
    if (Result<> ended = end_entry(entry.index, outcome); !ended) return ended;
    outcomes.add(outcome);
    if (outcomes.is_complete()) break;
    ++write.sequence;
  }
  table_memory_.store(table_.memory(), std::memory_order_relaxed);
  return {};
}

node::LogEntry SessionMachine::entry_of(const raft::Record& record) const {
  return {.index = record.index(),
          .time = record.time(),
          .version = table_.version(),
          .begins_term = record.type() == raft::EntryType::noop,
          .term = record.term()};
}

// Without the data.
node::Command SessionMachine::command_of(const raft::Record& record) const {
  return {.index = record.index(),
          .time = record.time(),
          .data = {},
          .buffer = buffer_of(record),
          .term = record.term(),
          .program_version = table_.program_version()};
}

void SessionMachine::begin_entry(const node::LogEntry& entry) {
  machine_->begin_entry(entry);
  if (large_state_ != nullptr) large_state_->begin_changes();
}

Result<> SessionMachine::end_entry(raft::Index index, node::Outcome& outcome) {
  if (large_state_ != nullptr) outcome.long_changes = large_state_->end_changes();
  if (Result<> committed = storage_->end_entry(index, table_); !committed) return committed;
  return digest_.add_quickly(index, outcome) ? Result<>() : add_to_digest(index, outcome);
}

Result<> SessionMachine::add_to_digest(raft::Index index, node::Outcome& outcome) {
  const Result<bool> ends_interval = digest_.add(index, outcome);
  if (!ends_interval) return fail(ends_interval);
  if (*ends_interval) outcome.digest = digest_.end(mix(machine_->state_digest(), table_.size()));
  return {};
}

Result<> SessionMachine::apply_by_type(const raft::Record& record, void* context, node::Outcome& outcome) {
  if (record.type() == raft::EntryType::session) return apply_session(record, outcome);
  if (record.type() == raft::EntryType::noop) table_.begin_term(record.time());
  if (record.type() != raft::EntryType::command) return {};
  node::Command command = command_of(record);
  command.data = record.payload();
  command.context = context;
  return take(machine_->apply(command), outcome);
}

Result<> SessionMachine::apply_session(const raft::Record& record, node::Outcome& outcome) {
  const Sent sent = split(record.payload());
  if (Write write; decode_write(sent.entry, write)) return on(write, sent.client, record, outcome);
  const auto entry = decode_entry(sent.entry);
  if (entry) return std::visit([&](const auto& any) { return on(any, sent.client, record, outcome); }, *entry);
  if (const auto random = node::decode_new_life(record.payload()); random && table_.version() >= versions::v12) {
    table_.begin_life(*random, record.index());
    return {};
  }
  // admit() keeps invalid entries out of the log. If the log contains one anyway, all members refuse it.
  outcome.refusal = entry.error();
  return {};
}

Result<> SessionMachine::on(const Open& open, BytesView client, const raft::Record& record, node::Outcome& outcome) {
  const std::size_t before = table_.size();
  const auto session = table_.open(open, client, record.index(), record.time());
  if (session) {
    Encoder(outcome.result).u64(session->value);
    if (table_.size() > before) outcome.opened = {*session, Duration::milliseconds(open.timeout_ms)};
  } else {
    outcome.refusal = session.error();
  }
  return {};
}

Result<> SessionMachine::on(const KeepAlive& keep_alive, BytesView client, const raft::Record& record,
                            node::Outcome& outcome) {
  Encoder to(outcome.result);
  for (const Alive& alive : keep_alive.sessions) {
    const SessionId session = table_.id_of(alive.session);
    to.boolean(table_.may_use(session, client) && table_.keep_alive({session, alive.acknowledged}, record.time()));
  }
  return {};
}

// Closing a session that does not exist succeeds.
Result<> SessionMachine::on(const Close& close, BytesView client, const raft::Record& record, node::Outcome& outcome) {
  const SessionId session = table_.id_of(close.session);
  if (!table_.may_use(session, client)) return deny(session, client, outcome);
  if (!table_.close(session)) return {};
  return end(session, record.index(), outcome);
}

Result<> SessionMachine::on(const Expire& expire, BytesView, const raft::Record& record, node::Outcome& outcome) {
  if (!table_.expire(expire, record.time())) return {};
  return end(expire.session, record.index(), outcome);
}

Result<> SessionMachine::end(SessionId session, raft::Index index, node::Outcome& outcome) {
  node::Applied applied = machine_->expire(index, session);
  applied.result.clear();
  outcome.ended = session;
  return take(std::move(applied), outcome);
}

// The writes of a node have no name, and everybody could use a session without an owner.
constexpr BytesView owner_without_name = "(a node)";

Result<> SessionMachine::on(const Write& write, BytesView client, const raft::Record& record, node::Outcome& outcome) {
  node::Command command = command_of(record);
  SessionTable::Entered* const session = enter(write, client, command, outcome);
  return session == nullptr ? Result<>() : apply_write(*session, write, command, outcome);
}

SessionTable::Entered* SessionMachine::enter(Write write, BytesView client, const node::Command& command,
                                             node::Outcome& outcome) {
  if (write.opening && table_.may_open(write.session, *write.opening, command.index)) {
    const Open open{.nonce = nonce_of(write.session), .timeout_ms = write.opening->timeout_ms};
    const auto session = table_.open(open, client.empty() ? owner_without_name : client, command.index, command.time);
    if (!session) {
      outcome.refusal = session.error();
      return nullptr;
    }
    outcome.opened = {*session, Duration::milliseconds(open.timeout_ms)};
  }
  write.session = table_.id_of(write.session);
  if (!table_.may_use(write.session, client)) {
    static_cast<void>(deny(write.session, client, outcome));
    return nullptr;
  }
  Result<SessionTable::Entered*> session = table_.enter(write, command.time);
  if (!session) outcome.refusal = std::move(session.error());
  return session.value_or(nullptr);
}

Result<> SessionMachine::apply_write(SessionTable::Entered& session, const Write& write,
                                                                   node::Command& command, node::Outcome& outcome) {
  if (!table_.is_to_apply(session, write, outcome)) return {};
  command.data = write.command;
  command.session = session.first;
  command.is_ephemeral = write.is_ephemeral;
  node::Applied applied = machine_->apply(command);
  const raft::Index index = write.is_ordered || table_.version() >= versions::v11 ? command.index : raft::Index{};
  if (applied.failure) return std::unexpected(*applied.failure);
  if (is_too_large_to_keep(applied, table_)) {
    const Error refusal{Code::too_large, reply_was_not_kept};
    Bytes size;
    if (table_.version() >= versions::v13) Encoder(size).u64(applied.result.size());
    table_.keep_reply(session, write.sequence, index, size, &refusal);
  } else {
    table_.keep_reply(session, write.sequence, index, applied.result);
  }
  return take(std::move(applied), outcome);
}

// --- snapshots ---

Result<node::SnapshotTask> SessionMachine::snapshot() {
  Result<node::SnapshotTask> task = storage_->snapshot();
  return task ? with_file(std::move(*task), sessions_file, table_.encode()) : std::move(task);
}

Result<> SessionMachine::restore(node::SnapshotReader& reader) {
  if (std::ranges::none_of(reader.files(), is_entries_file)) return restore_state(reader);
  const Result<> replayed = replay(*this, reader);
  digest_.begin_anew();
  return replayed;
}

Result<> SessionMachine::restore_state(node::SnapshotReader& reader) {
  Result<SessionTable> table = read_table(reader, storage_->takes_records());
  if (!table) return fail(table);
  if (Result<> supported = check_versions(table->version(), table->program_version()); !supported) return supported;
  MachineFiles rest(reader);
  if (Result<> restored = storage_->restore(rest); !restored) return restored;
  digest_.begin_anew();
  return set_table(std::move(*table));
}

}  // namespace zraft::session
