// SPDX-License-Identifier: Apache-2.0
//
// The client of one group, on an event loop. It finds the leader, follows it when it changes, and retries. Rules:
//   - A write that was sent and not answered is never sent again. It ends with timeout_unknown_outcome.
//   - Reads, and writes that were refused without an effect, are retried until their deadline.
//   - Requests that the group recognizes when they are repeated (repeat()) are retried in every case.
//   - The writes of a session are retried by their Proposer (writes/proposer.h). Here they get one attempt each time.
//   - Each callback is called once, after the call has returned, and at most 10 ms after the deadline.
//   - After a failure, a host is avoided for a time that grows with each failure, with jitter.
//   - While an answer of the leader is overdue, other hosts are asked for the leader. If one names a leader of a later
//     term, the client switches at once. Requests are sent again if possible; other writes have an unknown outcome.
//   - While the answer to a query is overdue, its host is asked for its status. The query stays there as long as the
//     status shows that the member can be working on it.
//   - A connection that seems to have reached the wrong node is closed, so that its name is resolved again.
//   - Time in which a large request or answer is moving over a slow link does not count as silence.
//   - A client inside a node leaves all this to the node's member, which forwards its requests. It only tries again
//     after a refusal. It goes to other hosts by itself while its *home* runs no member. It calls the node
//     directly if it has Settings::local_node.
//   - A front end names the `requesters` of each request. That node decides for them at each attempt.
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
#include "zraft/net/requester.h"
#include "zraft/net/wire.h"
#include "zraft/node/loop.h"
#include "zraft/node/network.h"

namespace zraft::client {

// Identifies a request in progress. 0: none.
struct RequestNumber {
  std::uint64_t value = 0;
  friend constexpr auto operator<=>(RequestNumber, RequestNumber) = default;
};

// What has gone wrong with the attempts of a request so far.
struct Failures {
  std::size_t refusals = 0;            // in a row
  std::set<std::string> without = {};  // hosts that do not have the group
  Error last = {};                     // of the newest attempt
  std::string silent = {};             // the last host that has not answered
};
// The error of a request that has had no effect until its deadline. `last`: the text of its last failure.
[[nodiscard]] Error error_after(std::size_t refusals, const std::string& last);
[[nodiscard]] std::uint32_t milliseconds_until(Instant deadline, Instant now);  // rounded up

// The outcome of a request that may have been sent more than once.
struct Repeated {
  net::Reply reply;
  // Another attempt was sent and not answered. It may have taken effect, whatever `reply` says.
  bool is_outcome_unknown = false;
  Instant sent;      // when the first attempt was sent that this may be the answer to
  std::string host;  // the host that answered; reply.id is the id of the request on its connection
  // Only for a single attempt, if it has failed and is worth another one: after this pause, and with these failures.
  std::optional<Duration> pause = {};
  Failures failures = {};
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

// How long a part of a node waits for another node that should answer at once. The operator has chosen the election
// timeout to suit the network and the disks. A shorter one does not make the node less patient.
[[nodiscard]] inline Duration step_timeout_for(Duration election_timeout) {
  return std::max(election_timeout, Duration::seconds(1));
}
// How long a request of a node's own clients may take: as in etcd, it outlasts an election.
[[nodiscard]] inline Duration request_time_for(Duration election_timeout) {
  return Duration::seconds(5) + step_timeout_for(election_timeout) * 2;
}

class AsyncClient {
 public:
  enum class Place : std::uint8_t { outside, inside_first_host };

  // Requires: the loop and the network outlive it; hosts is not empty.
  AsyncClient(node::Loop& loop, node::Network& network, Settings settings, Random random, Place place = Place::outside);
  ~AsyncClient();  // callbacks of requests in progress are not called

  RequestNumber propose(Bytes command, Instant deadline, Done done);
  RequestNumber query(Bytes query, net::ReadChoice choice, Instant deadline, Done done,
                      net::Requesters requesters = {});
  // Ends a request soon after this returns: with timeout_unknown_outcome if it is a write that was sent, otherwise with
  // `cancelled`. Does nothing if the request has ended.
  void cancel(RequestNumber request);

  // False if the request has certainly had no effect so far.
  [[nodiscard]] bool may_be_done(RequestNumber request) const;
  // An attempt in flight counts as silent. Without a request, so does the node of this process.
  [[nodiscard]] Failures failures_of(RequestNumber request) const;

  // Sends a request to one host, without retries. Errors: timeout; all_failed (the host is unreachable, or the
  // connection broke).
  void ask(const std::string& address, net::RequestBody body, Instant deadline, MoveOnlyFunction<void(net::Reply)> done,
           net::Requesters requesters = {});
  // The same, but if the host is the client's home, its member forwards the request to the leader if it can.
  void ask_for_leader(const std::string& address, net::RequestBody body, Instant deadline,
                      MoveOnlyFunction<void(net::Reply)> done, net::Requesters requesters = {});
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
    net::Requesters requesters = {};
  };
  // Returns 0 for a Watch, which cannot be cancelled this way, because each attempt has its own id.
  RequestNumber repeat(Repeat&& repeat);
  // One attempt of such a request, for a caller that retries by itself; see Repeated::pause. `on_reply` also gets early
  // replies.
  RequestNumber send_once(net::RequestBody&& body, Instant deadline, Failures failures,
                          std::function<void(Repeated)> on_reply, net::Requesters requesters = {});
  // The node of this process, while it has a member of the group. A caller may give it such an attempt directly, and
  // then passes each reply through take_local_reply(). `failures` may be null.
  [[nodiscard]] LocalNode* node_with_member() const {
    return has_local_member() ? settings_.local_node.get() : nullptr;
  }
  [[nodiscard]] Repeated take_local_reply(net::Reply&& reply, const Failures* failures);

  // Requires: the sink is removed before it is destroyed.
  void add_sink(EventSink* sink) { sinks_.push_back(sink); }
  void remove_sink(EventSink* sink) { std::erase(sinks_, sink); }
  // Ends a watch at this host, if it is connected. Events that still arrive are discarded.
  void cancel_watch(const std::string& host, std::uint64_t watch);
  // Checks that a connected host still answers. Otherwise closes the connection.
  void probe(const std::string& host);

  [[nodiscard]] const std::string& group() const { return settings_.group; }
  [[nodiscard]] Duration attempt_timeout() const { return settings_.attempt_timeout; }
  [[nodiscard]] const std::string& own_host() const { return own_host_; }      // empty: the client is outside
  [[nodiscard]] const std::string& leader() const { return hosts_.leader(); }  // its address; empty: unknown
  // The latest term in an answer of a member since forget_term(), which is for a group that was created again.
  [[nodiscard]] raft::Term term() const { return term_; }
  void forget_term() { term_ = {}; }
  // The version of the group in the latest status of a leader, or of the member at home. 0: unknown.
  [[nodiscard]] raft::Version group_version() const { return group_version_; }
  [[nodiscard]] std::size_t requests_max() const { return settings_.requests_max; }
  // Name of the cluster of a host, from its newest hello. Empty: any cluster, or the host has not answered yet.
  [[nodiscard]] const std::string& cluster_of(const std::string& host);
  // Name of the node that has answered at this address last. Empty: none has.
  [[nodiscard]] const std::string& node_at(const std::string& host);
  // Tells the processes of two nodes with one name apart (net::Hello::run). 0: none has answered over the network.
  [[nodiscard]] std::uint64_t run_at(const std::string& host);
  [[nodiscard]] std::size_t under_way() const { return requests_.size(); }
  [[nodiscard]] const std::vector<std::string>& hosts() const { return hosts_.all(); }  // given and learned

 private:
  class Connection;
  struct Request {
    Request(net::RequestBody&& what, Instant until) : body(std::move(what)), deadline(until) {}

    net::RequestBody body;
    Instant deadline;
    net::Requesters requesters;
    MoveOnlyFunction<void(Repeated)> done;
    MoveOnlyFunction<void(net::RequestBody&)> refresh = nullptr;
    std::function<void(Repeated)> on_attempt = nullptr;  // of send_once(), instead of `done`
    Duration attempt_timeout{};  // see Repeat
    bool is_write = false;
    bool is_repeatable = false;
    bool is_outcome_unknown = false;  // an attempt was sent and not answered
    bool is_pinned = false;    // for one host, without retries
    bool is_local = false;     // any member may answer
    bool is_for_leader = true;
    bool is_at_local_member = false;  // sent to the member on own_host(), which always answers
    bool is_too_many = false;  // beyond requests_max
    bool is_out = false;       // sent to `host`, which has not answered
    bool is_direct = false;    // Settings::local_node has it
    std::string host;
    Instant sent;
    Instant vouched;                // when a status or an early reply last showed that `host` can be working on it
    bool is_stuck = false;          // of a query: the newest status shows that it cannot
    Instant first_sent;             // the first attempt in doubt; otherwise equal to `sent`
    Failures failures;
  };

  // Returns a new request, whose first attempt follows when the present task has ended.
  Request& begin(net::RequestBody&& body, Instant deadline, net::Requesters&& requesters);
  Request& begin_pinned(const std::string& address, net::RequestBody body, Instant deadline,
                        MoveOnlyFunction<void(net::Reply)> done, net::Requesters&& requesters);
  void attempt_new();
  void attempt(std::uint64_t id);
  void send(std::uint64_t id, Connection& to);
  void send_if_allowed(std::uint64_t id, Request& request, Connection& to);
  [[nodiscard]] bool is_direct(const Request& request) const;
  void send_directly(std::uint64_t id, Request& request);
  [[nodiscard]] net::Request begin_attempt(std::uint64_t id, Request& request);
  void try_again(std::uint64_t id, Error why, Duration pause, node::Cause cause = {});
  void end(std::uint64_t id, net::Reply&& reply);
  void end(std::uint64_t id, Code code, std::string text);
  static void tell(Request& request, net::Reply&& reply, std::optional<Duration> pause = {});
  void on_reply(const std::string& host, net::Reply&& reply);
  void on_early_reply(const std::string& host, net::Reply&& reply);
  void on_served(const std::string& leader);
  void learn_members(const std::string& host);
  void on_event(const std::string& host, net::WatchEvent event);
  void on_refusal(std::uint64_t id, Request& request, net::Reply&& reply);
  [[nodiscard]] std::optional<Duration> judge_refusal(const std::string& host, net::Reply& reply, Failures& failures);
  void note_term(const net::Reply& reply);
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
  [[nodiscard]] bool has_local_member() const {
    return !own_host_.empty() && (away_until_ == Instant{} || away_until_ <= loop_.now());
  }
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

  node::Loop& loop_;
  node::Network& network_;
  const Settings settings_;
  Random random_;
  Hosts hosts_;
  const std::string own_host_;
  Instant away_until_;  // until then, own_host() counts as having no member that forwards
  raft::Term term_;
  raft::Version group_version_ = 0;
  Instant next_look_;      // next search for another leader
  Instant next_probe_;     // next check of the hosts that owe the answer to a local read
  Instant next_learning_;  // next update of the list of members
  std::map<std::string, std::unique_ptr<Connection>> connections_;
  std::uint64_t last_id_ = 0;
  std::vector<std::uint64_t> new_;  // requests before their first attempt
  std::map<std::uint64_t, Request> requests_;
  // Of single attempts that were given up, by host and id, until the answer or the end of the connection.
  std::map<std::pair<std::string, std::uint64_t>, std::function<void(Repeated)>> overdue_;
  std::multimap<Instant, std::uint64_t> waiting_;  // requests to retry, by time
  std::vector<EventSink*> sinks_;
  std::set<std::pair<std::string, std::uint64_t>> cancelled_;  // cancelled watches, not confirmed by the host yet
  node::TimerId sweep_timer_;
  bool is_sweep_late_ = false;  // the timer waits for a deadline
  node::Lifetime lifetime_;
};

}  // namespace zraft::client
