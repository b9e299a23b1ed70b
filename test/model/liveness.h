// SPDX-License-Identifier: Apache-2.0
//
// Checks that a group can make progress from a state. All messages in flight are lost, and some members may fail. From
// then on nothing else fails: time passes evenly, and each message arrives. The bounds of the search no longer apply.
//
// Without any further request, the group must settle: it has a leader, each request has ended, all running members are
// repaired and have applied the leader's log, and removed members have stopped. Then the group must apply a new
// command, and pass the checks of trials.cc.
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
  Set stalled = 0;  // members whose disks complete no write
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

  // Returns the failures to try from this state: no further failure, and each failure of one more member that leaves a
  // majority. Returns none if no majority is left because members have lost data or hang, or if Bounds::heals_every
  // skips this state.
  [[nodiscard]] std::vector<Failure> failures(const Group& group);
  // Runs the group with `failure`. Returns what the group fails to achieve, or an empty text if it makes progress.
  [[nodiscard]] std::string_view check(const Group& group, Failure failure);
  // Calls check() for each of failures(). Sets `current` before each call, so the failure is known even if a CHECK
  // aborts.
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
  // Converts the longest election timeout times `timeouts` into moments.
  [[nodiscard]] int moments_of(int timeouts) const;

  // The following functions are defined in trials.cc.
  [[nodiscard]] std::string_view try_service(const Run& run, std::size_t leader);
  [[nodiscard]] std::string_view try_follower(const Run& run, std::size_t leader, std::size_t member);
  [[nodiscard]] bool gets_the_lead(Run run, std::size_t member, int moments_before);
  [[nodiscard]] bool deposes_on_return(Run run, std::size_t leader, std::size_t member);
  [[nodiscard]] bool reads_from_afar(Run run, std::size_t member);
  [[nodiscard]] bool comes_true(Run run, int timeouts, const std::function<bool(const Run&)>& holds);

  Steps& steps_;
  std::uint64_t asked_ = 0;  // the number of calls of failures()
  std::unordered_set<Run, HashOfBytes> good_;
  std::vector<Run> path_;
  std::vector<Id> in_flight_;
  std::size_t far_ = members_max;  // messages to this member take one `moment`; members_max if there is no such member
  std::vector<Id> on_long_way_;
  std::size_t reads_ = 0;  // the number of answered reads
  std::string_view broken_;
};

}  // namespace zraft::model
