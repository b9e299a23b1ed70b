// SPDX-License-Identifier: Apache-2.0
//
// The state that the etcd port keeps for one group. Each call finds its group through ServedGroups. The memory budgets
// belong to the node, not to the group. While no client uses the group, none of its parts has a timer
// (group/member_status.h).
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <utility>

#include "zraft/etcd/auth/credentials.h"
#include "zraft/etcd/calls/client_urls.h"
#include "zraft/etcd/calls/costly_calls.h"
#include "zraft/etcd/calls/large_answer.h"
#include "zraft/etcd/calls/node_health.h"
#include "zraft/etcd/group/lease_renewals.h"
#include "zraft/etcd/group/watch_hub.h"

namespace zraft::etcd {

struct ServedGroupOptions {
  GroupOptions group = {};  // leave `group.identify` unset; ServedGroup overwrites it
  WatchHubOptions watches = {};
  AuthSettings auth = {};
  std::optional<Jwt> jwt = {};
  // The members' client URLs from before this node's restart, as the text that was last passed to `save_urls`.
  std::string saved_urls = {};
  ClientUrls::Save save_urls = [](const std::string& /*text*/) { return true; };
  node::Allowance kept_bytes = node::Allowance(std::size_t{128} << 20);  // memory for cached pages of large answers
  node::Allowance sorted_bytes = node::Allowance(std::size_t{256} << 20);
  std::uint32_t page_bytes = range_page_bytes;
  bool has_room_for_bulk = true;
  node::Allowance transaction_bytes = {};
  std::size_t operations_in_memory = SIZE_MAX;  // limit for the operations of one transaction, including nested ones
  std::size_t whole_lists = 64;                 // limit for concurrent calls that return a list without paging
};

struct ServedGroup {
  // Requires: the loop and the network outlive this object.
  ServedGroup(node::Loop& loop, node::Network& network, ServedGroupOptions options, Random random)
      : client(loop, network, with_users(std::move(options.group)), random),
        credentials(client, std::move(options.auth), std::move(options.jwt)),
        pages(client, options.page_bytes),
        large{client, pages, std::move(options.kept_bytes), std::move(options.sorted_bytes), options.has_room_for_bulk},
        operations_in_memory(options.operations_in_memory),
        transactions(loop, options.transaction_bytes, /*needs_room=*/false),
        whole_lists(loop, options.whole_lists, /*needs_room=*/true),
        watches(client, std::move(options.watches)),
        urls(client, options.saved_urls, std::move(options.save_urls)) {}

  GroupClient client;
  Credentials credentials;
  PagedReads pages;
  LargeAnswers large;
  const std::size_t operations_in_memory;
  CostlyCalls transactions;
  // Limits the number of concurrent calls that return a whole list in one answer: all leases, the keys of a lease, or
  // the users and roles.
  CostlyCalls whole_lists;
  WatchHub watches;
  // Batches the renewals of all clients while authentication is off.
  LeaseRenewals leases{client, [] { return kv::Caller(); }};
  ClientUrls urls;
  NodeHealth health{client};

 private:
  GroupOptions with_users(GroupOptions options) {
    options.identify = [this](const Answers& call) { return credentials.caller_of(call); };
    return options;
  }
};

// Finds the group of a call. A port serves only one group. Copies of this object refer to the same group, which must
// outlive the methods and their calls.
class ServedGroups {
 public:
  ServedGroups(ServedGroup& only) : only_(&only) {}
  [[nodiscard]] ServedGroup& of(const Answers& /*call*/) const { return *only_; }
  // Returns a handler for add() (unary_call.h). The handler calls `serve(client, request, reply)`, where `client` is
  // the GroupClient of the call's group.
  [[nodiscard]] auto with_client(auto serve) const {
    return
        [*this, serve](const auto& request, const auto& reply) { serve(of(*reply.caller()).client, request, reply); };
  }

 private:
  ServedGroup* only_;
};

}  // namespace zraft::etcd
