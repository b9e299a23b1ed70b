// SPDX-License-Identifier: Apache-2.0
//
// See local_member.h. The work is done in local/handle.h.
#include "zraft/host/local_member.h"

#include <atomic>
#include <optional>

#include <utility>

#include "zraft/host/local/handle.h"

namespace zraft::host {
namespace {

// Calls `ask` with a callback, and returns a future for the result that the callback gets. If `stop` is triggered while
// the request runs, the future gets an error with the code `after_stop` instead.
template <class T>
std::future<Result<T>> future_of(std::stop_token stop, Code after_stop, const auto& ask) {
  struct Promise {
    void give(Result<T> result) {
      if (!is_given.test_and_set()) promise.set_value(std::move(result));
    }
    std::promise<Result<T>> promise;
    std::atomic_flag is_given;
    // Declared last, so that it is destroyed first: its destructor waits for a running stop callback.
    std::optional<std::stop_callback<std::function<void()>>> on_stop;
  };
  auto promise = std::make_unique<Promise>();
  std::future<Result<T>> future = promise->promise.get_future();
  if (stop.stop_requested()) {
    promise->give(fail(Code::cancelled, "it was cancelled before it was started"));
    return future;
  }
  promise->on_stop.emplace(std::move(stop), [&open = *promise, after_stop] {
    open.give(fail(after_stop, "cancelled before the answer: the request may still take effect"));
  });
  ask([promise = std::move(promise)](Result<T> result) { promise->give(std::move(result)); });
  return future;
}

}  // namespace

LocalMember::LocalMember(std::shared_ptr<MemberHub> hub, std::shared_ptr<State> state)
    : hub_(std::move(hub)), state_(std::move(state)) {}

// A child of fork() cannot close the handle, because it does not have the node's threads. So the child leaks the hub on
// purpose, which also keeps `state_` alive.
// NOLINTNEXTLINE(bugprone-exception-escape): shared_from_this() has an owner
LocalMember::~LocalMember() {
  if (hub_ == nullptr) return;
  if (hub_->is_in_child()) {
    static_cast<void>(std::make_unique<std::shared_ptr<MemberHub>>(std::move(hub_)).release());
  } else {
    state_->leave();
  }
}

void LocalMember::propose(Bytes command, Duration timeout, Done<Proposed> done) {
  state_->propose(std::move(command), timeout, std::move(done), State::Errors::in_order);
}

void LocalMember::propose_in_term(const GroupView& seen, Bytes command, std::shared_ptr<void> context, Duration timeout,
                                  Done<Proposed> done) {
  state_->propose(std::move(command), timeout, std::move(done), State::Errors::in_order,
                  std::make_unique<node::Binding>(seen.term, std::move(context), seen.group_id));
}

void LocalMember::query(Bytes query, Duration timeout, Done<Bytes> done) {
  const std::size_t bytes = query.size();
  state_->accept_read("the callback of query()", bytes, state_->deadline_of(timeout), std::move(done),
                      &MemberRequests::query, std::move(query));
}

void LocalMember::read_barrier(Duration timeout, Done<raft::Index> done) {
  state_->accept_read("the callback of read_barrier()", 0, state_->deadline_of(timeout), std::move(done),
                      &MemberRequests::read_barrier);
}

void LocalMember::ensure_group(client::NewGroup group, Duration timeout, Done<void> done) {
  state_->accept("the callback of ensure_group()", 0, std::move(done), &MemberRequests::ensure_group, std::move(group),
                 state_->deadline_of(timeout));
}

void LocalMember::change_members(client::MemberChange change, Duration timeout, Done<void> done) {
  state_->accept("the callback of change_members()", 0, std::move(done), &MemberRequests::change_members,
                 std::move(change), state_->deadline_of(timeout));
}

void LocalMember::transfer_leadership(std::string peer, Duration timeout, Done<std::string> done) {
  state_->accept("the callback of transfer_leadership()", 0, std::move(done), &MemberRequests::transfer_leadership,
                 std::move(peer), state_->deadline_of(timeout));
}

void LocalMember::destroy_member(Duration timeout, Done<void> done) {
  state_->accept("the callback of destroy_member()", 0, std::move(done), &MemberRequests::destroy_member, false,
                 state_->deadline_of(timeout));
}

void LocalMember::destroy_member_by_force(Duration timeout, Done<void> done) {
  state_->accept("the callback of destroy_member_by_force()", 0, std::move(done), &MemberRequests::destroy_member, true,
                 state_->deadline_of(timeout));
}

void LocalMember::take_snapshot(Duration timeout, Done<void> done) {
  state_->accept("the callback of take_snapshot()", 0, std::move(done), &MemberRequests::take_snapshot,
                 state_->deadline_of(timeout));
}

void LocalMember::status(Done<net::PeerStatus> done) {
  state_->accept("the callback of status()", 0, std::move(done), &MemberRequests::status);
}

void LocalMember::metrics(Done<std::string> done) {
  state_->accept("the callback of metrics()", 0, std::move(done), &MemberRequests::metrics);
}

void LocalMember::upgrade(Duration timeout, Done<std::uint32_t> done) {
  Done<void> with_version = [state = state_.get(), done = std::move(done)](const Result<>& raised) mutable {
    if (done != nullptr) done(raised ? Result<std::uint32_t>(state->program_version()) : fail(raised));
  };
  state_->accept("the callback of upgrade()", 0, std::move(with_version), &MemberRequests::upgrade,
                 state_->deadline_of(timeout));
}

// --- blocking, and with a future ---

Result<Proposed> LocalMember::propose(Bytes command, Duration timeout, Stop stop) {
  if (const Result<> may = may_block(); !may) return fail(may);
  return begin_propose(std::move(command), timeout, std::move(stop)).get();
}

std::future<Result<Proposed>> LocalMember::begin_propose(Bytes command, Duration timeout, Stop stop) {
  return future_of<Proposed>(std::move(stop.token), Code::timeout_unknown_outcome, [&](Done<Proposed> done) {
    state_->propose(std::move(command), timeout, std::move(done), State::Errors::at_once);
  });
}

Result<Proposed> LocalMember::propose_in_term(const GroupView& seen, Bytes command, std::shared_ptr<void> context,
                                              Duration timeout, Stop stop) {
  if (const Result<> may = may_block(); !may) return fail(may);
  return begin_propose_in_term(seen, std::move(command), std::move(context), timeout, std::move(stop)).get();
}

std::future<Result<Proposed>> LocalMember::begin_propose_in_term(const GroupView& seen, Bytes command,
                                                                 std::shared_ptr<void> context, Duration timeout,
                                                                 Stop stop) {
  return future_of<Proposed>(std::move(stop.token), Code::timeout_unknown_outcome, [&](Done<Proposed> done) {
    state_->propose(std::move(command), timeout, std::move(done), State::Errors::at_once,
                    std::make_unique<node::Binding>(seen.term, std::move(context), seen.group_id));
  });
}

Result<Bytes> LocalMember::query(Bytes query, Duration timeout, Stop stop) {
  if (const Result<> may = may_block(); !may) return fail(may);
  return begin_query(std::move(query), timeout, std::move(stop)).get();
}

std::future<Result<Bytes>> LocalMember::begin_query(Bytes query, Duration timeout, Stop stop) {
  return future_of<Bytes>(std::move(stop.token), Code::cancelled,
                          [&](Done<Bytes> done) { this->query(std::move(query), timeout, std::move(done)); });
}

Result<raft::Index> LocalMember::read_barrier(Duration timeout, Stop stop) {
  if (const Result<> may = may_block(); !may) return fail(may);
  return begin_read_barrier(timeout, std::move(stop)).get();
}

std::future<Result<raft::Index>> LocalMember::begin_read_barrier(Duration timeout, Stop stop) {
  return future_of<raft::Index>(std::move(stop.token), Code::cancelled,
                                [&](Done<raft::Index> done) { read_barrier(timeout, std::move(done)); });
}

Result<> LocalMember::ensure_group(client::NewGroup group, Duration timeout) {
  return wait_for(&LocalMember::ensure_group, std::move(group), timeout);
}

Result<> LocalMember::change_members(client::MemberChange change, Duration timeout) {
  return wait_for(&LocalMember::change_members, std::move(change), timeout);
}

Result<std::string> LocalMember::transfer_leadership(std::string peer, Duration timeout) {
  return wait_for(&LocalMember::transfer_leadership, std::move(peer), timeout);
}

Result<> LocalMember::destroy_member(Duration timeout) { return wait_for(&LocalMember::destroy_member, timeout); }

Result<> LocalMember::destroy_member_by_force(Duration timeout) {
  return wait_for(&LocalMember::destroy_member_by_force, timeout);
}

Result<> LocalMember::take_snapshot(Duration timeout) { return wait_for(&LocalMember::take_snapshot, timeout); }

Result<net::PeerStatus> LocalMember::status() { return wait_for(&LocalMember::status); }

Result<std::uint32_t> LocalMember::upgrade(Duration timeout) { return wait_for(&LocalMember::upgrade, timeout); }

// --- the handle itself ---

void LocalMember::wait_for_room() { state_->wait_for_room(); }

// Does not read the state in a child of fork(), where the handle's mutex may stay locked forever.
GroupView LocalMember::view() const {
  return hub_->is_in_child() ? GroupView{.state = GroupView::State::stopped} : *state_->view();
}

std::uint32_t LocalMember::program_version() const { return state_->program_version(); }

Result<> LocalMember::may_block() const {
  if (!hub_->is_own_thread()) return {};
  return fail(Code::bad_request,
              "blocking call in a callback or state machine of the same node; make this call on another thread");
}

}  // namespace zraft::host
