// SPDX-License-Identifier: Apache-2.0
//
// Forms or joins the groups that this node wants, and in which it has no member with a leader yet. For each such group,
// a "formation" polls the other nodes repeatedly, and performs the step that next_step() (forming.h) returns. A
// formation ends when the member knows a leader, so a running group costs nothing here. From then until the node
// restarts, only an operator can remove that member, and the node records such a removal on disk. All methods run on
// the loop of the host.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "zraft/client/async_client.h"
#include "zraft/directories/destroyed.h"
#include "zraft/host/forming/forming.h"
#include "zraft/host/shards.h"
#include "zraft/snapshots/task_queue.h"

namespace zraft::host {

// survey_nodes() queries the nodes at `addresses` for their members of a group, and passes the answers to `then`.
//   - `silent` lists the nodes that did not answer in time, or that do not belong to `cluster`.
//   - For a member that knows a leader, the address in PeerStatus::peer is replaced by the address that was queried. A
//     member that runs from a copied data directory would otherwise report the original's address.
//   - `asker` is the hello of this node, if given. An address that leads back to this node goes into Survey::own_at.
//     The statuses in the answer from that address are dropped.
using TakeSurvey = std::function<void(Survey survey, std::set<std::string> silent)>;
void survey_nodes(node::Loop& loop, client::AsyncClient& client, const net::GetStatus& question,
                  const std::set<std::string>& addresses, const TakeSurvey& then, const std::string& cluster = {},
                  std::optional<Duration> timeout = {}, const net::Hello& asker = {});

class Formations {
 public:
  static constexpr std::size_t count_max = 100'000;

  // A hook that runs before each step of forming the group. It must call `go_on` on the loop of the host. An error
  // passed to `go_on` cancels the step. To found a group with existing data, the hook must start the first member
  // itself.
  using Prepare = std::function<void(const Step& step, MoveOnlyFunction<void(Result<>)> go_on)>;

  Formations(const HostParts& parts, directories::Destroyed destroyed);

  // Forms or joins the group, until this node's member knows a leader or next_step() returns an Error. Does nothing if
  // the group is already being formed.
  void want(DesiredGroup desired, Prepare prepare);
  // Reports this node to the others as a candidate for the group: a node that waits to get a member. Works even before
  // want() is called.
  void announce(const DesiredGroup& desired);
  void on(const net::EnsureGroup& body, Answer answer);
  // Records on disk that the member is destroyed, or clears that record if !body.is_remembered. Then calls `go_on`.
  void on(const net::DestroyPeer& body, MoveOnlyFunction<void(Result<>)> go_on);

  // Delays the requests that create or remove a member of the group, until release(). Used while a DestroyPeer for the
  // group is being checked and recorded.
  void hold(const std::string& group) { held_.try_emplace(group); }
  [[nodiscard]] bool is_held(const std::string& group) const { return held_.contains(group); }
  void after_release(const std::string& group, node::Task request) { held_.at(group).push_back(std::move(request)); }
  void release(const std::string& group);

  [[nodiscard]] std::optional<directories::PeerKey> destroyed(const std::string& group) const {
    return destroyed_.find(group);
  }
  // Completes a GetStatus reply for a group that has no member on this node. The reply then shows if this node is
  // waiting to join, or if its member was destroyed. An empty `group` means all groups.
  void add_status(const std::string& group, net::Reply& reply) const;
  // Returns the groups that this node is waiting to found or join, by name, each with the status that the node reports.
  [[nodiscard]] const std::map<std::string, net::PeerStatus>& announced() const { return announced_; }

 private:
  struct Formation {
    DesiredGroup desired;
    Prepare prepare = nullptr;
    std::optional<Instant> until = {};  // when to give up; nullopt if the formation never expires
    bool may_begin_again = false;
    raft::NodeId own_id = {};            // the random id for this node's next member
    std::set<std::string> asked = {};    // the addresses queried in this round
    std::vector<Answer> answers = {};    // callbacks of the waiting EnsureGroup requests; called after the next step
    std::set<std::string> learnt = {};   // member addresses found in the answers; the next round queries them
    std::set<std::string> used_at = {};  // the addresses at which a group of this name was seen in use
    std::string step = {};               // a description of the last step
    Instant step_since = {};
    std::optional<Instant> logged_at = {};
  };
  using Shared = std::shared_ptr<Formation>;

  [[nodiscard]] client::AsyncClient& current_client();
  Shared begin(DesiredGroup desired);
  void end(const Shared& formation, const Error& how);
  void poll(const Shared& formation);
  void poll_later(const Shared& formation, const Error& news);
  void ask_others(const Shared& formation, std::optional<net::PeerStatus> member);
  void decide(const Shared& formation, const Survey& survey);
  void take(const Shared& formation, const Found& step) { start(formation, step.start); }
  void take(const Shared& formation, const Replace& step);
  void take(const Shared& formation, const Join& step) { start(formation, step.start); }
  void take(const Shared& formation, const GiveWay& step);
  void take(const Shared& formation, const Wait& step);
  void take(const Shared& formation, const Formed& /*step*/) { end(formation, {}); }
  void take(const Shared& formation, const Error& why);
  void yield_to_twin(const std::string& address);
  void start(const Shared& formation, const net::StartPeer& peer);
  void say(const Formation& formation, LogLevel level, const std::string& text) const;

  const HostParts parts_;
  HostContext& host_ = parts_.host;
  node::Loop& loop_ = host_.loop();
  const Instant started_at_ = loop_.now();
  directories::Destroyed destroyed_;
  snapshots::TaskQueue saves_;  // writes the changes of `destroyed_` to disk
  std::map<std::string, Shared> formations_;
  std::map<std::string, net::PeerStatus> announced_;
  std::map<std::string, std::vector<node::Task>> held_;
  // The clients for the queries to other nodes. They exist only while some group is being formed. `client_` is replaced
  // periodically, and then lives on as `former_client_` until its requests have ended.
  std::unique_ptr<client::AsyncClient> client_;
  std::unique_ptr<client::AsyncClient> former_client_;
  Instant client_until_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
