// SPDX-License-Identifier: Apache-2.0
//
// A session belongs to the client that opened it, and the version of the group decides whether sessions have owners.
#include "test/session/shelf.h"
#include "zraft/base/versions.h"

namespace zraft::session::test {
namespace {

class SessionOwners : public Bench {
 protected:
  node::Outcome give(const Entry& entry, BytesView client) {
    return Bench::give(raft::EntryType::session, encode(entry, client));
  }
  void set_version(raft::Version version) { Bench::give(raft::EntryType::version, raft::encode_version(version)); }
  SessionId open(BytesView client) {
    return opened(give(Open{.nonce = {1, 1}, .timeout_ms = 1'000}, client).result).value_or(SessionId{});
  }
  bool keep_alive(SessionId session, BytesView client) {
    return alive(give(KeepAlive{{{session, 0}}}, client).result, 1).value_or(std::vector<bool>{false})[0];
  }
};

TEST_F(SessionOwners, AloneUseTheirSessions) {
  set_version(versions::v4);
  const SessionId session = open("alice");
  EXPECT_EQ(give(Close{session}, "bob").refusal.code, Code::denied);
  EXPECT_EQ(give(Write{session, 1, 0, false, "x"}, "bob").refusal.code, Code::denied);
  EXPECT_FALSE(keep_alive(session, "bob"));
  EXPECT_TRUE(shelf_->seen.empty());
  EXPECT_EQ(give(Write{session, 1, 0, false, "x"}, "alice").result, "r1");
  EXPECT_TRUE(keep_alive(session, "alice"));
  EXPECT_TRUE(keep_alive(session, "")) << "an admin";
  EXPECT_EQ(give(Close{session}, "alice").refusal.code, Code::ok);
  EXPECT_FALSE(is_open(session));
}

TEST_F(SessionOwners, AreKeptInSnapshotsAndOnDisk) {
  set_version(versions::v4);
  const SessionId session = open("alice");
  const auto files = snapshot();
  Disk disk;
  make(&disk);
  ASSERT_TRUE(restore(files).has_value());
  EXPECT_EQ(machine_->version(), versions::v4);
  EXPECT_EQ(give(Close{session}, "bob").refusal.code, Code::denied);

  Disk other;
  make(&other);
  set_version(versions::v4);
  const SessionId second = open("alice");
  make(&other);
  EXPECT_EQ(machine_->version(), versions::v4);
  EXPECT_EQ(give(Close{second}, "bob").refusal.code, Code::denied);
}

TEST_F(SessionOwners, NeedAGroupWhoseMembersAllKnowThem) {
  const Bytes entry = encode(Open{.nonce = {1, 1}, .timeout_ms = 1'000}, "alice");
  const Result<> early = machine_->admit(raft::EntryType::session, entry, {});
  ASSERT_FALSE(early.has_value());
  EXPECT_EQ(early.error().code, Code::unsupported);
  const Bytes before = machine_->table().encode();
  EXPECT_EQ(before.substr(0, 2), Bytes("\x01\x00", 2)) << "older builds can read the table";
  set_version(versions::v4);
  EXPECT_TRUE(machine_->admit(raft::EntryType::session, entry, {}).has_value());
}

TEST_F(SessionOwners, EachTableHasOnlyOneEncoding) {
  set_version(versions::v4);
  Bytes bytes = machine_->table().encode();
  EXPECT_TRUE(SessionTable::decode(bytes, false).has_value());
  bytes[2] = static_cast<char>(versions::v4 - 1);  // this version has the format without owners
  EXPECT_EQ(SessionTable::decode(bytes, false).error().code, Code::corrupt);
}

TEST_F(SessionOwners, AnInvalidClientIsRefused) {
  set_version(versions::v4);
  const Bytes nobody = Bytes("\x07\x00\x00\x00\x00", 5) + encode(Close{{1}});
  const Bytes nested = encode(Close{{1}}, "alice");
  const Bytes twice = Bytes("\x07\x01\x00\x00\x00x", 6) + nested;
  for (const Bytes& bytes : {nobody, twice, nested.substr(0, 8)}) {
    EXPECT_EQ(machine_->admit(raft::EntryType::session, bytes, {}).error().code, Code::bad_request);
  }
}

// A group must not run with a build that is older than the version of the group.
TEST_F(SessionOwners, AVersionThatWasNeverReleasedStopsThisMember) {
  for (raft::Version version = versions::v3; version <= versions::newest; ++version) {
    const Bytes payload = raft::encode_version(version);
    const raft::Record record = raft::Record::make({7}, {{1}, {version}}, raft::EntryType::version, {}, payload);
    const auto applied = machine_->apply(record);
    ASSERT_EQ(applied.has_value(), version < 6 || version > 9) << version;
    EXPECT_TRUE(applied || applied.error().text.contains("run zraft upgrade")) << applied.error().text;
  }
}

TEST_F(SessionOwners, ALaterVersionStopsThisMember) {
  const raft::Version later = versions::newest + 1;
  const auto stops = [&](const Error& why) {
    EXPECT_EQ(why.code, Code::unsupported);
    EXPECT_NE(why.text.find("Run a newer build on this node"), std::string::npos) << why.text;
  };
  const Bytes payload = raft::encode_version(later);
  const auto applied = machine_->apply(raft::Record::make({7}, {{1}, {1}}, raft::EntryType::version, {}, payload));
  ASSERT_FALSE(applied.has_value());
  stops(applied.error());

  Disk disk;
  auto newer = SessionMachine::open(std::make_unique<Shelf>(&disk), entries_compared, later);
  ASSERT_TRUE(newer.has_value());
  ASSERT_TRUE((*newer)->apply(raft::Record::make({7}, {{1}, {1}}, raft::EntryType::version, {}, payload)).has_value());
  const Result<> restored = restore(files_of((*newer)->snapshot()));
  ASSERT_FALSE(restored.has_value());
  stops(restored.error());
  const auto on_disk = SessionMachine::open(std::make_unique<Shelf>(&disk));
  ASSERT_FALSE(on_disk.has_value());
  stops(on_disk.error());
}

}  // namespace
}  // namespace zraft::session::test
