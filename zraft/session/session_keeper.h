// SPDX-License-Identifier: Apache-2.0
//
// The work of a leader for the sessions of its group. It collects the keep-alives of a client into one log entry, so
// that ten thousand idle sessions cost only a few entries a second (W-20). It also proposes to end sessions after
// their timeout. A session must be overdue in two checks, some time apart: after a pause, a leader first processes the
// waiting messages, which may contain keep-alives (P76). The session ends only if it is still overdue when the entry
// is applied. Without sessions there is no timer.
//
// The time of a session counts from when an entry was appended, but a client may wait for its answer before it sends
// the next keep-alive. So after an entry that took long to be applied, the sessions of then are spared for as long
// again.
//
// The next leader continues the cluster time from the last entry, so time counts only if an entry records it. While a
// session is silent since a change of the leader, the leader writes an empty keep-alive whenever its term has become
// twice as long. So at least half of each term counts, however short the terms are, and a long term costs few entries.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "zraft/node/loop.h"
#include "zraft/node/machine.h"
#include "zraft/node/node.h"
#include "zraft/session/entry.h"

namespace zraft::session {

class SessionKeeper {
 public:
  // `loop` and `node` must outlive this object.
  SessionKeeper(node::Loop& loop, node::Node& node) : loop_(loop), node_(node) {}
  ~SessionKeeper();
  SessionKeeper(const SessionKeeper&) = delete;
  SessionKeeper& operator=(const SessionKeeper&) = delete;

  // Replies `ok` when a committed entry confirms that the session is alive, and `session_expired` if it has ended or
  // belongs to another client. Other errors are those of a proposal. `client`: see session::Sent.
  // `is_urgent`: something waits for the reply, so it does not wait for other sessions.
  void keep_alive(session::Alive alive, std::string client, Instant deadline, node::Done done, bool is_urgent = false);

  // This member became the leader or stepped down; a session was opened; a session has ended.
  void on_leadership(bool leads);
  void on_opened(const node::OpenSession& session);
  void on_ended(session::SessionId session);
  void on_applied(const raft::Record& record);

  // The number of open sessions, if this member is the leader. A session counts before its client gets the answer.
  [[nodiscard]] std::size_t open() const { return open_; }
  // Some of these sessions.
  [[nodiscard]] const std::vector<node::OpenSession>& first() const { return first_; }

 private:
  struct Waiting {
    session::Alive alive;
    node::Done done;
  };
  struct Suspect {
    ClusterTime seen;
    Instant spared_until;
    std::uint32_t looks = 0;
  };

  void flush();
  void propose(const std::string& client, std::vector<Waiting> all, Instant deadline);
  void arm(Duration after);
  void look();
  void count_soon();
  void judge(ClusterTime now, const node::Sessions& sessions);
  [[nodiscard]] std::optional<Duration> record_time(ClusterTime now);

  node::Loop& loop_;
  node::Node& node_;
  std::map<std::string, std::vector<Waiting>> waiting_;  // by client
  std::size_t gathered_ = 0;
  Instant waiting_deadline_;  // the latest deadline of all
  node::TimerId flush_timer_;
  std::map<session::SessionId, Suspect> suspects_;
  Instant spared_until_;     // for the next suspects
  ClusterTime spared_seen_;  // if they were last seen by then
  std::optional<ClusterTime> term_began_;  // empty until the first entry of this leader is applied
  node::TimerId look_timer_;
  Instant look_at_;
  std::size_t open_ = 0;
  std::vector<node::OpenSession> first_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::session
