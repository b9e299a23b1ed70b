// SPDX-License-Identifier: Apache-2.0
//
// Implements destroy() of async_admin.h: finds all members, and tells each member's node to delete it. The address in
// the membership may be outdated, so each request goes to the address that returned the member's status. A node that
// still loads its groups refuses a deletion. The search then begins again, because that node may report other members.
#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "zraft/admin/advice.h"
#include "zraft/admin/async_admin.h"
#include "zraft/admin/copy_gate.h"
#include "zraft/base/move_only_function.h"
#include "zraft/net/address.h"

namespace zraft::client {
namespace {

constexpr Duration pause_for_start = Duration::milliseconds(50);

using Rows = std::vector<MemberStatus>;
using Destroyed = MoveOnlyFunction<void(Result<std::vector<std::string>>)>;

class Destroying : public std::enable_shared_from_this<Destroying> {
 public:
  Destroying(node::Loop& loop, AsyncClient& client, Destruction wanted, Instant deadline, Destroyed done)
      : loop_(loop), client_(client), wanted_(std::move(wanted)), deadline_(deadline), done_(std::move(done)) {}

  // Gathers the statuses of the nodes. Uses at most a third of the remaining time, so that time is left for the
  // deletions even if a node is silent.
  void find_members() {
    std::vector<std::string> hosts = given_;
    // Query the peer's own address too, because the members may not know that address.
    if (wanted_.peer) hosts.push_back(net::parse_peer(*wanted_.peer)->address);
    for (const MemberStatus& row : rows_) hosts.push_back(row.address);
    gather_status(loop_, client_, std::move(hosts), wanted_.group, loop_.now() + ((deadline_ - loop_.now()) / 3),
                  [self = shared_from_this()](Rows rows) { self->take(std::move(rows)); });
  }

 private:
  // Picks the members to delete from `rows`, and starts deleting. Members on nodes that the caller has named are
  // deleted last, so that a repeated call can still find the remaining members through those nodes.
  void take(Rows rows) {
    rows_ = std::move(rows);
    std::vector<const MemberStatus*> first;
    for (const MemberStatus& row : rows_) {
      if (!is_meant(row)) continue;
      was_destroyed_ = was_destroyed_ || (wanted_.peer ? row.was_destroyed : row.is_group_gone);
      if (row.error.code == Code::not_found ||
          (row.error.code != Code::ok && does_answer(wanted_.peer.value_or(row.peer))))
        continue;
      if (row.error.code != Code::ok) {
        note(row, row.error);
      } else if ((!wanted_.id || *wanted_.id == row.status.group_id) && &row == &row_of(row.status)) {
        (std::ranges::count(given_, row.address) == 0 ? first : last_).push_back(&row);
      }
    }
    destroy(first);
  }

  void destroy(const std::vector<const MemberStatus*>& members) {
    under_way_ = members.size() + 1;
    // `ends_group` tells a node that the whole group is gone, so it is never set when only one member is deleted.
    // Normally only the last batch of requests sets it, and only if nothing has failed. For `_roles`, the group that
    // stores the access roles, every batch sets it, because a node that does not get it keeps enforcing the roles.
    const bool is_last = (!first_error_ && last_.empty()) || wanted_.group == "_roles";
    const DeletionOptions options{.is_checked = wanted_.peer && !wanted_.is_forced,
                                  .is_dry_run = wanted_.is_dry_run,
                                  .ends_group = !wanted_.peer && is_last};
    for (const MemberStatus* row : members) {
      destroy_copy(client_, rows_, *row, options, deadline_, [self = shared_from_this(), row](const Result<>& gone) {
        gone ? void(self->peers_.insert(row->peer)) : self->note(*row, gone.error());
        self->end_one();
      });
    }
    end_one();
  }
  void end_one() {
    if (--under_way_ == 0) last_.empty() ? finish() : destroy(std::exchange(last_, {}));
  }

  // Returns the row of `member`. If it answers at several addresses, prefers an address that the caller has named.
  [[nodiscard]] const MemberStatus& row_of(const net::PeerStatus& member) const {
    return *std::ranges::max_element(rows_, {}, [&](const MemberStatus& row) {
      const bool is_same = row.error.code == Code::ok && row.status.group_id == member.group_id &&
                           row.status.self == member.self && is_meant(row);
      return std::pair(is_same, std::ranges::count(given_, row.address) != 0);
    });
  }
  [[nodiscard]] bool is_meant(const MemberStatus& row) const {
    return !wanted_.peer || row.peer == *wanted_.peer || is_at_new_address(row);
  }
  // True if `wanted_.peer` names the row's node by its new address, while the membership still has the old address.
  [[nodiscard]] bool is_at_new_address(const MemberStatus& row) const {
    const auto at = net::parse_peer(*wanted_.peer);
    return at->address == row.address && (row.error.code != Code::ok || at->name == row.host);
  }
  // True if the member `peer` has answered the status request at any address. All of `rows_` is searched, because a
  // node that has moved fails at its old address and answers at its new one.
  [[nodiscard]] bool does_answer(const std::string& peer) const {
    return std::ranges::any_of(
        rows_, [&peer](const MemberStatus& row) { return row.peer == peer && row.error.code == Code::ok; });
  }

  void note(const MemberStatus& row, const Error& why) {
    has_met_loading_node_ = has_met_loading_node_ || why.code == Code::loading;
    if (first_error_) return;
    first_error_ = why.code == Code::conflict ? why : Error{why.code, row.peer + ": " + why.text};
    if (why.code == Code::conflict || why.code == Code::denied) return;
    // The suggested command gets --id, so that it cannot delete a later group with the same name.
    const auto lists_it = std::ranges::find_if(rows_, [&row](const MemberStatus& one) {
      return std::ranges::count(one.status.membership.members, row.peer, &raft::Member::peer) != 0;
    });
    CommandWords id;
    if (lists_it != rows_.end()) id = {"--id", std::to_string(lists_it->status.group_id.value)};
    const CommandWords again = wanted_.peer ? deletion_of(row.address, wanted_.group, *wanted_.peer, id)
                                            : command_of(row.address, "destroy", {wanted_.group}, id);
    first_error_->text += "; when this node is back, delete its copy with: " + shell_line(again);
  }

  void finish() {
    if (std::exchange(has_met_loading_node_, false) && loop_.now() < last_search_) {
      first_error_.reset();
      loop_.wake_at(loop_.now() + pause_for_start, [self = shared_from_this()] { self->find_members(); });
      return;
    }
    Destroyed done = std::exchange(done_, nullptr);
    if (first_error_ && !peers_.empty() && !wanted_.is_dry_run) {
      // timeout and all_failed would tell the caller that nothing was changed, so report io instead.
      if (first_error_->code == Code::timeout || first_error_->code == Code::all_failed) first_error_->code = Code::io;
      first_error_->text += ". Other members were destroyed";
    }
    if (first_error_) return done(std::unexpected(*first_error_));
    if (peers_.empty() && !was_destroyed_ && !wanted_.id && !wanted_.is_only_if_needed) {
      const std::string where = wanted_.peer ? *wanted_.peer + " has no" : "none of the nodes has a";
      return done(fail(Code::not_found, where + " member of the group " + wanted_.group));
    }
    done(std::vector(peers_.begin(), peers_.end()));
  }

  node::Loop& loop_;
  AsyncClient& client_;
  const std::vector<std::string> given_ = client_.hosts();
  const Destruction wanted_;
  const Instant deadline_;
  // No search for members begins after this time, because the deletions need the rest of the time.
  const Instant last_search_ = deadline_ - ((deadline_ - loop_.now()) / 3) - pause_for_start;
  Destroyed done_;
  Rows rows_;
  std::vector<const MemberStatus*> last_;
  std::set<std::string> peers_;  // members whose data has been deleted
  std::size_t under_way_ = 0;
  bool was_destroyed_ = false;
  // True if a node was still loading its data, and so has returned an error, since the last find_members().
  bool has_met_loading_node_ = false;
  std::optional<Error> first_error_;
};

}  // namespace

// Since version 13, the node checks the deletion itself with the other members, and so notices a concurrent deletion.
void destroy_copy(AsyncClient& client, const Rows& rows, const MemberStatus& copy, DeletionOptions options,
                  Instant deadline, MoveOnlyFunction<void(Result<>)> done, net::Requesters requesters) {
  const net::PeerStatus& member = copy.status;
  // Skip the safety check for a leftover member: the group continues without it, and has all of its writes. The check
  // could fail, because that member's node may not know where the group runs now.
  options.is_checked = options.is_checked && !is_left_over(member, statuses_in(rows));
  const bool is_judged_here =
      options.is_dry_run || member.version_newest < versions::v13 || is_beyond_recovery(member, statuses_in(rows));
  if (options.is_checked && is_judged_here) {
    if (Result<> may = check_deletion(member, statuses_in(rows)); !may) return done(std::move(may));
  }
  if (options.is_dry_run) return done({});
  const net::DestroyPeer body{.group = member.group,
                              .group_id = member.group_id,
                              .self = member.self,
                              .is_checked = options.is_checked,
                              .ends_group = options.ends_group};
  client.ask(
      copy.address, body, deadline,
      [done = std::move(done)](const net::Reply& reply) mutable {
        done(reply.error.code == Code::ok ? Result<>() : std::unexpected(reply.error));
      },
      std::move(requesters));
}

void destroy(node::Loop& loop, AsyncClient& session, Destruction wanted, Instant deadline, Destroyed done) {
  const auto peer = wanted.peer ? net::parse_peer(*wanted.peer) : net::PeerName();
  const Result<> good = peer ? check_group_name(wanted.group) : fail(peer);
  if (!good) return loop.post([good, done = std::move(done)]() mutable { done(fail(good)); });
  std::make_shared<Destroying>(loop, session, std::move(wanted), deadline, std::move(done))->find_members();
}

}  // namespace zraft::client
