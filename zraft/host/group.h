// SPDX-License-Identifier: Apache-2.0
//
// One member of one group on this host, with its state machine, transport, log and node. Destroying the object stops
// the member. Everything that it had acknowledged is on disk.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "zraft/host/host_memory.h"
#include "zraft/host/log_reads.h"
#include "zraft/host/machine_rules.h"
#include "zraft/host/member_condition.h"
#include "zraft/host/members/removal_probe.h"
#include "zraft/host/own_results.h"
#include "zraft/host/shard_context.h"
#include "zraft/host/status_changes.h"
#include "zraft/monitoring/leader_history.h"
#include "zraft/monitoring/member_load.h"
#include "zraft/node/node.h"
#include "zraft/node/write_queue.h"
#include "zraft/session/session_keeper.h"
#include "zraft/session/session_machine.h"
#include "zraft/session/state_comparison.h"

namespace zraft::host {

// For tests and the simulator: observes every group of a host. Calls must not change anything.
class Watcher {
 public:
  virtual ~Watcher() = default;
  virtual void on_event(const directories::CatalogueEntry& peer, const raft::Event& event) = 0;
  virtual void on_applied(const directories::CatalogueEntry& peer, const raft::Record& record,
                          const node::Outcome& outcome) = 0;
  // The member has installed this snapshot of another member.
  virtual void on_installed(const directories::CatalogueEntry& peer, const raft::SnapshotMeta& snapshot) {
    (void)peer, (void)snapshot;
  }
};

[[nodiscard]] net::SnapshotProgress fetching_of(const std::optional<snapshots::SnapshotFetcher::Progress>& progress);

// Sorted by peer. None of them lags.
[[nodiscard]] std::vector<GroupView::Member> members_of(const raft::Membership& membership);

class Group final : private node::Observer, private session::Watches::Sink {
 public:
  struct Parts {
    std::shared_ptr<session::SessionMachine> machine;  // a job that is still running keeps it alive
    std::unique_ptr<snapshots::PeerSnapshots> snapshots;
    std::unique_ptr<node::Transport> transport;
    std::unique_ptr<node::GroupLog> log;
    KeyFinder keys = {};  // of the state machine
  };

  struct Callbacks {
    std::function<void()> removed;              // this member was removed from the group
    std::function<void(const Error&)> stopped;  // the log or the state machine of this member has failed
    std::function<void()> view_may_differ;
  };

  Group(ShardContext& shard, directories::CatalogueEntry entry, Parts parts, const node::Node::Options& options,
        raft::Recovered recovered, Callbacks callbacks);
  ~Group() override;

  void receive(raft::Message message) { probe_ ? probe_->receive(message) : node_.receive(std::move(message)); }
  // Answers all requests and completes the log, because this object is about to be destroyed while its host lives.
  void end();
  // See Node::transfer().
  void transfer(std::optional<raft::NodeId> target, bool is_chosen, Instant deadline, node::Done done);
  // Asks the member to drop its log up to `index`. Returns false if it is unlikely to do that soon.
  [[nodiscard]] bool free_log(raft::Index index);

  [[nodiscard]] const directories::CatalogueEntry& entry() const { return entry_; }
  [[nodiscard]] node::Node& node() { return node_; }
  [[nodiscard]] const node::Node& node() const { return node_; }
  [[nodiscard]] node::WriteQueue& writes() { return writes_; }  // for those of clients
  [[nodiscard]] node::Transport& transport() { return *parts_.transport; }
  [[nodiscard]] snapshots::PeerSnapshots& snapshots() { return *parts_.snapshots; }
  [[nodiscard]] const snapshots::PeerSnapshots& snapshots() const { return *parts_.snapshots; }
  [[nodiscard]] const std::shared_ptr<session::SessionMachine>& shared_machine() const { return parts_.machine; }
  [[nodiscard]] KeyFinder keys() const { return parts_.keys; }
  [[nodiscard]] const node::StateMachine& machine() const { return parts_.machine->machine(); }
  [[nodiscard]] const session::SessionTable& sessions() const { return parts_.machine->table(); }
  [[nodiscard]] MachineRules& rules() const { return *rules_; }
  [[nodiscard]] session::SessionKeeper& keeper() { return keeper_; }
  [[nodiscard]] MemberMemory* memory() { return memory_.get(); }  // null: the host has no limit
  [[nodiscard]] const CountedLeader& counted_leader() const { return counted_leader_; }
  [[nodiscard]] OwnResults& own_results() { return own_results_; }
  [[nodiscard]] StatusChanges& status_changes() { return status_changes_; }
  // Returns the client to which an entry of the session layer is limited (session::Sent). It is empty before version 4
  // of the group: sessions then have no owners. Errors: loading (a new leader does not know the version yet).
  [[nodiscard]] Result<std::string> limit_of(std::string client) const;
  // Answers first, and then reports the changes. Errors: not_leader, and those of Watches::may_add() and Node::query().
  using Watched = MoveOnlyFunction<void(node::Reply)>;
  void watch(session::WatchId watch, net::Watch wanted, node::ReadMode mode, Instant deadline, Watched answer);
  void unwatch(session::WatchId watch) { watches_.remove(watch); }
  // Whether a read after `number` (net::ReadChoice::after) must ask the leader what to wait for.
  [[nodiscard]] bool needs_leader_for(raft::Index number) const;
  // Whether the reply to a forwarded write at `index` should wait until this member has applied it. As in etcd, the
  // writer can then read it here, also without a majority. A member that is known to lag delays nobody.
  [[nodiscard]] bool should_await(raft::Index index) const { return awaits_writes() && node_.core().applied() < index; }
  [[nodiscard]] bool awaits_writes() const { return rules_->usage().has_history && overdue_ <= node_.core().applied(); }
  // Makes awaits_writes() false until the member has applied this entry.
  void note_overdue(raft::Index index) { overdue_ = std::max(overdue_, index); }
  // Calls `then` when the entry is applied here, or after an election timeout, and well before the deadline.
  void await(raft::Index index, Instant deadline, MoveOnlyFunction<void()> then);
  // See net::QueryChanges.
  void query_changes(raft::Index after, Bytes query, Instant deadline, node::Done done);
  void read_log(std::uint64_t link, const net::ReadLog& wanted, Answer answer);
  [[nodiscard]] std::size_t watches() const { return watches_.size(); }
  [[nodiscard]] GroupView view() const;
  [[nodiscard]] net::PeerStatus status(Instant now) const;
  // Adds the lists that are only reported if the request names the group.
  void add_lists(net::PeerStatus& status, Instant now) const;
  // Adds the changes of the leader in the last minutes.
  void add_recent_changes(net::PeerStatus& status, Instant now) const;
  // See net::GetStatus::to_delete.
  void note_deletion(raft::NodeId member);
  [[nodiscard]] bool counts_on_deleted(const raft::Membership& wanted) const;
  [[nodiscard]] MemberCondition& condition() { return condition_; }
  // How the data of this member and of the leader differ, and what to do. Empty: no difference is known.
  [[nodiscard]] std::string difference() const;
  // "name@host:port" of a member; empty if there is no such member.
  [[nodiscard]] std::string peer_of(std::optional<raft::NodeId> id) const;
  // The same for clients, with the address at which its node answers now.
  [[nodiscard]] std::string hint_of(std::optional<raft::NodeId> id) const;
  // A connection and a member. Remembers a few of those for which the connection was found to come from the member's
  // host, as long as the members stay the same. Requires: the id of the connection is not 0.
  using Sender = std::pair<std::uint64_t, raft::NodeId>;
  [[nodiscard]] bool is_known_sender(Sender sender) const;
  void add_known_sender(Sender sender);
  void count_received(raft::NodeId from, std::size_t bytes);
  [[nodiscard]] monitoring::MemberLoad load() const;
  [[nodiscard]] std::optional<std::uint64_t> lag() const;  // see Host::read_lag()

 private:
  void on_event(const raft::Event& event) override;
  void on_applied(const node::AppliedEntries& entries) override;
  void on_effects(node::Effects& effects);
  void on_batch_applied(Duration took) override;
  void on_state_changed() override;
  void on_disk_short() override { condition_.on_disk_short(); }
  void on_answering(raft::Index first) override { rules_->on_answering(first); }
  void on_log_resized() override;
  void on_tick() override;
  void on_old_log(raft::NodeId member, const Error& why) override;
  [[nodiscard]] bool is_short_of_memory() const override { return memory_ != nullptr && memory_->is_log_full(); }
  void on_ended(const node::RequestTimes& times) override;
  void on_installed(const raft::SnapshotMeta& snapshot) override;
  void on_snapshot_failed(const Error& why, Duration again) override;
  void on_leader_changed() override;
  void on_removed() override { callbacks_.removed(); }
  void on_stopped(const Error& why) override;
  void on_changed(session::WatchId watch, const session::Changed& changed, bool is_last) override;
  void on_progress(session::WatchId watch, raft::Index index) override;
  void on_ended(session::WatchId watch, const Error& why) override;
  void add_watch(session::WatchId watch, session::Wanted wanted, const std::string& client, Instant deadline,
                 node::Reply reply, Watched answer);
  void add_watch(session::WatchId watch, session::Wanted wanted, node::Reply reply, Watched answer);

  void tell_watch(const WatchNotification& told) const { shard_.events.tell_watch(shard_.number, told); }
  void begin_leadership(raft::Term applied);
  void end_leadership();
  void tell_program_version();
  [[nodiscard]] std::string problem_of_data() const;
  void answer_waiting();
  void end_watches_of_former_rights();
  void on_members_may_differ();
  void follow_state();

  [[nodiscard]] const std::string& current_peer() const;

  ShardContext& shard_;
  directories::CatalogueEntry entry_;  // with the current address of the member
  std::string snapshot_fault_;    // why the state machine has refused the last snapshot
  Code failure_told_ = Code::ok;  // why a snapshot could not be saved
  Instant failure_quiet_until_;
  Watcher* const watcher_ = shard_.host.watcher;
  const Callbacks callbacks_;
  node::Loop& loop_ = shard_.loop;
  monitoring::LeaderHistory history_;
  std::array<Sender, 4> senders_{};  // newest first
  std::vector<std::pair<raft::NodeId, std::uint64_t>> received_;  // bytes, by member
  StatusChanges status_changes_{loop_};
  raft::Version told_version_ = 0;  // to those who wait for a change of the status
  Parts parts_;
  session::Watches watches_;
  node::Node node_;
  node::WriteQueue writes_{loop_, node_, shard_.options.memory ? &shard_.options.memory->waiting_writes : nullptr};
  CountedLeader counted_leader_{shard_, *this};
  OwnResults own_results_;
  std::size_t commands_ = 0;  // that the present batch has passed to the state machine
  session::SessionKeeper keeper_;
  session::StateComparison comparison_;
  const std::unique_ptr<MachineRules> rules_;
  MemberCondition condition_{{.shard = shard_, .entry = entry_, .node = node_, .rules = *rules_}};
  const std::unique_ptr<MemberMemory> memory_ =
      shard_.options.memory == nullptr ? nullptr
                                       : std::make_unique<MemberMemory>(shard_.options.memory, loop_, node_,
                                                                        *parts_.machine, rules_->usage(), watches_);
  std::unique_ptr<roles::RoleReader> role_reader_;  // null: this is not the group `_roles`
  std::unique_ptr<RemovalProbe> probe_;             // null: the node has not stopped
  std::unique_ptr<LogReads> log_reads_;             // null: there was none yet
  raft::Index asked_to_free_;
  std::map<raft::NodeId, Instant> to_delete_;  // until then
  bool leads_ = false;
  std::optional<raft::Term> told_term_;  // the program knows that this member leads in it
  std::optional<std::uint32_t> told_program_version_;
  std::vector<raft::NodeId> lagging_;  // at the last tick of this leader
  struct Waiting {
    Bytes query;
    Instant until;
    Instant deadline;
    node::Done done;
  };
  std::vector<Waiting> waiting_;  // for the next change
  std::uint64_t rights_version_ = rules_->rights_version();
  raft::Index changed_;           // index of the last change
  raft::Index overdue_;           // await() has waited for this entry in vain
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
