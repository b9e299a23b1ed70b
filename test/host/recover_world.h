// SPDX-License-Identifier: Apache-2.0
//
// Test fixture with several real hosts on simulated seams, numbered from 1. Their disks survive restarts. An operator
// process can work on the disks of stopped hosts. Member n of the group "kv" is "p<n>@n<n>:1". Its state machine
// answers with all commands so far.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "test/host/host_world.h"
#include "zraft/directories/recover.h"

namespace zraft::host::test {

class RecoverWorld {
 public:
  static constexpr raft::GroupId group_id{77};
  [[nodiscard]] static raft::Member member(std::size_t n);
  [[nodiscard]] static raft::Membership members(const std::vector<std::size_t>& numbers);  // all are voters
  [[nodiscard]] static bool is_recovered(raft::Membership membership,
                                         const std::vector<std::size_t>& numbers);  // after one recovery
  [[nodiscard]] static net::StartPeer start_peer(std::size_t n, const raft::Membership& membership);

  // Starts all hosts.
  explicit RecoverWorld(std::size_t hosts, std::uint64_t seed = 1);
  ~RecoverWorld();
  RecoverWorld(const RecoverWorld&) = delete;
  RecoverWorld& operator=(const RecoverWorld&) = delete;

  void start(std::size_t n);
  void end(std::size_t n, sim::Ending ending = sim::Ending::killed);
  void run(Duration length) { world.run_until(world.now() + length); }
  [[nodiscard]] sim::Disk& disk(std::size_t n) { return machines_.at(n - 1)->disk; }
  // All files of a host, with two contents each: as processes read it, and as it is after a power failure.
  [[nodiscard]] std::map<std::string, std::pair<Bytes, Bytes>> contents(std::size_t n);

  // Creates the group with a member on each of these hosts.
  void create(const std::vector<std::size_t>& numbers) { create(numbers, members(numbers)); }
  void create(const std::vector<std::size_t>& numbers, const raft::Membership& membership);
  net::Reply told(std::size_t n, net::RequestBody body);
  // Tries the hosts one after the other until it finds the leader. Returns the answer of the state machine.
  std::string write(const Bytes& data, std::vector<std::size_t> numbers = {});
  void begin_write(std::size_t n, const Bytes& data);
  [[nodiscard]] net::PeerStatus status(std::size_t n);
  // Writes a snapshot and removes the log before it.
  void save(std::size_t n);
  [[nodiscard]] std::vector<std::string> snapshots(std::size_t n);  // the paths of their data files
  // Adds a new member on host n, and waits until it is a voter.
  void join(std::size_t leader, std::size_t n, raft::NodeId id);

  sim::World world;
  sim::Fabric fabric{world, {}};

 private:
  struct Running {
    sim::SimLoop loop;
    sim::SimNetwork network;
    sim::SimWorker worker;
    sim::SimFiles files;
  };
  struct Machine {
    Machine(sim::World& of, sim::HostId its_id) : id(its_id), disk(of, its_id, {}) {}
    sim::HostId id;
    sim::Disk disk;
    sim::Process process;
    std::unique_ptr<Running> running;
    std::unique_ptr<Host> host;
  };

  std::vector<std::unique_ptr<Machine>> machines_;
};

// A process that runs the recovery, on a machine with access to all these disks. The destructor ends it.
class Offline {
 public:
  using Place = std::pair<std::string, sim::Disk*>;

  Offline(RecoverWorld& world, const std::vector<std::size_t>& numbers, std::uint64_t seed = 1);
  Offline(sim::World& world, std::vector<Place> places, std::uint64_t seed = 1);
  ~Offline() { end(); }
  Offline(const Offline&) = delete;
  Offline& operator=(const Offline&) = delete;

  [[nodiscard]] Result<directories::Survey> look(const std::string& group = "kv");
  // Runs the whole recovery. Error `stopped`: the process was killed.
  Result<directories::NewGroup> recover(const std::string& peer = "", const std::string& group = "kv");
  void kill() { world_.kill(process_); }
  [[nodiscard]] bool is_alive() const { return world_.is_alive(process_); }
  void end(sim::Ending ending = sim::Ending::killed);

 private:
  sim::World& world_;
  const std::vector<Place> places_;
  const std::uint64_t seed_;
  const sim::Process process_;
  sim::SimLoop loop_;
  sim::SimWorker worker_;
  std::vector<std::unique_ptr<sim::SimFiles>> files_;
  std::vector<directories::StoppedHost> hosts_;
  bool has_ended_ = false;
};

}  // namespace zraft::host::test
