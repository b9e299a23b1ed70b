// SPDX-License-Identifier: Apache-2.0
//
// Backups and staged imports on a real disk: next to files that zraft did not write, with many files, and with folders.
#include "test/storage/real_folder.h"
#include "test/storage/snapshots.h"
#include "zraft/backup/backup_file.h"
#include "zraft/backup/import.h"
#include "zraft/session/session_machine.h"
#include "zraft/storage/snapshot_paths.h"

namespace zraft::backup {
namespace {

using OwnFiles = zraft::test::RealFolder;

TEST_F(OwnFiles, ABackupDoesNotReplaceADanglingLink) {
  std::filesystem::create_symlink("on-a-disk-that-is-not-mounted", data_ / "kv.bak");
  EXPECT_EQ(check_absent(*files_, "kv.bak").error().code, Code::already_present);
}

TEST_F(OwnFiles, AStagedImportNeedsFewDescriptorsAndRemovesOnlyItsSnapshot) {
  put("snapshots/staged-kv/notes");
  const auto write = [](node::SnapshotWriter& writer) -> Result<> {
    for (int number = 100; number < 200; ++number) {
      EXPECT_TRUE(writer.begin("zraft.part-" + std::to_string(number)) && writer.append(std::to_string(number)));
    }
    return {};
  };
  const std::ptrdiff_t before = open_descriptors();
  const auto source = stage({.backend = "memory", .index = {7}, .write = write, .write_again = nullptr}, data_, "kv");
  ASSERT_TRUE(source) << source.error().text;
  EXPECT_LT(open_descriptors() - before, 30);
  EXPECT_EQ(source->files[99]->read(0, 10).value(), "199");
  remove_staged(data_, "kv");
  EXPECT_EQ(leaves_of(data_), Paths{"snapshots/staged-kv/notes"});
}

TEST_F(OwnFiles, ATrialRestoreShowsThePathsOfTheStateMachine) {
  struct Tables : node::StateMachine {
    node::Applied apply(const node::Command& /*command*/) override { return {}; }
    [[nodiscard]] Result<node::Queried> query(BytesView /*query*/) const override { return node::Queried{}; }
    Result<node::SnapshotTask> snapshot() override { return zraft::test::task_of({}); }
    Result<> restore(node::SnapshotReader& reader) override {
      EXPECT_EQ(reader.files(), std::vector<std::string>{"tables/a.db"});
      return reader.read("tables/a.db", 0, 10) == "rows" ? Result<>() : fail(Code::corrupt, "no rows");
    }
  };
  const zraft::test::Contents contents{{storage::renamed_file(0), "rows"},
                                       {storage::paths_file, storage::encode_paths({"tables/a.db"})},
                                       {session::sessions_file, session::SessionTable(false).encode()}};
  Bytes bytes = encode(BackupHeader{"kv", zraft::test::manifest_of(zraft::test::meta_at(3, 7), contents)});
  for (const auto& [name, content] : contents) bytes += encode_backup_chunk(content);
  put("kv.bak", bytes);
  const Result<> tried = try_restore(data_ / "kv.bak", std::make_unique<Tables>());
  EXPECT_TRUE(tried) << tried.error().text;
}

}  // namespace
}  // namespace zraft::backup
