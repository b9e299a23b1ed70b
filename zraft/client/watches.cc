// SPDX-License-Identifier: Apache-2.0
//
// A watch is set at the leader, which AsyncClient::repeat finds. If the connection or the leader is lost, a persistent
// watch is set again from its last position.
#include "zraft/client/watches.h"

#include <algorithm>
#include <set>
#include <utility>

namespace zraft::client {
namespace {

constexpr Duration pause_min = Duration::milliseconds(20);
constexpr Duration pause_max = Duration::seconds(1);
constexpr Duration lasted_long = Duration::seconds(1);  // after this time, a watch is set again at once
constexpr Duration resume_timeout = Duration::seconds(10);
constexpr int attempts_between_probes = 3;

// True if a persistent watch can be set again after this error.
bool is_passing(Code code) {
  switch (code) {
    case Code::leader_changed:
    case Code::not_leader:
    case Code::busy:
    case Code::loading:
    case Code::stopped:
    case Code::timeout:
    case Code::timeout_unknown_outcome:
    case Code::all_failed: return true;
    default: return false;
  }
}

Error with_gap(const Error& why) {
  return {Code::compacted,
          "the watch cannot resume, and changes may be missing: read again, and set a new watch; " + why.text};
}

}  // namespace

Watches::Watches(node::Loop& loop, AsyncClient& light, Random random, std::optional<node::SessionId> session)
    : loop_(loop), light_(light), random_(random), session_(session) {
  light_.add_sink(this);
}

Watches::~Watches() {
  light_.remove_sink(this);
  loop_.cancel(probe_timer_);
  for (auto& [number, watch] : watches_) {
    loop_.cancel(watch.timer);
    if (!watch.host.empty()) light_.cancel_watch(watch.host, watch.id);
  }
}

WatchNumber Watches::watch(WatchOptions options, Instant deadline, OnEvent on_event, net::Requesters requesters) {
  const WatchNumber number{++last_};
  Watch& watch = watches_[number];
  watch.options = std::move(options);
  watch.deadline = deadline;
  watch.on_event = std::move(on_event);
  watch.requesters = std::move(requesters);
  if (session_) {
    ask(number);
    return number;
  }
  watch.timer = loop_.wake_at(deadline, [this, number] {
    close(number, Event::What::closed, {Code::timeout, "the session of the watch was not opened in time"});
  });
  return number;
}

void Watches::cancel(WatchNumber number) {
  const auto found = watches_.find(number);
  if (found == watches_.end()) return;
  const std::string host = found->second.host;
  const std::uint64_t id = found->second.id;
  forget_place(found->second);
  loop_.cancel(found->second.timer);
  watches_.erase(found);
  if (!host.empty()) light_.cancel_watch(host, id);
}

std::optional<WatchPosition> Watches::position(WatchNumber number) const {
  const auto found = watches_.find(number);
  return found == watches_.end() ? std::nullopt : found->second.position;
}

void Watches::begin(node::SessionId session) {
  session_ = session;
  for (auto& [number, watch] : watches_) {
    loop_.cancel(std::exchange(watch.timer, {}));
    ask(number);
  }
}

void Watches::end_all(const Error& why) {
  std::vector<WatchNumber> all;
  for (const auto& [number, watch] : watches_) all.push_back(number);
  for (const WatchNumber number : all) {
    const auto found = watches_.find(number);
    if (found == watches_.end()) continue;
    if (!found->second.host.empty()) light_.cancel_watch(found->second.host, found->second.id);
    close(number, Event::What::closed, why);
  }
}

// --- setting a watch ---

void Watches::ask(WatchNumber number) {
  Watch& watch = watches_.at(number);
  net::Watch body{.group = light_.group(),
                  .session = *session_,
                  .is_persistent = watch.options.is_persistent,
                  .consistency = watch.options.consistency,
                  .after = std::nullopt};
  const bool is_first = !watch.position.has_value();
  if (const auto& from = is_first ? watch.options.from : watch.position; from) {
    body.after = from->after;
    body.watchable = from->watchable;
    body.life = from->group_id;
  } else {
    body.query = watch.options.query;
  }
  light_.repeat({.body = std::move(body),
                 .deadline = is_first ? watch.deadline : loop_.now() + resume_timeout,
                 .done =
                     [this, &light = light_, number, life = lifetime_.watch()](Repeated answer) {
                       if (!life.is_over() && watches_.contains(number)) return on_answer(number, std::move(answer));
                       // The watch was cancelled in the meantime.
                       if (answer.reply.error.code == Code::ok) light.cancel_watch(answer.host, answer.reply.id);
                     },
                 .requesters = watch.requesters});
}

void Watches::on_answer(WatchNumber number, Repeated answer) {
  Watch& watch = watches_.at(number);
  if (answer.reply.error.code != Code::ok) {
    const bool is_of_machine = std::holds_alternative<net::Data>(answer.reply.body);
    return on_refusal(number, std::move(answer.reply.error), is_of_machine);
  }
  auto* watching = std::get_if<net::Watching>(&answer.reply.body);
  if (watching == nullptr) {
    return close(number, Event::What::closed, {Code::corrupt, answer.host + " sent an invalid answer to a watch"});
  }
  watch.host = std::move(answer.host);
  watch.id = answer.reply.id;
  watch.set_at = loop_.now();
  by_id_[watch.id] = number;
  arm_probe();
  const bool is_resumed = watch.position.has_value();
  if (!is_resumed && watch.options.from) {
    watch.position = watch.options.from;
  } else if (!is_resumed) {
    watch.position = {watching->index, std::move(watching->watchable)};
  }
  if (watching->life != raft::GroupId{}) watch.position->group_id = watching->life;
  if (is_resumed) return;
  tell(number, {.what = Event::What::set, .index = watch.position->after, .data = std::move(watching->data)});
}

void Watches::on_refusal(WatchNumber number, Error error, bool is_of_machine) {
  const Watch& watch = watches_.at(number);
  if (error.code == Code::session_expired && !is_of_machine && on_expired_) on_expired_(error);
  if (!watches_.contains(number)) return;  // the end of the session has closed it
  // A watch changes nothing, so its outcome is never in doubt for the caller.
  if (error.code == Code::timeout_unknown_outcome) error.code = Code::timeout;
  if (watch.position && is_passing(error.code)) return ask_later(number);
  close(number, Event::What::closed, error.code == Code::compacted ? with_gap(error) : std::move(error));
}

// --- events ---

bool Watches::on_event(const std::string& host, net::WatchEvent& event) {
  const auto found = by_id_.find(event.watch);
  if (found == by_id_.end()) return false;
  const WatchNumber number = found->second;
  Watch& watch = watches_.at(number);
  if (watch.host != host) return false;
  using What = net::WatchEvent::What;
  switch (event.what) {
    case What::progress: break;  // see on_progress
    case What::changed: on_changed(number, event); break;
    case What::leader_changed: on_gone(number, event.error); break;
    case What::closed:
      if (event.error.code == Code::session_expired && on_expired_) on_expired_(event.error);
      if (!watches_.contains(number)) break;
      if (watch.options.is_persistent && is_passing(event.error.code)) {
        on_gone(number, event.error);
      } else {
        close(number, Event::What::closed, std::move(event.error));
      }
      break;
  }
  return true;
}

void Watches::on_progress(const std::string& host, raft::Index index) {
  for (const auto& [id, number] : by_id_) {
    Watch& watch = watches_.at(number);
    if (watch.host != host || !watch.options.is_persistent) continue;
    watch.position->after = std::max(watch.position->after, index);
    watch.pause = {};
  }
}

void Watches::on_changed(WatchNumber number, net::WatchEvent& event) {
  Watch& watch = watches_.at(number);
  const bool is_new = event.index > watch.position->after;
  const bool is_over = is_new && !watch.options.is_persistent;
  const Error gone{Code::leader_changed, watch.host + " has ended the watch"};
  if (is_new) {
    watch.position->after = event.index;
    watch.pause = {};
    if (is_over && !event.is_last) light_.cancel_watch(watch.host, watch.id);
    tell(number,
         {.what = Event::What::changed, .is_last = is_over, .index = event.index, .changes = std::move(event.changes)});
  }
  if (event.is_last && !is_over && watches_.contains(number)) on_gone(number, gone);
}

void Watches::on_link_lost(const std::string& host, const Error& why) {
  std::vector<WatchNumber> lost;
  for (const auto& [number, watch] : watches_) {
    if (watch.host == host) lost.push_back(number);
  }
  for (const WatchNumber number : lost) {
    const auto found = watches_.find(number);
    if (found == watches_.end() || found->second.host != host) continue;
    on_gone(number, {Code::leader_changed, "the connection to " + host + " was lost: " + why.text});
  }
}

// The watch is no longer set at its host.
void Watches::on_gone(WatchNumber number, const Error& why) {
  Watch& watch = watches_.at(number);
  forget_place(watch);
  if (!watch.options.is_persistent) return close(number, Event::What::leader_changed, why);
  if (loop_.now() - watch.set_at >= lasted_long) watch.pause = {};
  ask_later(number);
}

// Sets the watch again: at once at first, and after repeated failures with growing, partly random pauses.
void Watches::ask_later(WatchNumber number) {
  Watch& watch = watches_.at(number);
  const Duration pause = Duration::nanoseconds(random_.between(watch.pause.ns / 2, watch.pause.ns));
  watch.pause = std::clamp(watch.pause * 2, pause_min, pause_max);
  watch.timer = loop_.wake_at(loop_.now() + pause, [this, number] {
    watches_.at(number).timer = {};
    ask(number);
  });
}

void Watches::forget_place(Watch& watch) {
  if (watch.host.empty()) return;
  by_id_.erase(watch.id);
  watch.host.clear();
  watch.id = 0;
}

// The callback may cancel the watch.
void Watches::tell(WatchNumber number, Event event) {
  const auto found = watches_.find(number);
  OnEvent on_event = std::move(found->second.on_event);
  if (event.is_last) {
    forget_place(found->second);
    loop_.cancel(found->second.timer);
    watches_.erase(found);
    if (on_event) on_event(std::move(event));  // null: it is running now
    return;
  }
  const auto life = lifetime_.watch();
  on_event(std::move(event));
  if (life.is_over()) return;
  if (const auto still = watches_.find(number); still != watches_.end()) still->second.on_event = std::move(on_event);
}

void Watches::close(WatchNumber number, Event::What what, Error why) {
  tell(number, {.what = what, .is_last = true, .index = {}, .data = {}, .changes = {}, .error = std::move(why)});
}

void Watches::arm_probe() {
  if (probe_timer_ != node::TimerId{}) return;
  probe_timer_ = loop_.wake_at(loop_.now() + light_.attempt_timeout() * attempts_between_probes, [this] {
    probe_timer_ = {};
    std::set<std::string> hosts;
    for (const auto& [id, number] : by_id_) hosts.insert(watches_.at(number).host);
    for (const std::string& host : hosts) light_.probe(host);
    if (!hosts.empty()) arm_probe();
  });
}

}  // namespace zraft::client
