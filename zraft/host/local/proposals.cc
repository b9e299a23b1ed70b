// SPDX-License-Identifier: Apache-2.0
//
// The proposals of a handle; see handle.h. The commands go to the loop of the group's shard. Their callbacks stay in
// the handle, so the handle can end proposals even while the program blocks that loop.
#include <algorithm>
#include <utility>

#include "zraft/client/writes/proposer.h"
#include "zraft/host/host.h"
#include "zraft/host/local/handle.h"

namespace zraft::host {
namespace {

// The most proposals in one batch. Several small batches keep more threads busy than a single large batch would.
constexpr std::size_t batch_count_max = 256;
constexpr std::size_t batch_bytes_max = std::size_t{32} << 10;
// Proposals share a batch only if their deadlines differ by at most this time.
constexpr Duration deadlines_apart_max = Duration::milliseconds(1);
// The longest time for which new proposals are held back, so that they form a larger batch.
constexpr Duration gather_time_max = Duration::milliseconds(1);
// The shard has this long after a proposal's deadline to end the proposal. After that, end_overdue() ends it.
constexpr Duration shard_grace = Duration::milliseconds(250);
constexpr const char* proposal_callback = "the callback of propose()";

template <class T>
std::vector<T> take_part(std::vector<T>& all, std::size_t from, std::size_t count) {
  if (count == all.size()) return std::move(all);
  const std::span part = std::span(all).subspan(from, count);
  return {std::move_iterator(part.begin()), std::move_iterator(part.end())};
}

std::shared_ptr<const Error> unanswered(const std::string& why) {
  return std::make_shared<Error>(Code::timeout_unknown_outcome,
                                 why + " before the answer: the write may have been applied");
}

}  // namespace

// The part of a LocalMember that submits its proposals, on the loop of one shard. A group that is created again gets a
// new Pipeline. If the group only moves to another shard, the Pipeline stays on its loop, and posts the requests to the
// new shard.
struct LocalMember::State::Pipeline : std::enable_shared_from_this<Pipeline> {
  Pipeline(std::shared_ptr<State> its_handle, std::size_t its_shard, Random its_random)
      : handle(std::move(its_handle)),
        shard(its_shard),
        loop(*handle->hub_.port().facts().shards[shard].loop),
        random(its_random) {}

  // Runs `task` later on the pipeline's loop, unless the pipeline has ended by then.
  template <class Task>
  void post(Task task) {
    loop.post([self = shared_from_this(), task = std::move(task)]() mutable {
      if (self->handle != nullptr) task(*self->handle, *self);
    });
  }

  // The state of the LocalMember that this pipeline serves. Null once the pipeline has ended.
  std::shared_ptr<State> handle;
  const std::size_t shard;
  node::Loop& loop;
  Random random;
  std::shared_ptr<LocalRoute> route;  // null until the first proposal, like `client` and `proposer`
  std::unique_ptr<client::AsyncClient> client;
  std::unique_ptr<client::Proposer> proposer;
  std::vector<Batch> taken;
  // This pipeline has taken the proposals with the numbers [first, end), except for those that had already ended.
  std::uint64_t first = 0;
  std::uint64_t end = 0;
  std::vector<Ended> ended;  // the outcomes of proposals whose callbacks pass_on() has not queued yet
  bool is_passing_posted = false;
  node::TimerId gather_timer;
};

// The callbacks of consecutive proposals, with their results. They form one item of the CallbackQueue.
class LocalMember::State::Results final : public CallbackQueue::Series {
 public:
  Results(State& handle, Ended&& ended, std::vector<Done<Proposed>>&& callbacks, std::size_t bytes,
          std::size_t requests)
      : handle_(handle),
        ended_(std::move(ended)),
        callbacks_(std::move(callbacks)),
        bytes_(bytes),
        requests_(requests) {}

  [[nodiscard]] std::size_t size() const override { return callbacks_.size(); }

 private:
  // Runs the callback at position `at`. `handle_`, the state of the LocalMember, is still valid here: if a callback
  // destroys the LocalMember, the destructor first runs the remaining callbacks.
  void run(std::size_t at) override {
    if (at == 0) handle_.count_out(bytes_, requests_);
    if (at + 1 == callbacks_.size()) {
      const std::lock_guard lock(handle_.mutex_);
      handle_.started_ = std::max(handle_.started_, ended_.first + at);
      if (handle_.drained_after_) handle_.changed_.notify_all();
    }
    Done<Proposed> done = std::move(callbacks_[at]);
    if (done == nullptr) return;
    if (ended_.error != nullptr) return done(std::unexpected(*ended_.error));
    done(Result<Proposed>(std::in_place, std::move(ended_.results[at].result), ended_.results[at].index));
  }

  State& handle_;
  Ended ended_;
  std::vector<Done<Proposed>> callbacks_;
  std::size_t bytes_;
  std::size_t requests_;
};

// --- on the thread of the caller ---

void LocalMember::State::propose(Bytes&& command, Duration timeout, Done<Proposed>&& done, Errors errors,
                                 std::unique_ptr<node::Binding> binding) {
  if (waits_for_room_) errors = Errors::at_once;
  if (done == nullptr) done = [](const Result<Proposed>&) {};
  if (hub_.is_in_child()) return done(std::unexpected(MemberHub::forked()));
  const std::size_t bytes = command.size();
  const Instant deadline = deadline_of(timeout);
  const std::lock_guard lock(mutex_);
  if (!must_wait(bytes)) return add_proposal(std::move(command), deadline, std::move(done), errors, std::move(binding));
  add_waiting(proposal_callback, bytes, deadline, std::move(done),
              [this, command = std::move(command), deadline, errors,
               binding = std::move(binding)](Done<Proposed> told) mutable {
                add_proposal(std::move(command), deadline, std::move(told), errors, std::move(binding));
              });
}

void LocalMember::State::add_proposal(Bytes&& command, Instant deadline, Done<Proposed>&& done, Errors errors,
                                      std::unique_ptr<node::Binding> binding) {
  const std::size_t bytes = command.size();
  if (!take_room(bytes)) {
    return refuse(proposal_callback, [done = std::move(done), unused = std::move(binding),
                                      why = why_refused()]() mutable { done(std::unexpected(why)); });
  }
  const bool may_join = binding == nullptr && !inbox_.empty() && callers_.back().errors == errors;
  if (!may_join || !join_last_batch(command, deadline)) {
    inbox_.emplace_back(next_number_, 1, std::move(command), deadline, deadline, std::move(binding));
    callers_.push_back({.first = next_number_, .errors = errors});
  }
  Callers& callers = callers_.back();
  callers.each.push_back(std::move(done));
  callers.bytes += bytes;
  callers.deadline = inbox_.back().deadline;
  if (const std::uint64_t asked_in = queue_->current(); asked_in != 0) callers.asked_in = asked_in;
  ++next_number_;
  if (!std::exchange(is_shard_watched_, true)) hub_.loop().post([self = shared_from_this()] { self->watch_shard(); });
  if (!is_inbox_posted_ && (gathering_ == 0 || next_number_ - inbox_.front().first >= batch_count_max)) post_inbox();
}

// Appends the command to the last batch, or returns false if it does not fit there. The command is copied instead of
// moved, so that the caller's thread frees the memory that it has allocated. That is much faster than freeing it on
// another thread.
bool LocalMember::State::join_last_batch(BytesView command, Instant deadline) {
  if (command.size() > client::Proposer::batched_command_max) return false;
  Batch& batch = inbox_.back();
  const Instant earliest = std::min(batch.earliest, deadline);
  const Instant latest = std::max(batch.deadline, deadline);
  const std::size_t bytes_max = batch.count == 1 ? client::Proposer::batched_command_max : batch_bytes_max;
  if (batch.binding != nullptr || batch.count == batch_count_max || batch.data.size() > bytes_max ||
      earliest + deadlines_apart_max < latest) {
    return false;
  }
  if (batch.count++ == 1) {
    const Bytes first = std::exchange(batch.data, {});
    batch.data.reserve(std::min(batch_size_ * (raft::Commands::length_size + first.size()), batch_bytes_max));
    callers_.back().each.reserve(batch_size_);
    Encoder(batch.data).bytes(first);
  }
  Encoder(batch.data).bytes(command);
  batch.earliest = earliest;
  batch.deadline = latest;
  return true;
}

void LocalMember::State::post_inbox() {
  if (inbox_.empty() || closed_ || std::exchange(is_inbox_posted_, true)) return;
  if (pipeline_ == nullptr) {
    pipeline_ = std::make_shared<Pipeline>(shared_from_this(), hub_.port().shard_of(group_), hub_.fork_random());
  }
  pipeline_->post([](State& handle, Pipeline& pipeline) { handle.begin_proposals(pipeline); });
}

void LocalMember::State::show_view_to_pipeline() {
  if (pipeline_ == nullptr) return;
  pipeline_->post([view = view_](State& /*handle*/, Pipeline& pipeline) {
    if (pipeline.client != nullptr) tell_hosts(*view, *pipeline.client);
  });
}

// Ends the current pipeline, together with the proposals that it has already taken from `inbox_`. The proposals that
// are still in `inbox_` go to a new pipeline, or fail if this LocalMember is closed.
void LocalMember::State::retire_pipeline(const std::string& why) {
  if (pipeline_ != nullptr) {
    std::exchange(pipeline_, nullptr)->post([why](State& handle, Pipeline& old) { handle.end_pipeline(old, why); });
  }
  is_inbox_posted_ = false;
  gathering_ = 0;
  if (!closed_) return post_inbox();
  std::vector<Ended> ended;
  if (!inbox_.empty()) ended.emplace_back(inbox_.front().first, next_number_, std::make_shared<Error>(*closed_));
  drop_from_inbox(inbox_.size());
  pass_on(ended, nullptr);
}

// Removes the first `count` batches from `inbox_`, and destroys them later on a callback thread. A batch may own an
// object of the program (node::Binding::context), whose destructor must not run under the mutex.
void LocalMember::State::drop_from_inbox(std::size_t count) {
  if (count == 0) return;
  const auto end = inbox_.begin() + static_cast<std::ptrdiff_t>(count);
  std::vector<Batch> dropped(std::move_iterator(inbox_.begin()), std::move_iterator(end));
  inbox_.erase(inbox_.begin(), end);
  queue_->add({.name = proposal_callback, .task = [dropped = std::move(dropped)]() mutable { dropped.clear(); }});
}

// Fails every pending proposal with timeout_unknown_outcome, because any of them may still be applied. Called after
// close() if the shard's loop does not end the proposals in time.
void LocalMember::State::abandon_proposals() {
  std::vector<Ended> ended{{first_number_, next_number_, unanswered("the handle was destroyed")}};
  pass_on(ended, nullptr);
}

// --- on the loop of the hub ---

void LocalMember::State::watch_shard() {
  hub_.loop().wake_at(hub_.loop().now() + shard_grace, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->end_overdue();
  });
}

// Ends the proposals whose deadline passed more than shard_grace ago. Normally the Proposer ends a proposal at its
// deadline. But the Proposer cannot run if the program blocks the shard's loop, for example to wait for that proposal.
void LocalMember::State::end_overdue() {
  const Instant late = hub_.loop().now() - shard_grace;
  const std::lock_guard lock(mutex_);
  const std::size_t taken = callers_.size() - inbox_.size();
  std::size_t count = 0;
  while (count < callers_.size() && callers_[count].deadline < late) ++count;
  if (count > 0) {
    const auto number_at = [this](std::size_t at) { return at == callers_.size() ? next_number_ : callers_[at].first; };
    const std::uint64_t untaken = number_at(std::min(taken, count));
    std::vector<Ended> ended{{first_number_, untaken, unanswered("this node was held up")},
                             {untaken, number_at(count),
                              std::make_shared<Error>(Code::timeout, "this node is held up; nothing was changed")}};
    drop_from_inbox(count - std::min(taken, count));
    pass_on(ended, nullptr);
  }
  const Error held_up = *unanswered("this node was held up");
  for (const Callers& later : callers_) {
    if (later.errors == Errors::in_order || late <= later.deadline) continue;
    for (std::uint64_t number = std::max(later.first, first_number_); number < later.first + later.each.size();
         ++number) {
      refuse_ahead(number, Errors::at_once, held_up);
    }
  }
  is_shard_watched_ = !callers_.empty();
  if (is_shard_watched_) watch_shard();
}

// --- on the loop of the shard ---

void LocalMember::State::begin_proposals(Pipeline& pipeline) {
  std::unique_lock lock(mutex_);
  if (pipeline_.get() != &pipeline) return;
  const std::uint64_t accepted_to = drained_after_.value_or(UINT64_MAX);
  pipeline.taken.swap(inbox_);
  is_inbox_posted_ = false;
  if (gathering_ == 0) pipeline.loop.cancel(std::exchange(pipeline.gather_timer, {}));
  if (pipeline.taken.empty()) return;
  if (pipeline.first == 0) pipeline.first = pipeline.taken.front().first;
  pipeline.end = next_number_;
  batch_size_ = std::min<std::size_t>(pipeline.end - pipeline.taken.front().first, batch_count_max);
  lock.unlock();
  if (pipeline.proposer == nullptr) {
    pipeline.route = std::make_shared<LocalRoute>(hub_.port().shared_from_this(), pipeline.loop);
    pipeline.route->set_handle(pipeline.random.next() | 1);
    pipeline.client = client_of_handle(pipeline.loop, *hub_.port().facts().shards[pipeline.shard].network,
                                       pipeline.route, group_, pipeline.random.fork());
    pipeline.proposer = std::make_unique<client::Proposer>(pipeline.loop, *pipeline.client, pipeline.random.fork(),
                                                           client::ProposerOptions{.keeps_order = true, .rests = true});
    tell_hosts(*view(), *pipeline.client);
  }
  if (waits_for_room_) pipeline.proposer->wait_for_room();
  for (Batch& batch : pipeline.taken) {
    const auto begin = [&](std::uint64_t number, Bytes&& command) {
      if (number <= accepted_to) return begin_one(pipeline, batch, number, std::move(command));
      on_ended(pipeline, number, {Code::stopped, "the node is about to stop; nothing was changed"});
    };
    if (batch.count == 1) {
      begin(batch.first, std::move(batch.data));
      continue;
    }
    const raft::Commands commands(piece_of(std::move(batch.data)), batch.count);
    const auto done = [&pipeline, first = batch.first](std::size_t at, std::size_t count, Error error,
                                                       std::span<node::Settled> results) {
      pipeline.handle->on_ended(pipeline, first + at, std::move(error), results, count);
    };
    if (batch.first + batch.count - 1 <= accepted_to && pipeline.proposer->write_all(commands, batch.deadline, done))
      continue;
    for (std::uint64_t number = batch.first; const BytesView command : commands) begin(number++, Bytes(command));
  }
  pipeline.taken.clear();
  if (pipeline.taken.capacity() > batch_count_max) pipeline.taken = std::vector<Batch>();
  pipeline.proposer->flush();
}

// Submits one proposal. If the Proposer is overloaded, the proposal gets its error at once, ahead of the results of
// earlier proposals.
void LocalMember::State::begin_one(Pipeline& pipeline, Batch& batch, std::uint64_t number, Bytes&& command) {
  if (batch.binding != nullptr) return propose_in_term(pipeline, batch);
  Result<> admitted = pipeline.proposer->admit(batch.deadline);
  if (admitted) {
    pipeline.proposer->write(std::move(command), batch.deadline, [this, &pipeline, number](client::Outcome&& told) {
      node::Settled result{std::move(told.data), {told.index}};
      on_ended(pipeline, number, std::move(told.error), {&result, 1});
    });
    return;
  }
  const std::lock_guard lock(mutex_);
  if (number < first_number_) return;
  refuse_ahead(number, Errors::in_order, admitted.error());
  on_ended(pipeline, number, std::move(admitted.error()));
}

// Submits a proposal that is bound to one term. It takes the same route as the batches of the Proposer, so no later
// proposal overtakes it.
void LocalMember::State::propose_in_term(Pipeline& pipeline, Batch& batch) {
  const std::size_t shard = hub_.port().shard_of(group_);
  const std::uint64_t number = batch.first;
  auto propose = [shard, id = pipeline.route->handle(), group = group_, batch = std::move(batch)](
                     Host& host, LocalRoute::Answer answer) mutable {
    host.shard(shard).propose_in_term(group, std::move(batch.data), std::move(*batch.binding),
                                      batch.deadline - host.shard(shard).loop().now(), std::move(answer), id);
  };
  pipeline.route->call(shard, std::move(propose), [this, &pipeline, number](net::Reply reply) {
    node::Settled result;
    if (auto* data = std::get_if<net::Data>(&reply.body)) result = {std::move(data->data), data->index};
    on_ended(pipeline, number, std::move(reply.error), {&result, 1});
  });
}

void LocalMember::State::on_ended(Pipeline& pipeline, std::uint64_t first, Error&& error,
                                  std::span<node::Settled> results, std::size_t count) {
  std::vector<Ended>& ended = pipeline.ended;
  if (error.code == Code::ok) {
    ended.emplace_back(first, first + count)
        .results.assign(std::move_iterator(results.begin()), std::move_iterator(results.end()));
  } else if (!ended.empty() && ended.back().end == first && ended.back().error != nullptr &&
             *ended.back().error == error) {
    ended.back().end += count;
  } else {
    ended.emplace_back(first, first + count, std::make_shared<Error>(std::move(error)));
  }
  if (std::exchange(pipeline.is_passing_posted, true)) return;
  pipeline.post([](State& handle, Pipeline& own) { handle.pass_results(own); });
}

void LocalMember::State::pass_results(Pipeline& pipeline) {
  pipeline.is_passing_posted = false;
  const std::lock_guard lock(mutex_);
  pass_on(pipeline.ended, pipeline_.get() == &pipeline ? &pipeline : nullptr);
}

void LocalMember::State::end_pipeline(Pipeline& pipeline, const std::string& why) {
  if (pipeline.proposer != nullptr) pipeline.proposer->abandon(why);
  const std::shared_ptr<State> self = std::exchange(pipeline.handle, nullptr);
  pipeline.loop.cancel(pipeline.gather_timer);
  std::unique_lock lock(mutex_);
  // Ends the proposals of propose_in_term(). abandon() has not ended them, because they bypass the Proposer.
  pipeline.ended.emplace_back(pipeline.first, pipeline.end, unanswered(why));
  pass_on(pipeline.ended, nullptr);
  lock.unlock();
  pipeline.proposer.reset();
  pipeline.client.reset();
  pipeline.route.reset();
}

// --- on any thread ---

// Queues the callbacks for the outcomes in `ended`, in the order of the proposals. If a proposal gets several outcomes,
// only the first one counts.
//
// Callbacks often propose again. If each new proposal woke the shard's loop at once, the batches would keep shrinking.
// So new proposals wait in `inbox_` until the last of these callbacks has run, but for at most gather_time_max.
void LocalMember::State::pass_on(std::vector<Ended>& ended, Pipeline* from) {
  std::vector<CallbackQueue::Callback> callbacks;
  const std::uint64_t before = first_number_;
  const auto take = [&](Ended& one, std::uint64_t end) {
    while (first_number_ < end) callbacks.push_back(take_callers(one, end));
  };
  for (Ended& one : ended) {
    if (first_number_ < one.first) {
      const bool may_tell = from != nullptr && one.error != nullptr;
      for (std::uint64_t number = one.first; may_tell && number < one.end; ++number) {
        refuse_ahead(number, Errors::at_once, *one.error);
      }
      early_.emplace(one.first, std::move(one));
      continue;
    }
    while (first_number_ < one.end) {
      take(one, early_.empty() ? one.end : std::min(one.end, early_.begin()->first));
      while (!early_.empty() && early_.begin()->first <= first_number_) {
        const auto next = early_.extract(early_.begin());
        take(next.mapped(), next.mapped().end);
      }
    }
  }
  ended.clear();
  if (ended.capacity() > batch_count_max) ended = std::vector<Ended>();
  if (first_number_ - before > 1 && from != nullptr) {
    gathering_ = first_number_;
    callbacks.push_back({.name = proposal_callback, .task = [this, number = gathering_] { end_gathering(number); }});
    if (from->gather_timer == node::TimerId{}) {
      from->gather_timer = from->loop.wake_at(from->loop.now() + gather_time_max, [this, from] {
        from->gather_timer = {};
        end_gathering(UINT64_MAX);
      });
    }
  }
  queue_->add_all(callbacks);
  if (drained_after_) changed_.notify_all();
  if (closed_) finish_closing();
}

// Reports the error `why` to the proposal `number` now, without waiting for the results of earlier proposals. `least`
// selects the proposals to which this applies: Errors::in_order means all of them, and Errors::at_once means only those
// that were made with Errors::at_once.
void LocalMember::State::refuse_ahead(std::uint64_t number, Errors least, const Error& why) {
  Callers& callers = *std::prev(std::ranges::upper_bound(callers_, number, {}, &Callers::first));
  Done<Proposed>& done = callers.each[number - callers.first];
  if (callers.errors < least || done == nullptr) return;
  const std::size_t bytes = callers.bytes / callers.each.size();
  callers.bytes -= bytes;
  refuse(proposal_callback, [this, bytes, done = std::exchange(done, nullptr), why]() mutable {
    count_out(bytes);
    done(std::unexpected(why));
  });
}

// Returns the callbacks of the oldest pending proposals, as one item for the CallbackQueue. Stops before the proposal
// `end`, or at the end of a batch. When the item runs, the bytes of these proposals stop counting as in flight.
CallbackQueue::Callback LocalMember::State::take_callers(Ended& ended, std::uint64_t end) {
  Callers& callers = callers_.front();
  const std::span rest = std::span(callers.each).subspan(first_number_ - callers.first);
  const std::size_t count = std::min<std::size_t>(end - first_number_, rest.size());
  const std::size_t bytes = callers.bytes * count / rest.size();
  Ended own{first_number_, first_number_ + count, ended.error};
  if (own.error == nullptr) own.results = take_part(ended.results, first_number_ - ended.first, count);
  std::vector<Done<Proposed>> callbacks = take_part(callers.each, first_number_ - callers.first, count);
  const auto refused = std::count(callbacks.begin(), callbacks.end(), nullptr);
  CallbackQueue::Callback series{.name = proposal_callback, .asked_in = callers.asked_in};
  series.series = std::make_shared<Results>(*this, std::move(own), std::move(callbacks), bytes,
                                            count - static_cast<std::size_t>(refused));
  first_number_ += count;
  callers.bytes -= bytes;
  if (count == rest.size()) callers_.pop_front();
  return series;
}

// Submits the proposals that were held back in `inbox_` to form a larger batch. New proposals are no longer held back
// either, unless pass_on() has since begun a new period of holding back (`gathering_` is above `number`).
void LocalMember::State::end_gathering(std::uint64_t number) {
  const std::lock_guard lock(mutex_);
  if (gathering_ <= number) gathering_ = 0;
  post_inbox();
}

}  // namespace zraft::host
