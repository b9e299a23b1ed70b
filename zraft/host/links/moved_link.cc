// SPDX-License-Identifier: Apache-2.0
//
// See moved_link.h. The loops of the host and the shard share only a LinkLoad and the host's immutable state. A task
// finds its receiver by the connection id, because the receiver may have been destroyed before the task runs.
#include "zraft/host/links/moved_link.h"

#include <optional>

#include "zraft/host/links/inbound.h"
#include "zraft/roles/access.h"

namespace zraft::host {
namespace {

// The extra memory of a frame that is posted to the host's loop: the task object and the frame's buffer object.
constexpr std::size_t posted_frame_bytes = 256;

}  // namespace

// --- on the loop of the host ---

class MovedLink::StandIn final : public node::Link {
 public:
  StandIn(Links& links, std::size_t shard, Remote remote, std::optional<node::Principal> principal)
      : links_(links), shard_(shard), remote_(std::move(remote)), principal_(std::move(principal)) {}
  ~StandIn() override {
    links_.parts().shards.at(shard_,
                             [&moved = links_.moved_to(shard_), id = remote_.link](Shard&) { moved.erase(id); });
  }
  StandIn(const StandIn&) = delete;
  StandIn& operator=(const StandIn&) = delete;

  // Does nothing, because frames always go to the Inbound that has this connection's id.
  void set_handler(node::LinkHandler* /*handler*/) override {}
  void send(node::FrameKind kind, Pieces body) override {
    const std::size_t size = size_of(body);
    remote_.load->bytes_to_shard += size;
    at_shard(links_, shard_, remote_.link, [kind, size, body = std::move(body)](MovedLink& link) mutable {
      link.remote_.load->bytes_to_shard -= size;
      link.send(kind, std::move(body));
    });
  }
  [[nodiscard]] std::size_t queued_bytes() const override {
    remote_.load->is_sending_awaited = true;
    return remote_.load->queued_bytes + remote_.load->bytes_to_shard;
  }
  [[nodiscard]] std::string remote() const override { return remote_.address; }
  [[nodiscard]] const node::Principal* principal() const override { return principal_ ? &*principal_ : nullptr; }

 private:
  Links& links_;
  const std::size_t shard_;
  const Remote remote_;
  const std::optional<node::Principal> principal_;
};

bool MovedLink::move(Links& links, std::size_t shard, std::unique_ptr<node::Link>& link, Remote remote) {
  std::optional<node::Principal> principal;
  if (link->principal() != nullptr) principal = *link->principal();
  remote.load->queued_bytes = link->queued_bytes();
  if (!link->suspend()) return false;
  auto real = std::exchange(link, std::make_unique<StandIn>(links, shard, remote, std::move(principal)));
  links.parts().shards.at(shard, [&links, shard, real = std::move(real), remote = std::move(remote)](Shard&) mutable {
    const std::uint64_t id = remote.link;
    links.moved_to(shard).emplace(id, std::make_unique<MovedLink>(links, shard, std::move(real), std::move(remote)));
  });
  return true;
}

void MovedLink::at_shard(Links& links, std::size_t shard, std::uint64_t id, MoveOnlyFunction<void(MovedLink&)> task) {
  links.parts().shards.at(shard, [&moved = links.moved_to(shard), id, task = std::move(task)](Shard&) mutable {
    if (const auto found = moved.find(id); found != moved.end()) task(*found->second);
  });
}

// --- on the loop of the shard ---

MovedLink::MovedLink(Links& links, std::size_t shard, std::unique_ptr<node::Link> link, Remote remote)
    : ServedLink(links, shard, std::move(link), std::move(remote)), shard_(*shards_.all()[shard]) {
  link_->resume(shard_.loop(), host_.seams[shard].network, this);
  publish_queue();
}

MovedLink::~MovedLink() { watches_.end_all(); }

void MovedLink::at_inbound(MoveOnlyFunction<void(Inbound&)> task) {
  shards_.at_host(owning_shard_, [&links = links_, id = remote_.link, task = std::move(task)]() mutable {
    Inbound* const inbound = links.find(id);
    if (inbound != nullptr && inbound->is_open()) task(*inbound);
  });
}

void MovedLink::on_frame(node::FrameKind kind, const SharedBytes& body) {
  if (remote_.is_host && kind == node::FrameKind::peer && receive(net::decode_peer_frame(body))) return;
  if (remote_.is_host && kind == node::FrameKind::peers) {
    for (BytesView rest = *body; !rest.empty();) {
      const BytesView message = net::take_message(rest);
      if (!receive(net::decode_message(message)))
        pass_on(node::FrameKind::peer, std::make_shared<const Bytes>(message));
    }
    return;
  }
  if (kind == node::FrameKind::request && may_send_requests()) {
    auto request = net::decode_request(*body, body);
    if (request && serve(*request)) return;
  }
  pass_on(kind, body);
}

void MovedLink::on_closed(const Error& why) {
  at_inbound([why](Inbound& inbound) { inbound.on_closed(why); });
  link_.reset();
}

bool MovedLink::receive(Result<net::PeerFrame> frame) {
  if (!frame || shard_.members().running({frame->group, frame->message.to}) == nullptr) return false;
  shard_.receive(std::move(*frame), remote_.link, remote_.sender);
  return true;
}

bool MovedLink::serve(net::Request& request) {
  if (!may_serve(request.body)) return false;
  auto memory = begin_request(request);
  if (!memory) return false;
  Answer done = answer_of(request, std::move(*memory));
  shard_.serve(std::move(request), remote_.caller, std::move(done));
  return true;
}

// False for requests that must go to the host's loop, such as audited requests.
bool MovedLink::may_serve(const net::RequestBody& request) {
  return is_for_member(request) && !has_too_many_requests() && !is_audited(request) &&
         shard_.members().running(roles::group_of(request)) != nullptr;
}

// Posts the frame to the host's loop. The bytes of posted frames are limited, because the shard keeps reading the
// socket even while the host's loop is busy.
void MovedLink::pass_on(node::FrameKind kind, const SharedBytes& body) {
  const std::size_t size = body->size() + posted_frame_bytes;
  if (remote_.load->bytes_to_host > host_.options.link_queue_bytes_max) {
    if (!may_be_lost(kind)) refuse("it sends faster than this node serves it (link_queue_bytes_max is reached)");
    return;
  }
  remote_.load->bytes_to_host += size;
  at_inbound([kind, body, size, load = remote_.load](Inbound& inbound) {
    load->bytes_to_host -= size;
    inbound.on_frame(kind, body);
  });
}

void MovedLink::on_sent() {
  ServedLink::on_sent();
  if (remote_.load->is_sending_awaited.exchange(false)) at_inbound([](Inbound& inbound) { inbound.on_sent(); });
}

void MovedLink::refuse(const std::string& why) {
  link_.reset();
  at_inbound([why](Inbound& inbound) { inbound.refuse(why); });
}

}  // namespace zraft::host
