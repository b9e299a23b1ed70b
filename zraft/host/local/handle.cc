// SPDX-License-Identifier: Apache-2.0
//
// The group view, the limits and the shutdown of a handle; see handle.h.
#include "zraft/host/local/handle.h"

#include <algorithm>
#include <chrono>

namespace zraft::host {
namespace {

constexpr std::chrono::seconds shard_close_timeout{1};  // how long leave() waits for the shard to end the proposals
// After wait_for_room(), a read or write waits while this many requests are in flight. This is half of the handle's
// limit, so the other half stays free for administrative requests. It also keeps the Proposer away from its own limit.
// The Proposer treats a backlog near that limit as a sign of overload (client/writes/write_limit.h).
constexpr std::size_t requests_before_wait = LocalMember::requests_max / 2;
// The shortest time between two searches for waiting requests whose deadline has passed.
constexpr Duration late_search_interval = Duration::milliseconds(50);

Result<> no_room() {
  return fail(Code::timeout, "earlier requests of the handle left no room in time; nothing was changed");
}

}  // namespace

Result<std::shared_ptr<LocalMember::State>> LocalMember::State::make(MemberHub& hub, const std::string& group,
                                                                     MemberCallbacks callbacks) {
  if (group.empty()) return fail(Code::bad_request, "the name of the group is empty");
  std::shared_ptr<State> state;
  const Result<> added =
      hub.add(group, [&] { return state = std::make_shared<State>(hub, group, std::move(callbacks)); });
  if (!added) return fail(added);
  return state;
}

LocalMember::State::State(MemberHub& hub, std::string group, MemberCallbacks callbacks)
    : hub_(hub),
      group_(std::move(group)),
      hears_failures_(callbacks.on_failed != nullptr || callbacks.on_change != nullptr),
      queue_(std::make_shared<CallbackQueue>(
          hub.loop(), hub.pool(),
          [&hub, name = group_](const std::string& text) { hub.complain("group " + name + ": " + text); })),
      callbacks_(std::make_shared<const MemberCallbacks>(std::move(callbacks))) {}

// --- the view ---

// Stores the group's new state. If the group was destroyed and created again, also ends the Pipeline that submits the
// proposals. That Pipeline uses a client session of the old group, whose id may mean another session in the new group.
void LocalMember::State::on_view(MemberHub::View view) {
  const std::lock_guard lock(mutex_);
  if (closed_) return;
  const bool had_failed = view_ != nullptr && view_->state == GroupView::State::failed;
  set_view(std::move(view));
  if (view_->state == GroupView::State::runs) {
    const raft::GroupId before = std::exchange(group_id_, view_->group_id);
    if (before != raft::GroupId{} && before != group_id_) retire_pipeline("the group was created again");
  }
  if (view_->state != GroupView::State::failed && !had_failed) return;
  show_view_to_pipeline();
  if (!has_others_) return;
  hub_.loop().post([self = shared_from_this(), view = view_] {
    if (self->others_ != nullptr) self->others_->on_view(*view);
  });
}

MemberHub::View LocalMember::State::view() {
  const std::lock_guard lock(mutex_);
  return view_;
}

void LocalMember::State::set_view(MemberHub::View view) {
  const MemberHub::View before = std::exchange(view_, std::move(view));
  program_version_ = view_->program_version;
  tell_older_forms(before == nullptr ? GroupView() : *before);
  if (!callbacks_->on_change) return;
  queue_->add(
      {.name = "on_change", .task = [to = callbacks_, view = view_] { to->on_change(*view); }, .is_event = true});
}

// Calls on_leadership_start, on_leadership_end and on_failed, the older alternatives to on_change. Reports a failure
// only once, because a member that keeps restarting may fail for the same reason each time.
void LocalMember::State::tell_older_forms(const GroupView& before) {
  const auto tell = [this](const char* name, auto callback, const auto& argument) {
    if (!(*callbacks_.*callback)) return;
    queue_->add(
        {.name = name, .task = [to = callbacks_, callback, argument] { (*to.*callback)(argument); }, .is_event = true});
  };
  const bool goes_on = before.leads && view_->leads && before.term == view_->term;
  if (before.leads && !goes_on) tell("on_leadership_end", &MemberCallbacks::on_leadership_end, before.term);
  if (view_->leads && !goes_on) tell("on_leadership_start", &MemberCallbacks::on_leadership_start, view_->term);
  if (view_->group_id != before.group_id) told_failure_ = {};
  if (view_->state == GroupView::State::failed && std::exchange(told_failure_, view_->failure) != view_->failure) {
    tell("on_failed", &MemberCallbacks::on_failed, view_->failure);
  }
}

// --- requests ---

Instant LocalMember::State::deadline_of(Duration timeout) const { return hub_.loop().now() + within_limits(timeout); }

bool LocalMember::State::has_room(std::size_t bytes, std::size_t requests) const {
  const std::size_t held = bytes_in_ - bytes_out_;
  return requests_in_ - requests_out_ < requests && (held == 0 || bytes == 0 || held + bytes <= bytes_max);
}

bool LocalMember::State::take_room(std::size_t bytes) {
  if (closed_ || !has_room(bytes, requests_max)) return false;
  ++requests_in_;
  bytes_in_ += bytes;
  return true;
}

// Stops counting finished requests and their bytes against the limits of the handle. Called just before the callback of
// a request. `this` is still valid at that point, because leave() waits for the callbacks.
void LocalMember::State::count_out(std::size_t bytes, std::size_t requests) {
  requests_out_ += requests;
  bytes_out_ += bytes;
  if (!has_waiting_) return;
  const std::lock_guard lock(mutex_);
  begin_waiting();
}

// --- waiting for capacity ---

bool LocalMember::State::must_wait(std::size_t bytes) const {
  return waits_for_room_ && !closed_ && (!waiting_.empty() || !has_room(bytes, requests_before_wait));
}

void LocalMember::State::begin_waiting() {
  while (!waiting_.empty() && (closed_ || has_room(waiting_.front().bytes, requests_before_wait))) {
    Waiting next = std::move(waiting_.front());
    waiting_.pop_front();
    next.go(closed_ ? std::unexpected(*closed_) : next.deadline <= hub_.loop().now() ? no_room() : Result<>());
  }
  has_waiting_ = !waiting_.empty();
}

void LocalMember::State::watch_waiting(Instant deadline) {
  if (waiting_watched_ <= deadline) return;
  waiting_watched_ = deadline;
  hub_.loop().post([&loop = hub_.loop(), weak = weak_from_this(), deadline] {
    loop.wake_at(deadline, [weak] {
      if (const auto self = weak.lock()) self->end_late_waiting();
    });
  });
}

void LocalMember::State::end_late_waiting() {
  const Instant now = hub_.loop().now();
  const std::lock_guard lock(mutex_);
  if (now < waiting_watched_) return;
  waiting_watched_ = Instant::never();
  Instant next = Instant::never();
  for (Waiting& one : waiting_) one.deadline <= now ? one.go(no_room()) : void(next = std::min(next, one.deadline));
  std::erase_if(waiting_, [now](const Waiting& one) { return one.deadline <= now; });
  if (!waiting_.empty()) watch_waiting(std::max(next, now + late_search_interval));
  begin_waiting();
}

Error LocalMember::State::why_refused() const {
  if (closed_) return *closed_;
  return {Code::busy, "the handle has " + std::to_string(requests_in_ - requests_out_) + " requests with " +
                          std::to_string(bytes_in_ - bytes_out_) +
                          " bytes in flight: wait for their callbacks first; nothing was changed"};
}

void LocalMember::State::refuse(const char* name, node::Task tell) {
  CallbackQueue::Callback refusal{.name = name, .task = std::move(tell), .asked_in = queue_->current()};
  late_refusals_ ? late_refusals_->push_back(std::move(refusal)) : queue_->add(std::move(refusal));
}

MemberRequests& LocalMember::State::others() {
  if (others_ == nullptr) {
    others_ = std::make_unique<MemberRequests>(hub_, group_);
    others_->on_view(*view());
  }
  return *others_;
}

// --- shutdown ---

void LocalMember::State::refuse_proposals() {
  const std::lock_guard lock(mutex_);
  auto refuse_later_ones = [this](const Result<>& /*may*/) {
    if (!drained_after_) drained_after_ = next_number_ - 1;
    changed_.notify_all();
  };
  if (waiting_.empty()) return refuse_later_ones({});
  // Proposals that are already waiting for capacity must still be accepted. So `refuse_later_ones` is queued behind
  // them.
  waiting_.emplace_back(0, Instant::never(), refuse_later_ones);
}

std::size_t LocalMember::State::await_proposals(MemberHub::Deadline deadline) {
  std::unique_lock lock(mutex_);
  const auto left = [this]() -> std::size_t {
    return drained_after_ ? *drained_after_ - std::min(*drained_after_, started_) : waiting_.size();
  };
  changed_.wait_until(lock, deadline, [&left] { return left() == 0; });
  return left();
}

void LocalMember::State::close(const std::string& why) {
  const std::lock_guard lock(mutex_);
  if (closed_) return;
  closed_ = Error{Code::stopped, why + "; nothing was changed"};
  late_refusals_.emplace();
  begin_waiting();
  GroupView last{.state = GroupView::State::stopped, .term = view_->term, .self = view_->self};
  last.program_version = view_->program_version;
  set_view(std::make_shared<const GroupView>(std::move(last)));
  retire_pipeline(why);
  if (!has_others_) return;
  hub_.loop().post([self = shared_from_this(), why] {
    if (const auto others = std::exchange(self->others_, nullptr)) others->end(why);
    const std::lock_guard again(self->mutex_);
    self->has_others_ = false;
    self->finish_closing();
  });
}

void LocalMember::State::finish_closing() {
  if (!callers_.empty()) return;
  if (late_refusals_ && !has_others_) {
    queue_->add_all(*late_refusals_);
    late_refusals_.reset();
  }
  changed_.notify_all();
}

// Waits for the shard's loop to end the proposals, because only that loop knows which of them have certainly had no
// effect. The wait has a timeout, because it could deadlock: this thread may be the shard's loop, or may hold a lock
// for which a state machine or a callback is waiting on that loop.
//
// The program's callbacks, and whatever they own, are destroyed here, on the calling thread.
void LocalMember::State::leave() {
  close("the handle was destroyed");
  std::unique_lock lock(mutex_);
  const auto timeout = hub_.is_shard_thread() ? std::chrono::seconds(0) : shard_close_timeout;
  if (!changed_.wait_for(lock, timeout, [this] { return callers_.empty(); })) abandon_proposals();
  changed_.wait(lock, [this] { return !late_refusals_; });
  lock.unlock();
  queue_->finish(CallbackQueue::Until::is_empty);
  hub_.remove(group_, this);
  std::shared_ptr<const MemberCallbacks> last;
  const std::lock_guard again(mutex_);
  last.swap(callbacks_);
}

}  // namespace zraft::host
