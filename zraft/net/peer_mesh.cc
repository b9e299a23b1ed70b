// SPDX-License-Identifier: Apache-2.0
//
// See peer_mesh.h. The states of a HostLink: connecting -> open (our hello and messages are sent) -> up (their hello
// arrived on both lanes, and the versions are compatible) -> paused -> connecting. Only `up` resets the pause. So a
// host that accepts connections and closes them at once is not retried more often than one that is down.
#include "zraft/net/peer_mesh.h"

#include <algorithm>
#include <array>
#include <optional>
#include <tuple>

#include "zraft/base/check.h"
#include "zraft/base/versions.h"
#include "zraft/net/address.h"
#include "zraft/node/room_history.h"

namespace zraft::net {

namespace {
constexpr std::size_t learned_max = 16;         // for one member. Covers the members that were added while it lagged
constexpr std::size_t small_queue = std::size_t{1} << 20;  // always allowed
constexpr std::size_t turned_away_max = 1'000;  // for one link; further ones are not counted
constexpr std::size_t shared_message_max = std::size_t{4} << 10;  // a larger one is not worth the copy
constexpr std::size_t shared_frame_max = std::size_t{60} << 10;
constexpr std::size_t early_max = 16'384;  // messages of one link
constexpr std::size_t campaigns_at_once = 32;
constexpr Duration campaigns_pause = Duration::milliseconds(20);
constexpr std::int64_t rest_after_late = 4;
constexpr Duration forget_after = Duration::seconds(60);  // after the last beat of a host; longer than any `lost_after`

// Whether a host that listens on `told` is the one at `dialled`. A name proves nothing for a host that listens on all
// interfaces, because the name may lead to the wrong machine.
bool listens_at(const std::string& told, const std::string& dialled) {
  if (told == dialled) return true;
  const auto own = parse_address(told);
  const auto wanted = parse_address(dialled);
  if (!own || !wanted || own->port != wanted->port || (own->host != "0.0.0.0" && own->host != "::")) return false;
  return wanted->host.contains(':') || wanted->host.find_first_not_of("0123456789.") == std::string::npos;
}

// The message without the fields that version 12 has added. Empty: it has none.
std::optional<raft::Body> before_v12(const raft::Body& body) {
  if (const auto* it = std::get_if<raft::Appended>(&body); it != nullptr && it->applied) {
    return raft::Appended{it->match, it->round};
  }
  if (const auto* it = std::get_if<raft::HeartbeatReply>(&body); it != nullptr && it->applied) {
    return raft::HeartbeatReply{it->round, it->sent, it->quiesces, it->is_full};
  }
  if (const auto* it = std::get_if<raft::PreVote>(&body); it != nullptr && it->is_incomplete) {
    return raft::PreVote{it->proposed, it->granted};
  }
  if (const auto* it = std::get_if<raft::Vote>(&body); it != nullptr && it->is_incomplete) {
    return raft::Vote{it->granted};
  }
  if (const auto* it = std::get_if<raft::TimeoutNow>(&body); it != nullptr && it->applied != raft::Index{}) {
    return raft::TimeoutNow{};
  }
  return std::nullopt;
}

constexpr Duration lane_patience_min = Duration::seconds(4);  // a client of etcd still waits for its write then

// These keep their order: an empty Append asks for the entries before it, and Committed needs them.
bool goes_with_entries(const raft::Body& body) {
  return std::holds_alternative<raft::Append>(body) || std::holds_alternative<raft::Committed>(body);
}
}

struct PeerMesh::Route {
  raft::NodeId member;
  HostLink* link = nullptr;
  const std::string* name = nullptr;  // of the member's node, kept by the link; empty: unknown
  bool is_heard = true;               // of a learned route: since the last sweep
};

class PeerMesh::HostLink {
 public:
  HostLink(PeerMesh& mesh, std::string address)
      : mesh_(mesh),
        forwarder_(mesh.loop_, mesh.network_, address, mesh.settings_.queue_bytes_max),
        pause_(mesh.settings_.pause_min) {
    status_.address = std::move(address);
    connect();
  }
  ~HostLink() {
    for (Lane* lane : lanes()) lane->send_shared();
    mesh_.loop_.cancel(timer_);
    if (is_paused()) --mesh_.paused_;
  }
  HostLink(const HostLink&) = delete;
  HostLink& operator=(const HostLink&) = delete;

  void send(PeerFrame&& frame);
  void forward(Forwarder::Sender sender, Forwarder::Lane lane, Request&& request, Forwarder::Answer answer,
               Forwarder::Confirm confirm) {
    (lane == Forwarder::Lane::entries ? entries_ : control_).silence.has_sent = true;
    forwarder_.send(sender, lane, std::move(request), std::move(answer), std::move(confirm));
  }
  void give_up(Forwarder::Sender sender, const char* why) { forwarder_.give_up(sender, why); }
  void retry_now();
  // Returns a copy of the name that is valid until drop_user().
  [[nodiscard]] const std::string* add_user(const std::string& name);
  [[nodiscard]] bool drop_user(const std::string& name);  // true: it was the last one
  [[nodiscard]] bool is_used_for(const std::string& name) const { return users_.contains(name); }
  [[nodiscard]] bool reaches(const std::string& name) const { return is_up() && name == their_name_; }
  [[nodiscard]] LinkStatus status() const;
  [[nodiscard]] const std::string& address() const { return status_.address; }
  [[nodiscard]] bool is_up() const { return status_.is_up; }
  [[nodiscard]] Instant began() const { return began_; }
  [[nodiscard]] std::uint16_t version() const { return version_; }
  [[nodiscard]] std::optional<node::Room> room() const { return room_; }
  [[nodiscard]] std::uint64_t run() const { return run_; }
  void beat(Beat beat);
  // Returns true if the process at the other side was lost, came back or was restarted since the last call, or if
  // it was reached anew and sends no beats.
  [[nodiscard]] bool review();
  // Returns nothing if the host was lost at the last review().
  [[nodiscard]] std::optional<Instant> heard() const;
  // False if its beats are too rare to replace heartbeats, because its election timeout is much longer than this one.
  [[nodiscard]] bool beats_often() const { return often_from_ <= mesh_.loop_.now(); }
  void set_connected(std::uint64_t run, bool is_connected);
  // Call when a message of that host arrives. The host then counts as alive, even if this link cannot reach it.
  void on_message() { last_.has_hung_up = false; }
  // A host before version 12 never counts as gone. As a leader, it assumes that a follower that answers a heartbeat
  // elects nobody else for an election timeout, and it may serve lease reads on that assumption.
  [[nodiscard]] bool is_gone() const { return last_.is_unreachable && last_.has_hung_up && version_ >= versions::v12; }
  [[nodiscard]] bool is_just_lost() const {
    return last_.lost_at && mesh_.loop_.now() - *last_.lost_at < mesh_.settings_.lost_after;
  }

 private:
  struct Lane final : node::LinkHandler {
    explicit Lane(HostLink& its_owner) : owner(its_owner) {}
    void on_frame(node::FrameKind kind, const SharedBytes& body) override { owner.on_frame(*this, kind, body); }
    void on_sent() override { owner.release(); }
    void on_closed(const Error& why) override { owner.on_closed(why); }
    void send_shared();

    HostLink& owner;
    std::unique_ptr<node::Link> link;  // null: paused
    std::optional<std::uint64_t> run;  // from the hello of the other side; empty: it has not arrived
    Bytes shared;                      // the messages of this turn that share a frame
    struct {
      bool has_sent = false;   // since the last reply on this lane
      std::int64_t beats = 0;  // since that sending, or since the last progress of the connection
      std::uint64_t progress = 0;
    } silence;
  };

  [[nodiscard]] std::array<Lane*, 2> lanes() { return {&control_, &entries_}; }
  void on_frame(Lane& lane, node::FrameKind kind, const SharedBytes& body);
  [[nodiscard]] Result<> take_turned_away(const SharedBytes& body);
  [[nodiscard]] bool has_room(const Lane& lane, std::size_t size) const;
  [[nodiscard]] bool is_behind() const { return entries_.link->queued_bytes() > Forwarder::backlog_max; }
  void release();
  void pass_on(Lane& lane, const PeerFrame& frame, std::size_t size);
  void share(Lane& lane, const PeerFrame& frame, std::size_t size);
  void probe(Lane& lane);

  [[nodiscard]] bool is_paused() const { return control_.link == nullptr; }
  [[nodiscard]] std::uint16_t common_version() const { return std::min(version_, mesh_.settings_.version); }
  [[nodiscard]] Hello hello() const {
    return {.version = mesh_.settings_.version,
            .role = Hello::Role::host,
            .cluster = mesh_.settings_.cluster,
            .name = mesh_.settings_.name,
            .address = mesh_.settings_.address,
            .run = mesh_.settings_.run,
            .bulk_address = mesh_.settings_.bulk_address};
  }
  void connect();
  void on_closed(const Error& why);
  void tell_if_gone();
  void pause(const Error& why);
  [[nodiscard]] Result<Hello> check_hello(const Lane& lane, node::FrameKind kind, const SharedBytes& body) const;
  // Closes the link, and returns true, if the other side is not the node of any user.
  bool leave_wrong_node();

  PeerMesh& mesh_;
  std::map<std::string, std::size_t> users_;  // number of routes over this link, by the name of their node
  std::string their_name_;                    // from the last hello
  std::string their_address_;
  bool is_misled_ = false;  // the link is paused, because it reached the wrong node
  Lane control_{*this};
  Lane entries_{*this};
  Forwarder forwarder_;
  Duration pause_;                    // base of the next pause
  Instant began_;                     // start of the last attempt
  node::TimerId timer_;
  LinkStatus status_;
  std::uint64_t run_ = 0;            // `run` of the process at the other side, while the link is up
  std::uint16_t version_ = 0;        // the latest that the other side supports, while the link is up
  std::uint64_t lives_as_ = 0;       // `run` of the process that was alive at the last review(); 0: none
  std::uint64_t reviewed_attempt_ = 0;  // the attempt whose connection was up at a review()
  // The process that this link has reached last.
  struct {
    std::uint64_t run = 0;
    std::optional<Instant> lost_at = {};  // empty: the link is up, or never was
    bool is_unreachable = false;          // an attempt to connect has failed since then
    bool has_hung_up = false;             // it has closed its connections to this host
  } last_;
  Instant often_from_;
  std::optional<node::Room> room_;  // of that process, or of the last one that was alive
  node::RoomHistory room_history_;
  std::optional<std::string> told_;  // the last reported failure
  // Number of rejected messages since the link came up, by group, sender and receiver.
  std::map<std::tuple<raft::GroupId, raft::NodeId, raft::NodeId>, std::size_t> turned_away_;
  FairQueue<PeerFrame> held_;     // wait for the lane of the entries
  std::vector<PeerFrame> early_;  // wait for the hello of the other side
  node::Lifetime lifetime_;
};

void PeerMesh::HostLink::connect() {
  ++status_.attempts;
  began_ = mesh_.loop_.now();
  held_ = {};  // these frames would wait for on_sent() of the connection that is replaced here
  for (Lane* lane : lanes()) {
    lane->run.reset();
    lane->link = mesh_.network_.connect(status_.address, lane);
    lane->link->send(node::FrameKind::hello, {piece_of(encode(hello()))});
  }
}

const std::string* PeerMesh::HostLink::add_user(const std::string& name) {
  const auto user = users_.try_emplace(name, 0).first;
  ++user->second;
  return &user->first;
}

bool PeerMesh::HostLink::drop_user(const std::string& name) {
  const auto user = users_.find(name);
  if (--user->second == 0) users_.erase(user);
  return users_.empty();
}

// Without TLS, a member may have another name than its node, which its address then identifies. So does the address
// that a member outside of the membership has reported.
bool PeerMesh::HostLink::leave_wrong_node() {
  if (users_.contains(their_name_)) return false;
  const bool has_nameless = users_.contains("");
  if (has_nameless && their_address_.empty()) return false;
  const bool is_known_by_address = has_nameless || control_.link->principal() == nullptr;
  if (is_known_by_address && listens_at(their_address_, status_.address)) return false;
  const std::string& wanted = users_.rbegin()->first;
  pause({Code::wrong_owner, status_.address + " leads to the node " + their_name_ +
                                (wanted.empty() ? "" : ", and not to " + wanted) +
                                "; if DNS does not follow soon, correct the address with `zraft replace` or "
                                "`etcdctl member update`"});
  is_misled_ = true;
  return true;
}

// The other side can be reached now. So an attempt that has been hanging for a while is restarted. That does not show
// that its name leads to it again, so a link that reached the wrong node waits for its timer.
void PeerMesh::HostLink::retry_now() {
  if (is_misled_) return;
  const bool hangs = !is_paused() && !is_up() && mesh_.settings_.lost_after * 3 <= mesh_.loop_.now() - began_;
  if (hangs) return connect();
  if (!is_paused()) return;
  mesh_.loop_.cancel(timer_);
  --mesh_.paused_;
  connect();
}

// A link that has worked is dialled again at once, which shows whether the process is gone. One that has broken right
// after its handshake is not, or it could be dialled without end.
void PeerMesh::HostLink::on_closed(const Error& why) {
  const bool was_up = is_up();
  const bool has_worked = was_up && mesh_.settings_.pause_min <= mesh_.loop_.now() - began_;
  pause(why);
  if (has_worked) return retry_now();
  if (!was_up && last_.lost_at && !std::exchange(last_.is_unreachable, true)) tell_if_gone();
}

void PeerMesh::HostLink::set_connected(std::uint64_t run, bool is_connected) {
  if (run == last_.run && std::exchange(last_.has_hung_up, !is_connected) == is_connected) tell_if_gone();
}

void PeerMesh::HostLink::tell_if_gone() {
  if (!is_gone() || !mesh_.on_gone_) return;
  for (const MemberKey& member : mesh_.users_of({this})) mesh_.on_gone_(member);
}

void PeerMesh::HostLink::pause(const Error& why) {
  if (is_paused()) return;
  if (is_up()) last_.lost_at = mesh_.loop_.now();
  forwarder_.close("the connection to " + status_.address + " was lost before the answer: " + why.text);
  for (Lane* lane : lanes()) {
    lane->link.reset();
    lane->shared.clear();
  }
  early_.clear();
  held_ = {};
  status_.is_up = false;
  run_ = 0;
  ++mesh_.paused_;
  // A random time from half of `pause_` to all of it, so that hosts that lost each other do not reconnect at the same
  // moment.
  const Duration pause = Duration::nanoseconds(mesh_.random_.between(pause_.ns / 2, pause_.ns));
  pause_ = std::min(pause_ * 2, mesh_.settings_.pause_max);
  timer_ = mesh_.loop_.wake_at(mesh_.loop_.now() + pause, [this] {
    is_misled_ = false;
    retry_now();
  });
  if (told_ == why.text) return;
  told_ = why.text;
  if (mesh_.on_event_) mesh_.on_event_({.address = status_.address, .is_up = false, .why = why});
}

Result<Hello> PeerMesh::HostLink::check_hello(const Lane& lane, node::FrameKind kind, const SharedBytes& body) const {
  if (kind != node::FrameKind::hello || lane.run) {
    return fail(Code::corrupt, status_.address + " sent an unexpected frame");
  }
  auto theirs = decode_hello(*body);
  if (!theirs) return fail(theirs.error().code, status_.address + " sent an invalid " + theirs.error().text);
  if (theirs->role != Hello::Role::host) return fail(Code::wrong_owner, status_.address + " is not a zraft node");
  const auto version = agree(hello(), *theirs);
  if (!version) return fail(version.error().code, status_.address + ": " + version.error().text);
  const auto proved = check_identity(*theirs, lane.link->principal());
  if (!proved) return fail(proved.error().code, status_.address + ": " + proved.error().text);
  return theirs;
}

void PeerMesh::HostLink::on_frame(Lane& lane, node::FrameKind kind, const SharedBytes& body) {
  if (lane.run && (kind == node::FrameKind::turned_away || kind == node::FrameKind::reply)) {
    if (kind == node::FrameKind::reply) lane.silence = {.progress = lane.silence.progress};
    const Result<> taken = kind == node::FrameKind::reply ? forwarder_.take(body) : take_turned_away(body);
    if (!taken) pause(taken.error());
    return;
  }
  const auto theirs = check_hello(lane, kind, body);
  if (!theirs) return pause(theirs.error());
  lane.run = theirs->run;
  if (!control_.run || !entries_.run) return;
  if (control_.run != entries_.run) return pause({Code::wrong_owner, status_.address + " leads to several nodes"});
  their_name_ = theirs->name;
  their_address_ = theirs->address;
  if (leave_wrong_node()) return;
  status_.is_up = true;
  turned_away_.clear();
  run_ = theirs->run;
  last_ = {.run = run_, .has_hung_up = last_.run == run_ && last_.has_hung_up};
  version_ = theirs->version;
  pause_ = mesh_.settings_.pause_min;
  told_.reset();
  forwarder_.open(*entries_.link, *control_.link, common_version());
  for (Lane* one : lanes()) one->silence = {};
  for (PeerFrame& frame : std::exchange(early_, {})) send(std::move(frame));
  if (mesh_.on_event_) mesh_.on_event_({.address = status_.address, .is_up = true, .why = {}});
}

Result<> PeerMesh::HostLink::take_turned_away(const SharedBytes& body) {
  auto told = decode_turned_away(*body);
  if (!told) return fail(told.error().code, status_.address + " sent an invalid " + told.error().text);
  const bool is_due = told->was_continued || (turned_away_.size() < turned_away_max &&
                                              ++turned_away_[{told->group, told->from, told->to}] == 2);
  if (!is_due || !mesh_.on_turned_away_ || mesh_.find({told->group, told->from}) == nullptr) return {};
  mesh_.on_turned_away_({.address = status_.address,
                         .group = told->group,
                         .from = told->from,
                         .to = told->to,
                         .why = std::move(told->why),
                         .was_continued = told->was_continued});
  return {};
}

bool PeerMesh::HostLink::has_room(const Lane& lane, std::size_t size) const {
  const std::size_t queued =
      lane.link->queued_bytes() + lane.shared.size() + size + (&lane == &entries_ ? held_.bytes() : 0);
  if (mesh_.settings_.queue_bytes_max < queued) return false;
  return queued <= small_queue || mesh_.queued_bytes() + size <= mesh_.settings_.all_queues_bytes_max;
}

void PeerMesh::HostLink::send(PeerFrame&& frame) {
  if (!is_up() || common_version() < versions::v12) {
    if (std::holds_alternative<raft::Committed>(frame.message.body)) return;
    std::optional<raft::Body> older = before_v12(frame.message.body);
    if (older && is_up()) {
      frame.message.body = std::move(*older);
    } else if (older) {
      // The version of the other side is not known yet. In the older form, it would take this host for an older one.
      if (!is_paused() && early_.size() < early_max) return early_.push_back(std::move(frame));
      ++status_.dropped;
      return;
    }
  }
  auto* const handover = std::get_if<raft::TimeoutNow>(&frame.message.body);
  if (handover != nullptr && (!is_up() || common_version() < versions::v14)) handover->is_chosen = false;
  const std::size_t size = encoded_size(frame);
  Lane& lane = goes_with_entries(frame.message.body) ? entries_ : control_;
  const bool has_backlog = &lane == &entries_ && !held_.empty();  // the drops below then make room
  if (is_paused() || mesh_.settings_.frame_bytes_max < size || (!has_backlog && !has_room(lane, size))) {
    ++status_.dropped;
    return;
  }
  lane.silence.has_sent = true;
  ++status_.sent;
  status_.sent_bytes += size;
  const bool must_wait = has_backlog || (&lane == &entries_ && mesh_.transports_.size() > 1 && is_behind());
  if (!must_wait) return pass_on(lane, frame, size);
  const Flow flow{.group = frame.group.value};
  held_.push(flow, size, std::move(frame));
  for (; !held_.empty() && !has_room(lane, 0); ++status_.dropped) held_.pop_back();
}

// Sends the Raft messages that wait for the lane, and then the forwarded requests that wait. The requests do not
// starve: the Forwarder sends on a full lane too, while its unanswered requests have at most `backlog_max` bytes.
void PeerMesh::HostLink::release() {
  while (!held_.empty() && !is_behind()) {
    const PeerFrame frame = held_.pop_front();
    pass_on(entries_, frame, encoded_size(frame));
  }
  forwarder_.release();
}

void PeerMesh::HostLink::pass_on(Lane& lane, const PeerFrame& frame, std::size_t size) {
  const bool may_share = is_up() && common_version() >= versions::v11;
  if (may_share && mesh_.transports_.size() > 1 && size <= shared_message_max) return share(lane, frame, size);
  lane.send_shared();
  lane.link->send(node::FrameKind::peer, encode(frame));
}

void PeerMesh::HostLink::share(Lane& lane, const PeerFrame& frame, std::size_t size) {
  if (lane.shared.empty()) {
    mesh_.loop_.post([&lane, life = lifetime_.watch()] {
      if (!life.is_over()) lane.send_shared();
    });
  }
  append_message(lane.shared, frame, size);
  if (lane.shared.size() >= shared_frame_max) lane.send_shared();
}

// Copies the messages, so that the buffer need not grow again in each turn.
void PeerMesh::HostLink::Lane::send_shared() {
  if (shared.empty()) return;
  link->send(node::FrameKind::peers, {piece_of(shared)});
  shared.clear();
}

// A lane that nothing else uses would fail unnoticed. And a lost packet delays the beats of only one lane.
void PeerMesh::HostLink::beat(Beat beat) {
  if (!is_up()) {
    ++status_.dropped;
    return;
  }
  if (common_version() < versions::v10) beat.room.reset();
  if (common_version() < versions::v11) beat.program_version = 0;
  if (common_version() < versions::v13 && beat.room) beat.room = {beat.room->total, beat.room->left};
  if (common_version() < versions::v14 && beat.room) beat.room->claimed = beat.room->reserved = 0;
  if (common_version() < versions::v14) beat.leaders = 0;
  if ((beat.program_version != 0 || beat.leaders != 0) && !beat.room) beat.room.emplace();
  const Piece body = piece_of(encode(beat));
  for (Lane* lane : lanes()) {
    if (has_room(*lane, body.bytes.size())) lane->link->send(node::FrameKind::beat, {body});
  }
  for (Lane* lane : lanes()) {
    if (is_up() && lane->silence.has_sent && common_version() >= versions::v12) probe(*lane);
  }
}

// A proxy may stop one connection, and still acknowledge its packets. The beats on the other lane would then hide that
// entries or their acknowledgements reach nobody. So a lane that is in use must answer an empty request. Beats measure
// the time, because they stop while this loop is late.
void PeerMesh::HostLink::probe(Lane& lane) {
  const bool is_for_entries = &lane == &entries_;
  const std::uint64_t progress = lane.link->progress();
  if (std::exchange(lane.silence.progress, progress) != progress) lane.silence.beats = 0;
  const Duration timeout = mesh_.settings_.lost_after;
  if (timeout / 3 * lane.silence.beats++ >= std::max(lane_patience_min, timeout * 3)) {
    return pause({Code::timeout, status_.address + " does not answer on the connection for " +
                                     (is_for_entries ? "entries" : "control messages")});
  }
  forwarder_.send(Forwarder::Sender{}, is_for_entries ? Forwarder::Lane::entries : Forwarder::Lane::control,
                  {.body = CancelWatch{}}, [](const Reply& /*reply*/) {});
}

bool PeerMesh::HostLink::review() {
  if (is_up()) leave_wrong_node();  // the users may have changed
  const auto beat = mesh_.heard_.find(run_);
  const bool lives = run_ != 0 && beat != mesh_.heard_.end() &&
                     mesh_.loop_.now() - beat->second.when < mesh_.settings_.lost_after;
  const Duration lost_after = mesh_.settings_.lost_after;
  if (!lives || lost_after / 2 <= mesh_.loop_.now() - beat->second.when) {
    often_from_ = mesh_.loop_.now() + lost_after * 3 / 2;
  }
  if (lives) {
    room_ = beat->second.room.value_or(node::Room{});
    room_->age = room_history_.note(room_->total, run_, mesh_.loop_.now());
  }
  const std::uint64_t before = std::exchange(lives_as_, lives ? run_ : 0);
  // A node sends no beats to a node that its members do not know. That is suspicious, so the groups must talk.
  const bool is_new_link = is_up() && std::exchange(reviewed_attempt_, status_.attempts) != status_.attempts;
  return before != lives_as_ || (is_new_link && !lives);
}

std::optional<Instant> PeerMesh::HostLink::heard() const {
  const auto beat = mesh_.heard_.find(lives_as_);
  if (lives_as_ == 0 || beat == mesh_.heard_.end()) return std::nullopt;
  return beat->second.when;
}

LinkStatus PeerMesh::HostLink::status() const {
  LinkStatus status = status_;
  if (!is_paused()) status.queued_bytes = control_.link->queued_bytes() + entries_.link->queued_bytes() + held_.bytes();
  return status;
}

// Finds the links to the members of one group. Messages to members in this process do not use a link.
class PeerMesh::GroupTransport final : public node::Transport {
 public:
  GroupTransport(PeerMesh& mesh, MemberKey self, Deliver deliver)
      : mesh_(mesh), self_(self), deliver_(std::move(deliver)), neighbours_(mesh.transports_[self.first]) {
    CHECK(!is_neighbour(self_.second), "a member can have only one transport");
    if (!neighbours_.empty()) ++mesh_.further_members_;
    neighbours_.insert(std::ranges::lower_bound(neighbours_, self_.second, {}, &GroupTransport::id), this);
  }
  ~GroupTransport() override {
    give_up_forwarded("the member that has forwarded the request has stopped");
    std::erase(neighbours_, this);
    if (neighbours_.empty()) {
      mesh_.transports_.erase(self_.first);
    } else {
      --mesh_.further_members_;
    }
    for (const Route& route : routes_) mesh_.unuse(route);
    for (const Route& route : learned_) mesh_.unuse(route);
  }

  void send(raft::Message message) override;
  void connect(const std::vector<raft::Member>& members) override;
  void follow(raft::NodeId leader) override {
    if (forwarded_to_ != leader) give_up_forwarded("the leader has changed before it answered");
  }
  void forward(raft::NodeId leader, Forwarder::Lane lane, Request&& request, Forwarder::Answer answer,
               Forwarder::Confirm confirm);
  [[nodiscard]] HostLink* link_to(raft::NodeId member) const;
  // True if no link to the member is up, and the predicate holds for one of them.
  [[nodiscard]] bool is_lost(raft::NodeId member, bool (HostLink::*is_lost_so)() const) const;
  [[nodiscard]] raft::NodeId id() const { return self_.second; }
  [[nodiscard]] const Deliver& deliver() const { return deliver_; }
  // If the link to `member` waits for its next attempt, the attempt starts now. If the membership has no usable address
  // for `member`, answers are sent to `address`.
  void hear(raft::NodeId member, const std::string& address) override;
  [[nodiscard]] std::optional<Instant> heard(raft::NodeId member) const override;
  [[nodiscard]] bool is_gone(raft::NodeId member) const override;
  [[nodiscard]] std::optional<Instant> reached_since(raft::NodeId member) const override;
  [[nodiscard]] std::string moved_to(raft::NodeId member) const override;
  [[nodiscard]] std::optional<node::Room> room_of(raft::NodeId member) const override;
  [[nodiscard]] bool may_campaign() override { return mesh_.may_campaign(); }
  [[nodiscard]] bool uses(const std::vector<const HostLink*>& links) const;
  void sweep();

 private:
  PeerMesh& mesh_;
  const MemberKey self_;
  const Deliver deliver_;
  Neighbours& neighbours_;  // of this group
  // By id. A vector, because there may be very many groups, each with few members.
  using Routes = std::vector<Route>;

  [[nodiscard]] static const Route* find(const Routes& routes, raft::NodeId member) {
    const auto route = std::ranges::find(routes, member, &Route::member);
    return route == routes.end() ? nullptr : &*route;
  }
  [[nodiscard]] bool is_neighbour(raft::NodeId member) const {
    return std::ranges::find(neighbours_, member, &GroupTransport::id) != neighbours_.end();
  }
  // With many groups, the list is not in the cache.
  [[nodiscard]] bool is_here(raft::NodeId member) const {
    return mesh_.further_members_ == 0 ? member == id() : is_neighbour(member);
  }
  void learn(raft::NodeId member, const PeerName& peer);
  void give_up_forwarded(const char* why);

  const Forwarder::Sender sender_ = ++mesh_.last_sender_;
  std::optional<raft::NodeId> forwarded_to_;  // empty: no request waits
  Routes routes_;   // from the membership
  Routes learned_;  // from received messages, for members whose address in the membership is missing or wrong
};

void PeerMesh::GroupTransport::send(raft::Message message) {
  const raft::NodeId to = message.to;
  if (is_here(to)) {
    const MemberKey key{self_.first, to};
    mesh_.loop_.post([&mesh = mesh_, life = mesh_.lifetime_.watch(), key, message = std::move(message)]() mutable {
      if (!life.is_over()) mesh.deliver(key, std::move(message));
    });
    return;
  }
  HostLink* const link = link_to(to);
  if (link == nullptr) return;
  auto* const heartbeat = std::get_if<raft::Heartbeat>(&message.body);
  if (heartbeat != nullptr && heartbeat->may_quiesce) heartbeat->may_quiesce = link->beats_often();
  auto* const reply = std::get_if<raft::HeartbeatReply>(&message.body);
  if (reply != nullptr && reply->quiesces) reply->quiesces = link->beats_often();
  link->send({self_.first, std::move(message)});
}

void PeerMesh::GroupTransport::forward(raft::NodeId leader, Forwarder::Lane lane, Request&& request,
                                       Forwarder::Answer answer, Forwarder::Confirm confirm) {
  follow(leader);
  forwarded_to_ = leader;
  link_to(leader)->forward(sender_, lane, std::move(request), std::move(answer), std::move(confirm));
}

// The route to the leader may have changed since.
void PeerMesh::GroupTransport::give_up_forwarded(const char* why) {
  if (!std::exchange(forwarded_to_, std::nullopt)) return;
  for (const auto& [address, link] : mesh_.links_) link->give_up(sender_, why);
}

PeerMesh::HostLink* PeerMesh::GroupTransport::link_to(raft::NodeId member) const {
  const Route* route = find(routes_, member);
  const Route* other = find(learned_, member);
  if (other == nullptr) return route == nullptr ? nullptr : route->link;
  if (route == nullptr || !route->link->is_up()) return other->link;
  return route->link->reaches(*route->name) || !other->link->reaches(*route->name) ? route->link : other->link;
}

// Members in this process are alive as long as the process is.
std::optional<Instant> PeerMesh::GroupTransport::heard(raft::NodeId member) const {
  if (is_here(member)) return mesh_.loop_.now();
  const HostLink* link = link_to(member);
  return link == nullptr ? std::nullopt : link->heard();
}

bool PeerMesh::GroupTransport::is_gone(raft::NodeId member) const {
  return !is_here(member) && is_lost(member, &HostLink::is_gone);
}

// Also asks the link to the address in the membership. The link to a learned address may never have been up, as when
// the member listens behind a proxy.
bool PeerMesh::GroupTransport::is_lost(raft::NodeId member, bool (HostLink::*is_lost_so)() const) const {
  const HostLink* const used = link_to(member);
  if (used == nullptr || used->is_up()) return false;
  const Route* const route = find(routes_, member);
  return (used->*is_lost_so)() || (route != nullptr && (route->link->*is_lost_so)());
}

std::optional<Instant> PeerMesh::GroupTransport::reached_since(raft::NodeId member) const {
  const Route* route = find(routes_, member);
  if (route == nullptr || !route->link->reaches(*route->name)) return std::nullopt;
  // The first beats may not have been reviewed yet.
  const bool is_new = mesh_.loop_.now() - route->link->began() < mesh_.settings_.lost_after;
  return is_new || route->link->heard() ? std::optional(route->link->began()) : std::nullopt;
}

std::string PeerMesh::GroupTransport::moved_to(raft::NodeId member) const {
  const Route* route = find(routes_, member);
  const HostLink* link = link_to(member);
  return route != nullptr && link != route->link && link->reaches(*route->name) ? link->address() : "";
}

std::optional<node::Room> PeerMesh::GroupTransport::room_of(raft::NodeId member) const {
  if (is_here(member)) return node::Room{};
  const HostLink* link = link_to(member);
  return link == nullptr ? std::nullopt : link->room();
}

bool PeerMesh::GroupTransport::uses(const std::vector<const HostLink*>& links) const {
  const auto is_one = [&links](const auto& route) {
    return std::ranges::find(links, route.link) != links.end();
  };
  return std::ranges::any_of(routes_, is_one) || std::ranges::any_of(learned_, is_one);
}

void PeerMesh::GroupTransport::hear(raft::NodeId member, const std::string& address) {
  const Route* route = find(routes_, member);
  if (route != nullptr && route->link->reaches(*route->name)) return;
  if (route != nullptr) {
    route->link->on_message();
    route->link->retry_now();
  }
  if (!address.empty() && (route == nullptr || route->link->address() != address)) {
    learn(member, {.name = route == nullptr ? "" : *route->name, .address = address});
  }
  const auto other = std::ranges::find(learned_, member, &Route::member);
  if (other == learned_.end()) return;
  other->is_heard = true;
  other->link->on_message();
  other->link->retry_now();
}

// Drops the learned routes of silent members that have left the group, or that their own address reaches again.
void PeerMesh::GroupTransport::sweep() {
  for (auto other = learned_.begin(); other != learned_.end();) {
    const Route* route = find(routes_, other->member);
    if (std::exchange(other->is_heard, false) || (route != nullptr && !route->link->reaches(*route->name))) {
      ++other;
      continue;
    }
    mesh_.unuse(*other);
    other = learned_.erase(other);
  }
}

void PeerMesh::GroupTransport::learn(raft::NodeId member, const PeerName& peer) {
  const auto known = std::ranges::find(learned_, member, &Route::member);
  if (known != learned_.end() && known->link->address() == peer.address) return;
  const Route route = mesh_.use(member, peer);
  const auto goes = known == learned_.end() && learned_.size() == learned_max ? learned_.begin() : known;
  if (goes != learned_.end()) {
    mesh_.unuse(*goes);
    learned_.erase(goes);
  }
  learned_.insert(std::ranges::lower_bound(learned_, member, {}, &Route::member), route);
}

void PeerMesh::GroupTransport::connect(const std::vector<raft::Member>& members) {
  const auto self = std::ranges::find(members, self_.second, &raft::Member::id);
  const auto here = self == members.end() ? fail(Code::not_found, "") : parse_peer(self->peer);
  Routes routes;
  routes.reserve(members.size());
  for (const raft::Member& member : members) {
    const auto peer = parse_peer(member.peer);
    // All members at our own address run in this process, so they need no link.
    if (!peer || member.id == self_.second || (here && here->address == peer->address)) continue;
    routes.push_back(mesh_.use(member.id, *peer));
  }
  std::ranges::sort(routes, {}, &Route::member);
  // Release the old links only now, so that links in both memberships stay open.
  for (const Route& route : std::exchange(routes_, std::move(routes))) mesh_.unuse(route);
}

PeerMesh::PeerMesh(node::Loop& loop, node::Network& network, MeshSettings settings, Random random,
                   std::function<void(const LinkEvent&)> on_event,
                   std::function<void(const TurnedAwayEvent&)> on_turned_away, std::function<void(MemberKey)> on_gone)
    : loop_(loop),
      network_(network),
      settings_(std::move(settings)),
      random_(random),
      on_event_(std::move(on_event)),
      on_turned_away_(std::move(on_turned_away)),
      on_gone_(std::move(on_gone)) {}

PeerMesh::~PeerMesh() { CHECK(transports_.empty(), "the mesh must outlive its transports"); }

std::unique_ptr<node::Transport> PeerMesh::transport_for(raft::GroupId group, raft::NodeId self, Deliver deliver) {
  return std::make_unique<GroupTransport>(*this, MemberKey{group, self}, std::move(deliver));
}

bool PeerMesh::can_forward(MemberKey from, raft::NodeId leader) const {
  const HostLink* const link = find(from)->link_to(leader);
  return link != nullptr && link->is_up();
}

void PeerMesh::forward(MemberKey from, raft::NodeId leader, Forwarder::Lane lane, Request&& request,
                       Forwarder::Answer answer, Forwarder::Confirm confirm) {
  find(from)->forward(leader, lane, std::move(request), std::move(answer), std::move(confirm));
}

std::optional<std::uint16_t> PeerMesh::version_at(const std::string& address) const {
  const auto found = links_.find(address);
  return found == links_.end() || !found->second->is_up() ? std::nullopt : std::optional(found->second->version());
}

std::optional<std::uint32_t> PeerMesh::program_version_at(const std::string& address) const {
  const auto link = links_.find(address);
  const auto beat = link == links_.end() || !link->second->is_up() ? heard_.end() : heard_.find(link->second->run());
  return beat == heard_.end() ? std::nullopt : std::optional(beat->second.program_version);
}

std::map<std::string, std::uint32_t> PeerMesh::leader_counts() const {
  std::map<std::string, std::uint32_t> counts;
  for (const auto& [address, link] : links_) {
    const auto beat = link->is_up() && link->heard() ? heard_.find(link->run()) : heard_.end();
    if (beat != heard_.end() && beat->second.leaders != 0) counts.emplace(address, beat->second.leaders - 1);
  }
  return counts;
}

void PeerMesh::heard_at(const std::string& address, const std::string& name) {
  if (const auto found = links_.find(address); found != links_.end()) return found->second->retry_now();
  for (const auto& [dialled, link] : links_) {
    if (!name.empty() && link->is_used_for(name)) link->retry_now();
  }
}

std::vector<PeerMesh::MemberKey> PeerMesh::beat(std::optional<node::Room> room, std::optional<std::uint32_t> leaders) {
  // Each shard of a process sends its own beats. Basing the numbers on the shared clock puts them in one order.
  beats_ = std::max(beats_ + 1, static_cast<std::uint64_t>(loop_.now().ns));
  const Instant now = loop_.now();
  // After a break, the beats of the other hosts may wait in the sockets. So this loop first reads them.
  const bool was_away = reviewed_ != Instant{} && settings_.lost_after / 2 < now - reviewed_;
  reviewed_ = now;
  was_late_ = was_away && !was_late_;
  if (forget_after <= now - swept_) {
    swept_ = now;
    for (const auto& [group, members] : transports_) {
      for (GroupTransport* member : members) member->sweep();
    }
  }
  std::vector<const HostLink*> changed;
  for (const auto& [address, link] : links_) {
    link->beat({.run = settings_.run,
                .number = beats_,
                .room = room,
                .program_version = settings_.program_version,
                .leaders = leaders ? *leaders + 1 : 0});
    if (!was_late_ && link->review()) changed.push_back(link.get());
  }
  std::erase_if(heard_, [&](const auto& one) { return forget_after < now - one.second.when; });
  return users_of(changed);
}

std::vector<PeerMesh::MemberKey> PeerMesh::users_of(const std::vector<const HostLink*>& links) const {
  std::vector<MemberKey> out;
  if (links.empty()) return out;
  for (const auto& [group, members] : transports_) {
    for (const GroupTransport* member : members) {
      if (member->uses(links)) out.emplace_back(group, member->id());
    }
  }
  return out;
}

// If the timer is late, the loop is busy, and new leaders would lose their followers again. So it gets several times as
// long for the elections that have begun.
bool PeerMesh::may_campaign() {
  if (campaigns_.is_full) return false;
  const Instant now = loop_.now();
  if (campaigns_pause <= now - campaigns_.since) campaigns_ = {.since = now};
  if (++campaigns_.begun < campaigns_at_once) return true;
  campaigns_.is_full = true;
  const auto reopen = [this, life = lifetime_.watch()] {
    if (!life.is_over()) campaigns_ = {.since = loop_.now()};
  };
  loop_.wake_at(now + campaigns_pause, [this, due = now + campaigns_pause, life = lifetime_.watch(), reopen] {
    if (life.is_over()) return;
    const Duration late = loop_.now() - due;
    if (late <= campaigns_pause) return reopen();
    loop_.wake_at(loop_.now() + late * rest_after_late, reopen);
  });
  return true;
}

// Ignores late and repeated beats, because they do not show that the host is alive now.
void PeerMesh::heard_beat(const Beat& beat) {
  const LastBeat last{loop_.now(), beat.number, beat.room, beat.program_version, beat.leaders};
  const auto [known, is_new] = heard_.try_emplace(beat.run, last);
  if (!is_new && known->second.number < beat.number) known->second = last;
}

void PeerMesh::set_connected(std::uint64_t run, bool is_connected) {
  for (const auto& [address, link] : links_) link->set_connected(run, is_connected);
}

bool PeerMesh::has_just_lost(MemberKey from, raft::NodeId other) const {
  return find(from)->is_lost(other, &HostLink::is_just_lost);
}

PeerMesh::Route PeerMesh::use(raft::NodeId member, const PeerName& peer) {
  std::unique_ptr<HostLink>& link = links_[peer.address];
  if (link == nullptr) link = std::make_unique<HostLink>(*this, peer.address);
  return {.member = member, .link = link.get(), .name = link->add_user(peer.name)};
}

void PeerMesh::unuse(const Route& route) {
  const auto found = links_.find(route.link->address());
  CHECK(found != links_.end(), "a link must exist while it is used");
  if (found->second->drop_user(*route.name)) links_.erase(found);
}

PeerMesh::GroupTransport* PeerMesh::find(MemberKey member) const {
  const auto group = transports_.find(member.first);
  if (group == transports_.end()) return nullptr;
  const auto found = std::ranges::find(group->second, member.second, &GroupTransport::id);
  return found == group->second.end() ? nullptr : *found;
}

void PeerMesh::deliver(MemberKey to, raft::Message message) {
  const GroupTransport* const found = find(to);
  if (found == nullptr) return;
  const Deliver take = found->deliver();  // copied, because it may destroy the transport
  take(std::move(message));
}

std::size_t PeerMesh::queued_bytes() const {
  std::size_t sum = 0;
  for (const auto& [address, link] : links_) sum += link->status().queued_bytes;
  return sum;
}

std::vector<LinkStatus> PeerMesh::links() const {
  std::vector<LinkStatus> all;
  for (const auto& [address, link] : links_) all.push_back(link->status());
  return all;
}

}  // namespace zraft::net
