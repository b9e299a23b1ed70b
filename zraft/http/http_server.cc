// SPDX-License-Identifier: Apache-2.0
//
// See http_server.h.
#include "zraft/http/http_server.h"

#include <algorithm>
#include <cctype>
#include <exception>
#include <future>
#include <utility>

#include "zraft/http/api.h"
#include "zraft/http/compression.h"

namespace zraft::http {
namespace {

constexpr node::Allowance::Terms terms_of_connections{.kind = node::MemoryKind::connections, .eighths = 6};

// A body or an answer is copied several times, so the port takes a small part of what is free.
node::Allowance allowance_of(const AdminLimits& admin, node::MemoryKind kind) {
  const std::size_t most = admin.account == nullptr ? admin.memory_bytes : AdminLimits().memory_bytes;
  return {admin.account, {.kind = kind, .eighths = 1, .least = admin.memory_bytes, .most = most}};
}

// An address can have two keys, with three characters for each byte.
Limits limits_of_pages(const AdminLimits& admin) {
  return {.connections = admin.connections,
          .connection_bytes = {admin.account, terms_of_connections},
          .spare_connections = std::min(Limits().spare_connections, admin.connections / 3 + 1),
          .header_bytes = (std::size_t{1} << 20) + (std::size_t{64} << 10),
          .body_bytes = admin.memory_bytes / 2,
          .memory_bytes = allowance_of(admin, node::MemoryKind::buffers),
          .idle_time = Duration::seconds(10),
          .farewell_time = Duration::milliseconds(500),
          .needs_host = false};
}

Error body_too_large(std::size_t bytes_max) {
  return {Code::too_large, "the body of the request is larger than " + std::to_string(bytes_max >> 20) + " MiB"};
}

constexpr std::size_t threads = 2;
constexpr std::size_t small_body_bytes = std::size_t{4} << 10;  // is never refused
constexpr std::size_t long_work_bytes = std::size_t{64} << 10;  // takes about a millisecond
constexpr std::size_t work_bytes_max = std::size_t{1} << 20;    // what one piece of work counts at most: a page

// How the body is compressed, in small letters. Empty: not at all.
std::string coding_of(const Request& request) {
  std::string coding = request.coding;
  std::ranges::transform(coding, coding.begin(), [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  if (coding.starts_with("x-")) coding.erase(0, 2);
  return coding == "identity" ? "" : coding;
}

// Memory of a body, until its request has ended. That can be after the end of its connection.
struct Held {
  std::atomic<std::size_t>& all;  // those of all requests
  const std::size_t all_max;
  std::size_t own = 0;

  Held(std::atomic<std::size_t>& of_all, std::size_t limit) : all(of_all), all_max(limit) {}
  ~Held() { all -= own; }
  Held(const Held&) = delete;
  Held& operator=(const Held&) = delete;

  bool add(std::size_t size) {
    own += size;
    return (all += size) <= all_max;
  }
  // Why the body could not be decompressed.
  [[nodiscard]] Error error() const {
    if (own > all_max) return body_too_large(all_max);
    if (all > all_max) return HttpServer::lack_of_memory();
    return {Code::bad_request, "the body of the request is incomplete, or its encoding is invalid"};
  }
};

}  // namespace

// --- the port ---

class HttpServer::Pages final : public Application {
 public:
  explicit Pages(HttpServer& server) : server_(server) {}
  [[nodiscard]] const Limits& limits() const override { return server_.limits_; }
  [[nodiscard]] std::shared_ptr<Exchange> begin(HttpAnswer& answer) override {
    return std::make_shared<Call>(server_, answer, presence_);
  }
  [[nodiscard]] HttpContent explain(const HttpProblem& problem) const override;
  [[nodiscard]] bool is_busy() const override { return presence_.use_count() > 1; }

 private:
  HttpServer& server_;
  const std::shared_ptr<const char> presence_ = std::make_shared<const char>();
};

HttpContent HttpServer::Pages::explain(const HttpProblem& problem) const {
  switch (problem.status) {
    case 413: return refusal_of(body_too_large(limits().body_bytes)).content;
    case 414: return refusal_of({Code::too_large, "the address is longer than 1 MiB"}).content;
    case 503: return refusal_of({Code::busy, problem.text}).content;
    case 505: return refusal_of({Code::bad_request, "use HTTP/1.1"}).content;
    default: return refusal_of({Code::bad_request, problem.text}).content;
  }
}

Result<std::unique_ptr<HttpServer>> HttpServer::open(AdminLimits limits) {
  auto loop = net::EventLoop::open();
  if (!loop) return fail(loop);
  auto workers = net::WorkerPool::start(**loop, threads);
  if (!workers) return fail(workers);
  return std::unique_ptr<HttpServer>(new HttpServer(std::move(*loop), std::move(*workers), limits));
}

HttpServer::HttpServer(std::unique_ptr<net::EventLoop> loop, std::unique_ptr<net::WorkerPool> workers,
                       const AdminLimits& limits)
    : limits_(limits_of_pages(limits)),
      body_bytes_(allowance_of(limits, node::MemoryKind::requests)),
      loop_(std::move(loop)),
      workers_(std::move(workers)) {}

Result<> HttpServer::start(const PortOptions& options) {
  auto port = Port::open(options, *loop_, std::make_unique<Pages>(*this));
  if (!port) return fail(port);
  port_ = std::move(*port);
  auto thread = net::LoopThread::start(*loop_, "http");
  if (!thread) return fail(thread);
  thread_.emplace(std::move(*thread));
  return {};
}

void HttpServer::stop() {
  if (!thread_) return;
  std::promise<void> done;
  loop_->post([this, &done] {
    port_->drain_clients([this, &done] {
      port_.reset();  // so requests that wait end
      done.set_value();
    });
  });
  done.get_future().wait();
  thread_.reset();
  workers_.reset();
}

void HttpServer::work(std::size_t size, node::Task work, node::Task then) {
  auto guarded = [work = std::move(work)]() mutable {
    try {
      work();
    } catch (const std::exception&) {  // the result is not set
    }
  };
  if (size < long_work_bytes) {
    guarded();
    return then();
  }
  size = std::min(size, work_bytes_max);
  work_bytes_ += size;
  workers_->run(std::move(guarded), [this, size, then = std::move(then)]() mutable {
    work_bytes_ -= size;
    then();
  });
}

Error HttpServer::lack_of_memory() {
  return {Code::busy, "the requests to this node take too much memory: try again, or ask another node"};
}

std::shared_ptr<void> HttpServer::place_to_wait() const {
  return std::cmp_greater(waiting_.use_count(), limits_.connections * 4 / 5) ? nullptr : waiting_;
}

// --- requests ---

void HttpServer::add(Route route) {
  if (guard_) {
    const roles::Right right =
        roles::right_of(roles::Port::admin, std::string(route.method) + " " + std::string(route.path));
    route.handler = [this, right, guarded = route](const CallPtr& call) {
      guard_(call, right, [&guarded, call] { run(guarded, call); });
    };
  }
  router_.add(std::move(route));
}

void HttpServer::serve(const CallPtr& call) {
  const auto route = router_.find(call->request());
  if (!route) return call->refuse(route.error());
  if (const std::size_t size = call->request().body.size(); size > small_body_bytes) {
    call->request().memory = body_bytes_.take(size);
    if (call->request().memory == nullptr) return call->refuse(lack_of_memory());
  }
  const std::string coding = (*route)->method == "GET" ? "" : coding_of(call->request());
  if (coding.empty()) return run(**route, call);
  if (is_known_coding(coding)) return unpack(call, coding, **route);
  Response unknown =
      refusal_of({Code::bad_request, "unknown Content-Encoding \"" + coding + "\"; use gzip, deflate or br"});
  unknown.status = 415;
  call->answer(std::move(unknown));
}

void HttpServer::unpack(const CallPtr& call, const std::string& coding, const Route& route) {
  const auto held = std::make_shared<Held>(unpacked_bytes_, limits_.body_bytes);
  const auto body = std::make_shared<std::optional<Bytes>>();
  call->keep(held);
  const auto decompress_it = [call, coding, held, body] {
    *body = decompress(call->request().body, coding, [&held](std::size_t size) { return held->add(size); });
  };
  work(long_work_bytes, decompress_it, [call, held, body, &route] {
    if (!*body) return call->refuse(held->error());
    call->request().body = std::move(**body);
    run(route, call);
  });
}

void HttpServer::run(const Route& route, const CallPtr& call) {
  try {
    route.handler(call);
  } catch (const std::exception&) {
    call->answer(failure());
  }
}

}  // namespace zraft::http
