// SPDX-License-Identifier: Apache-2.0
//
// A node for C99, and for languages that can call C: it replicates your state machine inside your process. Link
// libzraft_c_node. docs/c.md is the guide. The functions are those of Node and LocalMember in C++, whose headers
// (host/embed.h, host/local_member.h) have the exact rules and all errors. zraft_c.h only supplies zraft_bytes and
// zraft_code; its functions are in another library.
//
// These rules apply to all functions:
//   - Outcomes. A request blocks, stores its outcome in its last argument, and returns the code. That argument may be
//     NULL. If you pass the result of zraft_callback there, the request returns ZRAFT_OK at once, and the callback
//     gets the outcome later.
//   - Threads. Functions are thread-safe, but an outcome may be used by one call at a time. Callbacks run on threads of
//     the library, and must return: no longjmp, no throw. In a state machine, in `on_log` and in the callbacks of a
//     member, a request to the same node that would block returns ZRAFT_BAD_REQUEST.
//   - Ownership. The library copies its arguments, or uses them only during the call. Whatever a callback gets is valid
//     until it returns. A `user` pointer stays yours, and must be valid for as long as its callback can run.
//   - Options are a NULL-terminated array of alternating names and values: {"name", "n1", "shards", "2", NULL}. The
//     names are those of the fields in C++. A time needs a unit ("300ms", "0.3s"), a size may have one ("16M"), and a
//     flag is "true" or "false". For a list, separate the items with commas, or repeat the option.
//   - Timeouts are in milliseconds, from 1 to 86,400,000; other values are clamped to this range.
//   - Structs that the library fills may gain fields at their end in later versions. Never allocate one yourself.
//   - NULL. Freeing NULL does nothing. Other pointers must not be NULL, unless their comment allows it.
//   - A child of fork() has no node: its requests end with ZRAFT_STOPPED. A process may exit while its node runs, but
//     its callbacks then run until the very end.
//   - No exception leaves the library. If memory runs out, the process ends.
#pragma once

#include "zraft/c/zraft_c.h"

#ifdef __cplusplus
extern "C" {
#endif

// --- outcomes ---

// The code, text and data with which a request has ended.
typedef struct zraft_outcome zraft_outcome;
// Creates an outcome for blocking requests. You can reuse it for any number of requests.
zraft_outcome* zraft_outcome_new(void);
// Frees an outcome of zraft_outcome_new.
void zraft_outcome_free(zraft_outcome* outcome);

// A callback that receives the outcome of a request, exactly once.
// The callbacks of one member, including its zraft_on_view, run one at a time. Those of proposals run in call order. A
// callback should not block: after two seconds, later callbacks start to run concurrently on another thread.
// A request to a node, unlike one to a member, occupies a thread of its own until the request ends.
// A callback runs inside the requesting call in two cases: the options of a member's request are invalid, or no thread
// is available, as in a child of fork().
typedef void (*zraft_done)(void* user, const zraft_outcome* outcome);
// Makes a request asynchronous: pass the returned pointer as the last argument of exactly one request, which frees it.
// `done` may be NULL.
zraft_outcome* zraft_callback(zraft_done done, void* user);

// Returns the outcome's code. The pointers that the following functions return are valid until the outcome is reused or
// freed.
zraft_code zraft_outcome_code(const zraft_outcome* outcome);
// Returns the name of the code, for example "timeout".
const char* zraft_outcome_name(const zraft_outcome* outcome);
// Returns a message that says what failed, why, and what to do. Empty after ZRAFT_OK.
const char* zraft_outcome_text(const zraft_outcome* outcome);
// Returns the request's result data, which is empty after an error. A 0 byte follows it, but is not part of its size.
zraft_bytes zraft_outcome_value(const zraft_outcome* outcome);
// Returns the request's numeric result, or 0 if it has none.
uint64_t zraft_outcome_number(const zraft_outcome* outcome);
// After a request for several commands: returns the outcome of the one at this place, or NULL if there is none.
const zraft_outcome* zraft_outcome_item(const zraft_outcome* outcome, size_t place);

// --- the state machine ---

// A committed command.
typedef struct zraft_command {
  zraft_bytes data;          // the proposed bytes; not followed by a 0 byte
  uint64_t index;            // rises with each command, possibly with gaps
  uint64_t term;             // the term of the leader that appended the command to the log
  int64_t time_ns;           // never goes back; the only clock that a state machine may use; not a date
  uint32_t program_version;  // the group's program version at this command
} zraft_command;

// A buffer for the output of a state machine's function. If the function fails, the bytes are its error message.
typedef struct zraft_answer zraft_answer;
// Adds a copy of these bytes.
void zraft_answer_append(zraft_answer* answer, zraft_bytes bytes);

// A kind of state machine. The machine must be deterministic and keep its state in memory. At each start, it gets the
// newest snapshot and the later commands. The functions of one machine run one at a time, but not always on the same
// thread. Several machines may run at the same time. The functions may block without delaying heartbeats or votes. But
// a leader whose machine falls behind transfers its leadership; see the option "machine_patience".
typedef struct zraft_backend {
  size_t size;       // set it to sizeof(zraft_backend), so that later versions can add fields
  const char* name;  // the name by which a group selects this backend
  void* user;        // for `create`; it must be valid until the node has stopped
  // Sets `*machine` to an empty state machine for a member of this group. The other functions get that pointer.
  zraft_code (*create)(void* user, const char* group, void** machine, zraft_answer* answer);
  // Frees a machine. May be NULL.
  void (*destroy)(void* machine);
  // Applies a command, and writes its result to `answer`. Return ZRAFT_OK even for an invalid command, because any
  // other code stops this member. After ZRAFT_IO, ZRAFT_NO_SPACE or ZRAFT_BUSY, the member tries to restart once a
  // second, with a new machine.
  zraft_code (*apply)(void* machine, const zraft_command* command, zraft_answer* answer);
  // Reads the state without changing it. Return ZRAFT_BAD_REQUEST for an invalid query.
  zraft_code (*query)(void* machine, zraft_bytes query, zraft_answer* answer);
  // Writes the whole state to `answer`. If `snapshot` and `restore` are NULL, the whole log stays in memory, and writes
  // stop when the log reaches log_bytes_max.
  zraft_code (*snapshot)(void* machine, zraft_answer* answer);
  // Replaces the whole state with the output of `snapshot`, from this or another member.
  zraft_code (*restore)(void* machine, zraft_bytes state, zraft_answer* answer);
  // Called after each batch of calls to `apply` and `query`, on the same thread, even after an error. Use it to release
  // a lock that the batch's first call has taken. The batch may be empty. This pointer may be NULL.
  void (*after_batch)(void* machine);
  // An alternative to `snapshot` for a large state: quickly captures the state, and sets `*task`. Set all three
  // snapshot_* functions, or none. `snapshot_next` and `snapshot_end` may run concurrently with any function of the
  // machine, and even after `destroy`.
  zraft_code (*snapshot_begin)(void* machine, void** task, zraft_answer* answer);
  // Writes the next piece of the captured state to `answer`, or nothing after the last one. `restore` gets the pieces
  // joined.
  zraft_code (*snapshot_next)(void* task, zraft_answer* answer);
  // Frees a task, even if it has pieces left.
  void (*snapshot_end)(void* task);
} zraft_backend;

// --- the node: its threads, its port and its data directory ---

// A node. It runs one member of each of its groups.
typedef struct zraft_node zraft_node;
// The importance of a line of the log.
typedef enum zraft_level { ZRAFT_DEBUG = 0, ZRAFT_INFO = 1, ZRAFT_WARNING = 2, ZRAFT_ERROR = 3 } zraft_level;
// A callback that receives the node's log lines, one at a time. It must not block, because its thread may be the one
// that sends heartbeats.
typedef void (*zraft_on_log)(void* user, zraft_level level, const char* text);

// Starts a node. The request ends when each member runs or has failed. Returns NULL on failure. With zraft_callback, it
// always returns a node, which you must free. Requests to that node end with ZRAFT_LOADING while it starts, and with
// the error of the start if the start has failed.
//   options        "name", "listen" and "data_dir" are needed. Others are the plain fields of host::EmbedOptions and
//                  host::Options, "tls_cert", "tls_key", "tls_ca", "snapshot_entries" and "snapshot_bytes". The error
//                  for an unknown name lists them all
//   backends       an array that ends with NULL
//   on_log, user   `on_log` may be NULL
zraft_node* zraft_node_start(const char* const* options, const zraft_backend* const* backends, zraft_on_log on_log,
                             void* user, zraft_outcome* outcome);
// Returns the "host:port" at which the node listens, or "" if it has not started. The node owns the string.
const char* zraft_node_address(const zraft_node* node);
// Gives the metrics of the node and of all its members as the value, in the text format of Prometheus.
zraft_code zraft_node_metrics(zraft_node* node, zraft_outcome* outcome);
// Waits until the node is stopped or gets a signal (see the option "catch_signals"). Ends with an error if the node's
// disk fails, or if its last member fails and no zraft_on_view callback can report the failure.
zraft_code zraft_node_wait(zraft_node* node, zraft_outcome* outcome);
// Prepares the node to stop: refuses new proposals, waits for those in progress, and transfers its leaderships.
zraft_code zraft_node_drain(zraft_node* node, int64_t timeout_ms, zraft_outcome* outcome);
// Stops the node: ends its members' requests, destroys the state machines, and releases the port and the directory.
// With zraft_callback, you may call this function from anywhere; a node that is still starting stops after its start. A
// blocking call from a place that must not block, such as `on_log`, only makes zraft_node_wait return. Acknowledged
// commands are on disk even if the node is never stopped.
zraft_code zraft_node_stop(zraft_node* node, zraft_outcome* outcome);
// Stops a node, waits for its callbacks, and frees it. Its members may be freed before or after. Requires: no blocking
// call uses the node, and the caller is neither a state machine nor `on_log`. A member's callback may call this
// function only if no stop is in progress, because a stop waits for that callback.
void zraft_node_free(zraft_node* node);

// --- the view: what a member knows of its group ---

// The state of the member in this process.
typedef enum zraft_state {
  ZRAFT_MEMBER_ABSENT = 0,     // this node has no member of the group yet
  ZRAFT_MEMBER_RUNS = 1,       // the member runs as a leader, a follower or a learner
  ZRAFT_MEMBER_FAILED = 2,     // the member has stopped or cannot start; it may run again later
  ZRAFT_MEMBER_REMOVED = 3,    // the member was removed from the group; its data remains until it is destroyed
  ZRAFT_MEMBER_DESTROYED = 4,  // the member and its data were deleted
  ZRAFT_MEMBER_STOPPED = 5     // the node or the handle has ended; no view follows
} zraft_state;
// A member of the group.
typedef struct zraft_peer {
  const char* peer;  // "name@host:port"
  const char* note;  // see zraft_member_change_members
  bool is_voter;     // false: a learner
  bool is_lagging;   // only the leader knows this
} zraft_peer;
// What the member in this process knows of its group. A member that is cut off from the others learns of changes late.
typedef struct zraft_view {
  zraft_state state;                 // of the member in this process
  bool leads;                        // this member leads in `term`, and has applied all commands of earlier leaders
  uint64_t term;                     // the latest term that this member knows
  uint64_t group_id;                 // changes if the group is created again, restored or recovered
  uint32_t program_version;          // the program version that the group has reached
  const char* leader;                // "name@host:port"; empty: unknown
  const char* self;                  // this member, in the same form
  const zraft_peer* const* members;  // ends with NULL
  const zraft_outcome* failure;      // in the state ZRAFT_MEMBER_FAILED; otherwise NULL
} zraft_view;
// A callback that receives the current view when the handle is created, and then each later view, in order. The first
// call may come before zraft_node_member returns.
typedef void (*zraft_on_view)(void* user, const zraft_view* view);

// --- members: write, read and administer one group ---

// A handle for the member of a group in this process.
typedef struct zraft_member zraft_member;
// Returns a handle, or NULL on failure. The group need not exist yet. `on_view` may be NULL. This function does not
// block. If `outcome` comes from zraft_callback, the callback runs inside this call.
zraft_member* zraft_node_member(zraft_node* node, const char* group, zraft_on_view on_view, void* user,
                                zraft_outcome* outcome);
// Frees a handle: ends its requests, and waits for its callbacks. The member itself keeps running. Requires: no other
// call uses the handle.
void zraft_member_free(zraft_member* member);
// Returns a copy of the newest view.
zraft_view* zraft_member_view(const zraft_member* member);
// Frees a view of zraft_member_view.
void zraft_view_free(zraft_view* view);
// A handle refuses writes and reads with ZRAFT_BUSY while it has too many in flight. After this call, they wait for
// room instead, until their timeout.
void zraft_member_wait_for_room(zraft_member* member);

// Forms the group, or joins it, also after a lost disk; call it at every start. Ends when the group has a leader.
//   options   of client::NewGroup: "peers" (each "name@host:port") and "backend" are needed. Others: "priorities" and
//             "notes" (see zraft_member_change_members), "founds_with_majority", "if_unlisted"
zraft_code zraft_member_ensure_group(zraft_member* member, const char* const* options, int64_t timeout_ms,
                                     zraft_outcome* outcome);
// Sends a command to the leader, and retries until the timeout. The group applies commands at most once, in the order
// of the calls. The outcome's value is the command's result, and its number is the log index. After
// ZRAFT_TIMEOUT_UNKNOWN_OUTCOME, the command may have been applied. After any other error it is not applied, with one
// exception: ZRAFT_TOO_LARGE can also mean that its result has 64 MiB or more.
// A command must be slightly smaller than 2 MiB, unless the option "command_bytes_max" allows more.
zraft_code zraft_member_propose(zraft_member* member, zraft_bytes command, int64_t timeout_ms, zraft_outcome* outcome);
// Proposes `count` separate commands, and ends when all have ended. zraft_outcome_item returns the outcome of each, and
// zraft_outcome_number counts the failures. The request itself fails only if it would block where blocking is
// forbidden.
zraft_code zraft_member_propose_many(zraft_member* member, const zraft_bytes* commands, size_t count,
                                     int64_t timeout_ms, zraft_outcome* outcome);
// Like zraft_member_propose, for a command that is valid only while this member is the leader. Pass the `term` and
// `group_id` of the view in which the member leads. The command takes effect before any command of a later leader, or
// ends with ZRAFT_NOT_LEADER.
zraft_code zraft_member_propose_in_term(zraft_member* member, uint64_t term, uint64_t group_id, zraft_bytes command,
                                        int64_t timeout_ms, zraft_outcome* outcome);
// Queries the leader's state machine, which has applied every command that was acknowledged before the call. The
// outcome's value is the answer, which must be smaller than 64 MiB.
zraft_code zraft_member_query(zraft_member* member, zraft_bytes query, int64_t timeout_ms, zraft_outcome* outcome);
// Waits until this member has applied every command that was acknowledged before the call. The program can then read
// its own state machine, under a lock that it shares with `apply`. The outcome's number is a log index.
zraft_code zraft_member_read_barrier(zraft_member* member, int64_t timeout_ms, zraft_outcome* outcome);

// Changes the members. After a timeout the change may still complete, and the call can be repeated.
//   options   of client::MemberChange: the lists of peers "voters", "learners", "gone", "only_if" and "present", and
//             its flags. "priorities" and "notes" are repeated for each member, as "name@host:port=value"
zraft_code zraft_member_change_members(zraft_member* member, const char* const* options, int64_t timeout_ms,
                                       zraft_outcome* outcome);
// Transfers the leadership to `peer` ("name@host:port"), or to any other voter if `peer` is "". The outcome's value is
// the new leader.
zraft_code zraft_member_transfer_leadership(zraft_member* member, const char* peer, int64_t timeout_ms,
                                            zraft_outcome* outcome);
// Stops the member in this process and deletes its data. Fails if the group would have no majority without it.
zraft_code zraft_member_destroy(zraft_member* member, int64_t timeout_ms, zraft_outcome* outcome);
// Makes this member write a snapshot, and ends when the snapshot is durable.
zraft_code zraft_member_take_snapshot(zraft_member* member, int64_t timeout_ms, zraft_outcome* outcome);
// Raises the group's zraft version and its program version to the latest that all members support. The outcome's number
// is the program version.
zraft_code zraft_member_upgrade(zraft_member* member, int64_t timeout_ms, zraft_outcome* outcome);

// --- remote groups: write and read from a process without a member ---

// A client of one group; see client/client.h. Unlike the client in zraft_c.h, it accepts callbacks. They run on the
// client's own thread.
typedef struct zraft_remote zraft_remote;
// Returns a client, or NULL on failure. It connects when the first request needs it. If `outcome` comes from
// zraft_callback, the callback runs inside this call.
//   options   "hosts" (each "host:port") and "group" are needed. Others: "tls_cert", "tls_key", "tls_ca",
//             "attempt_timeout", "requests_max", "waits_for_room"
zraft_remote* zraft_remote_connect(const char* const* options, zraft_outcome* outcome);
// Frees a client. Its commands in flight end with ZRAFT_TIMEOUT_UNKNOWN_OUTCOME. Any new request from a callback then
// fails at once, so callbacks must not retry without a limit. Requires: no other call uses the client, and the caller
// is not one of the client's callbacks.
void zraft_remote_free(zraft_remote* remote);
// Like zraft_member_propose, but commands that are in flight together may take effect in any order.
zraft_code zraft_remote_propose(zraft_remote* remote, zraft_bytes command, int64_t timeout_ms, zraft_outcome* outcome);
// Like zraft_member_propose_many, but the commands may take effect in any order.
zraft_code zraft_remote_propose_many(zraft_remote* remote, const zraft_bytes* commands, size_t count,
                                     int64_t timeout_ms, zraft_outcome* outcome);
// Like zraft_member_query.
zraft_code zraft_remote_query(zraft_remote* remote, zraft_bytes query, int64_t timeout_ms, zraft_outcome* outcome);

#ifdef __cplusplus
}
#endif
