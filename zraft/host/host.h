// SPDX-License-Identifier: Apache-2.0
//
// Many groups in one process, behind one port. A host accepts connections from other hosts and from clients, and passes
// each request or message to the shard that has the group. It reaches the outside world only through its seams, so the
// simulator runs the same code.
//
//   connections --> Host --> Shard 0   on the same loop as the host
//                        '--> Shard n   on its own loop; tasks are posted to it, and answers are posted back
//
// The host routes requests, and owns its parts: the connections (links/), the rights of clients (access/), the groups
// that it forms by itself (forming/), and the shards (shards.h). A part knows the host only as HostServices.
//
// All methods run on the loop of the first shard. For a process with real threads, files and sockets see embed.h.
#pragma once

#include "zraft/host/links/links.h"

namespace zraft::host {

class MissingMembers;
class SparePause;
class Spares;

class Host final : public HostServices {
 public:
  using Seams = ShardSeams;

  // Locks the directories, reads the catalogues (blocking), listens, and starts to load the groups. Options::on_loaded
  // is called at the end; until then requests get the answer `loading`. If a directory is damaged or belongs to another
  // host, open() fails and changes nothing. `seams`: one for each shard; the network of the first one listens.
  // `watcher` may be null. It must outlive the host, and is called on every loop.
  static Result<std::unique_ptr<Host>> open(std::vector<Seams> seams, Options options, Backends backends,
                                            LogSink log_sink, Watcher* watcher = nullptr);
  // Requires: the loops of the other shards have stopped.
  ~Host() override;

  void serve(net::Request&& request, const roles::Caller& caller, Answer answer) override;
  [[nodiscard]] std::string address() const override;
  [[nodiscard]] net::Hello hello() const override;
  [[nodiscard]] Callers callers() const override { return links_->callers(); }
  [[nodiscard]] std::unique_ptr<client::AsyncClient> new_client() override;

  // How other threads reach this host.
  [[nodiscard]] const std::shared_ptr<LocalPort>& port() const { return port_; }
  [[nodiscard]] Links& links() const { return *links_; }
  [[nodiscard]] Access& access() const { return *access_; }

  // Called before the host stops: hands the leadership of its groups to other members and redirects clients to them.
  // `done` is called when this is finished, or after two election timeouts.
  void hand_over(MoveOnlyFunction<void()> done);
  void announce_end();  // of all members; see node::Node

  // The other ports of the process, which the status of each member shows from now on.
  struct Ports {
    std::string etcd_address;  // replaces Options::etcd_address
    std::string problem;       // why a port is not open; empty: all are
    std::function<bool(const std::string& host)> is_in_certificate = {};  // null: there is no TLS
  };
  void set_ports(Ports ports) { ports_ = std::move(ports); }

  // The groups that this host forms or joins by itself. Until it has a member of one, requests for the member get the
  // answer `loading`, so that clients try again.
  [[nodiscard]] Formations& formations() const { return *formations_; }
  // A problem that only the owner of this host knows, for the status of the members of this group. Empty: none.
  void set_problem(const std::string& group, std::string problem) { problems_[group] = std::move(problem); }

  [[nodiscard]] const Options& options() const { return options_; }
  [[nodiscard]] node::Loop& loop() const { return context_.loop(); }
  [[nodiscard]] std::string bulk_address() const;  // the address for snapshots; empty: the same as address()
  // The disk has failed, or the groups could not be loaded; see Options::on_failed and Options::on_loaded.
  [[nodiscard]] bool has_failed() const { return has_failed_; }
  [[nodiscard]] bool is_loading() const { return shards_.is_loading(); }

  [[nodiscard]] monitoring::Load load() const;
  // Calls `then` on the loop of the host, with nothing if no member of the group runs here.
  using TakeLoad = MoveOnlyFunction<void(std::optional<monitoring::MemberLoad>)>;
  void read_load(const std::string& group, TakeLoad then);

  // Calls `then` on the loop of the host with the largest lag that a member here knows, in entries: that of a follower
  // for a leader, and what it has not applied for a follower. Nothing: no member knows a leader.
  using TakeLag = MoveOnlyFunction<void(std::optional<std::uint64_t>)>;
  void read_lag(TakeLag then, std::size_t first_shard = 0, std::optional<std::uint64_t> so_far = {});

  // Any thread may call it. Use the result only on the loop of this shard.
  [[nodiscard]] Shard& shard(std::size_t number) const { return *shards()[number]; }

  // For tests and the simulator, where all shards are on one loop.
  [[nodiscard]] const std::vector<std::unique_ptr<Shard>>& shards() const { return shards_.all(); }
  [[nodiscard]] std::map<directories::PeerKey, const Group*> peers() const;
  [[nodiscard]] const Group* find_peer(directories::PeerKey key) const {  // null: no such member runs here
    return shard(shards_.shard_of(key.first)).members().running(key);
  }

 private:
  Host(std::vector<Seams> seams, Options options, Backends backends, LogSink log_sink, Watcher* watcher);
  [[nodiscard]] Result<> start();
  [[nodiscard]] Result<> open_parts();
  [[nodiscard]] Result<> listen(const std::string& address, std::unique_ptr<node::Listener>& listener);
  void on_loaded(const Result<>& loaded);
  void on_failed(const Error& why);
  [[nodiscard]] net::NodeStatus node_status() const;
  void complete_member(net::PeerStatus& peer) const;
  void complete_status(const std::string& group, net::Reply& reply) const;
  [[nodiscard]] std::string etcd_address_of(const net::PeerStatus& member) const;
  void route(net::Request&& request, const roles::Caller& caller, Answer answer);
  void ensure_group(const net::EnsureGroup& body, const roles::Caller& caller, Answer answer);
  void change_members(net::Request request, const roles::Caller& caller, Answer answer);

  // --- host_deletion.cc ---
  void destroy(net::Request request, const roles::Caller& caller, Answer answer);
  void check_user(net::Request request, const roles::Caller& caller, MoveOnlyFunction<void(const Result<>&)> then);
  void mark_as_being_destroyed(directories::PeerKey key, bool is_marked);
  void check_deletion(const net::DestroyPeer& body, std::uint32_t timeout_ms,
                      MoveOnlyFunction<void(const Result<>&)> then);
  void ask_about(const net::PeerStatus& copy, std::uint32_t timeout_ms,
                 const std::function<void(const Result<>&)>& then);

  HostContext context_;
  const Options& options_ = context_.options;
  const std::shared_ptr<LocalPort> port_ = std::make_shared<LocalPort>();
  Shards shards_{context_, *port_};
  std::unique_ptr<Formations> formations_;
  std::unique_ptr<MissingMembers> missing_;
  std::unique_ptr<SparePause> pause_;
  std::unique_ptr<Access> access_;
  std::unique_ptr<Links> links_;
  std::unique_ptr<Spares> spares_;                // null: there are none
  std::unique_ptr<client::AsyncClient> checker_;  // asks the other members before a deletion
  bool has_failed_ = false;
  std::optional<Ports> ports_;
  std::map<std::string, std::string> problems_;  // by group
  std::unique_ptr<node::Listener> listener_;
  std::unique_ptr<node::Listener> bulk_listener_;  // null: snapshots use the main listener
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
