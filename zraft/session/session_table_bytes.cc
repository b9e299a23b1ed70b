// SPDX-License-Identifier: Apache-2.0
//
// Encodes the session table: as one file for snapshots, or as records for a state machine that keeps its state on disk.
// A record is the header of a session or one of its replies, so a write changes only two small records. In the order of
// their keys, all headers come before the replies, which are sorted by session and sequence. Owners and the version of
// the group are written only since version 4 of the group, so that older builds can read everything before it. For
// the same reason, the version of the program, the indexes of replies and the offset of the ids are written only if
// there are any.
#include <algorithm>
#include <string>
#include <utility>

#include "zraft/base/fields.h"
#include "zraft/base/versions.h"
#include "zraft/session/session_table.h"

namespace zraft::session {
namespace {

constexpr std::uint16_t format_version = 1;
constexpr std::uint16_t format_with_owners = 2;
constexpr std::uint16_t format_with_indexes = 3;  // and with the version of the program
constexpr std::uint16_t format_with_life = 4;     // and with all of format 3
constexpr char life_key = 'l';
constexpr char header_prefix = 'h';
constexpr char reply_prefix = 'r';
constexpr char version_key = 'v';
constexpr std::size_t number_size = 8;
constexpr std::size_t session_size_min = number_size * 7 + 1 + 4;
constexpr std::size_t reply_size_min = number_size + 1 + 4 + 4;

struct TableFields {
  static void list(Is<SessionState> auto& self, auto& fields) {
    fields(self.nonce[0], self.nonce[1], self.timeout, self.seen, self.deadline, self.is_extended, self.acknowledged);
  }
  static void list(Is<StoredReply> auto& self, auto& fields) { fields(self.refusal, self.result); }
};

void list_record(Is<StoredReply> auto& reply, auto& fields) {
  fields(reply);
  fields.ending(reply.index, [](raft::Index index) { return index != raft::Index{}; });
}

// Big-endian, so that the byte order of the keys is the numeric order.
void append_sorted(Bytes& to, std::uint64_t number) {
  for (int shift = 56; shift >= 0; shift -= 8) to += static_cast<char>((number >> shift) & 0xff);
}
std::uint64_t take_sorted(BytesView& from) {
  std::uint64_t number = 0;
  for (std::size_t i = 0; i < number_size; ++i) number = number << 8 | static_cast<unsigned char>(from[i]);
  from.remove_prefix(number_size);
  return number;
}

Bytes key_of(SessionId session) {
  Bytes key(1, header_prefix);
  append_sorted(key, session.value);
  return key;
}
Bytes key_of(SessionId session, std::uint64_t sequence) {
  Bytes key(1, reply_prefix);
  append_sorted(key, session.value);
  append_sorted(key, sequence);
  return key;
}

// Returns its bytes.
std::size_t add_reply(SessionState& state, std::uint64_t sequence, StoredReply reply) {
  const std::size_t bytes = reply.bytes();
  state.reply_bytes += bytes;
  state.unkept_bytes += reply.unkept_bytes();
  state.replies.insert(sequence, std::move(reply));
  return bytes;
}

std::unexpected<Error> damaged() { return fail(Code::corrupt, "the session table is corrupt"); }

}  // namespace

std::uint16_t SessionTable::format() const {
  if (version_ < versions::v4) return format_version;
  if (id_offset_ != 0) return format_with_life;
  for (const auto& [session, state] : sessions_) {
    for (const auto& [sequence, reply] : state.replies) {
      if (reply.index != raft::Index{}) return format_with_indexes;
    }
  }
  return program_version_ != 0 ? format_with_indexes : format_with_owners;
}

Bytes SessionTable::encode() const {
  Bytes bytes;
  Encoder to(bytes);
  FieldWriter<TableFields> fields(to);
  const std::uint16_t written = format();
  const bool has_owners = written >= format_with_owners;
  to.u16(written);
  if (has_owners) to.u16(version_);
  if (written >= format_with_indexes) to.u32(program_version_);
  if (written >= format_with_life) fields(id_offset_, last_former_, last_ended_);
  to.u32(static_cast<std::uint32_t>(sessions_.size()));
  for (const auto& [session, state] : sessions_) {
    fields(session, state);
    if (has_owners) fields(state.owner);
    to.u32(static_cast<std::uint32_t>(state.replies.size()));
    for (const auto& [sequence, reply] : state.replies) {
      fields(sequence, reply);
      if (written >= format_with_indexes) fields(reply.index);
    }
  }
  return bytes;
}

// Sessions and sequences must be in ascending order, so that each table has only one encoding.
Result<SessionTable> SessionTable::decode(BytesView bytes, bool keeps_session_records) {
  Decoder from(bytes);
  FieldReader<TableFields> fields(from);
  const std::uint16_t format = from.u16();
  const bool has_owners = format >= format_with_owners && format <= format_with_life;
  if (!from.failed() && format != format_version && !has_owners) {
    return fail(Code::unsupported, "the session table has version " + std::to_string(format) +
                                       "; this build reads versions 1 to 4: run a newer build");
  }
  SessionTable table(keeps_session_records);
  if (has_owners) {
    table.version_ = from.u16();
    if (table.version_ < versions::v4) return damaged();  // has the other format
  }
  if (format >= format_with_indexes) table.program_version_ = from.u32();
  if (format >= format_with_life) fields(table.id_offset_, table.last_former_, table.last_ended_);
  const std::size_t sessions = from.count(session_size_min);
  SessionId last_session;
  for (std::size_t i = 0; i < sessions && !from.failed(); ++i) {
    SessionId session;
    SessionState state;
    fields(session, state);
    if (has_owners) fields(state.owner);
    std::uint64_t last = state.acknowledged;
    const std::size_t replies = from.count(reply_size_min);
    for (std::size_t n = 0; n < replies && !from.failed(); ++n) {
      std::uint64_t sequence = 0;
      StoredReply reply;
      fields(sequence, reply);
      if (format >= format_with_indexes) fields(reply.index);
      if (sequence <= std::exchange(last, sequence)) return damaged();
      add_reply(state, sequence, std::move(reply));
    }
    if (session <= std::exchange(last_session, session) || table.by_nonce_.contains(state.nonce)) return damaged();
    table.insert(session, std::move(state));
  }
  if (!from.ok() || table.format() != format) return damaged();
  return table;
}

// The replies that are not listed are those of before, unless they are acknowledged.
Bytes SessionTable::encode_changes(raft::Index since) const {
  Bytes bytes;
  Encoder to(bytes);
  FieldWriter<TableFields> fields(to);
  fields(version_, program_version_, id_offset_, last_former_, last_ended_);
  for (const SessionId session : *touched_) {
    const SessionState* const state = find(session);
    fields(session, state != nullptr);
    if (state == nullptr) continue;
    fields(*state, state->owner);
    for (const auto& [sequence, reply] : state->replies) {
      if (since < reply.index) fields(sequence, reply, reply.index);
    }
    to.u64(0);
  }
  return bytes;
}

Result<> SessionTable::apply_changes(BytesView bytes) {
  Decoder from(bytes);
  FieldReader<TableFields> fields(from);
  fields(version_, program_version_, id_offset_, last_former_, last_ended_);
  while (!from.failed() && from.left() > 0) {
    SessionId session;
    bool is_open = false;
    fields(session, is_open);
    changed(session);
    const auto found = sessions_.find(session);
    SessionState before = found == sessions_.end() ? SessionState() : remove(found);
    if (!is_open) continue;
    SessionState state;
    fields(state, state.owner);
    for (auto [sequence, reply] : before.replies) {
      if (sequence > state.acknowledged) add_reply(state, sequence, std::move(reply));
    }
    for (std::uint64_t sequence = 0; (sequence = from.u64()) != 0;) {
      StoredReply reply;
      fields(reply, reply.index);
      if (sequence <= state.acknowledged || state.replies.contains(sequence)) return damaged();
      add_reply(state, sequence, std::move(reply));
    }
    if (by_nonce_.contains(state.nonce)) return damaged();
    insert(session, std::move(state));
  }
  return from.ok() ? Result<>() : damaged();
}

void SessionTable::changed(SessionId session) {
  if (touched_) touched_->insert(session);
  if (changes_ != nullptr) changes_->sessions.insert(session);
}

std::vector<node::SessionRecord> SessionTable::take_session_records() {
  std::vector<node::SessionRecord> records;
  if (changes_ == nullptr) return records;
  const Changes changes = std::exchange(*changes_, {});
  for (const SessionId session : changes.sessions) {
    const SessionState* state = find(session);
    node::SessionRecord aside{.key = key_of(session), .value = std::nullopt};
    if (state != nullptr) {
      Encoder to(aside.value.emplace());
      FieldWriter<TableFields> fields(to);
      fields(*state);
      if (!state->owner.empty()) fields(state->owner);
    }
    records.push_back(std::move(aside));
  }
  for (const auto& [session, sequence] : changes.replies) {
    const SessionState* state = find(session);
    node::SessionRecord aside{.key = key_of(session, sequence), .value = std::nullopt};
    if (const StoredReply* reply = state == nullptr ? nullptr : state->replies.find(sequence)) {
      aside.value = encode_listed<TableFields>([&](auto fields) { list_record(*reply, fields); });
    }
    records.push_back(std::move(aside));
  }
  if (changes.has_life) {
    records.push_back(
        {.key = Bytes(1, life_key), .value = encode_fields<TableFields>(id_offset_, last_former_, last_ended_)});
  }
  if (changes.has_version) {
    records.push_back({.key = Bytes(1, version_key), .value = raft::encode_version(version_, program_version_)});
  }
  return records;
}

Result<> SessionTable::load_session_records(BytesView key, BytesView value) {
  if (key == BytesView(&version_key, 1)) {
    version_ = raft::decode_version(value);
    program_version_ = raft::decode_program_version(value);
    return version_ == 0 ? damaged() : Result<>();
  }
  if (key == BytesView(&life_key, 1)) {
    return decode_fields<TableFields>(value, id_offset_, last_former_, last_ended_) ? Result<>() : damaged();
  }
  const bool is_header = key.size() == 1 + number_size && key[0] == header_prefix;
  const bool is_reply = key.size() == 1 + 2 * number_size && key[0] == reply_prefix;
  if (!is_header && !is_reply) return damaged();
  key.remove_prefix(1);
  const SessionId session{take_sorted(key)};
  Decoder from(value);
  FieldReader<TableFields> fields(from);
  if (is_header) {
    SessionState state;
    fields(state);
    if (from.left() > 0) fields(state.owner);
    if (!from.ok() || by_nonce_.contains(state.nonce)) return damaged();
    insert(session, std::move(state));
    return {};
  }
  const auto found = sessions_.find(session);
  StoredReply reply;
  list_record(reply, fields);
  if (!from.ok() || found == sessions_.end()) return damaged();
  ++replies_;
  reply_bytes_ += add_reply(found->second, take_sorted(key), std::move(reply));
  return {};
}

}  // namespace zraft::session
