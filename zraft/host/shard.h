// SPDX-License-Identifier: Apache-2.0
//
// The part of a host that runs on one loop: some of the groups, with their own log, catalogue and connections to other
// hosts. A shard runs the members that its catalogue names and serves the requests for its groups. Shards do not know
// each other; the host selects the shard for each request.
//
//   Host --> Shard <-- seams: Loop, Network, Files, Worker
//              |-- Wal            one log for all groups
//              |-- PeerMesh       one link to each other host
//              '-- MemberTable    the state of each member; one that runs has a Group: node + state machine
//
// All methods run on the loop of the shard. They are in the files shard*.cc.
#pragma once

#include <tuple>

#include "zraft/directories/places.h"
#include "zraft/host/members/creations.h"
#include "zraft/host/members/log_reclaimer.h"

namespace zraft::host {

class Shard {
 public:
  using Loaded = std::function<void(Result<>)>;

  // Locks the directories, checks that they belong together, and reads the catalogue (blocking). `host` outlives the
  // shard, and has its seams at `number`.
  static Result<std::unique_ptr<Shard>> open(const HostContext& host, std::size_t number, Random random,
                                             ShardEvents events);
  ~Shard() { members_.close(); }

  // Reads the log on a worker and starts all members of the catalogue. Until `loaded` is called, requests get the
  // answer `loading`. If the log is corrupt, `loaded` gets the error, and nothing on disk is changed. `hello`: how this
  // host introduces itself to others.
  void load(net::Hello hello, Loaded loaded);

  // Decides whether the caller may send the request, and then executes or forwards it.
  // Requests that create or remove a member require that the shard is loaded.
  void serve(net::Request&& request, const roles::Caller& caller, Answer answer);
  // Answers with Data::index when the member here has applied every write that was acknowledged before the call.
  void read_barrier(const std::string& group, Duration timeout, Answer answer);
  // Proposes a command without a session, if the member here leads in the term of the binding. Errors: not_leader.
  // `handle`: see roles::Caller.
  void propose_in_term(const std::string& group, Bytes command, node::Binding binding, Duration timeout, Answer answer,
                       std::uint64_t handle = 0);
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
  // Starts a member from the snapshot that `fetch` supplies. Requires: the shard is loaded.
  void restore(const net::RestorePeer& body, const node::Principal* caller, Creations::Fetch fetch, Answer answer);
  // Opens a snapshot for sending. Calls `found` on this loop.
  void open_snapshot(const net::FetchSnapshot& asked, const roles::Caller& caller,
                     snapshots::SnapshotSender::Found found);
  // Calls `then` once the group, which may be null, has said whether etcd's users let the sender do everything.
  void await_admin(Group* group, const node::Principal* sender, MoveOnlyFunction<void(Result<>)> then);
  // Hands the leadership of all groups to other members. Calls `done` in a later task, at the latest at the deadline.
  void hand_over(Instant deadline, node::Task done);

  [[nodiscard]] MemberTable& members() { return members_; }
  [[nodiscard]] const MemberTable& members() const { return members_; }
  [[nodiscard]] bool has(const std::string& group) const { return !members_.ids_of(group).empty(); }
  [[nodiscard]] const directories::Catalogue& catalogue() const { return members_.catalogue(); }
  [[nodiscard]] const MemberTable::Running& peers() const { return members_.running(); }
  [[nodiscard]] net::PeerStatus status_of(const MemberRow& member);
  // Returns what to tell a member of `former`, if a member here belongs to a group that continues it (raft/lineage.h).
  [[nodiscard]] std::optional<std::string> notice_for(raft::GroupId former) const;
  // The size of the entries of all members, whether they run or not.
  [[nodiscard]] std::size_t entry_bytes() const;
  // May be read on any thread.
  [[nodiscard]] const monitoring::Measurements& measurements() const { return context_.measurements; }
  [[nodiscard]] net::PeerMesh* mesh() const { return context_.mesh.get(); }  // null: the log is not read yet
  [[nodiscard]] node::Loop& loop() const { return loop_; }
  [[nodiscard]] node::Lifetime::Watch watch() const { return context_.lifetime.watch(); }

 private:
  // A request that the roles allow.
  struct Admitted {
    net::Request request;
    roles::Verdict verdict;
    Instant deadline;
    Answer answer;
  };

  Shard(const HostContext& host, std::size_t number, Random random, ShardEvents events, directories::Claimed claimed);

  // --- shard.cc ---
  [[nodiscard]] storage::Wal::Options log_options();
  void begin(storage::Wal::Contents contents, const Loaded& loaded);
  [[nodiscard]] Result<> note_leases();
  void on_failed(const Error& why);
  void relieve_memory();

  // --- shard_messages.cc ---
  void beat();
  void wake_soon(directories::PeerKey member);
  void wake_some();
  void after(Duration pause, node::Task task);
  void turn_away(const net::PeerFrame& frame, std::uint64_t link, std::string why = {});
  [[nodiscard]] bool is_of_its_host(const raft::Member* from, const net::PeerFrame& frame, std::uint64_t link,
                                    const Sender& sender);
  void take_rejection(const net::TurnedAwayEvent& event);

  // --- shard_forwarding.cc ---
  [[nodiscard]] bool may_forward(const net::Request& request, const node::Principal* sender) const;
  [[nodiscard]] Result<> check_forwarded_size(std::size_t command_bytes) const;
  void forward(Group& group, Admitted&& call, const net::Requesters& clients);
  using Forwarded = std::function<void(net::Reply&&)>;
  [[nodiscard]] Forwarded with_own_results(Group& group, net::RequestBody& request, Instant deadline, Forwarded then);

  // --- shard_admission.cc ---
  using Step = void (Shard::*)(Admitted&&, const roles::Caller&);
  void pass_check(Result<MachineRules::Check> check, Step next, Admitted&& call, const roles::Caller& caller);
  [[nodiscard]] MachineRules::Check wait_for_leader(Group* group);
  void await_leader(Admitted&& call, const roles::Caller& caller);
  void dispatch(Admitted&& call, const roles::Caller& caller);

  // --- shard_requests.cc ---
  void execute(Admitted&& call, const roles::Caller& caller);
  void open_allowed(const net::FetchSnapshot& asked, const node::Principal* sender,
                    snapshots::SnapshotSender::Found found);
  void on(Group& group, net::Query&& body, Instant deadline, Answer answer);
  void on(net::AwaitStatus&& body, Instant deadline, Answer answer);
  void on(net::GetStatus&& body, Instant deadline, Answer answer);
  void on(Group& group, net::ChangeMembers&& body, Instant deadline, Answer answer);
  void on(Group& group, net::TransferLeadership&& body, Instant deadline, Answer answer);
  void on(net::SaveSnapshot&& body, Instant deadline, Answer answer);
  void save_snapshot(const std::string& group, bool tidies, Answer answer);
  void on(Group& group, net::UpgradeGroup&& body, Instant deadline, Answer answer);
  void upgrade_program(Group& group, Instant deadline, Answer answer);
  void on(Group& group, net::QueryChanges&& body, Instant deadline, Answer answer);
  void on(Group& group, net::OpenSession&& body, Instant deadline, Answer answer);
  void on(Group& group, net::KeepAlive&& body, Instant deadline, Answer answer);
  void write(Group& group, net::Propose&& body, const Flow& flow, Instant deadline, Answer answer);
  void write(Group& group, net::SessionWrite&& body, const Flow& flow, Instant deadline, Answer answer);
  void write(Group& group, net::SessionWrites&& body, const Flow& flow, Instant deadline, Answer answer);
  void write(Group& group, net::CloseSession&& body, const Flow& flow, Instant deadline, Answer answer);
  void watch(Group& group, net::Watch&& body, session::WatchId id, Instant deadline, Answer answer);
  void propose(Group& group, const Flow& flow, const session::Entry& entry, const std::string& client, Instant deadline,
               Answer answer, Piece command = {}, bool is_admitted = false);
  [[nodiscard]] Group* member_for(const net::RequestBody& request);
  [[nodiscard]] node::Done reply_later(const Group& group, Answer answer);
  [[nodiscard]] Error not_here(const std::string& group);
  [[nodiscard]] net::Reply refusal(const std::string& group);
  [[nodiscard]] std::string next_of_left(const std::string& group);
  // The latest version that the host of this member supports. Empty: this host is not connected to it.
  [[nodiscard]] std::optional<raft::Version> version_of(const Group& group, const raft::Member& member) const;
  [[nodiscard]] std::optional<std::uint32_t> program_version_of(const Group& group, const raft::Member& member) const;

  ShardContext context_;
  const Options& options_ = context_.options;
  node::Loop& loop_ = context_.loop;
  MemberTable members_;
  Creations creations_{context_, members_};
  LogReclaimer reclaimer_{context_, members_};
  LeaderBalancer balancer_{context_, members_.running()};
  bool is_loading_ = true;
  // Members that have started, or whose leader or followers were lost or came back. In the same order on all hosts.
  std::set<directories::PeerKey> to_wake_;
  std::size_t woken_ = 0;  // members, in the current batch of wake_some()
  // When the sender was last told that its messages are not accepted, by group, sender and receiver.
  std::map<std::tuple<raft::GroupId, raft::NodeId, raft::NodeId>, Instant> turned_away_;
};

}  // namespace zraft::host
