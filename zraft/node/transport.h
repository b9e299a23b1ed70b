// SPDX-License-Identifier: Apache-2.0
//
// Seam: sends the messages of a node to the other members. The simulator uses the same implementation as a real host,
// net/peer_mesh.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "zraft/raft/message.h"

namespace zraft::node {

// The memory that a process has for its stores (host/store/quota_manager.h), in bytes.
struct Room {
  static constexpr std::int64_t unlimited = INT64_MAX;
  std::int64_t total = unlimited;
  std::int64_t left = unlimited;  // negative if the stores use more than they should
  // The memory that the process holds beyond its account, and by how much that has lowered `left`.
  std::uint64_t unaccounted = 0;
  std::uint64_t lost = 0;
  // How long `total` has held. The receiver of the report sets this (room_history.h).
  enum class Age : std::uint8_t { recent, reduced, lasting };
  Age age = Age::recent;
  // What the stores with a chosen quota claim together, and the part of `left` that is kept for them.
  std::uint64_t claimed = 0;
  std::uint64_t reserved = 0;
};

class Transport {
 public:
  virtual ~Transport() = default;

  // Sends the message, or drops it. Never blocks.
  virtual void send(raft::Message message) = 0;

  // Replaces the list of members to which messages can be sent. Called at the start and after each change.
  virtual void connect(const std::vector<raft::Member>& members) = 0;

  // Call when a message of `member` has arrived from the host at `address` (may be empty), so that answers reach it.
  virtual void hear(raft::NodeId member, const std::string& address) {
    static_cast<void>(member), static_cast<void>(address);
  }

  // Call when the node has learned that this member leads. It may be the node's own one.
  virtual void follow(raft::NodeId leader) { static_cast<void>(leader); }

  // When the process of this member was last heard. Empty if it is lost, or not monitored. A group may quiesce only
  // while there is a value, because only then is Node::wake() called when the process is lost or replaced.
  [[nodiscard]] virtual std::optional<Instant> heard(raft::NodeId member) const {
    static_cast<void>(member);
    return std::nullopt;
  }

  // True if the process of this member seems to have ended. Node::wake() is called when that begins to hold.
  [[nodiscard]] virtual bool is_gone(raft::NodeId member) const {
    static_cast<void>(member);
    return false;
  }

  // Since when the node of this member answers at its address in the membership. Empty: it does not.
  [[nodiscard]] virtual std::optional<Instant> reached_since(raft::NodeId member) const {
    static_cast<void>(member);
    return std::nullopt;
  }

  // The address at which the node of this member answers, if that is not the one in the membership. Otherwise empty.
  [[nodiscard]] virtual std::string moved_to(raft::NodeId member) const {
    static_cast<void>(member);
    return {};
  }

  // What the process of this member said last, also if it is lost. Empty: it was never heard.
  [[nodiscard]] virtual std::optional<Room> room_of(raft::NodeId member) const {
    static_cast<void>(member);
    return Room{};
  }

  // Whether the member may start an election now. Elections of thousands of groups at once would delay each other's
  // messages, which causes more elections.
  [[nodiscard]] virtual bool may_campaign() { return true; }
};

}  // namespace zraft::node
