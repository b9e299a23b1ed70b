// SPDX-License-Identifier: Apache-2.0
//
// The groups that this node wants, and in which it has no member with a leader yet. For each of them, it asks the other
// nodes again and again, and performs the step that forming.h gives. A formation ends when the member knows a leader,
// so a group that runs costs nothing here. Until the next start, only an operator can take that member away, and the
// disk remembers that. All methods run on the loop of the host.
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

// Asks these nodes for their members of a group. The `peer` of a member with a leader has the address at which it has
// answered, because a copy still names that of its original. `silent`: the nodes that did not answer in time, or belong
// to another cluster than `cluster`. With the hello of the `asker`, its own answers only count for Survey::own_at.
using TakeSurvey = std::function<void(Survey survey, std::set<std::string> silent)>;
void survey_nodes(node::Loop& loop, client::AsyncClient& client, const net::GetStatus& question,
                  const std::set<std::string>& addresses, const TakeSurvey& then, const std::string& cluster = {},
                  std::optional<Duration> patience = {}, const net::Hello& asker = {});

class Formations {
 public:
  static constexpr std::size_t count_max = 100'000;

  // Lets the owner of a wish do its part of a step first. It answers on the loop of the host. After an error, the step
  // is not performed. An owner whose wish brings data starts the founder itself.
  using Prepare = std::function<void(const Step& step, MoveOnlyFunction<void(Result<>)> go_on)>;

  Formations(const HostParts& parts, directories::Destroyed destroyed);

  // Pursues the wish until its member has a leader, or the step is an Error. Does nothing if the group is being formed.
  void want(DesiredGroup desired, Prepare prepare);
  // Reports this node as a candidate already, before want().
  void announce(const DesiredGroup& desired);
  void on(const net::EnsureGroup& body, Answer answer);
  // Remembers or forgets the member, and then calls `go_on`.
  void on(const net::DestroyPeer& body, MoveOnlyFunction<void(Result<>)> go_on);

  // While a DestroyPeer is being checked and remembered, later requests that create or remove a member of its group
  // wait.
  void hold(const std::string& group) { held_.try_emplace(group); }
  [[nodiscard]] bool is_held(const std::string& group) const { return held_.contains(group); }
  void after_release(const std::string& group, node::Task request) { held_.at(group).push_back(std::move(request)); }
  void release(const std::string& group);

  [[nodiscard]] std::optional<directories::PeerKey> destroyed(const std::string& group) const {
    return destroyed_.find(group);
  }
  // Adds what this node knows of `group` without having a member, to its answer to a GetStatus. Empty: all groups.
  void add_status(const std::string& group, net::Reply& reply) const;
  // What this node reports of each group while it has no member of it.
  [[nodiscard]] const std::map<std::string, net::PeerStatus>& announced() const { return announced_; }

 private:
  struct Formation {
    DesiredGroup desired;
    Prepare prepare = nullptr;
    std::optional<Instant> until = {};  // nothing: the wish is this node's own, and lasts
    bool may_begin_again = false;
    raft::NodeId own_id = {};            // see Survey
    std::set<std::string> asked = {};    // addresses, in this round
    std::vector<Answer> answers = {};    // for the next step
    std::set<std::string> learnt = {};   // addresses of members, from the answers of others
    std::set<std::string> used_at = {};  // see note_groups_in_use()
    std::string step = {};               // the last one, in words
    Instant step_since = {};
    std::optional<Instant> told_at = {};
  };
  using Shared = std::shared_ptr<Formation>;

  [[nodiscard]] client::AsyncClient& current_client();
  Shared begin(DesiredGroup desired);
  void end(const Shared& formation, const Error& how);
  void look(const Shared& formation);
  void look_later(const Shared& formation, const Error& news);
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
  snapshots::TaskQueue saves_;  // of destroyed_
  std::map<std::string, Shared> formations_;
  std::map<std::string, net::PeerStatus> announced_;
  std::map<std::string, std::vector<node::Task>> held_;
  // While there are formations. The former client ends its requests.
  std::unique_ptr<client::AsyncClient> client_;
  std::unique_ptr<client::AsyncClient> former_client_;
  Instant client_until_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
