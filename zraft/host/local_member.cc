// SPDX-License-Identifier: Apache-2.0
//
// See local_member.h. A call passes three threads:
//
//   caller: limits --> loop of the hub: client, retries, timeouts --> thread of the hub: callback
//
// The loop keeps every request until it ends, so closing the handle ends each exactly once. Proposals pass from thread
// to thread in batches, and each needs one allocation on the whole way.
#include "zraft/host/local_member.h"

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <deque>
#include <utility>

#include "zraft/client/exactly_once.h"
#include "zraft/host/local_member_callbacks.h"
#include "zraft/host/local_member_hub.h"
#include "zraft/host/local_member_requests.h"
#include "zraft/host/shard.h"
#include "zraft/net/system_seed.h"

namespace zraft::host {
namespace {

constexpr Duration handle_timeout_max = Duration::seconds(std::int64_t{365} * 24 * 3600);
// After this time without a proposal the session is closed, because its keep-alives would keep an idle group awake.
constexpr Duration session_rest_after = Duration::seconds(10);
// See gather_during(). With 1,024 in flight, several batches of this size keep more threads busy than one of all.
constexpr std::size_t gathered_max = 256;
constexpr Duration gather_time_max = Duration::milliseconds(1);
constexpr const char* proposal_callback = "the callback of propose()";

Duration within_limits(Duration timeout) { return std::clamp(timeout, Duration::nanoseconds(1), handle_timeout_max); }

}  // namespace

class LocalMember::State final : public MemberHub::Handle, public std::enable_shared_from_this<State> {
 public:
  State(MemberHub& hub, std::string group, MemberCallbacks callbacks);

  // --- on any thread ---
  void on_view(MemberHub::View view) override;
  [[nodiscard]] bool hears_failures() const override { return hears_failures_; }
  void refuse_proposals() override;
  std::size_t await_proposals(MemberHub::Deadline deadline) override;
  void close(const std::string& why) override;
  void wait_for_callbacks() override { queue_->finish(CallbackQueue::Until::earlier_have_run); }
  void leave();
  [[nodiscard]] MemberHub::View view();
  [[nodiscard]] std::uint32_t program_version() const { return program_version_; }
  [[nodiscard]] Instant deadline_of(Duration timeout) const { return loop_.now() + within_limits(timeout); }
  // Calls this function of MemberRequests on the loop, and passes its result on to `done`. Or refuses the request.
  template <class T, class Request, class... Arguments>
  void accept(const char* name, std::size_t bytes, Done<T> done, Request request, Arguments... arguments);
  void propose(Bytes command, Duration timeout, Done<Proposed> done, std::unique_ptr<node::Binding> binding = nullptr);

 private:
  struct Proposal {
    Bytes command;  // any thread may read it, until the last attempt has gone
    Duration timeout;
    Done<Proposed> done;
    std::uint64_t asked_in = 0;              // see CallbackQueue
    std::unique_ptr<node::Binding> binding;  // null: the command is for any leader
    std::size_t bytes = command.size();
    std::uint64_t write = 0;  // its number in `writes_`
    bool is_refused = false;  // by a drain
    bool has_ended = false;   // only for the loop, which leaves `result` to the callback
    std::optional<Result<Proposed>> result = {};
  };
  using Proposals = std::vector<std::shared_ptr<Proposal>>;

  void set_view(MemberHub::View view);
  void tell_older_forms(const GroupView& before);
  void follow(const GroupView& view);
  void post(node::Task task);
  void connect();
  void disconnect(const std::string& why);
  template <class T>
  [[nodiscard]] bool admits(const char* name, std::size_t bytes, Done<T>& done, std::unique_lock<std::mutex>& lock);
  void count_out(std::size_t bytes, bool is_awaited);
  void post_inbox();
  void gather_during(std::vector<CallbackQueue::Callback>& callbacks);
  void end_gathering(std::uint64_t number);
  void begin_proposals();
  void propose_in_term(Proposals proposals);
  void on_written(Proposal& proposal, client::Outcome&& outcome);
  void pass_results_soon();
  [[nodiscard]] CallbackQueue::Callback callback_of(std::shared_ptr<Proposal> proposal);
  void pass_results();

  MemberHub& hub_;
  net::EventLoop& loop_;
  const std::string group_;
  const bool hears_failures_;
  const std::shared_ptr<CallbackQueue> queue_;
  std::atomic<std::uint32_t> program_version_ = 0;  // of the view; a program may ask before each proposal

  std::mutex mutex_;  // guards the members up to the next empty line
  std::shared_ptr<const MemberCallbacks> callbacks_;
  MemberHub::View view_;  // null before the first one
  Error told_failure_;
  std::optional<Error> closed_;
  // After close(): refusals wait here until the loop has ended the earlier requests.
  std::optional<std::vector<CallbackQueue::Callback>> late_refusals_;
  bool is_draining_ = false;
  std::size_t awaited_ = 0;  // the proposals for which a drain waits
  std::condition_variable has_drained_;
  std::size_t requests_ = 0;
  std::size_t bytes_ = 0;
  Proposals inbox_;
  bool is_inbox_posted_ = false;
  std::uint64_t gathering_ = 0;  // not 0: proposals wait in the inbox; see gather_during()

  // Only for the loop.
  std::unique_ptr<client::AsyncClient> client_;  // null: the handle is closed
  std::unique_ptr<client::ExactlyOnce> writes_;
  std::unique_ptr<MemberRequests> others_;  // null until the first request
  raft::GroupId group_id_;
  std::deque<std::shared_ptr<Proposal>> proposals_;  // in the order of the calls
  bool is_passing_posted_ = false;
  std::uint64_t last_number_ = 0;
  node::TimerId rest_timer_;
  node::TimerId gather_timer_;
};

LocalMember::State::State(MemberHub& hub, std::string group, MemberCallbacks callbacks)
    : hub_(hub),
      loop_(hub.loop()),
      group_(std::move(group)),
      hears_failures_(callbacks.on_failed != nullptr || callbacks.on_change != nullptr),
      queue_(std::make_shared<CallbackQueue>(
          loop_, hub.pool(),
          [&hub, name = group_](const std::string& text) { hub.complain("group " + name + ": " + text); })),
      callbacks_(std::make_shared<const MemberCallbacks>(std::move(callbacks))) {}

// --- the view ---

void LocalMember::State::on_view(MemberHub::View view) {
  const std::lock_guard lock(mutex_);
  if (closed_) return;
  if (view_ == nullptr) loop_.post([self = shared_from_this()] { self->connect(); });
  post([this, view] { follow(*view); });
  set_view(std::move(view));
}

MemberHub::View LocalMember::State::view() {
  const std::lock_guard lock(mutex_);
  return view_;
}

// Requires: the mutex is held.
void LocalMember::State::set_view(MemberHub::View view) {
  const MemberHub::View before = std::exchange(view_, std::move(view));
  program_version_ = view_->program_version;
  tell_older_forms(before == nullptr ? GroupView() : *before);
  if (!callbacks_->on_change) return;
  queue_->add(
      {.name = "on_change", .task = [to = callbacks_, view = view_] { to->on_change(*view); }, .is_event = true});
}

// A member that starts again and again may fail for the same reason each time.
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

// In a group that was created again, the id of the session may be that of another one.
void LocalMember::State::follow(const GroupView& view) {
  if (view.state == GroupView::State::runs) {
    const raft::GroupId before = std::exchange(group_id_, view.group_id);
    if (before != raft::GroupId{} && before != group_id_) {
      disconnect("the group was created again");
      connect();
    }
  }
  tell_hosts(view, *client_);
  if (others_ != nullptr) others_->on_view(view);
}

// Drops the task if the handle is closed first.
void LocalMember::State::post(node::Task task) {
  loop_.post([self = shared_from_this(), task = std::move(task)]() mutable {
    if (self->client_ != nullptr) task();
  });
}

// --- the life of a handle ---

void LocalMember::State::connect() {
  client_ = client_of_handle(hub_, group_);
  writes_ = std::make_unique<client::ExactlyOnce>(loop_, *client_, Random(net::seed_of_the_system()),
                                                  /*keeps_order=*/true);
}

void LocalMember::State::disconnect(const std::string& why) {
  loop_.cancel(std::exchange(rest_timer_, {}));
  for (const auto& proposal : proposals_) {
    if (std::exchange(proposal->has_ended, true)) continue;
    const bool is_in_doubt = proposal->binding != nullptr || writes_->may_be_applied(proposal->write);
    proposal->result =
        is_in_doubt ? fail(Code::timeout_unknown_outcome, why + " before the answer: the write may have been applied")
                    : fail(Code::stopped, why + "; nothing was changed");
  }
  writes_.reset();
  client_.reset();
  pass_results();
}

void LocalMember::State::refuse_proposals() {
  const std::lock_guard lock(mutex_);
  is_draining_ = true;
}

std::size_t LocalMember::State::await_proposals(MemberHub::Deadline deadline) {
  std::unique_lock lock(mutex_);
  has_drained_.wait_until(lock, deadline, [this] { return awaited_ == 0; });
  return awaited_;
}

void LocalMember::State::close(const std::string& why) {
  const std::lock_guard lock(mutex_);
  if (closed_) return;
  closed_ = Error{Code::stopped, why + "; nothing was changed"};
  late_refusals_.emplace();
  GroupView last{.state = GroupView::State::stopped, .term = view_->term, .self = view_->self};
  last.program_version = view_->program_version;
  set_view(std::make_shared<const GroupView>(std::move(last)));
  post_inbox();
  post([this, why] {
    disconnect(why);
    if (others_ != nullptr) others_->end(why);
    others_.reset();
    const std::lock_guard again(mutex_);
    queue_->add_all(*late_refusals_);
    late_refusals_.reset();
  });
}

// What the callbacks own is destroyed here, and not later on a thread of the node.
void LocalMember::State::leave() {
  close("the handle was destroyed");
  hub_.run_on_loop([] {});
  queue_->finish(CallbackQueue::Until::is_empty);
  hub_.remove(group_, this);
  std::shared_ptr<const MemberCallbacks> last;
  const std::lock_guard lock(mutex_);
  last.swap(callbacks_);
}

// --- requests ---

// Counts a request, and returns with the mutex held. Returns false if it has refused the request.
template <class T>
bool LocalMember::State::admits(const char* name, std::size_t bytes, Done<T>& done,
                                std::unique_lock<std::mutex>& lock) {
  if (done == nullptr) done = [](const Result<T>&) {};
  if (loop_.is_in_child()) {
    done(fail(Code::stopped, "this process was forked from the one that runs the node"));
    return false;
  }
  lock = std::unique_lock(mutex_);
  if (!closed_ && requests_ < requests_max && (bytes_ == 0 || bytes == 0 || bytes_ + bytes <= bytes_max)) {
    ++requests_;
    bytes_ += bytes;
    return true;
  }
  Error why = closed_.value_or(
      Error{Code::busy, "the handle has " + std::to_string(requests_) + " requests with " + std::to_string(bytes_) +
                            " bytes in flight: wait for their callbacks first; nothing was changed"});
  auto task = [done = std::move(done), why = std::move(why)]() mutable { done(std::unexpected(std::move(why))); };
  CallbackQueue::Callback refusal{.name = name, .task = std::move(task), .asked_in = queue_->current()};
  late_refusals_ ? late_refusals_->push_back(std::move(refusal)) : queue_->add(std::move(refusal));
  return false;
}

// Runs before the callback of the request, so this object still exists: leave() waits for it.
void LocalMember::State::count_out(std::size_t bytes, bool is_awaited) {
  const std::lock_guard lock(mutex_);
  --requests_;
  bytes_ -= bytes;
  if (is_awaited && --awaited_ == 0 && is_draining_) has_drained_.notify_all();
}

template <class T, class Request, class... Arguments>
void LocalMember::State::accept(const char* name, std::size_t bytes, Done<T> done, Request request,
                                Arguments... arguments) {
  std::unique_lock<std::mutex> lock;
  if (!admits(name, bytes, done, lock)) return;
  Done<T> pass_on = [this, name, bytes, asked_in = queue_->current(),
                     done = std::move(done)](Result<T> result) mutable {
    auto task = [this, bytes, done = std::move(done), result = std::move(result)]() mutable {
      count_out(bytes, /*is_awaited=*/false);
      done(std::move(result));
    };
    queue_->add({.name = name, .task = std::move(task), .asked_in = asked_in});
  };
  loop_.post([this, request, ... arguments = std::move(arguments), pass_on = std::move(pass_on)]() mutable {
    if (others_ == nullptr) {
      others_ = std::make_unique<MemberRequests>(hub_, group_);
      others_->on_view(*view());
    }
    (*others_.*request)(std::move(arguments)..., std::move(pass_on));
  });
}

void LocalMember::State::propose(Bytes command, Duration timeout, Done<Proposed> done,
                                 std::unique_ptr<node::Binding> binding) {
  auto proposal =
      std::make_shared<Proposal>(std::move(command), timeout, std::move(done), queue_->current(), std::move(binding));
  std::unique_lock<std::mutex> lock;
  if (!admits(proposal_callback, proposal->bytes, proposal->done, lock)) return;
  proposal->is_refused = is_draining_;
  if (!is_draining_) ++awaited_;
  inbox_.push_back(std::move(proposal));
  if (gathering_ == 0 || inbox_.size() >= gathered_max) post_inbox();
}

// Requires: the mutex is held.
void LocalMember::State::post_inbox() {
  if (inbox_.empty() || std::exchange(is_inbox_posted_, true)) return;
  loop_.post([this] { begin_proposals(); });
}

void LocalMember::State::begin_proposals() {
  loop_.cancel(std::exchange(rest_timer_, {}));
  Proposals batch;
  bool is_closed = false;
  {
    const std::lock_guard lock(mutex_);
    batch.swap(inbox_);
    is_inbox_posted_ = false;
    is_closed = closed_.has_value();
    if (gathering_ == 0) loop_.cancel(std::exchange(gather_timer_, {}));
    inbox_.reserve(std::min(batch.size(), gathered_max));
  }
  const Instant now = loop_.now();
  std::vector<CallbackQueue::Callback> refusals;
  Proposals bound;
  for (std::shared_ptr<Proposal>& one : batch) {
    Proposal& proposal = *one;
    const Instant deadline = now + within_limits(proposal.timeout);
    if (proposal.is_refused || (is_closed && proposal.binding != nullptr)) {
      proposals_.push_back(std::move(one));
      on_written(proposal, {.error = {Code::stopped, "the node is about to stop; nothing was changed"}, .data = {}});
    } else if (proposal.binding != nullptr) {
      proposals_.push_back(one);
      bound.push_back(std::move(one));
    } else if (const Result<> admitted = writes_->admit(deadline); !admitted) {
      proposal.result = std::unexpected(admitted.error());
      refusals.push_back(callback_of(std::move(one)));
    } else {
      proposals_.push_back(one);
      proposal.write =
          writes_->write_shared({std::move(one), proposal.command}, deadline,
                                [this, &proposal](client::Outcome&& told) { on_written(proposal, std::move(told)); });
    }
  }
  if (!bound.empty()) propose_in_term(std::move(bound));
  if (!refusals.empty()) queue_->add_all(refusals);
}

// The loop of the group takes the command and the context, which nobody else uses.
void LocalMember::State::propose_in_term(Proposals proposals) {
  hub_.door().at_shard(group_, [self = shared_from_this(), proposals = std::move(proposals)](Shard& shard) {
    for (const std::shared_ptr<Proposal>& proposal : proposals) {
      const auto answer = [self, proposal](net::Reply reply) {
        client::Outcome outcome{.error = std::move(reply.error), .data = {}};
        if (auto* data = std::get_if<net::Data>(&reply.body)) {
          outcome.data = std::move(data->data);
          outcome.index = data->index.value;
        }
        self->post([state = self.get(), proposal, outcome = std::move(outcome)]() mutable {
          if (!proposal->has_ended) state->on_written(*proposal, std::move(outcome));
        });
      };
      shard.propose_in_term(self->group_, std::move(proposal->command), std::move(*proposal->binding),
                            within_limits(proposal->timeout), answer);
    }
  });
}

CallbackQueue::Callback LocalMember::State::callback_of(std::shared_ptr<Proposal> proposal) {
  const std::uint64_t asked_in = proposal->asked_in;
  auto task = [this, proposal = std::move(proposal)] {
    count_out(proposal->bytes, !proposal->is_refused);
    std::exchange(proposal->done, nullptr)(std::move(*proposal->result));
  };
  return {.name = proposal_callback, .task = std::move(task), .asked_in = asked_in};
}

void LocalMember::State::on_written(Proposal& proposal, client::Outcome&& outcome) {
  proposal.has_ended = true;
  if (outcome.error.code == Code::ok) {
    proposal.result.emplace(std::in_place, std::move(outcome.data), raft::Index{outcome.index});
  } else {
    proposal.result = std::unexpected(std::move(outcome.error));
  }
  if (!std::exchange(is_passing_posted_, true)) pass_results_soon();
}

void LocalMember::State::pass_results_soon() {
  post([this] {
    is_passing_posted_ = false;
    pass_results();
    if (!proposals_.empty() || rest_timer_ != node::TimerId{}) return;
    rest_timer_ = loop_.wake_at(loop_.now() + session_rest_after, [this] { writes_->rest(); });
  });
}

// A result waits for those of earlier proposals.
void LocalMember::State::pass_results() {
  std::vector<CallbackQueue::Callback> callbacks;
  callbacks.reserve(std::min(proposals_.size(), gathered_max) + 1);
  for (; !proposals_.empty() && proposals_.front()->has_ended; proposals_.pop_front()) {
    callbacks.push_back(callback_of(std::move(proposals_.front())));
  }
  if (callbacks.size() > 1) gather_during(callbacks);
  queue_->add_all(callbacks);
}

// Callbacks often propose again. If the loop woke up for the first of these proposals, the batches would become smaller
// in each round. So they wait until the last callback has run, but only for a moment: a callback may be slow.
void LocalMember::State::gather_during(std::vector<CallbackQueue::Callback>& callbacks) {
  const std::lock_guard lock(mutex_);
  gathering_ = ++last_number_;
  callbacks.push_back({.name = proposal_callback, .task = [this, number = gathering_] { end_gathering(number); }});
  if (gather_timer_ != node::TimerId{}) return;
  gather_timer_ = loop_.wake_at(loop_.now() + gather_time_max, [self = shared_from_this()] {
    self->gather_timer_ = {};
    self->end_gathering(self->last_number_);
  });
}

// Unless a later one has begun.
void LocalMember::State::end_gathering(std::uint64_t number) {
  const std::lock_guard lock(mutex_);
  if (gathering_ <= number) gathering_ = 0;
  post_inbox();
}

// --- LocalMember ---

Result<std::unique_ptr<LocalMember>> make_local_member(std::shared_ptr<MemberHub> hub, const std::string& group,
                                                       MemberCallbacks callbacks) {
  if (group.empty()) return fail(Code::bad_request, "the name of the group is empty");
  using State = LocalMember::State;
  std::shared_ptr<State> state;
  const Result<> added =
      hub->add(group, [&] { return state = std::make_shared<State>(*hub, group, std::move(callbacks)); });
  if (!added) return fail(added);
  return std::make_unique<LocalMember>(std::move(hub), std::move(state));
}

LocalMember::LocalMember(std::shared_ptr<MemberHub> hub, std::shared_ptr<State> state)
    : hub_(std::move(hub)), state_(std::move(state)) {}

// The threads do not exist in a child of fork(). There the hub keeps the state, and is never destroyed.
// NOLINTNEXTLINE(bugprone-exception-escape): shared_from_this() has an owner
LocalMember::~LocalMember() {
  if (hub_->loop().is_in_child()) {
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
  return hub_->loop().is_in_child() ? GroupView{.state = GroupView::State::stopped} : *state_->view();
}

std::uint32_t LocalMember::program_version() const { return state_->program_version(); }

Result<> LocalMember::may_block() const {
  if (!hub_->is_own_thread()) return {};
  return fail(Code::bad_request,
              "blocking call in a callback or state machine of the same node; make this call on another thread");
}

}  // namespace zraft::host
