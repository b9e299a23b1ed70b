// SPDX-License-Identifier: Apache-2.0
//
// check_storage() accepts correct storages, and finds the common bugs in incorrect ones.
#include "test/core/bench.h"

namespace zraft::core::test {
namespace {

using Files = std::vector<std::string>;

Error check(const std::function<void(Files&, const Write&)>& store) {
  Files files;
  return check_storage(
      {.store = [&](const Write& write) { return store(files, write), true; }, .reopen = [&] { return files; }});
}

void append(Files& files, const Write& write) {
  if (write.begins_anew) files = {""};
  files.back() += write.bytes;
}

TEST(StorageCheck, AcceptsOneFileAndOneValueForEachWrite) {
  EXPECT_TRUE(says(check(append), Code::ok, ""));
  EXPECT_TRUE(says(check([](Files& files, const Write& write) { files.push_back(write.bytes); }), Code::ok, ""));
}

TEST(StorageCheck, FindsAFileThatGoesOnAfterATornWrite) {
  const auto never_anew = [](Files& files, const Write& write) { append(files, {0, write.bytes, files.empty()}); };
  EXPECT_TRUE(says(check(never_anew), Code::corrupt, "begin a new file"));
}

TEST(StorageCheck, FindsWritesThatAreCutOrLost) {
  const auto limited = [](Files& files, Write write) {
    write.bytes = write.bytes.substr(0, 65'536), append(files, write);
  };
  EXPECT_TRUE(says(check(limited), Code::corrupt, "after an append of 70000 bytes: the write"));
  const auto ring = [](Files& files, const Write& write) {
    if (files.size() == 100) files.erase(files.begin());
    files.push_back(write.bytes);
  };
  EXPECT_TRUE(says(check(ring), Code::corrupt, "after many appends"));
  EXPECT_TRUE(
      says(check_storage({[](const Write&) { return false; }, [] { return Files(); }}), Code::corrupt, "failed"));
  EXPECT_TRUE(says(check_storage({}), Code::bad_request, "both functions"));
}

}  // namespace
}  // namespace zraft::core::test
