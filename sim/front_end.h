// SPDX-License-Identifier: Apache-2.0
//
// A node's front end of the etcd API in a simulated cluster: a process with the production etcd::GroupClient, WatchHub
// and LeaseRenewals, but without gRPC or HTTP. Its users watch changes, hold leases and locks, read, abandon writes,
// and compact. The process is paused and killed. If its health check fails for a while, the users move to the next
// node, because a front end that starts without a member of the group does not know where the members are. The front
// end checks these invariants:
//   I56 a read of a revision always has the same result, at every member, until the revision is compacted
//   I60 a local read shows no older state than the front end or the node's member has shown before; while the
//       member is cut off, only what the member has shown counts
//   I63 a write ends when its caller leaves; a write that is reported as not sent is never applied
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "sim/follower.h"
#include "sim/lease_holder.h"
#include "sim/locker.h"
#include "sim/network.h"
#include "sim/revision_checker.h"
#include "sim/world.h"
#include "zraft/etcd/group/lease_renewals.h"
#include "zraft/etcd/group/watch_hub.h"

namespace zraft::sim {

struct FrontEndOptions {
  std::vector<std::string> addresses;  // the addresses of all nodes; the front end uses the first one initially
  std::string group;
  std::int64_t drift_ppm_max = 0;
  Duration think_mean = Duration::milliseconds(100);
  std::vector<Bytes> keys;
  std::size_t followers = 2;  // the number of watchers; the first watches all keys
  std::size_t holders = 1;
  LeaseHolderOptions lease;
  // How often the front end takes each action, in parts per million. All remaining actions are reads of old revisions.
  std::uint64_t compact_ppm = 20'000;
  std::uint64_t crash_ppm = 5'000;
  std::uint64_t pause_ppm = 5'000;
  std::uint64_t lock_ppm = 200'000;
  std::uint64_t give_up_ppm = 30'000;
  std::uint64_t read_here_ppm = 350'000;
  std::uint64_t configure_ppm = 0;
  std::uint64_t quota_max = 0;     // the upper bound for the random quotas that the front end sets
  bool has_default_quota = false;  // true if the hosts give the store a default quota
  // If true, each quota that the front end sets counts bytes as etcd does (kv::EtcdRules), with the retention off. The
  // checker then knows when the store is full.
  bool fills_etcd_quota = false;
  Duration pause_mean = Duration::seconds(1);
};

class FrontEnd {
 public:
  // Requires: the referenced objects outlive this one.
  FrontEnd(World& world, Fabric& fabric, const RevisionChecker& checker, HostId id, FrontEndOptions options);
  ~FrontEnd();
  FrontEnd(const FrontEnd&) = delete;
  FrontEnd& operator=(const FrontEnd&) = delete;

  void start() { come_up(); }
  // Makes the front end set a quota that is large enough for all further writes.
  void lift_quota() { lifts_quota_ = true; }
  // Call this after the faults are healed. From then on, the process is neither paused nor killed.
  void calm();
  // Allows the loss of leases that were last renewed before `end`, even after calm().
  void expect_fault_until(Instant end);
  [[nodiscard]] const std::string& node_address() const { return options_.addresses[node_]; }
  // Ends the process.
  void leave();
  // True if every watcher has seen all changes up to `revision`, and every LeaseHolder has renewed a lease since
  // calm().
  [[nodiscard]] bool is_served(kv::Revision revision) const;
  // Returns the leases that the users of this front end renew.
  [[nodiscard]] std::vector<std::int64_t> leases() const;
  [[nodiscard]] std::string state() const;
  void count(std::map<std::string, std::uint64_t>& counts) const;
  [[nodiscard]] std::vector<std::string> take_broken();

 private:
  struct Life {
    Life(World& world, Fabric& fabric, HostId host, const FrontEndOptions& options, std::size_t node, Random random);
    Process process;
    SimLoop loop;
    SimNetwork network;
    etcd::GroupClient group;
    etcd::WatchHub hub;
    etcd::LeaseRenewals renewals;
    std::vector<std::unique_ptr<LeaseHolder>> holders;
    std::unique_ptr<Lockers> lockers;
    Instant healthy;  // when the health check last passed
    // True once the first read through `group` has succeeded. That read makes the store keep a history of revisions.
    bool has_begun = false;
    kv::Revision shown = 0;  // the highest revision that this process has returned to a user
  };

  void come_up();
  void begin_following();
  void crash();
  void check_health();
  void go_to_next_node();
  void gather(LeaseHolder& holder);
  void think();
  void act();
  void compact();
  void configure();
  void read_held(const kv::RangeOperation& range);
  void write_and_give_up();
  void read_here();
  void read();
  void on_read(const kv::RangeOperation& range, bool is_newest, const kv::RevisionAnswer& answer);

  World& world_;
  Fabric& fabric_;
  const RevisionChecker& checker_;
  const HostId host_;
  const FrontEndOptions options_;
  Random random_;
  std::vector<std::unique_ptr<Follower>> followers_;
  std::unique_ptr<Life> life_;
  std::size_t node_ = 0;  // index of the current node in `options_.addresses`
  // For each node, the highest revision that local reads have seen there. Survives restarts of the front end.
  std::map<std::size_t, kv::Revision> shown_by_member_;
  std::set<Bytes> never_sent_;  // the values of abandoned writes that were reported as not sent
  std::uint64_t last_value_ = 0;
  bool is_calm_ = false;
  bool lifts_quota_ = false;
  std::map<std::string, std::uint64_t> counts_;
  std::vector<std::string> broken_;
};

}  // namespace zraft::sim
