// SPDX-License-Identifier: Apache-2.0
//
// The reports of `zraft top` and `zraft why`, made from the statuses of a group with three voters.
#include "cli/monitoring_report.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "test/cli/three_voters.h"

namespace zraft::cli {
namespace {

using three_voters::member;
using three_voters::peer_of;
using three_voters::silent;

constexpr std::int64_t noon_ms = 1'772'366'400'000;  // 2026-03-01T12:00:00Z

TEST(Top, ShowsRatesLagAndTheDurationOfSyncs) {
  const std::vector<client::MemberStatus> before{member(1), member(2), silent(3)};
  std::vector<client::MemberStatus> now = before;
  now[0].status.commit = {2'100};
  now[0].status.last = now[0].status.durable = {2'100};
  now[0].status.followers[0].match = {2'095};
  now[1].status.log_syncs = 4;
  now[1].status.log_sync_us = 3'000;
  EXPECT_EQ(top_frame(before, now, Duration::seconds(2), 0),
            "GROUP  MEMBER  ROLE         TERM  COMMITS_PER_SECOND  LAG  SYNC_MS  PROBLEM\n"
            "kv     n1@h:1  leader       7     1000                0    -        -\n"
            "kv     n2@h:2  follower     7     -                   5    0.75     -\n"
            "-      n3@h:3  unreachable  -     -                   -    -        no answer\n");
  EXPECT_EQ(
      top_json(before, now, Duration::seconds(2)),
      R"({"members":[{"group":"kv","member":"n1@h:1","role":"leader","term":7,"commits_per_second":1000,"lag":0,)"
      R"("sync_ms":null,"problem":""},{"group":"kv","member":"n2@h:2","role":"follower","term":7,)"
      R"("commits_per_second":null,"lag":5,"sync_ms":0.75,"problem":""},{"group":"","member":"n3@h:3",)"
      R"("role":"unreachable","term":null,"commits_per_second":null,"lag":null,"sync_ms":null,"problem":"no answer"}]})"
      "\n");
  const std::string part = top_frame(before, now, Duration::seconds(2), 2);
  EXPECT_EQ(std::ranges::count(part, '\n'), 2);
}

TEST(Why, MergesTheHistoriesOfTheMembers) {
  client::MemberStatus one = member(1);
  client::MemberStatus two = member(2);
  one.status.leader_changes = {{{6}, peer_of(2), 60'000, ""}, {{7}, peer_of(1), 2'000, "n2 was silent for 412 ms"}};
  two.status.leader_changes = {{{5}, peer_of(3), 86'400'000, ""},
                               {{6}, peer_of(2), 60'010, "n3 was silent for 500 ms"},
                               {{6}, "", 3'000, "n2 stepped down: no contact with a quorum"},
                               {{7}, peer_of(1), 1'990, ""}};
  const auto lines = client::leader_lines({one, two, silent(3)}, noon_ms);
  EXPECT_EQ(
      why_text(lines),
      "2026-02-28 12:00:00 n3 leads term 5: the reason is not known, because n3 does not answer or was restarted\n"
      "11:58:59 n2 leads term 6: n3 was silent for 500 ms\n"
      "11:59:57 n2 stepped down: no contact with a quorum\n"
      "11:59:58 n1 leads term 7: n2 was silent for 412 ms\n");
  EXPECT_NE(client::text_of("kv", lines).find(R"({"time":"2026-03-01T11:59:58Z","term":7,"leader":"n1@h:1",)"),
            std::string::npos);
}

}  // namespace
}  // namespace zraft::cli
