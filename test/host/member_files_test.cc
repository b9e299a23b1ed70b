// SPDX-License-Identifier: Apache-2.0
//
// Which files a start and the destruction of a member remove, and which directories a first start refuses.
#include "zraft/directories/member_files.h"

#include "test/host/host_world.h"
#include "test/storage/real_folder.h"
#include "zraft/directories/places.h"
#include "zraft/snapshots/machine_files.h"
#include "zraft/storage/directory.h"

namespace zraft::host::test {
namespace {

class MemberFiles : public zraft::test::RealFolder {
 protected:
  static constexpr std::uint64_t directory_id = 5;

  // Creates the files of a member with this log id, and returns their paths.
  Paths put_member(raft::GroupId log) {
    const std::string name = storage::hex(log.value);
    Paths paths{"snapshots/" + name + "/snap-7-3/meta", "snapshots/" + name + "/machine", "sessions/" + name + "/1",
                "sessions/" + name + "/0.tmp", "machines/" + name + "/db/any"};
    for (const std::string& path : paths) put(path);
    return paths;
  }
  std::vector<std::string> clear_up() { return directories::remove_left_over(*files_, *files_, known_); }
  Result<directories::Claimed> claim() { return directories::claim({*files_, *files_, *files_}, "n1", directory_id); }

  Random random_{1};
  const raft::GroupId log_ = directories::draw_log(random_, directory_id, {});
  const std::string name_ = storage::hex(log_.value);
  directories::KnownLogs known_{.directory_id = directory_id, .listed = {}, .ended = {}};
};

TEST_F(MemberFiles, ANewLogDiffersFromThoseInTheCatalogue) {
  Random same(1);
  EXPECT_NE(directories::draw_log(same, directory_id, {{.log = log_}}), log_);
}

TEST_F(MemberFiles, AStartRemovesOnlyWhatThisDirectoryHasMade) {
  known_.listed = {{.log = directories::draw_log(random_, directory_id, {})}, {.log = {77}, .is_removed = true}};
  known_.ended = {{78}};
  Paths kept{"sessions/user-17.json",          "snapshots/2026-12-31/dump.sql",  "machines/inventory.db",
             "snapshots/lost+found/#1",        "snapshots/staged-release/notes", "snapshots/staged-file",
             "machines/" + name_ + ".copy/db", "snapshots/" + name_ + "/notes",  "sessions/" + name_ + "/1.copy"};
  for (const std::string& path : kept) put(path);
  for (const auto& entry : known_.listed) kept.merge(put_member(entry.log));
  kept.merge(put_member({0x0123456789abcdef}));
  kept.merge(put_member(directories::draw_log(random_, directory_id + 1, {})));  // copied from another node
  put_member(log_);
  put_member({78});
  put("snapshots/" + storage::hex(77) + "/part-9-3/meta");
  put("snapshots/staged-kv/part-7-3/meta");
  const std::vector<std::string> lines = clear_up();
  EXPECT_EQ(leaves_of(data_), kept);
  ASSERT_EQ(lines.size(), 3U);
  EXPECT_TRUE(has(lines[0], "snapshots/0123456789abcdef (and 1 more) is named like")) << lines[0];
}

TEST_F(MemberFiles, RemovalFollowsNoLink) {
  put_member(log_);
  link_outside("machines/" + name_ + "/archive");
  EXPECT_EQ(snapshots::machine_bytes(*files_, log_), 7U) << "the files outside do not count";
  EXPECT_TRUE(directories::remove_member_files(*files_, *files_, log_));
  link_outside("machines/" + name_);
  EXPECT_TRUE(clear_up().empty());
  EXPECT_EQ(leaves_of(data_), (Paths{"machines", "sessions", "snapshots"}));
}

TEST_F(MemberFiles, TheFoldersOfTheDataDirectoryMayBeLinks) {
  for (const char* folder : {"machines", "sessions", "snapshots", "log"}) {
    std::filesystem::create_directories(outside_ / folder / "lost+found");
    std::filesystem::create_directory_symlink(outside_ / folder, data_ / folder);
  }
  const Paths before = leaves_of(outside_);
  ASSERT_TRUE(claim());
  put_member(log_);
  EXPECT_TRUE(clear_up().empty());
  EXPECT_EQ(leaves_of(outside_), before);
}

TEST_F(MemberFiles, AFirstStartRefusesAFileThatItWouldOverwrite) {
  for (const char* path : {"lease", "lease.tmp", "catalogue-1", "catalogue.tmp", "log/synced", "log", "snapshots",
                           "machines", "sessions"}) {
    put(path, "the only copy of something that is important");
    const auto claimed = claim();
    ASSERT_FALSE(claimed) << path;
    EXPECT_EQ(claimed.error().code, Code::conflict);
    EXPECT_TRUE(has(claimed.error().text, std::string("`") + path + "`")) << claimed.error().text;
    EXPECT_EQ(leaves_of(data_), Paths{path});
    std::filesystem::remove_all(data_ / *std::filesystem::path(path).begin());
  }
  for (const char* path : {"catalogue-of-books", "log/today.txt", "sessions/user-17.json"}) put(path);
  EXPECT_TRUE(claim());
}

TEST_F(MemberFiles, ARehearsalAcceptsADirectoryThatDoesNotExistYet) {
  const auto missing = storage::RealFiles::look_at(loop_, data_ / "missing").value();
  const Result<> good = directories::check_claim({*missing, *missing, *missing}, "n1");
  EXPECT_TRUE(good) << good.error().text;
}

TEST(MemberFolders, OfAMemberThatWasDestroyedBeforeAPowerFailureAreRemoved) {
  HostWorld world;
  world.must_start();
  const net::StartPeer peer = lone_peer("kv");
  ASSERT_EQ(world.told(peer).error.code, Code::ok);
  const std::string folder = "machines/" + storage::hex(world.host().shards().front()->catalogue().front().log.value);
  ASSERT_EQ(world.told(net::DestroyPeer{"kv", peer.group_id, peer.self}).error.code, Code::ok);
  world.run(Duration::seconds(1));
  world.end();
  world.disk.add_foreign(folder + "/left");
  world.disk.add_foreign("machines/0123456789abcdef/foreign");
  world.must_start();
  EXPECT_TRUE(world.paths(folder).empty());
  EXPECT_EQ(world.paths("foreign").size(), 1U);
}

}  // namespace
}  // namespace zraft::host::test
