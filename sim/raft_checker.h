// SPDX-License-Identifier: Apache-2.0
//
// Checks the laws of a whole cluster after every event. The checker observes all members at once, and remembers
// everything across crashes. The numbers are those of docs/testing.md:
//   I1  at most one leader in a term          I2  one vote in a term, also after a restart
//   I3  only durable state is acknowledged    I4  indexes and terms never decrease
//   I5  log matching                          I6  a committed entry never changes
//   I7  a committed entry is durable on a quorum
//   I8  a leader commits only by an entry of its own term
//   I9  a member never cuts off committed entries, and a leader never cuts its log
//   I10 log start <= snapshot <= applied <= commit <= last index
//   I13 every state machine gets the same entries
//   I14 snapshots at the same index have the same state
//   I15 one membership change at a time       I16 it goes through both majorities
//   I17 the newest membership in the log is in force
//   I18 a snapshot contains the membership that was committed at its index
//   I19 no membership change before the leader has committed an entry of its own term
//   I20 only voters count, and a removed member never returns
//   I22 no later leader commits during a lease
//   I23 a leader without contact to a majority sends nothing
//   I24 a leadership transfer ends in time    I28 an acknowledged write stays committed
//   I41 no corrupt entry is applied           I42 recovery finds everything that was durable
//   I43 a member that lost entries neither votes nor leads
//   I46 entries leave the log only when a snapshot covers them
//   I90 no empty disk gets the id of an earlier member
// I21 (a joint membership does not last) is checked for the whole cluster at the end.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "sim/by_index.h"
#include "zraft/raft/core.h"

namespace zraft::sim {

class RaftChecker {
 public:
  // If `is_durable` is false, members may lose acknowledged state (log_sync_mode dirty), and I3, I7 and I42 are not
  // checked.
  explicit RaftChecker(bool is_durable) : is_durable_(is_durable) {}

  // The time of an observation, on the member's clock. `is_timely`: the member is never paused, so its deadlines are
  // checked.
  struct Moment {
    Instant now;
    bool is_timely = false;
  };

  // The member was started or restarted, and has read its log.
  void on_start(raft::NodeId member, const raft::Core& core);
  // The disk of a stopped member lost entries that were durable. Until the member has them again, it still counts for
  // the commits that it acknowledged, and it may neither vote nor lead (I43).
  void on_lost_entries(raft::NodeId member);
  // The member does not run, because its log has a gap. It may start again as if it had lost entries.
  void on_gap(raft::NodeId id);
  // To be called after each event of the member.
  void on_step(raft::NodeId member, const raft::Core& core, const Moment& moment);
  // The member has lost all that it had, so its id must never start again. Its votes still count.
  void on_lost_disk(raft::NodeId id);
  [[nodiscard]] bool has_had_vote() const { return !given_.empty(); }
  // A member votes for another one or for itself. The vote is sent later, when it is durable.
  void on_vote(raft::NodeId voter, raft::Term term, raft::NodeId candidate) { given_[{voter, term}] = candidate; }
  // A member sends a message, whether or not it arrives.
  void on_sent(const raft::Message& message, const raft::Core& core, const Moment& moment);
  // For state machines on disk, which may keep an entry that a crash hides from on_applied(): announces each committed
  // entry, in order, before any member applies it.
  void on_committed(const raft::Record& record);
  void on_applied(raft::NodeId member, const raft::Record& record);
  // A snapshot has replaced the state of the member's state machine.
  void on_installed(raft::NodeId member, const raft::SnapshotMeta& snapshot);
  // A member has a durable snapshot. `checksum` covers its state.
  void on_snapshot(raft::NodeId member, const raft::SnapshotMeta& snapshot, std::uint32_t checksum);
  // The member itself reports that its state differs from the leader's.
  void on_difference(raft::NodeId member, const std::string& what) {
    broken("I13: member " + std::to_string(member.value) + " reports: " + what);
  }
  // A client received an acknowledgement that its command is in the log at `index`.
  void on_acknowledged(std::uint64_t index, std::uint32_t command_checksum);

  [[nodiscard]] std::uint64_t commit() const { return committed_.last().value; }
  // The log of a restored group begins after a larger index than 0.
  [[nodiscard]] raft::Index begins_after() const { return committed_.base(); }
  // The hash of everything that a member has applied since its start, in order.
  [[nodiscard]] std::uint64_t applied_hash(raft::NodeId member) const;
  [[nodiscard]] std::uint64_t terms_led() const { return leaders_.size(); }
  [[nodiscard]] std::uint64_t memberships() const { return memberships_; }
  [[nodiscard]] std::uint64_t truncations() const { return truncations_; }
  [[nodiscard]] std::uint64_t snapshots() const { return snapshots_.size(); }
  [[nodiscard]] std::uint64_t installs() const { return installs_; }

  // Descriptions of all laws that were broken since the last call.
  [[nodiscard]] std::vector<std::string> take_broken() { return std::exchange(broken_, {}); }

 private:
  struct Entry {
    raft::Term term;
    std::uint32_t checksum = 0;
    friend bool operator==(const Entry&, const Entry&) = default;
  };
  struct Member {
    ByIndex<Entry> log;  // the part covered by a snapshot is as it was committed
    raft::Index base;    // the last index that the log itself no longer contains
    raft::Index durable;
    raft::Index commit;
    raft::Index applied;
    raft::Term term;
    raft::Term said;  // the newest term in any message that it sent
    bool is_wiped = false;
    bool has_gap = false;
    bool is_leader = false;
    std::vector<raft::Index> memberships;  // their indexes in `log`
    raft::Membership in_force;             // at the last check
    Instant in_force_since;
    raft::Index fed;  // the last applied index since its start
    std::uint64_t fed_hash = 0;
    std::optional<ByIndex<Entry>> lost;  // the log that was durable before the disk lost part of it
  };

  void begin(const raft::SnapshotMeta& base);
  void check_new_membership(raft::NodeId id, const Member& member, const raft::Core& core, raft::Index index);
  void check_memberships(raft::NodeId id, const Member& member, const raft::Core& core);
  void check_election(raft::NodeId id, const raft::Core& core);
  void check_clock(raft::NodeId id, const raft::Core& core, const Moment& moment);
  void follow_members(raft::Index index, const raft::Core& core);
  void follow_base(raft::NodeId id, Member& member, const raft::Core& core);
  // Removes the last entry of the copied log.
  void cut_one(raft::NodeId id, Member& member);
  // Returns true if entries were cut off.
  bool follow_log(raft::NodeId id, Member& member, const raft::Core& core);
  void check_recovery(raft::NodeId id, const Member& before, const raft::Core& core);
  void check_leader(raft::NodeId id, const Member& member, const raft::Core& core);
  void check_completeness(raft::NodeId id, const Member& member);
  void check_commit(raft::NodeId id, const Member& member, const raft::Core& core);
  void check_quorum(raft::Index index, const Member& member, const raft::Core& core);
  void check_matching(raft::NodeId id, const Member& member, raft::Index index);
  void vote(raft::NodeId voter, raft::Term term, raft::NodeId candidate);
  void broken(const std::string& law) { broken_.push_back(law); }

  const bool is_durable_;
  std::map<raft::NodeId, Member> members_;
  std::map<raft::Term, raft::NodeId> leaders_;
  std::map<std::pair<raft::NodeId, raft::Term>, raft::NodeId> votes_;  // sent votes
  // By index and term: the checksum of the entry, and the term of the entry before it. Both are the same in every log.
  std::map<std::pair<raft::Index, raft::Term>, std::pair<std::uint32_t, raft::Term>> entries_;
  ByIndex<Entry> committed_;
  // By entry: the term of the member that was first seen to have committed it; never decreases.
  ByIndex<raft::Term> committed_in_;
  // Hash of all entries up to each index, as first applied by any member.
  ByIndex<std::uint64_t> fed_hash_;
  std::map<std::pair<raft::NodeId, raft::Term>, raft::NodeId> given_;  // votes that were cast, sent or not
  std::set<std::pair<raft::NodeId, raft::Term>> abstentions_;          // votes refused for a loss of entries
  std::set<raft::NodeId> present_;                                     // members in the newest committed membership
  std::set<raft::NodeId> gone_;                                        // members of earlier committed memberships
  std::map<raft::Index, raft::Membership> committed_memberships_;
  std::map<raft::Index, std::uint32_t> snapshots_;  // by index: the checksum of the first snapshot seen there
  std::uint64_t installs_ = 0;
  std::uint64_t memberships_ = 0;  // number of committed memberships
  std::uint64_t truncations_ = 0;
  std::vector<std::string> broken_;
};

}  // namespace zraft::sim
