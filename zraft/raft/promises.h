// SPDX-License-Identifier: Apache-2.0
//
// Promises are messages, and a candidate's vote for itself, that must wait until a write is durable (P01, P28). Each
// write has an id. A promise is stored with the id of the write that it needs, and written() releases it.
//
// This class also tracks the durable index, up to which the log of this member survives a power failure. A truncation
// lowers it, also for writes in progress, so entries that were overwritten never count as durable (P29).
//
// Laws: ids rise. Writes complete in order. The durable index never exceeds the entries that were written and not
// truncated since.
#pragma once

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "zraft/base/queue.h"
#include "zraft/base/time.h"
#include "zraft/raft/message.h"
#include "zraft/raft/output.h"

namespace zraft::raft {

// A candidate's vote for itself. Like any other vote, it counts only when it is durable.
struct OwnVote {
  Term term;
};

class Promises {
 public:
  using Kept = std::variant<Message, OwnVote>;
  // The writes that a promise needs: the current term and vote, or everything written so far.
  enum class Needs : std::uint8_t { term, everything };

  explicit Promises(Index durable) : durable_(durable) {}

  [[nodiscard]] Index durable() const { return durable_; }
  [[nodiscard]] WriteId last_write() const { return last_write_; }
  // When the oldest write in progress began.
  [[nodiscard]] std::optional<Instant> waiting_since() const;

  // Begins a new write.
  WriteId open(Instant now);
  // These record the contents of the newest write as it grows.
  void wrote_hard_state() { hard_state_write_ = last_write_; }
  void wrote_to(Index last) { writes_.back().last = last; }
  void truncated_from(Index index);

  // False: the needed writes are durable, so the message can be sent at once.
  [[nodiscard]] bool must_wait(Needs needs) const { return done_ < after(needs); }
  // Holds the promise back. A message replaces an earlier one of the same kind to the same member that waits for the
  // same write, so they do not accumulate while the disk is stalled. Requires: must_wait(needs).
  void keep(Kept kept, Needs needs);
  // Returns the promises that can be kept now, in the order in which they were made. Requires: writes complete in
  // order.
  [[nodiscard]] std::vector<Kept> written(WriteId id);
  // Called when the term changes: promises of an earlier term are void.
  void forget() { kept_.clear(); }

 private:
  struct Pending {
    WriteId id;
    Instant since;
    std::optional<Index> last;
  };
  struct Held {
    WriteId after;
    Kept kept;
  };

  [[nodiscard]] bool replaces(const Kept& kept, WriteId after);
  [[nodiscard]] WriteId after(Needs needs) const {
    return needs == Needs::everything ? last_write_ : hard_state_write_;
  }

  Index durable_;
  WriteId last_write_;
  WriteId done_;
  WriteId hard_state_write_;
  Queue<Pending> writes_;
  std::vector<Held> kept_;
};

}  // namespace zraft::raft
