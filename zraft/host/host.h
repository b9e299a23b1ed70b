// SPDX-License-Identifier: Apache-2.0
//
// Many groups in one process, behind one port. A host accepts connections from other hosts and from clients, and passes
// each request or message to the shard that has the group. It reaches the outside world only through its seams, so the
// simulator runs the same code.
//
//   connections --> Host --> Shard 0   on the same loop as the host
//                        '--> Shard n   on its own loop; tasks are posted to it, and answers are posted back
//
// A connection moves to the shard for which it carries work, and then bypasses the host (moved_link.h).
//
// A group belongs to one shard. A new group goes to the shard given by its id, and stays there: after a restart the
// catalogue entry decides. So the number of shards can be raised at any start.
//
// All methods run on the loop of the first shard. For a process with real threads, files and sockets see embed.h.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/client/settings.h"
#include "zraft/host/audit.h"
#include "zraft/host/local/local_port.h"
#include "zraft/host/shard.h"
#include "zraft/roles/rights_table.h"
#include "zraft/roles/role_followers.h"

namespace zraft::client {
class AsyncClient;
}

namespace zraft::host {

constexpr std::size_t host_links_max = 8'000;  // connections from other hosts: two for each of their shards

class Host {
 public:
  using Seams = ShardSeams;

  // Locks the directories, reads the catalogues (blocking), listens, and starts to load the groups. Options::on_loaded
  // is called at the end; until then requests get the answer `loading`. If a directory is damaged or belongs to another
  // host, open() fails and changes nothing. `seams`: one for each shard; the network of the first one listens.
  // `watcher` may be null. It must outlive the host, and is called on every loop.
  static Result<std::unique_ptr<Host>> open(std::vector<Seams> seams, Options options, Backends backends,
                                            LogSink log_sink, Watcher* watcher = nullptr);
  // Requires: the loops of the other shards have stopped.
  ~Host();
  Host(const Host&) = delete;
  Host& operator=(const Host&) = delete;

  using Answer = host::Answer;
  // Serves one request from the network or from this process. The caller sets the id of the reply.
  // Watches need a connection.
  void serve(net::Request&& request, Answer answer);

  // The same for a front end of this process, after the checks that one on a connection would get.
  void serve_front_end(net::Request&& request, Answer answer, bool may_wait = true);
  // How other threads reach this host.
  [[nodiscard]] const std::shared_ptr<LocalPort>& port() const { return port_; }

  // Serves a connection.
  void accept(std::unique_ptr<node::Link> link);

  // Checks whether a client may send this request, and signs it (access.h), for requests that a front end sends for its
  // client. `from`: the address of the client, for the audit log. The caller reports the outcome. Errors: see access.h.
  [[nodiscard]] Result<Audited> authorise(const node::Principal& client, const std::string& from,
                                          net::RequestBody& request);
  // The same for a route or a call; see roles::check_right(). With an empty `from`, a refusal is not logged.
  [[nodiscard]] Result<> permit(const node::Principal& client, const std::string& from, const roles::Right& right,
                                const std::string& group);
  // Runs the task at once, unless the host has just started and is asking the other nodes whether there are roles.
  void when_roles_asked(node::Task task);
  // The listener is called after each change of the roles, until it returns false.
  void listen_to_roles(std::function<bool(const roles::HasLost&)> listener) {
    role_listeners_.push_back(std::move(listener));
  }
  // True while authorise() would allow every read and write outside the group `_roles`, and log none of them. Any
  // thread may read the flag.
  [[nodiscard]] std::shared_ptr<const std::atomic<bool>> allows_all_keys() const { return allows_all_keys_; }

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
  class Formations;
  [[nodiscard]] Formations& formations() const { return *formations_; }
  // A problem that only the owner of this host knows, for the status of the members of this group. Empty: none.
  void set_problem(const std::string& group, std::string problem) { problems_[group] = std::move(problem); }
  // Those who take this host for a member of their cluster.
  struct Callers {
    std::vector<std::string> hosts = {};  // the addresses of those that are connected
    std::string etcd = {};                // from where a member of etcd has connected just now; empty: none has
  };
  [[nodiscard]] Callers callers() const;
  void on_call_of_etcd(const std::string& remote);

  [[nodiscard]] const Options& options() const { return options_; }
  [[nodiscard]] node::Loop& loop() const { return seams_.front().loop; }
  [[nodiscard]] std::string address() const;  // the address it listens on, with the actual port
  [[nodiscard]] std::string bulk_address() const;  // the address for snapshots; empty: the same as address()
  // The disk has failed, or the groups could not be loaded; see Options::on_failed and Options::on_loaded.
  [[nodiscard]] bool has_failed() const { return has_failed_; }
  [[nodiscard]] bool is_loading() const { return loading_ > 0; }

  [[nodiscard]] monitoring::Load load() const;
  // Calls `then` on the loop of the host, with nothing if no member of the group runs here.
  using TakeLoad = MoveOnlyFunction<void(std::optional<monitoring::MemberLoad>)>;
  void read_load(const std::string& group, TakeLoad then);

  [[nodiscard]] std::size_t shard_of(const std::string& group) const;  // 0 if there is no such group
  // Any thread may call it. Use the result only on the loop of this shard.
  [[nodiscard]] Shard& shard(std::size_t number) const { return *shards_[number]; }

  // For tests and the simulator, where all shards are on one loop.
  [[nodiscard]] const std::vector<std::unique_ptr<Shard>>& shards() const { return shards_; }
  [[nodiscard]] std::size_t links_moved_to(std::size_t shard) const { return moved_[shard].size(); }
  [[nodiscard]] std::map<directories::PeerKey, const Group*> peers() const;
  [[nodiscard]] const Group* find_peer(directories::PeerKey key) const;  // null: no such member runs here

 private:
  class Inbound;
  class LinkWatches;
  class MovedLink;
  class ServedLink;
  class RoleKeeper;
  class Spares;
  // The shard of a group, by the name of the group.
  struct Place {
    std::size_t shard = 0;
    std::set<raft::GroupId> ids;  // of the group; also of those that are being created or destroyed
    std::size_t under_way = 0;  // requests in progress that may create or remove the group
    std::optional<KeyFinder> keys = {};  // of its state machine, once a member has run
  };

  Host(std::vector<Seams> seams, Options options, Backends backends, LogSink log_sink, Watcher* watcher);
  [[nodiscard]] Result<> start();
  [[nodiscard]] Result<> check_shards() const;
  [[nodiscard]] Result<> open_shards();
  void on_shard_loaded(const Result<>& loaded);
  void on_failed(const Error& why);
  [[nodiscard]] Result<> admit(std::uint64_t inbound, const net::Hello& theirs, bool has_tls);
  void drop(std::uint64_t inbound);
  void shed_clients_later();
  void shed_clients();
  void route(net::PeerFrame frame, std::uint64_t link, const Shard::Sender& sender);
  void open_snapshot(const net::FetchSnapshot& asked, std::shared_ptr<const node::Principal> outsider,
                     snapshots::SnapshotSender::Found found);
  void restore(net::RestorePeer body, std::uint64_t link, std::shared_ptr<const node::Principal> outsider,
               Answer answer);
  void fetch_over(std::uint64_t link, std::size_t shard, snapshots::SnapshotFetcher::Wanted wanted,
                  Creations::Fetched fetched);
  void add_transfers(net::Reply& reply) const;
  void add_forming(const std::string& group, net::Reply& reply) const;
  void add_ports(net::Reply& reply) const;
  [[nodiscard]] std::string etcd_address_of(const net::PeerStatus& member) const;
  void set_roles(roles::KnownRoles roles);
  // Whether a client may send the request, over whichever protocol. `client` null: there is no TLS.
  [[nodiscard]] Result<> check(const roles::Rights& rights, const node::Principal* client, const std::string& from,
                               const net::RequestBody& request);
  [[nodiscard]] Result<> check_peers_only(const node::Principal* outsider) const;
  [[nodiscard]] bool needs_look(const roles::Rights& rights, const net::RequestBody& request) const;
  // The checks of a request that has its `outsider`. Afterwards it names its client.
  [[nodiscard]] Result<> admit(const roles::Rights& rights, const node::Principal* client, const std::string& from,
                               net::Request& request);
  [[nodiscard]] Audited audited(const node::Principal& client, const std::string& from,
                                const net::RequestBody& request);
  [[nodiscard]] Result<std::unique_ptr<node::Listener>> listen(const std::string& address);
  [[nodiscard]] net::Hello hello() const;
  [[nodiscard]] client::Settings client_settings() const;  // for requests of this host to others
  [[nodiscard]] net::Reply still_loading() const;
  void turn_away(std::uint64_t link, net::TurnedAway told, std::size_t shard = 0);
  [[nodiscard]] const Piece& encoded(std::size_t shard,
                                     const std::shared_ptr<const std::vector<node::Change>>& changes);
  void heard_beat(const net::Beat& beat);
  void heard_at(const Shard::Sender& sender);
  void say(LogLevel level, const std::string& text) const;

  using Task = MoveOnlyFunction<void(Shard&)>;
  void at(std::size_t shard, Task task);
  void post_to(std::size_t shard, Task task);  // from any loop
  void at_home(std::size_t from, const node::Lifetime::Watch& life, node::Task task);
  [[nodiscard]] Result<KeyFinder> keys_of(const net::RequestBody& request) const;
  [[nodiscard]] std::size_t shard_of(raft::GroupId group) const;
  [[nodiscard]] Answer to_here(std::size_t shard, Answer answer);
  void change_members(std::size_t shard, net::Request request, Answer answer);
  void serve_of_all(net::Request request, Answer answer);
  void serve_at(std::size_t shard, net::Request request, Answer answer);
  void destroy(net::Request request, Answer answer);
  void mark_as_being_destroyed(directories::PeerKey key, bool is_marked);
  void check_deletion(const net::DestroyPeer& body, std::uint32_t timeout_ms,
                      MoveOnlyFunction<void(const Result<>&)> then);
  void ask_about(const net::PeerStatus& copy, std::uint32_t timeout_ms,
                 const std::function<void(const Result<>&)>& then);
  void serve_change(std::size_t shard, const std::string& group, net::Request request, Answer answer);
  using Change = MoveOnlyFunction<void(Shard&, Answer)>;
  void change(std::size_t shard, const std::string& group, Change change, Answer answer);
  void settle(const std::string& group, std::set<raft::GroupId> there);
  [[nodiscard]] std::size_t claim(const std::string& group, raft::GroupId id);

  HostContext context_;
  const std::vector<Seams>& seams_ = context_.seams;
  const Options& options_ = context_.options;
  const Backends& backends_ = context_.backends;
  Random& random_ = context_.random;
  std::size_t loading_ = 0;  // shards that are still loading
  bool has_failed_ = false;
  const std::shared_ptr<LocalPort> port_ = std::make_shared<LocalPort>();
  std::vector<std::unique_ptr<Shard>> shards_;
  std::map<std::string, Place> places_;
  std::map<raft::GroupId, std::size_t> shards_by_id_;  // the same, by group id
  std::map<std::uint64_t, std::unique_ptr<Inbound>> inbound_;  // oldest first
  std::vector<std::map<std::uint64_t, std::unique_ptr<MovedLink>>> moved_;  // by shard; each is used on its loop only
  std::uint64_t last_inbound_ = 0;
  std::set<std::uint64_t> greeting_;      // links without a hello yet
  std::map<std::uint64_t, std::shared_ptr<const void>> client_links_;  // links of clients, with their memory
  bool will_shed_clients_ = false;
  std::optional<Ports> ports_;
  std::unique_ptr<Formations> formations_;
  std::unique_ptr<client::AsyncClient> checker_;  // asks the other members before a deletion
  std::unique_ptr<Spares> spares_;  // null: there are none
  std::map<std::string, std::string> problems_;  // by group
  struct CallOfEtcd {
    std::string from;
    Instant at;
    Instant logged;
  };
  std::optional<CallOfEtcd> call_of_etcd_;  // the last one
  roles::KnownRoles roles_;
  const std::shared_ptr<std::atomic<bool>> allows_all_keys_ = std::make_shared<std::atomic<bool>>(false);
  std::unique_ptr<RoleKeeper> role_keeper_;  // sets roles_
  std::vector<std::function<bool(const roles::HasLost&)>> role_listeners_;
  AuditLog audit_;
  snapshots::RateLimiter bulk_rate_;
  struct Told {
    std::shared_ptr<const std::vector<node::Change>> changes;
    Piece bytes;
  };
  std::vector<Told> last_told_;  // by shard, like moved_. Cached, because one change often goes to many watches
  std::unique_ptr<node::Listener> listener_;
  std::unique_ptr<node::Listener> bulk_listener_;  // null: snapshots use the main listener
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
