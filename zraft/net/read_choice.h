// SPDX-License-Identifier: Apache-2.0
//
// The consistency of a read. docs/guarantees.md compares the choices and their cost.
#pragma once

#include <cstdint>

#include "zraft/base/time.h"

namespace zraft::net {

// What a read sees.
enum class Consistency : std::uint8_t {
  linearizable = 1,  // sees every write that was acknowledged before the read began
  stale = 2,         // the state of the contacted member, which may be arbitrarily old
  lease = 3,         // like linearizable if clocks run at nearly the same speed; cheaper while the leader's lease lasts
  follower = 4,      // like linearizable, but any member can answer
  bounded = 5,       // a state that is at most `staleness_max` old, from any member
  after = 6,         // a state that includes the log entry `index`, from any member
};

// The consistency of a read. Converts from a `consistency`. Only the last two use `staleness_max` or `index`.
//
//   client->query(query, timeout, ReadChoice::within(Duration::seconds(1)));
struct ReadChoice {
  Consistency consistency = Consistency::linearizable;
  Duration staleness_max{};
  std::uint64_t index = 0;

  ReadChoice() = default;  // linearizable
  // Requires: neither `bounded` nor `after`; use within() and after() for them.
  ReadChoice(Consistency any) : consistency(any) {}
  // A bounded read: of a state that is at most `staleness_max` old.
  [[nodiscard]] static ReadChoice within(Duration staleness_max) {
    ReadChoice choice(Consistency::bounded);
    choice.staleness_max = staleness_max;
    return choice;
  }
  // Sees what was written up to this log entry, for example the last write of this client, without the leader. The
  // version of the write may stand for its index. In a group with counted revisions, a member that has not reached the
  // number, both as an index and as a version, asks the leader.
  [[nodiscard]] static ReadChoice after(std::uint64_t index) {
    ReadChoice choice(Consistency::after);
    choice.index = index;
    return choice;
  }
};

}  // namespace zraft::net
