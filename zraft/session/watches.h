// SPDX-License-Identifier: Apache-2.0
//
// The watches of one group at its leader, and the most recent changes, so that watches can resume. A watch reports
// every committed change of its keys once, in the order of the log. Changes of one entry are reported together. A
// watch starts after an index: that of the query that set it, so that no change between the read and the watch is
// lost, or that of the last event that another member reported.
//
// A one-shot watch ends with its first event. All watches end when this member steps down (leader_changed) or stops.
// The watches of a session end with the session (P83, P84; W-21).
//
// Has no event loop and no connections: events go directly to the Sink. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/node/large_state.h"
#include "zraft/node/state_machine.h"
#include "zraft/session/change_history.h"

namespace zraft::session {

using node::SessionId;

// Chosen by the caller; unique within one Watches object.
struct WatchId {
  std::uint64_t link = 0;
  std::uint64_t request = 0;
  friend constexpr auto operator<=>(const WatchId&, const WatchId&) = default;
};

struct Wanted {
  bool is_persistent = false;
  SessionId session;  // 0: none
  raft::Index after;  // only later changes are reported
  std::vector<node::Watchable> watchable;
};

constexpr std::size_t watchable_max = 1'000;

class Watches {
 public:
  class Sink {
   public:
    virtual ~Sink() = default;
    virtual void on_changed(WatchId watch, const Changed& changed, bool is_last) = 0;
    // All persistent watches of the connection have received every event up to `index`. `watch` is one of them.
    virtual void on_progress(WatchId watch, raft::Index index) = 0;
    // The last event of a watch. The code is leader_changed, session_expired, stopped, compacted or too_large.
    virtual void on_ended(WatchId watch, const Error& why) = 0;
  };

  // `history_bytes`: maximum size of the stored changes. `applied`: the last applied index; earlier changes are not
  // known. Requires: `sink` outlives this object, and does not call it.
  Watches(Sink& sink, std::size_t history_bytes, raft::Index applied);

  // Errors: compacted (the changes after `after` are no longer stored), bad_request (no keys to watch, more than
  // watchable_max of them, or the id is in use).
  [[nodiscard]] Result<> may_add(WatchId watch, const Wanted& wanted) const;
  // Reports the stored changes after `wanted.after` immediately. Requires: may_add() succeeded.
  void add(WatchId watch, Wanted wanted);
  // Returns false if the watch has ended or does not exist.
  bool remove(WatchId watch);
  void remove_link(std::uint64_t link);
  [[nodiscard]] std::size_t size() const { return set_ == nullptr ? 0 : set_->watches.size(); }

  // Call for every applied entry, in order, also while this member does not lead.
  void on_applied(raft::Index index, std::vector<node::Change> changes);
  // Returns those of the changes that on_applied() needs. Ends each watch whose keys and events exceed `bytes_max`.
  // Once all watches together need more memory than `room`, it also ends each that needs more than its part of that.
  [[nodiscard]] Result<std::vector<node::Change>> choose(const node::LongChanges& changes, std::size_t bytes_max,
                                                         std::size_t room = SIZE_MAX);
  void on_session_ended(SessionId session);
  // A snapshot has replaced entries, so their changes are not known. Ends the watches that would miss them.
  void on_installed(raft::Index index);
  void end_all(const Error& why);

  [[nodiscard]] std::size_t history_bytes() const { return history_.bytes(); }
  // Frees the stored changes. The watches go on, and can resume from here.
  void forget_history();

 private:
  // Finds the watches of a key in logarithmic time.
  struct Listeners {
    using ByKey = std::map<Bytes, std::set<WatchId>, std::less<>>;
    ByKey by_key;
    ByKey by_prefix;

    void add(WatchId watch, const Wanted& wanted);
    void remove(WatchId watch, const Wanted& wanted);
    // For each watch that hears something of it, its part. So the cost follows the changes that are reported, and not
    // the number of changes times the number of watches.
    [[nodiscard]] std::map<WatchId, Changed> parts_of(const Changed& what) const;
    [[nodiscard]] bool hear(BytesView key) const;
    template <class Tell>
    void collect(BytesView key, Tell tell) const;
  };
  // The current watches. Allocated only when needed, because there may be many groups without any.
  struct Set {
    std::map<WatchId, Wanted> watches;  // `after`: the last reported index
    Listeners listeners;
    std::map<SessionId, std::set<WatchId>> by_session;
  };

  // Returns false if this was the last event of the watch, which is then removed.
  bool tell(WatchId watch, const Changed& part);
  void tell_progress();

  Sink& sink_;
  ChangeHistory history_;
  std::size_t told_bytes_ = 0;  // size of the changes since the last progress event
  raft::Index applied_;
  std::unique_ptr<Set> set_;  // null: no watches
};

}  // namespace zraft::session
