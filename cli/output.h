// SPDX-License-Identifier: Apache-2.0
//
// Formats the results of commands as tables or JSON. These functions do not print anything.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "zraft/client/admin.h"
#include "zraft/directories/recover.h"
#include "zraft/kv/messages.h"

namespace zraft::cli {

struct BenchResult {
  std::uint64_t operations = 0;
  std::uint64_t errors = 0;
  double per_second = 0;
  Duration p50;
  Duration p90;
  Duration p99;
  Duration p99_9;
  Duration longest;
};

// The findings of `zraft recover`, and its plan or result.
struct Recovery {
  std::vector<std::string> directories;  // of the nodes
  directories::Survey survey;
  std::size_t chosen = 0;
  std::vector<directories::Loss> losses;
  std::optional<directories::NewGroup> made;  // nothing: a dry run
};

// Aligns the columns. An empty cell is shown as "-". The first row is the heading.
[[nodiscard]] std::string table(const std::vector<std::vector<std::string>>& rows);

[[nodiscard]] std::string status_table(const std::vector<client::MemberStatus>& rows);
// The snapshots written by `zraft snapshot take`.
[[nodiscard]] std::string taken_table(const std::vector<client::MemberStatus>& rows);
[[nodiscard]] std::string groups_table(const std::vector<client::MemberStatus>& rows);
// The members of a group according to its leader. `rows` has the status that each member reports.
[[nodiscard]] std::string members_table(const net::PeerStatus& leader, const std::vector<client::MemberStatus>& rows);
// All copies, with a mark at the chosen one.
[[nodiscard]] std::string recovery_table(const Recovery& recovery);
// The members of the chosen copy that are removed from the group.
[[nodiscard]] std::vector<std::string> cut_off(const Recovery& recovery);
// "term^index"
[[nodiscard]] std::string text_of(raft::Position position);
// "12.345s"
[[nodiscard]] std::string text_of(ClusterTime time);
[[nodiscard]] std::string bench_table(const BenchResult& result);

// Each returns one line of JSON. Bytes that are not valid UTF-8 are encoded in base64, with a key such as
// "value_base64".
[[nodiscard]] std::string done_json(const kv::Done& done);
[[nodiscard]] std::string conflict_json(const kv::Conflict& conflict);
[[nodiscard]] std::string get_json(const Bytes& key, const kv::Found* found);
[[nodiscard]] std::string count_json(std::uint64_t count);
[[nodiscard]] std::string created_json(const client::NewGroup& group);
[[nodiscard]] std::string status_json(const std::vector<client::MemberStatus>& rows);
[[nodiscard]] std::string taken_json(const std::string& group, const std::vector<client::MemberStatus>& rows);
[[nodiscard]] std::string groups_json(const std::vector<client::MemberStatus>& rows);
[[nodiscard]] std::string members_json(const net::PeerStatus& leader, const std::vector<client::MemberStatus>& rows);
[[nodiscard]] std::string leader_json(const std::string& leader);
[[nodiscard]] std::string destroyed_json(const std::string& group, const std::string& at,
                                         const std::vector<std::string>& peers = {}, bool is_dry_run = false);
[[nodiscard]] std::string recovery_json(const Recovery& recovery);
[[nodiscard]] std::string bench_json(const BenchResult& result);
[[nodiscard]] std::string error_json(const Error& error);

}  // namespace zraft::cli
