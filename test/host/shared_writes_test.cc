// SPDX-License-Identifier: Apache-2.0
//
// Writes that share a request pass the same checks of a host as single writes, or are refused.
#include <gtest/gtest.h>

#include "test/host/caller.h"
#include "zraft/base/versions.h"
#include "zraft/kv/messages.h"
#include "zraft/kv/revisions.h"
#include "zraft/machines/memory_kv.h"
#include "zraft/roles/roles.h"

namespace zraft::host::test {
namespace {

// The parameter is the number of shards. With several shards, the connection moves to the shard of its group.
class WritesInOneRequest : public ::testing::TestWithParam<std::size_t> {
 protected:
  void start() {
    world_.shards = GetParam();
    world_.backends["memory"] = [] { return std::make_unique<machines::MemoryKv>(); };
    world_.must_start();
    create("kv", 77);
    world_.fabric.set_principal(world_.other, {.names = {"alice"}, .common_name = "alice"});
    alice_.emplace(world_);
    alice_->greet();
    const net::Reply opened = ask(net::OpenSession{.group = "kv", .nonce = {1, 2}, .session_timeout_ms = 60'000});
    session_ = std::get<net::SessionOpened>(opened.body).session;
  }
  void create(const std::string& group, std::uint64_t id) {
    net::StartPeer wanted = lone_peer(group, id);
    wanted.backend = "memory";
    wanted.version = versions::v11;
    EXPECT_EQ(world_.told(wanted).error, Error{});
    world_.run(Duration::seconds(1));
  }
  net::Reply ask(net::RequestBody body) {
    alice_->request(++last_id_, std::move(body));
    return alice_->reply_to(last_id_);
  }
  net::Reply write(std::uint64_t sequence, const std::vector<Bytes>& commands, const std::string& group = "kv") {
    Bytes packed;
    for (const BytesView command : commands) Encoder(packed).bytes(command);
    return ask(net::SessionWrites{.group = group,
                                  .session = session_,
                                  .sequence = sequence,
                                  .is_ordered = is_ordered_,
                                  .commands = {piece_of(std::move(packed)), commands.size()},
                                  .skipped = skipped_});
  }
  // Returns each write's index, relative to the entry that opened the session, or 0 if the write was refused.
  [[nodiscard]] std::vector<std::uint64_t> indexes_of(const net::Reply& reply) const {
    std::vector<std::uint64_t> indexes;
    for (const node::Settled& one : std::get<net::Results>(reply.body).each) {
      indexes.push_back(one.index == raft::Index{} ? 0 : one.index.value - session_.value);
    }
    return indexes;
  }
  static Bytes put(const Bytes& key) { return kv::encode(kv::Command(kv::Put{key, "1"})); }

  HostWorld world_;
  std::optional<Caller> alice_;
  node::SessionId session_;
  bool is_ordered_ = true;
  std::uint16_t skipped_ = 0;
  std::uint64_t last_id_ = 0;
};

TEST_P(WritesInOneRequest, AreAppliedOnceEachAndInOrder) {
  using Indexes = std::vector<std::uint64_t>;
  start();
  EXPECT_EQ(indexes_of(write(1, {put("a"), put("b")})), (Indexes{1, 2}));
  EXPECT_EQ(indexes_of(write(2, {put("b"), put("c")})), (Indexes{2, 4}));
  EXPECT_EQ(indexes_of(write(5, {put("e"), put("f")})), (Indexes{0, 0}));
  EXPECT_EQ(indexes_of(write(4, {put("d"), "no command", put("f")})), (Indexes{7}));
  EXPECT_EQ(indexes_of(write(UINT64_MAX, {put("x"), put("y")})), (Indexes{0}));
}

TEST_P(WritesInOneRequest, SkipOthersForGood) {
  using Indexes = std::vector<std::uint64_t>;
  start();
  EXPECT_EQ(indexes_of(write(1, {put("a")})), (Indexes{1}));
  skipped_ = 2;
  EXPECT_EQ(indexes_of(write(5, {put("e")})), (Indexes{0})) << "the second write is still missing";
  EXPECT_EQ(indexes_of(write(4, {put("d"), put("e")})), (Indexes{3, 4}));
  skipped_ = 0;
  EXPECT_EQ(indexes_of(write(2, {put("b"), put("c"), put("d")})), (Indexes{0, 0, 3}));
  skipped_ = UINT16_MAX;
  EXPECT_EQ(indexes_of(write(9, {put("i")})), (Indexes{8}));
}

TEST_P(WritesInOneRequest, KeepTheirIndexesInARetryAlsoWithoutAnOrder) {
  start();
  is_ordered_ = false;
  const auto first = indexes_of(write(1, {put("a"), put("b")}));
  EXPECT_EQ(indexes_of(write(1, {put("a"), put("b")})), first);
}

TEST_P(WritesInOneRequest, GetAWindowThatTheirSessionCanHold) {
  start();
  const std::vector<Bytes> puts(net::SessionWrites::count_max, put("a"));
  for (std::uint64_t first = 1; first <= session::replies_max_v11; first += puts.size()) {
    const net::Reply reply = write(first, puts);
    EXPECT_NE(indexes_of(reply).back(), 0U);
    EXPECT_EQ(std::get<net::Results>(reply.body).window, session::replies_max_v11);
  }
  EXPECT_EQ(indexes_of(write(session::replies_max_v11 + 1, puts)).front(), 0U);
}

// A new leader does not know the speed of its state machine yet, so it accepts the writes of a request in parts.
TEST_P(WritesInOneRequest, GetEarlyResultsUnlessTheirClientIsOld) {
  const auto early = [this] { return std::ranges::count_if(alice_->replies, &net::Reply::is_early); };
  start();
  EXPECT_EQ(indexes_of(write(1, std::vector<Bytes>(40, put("a")))).back(), 40U);
  EXPECT_EQ(early(), 1);
  alice_.emplace(world_);
  alice_->version = versions::v11;
  alice_->greet();
  EXPECT_EQ(indexes_of(write(41, std::vector<Bytes>(1'000, put("a")))).back(), 1'040U);
  EXPECT_EQ(early(), 0);
}

TEST_P(WritesInOneRequest, GetASmallerWindowForLargeAnswers) {
  start();
  const net::Reply reply = write(1, {kv::encode(kv::Command(kv::Put{"a", Bytes(1'000, 'v')})),
                                     kv::encode(kv::Command(kv::CompareAndPut{"a", "other", "2"}))});
  EXPECT_LT(std::get<net::Results>(reply.body).window, session::replies_max);
}

TEST_P(WritesInOneRequest, NeedTheRoleForEachKey) {
  start();
  create(roles::roles_group, 78);
  const kv::Command roles = kv::Transaction().put(roles::roles_key, "ops admin\nalice write:kv/app/\n");
  ASSERT_EQ(world_.propose(roles::roles_group, kv::encode(roles)).error, Error{});
  world_.run(Duration::milliseconds(20));
  EXPECT_EQ(write(1, {put("app/a"), put("b"), put("app/c")}).error.code, Code::denied);
  EXPECT_EQ(write(1, {put("app/a"), put("app/c")}).error, Error{});
}

TEST_P(WritesInOneRequest, CannotChangeTheRoles) {
  start();
  create(roles::roles_group, 78);
  EXPECT_EQ(write(1, {put(roles::roles_key), put("b")}, roles::roles_group).error.code, Code::unsupported);
}

TEST_P(WritesInOneRequest, DoNotEscapeTheAuditLog) {
  world_.options.audit = Audit::writes;
  start();
  EXPECT_EQ(write(1, {put("a"), put("b")}).error.code, Code::unsupported);
}

TEST_P(WritesInOneRequest, DoNotEscapeTheUsersOfTheStore) {
  start();
  const auto as_node = [](const Bytes& command) { return kv::signed_by({kv::Caller::Kind::node}, command); };
  EXPECT_EQ(write(1, {put("a"), as_node(put("b"))}).error.code, Code::unsupported);
  for (const kv::RevisionCommand& command : {kv::RevisionCommand(kv::ChangeAccounts{kv::AddUser{"root", "hash"}}),
                                             kv::RevisionCommand(kv::ChangeAccounts{kv::GrantRole{"root", "root"}}),
                                             kv::RevisionCommand(kv::ChangeAccounts{kv::SetAuthentication{true}})}) {
    ASSERT_EQ(world_.propose("kv", as_node(encode(command))).error, Error{});
  }
  EXPECT_EQ(write(1, {put("a"), put("b")}).error.code, Code::unsupported);
}

INSTANTIATE_TEST_SUITE_P(Shards, WritesInOneRequest, ::testing::Values(1, 3));

}  // namespace
}  // namespace zraft::host::test
