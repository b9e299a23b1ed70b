// SPDX-License-Identifier: Apache-2.0
//
// A test fixture with a temporary directory on the real disk. `files_` has its root in the folder "data". Its sibling
// "outside" has the one file "only-copy", which a test links to, and which must survive.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <set>
#include <string>

#include "test/storage/manual_loop.h"
#include "zraft/storage/real_files.h"

namespace zraft::test {

class RealFolder : public testing::Test {
 protected:
  using Paths = std::set<std::string>;

  void SetUp() override {
    std::string path = testing::TempDir() + "zraft_real_folder_XXXXXX";
    ASSERT_NE(::mkdtemp(path.data()), nullptr);
    data_ = std::filesystem::path(path) / "data";
    outside_ = std::filesystem::path(path) / "outside";
    files_ = storage::RealFiles::make(loop_, data_, storage::RealFiles::Method::thread).value();
    put("../outside/only-copy");
  }
  void TearDown() override {
    EXPECT_TRUE(std::filesystem::exists(outside_ / "only-copy"));
    std::filesystem::remove_all(data_.parent_path());
  }

  // Creates a file below "data", with its folders.
  void put(const std::string& path, const std::string& content = "content") const {
    std::filesystem::create_directories((data_ / path).parent_path());
    std::ofstream(data_ / path) << content;
  }
  void link_outside(const std::string& path) const {
    std::filesystem::create_directories((data_ / path).parent_path());
    std::filesystem::create_directory_symlink(outside_, data_ / path);
  }
  // The files, links and empty folders below `folder`.
  static Paths leaves_of(const std::filesystem::path& folder) {
    Paths all;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(folder)) {
      const bool has_entries = !entry.is_symlink() && entry.is_directory() && !std::filesystem::is_empty(entry);
      if (!has_entries) all.insert(entry.path().lexically_relative(folder));
    }
    return all;
  }
  static std::ptrdiff_t open_descriptors() {
    return std::ranges::distance(std::filesystem::directory_iterator("/proc/self/fd"));
  }

  ManualLoop loop_;
  std::filesystem::path data_;
  std::filesystem::path outside_;
  std::unique_ptr<storage::RealFiles> files_;
};

}  // namespace zraft::test
