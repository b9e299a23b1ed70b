// SPDX-License-Identifier: Apache-2.0
//
// The state that the handles (LocalMember) of one node share: the last view of each group, the threads for their
// callbacks, and a loop for their requests other than proposals. The threads start with the first handle. The hub lives
// as long as the node or any handle, so callbacks run on the same threads after the node has stopped. The loop never
// waits for the node or for a callback. Thread-safe, except where a comment names the loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "zraft/base/log_sink.h"
#include "zraft/base/random.h"
#include "zraft/host/local/local_port.h"
#include "zraft/host/local_member.h"
#include "zraft/node/worker.h"

namespace zraft::net {
struct NetworkSettings;
}

namespace zraft::host {

constexpr std::size_t pool_threads_max = 256;  // the thread limit of each pool that grows on demand

// Runs `task` on a new thread that nobody waits for. Drops it if no thread can be started.
void run_detached(std::function<void()> task);

class MemberHub {
 public:
  // The loop, network and threads that the hub runs on. The simulator supplies its own.
  struct Seams {
    node::Loop* loop = nullptr;
    node::Network* network = nullptr;  // used only on `loop`
    node::Worker* pool = nullptr;      // the threads that run the program's callbacks
  };
  struct Node {
    std::shared_ptr<LocalPort> port;
    // The settings for the hub's own network. Null if make() was given Seams, which include a network.
    std::shared_ptr<const net::NetworkSettings> network;
    std::function<void()> adopt_thread;  // marks the calling thread as one that must not wait for the node
    LogSink log_sink;
    Random random{1};
  };
  using View = std::shared_ptr<const GroupView>;
  using Deadline = std::chrono::steady_clock::time_point;
  class Handle {
   public:
    virtual ~Handle() = default;
    // The hub is locked while it calls the next three functions.
    virtual void on_view(View view) = 0;  // reports the group's state; add() makes the first call
    [[nodiscard]] virtual bool hears_failures() const = 0;
    virtual void refuse_proposals() = 0;
    virtual std::size_t await_proposals(Deadline deadline) = 0;  // returns how many proposals have not ended
    virtual void close(const std::string& why) = 0;              // ends all requests, and refuses later ones
    virtual void wait_for_callbacks() = 0;                       // waits for the callbacks queued so far

   private:
    friend MemberHub;
    std::uint64_t number_ = 0;
  };

  // Creates a hub. Without `seams`, the hub starts its own threads when the first handle is added.
  static std::shared_ptr<MemberHub> make(std::optional<Seams> seams = std::nullopt);
  MemberHub(const MemberHub&) = delete;
  MemberHub& operator=(const MemberHub&) = delete;

  // --- for the node ---

  void open(Node node) { node_ = std::move(node); }  // call it before the first handle is added
  void on_view(const std::string& group, GroupView view);
  [[nodiscard]] bool hears_failures();               // true if any LocalMember has an on_failed or on_change callback
  void adopt_thread(bool runs_shard = false) const;  // marks the calling thread as one that works for the node
  [[nodiscard]] bool is_shard_thread() const;
  [[nodiscard]] bool is_callback_thread() const;
  [[nodiscard]] bool is_own_thread() const;  // true on a callback thread, and after adopt_thread()
  // Refuses proposals from now on, and waits for those in progress. Returns how many have not ended.
  [[nodiscard]] std::size_t drain(Deadline deadline);
  // Ends the work of all handles. Afterwards the hub does not use the node.
  void stop();

  // --- for the handles ---

  // Starts the threads if necessary, creates a handle with `make`, and registers it. Errors: stopped, io.
  [[nodiscard]] Result<> add(const std::string& group, const std::function<std::shared_ptr<Handle>()>& make);
  void remove(const std::string& group, const Handle* handle);
  void complain(const std::string& text);
  [[nodiscard]] Random fork_random();
  // True in a forked child process, which does not have the hub's threads.
  [[nodiscard]] bool is_in_child() const;
  [[nodiscard]] static Error forked();  // the error for all requests in a forked child process

  [[nodiscard]] LocalPort& port() const { return *node_.port; }
  [[nodiscard]] node::Loop& loop() const { return *seams_.loop; }
  [[nodiscard]] node::Worker& pool() const { return *seams_.pool; }
  [[nodiscard]] node::Network& network() const { return *seams_.network; }  // use it only on loop()

 private:
  struct Group {
    View view = std::make_shared<const GroupView>();
    std::map<std::uint64_t, std::shared_ptr<Handle>> handles;  // oldest first
  };
  struct Threads;

  explicit MemberHub(const Seams& seams);
  ~MemberHub();
  [[nodiscard]] Result<> start_threads();
  [[nodiscard]] std::vector<std::shared_ptr<Handle>> all_handles() const;
  void forget_if_empty(const std::string& group);

  Node node_;
  Seams seams_;
  std::mutex speaking_;  // guards node_.log_sink
  std::mutex drawing_;   // guards node_.random
  std::mutex mutex_;     // guards the next four members, and the start of the threads
  std::map<std::string, Group> groups_;
  std::uint64_t last_handle_ = 0;
  bool is_draining_ = false;
  bool is_stopped_ = false;
  // The hub's own loop, network and threads. Null until they start, and always null if make() was given Seams.
  std::unique_ptr<Threads> threads_;
};

}  // namespace zraft::host
