// SPDX-License-Identifier: Apache-2.0
//
// See local_member_links.h. A request and its reply begin with their id (docs/wire_format.md). Each client counts from
// 1, so a shared connection replaces the ids with its own.
#include "zraft/host/local_member_links.h"

#include "zraft/base/codec.h"

namespace zraft::host {
namespace {

constexpr std::size_t request_id_bytes = sizeof(std::uint64_t);

Bytes encoded_id(std::uint64_t id) {
  Bytes bytes;
  Encoder(bytes).u64(id);
  return bytes;
}

}  // namespace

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
      const net::Hello hello{.role = net::Hello::Role::host, .name = links_.name_};
      handler_->on_frame(node::FrameKind::hello, std::make_shared<const Bytes>(net::encode(hello)));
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

// A connection to another node. Its users own it, so each callback keeps it alive while it calls them.
struct MemberLinks::Trunk final : node::LinkHandler, std::enable_shared_from_this<Trunk> {
  struct Asked {
    std::uint64_t user = 0;
    std::uint64_t id = 0;
  };

  void on_frame(node::FrameKind kind, const SharedBytes& body) override {
    const auto self = shared_from_this();
    if (hello == nullptr) {
      hello_kind = kind;
      hello = body;
      return tell_all([this](node::LinkHandler& user) { user.on_frame(hello_kind, hello); });
    }
    if (kind != node::FrameKind::reply || body->size() < request_id_bytes) {
      return on_closed({Code::corrupt, link->remote() + " sent a frame that is no reply"});
    }
    const auto found = asked.find(Decoder(*body).u64());
    if (found == asked.end()) return;
    const Asked request = found->second;
    if (!net::is_early_reply(*body)) asked.erase(found);
    const auto user = users.find(request.user);
    if (user == users.end()) return;
    Bytes reply = encoded_id(request.id);
    reply.append(*body, request_id_bytes);
    user->second->on_frame(kind, std::make_shared<const Bytes>(std::move(reply)));
  }
  void on_closed(const Error& why) override {
    const auto self = shared_from_this();
    is_given_up = true;
    tell_all([&why](node::LinkHandler& user) { user.on_closed(why); });
  }
  void tell_all(const std::function<void(node::LinkHandler&)>& tell) {
    for (const auto& [number, handler] : std::map(users)) {
      if (users.contains(number)) tell(*handler);
    }
  }

  std::unique_ptr<node::Link> link;
  bool has_greeted = false;
  node::FrameKind hello_kind = {};
  SharedBytes hello;  // the first frame of the other node, which each user checks; null: none yet
  bool is_given_up = false;
  std::map<std::uint64_t, node::LinkHandler*> users;
  std::uint64_t last_user = 0;
  std::map<std::uint64_t, Asked> asked;  // by the id on this connection
  std::uint64_t last_id = 0;
};

// One client's share of a Trunk.
class MemberLinks::Branch final : public node::Link {
 public:
  Branch(MemberLinks& links, std::shared_ptr<Trunk> trunk, node::LinkHandler* handler)
      : links_(links), trunk_(std::move(trunk)), number_(++trunk_->last_user) {
    trunk_->users[number_] = handler;
  }
  ~Branch() override {
    trunk_->users.erase(number_);
    if (!links_.is_dismissing_) trunk_->is_given_up = true;
  }
  Branch(const Branch&) = delete;
  Branch& operator=(const Branch&) = delete;

  void set_handler(node::LinkHandler* handler) override { trunk_->users[number_] = handler; }
  void send(node::FrameKind kind, Pieces body) override {
    if (kind == node::FrameKind::hello) return greet(std::move(body));
    trunk_->asked[++trunk_->last_id] = {.user = number_, .id = Decoder(body.front().bytes).u64()};
    body.front().bytes.remove_prefix(request_id_bytes);
    body.insert(body.begin(), piece_of(encoded_id(trunk_->last_id)));
    trunk_->link->send(kind, std::move(body));
  }
  [[nodiscard]] std::size_t queued_bytes() const override { return trunk_->link->queued_bytes(); }
  [[nodiscard]] std::string remote() const override { return trunk_->link->remote(); }
  [[nodiscard]] const node::Principal* principal() const override { return trunk_->link->principal(); }

 private:
  void greet(Pieces hello) {
    if (!std::exchange(trunk_->has_greeted, true)) return trunk_->link->send(node::FrameKind::hello, std::move(hello));
    if (trunk_->hello == nullptr) return;
    links_.loop_.post([weak = std::weak_ptr(trunk_), number = number_] {
      const auto trunk = weak.lock();
      if (trunk != nullptr && trunk->users.contains(number)) {
        trunk->users[number]->on_frame(trunk->hello_kind, trunk->hello);
      }
    });
  }

  MemberLinks& links_;
  const std::shared_ptr<Trunk> trunk_;
  const std::uint64_t number_;
};

std::unique_ptr<node::Link> MemberLinks::connect(const std::string& address, node::LinkHandler* handler) {
  if (own_.contains(address)) return std::make_unique<OwnLink>(*this, handler);
  std::shared_ptr<Trunk> trunk = trunks_[address].lock();
  if (trunk == nullptr || trunk->is_given_up) {
    std::erase_if(trunks_, [](const auto& one) { return one.second.expired(); });
    trunks_[address] = trunk = std::make_shared<Trunk>();
    trunk->link = others_.connect(address, trunk.get());
  }
  return std::make_unique<Branch>(*this, std::move(trunk), handler);
}

}  // namespace zraft::host
