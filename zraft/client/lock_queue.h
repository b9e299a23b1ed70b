// SPDX-License-Identifier: Apache-2.0
//
// A fair queue for a lock or an election, kept in the key-value store. Each candidate has one ephemeral key, owned by
// its session, and the one that has waited longest holds the lock. A candidate watches only the one before it, so that
// the end of a holder wakes one candidate, however many wait.
//
//   NAME/<session, 16 hex digits> -> a value that identifies the candidate to others
//   NAME/<lease, in hex>          -> the same for a client of etcd, which waits in this queue too
//
// The token is the version with which the candidate's key was created. It increases with each holder, so the protected
// resource can refuse a smaller token than it has seen (P82). Runs on the loop of the session. For threads: lock.h.
#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/client/async_session.h"
#include "zraft/kv/messages.h"
#include "zraft/kv/revisions.h"

namespace zraft::client {

// All keys below `NAME/`.
[[nodiscard]] inline kv::KeyRange keys_of_candidates(const Bytes& name) {
  return {.key = name + "/", .end = name + char{'/' + 1}};
}

struct Candidate {
  kv::KeyValue item = {};
  std::uint64_t token = 0;  // its place in the queue
};

// The candidates for a lock, collected from the pages of a scan. Other keys below `NAME/` do not count, not even those
// that a session owns: they belong to programs, or to the lock `NAME/OTHER`.
class Candidates {
 public:
  // Sends a query, and passes its outcome to the function.
  using Ask = std::function<void(Bytes query, Done done)>;

  explicit Candidates(std::string name) : name_(std::move(name)) {}

  // Returns the key of a candidate.
  [[nodiscard]] static Bytes key_of(const std::string& name, node::SessionId session);

  // Adds all further pages to `queue`. Errors: those of `ask` and of add().
  static void read(Candidates queue, Ask ask, MoveOnlyFunction<void(Result<Candidates>)> then);

  // The query for the next page.
  [[nodiscard]] Bytes next() const;
  // Takes the answer to next(). Returns whether there is a further page. Errors: unsupported (no key-value store).
  Result<bool> add(BytesView answer);
  // The holder first. Requires: all pages are added.
  [[nodiscard]] const std::vector<Candidate>& all() const { return candidates_; }
  [[nodiscard]] std::vector<Candidate>::const_iterator find(const Bytes& key) const;

 private:
  [[nodiscard]] static bool is_of_first_release(const std::string& name, const kv::KeyValue& item);
  [[nodiscard]] bool is_candidate(const kv::KeyValue& item) const;
  Result<bool> add_scanned(BytesView answer);
  Result<bool> add_with_creations(BytesView answer);

  std::string name_;
  Bytes last_read_;
  std::vector<Candidate> candidates_;
  // A client of etcd may write its key again, and keeps its place. Only the messages of kv/revisions.h tell when a key
  // was created. Not every group has them, so they are used when a scan has found such a client.
  bool reads_creations_ = false;
};

class LockQueue {
 public:
  struct Callbacks {
    std::function<void(std::uint64_t token)> on_held;
    std::function<void(const Candidate& ahead)> on_waiting;     // the next candidate in front; may be null
    std::function<void(const Error&)> on_failed;  // session_expired, unsupported (no key-value store), ...
  };

  // Requires: the session outlives the queue, and is used for this queue only. `timeout` applies to each query.
  LockQueue(node::Loop& loop, Session& session, std::string name, Bytes value, Duration timeout, Callbacks callbacks);

  // Requires: the session is open.
  void enter();
  [[nodiscard]] std::uint64_t token() const { return token_; }  // 0: not in the queue yet

 private:
  void write_key();
  void look();
  void decide(const Candidates& queue);
  void wait_for(const kv::KeyValue& ahead);
  [[nodiscard]] Instant deadline() const { return loop_.now() + timeout_; }

  node::Loop& loop_;
  Session& session_;
  const std::string name_;
  const Bytes value_;
  const Duration timeout_;
  const Callbacks callbacks_;
  Bytes key_;
  std::uint64_t token_ = 0;
  WatchNumber watch_;  // watches the key of the next candidate in front
  node::Lifetime lifetime_;
};

}  // namespace zraft::client
