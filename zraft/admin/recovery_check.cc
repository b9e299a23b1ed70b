// SPDX-License-Identifier: Apache-2.0
//
// See recovery_check.h.
#include "zraft/admin/recovery_check.h"

#include <utility>

#include "zraft/admin/async_admin.h"
#include "zraft/admin/copy_gate.h"
#include "zraft/client/client.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/tcp_network.h"

namespace zraft::client {
namespace {

constexpr Duration connect_timeout = Duration::seconds(1);

// True if a process listens at `address`, even a suspended one, because the kernel still accepts its connections.
bool is_listening(const std::string& address) {
  struct Probe final : node::LinkHandler {
    explicit Probe(net::EventLoop& its_loop) : loop(its_loop) {}
    void on_open() override {
      is_open = true;
      loop.stop();
    }
    void on_frame(node::FrameKind /*kind*/, const SharedBytes& /*body*/) override {}
    void on_closed(const Error& /*why*/) override { loop.stop(); }
    net::EventLoop& loop;
    bool is_open = false;
  };
  const auto loop = net::EventLoop::open();
  if (!loop) return true;
  net::TcpNetwork network(**loop, {});
  Probe probe(**loop);
  const auto link = network.connect(address, &probe);
  (*loop)->wake_at((*loop)->now() + connect_timeout, [&probe] { probe.loop.stop(); });
  (*loop)->run();
  return probe.is_open;
}

}  // namespace

Result<> ask_before_recovery(const net::PeerStatus& copy, const std::vector<raft::NodeId>& stopped, Settings settings,
                             Duration timeout) {
  settings.group = copy.group;
  for (const raft::Member& member : copy.membership.members) {
    const auto peer = net::parse_peer(member.peer);
    if (peer && member.id != copy.self) settings.hosts.push_back(peer->address);
  }
  if (settings.hosts.empty()) return {};
  const auto client = Client::connect(settings);
  if (!client) return fail(client);
  const std::vector<MemberStatus> rows = examine_cluster(**client, settings, timeout).members;
  if (Result<> may = check_recovery(copy, stopped, statuses_in(rows)); !may) return may;
  for (const MemberStatus& row : rows) {
    if (row.error.code == Code::ok || row.error.code == Code::not_found || !is_listening(row.address)) continue;
    return fail(Code::conflict, "the node at " + row.address + " runs, but does not tell what it has of " + copy.group +
                                    " (" + row.error.text + "). Stop it, or give the certificates that it needs");
  }
  return {};
}

}  // namespace zraft::client
