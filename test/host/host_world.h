// SPDX-License-Identifier: Apache-2.0
//
// Test fixture with one real host on simulated seams. Its disk survives restarts, and time advances only while the test
// waits for an answer. Unless a test says otherwise, this host is the only member of each group, so a group elects a
// leader and commits without others. Several hosts may share one world and its network.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sim/disk.h"
#include "sim/network.h"
#include "sim/worker.h"
#include "zraft/host/host.h"

namespace zraft::host::test {

class HostWorld {
  struct Shared {
    explicit Shared(std::uint64_t seed) : world(seed) {}
    sim::World world;
    sim::Fabric fabric{world, {}};
  };
  std::unique_ptr<Shared> own_;  // null: the world belongs to another HostWorld

 public:
  explicit HostWorld(std::uint64_t seed = 1);
  // Adds a host with this name to the world of `first`. `first` must outlive it.
  HostWorld(HostWorld& first, const std::string& name);
  ~HostWorld();
  HostWorld(const HostWorld&) = delete;
  HostWorld& operator=(const HostWorld&) = delete;

  // Starts the host and waits until it has loaded. Errors: the reason for refusing to start; stopped: it was killed.
  Result<> start();
  // Starts the host without waiting.
  Result<> begin();
  void end(sim::Ending ending = sim::Ending::killed);
  void restart() {
    end();
    must_start();
  }
  // Ends the process in the middle of a task. end() must follow.
  void kill() { world.kill(process_); }
  void must_start();
  [[nodiscard]] Host& host() { return *host_; }
  // Of its process, while it is up.
  [[nodiscard]] node::Loop& loop() { return running_->loop; }
  [[nodiscard]] node::Network& network() { return running_->network; }
  [[nodiscard]] sim::Gate& worker_gate() { return running_->worker.gate(); }
  [[nodiscard]] bool is_up() const { return host_ != nullptr; }

  void run(Duration length) { world.run_until(world.now() + length); }
  // Calls the host directly, without a link. Returns nothing if there is no answer within 20 s, or if the host died.
  std::optional<net::Reply> ask(net::RequestBody body, Duration timeout = Duration::seconds(10));
  // The same, but fails the test if there is no answer.
  net::Reply told(net::RequestBody body, Duration timeout = Duration::seconds(10));
  // Retries until there is a leader.
  net::Reply propose(const std::string& group, const std::string& data);

  // Replaces the content of the file on the disk.
  void overwrite(const std::string& path, const Bytes& bytes);
  [[nodiscard]] Bytes content(const std::string& path);

  // All paths of files and directories that contain `part`.
  [[nodiscard]] std::vector<std::string> paths(const std::string& part) const;

  sim::World& world;
  sim::Fabric& fabric;
  sim::HostId id;
  sim::HostId other;
  sim::Disk disk{world, id, {}};
  sim::Disk log_disk{world, id, {}};
  // May be changed only while the host is down.
  struct Mounted {
    sim::Disk* data;
    sim::Disk* log;
    sim::Disk* snapshots;
  };
  Mounted mounted{&disk, &disk, &disk};
  std::size_t shards = 1;
  // What the guard says now to a client of a front end.
  Result<> admit(node::Principal client, net::RequestBody request) {
    const roles::Caller caller(nullptr, {std::make_shared<net::Requester>(std::move(client), "a front end")});
    const auto verdict = host().port()->facts().guard->admit(caller, request, loop().now());
    return verdict ? Result<>() : fail(verdict);
  }

  bool names_nodes = false;  // see ShardSeams
  Options options;
  Backends backends;
  Watcher* watcher = nullptr;
  std::vector<std::string> said;  // log lines: warnings and errors

 private:
  void set_options();
  struct Running {
    sim::SimLoop loop;
    sim::SimNetwork network;
    sim::SimWorker worker;
    std::vector<sim::SimFiles> files;  // one for each shard
    std::vector<sim::SimFiles> log_files;
    std::vector<sim::SimFiles> snapshot_files;
  };

  const std::string name_;
  sim::Process process_;
  std::optional<Result<>> loaded_;
  std::unique_ptr<Running> running_;
  std::unique_ptr<Host> host_;
};

// A request for a group whose only member is "p1@n1:1".
[[nodiscard]] net::StartPeer lone_peer(const std::string& group, std::uint64_t group_id = 77);
[[nodiscard]] net::UndoPeer undo_of(const net::StartPeer& start);
[[nodiscard]] bool has(const std::string& text, const std::string& part);

}  // namespace zraft::host::test
