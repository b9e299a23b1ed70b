// SPDX-License-Identifier: Apache-2.0
//
// A group on the second shard depends on no other thread: it keeps working while the first shard is blocked.
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <future>
#include <memory>

#include "test/net_real/real_world.h"
#include "zraft/host/embed.h"
#include "zraft/host/host.h"
#include "zraft/kv/messages.h"
#include "zraft/machines/memory_kv.h"
#include "zraft/net/tcp_network.h"
#include "zraft/net/wire.h"

namespace zraft::host {
namespace {

class SecondShard : public testing::Test {
 protected:
  static constexpr Duration timeout = Duration::seconds(20);

  void SetUp() override {
    EmbedOptions options{.host = {.name = "n1", .listen = "127.0.0.1:0"}, .data_dir = place_.string(), .shards = 2};
    options.host.on_leadership = [this](const std::string&, bool leads) {
      elections_.change([leads](int& count) { count += leads ? 1 : 0; });
    };
    auto started =
        EmbeddedHost::start(options, {{"memory", [] { return std::make_unique<machines::MemoryKv>(); }}}, {});
    ASSERT_TRUE(started) << started.error().text;
    host_ = std::move(*started);
    create(77, 1);
  }
  void TearDown() override {
    unblock_.set_value();
    loop_.on_loop([this] {
      link_.reset();
      network_.reset();
    });
    host_.reset();
    std::filesystem::remove_all(place_);
  }

  void create(std::uint64_t id, int elections) {
    const std::string peer = "n1@" + host_->address();
    const net::StartPeer wanted{.group = "kv",
                                .group_id = {id},
                                .backend = "memory",
                                .self = {1},
                                .peer = peer,
                                .membership = raft::membership_of({{{1}, peer}})};
    ASSERT_EQ(host_->call(wanted, timeout).error, Error{});
    elections_.wait([elections](int count) { return count >= elections; });
  }
  void block_first_thread() {
    std::promise<void> blocked;
    const std::future<void> is_blocked = blocked.get_future();
    host_->post([blocked = std::move(blocked), end = unblock_.get_future()](Host&) mutable {
      blocked.set_value();
      end.wait_for(net::test::deadline * 3);
    });
    is_blocked.wait();
  }
  void send(node::FrameKind kind, const Bytes& body) {
    loop_.on_loop([&] { link_->send(kind, {piece_of(body)}); });
  }
  void request(std::uint64_t id, net::RequestBody body) {
    send(node::FrameKind::request, net::encode(net::Request{.id = id, .timeout_ms = 20'000, .body = std::move(body)}));
  }

  template <class Network, class... Arguments>
  void expect_a_write_and_its_event(Arguments&... arguments) {
    loop_.on_loop([&] {
      network_ = std::make_unique<Network>(arguments...);
      link_ = network_->connect(host_->address(), &frames_);
    });
    send(node::FrameKind::hello, net::encode(net::Hello{.role = net::Hello::Role::client, .name = "a test"}));
    request(1, net::Watch{.group = "kv", .is_persistent = true, .query = get()});
    frames_.wait_frames(2);
    block_first_thread();
    request(2, net::Propose{.group = "kv", .data = put()});
    const auto frames = frames_.wait_frames(4);
    ASSERT_EQ(frames.size(), 4U);
    EXPECT_EQ(net::decode_watch_event(*frames[2].second).value().changes.size(), 1U);
    EXPECT_EQ(net::decode_reply(*frames[3].second).value().error, Error{});
  }
  static Bytes put() { return kv::encode(kv::Command(kv::Put{"one", "1"})); }
  static Bytes get() { return kv::encode(kv::Query(kv::Get{"one"})); }

  const std::filesystem::path place_ =
      std::filesystem::temp_directory_path() / ("zraft_shard_threads_test." + std::to_string(::getpid()));
  net::test::Watched<int> elections_;
  std::promise<void> unblock_;
  std::unique_ptr<EmbeddedHost> host_;
  net::test::Recorder frames_;
  net::test::RealLoop loop_;
  std::unique_ptr<node::Network> network_;
  std::unique_ptr<node::Link> link_;
};

TEST_F(SecondShard, ServesAConnectionAndItsWatches) {
  net::NetworkSettings settings;
  expect_a_write_and_its_event<net::TcpNetwork>(*loop_, settings);
}

TEST_F(SecondShard, ServesTheConnectionOfAFrontEnd) {
  const net::NetworkSettings settings = host_->network_settings();
  expect_a_write_and_its_event<net::TcpNetwork>(*loop_, settings);
}

TEST_F(SecondShard, ServesCallsInsideTheProcess) {
  ASSERT_TRUE(host_->propose("kv", put(), timeout));
  block_first_thread();
  auto write = std::async([this] { return host_->propose("kv", put(), timeout); });
  ASSERT_EQ(write.wait_for(net::test::deadline), std::future_status::ready);
  EXPECT_TRUE(write.get());
  EXPECT_TRUE(host_->query("kv", get(), timeout));
}

TEST_F(SecondShard, PassesOnCallsForAGroupThatWasCreatedAgainElsewhere) {
  ASSERT_TRUE(host_->propose("kv", put(), timeout));
  ASSERT_EQ(host_->call(net::DestroyPeer{"kv", {77}, {1}}, timeout).error, Error{});
  create(78, 2);
  EXPECT_TRUE(host_->propose("kv", put(), timeout));
}

}  // namespace
}  // namespace zraft::host
