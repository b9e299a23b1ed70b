// SPDX-License-Identifier: Apache-2.0
//
// Ports that cannot be opened at first.
#include "server/port_opener.h"

#include <gtest/gtest.h>

#include <future>

namespace zraft::server {
namespace {

TEST(PortOpener, ReportsARequiredPortUntilItIsOpen) {
  int attempts = 0;
  int errors = 0;
  std::vector<std::string> problems;
  std::promise<void> is_open;
  const auto third_time = [&attempts]() -> Result<> { return ++attempts == 3 ? Result<>() : fail(Code::io, "in use"); };
  const auto never = []() -> Result<> { return fail(Code::io, "in use"); };
  {
    const PortOpener port_opener(
        {{"admin", false, never}, {"etcd", true, third_time}}, Duration::milliseconds(1),
        [&errors](LogLevel level, std::string_view) { errors += level == LogLevel::error ? 1 : 0; },
        [&](const std::string& problem) {
          problems.push_back(problem);
          if (problems.size() == 3) is_open.set_value();
        });
    is_open.get_future().wait();
  }
  EXPECT_TRUE(problems[0].starts_with("the etcd port is not available: in use; ")) << problems[0];
  EXPECT_EQ(problems[1], problems[0]);
  EXPECT_EQ(problems[2], "");
  EXPECT_EQ(attempts, 3);
  EXPECT_EQ(errors, 2) << "one for each port";
}

}  // namespace
}  // namespace zraft::server
