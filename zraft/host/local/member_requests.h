// SPDX-License-Identifier: Apache-2.0
//
// The requests of a LocalMember other than proposals: reads, status and administration. They use a client of their own,
// so that they survive when the group is created again. local_member.h describes each request.
//
// Runs on the loop of the hub. Each `done` is called once, at the latest by end().
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>

#include "zraft/client/async_client.h"
#include "zraft/host/host_context.h"
#include "zraft/host/local/local_route.h"
#include "zraft/host/local/member_hub.h"

namespace zraft::host {

// Clamps a timeout from the program, so that it is positive and adding it to a time cannot overflow.
[[nodiscard]] inline Duration within_limits(Duration timeout) {
  return std::clamp(timeout, Duration::nanoseconds(1), Duration::seconds(std::int64_t{365} * 24 * 3600));
}

// Creates a client for the requests of a LocalMember. The client has the rights of its node, and uses the network only
// while the node runs no member of the group.
[[nodiscard]] std::unique_ptr<client::AsyncClient> client_of_handle(node::Loop& loop, node::Network& network,
                                                                    std::shared_ptr<LocalRoute> route,
                                                                    const std::string& group, Random random);
// If this node's member has failed, gives the client the addresses of the other members. While the member runs, the
// client learns these addresses from it.
void tell_hosts(const GroupView& view, client::AsyncClient& client);

class MemberRequests {
 public:
  template <class T>
  using Done = LocalMember::Done<T>;

  // Requires: the hub outlives this object.
  MemberRequests(MemberHub& hub, const std::string& group);

  // Call with the new view whenever this node's member fails, or is no longer failed.
  void on_view(const GroupView& view);
  // Ends all requests with `stopped`. Only the destructor may follow.
  void end(const std::string& why);

  void query(Bytes query, Instant deadline, Done<Bytes> done);
  void read_barrier(Instant deadline, Done<raft::Index> done);
  void status(Done<net::PeerStatus> done);
  void metrics(Done<std::string> done);
  // Raises the group's version. Calls `done` once the member's GroupView shows the new version.
  void upgrade(Instant deadline, Done<void> done);
  void ensure_group(client::NewGroup group, Instant deadline, Done<void> done);
  void change_members(client::MemberChange change, Instant deadline, Done<void> done);
  void transfer_leadership(std::string peer, Instant deadline, Done<std::string> done);
  void destroy_member(bool is_forced, Instant deadline, Done<void> done);
  void take_snapshot(Instant deadline, Done<void> done);

 private:
  // Wraps the loop of the hub, and drops the tasks that are due after this object is destroyed. The administrative
  // operations need this, because they do not cancel their timers.
  class OwnLoop final : public node::Loop {
   public:
    explicit OwnLoop(node::Loop& loop) : loop_(loop) {}
    [[nodiscard]] Instant now() const override { return loop_.now(); }
    void post(node::Task task) override { loop_.post(while_alive(lifetime_, std::move(task))); }
    node::TimerId wake_at(Instant when, node::Task task) override {
      return loop_.wake_at(when, while_alive(lifetime_, std::move(task)));
    }
    void cancel(node::TimerId timer) override { loop_.cancel(timer); }

   private:
    node::Loop& loop_;
    node::Lifetime lifetime_;
  };
  struct Barrier;

  // Registers a pending request, so that end() can fail it. Returns a callback that calls `done`, unless end() has
  // already called `done`.
  template <class T>
  [[nodiscard]] Done<T> tracked(Done<T> done);
  [[nodiscard]] Result<> take_name(std::string& name) const;
  void try_barrier(const std::shared_ptr<Barrier>& barrier, Duration pause);

  OwnLoop loop_;
  const std::shared_ptr<LocalRoute> route_;
  Random random_;
  std::map<std::uint64_t, MoveOnlyFunction<void(const Error&)>> open_;
  std::uint64_t last_number_ = 0;
  Result<> can_run_;                     // an error if the member's state machine cannot run
  std::vector<std::uint64_t> ensuring_;  // the pending calls of ensure_group(), as keys of `open_`
  const std::unique_ptr<client::AsyncClient> client_;
};

}  // namespace zraft::host
