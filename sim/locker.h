// SPDX-License-Identifier: Apache-2.0
//
// Two kinds of users of one lock at a front end: an etcd client with the production etcd::Candidate and a lease, and a
// native client with the production client::LockQueue and a session. The etcd client abandons calls, and calls again
// while an earlier call waits or while it holds the lock.
//   I61 nobody gets a lock while an earlier candidate of either kind exists
//   I62 the key of a lock holder or of a waiting call exists until its owner unlocks or its lease ends
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sim/lease_holder.h"
#include "sim/revision_checker.h"
#include "zraft/client/lock_queue.h"
#include "zraft/etcd/group/candidate.h"

namespace zraft::sim {

// Stands for an etcd client in a call, and discards all answers that it is sent.
class SilentCaller final : public etcd::Answers {
 public:
  void send(const google::protobuf::Message& /*answer*/) override {}
  void finish(etcd::Status /*status*/) override {}
  [[nodiscard]] std::size_t queued_bytes() const override { return 0; }
  [[nodiscard]] const node::Principal* client() const override { return nullptr; }
  [[nodiscard]] std::string remote() const override { return {}; }
  [[nodiscard]] Instant deadline() const override { return Instant::never(); }
};

class Lockers {
 public:
  struct Findings {
    std::map<std::string, std::uint64_t>& counts;
    std::vector<std::string>& broken;
  };
  // `holder` supplies the lease of the etcd client. If it is null, only the native client runs. Requires: the
  // referenced objects outlive this one.
  Lockers(const RevisionChecker& checker, etcd::GroupClient& group, etcd::WatchHub& hub, const LeaseHolder* holder,
          Findings findings, Random random);

  // Lets the etcd client or the native client take one random step.
  void act();

 private:
  void act_with_lease();
  void call();
  void unlock();
  void act_with_session();
  void on_held(const Bytes& key, kv::Revision create_revision);
  [[nodiscard]] std::vector<kv::MvccKeyValue> candidates() const;

  const RevisionChecker& checker_;
  etcd::GroupClient& group_;
  etcd::WatchHub& hub_;
  const LeaseHolder* holder_;
  Findings findings_;
  Random random_;
  std::deque<std::unique_ptr<etcd::Candidate>> calls_;
  std::optional<etcd::Candidate::Place> held_;
  bool is_unlocking_ = false;
  std::unique_ptr<client::Session> session_;
  std::unique_ptr<client::LockQueue> queue_;
  bool is_closing_ = false;
  bool is_closed_ = false;
};

}  // namespace zraft::sim
