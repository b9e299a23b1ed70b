// SPDX-License-Identifier: Apache-2.0
//
// Valid flags of etcd with which a node would not start.
#include "server/start_checks.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <string>
#include <vector>

#include "server/command_line.h"
#include "zraft/net/url.h"

namespace zraft::server {
namespace {

std::string problems_at_start(std::vector<std::string> flags) {
  flags.insert(flags.begin(), {"etcd", "--advertise-client-urls=http://a:1"});
  const CommandLine asked = parse_command_line(flags);
  EXPECT_EQ(asked.problems, std::vector<std::string>());
  const Settings settings = in_force(asked.settings);
  return net::join_list(check_listeners(settings)) + net::join_list(check_log_files(settings)) +
         check_directories(settings).value_or("");
}

TEST(StartChecks, NoTwoAddressesMayClaimOnePort) {
  EXPECT_EQ(problems_at_start({"--listen-client-urls=http://127.0.0.1:1,http://localhost:1,http://127.0.0.2:1"}), "");
  EXPECT_EQ(problems_at_start({"--listen-client-urls=http://127.0.0.1:1,https://127.0.0.1:1", "--auto-tls"}), "");
  for (const char* flag :
       {"--listen-client-urls=http://0.0.0.0:1,http://127.0.0.1:1", "--listen-metrics-urls=http://0.0.0.0:2379",
        "--listen-peer-urls=http://127.0.0.1:1,http://localhost:1", "--listen-client-urls=http://127.0.0.1:2380"}) {
    EXPECT_TRUE(problems_at_start({flag}).contains("overlap")) << flag;
  }
}

TEST(StartChecks, AnAddressMustBeOfThisMachine) {
  EXPECT_TRUE(problems_at_start({"--listen-client-urls=http://203.0.113.77:1"}).starts_with("cannot listen on"));
}

TEST(StartChecks, TheLogMustBeWritable) {
  EXPECT_EQ(problems_at_start({"--log-outputs=stdout,/dev/stderr," + testing::TempDir() + "zraft-absent.log"}), "");
  for (const std::string path : {"/absent/etcd.log", "/dev/null/etcd.log", "/"}) {
    EXPECT_TRUE(problems_at_start({"--log-outputs=" + path}).starts_with("cannot write the log to " + path));
  }
}

TEST(StartChecks, TheDirectoryOfZraftMayBeMissingButNoDeadLink) {
  const std::filesystem::path data = testing::TempDir() + "zraft_start_checks_test." + std::to_string(::getpid());
  std::filesystem::create_directories(data / "member");
  EXPECT_EQ(problems_at_start({"--data-dir=" + data.string()}), "");
  std::filesystem::create_symlink(data / "absent", data / "member/zraft");
  EXPECT_TRUE(problems_at_start({"--data-dir=" + data.string()}).contains("leads nowhere"));
  std::filesystem::remove_all(data);
}

}  // namespace
}  // namespace zraft::server
