// SPDX-License-Identifier: Apache-2.0
//
// The data directory of a stopped member of etcd 3.4 to 3.7, or one that `etcdutl snapshot restore` has made. It is
// only read. All functions block.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "zraft/base/log_sink.h"
#include "zraft/base/result.h"
#include "zraft/etcd/cluster/member.h"
#include "zraft/host/embed.h"
#include "zraft/net/wire.h"
#include "zraft/raft/types.h"

namespace zraft::etcd {

struct DataDirectory {
  std::string member = {};  // the folder with `snap`
  std::string wal = {};
};

// What the directory holds after all entries of its WAL, committed or not.
struct DirectorySurvey {
  std::uint64_t cluster_id = 0;
  std::uint64_t member_id = 0;  // whose directory it is
  std::vector<Member> members = {};
  raft::Position last = {};       // of etcd's log
  raft::Index committed = {};     // as far as this member knows
  std::uint64_t store_bytes = 0;  // that keys, leases and history need in memory, as the quota counts them
};

// A text that changes whenever etcd has run on the directory, but not when its files are copied. Quick. Nothing: there
// is no file of etcd. Errors: busy (etcd runs), corrupt, io.
[[nodiscard]] Result<std::optional<std::string>> fingerprint_of(const DataDirectory& directory);

// Needs little memory. Errors: busy (etcd runs), corrupt, unsupported, io; the text names the commands that lead on.
[[nodiscard]] Result<DirectorySurvey> survey(const DataDirectory& directory, const LogSink& log);

// Starts the first member of a new group on `host`, with the state that survey() describes: keys, revisions, history
// and leases. The group has the latest version, and its terms follow those of etcd. Nothing remains of a call that
// fails or is killed. Logs its progress. `is_stopped` is asked regularly. Requires: `peer` has the backend
// `memory-counted`. Errors: as survey(), cancelled, and those of the host.
[[nodiscard]] Result<> import_member(const DataDirectory& directory, host::EmbeddedHost& host,
                                     const net::RestorePeer& peer, const std::function<bool()>& is_stopped,
                                     const LogSink& log);

}  // namespace zraft::etcd
