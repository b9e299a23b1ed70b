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

// An address can have two keys, with three characters for each byte.
constexpr Limits limits_of_pages = {.connections = 1'000,
                                    .header_bytes = (std::size_t{1} << 20) + (std::size_t{64} << 10),
                                    .body_bytes = std::size_t{64} << 20,
                                    .memory_bytes = std::size_t{128} << 20,
                                    .idle_time = Duration::seconds(10),
                                    .farewell_time = Duration::milliseconds(500),
                                    .needs_host = false};
constexpr long places_to_wait = 800;
constexpr std::size_t threads = 2;
constexpr std::size_t long_work_bytes = std::size_t{64} << 10;  // takes about a millisecond

// How the body is compressed, in small letters. Empty: not at all.
std::string coding_of(const Request& request) {
  std::string coding = request.coding;
  std::ranges::transform(coding, coding.begin(), [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  if (coding.starts_with("x-")) coding.erase(0, 2);
  return coding == "identity" ? "" : coding;
}

// Memory of a body that was decompressed: a small one can become large.
struct Held {
  std::atomic<std::size_t>& all;  // those of all requests
  std::size_t own = 0;

  explicit Held(std::atomic<std::size_t>& of_all) : all(of_all) {}
  ~Held() { all -= own; }
  Held(const Held&) = delete;
  Held& operator=(const Held&) = delete;

  bool add(std::size_t size) {
    own += size;
    return (all += size) <= limits_of_pages.body_bytes;
  }
  // Why the body could not be decompressed.
  [[nodiscard]] Error error() const {
    if (own > limits_of_pages.body_bytes) return {Code::too_large, "the body of the request is larger than 64 MiB"};
    if (all > limits_of_pages.body_bytes) {
      return {Code::busy, "the requests to this node take too much memory: try again, or ask another node"};
    }
    return {Code::bad_request, "the body of the request is incomplete, or its encoding is invalid"};
  }
};

}  // namespace

// --- the port ---

class HttpServer::Pages final : public Application {
 public:
  explicit Pages(HttpServer& server) : server_(server) {}
  [[nodiscard]] const Limits& limits() const override { return limits_of_pages; }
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
    case 413: return refusal_of({Code::too_large, "the body of the request is larger than 64 MiB"}).content;
    case 414: return refusal_of({Code::too_large, "the address is longer than 1 MiB"}).content;
    case 503: return refusal_of({Code::busy, problem.text}).content;
    case 505: return refusal_of({Code::bad_request, "use HTTP/1.1"}).content;
    default: return refusal_of({Code::bad_request, problem.text}).content;
  }
}

Result<std::unique_ptr<HttpServer>> HttpServer::open() {
  auto loop = net::EventLoop::open();
  if (!loop) return fail(loop);
  auto workers = net::WorkerPool::start(**loop, threads);
  if (!workers) return fail(workers);
  return std::unique_ptr<HttpServer>(new HttpServer(std::move(*loop), std::move(*workers)));
}

Result<> HttpServer::start(const PortOptions& options) {
  auto port = Port::open(options, *loop_, std::make_unique<Pages>(*this));
  if (!port) return fail(port);
  port_ = std::move(*port);
  auto thread = net::LoopThread::start(*loop_);
  if (!thread) return fail(thread);
  thread_.emplace(std::move(*thread));
  return {};
}

void HttpServer::stop() {
  if (!thread_) return;
  std::promise<void> done;
  loop_->post([this, &done] {
    port_->send_away([this, &done] {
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
  if (size >= long_work_bytes) return workers_->run(std::move(guarded), std::move(then));
  guarded();
  then();
}

std::shared_ptr<void> HttpServer::place_to_wait() const {
  return waiting_.use_count() > places_to_wait ? nullptr : waiting_;
}

// --- requests ---

void HttpServer::serve(const CallPtr& call) {
  if (guard_) {
    if (auto refused = guard_(call->request())) return call->answer(std::move(*refused));
  }
  const auto route = router_.find(call->request());
  if (!route) return call->refuse(route.error());
  const std::string coding = (*route)->method == "GET" ? "" : coding_of(call->request());
  if (coding.empty()) return run(**route, call);
  if (is_known_coding(coding)) return unpack(call, coding, **route);
  Response unknown =
      refusal_of({Code::bad_request, "unknown Content-Encoding \"" + coding + "\"; use gzip, deflate or br"});
  unknown.status = 415;
  call->answer(std::move(unknown));
}

void HttpServer::unpack(const CallPtr& call, const std::string& coding, const Route& route) {
  const auto held = std::make_shared<Held>(unpacked_bytes_);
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
