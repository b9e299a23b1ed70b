// SPDX-License-Identifier: Apache-2.0
//
// Gives ids to the states of single members and to the messages, and caches the result of each action. Millions of
// group states consist of a few thousand member states, so a core runs only for a small part of all steps.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "test/model/member.h"

namespace zraft::model {

using Id = std::uint32_t;  // identifies a state of one member, a message, or a snapshot
constexpr Id none = UINT32_MAX;

struct Action {
  Kind kind = Kind::tick;
  std::uint8_t member = 0;  // the member's index, from 0
  Id argument = 0;          // a message, a snapshot, or Details::number
};

struct Step {
  Id to = none;  // the member's next state; `none` if the action is not possible
  std::vector<Id> sent;
  std::vector<raft::ReadReady> reads;
  std::optional<raft::Index> changed_to;  // if a change has completed, the index of the committed membership
  std::string broken;
};

// A compact summary of a member's state, with the fields that the search reads at each step.
struct Facts {
  using Terms = std::array<std::uint8_t, length_max + 1>;  // by index; 0: there is no such entry
  static constexpr std::uint8_t covered = 255;  // in Terms: a snapshot covers the entry, so its term is unknown

  Terms log{};
  Terms disk{};
  std::uint8_t term = 0;
  std::uint8_t stored_term = 0;
  std::uint8_t stored_vote = 0;
  std::uint8_t commit = 0;
  std::uint8_t fetches_from = 0;  // the id of the member whose snapshot is being fetched; 0 if none is
  bool is_leader = false;
  bool has_lease = false;
  bool is_incomplete = false;
  bool is_removed = false;
  bool reads_old = false;
  bool is_changing = false;  // a change of members has no answer yet
  bool is_in_bounds = false;
  Id snapshot = none;
};

struct Envelope {
  std::uint8_t from = 0;  // the sender's index, from 0
  std::uint8_t to = 0;
  std::uint8_t term = 0;  // 255: the message is valid in every term
};

class Steps {
 public:
  // If `on_output` is set, nothing is cached, and each action runs the core.
  explicit Steps(Bounds bounds, OnOutput on_output = nullptr)
      : bounds_(std::move(bounds)), on_output_(std::move(on_output)) {}

  [[nodiscard]] Id first(std::size_t member) { return add(Member({member + 1}, bounds_)); }
  // Returns the result of an action in the state `from`. The reference stays valid as long as this object.
  [[nodiscard]] const Step& step(Id from, Kind kind, Id argument = 0) {
    const Step* const found = known(from, kind, argument);
    return found != nullptr ? *found : compute(from, kind, argument);
  }
  // Like step(), but returns null if the result is not cached yet.
  [[nodiscard]] const Step* known(Id from, Kind kind, Id argument) const {
    const Id action = number_of(kind, argument);
    const auto found = std::ranges::lower_bound(known_[from], action, {}, &Known::action);
    return found != known_[from].end() && found->action == action ? found->step : nullptr;
  }

  [[nodiscard]] const Bounds& bounds() const { return bounds_; }
  [[nodiscard]] const Member& member(Id id) const { return members_[id]; }
  [[nodiscard]] const Facts& facts(Id id) const { return facts_[id]; }
  [[nodiscard]] const raft::Message& message(Id id) const { return messages_[id]; }
  [[nodiscard]] Envelope envelope(Id id) const { return envelopes_[id]; }
  [[nodiscard]] std::size_t members() const { return members_.size(); }
  [[nodiscard]] std::size_t computed() const { return steps_.size(); }
  // The kinds of input that some step has given to a core.
  [[nodiscard]] Inputs inputs() const { return inputs_; }
  // True if this action was possible in some state.
  [[nodiscard]] bool has_taken(Kind kind) const { return taken_[static_cast<std::size_t>(kind)]; }

 private:
  struct Known {
    Id action;
    const Step* step;
  };

  static Id number_of(Kind kind, Id argument) { return argument * Id{kind_names.size()} + static_cast<Id>(kind); }
  const Step& compute(Id from, Kind kind, Id argument);
  Id add(Member&& member);
  Id add(raft::Message&& message);
  Facts facts_of(const Member& member);

  const Bounds bounds_;
  const OnOutput on_output_;
  Inputs inputs_;
  std::bitset<kind_names.size()> taken_;
  std::deque<Member> members_;
  std::vector<Facts> facts_;
  std::vector<std::vector<Known>> known_;  // the cached steps of each member state, sorted by action
  std::deque<Step> steps_;
  std::deque<raft::Message> messages_;
  std::vector<Envelope> envelopes_;
  std::deque<raft::SnapshotMeta> snapshots_;
  std::unordered_map<std::string, Id> member_ids_;
  std::unordered_map<std::string, Id> message_ids_;
  std::unordered_map<std::string, Id> snapshot_ids_;
};

}  // namespace zraft::model
