// SPDX-License-Identifier: Apache-2.0
//
// See groups.h.
#include "zraft/http/groups.h"

#include <algorithm>
#include <utility>

#include "zraft/client/completion.h"
#include "zraft/http/api.h"

namespace zraft::http {
namespace {

// With this many groups open, opening another closes the least recently used idle one. If none is idle, none is closed.
constexpr std::size_t groups_max = 100;
constexpr Duration left_check_interval = Duration::milliseconds(500);

bool belongs_to(const kv::Answer& answer, const kv::Query& query) {
  if (std::holds_alternative<kv::Scan>(query)) return std::holds_alternative<kv::Page>(answer);
  if (std::holds_alternative<kv::Count>(query)) return std::holds_alternative<kv::Counted>(answer);
  return std::holds_alternative<kv::Found>(answer) || std::holds_alternative<kv::Absent>(answer);
}

}  // namespace

// --- one group ---

GroupRequests::GroupRequests(node::Loop& loop, node::Network& network, const client::Settings& settings, Random random)
    : loop_(loop),
      random_(random),
      client_(loop, network, settings, random_.fork(), client::AsyncClient::Place::inside_first_host),
      writes_(loop, client_, random_.fork()),
      watches_(loop, client_, random_.fork()),
      members_(settings.hosts, client::scope_of(settings)) {}

Duration GroupRequests::request_time() const {
  return std::max(Duration::seconds(10), client::request_time_for(client_.attempt_timeout()));
}

void GroupRequests::read(const net::Requesters& requesters, const kv::Query& query, net::ReadChoice choice,
                         Then<Result<kv::Answer>> then) {
  client_.query(
      kv::encode(query), choice, deadline(),
      [query, then = std::move(then)](client::Outcome outcome) mutable {
        const Result<Bytes> data = client::result_of(std::move(outcome));
        if (!data) return then(fail(data));
        auto answer = kv::decode_answer(*data);
        const bool is_good = answer && belongs_to(*answer, query);
        then(is_good ? std::move(answer) : std::unexpected(kv::not_a_store()));
      },
      requesters);
}

void GroupRequests::check_store(Then<Result<>> then) {
  if (is_store_) return then({});
  read({}, kv::Get{}, {}, [this, then = std::move(then)](const Result<kv::Answer>& answer) mutable {
    is_store_ = answer.has_value();
    then(answer ? Result<>() : fail(answer));
  });
}

// Calls `cancel` soon after the client of `caller` has disconnected. The delay is intended. A client that has closed
// only its sending side also looks disconnected, and the delay gives its request time to finish.
void GroupRequests::cancel_when_left(std::weak_ptr<Call> caller, std::function<void()> cancel) {
  if (caller.expired()) return;
  loop_.wake_at(loop_.now() + left_check_interval,
                [this, life = lifetime_.watch(), caller = std::move(caller), cancel = std::move(cancel)]() mutable {
                  const CallPtr call = caller.lock();
                  if (life.is_over() || call == nullptr) return;
                  call->is_left() ? cancel() : cancel_when_left(std::move(caller), std::move(cancel));
                });
}

void GroupRequests::commit(const net::Requesters& requesters, const kv::Transaction& transaction,
                           Then<Result<client::Committed>> then, const CallPtr& caller) {
  check_store([this, requesters, caller, begun = loop_.now(), command = kv::encode(kv::Command(transaction)),
               then = std::move(then)](Result<> store) mutable {
    if (!store) return then(fail(store));
    if (caller != nullptr && caller->is_left() && loop_.now() - begun >= left_check_interval) {
      return then(fail(Code::cancelled, "the client has closed its connection; nothing was changed"));
    }
    const std::uint64_t write = writes_.write(std::move(command), deadline(),
                                              [then = std::move(then)](client::Outcome outcome) mutable {
                                                then(client::committed_of(client::result_of(std::move(outcome))));
                                              },
                                              {.requesters = requesters});
    cancel_when_left(caller, [this, write] { writes_.cancel(write); });
  });
}

void GroupRequests::repeat(const net::Requesters& requesters, net::RequestBody request, Then<client::Repeated> then,
                           Then<net::RequestBody&> refresh, const CallPtr& caller) {
  const client::RequestNumber number = client_.repeat({.body = std::move(request),
                                                       .deadline = deadline(),
                                                       .refresh = std::move(refresh),
                                                       .done = std::move(then),
                                                       .requesters = requesters});
  cancel_when_left(caller, [this, number] { client_.cancel(number); });
}

void GroupRequests::status(Duration timeout, Then<std::vector<client::MemberStatus>> then) {
  members_.gather(loop_, client_, loop_.now() + timeout,
                  [then = std::move(then)](client::ClusterStatus found) mutable { then(std::move(found.members)); });
}

// --- all groups ---

Groups::Groups(node::Loop& loop, node::Network& network, client::Settings node, Random random, roles::Guard& guard)
    : loop_(loop), network_(network), node_(std::move(node)), random_(random), guard_(guard) {}

GroupRequests& Groups::group(const std::string& name) {
  auto found = groups_.find(name);
  if (found == groups_.end()) {
    if (groups_.size() >= groups_max) {
      const auto rank = [](const auto& open) { return std::pair(!open.second.group->is_idle(), open.second.used); };
      const auto oldest = std::ranges::min_element(groups_, {}, rank);
      if (oldest->second.group->is_idle()) groups_.erase(oldest);
    }
    client::Settings settings = node_;
    settings.group = name;
    found =
        groups_.emplace(name, Open{std::make_unique<GroupRequests>(loop_, network_, settings, random_.fork())}).first;
  }
  found->second.used = ++uses_;
  return *found->second.group;
}

void Groups::open(const CallPtr& call, const std::string& name, net::RequestBody wanted, Then then) {
  if (call->request().has_param("group") && name.empty()) return call->refuse(client::check_group_name(name).error());
  if (!call->requesters().empty()) {
    const auto& client = call->requesters().front();
    if (const Result<> may = guard_.refuse_early(call->requesters(), wanted, loop_.now()); !may)
      return call->refuse(may.error());
    if (roles::Audited audited = guard_.audited(*client, wanted)) call->audit(std::move(audited));
    roles::limit_to_own_sessions(client->certificate, wanted);
  }
  GroupRequests& found = group(name);
  call->keep(found.presence());
  then(found, wanted);
}

void Groups::open_to_write(const CallPtr& call, const kv::Command& wanted, Then then) {
  const std::string group = group_in(call->request());
  open(call, group, net::Propose{.group = group, .data = kv::encode(wanted)}, std::move(then));
}

void Groups::follow_roles(const CallPtr& call, net::RequestBody wanted, std::function<void(Call&, const Error&)> end) {
  if (call->requesters().empty()) return;
  call->keep(role_subscribers_.add(
      [this, weak = std::weak_ptr(call), wanted = std::move(wanted), end = std::move(end)](const auto& has_lost) {
        const CallPtr here = weak.lock();
        if (here == nullptr || !has_lost(here->requesters().front()->certificate)) return;
        if (const Result<> may = guard_.refuse_early(here->requesters(), wanted, loop_.now()); !may)
          end(*here, may.error());
      }));
}

void Groups::read(const CallPtr& call, const kv::Query& query, net::ReadChoice choice,
                  GroupRequests::Then<const kv::Answer&> then) {
  const std::string group = group_in(call->request());
  open(call, group, net::Query{.group = group, .data = kv::encode(query)},
       [call, query, choice, then = std::move(then)](GroupRequests& found, net::RequestBody&) mutable {
         found.read(call->requesters(), query, choice,
                    [call, then = std::move(then)](const Result<kv::Answer>& answer) mutable {
                      if (!answer) return call->refuse(answer.error());
                      then(*answer);
                    });
       });
}

}  // namespace zraft::http
