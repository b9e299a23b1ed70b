// SPDX-License-Identifier: Apache-2.0
//
// See entry.h.
#include "zraft/session/entry.h"

#include <string>

#include "zraft/base/fields.h"

namespace zraft::session {
namespace {

static_assert(is_alternative<1, Entry, Open> && is_alternative<2, Entry, KeepAlive> &&
              is_alternative<3, Entry, Close> && is_alternative<4, Entry, Expire> && is_alternative<5, Entry, Write> &&
              is_alternative<6, Entry, Compare>);

constexpr char of_a_client = 7;
constexpr std::size_t sequence_offset = 9;  // in a write

struct EntryFields {
  static void list(Is<Open> auto& self, auto& fields) { fields(self.nonce[0], self.nonce[1], self.timeout_ms); }
  static void list(Is<Alive> auto& self, auto& fields) { fields(self.session, self.acknowledged); }
  static void list(Is<KeepAlive> auto& self, auto& fields) { fields(self.sessions); }
  static void list(Is<Close> auto& self, auto& fields) { fields(self.session); }
  static void list(Is<Expire> auto& self, auto& fields) { fields(self.session, self.seen); }
  static void list(Is<Write> auto& self, auto& fields) {
    fields(self.session, self.sequence, self.acknowledged);
    node::list_flags_of_write(self, fields);
    fields.rest(self.command);
  }
  static void list(Is<Compare> auto& self, auto& fields) { fields(self.index, self.digest); }
};

Result<> admit_timeout(std::uint32_t timeout_ms) {
  const Duration timeout = Duration::milliseconds(timeout_ms);
  if (timeout_min <= timeout && timeout <= timeout_max) return {};
  return fail(Code::bad_request,
              "invalid session timeout: choose " + std::to_string(timeout_min.to_milliseconds()) + " ms to 24 hours");
}

}  // namespace

Bytes encode(const Entry& entry) { return encode_fields<EntryFields>(entry); }

Result<Entry> decode_entry(BytesView bytes) {
  Entry entry;
  if (decode_fields<EntryFields>(bytes, entry)) return entry;
  return fail(Code::bad_request, "invalid session entry: check whether the client has a newer version");
}

bool decode_write(BytesView bytes, Write& write) {
  return bytes.starts_with('\x05') && decode_fields<EntryFields>(bytes.substr(1), write);
}

Bytes encode(const Entry& entry, BytesView client) {
  return client.empty() ? encode(entry) : encode_fields<EntryFields>(of_a_client, client, entry);
}

// Only the first write skips earlier ones. If it does, the entries have no common head.
raft::Batch batch_of(Write first, raft::Commands commands, BytesView client) {
  first.command = {};
  if (first.skipped == 0) {
    raft::Batch batch{.head = encode(first, client), .counter_at = 0, .commands = std::move(commands)};
    batch.counter_at = static_cast<std::uint16_t>(batch.head.size() - split(batch.head).entry.size() + sequence_offset);
    return batch;
  }
  Bytes entries;
  for (const BytesView command : commands) {
    first.command = command;
    Encoder(entries).bytes(encode(first, client));
    ++first.sequence;
    first.skipped = 0;
  }
  return {.commands = raft::Commands(piece_of(std::move(entries)), commands.size())};
}

bool decode_head(const raft::Batch& batch, BytesView& client, Write& first) {
  const Sent sent = split(batch.head);
  client = sent.client;
  return decode_write(sent.entry, first) && first.command.empty() &&
         batch.counter_at == batch.head.size() - sent.entry.size() + sequence_offset;
}

Sent split(BytesView bytes) {
  if (!bytes.starts_with(of_a_client)) return {.client = {}, .entry = bytes};
  Decoder from(bytes.substr(1));
  const BytesView client = from.bytes();
  // decode_entry() refuses the bytes if there is no client.
  return client.empty() ? Sent{.client = {}, .entry = bytes} : Sent{.client = client, .entry = from.rest()};
}

bool is_write(BytesView bytes) { return split(bytes).entry.starts_with('\x05'); }

std::optional<Compare> compare_of(BytesView bytes) {
  if (!bytes.starts_with('\x06')) return std::nullopt;
  const auto entry = decode_entry(bytes);
  return entry ? std::optional(std::get<Compare>(*entry)) : std::nullopt;
}

Result<> admit(const Entry& entry) {
  if (const auto* open = std::get_if<Open>(&entry)) return admit_timeout(open->timeout_ms);
  const auto* write = std::get_if<Write>(&entry);
  if (write == nullptr) return {};
  if (write->sequence <= write->acknowledged) {
    return fail(Code::bad_request,
                "invalid write of a session: its sequence must be larger than the last acknowledged one");
  }
  return write->opening ? admit_timeout(write->opening->timeout_ms) : Result<>();
}

Result<SessionId> opened(BytesView result) {
  Decoder from(result);
  const SessionId session{from.u64()};
  if (!from.ok()) return fail(Code::corrupt, "cannot decode the answer to the opening of a session: invalid format");
  return session;
}

Result<std::vector<bool>> alive(BytesView result, std::size_t sessions) {
  Decoder from(result);
  std::vector<bool> all;
  for (std::size_t i = 0; i < sessions; ++i) all.push_back(from.boolean());
  if (!from.ok()) return fail(Code::corrupt, "cannot decode the answer to keep-alives: invalid format");
  return all;
}

}  // namespace zraft::session
