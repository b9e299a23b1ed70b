// SPDX-License-Identifier: Apache-2.0
//
// See local_route.h.
#include "zraft/host/local/local_route.h"

#include <mutex>
#include <vector>

#include "zraft/base/versions.h"
#include "zraft/host/host.h"
#include "zraft/host/links/large_answers.h"
#include "zraft/host/links/link_rules.h"
#include "zraft/host/store/store_users.h"
#include "zraft/net/frame.h"
#include "zraft/roles/access.h"

namespace zraft::host {
namespace {

net::Reply too_many_waiting() {
  return {.error = {Code::busy, "too many requests wait for a thread of this node: send less; nothing was changed"}};
}

// Returns the identity under which a route sends its requests, in place of a certificate. Only the route of a front end
// (the HTTP or etcd server) has an `origin`. A front end gets its node's name if the node identifies senders by their
// certificates (`names_nodes`). In all other cases the identity is nameless or null.
std::shared_ptr<const node::Principal> sender_for(const LocalPort::Facts& node, std::optional<net::Origin> origin) {
  if (!origin || (origin == net::Origin::node && !node.names_nodes)) return nullptr;
  if (!node.names_nodes) return std::make_shared<node::Principal>();
  return std::make_shared<node::Principal>(std::vector{node.hello.name}, origin == net::Origin::node);
}

}  // namespace

// The state that the shards need to send answers back to the route's loop. It may outlive the route.
struct LocalRoute::Mailbox {
  // Posts `reply` to the route's loop. Holding the mutex keeps the route from being destroyed during the post.
  void post(const std::shared_ptr<Mailbox>& self, std::shared_ptr<Answer> answer, net::Reply&& reply, bool is_query) {
    std::size_t bytes = is_of_front_end ? bytes_of_answer(reply) : 0;
    if (bytes <= small_message_bytes) bytes = 0;
    if (bytes >= net::frame_body_max) {
      if (reply.is_early()) return;
      reply = answer_is_too_large(std::exchange(bytes, 0));
    }
    const std::lock_guard lock(mutex);
    if (loop == nullptr) return;
    if (is_query && bytes > 0 && query_bytes_max != 0 && waiting_bytes > query_bytes_max) {
      reply = too_many_large_answers();
      bytes = 0;
    }
    waiting_bytes += bytes;
    loop->post([self, bytes, answer = std::move(answer), reply = std::move(reply)]() mutable {
      self->waiting_bytes -= bytes;
      reply.newest = self->version;
      if (self->loop != nullptr) (*answer)(std::move(reply));
    });
  }

  const bool is_of_front_end;
  const std::size_t query_bytes_max;
  const raft::Version version;
  node::Loop* loop;  // null once the route is destroyed. The route's own loop reads it without the mutex
  // For each shard, the bytes of the requests that were posted to it and have not started yet.
  std::vector<std::atomic<std::size_t>> posted_bytes;
  std::mutex mutex = {};
  // The bytes of the large answers that were posted to `loop` and are not delivered yet.
  std::atomic<std::size_t> waiting_bytes = 0;
  // True while run_at() calls a shard directly, which it does if the shard runs on the route's own loop.
  bool is_calling = false;
};

LocalRoute::LocalRoute(std::shared_ptr<LocalPort> port, node::Loop& loop, std::optional<net::Origin> front_end)
    : port_(std::move(port)),
      loop_(loop),
      front_end_(front_end),
      sender_(sender_for(port_->facts(), front_end)),
      mailbox_(new Mailbox{front_end.has_value(), port_->facts().query_queue_bytes_max, hello().version, &loop,
                           std::vector<std::atomic<std::size_t>>(port_->facts().shards.size())}),
      at_host_(port_->facts().posted_bytes_max) {}

LocalRoute::~LocalRoute() {
  const std::lock_guard lock(mailbox_->mutex);
  mailbox_->loop = nullptr;
}

bool LocalRoute::has_address(const std::string& address) const {
  return address == port_->facts().address || (is_own_ && is_own_(address));
}

// Wraps `answer` in a callback that `shard` can call on its own loop. `answer` itself always runs on this route's loop.
// If the two loops are the same, `answer` is normally called directly. But a reply that is ready before run_at() has
// returned is posted, and so are all later replies to that request, to keep their order.
LocalRoute::Answer LocalRoute::way_back(std::size_t shard, Answer answer, bool is_query) {
  return [mailbox = mailbox_, is_near = is_on(shard), is_query, answer = std::move(answer),
          posted = std::shared_ptr<Answer>()](net::Reply&& reply) mutable {
    if (is_near && !mailbox->is_calling && posted == nullptr) {
      reply.newest = mailbox->version;
      if (mailbox->loop != nullptr) answer(std::move(reply));
      return;
    }
    if (posted == nullptr) posted = std::make_shared<Answer>(std::move(answer));
    mailbox->post(mailbox, posted, std::move(reply), is_query);
  };
}

// Runs `call` on the loop of `shard`, or refuses it if more than `posted_bytes_max` of requests wait for that loop. For
// a small request the limit is twice as high, so that large writes cannot block the renewal of a lease.
template <class Call>
void LocalRoute::run_at(std::size_t shard, std::size_t bytes, Call call, Answer back) {
  if (!is_on(shard)) {
    const std::size_t most = port_->facts().posted_bytes_max * (bytes <= small_message_bytes ? 2 : 1);
    if (mailbox_->posted_bytes[shard] > most) return back(too_many_waiting());
    mailbox_->posted_bytes[shard] += bytes;
    auto task = [mailbox = mailbox_, shard, bytes, call = std::move(call), back = std::move(back)](Host& host) mutable {
      mailbox->posted_bytes[shard] -= bytes;
      call(host, std::move(back));
    };
    port_->post(shard, std::move(task));
  } else if (Host* const host = port_->host()) {
    const bool was_calling = std::exchange(mailbox_->is_calling, true);
    call(*host, std::move(back));
    mailbox_->is_calling = was_calling;
  }
}

void LocalRoute::call(std::size_t shard, MoveOnlyFunction<void(Host&, Answer)> call, Answer answer) {
  run_at(shard, memory_of(net::GetStatus{}), std::move(call), way_back(shard, std::move(answer), /*is_query=*/false));
}

// Passes the request to its shard. Requests other than reads, writes and session requests are served by the host. If
// they come from a front end, their memory counts against `at_host_` until they are answered, because the host may
// queue them at any shard.
void LocalRoute::serve(net::Request&& request, net::Requesters requesters, Answer answer) {
  const LocalPort::Facts& node = port_->facts();
  const bool is_query = std::holds_alternative<net::Query>(request.body);
  const std::size_t bytes = memory_of(request.body);
  const std::size_t shard = port_->shard_for(request.body);
  Answer back = way_back(shard, std::move(answer), is_query);
  if (front_end_ && !is_for_member(request.body)) {
    auto share = at_host_.take(bytes);
    if (share == nullptr)
      return run_at(shard, bytes, [](Host&, Answer reply_to) { reply_to(too_many_waiting()); }, std::move(back));
    back = [share = std::move(share), back = std::move(back)](net::Reply reply) mutable { back(std::move(reply)); };
  }
  if (auto* open = std::get_if<net::OpenSession>(&request.body); open && front_end_ && node.names_nodes) {
    // A session belongs to the client that opens it. Here that client is this node, as in roles::sign().
    if (open->client.empty()) open->client = node.hello.name;
  }
  roles::Caller caller = front_end_ ? roles::Caller(sender_, std::move(requesters)) : roles::Caller::this_node(handle_);
  auto serve = [shard, request = std::move(request), caller = std::move(caller)](Host& host, Answer reply_to) mutable {
    LocalPort::serve(host, shard, std::move(request), caller, std::move(reply_to));
  };
  run_at(shard, bytes, std::move(serve), std::move(back));
}

Result<> LocalRoute::admit(const net::Requesters& requesters, net::RequestBody& request, std::uint16_t version) {
  const auto verdict = port_->facts().guard->admit({nullptr, requesters}, request, loop_.now());
  if (!verdict) return fail(verdict);
  if (verdict->lease_keys.empty()) return {};
  if (version < versions::v14) {
    return fail(Code::unsupported,
                "this node has no running member, so a client with roles for only some keys needs version 14 to use "
                "leases; use another node, or upgrade zraft on all nodes");
  }
  sign_lease_keys(verdict->lease_keys, request);
  return {};
}

}  // namespace zraft::host
