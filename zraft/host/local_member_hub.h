// SPDX-License-Identifier: Apache-2.0
//
// What the handles of one node share: the last view of each group, one loop for their clients, their connections,
// and the threads of their callbacks. The threads start with the first handle. The hub lives as long as the node or any
// handle, so callbacks run on the same threads after the node has stopped. The loop never waits for the node or for a
// callback. Thread-safe, except where a comment names the loop.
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
#include "zraft/base/move_only_function.h"
#include "zraft/host/local_member.h"
#include "zraft/host/local_member_links.h"
#include "zraft/monitoring/measurements.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/tcp_network.h"
#include "zraft/net/worker_pool.h"

namespace zraft::host {

class Shard;

constexpr std::size_t pool_threads_max = 256;  // of each pool that grows

// Runs `task` on a new thread that nobody waits for. Drops it if no thread can be started.
void run_detached(std::function<void()> task);

// Errors: bad_request (the name is empty), stopped, io (no thread can be started).
[[nodiscard]] Result<std::unique_ptr<LocalMember>> make_local_member(std::shared_ptr<MemberHub> hub,
                                                                     const std::string& group,
                                                                     MemberCallbacks callbacks);

class MemberHub {
 public:
  using Answer = MoveOnlyFunction<void(net::Reply)>;
  // The way to the node, until stop(). Answers come on its loops.
  struct Door {
    net::Hello hello;  // with the name, the address and the cluster of the node
    net::NetworkSettings network;
    Duration election_timeout;
    MemberLinks::Submit submit;
    std::function<void(const std::string& group, Duration timeout, Answer)> read_barrier;
    // Runs tasks in the order of the calls, on the loop of the group.
    std::function<void(const std::string& group, MoveOnlyFunction<void(Shard&)>)> at_shard;
    std::function<void(MoveOnlyFunction<void(const monitoring::Load&)>)> read_load;
    std::function<void()> adopt_thread;  // marks the calling thread as one that must not wait for the node
    LogSink log_sink;
  };
  using View = std::shared_ptr<const GroupView>;
  using Deadline = std::chrono::steady_clock::time_point;
  class Handle {
   public:
    virtual ~Handle() = default;
    // The hub is locked while it calls the next three functions.
    virtual void on_view(View view) = 0;  // the first one begins the life of the handle
    [[nodiscard]] virtual bool hears_failures() const = 0;
    virtual void refuse_proposals() = 0;
    virtual std::size_t await_proposals(Deadline deadline) = 0;  // returns how many have not ended
    virtual void close(const std::string& why) = 0;              // ends all requests, and refuses later ones
    virtual void wait_for_callbacks() = 0;                       // that are due
  };

  static std::shared_ptr<MemberHub> make();
  MemberHub(const MemberHub&) = delete;
  MemberHub& operator=(const MemberHub&) = delete;

  // --- for the node ---

  void open(Door door) { door_ = std::move(door); }  // before the first handle
  void on_view(const std::string& group, GroupView view);
  [[nodiscard]] bool hears_failures();  // whether any handle has on_failed or on_change
  void adopt_thread() const;            // the calling one, which works for the node
  [[nodiscard]] bool is_callback_thread() const;
  [[nodiscard]] bool is_own_thread() const;  // that, or an adopted one
  // Refuses proposals from now on, and waits for those in progress. Returns how many have not ended.
  [[nodiscard]] std::size_t drain(Deadline deadline);
  // Ends the work of all handles. Afterwards the hub does not use the door.
  void stop();

  // --- for the handles ---

  // Makes a handle with `make`, when the threads run, and registers it. Errors: stopped, io.
  [[nodiscard]] Result<> add(const std::string& group, const std::function<std::shared_ptr<Handle>()>& make);
  void remove(const std::string& group, const Handle* handle);
  void run_on_loop(const std::function<void()>& task);  // and wait for it
  void complain(const std::string& text);

  [[nodiscard]] const Door& door() const { return door_; }
  [[nodiscard]] net::EventLoop& loop() const { return *loop_; }
  [[nodiscard]] net::WorkerPool& pool() const { return *pool_; }
  [[nodiscard]] MemberLinks& links() const { return *links_; }  // on the loop

 private:
  struct Group {
    View view = std::make_shared<const GroupView>();
    std::vector<std::shared_ptr<Handle>> handles;
  };

  MemberHub() = default;
  ~MemberHub();
  [[nodiscard]] Result<> start_threads();
  [[nodiscard]] std::vector<std::shared_ptr<Handle>> all_handles() const;
  void forget_if_empty(const std::string& group);

  Door door_;
  std::mutex speaking_;  // guards door_.log_sink
  std::mutex mutex_;     // guards the next three members, and the start of the threads
  std::map<std::string, Group> groups_;
  bool is_draining_ = false;
  bool is_stopped_ = false;
  std::unique_ptr<net::EventLoop> loop_;
  std::unique_ptr<net::TcpNetwork> network_;
  std::unique_ptr<MemberLinks> links_;
  std::unique_ptr<net::WorkerPool> pool_;
  std::optional<net::LoopThread> thread_;
};

}  // namespace zraft::host
