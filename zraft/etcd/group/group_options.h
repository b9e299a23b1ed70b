// SPDX-License-Identifier: Apache-2.0
//
// What the parts of a GroupClient (group_client.h) share: its options, and the types of its results.
#pragma once

#include <expected>
#include <functional>
#include <memory>
#include <string>

#include "zraft/base/move_only_function.h"
#include "zraft/client/async_client.h"
#include "zraft/etcd/group/answers.h"
#include "zraft/kv/revisions.h"
#include "zraft/net/wire.h"
#include "zraft/node/allowance.h"
#include "zraft/roles/guard.h"

namespace zraft::etcd {

template <class Value>
using Then = MoveOnlyFunction<void(std::expected<Value, Status>)>;
using StoreAnswer = std::expected<kv::RevisionAnswer, Status>;

using roles::Audited;

// The client of a read or a write. The store checks its etcd user, and the node's roles::Guard checks its certificate.
struct Sender {
  kv::Caller user;
  net::Requesters requesters;
  // True if the client's roles let it write only some keys. Its writes are then not batched with other writes.
  bool is_limited = false;

  [[nodiscard]] static Sender this_node() { return {.user = {.kind = kv::Caller::Kind::node}, .requesters = {}}; }
};

struct GroupOptions {
  std::string own_address = {};  // this node's "host:port"
  std::string name = "kv";       // the name of the group
  std::shared_ptr<net::TlsContext> tls = {};
  // An in-process connection to this node. If null, the GroupClient uses TCP, as it does for other nodes.
  std::shared_ptr<client::LocalNode> local_node = {};
  // This node's election timeout, from which step_timeout() and request_time() are computed.
  Duration election_timeout = Duration::seconds(1);
  bool raises_alarm = false;  // raise NOSPACE when the store refuses a write because of its quota
  // If true, the GroupClient learns who leads only from this node's member. It does not ask other nodes, because they
  // may have started a different group of the same name.
  bool needs_own_member = false;
  std::shared_ptr<roles::Guard> guard = {};  // checks requests against the roles of clients; null: there are no roles
  std::function<kv::Caller(const Answers&)> identify = {};  // finds a call's user; null: all are anonymous
  node::Allowance patient_bytes = {};                       // memory for writes that may outlive their calls

  // The timeout for a step that needs neither an election nor the disk.
  [[nodiscard]] Duration step_timeout() const { return client::step_timeout_for(election_timeout); }
  // The timeout of a request. The request then ends with `Unavailable`, so its client tries another node.
  [[nodiscard]] Duration request_time() const { return client::request_time_for(election_timeout); }
  // Returns the deadline for a request of this call. `caller` is null for a request of the node itself.
  [[nodiscard]] Instant deadline_of(const Answers* caller, Instant now) const {
    return caller == nullptr ? now + request_time() : std::min(now + request_time(), caller->deadline());
  }
};

}  // namespace zraft::etcd
