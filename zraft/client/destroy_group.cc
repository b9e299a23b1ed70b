// SPDX-License-Identifier: Apache-2.0
//
// Implements destroy_group() of async_admin.h: finds all members, and tells each member's node to delete it. The
// address in the membership may be outdated, so each request goes to the address that returned the member's status.
#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "zraft/base/move_only_function.h"
#include "zraft/client/async_admin.h"
#include "zraft/net/address.h"

namespace zraft::client {
namespace {

using Rows = std::vector<MemberStatus>;

class Destroying : public std::enable_shared_from_this<Destroying> {
 public:
  Destroying(AsyncClient& client, std::string group, std::string at, Instant deadline,
             MoveOnlyFunction<void(Result<>)> done)
      : client_(client), group_(std::move(group)), at_(std::move(at)), deadline_(deadline), done_(std::move(done)) {}

  void take(const Rows& rows) {
    for (const MemberStatus& row : rows) {
      if (!at_.empty() && row.peer != at_ && !is_at_new_address(row)) continue;
      if (row.error.code == Code::not_found || (row.error.code != Code::ok && does_answer(rows, row.peer))) continue;
      if (row.error.code != Code::ok) {
        note({row.error.code, row.peer + ": " + row.error.text});
        continue;
      }
      ++under_way_;
      is_found_ = true;
      client_.ask(row.address, net::DestroyPeer{group_, row.status.group_id, row.status.self}, deadline_,
                  [self = shared_from_this(), peer = row.peer](const net::Reply& reply) {
                    if (reply.error.code != Code::ok) self->note({reply.error.code, peer + ": " + reply.error.text});
                    if (--self->under_way_ == 0) self->finish();
                  });
    }
    if (under_way_ == 0) finish();
  }

 private:
  // True if `at_` names the row's node by its new address, while the membership still has the old address.
  [[nodiscard]] bool is_at_new_address(const MemberStatus& row) const {
    const auto at = net::parse_peer(at_);
    return at && at->address == row.address && (row.error.code != Code::ok || at->name == row.host);
  }
  // True if any row has a status from this member. Its node may have moved, and answer only at the new address.
  [[nodiscard]] static bool does_answer(const Rows& rows, const std::string& peer) {
    return std::ranges::any_of(
        rows, [&peer](const MemberStatus& row) { return row.peer == peer && row.error.code == Code::ok; });
  }
  void note(Error why) {
    if (!first_error_) first_error_ = std::move(why);
  }
  void finish() {
    if (first_error_) {
      const bool has_refused = first_error_->code == Code::denied;
      if (!has_refused) {
        first_error_->text += "; destroy the group again when this node is back, unless a new group has its name";
      }
      return std::exchange(done_, nullptr)(std::unexpected(*first_error_));
    }
    if (!is_found_) {
      return std::exchange(
          done_, nullptr)(fail(Code::not_found, at_.empty() ? "none of the nodes has a member of the group " + group_
                                                            : at_ + " has no member of the group " + group_));
    }
    std::exchange(done_, nullptr)({});
  }

  AsyncClient& client_;
  const std::string group_;
  const std::string at_;
  const Instant deadline_;
  MoveOnlyFunction<void(Result<>)> done_;
  std::size_t under_way_ = 0;
  bool is_found_ = false;
  std::optional<Error> first_error_;
};

}  // namespace

void destroy_group(node::Loop& loop, AsyncClient& client, std::string group, std::string at, Instant deadline,
                   MoveOnlyFunction<void(Result<>)> done) {
  std::vector<std::string> hosts = client.hosts();
  if (const auto peer = net::parse_peer(at)) hosts.push_back(peer->address);  // the members may not know this address
  auto destroying = std::make_shared<Destroying>(client, group, std::move(at), deadline, std::move(done));
  // Gathering gets half of the time, so that a silent node leaves time for the requests to the others.
  const Instant patience = loop.now() + (deadline - loop.now()) / 2;
  gather_status(loop, client, std::move(hosts), std::move(group), patience,
                [destroying](const Rows& rows) { destroying->take(rows); });
}

}  // namespace zraft::client
