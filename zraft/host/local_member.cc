// SPDX-License-Identifier: Apache-2.0
//
// See local_member.h. The work is done in local/handle.h.
#include "zraft/host/local_member.h"

#include <utility>

#include "zraft/host/local/handle.h"

namespace zraft::host {

LocalMember::LocalMember(std::shared_ptr<MemberHub> hub, std::shared_ptr<State> state)
    : hub_(std::move(hub)), state_(std::move(state)) {}

// The threads do not exist in a child of fork(). There the hub keeps the state, and is never destroyed.
// NOLINTNEXTLINE(bugprone-exception-escape): shared_from_this() has an owner
LocalMember::~LocalMember() {
  if (hub_->is_in_child()) {
    static_cast<void>(std::make_unique<std::shared_ptr<MemberHub>>(std::move(hub_)).release());
  } else {
    state_->leave();
  }
}

void LocalMember::propose(Bytes command, Duration timeout, Done<Proposed> done) {
  state_->propose(std::move(command), timeout, std::move(done));
}

void LocalMember::propose_in_term(const GroupView& seen, Bytes command, std::shared_ptr<void> context, Duration timeout,
                                  Done<Proposed> done) {
  state_->propose(std::move(command), timeout, std::move(done),
                  std::make_unique<node::Binding>(seen.term, std::move(context), seen.group_id));
}

void LocalMember::query(Bytes query, Duration timeout, Done<Bytes> done) {
  const std::size_t bytes = query.size();
  state_->accept("the callback of query()", bytes, std::move(done), &MemberRequests::query, std::move(query),
                 state_->deadline_of(timeout));
}

void LocalMember::read_barrier(Duration timeout, Done<raft::Index> done) {
  state_->accept("the callback of read_barrier()", 0, std::move(done), &MemberRequests::read_barrier,
                 state_->deadline_of(timeout));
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

// In a child of fork(), the mutex of the handle may be locked for ever.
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
