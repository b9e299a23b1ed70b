// SPDX-License-Identifier: Apache-2.0
//
// The shards of a host: finds the shard of a group, and passes work between the host's loop and the shards' loops.
//
// A group belongs to one shard. A new group goes to the shard given by its id, and stays there: after a restart the
// catalogue entry decides. So the number of shards can be raised at any start. The host shares the loop of shard 0, and
// all methods run there, unless their comment says otherwise.
#pragma once

#include "zraft/host/local/local_port.h"
#include "zraft/host/shard.h"

namespace zraft::host {

class Shards {
 public:
  using Task = MoveOnlyFunction<void(Shard&)>;

  Shards(HostContext& host, LocalPort& port) : host_(host), port_(port) {}

  // Opens the shards, and blocks meanwhile. The callbacks in `events` run on the host's loop, except for tell_watch.
  [[nodiscard]] Result<> open(const ShardEvents& events);
  // Loads all shards. On success, calls `loaded` once. Otherwise calls it with the error of each shard that fails.
  void load(const net::Hello& hello, const Shard::Loaded& loaded);
  void close() { shards_.clear(); }
  [[nodiscard]] bool is_loading() const { return loading_ > 0; }
  [[nodiscard]] net::Reply still_loading() const;
  // Any thread may call all(), but a shard may be used only on its own loop.
  [[nodiscard]] const std::vector<std::unique_ptr<Shard>>& all() const { return shards_; }

  // --- finding a group, including one that is being created or destroyed ---
  [[nodiscard]] bool is_empty() const { return places_.empty(); }
  [[nodiscard]] bool has(const std::string& group) const { return places_.contains(group); }
  [[nodiscard]] bool has(raft::GroupId id) const { return shards_by_id_.contains(id); }
  [[nodiscard]] bool has(const std::string& group, raft::GroupId id) const {
    return has(group) && places_.at(group).ids.contains(id);
  }
  [[nodiscard]] std::size_t shard_of(const std::string& group) const;  // 0 if there is no such group
  [[nodiscard]] std::size_t shard_of(raft::GroupId group) const;
  // Returns the KeyFinder of the request's group. A KeyFinder tells which keys a command or query touches.
  // Errors: not_found, loading. Both make a client try another node.
  [[nodiscard]] Result<KeyFinder> keys_of(const net::RequestBody& request) const;

  // --- between the loops ---
  // Runs `task` on the shard's loop. Shard 0 shares the host's loop, so its task runs at once.
  void at(std::size_t shard, Task task);
  void at_each(const std::function<void(Shard&)>& task);
  // Posts `task` to the shard's loop. Any loop may call this.
  void post_to(std::size_t shard, Task task);
  // Runs `task` on the host's loop. Call it on the loop of shard `from`.
  void at_host(std::size_t from, node::Task task);
  // Wraps `then` for use by shard `from`: calling the wrapper on that shard's loop runs `then` on the host's loop, with
  // the same arguments. If `then` cannot be copied, the wrapper may be called only once.
  template <class Then>
  [[nodiscard]] auto to_host(std::size_t from, Then then) {
    return [this, from, then = std::move(then)](auto... arguments) mutable {
      using Passed = std::conditional_t<std::copy_constructible<Then>, const Then&, Then&&>;
      at_host(from, [then = Then(static_cast<Passed>(then)), ... arguments = std::move(arguments)]() mutable {
        then(std::move(arguments)...);
      });
    };
  }
  // Calls `question` on the loop of the shard, and `then` with its result on the host's loop.
  void ask(std::size_t shard, auto question, auto then) {
    at(shard, [question, then = to_host(shard, std::move(then))](Shard& there) mutable { then(question(there)); });
  }
  // Like to_host(), for an Answer. The returned callback may be called several times: with partial (early) replies, and
  // then with the final one.
  [[nodiscard]] Answer answer_at_host(std::size_t from, Answer answer);

  // --- requests ---
  // Passes the request to the shard of `group`, the group that the request names.
  // Requires: no shard is loading, if the request creates or removes a member.
  void serve(const std::string& group, net::Request&& request, const roles::Caller& caller, Answer answer);
  // restore() starts a member from a snapshot. It calls a Fetch on the host's loop, with the directory to fetch into.
  using Fetch = std::function<void(snapshots::SnapshotFetcher::Wanted, Creations::Fetched)>;
  void restore(const net::RestorePeer& body, std::shared_ptr<const node::Principal> caller, Fetch fetch, Answer answer);

 private:
  // Records which shard has the group with a given name.
  struct Place {
    std::size_t shard = 0;
    std::set<raft::GroupId> ids = {};
    std::size_t in_flight = 0;  // unfinished requests that may create or remove the group
    // Tells which keys a command or query touches. It comes from the state machine, and is set once a member has run.
    std::optional<KeyFinder> keys = {};
  };

  [[nodiscard]] Result<> check_count() const;
  std::size_t claim(const std::string& group, raft::GroupId id);
  void settle(const std::string& group, std::set<raft::GroupId> there);
  [[nodiscard]] Answer hold_place(std::size_t number, const std::string& group, Answer answer);
  void serve_at(std::size_t number, net::Request request, const roles::Caller& caller, Answer answer);
  void serve_at_all(const net::Request& request, const roles::Caller& caller, Answer answer);

  HostContext& host_;
  LocalPort& port_;
  std::vector<std::unique_ptr<Shard>> shards_;
  std::size_t loading_ = 0;  // number of shards that are still loading
  std::map<std::string, Place> places_;
  std::map<raft::GroupId, std::size_t> shards_by_id_;  // the shard of each group, by group id
  node::Lifetime lifetime_;
};

// The parts of a host that are needed to handle connections, check access and form groups. Each part outlives the
// objects that hold these references.
struct HostParts {
  HostContext& host;
  Shards& shards;
  HostServices& services;
};

}  // namespace zraft::host
