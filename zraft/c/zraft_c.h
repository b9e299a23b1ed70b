// SPDX-License-Identifier: Apache-2.0
//
// The client library for C99, and for languages that can call C. A client talks to one group: with the functions of the
// key-value store, or with raw bytes if the group runs another state machine.
//
//   zraft_result* result = zraft_result_new();
//   zraft_client* client = zraft_client_connect("127.0.0.1:7101,127.0.0.1:7102", "kv", result);
//   if (zraft_put(client, zraft_text("greeting"), zraft_text("hello"), 5000, result) != ZRAFT_OK)
//     fprintf(stderr, "%s\n", zraft_result_text(result));
//
// These rules apply to all functions:
//   - Threads. Functions are thread-safe, but a result may be used by one call at a time. Use one result per thread.
//   - Callbacks run on the client's thread, one at a time. They must not block, and must not free the client or its
//     sessions. Blocking calls (those with a timeout and a result) return ZRAFT_BAD_REQUEST in a callback.
//   - Ownership. The library copies its arguments, or uses them only during the call. Data returned by a result is
//     valid until the result is used for another call or freed. Data of an event is valid until the callback returns.
//     Free every handle that a function returns. Free sessions before their client. Watches need not be freed.
//   - Timeouts are in milliseconds, from 1 to 86,400,000; other values are set to the nearest of these two. A call
//     returns at most 10 ms after its timeout.
//   - NULL. The argument `result` may be NULL. Freeing NULL does nothing. Other handles must not be NULL.
//   - If memory runs out, the process ends.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

// Bytes that another object owns. They need not be text. `data` may be NULL if `size` is 0. Keys and values must be
// smaller than 4 GiB; the limits of a group are much lower (ZRAFT_TOO_LARGE).
typedef struct zraft_bytes {
  const void* data;
  size_t size;
} zraft_bytes;
// Returns the bytes of a string without its terminating 0. Requires: the string outlives the returned value.
zraft_bytes zraft_text(const char* text);

// Result codes. The numbers never change; later versions may add others.
typedef enum zraft_code {
  ZRAFT_OK = 0,
  ZRAFT_NOT_LEADER = 1,               // not applied
  ZRAFT_TIMEOUT_UNKNOWN_OUTCOME = 2,  // a write was sent, but not answered: it may have been applied, or may still be
  ZRAFT_BUSY = 3,                     // not applied; retry later
  ZRAFT_TOO_LARGE = 4,
  ZRAFT_LOADING = 5,
  ZRAFT_SESSION_EXPIRED = 6,  // not applied; the session has ended, and its ephemeral keys are deleted
  ZRAFT_PEERS_CHANGED = 10,   // the members are not those that a change expects
  ZRAFT_ALREADY_PRESENT = 12,
  ZRAFT_ALL_FAILED = 13,      // not applied: no host answered
  ZRAFT_TIMEOUT = 15,         // not applied, or not read, before the timeout
  ZRAFT_NOT_FOUND = 16,       // the key or the group does not exist
  ZRAFT_CONFLICT = 17,        // a condition of the write did not hold; nothing was changed
  ZRAFT_BAD_REQUEST = 18,
  ZRAFT_STOPPED = 19,    // the group, the client or the session has stopped
  ZRAFT_COMPACTED = 20,  // a watch may have missed changes: read again, and set a new watch
  ZRAFT_CANCELLED = 21,  // cancelled by zraft_result_cancel; not applied, or not read
  ZRAFT_DENIED = 22,     // not applied, or not read; the roles of this client do not allow it
  ZRAFT_IO = 32,
  ZRAFT_NO_SPACE = 33,
  ZRAFT_CORRUPT = 34,
  ZRAFT_UNSUPPORTED = 35,  // for example: the group is not a key-value store
  ZRAFT_WRONG_OWNER = 36   // a directory or a peer belongs to another node or cluster
} zraft_code;
// Returns the name of a code, for example "timeout"; "unknown" for codes that this version does not define. The string
// is static.
const char* zraft_code_name(zraft_code code);

// --- results: the code, text and data that a call returned ---

// The result of a call. See the rules at the start of this file.
typedef struct zraft_result zraft_result;
// Creates an empty result. Free it with zraft_result_free.
zraft_result* zraft_result_new(void);
// Requires: no call is using the result.
void zraft_result_free(zraft_result* result);
// Cancels the blocking call that uses this result, and all later calls with it. They return ZRAFT_CANCELLED, or
// ZRAFT_TIMEOUT_UNKNOWN_OUTCOME for a write that was sent already. Does not affect zraft_session_close. Any thread may
// call this while the result is in use.
void zraft_result_cancel(zraft_result* result);
// Returns the code of the last call.
zraft_code zraft_result_code(const zraft_result* result);
// Returns a message that says what failed, why, and what to do. Empty after ZRAFT_OK.
const char* zraft_result_text(const zraft_result* result);
// Returns the value that was read, or the answer to zraft_propose, zraft_query or zraft_session_write. After
// ZRAFT_CONFLICT: the current value of the key. Otherwise empty.
zraft_bytes zraft_result_value(const zraft_result* result);
// After a write: whether the key existed before. After a read or ZRAFT_CONFLICT: whether it exists.
bool zraft_result_existed(const zraft_result* result);
// After a read: the version of the key. After a write: its own version. Versions only increase, so the version of a
// lock can serve as its fencing token.
uint64_t zraft_result_version(const zraft_result* result);
// After a read: the id of the session that owns the key, or 0.
uint64_t zraft_result_owner(const zraft_result* result);

// A key of a scan, with its `key`, `value`, `version`, and the session that is its `owner` (0: none).
typedef struct zraft_item {
  zraft_bytes key;
  zraft_bytes value;
  uint64_t version;
  uint64_t owner;
} zraft_item;
// After zraft_scan: the number of keys returned.
size_t zraft_result_count(const zraft_result* result);
// After zraft_scan: one of the keys. Requires: `index` is less than zraft_result_count.
zraft_item zraft_result_item(const zraft_result* result, size_t index);
// After zraft_scan: whether more keys follow. To read them, scan again after the last key.
bool zraft_result_more(const zraft_result* result);

// --- clients: each is connected to one group ---

// A client of one group.
typedef struct zraft_client zraft_client;
// Creates a client and returns at once. It connects when the first call needs a host.
//   hosts    "host:port,host:port,..."; one running host is enough if it has a member of the group; the client
//            learns the others from it
//   group    the name of the group
// Returns NULL on failure: ZRAFT_BAD_REQUEST for invalid arguments, or ZRAFT_IO.
zraft_client* zraft_client_connect(const char* hosts, const char* group, zraft_result* result);
// The same for hosts with TLS. The certificate and key of this client, and the CA of the hosts, are files in PEM
// format.
zraft_client* zraft_client_connect_tls(const char* hosts, const char* group, const char* cert_file,
                                       const char* key_file, const char* ca_file, zraft_result* result);
// Requires: no call of this client is in progress, and its sessions are freed. No callback runs after this returns.
void zraft_client_free(zraft_client* client);

// The consistency of reads (docs/guarantees.md). All except ZRAFT_STALE see every write that was acknowledged before
// the read began.
typedef enum zraft_consistency {
  ZRAFT_LINEARIZABLE = 1,
  ZRAFT_STALE = 2,
  ZRAFT_LEASE = 3,
  ZRAFT_FOLLOWER = 4
} zraft_consistency;

// --- the key-value store ---
//
// These functions block. They return the same code as zraft_result_code. Besides the codes named at each function, all
// can return ZRAFT_ALL_FAILED, _BAD_REQUEST, _BUSY, _CANCELLED, _LOADING, _NOT_FOUND (no such group), _STOPPED,
// _TIMEOUT, _TOO_LARGE and _UNSUPPORTED. Writes can also return _TIMEOUT_UNKNOWN_OUTCOME.
//
// The client retries a write until the timeout, but the group applies it at most once. The outcome is unknown only if
// an attempt was sent and none was answered before the timeout.

// Writes a key. The result contains existed and version.
zraft_code zraft_put(zraft_client* client, zraft_bytes key, zraft_bytes value, int64_t timeout_ms,
                     zraft_result* result);
// Deletes a key. Returns ZRAFT_OK also if the key does not exist; the result contains existed and version.
zraft_code zraft_delete(zraft_client* client, zraft_bytes key, int64_t timeout_ms, zraft_result* result);
// Writes a key if its current value is `*expected`, or, if `expected` is NULL, if the key does not exist. Otherwise
// returns ZRAFT_CONFLICT; the result then contains existed and the current value.
zraft_code zraft_compare_and_put(zraft_client* client, zraft_bytes key, const zraft_bytes* expected, zraft_bytes value,
                                 int64_t timeout_ms, zraft_result* result);
// Deletes a key if its version is still `version`. Otherwise returns ZRAFT_CONFLICT.
zraft_code zraft_compare_and_delete(zraft_client* client, zraft_bytes key, uint64_t version, int64_t timeout_ms,
                                    zraft_result* result);

// A transaction checks conditions on several keys and then applies several writes: all of them if every condition
// holds, otherwise none. It may write a key only once. Not thread-safe.
typedef struct zraft_transaction zraft_transaction;
// Creates an empty transaction. Free it with zraft_transaction_free.
zraft_transaction* zraft_transaction_new(void);
// Frees a transaction.
void zraft_transaction_free(zraft_transaction* transaction);
// Adds the condition that the key does not exist.
void zraft_if_absent(zraft_transaction* transaction, zraft_bytes key);
// Adds the condition that the key exists.
void zraft_if_exists(zraft_transaction* transaction, zraft_bytes key);
// Adds the condition that the key has this value.
void zraft_if_value(zraft_transaction* transaction, zraft_bytes key, zraft_bytes value);
// Adds the condition that the key has this version.
void zraft_if_version(zraft_transaction* transaction, zraft_bytes key, uint64_t version);
// Adds a write of a key.
void zraft_then_put(zraft_transaction* transaction, zraft_bytes key, zraft_bytes value);
// Adds the deletion of a key.
void zraft_then_delete(zraft_transaction* transaction, zraft_bytes key);
// Executes the transaction. It may be executed again. Returns ZRAFT_CONFLICT if a condition does not hold; the result
// then contains its number (zraft_result_condition), and existed and the current value of its key.
zraft_code zraft_commit(zraft_client* client, const zraft_transaction* transaction, int64_t timeout_ms,
                        zraft_result* result);
// After ZRAFT_CONFLICT of zraft_commit: the number of the condition that did not hold, from 0.
size_t zraft_result_condition(const zraft_result* result);

// Reads a key. The result contains value, version and owner. Returns ZRAFT_NOT_FOUND with existed false if the key does
// not exist.
zraft_code zraft_get(zraft_client* client, zraft_bytes key, zraft_consistency consistency, int64_t timeout_ms,
                     zraft_result* result);
// Reads the keys that start with `prefix`, in byte order. See zraft_result_count, _item and _more.
//   start_after   return only keys after this one; empty: begin at the first key
//   limit         maximum number of keys; 0: as many as fit into one answer
zraft_code zraft_scan(zraft_client* client, zraft_bytes prefix, zraft_bytes start_after, uint32_t limit,
                      zraft_consistency consistency, int64_t timeout_ms, zraft_result* result);

// --- other state machines: commands and queries are raw bytes ---

// Sends a command to the state machine. Its answer is the value of the result. Blocks; codes as for zraft_put.
zraft_code zraft_propose(zraft_client* client, zraft_bytes command, int64_t timeout_ms, zraft_result* result);
// Sends a query to the state machine. Its answer is the value of the result. Blocks; codes as for zraft_get.
zraft_code zraft_query(zraft_client* client, zraft_bytes query, zraft_consistency consistency, int64_t timeout_ms,
                       zraft_result* result);

// --- sessions: they own ephemeral keys, which are deleted when the session ends ---

// A session of a client.
typedef struct zraft_session zraft_session;
// The state of a session, as its client knows it.
typedef enum zraft_session_state {
  ZRAFT_STATE_OPENING = 0,
  ZRAFT_STATE_CONNECTED = 1,
  ZRAFT_STATE_SUSPENDED = 2,  // not confirmed for 4/9 of the session timeout; it may be lost
  ZRAFT_STATE_EXPIRED = 3,    // the group has ended the session; final
  ZRAFT_STATE_CLOSED = 4      // closed by the program, or could not be opened; final
} zraft_session_state;
// Called on the client's thread at each change of the state.
typedef void (*zraft_on_state)(void* user, zraft_session_state state);

// Opens a session. Blocks until it is open. The client sends keep-alives by itself.
//   session_timeout_ms   the group ends the session if it does not hear from the client for this time;
//                        200 to 86,400,000
//   open_timeout_ms      timeout of this call
//   on_state, user       callback and its argument; `on_state` may be NULL. `user` must stay valid until the session is
//                        freed
// Returns NULL on failure; the result contains the reason.
zraft_session* zraft_session_open(zraft_client* client, int64_t session_timeout_ms, int64_t open_timeout_ms,
                                  zraft_on_state on_state, void* user, zraft_result* result);
// Continues a session that was opened before, for example by another process. Requires: nobody else uses the session.
//   id                   from zraft_session_id
//   last_sequence        from zraft_session_last_sequence, or a larger number
//   session_timeout_ms   the same as when the session was opened
//   others               as for zraft_session_open
// Earlier writes of the session that were not applied yet will not be applied. Returns NULL on failure, for example
// with ZRAFT_SESSION_EXPIRED if the session has ended.
zraft_session* zraft_session_resume(zraft_client* client, uint64_t id, uint64_t last_sequence,
                                    int64_t session_timeout_ms, int64_t open_timeout_ms, zraft_on_state on_state,
                                    void* user, zraft_result* result);
// Ends the session and deletes its ephemeral keys. Blocks. On failure the group ends the session after its timeout.
// Free the handle in both cases.
zraft_code zraft_session_close(zraft_session* session, int64_t timeout_ms, zraft_result* result);
// Frees the handle. A session that was not closed stays open in the group until its timeout. Requires: no call of the
// session is in progress.
void zraft_session_free(zraft_session* session);

// Returns the id of the session. It is the `owner` of the session's ephemeral keys.
uint64_t zraft_session_id(zraft_session* session);
// Returns the sequence number of the newest write, for zraft_session_resume. Writes are numbered consecutively.
uint64_t zraft_session_last_sequence(zraft_session* session);
// Returns the current state.
zraft_session_state zraft_session_state_of(zraft_session* session);
// Returns the time, by this machine's clock, during which the group certainly does not end the session. A program that
// holds a lock through this session must stop using the protected resource when this is 0. Time alone does not make a
// lock safe: send the version of the lock's key with each access, and let the resource refuse a version that is smaller
// than one it has seen.
int64_t zraft_session_safe_for_ms(zraft_session* session);

// The following functions write within a session. They are like those of the client, with these differences:
//   - A key written with `is_ephemeral` is owned by the session and deleted when the session ends.
//   - They can return ZRAFT_SESSION_EXPIRED.
// To read, use the functions of the client.
zraft_code zraft_session_put(zraft_session* session, zraft_bytes key, zraft_bytes value, bool is_ephemeral,
                             int64_t timeout_ms, zraft_result* result);
// See zraft_delete.
zraft_code zraft_session_delete(zraft_session* session, zraft_bytes key, int64_t timeout_ms, zraft_result* result);
// See zraft_compare_and_put.
zraft_code zraft_session_compare_and_put(zraft_session* session, zraft_bytes key, const zraft_bytes* expected,
                                         zraft_bytes value, bool is_ephemeral, int64_t timeout_ms,
                                         zraft_result* result);
// See zraft_compare_and_delete.
zraft_code zraft_session_compare_and_delete(zraft_session* session, zraft_bytes key, uint64_t version,
                                            int64_t timeout_ms, zraft_result* result);
// See zraft_propose.
zraft_code zraft_session_write(zraft_session* session, zraft_bytes command, bool is_ephemeral, int64_t timeout_ms,
                               zraft_result* result);

// --- watches: they report the changes of one key, or of all keys with a prefix ---

// The kind of an event. Each description names the fields that are set.
typedef enum zraft_event_kind {
  ZRAFT_EVENT_SET = 0,             // first event: the watch is set. For one key: existed, value, version, owner
  ZRAFT_EVENT_PUT = 1,             // a key was written: key, value, version, owner
  ZRAFT_EVENT_DELETED = 2,         // a key was deleted: key, version; expired: because its session ended
  ZRAFT_EVENT_LEADER_CHANGED = 3,  // last event of a one-shot watch: it may miss changes, set a new one
  ZRAFT_EVENT_CLOSED = 4           // last event: the watch has ended; code and text give the reason
} zraft_event_kind;
// An event of a watch. `kind` says which of the fields `existed`, `expired`, `version`, `owner`, `key`, `value`, `code`
// and `text` are set.
typedef struct zraft_event {
  zraft_event_kind kind;
  bool is_last;  // no further event follows; `user` is no longer used
  bool existed;
  bool expired;
  uint64_t index;  // log index of the change. For ZRAFT_EVENT_SET: later changes are reported
  uint64_t version;
  uint64_t owner;
  zraft_bytes key;
  zraft_bytes value;
  zraft_code code;
  const char* text;
} zraft_event;
// Called on the client's thread.
typedef void (*zraft_on_event)(void* user, const zraft_event* event);
// The number of a watch. 0: none.
typedef uint64_t zraft_watch_number;

// Sets a watch, and returns at once. Errors are reported as ZRAFT_EVENT_CLOSED.
//   key, is_prefix   a key, or a prefix of keys. To read the existing keys of a prefix, scan after ZRAFT_EVENT_SET
//   is_persistent    true: report every change until the watch is cancelled or closed.
//                    false: report only the first log entry that changes a watched key
//   timeout_ms       time to set the watch
//   on_event, user   callback and its argument; `user` must stay valid until the last event or zraft_cancel
//   number           receives the number for zraft_cancel, before the first event; may be NULL
void zraft_watch(zraft_client* client, zraft_bytes key, bool is_prefix, bool is_persistent, int64_t timeout_ms,
                 zraft_on_event on_event, void* user, zraft_watch_number* number);
// Cancels a watch. No event follows after this returns. Does nothing if the watch has ended or never existed. May be
// called in a callback.
void zraft_cancel(zraft_client* client, zraft_watch_number number);
// Like zraft_watch, but the watch ends with the session. ZRAFT_EVENT_CLOSED can arrive after the deletion of the
// session's keys.
void zraft_session_watch(zraft_session* session, zraft_bytes key, bool is_prefix, bool is_persistent,
                         int64_t timeout_ms, zraft_on_event on_event, void* user, zraft_watch_number* number);
// See zraft_cancel. For watches of zraft_session_watch.
void zraft_session_cancel(zraft_session* session, zraft_watch_number number);

#ifdef __cplusplus
}
#endif
