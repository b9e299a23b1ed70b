// SPDX-License-Identifier: Apache-2.0
//
// A user of one lease at a front end. The holder grants a lease, writes keys with it, and renews it three times per
// time to live, with the production etcd::LeaseRenewals. Sometimes the holder stops renewing and takes a new lease. A
// lease may end only if no renewal was answered in its time to live (I54). After calm(), no renewed lease may be lost.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "sim/revision_checker.h"
#include "sim/world.h"
#include "zraft/etcd/group/lease_renewals.h"

namespace zraft::sim {

struct LeaseHolderOptions {
  std::int64_t seconds_min = 2;
  std::int64_t seconds_max = 6;
  std::uint64_t stop_ppm = 50'000;  // the chance to stop renewing, at each renewal
};

class LeaseHolder {
 public:
  // Requires: the referenced objects outlive this one.
  LeaseHolder(World& world, HostId host, std::string name, LeaseHolderOptions options, etcd::GroupClient& group,
              etcd::LeaseRenewals& renewals, const RevisionChecker& checker);

  void start() { grant(); }
  // Call this after the faults are healed. From then on, the holder abandons no lease and expects to lose none.
  void calm();
  // Allows the loss of a lease that was last renewed before `end`, even after calm().
  void expect_fault_until(Instant end) { calm_since_ = end; }
  [[nodiscard]] std::int64_t lease() const { return lease_; }  // 0 if the holder has no lease
  // Returns the holder's lease if it was renewed since calm(), otherwise 0.
  [[nodiscard]] std::int64_t kept() const { return is_kept_ ? lease_ : 0; }
  [[nodiscard]] std::map<std::string, std::uint64_t> take_counts() { return std::exchange(counts_, {}); }
  [[nodiscard]] std::vector<std::string> take_broken() { return std::exchange(broken_, {}); }

 private:
  void say(const std::string& what);
  void later(Duration pause, void (LeaseHolder::*what)());
  void grant();
  void write();
  void renew();
  void expect_until(std::int64_t lease, Instant end);
  void on_renewed(std::int64_t lease, Instant called, std::int64_t seconds);

  World& world_;
  const HostId host_;
  const std::string name_;
  const LeaseHolderOptions options_;
  etcd::GroupClient& group_;
  etcd::LeaseRenewals& renewals_;
  const RevisionChecker& checker_;
  Random random_;
  std::int64_t lease_ = 0;
  Duration time_to_live_;
  Instant renewed_;  // when the newest successful renewal was sent
  std::uint64_t last_key_ = 0;
  Instant calm_since_;
  bool is_calm_ = false;
  bool is_kept_ = false;  // the lease was renewed since calm()
  std::map<std::string, std::uint64_t> counts_;
  std::vector<std::string> broken_;
};

}  // namespace zraft::sim
