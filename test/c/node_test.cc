// SPDX-License-Identifier: Apache-2.0
//
// The functions of zraft_c_node.h, through the shared library. test/python covers the functions with callbacks further.
#include <gtest/gtest.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <filesystem>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "zraft/c/zraft_c_node.h"

namespace {

constexpr std::int64_t patience = 30'000;

zraft_bytes bytes(std::string_view text) { return {text.data(), text.size()}; }
std::string text_of(zraft_bytes given) { return {static_cast<const char*>(given.data), given.size}; }

// A state machine that records its commands. A test adds behaviour through Shared::on_apply.
struct Journal {
  struct Shared {
    std::function<zraft_code(const std::string& command, zraft_answer* answer)> on_apply;
    std::atomic<int> machines = 0;
    std::atomic<int> unended_batches = 0;
  };
  Shared& shared;
  std::string all = {};
  std::thread::id batch = {};

  static Journal& of(void* machine) { return *static_cast<Journal*>(machine); }
  static Journal& in_batch(void* machine) {
    if (std::exchange(of(machine).batch, std::this_thread::get_id()) != std::this_thread::get_id()) {
      ++of(machine).shared.unended_batches;
    }
    return of(machine);
  }
  static zraft_code give(const Journal& journal, zraft_answer* answer) {
    zraft_answer_append(answer, bytes(journal.all));
    return ZRAFT_OK;
  }
};

zraft_backend journal_of(Journal::Shared& shared) {
  return {.size = sizeof(zraft_backend),
          .name = "journal",
          .user = &shared,
          .create =
              [](void* user, const char*, void** machine, zraft_answer*) {
                *machine = new Journal{*static_cast<Journal::Shared*>(user)};
                ++Journal::of(*machine).shared.machines;
                return ZRAFT_OK;
              },
          .destroy = [](void* machine) { --std::unique_ptr<Journal>(&Journal::of(machine))->shared.machines; },
          .apply =
              [](void* machine, const zraft_command* command, zraft_answer* answer) {
                Journal& journal = Journal::in_batch(machine);
                const auto& on_apply = journal.shared.on_apply;
                if (const zraft_code code = on_apply ? on_apply(text_of(command->data), answer) : ZRAFT_OK) return code;
                journal.all += text_of(command->data);
                return Journal::give(journal, answer);
              },
          .query =
              [](void* machine, zraft_bytes query, zraft_answer* answer) {
                return query.size == 0 ? Journal::give(Journal::in_batch(machine), answer) : ZRAFT_BUSY;
              },
          .snapshot = [](void* machine, zraft_answer* answer) { return Journal::give(Journal::of(machine), answer); },
          .restore =
              [](void* machine, zraft_bytes state, zraft_answer*) {
                Journal::of(machine).all = "restored " + text_of(state);
                return ZRAFT_OK;
              },
          .after_batch =
              [](void* machine) {
                Journal& journal = Journal::of(machine);
                if (std::exchange(journal.batch, {}) == std::this_thread::get_id()) --journal.shared.unended_batches;
              }};
}

// The callback of one request.
class Later {
 public:
  zraft_outcome* callback() {
    return zraft_callback(
        [](void* user, const zraft_outcome* outcome) {
          auto promise = std::move(*static_cast<std::promise<std::string>*>(user));
          promise.set_value(zraft_outcome_name(outcome) + (" " + text_of(zraft_outcome_value(outcome))));
        },
        &promise_);
  }
  std::string get() { return future_.get(); }
  [[nodiscard]] bool has_ended() const {
    return future_.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
  }

 private:
  std::promise<std::string> promise_;
  std::future<std::string> future_ = promise_.get_future();
};

class NodeInC : public testing::Test {
 protected:
  ~NodeInC() override {
    stop();
    EXPECT_EQ(shared_.machines, 0);
    EXPECT_EQ(shared_.unended_batches, 0);
    zraft_outcome_free(outcome_);
    std::filesystem::remove_all(directory_);
  }

  zraft_node* start(zraft_outcome* outcome, std::vector<const char*> options = {}) {
    options.insert(options.begin(), {"name", "n", "listen", address_.c_str(), "data_dir", directory_.c_str(),
                                     "election_timeout", "0.05s"});
    options.push_back(nullptr);
    const std::array<const zraft_backend*, 2> backends{&backend_, nullptr};
    return node_ = zraft_node_start(options.data(), backends.data(), nullptr, nullptr, outcome);
  }
  void start_group() {
    ASSERT_NE(start(outcome_), nullptr) << text();
    address_ = zraft_node_address(node_);
    member_ = zraft_node_member(node_, "g", nullptr, nullptr, nullptr);
    const std::string peer = "n@" + address_;
    const std::array<const char*, 5> group{"peers", peer.c_str(), "backend", "journal", nullptr};
    ASSERT_EQ(zraft_member_ensure_group(member_, group.data(), patience, outcome_), ZRAFT_OK) << text();
  }
  void stop() {
    zraft_node_free(std::exchange(node_, nullptr));
    zraft_member_free(std::exchange(member_, nullptr));
  }
  [[nodiscard]] std::string text() const { return zraft_outcome_text(outcome_); }
  [[nodiscard]] std::string value() const { return text_of(zraft_outcome_value(outcome_)); }
  [[nodiscard]] auto view() const {
    return std::unique_ptr<zraft_view, void (*)(zraft_view*)>(zraft_member_view(member_), zraft_view_free);
  }

  const std::string directory_ = testing::TempDir() + "zraft_c_node_test." + std::to_string(::getpid());
  std::string address_ = "127.0.0.1:0";
  Journal::Shared shared_;
  zraft_backend backend_ = journal_of(shared_);
  zraft_outcome* const outcome_ = zraft_outcome_new();
  zraft_node* node_ = nullptr;
  zraft_member* member_ = nullptr;
};

TEST_F(NodeInC, RequestsBlockOrCallBack) {
  start_group();
  ASSERT_EQ(zraft_member_propose(member_, bytes("a"), patience, outcome_), ZRAFT_OK);
  EXPECT_STREQ(static_cast<const char*>(zraft_outcome_value(outcome_).data), "a");
  const std::uint64_t index = zraft_outcome_number(outcome_);
  EXPECT_EQ(zraft_member_propose(member_, {nullptr, 0}, patience, nullptr), ZRAFT_OK);
  zraft_member_propose(member_, bytes("b"), patience, zraft_callback(nullptr, nullptr));
  Later proposed;
  EXPECT_EQ(zraft_member_propose(member_, bytes("c"), patience, proposed.callback()), ZRAFT_OK);
  EXPECT_EQ(proposed.get(), "ok abc");

  EXPECT_EQ(zraft_member_read_barrier(member_, patience, outcome_), ZRAFT_OK);
  EXPECT_GE(zraft_outcome_number(outcome_), index + 3);
  EXPECT_EQ(value(), "");
  EXPECT_EQ(zraft_member_query(member_, bytes("?"), patience, outcome_), ZRAFT_BAD_REQUEST);
  EXPECT_EQ(text(), "query() has returned the code 3");
  EXPECT_EQ(zraft_node_metrics(node_, outcome_), ZRAFT_OK);
  EXPECT_TRUE(value().contains("group=\"g\""));

  const auto seen = view();
  EXPECT_TRUE(seen->leads);
  EXPECT_STREQ(seen->members[0]->peer, seen->leader);
  EXPECT_EQ(seen->members[1], nullptr);
  EXPECT_EQ(zraft_member_propose_in_term(member_, seen->term, seen->group_id, bytes("d"), patience, nullptr), ZRAFT_OK);
  for (const std::uint64_t term : {std::uint64_t{0}, seen->term + 1}) {
    EXPECT_EQ(zraft_member_propose_in_term(member_, term, seen->group_id, bytes("e"), patience, nullptr),
              ZRAFT_NOT_LEADER);
  }
  EXPECT_EQ(zraft_member_take_snapshot(member_, patience, nullptr), ZRAFT_OK);

  Later ended;
  zraft_node_wait(node_, ended.callback());
  stop();
  EXPECT_EQ(ended.get(), "ok ");
  start_group();
  EXPECT_EQ(zraft_member_query(member_, {}, patience, outcome_), ZRAFT_OK);
  EXPECT_EQ(value(), "restored abcd");
}

TEST_F(NodeInC, AStopWaitsForTheStartBeforeIt) {
  Later started;
  Later stopped;
  zraft_node_stop(start(started.callback()), stopped.callback());
  EXPECT_EQ(stopped.get(), "ok ");
  EXPECT_EQ(started.get(), "ok ");
  EXPECT_EQ(zraft_node_member(node_, "g", nullptr, nullptr, outcome_), nullptr);
  EXPECT_EQ(zraft_outcome_code(outcome_), ZRAFT_STOPPED);
}

TEST_F(NodeInC, NothingOutlivesAFreeInACallback) {
  start_group();
  Later ended;
  zraft_node_wait(node_, ended.callback());
  std::promise<std::pair<int, bool>> after;
  std::function<void()> free_all = [&] {
    zraft_node_free(std::exchange(node_, nullptr));
    after.set_value({shared_.machines, ended.has_ended()});
  };
  const auto call = [](void* function, const zraft_outcome*) { (*static_cast<std::function<void()>*>(function))(); };
  zraft_member_query(member_, {}, patience, zraft_callback(call, &free_all));
  EXPECT_EQ(after.get_future().get(), std::pair(0, true));
  stop();
}

TEST_F(NodeInC, ANodeWhoseStartHasFailedRepeatsTheError) {
  Later started;
  ASSERT_NE(start(started.callback(), {"shards", "0"}), nullptr);
  EXPECT_EQ(started.get(), "bad_request ");
  EXPECT_STREQ(zraft_node_address(node_), "");
  EXPECT_EQ(zraft_node_wait(node_, outcome_), ZRAFT_BAD_REQUEST);
  EXPECT_TRUE(text().contains("shards is 0"));
}

TEST_F(NodeInC, InvalidOptionsAndBackendsAreNamed) {
  const auto error_of = [this](std::vector<const char*> options) {
    EXPECT_EQ(start(outcome_, std::move(options)), nullptr);
    return text();
  };
  EXPECT_TRUE(error_of({"port", "1"}).starts_with("there is no option 'port'; use these: name listen"));
  EXPECT_EQ(error_of({"shards"}), "the option shards has no value");
  for (const char* time : {"300", "s", "nans", "1e30s", "3 s", ""}) {
    EXPECT_TRUE(error_of({"election_timeout", time}).ends_with("use a time such as 300ms or 0.3s")) << time;
  }
  for (const char* number : {"-1", "8G", "one", "1.5", ""}) {
    EXPECT_TRUE(error_of({"program_version", number}).contains("use a whole number")) << number;
  }
  EXPECT_TRUE(error_of({"lease_reads", "1"}).ends_with("use true or false"));
  EXPECT_TRUE(error_of({"sync_mode", "fast"}).contains("use one of durable"));
  backend_.restore = nullptr;
  EXPECT_TRUE(error_of({}).contains("both of the functions snapshot and restore"));
  backend_.size = 0;
  EXPECT_EQ(error_of({}), "backends[0] is invalid: set its field size to sizeof(zraft_backend)");
}

TEST_F(NodeInC, AMachineCannotWaitForItsNodeAndItsFailureIsInTheView) {
  shared_.on_apply = [this](const std::string& command, zraft_answer* answer) {
    EXPECT_EQ(zraft_member_query(member_, {}, patience, nullptr), ZRAFT_BAD_REQUEST);
    EXPECT_EQ(zraft_node_drain(node_, patience, nullptr), ZRAFT_BAD_REQUEST);
    if (command == "fail") zraft_answer_append(answer, bytes("it is broken"));
    return command == "fail" ? ZRAFT_CORRUPT : ZRAFT_OK;
  };
  start_group();
  EXPECT_EQ(zraft_member_propose(member_, bytes("a"), patience, nullptr), ZRAFT_OK);
  std::promise<std::string> failure;
  const auto on_view = [](void* user, const zraft_view* seen) {
    if (seen->failure) static_cast<std::promise<std::string>*>(user)->set_value(zraft_outcome_text(seen->failure));
  };
  zraft_member* const watcher = zraft_node_member(node_, "g", on_view, &failure, nullptr);
  zraft_member_propose(member_, bytes("fail"), patience, zraft_callback(nullptr, nullptr));
  EXPECT_TRUE(failure.get_future().get().contains("it is broken"));
  zraft_member_free(watcher);
}

TEST_F(NodeInC, TakesABackendOfAnEarlierRelease) {
  backend_.size = offsetof(zraft_backend, snapshot_begin);
  backend_.snapshot_end = [](void*) { ADD_FAILURE() << "this field is beyond its size"; };
  start_group();
  EXPECT_EQ(zraft_member_take_snapshot(member_, patience, outcome_), ZRAFT_OK) << text();
}

TEST_F(NodeInC, WritesASnapshotInPiecesAndTakesManyCommandsInOneCall) {
  backend_.snapshot = nullptr;
  backend_.snapshot_begin = [](void* machine, void** task, zraft_answer*) {
    *task = new std::string(Journal::of(machine).all);
    return ZRAFT_OK;
  };
  backend_.snapshot_next = [](void* task, zraft_answer* answer) {
    std::string& rest = *static_cast<std::string*>(task);
    zraft_answer_append(answer, bytes(std::string_view(rest).substr(0, 1)));
    rest.erase(0, 1);
    return ZRAFT_OK;
  };
  backend_.snapshot_end = [](void* task) { delete static_cast<std::string*>(task); };
  start_group();
  const std::string large(std::size_t{3} << 20, 'x');
  const std::array commands{bytes("a"), bytes(large), bytes("b")};
  ASSERT_EQ(zraft_member_propose_many(member_, commands.data(), commands.size(), patience, outcome_), ZRAFT_OK);
  EXPECT_EQ(zraft_outcome_number(outcome_), 1U);
  EXPECT_EQ(zraft_outcome_code(zraft_outcome_item(outcome_, 1)), ZRAFT_TOO_LARGE);
  EXPECT_EQ(text_of(zraft_outcome_value(zraft_outcome_item(outcome_, 2))), "ab");
  EXPECT_EQ(zraft_outcome_item(outcome_, 3), nullptr);
  ASSERT_EQ(zraft_member_take_snapshot(member_, patience, outcome_), ZRAFT_OK) << text();
  stop();
  start_group();
  const std::array<const char*, 5> options{"hosts", address_.c_str(), "group", "g", nullptr};
  const std::unique_ptr<zraft_remote, void (*)(zraft_remote*)> remote(zraft_remote_connect(options.data(), outcome_),
                                                                      zraft_remote_free);
  ASSERT_EQ(zraft_remote_propose(remote.get(), bytes("c"), patience, outcome_), ZRAFT_OK) << text();
  ASSERT_EQ(zraft_remote_query(remote.get(), {}, patience, outcome_), ZRAFT_OK) << text();
  EXPECT_EQ(text_of(zraft_outcome_value(outcome_)), "restored abc");
}

TEST_F(NodeInC, ABlockingStopSaysThatItCannotStopANodeThatStarts) {
  std::promise<void> opened;
  std::shared_future<void> gate = opened.get_future();
  const auto on_log = [](void* user, zraft_level, const char*) {
    static_cast<std::shared_future<void>*>(user)->wait();
  };
  const std::array<const char*, 7> options{"name", "n", "listen", "127.0.0.1:0", "data_dir", directory_.c_str(),
                                           nullptr};
  Later started;
  node_ = zraft_node_start(options.data(), nullptr, on_log, &gate, started.callback());
  EXPECT_EQ(zraft_node_stop(node_, outcome_), ZRAFT_LOADING);
  opened.set_value();
  EXPECT_EQ(started.get(), "ok ");
  stop();
}

TEST_F(NodeInC, AStopFromTheLogOfItsStartOnlyEndsTheWait) {
  std::promise<zraft_node*> made;
  std::shared_future<zraft_node*> node = made.get_future();
  const auto on_log = [](void* user, zraft_level, const char*) {
    zraft_node_stop(static_cast<std::shared_future<zraft_node*>*>(user)->get(), nullptr);
  };
  const std::array<const char*, 7> options{"name", "n", "listen", "127.0.0.1:0", "data_dir", directory_.c_str(),
                                           nullptr};
  Later started;
  made.set_value(node_ = zraft_node_start(options.data(), nullptr, on_log, &node, started.callback()));
  EXPECT_EQ(started.get(), "ok ");
  EXPECT_EQ(zraft_node_wait(node_, outcome_), ZRAFT_OK) << text();
  stop();
}

}  // namespace
