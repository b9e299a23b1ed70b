// SPDX-License-Identifier: Apache-2.0
//
// Requests in the session of an HTTP client. The group holds such a session, and no node does: each request can go to
// another node, and the restart of a node ends no session. This differs from client::Session, which keeps itself alive
// and must be the only user of its session.
#pragma once

#include <cstdint>
#include <set>
#include <utility>

#include "zraft/http/groups.h"
#include "zraft/net/wire.h"

namespace zraft::http {

// Numbers for the writes of all sessions. The group applies each number of a session once, and refuses those up to the
// highest that was acknowledged. Several nodes may write in one session, so the numbers are times in nanoseconds.
class WriteNumbers {
 public:
  // Returns a new number. `ahead`: added to the time.
  [[nodiscard]] std::uint64_t begin(Duration ahead);
  void end(std::uint64_t number) { in_progress_.erase(number); }
  // All writes up to this number have ended.
  [[nodiscard]] std::uint64_t acknowledged() const { return in_progress_.empty() ? last_ : *in_progress_.begin() - 1; }

 private:
  std::uint64_t last_ = 0;
  std::set<std::uint64_t> in_progress_;
};

class HttpSession {
 public:
  // Requires: `numbers` outlives it. `session`: with its group and its owner.
  HttpSession(GroupRequests& group, net::Requesters requesters, net::KeepAlive session, WriteNumbers& numbers)
      : group_(&group), requesters_(std::move(requesters)), session_(std::move(session)), numbers_(&numbers) {}

  [[nodiscard]] GroupRequests& group() const { return *group_; }
  [[nodiscard]] node::SessionId id() const { return session_.session; }

  // Errors of all functions: session_expired, and those of client::Client.
  void keep_alive(GroupRequests::Then<Result<>> then) const;
  // Ends the session and deletes its keys. Succeeds also if the session has ended.
  void close(GroupRequests::Then<Result<>> then) const;
  // The session owns the keys that are put.
  // `caller`: see GroupRequests::commit().
  void commit(const kv::Transaction& transaction, GroupRequests::Then<Result<client::Committed>> then,
              const CallPtr& caller = nullptr) const;

 private:
  void write(Bytes command, Duration ahead, GroupRequests::Then<Result<client::Committed>> then,
             const CallPtr& caller) const;

  GroupRequests* group_;
  net::Requesters requesters_;
  net::KeepAlive session_;
  WriteNumbers* numbers_;
};

}  // namespace zraft::http
