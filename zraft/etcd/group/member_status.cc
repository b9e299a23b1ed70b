// SPDX-License-Identifier: Apache-2.0
//
// See member_status.h.
#include "zraft/etcd/group/member_status.h"

#include <variant>

#include "zraft/etcd/group/notes.h"
#include "zraft/raft/quorum.h"

namespace zraft::etcd {
namespace {

constexpr Duration check_pause = Duration::seconds(1);
constexpr Duration check_pause_while_lagging = Duration::milliseconds(200);
// The timeout of a net::AwaitStatus request. If nothing changes, the host answers after half of this time.
constexpr Duration time_for_report = Duration::seconds(120);
constexpr std::int64_t silent_requests_max = 3;
constexpr std::int64_t timeouts_of_election = 3;

}  // namespace

MemberStatus::MemberStatus(node::Loop& loop, client::AsyncClient& client, const GroupOptions& options, Owner owner)
    : loop_(loop), client_(client), options_(options), owner_(std::move(owner)), checked_(loop.now()) {
  check_at(loop_.now());
}

std::string MemberStatus::leader_problem() const {
  const bool is_silent = silent_since_ && loop_.now() - *silent_since_ > options_.step_timeout() * silent_requests_max;
  if (member_.membership.members.empty() || is_silent) {
    return "no member of the group " + options_.name + " answers";
  }
  return member_.leader.empty() ? "the group " + options_.name + " has no leader" : "";
}

std::string MemberStatus::problem() const {
  if (std::string why = leader_problem(); !why.empty()) return why;
  return has_member() && !is_current_ ? "this member of the group " + options_.name + " is catching up" : "";
}

bool MemberStatus::is_cut_off() const {
  if (!has_member() || !leaderless_since_) return false;
  const auto is_reached = [this](raft::NodeId id) {
    return id == member_.self || std::ranges::count(member_.contacts, id, &net::Contact::id) != 0;
  };
  return loop_.now() - *leaderless_since_ >= options_.step_timeout() * timeouts_of_election ||
         !raft::is_quorum(member_.membership, is_reached);
}

void MemberStatus::listen(node::Lifetime::Watch life, std::function<void()> listener) {
  listeners_.emplace_back(std::move(life), std::move(listener));
}

void MemberStatus::tell_listeners() {
  std::erase_if(listeners_, [](const auto& one) { return one.first.is_over(); });
  for (const auto& [life, listener] : listeners_) listener();
}

// --- reading the status ---

void MemberStatus::learn(MoveOnlyFunction<void()> then) {
  const Instant asked = loop_.now();
  client_.ask(options_.own_address, net::GetStatus{options_.name}, asked + options_.step_timeout(),
              [this, asked, then = std::move(then)](const net::Reply& reply) mutable {
                const auto* own = std::get_if<net::Status>(&reply.body);
                absence_ = own == nullptr || own->peers.empty() ? "" : own->peers.front().problem;
                node_problem_ = own == nullptr ? "" : own->node.problem;
                if (take(reply)) absence_.reset();
                const std::string node = has_member() ? std::string() : another_node();
                if (node.empty()) {
                  end_learning(asked, has_member());
                  return then();
                }
                client_.ask(node, net::GetStatus{options_.name}, asked + options_.step_timeout(),
                            [this, asked, then = std::move(then)](const net::Reply& other) mutable {
                              const bool has_answer = take(other);
                              others_failed_ = has_answer ? 0 : others_failed_ + 1;
                              end_learning(asked, has_answer);
                              then();
                            });
              });
}

bool MemberStatus::take(const net::Reply& reply) {
  const auto* status = std::get_if<net::Status>(&reply.body);
  if (status == nullptr || status->peers.empty()) return false;
  // Ignores a removed member, which knows no other members, and a stopped member, which knows no leader.
  const net::PeerStatus& there = status->peers.front();
  if (there.membership.members.empty() || there.is(net::MemberRole::stopped)) return false;
  if (member_.group_id.value != 0 && member_.group_id != there.group_id) {
    ++generation_;
    committed_ = {};
    client_.forget_term();
    owner_.on_replaced();
    suspect();
  }
  member_ = there;
  leaderless_since_ = there.leader.empty() ? std::optional(leaderless_since_.value_or(loop_.now())) : std::nullopt;
  cluster_id_ = cluster_note_of(there).id;
  member_id_ = public_id_of(there.membership, there.self);
  // `reply.leader` is set only if the leader must be reached at another address than the membership lists. `client_`
  // must then not learn from `status`, which has the outdated address.
  if (reply.leader.empty()) client_.learn(*status);
  return true;
}

// Returns the node to ask for the group's status: the leader's node, if it is known. After a failed request, or without
// a known leader, returns the other known nodes in turn. Returns an empty string if no other node is known.
std::string MemberStatus::another_node() {
  if (others_failed_ == 0 && !client_.leader().empty()) return client_.leader();
  const std::vector<std::string>& nodes = client_.hosts();  // the first host is this node
  return nodes.size() == 1 ? std::string() : nodes[1 + others_failed_ % (nodes.size() - 1)];
}

void MemberStatus::end_learning(Instant asked, bool has_answer) {
  silent_since_ = has_answer ? std::nullopt : std::optional(silent_since_.value_or(asked));
  if (checked_ && (!follows() || member_.leader.empty())) suspect();
  tell_listeners();
}

// --- checks ---

// Schedules a check of the member's status, even if one is running: the running check may have missed the new problem.
void MemberStatus::suspect() { check_at(checked_.value_or(loop_.now()) + check_pause); }

void MemberStatus::check_at(Instant due) {
  if (due >= due_) return;
  due_ = due;
  arm();
}

void MemberStatus::arm() {
  loop_.cancel(std::exchange(timer_, {}));
  if (checked_ && due_ != Instant::never()) timer_ = loop_.wake_at(due_, [this] { check(); });
}

void MemberStatus::check() {
  checked_.reset();
  due_ = Instant::never();
  learn([this, began = loop_.now()] {
    if (loop_.now() - sampled_ >= check_pause) {
      is_stalled_ = member_.applied < std::exchange(committed_, member_.commit);
      sampled_ = loop_.now();
    }
    is_stalled_ = is_stalled_ && member_.applied < committed_;
    owner_.probe([this, began](bool is_current) {
      is_current_ = is_current;
      const bool is_lagging = has_member() && !is_current_ && !member_.leader.empty();
      if (!follows() || member_.leader.empty()) {
        check_at(loop_.now() + (is_lagging ? check_pause_while_lagging : check_pause));
      }
      checked_ = began;
      arm();
      await_report();
      tell_listeners();
    });
  });
}

// Asks the host to reply when the member's status changes, and then checks the member. Each reply has a number,
// `stamp_`, that changes with the status. The next request passes that number back, and is answered as soon as the
// host's number differs. So a change between two requests is not missed.
void MemberStatus::await_report() {
  const std::optional<raft::Index> seen = std::exchange(stamp_, std::nullopt);
  if (!seen) return;
  client_.ask(options_.own_address, net::AwaitStatus{options_.name, *seen}, loop_.now() + time_for_report,
              [this, seen](const net::Reply& reply) {
                const auto* report = std::get_if<net::Data>(&reply.body);
                stamp_ = report == nullptr ? seen : report->index;
                stamp_ == seen ? suspect() : check_at(loop_.now());
              });
}

}  // namespace zraft::etcd
