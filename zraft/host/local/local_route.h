// SPDX-License-Identifier: Apache-2.0
//
// Carries requests from one loop to the node in the same process, and the answers back. If that loop also runs the
// group's shard, a request is a plain call. Otherwise the request is posted to the shard's loop, and the answer is
// posted back. If too many posted requests wait, the answer is `busy`.
//
// A route belongs to one loop, which must outlive it. No answer callback runs after the route is destroyed.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "zraft/client/local_node.h"
#include "zraft/host/local/local_port.h"
#include "zraft/node/allowance.h"

namespace zraft::host {

class LocalRoute final : public client::LocalNode {
 public:
  // Set `front_end` if the route serves a front end (the HTTP or etcd server); its value says whose rights apply. As on
  // a network connection, requests are then checked, and answers are limited in size. Pass nullopt if the route serves
  // the node itself, or the program that embeds the node.
  LocalRoute(std::shared_ptr<LocalPort> port, node::Loop& loop, std::optional<net::Origin> front_end = std::nullopt);
  ~LocalRoute() override;
  LocalRoute(const LocalRoute&) = delete;
  LocalRoute& operator=(const LocalRoute&) = delete;

  void serve(net::Request&& request, net::Requesters requesters, Answer answer) override;
  [[nodiscard]] Result<> admit(const net::Requesters& requesters, net::RequestBody& request,
                               std::uint16_t version) override;
  [[nodiscard]] bool has_address(const std::string& address) const override;
  [[nodiscard]] const net::Hello& hello() const override { return port_->facts().hello; }

  // Like serve(), but instead of serving a request, runs `call` with the Host on the loop of `shard`.
  void call(std::size_t shard, MoveOnlyFunction<void(Host&, Answer)> call, Answer answer);
  // Sets the predicate that recognises further addresses of the node, such as its address in the membership.
  void set_own(std::function<bool(const std::string& address)> is_own) { is_own_ = std::move(is_own); }
  // Marks the requests of this route as those of one LocalMember; see roles::Caller.
  void set_handle(std::uint64_t handle) { handle_ = handle; }
  [[nodiscard]] std::uint64_t handle() const { return handle_; }
  [[nodiscard]] LocalPort& port() const { return *port_; }

 private:
  struct Mailbox;

  [[nodiscard]] bool is_on(std::size_t shard) const { return port_->facts().shards[shard].loop == &loop_; }
  [[nodiscard]] Answer way_back(std::size_t shard, Answer answer, bool is_query);
  template <class Call>
  void run_at(std::size_t shard, std::size_t bytes, Call call, Answer back);

  const std::shared_ptr<LocalPort> port_;
  node::Loop& loop_;
  const std::optional<net::Origin> front_end_;
  // The identity under which this route sends its requests (roles::Caller::sender()). May be null.
  const std::shared_ptr<const node::Principal> sender_;
  const std::shared_ptr<Mailbox> mailbox_;
  // Limits the memory of a front end's unanswered requests. Reads, writes and session requests do not count.
  const node::Allowance at_host_;
  std::function<bool(const std::string& address)> is_own_;
  std::uint64_t handle_ = 0;
};

}  // namespace zraft::host
