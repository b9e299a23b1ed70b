// SPDX-License-Identifier: Apache-2.0
//
// All that the port of etcd keeps for one group. A call looks its group up; budgets belong to the node. While no client
// uses the group, none of its parts has a timer (group/member_status.h).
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
  GroupOptions group = {};  // without `identify`
  WatchHubOptions watches = {};
  AuthSettings auth = {};
  std::optional<Jwt> jwt = {};
  std::string saved_urls = {};  // see ClientUrls
  ClientUrls::Save save_urls = [](const std::string& /*text*/) { return true; };
  node::Allowance kept_bytes = node::Allowance(std::size_t{128} << 20);  // see LargeAnswers
  node::Allowance sorted_bytes = node::Allowance(std::size_t{256} << 20);
  std::uint32_t page_bytes = range_page_bytes;
  bool has_room_for_bulk = true;
  node::Allowance transaction_bytes = {};
  std::size_t operations_in_memory = SIZE_MAX;  // of one transaction, with its inner ones
  std::size_t whole_lists = 64;                 // at a time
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
  CostlyCalls whole_lists;  // of leases, their keys, and accounts; each costs 1
  WatchHub watches;
  LeaseRenewals leases{client, [] { return kv::Caller(); }};  // for all clients, while no user is needed
  ClientUrls urls;
  NodeHealth health{client};

 private:
  GroupOptions with_users(GroupOptions options) {
    options.identify = [this](const Answers& call) { return credentials.caller_of(call); };
    return options;
  }
};

// The groups of a port. It serves one. Copies refer to the same group, which must outlive the methods and their calls.
class ServedGroups {
 public:
  ServedGroups(ServedGroup& only) : only_(&only) {}
  [[nodiscard]] ServedGroup& of(const Answers& /*call*/) const { return *only_; }
  // Makes a function for add() (unary_call.h) from one that takes the GroupClient, the request and the reply.
  [[nodiscard]] auto with_client(auto serve) const {
    return
        [*this, serve](const auto& request, const auto& reply) { serve(of(*reply.caller()).client, request, reply); };
  }

 private:
  ServedGroup* only_;
};

}  // namespace zraft::etcd
