// SPDX-License-Identifier: Apache-2.0
//
// The functions of GroupClient (group_client.h) that read changes for watches. A member waits for an entry of the log,
// and a watch for a revision. The two are different numbers, so only an earlier answer tells which entry to wait after.
#include <utility>

#include "zraft/etcd/group/group_client.h"
#include "zraft/net/wire.h"

namespace zraft::etcd {
namespace {

constexpr Duration wait_for_change = Duration::seconds(4);

// True for errors that are specific to one node, so that another node may succeed.
bool is_of_this_node(Code code) { return code == Code::not_found || code == Code::stopped || code == Code::loading; }

// Older builds cannot decode ReadChanges::among and `wants_compacted`, and the oldest not even `passed`. So `read` is
// retried without these fields where possible. Without `among`, the answer has more changes.
template <class Read>
void read_at_any_build(kv::ReadChanges query, GroupClient::Then<kv::RevisionAnswer> then, Read read) {
  const kv::RevisionQuery first = query;
  read(first, [query = std::move(query), then = std::move(then), read](auto answer) mutable {
    const bool is_refused = !answer && (answer.error().code == Status::Code::invalid_argument ||
                                        answer.error().code == Status::Code::unimplemented);
    if (is_refused && !query.among.empty()) {
      query.among.clear();
      query.wants_compacted = false;
      return read_at_any_build(std::move(query), std::move(then), read);
    }
    if (!is_refused || query.passed != 0U) return then(std::move(answer));
    query.passed.reset();
    read(std::move(query), std::move(then));
  });
}

}  // namespace

void GroupClient::read_changes(kv::ReadChanges query, Then<kv::RevisionAnswer> then) {
  read_at_any_build(std::move(query), after_accounts(std::move(then)),
                    [this](const kv::RevisionQuery& each, Then<kv::RevisionAnswer> done) {
                      read_here(nullptr, each, std::move(done));
                    });
}

// Reads a known revision without waiting: a restarted member knows no entry with a change, and would wait in vain.
void GroupClient::await_changes(kv::ReadChanges query, Then<kv::RevisionAnswer> then) {
  if (query.from <= answered_.revision) return read_changes(std::move(query), std::move(then));
  read_at_any_build(std::move(query), after_accounts(std::move(then)),
                    [this, after = answered_.index](const kv::RevisionQuery& each, Then<kv::RevisionAnswer> done) {
                      const auto send = [this, after](Bytes message, Then<kv::RevisionAnswer> answered) {
                        ask_after(after, std::move(message), std::move(answered));
                      };
                      send_as<kv::RevisionAnswer>(identify(nullptr), encode(each), send, std::move(done));
                    });
}

// Asks this node, and then the leader.
void GroupClient::ask_after(raft::Index after, Bytes query, Then<kv::RevisionAnswer> then) {
  const net::QueryChanges request{.group = options_.name, .after = after, .data = std::move(query)};
  const Instant deadline = loop_.now() + wait_for_change;
  const bool cannot_follow = has_member_ && (!is_current_ || is_stalled_ || !member_.problem.empty());
  const bool has_leader = !member_.leader.empty() && !client_.leader().empty();
  client_.ask(cannot_follow && has_leader ? client_.leader() : options_.own_address, request, deadline,
              [this, request, deadline, then = std::move(then)](const net::Reply& reply) mutable {
                const std::string leader = client_.leader();
                const bool is_elsewhere = is_of_this_node(reply.error.code) && !leader.empty() &&
                                          leader != options_.own_address && loop_.now() < deadline;
                if (!is_elsewhere) return then(take_answer(reply));
                client_.ask(leader, request, deadline, [this, then = std::move(then)](const net::Reply& other) mutable {
                  then(take_answer(other));
                });
              });
}

}  // namespace zraft::etcd
