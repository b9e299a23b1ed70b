// SPDX-License-Identifier: Apache-2.0
//
// A request: choose a host --> connect --> send --> receive the answer, or retry after a failure.
#include "zraft/client/async_client.h"

#include <algorithm>
#include <utility>

#include "zraft/base/fields.h"
#include "zraft/base/versions.h"
#include "zraft/client/connection.h"
#include "zraft/client/local_node.h"

namespace zraft::client {
namespace {

constexpr Duration sweep_interval = Duration::milliseconds(10);
constexpr std::size_t hints_in_a_row = 8;    // then the client tries another host: two hosts may name each other
constexpr std::size_t refusals_at_once = 3;  // redirects that are followed without a pause
constexpr const char* unchanged = "; nothing was changed";

std::uint32_t staleness_ms(const net::ReadChoice& choice) {
  if (choice.consistency != net::Consistency::bounded) return 0;
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(choice.staleness_max.to_milliseconds(), 0, UINT32_MAX));
}

MoveOnlyFunction<void(Repeated)> with_outcome(Done done) {
  return [done = std::move(done)](Repeated&& ended) mutable {
    auto* data = std::get_if<net::Data>(&ended.reply.body);
    done({.error = std::move(ended.reply.error),
          .data = data == nullptr ? Bytes{} : std::move(data->data),
          .index = data == nullptr ? 0 : data->index.value});
  };
}

}  // namespace

std::uint32_t milliseconds_until(Instant deadline, Instant now) {
  const Duration left = deadline - now + Duration::nanoseconds(999'999);  // rounded up
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(left.to_milliseconds(), 1, UINT32_MAX));
}

// A node may have said already that nothing was changed.
Error error_after(std::size_t refusals, const std::string& last) {
  const std::string rest = last + (last.ends_with(unchanged) ? "" : unchanged);
  if (refusals > 0) return {Code::timeout, "it did not succeed in time; the last answer was: " + rest};
  return {Code::all_failed, "no node could be reached in time; the last failure was: " + rest};
}

AsyncClient::AsyncClient(node::Loop& loop, node::Network& network, Settings settings, Random random, Place place)
    : loop_(loop),
      network_(network),
      settings_(std::move(settings)),
      random_(random),
      hosts_(settings_.hosts, static_cast<std::size_t>(random_.next()), settings_.learns_hosts),
      own_host_(place == Place::outside ? "" : settings_.hosts.front()) {}

AsyncClient::~AsyncClient() { loop_.cancel(sweep_timer_); }

// --- requests ---

RequestNumber AsyncClient::propose(Bytes command, Instant deadline, Done done) {
  Request& request = begin(net::Propose{settings_.group, std::move(command)}, deadline, {});
  request.is_write = true;
  request.done = with_outcome(std::move(done));
  return {last_id_};
}

RequestNumber AsyncClient::query(Bytes query, net::ReadChoice choice, Instant deadline, Done done,
                                 net::Requesters requesters) {
  Request& request = begin(net::Query{.group = settings_.group,
                                      .consistency = choice.consistency,
                                      .data = std::move(query),
                                      .staleness_max_ms = staleness_ms(choice),
                                      .after = {choice.index}},
                           deadline, std::move(requesters));
  request.is_local = choice.consistency == net::Consistency::stale ||
                     choice.consistency == net::Consistency::bounded || choice.consistency == net::Consistency::after;
  request.is_for_leader = !request.is_local;
  request.done = with_outcome(std::move(done));
  return {last_id_};
}

void AsyncClient::ask(const std::string& address, net::RequestBody body, Instant deadline,
                      MoveOnlyFunction<void(net::Reply)> done, net::Requesters requesters) {
  begin_pinned(address, std::move(body), deadline, std::move(done), std::move(requesters)).is_for_leader = false;
}

void AsyncClient::ask_for_leader(const std::string& address, net::RequestBody body, Instant deadline,
                                 MoveOnlyFunction<void(net::Reply)> done, net::Requesters requesters) {
  begin_pinned(address, std::move(body), deadline, std::move(done), std::move(requesters));
}

AsyncClient::Request& AsyncClient::begin_pinned(const std::string& address, net::RequestBody body, Instant deadline,
                                                MoveOnlyFunction<void(net::Reply)> done, net::Requesters&& requesters) {
  Request& request = begin(std::move(body), deadline, std::move(requesters));
  request.done = [done = std::move(done)](Repeated&& ended) mutable { done(std::move(ended.reply)); };
  request.is_pinned = true;
  request.host = address;
  return request;
}

RequestNumber AsyncClient::repeat(Repeat&& repeat) {
  Request& request = begin(std::move(repeat.body), repeat.deadline, std::move(repeat.requesters));
  request.attempt_timeout = repeat.attempt_timeout;
  request.refresh = std::move(repeat.refresh);
  request.done = std::move(repeat.done);
  request.is_repeatable = true;
  request.is_for_leader = !std::holds_alternative<net::Watch>(request.body);  // no member forwards a watch
  return request.is_for_leader ? RequestNumber{last_id_} : RequestNumber{};
}

RequestNumber AsyncClient::send_once(net::RequestBody&& body, Instant deadline, Failures failures,
                                     std::function<void(Repeated)> on_reply, net::Requesters requesters) {
  Request& request = begin(std::move(body), deadline, std::move(requesters));
  request.on_attempt = std::move(on_reply);
  request.failures = std::move(failures);
  request.is_repeatable = true;
  return {last_id_};
}

Repeated AsyncClient::take_local_reply(net::Reply&& reply, const Failures* failures) {
  note_term(reply);
  connection(own_host_).note_answer();
  Repeated answer{.reply = std::move(reply), .sent = {}, .host = {}};
  if (answer.reply.error.code == Code::ok) {
    learn_members(own_host_);
    return answer;
  }
  if (failures != nullptr) answer.failures = *failures;
  answer.pause = judge_refusal(own_host_, answer.reply, answer.failures);
  answer.is_outcome_unknown = answer.reply.error.code == Code::timeout_unknown_outcome;
  answer.failures.last = answer.reply.error;
  if (answer.is_outcome_unknown) answer.failures.silent = own_host_;
  return answer;
}

AsyncClient::Request& AsyncClient::begin(net::RequestBody&& body, Instant deadline, net::Requesters&& requesters) {
  Request& request = requests_.try_emplace(requests_.end(), ++last_id_, std::move(body), deadline)->second;
  request.requesters = std::move(requesters);
  request.is_too_many = requests_.size() > settings_.requests_max;
  arm_sweep();
  new_.push_back(last_id_);
  if (new_.size() > 1) return request;
  loop_.post([this, life = lifetime_.watch()] {
    if (!life.is_over()) attempt_new();
  });
  return request;
}

// The callback of a request that ends here may destroy this client.
void AsyncClient::attempt_new() {
  const auto life = lifetime_.watch();
  for (const std::uint64_t id : std::exchange(new_, {})) {
    if (!life.is_over()) attempt(id);
  }
}

void AsyncClient::cancel(RequestNumber number) {
  auto taken = requests_.extract(number.value);
  if (taken.empty()) return;
  Request& request = taken.mapped();
  Error error{Code::cancelled, "it was cancelled; nothing was changed"};
  if (may_be_done(request)) {
    request.is_outcome_unknown = true;
    error = {Code::timeout_unknown_outcome, "cancelled before " + request.host + " answered: it may have been applied"};
  }
  loop_.post([request = std::move(request), error = std::move(error), life = lifetime_.watch()]() mutable {
    if (!life.is_over()) tell(request, {.id = {}, .error = std::move(error), .leader = {}, .body = {}});
  });
}

bool AsyncClient::may_be_done(RequestNumber request) const {
  const auto found = requests_.find(request.value);
  return found == requests_.end() || may_be_done(found->second);
}

Failures AsyncClient::failures_of(RequestNumber request) const {
  const auto found = requests_.find(request.value);
  if (found == requests_.end()) return {.silent = own_host_};
  Failures failures = found->second.failures;
  if (found->second.is_out) failures.silent = found->second.host;
  return failures;
}

// --- the choice of a host ---

AsyncClient::Connection& AsyncClient::connection(const std::string& host) {
  std::unique_ptr<Connection>& made = connections_[host];
  if (made == nullptr) made = std::make_unique<Connection>(*this, host);
  return *made;
}

bool AsyncClient::is_usable(const std::string& host) { return connection(host).is_usable(loop_.now()); }

// Returns the home, or the leader if it is known, otherwise the hosts in turn. Null: all have failed recently.
AsyncClient::Connection* AsyncClient::choose(const Request& request) {
  if (request.is_pinned) return request.host.empty() ? nullptr : &connection(request.host);
  const Instant now = loop_.now();
  if (has_local_member() && (request.is_for_leader || request.is_local)) {
    if (Connection& to = connection(own_host_); to.is_usable(now)) return &to;
  }
  if (!request.is_local && !leader().empty()) {
    if (Connection& to = connection(leader()); to.is_usable(now)) return &to;
  }
  for (std::size_t tried = 0; tried < hosts_.all().size(); ++tried) {
    if (Connection& to = connection(hosts_.next()); to.is_usable(now)) return &to;
  }
  return nullptr;
}

// --- attempts ---

void AsyncClient::attempt(std::uint64_t id) {
  const auto found = requests_.find(id);
  if (found == requests_.end()) return;
  Request& request = found->second;
  if (request.is_too_many) return end(id, Code::busy, "this client has too many requests in flight (requests_max)");
  Connection* const to = choose(request);
  if (to == nullptr) return try_again(id, request.failures.last, settings_.pause_min);
  assign(request.host, to->host());
  request.is_direct = is_direct(request);
  if (request.is_direct) return send_directly(id, request);
  if (to->is_up()) return send(id, *to);
  to->set_waiting(id);
  to->open();
}

void AsyncClient::send(std::uint64_t id, Connection& to) {
  Request& request = requests_.at(id);
  if (to.queued_bytes() > settings_.queue_bytes_max) {
    std::string why = to.host() + " reads requests too slowly (queue_bytes_max is reached): send less";
    if (request.is_repeatable)
      return try_again(id, {Code::busy, std::move(why)}, pause_after(request.failures.refusals));
    return end(id, Code::busy, std::move(why));
  }
  if (request.refresh) request.refresh(request.body);
  if (settings_.local_node != nullptr && !request.requesters.empty()) return send_if_allowed(id, request, to);
  net::Request sent = begin_attempt(id, request);
  // The body is lent, because it may be large.
  const Connection::Expects expects = Connection::expects_of(request);
  sent.body = std::move(request.body);
  to.send(sent, expects);
  request.body = std::move(sent.body);
}

// The verdict may change the body, and holds only for this attempt.
void AsyncClient::send_if_allowed(std::uint64_t id, Request& request, Connection& to) {
  net::RequestBody body = request.body;
  if (Result<> may = settings_.local_node->admit(request.requesters, body, to.newest()); !may) {
    if (may.error().code != Code::loading) return end(id, may.error().code, std::move(may.error().text));
    return try_again(id, std::move(may.error()), pause_after(++request.failures.refusals));
  }
  net::Request sent = begin_attempt(id, request);
  sent.body = std::move(body);
  to.send(sent, Connection::expects_of(request));
}

// Returns the request without its body.
net::Request AsyncClient::begin_attempt(std::uint64_t id, Request& request) {
  request.is_out = true;
  request.is_stuck = false;
  request.sent = loop_.now();
  if (!request.is_outcome_unknown) request.first_sent = request.sent;
  const bool is_to_own_host = request.is_for_leader && request.host == own_host_;
  request.is_at_local_member = is_to_own_host && has_local_member();
  return {.id = id, .timeout_ms = milliseconds_until(request.deadline, request.sent), .is_for_leader = is_to_own_host};
}

bool AsyncClient::is_direct(const Request& request) const {
  const bool is_of_watch =
      std::holds_alternative<net::Watch>(request.body) || std::holds_alternative<net::CancelWatch>(request.body);
  return settings_.local_node != nullptr && !is_of_watch && settings_.local_node->has_address(request.host);
}

void AsyncClient::send_directly(std::uint64_t id, Request& request) {
  if (request.refresh) request.refresh(request.body);
  net::Request sent = begin_attempt(id, request);
  sent.body = request.is_pinned ? std::move(request.body) : net::RequestBody(request.body);
  auto answer = [this, id, host = request.host, life = lifetime_.watch()](net::Reply&& reply) {
    reply.id = id;
    if (life.is_over()) return;
    connection(host).note_answer();
    on_reply(host, std::move(reply));
  };
  settings_.local_node->serve(std::move(sent), request.requesters, std::move(answer));
}

void AsyncClient::try_again(std::uint64_t id, Error why, Duration pause, node::Cause cause) {
  Request& request = requests_.at(id);
  request.is_out = false;
  request.failures.last = std::move(why);
  const node::Cause silence = request.failures.last.code == Code::timeout ? node::Cause::silence : node::Cause::none;
  if (request.is_pinned) return end(id, {.error = {Code::all_failed, request.failures.last.text}, .cause = silence});
  if (request.is_outcome_unknown) request.failures.silent = request.host;
  if (request.on_attempt) return tell(requests_.extract(id).mapped(), {.cause = cause}, pause);
  if (std::holds_alternative<net::Watch>(request.body)) {
    // The host may have set the watch already, and accepts each id only once.
    auto again = requests_.extract(id);
    id = again.key() = ++last_id_;
    requests_.insert(std::move(again));
  }
  waiting_.emplace(loop_.now() + pause, id);
  if (pause.ns == 0) {
    loop_.post([this, life = lifetime_.watch()] {
      if (!life.is_over()) wake_waiting();
    });
  }
}

// Short at first, because a handover of the leadership takes only a moment.
Duration AsyncClient::pause_after(std::size_t refusals) {
  const std::int64_t most = settings_.pause_min.ns * 2;
  const std::int64_t grown = std::min(most, most / 16 << std::min<std::size_t>(refusals, 4));
  return Duration::nanoseconds(random_.between(grown / 4, grown));
}

void AsyncClient::wake_waiting() {
  while (!waiting_.empty() && waiting_.begin()->first <= loop_.now()) {
    const std::uint64_t id = waiting_.begin()->second;
    waiting_.erase(waiting_.begin());
    attempt(id);
  }
}

void AsyncClient::end(std::uint64_t id, net::Reply&& reply) {
  const auto taken = requests_.extract(id);
  if (taken.empty()) return;
  tell(taken.mapped(), std::move(reply));
}

void AsyncClient::tell(Request& request, net::Reply&& reply, std::optional<Duration> pause) {
  Repeated ended{.reply = std::move(reply),
                 .is_outcome_unknown = request.is_outcome_unknown,
                 .sent = request.first_sent,
                 .host = std::move(request.host),
                 .pause = pause,
                 .failures = std::move(request.failures)};
  request.on_attempt ? request.on_attempt(std::move(ended)) : request.done(std::move(ended));
}

void AsyncClient::end(std::uint64_t id, Code code, std::string text) {
  end(id, net::Reply{.id = id, .error = {code, std::move(text)}, .leader = {}, .body = {}});
}

// --- answers ---

void AsyncClient::on_up(Connection& connection) {
  for (const std::uint64_t id : connection.take_waiting()) {
    if (requests_.contains(id)) send(id, connection);
  }
}

void AsyncClient::note_term(const net::Reply& reply) {
  if (const auto* data = std::get_if<net::Data>(&reply.body)) term_ = std::max(term_, data->term);
  if (const net::Results* results = reply.results()) term_ = std::max(term_, results->term);
}

void AsyncClient::on_reply(const std::string& host, net::Reply&& reply) {
  note_term(reply);
  if (reply.is_early()) return on_early_reply(host, std::move(reply));
  if (!reply.leader.empty() || std::holds_alternative<net::Status>(reply.body)) look_for_wrong_nodes(reply);
  const std::uint64_t id = reply.id;
  if (auto late = overdue_.empty() ? decltype(overdue_)::node_type() : overdue_.extract({host, id})) {
    if (reply.error.code == Code::ok) late.mapped()({.reply = std::move(reply), .sent = {}, .host = host});
    return;
  }
  const auto found = requests_.find(id);
  // A late success is valid, even if the request was sent to another host meanwhile.
  if (found != requests_.end() && !found->second.is_pinned && !found->second.is_write &&
      reply.error.code == Code::ok) {
    found->second.host = host;
    const bool is_of_any = found->second.is_local || std::holds_alternative<net::Status>(reply.body);
    is_of_any ? learn_members(host) : on_served(host);
    return end(id, std::move(reply));
  }
  // Too late, or from a host that this request no longer waits for.
  if (found == requests_.end() || found->second.host != host || !found->second.is_out) {
    if (std::holds_alternative<net::Watching>(reply.body)) cancel_watch(host, id);  // set too late
    return;
  }
  Request& request = found->second;
  if (request.is_pinned) return end(id, std::move(reply));
  if (reply.error.code != Code::ok) return on_refusal(id, request, std::move(reply));
  on_served(host);
  end(id, std::move(reply));
}

// The callback is copied, because it may end the request.
void AsyncClient::on_early_reply(const std::string& host, net::Reply&& reply) {
  const auto found = requests_.find(reply.id);
  if (found == requests_.end() || found->second.on_attempt == nullptr) return;
  if (found->second.host == host) found->second.vouched = loop_.now();
  const auto on_early = found->second.on_attempt;
  on_early({.reply = std::move(reply), .sent = found->second.first_sent, .host = host});
}

void AsyncClient::on_served(const std::string& leader) {
  if (leader != own_host_ || !has_local_member()) hosts_.set_leader(leader);
  learn_members(leader);
}

void AsyncClient::on_refusal(std::uint64_t id, Request& request, net::Reply&& reply) {
  const Code code = reply.error.code;
  const std::optional<Duration> pause = judge_refusal(request.host, reply, request.failures);
  const bool is_of_time = code == Code::timeout || code == Code::timeout_unknown_outcome;
  if (!pause || (is_of_time && request.is_write)) return end(id, std::move(reply));
  if (code == Code::timeout_unknown_outcome) request.is_outcome_unknown = request.is_repeatable;  // or a forwarded read
  try_again(id, std::move(reply.error), *pause, reply.cause);
}

// Learns from a refusal. Returns the pause before the next attempt, or nothing if the refusal is final. All codes that
// are retried mean that nothing was applied, except for timeout_unknown_outcome.
std::optional<Duration> AsyncClient::judge_refusal(const std::string& host, net::Reply& reply, Failures& failures) {
  if (std::holds_alternative<net::Data>(reply.body)) return std::nullopt;  // an error of the state machine
  ++failures.refusals;
  const bool is_first = failures.refusals <= refusals_at_once;
  const Code code = reply.error.code;
  const bool lacks_member = code == Code::not_found || code == Code::stopped || code == Code::loading;
  if (host == own_host_ && (lacks_member || reply.newest < versions::v12)) {
    away_until_ = loop_.now() + settings_.attempt_timeout;
  }
  switch (code) {
    case Code::not_leader: {
      if (failures.refusals % hints_in_a_row == 0) {
        hosts_.set_leader({});
      } else {
        hosts_.follow(host, reply.leader);
      }
      if (reply.leader.empty()) reply.error.text = "no leader: a majority of the members must run and reach each other";
      return !reply.leader.empty() && is_first ? Duration{} : pause_after(failures.refusals);
    }
    case Code::not_found:
      // This host has no member of the group. The group does not exist only if no host has one.
      hosts_.forget_leader(host);
      failures.without.insert(host);
      connection(host).suspect();
      // Its member was removed from the group, and names one that is still in it.
      if (hosts_.leader().empty() && !reply.leader.empty()) hosts_.follow(host, reply.leader);
      if (failures.without.size() >= hosts_.all().size()) return std::nullopt;
      return is_first ? Duration{} : pause_after(failures.refusals);
    case Code::stopped:
      hosts_.forget_leader(host);
      connection(host).avoid();
      return Duration{};
    case Code::timeout_unknown_outcome:
      if (!reply.leader.empty()) hosts_.follow(host, reply.leader);
      // The first retry needs no pause: the local node keeps it until there is a leader (host/leader_waits.h).
      return host == own_host_ && failures.refusals == 1 ? Duration{} : pause_after(failures.refusals);
    case Code::busy:
    case Code::loading:
    case Code::timeout: return pause_after(failures.refusals);
    default: return std::nullopt;
  }
}

// --- watches ---

void AsyncClient::on_event(const std::string& host, net::WatchEvent event) {
  if (event.what == net::WatchEvent::What::leader_changed) hosts_.forget_leader(host);
  if (event.what == net::WatchEvent::What::progress) {
    for (EventSink* sink : sinks_) sink->on_progress(host, event.index);
    return;
  }
  for (EventSink* sink : sinks_) {
    if (sink->on_event(host, event)) return;
  }
  if (!event.is_last) cancel_watch(host, event.watch);
}

void AsyncClient::cancel_watch(const std::string& host, std::uint64_t watch) {
  if (!connection(host).is_up() || !cancelled_.emplace(host, watch).second) return;
  ask(host, net::CancelWatch{watch}, loop_.now() + settings_.attempt_timeout,
      [this, host, watch](const net::Reply&) { cancelled_.erase({host, watch}); });
}

void AsyncClient::probe(const std::string& host) {
  if (!connection(host).is_up()) return;
  ask(host, net::CancelWatch{}, loop_.now() + settings_.attempt_timeout, [this, host](const net::Reply& reply) {
    if (reply.error.code == Code::timeout) connection(host).give_up();
  });
}

void AsyncClient::on_lost(Connection& connection, const Error& why) {
  const std::string host = connection.host();
  hosts_.forget_leader(host);
  overdue_.erase(overdue_.lower_bound({host, 0}), overdue_.upper_bound({host, UINT64_MAX}));
  const std::set<std::uint64_t> never_sent = connection.take_waiting();
  std::vector<std::uint64_t> lost;
  for (const auto& [id, request] : requests_) {
    if (request.host == host && request.is_out && !request.is_direct) lost.push_back(id);
  }
  for (const std::uint64_t id : never_sent) {
    if (requests_.contains(id)) try_again(id, why, Duration{});
  }
  for (const std::uint64_t id : lost) {
    const auto found = requests_.find(id);
    if (found == requests_.end()) continue;
    found->second.is_outcome_unknown = true;
    if (!found->second.is_write) {
      try_again(id, why, Duration{});
      continue;
    }
    end(id, Code::timeout_unknown_outcome,
        "the connection to " + host + " was lost before the answer: the write may have been applied; " + why.text);
  }
  for (EventSink* sink : std::vector<EventSink*>(sinks_)) {
    if (std::ranges::find(sinks_, sink) != sinks_.end()) sink->on_link_lost(host, why);
  }
}

// --- time ---

// True if an attempt may have changed something: it was sent, and its outcome is unknown.
bool AsyncClient::may_be_done(const Request& request) {
  if (request.is_repeatable) return request.is_out || request.is_outcome_unknown;
  return request.is_write && request.is_out;
}

// True if the client waits for the answer even if the host is silent, because the request cannot be repeated.
bool AsyncClient::waits_long(const Request& request) {
  return request.is_write || Connection::expects_of(request) == Connection::Expects::nothing;
}

void AsyncClient::arm_sweep() {
  if (sweep_timer_ == node::TimerId{} || is_sweep_late_) sweep_at(loop_.now() + sweep_interval, false);
}

// Requests that wait for a change at a host need no sweep before their deadline.
void AsyncClient::sweep_at(Instant due, bool is_late) {
  loop_.cancel(sweep_timer_);
  is_sweep_late_ = is_late;
  sweep_timer_ = loop_.wake_at(due, [this] {
    sweep_timer_ = {};
    sweep();
    if (requests_.empty() || sweep_timer_ != node::TimerId{}) return;
    Instant first = Instant::never();
    for (const auto& [id, request] : requests_) {
      const bool awaits_change = std::holds_alternative<net::AwaitStatus>(request.body) ||
                                 std::holds_alternative<net::QueryChanges>(request.body);
      if (!awaits_change || !request.is_out || connection(request.host).is_suspect()) return arm_sweep();
      first = std::min(first, request.deadline);
    }
    sweep_at(first, true);
  });
}

void AsyncClient::sweep() {
  const Instant now = loop_.now();
  std::set<std::string> silent;
  std::map<std::string, bool> suspects;  // true: a request waits for its answer
  Instant owes_since = Instant::never();
  for (const auto& [host, connection] : connections_) {
    connection->note_progress(now);
    if (connection->is_silent(now)) silent.insert(host);
    if (connection->is_suspect()) suspects[host] = false;
    owes_since = std::min(owes_since, connection->owes_since().value_or(Instant::never()));
  }
  std::set<std::string> idle = silent;  // silent hosts without a request that waits for them
  std::vector<std::uint64_t> over;
  std::vector<std::uint64_t> late;
  bool is_leader_wanted = false;
  for (const auto& [id, request] : requests_) {
    // This request may wait for minutes, so it must not keep a bad connection open.
    if (std::holds_alternative<net::AwaitStatus>(request.body) && now < request.deadline) continue;
    is_leader_wanted |= !request.is_pinned && !request.is_local;
    if (request.is_out && suspects.contains(request.host)) suspects[request.host] = true;
    if (request.deadline <= now) {
      over.push_back(id);
    } else if (request.is_out && waits_long(request)) {
      idle.erase(request.host);
    } else if (request.is_out && !request.is_pinned && (silent.contains(request.host) || is_late(request, now))) {
      late.push_back(id);
    }
  }
  for (const std::uint64_t id : over) {
    if (const auto found = requests_.find(id); found != requests_.end()) on_deadline(id, found->second);
  }
  for (const std::uint64_t id : late) {
    const auto found = requests_.find(id);
    if (found == requests_.end()) continue;
    hosts_.forget_leader(found->second.host);
    found->second.is_outcome_unknown = true;
    if (found->second.on_attempt) overdue_.try_emplace({found->second.host, id}, found->second.on_attempt);
    try_again(id, {Code::timeout, found->second.host + " does not answer"}, Duration{});
  }
  for (const auto& [host, connection] : connections_) {
    // Closes dead connections, because a new one may work.
    if (connection->is_ignored(now) || idle.contains(host)) connection->give_up();
  }
  for (const auto& [host, is_awaited] : suspects) connection(host).leave_if_suspect(is_awaited);
  const bool is_overdue = owes_since <= now - settings_.attempt_timeout / 8;
  if (is_overdue && is_leader_wanted && next_look_ <= now) look_around(now, owes_since);
  if (next_probe_ <= now) probe_slow_readers(now);
  wake_waiting();
}

// True if a host that is alive has not answered for a long time, and nothing shows that it works on the request.
bool AsyncClient::is_late(const Request& request, Instant now) {
  const Duration timeout = request.attempt_timeout.ns != 0 ? request.attempt_timeout : settings_.attempt_timeout * 4;
  if (request.is_local && request.is_stuck && now - request.sent >= settings_.attempt_timeout) return true;
  return now - std::max(request.sent, request.vouched) >= timeout && now - connection(request.host).moved() >= timeout;
}

void AsyncClient::on_deadline(std::uint64_t id, Request& request) {
  if (request.on_attempt) {
    request.is_outcome_unknown = may_be_done(request);
    return try_again(id, request.failures.last, Duration{});
  }
  if (request.is_repeatable && may_be_done(request)) {
    request.is_outcome_unknown = true;
    const std::string& why = request.failures.last.text;
    return end(id, Code::timeout_unknown_outcome,
               request.host + " did not answer in time: the request may have been applied" +
                   (why.empty() ? "" : "; the last failure was: " + why));
  }
  if (may_be_done(request)) {
    return end(id, Code::timeout_unknown_outcome,
               request.host + " did not answer in time: the write may have been applied");
  }
  if (request.is_pinned) return end(id, Code::timeout, request.host + " did not answer in time");
  if (request.is_out || request.failures.last.code == Code::ok) {
    return end(id, Code::timeout,
               request.host.empty() ? "no node was available in time; nothing was changed"
                                    : request.host + " did not answer in time; nothing was changed");
  }
  end(id, {.id = id, .error = error_after(request.failures.refusals, request.failures.last.text)});
}

}  // namespace zraft::client
