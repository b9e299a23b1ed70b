// SPDX-License-Identifier: Apache-2.0
//
// The client of one group, on an event loop. It finds the leader, follows it when it changes, and retries. Rules:
//   - A write that was sent and not answered is never sent again. It ends with timeout_unknown_outcome.
//   - Reads, and writes that were refused without an effect, are retried until their deadline.
//   - Requests that the group recognizes when they are repeated (repeat()) are retried in every case.
//   - Ordered writes of a session are sent, and sent again, in the order of their numbers (ordered_writes.cc).
//   - Each callback is called once, after the call has returned, and at most 10 ms after the deadline.
//   - After a failure, a host is avoided for a time that grows with each failure, with jitter.
//   - While an answer of the leader is overdue, other hosts are asked for the leader. If one names a leader of a later
//     term, the client switches at once. Requests are sent again if possible; other writes have an unknown outcome.
//   - While the answer to a query is overdue, its host is asked for its status. The query stays there as long as the
//     status shows that the member can be working on it.
//   - A connection that seems to have reached the wrong node is closed, so that its name is resolved again.
//   - Time in which a large request or answer is moving over a slow link does not count as silence.
//   - A client inside a node leaves all this to the node's member, which forwards its requests. It only tries again
//     after a refusal. It goes to other hosts by itself while its *home* runs no member.
// Uses only the seams Loop and Network, so the simulator runs the same code. Not thread-safe. For threads: client.h.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/base/random.h"
#include "zraft/client/hosts.h"
#include "zraft/client/outcome.h"
#include "zraft/client/settings.h"
#include "zraft/net/wire.h"
#include "zraft/node/loop.h"
#include "zraft/node/network.h"

namespace zraft::client {

// Identifies a request in progress. 0: none.
struct RequestNumber {
  std::uint64_t value = 0;
  friend constexpr auto operator<=>(RequestNumber, RequestNumber) = default;
};

// The outcome of a request that may have been sent more than once.
struct Repeated {
  net::Reply reply;
  // Another attempt was sent and not answered. It may have taken effect, whatever `reply` says.
  bool is_in_doubt = false;
  Instant sent;      // when the first attempt was sent that this may be the answer to
  std::string host;  // the host that answered; reply.id is the id of the request on its connection
};

// Receives the events of watches, and the loss of connections. Called on the loop.
class EventSink {
 public:
  virtual ~EventSink() = default;
  // Returns false if the watch does not belong to this sink.
  virtual bool on_event(const std::string& host, net::WatchEvent& event) = 0;
  // All persistent watches at this host have received every event up to `index`.
  virtual void on_progress(const std::string& host, raft::Index index) = 0;
  // The connection to this host is lost, and with it all its watches.
  virtual void on_link_lost(const std::string& host, const Error& why) = 0;
};

// The errors that the client gives to a request, whatever its commands are.
[[nodiscard]] constexpr bool is_of_time(Code code) {
  return code == Code::timeout || code == Code::all_failed || code == Code::timeout_unknown_outcome;
}

// How long a part of a node waits for another node that should answer at once. The operator has chosen the election
// timeout to suit the network and the disks. A shorter one does not make the node less patient.
[[nodiscard]] inline Duration patience_for(Duration election_timeout) {
  return std::max(election_timeout, Duration::seconds(1));
}
// How long a request of a node's own clients may take: as in etcd, it outlasts an election.
[[nodiscard]] inline Duration request_time_for(Duration election_timeout) {
  return Duration::seconds(5) + patience_for(election_timeout) * 2;
}

class AsyncClient {
 public:
  enum class Place : std::uint8_t { outside, inside_first_host };

  // Requires: the loop and the network outlive it; hosts is not empty.
  AsyncClient(node::Loop& loop, node::Network& network, Settings settings, Random random, Place place = Place::outside);
  ~AsyncClient();  // callbacks of requests in progress are not called
  AsyncClient(const AsyncClient&) = delete;
  AsyncClient& operator=(const AsyncClient&) = delete;

  RequestNumber propose(Bytes command, Instant deadline, Done done);
  RequestNumber query(Bytes query, net::ReadChoice choice, Instant deadline, Done done);
  // Ends a request soon after this returns: with timeout_unknown_outcome if it is a write that was sent, otherwise with
  // `cancelled`. Does nothing if the request has ended.
  void cancel(RequestNumber request);

  // False if the request has certainly had no effect so far.
  [[nodiscard]] bool may_be_done(RequestNumber request) const;
  // Returns the error of the newest failed attempt of a request, if any.
  [[nodiscard]] Error last_failure(RequestNumber request) const;

  // Sends a request to one host, without retries. Errors: timeout; all_failed (the host is unreachable, or the
  // connection broke).
  void ask(const std::string& address, net::RequestBody body, Instant deadline,
           MoveOnlyFunction<void(net::Reply)> done);
  // The same, but if the host is the client's home, its member forwards the request to the leader if it can.
  void ask_for_leader(const std::string& address, net::RequestBody body, Instant deadline,
                      MoveOnlyFunction<void(net::Reply)> done);
  // Learns the leader and the members from the answer to a GetStatus for this group.
  void learn(const net::Status& status);
  void learn_host(const std::string& address) { hosts_.learn(address); }

  // A request to the leader that is safe to repeat: the group recognizes it by a nonce or sequence number, or it is a
  // Watch. It is retried until the leader answers or refuses it for good. At the deadline it ends with
  // timeout_unknown_outcome if an attempt may have taken effect, otherwise with timeout or all_failed.
  struct Repeat {
    net::RequestBody body;
    Instant deadline;
    Duration attempt_timeout{};  // then it is sent again, perhaps to another host; 0: see Settings
    MoveOnlyFunction<void(net::RequestBody&)> refresh;  // called before each attempt; may be null
    MoveOnlyFunction<void(Repeated)> done;
    bool is_in_doubt = false;  // it was part of an earlier request that may have taken effect
    std::function<void(Repeated)> on_early = nullptr;  // gets net::EarlyResults
  };
  // Returns 0 for a Watch, which cannot be cancelled this way, because each attempt has its own id.
  RequestNumber repeat(Repeat&& repeat);

  // Requires: the sink is removed before it is destroyed.
  void add_sink(EventSink* sink) { sinks_.push_back(sink); }
  void remove_sink(EventSink* sink) { std::erase(sinks_, sink); }
  // Ends a watch at this host, if it is connected. Events that still arrive are discarded.
  void cancel_watch(const std::string& host, std::uint64_t watch);
  // Checks that a connected host still answers. Otherwise closes the connection.
  void probe(const std::string& host);

  [[nodiscard]] const std::string& group() const { return settings_.group; }
  [[nodiscard]] Duration attempt_timeout() const { return settings_.attempt_timeout; }
  [[nodiscard]] const std::string& home() const { return home_; }              // empty: the client is outside
  [[nodiscard]] const std::string& leader() const { return hosts_.leader(); }  // its address; empty: unknown
  // The latest term in an answer of a member since forget_term(), which is for a group that was created again.
  [[nodiscard]] raft::Term term() const { return term_; }
  void forget_term() { term_ = {}; }
  // The version of the group in the latest status of a leader, or of the member at home. 0: unknown.
  [[nodiscard]] raft::Version group_version() const { return group_version_; }
  // Name of the cluster of a host, from its newest hello. Empty: any cluster, or the host has not answered yet.
  [[nodiscard]] const std::string& cluster_of(const std::string& host);
  // Name of the node that has answered at this address last. Empty: none has.
  [[nodiscard]] const std::string& node_at(const std::string& host);
  [[nodiscard]] std::size_t under_way() const { return requests_.size(); }
  [[nodiscard]] const std::vector<std::string>& hosts() const { return hosts_.all(); }  // given and learned

 private:
  class Connection;
  struct Request {
    Request(net::RequestBody&& what, Instant until) : body(std::move(what)), deadline(until) {}

    net::RequestBody body;
    Instant deadline;
    MoveOnlyFunction<void(Repeated)> done;
    MoveOnlyFunction<void(net::RequestBody&)> refresh = nullptr;
    std::function<void(Repeated)> on_early = nullptr;
    Duration attempt_timeout{};  // see Repeat
    bool is_write = false;
    bool is_repeatable = false;
    bool is_in_doubt = false;  // an attempt was sent and not answered
    bool is_pinned = false;    // for one host, without retries
    bool is_local = false;     // any member may answer
    bool is_for_leader = true;
    bool is_at_home = false;   // sent to the member there, which always answers
    bool is_too_many = false;  // beyond requests_max
    bool is_out = false;       // sent to `host`, which has not answered
    bool is_ordered = false;
    node::SessionId session;  // of writes, with the first sequence number
    std::uint64_t sequence = 0;
    node::SessionId line;  // `session`, while the request is in its Line
    std::string host;
    Instant sent;
    Instant vouched;                // when a status or an early reply last showed that `host` can be working on it
    bool is_stuck = false;          // of a query: the newest status shows that it cannot
    Instant first_sent;             // the first attempt in doubt; otherwise equal to `sent`
    std::size_t refusals = 0;       // in a row
    std::set<std::string> without;  // hosts that do not have the group
    Error last_failure;             // of the newest attempt
    node::Cause cause{};            // of a refusal, until the request is taken back
  };

  // The writes of one session that go in order (ordered_writes.cc).
  struct Line {
    std::set<std::pair<std::uint64_t, std::uint64_t>> held;  // sequence and id of requests that wait for their turn
    std::set<std::uint64_t> released;  // requests with an attempt in progress
    std::size_t window = SIZE_MAX;     // the maximum size of `released`
    std::optional<Instant> resumes;    // set after a failure, until the line goes on
    bool has_moved = false;            // a request has ended since the line went on
    bool has_refusal = false;          // and one has ended with an error other than a timeout
    Error last_failure;                // until a write succeeds again
    std::size_t refusals = 0;  // of the request that has failed first
  };

  // Returns a new request, whose first attempt follows when the present task has ended.
  Request& begin(net::RequestBody&& body, Instant deadline);
  Request& begin_pinned(const std::string& address, net::RequestBody body, Instant deadline,
                        MoveOnlyFunction<void(net::Reply)> done);
  void attempt_new();
  void attempt(std::uint64_t id);
  void send(std::uint64_t id, Connection& to);
  void try_again(std::uint64_t id, Error why, Duration pause);
  void end(std::uint64_t id, net::Reply&& reply);
  void end(std::uint64_t id, Code code, std::string text);
  static void tell(Request& request, net::Reply&& reply);
  void on_reply(const std::string& host, net::Reply&& reply);
  void on_early_reply(const std::string& host, net::Reply&& reply);
  void on_served(const std::string& leader);
  void learn_members(const std::string& host);
  void on_event(const std::string& host, net::WatchEvent event);
  void on_refusal(std::uint64_t id, Request& request, net::Reply&& reply);
  void on_up(Connection& connection);
  void on_lost(Connection& connection, const Error& why);
  void look_around(Instant now, Instant overdue_since);
  void ask_who_leads(const std::string& host);
  void judge_requests(const std::string& host, const net::Status& status);
  void probe_slow_readers(Instant now);
  void leave_deposed();
  void look_for_wrong_nodes(const net::Reply& reply);
  [[nodiscard]] Connection& connection(const std::string& host);
  [[nodiscard]] bool is_usable(const std::string& host);
  [[nodiscard]] bool has_member_at_home() const { return !home_.empty() && away_until_ <= loop_.now(); }
  [[nodiscard]] Connection* choose(const Request& request);
  [[nodiscard]] Duration pause_after(std::size_t refusals);
  [[nodiscard]] static bool may_be_done(const Request& request);
  [[nodiscard]] static bool waits_long(const Request& request);
  void arm_sweep();
  void sweep_at(Instant due, bool is_late);
  void sweep();
  void on_deadline(std::uint64_t id, Request& request);
  [[nodiscard]] bool is_late(const Request& request, Instant now);
  void wake_waiting();
  [[nodiscard]] bool joins_line(std::uint64_t id, Request& request);
  [[nodiscard]] bool hold(std::uint64_t id, Request& request, Duration pause);
  void leave_line(std::uint64_t id, const Request& request, std::optional<Code> answer);  // empty: it has none
  void release_soon();
  void release_held();

  node::Loop& loop_;
  node::Network& network_;
  const Settings settings_;
  Random random_;
  Hosts hosts_;
  const std::string home_;
  Instant away_until_;  // the home has had no member that forwards
  raft::Term term_;
  raft::Version group_version_ = 0;
  Instant next_look_;      // next search for another leader
  Instant next_probe_;     // next check of the hosts that owe the answer to a local read
  Instant next_learning_;  // next update of the list of members
  std::map<std::string, std::unique_ptr<Connection>> connections_;
  std::uint64_t last_id_ = 0;
  std::vector<std::uint64_t> new_;  // requests before their first attempt
  std::map<std::uint64_t, Request> requests_;
  std::multimap<Instant, std::uint64_t> waiting_;  // requests to retry, by time
  std::map<node::SessionId, Line> lines_;          // none is empty
  bool is_release_posted_ = false;
  std::vector<EventSink*> sinks_;
  std::set<std::pair<std::string, std::uint64_t>> cancelled_;  // cancelled watches, not confirmed by the host yet
  node::TimerId sweep_timer_;
  bool is_sweep_late_ = false;  // the timer waits for a deadline
  node::Lifetime lifetime_;
};

}  // namespace zraft::client
