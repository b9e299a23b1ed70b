// SPDX-License-Identifier: Apache-2.0
//
// Computes the findings of `zraft health` and of the dashboard from the nodes' status reports. Each member decides for
// itself whether it can serve (node/condition.h). This layer adds the problems that only the reports of all nodes
// together show.
//
// Advice is the next step to take in the reported state. A command that is offered to scripts deletes only data that
// admin/copy_gate.h allows to delete. In all other cases, an operator decides.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "zraft/admin/async_admin.h"

namespace zraft::health {

// The next step that resolves a problem. docs/cli.md, "Advice for scripts", describes the actions.
struct Advice {
  enum class Action : std::uint8_t { decide, wait, start, run, run_stopped, restart_with };
  Action action = Action::decide;
  std::string node = {};  // the node that the action concerns: "name@host:port", or only the address
  std::vector<std::string> command = {};
};

// What a problem keeps the clients of its group from doing.
enum class Stops : std::uint8_t { nothing, writes, everything };

struct Problem {
  std::string group;  // empty if the problem concerns a node, and not one of its groups
  std::string text;   // what is wrong, and what to do
  Advice advice = {};
  Stops stops = Stops::nothing;
  node::Obstacle cause = node::Obstacle::none;
};

// Functions that read the etcd API's own data about members, which is stored in raft::Membership::notes
// (etcd/group/notes.h). The functions are null if there is no such data.
struct EtcdNotes {
  raft::Term (*first_term)(const net::PeerStatus& member) = nullptr;
  std::uint64_t (*public_id)(const raft::Membership& membership, raft::NodeId id) = nullptr;
};

// Returns all problems of the cluster. The result is empty only if at least one group exists and all are healthy.
[[nodiscard]] std::vector<Problem> problems_of(const client::ClusterStatus& cluster, const EtcdNotes& notes = {});

struct Spare {
  enum class State : std::uint8_t { ready, paused, unreachable, misnamed };
  std::string peer;  // the spare's NAME@HOST:PORT, as written in the setting `spares`
  State state = State::ready;
  std::string why = {};   // the reason, if the state is unreachable or misnamed
  std::size_t votes = 0;  // number of groups in which the node is a voter, and so no longer a spare
};
[[nodiscard]] const char* name_of(Spare::State state);
// Returns the spares that the nodes' settings list, sorted by peer. A spare stands by to replace a silent voter.
[[nodiscard]] std::vector<Spare> spares_of(const client::ClusterStatus& cluster);

}  // namespace zraft::health
