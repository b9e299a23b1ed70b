// SPDX-License-Identifier: Apache-2.0
//
// The warnings that the dry run of a migration (--rehearse) prints about the clients of an earlier etcd.
#include "server/client_warnings.h"

#include <gtest/gtest.h>

#include "server/settings.h"
#include "zraft/net/url.h"

namespace zraft::server {
namespace {

TEST(ClientWarnings, EndWhenTheirRemedyIsSet) {
  Settings settings;
  const auto said = [&settings](int minor_version, bool has_logins) {
    return net::join_list(warnings_for_clients(minor_version, has_logins, settings.auth));
  };
  EXPECT_EQ(said(7, true), "");
  EXPECT_FALSE(said(4, false).contains("login"));
  EXPECT_TRUE(said(5, false).contains("peer URL"));
  EXPECT_FALSE(said(6, false).contains("peer URL"));
  EXPECT_TRUE(said(6, true).contains("ZRAFT_ETCD_OPEN_CALLS=status"));
  ASSERT_TRUE(find_setting("etcd_open_calls")->set(settings, "status, compaction"));
  EXPECT_FALSE(said(6, true).contains("Patroni"));
  EXPECT_TRUE(said(6, true).contains("add leases to"));
  EXPECT_FALSE(find_setting("etcd_open_calls")->set(settings, "status,keys"));
}

}  // namespace
}  // namespace zraft::server
