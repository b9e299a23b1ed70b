// SPDX-License-Identifier: Apache-2.0
//
// A handle for the member of one group in this process. Get it from Node::member() (embed.h). docs/local_member.md is
// the guide. You can create the handle before the group exists on this node, and it stays valid when the member
// restarts. While the member is in the state `failed`, requests that do not need the local member go to the other
// members.
//
// A request blocks and returns its result, or takes a callback `done` as its last argument and returns at once:
//
//   Result<Proposed> added = member->propose(command, 5s);
//   std::future<Result<Proposed>> later = member->begin_propose(command, 5s);
//   member->propose(command, 5s, [](Result<Proposed> added) { ... });
//
// The first two forms of a write or read also take a std::stop_token. A request to stop ends the wait, and not the
// request: a read then gives `cancelled`, and a write timeout_unknown_outcome, unless it has not begun.
//
// All functions are thread-safe. Each `done` callback runs exactly once, and never inside the call that takes it.
// `done` may be null. The callbacks of a handle run one at a time, on threads that all handles of the node share. A
// callback may call the handle, and may destroy the handle or the node. Inside a callback, blocking calls fail with
// bad_request, and Node::stop() only makes Node::wait() return. If a callback throws, the node logs the error. If a
// callback blocks for two seconds, the node also logs an error. Later `done` callbacks then run concurrently with it,
// in any order, because it may be waiting for one of them.
//
// The handle and the node may be destroyed in either order. When the node stops, requests in progress end as described
// at ~LocalMember(), and later requests end with `stopped`. In a child of fork(), `done` gets `stopped` inside the
// call.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <stop_token>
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
  Bytes result;  // what the state machine has returned
  // The index of the log entry that applied the command. If the group's version is below 11 and the command was
  // retried, this can be the index of a later entry.
  raft::Index index;
};

// Each callback may be null. New programs need only `on_change`; the other three are older ways to learn of the same
// changes. Each `on_leadership_start` is followed by exactly one `on_leadership_end`, even if the term changes or the
// handle stops. `on_failed` is not called again for a repeated failure with the same reason.
struct MemberCallbacks {
  std::function<void(raft::Term)> on_leadership_start = {};  // GroupView::leads has become true
  std::function<void(raft::Term)> on_leadership_end = {};    // GroupView::leads has become false again
  std::function<void(const Error&)> on_failed = {};          // GroupView::failure has a new error
  // Called with the current view when the handle is created, and then with each later view, in order. The last view has
  // the state `stopped`.
  std::function<void(const GroupView&)> on_change = {};
};

class LocalMember {
 public:
  // Receives the result of a request.
  template <class T>
  using Done = MoveOnlyFunction<void(Result<T>)>;
  // Wraps a std::stop_token. It has no default constructor, so `{}` as a last argument always means a null callback.
  struct Stop {
    Stop(std::stop_token given) : token(std::move(given)) {}  // converts implicitly
    std::stop_token token;                                    // internal
  };

  // The limit on requests in flight (those whose callback has not started). A further request gets `busy`, ahead of the
  // results of earlier requests. A proposal can also get `busy` while the group is overloaded.
  static constexpr std::size_t requests_max = 100'000;
  // The same kind of limit for the total size of the commands and queries in flight. A single request may exceed it.
  static constexpr std::size_t bytes_max = std::size_t{64} << 20;

  // Ends the requests in progress: proposals that may have been applied end with timeout_unknown_outcome, and all other
  // requests with `stopped`. Waits for the callbacks. No callback starts after the destructor has returned.
  virtual ~LocalMember();
  LocalMember(const LocalMember&) = delete;
  LocalMember& operator=(const LocalMember&) = delete;

  // Returns what this member knows of its group, without blocking. The view may be newer than the last one that
  // `on_change` has received.
  [[nodiscard]] GroupView view() const;

  // Makes later writes and reads wait, instead of getting `busy` for the limits above or for an overload. They start in
  // the order of the calls, as earlier requests end. In this mode an error reaches its callback at once, ahead of the
  // results of earlier requests. Waiting requests stay in memory, so the program must bound how many it makes.
  void wait_for_room();

  // --- writes and reads ---

  // Sends a command to the leader, wherever it is, and retries until the timeout. The group applies it at most once.
  // Commands take effect in the order of the calls, or not at all. A failed command does not stop later commands.
  // Callbacks run in the order of the calls too, so even a timeout reaches `done` only after the earlier results. The
  // blocking form and the future report an error at once. The local member may apply the command after `done` has run.
  // A forwarded command has the rights of the forwarding node. Before group version 11, commands go one at a time.
  // Errors: timeout_unknown_outcome (the command may have been applied, or may still be, but never after a later
  // command). All other errors mean that the command is not applied: timeout, busy, too_large, not_found (no such group
  // here), the errors of StateMachine::admit, ...
  // One exception: an applied command can get too_large if its answer has 64 MiB or more. The error text says so.
  [[nodiscard]] Result<Proposed> propose(Bytes command, Duration timeout, Stop stop = std::stop_token());
  [[nodiscard]] std::future<Result<Proposed>> begin_propose(Bytes command, Duration timeout,
                                                            Stop stop = std::stop_token());
  void propose(Bytes command, Duration timeout, Done<Proposed> done);

  // Proposes a command only if this member is still the leader, in the group and term that the view `seen` shows. The
  // command is never forwarded or retried, so it takes effect before any command of a later leader, or not at all.
  // Commands of this function keep their order, but may overtake commands of propose() that have no result yet. The
  // callbacks of both functions still run in the order of the calls.
  // This member's apply() gets `context` as Command::context. `context` may be null, and any thread may release it.
  // Errors: not_leader (the command is not applied), and the errors of propose().
  [[nodiscard]] Result<Proposed> propose_in_term(const GroupView& seen, Bytes command, std::shared_ptr<void> context,
                                                 Duration timeout, Stop stop = std::stop_token());
  [[nodiscard]] std::future<Result<Proposed>> begin_propose_in_term(const GroupView& seen, Bytes command,
                                                                    std::shared_ptr<void> context, Duration timeout,
                                                                    Stop stop = std::stop_token());
  void propose_in_term(const GroupView& seen, Bytes command, std::shared_ptr<void> context, Duration timeout,
                       Done<Proposed> done);

  // Gives the answer of StateMachine::query() at the leader, which has applied every command that was acknowledged
  // before the call. Errors: timeout, not_found, those of the state machine, ...
  [[nodiscard]] Result<Bytes> query(Bytes query, Duration timeout, Stop stop = std::stop_token());
  [[nodiscard]] std::future<Result<Bytes>> begin_query(Bytes query, Duration timeout, Stop stop = std::stop_token());
  void query(Bytes query, Duration timeout, Done<Bytes> done);

  // Waits until this member, leader or not, has applied every command that was acknowledged before the call. Then
  // passes a log index to `done`, and the program can read its own state. Keeps waiting while there is no leader.
  // Errors: timeout, not_found (the group has no member here), stopped (the member has failed).
  [[nodiscard]] Result<raft::Index> read_barrier(Duration timeout, Stop stop = std::stop_token());
  [[nodiscard]] std::future<Result<raft::Index>> begin_read_barrier(Duration timeout, Stop stop = std::stop_token());
  void read_barrier(Duration timeout, Done<raft::Index> done);

  // --- administration; after `timeout` or `stopped`, a change may still complete ---

  // Forms the group with the other nodes, or joins it, even after a lost disk. Call it at every start. The group's name
  // may be left empty. The request ends when the group has a leader and, if the group lists this node, its member here
  // exists. It also waits until a new member has become a voter, unless that member needs a snapshot. If the group does
  // not list this node, NewGroup::if_unlisted decides what happens. After a timeout, the node keeps trying.
  // Errors: those of Client::ensure_group(), and the failure of a member whose state machine cannot run. The timeout
  // gives not_found if an operator has removed or destroyed the member, or destroyed the group before this start.
  [[nodiscard]] Result<> ensure_group(client::NewGroup group, Duration timeout);
  void ensure_group(client::NewGroup group, Duration timeout, Done<void> done);
  // Changes the members or their notes, like Client::change_members(). The group's name may be left empty. If this node
  // has no member of the group, it contacts the peers in MemberChange::present.
  [[nodiscard]] Result<> change_members(client::MemberChange change, Duration timeout);
  void change_members(client::MemberChange change, Duration timeout, Done<void> done);
  // Like Client::transfer_leadership(). Gives the new leader.
  [[nodiscard]] Result<std::string> transfer_leadership(std::string peer, Duration timeout);
  void transfer_leadership(std::string peer, Duration timeout, Done<std::string> done);
  // Stops the member in this process and deletes its data. A node whose member was removed must call this before it can
  // join again. Errors: not_found (this node has no member of the group), conflict (the group has no majority without
  // this member).
  [[nodiscard]] Result<> destroy_member(Duration timeout);
  void destroy_member(Duration timeout, Done<void> done);
  // Like destroy_member(), but proceeds even if the group loses acknowledged writes or its majority. To delete a whole
  // group, call this on every node.
  [[nodiscard]] Result<> destroy_member_by_force(Duration timeout);
  void destroy_member_by_force(Duration timeout, Done<void> done);
  // Makes this member write a snapshot, and ends when the snapshot is durable. Errors: those of the state machine and
  // the disk.
  [[nodiscard]] Result<> take_snapshot(Duration timeout);
  void take_snapshot(Duration timeout, Done<void> done);

  // Gives the status of this member, even if the member has failed. Errors: not_found.
  [[nodiscard]] Result<net::PeerStatus> status();
  void status(Done<net::PeerStatus> done);

  // Returns the Options::program_version that the group has reached, as far as this member knows. All members
  // understand the commands of this version.
  [[nodiscard]] std::uint32_t program_version() const;
  // Raises the group's zraft version and its program version to the latest that all members support. Gives
  // program_version() once this member has applied the upgrade. Errors: those of Client::upgrade_group() and
  // read_barrier().
  [[nodiscard]] Result<std::uint32_t> upgrade(Duration timeout);
  void upgrade(Duration timeout, Done<std::uint32_t> done);

  // --- older forms ---

  // Like Node::metrics(), but only for this member. Use it only on a node with one group, because the metrics pages of
  // several members cannot be concatenated. Errors: not_found.
  void metrics(Done<std::string> done);
  // Makes a request that takes a callback, and blocks until it has ended.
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

  // --- internal: use Node::member() ---

  class State;
  LocalMember(std::shared_ptr<MemberHub> hub, std::shared_ptr<State> state);
  [[nodiscard]] Result<> may_block() const;

 protected:
  LocalMember(LocalMember&& other) noexcept = default;  // afterwards, `other` may only be destroyed

 private:
  template <class T>
  static Result<T> told_to(Done<T>&& done);

  std::shared_ptr<MemberHub> hub_;
  std::shared_ptr<State> state_;
};

}  // namespace zraft::host
