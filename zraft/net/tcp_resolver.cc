// SPDX-License-Identifier: Apache-2.0
//
// See tcp_resolver.h. A lookup thread may outlive the resolver, so it checks `is_open` under the mutex before it posts.
#include "zraft/net/tcp_resolver.h"

#include <deque>
#include <map>
#include <mutex>
#include <string>
#include <system_error>
#include <thread>
#include <utility>

#include "zraft/node/thread_name.h"

namespace zraft::net {

struct TcpResolver::State : std::enable_shared_from_this<State> {
  State(EventLoop& its_loop, LookUp how) : loop(its_loop), look_up(std::move(how)) {}

  struct Lookup {
    std::string name;  // identifies what is looked up; concurrent requests with the same name share one lookup
    std::function<Found()> run;
  };
  void request(Lookup lookup, Done done);
  void begin(const Lookup& lookup);
  void end(const std::string& name, const Found& found);

  EventLoop& loop;
  const LookUp look_up;
  std::mutex mutex;
  bool is_open = true;  // false once the TcpResolver is destroyed; guarded by `mutex`

  // The members below are used only on the loop.
  std::map<std::string, std::vector<Done>> waiting;  // the callbacks of each pending lookup, by its name
  std::deque<Lookup> later;                          // lookups that wait because `lookups_max` are in progress
  std::size_t in_progress = 0;
};

void TcpResolver::State::begin(const Lookup& lookup) {
  ++in_progress;
  try {
    std::thread([self = shared_from_this(), lookup] {
      node::name_thread("dns");
      Found found = lookup.run();
      const std::lock_guard lock(self->mutex);
      if (!self->is_open) return;
      self->loop.post([weak = self->weak_from_this(), name = lookup.name, found = std::move(found)] {
        if (const auto state = weak.lock()) state->end(name, found);
      });
    }).detach();
  } catch (const std::system_error& error) {
    loop.post([weak = weak_from_this(), name = lookup.name, why = std::string(error.what())] {
      if (const auto state = weak.lock()) state->end(name, fail(Code::io, "cannot start a thread: " + why));
    });
  }
}

void TcpResolver::State::end(const std::string& name, const Found& found) {
  if (!is_open) return;
  --in_progress;
  if (!later.empty()) {
    const Lookup next = std::move(later.front());
    later.pop_front();
    begin(next);
  }
  auto ended = waiting.extract(name);
  for (Done& done : ended.mapped()) done(found);
}

TcpResolver::TcpResolver(EventLoop& loop, LookUp look_up) : state_(std::make_shared<State>(loop, std::move(look_up))) {}

// Destroys the callbacks now, because a lookup thread may keep the state alive much longer than the loop exists.
TcpResolver::~TcpResolver() {
  {
    const std::lock_guard lock(state_->mutex);
    state_->is_open = false;
  }
  state_->waiting.clear();
}

void TcpResolver::State::request(Lookup lookup, Done done) {
  std::vector<Done>& callbacks = waiting[lookup.name];
  callbacks.push_back(std::move(done));
  if (callbacks.size() > 1) return;
  if (in_progress < lookups_max) return begin(lookup);
  later.push_back(std::move(lookup));
}

void TcpResolver::find(const Address& address, Done done) {
  state_->request({to_text(address), [address, look_up = state_->look_up] { return look_up(address); }},
                  std::move(done));
}

void TcpResolver::confirm(const std::string& ip, const std::vector<std::string>& names, Done done) {
  std::string name = ip;
  for (const std::string& one : names) name += " " + std::to_string(one.size()) + ":" + one;
  const auto run = [ip, names]() -> Found {
    if (is_address_of(ip, names)) return std::vector<Endpoint>{numeric_endpoint({.host = ip}).value_or(Endpoint())};
    return fail(Code::wrong_owner, "no name leads to " + ip);
  };
  state_->request({std::move(name), run}, std::move(done));
}

}  // namespace zraft::net
