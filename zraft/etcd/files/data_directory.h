// SPDX-License-Identifier: Apache-2.0
//
// Reads the data directory of a stopped member of etcd 3.4 to 3.7, or a directory made by `etcdutl snapshot restore`.
// Nothing is written there. All functions block.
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
  std::uint64_t member_id = 0;  // the member that owns the directory
  std::vector<Member> members = {};
  raft::Position last = {};       // the last position of etcd's log
  raft::Index committed = {};     // the commit index that this member knows
  std::uint64_t store_bytes = 0;  // memory for keys, leases and history, as the quota counts it
};

// Returns a text that changes whenever etcd has run on the directory, but not when the files are copied. Returns
// nothing if the directory has no file of etcd. The call is quick. Errors: busy (etcd runs), corrupt, io.
[[nodiscard]] Result<std::optional<std::string>> fingerprint_of(const DataDirectory& directory);

// Needs little memory. Errors: busy (etcd runs), corrupt, unsupported, io; the text names the commands to run next.
[[nodiscard]] Result<DirectorySurvey> survey(const DataDirectory& directory, const LogSink& log);

// Starts the first member of a new group on `host`, with the state that survey() describes: keys, revisions, history
// and leases. The group has the latest version, and its terms follow those of etcd. Nothing remains of a call that
// fails or is killed. Logs its progress. `is_stopped` is asked regularly. Requires: `peer` has the backend
// `memory-counted`. Errors: as survey(), cancelled, and those of the host.
[[nodiscard]] Result<> import_member(const DataDirectory& directory, host::EmbeddedHost& host,
                                     const net::RestorePeer& peer, const std::function<bool()>& is_stopped,
                                     const LogSink& log);

}  // namespace zraft::etcd
