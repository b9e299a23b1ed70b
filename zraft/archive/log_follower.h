// SPDX-License-Identifier: Apache-2.0
//
// Reads the committed entries of all groups as a client, and passes them to a VolumeWriter. It is not a Raft follower.
// It polls the status of each node, which wakes no idle group, and reads a log only when it has grown. The nodes retain
// no entries for it: if they have compacted an entry that it has not read, the archive continues after a gap.
//
// Span::until needs a quorum: if the logs of a majority ended at or before the last entry that was read, nothing later
// was committed at that time. So a partitioned node cannot make the archive seem up to date.
//
// The first read from a member begins one entry early, to check that the member has the same log. If the group's log or
// the clock turns out to be set back, the history (see Span) ends, and a new one begins. Runs on the loop.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "zraft/archive/epochs.h"
#include "zraft/archive/volume_writer.h"
#include "zraft/client/async_client.h"

namespace zraft::archive {

struct FollowedGroup {
  // A member, as its node's last status has reported it.
  struct Member {
    std::string address;
    net::MemberRole role = {};
    raft::Index first;  // the oldest entry that the member has in memory
    raft::Index commit;
    raft::Index last;
    raft::Index snapshot;
    Date asked;
  };

  Span span;                  // `last` is the last entry that was read
  bool has_begun = false;     // false until a leader is known, and with it the index at which to begin
  Date reached = {};          // when the archiver's reads reached the entry `span.last`
  raft::Index archived = {};  // the highest index that any archiver had stored at `archived_at`
  Date archived_at = {};
  std::map<raft::NodeId, Member> members = {};
  raft::NodeId witness = {};  // a member that is known to have the entries that were read; 0 if there is none
  raft::Membership membership = {};
  raft::Index membership_index = {};
  Date seen = {};  // when a member of the group last answered
  // True if no member has answered for a day. The archiver's report of its lag then leaves the group out.
  bool is_given_up = false;
  Epochs epochs = {};
  std::uint64_t bytes_read = 0;
  std::uint64_t gaps = 0;
  std::string problem = {};  // error of the last read; empty if it succeeded

  bool is_busy = false;     // a read is queued, in flight, or waiting for a retry
  raft::NodeId asked = {};  // the member to which a read is in flight; 0 if there is none
  Instant asked_at = {};
  std::uint32_t read_bytes = 0;
  std::map<raft::NodeId, Code> refusals = {};  // the error of each member that has failed in this round of reads
  int rounds_without_entries = 0;
  Date next_inquiry = {};  // when to ask the nodes again whether the group was destroyed
};

class LogFollower {
 public:
  struct Settings {
    std::vector<std::string> hosts;
    Duration poll_pause;
    net::Origin origin = net::Origin::outside;
  };

  // `past`: the merged earlier volumes, from read_past(). Requires: the references outlive this object.
  LogFollower(const Seams& seams, Settings settings, const Volume& past, VolumeWriter& writer, Random random);

  void read_more();  // starts queued reads; call it when VolumeWriter::has_room() is true again
  // Reads the group's log again, beginning after the index `after`. Returns false if the group is unknown or a read is
  // under way.
  [[nodiscard]] bool rewind(raft::GroupId id, raft::Index after);
  // Records that the archive has lost some entries up to `last`, so the group needs a new full backup. Returns false if
  // the group is unknown, or if these entries are being read again anyway.
  [[nodiscard]] bool note_loss(raft::GroupId id, raft::Index last);
  // Records that some archiver has stored entries up to `last`. If the group turns out to lack them, they are from a
  // copy of the group, and a new history begins.
  void note_archived(raft::GroupId id, raft::Index last);

  // Returns true if the Span::id belongs to this cluster: a node reports the group, or the archiver replaced the id
  // after a jump of the wall clock.
  [[nodiscard]] bool owns(raft::GroupId id) const;
  // The groups that are being read, by their current Span::id.
  [[nodiscard]] const std::map<raft::GroupId, FollowedGroup>& groups() const { return groups_; }
  // Returns the error text for each node whose last poll has failed, by address.
  [[nodiscard]] std::map<std::string, std::string> silent_nodes() const;
  // When any node last answered a poll; nullopt if none has yet.
  [[nodiscard]] std::optional<Instant> heard_at() const { return heard_at_; }

 private:
  [[nodiscard]] raft::GroupId history_of(raft::GroupId group_id) const;
  void learn_node(const std::string& address);
  void poll(const std::string& address);
  [[nodiscard]] std::string problem_of(const std::string& address, const net::Reply& reply);
  void on_status(const std::string& address, Date asked, const net::Reply& reply);
  void take_row(const std::string& address, Date asked, const net::PeerStatus& row);
  void check_for_end(FollowedGroup& group, const std::string& address);
  void end(raft::GroupId id, const std::string& why);
  void begin_next_history(raft::GroupId id, raft::Index index, const std::string& why);
  void advance(FollowedGroup& group);
  void read(FollowedGroup& group);
  void on_read(FollowedGroup& group, raft::NodeId from, const net::ReadLog& wanted, net::Reply reply, Date sent);
  [[nodiscard]] Result<> take_entries(FollowedGroup& group, raft::Index after, net::Data read, Date sent);
  void end_round(FollowedGroup& group);
  void begin_at(FollowedGroup& group, raft::Index index);

  const Seams& seams_;
  const Settings settings_;
  VolumeWriter& writer_;
  client::AsyncClient client_;
  std::map<std::string, std::string> nodes_;  // the error of each node's last poll, by address; empty on success
  std::optional<Instant> heard_at_;
  std::map<raft::GroupId, FollowedGroup> groups_;
  // The Span::id values that are closed to new entries. If such a group reappears, it is archived under a new id,
  // because its log may be different.
  std::set<raft::GroupId> ended_;
  std::set<raft::GroupId> with_wrong_dates_;  // see Span::has_wrong_dates()
  std::deque<raft::GroupId> waiting_;         // the keys in `groups_` whose next read is queued
  // The sum of the size limits of all reads in flight, by the address of the node.
  std::map<std::string, std::size_t> bytes_in_flight_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::archive
