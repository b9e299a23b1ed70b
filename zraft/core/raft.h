// SPDX-License-Identifier: Apache-2.0
//
// One member of a Raft group, without disk, network, clock or threads. Link zraft::core; this header needs C++17.
// docs/core.md is the guide. Run this step after one or more calls to a Raft, and whenever Output::deadline passes:
//
//   Output output = raft->take(now);
//   for (const Message& message : output.messages) send(message.address, message.bytes);
//   for (const Write& write : output.writes) store(write);   // and call raft->stored() when it is durable
//   for (const Task& task : output.tasks) perform(task);
//
// You may handle messages, writes and tasks in any order, on other threads, and while you take further outputs. Only
// the tasks must keep their order. The Raft holds back everything that depends on a write until you call stored() for
// that write. Only one thread at a time may call a Raft. No function blocks, calls back or throws, apart from
// std::bad_alloc.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace zraft::core {

// If you pass a time that goes backwards, the Raft keeps the latest time that it was given.
using Time = std::chrono::steady_clock::time_point;
using MemberId = std::uint64_t;  // chosen by you; never 0, and never the id of a removed member
using Index = std::uint64_t;     // the place of an entry in the log
using Request = std::uint64_t;   // identifies a request within one Raft object; starts at 1

// The kinds of errors. A request that has failed had no effect, except with unknown_outcome.
enum class Code : std::uint8_t {
  ok = 0,
  not_leader = 1,       // ask Status::leader
  unknown_outcome = 2,  // the request may have taken effect, or may still do so
  busy = 3,             // try again later
  too_large = 4,        // above a limit
  not_found = 16,       // nothing is stored yet
  bad_request = 18,     // a wrong argument
  corrupt = 34,         // damaged or missing bytes
  unsupported = 35,     // bytes of a later release
  wrong_owner = 36,     // bytes of another member or group
};

// The reason why a call has failed. A failed call changes nothing.
struct Error {
  Code code = Code::ok;   // for programs
  std::string text = {};  // what is wrong, and what to do
  // True if there is an error.
  explicit operator bool() const { return code != Code::ok; }
};

// A member of the group.
struct Member {
  // A learner gets the log, and does not vote. A future voter is a learner that becomes a voter when it has caught up.
  enum class Role : std::uint8_t { voter, learner, future_voter };
  MemberId id = 0;           // not 0
  std::string address = {};  // up to 1,024 bytes that only your transport reads
  Role role = Role::voter;   // decides whether the member counts in elections and majorities
};

// The settings of one member. All except `group` and `self` may differ between members, and between starts.
struct Options {
  // The group's id: not 0, and the same at all members. Use a new id for each group, even for one that is created
  // again.
  std::uint64_t group = 0;
  MemberId self = 0;  // this member
  // This member's address, as in the member list. It travels with each message, so that members with an outdated list
  // can still answer.
  std::string address = {};
  // A follower starts an election if it hears from no leader for a random time of one to two election timeouts.
  std::chrono::milliseconds election_timeout{1000};
  std::chrono::milliseconds heartbeat_interval{100};  // at most half of election_timeout
  // If true, a leader serves read() without sending messages. The speeds of all clocks must then agree within 10 %,
  // even while a machine is suspended.
  bool lease_reads = false;
  std::size_t command_bytes_max = std::size_t{2} << 20;  // up to 64 MiB
  // Limit for the entries in one message; a single entry may be larger.
  std::size_t message_bytes = std::size_t{512} << 10;
  // Limit for the log, which is in memory. A full log needs a snapshot.
  std::size_t log_bytes_max = std::size_t{1} << 30;
  // How much of the log stays in memory although a snapshot covers it, for members that lag a little.
  std::size_t log_bytes_retained = std::size_t{8} << 20;
  // Set a random seed if your clock restarts with each start of the program.
  std::uint64_t seed = 0;
};

// A message to pass to another member's receive(). Your transport may lose, delay, duplicate or reorder messages.
struct Message {
  MemberId to = 0;      // the receiver
  std::string address;  // the receiver's address
  std::string bytes;    // with a version and checksums, but without protection against forgery
};

// Bytes to store. Store each write under its number, or append the writes to a file unchanged. A stored write is never
// modified; instead, a later write marks entries as void. After a crash, the number of a lost or torn write may be used
// again.
struct Write {
  std::uint64_t number = 0;  // increases by one with each write, but may jump at a start
  std::string bytes;         // with their length, a version and checksums
  // True if this write contains everything that the member needs. If you store writes in files, begin a new file with
  // it. Delete all earlier writes once this write is durable, and not before. Such a write comes at each start and
  // after each snapshot. No further write comes until you call stored() for this one.
  bool begins_anew = false;
  // If begins_anew is set, you may also delete the snapshots before this index. Keep a snapshot while an unfinished
  // Task still needs it.
  Index snapshot = 0;
};

// One step of your state machine, or the end of a request.
struct Task {
  // What to do.
  enum class Kind : std::uint8_t {
    apply,    // apply the committed command in `data`
    restore,  // replace the state with `data`, a snapshot that some member has passed to save_snapshot()
    read,     // answer `request` from the state, which now includes all commits from before the call of read()
    done,     // a change of members or a transfer is complete
    failed,   // `request` has failed with `code`, and `data` says why
  };
  Kind kind = Kind::apply;  // what to do
  Code code = Code::ok;     // the error, if the kind is `failed`
  // The request that this task ends. 0 for a snapshot, and for a command that this object has not proposed.
  Request request = 0;
  // The index of the command or snapshot; it increases, with gaps. For other kinds, the index that the state has
  // reached.
  Index index = 0;
  std::uint64_t term = 0;  // of the command or snapshot
  std::string_view data;   // valid as long as Output::memory
};

// A snapshot that the leader offers because it has dropped entries that this member lacks. If `state` names files,
// fetch them and store them under the same names. Then call install(). The leader repeats the offer until then, so you
// need not report a failed attempt.
struct Offer {
  MemberId from = 0;    // the leader
  std::string address;  // the leader's address
  Index index = 0;      // the last entry that the snapshot covers
  std::string state;    // the `state` that was passed to save_snapshot() at the leader
  std::string bytes;    // for install()
};

// The work that has accumulated since the previous take().
struct Output {
  std::vector<Message> messages;  // to send
  std::vector<Write> writes;      // to store
  std::vector<Task> tasks;        // to perform in this order, after those of earlier outputs
  std::optional<Offer> offer;     // a snapshot to fetch and install
  // Lines for your program's log: elections, changes, and duties that your program has missed.
  std::vector<std::string> lines;
  Time deadline;                       // when to call take() again; may be now
  std::shared_ptr<const void> memory;  // owns the bytes that Task::data refers to
};

// What a member knows. A member that is cut off from the others learns of changes late.
struct Status {
  // What a leader knows of another member.
  struct Follower {
    MemberId id = 0;  // the follower's Member::id
    // The follower has durably stored the leader's log up to this index. 0: it has not reported to this leader.
    Index stored = 0;
    Index applied = 0;            // the follower's Status::applied, as last reported
    bool votes = false;           // the follower's Status::votes, as far as the leader knows
    bool needs_snapshot = false;  // the follower has not yet installed an offered snapshot
    // Time since the follower's last answer. Empty if it has not answered this leader.
    std::optional<std::chrono::milliseconds> silence = {};
  };

  std::uint64_t term = 0;  // the latest term that this member knows
  MemberId leader = 0;     // 0: unknown
  bool leads = false;      // this member leads, and take() has returned the commands of all earlier leaders as tasks
  // This member was removed from the group and sends nothing more. Stop it, and delete its writes.
  bool is_removed = false;
  Index applied = 0;                     // the tasks so far cover the log up to here
  Index snapshot = 0;                    // the last index that the newest snapshot covers
  std::size_t log_bytes = 0;             // size of the log after the newest snapshot
  bool votes = false;                    // this member is a voter, and has caught up after any join() or loss of writes
  Index last = 0;                        // the last index in this member's log
  std::vector<Follower> followers = {};  // at the leader, all other members, sorted by id. Otherwise empty
};

class Raft;

// A member, or the reason why there is none.
struct Started {
  std::unique_ptr<Raft> raft;  // null after an error
  Error error;                 // bad_request: invalid options or members
};

// Restarts a member from all its stored writes. Pass one string for each file or each write, in any order. A write that
// a crash has torn is ignored. The first task restores the newest snapshot, if there is one, and the following tasks
// replay the later commands. Errors: not_found (call create() or join()), corrupt, unsupported, wrong_owner.
[[nodiscard]] Started open(const Options& options, const std::vector<std::string>& stored, Time now);
// Starts one of the first members of a new group. Pass the same `members` to all of them. Never call create() for a
// member that has lost its data; call join().
[[nodiscard]] Started create(const Options& options, const std::vector<Member>& members, Time now);
// Starts a member without data in an existing group: either a member that the leader adds, or one whose writes are
// lost. The member votes only after it has caught up.
[[nodiscard]] Started join(const Options& options, Time now);

class Raft {
 public:
  // Destroying a Raft is safe at any time, just as a crash is. Finish or drop the writes in progress before you open
  // the member again.
  virtual ~Raft() = default;

  // Advances the time to `now`, and returns the work to do. You may make many calls before one take(); they then share
  // one output and one write.
  [[nodiscard]] virtual Output take(Time now) = 0;
  // Processes the Message::bytes of another member. Read the clock for `now` after the bytes have arrived.
  // Errors: corrupt, unsupported, wrong_owner.
  virtual Error receive(std::string_view bytes, Time now) = 0;
  // Reports that the write with this number is durable, so it survives a power failure. Writes may finish in any order.
  // If a write fails permanently, destroy this object. Errors: bad_request (take() has not returned this write).
  virtual Error stored(std::uint64_t write) = 0;

  // --- requests: each ends with exactly one Task. A request has no timeout, and may wait for the next leader ---

  // Appends a command to the log if this member is the leader. The command can still be lost. If it is applied, it has
  // the current term. Commands are applied in the order of the propose() calls.
  virtual Request propose(std::string_view command) = 0;
  // Asks for a linearizable read, at any member. Read the clock after the client's request has arrived.
  virtual Request read(Time now) = 0;
  // Replaces the list of members; call it at the leader. Any number of voters may change at once (joint consensus). A
  // new member must begin as a learner or a future voter. A voter that is listed as a future voter stays a voter. The
  // request is done when a majority has confirmed the list, even if the list is unchanged.
  virtual Request change_members(const std::vector<Member>& wanted) = 0;
  // Transfers the leadership to the voter `to`. If `to` is 0, the leader chooses the voter. The request is done when
  // that voter was asked to take over and an election has begun. Another member may win the election; see
  // Status::leader.
  virtual Request transfer_leadership(MemberId to) = 0;

  // --- snapshots ---

  static constexpr std::size_t state_bytes_max = std::size_t{32} << 10;  // the maximum size of `state`
  // Saves a snapshot, so that the log can be dropped up to `index`. `state` is your state after exactly the tasks up to
  // `index`. If your state is large, write it to durable files first, and pass their name as `state`. Write::snapshot
  // tells when you may delete the files. The call is ignored unless `index` is after Status::snapshot.
  // Errors: bad_request (`index` is after Status::applied), too_large.
  virtual Error save_snapshot(Index index, std::string_view state) = 0;
  // Installs the offered snapshot. Any files that Offer::state names must already be durable at this member. A later
  // Task restores the snapshot, unless the member has caught up meanwhile. Errors: those of receive().
  virtual Error install(const Offer& offer) = 0;

  // Returns what this member knows.
  [[nodiscard]] virtual Status status() const = 0;
  // Returns the newest member list in this member's log, sorted by id. An uncommitted change may still be undone.
  [[nodiscard]] virtual std::vector<Member> members() const = 0;

  // --- hints: they make elections faster. A wrong one does no harm to the data ---

  // Reports that the process of `member` seems to have ended, for example because its connections were closed and it
  // refuses new ones. If `member` is the leader and a majority gets this hint, a new leader is elected at once. A
  // member with Options::lease_reads still waits for its election timeout.
  virtual void member_is_gone(MemberId member, Time now) { (void)member, (void)now; }
  // Call after a start, and whenever a connection to another member has opened. If all voters have just started, they
  // elect a leader at once. Does nothing once this member has had a leader.
  virtual void look_for_leader(Time now) { (void)now; }
};

// Your storage, for check_storage().
struct Storage {
  // Stores the write as your program does, and returns once it is durable. Returns false on failure.
  std::function<bool(const Write&)> store;
  // Closes and opens the storage, as after a restart, and returns what your program would pass to open().
  std::function<std::vector<std::string>()> reopen;
};
// Tests your storage, which must be empty. Runs one member of a group on it through appends, truncations, snapshots,
// torn writes and restarts. The test cannot detect a missing sync, or old writes that are deleted too early or never.
// Errors: corrupt (the text names the step and the write), bad_request.
[[nodiscard]] Error check_storage(const Storage& storage);

}  // namespace zraft::core
