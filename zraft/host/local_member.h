// SPDX-License-Identifier: Apache-2.0
//
// A handle for the member of one group in this process. Get it from Node::member() (embed.h). docs/local_member.md is
// the guide. It can be made before the group exists here, and stays valid when the member starts again.
//
// All functions are thread-safe, and only the destructor blocks. Each `done` runs exactly once, and never inside the
// call; it may be null. The callbacks of a handle run one at a time, on threads that the handles of a node share.
// A callback may call the handle, and destroy the handle or the node. Blocking calls of the node fail there with
// bad_request, and Node::stop() only ends Node::wait(). If a callback throws, the log of the node has the error.
// If it blocks for two seconds, the log has an error too, and the later `done` callbacks run beside it, in any order:
// it may be waiting for one of them.
//
// The handle and the node may be destroyed in either order. When the node stops, requests in progress end as in the
// destructor, and later ones with `stopped`. In a child of fork(), `done` gets `stopped` inside the call.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "zraft/base/bytes.h"
#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/net/status.h"
#include "zraft/raft/numbers.h"

namespace zraft::host {

class MemberHub;

// The result of a command.
struct Proposed {
  Bytes result;  // of the state machine
  // Of the entry that has applied the command. In a group before version 11, a retry can make it that of a later entry.
  raft::Index index;
};

// Each may be null. A handle that is made while the member leads, or after it has failed, is told so.
struct MemberCallbacks {
  // The member leads in this term, and has applied all earlier writes.
  std::function<void(raft::Term)> on_leadership_start = {};
  // Follows each start, with its term: also if the member fails, the node stops, or the handle is destroyed.
  std::function<void(raft::Term)> on_leadership_end = {};
  // The member has stopped or cannot start, for this reason. The other groups of the node go on.
  std::function<void(const Error&)> on_failed = {};
};

class LocalMember {
 public:
  // Receives the result of a request.
  template <class T>
  using Done = MoveOnlyFunction<void(Result<T>)>;

  // Limits of the requests whose callback has not started. A request beyond them gets `busy`, ahead of earlier ones.
  // So does a proposal while the group is overloaded (docs/sessions.md).
  static constexpr std::size_t requests_max = 100'000;
  static constexpr std::size_t bytes_max = std::size_t{64} << 20;  // of all commands

  // Proposals in progress end with timeout_unknown_outcome, and other requests with `stopped`. Waits for the callbacks:
  // none starts after this has returned.
  ~LocalMember();
  LocalMember(const LocalMember&) = delete;
  LocalMember& operator=(const LocalMember&) = delete;

  // Sends a command to the leader, wherever it is, and retries until the timeout. The group applies it at most once.
  // Commands take effect in the order of the calls or not at all, and their callbacks run in that order. So a timeout
  // is told after earlier results. Later commands go on after an error; after a refusal they are sent again.
  // This member may apply the command after `done` has run.
  // Errors: timeout_unknown_outcome (it may have been applied, or still be, but not after a later one). All others mean
  // that it is not applied: timeout, busy, too_large, not_found (no such group here), those of StateMachine::admit, ...
  void propose(Bytes command, Duration timeout, Done<Proposed> done);

  // Gives an index when this member, leader or not, has applied every command that was acknowledged before the call.
  // The program can then read its own state. Waits while there is no leader. Errors: timeout, not_found (the group has
  // no member here), stopped (the member has failed).
  void read_barrier(Duration timeout, Done<raft::Index> done);

  // Gives the status of this member, also if it has failed. Errors: not_found.
  void status(Done<net::PeerStatus> done);
  // Gives the metrics of this member and of its node, in the text format of Prometheus. Errors: not_found.
  void metrics(Done<std::string> done);

  // Returns the Options::program_version that the group has reached, as far as this member knows. All members
  // understand the commands of this version.
  [[nodiscard]] std::uint32_t program_version() const;
  // Raises the versions of the group, zraft's and the program's, to the latest that all members support. Gives
  // program_version() when this member has applied that. Errors: those of Client::upgrade_group() and read_barrier().
  void upgrade(Duration timeout, Done<std::uint32_t> done);

  // --- internal: use Node::member() ---

  // Errors: bad_request (the name is empty), stopped, io (no thread can be started).
  static Result<std::unique_ptr<LocalMember>> make(std::shared_ptr<MemberHub> hub, const std::string& group,
                                                   MemberCallbacks callbacks);

 private:
  class State;
  LocalMember(std::shared_ptr<MemberHub> hub, std::shared_ptr<State> state);

  std::shared_ptr<MemberHub> hub_;
  std::shared_ptr<State> state_;
};

}  // namespace zraft::host
