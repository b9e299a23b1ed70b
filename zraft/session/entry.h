// SPDX-License-Identifier: Apache-2.0
//
// Encoding of the log entries that the session layer handles (raft::EntryType::session). Decoders accept any input,
// and a decoded value encodes to the same bytes again. Numbers are little-endian.
//
//   entry    open        1, u64 and u64 nonce, u32 timeout in ms
//            keep_alive  2, u32 n, n times (u64 session, u64 acknowledged)
//            close       3, u64 session
//            expire      4, u64 session, i64 seen
//            write       5, u64 session, u64 sequence, u64 acknowledged, u8 flags (1: ephemeral, 2: ordered, 4:
//                        opening), if ordered u16 skipped, if opening u64 after and u32 timeout in ms, the command
//            compare     6, u64 index, u64 digest
//            of a client 7, bytes name, then one of the others: the client that sent it, by the name in its
//            certificate.
//                        Only in groups of version 4 and later
//            new life    8, see node/new_life.h
//   result   of open: u64 session; of keep_alive: n times boolean alive; of write: the state machine's
//
// A refused entry has no effect. All members refuse it with the same code: session_expired (the session has ended or
// never existed), busy (a limit is reached, or an ordered write is early; the same write can be retried), bad_request
// (a write whose answer was already acknowledged), or denied (the session belongs to another client).
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/node/opening.h"
#include "zraft/node/state_machine.h"
#include "zraft/raft/record.h"

namespace zraft::session {

using node::SessionId;

// Chosen by the client. All attempts to open one session have the same nonce, so only one session is opened (P80).
using Nonce = std::array<std::uint64_t, 2>;

constexpr Duration timeout_min = Duration::milliseconds(200);
constexpr Duration timeout_max = Duration::seconds(24 * 3600);

struct Open {
  Nonce nonce{};
  std::uint32_t timeout_ms = 0;
  friend bool operator==(const Open&, const Open&) = default;
};
struct Alive {
  SessionId session;
  std::uint64_t acknowledged = 0;
  friend bool operator==(const Alive&, const Alive&) = default;
};
// Keeps many sessions alive: the leader collects keep-alives and proposes one entry for them (W-20).
struct KeepAlive {
  std::vector<Alive> sessions;
  friend bool operator==(const KeepAlive&, const KeepAlive&) = default;
};
struct Close {
  SessionId session;
  friend bool operator==(const Close&, const Close&) = default;
};
// Ends a session. Has no effect if the session was seen after `seen` (P76).
struct Expire {
  SessionId session;
  ClusterTime seen;
  friend bool operator==(const Expire&, const Expire&) = default;
};
struct Write {
  SessionId session;
  std::uint64_t sequence = 0;      // from 1. Writes in flight at the same time may be applied in any order
  std::uint64_t acknowledged = 0;  // the client has received all answers up to this sequence, and will not retry them
  bool is_ephemeral = false;
  BytesView command;  // a view of the encoded entry
  // The write is applied only if the one before it is applied or acknowledged, and no later one is applied.
  bool is_ordered = false;
  std::uint16_t skipped = 0;  // if ordered: so many writes before it have ended at the client, and do not count
  std::optional<node::Opening> opening = {};
  friend bool operator==(const Write&, const Write&) = default;
};
// The leader's digest at that index. All members compare it with theirs (session/state_comparison.h). Does not affect
// sessions.
struct Compare {
  raft::Index index;
  std::uint64_t digest = 0;
  friend bool operator==(const Compare&, const Compare&) = default;
};
using Entry = std::variant<Open, KeepAlive, Close, Expire, Write, Compare>;

[[nodiscard]] Bytes encode(const Entry& entry);
// Errors: bad_request.
[[nodiscard]] Result<Entry> decode_entry(BytesView bytes);
// The same, faster, for the most frequent entry. Returns false for any other one, and for invalid bytes.
[[nodiscard]] bool decode_write(BytesView bytes, Write& write);

// An entry and the client that sent it. `client` is empty if the entry is not limited to the sessions of one client:
// without TLS, and for admins. Both are views of the bytes.
struct Sent {
  BytesView client;
  BytesView entry;
};
[[nodiscard]] Bytes encode(const Entry& entry, BytesView client);
[[nodiscard]] Sent split(BytesView bytes);

// The entries of several writes. They are like `first`, but have the following sequence numbers, and skip nothing.
[[nodiscard]] raft::Batch batch_of(Write first, raft::Commands commands, BytesView client);
// Returns false unless the head is that of such writes, and nothing but the sequence numbers differs between them.
[[nodiscard]] bool decode_head(const raft::Batch& batch, BytesView& client, Write& first);

// True for a Write, also of a client. Looks only at the type.
[[nodiscard]] bool is_write(BytesView bytes);

// Returns nothing for other entries.
[[nodiscard]] std::optional<Compare> compare_of(BytesView bytes);

// The leader's check before an entry enters the log. Does not check the command of a write. Errors: bad_request.
[[nodiscard]] Result<> admit(const Entry& entry);

// Decode the result of an Open, and of a KeepAlive for that many sessions. Errors: corrupt.
[[nodiscard]] Result<SessionId> opened(BytesView result);
[[nodiscard]] Result<std::vector<bool>> alive(BytesView result, std::size_t sessions);

}  // namespace zraft::session
