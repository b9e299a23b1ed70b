// SPDX-License-Identifier: Apache-2.0
//
// See local_member_links.h.
#include "zraft/host/local_member_links.h"

namespace zraft::host {

class MemberLinks::OwnLink final : public node::Link {
 public:
  OwnLink(MemberLinks& links, node::LinkHandler* handler) : links_(links), handler_(handler) {}

  void set_handler(node::LinkHandler* handler) override { handler_ = handler; }
  void send(node::FrameKind kind, Pieces body) override {
    if (kind == node::FrameKind::hello) return greet();
    if (auto request = net::decode_request(body.front().bytes, body.front().owner)) submit(std::move(*request));
  }
  [[nodiscard]] bool carries_objects() const override { return true; }
  void send_object(std::any&& object, std::size_t /*size*/) override {
    submit(std::any_cast<net::Request&&>(std::move(object)));
  }
  [[nodiscard]] std::size_t queued_bytes() const override { return 0; }  // each handle has a limit
  [[nodiscard]] std::string remote() const override { return "this process"; }

 private:
  void greet() {
    links_.loop_.post([this, life = lifetime_.watch()] {
      if (life.is_over()) return;
      handler_->on_frame(node::FrameKind::hello, std::make_shared<const Bytes>(net::encode(links_.own_)));
    });
  }
  void submit(net::Request request) {
    auto answer = [this, &loop = links_.loop_, id = request.id, life = lifetime_.watch()](net::Reply reply) {
      reply.id = id;
      loop.post([this, life, object = std::any(std::move(reply))]() mutable {
        if (!life.is_over()) handler_->on_object(object);
      });
    };
    request.id = 0;
    links_.submit_(std::move(request), std::move(answer));
  }

  MemberLinks& links_;
  node::LinkHandler* handler_;
  node::Lifetime lifetime_;
};

std::unique_ptr<node::Link> MemberLinks::connect(const std::string& address, node::LinkHandler* handler) {
  if (address == own_.address) return std::make_unique<OwnLink>(*this, handler);
  return others_.connect(address, handler);
}

}  // namespace zraft::host
