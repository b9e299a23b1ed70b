// SPDX-License-Identifier: Apache-2.0
//
// The bandwidth of the simulated network. The connections of a machine share its one uplink and take turns packet by
// packet, as TCP connections do on average. So a frame waits for all earlier frames of its own connection, but only
// briefly for frames of other connections.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>

#include "sim/world.h"

namespace zraft::sim {

class Uplinks {
 public:
  using Flow = std::uint64_t;  // one direction of a connection

  explicit Uplinks(World& world) : world_(world) {}

  // Sets the bandwidth of each uplink, also for frames that are already queued. 0 means no limit.
  void set_rate(std::int64_t bytes_per_second) { rate_ = bytes_per_second; }
  // Calls `sent` when the last byte has left the machine.
  void send(HostId machine, Flow flow, std::size_t size, node::Task sent);
  [[nodiscard]] bool has_frames(Flow flow) const { return frames_.contains(flow); }
  // Returns how many bytes `flow` has sent so far. Counts only frames of at least node::long_queue_bytes, as
  // node::Link::progress() does.
  [[nodiscard]] std::uint64_t progress(Flow flow) const;

 private:
  struct Frame {
    std::size_t left = 0;
    bool is_long = false;
    node::Task sent;
  };

  void send_packet(HostId machine);
  void on_packet_sent(HostId machine, std::size_t size);

  World& world_;
  std::int64_t rate_ = 0;
  std::map<HostId, std::deque<Flow>> turns_;  // each machine's flows in round-robin order; the first is sending
  std::map<Flow, std::deque<Frame>> frames_;  // the queued frames; a flow without frames has no entry
  std::map<Flow, std::uint64_t> progress_;
};

}  // namespace zraft::sim
