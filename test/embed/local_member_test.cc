// SPDX-License-Identifier: Apache-2.0
//
// The handle of a local member, and how a program learns of a failure, with real nodes in this process.
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <coroutine>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <future>
#include <set>
#include <sstream>
#include <stdexcept>
#include <thread>

#include "test/net_real/tls_files.h"
#include "zraft/client/client.h"
#include "zraft/host/embed.h"
#include "zraft/host/host.h"
#include "zraft/host/recovery.h"
#include "zraft/host/replica.h"
#include "zraft/kv/messages.h"
#include "zraft/machines/memory_kv.h"
#include "zraft/roles/roles.h"

namespace zraft::host::handles {
namespace {

using namespace std::chrono_literals;
using Lines = std::vector<std::string>;

constexpr Duration timeout = 60s;

std::future<Result<Proposed>> begin_propose(LocalMember& member, Bytes command) {
  return member.begin_propose(std::move(command), timeout);
}

class Proposal {  // Result<Proposed> result = co_await Proposal(member, command);
 public:
  Proposal(LocalMember& member, Bytes command) : member_(member), command_(std::move(command)) {}
  bool await_ready() const { return false; }
  void await_suspend(std::coroutine_handle<> waiting) {
    member_.propose(std::move(command_), timeout, [this, waiting](Result<Proposed> result) {
      result_ = std::move(result);
      waiting.resume();
    });
  }
  Result<Proposed> await_resume() { return std::move(result_); }

 private:
  LocalMember& member_;
  Bytes command_;
  Result<Proposed> result_;
};

// Calls a function of a handle, and waits for its result.
template <class T, class... Parameters, class... Arguments>
Result<T> wait_for(LocalMember& member, void (LocalMember::*function)(Parameters...), Arguments... arguments) {
  std::promise<Result<T>> promise;
  auto future = promise.get_future();
  (member.*function)(
      arguments..., [promise = std::move(promise)](Result<T> result) mutable { promise.set_value(std::move(result)); });
  return future.get();
}
Result<raft::Index> barrier(LocalMember& member, Duration limit = timeout) {
  return wait_for<raft::Index>(member, &LocalMember::read_barrier, limit);
}
Result<net::PeerStatus> status_of(LocalMember& member) {
  return wait_for<net::PeerStatus>(member, &LocalMember::status);
}

template <class T>
std::string outcome_of(const Result<T>& result) {
  return result ? "ok" : std::string(name_of(result.error().code));
}
std::string outcome_of(LocalMember& member, Bytes command) {
  return outcome_of(begin_propose(member, std::move(command)).get());
}

// A list of lines to which several threads may add.
class Notes {
 public:
  void add(std::string line) {
    const std::lock_guard lock(mutex_);
    lines_.push_back(std::move(line));
    changed_.notify_all();
  }
  Lines first(std::size_t count) {
    std::unique_lock lock(mutex_);
    EXPECT_TRUE(changed_.wait_for(lock, 60s, [&] { return lines_.size() >= count; }));
    return {lines_.begin(), lines_.begin() + static_cast<std::ptrdiff_t>(std::min(count, lines_.size()))};
  }
  bool gets(std::string_view part) {
    const auto has_part = [part](const std::string& line) { return line.contains(part); };
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, 60s, [&] { return std::ranges::any_of(lines_, has_part); });
  }
  Lines all() {
    const std::lock_guard lock(mutex_);
    return lines_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  Lines lines_;
};

// A state machine that records each command with its index, and returns the command. It also calls `on_command`.
class Journal final : public node::StateMachine {
 public:
  Journal(Notes& notes, const std::function<void(BytesView)>& on_command) : notes_(notes), on_command_(on_command) {}
  [[nodiscard]] Result<> admit(BytesView command) const override {
    return command == "refused" ? fail(Code::bad_request, "not this one") : Result<>();
  }
  node::Applied apply(const node::Command& command) override {
    if (on_command_) on_command_(command.data);
    const auto* context = static_cast<const std::string*>(command.context);
    const bool is_fatal = command.data == "fatal" || (command.data == "fatal here" && context != nullptr);
    if (is_fatal) return {.failure = Error{Code::corrupt, "my state is broken"}};
    notes_.add(Bytes(command.data) + " at " + std::to_string(command.index.value));
    if (command.data == "term") return {std::to_string(command.term.value) + (context == nullptr ? "" : *context)};
    return {.result = Bytes(command.data)};
  }
  [[nodiscard]] Result<node::Queried> query(BytesView) const override { return node::Queried{}; }

 private:
  Notes& notes_;
  const std::function<void(BytesView)>& on_command_;
};

class Handles : public testing::Test {
 protected:
  Handles() { std::filesystem::remove_all(place_); }
  ~Handles() override {
    nodes_.clear();
    std::filesystem::remove_all(place_);
  }

  void start(std::size_t count, const std::function<void(EmbedOptions&)>& tune = {}) {
    nodes_.clear();
    peers_.clear();
    for (std::size_t at = 0; at < count; ++at) {
      const std::string name = "n" + std::to_string(at);
      EmbedOptions options{.host = {.name = name, .listen = "127.0.0.1:0", .election_timeout = 300ms},
                           .data_dir = (place_ / name).string(),
                           .busy_patience = timeout};
      options.host.max_segment_size = std::size_t{256} << 10;
      if (tune) tune(options);
      const Backends backends{
          {"journal", [this, at] { return std::make_unique<Journal>(applied_.at(at), on_command_); }},
          {"memory", [] { return std::make_unique<machines::MemoryKv>(); }}};
      const auto log = [this](LogLevel level, std::string_view text) {
        if (level == LogLevel::error) errors_.add(std::string(text));
      };
      nodes_.push_back(EmbeddedHost::start(options, backends, log).value());
      peers_.push_back(name + "@" + nodes_.back()->address());
    }
  }
  std::unique_ptr<client::Client> client_of(const std::string& group = "g") {
    return client::Client::connect({.hosts = {nodes_.front()->address()}, .group = group, .tls = client_tls_}).value();
  }
  void create(const std::string& group = "g", const std::string& backend = "journal") {
    const Result<> made = client_of(group)->ensure_group({.name = group, .peers = peers_, .backend = backend}, timeout);
    ASSERT_TRUE(made) << made.error().text;
  }
  void let_lead(std::size_t node) {
    ASSERT_EQ(outcome_of(client_of()->transfer_leadership("g", peers_[node], timeout)), "ok");
  }
  // Starts one node with the group "g", and returns its handle.
  std::unique_ptr<LocalMember> alone(MemberCallbacks callbacks = {}) {
    start(1);
    create();
    return handle(0, std::move(callbacks));
  }
  std::unique_ptr<LocalMember> handle(std::size_t node, MemberCallbacks callbacks = {},
                                      const std::string& group = "g") {
    return nodes_[node]->member(group, std::move(callbacks)).value();
  }
  static MemberCallbacks noting(Notes& notes) {
    return {.on_leadership_start = [&notes](raft::Term term) { notes.add("start " + std::to_string(term.value)); },
            .on_leadership_end = [&notes](raft::Term term) { notes.add("end " + std::to_string(term.value)); },
            .on_failed = [&notes](const Error& why) { notes.add(why.text); }};
  }
  // Proposes the numbers [from, to), and records each answer in `told`, in the format that Journal uses.
  static void propose_many(LocalMember& member, int from, int to, Notes& told) {
    for (int number = from; number < to; ++number) {
      member.propose(std::to_string(number), timeout, [&told](const Result<Proposed>& done) {
        told.add(done ? done->result + " at " + std::to_string(done->index.value) : done.error().text);
      });
    }
  }
  static void expect_numbers(const Lines& lines) {
    for (std::size_t at = 0; at < lines.size(); ++at) {
      ASSERT_TRUE(lines[at].starts_with(std::to_string(at) + " at ")) << lines[at];
    }
  }

  const std::filesystem::path place_ =
      std::filesystem::temp_directory_path() / ("zraft_local_member_test." + std::to_string(::getpid()));
  std::array<Notes, 3> applied_;
  Notes errors_;
  Notes told_;
  std::function<void(BytesView)> on_command_;
  net::TlsFiles client_tls_;
  std::vector<std::unique_ptr<EmbeddedHost>> nodes_;
  Lines peers_;
};

// --- requests ---

TEST_F(Handles, ProposalsKeepTheirOrderWhileTheLeaderChangesAndStops) {
  start(3, [](EmbedOptions& options) { options.shards = 2; });
  create();
  let_lead(0);
  const auto member = handle(2);
  propose_many(*member, 0, 1'000, told_);
  told_.first(1);
  let_lead(2);
  propose_many(*member, 1'000, 2'000, told_);
  let_lead(1);
  propose_many(*member, 2'000, 3'000, told_);
  told_.first(2'001);
  nodes_[1].reset();
  const Lines told = told_.first(3'000);
  expect_numbers(told);
  ASSERT_TRUE(barrier(*member));
  EXPECT_EQ(applied_[2].all(), told) << "each once, and with the index of its entry";
}

TEST_F(Handles, ProposalsKeepTheirOrderInAnOlderGroup) {
  start(2, [](EmbedOptions& options) { options.host.version = 10; });
  create();
  let_lead(0);
  const auto member = handle(1);
  propose_many(*member, 0, 30, told_);
  expect_numbers(told_.first(30));
  expect_numbers(applied_[0].first(30));
}

TEST_F(Handles, ARefusalHoldsBackNoLaterCommand) {
  const auto member = alone();
  for (const Bytes& command : {Bytes("a"), Bytes("refused"), Bytes(3'000'000, 'x'), Bytes("b")}) {
    member->propose(command, timeout, [this](const auto& result) { told_.add(outcome_of(result)); });
  }
  member->propose("c", timeout, nullptr);
  EXPECT_EQ(told_.first(4), (Lines{"ok", "bad_request", "too_large", "ok"}));
  EXPECT_EQ(applied_[0].first(3).back().front(), 'c');
}

TEST_F(Handles, WithoutAMajorityRequestsTimeOutOrFillTheHandle) {
  start(2);
  create();
  let_lead(0);
  auto member = handle(1);
  nodes_[0].reset();
  EXPECT_EQ(outcome_of(barrier(*member, 1s)), "timeout");  // waits until the member knows it has no leader
  EXPECT_EQ(outcome_of(wait_for<Proposed>(*member, &LocalMember::propose, "x", Duration(50ms))), "timeout");
  const auto note = [this](const auto& result) { told_.add(outcome_of(result)); };
  constexpr std::size_t parts = 64;  // one command of the whole size would be refused as too large
  for (std::size_t count = 0; count < parts; ++count) {
    member->propose(Bytes(LocalMember::bytes_max / parts, 'x'), timeout, note);
  }
  EXPECT_EQ(outcome_of(*member, "x"), "busy");
  member->read_barrier(timeout, note);
  for (std::size_t count = parts + 1; count < LocalMember::requests_max; ++count) member->propose({}, timeout, nullptr);
  EXPECT_EQ(outcome_of(status_of(*member)), "busy");
  member.reset();
  const Lines told = told_.all();
  ASSERT_EQ(told.size(), parts + 1);
  EXPECT_TRUE(told.front() == "stopped" || told.front() == "timeout_unknown_outcome") << "it may have been on its way";
  EXPECT_EQ(told[parts - 1], "stopped") << "it was never sent";
  EXPECT_EQ(told.back(), "stopped");
}

TEST_F(Handles, MayWaitForRoomInTheOrderOfTheCalls) {
  std::promise<void> opened;
  on_command_ = [gate = opened.get_future().share()](BytesView) { gate.wait(); };
  const auto member = alone();
  member->wait_for_room();
  constexpr int count = LocalMember::requests_max + 1'000;
  propose_many(*member, 0, count, told_);
  EXPECT_EQ(outcome_of(member->propose("late", 50ms)), "timeout");
  auto answer = member->begin_query("", timeout);
  opened.set_value();
  expect_numbers(told_.first(count));
  EXPECT_EQ(outcome_of(answer.get()), "ok");
  EXPECT_EQ(applied_[0].all().size(), count);
}

TEST_F(Handles, ACallerThatWaitsIsNotHeldUpByTheLongerTimeoutOfAnother) {
  start(2);
  create();
  auto member = handle(1);
  nodes_[0].reset();
  auto patient = member->begin_propose("patient", timeout);
  EXPECT_TRUE(outcome_of(member->propose("hasty", 50ms)).starts_with("timeout"));
  member->wait_for_room();
  member->propose("hasty", 50ms, [this](const Result<Proposed>& result) { told_.add(outcome_of(result)); });
  EXPECT_TRUE(told_.gets("timeout"));
  EXPECT_EQ(patient.wait_for(0s), std::future_status::timeout);
}

TEST_F(Handles, ACallerThatWaitsEndsInTimeWhileTheLoopIsHeldUp) {
  const auto member = alone();
  std::promise<void> opened;
  nodes_[0]->post([gate = opened.get_future()](Host& /*host*/) { gate.wait(); });
  auto patient = member->begin_propose("patient", timeout);
  EXPECT_EQ(outcome_of(member->propose("hasty", 10ms)), "timeout_unknown_outcome");
  opened.set_value();
  EXPECT_EQ(outcome_of(patient.get()), "ok");
}

TEST_F(Handles, ADrainWaitsForProposalsThatWaitForRoom) {
  const auto member = alone();
  member->wait_for_room();
  std::promise<void> opened;
  member->propose("first", timeout, [gate = opened.get_future()](const Result<Proposed>&) { gate.wait(); });
  constexpr int count = LocalMember::requests_max / 2 + 1'000;
  propose_many(*member, 0, count, told_);
  EXPECT_EQ(outcome_of(nodes_[0]->drain(1ms)), "timeout");
  auto later = member->begin_propose("later", timeout);
  opened.set_value();
  EXPECT_EQ(outcome_of(nodes_[0]->drain(timeout)), "ok");
  expect_numbers(told_.first(count));
  EXPECT_EQ(outcome_of(later.get()), "stopped");
}

TEST_F(Handles, AStopTokenEndsTheWaitAndTellsWhetherTheCommandHasBegun) {
  std::promise<void> opened;
  on_command_ = [gate = opened.get_future().share()](BytesView) { gate.wait(); };
  const auto member = alone();
  std::stop_source stop;
  auto begun = member->begin_propose("begun", timeout, stop.get_token());
  stop.request_stop();
  EXPECT_EQ(outcome_of(begun.get()), "timeout_unknown_outcome");
  EXPECT_EQ(outcome_of(member->propose("never", timeout, stop.get_token())), "cancelled");
  EXPECT_EQ(outcome_of(member->query("", timeout, stop.get_token())), "cancelled");
  member->propose("without a callback", timeout, {});
  opened.set_value();
  EXPECT_EQ(outcome_of(member->propose("last", timeout)), "ok");
  EXPECT_EQ(applied_[0].all().size(), 3U);
}

TEST_F(Handles, RequestsThatWaitForRoomEndWithTheirHandle) {
  start(2);
  create();
  auto member = handle(1);
  nodes_[0].reset();
  member->wait_for_room();
  auto first = member->begin_query(Bytes(LocalMember::bytes_max, 'x'), timeout);
  auto waiting = member->begin_propose("x", timeout);
  member.reset();
  EXPECT_EQ(outcome_of(waiting.get()), "stopped");
  EXPECT_NE(outcome_of(first.get()), "ok");
}

TEST_F(Handles, ANodeThatTheGroupDoesNotListFailsOrJoinsAsItIsTold) {
  using IfUnlisted = client::NewGroup::IfUnlisted;
  start(2);
  ASSERT_EQ(outcome_of(handle(0)->ensure_group({.peers = {peers_[0]}, .backend = "journal"}, timeout)), "ok");
  const auto member = handle(1);
  const auto ensure = [&](IfUnlisted how) {
    return outcome_of(member->ensure_group({.peers = peers_, .backend = "journal", .if_unlisted = how}, timeout));
  };
  EXPECT_EQ(ensure(IfUnlisted::succeed), "ok");
  EXPECT_EQ(ensure(IfUnlisted::fail), "not_found");
  EXPECT_EQ(ensure(IfUnlisted::join), "ok");
  EXPECT_EQ(ensure(IfUnlisted::fail), "ok");
  EXPECT_EQ(member->status().value().membership.voters.size(), 2U);
}

TEST_F(Handles, ANodeThatIsToJoinFoundsNoGroupAndResumesAnInterruptedAttempt) {
  using IfUnlisted = client::NewGroup::IfUnlisted;
  start(2);
  const auto first = handle(0);
  const auto member = handle(1);
  const auto ensure = [&](const Lines& peers, IfUnlisted how, Duration limit) {
    return outcome_of(member->ensure_group({.peers = peers, .backend = "journal", .if_unlisted = how}, limit));
  };
  EXPECT_EQ(ensure({peers_[1]}, IfUnlisted::join, timeout), "bad_request");
  EXPECT_EQ(ensure(peers_, IfUnlisted::join, 300ms), "timeout");
  ASSERT_EQ(outcome_of(first->ensure_group({.peers = {peers_[0]}, .backend = "journal"}, timeout)), "ok");
  const net::PeerStatus leader = first->status().value();
  const net::StartPeer begun{.group = leader.group,
                             .group_id = leader.group_id,
                             .backend = "journal",
                             .self = {7},
                             .peer = peers_[1],
                             .membership = leader.membership};
  ASSERT_EQ(nodes_[1]->call(begun, timeout).error, Error{});
  EXPECT_EQ(ensure(peers_, IfUnlisted::fail, timeout), "not_found");
  EXPECT_EQ(ensure(peers_, IfUnlisted::join, timeout), "ok");
  EXPECT_EQ(first->status().value().membership.voters.size(), 2U);
}

TEST_F(Handles, ANodeThatKnowsOnlyAFollowerJoinsWithItsPriorityAndNote) {
  start(3);
  const auto second = handle(1);
  const client::NewGroup first{.peers = {peers_[0], peers_[1]}, .backend = "journal", .priorities = {{peers_[1], 0}}};
  ASSERT_EQ(outcome_of(second->ensure_group(first, timeout)), "ok");
  const client::NewGroup further{.peers = {peers_[1], peers_[2]},
                                 .backend = "journal",
                                 .priorities = {{peers_[2], 0}},
                                 .notes = {{peers_[2], "a note"}},
                                 .if_unlisted = client::NewGroup::IfUnlisted::join};
  ASSERT_EQ(outcome_of(handle(2)->ensure_group(further, timeout)), "ok");
  const raft::Membership now = handle(0)->status().value().membership;
  ASSERT_EQ(now.notes.size(), 1U);
  EXPECT_EQ(now.notes.begin()->second, "a note");
  EXPECT_EQ(now.find(now.notes.begin()->first)->priority, 0U);
}

TEST_F(Handles, ANodeThatIsToJoinFoundsNoGroupWithAMemberThatHasLostItsData) {
  start(2);
  // Try both nodes as the joiner, because either may be the node that would found the group.
  for (const std::size_t joiner : {0U, 1U}) {
    const std::size_t other = 1 - joiner;
    const std::string name = "g" + std::to_string(joiner);
    const auto member = nodes_[joiner]->member(name).value();
    const auto old = nodes_[other]->member(name).value();
    const raft::Membership lost = raft::membership_of({{{1}, peers_[other]}, {{2}, "gone@127.0.0.1:1"}});
    const net::StartPeer start{name, {9}, "journal", {1}, peers_[other], lost};
    ASSERT_EQ(nodes_[other]->call(start, timeout).error, Error{});
    const client::NewGroup further{
        .peers = {peers_[0], peers_[1]}, .backend = "journal", .if_unlisted = client::NewGroup::IfUnlisted::join};
    EXPECT_NE(outcome_of(member->ensure_group(further, 300ms)), "ok");
    ASSERT_EQ(nodes_[other]->call(net::UndoPeer{name, {9}, {1}}, timeout).error, Error{});
    EXPECT_NE(outcome_of(old->ensure_group({.peers = {peers_[other], "gone@127.0.0.1:1"}, .backend = "journal"}, 2s)),
              "ok");
    EXPECT_EQ(member->view().state, GroupView::State::absent);
  }
}

TEST_F(Handles, AReplicaStartsWithOneCallAndTellsIfItsMachineCannot) {
  ReplicaOptions options{.name = "a", .peers = {"b@127.0.0.1:1"}, .data_dir = (place_ / "a").string(), .log = {}};
  EXPECT_EQ(outcome_of(Replica::start<machines::MemoryKv>(options)), "bad_request");
  start(1);
  options.peers = {"a@" + nodes_[0]->address()};
  nodes_.clear();
  const auto journal = [this] { return std::make_unique<Journal>(applied_[0], on_command_); };
  EXPECT_EQ(Replica::start(options, journal).value()->propose("x", timeout).value().result, "x");
  EXPECT_EQ(outcome_of(Replica::start(options, journal).value()->read_barrier(timeout)), "ok");
  EXPECT_EQ(applied_[0].all().size(), 2U) << "the second start has applied it again";
  const Factory broken = []() -> std::unique_ptr<Journal> { throw std::runtime_error("a file is missing"); };
  EXPECT_TRUE(Replica::start(options, broken).error().text.contains("a file is missing"));
  const auto node = EmbeddedHost::start({.host = {.name = "a", .listen = "127.0.0.1:0"}, .data_dir = options.data_dir},
                                        {{"main", broken}}, {});
  EXPECT_TRUE(node.value()->wait().error().text.contains("a file is missing"));
}

TEST_F(Handles, AReplicaEndsAtASignalWhileItWaitsForItsPeersAndAsAPlainHandle) {
  start(1);
  const std::string self = "a@" + nodes_[0]->address();
  nodes_.clear();
  ReplicaOptions options{.name = "a", .peers = {self}, .data_dir = (place_ / "a").string(), .log = {}};
  std::unique_ptr<LocalMember> plain = Replica::start<machines::MemoryKv>(options).value();
  plain.reset();
  options.group = "other";
  options.peers.emplace_back("b@127.0.0.1:1");
  options.node.catch_signals = true;
  options.callbacks.on_change = [](const GroupView& view) {
    if (view.state == GroupView::State::absent) ::kill(::getpid(), SIGTERM);
  };
  EXPECT_EQ(outcome_of(Replica::start<machines::MemoryKv>(options)), "stopped");
}

TEST_F(Handles, ADamagedSnapshotIsNotBlamedOnAMachineThatThrows) {
  struct Throwing final : node::StateMachine {
    node::Applied apply(const node::Command& /*command*/) override { return {}; }
    [[nodiscard]] Result<node::Queried> query(BytesView /*query*/) const override { return {}; }
    Result<node::SnapshotTask> snapshot() override { return node::snapshot_of("a state"); }
    Result<> restore(node::SnapshotReader& reader) override {
      if (!node::state_of(reader)) throw std::runtime_error("no state");
      return {};
    }
  };
  start(1);
  ReplicaOptions options{.name = "a", .peers = {"a@" + nodes_[0]->address()}, .data_dir = (place_ / "a").string()};
  options.log = [this](LogLevel /*level*/, std::string_view text) { told_.add(std::string(text)); };
  nodes_.clear();
  ASSERT_EQ(outcome_of(Replica::start<Throwing>(options).value()->take_snapshot(timeout)), "ok");
  for (const auto& file : std::filesystem::recursive_directory_iterator(options.data_dir)) {
    if (file.path().filename() == "state") std::fstream(file.path()) << "A";
  }
  EXPECT_EQ(outcome_of(Replica::start<Throwing>(options)), "ok");
  EXPECT_TRUE(told_.gets("cannot be restored"));
  for (const std::string& line : told_.all()) EXPECT_FALSE(line.contains("no state")) << line;
}

TEST_F(Handles, ABarrierAtAFollowerWaitsForALeaderAndForEarlierWrites) {
  start(3, [](EmbedOptions& options) { options.shards = 3; });
  create();
  let_lead(0);
  const auto writer = handle(0);
  const auto reader = handle(1);
  const Result<Proposed> written = begin_propose(*writer, "x").get();
  nodes_[0].reset();
  EXPECT_GE(barrier(*reader).value(), written.value().index);
  EXPECT_EQ(applied_[1].all().size(), 1U);
}

TEST_F(Handles, MayBeMadeBeforeTheGroupAndOutliveIt) {
  start(1);
  EXPECT_EQ(outcome_of(nodes_[0]->member("")), "bad_request");
  const auto member = handle(0, noting(told_));
  EXPECT_EQ(outcome_of(*member, "x"), "not_found");
  EXPECT_EQ(outcome_of(barrier(*member)), "not_found");
  EXPECT_EQ(outcome_of(status_of(*member)), "not_found");
  create();
  EXPECT_EQ(outcome_of(*member, "first"), "ok");
  ASSERT_TRUE(client_of()->destroy_group("g", "", timeout));
  create();
  const auto other = handle(0);  // its session gets the id that the session of `member` had in the old group
  EXPECT_EQ(outcome_of(*other, "second"), "ok");
  EXPECT_EQ(outcome_of(*other, "third"), "ok");
  EXPECT_EQ(begin_propose(*member, "fourth").get().value().result, "fourth");
  EXPECT_EQ(told_.first(3), (Lines{"start 2", "end 2", "start 2"}));
}

// --- the view, a term, the end ---

template <class Holds>
bool sees(EmbeddedHost& node, Holds holds) {
  Notes seen;
  const auto member =
      node.member("g", {.on_change = [&](const GroupView& view) { seen.add(holds(view) ? "yes" : ""); }});
  return seen.gets("yes");
}

TEST_F(Handles, ShowLeaderMembersAndNotesUntilTheRemovalAndTheEnd) {
  using State = GroupView::State;
  start(3);
  const auto member = handle(2);
  EXPECT_EQ(member->view().state, State::absent);
  EXPECT_EQ(outcome_of(member->wait_for(&LocalMember::destroy_member, timeout)), "not_found");
  const client::NewGroup group{.peers = peers_, .backend = "journal"};
  ASSERT_EQ(outcome_of(member->wait_for(&LocalMember::ensure_group, group, timeout)), "ok");
  EXPECT_EQ(member->wait_for(&LocalMember::transfer_leadership, peers_[0], timeout), peers_[0]);
  EXPECT_TRUE(sees(*nodes_[0], [&](const GroupView& view) { return view.leads && view.self == peers_[0]; }));
  const client::MemberChange noted{.notes = {{peers_[0], "http://first"}}};
  ASSERT_EQ(outcome_of(member->wait_for(&LocalMember::change_members, noted, timeout)), "ok");
  EXPECT_TRUE(sees(*nodes_[1], [](const GroupView& view) {
    return !view.leads && view.find(view.leader) != nullptr && view.find(view.leader)->note == "http://first";
  }));
  const client::MemberChange without{.gone = {peers_[2]}};
  ASSERT_EQ(outcome_of(handle(0)->wait_for(&LocalMember::change_members, without, timeout)), "ok");
  EXPECT_TRUE(sees(*nodes_[2], [](const GroupView& view) { return view.state >= State::removed; }));
  EXPECT_EQ(outcome_of(member->wait_for(&LocalMember::destroy_member, timeout)), "ok");
  const client::MemberChange again{.voters = {peers_[2]}, .present = {peers_[0]}};
  EXPECT_EQ(outcome_of(member->wait_for(&LocalMember::change_members, again, timeout)), "ok");
  const auto staying = handle(1, {.on_change = [this](const GroupView& view) {
                                if (view.state >= State::destroyed)
                                  told_.add(view.state == State::stopped ? "stopped" : "destroyed");
                              }});
  ASSERT_EQ(outcome_of(client_of()->destroy_group("g", "", timeout)), "ok");
  told_.first(1);
  nodes_[1].reset();
  EXPECT_EQ(told_.all(), (Lines{"destroyed", "stopped"}));
}

TEST_F(Handles, TheLeaderSeesWhoLags) {
  start(3);
  create();
  let_lead(0);
  nodes_[2].reset();
  EXPECT_TRUE(sees(*nodes_[0], [&](const GroupView& view) {
    return view.leads && view.find(peers_[2])->is_lagging && !view.find(peers_[1])->is_lagging;
  }));
}

TEST_F(Handles, ACommandForATermIsAppliedInThatTermOrNever) {
  start(3);
  create();
  let_lead(0);
  ASSERT_TRUE(sees(*nodes_[0], [](const GroupView& view) { return view.leads; }));
  const auto member = handle(0);
  const GroupView seen = member->view();
  const std::string term = std::to_string(seen.term.value);
  const auto propose = [&](const GroupView& in, const std::shared_ptr<void>& context) {
    return member->wait_for(&LocalMember::propose_in_term, in, "term", context, timeout);
  };
  EXPECT_EQ(propose(seen, std::make_shared<std::string>("mine")).value().result, term + "mine");
  EXPECT_EQ(propose(seen, nullptr).value().result, term);
  EXPECT_EQ(outcome_of(propose({.term = seen.term, .group_id = {seen.group_id.value + 1}}, nullptr)), "not_leader");
  EXPECT_EQ(outcome_of(propose({.group_id = seen.group_id}, nullptr)), "not_leader");
  let_lead(1);
  EXPECT_EQ(outcome_of(propose(seen, nullptr)), "not_leader");
  let_lead(0);
  EXPECT_EQ(outcome_of(propose(seen, nullptr)), "not_leader");
  ASSERT_TRUE(barrier(*handle(2)));
  EXPECT_EQ(applied_[2].all().size(), 2U);
}

TEST_F(Handles, DestroyOnlyTheMemberOfTheirOwnNode) {
  start(1);
  create();
  const std::string address = nodes_[0]->address();
  nodes_.clear();
  std::filesystem::rename(place_ / "n0", place_ / "old");
  start(2, [&](EmbedOptions& options) {
    const bool is_old = options.host.name == "n1";
    options.host.name = "n0";
    (is_old ? options.data_dir : options.host.listen) = is_old ? (place_ / "old").string() : address;
  });
  peers_.pop_back();
  create();
  EXPECT_EQ(outcome_of(handle(1)->wait_for(&LocalMember::destroy_member_by_force, timeout)), "ok");
  EXPECT_EQ(handle(1)->view().state, GroupView::State::absent);
  EXPECT_EQ(outcome_of(*handle(0), "still there"), "ok");
  EXPECT_EQ(outcome_of(handle(0)->wait_for(&LocalMember::destroy_member, timeout)), "conflict");
}

TEST_F(Handles, ADrainLetsProposalsEndAndHandsOver) {
  start(3);
  create();
  let_lead(0);
  const auto member = handle(0);
  propose_many(*member, 0, 2'000, told_);
  ASSERT_EQ(outcome_of(nodes_[0]->drain(timeout)), "ok");
  EXPECT_EQ(outcome_of(*member, "late"), "stopped");
  EXPECT_EQ(told_.all().size(), 2'000U);
  expect_numbers(told_.all());
  EXPECT_NE(status_of(*member).value().role, "leader");
}

TEST_F(Handles, ALeaderDoesNotHandOverToADrainedMember) {
  start(3);
  create();
  const client::MemberChange preferred{.priorities = {{peers_[0], 5}, {peers_[1], 3}}};
  ASSERT_EQ(outcome_of(handle(0)->wait_for(&LocalMember::change_members, preferred, timeout)), "ok");
  ASSERT_TRUE(sees(*nodes_[0], [](const GroupView& view) { return view.leads; }));
  ASSERT_EQ(outcome_of(nodes_[1]->drain(timeout)), "ok");
  ASSERT_TRUE(barrier(*handle(1)));  // ensures that member 1 has answered a heartbeat since its drain
  ASSERT_EQ(outcome_of(nodes_[0]->drain(timeout)), "ok");
  EXPECT_TRUE(sees(*nodes_[2], [](const GroupView& view) { return view.leads; }));
}

TEST_F(Handles, AtAStopTheResultsKeepTheirOrder) {
  const auto member = alone();
  std::jthread stopper([this] { told_.first(1), nodes_[0]->stop(); });
  for (int number = 0; number < 20'000; ++number) {
    member->propose("x", timeout, [this, number](const auto&) { told_.add(std::to_string(number) + " at "); });
  }
  expect_numbers(told_.first(20'000));
}

TEST_F(Handles, ServeWhileTheirOwnMemberHasFailed) {
  start(3);
  create();
  let_lead(2);
  const auto member = handle(2);
  ASSERT_TRUE(sees(*nodes_[2], [](const GroupView& view) { return view.leads; }));
  member->propose_in_term(member->view(), "fatal here", std::make_shared<std::string>(), timeout, nullptr);
  ASSERT_TRUE(sees(*nodes_[2], [](const GroupView& view) { return view.failure.text.contains("is broken"); }));
  EXPECT_EQ(outcome_of(*member, "x"), "ok");
  EXPECT_EQ(outcome_of(member->wait_for(&LocalMember::query, "", timeout)), "ok");
  const client::MemberChange without{.gone = {peers_[2]}};
  EXPECT_EQ(outcome_of(member->wait_for(&LocalMember::change_members, without, timeout)), "ok");
}

TEST_F(Handles, ANodeHasOnePageOfMetricsAndThreadsWithNames) {
  const auto member = alone();
  create("other");
  const std::string page = nodes_[0]->metrics().value();
  std::set<std::string> lines;
  std::istringstream all(page);
  for (std::string line; std::getline(all, line);) EXPECT_TRUE(lines.insert(line).second) << "twice: " << line;
  EXPECT_TRUE(page.contains("group=\"g\"") && page.contains("group=\"other\""));
  std::size_t named = 0;
  for (const auto& thread : std::filesystem::directory_iterator("/proc/self/task")) {
    std::string name;
    std::ifstream(thread.path() / "comm") >> name;
    named += name.starts_with("zraft") ? 1U : 0U;
  }
  EXPECT_GE(named, 5U);
}

TEST_F(Handles, TheLastMemberIsRecoveredBeforeItsNodeStarts) {
  start(3);
  create();
  const EmbedOptions first{.data_dir = (place_ / "n0").string()};
  EXPECT_EQ(outcome_of(*handle(0), "kept"), "ok");
  ASSERT_TRUE(barrier(*handle(0)));
  EXPECT_EQ(outcome_of(recover_group(first, "g")), "busy");
  nodes_.clear();
  EXPECT_EQ(outcome_of(inspect_member(first, "other")), "not_found");
  EXPECT_EQ(inspect_member(first, "g").value().members.size(), 3U);
  ASSERT_EQ(outcome_of(recover_group(first, "g")), "ok");
  start(1, [address = peers_[0].substr(3)](EmbedOptions& options) { options.host.listen = address; });
  EXPECT_EQ(outcome_of(*handle(0), "alone"), "ok");
  EXPECT_TRUE(applied_[0].all().at(1).starts_with("kept"));
}

TEST_F(Handles, GiveStatusAndMetrics) {
  const auto member = alone();
  ASSERT_EQ(outcome_of(*member, "x"), "ok");
  EXPECT_EQ(status_of(*member).value().peer, peers_[0]);
  const std::string text = wait_for<std::string>(*member, &LocalMember::metrics).value();
  EXPECT_TRUE(text.contains("\nzraft_is_leader{group=\"g\"} 1\n")) << text;
  EXPECT_TRUE(text.contains("\nzraft_log_sync_seconds_count ")) << text;
}

TEST_F(Handles, AnUpgradeRaisesTheVersionToWhatAllMembersSupport) {
  start(2, [](EmbedOptions& options) { options.host.program_version = options.host.name == "n0" ? 3 : 2; });
  create();
  let_lead(0);
  const auto member = handle(1);
  EXPECT_EQ(member->program_version(), 0U);
  EXPECT_EQ(wait_for<std::uint32_t>(*member, &LocalMember::upgrade, timeout), 2U);
  EXPECT_EQ(member->program_version(), 2U);
  EXPECT_EQ(handle(1)->program_version(), 2U);
}

TEST_F(Handles, ForwardWithTheRightsOfTheirNode) {
  const net::test::Authority authority("handles");
  client_tls_ = authority.issue({.name = "admin", .use = net::CertificateUse::client});
  start(2, [&](EmbedOptions& options) { options.tls = authority.issue({.name = options.host.name}); });
  create();
  let_lead(0);
  create(roles::roles_group, "memory");
  const kv::Command roles = kv::Transaction().put(roles::roles_key, "admin admin\n* read\n");
  ASSERT_EQ(outcome_of(client_of(roles::roles_group)->propose(kv::encode(roles), timeout)), "ok");
  client_tls_ = authority.issue({.name = "guest", .use = net::CertificateUse::client});
  while (outcome_of(client_of()->propose("x", timeout)) != "denied") {
  }
  EXPECT_EQ(outcome_of(*handle(1), "x"), "ok");
}

TEST_F(Handles, ShareThreadsAndConnections) {
  start(2);
  create();
  let_lead(0);
  const auto count = [](const char* folder) {
    return std::ranges::distance(std::filesystem::directory_iterator(folder));
  };
  const auto before = count("/proc/self/task") + count("/proc/self/fd");
  std::vector<std::unique_ptr<LocalMember>> members;
  for (int number = 0; number < 300; ++number) {
    propose_many(*members.emplace_back(handle(1)), number, number + 1, told_);
  }
  told_.first(300);
  EXPECT_LT(count("/proc/self/task") + count("/proc/self/fd"), before + 50);
  EXPECT_EQ(applied_[1].first(300).size(), 300U);
}

struct Detached {
  struct promise_type {
    Detached get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::terminate(); }
  };
};

Detached propose_twice(std::unique_ptr<LocalMember> member, Notes& told) {
  const Result<Proposed> first = co_await Proposal(*member, "a");
  const Result<Proposed> second = co_await Proposal(*member, first.value().result + "b");
  member.reset();
  told.add(second.value().result);
}

TEST_F(Handles, ServeACoroutineThatOwnsItsHandle) {
  propose_twice(alone(), told_);
  EXPECT_EQ(told_.first(1), Lines{"ab"});
}

// --- leadership and failure ---

TEST_F(Handles, LeadershipEndsWithTheHandleAndWithTheNode) {
  auto first = alone(noting(told_));
  told_.first(1);
  first.reset();
  EXPECT_EQ(told_.all(), (Lines{"start 2", "end 2"}));
  const auto late = handle(0, noting(told_));
  nodes_[0]->stop();
  EXPECT_EQ(told_.all(), (Lines{"start 2", "end 2", "start 2", "end 2"}));
  EXPECT_EQ(outcome_of(nodes_[0]->member("g")), "stopped");
  nodes_.clear();
  EXPECT_EQ(outcome_of(*late, "x"), "stopped");
  EXPECT_EQ(outcome_of(barrier(*late)), "stopped");
}

TEST_F(Handles, HandOverMovesTheLeadership) {
  start(2);
  create();
  let_lead(0);
  const auto next = handle(1);
  nodes_[0]->hand_over();
  ASSERT_TRUE(barrier(*next));
  EXPECT_EQ(status_of(*next).value().role, "leader");
}

TEST_F(Handles, AFailureIsToldAlsoToALaterHandle) {
  const auto member = alone(noting(told_));
  member->propose("fatal", timeout, nullptr);
  EXPECT_TRUE(told_.gets("my state is broken"));
  EXPECT_TRUE(told_.gets("end 2"));
  Notes later;
  const auto late = handle(0, noting(later));
  EXPECT_TRUE(later.gets("my state is broken"));
  EXPECT_EQ(status_of(*late).value().role, "stopped");
  EXPECT_EQ(outcome_of(barrier(*late)), "stopped");
  nodes_[0]->stop();
  EXPECT_TRUE(nodes_[0]->wait()) << "the program was told";
}

TEST_F(Handles, WaitReturnsTheFailureOfTheLastMemberIfNothingElseTellsIt) {
  start(1);
  create("g");
  create("last");
  EXPECT_NE(outcome_of(nodes_[0]->propose("g", "fatal", timeout)), "ok");
  EXPECT_EQ(outcome_of(*handle(0, {}, "last"), "x"), "ok");
  EXPECT_NE(outcome_of(nodes_[0]->propose("last", "fatal", timeout)), "ok");
  const Result<> why = nodes_[0]->wait();
  ASSERT_FALSE(why);
  EXPECT_TRUE(why.error().text.contains("group last") && why.error().text.contains("my state is broken"));
}

TEST_F(Handles, OnFailedOfTheNodeHearsOfAMemberAndMayThrow) {
  start(1, [this](EmbedOptions& options) {
    options.host.on_loaded = [](const Result<>&) { throw std::runtime_error("too early"); };
    options.host.on_failed = [this](const Error& why) {
      told_.add(why.text);
      throw std::runtime_error("too bad");
    };
  });
  create();
  EXPECT_NE(outcome_of(nodes_[0]->propose("g", "fatal", timeout)), "ok");
  EXPECT_TRUE(told_.gets("group g") && told_.gets("my state is broken"));
  EXPECT_TRUE(errors_.gets("on_loaded threw: too early") && errors_.gets("on_failed threw: too bad"));
  create("other");
  nodes_[0]->stop();
  EXPECT_TRUE(nodes_[0]->wait());
}

TEST_F(Handles, BlockedGroupsDelayNoOtherAndCannotWaitForTheNode) {
  std::promise<void> may_end;
  on_command_ = [this, released = may_end.get_future().share()](BytesView command) {
    told_.add(outcome_of(nodes_[0]->query("g", {}, timeout)));
    if (command == "block") released.wait();
  };
  start(1);
  std::vector<std::unique_ptr<LocalMember>> members;
  for (const std::string group : {"a", "b", "c", "g"}) {
    create(group);
    members.push_back(handle(0, {}, group));
  }
  for (std::size_t at = 0; at < 3; ++at) members[at]->propose("block", timeout, nullptr);
  EXPECT_EQ(told_.first(3), Lines(3, "bad_request"));
  EXPECT_EQ(outcome_of(*members.back(), "x"), "ok");
  may_end.set_value();
}

// --- callbacks that break the rules ---

TEST_F(Handles, AProposalEndsInTimeWhileTheProgramHoldsUpTheShard) {
  const auto member = alone();
  ASSERT_EQ(outcome_of(*member, "first"), "ok");
  std::promise<void> may_end;
  nodes_[0]->post([this, released = may_end.get_future()](Host&) {
    told_.add("held");
    released.wait();
  });
  ASSERT_TRUE(told_.gets("held"));
  const auto call_handle = [&](void*) { told_.add("released by " + member->view().self); };
  member->propose_in_term(member->view(), "never", std::shared_ptr<void>(nullptr, call_handle), 10ms, nullptr);
  EXPECT_EQ(outcome_of(member->wait_for(&LocalMember::propose, "never", 10ms)), "timeout");
  EXPECT_TRUE(told_.gets("released"));
  may_end.set_value();
  EXPECT_EQ(outcome_of(*member, "last"), "ok");
  EXPECT_EQ(applied_[0].all().size(), 2U);
}

TEST_F(Handles, RequestsThatHaveTimedOutDoNotPileUpBeforeAShardThatIsHeldUp) {
  const auto member = alone();
  std::promise<void> may_end;
  nodes_[0]->post([this, released = may_end.get_future()](Host&) {
    told_.add("held");
    released.wait();
  });
  ASSERT_TRUE(told_.gets("held"));
  bool is_refused = false;
  // The timeout grows, because on a slow machine a short one passes before the request is sent.
  for (int count = 1; count < 50 && !is_refused; ++count) {
    const Result<Bytes> answer = member->wait_for(&LocalMember::query, Bytes(std::size_t{8} << 20, 'x'), count * 20ms);
    is_refused = !answer && answer.error().text.contains("too many requests wait");
  }
  may_end.set_value();
  EXPECT_TRUE(is_refused);
  EXPECT_EQ(outcome_of(*member, "last"), "ok");
}

TEST_F(Handles, ACallbackThatThrowsIsLogged) {
  // NOLINTNEXTLINE(bugprone-std-exception-baseclass): a program may throw anything
  const auto member = alone({.on_leadership_start = [](raft::Term) { throw 1; }});
  member->propose("x", timeout, [](const auto&) { throw std::runtime_error("oops"); });
  EXPECT_EQ(outcome_of(*member, "y"), "ok");
  EXPECT_TRUE(errors_.gets("group g: the callback of propose() threw: oops"));
  EXPECT_TRUE(errors_.gets("group g: on_leadership_start threw"));
}

TEST_F(Handles, ACallbackThatWaitsForItsOwnHandleIsLoggedAndGetsItsAnswer) {
  const auto member = alone();
  member->status([&](const auto&) {
    told_.add("begun");
    told_.add(outcome_of(*member, "x"));
  });
  told_.first(1);
  EXPECT_EQ(outcome_of(status_of(*handle(0))), "ok");
  EXPECT_EQ(told_.first(2).back(), "ok");
  EXPECT_TRUE(errors_.gets("the callback of status() has blocked"));
  EXPECT_EQ(outcome_of(*member, "y"), "ok");
}

TEST_F(Handles, ACallbackCannotWaitForTheNodeButMayStopIt) {
  const auto member = alone();
  member->status([this](const auto&) {
    told_.add(outcome_of(nodes_[0]->propose("g", "x", timeout)));
    nodes_[0]->stop();
  });
  EXPECT_TRUE(nodes_[0]->wait());
  nodes_[0]->stop();
  EXPECT_EQ(told_.all(), Lines{"bad_request"});
}

TEST_F(Handles, ACallbackMayDestroyTheNodeAndItsHandle) {
  auto member = alone(noting(told_));
  told_.first(1);
  member->status([&](const auto&) {
    member->read_barrier(timeout, [this](const auto&) { told_.add("barrier"); });
    nodes_.clear();
    member.reset();
    told_.add("destroyed");
  });
  const Lines told = told_.first(4);
  EXPECT_EQ(std::set(told.begin(), told.end()), (std::set<std::string>{"start 2", "end 2", "barrier", "destroyed"}));
  EXPECT_EQ(told.back(), "destroyed");
}

TEST_F(Handles, AStateMachineThatDestroysItsNodeIsLogged) {
  // Shared, because the next node applies the command again, perhaps after this function has returned.
  const auto to_delete = std::make_shared<std::unique_ptr<EmbeddedHost>>();
  on_command_ = [to_delete](BytesView) { to_delete->reset(); };
  const auto member = alone();
  *to_delete = std::move(nodes_[0]);
  member->propose("x", timeout, nullptr);
  EXPECT_TRUE(errors_.gets("the node was destroyed by one of its own"));
  start(1);  // succeeds once the destroyed node has released the directory
}

TEST_F(Handles, EachCallbackRunsOnceWhileThreadsCallAndTheNodeStops) {
  auto member = alone();
  std::atomic<int> calls = 0;
  int callbacks = 0;  // needs no lock, because the callbacks run one at a time
  {
    const auto call = [&] {
      for (int count = 0; count < 300; ++count, calls += 2) {
        member->propose("x", timeout, [&](const auto&) { ++callbacks; });
        member->read_barrier(timeout, [&](const auto&) { ++callbacks; });
        if (count == 100) applied_[0].first(1);
      }
    };
    const std::jthread one(call);
    const std::jthread other(call);
    applied_[0].first(1);
    nodes_.clear();
  }
  member.reset();
  EXPECT_EQ(callbacks, calls);
}

TEST_F(Handles, AreRefusedInAChildOfFork) {
  auto member = alone();
  ASSERT_EQ(outcome_of(*member, "x"), "ok");
  const pid_t child = ::fork();
  if (child == 0) {
    const bool are_refused = outcome_of(*member, "y") == "stopped" && outcome_of(nodes_[0]->member("g")) == "stopped";
    nodes_.clear();
    member.reset();
    ::_exit(are_refused ? 0 : 1);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
}

}  // namespace
}  // namespace zraft::host::handles
