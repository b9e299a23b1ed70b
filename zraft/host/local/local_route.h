// SPDX-License-Identifier: Apache-2.0
//
// The way from one loop to the node of its process, and back. If that loop is the one of the group's shard, a request
// is a plain call. Otherwise it is one task for that loop, and the answer is one task for this one. If too many
// such tasks wait, the answer is `busy`.
//
// For one loop, which must outlive it. No answer runs after it is destroyed.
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
  // `front_end`: the caller is one, and speaks like this. It is then checked as one on a connection would be, and gets
  // no larger answers. Empty: the caller is the node itself, or its program.
  LocalRoute(std::shared_ptr<LocalPort> port, node::Loop& loop, std::optional<net::Origin> front_end = std::nullopt);
  ~LocalRoute() override;
  LocalRoute(const LocalRoute&) = delete;
  LocalRoute& operator=(const LocalRoute&) = delete;

  void serve(net::Request&& request, net::Requesters requesters, Answer answer) override;
  [[nodiscard]] Result<> admit(const net::Requesters& requesters, net::RequestBody& request,
                               std::uint16_t version) override;
  [[nodiscard]] bool has_address(const std::string& address) const override;
  [[nodiscard]] const net::Hello& hello() const override { return port_->facts().hello; }

  // Like serve(), for a function of the host that is no request. `call` runs on the loop of this shard.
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
  const std::shared_ptr<const node::Principal> sender_;  // see roles::Caller
  const std::shared_ptr<Mailbox> mailbox_;
  const node::Allowance at_host_;  // for the requests of a front end that no member serves
  std::function<bool(const std::string& address)> is_own_;
  std::uint64_t handle_ = 0;
};

}  // namespace zraft::host
