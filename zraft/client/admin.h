// SPDX-License-Identifier: Apache-2.0
//
// Arguments and results of the administration functions of Client.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/net/status.h"

namespace zraft::client {

// A group to create.
struct NewGroup {
  std::string name = {};                // must not exist yet
  std::vector<std::string> peers = {};  // the first members, "name@host:port"; all vote
  std::string backend = "memory";       // name of the state machine; see host::Backends
  // Of some of the peers; see MemberChange. They apply only when the group is created.
  std::map<std::string, std::uint32_t> priorities = {};
  std::map<std::string, std::string> notes = {};
  // For ensure_group(): a majority of the peers may begin the group, and the others join when they start. UNSAFE if
  // disks are lost: empty nodes cannot tell a loss from a first start. So if a majority loses its disks while all
  // others are down, it begins an empty group, which takes writes. The others keep their data, and stay out of it.
  bool founds_with_majority = false;
  // What a node does if the group exists, and has never listed a member there.
  enum class IfUnlisted : std::uint8_t {
    succeed,  // without a member, like a spare; an operator can add one
    fail,     // with not_found
    join,     // adds itself as a voter, and never founds the group. `peers` has the node itself, and some members
  };
  IfUnlisted if_unlisted = IfUnlisted::succeed;  // for LocalMember::ensure_group()
};

// What to destroy.
struct Destruction {
  std::string group = {};                // its name
  std::optional<std::string> peer = {};  // only the member at this peer; no value: all members
  std::optional<raft::GroupId> id = {};  // only if the group has this id, and not another one with its name
  bool is_forced = false;                // destroy `peer` even if that loses acknowledged writes or the majority
  bool is_only_if_needed = false;        // succeed even if no node remembers the group
  bool is_dry_run = false;               // check everything, but change nothing
};

// The status of one member, as its host reports it, or the reason why it is not available.
struct MemberStatus {
  std::string peer = {};        // "name@host:port"; only the address if the name is unknown
  std::string host = {};        // name of the host
  std::string version = {};     // version of zraft that the host runs
  Error error = {};             // code ok: `status` is valid
  net::PeerStatus status = {};  // the member's own report
  std::string address = {};     // "host:port" that was asked
  bool was_destroyed = false;   // with the error not_found: an operator has destroyed the member of this node
  bool is_group_gone = false;   // and all other members before it
  bool is_silent = false;       // the host has neither answered nor refused the connection

  // That of the member; "missing": the host answers, but does not have it; "unreachable": the host does not answer.
  [[nodiscard]] std::string role() const {
    if (error.code == Code::ok) return status.role;
    return error.code == Code::not_found ? "missing" : "unreachable";
  }
};

}  // namespace zraft::client
