// SPDX-License-Identifier: Apache-2.0
//
// The messages of the key-value store: commands, queries, their results, and events for watches. Clients and the
// state machine exchange them as bytes, with every backend. Hosts read them only to check the roles of clients.
//
// Decoders accept any input and return a value or an Error. A decoded value encodes to the same bytes again. Numbers
// are little-endian, `bytes` is a u32 length followed by that many bytes (base/codec.h). Each message starts with a
// u8 that gives its type. A field in brackets exists only if the boolean before it is true.
//
//   command  put                1, bytes key, bytes value
//            delete             2, bytes key
//            compare_and_put    3, bytes key, boolean, [bytes expected], bytes value
//            compare_and_delete 4, bytes key, u64 version
//            transaction        5, u32 n, n conditions, u32 m, m writes
//            a condition        bytes key, u8 what: absent 1; exists 2; has_value 3, bytes value; has_version 4, u64
//            a write            bytes key, boolean put, [bytes value]
//   outcome  done               1, u64 version, boolean existed
//            conflict           2, u32 condition, boolean, [bytes actual]
//            refused            3, u8 code, bytes text
//   query    get                1, bytes key
//            scan               2, bytes prefix, bytes start_after, u32 limit
//            count              3, bytes prefix
//   answer   absent             1
//            found              2, u64 version, u64 owner, bytes value
//            page               3, boolean more, u32 n, n times (u64 version, u64 owner, bytes key, bytes value)
//            counted            4, u64 count
//   event    put                1, u64 version, u64 owner, bytes value
//            deleted            2, u64 version, boolean expired
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"

namespace zraft::kv {

// --- commands: they go through the log ---

// Writes `value` to `key`.
struct Put {
  Bytes key = {};
  Bytes value = {};
  friend bool operator==(const Put&, const Put&) = default;
};
// Deletes `key`.
struct Delete {
  Bytes key = {};
  friend bool operator==(const Delete&, const Delete&) = default;
};
// Puts `value` if the current value of `key` is `expected`. Without `expected`: if the key does not exist.
struct CompareAndPut {
  Bytes key = {};
  std::optional<Bytes> expected = {};
  Bytes value = {};
  friend bool operator==(const CompareAndPut&, const CompareAndPut&) = default;
};
// Deletes `key` if its version is still `version`. This lets the owner of a lock release it without deleting the
// lock of a later owner.
struct CompareAndDelete {
  Bytes key = {};
  std::uint64_t version = 0;
  friend bool operator==(const CompareAndDelete&, const CompareAndDelete&) = default;
};

// A condition on `key`. `what` names it. `value` is used only by has_value, `version` only by has_version.
struct Condition {
  // The kind of a condition.
  enum class What : std::uint8_t { absent = 1, exists = 2, has_value = 3, has_version = 4 };
  Bytes key = {};
  What what = What::absent;
  Bytes value = {};
  std::uint64_t version = 0;
  friend bool operator==(const Condition&, const Condition&) = default;
};
// Writes `value` to `key`, or deletes the key if there is no value.
struct Write {
  Bytes key = {};
  std::optional<Bytes> value = {};
  friend bool operator==(const Write&, const Write&) = default;
};
// Applies all `writes` in one log entry if all `conditions` hold; otherwise changes nothing. It may write a key only
// once.
//
//   Transaction().if_value("from", "10").if_absent("done/7").put("from", "3").put("to", "7").put("done/7", "")
struct Transaction {
  std::vector<Condition> conditions = {};
  std::vector<Write> writes = {};
  friend bool operator==(const Transaction&, const Transaction&) = default;

  // Adds a condition: the key does not exist, exists, has this value, or has this version.
  Transaction& if_absent(Bytes key) { return add({std::move(key), Condition::What::absent}); }
  Transaction& if_exists(Bytes key) { return add({std::move(key), Condition::What::exists}); }
  Transaction& if_value(Bytes key, Bytes value) {
    return add({std::move(key), Condition::What::has_value, std::move(value)});
  }
  // See if_absent().
  Transaction& if_version(Bytes key, std::uint64_t version) {
    return add({std::move(key), Condition::What::has_version, {}, version});
  }
  // Adds a write.
  Transaction& put(Bytes key, Bytes value) {
    writes.push_back({std::move(key), std::move(value)});
    return *this;
  }
  // Adds the deletion of a key.
  Transaction& remove(Bytes key) {
    writes.push_back({std::move(key), std::nullopt});
    return *this;
  }

 private:
  Transaction& add(Condition condition) {
    conditions.push_back(std::move(condition));
    return *this;
  }
};
// A command, for encode().
using Command = std::variant<Put, Delete, CompareAndPut, CompareAndDelete, Transaction>;

// Checks the rules that do not depend on a member's settings: keys are not empty, and a transaction writes each key
// at most once. Errors: bad_request.
[[nodiscard]] Result<> check(const Command& command);
// True for an encoded Transaction with more conditions and writes. It decodes no more than that many.
[[nodiscard]] bool has_more_operations(BytesView command, std::size_t most);

// The command was applied. `version` is its log index, and becomes the version of the keys that it puts. In a group
// that was created with counted revisions, it is the revision of the store after the command. Versions only increase,
// so the version of a lock can serve as its fencing token. `existed`: the key, or one of the keys that a transaction
// writes, existed before. Deleting a key that does not exist succeeds.
struct Done {
  std::uint64_t version = 0;
  bool existed = false;
  friend bool operator==(const Done&, const Done&) = default;
};
// A condition did not hold, and nothing was changed. `actual` is the current value of the key, or none if the key
// does not exist. `condition` is the number of the failed condition in a transaction, from 0.
struct Conflict {
  std::optional<Bytes> actual = {};
  std::uint32_t condition = 0;
  friend bool operator==(const Conflict&, const Conflict&) = default;
};
// The command is invalid (bad_request), or the store has reached its quota (no_space). Nothing was changed. All members
// return the same error.
struct Refused {
  Error error = {};  // the reason
  friend bool operator==(const Refused&, const Refused&) = default;
};
// The answer to a command.
using Outcome = std::variant<Done, Conflict, Refused>;

// --- queries: they change nothing ---

// Reads `key`.
struct Get {
  Bytes key = {};
  friend bool operator==(const Get&, const Get&) = default;
};
// Returns the keys that start with `prefix` and come after `start_after`, in byte order. An empty `start_after`
// begins at the first key. `limit` is the maximum number of keys; 0 returns as many as fit into one answer.
struct Scan {
  Bytes prefix = {};
  Bytes start_after = {};
  std::uint32_t limit = 0;
  friend bool operator==(const Scan&, const Scan&) = default;
};
// Counts the keys that start with `prefix`.
struct Count {
  Bytes prefix = {};
  friend bool operator==(const Count&, const Count&) = default;
};
// A query, for encode().
using Query = std::variant<Get, Scan, Count>;

// Answers Get: the key does not exist.
struct Absent {
  friend bool operator==(const Absent&, const Absent&) = default;
};
// Answers Get: the `value` of the key, and the `version` of its last write. `owner` is the session that owns the key;
// the key is deleted when this session ends. 0: none.
struct Found {
  std::uint64_t version = 0;
  Bytes value = {};
  std::uint64_t owner = 0;
  friend bool operator==(const Found&, const Found&) = default;
};
// A `key` in a Page. `version`, `value` and `owner` are those of Found.
struct KeyValue {
  std::uint64_t version = 0;
  Bytes key = {};
  Bytes value = {};
  std::uint64_t owner = 0;
  friend bool operator==(const KeyValue&, const KeyValue&) = default;
};
// Answers Scan, with the keys in `items`. `more` is true if further keys have this prefix. To read them, scan again
// with the last key as `start_after`.
struct Page {
  bool more = false;
  std::vector<KeyValue> items = {};
  friend bool operator==(const Page&, const Page&) = default;
};
// Answers Count, with the number of keys in `count`.
struct Counted {
  std::uint64_t count = 0;
  friend bool operator==(const Counted&, const Counted&) = default;
};
// The answer to a query.
using Answer = std::variant<Absent, Found, Page, Counted>;

// --- events: the changes of a key, for watches ---

// A key was written. `version`, `value` and `owner` are those of Found.
struct PutEvent {
  std::uint64_t version = 0;
  Bytes value = {};
  std::uint64_t owner = 0;
  friend bool operator==(const PutEvent&, const PutEvent&) = default;
};
// A key was deleted. `version` is that of the deletion (see Done). `expired`: the key was deleted because the session
// or lease that owned it ended.
struct DeletedEvent {
  std::uint64_t version = 0;
  bool expired = false;
  friend bool operator==(const DeletedEvent&, const DeletedEvent&) = default;
};
// The `event` of a node::Change.
using Event = std::variant<PutEvent, DeletedEvent>;

// Encodes a message. Requires: keys and values are smaller than 4 GiB.
[[nodiscard]] Bytes encode(const Command& command);
[[nodiscard]] Bytes encode(const Outcome& outcome);
[[nodiscard]] Bytes encode(const Query& query);
[[nodiscard]] Bytes encode(const Answer& answer);
[[nodiscard]] Bytes encode(const Event& event);

// Decodes a message. Errors: bad_request for messages from a client, corrupt for messages from a server.
[[nodiscard]] Result<Command> decode_command(BytesView bytes);
[[nodiscard]] Result<Outcome> decode_outcome(BytesView bytes);
[[nodiscard]] Result<Query> decode_query(BytesView bytes);
[[nodiscard]] Result<Answer> decode_answer(BytesView bytes);
[[nodiscard]] Result<Event> decode_event(BytesView bytes);

// The error of a client if the answer of a group is not a message of the key-value store.
[[nodiscard]] Error not_a_store();

// Size of an item in an encoded Page, without its key and value.
constexpr std::size_t page_item_overhead = 8 + 8 + 4 + 4;

}  // namespace zraft::kv
