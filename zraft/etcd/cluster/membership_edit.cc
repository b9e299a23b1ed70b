// SPDX-License-Identifier: Apache-2.0
//
// See membership_edit.h.
#include "zraft/etcd/cluster/membership_edit.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "zraft/etcd/group/statuses.h"

namespace zraft::etcd {
namespace {

constexpr Duration pause_of_edit = Duration::milliseconds(20);
constexpr Duration transient_error_max = Duration::seconds(1);  // see MembershipEdit::transient_error

class Editing : public std::enable_shared_from_this<Editing> {
 public:
  Editing(node::Loop& loop, client::AsyncClient& client, MembershipEdit edit, MoveOnlyFunction<void(Changed)> done)
      : loop_(loop), client_(client), edit_(std::move(edit)), done_(std::move(done)) {}

  void attempt() { ask(edit_.address, /*is_first=*/true); }

 private:
  void ask(const std::string& address, bool is_first) {
    const auto on_status = [self = shared_from_this(), address, is_first](const net::Reply& reply) {
      const auto* status = std::get_if<net::Status>(&reply.body);
      const bool has_member = status != nullptr && !status->peers.empty();
      if (has_member && status->peers.back().is(net::MemberRole::leader))
        return self->change(address, status->peers.back());
      // Finds the next node to ask. Usually the member's status names the leader. `reply.leader` is used instead if the
      // leader has a new address, or if the asked node's member was removed.
      const bool is_named = !reply.leader.empty() || !has_member;
      const auto next = net::parse_peer(is_named ? reply.leader : status->peers.back().leader);
      if (!next || !is_first) return self->retry_later();
      self->ask(next->address, /*is_first=*/false);
    };
    const Instant deadline = std::min(edit_.deadline, loop_.now() + client_.attempt_timeout());
    client_.ask_for_leader(address, net::GetStatus{client_.group()}, deadline, on_status);
  }

  void change(const std::string& address, const net::PeerStatus& leader) {
    if (leader.membership.is_joint() || leader.commit < leader.membership_index) return retry_later();
    Changed wanted = edit_.change(leader, was_sent_);
    const bool is_transient = !wanted && edit_.transient_error && wanted.error().text == edit_.transient_error->text;
    if (is_transient && loop_.now() + pause_of_edit < transient_until_) return retry_later();
    if (wanted && edit_.admit) {
      return std::exchange(edit_.admit, nullptr)([self = shared_from_this()](const Status& may) {
        may.code == Status::Code::ok ? self->attempt() : self->done_(std::unexpected(may));
      });
    }
    if (!wanted || *wanted == leader.membership) return done_(std::move(wanted));
    const auto on_reply = [self = shared_from_this(), wanted](const net::Reply& reply) {
      const Code code = reply.error.code;
      if (code == Code::ok) return self->done_(wanted);
      const bool is_final =
          code == Code::bad_request || code == Code::too_large || code == Code::unsupported || code == Code::denied;
      if (is_final) return self->done_(std::unexpected(status_of(reply.error)));
      const bool is_refused = code == Code::not_leader || code == Code::not_stable ||
                              code == Code::process_prev_change || code == Code::newer_exists;
      self->was_sent_ = self->was_sent_ || !is_refused;
      self->retry_later();
    };
    const net::ChangeMembers request{client_.group(), leader.membership_index, *wanted};
    client_.ask_for_leader(address, request, edit_.deadline, on_reply, edit_.requesters);
  }

  void retry_later() {
    if (edit_.deadline <= loop_.now() + pause_of_edit) return done_(std::unexpected(statuses::timed_out));
    loop_.wake_at(loop_.now() + pause_of_edit, [self = shared_from_this()] { self->attempt(); });
  }

  node::Loop& loop_;
  client::AsyncClient& client_;
  MembershipEdit edit_;
  MoveOnlyFunction<void(Changed)> done_;
  const Instant transient_until_ = loop_.now() + std::min(transient_error_max, (edit_.deadline - loop_.now()) / 2);
  bool was_sent_ = false;
};

}  // namespace

void edit_membership(node::Loop& loop, client::AsyncClient& client, MembershipEdit edit,
                     MoveOnlyFunction<void(Changed)> done) {
  std::make_shared<Editing>(loop, client, std::move(edit), std::move(done))->attempt();
}

}  // namespace zraft::etcd
