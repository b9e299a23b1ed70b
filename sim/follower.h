// SPDX-License-Identifier: Apache-2.0
//
// A watcher (not a Raft follower): it watches some keys at one member, with the production watches of the etcd API. If
// its front end stops, it resumes at the next front end. It sometimes reads slowly, and it compares each change with
// the RevisionChecker's. It checks these invariants:
//   I33, I35 changes are in the order of the log, and none is reported twice
//   I34 no change is missing, unless it was compacted
//   I37 only committed changes are reported
//   I39 the reported progress never skips a change
//   I40 each change has the right value, create revision, number of writes and previous value
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "sim/revision_checker.h"
#include "sim/world.h"
#include "zraft/etcd/group/watch_hub.h"

namespace zraft::sim {

class Follower final : private etcd::WatchHub::Watcher {
 public:
  // Requires: the referenced objects outlive this one.
  Follower(World& world, const RevisionChecker& checker, std::string name, kv::KeyRange keys);

  // Starts or resumes the watch. Requires: the loop and the hub exist until end().
  void begin(node::Loop& loop, etcd::WatchHub& hub);
  void end();
  void check_progress();
  // True if all changes up to this revision were reported.
  [[nodiscard]] bool has_seen(kv::Revision revision) const;
  [[nodiscard]] std::string state() const;
  [[nodiscard]] const std::map<std::string, std::uint64_t>& counts() const { return counts_; }
  [[nodiscard]] std::vector<std::string> take_broken() { return std::exchange(broken_, {}); }

 private:
  void watch();
  void watch_again();
  bool on_changes(const etcd::WatchHub::Part& part) override;
  void on_compacted(kv::Revision compacted) override;
  void on_failed(const etcd::Status& why) override;
  void compare(const kv::ChangeOfKey& told, const kv::ChangeOfKey& expected);
  void broken(const std::string& law);

  World& world_;
  const RevisionChecker& checker_;
  const std::string name_;
  const kv::KeyRange keys_;
  Random random_;
  node::Loop* loop_ = nullptr;
  etcd::WatchHub* hub_ = nullptr;
  std::uint64_t watch_ = 0;  // the id of the watch in `hub_`; 0 if there is no watch
  bool wants_previous_ = false;
  std::vector<kv::ChangeOfKey> unfinished_;  // the received changes of a revision that is larger than a page
  kv::Revision next_ = 1;                    // all changes before this revision were reported
  std::map<std::string, std::uint64_t> counts_;
  std::vector<std::string> broken_;
};

}  // namespace zraft::sim
