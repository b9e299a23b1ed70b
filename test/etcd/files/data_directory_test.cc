// SPDX-License-Identifier: Apache-2.0
//
// Directories and snapshot files of etcd on the disk, and their import into a real host.
#include "zraft/etcd/files/data_directory.h"
#include "zraft/etcd/auth/passwords.h"
#include "zraft/etcd/files/account_records.h"

#include <fcntl.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>
#include <sys/file.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <ranges>

#include "test/etcd/files/samples.h"
#include "zraft/base/versions.h"
#include "zraft/etcd/files/old_files.h"
#include "zraft/etcd/files/sha256.h"
#include "zraft/etcd/files/snapshot_file.h"
#include "zraft/kv/messages.h"
#include "zraft/kv/revisions.h"
#include "zraft/machines/memory_kv.h"

namespace zraft::etcd {
namespace {

using Answers = std::map<std::string, std::string>;
using Change = etcdfiles::MemberChange;
using test::member_json;
using test::sample_member;

class EtcdDirectory : public testing::Test {
 protected:
  EtcdDirectory() {
    std::filesystem::remove_all(place_);
    std::filesystem::create_directories(place_ / "member/snap");
    std::filesystem::create_directories(place_ / "member/wal");
  }
  ~EtcdDirectory() override {
    host_.reset();
    std::filesystem::remove_all(place_);
  }

  void write(const std::string& name, const Bytes& bytes) const { std::ofstream(place_ / name) << bytes; }
  const DataDirectory& saved() {
    write("member/snap/db", database_.bytes());
    write("member/wal/0000000000000000-0000000000000000.wal", wal_.segments[0]);
    return directory_;
  }
  void request(const std::string& text) {
    etcdfiles::Request request;
    ASSERT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request));
    wal_.entry(1, ++index_, request.SerializeAsString());
  }
  void change(Change::Type type, std::uint64_t id, const std::string& json = "") {
    Change change;
    change.set_type(type);
    change.set_member(id);
    change.set_json(json);
    wal_.entry(1, ++index_, change.SerializeAsString(), etcdfiles::Entry::MEMBER_CHANGE);
  }

  // Turns authentication on, with a user alice who has `right` on the key "a".
  void turn_on_users(kv::Permission::Type right = kv::Permission::Type::write) {
    const kv::Accounts stored{.is_on = true,
                              .revision = 7,
                              .changes = 1,
                              .users = {{.name = "alice", .roles = {"app"}}, {.name = "root", .roles = {"root"}}},
                              .roles = {{.name = "app", .permissions = {{right, {.key = "a"}}}}}};
    for (const auto& [bucket, items] : records_of(stored)) {
      for (const bolt::Item& item : items) database_.buckets[bucket][item.key] = item.value;
    }
  }
  // Returns the code with which the import of these requests ends, if the cluster had this version.
  Code replay_of(const std::string& version, const std::vector<std::string>& requests) {
    database_.buckets["cluster"]["clusterVersion"] = version;
    wal_ = {};
    index_ = 0;
    for (const std::string& text : requests) request(text);
    const auto trial = try_import(saved(), [](std::int64_t) { return Answers(); }, nullptr);
    return trial ? Code::ok : trial.error().code;
  }
  [[nodiscard]] bool has(const std::string& name) const { return std::filesystem::exists(place_ / name); }

  [[nodiscard]] std::unique_ptr<host::EmbeddedHost> new_host(const std::string& name, std::uint64_t quota) const {
    host::EmbedOptions options;
    options.host = {.name = name, .listen = "127.0.0.1:0", .election_timeout = Duration::milliseconds(50)};
    options.host.max_segment_size = std::size_t{64} << 10;
    options.host.quota_bytes = quota;
    options.data_dir = place_ / name;
    const auto make = [] {
      return std::make_unique<machines::MemoryKv>(machines::KvLimits{}, machines::Revisions::counted);
    };
    return host::EmbeddedHost::start(std::move(options), {{"memory-counted", make}}, nullptr).value();
  }
  void start_host(std::uint64_t quota = 1U << 30) {
    host_ = new_host("n1", quota);
    peer_ = "n1@" + host_->address();
  }
  Result<> import(bool is_stopped = false) {
    if (host_ == nullptr) start_host();
    const net::RestorePeer peer{.group = "kv",
                                .group_id = {77},
                                .backend = "memory-counted",
                                .self = {1},
                                .peer = peer_,
                                .membership = raft::membership_of({{{1}, peer_}})};
    return import_member({saved(), place_ / "n1", [is_stopped] { return is_stopped; }}, *host_, peer);
  }
  // Requires: the snapshots of this node have one part.
  [[nodiscard]] std::filesystem::path part_at(const std::string& node) const {
    for (const auto& file : std::filesystem::recursive_directory_iterator(place_ / node / "snapshots")) {
      if (file.path().filename().string().starts_with(node::snapshot_part_prefix)) return file;
    }
    return {};
  }
  // n2 stages a directory with the value `own`, and joins n1, which has imported `first`. Returns the value at n2, and
  // whether its snapshot has the file that it has staged.
  std::pair<Bytes, bool> after_joining(const Bytes& own, const Bytes& first) {
    const auto with_value = [this](const Bytes& value) {
      database_ = {};
      database_.put(2, "a", value, 2, 1);
      return saved();
    };
    start_host();
    const auto second = new_host("n2", 1U << 30);
    const std::string joining = "n2@" + second->address();
    EXPECT_EQ(stage_import({with_value(own), place_ / "n2"}, "kv"), Result<>());
    std::filesystem::create_hard_link(part_at("n2"), place_ / "staged");
    raft::Membership both = raft::membership_of({{{1}, peer_}, {{2}, joining}});
    raft::Membership others = raft::membership_of({{{1}, peer_}});
    both.notes[{}] = others.notes[{}] = "cluster";
    const net::RestorePeer founder{"kv", {77}, "memory-counted", {1}, peer_, both};
    EXPECT_EQ(import_member({with_value(first), place_ / "n1"}, *host_, founder), Result<>());
    const net::StartPeer start{"kv", {77}, "memory-counted", {2}, joining, others, versions::newest};
    EXPECT_EQ(second->call(start, Duration::seconds(20)).error, Error());
    const net::Query get{"kv", net::Consistency::follower, encode(kv::Query(kv::Get{"a"}))};
    net::Reply reply;
    for (const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(60);
         !std::holds_alternative<net::Data>(reply.body) && std::chrono::steady_clock::now() < end;) {
      reply = second->call(get, Duration::seconds(20));
    }
    EXPECT_FALSE(has("n1/snapshots/staged-kv") || has("n2/snapshots/staged-kv"));
    const auto answer = kv::decode_answer(std::get<net::Data>(reply.body).data);
    return {std::get<kv::Found>(answer.value()).value, std::filesystem::equivalent(part_at("n2"), place_ / "staged")};
  }
  // "REVISION KEY" for each change in the history of the group.
  std::string history() {
    const kv::RevisionQuery query =
        kv::ReadChanges{.from = 1, .keys = kv::KeyRange::of_prefix(""), .page_bytes = 8U << 20};
    Result<Bytes> bytes;
    do {  // retry until the election is over
      bytes = host_->query("kv", encode(query), Duration::seconds(20));
    } while (!bytes && bytes.error().code == Code::not_leader);
    const auto answer = kv::decode_revision_answer(bytes.value());
    std::string text;
    for (const kv::ChangeOfKey& change : std::get<kv::Changes>(answer.value()).changes) {
      text += std::to_string(change.now.mod_revision.value) + (change.is_deletion ? "-" : "+") + change.now.key + " ";
    }
    return text;
  }
  Result<backup::Restoration> restore(const Bytes& bytes) {
    write("snapshot", bytes);
    EXPECT_TRUE(is_snapshot_file(place_ / "snapshot").value());
    return restore_snapshot_file({.file = place_ / "snapshot", .group = "kv", .peers = {peer_}}, nullptr);
  }

  const std::filesystem::path place_ = testing::TempDir() + "zraft-etcd-files-" + std::to_string(::getpid());
  const DataDirectory directory_{.member = place_ / "member"};
  test::DatabaseSample database_;
  test::WalSample wal_;
  std::uint64_t index_ = 0;
  std::unique_ptr<host::EmbeddedHost> host_;
  std::string peer_;
};

TEST_F(EtcdDirectory, ImportsTheDatabaseAndAllLaterEntries) {
  database_.buckets["cluster"]["clusterVersion"] = "3.6.0";
  database_.put(2, "a", Bytes(3 << 20, 'v'), 2, 1);
  database_.set_applied(1);
  request("put { key: 'a' }");
  request("put { key: 'no-lease' lease: 5 }");
  request("lease_grant { ID: 5 TTL: 60 }");
  request("put { key: 'b' lease: 5 }");
  wal_.commit(index_);
  request("txn { success { request_range { key: 'a' revision: 9 } } success { request_put { key: 'future' } } }");
  request("alarm { action: ACTIVATE alarm: NOSPACE }");
  request("put { key: 'no-space' }");
  request("lease_revoke { ID: 5 }");
  request("alarm { action: DEACTIVATE alarm: NOSPACE }");
  request("txn { compare { key: 'b' } success { request_put { key: 'c' } } }");
  const DirectorySurvey found = survey(saved(), nullptr).value();
  EXPECT_EQ(found.cluster_id, test::sample_cluster);
  EXPECT_EQ(found.member_id, sample_member);
  EXPECT_EQ(found.last, (raft::Position{{1}, {10}}));
  EXPECT_EQ(found.committed, raft::Index{4});
  EXPECT_EQ(import(true).error().code, Code::cancelled);
  ASSERT_EQ(import(), Result<>());
  EXPECT_EQ(history(), "2+a 3+b 4-b 5+c ");
  EXPECT_GT(found.store_bytes, 3U << 20);
  EXPECT_LT(found.store_memory, 4096U);
  EXPECT_FALSE(has("n1/snapshots/staged-kv"));
}

TEST_F(EtcdDirectory, AJoiningMemberKeepsThePartsThatItHasStaged) {
  const Bytes value(5000, 'v');
  EXPECT_EQ(after_joining(value, value), std::pair(value, true));
}

TEST_F(EtcdDirectory, AJoiningMemberFetchesAPartThatDiffersFromTheFirstMembers) {
  const Bytes value(5000, 'v');
  EXPECT_EQ(after_joining(value.substr(1) + 'x', value), std::pair(value, false));
}

TEST_F(EtcdDirectory, ATransactionOfTheWalComparesAValueOfTheDatabase) {
  const Bytes value(5000, 'v');
  database_.put(2, "a", value, 2, 1);
  request("txn { compare { target: VALUE key: 'a' value: '" + value + "' } success { request_put { key: 'same' } } }");
  ASSERT_EQ(import(), Result<>());
  EXPECT_EQ(history(), "2+a 3+same ");
}

TEST_F(EtcdDirectory, ReadsOnlyTheLastSegmentsOfTheWal) {
  for (const char* key : {"a", "b", "c", "d"}) {
    request(std::string("put { key: '") + key + "' }");
    wal_.cut();
  }
  database_.set_applied(3);
  wal_.segments[0] = "unread";
  for (std::size_t number = 1; number < wal_.segments.size(); ++number) {
    write("member/wal/" + std::to_string(number) + "-" + std::to_string(number + 1) + ".wal", wal_.segments[number]);
  }
  EXPECT_EQ(survey(saved(), nullptr).value().last, (raft::Position{{1}, {4}}));
  ASSERT_EQ(import(), Result<>());
  EXPECT_EQ(history(), "2+d ");
}

TEST_F(EtcdDirectory, TakesTheDatabaseThatTheLeaderHasSent) {
  test::DatabaseSample sent;
  sent.put(2, "sent", "", 2, 1);
  sent.set_applied(index_ = 16);
  wal_.snapshot(1, 16);
  wal_.commit(16);
  request("put { key: 'later' }");
  const Error lost = survey(saved(), nullptr).error();
  EXPECT_NE(lost.text.find("it lacks the entry 1. Nothing was changed. If"), std::string::npos) << lost.text;
  write("member/snap/0000000000000010.snap.db", sent.bytes());
  ASSERT_EQ(import(), Result<>());
  EXPECT_EQ(history(), "2+sent 3+later ");
}

TEST_F(EtcdDirectory, FollowsTheChangesOfMembersThatEtcdAllows) {
  const std::string learner = R"(,"isLearner":true)";
  change(Change::ADD_LEARNER, 2, member_json(2, learner));
  change(Change::ADD_LEARNER, 3, member_json(3, learner));  // one too many
  change(Change::ADD, 2, member_json(2, R"(,"isPromote":true)"));
  change(Change::ADD, 4, R"({"id":4,"peerURLs":["http://m2"]})");  // the URL is taken
  change(Change::UPDATE, 2, R"({"id":2,"peerURLs":["http://moved"]})");
  change(Change::REMOVE, sample_member);
  change(Change::ADD, sample_member, member_json(sample_member));  // a removed id can never be added again
  change(Change::ADD_LEARNER, 5, member_json(5, learner));
  request("publication { member: 2 attributes { name: 'two' client_urls: 'http://c' } }");
  EXPECT_EQ(survey(saved(), nullptr).value().members,
            (std::vector<Member>{{.id = 2, .name = "two", .peer_urls = {"http://moved"}, .client_urls = {"http://c"}},
                                 {.id = 5, .peer_urls = {"http://m5"}, .is_learner = true}}));
}

TEST_F(EtcdDirectory, TakesAsManyLearnersAsEtcdWasAllowed) {
  for (const std::uint64_t id : {2U, 3U, 4U}) change(Change::ADD_LEARNER, id, member_json(id, R"(,"isLearner":true)"));
  const auto learners = [this](const char* version) {
    database_.buckets["cluster"]["clusterVersion"] = version;
    DataDirectory directory = saved();
    directory.learners_max = 2;
    return std::ranges::count(survey(directory, nullptr).value().members, true, &Member::is_learner);
  };
  for (const char* version : {"", "3.6.0"}) EXPECT_EQ(learners(version), 2);
  database_.buckets["meta"].erase("storageVersion");
  EXPECT_EQ(learners("3.4.0"), 1);
  database_.set_applied(index_);
  EXPECT_EQ(learners("3.5.0"), 1) << "the database shows that etcd has refused the others";
}

TEST_F(EtcdDirectory, Before36TheMembersAreThoseOfTheV2Store) {
  database_.buckets["meta"].erase("storageVersion");
  database_.set_applied(9);
  write("member/snap/0000000000000001-0000000000000008.snap",
        test::snap_file_of(R"({"Root":{"Children":{"0":{"Children":{"members":{"Children":{"b2":{"Children":
            {"raftAttributes":{"Value":"{\"peerURLs\":[\"http://p\"]}"}}}}}}}}}})"));
  wal_.snapshot(1, 8);
  wal_.commit(8);
  etcdfiles::V2Request publication;
  publication.set_method("PUT");
  publication.set_path("/0/members/b2/attributes");
  publication.set_value(R"({"name":"old","clientURLs":["http://c"]})");
  wal_.entry(1, 9, publication.SerializeAsString());
  EXPECT_EQ(survey(saved(), nullptr).value().members,
            (std::vector<Member>{{.id = 0xb2, .name = "old", .peer_urls = {"http://p"}, .client_urls = {"http://c"}}}));
}

TEST_F(EtcdDirectory, AWriteInTheWalCountsOnlyIfItsUserHadTheRight) {
  const kv::Accounts stored{.is_on = true,
                            .revision = 7,
                            .changes = 1,
                            .users = {{.name = "alice", .hash = "hash"}, {.name = "root", .roles = {"root"}}},
                            .roles = {{.name = "app", .permissions = {{kv::Permission::Type::write, {.key = "a"}}}}}};
  for (const auto& [bucket, items] : records_of(stored)) {
    for (const bolt::Item& item : items) database_.buckets[bucket][item.key] = item.value;
  }
  const auto as = [this](const std::string& user, int revision, const std::string& text) {
    request("header { user: '" + user + "' rights_revision: " + std::to_string(revision) + " } " + text);
  };
  as("alice", 7, "put { key: 'a' }");
  as("alice", 7, "grant_role { user: 'alice' role: 'app' }");
  request("put { key: 'c' }");
  as("root", 7, "grant_role { user: 'alice' role: 'app' }");
  as("root", 8, "user_add { name: 'old' password: 'in clear' }");
  as("root", 9, "user_add { name: 'with an empty password' }");
  as("root", 10, "auth_disable {}");
  request("put { key: 'd' }");
  ASSERT_TRUE(import());
  EXPECT_EQ(history(), "2+d ");
  const Bytes read = host_->query("kv", encode(kv::RevisionQuery(kv::ReadAccounts{})), Duration::seconds(20)).value();
  const kv::Accounts found = std::get<kv::AccountsRead>(kv::decode_revision_answer(read).value()).accounts;
  EXPECT_EQ(found.revision, 11U);
  EXPECT_EQ(found.roles, stored.roles);
  ASSERT_EQ(found.users.size(), 4U);
  EXPECT_EQ(found.users[0], (kv::User{.name = "alice", .hash = "hash", .roles = {"app"}}));
  EXPECT_TRUE(is_password_of("in clear", found.users[1].hash.value()));
  EXPECT_EQ(found.users[2], stored.users[1]);
  EXPECT_TRUE(is_password_of("", found.users[3].hash.value()));
}

TEST_F(EtcdDirectory, RefusesToGuessWhetherANestedPutRanUnderTheAlarm) {
  const std::string alarm = "alarm { action: ACTIVATE alarm: NOSPACE }";
  const std::string put = "{ request_put { key: 'a' } }";
  EXPECT_EQ(replay_of("3.7.0", {alarm, "txn { success { request_txn { success " + put + " } } }"}), Code::unsupported);
  EXPECT_EQ(replay_of("3.7.0", {alarm, "txn { success { request_txn { failure " + put + " } } }"}), Code::ok);
  EXPECT_EQ(replay_of("3.7.0", {alarm, "txn { success " + put + " }"}), Code::ok);
}

TEST_F(EtcdDirectory, RefusesToGuessWhetherAnEarlierEtcdStillHeededAnAlarm) {
  for (const std::string alarm : {"NOSPACE", "CORRUPT"}) {
    for (const char* write : {"put { key: 'a' }", "lease_grant { ID: 5 TTL: 60 }"}) {
      const std::vector<std::string> requests{"alarm { action: ACTIVATE alarm: " + alarm + " }", write};
      EXPECT_EQ(replay_of("3.5.0", requests), Code::unsupported);
      EXPECT_EQ(replay_of("3.6.0", requests), Code::ok);
      EXPECT_EQ(survey(saved(), nullptr).value().lacks_space, alarm == "NOSPACE");
    }
  }
}

TEST_F(EtcdDirectory, RefusesToGuessWhichRightsAnEarlierEtcdChecked) {
  turn_on_users();
  database_.grant(5, 60);
  database_.put(2, "b", "", 2, 1, 5);
  const std::string alice = "header { user: 'alice' rights_revision: 7 } ";
  for (const char* operation : {"request_put { key: 'a' lease: 5 }", "request_put { key: 'a' prev_kv: true }",
                                "request_txn { success { request_put { key: 'b' } } }"}) {
    const std::string doubtful = alice + "txn { success { " + operation + " } }";
    for (const char* version : {"", "3.4.0", "3.6.0"}) EXPECT_EQ(replay_of(version, {doubtful}), Code::unsupported);
    EXPECT_EQ(replay_of("3.7.0", {doubtful}), Code::ok) << operation;
  }
  EXPECT_EQ(replay_of("3.4.0", {alice + "txn { success { request_put { key: 'b' } } }"}), Code::ok);
  const std::vector<std::string> under_alarm{"alarm { action: ACTIVATE alarm: NOSPACE }",
                                             alice + "delete_range { key: 'b' }"};
  EXPECT_EQ(replay_of("3.5.0", under_alarm), Code::unsupported);
  EXPECT_EQ(replay_of("3.6.0", under_alarm), Code::ok);
  const std::string revocation = "header { user: 'root' rights_revision: 6 } lease_revoke { ID: 5 }";
  EXPECT_EQ(replay_of("3.5.0", {revocation}), Code::unsupported);
  EXPECT_EQ(replay_of("3.6.0", {revocation}), Code::ok);
}

TEST_F(EtcdDirectory, TrustsOnlyTheRightsThatEtcdHasStored) {
  turn_on_users();
  const auto as = [](const std::string& user, int revision, const std::string& text) {
    return "header { user: '" + user + "' rights_revision: " + std::to_string(revision) + " } " + text;
  };
  const auto grant = [&as](const std::string& permission) {
    return as("root", 7, "grant_permission { name: 'app' perm { " + permission + " } }");
  };
  const std::string prefix = grant("permType: READWRITE key: 'a' range_end: 'b'");
  EXPECT_EQ(replay_of("3.7.0", {prefix, prefix, as("alice", 9, "put { key: 'a1' }")}), Code::unsupported);
  const std::string without_effect = as("root", 7, "revoke_permission { role: 'app' key: 'of an unknown type' }");
  EXPECT_EQ(replay_of("3.7.0", {without_effect, as("root", 7, "put { key: 'a' }")}), Code::unsupported);
  EXPECT_EQ(replay_of("3.7.0", {grant("permType: 3 key: 'a'")}), Code::unsupported);
  EXPECT_EQ(replay_of("3.7.0", {as("alice", 7, "put { key: 'a' }"), prefix, prefix}), Code::ok);
  EXPECT_EQ(replay_of("3.7.0", {prefix, as("alice", 8, "put { key: 'b' }")}), Code::unsupported);
  EXPECT_EQ(replay_of("3.7.0", {prefix, as("alice", 7, "put { key: 'a' }")}), Code::unsupported);
  EXPECT_EQ(replay_of("3.7.0", {prefix, as("alice", 8, "delete_range { key: 'absent' }")}), Code::ok);
  EXPECT_EQ(replay_of("3.7.0", {prefix, grant("permType: READ key: 'a' range_end: 'b'")}), Code::unsupported);
  EXPECT_EQ(replay_of("3.7.0", {grant("permType: READ key: 'a'")}), Code::ok);
  const std::vector<std::string> under_alarm{"alarm { action: ACTIVATE alarm: NOSPACE }",
                                             as("alice", 7, "role_add { name: 'new' }")};
  for (const auto& requests : {under_alarm, {grant("permType: READ range_end: 'b'")}}) {
    EXPECT_EQ(replay_of("3.4.0", requests), Code::unsupported);
    EXPECT_EQ(replay_of("3.6.0", requests), Code::ok);
  }
}

TEST_F(EtcdDirectory, TheCallerCanEndTheReading) {
  DataDirectory limited = saved();
  limited.may_be_in_use = true;
  limited.may_read = [](std::size_t) -> Result<> { return fail(Code::no_space, "no memory"); };
  EXPECT_EQ(survey(limited, nullptr).error(), (Error{Code::no_space, "no memory"}));
  EXPECT_EQ(try_import(limited, nullptr, nullptr).error(), (Error{Code::no_space, "no memory"}));
}

// A snapshot of zraft ends with the deletion of the empty key, if its last write was a deletion.
TEST_F(EtcdDirectory, TheHashLeavesOutTheDeletionThatEndsASnapshot) {
  database_.put(3, "b", "1", 3, 1);
  const auto [key, value] = *database_.buckets["key"].begin();
  database_.erase(4, "");
  database_.set_compacted(4);
  const std::string answer =
      R"({"header":{},"compact_revision":4,"hash":)" + std::to_string(crc32c("key" + key + value)) + "}";
  const auto ask = [&answer](std::int64_t) { return Answers{{"etcd", answer}}; };
  EXPECT_TRUE(try_import(saved(), ask, nullptr).value().is_same_as.at("etcd"));
}

TEST_F(EtcdDirectory, RefusesToGuessWhetherAUserCouldNameARangeWithoutKeys) {
  turn_on_users();
  const auto txn = [](const std::string& user, const std::string& end) {
    return "header { user: '" + user + "' rights_revision: 7 } txn { success { request_delete_range { key: 'a' " +
           "range_end: '" + end + "' } } success { request_put { key: 'a' } } }";
  };
  EXPECT_EQ(replay_of("3.7.0", {txn("alice", "A")}), Code::unsupported);
  EXPECT_EQ(replay_of("3.7.0", {txn("root", "A")}), Code::ok);
}

TEST_F(EtcdDirectory, AComparisonOfAnUnknownKindCountsAsInEtcd) {
  turn_on_users(kv::Permission::Type::read_write);
  const auto put_if = [this](const std::string& user, const std::string& compare, const std::string& branch) {
    request("header { user: '" + user + "' rights_revision: 7 } txn { compare { " + compare + " } " + branch +
            " { request_put { key: '" + (user == "alice" ? "a" : "b") + "' } } }");
  };
  put_if("alice", "key: 'a' target: 9 result: GREATER", "failure");
  put_if("alice", "key: 'forbidden' result: 9", "success");
  put_if("root", "key: 'b' target: VALUE result: 9", "failure");
  put_if("root", "key: 'b' target: VALUE result: 9", "success");
  put_if("root", "key: 'absent' target: 9 result: EQUAL", "success");
  request("header { user: 'root' rights_revision: 7 } auth_disable {}");
  ASSERT_TRUE(import());
  EXPECT_EQ(history(), "2+a 3+b 4+b 5+b ");
}

TEST_F(EtcdDirectory, AMemberThatEtcdHasFoundCorruptIsNoSource) {
  request("alarm { action: ACTIVATE alarm: CORRUPT memberID: 5 }");
  EXPECT_TRUE(survey(saved(), nullptr).value().has_corruption);
  request("alarm { action: ACTIVATE alarm: CORRUPT memberID: " + std::to_string(sample_member) + " }");
  EXPECT_EQ(survey(saved(), nullptr).error().code, Code::conflict);
}

TEST_F(EtcdDirectory, ImportsWhatEtcdStartsOn) {
  database_.buckets["meta"].erase("storageVersion");
  database_.set_applied(1);
  change(Change::ADD, 2, member_json(2));
  request("user_add { name: 'gr\\374n' password: 'gr\\374n' }");
  request("put { key: 'a' }");
  wal_.snapshot(1, 2);
  wal_.commit(3);
  write("member/snap/0000000000000001-0000000000000002.snap", test::snap_file_of("{}").substr(0, 5));
  write("member/wal/backup.wal", "no segment");
  EXPECT_EQ(survey(saved(), nullptr).value().members, (std::vector<Member>{{.id = 2, .peer_urls = {"http://m2"}}}));
  ASSERT_EQ(import(), Result<>());
  EXPECT_EQ(history(), "2+a ");
}

// The hash covers the records as etcd's database stores them, without the key version that a compaction drops.
TEST_F(EtcdDirectory, ATrialComparesTheImportedStoreWithTheHashOfARunningEtcd) {
  database_.grant(5, 60);
  database_.put(2, "a", "dropped", 2, 1);
  database_.put(3, "b", Bytes(5000, '1'), 3, 1, 5);
  database_.put(4, "a", "2", 2, 2);
  database_.set_compacted(4, /*is_finished=*/false);
  std::uint32_t hash = crc32c("key");
  for (const auto& [key, value] : database_.buckets["key"] | std::views::drop(1)) hash = crc32c(key + value, hash);
  DataDirectory live = saved();
  live.may_be_in_use = true;
  const int etcd = ::open((place_ / "member/snap/db").c_str(), O_RDWR | O_CLOEXEC);
  ASSERT_EQ(::flock(etcd, LOCK_EX | LOCK_NB), 0);
  const auto answer = [](std::uint32_t theirs, int compacted) {
    return R"({"header":{"revision":4},"hash":)" + std::to_string(theirs) + R"(,"compact_revision":)" +
           std::to_string(compacted) + "}";
  };
  const auto ask = [&](std::int64_t revision) {
    EXPECT_EQ(revision, 4);
    return Answers{{"same", answer(hash, 4)}, {"other", answer(hash + 1, 4)}, {"lags", answer(hash, 3)}, {"odd", "<"}};
  };
  EXPECT_EQ(try_import(live, ask, nullptr).value().is_same_as,
            (std::map<std::string, bool>{{"same", true}, {"other", false}}));
  database_.put(5, "a", "of a page that etcd has reused", 1, 9);
  static_cast<void>(saved());
  const Error torn = try_import(live, nullptr, nullptr).error();
  EXPECT_EQ(torn.code, Code::busy);
  EXPECT_FALSE(torn.text.contains("move away")) << torn.text;
  ::close(etcd);
}

TEST_F(EtcdDirectory, HasRunOnlyIfItHasNewWrites) {
  database_.put(2, "a", "", 2, 1);
  database_.set_applied(++index_);
  const std::string first = fingerprint_of(saved()).value().value();
  const std::string defragmented = "db 99" + first.substr(first.find(' ', 3));
  EXPECT_EQ(has_run_since(directory_, defragmented), false);
  for (const char* folder : {"member/snap/db", "member/wal/0000000000000000-0000000000000000.wal"}) {
    std::filesystem::remove(place_ / folder);
    EXPECT_EQ(has_run_since(directory_, first), false) << folder;
    static_cast<void>(saved());
  }
  request("put { key: 'b' }");
  EXPECT_EQ(has_run_since(saved(), first), true);
  EXPECT_EQ(has_run_since(saved(), ""), true);
  database_ = {};
  wal_ = {};
  EXPECT_EQ(has_run_since(saved(), first), false) << "an etcd that began empty, and took no write";
}

TEST_F(EtcdDirectory, OldFilesAreSetAsideAndNeverOverwritten) {
  database_.put(2, "a", "", 2, 1);
  EXPECT_EQ(set_old_files_aside(saved()), true);
  EXPECT_EQ(fingerprint_of(directory_).value(), std::nullopt);
  EXPECT_TRUE(has("member/wal/before-zraft/0000000000000000-0000000000000000.wal"));
  EXPECT_TRUE(has("member/.touch/README") && has("member/snap/.touch/README"));
  EXPECT_EQ(set_old_files_aside(directory_), false);
  write("member/snap/db", test::DatabaseSample().bytes());
  EXPECT_EQ(set_old_files_aside(directory_), false) << "an empty database is not worth keeping";
  EXPECT_FALSE(has("member/snap/db"));
  write("member/snap/copy.db", "of an operator");
  EXPECT_EQ(set_old_files_aside(saved()), true);
  EXPECT_TRUE(has("member/snap/copy.db"));
  EXPECT_TRUE(has("member/snap/before-zraft/db") && has("member/snap/before-zraft-2/db"));
  EXPECT_EQ(admit_etcd(directory_), Result<>());
  EXPECT_FALSE(has("member/.touch") || has("member/snap/.touch"));
}

TEST_F(EtcdDirectory, HasAFingerprintUnlessEtcdRunsOrNeverCameUp) {
  EXPECT_EQ(fingerprint_of(directory_).value(), std::nullopt);
  write("member/snap/db", database_.bytes());
  EXPECT_EQ(fingerprint_of(directory_).value(), std::nullopt);
  const std::optional<std::string> first = fingerprint_of(saved()).value();
  ASSERT_TRUE(first);
  EXPECT_EQ(fingerprint_of(saved()).value(), first);
  request("");
  EXPECT_NE(fingerprint_of(saved()).value(), first);
  const int etcd = ::open((place_ / "member/snap/db").c_str(), O_RDWR | O_CLOEXEC);
  ASSERT_EQ(::flock(etcd, LOCK_EX | LOCK_NB), 0);
  EXPECT_EQ(fingerprint_of(directory_).error().code, Code::busy);
  EXPECT_EQ(survey(directory_, nullptr).error().code, Code::busy);
  ::close(etcd);
}

TEST_F(EtcdDirectory, ASnapshotFileIsRestoredIfItIsIntactAndFits) {
  start_host(1U << 20);
  database_.put(2, "a", Bytes(2 << 20, 'v'), 2, 1);
  database_.erase(3, "a");
  const Bytes bytes = database_.bytes();
  Sha256 sum;
  sum.add(bytes);
  EXPECT_NE(restore(bytes + Bytes(32, 'x')).error().text.find("its hash is wrong"), std::string::npos);
  for (int key = 0; key < 3000; ++key) database_.put(4, std::to_string(key), Bytes(256, 'v'), 4, 1);
  const Error large = restore(database_.bytes()).error();
  EXPECT_EQ(large.code, Code::too_large);
  EXPECT_NE(large.text.find("Give each node 2 times its memory"), std::string::npos) << large.text;
  ASSERT_TRUE(restore(bytes + sum.end()));
  EXPECT_EQ(history(), "2+a 3-a ");
}

}  // namespace
}  // namespace zraft::etcd
