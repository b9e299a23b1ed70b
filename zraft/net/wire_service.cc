// SPDX-License-Identifier: Apache-2.0
//
// Encodes and decodes the requests and replies of clients. The format is in docs/wire_format.md. The type of a body
// is its position in RequestBody or ReplyBody, from 1. Events of watches are in wire_watch.cc.
#include <algorithm>
#include <sstream>
#include <type_traits>
#include <utility>

#include "zraft/base/fields.h"
#include "zraft/base/versions.h"
#include "zraft/net/frame.h"
#include "zraft/net/wire.h"

namespace zraft::net {
namespace {

static_assert(is_alternative<1, AnyRequest, Propose> && is_alternative<2, AnyRequest, Query> &&
              is_alternative<3, AnyRequest, GetStatus> && is_alternative<4, AnyRequest, CheckPeer> &&
              is_alternative<5, AnyRequest, StartPeer> && is_alternative<6, AnyRequest, UndoPeer> &&
              is_alternative<7, AnyRequest, ChangeMembers> && is_alternative<8, AnyRequest, TransferLeadership> &&
              is_alternative<9, AnyRequest, DestroyPeer> && is_alternative<10, AnyRequest, SaveSnapshot> &&
              is_alternative<11, AnyRequest, OpenSession> && is_alternative<12, AnyRequest, SessionWrite> &&
              is_alternative<13, AnyRequest, KeepAlive> && is_alternative<14, AnyRequest, CloseSession> &&
              is_alternative<15, AnyRequest, Watch> && is_alternative<16, AnyRequest, CancelWatch> &&
              is_alternative<17, AnyRequest, RestorePeer> && is_alternative<18, AnyRequest, UpgradeGroup> &&
              is_alternative<19, AnyRequest, QueryChanges> && is_alternative<20, AnyRequest, AwaitStatus> &&
              is_alternative<21, AnyRequest, SessionWrites> && is_alternative<22, AnyRequest, EnsureGroup> &&
              is_alternative<23, AnyRequest, GetNodeStatus> && is_alternative<24, AnyRequest, PauseSpare> &&
              is_alternative<25, AnyRequest, ReadLog> && std::variant_size_v<AnyRequest> == 25);
static_assert(is_alternative<1, ReplyBody, Nothing> && is_alternative<2, ReplyBody, Data> &&
              is_alternative<3, ReplyBody, Status> && is_alternative<4, ReplyBody, SessionOpened> &&
              is_alternative<5, ReplyBody, Watching> && is_alternative<6, ReplyBody, Results> &&
              is_alternative<7, ReplyBody, EarlyResults> && std::variant_size_v<ReplyBody> == 7);
constexpr std::size_t request_number_offset = 12;
constexpr std::uint8_t for_leader_bit = 0x80;  // in the number of a request
constexpr std::uint8_t from_client_bit = 0x40;
constexpr std::uint8_t admitted_bit = 0x20;
static_assert(std::variant_size_v<AnyRequest> < admitted_bit);

constexpr std::size_t shared_client_max = 256;  // the name is copied into the entry of each write

bool is_known(Consistency consistency) {
  return Consistency::linearizable <= consistency && consistency <= Consistency::after;
}

// The wire has the state of a member, and a difference of its data, only as texts. No other code reads those.
void translate_texts(PeerStatus& status) {
  for (std::uint8_t number = 0; number <= static_cast<std::uint8_t>(MemberRole::founding); ++number) {
    if (status.role == name_of(MemberRole{number})) status.state = MemberRole{number};
  }
  status.has_different_data = status.problem.contains(" have different data");
}

// For a status before version 14.
node::Condition infer_condition(const PeerStatus& status) {
  using node::Obstacle;
  constexpr std::uint64_t small_write_bytes = 256;
  const auto refusing = [](Obstacle obstacle, std::string why, bool can_read = true) {
    return node::Condition{.can_read = can_read, .can_write = false, .obstacle = obstacle, .why = std::move(why)};
  };
  using enum MemberRole;
  if (!status.is(leader, follower, candidate, learner, incomplete))
    return refusing(Obstacle::not_running, status.problem, false);
  if (status.leader.empty()) return refusing(Obstacle::electing, "it knows no leader", false);
  if (status.problem.contains(" log is full")) return refusing(Obstacle::log_full, status.problem);
  if (status.has_alarm) {
    return refusing(Obstacle::alarm, "the alarm NOSPACE is raised: make room, and run etcdctl alarm disarm");
  }
  if (status.quota_bytes == 0 || status.data_bytes + small_write_bytes <= status.quota_bytes) return {};
  return refusing(Obstacle::quota,
                  "the store is full, and refuses writes that add data: delete keys and compact, or raise its quota, "
                  "as far as the memory of the nodes allows");
}

// For a status before version 14.
void translate_addition(PeerStatus& status) {
  if (status.problem.contains("To add one")) status.addition = {"zraft", "add", status.group, status.peer};
  if (const std::size_t at = status.problem.find("etcdctl member add "); at != std::string::npos) {
    std::istringstream words(status.problem.substr(at, status.problem.find(", ", at) - at));
    for (std::string word; words >> word;) status.addition.push_back(word);
  }
}

void translate_older(PeerStatus& status, std::uint16_t version) {
  if (version >= versions::v14) return;
  translate_addition(status);
  status.condition = infer_condition(status);
}

struct ServiceFields {
  // A membership without members has no bytes. A peer that is still starting has none.
  static void list(const raft::Membership& self, auto& fields) {
    Bytes bytes;
    if (!self.members.empty()) raft::encode(self, bytes);
    fields(bytes);
  }
  static void list(raft::Membership& self, auto& fields) {
    BytesView bytes;
    fields(bytes);
    if (bytes.empty()) return;
    auto membership = raft::decode_membership(bytes);
    fields.check(membership.has_value());
    if (membership) self = *std::move(membership);
  }
  static void list(const raft::Commands& self, auto& fields) {
    fields(static_cast<std::uint32_t>(self.size()));
    fields.rest(self.packed().bytes);
  }
  static void list(raft::Commands& self, auto& fields) {
    self = raft::Commands::read(fields.input(), fields.input().count(raft::Commands::length_size));
  }
  static void list(Is<node::Watchable> auto& self, auto& fields) { fields(self.key, self.is_prefix); }

  // --- requests ---

  static void list(Is<Propose> auto& self, auto& fields) { fields(self.group, self.data); }
  static void list(Is<Query> auto& self, auto& fields) {
    fields(self.group, self.consistency, self.staleness_max_ms, self.data);
    fields.check(is_known(self.consistency));
    fields.check(self.staleness_max_ms == 0 || self.consistency == Consistency::bounded);
    if (self.consistency == Consistency::after) fields(self.after);
  }
  static void list(Is<UpgradeGroup> auto& self, auto& fields) { fields(self.group); }
  static void list(Is<GetStatus> auto& self, auto& fields) {
    fields(self.group);
    fields.ending(self.to_delete, [](raft::NodeId id) { return id.value != 0; });
  }
  // An optional last byte: 1 for the first flag, 2 for the second.
  static void one_of(auto& first, auto& second, auto& fields) {
    auto kind = static_cast<std::uint8_t>(second ? 2 : first);
    fields.ending(kind, [](std::uint8_t number) { return number == 1 || number == 2; });
    if constexpr (requires { first = true; }) {
      first = kind == 1;
      second = kind == 2;
    }
  }
  static void list(Is<SaveSnapshot> auto& self, auto& fields) {
    fields(self.group);
    one_of(self.tidies, self.is_current, fields);
  }
  static void list(Is<CheckPeer> auto& self, auto& fields) { fields(self.group, self.peer, self.backend); }
  static void list(Is<StartPeer, RestorePeer> auto& self, auto& fields) {
    fields(self.group, self.group_id, self.backend, self.self, self.peer, self.membership);
    if constexpr (requires { self.version; }) {
      fields.ending(self.version, [](raft::Version version) { return version >= versions::v4; });
      fields.ending(self.is_incomplete, [](bool is_incomplete) { return is_incomplete; });
    }
  }
  static void list(Is<EnsureGroup> auto& self, auto& fields) {
    fields(self.group, self.backend, self.peer, self.first);
    fields(self.founds_with_majority, self.is_lasting, self.may_begin_again);
  }
  static void list(Is<ChangeMembers> auto& self, auto& fields) {
    fields(self.group, self.expected, self.wanted);
    fields.ending(self.lost, [](raft::NodeId lost) { return lost != raft::NodeId{}; });
  }
  static void list(Is<TransferLeadership> auto& self, auto& fields) { fields(self.group, self.target); }
  static void list(Is<DestroyPeer, UndoPeer> auto& self, auto& fields) {
    fields(self.group, self.group_id, self.self);
    if constexpr (requires { self.is_checked; }) one_of(self.is_checked, self.ends_group, fields);
  }
  static void list(Is<QueryChanges> auto& self, auto& fields) { fields(self.group, self.after, self.data); }
  static void list(Is<AwaitStatus> auto& self, auto& fields) { fields(self.group, self.seen); }
  static void list(Is<CancelWatch> auto& self, auto& fields) { fields(self.watch); }
  static void list(Is<GetNodeStatus> auto&, auto&) {}
  static void list(Is<PauseSpare> auto& self, auto& fields) { fields(self.is_paused, self.spare); }
  static void list(Is<ReadLog> auto& self, auto& fields) {
    fields(self.group, self.group_id, self.after, self.bytes_max);
  }

  // --- requests that belong to a client ---

  static void list_client(auto& self, auto& fields) {
    fields.ending(self.client, [](const std::string& client) { return !client.empty(); });
  }
  static void list(Is<OpenSession> auto& self, auto& fields) {
    fields(self.group, self.nonce[0], self.nonce[1], self.session_timeout_ms);
    list_client(self, fields);
  }
  static void list_write(auto& self, auto& fields) {
    fields(self.group, self.session, self.sequence, self.acknowledged);
    node::list_flags_of_write(self, fields);
  }
  static void list(Is<SessionWrite> auto& self, auto& fields) {
    list_write(self, fields);
    fields(self.data.bytes);
    list_end(self, self.omits_results, fields);
  }
  static void list(Is<SessionWrites> auto& self, auto& fields) {
    list_write(self, fields);
    fields(self.commands);
    fields.check(!self.commands.empty() && self.commands.size() <= SessionWrites::count_max);
    list_end(self, self.omits_results, fields);
    fields.check(self.client.size() <= shared_client_max);
  }
  static void list(Is<KeepAlive> auto& self, auto& fields) {
    fields(self.group, self.session, self.acknowledged);
    list_client(self, fields);
  }
  static void list(Is<CloseSession> auto& self, auto& fields) {
    fields(self.group, self.session);
    list_client(self, fields);
  }
  // Has either the query, or the position from which the watch resumes.
  static void list(Is<Watch> auto& self, auto& fields) {
    fields(self.group, self.session, self.is_persistent, self.consistency, self.after);
    fields.check(is_known(self.consistency));
    if (self.after) {
      fields(self.watchable);
    } else {
      fields(self.query);
    }
    list_end(self, self.life, fields);
    fields.check(self.life == raft::GroupId{} || self.after);
  }
  // The client, and the optional field `last`. The client may be empty only if that field follows.
  template <class Last>
  static void list_end(const auto& self, const Last& last, auto& fields) {
    last == Last{} ? list_client(self, fields) : fields(self.client, last);
  }
  template <class Last>
    requires(!std::is_const_v<Last>)
  static void list_end(auto& self, Last& last, auto& fields) {
    bool has_client = false;
    fields.ending(self.client, [&has_client](const std::string& /*client*/) { return has_client = true; });
    fields.ending(last, [](const Last& read) { return read != Last{}; });
    fields.check(!has_client || !self.client.empty() || last != Last{});
  }

  // --- replies ---

  static void list(Is<Nothing> auto&, auto&) {}
  static void list(Is<Data> auto& self, auto& fields) { fields(self.data); }
  static void list(Is<SessionOpened> auto& self, auto& fields) { fields(self.session); }
  static void list(Is<Watching> auto& self, auto& fields) { fields(self.data, self.index, self.watchable); }
  static void list(Is<node::Settled> auto& self, auto& fields) { fields(self.index, self.result); }
  static void list(Is<Results> auto& self, auto& fields) {
    fields(self.term, self.window);
    fields.limited(self.each, SessionWrites::count_max);
  }
  static void list(Is<EarlyResults> auto& self, auto& fields) { fields(self.from, self.results); }
  static void list(Is<Status> auto& self, auto& fields) { fields(self.host, self.version, self.peers); }
  static void list(Is<SnapshotProgress> auto& self, auto& fields) {
    fields(self.index, self.bytes, self.bytes_total, self.bytes_per_second);
  }
  static void list(Is<FollowerStatus> auto& self, auto& fields) {
    fields(self.id, self.match, self.is_replicating, self.heard_ms, self.needs_snapshot, self.sending);
  }
  static void list(Is<LeaderChange> auto& self, auto& fields) { fields(self.term, self.leader, self.ago_ms, self.why); }
  static void list(Is<SessionStatus> auto& self, auto& fields) { fields(self.id, self.timeout_ms); }
  static void list(Is<Contact> auto& self, auto& fields) { fields(self.id, self.since_ms); }
  static void list(Is<node::Level> auto& self, auto& fields) { fields(self.used, self.limit); }
  static void list(Is<node::Condition> auto& self, auto& fields) {
    fields(self.can_read, self.can_write, self.obstacle, self.why, self.quota, self.disk, self.memory, self.next);
  }
  static void list(Is<NodeStatus> auto& self, auto& fields) {
    fields(self.spares, self.is_paused, self.problem, self.silent_peer);
  }
  static void list(Is<PeerStatus> auto& self, auto& fields) {
    fields(self.group, self.group_id, self.backend, self.peer, self.self, self.role, self.leader);
    fields(self.term, self.first, self.last, self.durable, self.commit, self.applied, self.log_bytes);
    fields(self.snapshot, self.snapshot_bytes, self.is_saving, self.fetching);
    fields(self.membership, self.membership_index, self.followers, self.problem, self.sessions, self.watches);
    if constexpr (requires { self.state.reset(); }) translate_texts(self);
  }
  // Fields that were added later.
  static void list_added(Is<Data> auto& self, auto& fields, std::uint16_t version) {
    if (version >= versions::v5) fields(self.index);
    if (version >= versions::v10) fields(self.term, self.time);
  }
  static void list_added(Is<Watching> auto& self, auto& fields, std::uint16_t version) {
    if (version >= versions::v12) fields(self.life);
  }
  static void list_added(Is<Status> auto& status, auto& fields, std::uint16_t version) {
    for (auto& peer : status.peers) {
      fields(peer.log_syncs, peer.log_sync_us, peer.leader_changes, peer.first_sessions);
      fields(peer.version, peer.version_newest);
      if (version >= versions::v5) fields(peer.etcd_address);
      if (version >= versions::v10) fields(peer.data_bytes, peer.history_bytes, peer.quota_bytes, peer.contacts);
      if (version >= versions::v11) fields(peer.program_version, peer.program_version_newest, peer.has_revisions);
      if (version >= versions::v13) {
        fields(peer.last_term, peer.serves_only_peers, peer.is_being_destroyed, peer.has_alarm);
        fields(peer.memory_needed, peer.too_small);
      }
      if (version >= versions::v14) fields(peer.has_had_leader, peer.addition, peer.condition, peer.lacks_reserve);
      if constexpr (requires { peer.state.reset(); }) translate_older(peer, version);
    }
    if (version >= versions::v14) fields(status.node);
  }
};

void add_to(auto& body, auto& fields, std::uint16_t version) {
  if constexpr (requires { ServiceFields::list_added(body, fields, version); }) {
    ServiceFields::list_added(body, fields, version);
  }
}

void add_load(Is<Reply> auto& reply, auto& fields, std::uint16_t version) {
  const bool is_of_writes =
      std::holds_alternative<Data>(reply.body) || std::holds_alternative<Results>(reply.body) || reply.is_early();
  if (is_of_writes && version >= versions::v12) fields(reply.is_machine_busy);
  if (version < versions::v12 || (reply.error.code != Code::busy && reply.error.code != Code::too_large)) return;
  fields.ending(reply.cause, [](node::Cause cause) {
    return cause == node::Cause::session_is_full || cause == node::Cause::answer_is_too_large;
  });
}

node::Cause cause_in_text(const Error& error) {
  if (error.code == Code::busy && error.text.starts_with(node::session_is_full)) return node::Cause::session_is_full;
  const bool is_of_answer = error.code == Code::too_large && error.text.ends_with(write_was_applied);
  return is_of_answer ? node::Cause::answer_is_too_large : node::Cause::none;
}

// The request without the fields that an earlier host refuses. Nothing: it has none. The client checks instead.
std::optional<RequestBody> before_version_13(const RequestBody& request) {
  if (const auto* body = std::get_if<DestroyPeer>(&request); body && (body->is_checked || body->ends_group)) {
    return DestroyPeer{body->group, body->group_id, body->self};
  }
  if (const auto* body = std::get_if<SaveSnapshot>(&request); body && body->is_current)
    return SaveSnapshot{body->group};
  if (const auto* body = std::get_if<GetStatus>(&request); body && body->to_delete.value != 0)
    return GetStatus{body->group};
  return std::nullopt;
}

// Returns the field `omits_results` of the request, or null if it has none.
auto* omission_in(Is<RequestBody> auto& request) {
  auto* const one = std::get_if<SessionWrite>(&request);
  auto* const several = std::get_if<SessionWrites>(&request);
  return one != nullptr ? &one->omits_results : several != nullptr ? &several->omits_results : nullptr;
}

}  // namespace

Flow flow_of(const RequestBody& request) {
  const auto of_session = [](const auto& body) {
    if constexpr (requires { body.session; }) return Flow{.caller = body.session.value};
    return Flow{};
  };
  return std::visit(of_session, static_cast<const AnyRequest&>(request));
}

Bytes encode(const Request& request, std::uint16_t version) {
  if (const bool* omits = omission_in(request.body); version < versions::v14 && omits != nullptr && *omits) {
    Request instead = request;
    *omission_in(instead.body) = false;
    return encode(instead, version);
  }
  const auto* query = std::get_if<Query>(&request.body);
  if (version < versions::v5 && query != nullptr && query->consistency == Consistency::after) {
    // An earlier host does not know it. A read that sees every acknowledged write sees this entry too.
    const Query instead{.group = query->group, .consistency = Consistency::follower, .data = query->data};
    return encode({.id = request.id, .timeout_ms = request.timeout_ms, .body = instead}, version);
  }
  const auto* start = std::get_if<StartPeer>(&request.body);
  if (version < versions::v10 && start != nullptr && !start->membership.notes.empty()) {
    StartPeer instead = *start;  // which an earlier host can read, and refuses because of its version
    instead.membership.notes.clear();
    return encode({.id = request.id, .timeout_ms = request.timeout_ms, .body = instead}, version);
  }
  const auto* watch = std::get_if<Watch>(&request.body);
  if (version < versions::v12 && watch != nullptr && watch->life != raft::GroupId{}) {
    Watch instead = *watch;
    instead.life = {};
    return encode({.id = request.id, .timeout_ms = request.timeout_ms, .body = std::move(instead)}, version);
  }
  if (const auto plain = version < versions::v13 ? before_version_13(request.body) : std::nullopt) {
    return encode({.id = request.id, .timeout_ms = request.timeout_ms, .body = *plain}, version);
  }
  Bytes bytes =
      encode_fields<ServiceFields>(request.id, request.timeout_ms, static_cast<const AnyRequest&>(request.body));
  if (version < versions::v12) return bytes;
  const auto* write = std::get_if<SessionWrite>(&request.body);
  const bool is_admitted = version >= versions::v13 && write != nullptr && write->is_admitted;
  const int marks = (request.is_for_leader ? for_leader_bit : 0) | (request.is_from_client ? from_client_bit : 0) |
                    (is_admitted ? admitted_bit : 0);
  bytes[request_number_offset] = static_cast<char>(bytes[request_number_offset] | marks);
  return bytes;
}

Error too_large_for_frame(std::size_t size) {
  return {Code::too_large, "the request has " + std::to_string(size) + " bytes, and a message can have at most " +
                               std::to_string(frame_body_max) + "; nothing was changed"};
}

Result<Request> decode_request(BytesView bytes, const std::shared_ptr<const void>& owner) {
  Decoder from(bytes);
  FieldReader<ServiceFields> fields(from);
  Request request;
  fields(request.id, request.timeout_ms);
  const std::uint8_t number = from.u8();
  if (from.failed()) return fail(Code::corrupt, "request: shorter than its header");
  request.is_for_leader = (number & for_leader_bit) != 0;
  request.is_from_client = (number & from_client_bit) != 0;
  const bool is_admitted = (number & admitted_bit) != 0;
  if (!fields.alternative(number % admitted_bit, request.body) ||
      (is_admitted && !std::holds_alternative<SessionWrite>(request.body))) {
    return fail(Code::corrupt, "request: unknown type " + std::to_string(number));
  }
  if (!from.ok()) return fail(Code::corrupt, "request: invalid format");
  if (auto* write = std::get_if<SessionWrite>(&request.body)) {
    write->is_admitted = is_admitted;
    write->data = owner == nullptr ? piece_of(Bytes(write->data.bytes)) : Piece{owner, write->data.bytes};
  }
  if (auto* writes = std::get_if<SessionWrites>(&request.body)) {
    if (owner == nullptr) {
      const Piece copy = piece_of(Bytes(bytes));
      return decode_request(copy.bytes, copy.owner);
    }
    writes->commands = raft::Commands(Piece{owner, writes->commands.packed().bytes}, writes->commands.size());
  }
  return request;
}

Bytes encode(const Reply& reply, std::uint16_t version) {
  const auto* status = version < versions::v10 ? std::get_if<Status>(&reply.body) : nullptr;
  const auto has_notes = [](const PeerStatus& peer) { return !peer.membership.notes.empty(); };
  if (status != nullptr && std::ranges::any_of(status->peers, has_notes)) {
    Reply instead = reply;
    for (PeerStatus& peer : std::get<Status>(instead.body).peers) peer.membership.notes.clear();
    return encode(instead, version);
  }
  // An earlier release would count an empty successor as a whole copy.
  status = version < versions::v14 ? std::get_if<Status>(&reply.body) : nullptr;
  const auto is_empty = [](const PeerStatus& peer) {
    return peer.is(MemberRole::learner) && peer.is_unlisted() && !peer.leader.empty();
  };
  if (status != nullptr && std::ranges::any_of(status->peers, is_empty)) {
    Reply instead = reply;
    for (PeerStatus& peer : std::get<Status>(instead.body).peers) {
      if (is_empty(peer)) peer.set_state(MemberRole::incomplete);
    }
    return encode(instead, version);
  }
  return encode_listed<ServiceFields>([&](auto fields) {
    fields(reply.id, reply.error, reply.leader, reply.body);
    std::visit([&](const auto& body) { add_to(body, fields, version); }, reply.body);
    add_load(reply, fields, version);
  });
}

Result<Reply> decode_reply(BytesView bytes, std::uint16_t version) {
  Decoder from(bytes);
  FieldReader<ServiceFields> fields(from);
  Reply reply;
  fields(reply.id, reply.error, reply.leader);
  const std::uint8_t number = from.u8();
  if (from.failed()) return fail(Code::corrupt, "reply: shorter than its header");
  if (name_of(reply.error.code) == "unknown") {
    return fail(Code::corrupt, "reply: unknown error code; run compatible builds");
  }
  if (!fields.alternative(number, reply.body)) {
    return fail(Code::corrupt, "reply: unknown type " + std::to_string(number));
  }
  std::visit([&](auto& body) { add_to(body, fields, version); }, reply.body);
  add_load(reply, fields, version);
  if (!from.ok()) return fail(Code::corrupt, "reply: invalid format");
  if (version < versions::v12) reply.cause = cause_in_text(reply.error);
  // Earlier hosts do not tell what their stores support. Those of their backends that have revisions are known.
  if (auto* status = version < versions::v11 ? std::get_if<Status>(&reply.body) : nullptr) {
    for (PeerStatus& peer : status->peers) {
      peer.has_revisions = peer.backend == "memory" || peer.backend == "memory-counted";
    }
  }
  return reply;
}

}  // namespace zraft::net
