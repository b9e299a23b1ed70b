// SPDX-License-Identifier: Apache-2.0
//
// A handle for the member of one group in this process. Get it from Node::member() (embed.h). docs/local_member.md is
// the guide. It can be made before the group exists here, and stays valid when the member starts again. While the
// member has failed, requests that do not need it go to the other members.
//
// All functions are thread-safe, and only wait_for() and the destructor block. Each `done` runs exactly once, and never
// inside the call; it may be null. The callbacks of a handle run one at a time, on threads that the handles of a node
// share. A callback may call the handle, and destroy the handle or the node. Blocking calls fail there with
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
#include <future>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "zraft/base/bytes.h"
#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/client/members.h"
#include "zraft/host/group_view.h"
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

// Each may be null. Set `on_change`; the other three are older forms that follow from it (docs/older_forms.md).
struct MemberCallbacks {
  std::function<void(raft::Term)> on_leadership_start = {};  // GroupView::leads has become true
  std::function<void(raft::Term)> on_leadership_end = {};    // and false again
  std::function<void(const Error&)> on_failed = {};          // a new GroupView::failure
  // Gets the view when the handle is made, and then each later one, in order. The last one has the state `stopped`.
  std::function<void(const GroupView&)> on_change = {};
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

  // Proposals that may have been applied end with timeout_unknown_outcome, and all other requests with `stopped`. Waits
  // for the callbacks: none starts after this has returned.
  ~LocalMember();
  LocalMember(const LocalMember&) = delete;
  LocalMember& operator=(const LocalMember&) = delete;

  // Returns at once what this member knows of its group. It may be newer than the last call of `on_change`.
  [[nodiscard]] GroupView view() const;

  // --- writes and reads ---

  // Sends a command to the leader, wherever it is, and retries until the timeout. The group applies it at most once.
  // Commands take effect in the order of the calls or not at all, and their callbacks run in that order. So a timeout
  // is told after earlier results. Later commands go on after an error; after a refusal they are sent again.
  // This member may apply the command after `done` has run.
  // Errors: timeout_unknown_outcome (it may have been applied, or still be, but not after a later one). All others mean
  // that it is not applied: timeout, busy, too_large, not_found (no such group here), those of StateMachine::admit, ...
  // One exception: a command whose answer has 64 MiB or more is applied, and gets too_large with a text that says so.
  void propose(Bytes command, Duration timeout, Done<Proposed> done);

  // For a command that this member has decided on as the leader in the view `seen`. It enters the log only in that term
  // of that group, and is never forwarded or retried. So it takes effect before any command of a later leader, or not
  // at all. Such commands keep their order, but may overtake those of propose() that have no result yet. `context` may
  // be null; apply() of this member gets it (Command::context), and any thread may release it. The callback runs in the
  // order of all proposals. Errors: not_leader (not applied), and those of propose().
  void propose_in_term(const GroupView& seen, Bytes command, std::shared_ptr<void> context, Duration timeout,
                       Done<Proposed> done);

  // Gives the answer of StateMachine::query() at the leader, which has applied every command that was acknowledged
  // before the call. Errors: timeout, not_found, those of the state machine, ...
  void query(Bytes query, Duration timeout, Done<Bytes> done);

  // Gives an index when this member, leader or not, has applied every command that was acknowledged before the call.
  // The program can then read its own state. Waits while there is no leader. Errors: timeout, not_found (the group has
  // no member here), stopped (the member has failed).
  void read_barrier(Duration timeout, Done<raft::Index> done);

  // --- administration; after `timeout` or `stopped`, a change may still complete ---

  // Says which group this program wants; call it at every start. The name may be left out. The nodes form the group, or
  // this node joins it, also after it has lost its disk. Ends when the group has a leader, and this node has its member
  // if the group lists one. After a timeout, the node goes on trying. Errors: those of Client::ensure_group(), and at
  // the timeout not_found: an operator has removed or destroyed the member, or the group before this process started.
  void ensure_group(client::NewGroup group, Duration timeout, Done<void> done);
  // See Client (client/client.h) for these two. The name of the group may be left out. A node without a member finds
  // the group through MemberChange::present, so it can add itself.
  void change_members(client::MemberChange change, Duration timeout, Done<void> done);   // and their notes
  void transfer_leadership(std::string peer, Duration timeout, Done<std::string> done);  // gives the new leader
  // Stops the member in this process and deletes its data. A node whose member was removed needs that before it can
  // join again. Errors: not_found (it has none), conflict (the group has no majority without this member).
  void destroy_member(Duration timeout, Done<void> done);
  // The same, even if that loses acknowledged writes or the majority. Each node calls it to delete a whole group.
  void destroy_member_by_force(Duration timeout, Done<void> done);
  // Lets this member write a snapshot, and ends when that is durable. Errors: those of the state machine and the disk.
  void take_snapshot(Duration timeout, Done<void> done);

  // Gives all figures of this member, also if it has failed. Errors: not_found.
  void status(Done<net::PeerStatus> done);
  // An older form of Node::metrics(), for a node with one group. Errors: not_found.
  void metrics(Done<std::string> done);

  // Returns the Options::program_version that the group has reached, as far as this member knows. All members
  // understand the commands of this version.
  [[nodiscard]] std::uint32_t program_version() const;
  // Raises the versions of the group, zraft's and the program's, to the latest that all members support. Gives
  // program_version() when this member has applied that. Errors: those of Client::upgrade_group() and read_barrier().
  void upgrade(Duration timeout, Done<std::uint32_t> done);

  // Makes one of the requests above, and blocks until it has ended. Errors: those of the request; bad_request (the
  // caller is a callback or a state machine of this node).
  //
  //   Result<Proposed> done = member->wait_for(&LocalMember::propose, command, 5s);
  template <class... Parameters, class... Arguments>
  [[nodiscard]] auto wait_for(void (LocalMember::*request)(Parameters...), Arguments&&... arguments) {
    using Told = decltype(told_to(std::declval<typename decltype((std::type_identity<Parameters>(), ...))::type>()));
    if (Result<> may = may_block(); !may) return Told(fail(may));
    std::promise<Told> promise;
    std::future<Told> future = promise.get_future();
    (this->*request)(std::forward<Arguments>(arguments)...,
                     [promise = std::move(promise)](Told told) mutable { promise.set_value(std::move(told)); });
    return future.get();
  }

  class State;
  LocalMember(std::shared_ptr<MemberHub> hub, std::shared_ptr<State> state);  // use Node::member()

 private:
  template <class T>
  static Result<T> told_to(Done<T>&& done);
  [[nodiscard]] Result<> may_block() const;

  std::shared_ptr<MemberHub> hub_;
  std::shared_ptr<State> state_;
};

}  // namespace zraft::host
