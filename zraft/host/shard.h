// SPDX-License-Identifier: Apache-2.0
//
// The part of a host that runs on one loop: some of the groups, with their own log, catalogue and connections to other
// hosts. A shard runs the members that its catalogue names and serves the requests for its groups. Shards do not know
// each other; the host selects the shard for each request.
//
//   Host --> Shard <-- seams: Loop, Network, Files, Worker
//              |-- catalogue      the members that run here
//              |-- Wal            one log for all groups
//              |-- PeerMesh       one link to each other host
//              '-- Group ...      node + state machine of one member
//
// All methods run on the loop of the shard. They are in the files shard*.cc; what creates and destroys members is in
// creations.h.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "zraft/base/log_sink.h"
#include "zraft/base/move_only_function.h"
#include "zraft/base/random.h"
#include "zraft/host/catalogue_saver.h"
#include "zraft/host/group.h"
#include "zraft/host/handover.h"
#include "zraft/host/log_relief.h"
#include "zraft/host/options.h"
#include "zraft/host/peer_start.h"
#include "zraft/host/quarantine.h"
#include "zraft/host/store/store_keeper.h"
#include "zraft/host/succession.h"
#include "zraft/net/wire.h"
#include "zraft/node/network.h"
#include "zraft/node/worker.h"
#include "zraft/storage/file.h"
#include "zraft/storage/wal.h"

namespace zraft::net {
class PeerMesh;
struct TurnedAwayEvent;
}

namespace zraft::host {

// A reply without a body. Code::ok means success.
[[nodiscard]] inline net::Reply reply_of(Error error) {
  return {.id = 0, .error = std::move(error), .leader = {}, .body = {}};
}
[[nodiscard]] inline net::Reply reply_of(const Result<>& result) { return reply_of(result ? Error{} : result.error()); }

class Shard {
 public:
  struct Seams {
    node::Loop& loop;
    node::Network& network;
    node::Worker& log_worker;  // only for log segments, because every group may wait for them
    node::Worker& worker;      // tasks that one group or request waits for: batches for a state machine, the catalogue
    node::Worker& snapshot_worker;  // long tasks; may be the same as `worker` if there is no limit to the threads
    storage::Files& files;      // the directory of the catalogue
    storage::Files& log_files;  // the directory of the log; may be the same
    storage::Files& snapshot_files;  // the directory of the snapshots; may be the same
    // Gets the view of a group whenever it may have changed. May be null.
    std::function<void(const std::string& group, GroupView view)> on_view = nullptr;
    std::uint64_t snapshot_overhead = 0;  // see node::Node::Options; for the simulator, whose states are small
    bool names_nodes = false;             // each link of the network has a node::Principal, so roles have an effect
  };
  // Supplied by the host. Everything here outlives the shard.
  struct Surroundings {
    const Options& options;
    const Backends& backends;
    const LogSink& log_sink;
    Watcher* watcher = nullptr;  // may be null
    std::uint64_t run = 0;       // a random number that identifies this run of the process
    std::size_t shards = 1;      // the number of shards of this host
    StoreRoom room = nullptr;    // shared by all shards
    // What the member of `_roles` on this shard knows. Unknown without hosts: it has stopped. Off: it was deleted.
    std::function<void(roles::KnownRoles)> roles_read = nullptr;
    std::function<void(raft::GroupId, std::vector<Bytes>)> roots_read = nullptr;
    std::function<void(const std::string& group, KeyFinder keys)> member_runs = nullptr;
  };
  using Answer = MoveOnlyFunction<void(net::Reply)>;
  using Told = std::function<void(const Error&)>;
  // Tells the sender on this connection that no member here accepts its message.
  using TurnAway = std::function<void(std::uint64_t link, net::TurnedAway)>;
  // Sends an event to the connection that set the watch.
  using TellWatch = std::function<void(WatchTold)>;
  using Loaded = MoveOnlyFunction<void(Result<>)>;

  // Locks the directories, checks that they belong together, and reads the catalogue (blocking). `failed` is called
  // once, when the disk has failed.
  static Result<std::unique_ptr<Shard>> open(Seams seams, Surroundings around, Random random, Told failed,
                                             TurnAway turn_away, TellWatch tell_watch);
  ~Shard();
  Shard(const Shard&) = delete;
  Shard& operator=(const Shard&) = delete;

  // Reads the log on a worker and starts all members of the catalogue. Until `loaded` is called, requests get the
  // answer `loading`. If the log is corrupt, `loaded` gets the error, and nothing on disk is changed. `hello`: how this
  // host introduces itself to others.
  void load(net::Hello hello, Loaded loaded);

  // `link`: the connection of the request, for watches. Requests that create or remove a member require that the shard
  // is loaded.
  void serve(net::Request&& request, Answer answer, std::uint64_t link = 0);
  // Answers with Data::index when the member here has applied every write that was acknowledged before the call.
  void read_barrier(const std::string& group, Duration timeout, Answer answer);
  // Proposes a command without a session, if the member here leads in the term of the binding. Errors: not_leader.
  void propose_in_term(const std::string& group, Bytes command, node::Binding binding, Duration timeout, Answer answer);
  // Serves a ChangeMembers, unless it would add one of `without_roles` to the group.
  void change_members(net::Request request, const std::vector<raft::Member>& without_roles, Answer answer);
  // Cancels a watch. Events that were sent before may still arrive.
  void unwatch(const std::string& group, session::WatchId watch);
  // `link`: the connection of the message. `sender`: the host that sent it, with its name, its address, and the address
  // for its snapshots. Each may be empty.
  struct Sender {
    std::string name;
    bool has_proved_name = false;  // with a certificate
    std::string address;
    std::string bulk_address;
  };
  void receive(net::PeerFrame frame, std::uint64_t link, const Sender& sender);
  // Fetches the first snapshot of a new member into this directory of Seams::snapshot_files. Calls `Fetched` on this
  // loop, when no task uses the directory any more.
  using Fetched = snapshots::SnapshotFetcher::Done;
  using Fetch = MoveOnlyFunction<void(std::string directory, Fetched)>;
  // Starts a member from the snapshot that `fetch` supplies. Requires: the shard is loaded.
  void restore(const net::RestorePeer& body, const node::Principal* outsider, Fetch fetch, Answer answer);
  // Opens a snapshot for sending. Calls `found` on this loop.
  void open_snapshot(const net::FetchSnapshot& asked, const node::Principal* outsider,  // see net::Request
                     snapshots::SnapshotSender::Found found);
  void heard_beat(const net::Beat& beat);
  // Another host has connected to this host from `address`.
  void heard_at(const Sender& sender);
  // Hands the leadership of all groups to other members; see handover.h. Call it only once.
  void hand_over(Instant deadline, Handover::Done done);

  // Calls `then` when no state machine of this group is being created or ending here, possibly before it returns.
  void when_settled(const std::string& group, node::Task then) { succession_.when_settled(group, std::move(then)); }

  // The groups with this name of which a member is here or is being started. There are several only after a failure.
  [[nodiscard]] std::set<raft::GroupId> ids_of(const std::string& group) const;
  [[nodiscard]] bool has(const std::string& group) const { return !ids_of(group).empty(); }
  [[nodiscard]] const directories::Catalogue& catalogue() const { return catalogue_; }
  // The members that run here. Removed members are only in the catalogue.
  [[nodiscard]] const std::map<directories::PeerKey, std::unique_ptr<Group>>& peers() const { return peers_; }
  [[nodiscard]] bool runs(directories::PeerKey key) const { return find(key) != nullptr; }
  // Returns what to tell a member of `former`, if a member here belongs to a group that continues it (raft/lineage.h).
  [[nodiscard]] std::optional<std::string> notice_for(raft::GroupId former) const;
  // Of the state machine of this group. Empty: no member of it runs here.
  [[nodiscard]] std::optional<KeyFinder> keys_of(const std::string& group);
  [[nodiscard]] std::optional<monitoring::MemberLoad> load_of(const std::string& group);  // the same
  // The members that cannot run.
  [[nodiscard]] const Quarantine& quarantine() const { return quarantine_; }
  // The size of the entries of all members, whether they run or not.
  [[nodiscard]] std::size_t entry_bytes() const;
  // May be read on any thread.
  [[nodiscard]] const monitoring::Measurements& measurements() const { return measurements_; }
  [[nodiscard]] node::Loop& loop() const { return seams_.loop; }
  [[nodiscard]] node::Lifetime::Watch watch() const { return lifetime_.watch(); }

 private:
  class Creations;
  struct Waiting {
    directories::CatalogueEntry entry;
    raft::Recovered recovered;
  };
  // The remains of a stopped member, which may still use the files of its snapshots.
  struct EndedPeer {
    std::shared_ptr<snapshots::TaskQueue> tasks;  // null: none
  };
  // A member that was removed from its group, but is not destroyed yet.
  struct Retired {
    EndedPeer ended;
    std::vector<raft::Record> entries;  // for rewrite()
    raft::Position last_write;
    raft::Membership membership;  // the newest one in its log
  };

  Shard(Seams seams, Surroundings around, Random random, Told failed, TurnAway turn_away, TellWatch tell_watch);

  // --- shard.cc ---
  [[nodiscard]] storage::Wal::Options log_options();
  [[nodiscard]] Result<> begin(Result<storage::Wal::Contents> contents);
  [[nodiscard]] Result<> run_catalogue(std::map<raft::GroupId, raft::Recovered> logs);
  [[nodiscard]] Result<> note_leases();
  void clear_up(std::vector<raft::GroupId> ended);
  void prepare_some();
  using Prepared = MoveOnlyFunction<void(PreparedPeer)>;
  // Creates the state machine of a member, after the former one of its group has ended.
  void prepare(const directories::CatalogueEntry& entry, raft::Recovered recovered, Prepared then);
  void prepare_now(const directories::CatalogueEntry& entry, raft::Recovered recovered, Prepared then);
  void run_or_set_aside(const directories::CatalogueEntry& entry, PreparedPeer prepared);
  void start_again(const directories::CatalogueEntry& entry, raft::Recovered recovered);
  [[nodiscard]] bool is_wanted(const directories::CatalogueEntry& entry) const;
  void end_loading(Result<> how);
  [[nodiscard]] Result<> check(const directories::CatalogueEntry& entry, const raft::Recovered& recovered) const;
  void say(LogLevel level, const std::string& text) const;
  void on_failed(const Error& why);
  void tell_slow_end(const std::string& group) const;
  void tell(const MemberEvent& event) const;
  [[nodiscard]] std::uint64_t old_log_wanted() const;
  // Tells the view of the member of this group that runs here, or else `view`.
  void tell_view(const directories::CatalogueEntry& entry, GroupView view = {});
  void tell_failed_view(const directories::CatalogueEntry& entry, const PreparedPeer& failed);
  void tell_failure(directories::PeerKey key, const MemberEvent& event);

  // --- shard_messages.cc ---
  void beat();
  void wake_some();
  [[nodiscard]] Group* find(directories::PeerKey key) const;
  static void hand_over(Group& peer, raft::Message message, const Sender& sender);
  void turn_away(const net::PeerFrame& frame, std::uint64_t link, std::string why = {});
  [[nodiscard]] bool is_of_its_host(const raft::Member* from, const net::PeerFrame& frame, std::uint64_t link,
                                    const Sender& sender);
  void take_rejection(const net::TurnedAwayEvent& event);

  // --- shard_forwarding.cc ---
  [[nodiscard]] bool may_forward(const net::Request& request) const;
  [[nodiscard]] Result<> check_carriage(std::size_t command_bytes) const;
  void forward(Group& group, net::Request&& request, Instant deadline, Answer answer);

  // --- shard_requests.cc ---
  void serve_after(MachineRules::Check check, net::Request request, Instant deadline, Answer answer,
                   std::uint64_t link);
  void on(net::Propose&& body, Instant deadline, Answer answer);
  void on(net::Query&& body, Instant deadline, Answer answer);
  void on(net::AwaitStatus&& body, Instant deadline, Answer answer);
  void on(net::GetStatus&& body, Instant deadline, Answer answer);
  void on(net::ChangeMembers&& body, Instant deadline, Answer answer);
  void on(net::TransferLeadership&& body, Instant deadline, Answer answer);
  void on(net::SaveSnapshot&& body, Instant deadline, Answer answer);
  void save_snapshot(const std::string& group, bool tidies, Answer answer);
  [[nodiscard]] static bool lacks_state(const Group& group);
  void on(net::UpgradeGroup&& body, Instant deadline, Answer answer);
  void upgrade_program(Group& group, Instant deadline, Answer answer);
  void on(net::QueryChanges&& body, Instant deadline, Answer answer);
  void on(net::OpenSession&& body, Instant deadline, Answer answer);
  void on(net::SessionWrite&& body, Instant deadline, Answer answer);
  void on(net::SessionWrites&& body, Instant deadline, Answer answer);
  void on(net::KeepAlive&& body, Instant deadline, Answer answer);
  void on(net::CloseSession&& body, Instant deadline, Answer answer);
  void on(net::CancelWatch&& body, Instant deadline, Answer answer);
  void watch(net::Watch&& body, session::WatchId id, Instant deadline, Answer answer);
  void propose(Group& group, const session::Entry& entry, const std::string& client, Instant deadline, Answer answer,
               Piece command = {}, bool is_admitted = false);
  [[nodiscard]] Group* find(const std::string& group);
  [[nodiscard]] Group* member_for(const net::RequestBody& request);
  // Calls `then` once the group, which may be null, has said whether the client may do everything.
  void await_admin(Group* group, const node::Principal* outsider, MoveOnlyFunction<void(Result<>)> then);
  [[nodiscard]] node::Done reply_later(const Group& group, Answer answer);
  [[nodiscard]] Error not_here(const std::string& group) const;
  [[nodiscard]] net::Reply refusal(const std::string& group);
  [[nodiscard]] std::string next_of_left(const std::string& group);
  // The latest version that the host of this member supports. Empty: this host is not connected to it.
  [[nodiscard]] std::optional<raft::Version> version_of(const Group& group, const raft::Member& member) const;
  [[nodiscard]] std::optional<std::uint32_t> program_version_of(const Group& group, const raft::Member& member) const;

  // --- shard_members.cc ---
  [[nodiscard]] node::Node::Options node_options(const directories::CatalogueEntry& entry) const;
  [[nodiscard]] std::unique_ptr<snapshots::PeerSnapshots> snapshots_of(const directories::CatalogueEntry& entry,
                                                                       snapshots::PeerSnapshots::Found found);
  void run_peer(const directories::CatalogueEntry& entry, PreparedPeer prepared);
  EndedPeer end_peer(directories::PeerKey key);
  void remove_files(const directories::CatalogueEntry& entry, EndedPeer ended);
  void on_pinned(const storage::Pinned& pinned);
  void relieve_memory();
  void free_log(directories::PeerKey key, raft::Index to);
  [[nodiscard]] bool should_rewrite(directories::PeerKey key, std::size_t bytes);
  [[nodiscard]] const std::vector<raft::Record>* entries_at_rest(directories::PeerKey key) const;
  [[nodiscard]] const raft::Membership* membership_of(directories::PeerKey key) const;
  [[nodiscard]] const directories::CatalogueEntry* entry_of(directories::PeerKey key) const;
  void start_again_later(directories::PeerKey key, const Error& why);
  void forget_roles(const std::string& group);
  void set_aside(directories::PeerKey key, const Error& why, raft::Recovered state);
  void retire(directories::PeerKey key);
  void remember_left(const directories::CatalogueEntry& entry, const raft::Membership& membership);

  const Seams seams_;
  const Surroundings around_;
  const Options& options_;
  Random random_;
  const Told failed_;
  const TurnAway turn_away_;
  const TellWatch tell_watch_;
  snapshots::RateLimiter scrub_rate_;
  monitoring::Measurements measurements_;
  monitoring::SlowRequests slow_requests_;
  directories::Catalogue catalogue_;
  std::unique_ptr<CatalogueSaver> catalogue_saver_;
  std::uint64_t directory_id_ = 0;  // the same for data, log and snapshots
  Instant promised_until_;  // see raft::Config
  net::Hello hello_;
  Loaded loaded_;
  std::vector<Waiting> to_start_;  // newest first
  std::size_t starting_ = 0;       // members that are being prepared
  bool is_loading_ = true;
  node::TimerId beat_timer_;
  // Members whose leader or followers were lost or came back. In the same order on all hosts.
  std::set<directories::PeerKey> to_wake_;
  node::TimerId wake_timer_;
  const std::unique_ptr<Creations> creations_;
  bool has_failed_ = false;
  LogRelief relief_;
  std::unique_ptr<storage::Wal> wal_;    // null: the log is not read yet; the same for mesh_
  std::unique_ptr<net::PeerMesh> mesh_;
  node::RoomHistory own_room_;
  Succession succession_;
  std::map<directories::PeerKey, std::unique_ptr<Group>> peers_;
  std::uint64_t members_ended_ = 0;
  Quarantine quarantine_;
  std::map<directories::PeerKey, Retired> retired_;
  std::set<directories::PeerKey> too_long_;  // the operator knows that their entries cannot be rewritten
  std::map<directories::PeerKey, MemberEvent> failures_;  // the last one that the program was told
  // By group: the other members, as a member here knew them when it was removed.
  std::map<std::string, std::vector<std::string>> left_;
  std::unique_ptr<Handover> handover_;  // null: this host is not about to stop
  // The same members as peers_, sorted. With many groups, each level of a tree would be a miss of the cache.
  using Keyed = std::pair<directories::PeerKey, Group*>;
  std::vector<Keyed> by_key_;
  std::map<std::string, std::vector<Group*>> by_name_;  // by group name; no list is empty
  // When the sender was last told that its messages are not accepted, by group, sender and receiver.
  std::map<std::tuple<raft::GroupId, raft::NodeId, raft::NodeId>, Instant> turned_away_;
  std::shared_ptr<std::atomic<bool>> is_over_ = std::make_shared<std::atomic<bool>>(false);  // for the workers
  StatusChanges member_starts_{seams_.loop};
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
