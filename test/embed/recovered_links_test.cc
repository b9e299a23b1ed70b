// SPDX-License-Identifier: Apache-2.0
//
// The recovery of a member whose state machine has symbolic links in its directory, on a real disk.
#include "test/storage/real_folder.h"
#include "zraft/directories/catalogue.h"
#include "zraft/host/host.h"
#include "zraft/host/recovery.h"
#include "zraft/machines/memory_kv.h"
#include "zraft/snapshots/machine_mark.h"

namespace zraft::host {
namespace {

class RecoveredLinks : public zraft::test::RealFolder {
 protected:
  void SetUp() override {
    RealFolder::SetUp();
    options_.host = {.name = "n1", .listen = "127.0.0.1:0"};
    options_.host.max_segment_size = std::size_t{64} << 10;
    options_.data_dir = data_;
    const auto host = start();
    const std::string peer = "n1@" + host->address();
    const net::StartPeer wanted{.group = "kv",
                                .group_id = {77},
                                .backend = "memory",
                                .self = {1},
                                .peer = peer,
                                .membership = raft::membership_of({{{1}, peer}})};
    ASSERT_EQ(host->call(wanted, Duration::seconds(20)).error.code, Code::ok);
  }
  [[nodiscard]] std::unique_ptr<EmbeddedHost> start() const {
    const Backends backends{{"memory", [] { return std::make_unique<machines::MemoryKv>(); }}};
    return EmbeddedHost::start(options_, backends, {}).value();
  }
  [[nodiscard]] raft::GroupId log() const { return directories::read_catalogue(*files_).value().front().log; }
  // Returns the new directory of the state machine.
  std::filesystem::path recover_and_start() {
    const std::string former = snapshots::machine_directory_of(log());
    EXPECT_TRUE(snapshots::write_machine_mark(*files_, log(), snapshots::MachineMark::whole));
    EXPECT_TRUE(recover_group(options_, "kv"));
    EXPECT_NE(start(), nullptr);
    EXPECT_FALSE(files_->type_of(former).value().is_taken());
    return data_ / snapshots::machine_directory_of(log());
  }

  EmbedOptions options_;
};

TEST_F(RecoveredLinks, ALinkInTheDirectoryStaysALink) {
  link_outside(snapshots::machine_directory_of(log()) + "/archive");
  EXPECT_EQ(std::filesystem::read_symlink(recover_and_start() / "archive"), outside_);
}

TEST_F(RecoveredLinks, ADirectoryOnAnotherDiskStaysThere) {
  link_outside(snapshots::machine_directory_of(log()));
  EXPECT_EQ(std::filesystem::read_symlink(recover_and_start()), outside_);
}

}  // namespace
}  // namespace zraft::host
