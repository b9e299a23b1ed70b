// SPDX-License-Identifier: Apache-2.0
//
// See local_member.h. A call passes three threads:
//
//   caller: limits --> loop of the hub: client, retries, timeouts --> thread of the hub: callback
//
// The loop keeps every request until it ends, so closing the handle ends each exactly once.
#include "zraft/host/local_member.h"

#include <algorithm>
#include <atomic>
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
  [[nodiscard]] Instant deadline_of(Duration timeout) const {
    return loop_.now() + std::clamp(timeout, Duration::nanoseconds(1), handle_timeout_max);
  }
  // Runs `start` on the loop, with a Done that passes the result on to `done`. Or refuses the request.
  template <class T, class Start>
  void accept(const char* name, std::size_t bytes, Done<T> done, Start start);

  // --- on the loop ---
  void propose(Bytes command, Instant deadline, Done<Proposed> done);
  void read_barrier(Instant deadline, Done<raft::Index> done);
  void status(Done<net::PeerStatus> done);
  void metrics(Done<std::string> done);
  void upgrade(Instant deadline, Done<std::uint32_t> done);

 private:
  using Answer = MemberHub::Answer;
  struct Proposal {
    Done<Proposed> done;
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
  void on_written(std::uint64_t number, client::Outcome outcome);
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

  std::mutex mutex_;  // guards the next six members
  std::shared_ptr<const MemberCallbacks> callbacks_;
  std::optional<Error> closed_;
  std::optional<raft::Term> leadership_;  // as the program was told
  bool has_told_failure_ = false;
  std::size_t requests_ = 0;
  std::size_t bytes_ = 0;

  // Only for the loop.
  std::unique_ptr<client::AsyncClient> client_;  // null: the handle is closed
  std::unique_ptr<client::ExactlyOnce> writes_;
  std::optional<raft::GroupId> group_id_;
  std::map<std::uint64_t, Proposal> proposals_;
  std::map<std::uint64_t, Question> questions_;  // all other requests
  std::set<std::uint64_t> upgrades_;             // the questions that wait for the client
  std::uint64_t last_number_ = 0;
  node::TimerId rest_timer_;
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
    if (const auto peer = net::parse_peer(member->peer); peer && peer->name == hub_.door().name) {
      hub_.links().add_own(peer->address);
    }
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
  client::Settings settings{.hosts = {hub_.door().address}, .group = group_, .name = net::etcd_front_end};
  client_ = std::make_unique<client::AsyncClient>(loop_, hub_.links(), std::move(settings), random.fork());
  writes_ = std::make_unique<client::ExactlyOnce>(loop_, *client_, random.fork(), /*keeps_order=*/true);
}

void LocalMember::State::disconnect(const std::string& why) {
  loop_.cancel(std::exchange(rest_timer_, {}));
  writes_.reset();
  hub_.links().dismiss(std::move(client_));
  for (auto& [number, proposal] : std::exchange(proposals_, {})) {
    proposal.done(std::move(proposal.result)
                      .value_or(fail(Code::timeout_unknown_outcome,
                                     why + " before the answer: the write may have been applied")));
  }
  for (const std::uint64_t number : std::exchange(upgrades_, {})) answer(number, {.error = {Code::stopped, why}});
}

void LocalMember::State::close(const std::string& why) {
  const std::lock_guard lock(mutex_);
  if (closed_) return;
  closed_ = Error{Code::stopped, why + "; nothing was changed"};
  tell_leadership(std::nullopt);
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

template <class T, class Start>
void LocalMember::State::accept(const char* name, std::size_t bytes, Done<T> done, Start start) {
  if (done == nullptr) done = [](const Result<T>&) {};
  if (loop_.is_in_child()) {
    return done(fail(Code::stopped, "this process was forked from the one that runs the node"));
  }
  const std::uint64_t asked_in = queue_->current();
  const std::lock_guard lock(mutex_);
  std::optional<Error> refusal = closed_;
  if (!refusal && (requests_ >= requests_max || (bytes_ > 0 && bytes_ + bytes > bytes_max && bytes > 0))) {
    refusal = {Code::busy, "the handle has " + std::to_string(requests_) + " requests with " + std::to_string(bytes_) +
                               " bytes in flight: wait for their callbacks first; nothing was changed"};
  }
  if (refusal) {
    auto task = [done = std::move(done), why = std::move(*refusal)]() mutable {
      done(std::unexpected(std::move(why)));
    };
    return queue_->add({.name = name, .task = std::move(task), .asked_in = asked_in});
  }
  ++requests_;
  bytes_ += bytes;
  Done<T> pass_on = [this, name, bytes, asked_in, done = std::move(done)](Result<T> result) mutable {
    auto task = [self = shared_from_this(), bytes, done = std::move(done), result = std::move(result)]() mutable {
      {
        const std::lock_guard counting(self->mutex_);
        --self->requests_;
        self->bytes_ -= bytes;
      }
      done(std::move(result));
    };
    queue_->add({.name = name, .task = std::move(task), .asked_in = asked_in});
  };
  loop_.post(
      [this, start = std::move(start), pass_on = std::move(pass_on)]() mutable { start(*this, std::move(pass_on)); });
}

void LocalMember::State::propose(Bytes command, Instant deadline, Done<Proposed> done) {
  loop_.cancel(std::exchange(rest_timer_, {}));
  const std::uint64_t number = ++last_number_;
  proposals_.emplace_hint(proposals_.end(), number, Proposal{.done = std::move(done)});
  writes_->write(std::move(command), deadline,
                 [this, number](client::Outcome outcome) { on_written(number, std::move(outcome)); });
}

// A result waits for those of earlier proposals.
void LocalMember::State::on_written(std::uint64_t number, client::Outcome outcome) {
  std::optional<Result<Proposed>>& result = proposals_.at(number).result;
  if (outcome.error.code == Code::ok) {
    result = Proposed{.result = std::move(outcome.data), .index = {outcome.index}};
  } else {
    result = std::unexpected(std::move(outcome.error));
  }
  while (!proposals_.empty() && proposals_.begin()->second.result) {
    Proposal first = std::move(proposals_.extract(proposals_.begin()).mapped());
    first.done(std::move(*first.result));
  }
  if (proposals_.empty()) rest_timer_ = loop_.wake_at(loop_.now() + session_rest_after, [this] { writes_->rest(); });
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
  const std::size_t bytes = command.size();
  auto start = [command = std::move(command), deadline = state_->deadline_of(timeout)](
                   State& state, auto then) mutable { state.propose(std::move(command), deadline, std::move(then)); };
  state_->accept("the callback of propose()", bytes, std::move(done), std::move(start));
}

void LocalMember::read_barrier(Duration timeout, Done<raft::Index> done) {
  state_->accept("the callback of read_barrier()", 0, std::move(done),
                 [deadline = state_->deadline_of(timeout)](State& state, auto then) {
                   state.read_barrier(deadline, std::move(then));
                 });
}

void LocalMember::status(Done<net::PeerStatus> done) {
  state_->accept("the callback of status()", 0, std::move(done), std::mem_fn(&State::status));
}

void LocalMember::metrics(Done<std::string> done) {
  state_->accept("the callback of metrics()", 0, std::move(done), std::mem_fn(&State::metrics));
}

std::uint32_t LocalMember::program_version() const { return state_->program_version(); }

void LocalMember::upgrade(Duration timeout, Done<std::uint32_t> done) {
  state_->accept(
      "the callback of upgrade()", 0, std::move(done),
      [deadline = state_->deadline_of(timeout)](State& state, auto then) { state.upgrade(deadline, std::move(then)); });
}

}  // namespace zraft::host
