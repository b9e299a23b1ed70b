// SPDX-License-Identifier: Apache-2.0
//
// The bodies of frames (kinds: node/network.h): the handshake, Raft messages between hosts, and the requests and
// replies of clients. The format is in docs/wire_format.md. Decoders accept any input and return a value or
// Error{corrupt}. A decoded value encodes to the same bytes again.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "zraft/base/flow.h"
#include "zraft/base/piece.h"
#include "zraft/base/versions.h"
#include "zraft/net/read_choice.h"
#include "zraft/net/status.h"
#include "zraft/node/network.h"
#include "zraft/node/opening.h"
#include "zraft/node/settled.h"
#include "zraft/node/state_machine.h"
#include "zraft/node/transport.h"
#include "zraft/raft/message.h"

namespace zraft::net {

constexpr std::uint16_t wire_version = versions::newest;
constexpr std::uint16_t wire_version_oldest = versions::v4;  // the oldest version that this build supports

constexpr std::size_t cluster_name_max = 8;

// For whom a client speaks. The numbers are used on the wire.
enum class Origin : std::uint8_t {
  outside = 0,
  front_end = 1,  // it runs in a node, and sends what its own clients want, with their rights
  node = 2,       // it runs in a node, and has the rights of that node
};

// The first frame of each side of a link. Both sides use the smaller of their versions. If one side no longer
// supports it, the link is closed with an error.
struct Hello {
  enum class Role : std::uint8_t { host = 1, client = 2 };
  std::uint16_t version = wire_version;
  std::uint16_t version_oldest = wire_version_oldest;
  Role role = Role::client;
  std::string cluster;         // of a host: name of its cluster, abbreviated to 8 bytes; empty: any
  std::string name;            // of the other side, for messages; truncated to 256 bytes
  std::string address;         // of a host: its address, "host:port"; empty: unknown
  std::uint64_t run = 0;       // of a host: random number, new at each start of the process; 0: unknown
  std::string bulk_address;    // of a host: address for fetching snapshots; empty: same as `address`
  Origin origin = Origin::outside;  // of a client; it follows from `run`, or before version 12 from `name`
};
[[nodiscard]] Hello hello_of_client(std::string name, Origin origin, std::uint16_t version = wire_version);

// Shows that a host is alive, for all groups at once. Beats can arrive out of order; the largest number counts.
struct Beat {
  std::uint64_t run = 0;
  std::uint64_t number = 0;
  std::optional<node::Room> room = {};  // since version 10
  std::uint32_t program_version = 0;    // the latest that the program of the host supports; since version 11
  std::uint32_t leaders = 0;  // since version 14: one more than the groups that it leads. 0: it does not balance them
};

// TurnedAway::why begins with these words if a recovery or a forced new cluster has replaced the sender's group.
constexpr std::string_view group_was_continued = "the group was continued without this member";

// The answer to a Raft message for a member that does not run on this host.
struct TurnedAway {
  raft::GroupId group;
  raft::NodeId from;  // sender of the rejected message
  raft::NodeId to;
  std::string why;  // for people; truncated to 1,024 bytes
  bool was_continued = false;  // not encoded: the decoder sets it if `why` begins with group_was_continued
};

// A Raft message of one group. The records of an Append are copied as they are, not encoded again.
struct PeerFrame {
  raft::GroupId group;
  raft::Message message;
  std::size_t received_bytes = 0;  // size of the frame that it was decoded from, for metrics
};

// --- client and admin service ---

struct Propose {
  std::string group;
  Bytes data;
};
struct Query {
  std::string group;
  Consistency consistency = Consistency::linearizable;
  Bytes data;
  std::uint32_t staleness_max_ms = 0;  // for `bounded`; otherwise 0
  raft::Index after = {};              // for `after`; otherwise 0
  // Not on the wire: the host sets the flag when the connection of the query has closed. May be null.
  std::shared_ptr<const std::atomic<bool>> is_abandoned = {};
};
// Queries the state of the contacted member as soon as it has applied a change after `after`, and at the latest when
// half of the timeout has passed. So a client can follow all changes at any member, without a watch at the leader.
struct QueryChanges {
  std::string group;
  raft::Index after;
  Bytes data;
};
// The error not_found comes with Data if an operator has destroyed the member there. The data is not empty if that was
// the last step of destroying the whole group.
struct GetStatus {
  std::string group;  // empty: all groups of the host
  // Since version 13, and only from a host: it is about to delete this member. So for a while, no change of the voters
  // may count on that member.
  raft::NodeId to_delete = {};
};
// Answers with a stamp, as the index of Data, as soon as the stamp of the contacted member is not `seen`, and at the
// latest when half of the timeout or a minute has passed. The stamp changes with the member's role, leader, membership,
// version, alarm and authentication, and when it starts or stops.
struct AwaitStatus {
  std::string group;
  raft::Index seen;
};
// Asks whether a peer of the group can be started on this host. Errors: already_present, bad_request, ...
// A host whose memory is limited answers with Data: a u64, the default quota that a new store would have there.
struct CheckPeer {
  std::string group;
  std::string peer;
  std::string backend;
};
// Starts a peer, which is durable when the answer arrives. With a membership, it is one of the first members of a
// new group. Without one, it is empty and must be added with ChangeMembers.
struct StartPeer {
  std::string group;
  raft::GroupId group_id;
  std::string backend;
  raft::NodeId self;
  std::string peer;
  raft::Membership membership;
  // Version of the group, which this host must support. A new group gets this version. Versions before 4 are not
  // encoded, so that older hosts understand the request.
  raft::Version version = 0;
  // Refused since version 14. Versions 10 to 13 continued a member with it that had lost its data.
  bool is_incomplete = false;
};
// Reverts the StartPeer of a failed creation. A StartPeer that is in progress or arrives later is refused. Errors:
// conflict (the member has taken part in an election, so the group may have acknowledged writes).
struct UndoPeer {
  std::string group;
  raft::GroupId group_id;
  raft::NodeId self;
};
// The host forms or joins this group by itself (host/forming/forming.h). It answers after its next step: without an
// error if its member knows a leader or it needs none, with `timeout` and the reason if it goes on, or with the error
// that ends its attempts. Since version 13.
struct EnsureGroup {
  std::string group;
  std::string backend;
  std::string peer;        // this host among the first members; empty: it is none of them
  raft::Membership first;  // the id of a member follows from the name of its node; the founder draws others
  bool founds_with_majority = false;
  bool is_lasting = false;       // false: the host gives up soon after the last request
  // Although a group of this name was destroyed at the host. With `is_lasting`, only if that was after the host has
  // started, because a program repeats its wish at each start. The host then answers with Data.
  bool may_begin_again = false;
};

// Asks the leader to change the members. `expected` is the index of the membership that the caller has read
// (PeerStatus::membership_index). Errors: see raft::Reconfigure.
struct ChangeMembers {
  std::string group;
  raft::Index expected;
  raft::Membership wanted;
  // Since version 14, and not only for a leader. See raft::Reconfigure.
  raft::NodeId lost = {};
};
// Asks the leader to hand over to another member. 0: the most suitable one.
struct TransferLeadership {
  std::string group;
  raft::NodeId target;
};
// Stops a peer and deletes its data, whether it is a member or not. Succeeds if the host does not have this peer.
struct DestroyPeer {
  std::string group;
  raft::GroupId group_id;
  raft::NodeId self;
  // Not on the wire, for the node and its program:
  bool is_remembered = true;               // the node does not bring the member or its group back by itself
  std::optional<raft::Index> only_at = {};  // conflict, unless the member's log ends here
  // On the wire since version 13: the host asks the other members, and answers conflict unless the copy may go
  // (admin/copy_gate.h).
  bool is_checked = false;
  bool ends_group = false;  // likewise, instead: no member remains on other nodes than those that get such a request
};

// Raises the version of the group, and then that of its program, to the latest one that all its members support.
// Answered by the leader. Errors: unsupported (a member supports only the current version), busy (the leader is not
// connected to a member).
struct UpgradeGroup {
  std::string group;
};

// The member on this host writes a snapshot. Answered when the snapshot is durable.
struct SaveSnapshot {
  std::string group;
  bool tidies = false;  // frees as much disk space as possible. Builds before group version 11 refuse it
  // The snapshot must have every write that was acknowledged before the request, which a leader has to confirm. Since
  // version 13, and not together with `tidies`. Errors: not_leader, timeout.
  bool is_current = false;
};

// Starts the first peer of a new group from a snapshot that the caller has. The snapshot must contain the id and
// membership of the new group. The host fetches it over the link of this request (wire_bulk.h, with exchanged
// roles). The peer is durable when the answer arrives. If the link closes earlier, nothing remains.
struct RestorePeer {
  std::string group;
  raft::GroupId group_id;
  std::string backend;
  raft::NodeId self;
  std::string peer;
  raft::Membership membership;
};

// --- sessions (see session/entry.h) and watches; sent to the leader ---

// `client` is the owner of the session (session::Sent). The host that receives the request sets it, unless another host
// has set it for a client of its HTTP API.

// Answered by SessionOpened. While the session is open, a request with the same nonce opens no other.
struct OpenSession {
  std::string group;
  std::uint64_t nonce[2] = {0, 0};
  std::uint32_t session_timeout_ms = 0;
  std::string client = {};
};
// Applied once, however often it is sent. Answered by Data. After an error such as session_expired or busy, it was
// not applied.
struct SessionWrite {
  std::string group;
  node::SessionId session;
  std::uint64_t sequence = 0;
  std::uint64_t acknowledged = 0;
  bool is_ephemeral = false;
  Piece data;  // shared by all attempts
  std::string client = {};
  bool is_ordered = false;  // see session::Write; only for groups of version 11 and later
  std::uint16_t skipped = 0;
  std::optional<node::Opening> opening = {};  // only for groups of version 12 and later
  bool is_admitted = false;  // since version 13: the member that forwards it has checked it against its own limits
  // Since version 14: that member applies the write too, and needs no large result (host/own_results.h).
  bool omits_results = false;
};
// Writes with consecutive sequence numbers, from `sequence` on. Each is an entry of its own, as if it had come alone.
// Answered by Results, or by an error for all. With `unsupported`, the host wants single writes of this client. Only
// for groups of version 11 and later.
struct SessionWrites {
  static constexpr std::size_t count_max = 1'024;
  std::string group;
  node::SessionId session;
  std::uint64_t sequence = 0;
  std::uint64_t acknowledged = 0;
  bool is_ephemeral = false;
  bool is_ordered = false;
  raft::Commands commands;  // 1 to count_max
  std::string client = {};
  std::uint16_t skipped = 0;  // before the first write
  std::optional<node::Opening> opening = {};
  bool omits_results = false;
};
// Answered when a committed entry has confirmed the session. Error: session_expired.
struct KeepAlive {
  std::string group;
  node::SessionId session;
  std::uint64_t acknowledged = 0;
  std::string client = {};
};
struct CloseSession {
  std::string group;
  node::SessionId session;
  std::string client = {};
};
// Sets a watch. Answered by Watching. Then frames of the kind watch_event with the id of this request follow over
// the same link, up to the event with is_last. With `query`: watches the keys that the query reads, from its answer
// on. With `after`, to resume a watch: watches `watchable` for changes after this index. Error: compacted, if this
// member no longer stores these changes.
struct Watch {
  std::string group;
  node::SessionId session;     // 0: none. Otherwise the watch ends with the session
  bool is_persistent = false;  // false: the watch ends with the first change
  Bytes query;
  Consistency consistency = Consistency::linearizable;
  std::optional<raft::Index> after;           // instead of `query`
  std::vector<node::Watchable> watchable;     // with `after`
  std::string client = {};
  raft::GroupId life = {};  // with `after`, from Watching: another group answers `compacted`. 0: any
};
// Ends the watch that the request `watch` has set over the same link. Answered by Nothing; no event follows the answer.
// It has no effect on a request that was not answered yet.
struct CancelWatch {
  std::uint64_t watch = 0;
};

// Since version 14. Answered by a Status without members.
struct GetNodeStatus {};
// Since version 14. Sets NodeStatus::is_paused, which is durable when the answer arrives. An idle spare knows no roles,
// so a client asks the node of a member, which passes the request on.
struct PauseSpare {
  bool is_paused = true;
  std::string spare = {};  // as the settings of the asked node name it; empty: the asked node itself
};

// Since version 14. Reads committed entries after `after` at the contacted member, which keeps none for the caller.
// Answered by Data: whole records (raft/record.h), the member's commit index and term, and a leader's cluster time.
// One record may exceed `bytes_max` only if that is 4 MiB or more. Errors: too_large, compacted (they are gone), busy.
struct ReadLog {
  std::string group;
  raft::GroupId group_id;
  raft::Index after;
  std::uint32_t bytes_max = 0;
};

using AnyRequest = std::variant<Propose, Query, GetStatus, CheckPeer, StartPeer, UndoPeer, ChangeMembers,
                                TransferLeadership, DestroyPeer, SaveSnapshot, OpenSession, SessionWrite, KeepAlive,
                                CloseSession, Watch, CancelWatch, RestorePeer, UpgradeGroup, QueryChanges, AwaitStatus,
                                SessionWrites, EnsureGroup, GetNodeStatus, PauseSpare, ReadLog>;
// A type of its own, so that public headers can name it without this one.
struct RequestBody : AnyRequest {
  using AnyRequest::AnyRequest;
};

struct Request {
  std::uint64_t id = 0;          // unique for the link; repeated in the reply
  std::uint32_t timeout_ms = 0;  // remaining time of the caller
  RequestBody body;
  // Of a client inside the node, since version 12: a member that does not lead forwards the request to its leader.
  bool is_for_leader = false;
  // Of a host that forwards, since version 12: the client there does not speak as a node, like that of the HTTP API.
  bool is_from_client = false;
};

// Returns the flow of the request's session, with Flow::group unset. All requests without a session share one flow.
[[nodiscard]] Flow flow_of(const RequestBody& request);

// What a node tells of itself, since version 14.
struct NodeStatus {
  std::vector<std::string> spares = {};  // of its settings, "name@host:port"
  bool is_paused = false;                // as a spare: it takes no voter's place
  std::string problem = {};              // why it is not ready, whatever its members report; empty: no reason
  std::string silent_peer = {};          // the problem rests on the last answer of this peer, which no longer answers
};
struct Status {
  std::string host;     // name of the host
  std::string version;  // of the zraft build
  std::vector<PeerStatus> peers;
  NodeStatus node = {};
};
struct Data {
  Bytes data;
  raft::Index index = {};  // of the command; of a query: the last entry that it has seen. 0: the host does not tell it
  raft::Term term = {};    // of the member that answers. 0: the host does not tell it
  ClusterTime time = {};   // when a leader answered a query. 0: unknown
};
struct Nothing {};
struct SessionOpened {
  node::SessionId session;
};
struct Watching {
  Bytes data;         // the answer to the query
  raft::Index index;  // later changes are reported
  std::vector<node::Watchable> watchable;
  raft::GroupId life = {};  // the id of the group; since version 12
};
// Of the first writes of a SessionWrites. The request has not applied the others. To learn why a write was not applied,
// the client sends it alone.
struct Results {
  std::vector<node::Settled> each;
  raft::Term term = {};      // of the member that answers
  std::uint32_t window = 0;  // how many such writes the session may have in flight, from the oldest unanswered one
};
// Of some writes of a SessionWrites, while others wait for the state machine. The request goes on, and its last reply
// repeats them. So a link before version 12 just leaves them out.
struct EarlyResults {
  std::uint32_t from = 0;  // the number of the first write, counted from 0
  Results results;
};

using ReplyBody = std::variant<Nothing, Data, Status, SessionOpened, Watching, Results, EarlyResults>;

// An event of a watch: the body of a frame of the kind watch_event.
struct WatchEvent {
  // changed: the changes that one log entry has made to the watched keys, in order. progress: all persistent watches of
  // the group on this link have received every event up to `index`, and can resume after it. The other kinds are always
  // the last event of a watch.
  enum class What : std::uint8_t {
    changed = 1,
    progress = 2,
    leader_changed = 3,  // this member no longer leads, or the users' rights have changed; set the watch again
    closed = 4,          // `error` gives the reason: session_expired, busy (the client reads too slowly), stopped, ...
  };
  std::uint64_t watch = 0;  // id of the request that set the watch
  What what = What::changed;
  bool is_last = false;
  raft::Index index;
  std::vector<node::Change> changes;
  Error error;
};

// The end of the text for node::Cause::answer_is_too_large. Clients before version 12 look for it.
constexpr const char* write_was_applied = "If this was a write, it was applied";

struct Reply {
  std::uint64_t id = 0;
  Error error;              // code ok: success
  std::string leader = {};  // with not_leader: the leader, name@host:port, if known
  ReplyBody body = {};
  raft::Version newest = 0;  // that the host supports; not encoded: the client knows it from the hello
  // With Data, Results or EarlyResults of writes: the state machine has little time to spare. Since version 12.
  bool is_machine_busy = false;
  node::Cause cause = node::Cause::none;  // of the error

  // True if another reply to the same request follows.
  [[nodiscard]] bool is_early() const { return std::holds_alternative<EarlyResults>(body); }
  // Early or not. Null if the body is of another kind.
  [[nodiscard]] const Results* results() const {
    const auto* early = std::get_if<EarlyResults>(&body);
    return early != nullptr ? &early->results : std::get_if<Results>(&body);
  }
};

// What an operator has destroyed. The body of not_found to a GetStatus tells it; since 14 with the group id as index.
enum class Destroyed : std::uint8_t { nothing, member, group };
[[nodiscard]] inline ReplyBody body_of(Destroyed what) {
  return what == Destroyed::nothing ? ReplyBody() : Data{what == Destroyed::group ? "group" : ""};
}
[[nodiscard]] inline Destroyed destroyed_in(const Reply& reply) {
  const auto* const told = std::get_if<Data>(&reply.body);
  return told == nullptr ? Destroyed::nothing : told->data.empty() ? Destroyed::member : Destroyed::group;
}

[[nodiscard]] Bytes encode(const Hello& hello);
[[nodiscard]] Result<Hello> decode_hello(BytesView bytes);
[[nodiscard]] Bytes encode(const TurnedAway& turned_away);
[[nodiscard]] Result<TurnedAway> decode_turned_away(BytesView bytes);
[[nodiscard]] Bytes encode(const Beat& beat);
[[nodiscard]] Result<Beat> decode_beat(BytesView bytes);
// Returns the version that both sides use. Errors: unsupported, if there is none; wrong_owner, if the sides belong to
// different clusters.
[[nodiscard]] Result<std::uint16_t> agree(const Hello& ours, const Hello& theirs);
// Checks that a host has a certificate for its name. `principal`: of the link that brought the hello; null: not
// checked. Errors: wrong_owner.
[[nodiscard]] Result<> check_identity(const Hello& theirs, const node::Principal* principal);

[[nodiscard]] Pieces encode(const PeerFrame& frame);
// The records refer to `bytes` and keep it alive.
[[nodiscard]] Result<PeerFrame> decode_peer_frame(const SharedBytes& bytes);

// The body of a frame of the kind `peers`: bodies of the kind `peer`, each after its length.
[[nodiscard]] std::size_t encoded_size(const PeerFrame& frame);  // without that length
void append_message(Bytes& body, const PeerFrame& frame, std::size_t size);  // `size`: encoded_size()
// Removes the first message from `body`, and returns it. Invalid bytes give one that decode_message() refuses.
[[nodiscard]] BytesView take_message(BytesView& body);
// Copies the records, or those of an idle group would keep the frames of busy ones in memory.
[[nodiscard]] Result<PeerFrame> decode_message(BytesView bytes);

// `version`: the one that both sides use.
[[nodiscard]] Bytes encode(const Request& request, std::uint16_t version = wire_version);
// The refusal of a request whose encoding has this size.
[[nodiscard]] Error too_large_for_frame(std::size_t size);
// With an `owner` of the bytes, the commands of a session are not copied.
[[nodiscard]] Result<Request> decode_request(BytesView bytes, const std::shared_ptr<const void>& owner = nullptr);

[[nodiscard]] Bytes encode(const WatchEvent& event);
// Encodes an event for many watches at once: `changes`, from encode_changes(), replaces event.changes, and all
// frames share it.
[[nodiscard]] Piece encode_changes(const std::vector<node::Change>& changes);
[[nodiscard]] Pieces encode(const WatchEvent& event, const Piece& changes);
[[nodiscard]] Result<WatchEvent> decode_watch_event(BytesView bytes);

// `version`: the one that both sides use.
[[nodiscard]] Bytes encode(const Reply& reply, std::uint16_t version = wire_version);
[[nodiscard]] Result<Reply> decode_reply(BytesView bytes, std::uint16_t version = wire_version);

// Parses "name@host:port"; `address` is "host:port". Errors: bad_request; the text says what is wrong.
struct PeerName {
  std::string name;
  std::string address;
};
[[nodiscard]] Result<PeerName> parse_peer(BytesView text);

}  // namespace zraft::net
