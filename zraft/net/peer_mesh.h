// SPDX-License-Identifier: Apache-2.0
//
// The connections from this host to the other hosts, shared by all its groups: one link to each address of a member.
// Messages of this host use the links that it opened; messages of other hosts arrive over the links that they
// opened, which `Host` manages. A broken link is retried after a pause that grows to one second, with jitter.
//
// A link has two connections, its *lanes*, which are dialled together, and closed together if one fails. One carries
// entries and most requests that members forward to their leaders (forwarder.h). The other carries all other messages,
// so that nothing large delays a heartbeat, a vote, an acknowledgement or the renewal of a lease. While the lane for
// entries is behind, further entries wait before it, and their groups take turns.
//
// A link that reaches another node than that of its members counts as broken. So its address is resolved again, until
// DNS has followed a node that got another IP address.
//
// Each host sends a beat over all its lanes at regular intervals, independent of the number of groups.
//
// The kernel closes the connections of a process that ends, and refuses new ones. So a process is *gone* if the link to
// it has broken, an attempt to connect again has failed, and it has closed all its connections to this host. A reset of
// one connection, or a proxy that restarts in front of the process, meets only some of these conditions. A proxy
// for both directions meets all while it is down.
//
// A host can answer that a message was for a member that does not run there. This is reported only the second time,
// because it is normal while a group is being created. The answer that a group was continued is reported at once.
//
// Invariants: a link exists exactly as long as the membership of some transport contains its address. Messages are
// queued only while a link is open or connecting; Raft repeats the important ones. The queues have limits in
// bytes, each and together; further messages are dropped and counted (W-48).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "zraft/base/random.h"
#include "zraft/net/forwarder.h"
#include "zraft/net/wire.h"
#include "zraft/node/loop.h"
#include "zraft/node/network.h"
#include "zraft/node/transport.h"

namespace zraft::net {

struct MeshSettings {
  std::string name;          // name of this host, for the hello
  std::string address;       // address of this host, for the hello; empty: unknown
  std::string bulk_address;  // address for fetching snapshots, for the hello; empty: same as `address`
  std::string cluster;       // name of the cluster, for the hello; empty: any
  Duration pause_min = Duration::milliseconds(20);
  Duration pause_max = Duration::seconds(1);
  std::size_t queue_bytes_max = std::size_t{64} << 20;        // for each lane
  std::size_t all_queues_bytes_max = std::size_t{256} << 20;  // for all links together
  std::size_t frame_bytes_max = std::size_t{64} << 20;
  std::uint64_t run = 0;  // random number of this process, for the hello and the beats
  // A host that has sent no beat for this long is considered lost.
  Duration lost_after = Duration::milliseconds(300);
  std::uint16_t version = wire_version;  // the latest that this host supports, for the hello
  std::uint32_t program_version = 0;     // the same of its program, for the beats
};

// For the log: a link works again, or has failed for a new reason. Repeated failures are not reported.
struct LinkEvent {
  std::string address;
  bool is_up = false;
  Error why;  // if !is_up
};

// A host does not run the member to which a message was sent.
struct TurnedAwayEvent {
  std::string address;  // of the other host
  raft::GroupId group;
  raft::NodeId from;  // the member here
  raft::NodeId to;    // the member there
  std::string why;
  bool was_continued = false;  // see TurnedAway
};

struct LinkStatus {
  std::string address;
  bool is_up = false;  // connected, and both sides support a common version
  std::uint64_t sent = 0;
  std::uint64_t dropped = 0;   // messages and beats dropped, because the link was down or its queue was full
  std::uint64_t attempts = 0;  // attempts to connect
  std::size_t queued_bytes = 0;
  std::uint64_t sent_bytes = 0;  // of the messages
};

class PeerMesh {
 public:
  using Deliver = std::function<void(raft::Message)>;
  using MemberKey = std::pair<raft::GroupId, raft::NodeId>;

  // `on_gone` is called with each member here that has a link to a process that is gone now.
  PeerMesh(node::Loop& loop, node::Network& network, MeshSettings settings, Random random,
           std::function<void(const LinkEvent&)> on_event = nullptr,
           std::function<void(const TurnedAwayEvent&)> on_turned_away = nullptr,
           std::function<void(MemberKey)> on_gone = nullptr);
  ~PeerMesh();
  PeerMesh(const PeerMesh&) = delete;
  PeerMesh& operator=(const PeerMesh&) = delete;

  // Creates the transport of the member `self` of a group. `deliver` receives messages from members of the group
  // that run in the same process. It runs on the loop, never inside a send. Requires: a member has only one
  // transport at a time; the mesh outlives it.
  std::unique_ptr<node::Transport> transport_for(raft::GroupId group, raft::NodeId self, Deliver deliver);

  // Call when the host with this address has connected to this one. If the link to it waits for its next attempt,
  // the attempt starts now.
  // If no link has this address, the same holds for those that should lead to the node `name`.
  void heard_at(const std::string& address, const std::string& name = {});

  // Call at regular intervals, several times in `lost_after`. Sends a beat to all other hosts and checks theirs.
  // Returns the members in this process (group and id) that have a link to a host that was lost, came back or was
  // restarted since the last call. They must be woken. `room`, `leaders`: see Beat.
  [[nodiscard]] std::vector<MemberKey> beat(std::optional<node::Room> room = {},
                                            std::optional<std::uint32_t> leaders = {});
  // Call when a beat of another host has arrived.
  void heard_beat(const Beat& beat);
  // Call when the process `run` has opened its first connection to this host, or has closed its last one.
  void set_connected(std::uint64_t run, bool is_connected);

  // True if the link to the host of `other` has broken less than `lost_after` ago, and is not up again. Requires:
  // `from` has a transport.
  [[nodiscard]] bool has_just_lost(MemberKey from, raft::NodeId other) const;
  // Whether the link to the host of `leader` is up. Requires: `from` has a transport.
  [[nodiscard]] bool can_forward(MemberKey from, raft::NodeId leader) const;
  // Sends a request to the host of `leader`. It ends with timeout_unknown_outcome if the link breaks, if the member
  // follows another leader, or if it stops. Requires: can_forward().
  void forward(MemberKey from, raft::NodeId leader, Forwarder::Lane lane, Request&& request, Forwarder::Answer answer,
               Forwarder::Confirm confirm = nullptr);

  // The latest version that the host with this address supports. Empty: no link to it is up.
  [[nodiscard]] std::optional<std::uint16_t> version_at(const std::string& address) const;
  // The same of its program. Also empty before its first beat.
  [[nodiscard]] std::optional<std::uint32_t> program_version_at(const std::string& address) const;
  // How many groups the other hosts lead, by their addresses. Only of those that are alive, and balance their leaders.
  [[nodiscard]] std::map<std::string, std::uint32_t> leader_counts() const;

  [[nodiscard]] std::vector<LinkStatus> links() const;

 private:
  class HostLink;
  class GroupTransport;
  struct Route;

  [[nodiscard]] Route use(raft::NodeId member, const PeerName& peer);
  void unuse(const Route& route);
  [[nodiscard]] std::size_t queued_bytes() const;
  [[nodiscard]] std::vector<MemberKey> users_of(const std::vector<const HostLink*>& links) const;
  [[nodiscard]] bool may_campaign();
  [[nodiscard]] GroupTransport* find(MemberKey member) const;
  void deliver(MemberKey to, raft::Message message);

  node::Loop& loop_;
  node::Network& network_;
  const MeshSettings settings_;
  Random random_;
  const std::function<void(const LinkEvent&)> on_event_;
  const std::function<void(const TurnedAwayEvent&)> on_turned_away_;
  const std::function<void(MemberKey)> on_gone_;
  struct LastBeat {
    Instant when;
    std::uint64_t number = 0;
    std::optional<node::Room> room;
    std::uint32_t program_version = 0;
    std::uint32_t leaders = 0;
  };
  std::uint64_t beats_ = 0;
  Forwarder::Sender last_sender_ = 0;
  std::map<std::uint64_t, LastBeat> heard_;  // by `run`, the number of the sending process
  std::size_t paused_ = 0;  // links that wait for their next attempt
  Instant reviewed_;        // when beat() was last called
  Instant swept_;           // when it last dropped the routes that nobody uses
  bool was_late_ = false;   // then: it did not check the other hosts, because its own loop was late
  struct Campaigns {
    Instant since;
    std::size_t begun = 0;  // since then
    bool is_full = false;   // no more until a timer resets this
  } campaigns_;
  std::map<std::string, std::unique_ptr<HostLink>> links_;
  using Neighbours = std::vector<GroupTransport*>;  // the members of one group in this process, by id
  std::map<raft::GroupId, Neighbours> transports_;
  std::size_t further_members_ = 0;  // transports besides the first of their group; usually there are none
  node::Lifetime lifetime_;
};

}  // namespace zraft::net
