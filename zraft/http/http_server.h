// SPDX-License-Identifier: Apache-2.0
//
// The server of the admin port: finds the handler of each request. Handlers run on one loop and never block (call.h).
// Some other threads do the work that takes long.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "zraft/base/result.h"
#include "zraft/http/admin_limits.h"
#include "zraft/http/port.h"
#include "zraft/http/router.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/worker_pool.h"
#include "zraft/roles/rights_table.h"

namespace zraft::http {

class HttpServer {
 public:
  // Calls `pass`, or answers the call.
  using Guard = std::function<void(const CallPtr& call, const roles::Right& right, node::Task pass)>;

  // Errors: io.
  static Result<std::unique_ptr<HttpServer>> open(AdminLimits limits = {});
  ~HttpServer() { stop(); }
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  // Requires: these are called before start().
  // Guards the routes that are added later. Each of them must have a row in roles/rights_table.h.
  void set_guard(Guard guard) { guard_ = std::move(guard); }
  void add(Route route);

  // Errors: those of Port::open().
  Result<> start(const PortOptions& options);
  [[nodiscard]] const std::string& address() const { return port_->address(); }
  // Lets the clients have their last answers. Afterwards the loop does not run.
  void stop();

  [[nodiscard]] net::EventLoop& loop() { return *loop_; }
  // Runs `work`, on another thread if it is about many bytes, and then `then` on the loop. Call it on the loop.
  // An exception only ends `work`.
  void work(std::size_t size, node::Task work, node::Task then);
  // False while the work that waits holds much memory. A request that can be repeated should then be refused.
  [[nodiscard]] bool has_room_for_work() const { return work_bytes_ < limits_.memory_bytes.size() / 2; }
  [[nodiscard]] static Error lack_of_memory();
  // The limit for the values in a JSON body, each of which takes up to 100 bytes of memory.
  [[nodiscard]] std::size_t json_values_max() const { return limits_.body_bytes / 32; }

  // --- for Call ---

  void serve(const CallPtr& call);  // its request has arrived
  // Null: too many requests wait. The other connections are for requests that do not, such as health checks.
  [[nodiscard]] std::shared_ptr<void> place_to_wait() const;

 private:
  class Pages;

  HttpServer(std::unique_ptr<net::EventLoop> loop, std::unique_ptr<net::WorkerPool> workers, const AdminLimits& limits);
  void unpack(const CallPtr& call, const std::string& coding, const Route& route);
  static void run(const Route& route, const CallPtr& call);

  const Limits limits_;
  Router router_;
  Guard guard_;
  const std::shared_ptr<char> waiting_ = std::make_shared<char>();  // shared by all requests that wait
  std::atomic<std::size_t> unpacked_bytes_ = 0;                     // of all requests that are being answered
  const node::Allowance body_bytes_;                                      // the same, as they have arrived
  std::size_t work_bytes_ = 0;                                      // of the work for other threads
  const std::unique_ptr<net::EventLoop> loop_;
  std::unique_ptr<net::WorkerPool> workers_;
  std::unique_ptr<Port> port_;
  std::optional<net::LoopThread> thread_;
};

}  // namespace zraft::http
