// SPDX-License-Identifier: Apache-2.0
//
// The encoding of the messages between members (base/fields.h), for the wire of a node and for zraft::core. Both are
// released formats. The type of a message is its position in Body, from 1.
#pragma once

#include <functional>

#include "zraft/base/fields.h"
#include "zraft/raft/message.h"

namespace zraft::raft {

// A message's position in the variant Body is its type number on the wire, so the variant must not be reordered.
static_assert(is_alternative<1, Body, RequestPreVote> && is_alternative<2, Body, PreVote> &&
              is_alternative<3, Body, RequestVote> && is_alternative<4, Body, Vote> &&
              is_alternative<5, Body, Append> && is_alternative<6, Body, Appended> &&
              is_alternative<7, Body, AppendRejected> && is_alternative<8, Body, Heartbeat> &&
              is_alternative<9, Body, HeartbeatReply> && is_alternative<10, Body, StaleTerm> &&
              is_alternative<11, Body, TimeoutNow> && is_alternative<12, Body, Removed> &&
              is_alternative<13, Body, RequestReadIndex> && is_alternative<14, Body, ReadIndex> &&
              is_alternative<15, Body, OfferSnapshot> && is_alternative<16, Body, LostEntries> &&
              is_alternative<17, Body, Committed> && std::variant_size_v<Body> == 17);

struct MessageFields {
  static void list(Is<Position> auto& self, auto& fields) { fields(self.term, self.index); }
  static void list(Is<RequestPreVote> auto& self, auto& fields) { fields(self.proposed, self.last, self.membership); }
  static void list(Is<PreVote> auto& self, auto& fields) {
    fields(self.proposed, self.granted);
    fields.ending(self.is_incomplete, std::identity());
  }
  static void list(Is<RequestVote> auto& self, auto& fields) { fields(self.last, self.transfer); }
  static void list(Is<Vote> auto& self, auto& fields) {
    fields(self.granted);
    fields.ending(self.is_incomplete, std::identity());
  }
  // Covers only the fixed fields of an Append. The caller encodes its entries separately.
  static void list(Is<Append> auto& self, auto& fields) { fields(self.previous, self.commit); }
  static void list(Is<Appended> auto& self, auto& fields) {
    fields(self.match, self.round);
    fields.ending(self.applied, [](const auto& applied) { return applied.has_value(); });
  }
  static void list(Is<AppendRejected> auto& self, auto& fields) { fields(self.rejected, self.hint); }
  static void list(Is<Heartbeat> auto& self, auto& fields) {
    fields(self.commit, self.round, self.sent, self.may_quiesce, self.match);
  }
  static void list(Is<HeartbeatReply> auto& self, auto& fields) {
    fields(self.round, self.sent, self.quiesces, self.is_full);
    fields.ending(self.applied, [](const auto& applied) { return applied.has_value(); });
    if (self.applied) fields.ending(self.promise, [](Duration promise) { return promise != Duration{}; });
  }
  static void list(Is<StaleTerm> auto&, auto&) {}
  static void list(Is<TimeoutNow> auto& self, auto& fields) { fields.endings(self.applied.value, self.is_chosen); }
  static void list(Is<Removed> auto& self, auto& fields) { fields(self.membership); }
  static void list(Is<RequestReadIndex> auto& self, auto& fields) { fields(self.attempt); }
  static void list(Is<ReadIndex> auto& self, auto& fields) { fields(self.attempt, self.index); }
  static void list(Is<OfferSnapshot> auto& self, auto& fields) { fields(self.last); }
  static void list(Is<LostEntries> auto& self, auto& fields) { fields(self.attempt, self.last); }
  static void list(Is<Committed> auto& self, auto& fields) { fields(self.index); }
};

}  // namespace zraft::raft
