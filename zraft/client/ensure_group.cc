// SPDX-License-Identifier: Apache-2.0
//
// ensure_group() of async_admin.h: creates the group if no host has it, and waits until it has a leader. If another
// client creates the group at the same time, the creation fails with already_present or busy, and the status is read
// again.
#include <algorithm>
#include <memory>
#include <utility>

#include "zraft/base/move_only_function.h"
#include "zraft/client/async_admin.h"
#include "zraft/net/address.h"

namespace zraft::client {
namespace {

constexpr Duration pause = Duration::milliseconds(50);
constexpr Duration look_timeout = Duration::seconds(1);

class Ensuring : public std::enable_shared_from_this<Ensuring> {
 public:
  Ensuring(node::Loop& loop, AsyncClient& session, NewGroup group, Instant deadline, Random random,
           MoveOnlyFunction<void(Result<>)> done)
      : loop_(loop),
        session_(session),
        group_(std::move(group)),
        deadline_(deadline),
        random_(random),
        done_(std::move(done)) {
    for (const std::string& peer : group_.peers) {
      if (const auto parsed = net::parse_peer(peer)) hosts_.push_back(parsed->address);
    }
  }

  void look() {
    const Instant until = std::min(deadline_, loop_.now() + look_timeout);
    gather_status(loop_, session_, hosts_, group_.name, until,
                  [self = shared_from_this()](const std::vector<MemberStatus>& rows) { self->on_rows(rows); });
  }

 private:
  void on_rows(const std::vector<MemberStatus>& rows) {
    const auto is_there = [](const MemberStatus& row) { return row.error.code == Code::ok; };
    const auto is_led = [&](const MemberStatus& row) { return is_there(row) && !row.status.leader.empty(); };
    if (std::ranges::any_of(rows, is_led)) return finish({});
    if (std::ranges::none_of(rows, is_there)) return create();
    look_again({Code::timeout, "the group " + group_.name + " exists, but has no leader: see `zraft status`"});
  }

  void create() {
    create_group(loop_, session_, group_, deadline_, random_.fork(),
                 [self = shared_from_this()](const Result<>& created) { self->on_created(created); });
  }
  void on_created(const Result<>& created) {
    if (created) return look();
    const Code code = created.error().code;
    if (code == Code::already_present || code == Code::busy) return look_again(created.error());
    finish(created);
  }

  void look_again(const Error& why) {
    const Instant next = loop_.now() + Duration::nanoseconds(random_.between(pause.ns / 2, pause.ns));
    if (next >= deadline_) return finish(std::unexpected(why));
    loop_.wake_at(next, [self = shared_from_this()] { self->look(); });
  }

  void finish(Result<> result) { std::exchange(done_, nullptr)(std::move(result)); }

  node::Loop& loop_;
  AsyncClient& session_;
  const NewGroup group_;
  const Instant deadline_;
  Random random_;
  MoveOnlyFunction<void(Result<>)> done_;
  std::vector<std::string> hosts_;
};

}  // namespace

void ensure_group(node::Loop& loop, AsyncClient& session, NewGroup group, Instant deadline, Random random,
                  MoveOnlyFunction<void(Result<>)> done) {
  auto ensuring =
      std::make_shared<Ensuring>(loop, session, std::move(group), deadline, random, std::move(done));
  loop.post([ensuring] { ensuring->look(); });
}

}  // namespace zraft::client
