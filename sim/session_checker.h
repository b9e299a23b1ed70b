// SPDX-License-Identifier: Apache-2.0
//
// Checks the laws of sessions after every entry that a member applies. A second, simple implementation of the rules
// (this file and kv_model.h) executes each committed entry when the first member applies it. That member must agree
// with the model, and every other member with the first.
//   I13 all members have the same sessions and keys at each index
//   I27 a write in a session takes effect at most once, and its answer never changes
//   I29 a session ends only by a close or a valid expiry in the log
//   I30 the keys of a session exist as long as the session, and are deleted by the entry that ends it
//   I31 the versions of a key always increase, also after it was deleted
//   P78 an ended session does not return, and nothing is written in it
// The checker also records every change of a key. watch_client.h compares the watches with these changes.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "sim/by_index.h"
#include "sim/kv_model.h"
#include "zraft/machines/memory_kv.h"
#include "zraft/raft/record.h"
#include "zraft/session/session_machine.h"

namespace zraft::sim {

// The production backend. It also records the index up to which its state is complete, because a member that catches up
// applies many entries before it reports the first of them.
class IndexedKv : public machines::MemoryKv {
 public:
  using MemoryKv::MemoryKv;
  Result<> commit(raft::Index index, const std::vector<node::SessionRecord>& records) override {
    index_ = index;
    return MemoryKv::commit(index, records);
  }
  Result<> restore(node::SnapshotReader& reader) override {
    index_ = {};
    return MemoryKv::restore(reader);
  }
  [[nodiscard]] raft::Index index() const { return index_; }  // 0: unknown

 private:
  raft::Index index_;
};

class SessionChecker {
 public:
  struct Session {
    session::Nonce nonce{};
    Duration timeout;
    ClusterTime seen;
    std::optional<ClusterTime> term_began;  // the start of the first new term since `seen`
    std::uint64_t acknowledged = 0;
    std::map<std::uint64_t, Bytes> answers;  // by sequence number, all above `acknowledged`

    [[nodiscard]] ClusterTime deadline() const { return {term_began.value_or(seen).ns + timeout.ns}; }
  };
  // The effect of a write in a session.
  struct Effect {
    std::uint64_t index = 0;
    Bytes answer;
    bool is_ordered = false;
    bool may_be_dropped = false;  // a large conflict while the sessions keep much; a retry may get too_large
  };
  // The result of an entry, when the first member applies it.
  struct News {
    std::uint64_t index = 0;
    node::SessionId ended;  // 0: no session ended
    bool by_expiry = false;
    const std::vector<node::Change>* changes = nullptr;
  };

  // The log of a restored group begins after this index. Requires: no other call came before.
  void begin_after(raft::Index index, bool is_counted = false) {
    steps_ = ByIndex<Step>(index);
    if (is_counted) keys_.count_from(1);
  }
  // A restore has skipped so many counted revisions.
  void skip(std::uint64_t revisions) { keys_.count_from(1 + revisions); }
  // A member applied this entry. `machine` contains an IndexedKv. It is null while its host is loading, because it
  // cannot be inspected then.
  void on_applied(raft::NodeId member, const raft::Record& record, const node::Outcome& outcome,
                  const session::SessionMachine* machine);
  // The member has installed a snapshot that covers everything up to `index`.
  void on_installed(raft::NodeId member, raft::Index index, const session::SessionMachine& machine);
  // Called once for each entry. The listener must not change the checker.
  void set_listener(std::function<void(const News&)> listener) { listener_ = std::move(listener); }

  [[nodiscard]] std::uint64_t applied() const { return steps_.last().value; }
  [[nodiscard]] const std::map<node::SessionId, Session>& alive() const { return alive_; }
  [[nodiscard]] bool is_over(node::SessionId session) const { return over_.contains(session); }
  [[nodiscard]] const Effect* effect_of(node::SessionId session, std::uint64_t sequence) const;
  // All sessions that write have the option keeps_order (I59).
  void expect_order() { expects_order_ = true; }
  [[nodiscard]] const KvModel& keys() const { return keys_; }
  // By index. No element is empty.
  [[nodiscard]] const std::map<std::uint64_t, std::vector<node::Change>>& changes() const { return changes_; }
  // Numbers of events, by name.
  [[nodiscard]] const std::map<std::string, std::uint64_t>& counts() const { return counts_; }

  [[nodiscard]] std::vector<std::string> take_broken() { return std::exchange(broken_, {}); }

 private:
  struct Step {
    node::SessionId ended;
    std::uint32_t changes = 0;            // a checksum
    std::optional<std::uint64_t> digest;  // state of the first member that could be inspected at this index
  };
  struct Done {
    node::SessionId ended;
    bool by_expiry = false;
    bool is_repeated = false;
    std::vector<node::Change> changes;
  };

  Done carry_out(const raft::Record& record);
  Done on(const session::Open& open, const raft::Record& record);
  Done on(const session::KeepAlive& keep_alive, const raft::Record& record);
  Done on(const session::Close& close, const raft::Record& record);
  Done on(const session::Expire& expire, const raft::Record& record);
  Done on(session::Write write, const raft::Record& record);
  [[nodiscard]] node::SessionId id_of(node::SessionId session) const;  // which may be an alias
  static Done on(const session::Compare&, const raft::Record&) { return {}; }
  Done end(node::SessionId session, std::uint64_t index);
  [[nodiscard]] bool may_drop(BytesView answer) const;
  static void see(Session& session, ClusterTime now);
  static void acknowledge(Session& session, std::uint64_t acknowledged);
  void step(raft::NodeId member, const raft::Record& record, const node::Outcome& outcome);
  void check_versions(std::uint64_t index, const std::vector<node::Change>& changes);
  void check_sessions(const std::string& where, const session::SessionTable& table);
  void check_keys(const std::string& where, const session::SessionMachine& machine);
  void broken(std::string law) { broken_.push_back(std::move(law)); }

  KvModel keys_;
  std::map<node::SessionId, Session> alive_;
  std::set<node::SessionId> over_;
  node::SessionId opened_;  // by the present entry, as the member says
  std::map<node::SessionId, node::SessionId> aliases_;  // their ids, also after the end
  std::map<std::pair<node::SessionId, std::uint64_t>, Effect> effects_;
  bool expects_order_ = false;
  ByIndex<Step> steps_;
  std::map<std::uint64_t, std::vector<node::Change>> changes_;
  std::map<Bytes, std::uint64_t> versions_;  // the newest version of each key
  std::map<std::string, std::uint64_t> counts_;
  std::function<void(const News&)> listener_;
  std::vector<std::string> broken_;
};

}  // namespace zraft::sim
