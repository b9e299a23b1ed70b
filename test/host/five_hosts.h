// SPDX-License-Identifier: Apache-2.0
//
// Test fixture with five hosts on a simulated network and disk, and functions to administer their group `kv`.
#pragma once

#include <gtest/gtest.h>

#include <deque>

#include "test/host/host_world.h"
#include "zraft/admin/async_admin.h"
#include "zraft/machines/memory_kv.h"

namespace zraft::host::test {

class FiveHosts : public ::testing::Test {
 protected:
  FiveHosts() {
    for (std::size_t n = 0; n < 5; ++n) {
      HostWorld& host = n == 0 ? hosts_.emplace_back() : hosts_.emplace_back(hosts_[0], "n" + std::to_string(n + 1));
      host.backends["memory"] = [] { return std::make_unique<machines::MemoryKv>(); };
      host.must_start();
    }
  }
  ~FiveHosts() override {
    for (HostWorld& host : hosts_) host.end();
    while (!hosts_.empty()) hosts_.pop_back();
  }

  static std::string peer(std::size_t n) { return "n" + std::to_string(n + 1) + "@n" + std::to_string(n + 1) + ":1"; }
  void run_seconds(std::int64_t seconds) { hosts_[0].run(Duration::seconds(seconds)); }
  void wipe(std::size_t n) {
    hosts_[n].end();
    hosts_[n].disk.wipe();
    hosts_[n].must_start();
  }

  // Runs a function of async_admin.h in the process of a host.
  Result<> at(std::size_t n, const auto& call) {
    HostWorld& host = hosts_[n];
    client::AsyncClient client(host.loop(), host.network(), {.hosts = {host.options.listen}}, Random(n),
                               client::AsyncClient::Place::inside_first_host);
    std::optional<Result<>> result;
    call(host.loop(), client, host.loop().now() + Duration::seconds(10), [&result](Result<> told) { result = told; });
    while (!result) host.run(Duration::milliseconds(5));
    return *result;
  }
  // Calls ensure_group() at host `n`: as the program that embeds this host, or else as an ordinary client.
  Error ensure(std::size_t n, bool is_program = true) {
    const Result<> result = at(n, [&](auto& loop, auto& client, Instant deadline, auto done) {
      client::ensure_group(loop, client, wanted_, deadline, Random(n), done, is_program ? hosts_[n].options.name : "");
    });
    return result ? Error{} : result.error();
  }
  Result<> change(client::MemberChange wanted) {
    wanted.group = "kv";
    return at(0, [&](auto& loop, auto& client, Instant deadline, auto done) {
      client::change_members(loop, client, wanted, deadline, Random(++changes_), nullptr, done);
    });
  }
  Result<> destroy(client::Destruction wanted = {}) {
    wanted.group = "kv";
    return at(0, [&](auto& loop, auto& client, Instant deadline, auto done) {
      client::destroy(loop, client, wanted, deadline,
                      [done](const auto& gone) { done(gone ? Result<>() : fail(gone)); });
    });
  }
  net::PeerStatus status(std::size_t n) {
    const net::Reply reply = hosts_[n].told(net::GetStatus{"kv"});
    return reply.error.code == Code::ok ? std::get<net::Status>(reply.body).peers.at(0) : net::PeerStatus();
  }
  bool votes(std::size_t n) { return status(n).is(net::MemberRole::leader, net::MemberRole::follower); }

  std::deque<HostWorld> hosts_;
  client::NewGroup wanted_{.name = "kv", .peers = {peer(0), peer(1), peer(2)}};
  std::uint64_t changes_ = 100;
};

}  // namespace zraft::host::test
