// SPDX-License-Identifier: Apache-2.0
//
// The durations and elections that a shard counts, for /metrics. They are written on the loop of the shard, and may be
// read on any thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "zraft/node/histogram.h"
#include "zraft/node/memory_account.h"

namespace zraft::monitoring {

struct Measurements {
  enum class Span : std::uint8_t {
    log_append,  // a member writes entries to the log: from its request until they are on disk
    log_sync,    // one durable write to the disk; it contains the requests of many members
    commit,      // a proposal of a client: from its place in the leader's log until it is committed
    apply,       // the state machine applies a batch of entries
    write,       // a write of a client: from its arrival to the answer
    read,        // the same for a read
    forwarded,   // a request that a member passes to its leader: until the answer is back
  };
  static constexpr std::size_t spans = 7;

  // Why a member has started an election.
  enum class Cause : std::uint8_t {
    leader_silent,  // its leader was silent for an election timeout
    no_leader,      // it knew no leader, for example after a start
    handover,       // the leader has asked it to take over
  };
  static constexpr std::size_t causes = 3;

  // A copy of the numbers, which can be added to that of another shard.
  struct Reading {
    std::array<node::Histogram::Reading, spans> durations;
    std::array<std::uint64_t, causes> elections{};
    std::uint64_t applied = 0;

    [[nodiscard]] const node::Histogram::Reading& of(Span span) const {
      return durations[static_cast<std::size_t>(span)];
    }
    Reading& operator+=(const Reading& other) {
      for (std::size_t at = 0; at < spans; ++at) durations[at] += other.durations[at];
      for (std::size_t at = 0; at < causes; ++at) elections[at] += other.elections[at];
      applied += other.applied;
      return *this;
    }
  };

  [[nodiscard]] node::Histogram& of(Span span) { return durations[static_cast<std::size_t>(span)]; }
  [[nodiscard]] const node::Histogram& of(Span span) const { return durations[static_cast<std::size_t>(span)]; }
  void count(Cause cause) { elections[static_cast<std::size_t>(cause)].add(1); }
  [[nodiscard]] Reading read() const {
    Reading reading;
    for (std::size_t at = 0; at < spans; ++at) reading.durations[at] = durations[at].read();
    for (std::size_t at = 0; at < causes; ++at) reading.elections[at] = elections[at].read();
    reading.applied = applied.read();
    return reading;
  }

  std::array<node::Histogram, spans> durations;
  std::array<node::Counter, causes> elections;
  node::Counter applied;  // entries, of all members
};

// The measurements of all shards of a host, and its present connections from clients and other hosts.
struct Load {
  Measurements::Reading measured;
  std::size_t client_links = 0;
  std::size_t host_links = 0;
  std::size_t requests = 0;      // without an answer yet
  std::size_t queued_bytes = 0;  // answers and events that the other side has not read yet
  std::shared_ptr<const node::MemoryAccount> memory;  // may be null
};

}  // namespace zraft::monitoring
