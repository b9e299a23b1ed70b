// SPDX-License-Identifier: Apache-2.0
//
// A node for C99, and for languages that can call C: it replicates your state machine inside your process. Link
// libzraft_c_node. docs/c.md is the guide. The functions are those of Node and LocalMember in C++, whose headers
// (host/embed.h, host/local_member.h) have the exact rules and all errors. zraft_c.h only supplies zraft_bytes and
// zraft_code; its functions are in another library.
//
// These rules apply to all functions:
//   - Outcomes. A request blocks, stores its outcome in its last argument, and returns the code. That argument may be
//     NULL. If it comes from zraft_callback, the request returns ZRAFT_OK at once, and the callback gets the outcome.
//   - Threads. Functions are thread-safe, but an outcome may be used by one call at a time. Callbacks run on threads of
//     the library, and must return: no longjmp, no throw. In a state machine, in `on_log` and in the callbacks of a
//     member, a request to the same node that would block returns ZRAFT_BAD_REQUEST.
//   - Ownership. The library copies its arguments, or uses them only during the call. Whatever a callback gets is valid
//     until it returns. A `user` pointer stays yours, and must be valid for as long as its callback can run.
//   - Options are an array of names and values, in turns, that ends with NULL: {"name", "n1", "shards", "2", NULL}. The
//     names are those of the fields in C++. A time needs a unit ("300ms", "0.3s"), a size may have one ("16M"), and a
//     flag is "true" or "false". The items of a list are separated by commas, or its name is repeated.
//   - Timeouts are in milliseconds, from 1 to 86,400,000; other values are set to the nearest of these two.
//   - Structs that the library fills may get further fields at their end. Never make one yourself.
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
// Creates an outcome for blocking requests. It can be used again and again.
zraft_outcome* zraft_outcome_new(void);
// Frees an outcome of zraft_outcome_new.
void zraft_outcome_free(zraft_outcome* outcome);

// Gets the outcome of a request, exactly once. For a member, these callbacks and that of its view run one at a time,
// and those of proposals in the order of the calls. They should not block: beside one that has not returned after two
// seconds, the later ones run on another thread. Each request of a node holds a thread of its own until it ends. The
// callback runs inside the request if a member's options are invalid, or if no thread can run it, as in a child of
// fork().
typedef void (*zraft_done)(void* user, const zraft_outcome* outcome);
// Returns the last argument for one request that must not block. The request frees it. `done` may be NULL.
zraft_outcome* zraft_callback(zraft_done done, void* user);

// Returns the code. The pointers that the next functions return are valid until the outcome is used again, or freed.
zraft_code zraft_outcome_code(const zraft_outcome* outcome);
// Returns the name of the code, for example "timeout".
const char* zraft_outcome_name(const zraft_outcome* outcome);
// Returns a message that says what failed, why, and what to do. Empty after ZRAFT_OK.
const char* zraft_outcome_text(const zraft_outcome* outcome);
// Returns the data that a request gives, followed by a 0 that is not counted. Empty after an error.
zraft_bytes zraft_outcome_value(const zraft_outcome* outcome);
// Returns the number that a request gives, or 0.
uint64_t zraft_outcome_number(const zraft_outcome* outcome);

// --- the state machine ---

// A committed command.
typedef struct zraft_command {
  zraft_bytes data;          // as it was proposed; no 0 follows it
  uint64_t index;            // rises with each command, possibly with gaps
  uint64_t term;             // of the leader that has put it into the log
  int64_t time_ns;           // never goes back; the only clock that a state machine may use; not a date
  uint32_t program_version;  // that the group has reached at this command
} zraft_command;

// Collects the bytes that a function of a state machine gives. If the function fails, they are the text of its error.
typedef struct zraft_answer zraft_answer;
// Adds a copy of these bytes.
void zraft_answer_append(zraft_answer* answer, zraft_bytes bytes);

// A kind of state machine. It must be deterministic, and keep its state in memory: at each start, it gets the newest
// snapshot and the later commands. The functions of one machine run one at a time, but not always on the same thread.
// Several machines may run at the same time. Their functions may block, which delays neither heartbeats nor votes. But
// a leader whose machine falls behind hands over; see the option "machine_patience".
typedef struct zraft_backend {
  size_t size;       // set it to sizeof(zraft_backend), so that later versions can add fields
  const char* name;  // by which a group chooses it
  void* user;        // for `create`; it must be valid until the node has stopped
  // Sets `*machine` to an empty state machine for a member of this group. The other functions get that pointer.
  zraft_code (*create)(void* user, const char* group, void** machine, zraft_answer* answer);
  // Frees a machine. May be NULL.
  void (*destroy)(void* machine);
  // Applies a command, and gives its result. An invalid command has an ordinary result too: any code but ZRAFT_OK stops
  // this member. After ZRAFT_IO, ZRAFT_NO_SPACE and ZRAFT_BUSY, it starts again each second, with a new machine.
  zraft_code (*apply)(void* machine, const zraft_command* command, zraft_answer* answer);
  // Reads the state without changing it. Return ZRAFT_BAD_REQUEST for an invalid query.
  zraft_code (*query)(void* machine, zraft_bytes query, zraft_answer* answer);
  // Gives the whole state. Without this function and the next, the log stays in memory, and writes stop when it has
  // log_bytes_max.
  zraft_code (*snapshot)(void* machine, zraft_answer* answer);
  // Replaces the whole state by one that `snapshot` has given, here or at another member.
  zraft_code (*restore)(void* machine, zraft_bytes state, zraft_answer* answer);
  // Follows each batch of calls of `apply` and `query`, on their thread, also after an error. So the first of them can
  // take a lock, and this function can release it. It may also run without such a call. May be NULL.
  void (*after_batch)(void* machine);
} zraft_backend;

// --- the node: its threads, its port and its data directory ---

// A node. It runs one member of each of its groups.
typedef struct zraft_node zraft_node;
// The importance of a line of the log.
typedef enum zraft_level { ZRAFT_DEBUG = 0, ZRAFT_INFO = 1, ZRAFT_WARNING = 2, ZRAFT_ERROR = 3 } zraft_level;
// Gets the lines of the log, one at a time. It must not block, because its thread may be the one that sends heartbeats.
typedef void (*zraft_on_log)(void* user, zraft_level level, const char* text);

// Starts a node, and ends when all its members run. Returns NULL if it fails. With zraft_callback it always returns a
// node, which must be freed. Its requests end with ZRAFT_LOADING until the start has ended, and then with its error.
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
// Ends when the node is stopped, or gets a signal (the option "catch_signals"). Ends with an error if its disk fails,
// or if its last member fails and no callback for a view can tell that.
zraft_code zraft_node_wait(zraft_node* node, zraft_outcome* outcome);
// Prepares the stop: refuses new proposals, waits for those in progress, and lets other members lead.
zraft_code zraft_node_drain(zraft_node* node, int64_t timeout_ms, zraft_outcome* outcome);
// Ends the requests of the members, destroys the state machines, and releases the port and the directory. With
// zraft_callback, it may be called anywhere, and waits for the start first. Without, a call where none may block only
// ends zraft_node_wait. Acknowledged commands are on disk even without a stop.
zraft_code zraft_node_stop(zraft_node* node, zraft_outcome* outcome);
// Stops a node, waits for its callbacks, and frees it. Its members may be freed before or after. Requires: no blocking
// call uses the node, and the caller is neither a state machine nor `on_log`. A callback of a member may call it only
// if no stop is in progress, because that waits for the callback.
void zraft_node_free(zraft_node* node);

// --- the view: what a member knows of its group ---

// The state of the member in this process.
typedef enum zraft_state {
  ZRAFT_MEMBER_ABSENT = 0,     // this node has no member of the group yet
  ZRAFT_MEMBER_RUNS = 1,       // as a leader, a follower or a learner
  ZRAFT_MEMBER_FAILED = 2,     // it has stopped or cannot start. It may run again
  ZRAFT_MEMBER_REMOVED = 3,    // from the group. Its data remains until it is destroyed
  ZRAFT_MEMBER_DESTROYED = 4,  // with its data
  ZRAFT_MEMBER_STOPPED = 5     // the node or the handle has ended; no view follows
} zraft_state;
// A member of the group.
typedef struct zraft_peer {
  const char* peer;  // "name@host:port"
  const char* note;  // see zraft_member_change_members
  bool is_voter;     // false: a learner
  bool is_lagging;   // only the leader knows this
} zraft_peer;
// A member that is cut off from the others learns of changes late.
typedef struct zraft_view {
  zraft_state state;                 // of the member in this process
  bool leads;                        // it is the leader of `term`, and has applied all commands of earlier leaders
  uint64_t term;                     // the latest that it knows
  uint64_t group_id;                 // changes if the group is created again, restored or recovered
  uint32_t program_version;          // that the group has reached
  const char* leader;                // "name@host:port"; empty: unknown
  const char* self;                  // this member, in the same form
  const zraft_peer* const* members;  // ends with NULL
  const zraft_outcome* failure;      // in the state ZRAFT_MEMBER_FAILED; otherwise NULL
} zraft_view;
// Gets the view when the handle is made, possibly before zraft_node_member returns, and then each later one, in order.
typedef void (*zraft_on_view)(void* user, const zraft_view* view);

// --- members: write, read and administer one group ---

// A handle for the member of a group in this process.
typedef struct zraft_member zraft_member;
// Returns a handle, or NULL on failure. The group need not exist yet. `on_view` may be NULL. This does not block, and a
// callback as the outcome runs inside the call.
zraft_member* zraft_node_member(zraft_node* node, const char* group, zraft_on_view on_view, void* user,
                                zraft_outcome* outcome);
// Ends the requests of the handle, and waits for its callbacks. The member goes on. Requires: no call uses the handle.
void zraft_member_free(zraft_member* member);
// Returns a copy of the newest view.
zraft_view* zraft_member_view(const zraft_member* member);
// Frees a view of zraft_member_view.
void zraft_view_free(zraft_view* view);

// Forms the group, or joins it, also after a lost disk; call it at every start. Ends when the group has a leader.
//   options   of client::NewGroup: "peers" (each "name@host:port") and "backend" are needed. Others: "priorities" and
//             "notes" (see zraft_member_change_members), "founds_with_majority"
zraft_code zraft_member_ensure_group(zraft_member* member, const char* const* options, int64_t timeout_ms,
                                     zraft_outcome* outcome);
// Sends a command to the leader, and retries until the timeout. The group applies it at most once, in the order of the
// calls. Gives its result as the value, and its index as the number. After ZRAFT_TIMEOUT_UNKNOWN_OUTCOME it may have
// been applied. After any other error it is not, but for ZRAFT_TOO_LARGE about a result of 64 MiB or more.
// A command may have almost 2 MiB, unless the option "command_bytes_max" allows more.
zraft_code zraft_member_propose(zraft_member* member, zraft_bytes command, int64_t timeout_ms, zraft_outcome* outcome);
// The same for a command that this member has decided on as the leader, in a view with this `term` and `group_id`. It
// takes effect before any command of a later leader, or ends with ZRAFT_NOT_LEADER.
zraft_code zraft_member_propose_in_term(zraft_member* member, uint64_t term, uint64_t group_id, zraft_bytes command,
                                        int64_t timeout_ms, zraft_outcome* outcome);
// Gives the answer of the leader's state machine as the value, which must be below 64 MiB. It has every command that
// was acknowledged before.
zraft_code zraft_member_query(zraft_member* member, zraft_bytes query, int64_t timeout_ms, zraft_outcome* outcome);
// Ends when this member has applied every command that was acknowledged before, and gives an index as the number. The
// program can then read its own state machine, under a lock that it shares with `apply`.
zraft_code zraft_member_read_barrier(zraft_member* member, int64_t timeout_ms, zraft_outcome* outcome);

// Changes the members. After a timeout the change may still complete, and the call can be repeated.
//   options   of client::MemberChange: the lists of peers "voters", "learners", "gone", "only_if" and "present", and
//             its flags. "priorities" and "notes" are repeated for each member, as "name@host:port=value"
zraft_code zraft_member_change_members(zraft_member* member, const char* const* options, int64_t timeout_ms,
                                       zraft_outcome* outcome);
// Lets this "name@host:port" lead, or with "" any other voter. Gives the new leader as the value.
zraft_code zraft_member_transfer_leadership(zraft_member* member, const char* peer, int64_t timeout_ms,
                                            zraft_outcome* outcome);
// Stops the member in this process and deletes its data, unless the group has no majority without it.
zraft_code zraft_member_destroy(zraft_member* member, int64_t timeout_ms, zraft_outcome* outcome);
// Lets this member write a snapshot, and ends when that is durable.
zraft_code zraft_member_take_snapshot(zraft_member* member, int64_t timeout_ms, zraft_outcome* outcome);
// Raises the versions of the group to the latest that all members support. Gives that of the program as the number.
zraft_code zraft_member_upgrade(zraft_member* member, int64_t timeout_ms, zraft_outcome* outcome);

#ifdef __cplusplus
}
#endif
