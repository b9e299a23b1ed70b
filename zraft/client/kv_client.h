// SPDX-License-Identifier: Apache-2.0
//
// A client of a replicated key-value store. Keys and values are bytes.
//
//   auto store = KvClient::connect({.hosts = {"127.0.0.1:7101", "127.0.0.1:7102"}, .group = "kv"});
//   if (!store) ...
//   (*store)->put("greeting", "hello");
//   Result<std::optional<kv::Found>> found = (*store)->get("greeting");
//   (*store)->commit(kv::Transaction().if_value("from", "10").put("from", "3").put("to", "7"));
//
// All functions are thread-safe, and return at most 10 ms after their timeout. No function throws: error().text says
// what failed and what to do. Client lists the errors.
//
// The client retries a write until its timeout, but the group applies it at most once. The outcome of a write is
// unknown (timeout_unknown_outcome) only if it was sent and not answered before the timeout. A read sees every write
// that was acknowledged before the read began, unless a weaker ReadChoice is given.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/client/client.h"
#include "zraft/kv/messages.h"

namespace zraft::client {

// The result of a conditional write.
struct Committed {
  bool is_applied = false;      // true: all conditions held, and all writes were applied. false: nothing was changed
  std::uint64_t version = 0;    // new version of the keys that were put
  std::size_t condition = 0;    // if not applied: the number of the condition that did not hold, from 0
  std::optional<Bytes> actual;  // if not applied: the current value of its key; none: the key does not exist
  // Returns is_applied.
  explicit operator bool() const { return is_applied; }
};
// Decodes the answer to a kv::Transaction that was sent with ClientSession::write().
[[nodiscard]] Result<Committed> committed_of(Result<Bytes> answer);

// An event of a watch. `what` says which of the fields `key`, `value`, `version`, `owner`, `expired` and `error` are
// set.
struct KeyEvent {
  // The kind of an event.
  enum class What : std::uint8_t {
    begun,    // first event: every later change is reported. To know the initial state, read it now
    put,      // a key was written: `key`, `value`, `version`, `owner` (the session that owns the key, or 0)
    deleted,  // a key was deleted: `key`, `version`; `expired`: because the session or lease that owned it ended
    ended,    // last event: `error` gives the reason. After `compacted`, changes may be missing: read, and watch again
  };
  What what = What::begun;
  Bytes key;
  Bytes value;
  std::uint64_t version = 0;
  std::uint64_t owner = 0;
  bool expired = false;
  Error error;
};
// Runs on the client's thread. Must not block, and must not call a blocking function of the same client.
using OnKeyEvent = MoveOnlyFunction<void(const KeyEvent&)>;
// Decodes the events of a watch (watch.h) of keys.
[[nodiscard]] OnEvent on_event_of(OnKeyEvent on_event);

class KvClient {
 public:
  // Used by all functions without a timeout.
  static constexpr Duration default_timeout = Duration::seconds(10);

  // See Client::connect().
  static Result<std::unique_ptr<KvClient>> connect(Settings settings);

  // --- writes ---

  // Writes a key, whether it exists or not.
  Result<kv::Done> put(Bytes key, Bytes value, Duration timeout = default_timeout);
  // Deletes a key. Succeeds also if the key does not exist; `existed` is then false.
  Result<kv::Done> remove(Bytes key, Duration timeout = default_timeout);
  // Puts `value` if the current value of the key is `expected`. Without `expected`: if the key does not exist.
  Result<Committed> compare_and_put(Bytes key, std::optional<Bytes> expected, Bytes value,
                                    Duration timeout = default_timeout);
  // Applies all writes of the transaction if all its conditions hold, otherwise none.
  Result<Committed> commit(const kv::Transaction& transaction, Duration timeout = default_timeout);

  // The same, without blocking. Concurrent writes may take effect in any order.
  std::future<Result<kv::Done>> begin_put(Bytes key, Bytes value, Duration timeout = default_timeout);
  std::future<Result<kv::Done>> begin_remove(Bytes key, Duration timeout = default_timeout);
  std::future<Result<Committed>> begin_commit(const kv::Transaction& transaction, Duration timeout = default_timeout);

  // Sends any command. `done` receives an encoded kv::Outcome. Before the first write, the client sends a read to check
  // that the group is a key-value store, because another state machine could misinterpret the command. Error:
  // unsupported, if it is not.
  void write(const kv::Command& command, Duration timeout, Done done, std::stop_token stop = {});

  // --- reads ---

  // Reads a key. Returns no value if the key does not exist.
  Result<std::optional<kv::Found>> get(Bytes key, Duration timeout = default_timeout, net::ReadChoice choice = {});
  std::future<Result<std::optional<kv::Found>>> begin_get(Bytes key, Duration timeout = default_timeout,
                                                          net::ReadChoice choice = {});
  // Returns the keys that start with `prefix` and come after `start_after`, in byte order. `limit` is the maximum
  // number of keys; 0: as many as fit into one answer. If `more` is true, scan again after the last key.
  Result<kv::Page> scan(Bytes prefix, Bytes start_after = {}, std::uint32_t limit = 0,
                        Duration timeout = default_timeout, net::ReadChoice choice = {});
  // Returns the number of keys that start with `prefix`.
  Result<std::uint64_t> count(Bytes prefix, Duration timeout = default_timeout, net::ReadChoice choice = {});

  // --- watches: they report every change of one key, or of all keys with a prefix ---

  // Reports each change exactly once, also when the leader changes, until cancel() or the event `ended`.
  WatchNumber watch(Bytes key, OnKeyEvent on_event);
  WatchNumber watch_prefix(Bytes prefix, OnKeyEvent on_event);
  // No event follows after this returns.
  void cancel(WatchNumber watch) { client_->cancel(watch); }

  // For sessions, locks (lock.h), administration and status.
  [[nodiscard]] Client& client() { return *client_; }

 private:
  explicit KvClient(std::unique_ptr<Client> client) : client_(std::move(client)) {}

  const std::unique_ptr<Client> client_;
  std::atomic<bool> is_store_ = false;  // the group has answered like a key-value store
};

}  // namespace zraft::client
