// SPDX-License-Identifier: Apache-2.0
//
// All members of a shard, one row each, from the beginning of a creation until the catalogue on the disk no longer
// lists the member. Only step() changes a member's state: it calls members::next(), and performs the effects. The table
// keeps the catalogue and the two indexes of the running members consistent with the rows. All methods run on the loop
// of the shard.
#pragma once

#include <atomic>
#include <map>
#include <set>

#include "zraft/host/group.h"
#include "zraft/host/members/catalogue_saver.h"
#include "zraft/host/members/machine_lifecycle.h"
#include "zraft/host/members/member_state.h"
#include "zraft/host/members/repair.h"

namespace zraft::host {

struct MemberRow {
  // What a removed member keeps of its log.
  struct KeptLog {
    std::vector<raft::Record> entries = {};
    raft::Position last_write = {};
    raft::Membership membership = {};  // the newest membership in the log
    raft::Term term = {};
    std::size_t hints_given = 0;  // counts the redirects of clients, so that they name the other members in turn
  };

  const directories::CatalogueEntry entry;  // as it was when the member entered the table
  members::State state;
  std::unique_ptr<Group> group = {};                 // set while the member is Running
  std::unique_ptr<Repair> repair = {};               // set while the member is Damaged
  std::optional<KeptLog> kept = {};                  // set once the member is Removed
  std::string last_peer = entry.peer;                // the member's address when it last ran
  std::shared_ptr<snapshots::TaskQueue> tasks = {};  // tasks of the stopped member that may still use its snapshots
  std::vector<MoveOnlyFunction<void(const Error&)>> waiting = {};  // requests that wait until Creating or Ending ends
  // The last index of the member's initial log, if the member was restored since the host started.
  std::optional<raft::Index> restored_to = {};
  std::optional<MemberEvent> last_failure = {};  // the last failure that was reported to the program
  node::TimerId save_timer = {};
  bool is_being_destroyed = false;  // the host is checking with the other members whether it may destroy this one
  bool is_too_long = false;         // the warning that its entries are too large to rewrite has been logged

  template <class... States>
  [[nodiscard]] bool is() const {
    return (std::holds_alternative<States>(state) || ...);
  }
  [[nodiscard]] directories::PeerKey key() const { return {entry.group_id, entry.self}; }
  [[nodiscard]] directories::CatalogueEntry current_entry() const;         // with the member's current address
  [[nodiscard]] const Error* damage() const;                               // null if not damaged, or if restarting
  [[nodiscard]] const raft::Membership* membership() const;                // null if neither running nor damaged
  [[nodiscard]] const std::vector<raft::Record>* entries_at_rest() const;  // null if neither damaged nor removed
  [[nodiscard]] std::size_t entry_bytes() const;                           // the size of its log, running or not
  [[nodiscard]] net::PeerStatus status(Instant now) const;
};

class MemberTable {
 public:
  // The second part is the id of the member's log. It is needed because a new member may have the same PeerKey as a
  // member that is still ending.
  using Id = std::pair<directories::PeerKey, raft::GroupId>;
  using Running = std::vector<std::pair<directories::PeerKey, Group*>>;

  MemberTable(ShardContext& shard, directories::Catalogue catalogue);
  // Stops all members, because the shard ends. Their requests are still answered.
  void close();

  // Applies the event to the member, and performs the effects. For Ready, `prepared` holds the member's state machine
  // and log. For Failed and LogReleased, it holds the log and the problem.
  void step(MemberRow& member, const members::Event& event, PreparedPeer prepared = {});
  // Marks a running or damaged member as removed, in a later task. It stops, and keeps its data.
  void remove(directories::PeerKey key);
  // Adds a member that is Creating. list() then writes it into the catalogue, and runs it.
  MemberRow& add(const directories::CatalogueEntry& entry);
  void list(MemberRow& member, PreparedPeer prepared);
  // Creates the state machine of a member, after the former one of its group has ended. Does not call `then` if the
  // member is removed or destroyed first.
  using Prepared = MoveOnlyFunction<void(MemberRow&, PreparedPeer)>;
  void prepare(const MemberRow& member, raft::Recovered recovered, Prepared then);
  void end_preparation(MemberRow& member, PreparedPeer prepared);  // calls step() with Ready or Failed
  void tell_view(const MemberRow& member);
  // Calls `then` when no state machine of this group is being created or ending here, possibly before it returns.
  void when_settled(const std::string& group, node::Task then) { machines_.when_settled(group, std::move(then)); }

  // Returns the member with this key, preferably one that is not Ending. Null if there is none.
  [[nodiscard]] MemberRow* find(directories::PeerKey key);
  [[nodiscard]] const std::map<Id, MemberRow>& all() const { return rows_; }
  // The members of this group that the catalogue lists, oldest first. An empty name means all groups.
  [[nodiscard]] std::vector<MemberRow*> listed(const std::string& group = {});
  [[nodiscard]] const directories::Catalogue& catalogue() const { return catalogue_.entries(); }
  // The groups with this name that are being created, or that the catalogue on the disk may list. There are several
  // only after a failure.
  [[nodiscard]] std::set<raft::GroupId> ids_of(const std::string& group) const;
  [[nodiscard]] const Running& running() const { return by_key_; }  // sorted by key
  [[nodiscard]] Group* running(directories::PeerKey key) const;     // both overloads: null if no such member runs
  [[nodiscard]] Group* running(const std::string& group) const;
  [[nodiscard]] const std::map<std::string, std::vector<Group*>>& by_name() const { return by_name_; }
  [[nodiscard]] StatusChanges& starts() { return starts_; }  // changes when a member begins to run

 private:
  [[nodiscard]] static Id id_of(const directories::CatalogueEntry& entry) {
    return {{entry.group_id, entry.self}, entry.log};
  }
  // Returns a callback that passes the member and its own arguments to `then`, unless the member is gone.
  [[nodiscard]] auto with_member(const MemberRow& member, auto then);
  void post(const MemberRow& member, members::Event event, PreparedPeer prepared = {});
  void perform(MemberRow& member, members::Effect effect, const Error& why, PreparedPeer& prepared);
  void run(MemberRow& member, PreparedPeer prepared);
  void report_failure(MemberRow& member, const Error& why, bool lacks_snapshot);
  void release_log(MemberRow& member, const Error& why);
  void repair(MemberRow& member, PreparedPeer prepared);
  void keep_log(MemberRow& member);
  void stop(MemberRow& member);
  void save(MemberRow& member);
  void delete_data(MemberRow& member);
  void forget_roles(const std::string& group);

  ShardContext& shard_;
  CatalogueSaver catalogue_;
  MachineLifecycle machines_;
  std::map<Id, MemberRow> rows_;
  Running by_key_;  // a sorted vector, because with many groups each level of a tree would be a cache miss
  std::map<std::string, std::vector<Group*>> by_name_;  // no list is empty
  StatusChanges starts_{shard_.loop};
  // Set by close(), so that the workers cancel the preparation of state machines.
  const std::shared_ptr<std::atomic<bool>> is_closed_ = std::make_shared<std::atomic<bool>>(false);
};

// Starts the members of the catalogue after a restart (member_loading.cc). `logs` holds what was recovered from the
// shard's log. Calls `loaded` when no member is Loading any more. If the catalogue and the log do not match, returns
// the error instead, and changes nothing on the disk.
[[nodiscard]] Result<> load_members(ShardContext& shard, MemberTable& table,
                                    std::map<raft::GroupId, raft::Recovered> logs, node::Task loaded);

}  // namespace zraft::host
