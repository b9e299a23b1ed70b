// SPDX-License-Identifier: Apache-2.0
//
// Reads the committed entries of all groups from outside, and passes them to a VolumeWriter. It polls the status of
// each node, which wakes no idle group, and reads a log only when it has grown. The nodes keep nothing for it. If they
// have dropped an entry that it lacks, it goes on after a gap.
//
// Span::until rests on a quorum: if the logs of a majority ended at the last entry that was read, or before it, nothing
// later was committed at that time. So a node that is cut off cannot make the archive seem current.
//
// The first read from a member begins one entry early, to compare that entry. If the group's log or the clock turns out
// to be set back, the history ends, and another one begins. Runs on the loop.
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
  // As of its node's last status.
  struct Member {
    std::string address;
    net::MemberRole role = {};
    raft::Index first;  // in its memory
    raft::Index commit;
    raft::Index last;
    raft::Index snapshot;
    Date asked;
  };

  Span span;               // `last` is the last entry that was read
  bool has_begun = false;  // false: it waits for a leader, to learn where to begin
  Date reached = {};       // when it got to `span.last`
  std::map<raft::NodeId, Member> members = {};
  raft::NodeId witness = {};  // a member that is known to have the entries that were read; 0: none
  raft::Membership membership = {};
  raft::Index membership_index = {};
  Date seen = {};            // when it last had a member that answered
  bool is_given_up = false;  // that was long ago
  Epochs epochs = {};
  std::uint64_t bytes_read = 0;
  std::uint64_t gaps = 0;
  std::string problem = {};  // of the last read; empty: none

  bool is_busy = false;     // it waits for its turn, for an answer, or after an error
  raft::NodeId asked = {};  // the member whose answer it waits for; 0: none
  Instant asked_at = {};
  std::uint32_t read_bytes = 0;
  std::map<raft::NodeId, Code> refusals = {};  // in this round of attempts
  int rounds_without_entries = 0;
  Date next_inquiry = {};  // whether it was destroyed
};

class LogFollower {
 public:
  struct Settings {
    std::vector<std::string> hosts;
    Duration poll_pause;
    net::Origin origin = net::Origin::outside;
  };

  // `past`: see read_past() in archiver.h. Requires: the references outlive this object.
  LogFollower(const Seams& seams, Settings settings, const Volume& past, VolumeWriter& writer, Random random);

  void read_more();  // call it when the writer has room again
  // Reads the log of a group again from after this index. Returns false while that is not possible.
  [[nodiscard]] bool rewind(raft::GroupId id, raft::Index after);
  // The archive lacks some entries up to `last`. Returns false if they are being read again.
  [[nodiscard]] bool note_loss(raft::GroupId id, raft::Index last);

  // By the id of their history.
  [[nodiscard]] const std::map<raft::GroupId, FollowedGroup>& groups() const { return groups_; }
  // Why the nodes that do not answer have failed, by address.
  [[nodiscard]] std::map<std::string, std::string> silent_nodes() const;
  [[nodiscard]] std::optional<Instant> heard_at() const { return heard_at_; }  // of any node; empty: never

 private:
  [[nodiscard]] raft::GroupId history_of(raft::GroupId group_id) const;
  void learn_node(const std::string& address);
  void poll(const std::string& address);
  [[nodiscard]] std::string problem_of(const std::string& address, const net::Reply& reply);
  void on_status(const std::string& address, Date asked, const net::Reply& reply);
  void take_row(const std::string& address, Date asked, const net::PeerStatus& row);
  void look_for_end(FollowedGroup& group, const std::string& address);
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
  std::map<std::string, std::string> nodes_;  // by address: why the last poll has failed; empty: it has not
  std::optional<Instant> heard_at_;
  std::map<raft::GroupId, FollowedGroup> groups_;
  std::set<raft::GroupId> ended_;                       // histories. If their group returns, it may have another log
  std::deque<raft::GroupId> waiting_;                   // for their turn to read
  std::map<std::string, std::size_t> bytes_in_flight_;  // by address
  node::Lifetime lifetime_;
};

}  // namespace zraft::archive
