// SPDX-License-Identifier: Apache-2.0
//
// See session_keeper.h.
#include "zraft/session/session_keeper.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace zraft::session {
namespace {

constexpr Duration gather = Duration::milliseconds(20);
constexpr std::size_t gathered_max = 10'000;
constexpr Duration look_interval = Duration::milliseconds(100);
// If a proposed expiry has no effect, it is proposed again after this many checks.
constexpr std::uint32_t looks_between = 10;
constexpr Duration expiry_timeout = Duration::seconds(5);
constexpr Duration spared_max = Duration::seconds(10);  // a client does not wait longer for one answer

}  // namespace

SessionKeeper::~SessionKeeper() {
  loop_.cancel(flush_timer_);
  loop_.cancel(look_timer_);
}

void SessionKeeper::keep_alive(session::Alive alive, std::string client, Instant deadline, node::Done done,
                               bool is_urgent) {
  waiting_[std::move(client)].push_back({alive, std::move(done)});
  ++gathered_;
  waiting_deadline_ = std::max(waiting_deadline_, deadline);
  // A member that is not the leader refuses at once.
  if (!node_.core().is_leader() || gathered_ >= gathered_max) return flush();
  if (is_urgent) loop_.cancel(std::exchange(flush_timer_, {}));
  if (flush_timer_ != node::TimerId{}) return;
  flush_timer_ = loop_.wake_at(loop_.now() + (is_urgent ? Duration{} : gather), [this] {
    flush_timer_ = {};
    flush();
  });
}

void SessionKeeper::flush() {
  loop_.cancel(std::exchange(flush_timer_, {}));
  const Instant deadline = std::exchange(waiting_deadline_, {});
  gathered_ = 0;
  for (auto& [client, all] : std::exchange(waiting_, {})) propose(client, std::move(all), deadline);
}

void SessionKeeper::propose(const std::string& client, std::vector<Waiting> all, Instant deadline) {
  session::KeepAlive entry;
  for (const Waiting& one : all) entry.sessions.push_back(one.alive);
  node_.propose(raft::EntryType::session, encode(session::Entry(std::move(entry)), client), deadline,
                [all = std::move(all)](node::Reply reply) mutable {
                  std::vector<bool> alive(all.size(), true);
                  if (reply.error.code == Code::ok) {
                    if (auto told = session::alive(reply.data, all.size())) {
                      alive = std::move(*told);
                    } else {
                      reply.error = told.error();
                    }
                  }
                  for (std::size_t i = 0; i < all.size(); ++i) {
                    node::Reply one{.error = reply.error, .data = {}, .leader = reply.leader};
                    if (!alive[i]) {
                      one.error = {Code::session_expired, "the session " + std::to_string(all[i].alive.session.value) +
                                                              " has expired; open a new one"};
                    }
                    all[i].done(std::move(one));
                  }
                });
}

void SessionKeeper::on_leadership(bool leads) {
  suspects_.clear();
  term_began_.reset();
  open_ = 0;
  first_.clear();
  loop_.cancel(std::exchange(look_timer_, {}));
  if (!leads) return flush();  // the node refuses these, and names the leader
  arm(look_interval);
  count_soon();
}

// Counts the sessions that a new leader inherits. The task is posted, because the node is in the middle of its turn.
void SessionKeeper::count_soon() {
  loop_.post([this, life = lifetime_.watch()] {
    if (life.is_over()) return;
    node_.look_at_sessions([this, life](ClusterTime, node::Sessions sessions) {
      if (life.is_over() || !node_.core().is_leader()) return;
      open_ = sessions.open;
      first_ = std::move(sessions.first);
    });
  });
}

// The new session may expire before all others, so the next check must not be too late.
void SessionKeeper::on_opened(const node::OpenSession& session) {
  if (!node_.core().is_leader()) return;
  ++open_;
  if (first_.size() < node::sessions_shown) first_.push_back(session);
  if (look_timer_ == node::TimerId{} || loop_.now() + look_interval < look_at_) arm(look_interval);
}

void SessionKeeper::on_ended(session::SessionId session) {
  if (open_ > 0) --open_;
  std::erase_if(first_, [session](const node::OpenSession& one) { return one.session == session; });
}

// The entries of earlier terms may be of any age. They are applied together with the first one of this term.
void SessionKeeper::on_applied(const raft::Record& record) {
  const Instant applied = node_.runner().last_batch().ended;
  const std::optional<ClusterTime> now = node_.core().cluster_time(applied);
  if (!now || record.term() != node_.core().term()) return;
  if (!term_began_) {
    term_began_ = record.time();
    if (look_timer_ == node::TimerId{} || loop_.now() + look_interval < look_at_) arm(look_interval);
  }
  const Duration took = Duration::nanoseconds(now->ns - record.time().ns);
  const Instant until = applied + std::min(took, spared_max);
  if (until <= spared_until_) return;
  spared_until_ = until;
  spared_seen_ = *now;
}

void SessionKeeper::arm(Duration after) {
  loop_.cancel(look_timer_);
  look_at_ = loop_.now() + after;
  look_timer_ = loop_.wake_at(look_at_, [this] {
    look_timer_ = {};
    look();
  });
}

void SessionKeeper::look() {
  node_.look_at_sessions([this, life = lifetime_.watch()](ClusterTime now, const node::Sessions& sessions) {
    if (!life.is_over()) judge(now, sessions);
  });
}

void SessionKeeper::judge(ClusterTime now, const node::Sessions& sessions) {
  if (!node_.core().is_leader()) return;
  open_ = sessions.open;
  first_ = sessions.first;
  std::map<session::SessionId, Suspect> suspects;
  std::vector<session::Expire> over;
  for (const node::Overdue& overdue : sessions.overdue) {
    Suspect suspect{.seen = overdue.seen, .spared_until = overdue.seen <= spared_seen_ ? spared_until_ : Instant{}};
    if (const auto known = suspects_.find(overdue.session);
        known != suspects_.end() && known->second.seen == overdue.seen) {
      suspect = known->second;
      if (suspect.spared_until <= loop_.now()) ++suspect.looks;
    }
    if (suspect.looks % looks_between == 1) over.push_back({overdue.session, overdue.seen});
    suspects.emplace(overdue.session, suspect);
  }
  suspects_ = std::move(suspects);
  if (!over.empty()) flush();  // keep-alives first: they may save one of these sessions
  for (const session::Expire& expire : over) {
    node_.propose(raft::EntryType::session, encode(session::Entry(expire)), loop_.now() + expiry_timeout,
                  [](const node::Reply&) {});
  }
  const std::optional<Duration> next_record = sessions.has_silent ? record_time(now) : std::nullopt;
  if (look_timer_ != node::TimerId{} || sessions.open == 0) return;
  Duration after = look_interval;
  if (suspects_.empty() && sessions.next) after = std::max(after, Duration::nanoseconds(sessions.next->ns - now.ns));
  arm(std::min(after, next_record.value_or(after)));
}

// Proposes an entry that records the time, if one is due. Returns when the next one is due.
std::optional<Duration> SessionKeeper::record_time(ClusterTime now) {
  if (!term_began_) return std::nullopt;
  const auto pause_after = [began = *term_began_](ClusterTime last) {
    return std::max(look_interval, Duration::nanoseconds(last.ns - began.ns));
  };
  const ClusterTime last = node_.core().log().last_time();
  const Duration left = pause_after(last) - Duration::nanoseconds(now.ns - last.ns);
  if (Duration{} < left) return std::max(left, look_interval);
  node_.propose(raft::EntryType::session, encode(session::Entry(session::KeepAlive{})), loop_.now() + expiry_timeout,
                [](const node::Reply&) {});
  return pause_after(now);
}

}  // namespace zraft::session
