// SPDX-License-Identifier: Apache-2.0
//
// One member of a Raft group, without disk, network, clock or threads. Link zraft::core; this header needs C++17.
// docs/core.md is the guide. After any calls, and when Output::deadline has come, do this:
//
//   Output output = raft->take(now);
//   for (const Message& message : output.messages) send(message.address, message.bytes);
//   for (const Write& write : output.writes) store(write);   // and call raft->stored() when it is durable
//   for (const Task& task : output.tasks) perform(task);
//
// The three parts may run in any order, on other threads, and while the next outputs are taken. Whatever depends on a
// write is held back until stored() reports it. Only the tasks must keep their order. One thread at a time may call
// a Raft. No function blocks, calls back or throws, apart from std::bad_alloc.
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

using Time = std::chrono::steady_clock::time_point;  // one before an earlier one counts as the same
using MemberId = std::uint64_t;                      // you choose it; not 0, and never that of a removed member
using Index = std::uint64_t;                         // the place of an entry in the log
using Request = std::uint64_t;                       // the number of a request, from 1, for the life of a Raft object

// The kinds of errors. A request that has failed had no effect, except with unknown_outcome.
enum class Code : std::uint8_t {
  ok = 0,
  not_leader = 1,       // ask Status::leader
  unknown_outcome = 2,  // it may have taken effect, or still do so
  busy = 3,             // try again later
  too_large = 4,        // above a limit
  not_found = 16,       // nothing is stored yet
  bad_request = 18,     // a wrong argument
  corrupt = 34,         // damaged or missing bytes
  unsupported = 35,     // bytes of a later release
  wrong_owner = 36,     // bytes of another member or group
};

// Why a call has failed. It has changed nothing then.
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
  Role role = Role::voter;   // in elections and majorities
};

// The settings of one member. All but the first two may differ between members, and between starts.
struct Options {
  std::uint64_t group = 0;   // not 0; the same at all members. Each group needs a new one, also if created again
  MemberId self = 0;         // this member
  std::string address = {};  // of this member, as in the list. The others also answer there if their list is older
  // A follower that hears no leader for a random time between this and twice this starts an election.
  std::chrono::milliseconds election_timeout{1000};
  std::chrono::milliseconds heartbeat_interval{100};  // at most half of that
  // A leader then serves read() without messages. The speeds of all clocks must agree within 10 %, also while a machine
  // is suspended.
  bool lease_reads = false;
  std::size_t command_bytes_max = std::size_t{2} << 20;   // up to 64 MiB
  std::size_t message_bytes = std::size_t{512} << 10;     // of the entries in one message; a single one may be larger
  std::size_t log_bytes_max = std::size_t{1} << 30;       // the log is in memory; a full one needs a snapshot
  std::size_t log_bytes_retained = std::size_t{8} << 20;  // kept before a snapshot, for members that lag a little
  std::uint64_t seed = 0;                                 // give a random one if your Time begins anew with each start
};

// For another member's receive(). It may be lost, delayed, repeated or overtaken.
struct Message {
  MemberId to = 0;      // the receiver
  std::string address;  // the same
  std::string bytes;    // with a version and checksums, but without protection against forgery
};

// Bytes to store. Keep each under its number, or append them to a file as they are. Stored writes are never changed:
// a later one tells which entries are void. A number may come again after a crash, if that write was lost or torn.
struct Write {
  std::uint64_t number = 0;  // rises; by one, except at a start
  std::string bytes;         // with their length, a version and checksums
  // This write has all that the member needs. Begin a new file with it. When it is durable, and not before, delete all
  // earlier writes. That happens at each start, and after each snapshot. No later write comes until it is reported.
  bool begins_anew = false;
  Index snapshot = 0;  // if it begins anew: snapshots before this index may go too, once no given task needs them
};

// One step of your state machine, or the end of a request.
struct Task {
  // What to do.
  enum class Kind : std::uint8_t {
    apply,    // the committed command `data`
    restore,  // replace the state by the snapshot `data`, as save_snapshot() has got it at some member
    read,     // answer `request` from the state, which now has all that was committed before read() was called
    done,     // a change of members or a transfer is complete
    failed,   // `request` has failed with `code`, and `data` says why
  };
  Kind kind = Kind::apply;  // what to do
  Code code = Code::ok;     // of `failed`
  Request request = 0;      // that ends here. 0: a snapshot, or a command that this object has not proposed
  Index index = 0;          // of the command or snapshot; it rises, with gaps. Otherwise: that of the state
  std::uint64_t term = 0;   // of the command or snapshot
  std::string_view data;    // valid as long as Output::memory
};

// The leader has dropped entries that this member lacks. Fetch what `state` names, if anything, under the same name,
// and call install(). Offers repeat until then, so a failed attempt needs no report.
struct Offer {
  MemberId from = 0;    // the leader
  std::string address;  // the same
  Index index = 0;      // the last entry that the snapshot covers
  std::string state;    // as save_snapshot() has got it there
  std::string bytes;    // for install()
};

// All that is to be done since the last output.
struct Output {
  std::vector<Message> messages;       // to send
  std::vector<Write> writes;           // to store
  std::vector<Task> tasks;             // to perform in this order, after those of earlier outputs
  std::optional<Offer> offer;          // to fetch
  std::vector<std::string> lines;      // for your log: elections, changes, and duties that you have missed
  Time deadline;                       // for the next take(); it may be now
  std::shared_ptr<const void> memory;  // of Task::data
};

// What a member knows. One that is cut off learns of changes late.
struct Status {
  // What a leader knows of another member.
  struct Follower {
    MemberId id = 0;              // as in the list
    Index stored = 0;             // it has the leader's log up to here, durably. 0: it has not told this leader
    Index applied = 0;            // its Status::applied, as last reported
    bool votes = false;           // its Status::votes, as far as the leader knows
    bool needs_snapshot = false;  // it was offered one, and has not installed it yet
    std::optional<std::chrono::milliseconds> silence = {};  // since its last answer. Empty: this leader has got none
  };

  std::uint64_t term = 0;     // the latest
  MemberId leader = 0;        // 0: unknown
  bool leads = false;         // it is the leader, and the commands of all earlier leaders have been given out as tasks
  bool is_removed = false;    // from the group. It is silent then: stop it, and delete its writes
  Index applied = 0;          // the tasks so far cover the log up to here
  Index snapshot = 0;         // the end of the newest one
  std::size_t log_bytes = 0;  // after that
  bool votes = false;         // it is a voter, and has caught up after join() or a loss of writes
  Index last = 0;             // the end of its log
  std::vector<Follower> followers = {};  // at the leader, all other members, sorted by id. Otherwise empty
};

class Raft;

// A member, or the reason why there is none.
struct Started {
  std::unique_ptr<Raft> raft;  // null after an error
  Error error;                 // bad_request: invalid options or members
};

// Continues from all stored writes: one string for each file or each write, in any order. A write that a crash has torn
// is ignored. The tasks begin with the newest snapshot, and repeat the commands after it. Errors: not_found (call one
// of the next two functions), corrupt, unsupported, wrong_owner.
[[nodiscard]] Started open(const Options& options, const std::vector<std::string>& stored, Time now);
// Starts one of the first members of a new group, all of which get the same list. Never use it after a loss of data.
[[nodiscard]] Started create(const Options& options, const std::vector<Member>& members, Time now);
// Starts without data in a group that exists: a member that the leader adds, or one whose writes are lost. It votes
// only when it has caught up.
[[nodiscard]] Started join(const Options& options, Time now);

class Raft {
 public:
  // It is as safe as a crash. Finish or drop the writes in progress before you open the member again.
  virtual ~Raft() = default;

  // Lets time pass, and returns what to do. Many calls may share one output, and so one write.
  [[nodiscard]] virtual Output take(Time now) = 0;
  // Takes Message::bytes. Read the clock after they have arrived. Errors: corrupt, unsupported, wrong_owner.
  virtual Error receive(std::string_view bytes, Time now) = 0;
  // Reports that this write survives a power failure. Writes may finish in any order. If one fails for good, destroy
  // this object. Errors: bad_request (it was not given out).
  virtual Error stored(std::uint64_t write) = 0;

  // --- requests: each ends with exactly one Task. There are no timeouts, so it may wait for the next leader ---

  // Appends a command if this member is the leader. It is applied in this term, in the order of the calls, or never.
  virtual Request propose(std::string_view command) = 0;
  // Asks for a linearizable read, at any member. Read the clock after the client's request has arrived.
  virtual Request read(Time now) = 0;
  // Replaces the list of members, at the leader. Any number of voters may change at once (joint consensus). A new
  // member begins as a learner or a future voter. A future voter that votes already stays a voter. It is done when a
  // majority has confirmed the list, also if nothing has changed.
  virtual Request change_members(const std::vector<Member>& wanted) = 0;
  // Hands the leadership over to a voter. 0: to the most suitable one. It is done when that one was asked, and an
  // election has begun. Another member may win that; see Status::leader.
  virtual Request transfer_leadership(MemberId to) = 0;

  // --- snapshots ---

  static constexpr std::size_t state_bytes_max = std::size_t{32} << 10;  // of `state`
  // Lets the log be dropped up to `index`. `state` is your state after exactly the tasks up to there. For a large one,
  // it is the name of files that are durable already; see Write::snapshot for their end. One that is not after
  // Status::snapshot is ignored. Errors: bad_request (the index is after Status::applied), too_large.
  virtual Error save_snapshot(Index index, std::string_view state) = 0;
  // Takes the offered snapshot; files that it names must be durable here. A Task restores it later, unless the member
  // has caught up meanwhile. Errors: those of receive().
  virtual Error install(const Offer& offer) = 0;

  // Returns what this member knows.
  [[nodiscard]] virtual Status status() const = 0;
  // Returns the newest list in its log, sorted by id. A change that is not committed may be undone.
  [[nodiscard]] virtual std::vector<Member> members() const = 0;
};

// Your storage, for check_storage().
struct Storage {
  // Stores the write as your program does, and returns when it is durable. False: that has failed.
  std::function<bool(const Write&)> store;
  // Closes and opens the storage, as after a restart, and returns what your program would pass to open().
  std::function<std::vector<std::string>()> reopen;
};
// Tests an empty storage: one member of a group runs on it through appends, truncations, snapshots, torn writes and
// restarts. It cannot see a missing sync, or earlier writes that are deleted too early or never. Errors: corrupt (the
// text names the step and the write), bad_request.
[[nodiscard]] Error check_storage(const Storage& storage);

}  // namespace zraft::core
