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
    // How many clients this member has redirected. The count makes the redirects rotate through the other members.
    std::size_t hints_given = 0;
  };

  const directories::CatalogueEntry entry;  // the member's catalogue entry, as it was when this row was added
  members::State state;
  std::unique_ptr<Group> group = {};    // set while the member is Running
  std::unique_ptr<Repair> repair = {};  // set while the member is Damaged
  std::optional<KeptLog> kept = {};     // set once the member is Removed
  std::string last_peer = entry.peer;   // the member's address when it last ran
  // The queue of the stopped member's background tasks, which may still use its snapshot files.
  std::shared_ptr<snapshots::TaskQueue> tasks = {};
  // The callbacks of the requests that wait until the member has been created or destroyed.
  std::vector<MoveOnlyFunction<void(const Error&)>> waiting = {};
  // The last index of the member's initial log, if the member was restored since the host started.
  std::optional<raft::Index> restored_to = {};
  std::optional<MemberEvent> last_failure = {};  // the last failure that was reported to the program
  node::TimerId save_timer = {};
  bool is_being_destroyed = false;  // the host is checking with the other members whether it may destroy this one
  // True after the warning that this member's entries are too large to be copied out of old log segments.
  bool is_too_long = false;

  template <class... States>
  [[nodiscard]] bool is() const {
    return (std::holds_alternative<States>(state) || ...);
  }
  [[nodiscard]] directories::PeerKey key() const { return {entry.group_id, entry.self}; }
  [[nodiscard]] directories::CatalogueEntry current_entry() const;  // returns `entry` with the member's current address
  // Returns why the member is Damaged. Null in other states, and while the member is being started again.
  [[nodiscard]] const Error* damage() const;
  [[nodiscard]] const raft::Membership* membership() const;  // null if neither running nor damaged
  // Returns the log entries of a Damaged or Removed member. Null in other states.
  [[nodiscard]] const std::vector<raft::Record>* entries_at_rest() const;
  // Returns the size of the member's log entries, whether or not the member runs.
  [[nodiscard]] std::size_t entry_bytes() const;
  [[nodiscard]] net::PeerStatus status(Instant now) const;
};

class MemberTable {
 public:
  // Identifies a row by the member's PeerKey and the id of its log. The PeerKey is not enough, because a new member may
  // have the same PeerKey as a member that is still ending.
  using Id = std::pair<directories::PeerKey, raft::GroupId>;
  using Running = std::vector<std::pair<directories::PeerKey, Group*>>;

  MemberTable(ShardContext& shard, directories::Catalogue catalogue);
  // Stops all members, because the shard ends. Their requests are still answered.
  void close();

  // Applies the event to the member, and performs the effects. For Ready, `prepared` holds the member's state machine
  // and log. For Failed and LogReleased, it holds the log and the problem.
  void step(MemberRow& member, const members::Event& event, PreparedPeer prepared = {});
  // Marks a running or damaged member as removed, in a later task. The member then stops, and keeps its data.
  void remove(directories::PeerKey key);
  // Adds a member in the state Creating. Call list() next, which writes the member into the catalogue and starts it.
  MemberRow& add(const directories::CatalogueEntry& entry);
  void list(MemberRow& member, PreparedPeer prepared);
  // prepare() waits until the group's previous state machine has ended, creates a new one for the member, and passes
  // the result to a Prepared callback. The callback is not called if the member is removed or destroyed first.
  using Prepared = MoveOnlyFunction<void(MemberRow&, PreparedPeer)>;
  void prepare(const MemberRow& member, raft::Recovered recovered, Prepared then);
  void end_preparation(MemberRow& member, PreparedPeer prepared);  // calls step() with Ready or Failed
  void tell_view(const MemberRow& member);
  // Calls `then`, possibly at once, as soon as no state machine of this group is being created or destroyed here.
  void when_settled(const std::string& group, node::Task then) { machines_.when_settled(group, std::move(then)); }

  // Returns the member with this key, preferably one that is not Ending. Null if there is none.
  [[nodiscard]] MemberRow* find(directories::PeerKey key);
  [[nodiscard]] const std::map<Id, MemberRow>& all() const { return rows_; }
  // The members of this group that the catalogue lists, oldest first. An empty name means all groups.
  [[nodiscard]] std::vector<MemberRow*> listed(const std::string& group = {});
  [[nodiscard]] const directories::Catalogue& catalogue() const { return catalogue_.entries(); }
  // Returns the ids of the groups with this name that have a member here. A member counts while it is being created,
  // and as long as the catalogue on the disk may list it. There is more than one id only after a failure.
  [[nodiscard]] std::set<raft::GroupId> ids_of(const std::string& group) const;
  [[nodiscard]] const Running& running() const { return by_key_; }  // returns all running members, sorted by key
  // Returns the running member with this key, or null. The next overload does the same for a group name.
  [[nodiscard]] Group* running(directories::PeerKey key) const;
  [[nodiscard]] Group* running(const std::string& group) const;
  [[nodiscard]] const std::map<std::string, std::vector<Group*>>& by_name() const { return by_name_; }
  // Returns the object on which a request can wait until any member begins to run.
  [[nodiscard]] StatusChanges& starts() { return starts_; }

 private:
  [[nodiscard]] static Id id_of(const directories::CatalogueEntry& entry) {
    return {{entry.group_id, entry.self}, entry.log};
  }
  // Returns a callback that calls then(member, arguments...), or does nothing if `member` has left the table by then.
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
  // The running members, sorted by key. A vector, because with many groups each level of a tree would be a cache miss.
  Running by_key_;
  // The running members, by group name. No vector is empty.
  std::map<std::string, std::vector<Group*>> by_name_;
  StatusChanges starts_{shard_.loop};
  // Set by close(), so that the workers cancel the preparation of state machines.
  const std::shared_ptr<std::atomic<bool>> is_closed_ = std::make_shared<std::atomic<bool>>(false);
};

// Starts the members of the catalogue after a restart (member_loading.cc). `logs` holds what was recovered from the
// shard's log. Calls `loaded` when no member is Loading any more. Fails, without changing anything on the disk, if the
// catalogue and the log do not match.
[[nodiscard]] Result<> load_members(ShardContext& shard, MemberTable& table,
                                    std::map<raft::GroupId, raft::Recovered> logs, node::Task loaded);

}  // namespace zraft::host
