// SPDX-License-Identifier: Apache-2.0
//
// The findings of `zraft health` and of the dashboard, from what the nodes report. Whether a member can serve is its
// own verdict (node/condition.h); this layer adds what only the reports of all nodes together show.
//
// Advice is the next step for the state that the reports show. A command for scripts deletes only what
// admin/copy_gate.h lets go. Where that does not settle it, a person decides.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "zraft/admin/async_admin.h"

namespace zraft::health {

// docs/cli.md, "Advice for scripts", describes the actions.
struct Advice {
  enum class Action : std::uint8_t { decide, wait, start, run, run_stopped, restart_with };
  Action action = Action::decide;
  std::string node = {};  // "name@host:port", or only the address
  std::vector<std::string> command = {};
};

// What a problem keeps the clients of its group from doing.
enum class Stops : std::uint8_t { nothing, writes, everything };

struct Problem {
  std::string group;  // empty: of a node, and not of one of its groups
  std::string text;   // what is wrong, and what to do
  Advice advice = {};
  Stops stops = Stops::nothing;
  node::Obstacle cause = node::Obstacle::none;
};

// Reads what the API of etcd keeps in the notes of a membership (etcd/group/notes.h). Null: there are no such notes.
struct EtcdNotes {
  raft::Term (*first_term)(const net::PeerStatus& member) = nullptr;
  std::uint64_t (*public_id)(const raft::Membership& membership, raft::NodeId id) = nullptr;
};

// Empty: there are groups, and all are healthy.
[[nodiscard]] std::vector<Problem> problems_of(const client::ClusterStatus& cluster, const EtcdNotes& notes = {});

struct Spare {
  enum class State : std::uint8_t { ready, paused, unreachable, misnamed };
  std::string peer;  // as the settings of a node name it
  State state = State::ready;
  std::string why = {};   // it is unreachable or misnamed
  std::size_t votes = 0;  // the groups in which it is a voter, and so is no spare
};
[[nodiscard]] const char* name_of(Spare::State state);
// Sorted by peer.
[[nodiscard]] std::vector<Spare> spares_of(const client::ClusterStatus& cluster);

}  // namespace zraft::health
