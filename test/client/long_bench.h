// SPDX-License-Identifier: Apache-2.0
//
// Test fixture for a session or watches, where the test plays the hosts. Connected hosts answer the hello
// automatically. The test gets each request once, and decides when and how to answer it.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "test/client/bench.h"
#include "zraft/client/async_session.h"

namespace zraft::client::test {

inline const Error expired{Code::session_expired, "there is no such session"};

class LongBench : public SessionBench {
 protected:
  struct Ask {
    FakeLink* link;
    net::Request request;
    [[nodiscard]] std::string host() const { return link->address; }
    template <class Body>
    [[nodiscard]] const Body& body() const {
      return std::get<Body>(request.body);
    }
    template <class Body>
    [[nodiscard]] bool is() const {
      return std::holds_alternative<Body>(request.body);
    }
  };

  static Settings one_host() { return {.hosts = {"a:1"}, .attempt_timeout = Duration::milliseconds(300)}; }
  static Settings two_hosts() { return {.hosts = {"a:1", "b:1"}, .attempt_timeout = Duration::milliseconds(300)}; }
  void SetUp() override { make(one_host()); }
  void TearDown() override { long_.reset(); }

  Instant in(Duration duration) const { return loop_.now() + duration; }
  Instant in_ms(std::int64_t ms) const { return in(Duration::milliseconds(ms)); }

  // Advances the time in steps, so that links can open in the meantime.
  void wait_ms(std::int64_t ms) {
    for (; ms > 0; ms -= 10) {
      greet_all();
      loop_.advance(Duration::milliseconds(std::min<std::int64_t>(ms, 10)));
    }
    greet_all();
  }
  void greet_all() {
    loop_.run_posted();
    for (std::size_t i = 0; i < network_.attempts.size(); ++i) {
      const auto link = network_.attempts[i];
      if (link->handler == nullptr || greeted_[link.get()] || is_dead_[link->address]) continue;
      greeted_[link.get()] = true;
      link->open();
      link->bring(node::FrameKind::hello,
                  net::encode(net::Hello{.role = net::Hello::Role::host, .name = link->address}));
      loop_.run_posted();
    }
  }

  // The new requests at all hosts. Status requests, and requests that cancel or probe a watch, are answered
  // automatically.
  std::vector<Ask> fresh() {
    greet_all();
    std::vector<Ask> out;
    for (std::size_t i = 0; i < network_.attempts.size(); ++i) {  // an answer may lead to another attempt
      const auto link = network_.attempts[i];
      std::size_t& from = taken_[link.get()];
      for (; from < link->sent.size(); ++from) {
        if (link->sent[from].kind != node::FrameKind::request) continue;
        Ask ask{link.get(), *net::decode_request(link->sent[from].body)};
        if (const auto* cancel = std::get_if<net::CancelWatch>(&ask.request.body)) {
          cancels_.push_back(cancel->watch);
          if (!is_dead_[ask.host()]) reply(ask, net::Nothing{});
        } else if (ask.is<net::GetStatus>()) {
          if (!is_dead_[ask.host()]) answer_look(ask);
        } else if (ask.is<net::AwaitStatus>()) {
          if (!is_dead_[ask.host()]) answer_wait(ask);
        } else if (ask.is<net::SessionWrites>() && !takes_shared_writes_) {
          reply(ask, Error{Code::unsupported, "send them one by one"});
        } else {
          out.push_back(std::move(ask));
        }
      }
    }
    return out;
  }
  // A host that is up reports which leader it knows. By default it knows none.
  virtual void answer_look(const Ask& ask) { reply(ask, net::Status{}); }
  // By default a host reports no change of its status, so a client looks each second.
  virtual void answer_wait(const Ask& ask) { reply(ask, Error{Code::unsupported, "no reports"}); }
  // The only new request.
  Ask only() {
    auto asks = fresh();
    EXPECT_EQ(asks.size(), 1U);
    if (asks.empty()) return {nullptr, {}};
    return asks.back();
  }

  // The next request within this time. Until then, the hosts answer status requests.
  Ask next_within(std::int64_t ms) {
    for (; ms > 0; ms -= 10) {
      if (auto asks = fresh(); !asks.empty()) return asks.front();
      wait_ms(10);
    }
    return only();
  }

  void reply(const Ask& ask, net::ReplyBody body) { reply(ask, Error{}, {}, std::move(body)); }
  void reply(const Ask& ask, Error error, const std::string& leader = {}, net::ReplyBody body = {},
             node::Cause cause = {}) {
    if (ask.link == nullptr || ask.link->handler == nullptr) return;
    ask.link->bring(node::FrameKind::reply, net::encode(net::Reply{.id = ask.request.id,
                                                                   .error = std::move(error),
                                                                   .leader = leader,
                                                                   .body = std::move(body),
                                                                   .cause = cause}));
    loop_.run_posted();
  }
  void reply_as_leader(const Ask& look, raft::Version version) {
    net::PeerStatus leader;
    leader.role = "leader";
    leader.version = version;
    reply(look, net::Status{.peers = {leader}});
  }
  void tell(const Ask& ask, net::WatchEvent event) {
    event.watch = ask.request.id;
    if (ask.link->handler == nullptr) return;
    ask.link->bring(node::FrameKind::watch_event, net::encode(event));
    loop_.run_posted();
  }
  void changed(const Ask& ask, std::uint64_t index, bool is_last = false) {
    tell(ask, {.what = net::WatchEvent::What::changed,
               .is_last = is_last,
               .index = {index},
               .changes = {{"x", std::to_string(index)}},
               .error = {}});
  }

  // --- a session ---
  void start(SessionOptions options = {.timeout = Duration::seconds(3)}) {
    long_.emplace(loop_, *session_, options, Random(11), [this](SessionState state, const Error&) {
      states_.emplace_back(name_of(state));
    });
  }
  // Opens session 9 at host a:1.
  void open(SessionOptions options = {.timeout = Duration::seconds(3)}) {
    start(options);
    reply(only(), net::SessionOpened{{9}});
    ASSERT_EQ(states_, std::vector<std::string>{"connected"});
  }
  std::uint64_t write(const std::string& text, std::int64_t ms = 5000, bool is_ephemeral = false) {
    return long_->write(text, is_ephemeral, in_ms(ms),
                        [this, text](Outcome outcome) { told_.emplace_back(text, std::move(outcome)); });
  }
  [[nodiscard]] std::string told(std::size_t at) const {
    if (at >= told_.size()) return "nothing";
    const auto& [text, outcome] = told_[at];
    return text + ": " + (outcome.error.code == Code::ok ? outcome.data : std::string(name_of(outcome.error.code)));
  }

  // --- events of watches, as text ---
  OnEvent on_event() {
    return [this](Event event) {
      static constexpr const char* names[] = {"set", "changed", "leader_changed", "closed"};
      std::string word = names[static_cast<int>(event.what)];
      if (event.what == Event::What::set) word += " " + std::to_string(event.index.value) + " " + event.data;
      if (event.what == Event::What::changed) word += " " + std::to_string(event.index.value);
      if (event.what == Event::What::closed) word += " " + std::string(name_of(event.error.code));
      if (event.is_last) word += " (last)";
      events_.push_back(word);
    };
  }

  bool takes_shared_writes_ = false;
  std::optional<Session> long_;
  std::vector<std::string> states_;
  std::vector<std::pair<std::string, Outcome>> told_;
  std::vector<std::string> events_;
  std::vector<std::uint64_t> cancels_;
  std::map<std::string, bool> is_dead_;  // does not answer, not even the hello
  std::map<const FakeLink*, std::size_t> taken_;
};

}  // namespace zraft::client::test
