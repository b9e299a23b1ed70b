// SPDX-License-Identifier: Apache-2.0
//
// Checks that a group can go on from a state. All messages in flight are lost, and some members may fail. From then on
// nothing else fails: time passes evenly, and each message arrives. The bounds of the search do not hold any more.
//
// Without any request, the group must settle: it has a leader, each request has ended, all members that run are
// complete and have applied the leader's log, and removed ones have stopped. Then it must apply a new command, and pass
// the trials of trials.cc.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "test/model/group.h"

namespace zraft::model {

struct Failure {
  Set dead = 0;
  Set stalled = 0;  // their disks complete no write
};

// Hashes a value by its bytes.
struct HashOfBytes {
  template <class Value>
  std::size_t operator()(const Value& value) const {
    return std::hash<std::string_view>()({reinterpret_cast<const char*>(&value), sizeof value});
  }
};

class Liveness {
 public:
  explicit Liveness(Steps& steps) : steps_(steps) {}

  // No failure, and each failure of one more member after which a majority lives. None if the members that have lost
  // their data or hang leave no majority, or if Bounds::heals_every passes this state over.
  [[nodiscard]] std::vector<Failure> failures(const Group& group);
  // Returns what the group does not achieve. Empty: it goes on.
  [[nodiscard]] std::string_view check(const Group& group, Failure failure);
  // The same for each of failures(). `current` is the one in progress, so it is known even if a CHECK fails.
  [[nodiscard]] std::string_view check_all(const Group& group, std::optional<Failure>& current);

 private:
  struct Run {
    Members members;
    Id dead;
    Id stalled;
    Id awaited;  // the index of the new command; 0: it is not proposed yet
    friend bool operator==(const Run&, const Run&) = default;
  };

  [[nodiscard]] bool has_majority(const Group& group, Set failed, bool counts_damage = true) const;
  [[nodiscard]] bool has_missed_all_messages(const Group& group) const;
  [[nodiscard]] bool has_elected_blindly(const Group& group, const Run& run) const;
  [[nodiscard]] bool runs(const Run& run, std::size_t member) const;
  bool give(Run& run, std::size_t member, Kind kind, Id argument = 0);
  void deliver_all(Run& run);
  void pass_moment(Run& run);
  [[nodiscard]] std::string_view reason_to_wait(const Run& run, std::size_t& leader) const;
  [[nodiscard]] const raft::Core& core_of(const Run& run, std::size_t member) const {
    return *steps_.member(run.members[member]).core;
  }
  [[nodiscard]] bool is_healthy(const Run& run, std::size_t member) const;
  [[nodiscard]] int moments_of(int timeouts) const;  // of the most patient member

  // trials.cc
  [[nodiscard]] std::string_view try_service(const Run& run, std::size_t leader);
  [[nodiscard]] std::string_view try_follower(const Run& run, std::size_t leader, std::size_t member);
  [[nodiscard]] bool gets_the_lead(Run run, std::size_t member, int moments_before);
  [[nodiscard]] bool deposes_on_return(Run run, std::size_t leader, std::size_t member);
  [[nodiscard]] bool reads_from_afar(Run run, std::size_t member);
  [[nodiscard]] bool comes_true(Run run, int timeouts, const std::function<bool(const Run&)>& holds);

  Steps& steps_;
  std::uint64_t asked_ = 0;  // for failures()
  std::unordered_set<Run, HashOfBytes> good_;
  std::vector<Run> path_;
  std::vector<Id> in_flight_;
  std::size_t far_ = members_max;  // messages to this member take a moment
  std::vector<Id> on_long_way_;
  std::size_t reads_ = 0;  // that were answered
  std::string_view broken_;
};

}  // namespace zraft::model
