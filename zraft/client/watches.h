// SPDX-License-Identifier: Apache-2.0
//
// The watches of one client or session, with the guarantees of watch.h. Hosts with watches are probed every three
// attempt timeouts, to detect those that hang. Not thread-safe. For threads: client.h.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "zraft/client/async_client.h"
#include "zraft/client/watch.h"

namespace zraft::client {

class Watches final : private EventSink {
 public:
  // Requires: the loop and the client outlive it. `session`: the watches end with this session. 0: they have no
  // session. nullopt: they wait for begin().
  Watches(node::Loop& loop, AsyncClient& light, Random random,
          std::optional<node::SessionId> session = node::SessionId{});
  ~Watches() override;

  // Reports `set`, or `closed` if the watch is refused or not set by the deadline.
  WatchNumber watch(WatchOptions options, Instant deadline, OnEvent on_event, net::Requesters requesters = {});
  // Does nothing if the watch has ended or never existed.
  void cancel(WatchNumber watch);
  // nullopt: the watch has ended, or is not set yet.
  [[nodiscard]] std::optional<WatchPosition> position(WatchNumber watch) const;
  [[nodiscard]] std::size_t size() const { return watches_.size(); }

  // --- for the session ---
  void begin(node::SessionId session);
  // Reports `closed` to all watches.
  void end_all(const Error& why);
  // `on_expired` is called when a host reports that the session has ended, before the watch gets its event.
  void set_on_expired(std::function<void(const Error&)> on_expired) { on_expired_ = std::move(on_expired); }

 private:
  struct Watch {
    WatchOptions options;
    Instant deadline;  // for setting it
    OnEvent on_event;
    net::Requesters requesters;
    std::optional<WatchPosition> position;  // since it was set
    std::string host;                       // the host where it is set; empty: none
    std::uint64_t id = 0;                   // its id at this host
    Instant set_at;
    Duration pause{};  // before the next attempt to set it
    node::TimerId timer;
  };

  bool on_event(const std::string& host, net::WatchEvent& event) override;
  void on_progress(const std::string& host, raft::Index index) override;
  void on_link_lost(const std::string& host, const Error& why) override;
  void ask(WatchNumber number);
  void on_answer(WatchNumber number, Repeated answer);
  void on_refusal(WatchNumber number, Error error, bool is_of_machine);
  void on_changed(WatchNumber number, net::WatchEvent& event);
  void on_gone(WatchNumber number, const Error& why);
  void ask_later(WatchNumber number);
  void forget_place(Watch& watch);
  void tell(WatchNumber number, Event event);
  void close(WatchNumber number, Event::What what, Error why);
  void arm_probe();

  node::Loop& loop_;
  AsyncClient& light_;
  Random random_;
  std::optional<node::SessionId> session_;
  std::uint64_t last_ = 0;
  std::map<WatchNumber, Watch> watches_;
  std::map<std::uint64_t, WatchNumber> by_id_;  // watches that are set, by id
  std::function<void(const Error&)> on_expired_;
  node::TimerId probe_timer_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::client
