// SPDX-License-Identifier: Apache-2.0
//
// The implementation of a LocalMember (a "handle"). A proposal changes threads twice, each time batched with the other
// proposals that wait:
//
//   caller: limits --> loop of the group's shard: Proposer, shard, core --> thread of the hub: callback
//
// Other requests go through the loop of the hub (member_requests.h). Only leave() and the functions of
// MemberHub::Handle block, so the simulator can run this class unchanged. Thread-safe.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "zraft/host/local/callback_queue.h"
#include "zraft/host/local/member_hub.h"
#include "zraft/host/local/member_requests.h"
#include "zraft/node/node.h"

namespace zraft::host {

class LocalMember::State final : public MemberHub::Handle, public std::enable_shared_from_this<State> {
 public:
  // Makes a handle, and registers it. Errors: bad_request (the name is empty), and those of MemberHub::add().
  [[nodiscard]] static Result<std::shared_ptr<State>> make(MemberHub& hub, const std::string& group,
                                                           MemberCallbacks callbacks);
  State(MemberHub& hub, std::string group, MemberCallbacks callbacks);

  // Says when the callback of a proposal gets an error: after the results of earlier proposals, or at once.
  enum class Errors : std::uint8_t { in_order, at_once };
  void propose(Bytes&& command, Duration timeout, Done<Proposed>&& done, Errors errors,
               std::unique_ptr<node::Binding> binding = nullptr);
  // Calls `request`, a method of MemberRequests, on the loop of the hub, and passes its result to `done`. If the handle
  // is closed or at its limits, `done` gets an error instead.
  template <class T, class Request, class... Arguments>
  void accept(const char* name, std::size_t bytes, Done<T> done, Request request, Arguments... arguments);
  // Like accept(), but for a read. After wait_for_room(), a read waits at the handle's limits instead of failing.
  // `deadline` is passed to `request` as the last argument.
  template <class T, class Request, class... Arguments>
  void accept_read(const char* name, std::size_t bytes, Instant deadline, Done<T> done, Request request,
                   Arguments... arguments);
  void wait_for_room() { waits_for_room_ = true; }
  [[nodiscard]] Instant deadline_of(Duration timeout) const;
  [[nodiscard]] MemberHub::View view();
  [[nodiscard]] std::uint32_t program_version() const { return program_version_; }
  // Closes the handle, waits for its callbacks, and unregisters it from the hub.
  void leave();

  void on_view(MemberHub::View view) override;
  [[nodiscard]] bool hears_failures() const override { return hears_failures_; }
  void refuse_proposals() override;
  std::size_t await_proposals(MemberHub::Deadline deadline) override;
  void close(const std::string& why) override;
  void wait_for_callbacks() override { queue_->finish(CallbackQueue::Until::earlier_have_run); }

 private:
  struct Pipeline;
  class Results;
  // Proposals have consecutive numbers. Small proposals with nearly the same deadline form a batch. Two structs
  // describe each batch: `Batch` holds the commands, for the loop of the shard, and `Callers` holds the callbacks.
  struct Batch {
    std::uint64_t first = 0;
    std::size_t count = 1;
    Bytes data;                              // one command, or several as raft::Commands
    Instant earliest;                        // the earliest deadline of the proposals
    Instant deadline;                        // the latest deadline, which applies to all of them
    std::unique_ptr<node::Binding> binding;  // ties the proposal to one term; null if any leader will do
  };
  struct Callers {
    std::uint64_t first = 0;
    // The callback of each proposal. An element becomes null when its callback moves to the CallbackQueue. That can
    // happen out of order if the proposal is refused.
    std::vector<Done<Proposed>> each;
    std::size_t bytes = 0;  // the total size of the commands whose callbacks are not queued yet
    // If proposals of this batch were made inside callbacks, the number of the last such callback
    // (CallbackQueue::current()). Otherwise 0.
    std::uint64_t asked_in = 0;
    Instant deadline;
    Errors errors = Errors::in_order;
  };
  // The outcome of the proposals with the numbers [first, end).
  struct Ended {
    std::uint64_t first = 0;
    std::uint64_t end = 0;
    // Null on success. A successful range [first, end) never spans more than one batch.
    std::shared_ptr<const Error> error;
    std::vector<node::Settled> results = {};
  };

  // A request that waits until the handle is below its limits. `go` begins the request, or ends it with the given
  // error. `go` runs while the mutex is held.
  struct Waiting {
    std::size_t bytes = 0;
    Instant deadline;
    MoveOnlyFunction<void(const Result<>&)> go;
  };

  // --- defined in handle.cc; all but the last three require that the mutex is held ---
  template <class T, class Request, class... Arguments>
  void begin_request(const char* name, std::size_t bytes, Done<T> done, Request request, Arguments... arguments);
  template <class T, class Begin>
  void add_waiting(const char* name, std::size_t bytes, Instant deadline, Done<T> done, Begin begin);
  [[nodiscard]] bool must_wait(std::size_t bytes) const;
  void begin_waiting();
  void watch_waiting(Instant deadline);
  void set_view(MemberHub::View view);
  void tell_older_forms(const GroupView& before);
  [[nodiscard]] bool has_room(std::size_t bytes, std::size_t requests) const;
  [[nodiscard]] bool take_room(std::size_t bytes);
  [[nodiscard]] Error why_refused() const;
  void refuse(const char* name, node::Task tell);
  void finish_closing();
  [[nodiscard]] MemberRequests& others();
  void count_out(std::size_t bytes, std::size_t requests = 1);
  void end_late_waiting();

  // --- proposals.cc ---
  // This function and the next nine require that the mutex is held.
  void add_proposal(Bytes&& command, Instant deadline, Done<Proposed>&& done, Errors errors,
                    std::unique_ptr<node::Binding> binding);
  [[nodiscard]] bool join_last_batch(BytesView command, Instant deadline);
  void post_inbox();
  void show_view_to_pipeline();
  void retire_pipeline(const std::string& why);
  void pass_on(std::vector<Ended>& ended, Pipeline* from);
  [[nodiscard]] CallbackQueue::Callback take_callers(Ended& ended, std::uint64_t end);
  void refuse_ahead(std::uint64_t number, Errors least, const Error& why);
  void abandon_proposals();
  void drop_from_inbox(std::size_t count);
  // This function and the next five run on `pipeline.loop`, the loop of the group's shard.
  void begin_proposals(Pipeline& pipeline);
  void begin_one(Pipeline& pipeline, Batch& batch, std::uint64_t number, Bytes&& command);
  void propose_in_term(Pipeline& pipeline, Batch& batch);
  void on_ended(Pipeline& pipeline, std::uint64_t first, Error&& error, std::span<node::Settled> results = {},
                std::size_t count = 1);
  void pass_results(Pipeline& pipeline);
  void end_pipeline(Pipeline& pipeline, const std::string& why);
  void end_gathering(std::uint64_t number);
  void watch_shard();  // this function and the next one run on the loop of the hub
  void end_overdue();

  MemberHub& hub_;
  const std::string group_;
  const bool hears_failures_;
  const std::shared_ptr<CallbackQueue> queue_;
  // A copy of `view_->program_version`. It is atomic so that reading it needs no lock, because a program may read it
  // before each proposal.
  std::atomic<std::uint32_t> program_version_ = 0;
  // The number of requests whose callbacks have started so far, and the total size of those requests.
  std::atomic<std::size_t> requests_out_ = 0;
  std::atomic<std::size_t> bytes_out_ = 0;
  std::atomic<bool> waits_for_room_ = false;
  std::atomic<bool> has_waiting_ = false;
  // Serves all requests except proposals. Null until the first such request. Used only on the loop of the hub.
  std::unique_ptr<MemberRequests> others_;

  std::mutex mutex_;  // guards the members below
  // Notified when `started_` changes while `drained_after_` is set, and when `callers_` changes after close().
  std::condition_variable changed_;
  std::shared_ptr<const MemberCallbacks> callbacks_;
  MemberHub::View view_;    // null until the first on_view()
  raft::GroupId group_id_;  // the id of the group when its member on this node last ran
  Error told_failure_;
  std::optional<Error> closed_;
  // The callbacks of the requests that are refused after close(). They are held back here until all earlier requests
  // have ended. nullopt before and after that period.
  std::optional<std::vector<CallbackQueue::Callback>> late_refusals_;
  bool has_others_ = false;  // requests other than proposals were made, and close() has not ended them yet
  std::size_t requests_in_ = 0;
  std::size_t bytes_in_ = 0;
  std::deque<Waiting> waiting_;
  Instant waiting_watched_ = Instant::never();  // when a timer next checks the deadlines in `waiting_`
  // Submits the proposals on the loop of the shard. Null until the first proposal, and reset when the group is created
  // again.
  std::shared_ptr<Pipeline> pipeline_;
  std::vector<Batch> inbox_;  // the newest batches, which the pipeline has not taken yet
  bool is_inbox_posted_ = false;
  bool is_shard_watched_ = false;
  // If not 0, new proposals are held back in `inbox_` to form a larger batch. The value identifies the current period
  // of holding back: it is `first_number_` at the start of that period.
  std::uint64_t gathering_ = 0;
  std::deque<Callers> callers_;
  std::uint64_t first_number_ = 1;  // the number of the first proposal whose callback is not queued yet
  std::uint64_t next_number_ = 1;
  // How many proposals the pipeline last took from `inbox_`. Used to reserve space for the next batch.
  std::size_t batch_size_ = 0;
  std::multimap<std::uint64_t, Ended> early_;  // results held back until earlier proposals have ended
  std::uint64_t started_ = 0;                  // the callbacks of the proposals up to this number have started
  // Set by refuse_proposals() during shutdown: the number of the last proposal that is still accepted.
  std::optional<std::uint64_t> drained_after_;
};

template <class T, class Request, class... Arguments>
void LocalMember::State::accept(const char* name, std::size_t bytes, Done<T> done, Request request,
                                Arguments... arguments) {
  if (done == nullptr) done = [](const Result<T>&) {};
  if (hub_.is_in_child()) return done(std::unexpected(MemberHub::forked()));
  const std::lock_guard lock(mutex_);
  begin_request(name, bytes, std::move(done), request, std::move(arguments)...);
}

template <class T, class Request, class... Arguments>
void LocalMember::State::accept_read(const char* name, std::size_t bytes, Instant deadline, Done<T> done,
                                     Request request, Arguments... arguments) {
  if (done == nullptr) done = [](const Result<T>&) {};
  if (hub_.is_in_child()) return done(std::unexpected(MemberHub::forked()));
  auto begin = [=, this, ... arguments = std::move(arguments)](Done<T> told) mutable {
    begin_request(name, bytes, std::move(told), request, std::move(arguments)..., deadline);
  };
  const std::lock_guard lock(mutex_);
  must_wait(bytes) ? add_waiting(name, bytes, deadline, std::move(done), std::move(begin)) : begin(std::move(done));
}

// Queues a request until the handle is below its limits. If the request is later refused, its arguments are destroyed
// with its callback, on the callback's thread. So no destructor of the program runs under the mutex.
template <class T, class Begin>
void LocalMember::State::add_waiting(const char* name, std::size_t bytes, Instant deadline, Done<T> done, Begin begin) {
  auto go = [this, name, done = std::move(done), begin = std::move(begin)](const Result<>& may) mutable {
    if (may) return begin(std::move(done));
    refuse(name, [done = std::move(done), unused = std::move(begin), may]() mutable {
      static_cast<void>(unused);
      done(fail(may));
    });
  };
  waiting_.emplace_back(bytes, deadline, std::move(go));
  has_waiting_ = true;
  watch_waiting(deadline);
  // Checks the capacity again. count_out() may have freed some just before `has_waiting_` was set, and so may have
  // missed this request.
  begin_waiting();
}

template <class T, class Request, class... Arguments>
void LocalMember::State::begin_request(const char* name, std::size_t bytes, Done<T> done, Request request,
                                       Arguments... arguments) {
  if (!take_room(bytes)) {
    return refuse(name, [done = std::move(done), why = why_refused()]() mutable { done(std::unexpected(why)); });
  }
  Done<T> pass_on = [this, name, bytes, asked_in = queue_->current(),
                     done = std::move(done)](Result<T> result) mutable {
    auto task = [this, bytes, done = std::move(done), result = std::move(result)]() mutable {
      count_out(bytes);
      done(std::move(result));
    };
    queue_->add({.name = name, .task = std::move(task), .asked_in = asked_in});
  };
  has_others_ = true;
  hub_.loop().post([this, request, ... arguments = std::move(arguments), pass_on = std::move(pass_on)]() mutable {
    (others().*request)(std::move(arguments)..., std::move(pass_on));
  });
}

}  // namespace zraft::host
