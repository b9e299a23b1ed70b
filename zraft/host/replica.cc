// SPDX-License-Identifier: Apache-2.0
//
// See replica.h.
#include "zraft/host/replica.h"

#include <algorithm>
#include <chrono>
#include <future>

#include "zraft/net/peer_name.h"

namespace zraft::host {
namespace {

constexpr std::chrono::milliseconds signal_pause{50};  // how often start() checks for a caught signal

}  // namespace

Result<std::unique_ptr<Replica>> Replica::start(ReplicaOptions options, Factory factory) {
  const auto self = std::ranges::find(options.peers, options.name, net::name_in);
  EmbedOptions& wanted = options.node;
  if (self == options.peers.end() && wanted.host.listen.empty()) {
    return fail(Code::bad_request,
                "no peer has the name of this node; add " + options.name + "@HOST:PORT to the peers");
  }
  wanted.host.name = options.name;
  if (!options.data_dir.empty()) wanted.data_dir = options.data_dir;
  if (wanted.host.listen.empty()) wanted.host.listen = net::address_in(*self);
  options.backends.insert_or_assign(options.group, std::move(factory));
  auto node = EmbeddedHost::start(std::move(wanted), std::move(options.backends), std::move(options.log));
  if (!node) return fail(node);
  const auto member = (*node)->member(options.group, std::move(options.callbacks));
  if (!member) return fail(member);
  if (const Result<> may = (*member)->may_block(); !may) return fail(may);
  std::unique_ptr<Replica> replica(new Replica(std::move(**member), std::move(*node)));
  std::promise<Result<>> promise;
  std::future<Result<>> formed = promise.get_future();
  replica->ensure_group(
      {.peers = std::move(options.peers), .backend = options.group, .if_unlisted = options.if_unlisted},
      options.timeout, [promise = std::move(promise)](Result<> how) mutable { promise.set_value(std::move(how)); });
  while (formed.wait_for(signal_pause) != std::future_status::ready) {
    if (const Result<> runs = replica->node().check_running(); !runs) return fail(runs);
  }
  if (const Result<> how = formed.get(); !how) return fail(how);
  return replica;
}

}  // namespace zraft::host
