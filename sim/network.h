// SPDX-License-Identifier: Apache-2.0
//
// The simulated network. A Fabric connects all processes of a world. Each process accesses it through its own
// SimNetwork.
// Links behave like TCP connections. Requests, replies, hellos and snapshots arrive in order, or the link breaks. A
// blocked path delays them until it heals or the link times out. A link may be half-open: one side is dead, and the
// other learns of it only when it sends.
// Frames of the kinds `peer` and `beat` get weaker guarantees, as the seam allows: they may be lost, duplicated or
// reordered, and old ones may be replayed, even from an earlier run of the sender. They never overtake an earlier frame
// of another kind on the same link (such as the hello). A corrupt frame breaks its link, as the framing would.
// Laws: no frame is delivered to a process that has ended, or on a link that its owner destroyed.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "sim/partitions.h"
#include "sim/uplinks.h"
#include "sim/world.h"
#include "zraft/node/loop.h"
#include "zraft/node/network.h"

namespace zraft::sim {

// Probabilities are in parts per million. The defaults describe a reliable network.
struct NetworkSettings {
  Duration delay_min = Duration::microseconds(50);
  Duration delay_mean = Duration::microseconds(100);  // added to delay_min
  std::uint64_t tail_ppm = 0;                         // delays that are multiplied by tail_factor
  std::int64_t tail_factor = 30;
  std::int64_t ns_per_byte = 1;
  // These two do not hold for a process inside a host (Fabric::put_inside).
  Duration distance = {};                    // added to each delay
  std::int64_t uplink_bytes_per_second = 0;  // see uplinks.h; 0: no limit. Only for frames that arrive in order
  bool peer_frames_in_order = false;  // in order and without loss, as on plain TCP
  // For each peer frame:
  std::uint64_t loss_ppm = 0;
  std::uint64_t duplicate_ppm = 0;
  std::uint64_t late_ppm = 0;  // delivered up to late_max too late
  Duration late_max = Duration::seconds(1);
  std::uint64_t replay_ppm = 0;  // an old frame between the same two hosts is delivered as well
  // For each frame:
  std::uint64_t corrupt_ppm = 0;
  std::uint64_t reset_ppm = 0;
  std::uint64_t half_open_ppm = 0;  // share of resets that only one side notices
  // For each attempt to connect:
  std::uint64_t refuse_ppm = 0;
  Duration give_up_after = Duration::seconds(10);  // timeout of a blocked path
  std::size_t kernel_buffer = 64 << 10;            // bytes in flight that queued_bytes() does not count
};

// Numbers of events, for the report, and to verify that the faults really occurred (I52).
struct NetworkCounts {
  std::uint64_t frames = 0;
  std::uint64_t lost = 0;
  std::uint64_t blocked = 0;
  std::uint64_t repeated = 0;
  std::uint64_t late = 0;
  std::uint64_t replayed = 0;
  std::uint64_t corrupted = 0;
  std::uint64_t resets = 0;
  std::uint64_t half_open = 0;
  std::uint64_t refused = 0;
  std::uint64_t gave_up = 0;
};

class SimLink;

// Each host has a second name: "also-n1:1" is the same address as "n1:1".
inline constexpr std::string_view second_name = "also-";
// True if this peer, "name@host:port", is at this address, under whichever name.
[[nodiscard]] bool is_at(std::string_view peer, std::string_view address);

class Fabric {
 public:
  Fabric(World& world, NetworkSettings settings) : world_(world), random_(world.fork()), settings_(settings) {
    set_settings(settings);
  }

  void set_settings(const NetworkSettings& settings) {
    settings_ = settings;
    uplinks_.set_rate(settings.uplink_bytes_per_second);
  }
  // This host stands for a part of another one, such as its front end.
  void put_inside(HostId host) { inside_.insert(host); }
  // Replaces the settings by `good` and ends all partitions. Peer frames in flight are dropped, because a late one
  // could delay an election. A link whose queued frames would take longer than the new timeout is reset. A process that
  // waits for the timeout of a dead link is notified soon. As with TCP, it would otherwise wait for the full timeout,
  // although its peer is back.
  void heal(const NetworkSettings& good);
  [[nodiscard]] const NetworkCounts& counts() const { return counts_; }

  // Called with each peer frame when it is sent, before any fault affects it. It must not change anything.
  using Tap = std::function<void(Process from, const SharedBytes& body)>;
  void set_tap(Tap tap) { tap_ = std::move(tap); }

  // Blocks exactly these paths.
  void set_blocked(const std::vector<Blocked>& blocked);
  [[nodiscard]] bool is_blocked(HostId from, HostId to) const { return blocked_.contains({from, to}); }

  // Two machines have exchanged their IP addresses, and DNS does not know yet: a new link to the name of one reaches
  // the other. Links that exist when the names follow stay as they are.
  void swap_names(const std::string& one, const std::string& other) { stale_names_ = {{one, other}, {other, one}}; }
  void correct_names() { stale_names_.clear(); }

  // The identity that this machine proves on its links, as with TLS. Without a call, it proves none.
  void set_principal(HostId host, node::Principal principal) { principals_[host] = std::move(principal); }

  // Breaks a random link, if there is one.
  void reset_one();
  // To be called when a process has ended. Its links break. The other side is notified if the process was killed, but
  // not if its machine lost power.
  void on_end(Process process, Ending ending);
  [[nodiscard]] std::size_t links() const { return wires_.size(); }
  // The number of connection attempts to this address.
  [[nodiscard]] std::uint64_t times_dialled(const std::string& address) const {
    const auto found = dialled_.find(address);
    return found == dialled_.end() ? 0 : found->second;
  }

  // --- the calls of the seam, for SimNetwork and its links ---
  using WireId = std::uint64_t;
  using Accept = std::function<void(std::unique_ptr<node::Link>)>;
  void power_on(HostId host) { without_power_.erase(host); }
  Result<> listen(Process process, const std::string& address, Accept accept);
  void stop_listening(Process process, const std::string& address);
  WireId connect(Process process, const std::string& address, SimLink* link);
  void send(WireId id, std::size_t side, node::FrameKind kind, const Pieces& body);
  void destroy(WireId id, std::size_t side, Process process);
  [[nodiscard]] std::size_t queued(WireId id, std::size_t side) const;
  [[nodiscard]] std::uint64_t progress(WireId id) const {
    return uplinks_.progress(flow_of(id, 0)) + uplinks_.progress(flow_of(id, 1));
  }
  [[nodiscard]] const node::Principal* principal_at(WireId id, std::size_t side) const;
  void post(Process process, node::Task task) { world_.after({}, process, EventKind::frame, 0, std::move(task)); }
  [[nodiscard]] bool is_alive(Process process) const { return world_.is_alive(process); }

 private:
  struct Frame {
    node::FrameKind kind = node::FrameKind::hello;
    SharedBytes body;  // null: end of stream
  };
  struct End {
    Process process;
    SimLink* link = nullptr;  // null: not connected yet, or destroyed
    bool is_told = false;     // it was notified that the wire is dead
    EventId telling;          // the event that will notify it
    // Frames that this end sent and the other has not received:
    Instant in_order_until;  // a lower bound for the delivery time of later frames
    Instant line_free_at;
    std::deque<Frame> stalled;  // frames that wait for the path or for the link to open
    std::size_t queued = 0;
    bool will_hear_of_sending = false;
  };
  struct Wire {
    std::array<End, 2> ends;
    bool is_open = false;
    bool is_dead = false;
  };
  struct Listening {
    Process process;
    Accept accept;
  };

  void try_connect(WireId id, const std::string& address, int attempt);
  void accept(WireId id, const std::string& address);
  void open(WireId id);
  void dispatch(WireId id, std::size_t side, Frame frame);
  void send_in_order(WireId id, std::size_t side, Frame frame);
  void travel(WireId id, std::size_t side, Frame frame);
  void send_peer(WireId id, std::size_t side, Frame frame);
  void remember(const End& from, const End& to, const Frame& frame);
  void deliver_at(Instant when, WireId id, std::size_t side, Frame frame, bool is_counted);
  void count_off(WireId id, std::size_t side, const Frame& frame);
  void arrive(WireId id, std::size_t side, const Frame& frame);
  void flush(WireId id, std::size_t side);
  void watch_stall(WireId id, std::size_t side);
  void break_wire(WireId id, const std::string& why);
  void tell(WireId id, std::size_t side, Duration delay, Error why);
  void drop_if_over(WireId id);
  [[nodiscard]] Wire* find(WireId id);
  [[nodiscard]] std::vector<WireId> all_wires() const;
  [[nodiscard]] static Uplinks::Flow flow_of(WireId id, std::size_t side) { return id * 2 + side; }
  [[nodiscard]] bool is_far(const Wire& wire) const;
  [[nodiscard]] Duration distance_of(const Wire& wire) const { return is_far(wire) ? settings_.distance : Duration{}; }
  [[nodiscard]] Duration draw_delay();
  [[nodiscard]] bool is_path_blocked(const Wire& wire, std::size_t side) const;

  World& world_;
  Random random_;
  NetworkSettings settings_;
  Uplinks uplinks_{world_};
  std::set<HostId> inside_;
  NetworkCounts counts_;
  Tap tap_;
  std::set<Blocked> blocked_;
  std::map<WireId, std::unique_ptr<Wire>> wires_;
  std::vector<Wire*> by_id_ = {nullptr};  // the same, for each frame; null: it is gone
  std::uint64_t era_ = 0;
  std::map<std::string, Listening> listening_;
  std::map<std::string, std::uint64_t> dialled_;
  std::map<std::string, std::string> stale_names_;  // the machine that each leads to
  std::set<HostId> without_power_;
  std::map<HostId, node::Principal> principals_;
  std::map<std::pair<HostId, HostId>, std::vector<Frame>> old_frames_;
};

// One process's access to the fabric.
class SimNetwork : public node::Network {
 public:
  // `name` is the host part of all addresses that this process may listen on.
  SimNetwork(Fabric& fabric, Process process, std::string name);

  Result<std::unique_ptr<node::Listener>> listen(const std::string& address,
                                                 std::function<void(std::unique_ptr<node::Link>)> accept) override;
  std::unique_ptr<node::Link> connect(const std::string& address, node::LinkHandler* handler) override;

 private:
  Fabric& fabric_;
  Process process_;
  std::string name_;
};

}  // namespace zraft::sim
