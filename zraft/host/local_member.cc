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
#include <deque>
#include <utility>

#include "zraft/client/exactly_once.h"
#include "zraft/host/local_member_callbacks.h"
#include "zraft/host/local_member_hub.h"
#include "zraft/monitoring/host_metrics.h"
#include "zraft/net/system_seed.h"

namespace zraft::host {
namespace {

constexpr Duration handle_timeout_max = Duration::seconds(std::int64_t{365} * 24 * 3600);
constexpr Duration barrier_attempt_max = Duration::seconds(3600);
constexpr Duration barrier_pause_min = Duration::milliseconds(2);
constexpr Duration barrier_pause_max = Duration::milliseconds(64);
// After this time without a proposal the session is closed, because its keep-alives would keep an idle group awake.
constexpr Duration session_rest_after = Duration::seconds(10);
// See gather_during(). With 1,024 in flight, several batches of this size keep more threads busy than one of all.
constexpr std::size_t gathered_max = 256;
constexpr Duration gather_time_max = Duration::milliseconds(1);
constexpr const char* proposal_callback = "the callback of propose()";

Duration within_limits(Duration timeout) { return std::clamp(timeout, Duration::nanoseconds(1), handle_timeout_max); }

bool may_pass_barrier(Code code) {
  return code == Code::not_leader || code == Code::leader_changed || code == Code::loading || code == Code::busy ||
         code == Code::timeout;
}

Result<net::PeerStatus> member_status_of(net::Reply reply) {
  if (reply.error.code != Code::ok) return std::unexpected(std::move(reply.error));
  return std::move(monitoring::best_first(std::move(std::get<net::Status>(reply.body).peers)).front());
}

}  // namespace

class LocalMember::State final : public MemberHub::Handle, public std::enable_shared_from_this<State> {
 public:
  State(MemberHub& hub, std::string group, MemberCallbacks callbacks);

  // --- on any thread ---
  void begin(const MemberHub::Known& known) override;
  void on_event(const MemberEvent& event) override;
  [[nodiscard]] bool hears_failures() const override { return hears_failures_; }
  void close(const std::string& why) override;
  void wait_for_callbacks() override { queue_->finish(CallbackQueue::Until::earlier_have_run); }
  void leave();
  [[nodiscard]] std::uint32_t program_version() const { return program_version_; }
  [[nodiscard]] Instant deadline_of(Duration timeout) const { return loop_.now() + within_limits(timeout); }
  // Runs `start` on the loop, with a Done that passes the result on to `done`. Or refuses the request.
  template <class T, class Start>
  void accept(const char* name, Done<T> done, Start start);
  void propose(Bytes command, Duration timeout, Done<Proposed> done);

  // --- on the loop ---
  void read_barrier(Instant deadline, Done<raft::Index> done);
  void status(Done<net::PeerStatus> done);
  void metrics(Done<std::string> done);
  void upgrade(Instant deadline, Done<std::uint32_t> done);

 private:
  using Answer = MemberHub::Answer;
  struct Proposal {
    Bytes command;  // any thread may read it, until the last attempt has gone
    Duration timeout;
    Done<Proposed> done;
    std::uint64_t asked_in = 0;  // see CallbackQueue
    std::optional<Result<Proposed>> result = {};
  };
  struct Question {
    Answer answer;
    node::TimerId timer = {};
    std::string obstacle = {};  // the last refusal
  };

  void tell_failure(const Error& why);
  void tell_leadership(std::optional<raft::Term> term);
  void post(node::Task task);
  void look_at_member(std::optional<Error> last_failure);
  void connect();
  void disconnect(const std::string& why);
  template <class T>
  [[nodiscard]] bool admits(const char* name, std::size_t bytes, Done<T>& done, std::unique_lock<std::mutex>& lock);
  void count_out(std::size_t bytes);
  void post_inbox();
  void gather_during(std::vector<CallbackQueue::Callback>& callbacks);
  void end_gathering(std::uint64_t number);
  void begin_proposals();
  void on_written(Proposal& proposal, client::Outcome&& outcome);
  [[nodiscard]] CallbackQueue::Callback callback_of(std::shared_ptr<Proposal> proposal);
  void pass_results();
  [[nodiscard]] std::uint64_t ask(Answer answer);
  [[nodiscard]] Answer answer_from_any_thread(std::uint64_t number);
  void answer(std::uint64_t number, net::Reply reply);
  void try_barrier(std::uint64_t number, Instant deadline, Duration pause);

  MemberHub& hub_;
  net::EventLoop& loop_;
  const std::string group_;
  const bool hears_failures_;
  const std::shared_ptr<CallbackQueue> queue_;
  std::atomic<std::uint32_t> program_version_ = 0;

  std::mutex mutex_;  // guards the next nine members
  std::shared_ptr<const MemberCallbacks> callbacks_;
  std::optional<Error> closed_;
  std::optional<raft::Term> leadership_;  // as the program was told
  bool has_told_failure_ = false;
  std::size_t requests_ = 0;
  std::size_t bytes_ = 0;
  std::vector<std::shared_ptr<Proposal>> inbox_;
  bool is_inbox_posted_ = false;
  std::uint64_t gathering_ = 0;  // not 0: proposals wait in the inbox; see gather_during()

  // Only for the loop.
  std::unique_ptr<client::AsyncClient> client_;  // null: the handle is closed
  std::unique_ptr<client::ExactlyOnce> writes_;
  std::optional<raft::GroupId> group_id_;
  std::deque<std::shared_ptr<Proposal>> proposals_;  // in the order of the calls
  bool is_passing_posted_ = false;
  std::map<std::uint64_t, Question> questions_;  // all other requests
  std::set<std::uint64_t> upgrades_;             // the questions that wait for the client
  std::uint64_t last_number_ = 0;
  node::TimerId rest_timer_;
  node::TimerId gather_timer_;
};

LocalMember::State::State(MemberHub& hub, std::string group, MemberCallbacks callbacks)
    : hub_(hub),
      loop_(hub.loop()),
      group_(std::move(group)),
      hears_failures_(callbacks.on_failed != nullptr),
      queue_(std::make_shared<CallbackQueue>(
          loop_, hub.pool(),
          [&hub, name = group_](const std::string& text) { hub.complain("group " + name + ": " + text); })),
      callbacks_(std::make_shared<const MemberCallbacks>(std::move(callbacks))) {}

// --- events; the functions that tell the program require that the mutex is held ---

void LocalMember::State::begin(const MemberHub::Known& known) {
  const std::lock_guard lock(mutex_);
  program_version_ = known.program_version;
  tell_leadership(known.leadership);
  loop_.post([self = shared_from_this(), failure = known.failure] {
    self->connect();
    self->look_at_member(failure);
  });
}

void LocalMember::State::on_event(const MemberEvent& event) {
  const std::lock_guard lock(mutex_);
  if (closed_) return;
  switch (event.what) {
    case MemberEvent::What::leadership_start: return tell_leadership(event.term);
    case MemberEvent::What::leadership_end:
      if (leadership_ == event.term) tell_leadership(std::nullopt);
      return;
    case MemberEvent::What::failed: return tell_failure(event.why);
    case MemberEvent::What::program_version:
      program_version_ = event.program_version;
      return post([this] { look_at_member(std::nullopt); });
  }
}

void LocalMember::State::tell_failure(const Error& why) {
  has_told_failure_ = true;
  if (!hears_failures_) return;
  queue_->add({.name = "on_failed", .task = [to = callbacks_, why] { to->on_failed(why); }, .is_event = true});
}

void LocalMember::State::tell_leadership(std::optional<raft::Term> term) {
  const std::optional<raft::Term> before = std::exchange(leadership_, term);
  if (before && callbacks_->on_leadership_end) {
    auto task = [to = callbacks_, before] { to->on_leadership_end(*before); };
    queue_->add({.name = "on_leadership_end", .task = std::move(task), .is_event = true});
  }
  if (term && callbacks_->on_leadership_start) {
    auto task = [to = callbacks_, term] { to->on_leadership_start(*term); };
    queue_->add({.name = "on_leadership_start", .task = std::move(task), .is_event = true});
  }
}

// Drops the task if the handle is closed first.
void LocalMember::State::post(node::Task task) {
  loop_.post([self = shared_from_this(), task = std::move(task)]() mutable {
    if (self->client_ != nullptr) task();
  });
}

// Runs when the handle is made, and when its member starts. In a group that was created again, the id of the session
// may be that of another one.
void LocalMember::State::look_at_member(std::optional<Error> last_failure) {
  status([this, last_failure = std::move(last_failure)](const Result<net::PeerStatus>& member) {
    if (!member) return;
    if (std::exchange(group_id_, member->group_id).value_or(member->group_id) != member->group_id) {
      disconnect("the group was created again");
      connect();
    }
    const std::lock_guard lock(mutex_);
    const bool is_down = member->role == "stopped" || member->role == "damaged";
    if (last_failure && is_down && !has_told_failure_ && !closed_) tell_failure(*last_failure);
  });
}

// --- the life of a handle ---

// The name makes other nodes, also those of earlier versions, give this client the rights of its node.
void LocalMember::State::connect() {
  Random random(net::seed_of_the_system());
  client::Settings settings{.hosts = {hub_.door().address},
                            .group = group_,
                            .name = net::etcd_front_end,
                            .attempt_timeout = client::patience_for(hub_.door().election_timeout)};
  client_ = std::make_unique<client::AsyncClient>(loop_, hub_.links(), std::move(settings), random.fork(),
                                                  client::AsyncClient::Place::inside_first_host);
  writes_ = std::make_unique<client::ExactlyOnce>(loop_, *client_, random.fork(), /*keeps_order=*/true);
}

void LocalMember::State::disconnect(const std::string& why) {
  loop_.cancel(std::exchange(rest_timer_, {}));
  writes_.reset();
  client_.reset();
  for (const auto& proposal : proposals_) {
    if (proposal->result) continue;
    proposal->result = fail(Code::timeout_unknown_outcome, why + " before the answer: the write may have been applied");
  }
  pass_results();
  for (const std::uint64_t number : std::exchange(upgrades_, {})) answer(number, {.error = {Code::stopped, why}});
}

void LocalMember::State::close(const std::string& why) {
  const std::lock_guard lock(mutex_);
  if (closed_) return;
  closed_ = Error{Code::stopped, why + "; nothing was changed"};
  tell_leadership(std::nullopt);
  post_inbox();
  post([this, why] {
    disconnect(why);
    while (!questions_.empty()) answer(questions_.begin()->first, {.error = {Code::stopped, why}});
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
  queue_->add({.name = name, .task = std::move(task), .asked_in = queue_->current()});
  return false;
}

// Runs before the callback of the request, so this object still exists: leave() waits for it.
void LocalMember::State::count_out(std::size_t bytes) {
  const std::lock_guard lock(mutex_);
  --requests_;
  bytes_ -= bytes;
}

template <class T, class Start>
void LocalMember::State::accept(const char* name, Done<T> done, Start start) {
  std::unique_lock<std::mutex> lock;
  if (!admits(name, 0, done, lock)) return;
  Done<T> pass_on = [this, name, asked_in = queue_->current(), done = std::move(done)](Result<T> result) mutable {
    auto task = [this, done = std::move(done), result = std::move(result)]() mutable {
      count_out(0);
      done(std::move(result));
    };
    queue_->add({.name = name, .task = std::move(task), .asked_in = asked_in});
  };
  loop_.post(
      [this, start = std::move(start), pass_on = std::move(pass_on)]() mutable { start(*this, std::move(pass_on)); });
}

void LocalMember::State::propose(Bytes command, Duration timeout, Done<Proposed> done) {
  auto proposal = std::make_shared<Proposal>(std::move(command), timeout, std::move(done), queue_->current());
  std::unique_lock<std::mutex> lock;
  if (!admits(proposal_callback, proposal->command.size(), proposal->done, lock)) return;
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
  std::vector<std::shared_ptr<Proposal>> batch;
  {
    const std::lock_guard lock(mutex_);
    batch.swap(inbox_);
    is_inbox_posted_ = false;
    if (gathering_ == 0) loop_.cancel(std::exchange(gather_timer_, {}));
    inbox_.reserve(std::min(batch.size(), gathered_max));
  }
  const Instant now = loop_.now();
  std::vector<CallbackQueue::Callback> refusals;
  for (std::shared_ptr<Proposal>& one : batch) {
    Proposal& proposal = *one;
    const Instant deadline = now + within_limits(proposal.timeout);
    if (const Result<> admitted = writes_->admit(deadline); !admitted) {
      proposal.result = std::unexpected(admitted.error());
      refusals.push_back(callback_of(std::move(one)));
      continue;
    }
    proposals_.push_back(one);
    writes_->write_shared({std::move(one), proposal.command}, deadline,
                          [this, &proposal](client::Outcome&& outcome) { on_written(proposal, std::move(outcome)); });
  }
  if (!refusals.empty()) queue_->add_all(refusals);
}

CallbackQueue::Callback LocalMember::State::callback_of(std::shared_ptr<Proposal> proposal) {
  const std::uint64_t asked_in = proposal->asked_in;
  auto task = [this, proposal = std::move(proposal)] {
    count_out(proposal->command.size());
    std::exchange(proposal->done, nullptr)(std::move(*proposal->result));
  };
  return {.name = proposal_callback, .task = std::move(task), .asked_in = asked_in};
}

void LocalMember::State::on_written(Proposal& proposal, client::Outcome&& outcome) {
  if (outcome.error.code == Code::ok) {
    proposal.result.emplace(std::in_place, std::move(outcome.data), raft::Index{outcome.index});
  } else {
    proposal.result = std::unexpected(std::move(outcome.error));
  }
  if (std::exchange(is_passing_posted_, true)) return;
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
  for (; !proposals_.empty() && proposals_.front()->result; proposals_.pop_front()) {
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

std::uint64_t LocalMember::State::ask(Answer answer) {
  questions_.emplace_hint(questions_.end(), ++last_number_, Question{.answer = std::move(answer)});
  return last_number_;
}

MemberHub::Answer LocalMember::State::answer_from_any_thread(std::uint64_t number) {
  return [self = shared_from_this(), number](net::Reply reply) {
    self->post(
        [state = self.get(), number, reply = std::move(reply)]() mutable { state->answer(number, std::move(reply)); });
  };
}

void LocalMember::State::answer(std::uint64_t number, net::Reply reply) {
  const auto question = questions_.extract(number);
  if (question.empty()) return;
  loop_.cancel(question.mapped().timer);
  question.mapped().answer(std::move(reply));
}

void LocalMember::State::read_barrier(Instant deadline, Done<raft::Index> done) {
  const std::uint64_t number = ask([done = std::move(done)](net::Reply reply) mutable {
    if (reply.error.code != Code::ok) return done(std::unexpected(std::move(reply.error)));
    done(std::get<net::Data>(reply.body).index);
  });
  questions_.at(number).timer = loop_.wake_at(deadline, [this, number] {
    const std::string& obstacle = questions_.at(number).obstacle;
    answer(number, {.error = {Code::timeout, "this member did not catch up with a leader in time" + obstacle}});
  });
  try_barrier(number, deadline, barrier_pause_min);
}

void LocalMember::State::try_barrier(std::uint64_t number, Instant deadline, Duration pause) {
  if (!questions_.contains(number)) return;
  const auto on_reply = [this, number, deadline, pause](net::Reply reply) {
    if (!may_pass_barrier(reply.error.code) || !questions_.contains(number)) return answer(number, std::move(reply));
    if (reply.error.code == Code::not_leader) {
      reply.error.text = "no leader: a majority of the members must run and reach each other";
    }
    if (reply.error.code != Code::timeout) questions_.at(number).obstacle = "; " + reply.error.text;
    loop_.wake_at(loop_.now() + pause, [self = shared_from_this(), number, deadline, pause] {
      self->try_barrier(number, deadline, std::min(pause * 2, barrier_pause_max));
    });
  };
  hub_.door().read_barrier(group_, std::min(deadline - loop_.now(), barrier_attempt_max),
                           answer_from_any_thread(ask(on_reply)));
}

void LocalMember::State::status(Done<net::PeerStatus> done) {
  const std::uint64_t number =
      ask([done = std::move(done)](net::Reply reply) mutable { done(member_status_of(std::move(reply))); });
  hub_.door().submit({.body = net::GetStatus{group_}}, answer_from_any_thread(number));
}

void LocalMember::State::metrics(Done<std::string> done) {
  status([this, done = std::move(done)](Result<net::PeerStatus> member) mutable {
    if (!member) return done(fail(member));
    monitoring::Metrics of_member;
    monitoring::add_members(of_member, {std::move(*member)});
    const std::uint64_t number = ask([text = of_member.take(), done = std::move(done)](net::Reply reply) mutable {
      if (reply.error.code != Code::ok) return done(std::unexpected(std::move(reply.error)));
      done(text + std::get<net::Data>(reply.body).data);
    });
    hub_.door().read_load([then = answer_from_any_thread(number)](const monitoring::Load& load) mutable {
      monitoring::Metrics of_node;
      monitoring::add_load(of_node, load);
      then({.body = net::Data{of_node.take()}});
    });
  });
}

void LocalMember::State::upgrade(Instant deadline, Done<std::uint32_t> done) {
  const std::uint64_t number = ask([this, deadline, done = std::move(done)](net::Reply reply) mutable {
    if (reply.error.code != Code::ok) return done(std::unexpected(std::move(reply.error)));
    read_barrier(deadline, [this, done = std::move(done)](const Result<raft::Index>& passed) mutable {
      if (!passed) return done(fail(passed));
      // The status follows the event that sets the version.
      status([this, done = std::move(done)](const Result<net::PeerStatus>& member) mutable {
        if (!member) return done(fail(member));
        done(program_version());
      });
    });
  });
  upgrades_.insert(number);
  client_->repeat({.body = net::UpgradeGroup{group_},
                   .deadline = deadline,
                   .refresh = nullptr,
                   .done = [this, number](client::Repeated ended) {
                     upgrades_.erase(number);
                     answer(number, std::move(ended.reply));
                   }});
}

// --- LocalMember ---

Result<std::unique_ptr<LocalMember>> LocalMember::make(std::shared_ptr<MemberHub> hub, const std::string& group,
                                                       MemberCallbacks callbacks) {
  if (group.empty()) return fail(Code::bad_request, "the name of the group is empty");
  std::shared_ptr<State> state;
  const Result<> added =
      hub->add(group, [&] { return state = std::make_shared<State>(*hub, group, std::move(callbacks)); });
  if (!added) return fail(added);
  return std::unique_ptr<LocalMember>(new LocalMember(std::move(hub), std::move(state)));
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

void LocalMember::read_barrier(Duration timeout, Done<raft::Index> done) {
  state_->accept("the callback of read_barrier()", std::move(done),
                 [deadline = state_->deadline_of(timeout)](State& state, auto then) {
                   state.read_barrier(deadline, std::move(then));
                 });
}

void LocalMember::status(Done<net::PeerStatus> done) {
  state_->accept("the callback of status()", std::move(done), std::mem_fn(&State::status));
}

void LocalMember::metrics(Done<std::string> done) {
  state_->accept("the callback of metrics()", std::move(done), std::mem_fn(&State::metrics));
}

std::uint32_t LocalMember::program_version() const { return state_->program_version(); }

void LocalMember::upgrade(Duration timeout, Done<std::uint32_t> done) {
  state_->accept(
      "the callback of upgrade()", std::move(done),
      [deadline = state_->deadline_of(timeout)](State& state, auto then) { state.upgrade(deadline, std::move(then)); });
}

}  // namespace zraft::host
