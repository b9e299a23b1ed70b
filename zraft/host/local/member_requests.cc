// SPDX-License-Identifier: Apache-2.0
//
// See member_requests.h.
#include "zraft/host/local/member_requests.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "zraft/admin/async_admin.h"
#include "zraft/host/host.h"
#include "zraft/monitoring/host_metrics.h"

namespace zraft::host {
namespace {

constexpr Duration barrier_attempt_max = Duration::seconds(3600);
constexpr Duration barrier_pause_min = Duration::milliseconds(2);
constexpr Duration barrier_pause_max = Duration::milliseconds(64);

bool may_pass_barrier(Code code) {
  return code == Code::not_leader || code == Code::leader_changed || code == Code::loading || code == Code::busy ||
         code == Code::timeout;
}

Result<> without_body(net::Reply reply) {
  return reply.error.code == Code::ok ? Result<>() : std::unexpected(std::move(reply.error));
}

void learn_peer(const std::string& peer, client::AsyncClient& client) {
  if (const auto parsed = net::parse_peer(peer)) client.learn_host(parsed->address);
}

}  // namespace

std::unique_ptr<client::AsyncClient> client_of_handle(node::Loop& loop, node::Network& network,
                                                      std::shared_ptr<LocalRoute> route, const std::string& group,
                                                      Random random) {
  const LocalPort::Facts& node = route->port().facts();
  client::Settings settings{.hosts = {node.address},
                            .group = group,
                            .attempt_timeout = client::step_timeout_for(node.election_timeout),
                            .origin = net::Origin::node,
                            .local_node = std::move(route)};
  return std::make_unique<client::AsyncClient>(loop, network, std::move(settings), random,
                                               client::AsyncClient::Place::inside_first_host);
}

void tell_hosts(const GroupView& view, client::AsyncClient& client) {
  if (view.state != GroupView::State::failed) return;
  for (const GroupView::Member& member : view.members) {
    if (member.peer != view.self) learn_peer(member.peer, client);
  }
}

MemberRequests::MemberRequests(MemberHub& hub, const std::string& group)
    : loop_(hub.loop()),
      route_(std::make_shared<LocalRoute>(hub.port().shared_from_this(), hub.loop())),
      random_(hub.fork_random()),
      client_(client_of_handle(hub.loop(), hub.network(), route_, group, random_.fork())) {}

template <class T>
MemberRequests::Done<T> MemberRequests::tracked(Done<T> done) {
  const auto shared = std::make_shared<Done<T>>(std::move(done));
  open_.emplace_hint(open_.end(), ++last_number_,
                     [shared](const Error& why) { std::exchange(*shared, nullptr)(std::unexpected(why)); });
  return [this, number = last_number_, shared](Result<T> result) {
    if (open_.erase(number) != 0) std::exchange(*shared, nullptr)(std::move(result));
  };
}

void MemberRequests::end(const std::string& why) {
  while (!open_.empty()) open_.extract(open_.begin()).mapped()({Code::stopped, why});
}

// Fails the pending calls of ensure_group() if the member has failed with bad_request, unsupported or stopped. These
// codes mean that the state machine cannot run. Other failures come from the disk, and the node repairs them.
void MemberRequests::on_view(const GroupView& view) {
  tell_hosts(view, *client_);
  can_run_ = {};
  const Code code = view.state == GroupView::State::failed ? view.failure.code : Code::ok;
  if (code != Code::bad_request && code != Code::unsupported && code != Code::stopped) return;
  can_run_ = fail(code, "the member of the group " + client_->group() + " cannot run: " + view.failure.text);
  for (const std::uint64_t number : std::exchange(ensuring_, {})) {
    if (const auto call = open_.extract(number)) call.mapped()(can_run_.error());
  }
}

// --- reads ---

void MemberRequests::query(Bytes query, Instant deadline, Done<Bytes> done) {
  client_->query(std::move(query), {}, deadline, [done = tracked(std::move(done))](client::Outcome outcome) mutable {
    if (outcome.error.code != Code::ok) return done(std::unexpected(std::move(outcome.error)));
    done(std::move(outcome.data));
  });
}

struct MemberRequests::Barrier {
  Instant deadline;
  Done<raft::Index> done;
  node::TimerId timer = {};
  std::string obstacle = {};  // the text of the last refusal, for the timeout error
};

void MemberRequests::read_barrier(Instant deadline, Done<raft::Index> done) {
  const auto barrier = std::make_shared<Barrier>(deadline, tracked(std::move(done)));
  barrier->timer = loop_.wake_at(deadline, [barrier] {
    barrier->done(fail(Code::timeout, "this member did not catch up with a leader in time" + barrier->obstacle));
  });
  try_barrier(barrier, barrier_pause_min);
}

void MemberRequests::try_barrier(const std::shared_ptr<Barrier>& barrier, Duration pause) {
  if (barrier->deadline <= loop_.now()) return;
  const auto on_reply = [this, barrier, pause](net::Reply reply) {
    if (!may_pass_barrier(reply.error.code)) {
      loop_.cancel(barrier->timer);
      if (reply.error.code != Code::ok) return barrier->done(std::unexpected(std::move(reply.error)));
      return barrier->done(std::get<net::Data>(reply.body).index);
    }
    if (reply.error.code == Code::not_leader) {
      reply.error.text = "no leader: a majority of the members must run and reach each other";
    }
    if (reply.error.code != Code::timeout) barrier->obstacle = "; " + reply.error.text;
    loop_.wake_at(loop_.now() + pause,
                  [this, barrier, pause] { try_barrier(barrier, std::min(pause * 2, barrier_pause_max)); });
  };
  const std::size_t shard = route_->port().shard_of(client_->group());
  const Duration timeout = std::min(barrier->deadline - loop_.now(), barrier_attempt_max);
  auto read = [shard, timeout, group = client_->group()](Host& host, LocalRoute::Answer answer) {
    host.shard(shard).read_barrier(group, timeout, std::move(answer));
  };
  route_->call(shard, std::move(read), on_reply);
}

void MemberRequests::status(Done<net::PeerStatus> done) {
  auto on_reply = [done = tracked(std::move(done))](net::Reply reply) mutable {
    if (reply.error.code != Code::ok) return done(std::unexpected(std::move(reply.error)));
    done(std::move(monitoring::best_first(std::move(std::get<net::Status>(reply.body).peers)).front()));
  };
  route_->serve({.body = net::GetStatus{client_->group()}}, {}, std::move(on_reply));
}

void MemberRequests::metrics(Done<std::string> done) {
  status([this, done = std::move(done)](Result<net::PeerStatus> member) mutable {
    if (!member) return done(fail(member));
    auto read = [member = std::move(*member)](Host& host, LocalRoute::Answer answer) {
      answer({.body = net::Data{monitoring::page_of({member}, host.load())}});
    };
    route_->call(0, std::move(read), [done = tracked(std::move(done))](net::Reply reply) mutable {
      if (reply.error.code != Code::ok) return done(std::unexpected(std::move(reply.error)));
      done(std::move(std::get<net::Data>(reply.body).data));
    });
  });
}

// --- administration ---

// Raises the group's version, and then runs a read barrier. The member publishes its GroupView before it answers the
// barrier, so that view shows the new version when `done` is called.
void MemberRequests::upgrade(Instant deadline, Done<void> done) {
  Done<void> then = tracked<void>([this, deadline, done = std::move(done)](const Result<>& raised) mutable {
    if (!raised) return done(raised);
    read_barrier(deadline, [done = std::move(done)](const Result<raft::Index>& passed) mutable {
      done(passed ? Result<>() : fail(passed));
    });
  });
  client_->repeat({.body = net::UpgradeGroup{client_->group()},
                   .deadline = deadline,
                   .done = [then = std::move(then)](client::Repeated ended) mutable {
                     then(without_body(std::move(ended.reply)));
                   }});
}

Result<> MemberRequests::take_name(std::string& name) const {
  if (name.empty()) name = client_->group();
  if (name == client_->group()) return {};
  return fail(Code::bad_request, "this is a handle for the group " + client_->group() + ", and not for " + name +
                                     "; leave the name out, or use another handle");
}

void MemberRequests::ensure_group(client::NewGroup group, Instant deadline, Done<void> done) {
  if (const Result<> named = take_name(group.name); !named) return done(named);
  if (!can_run_) return done(can_run_);
  Done<void> then = tracked(std::move(done));
  std::erase_if(ensuring_, [this](std::uint64_t number) { return !open_.contains(number); });
  ensuring_.push_back(last_number_);
  client::ensure_group(loop_, *client_, std::move(group), deadline, random_.fork(), std::move(then),
                       route_->hello().name);
}

void MemberRequests::change_members(client::MemberChange change, Instant deadline, Done<void> done) {
  if (const Result<> named = take_name(change.group); !named) return done(named);
  for (const std::string& peer : change.present) learn_peer(peer, *client_);
  client::change_members(loop_, *client_, std::move(change), deadline, random_.fork(), nullptr,
                         tracked(std::move(done)));
}

void MemberRequests::transfer_leadership(std::string peer, Instant deadline, Done<std::string> done) {
  client::transfer_leadership(loop_, *client_, client_->group(), std::move(peer), deadline, tracked(std::move(done)));
}

// Destroys this node's member. The request is served locally. Over the network it could reach another node, which may
// by now have a member with the same name and address.
void MemberRequests::destroy_member(bool is_forced, Instant deadline, Done<void> done) {
  status([this, is_forced, deadline, done = std::move(done)](const Result<net::PeerStatus>& member) mutable {
    if (!member) return done(fail(member));
    const auto timeout_ms = std::clamp<std::int64_t>((deadline - loop_.now()).to_milliseconds(), 1, UINT32_MAX);
    const auto told = std::make_shared<Done<void>>(tracked(std::move(done)));
    const node::TimerId timer = loop_.wake_at(
        deadline, [told] { (*told)(fail(Code::timeout, "the member was not destroyed in time; it may still be")); });
    const net::DestroyPeer body{.group = client_->group(),
                                .group_id = member->group_id,
                                .self = member->self,
                                .is_remembered = false,
                                .is_checked = !is_forced};
    route_->serve({.timeout_ms = static_cast<std::uint32_t>(timeout_ms), .body = body}, {},
                  [this, told, timer](net::Reply reply) {
                    loop_.cancel(timer);
                    (*told)(without_body(std::move(reply)));
                  });
  });
}

void MemberRequests::take_snapshot(Instant deadline, Done<void> done) {
  client_->ask(client_->own_host(), net::SaveSnapshot{client_->group()}, deadline,
               [done = tracked(std::move(done))](net::Reply reply) mutable { done(without_body(std::move(reply))); });
}

}  // namespace zraft::host
