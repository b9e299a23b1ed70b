// SPDX-License-Identifier: Apache-2.0
//
// Reads the data directory of a stopped member of etcd 3.4 to 3.7, or a directory made by `etcdutl snapshot restore`.
// Nothing is written there. All functions block.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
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
  std::string wal = {};     // empty: the folder `wal` in `member`
  // etcd may run. The reader then takes no lock, and fails with `busy` if etcd has replaced what it was about to read.
  bool may_be_in_use = false;
  // Is asked before each read, with its size. An error ends the work, so this can limit its memory. May be null.
  std::function<Result<>(std::size_t bytes)> may_read = nullptr;
  std::size_t learners_max = 1;  // the limit with which etcd has run

  [[nodiscard]] std::string wal_folder() const { return wal.empty() ? member + "/wal" : wal; }
  // What to move away so that nothing of the member remains, for messages.
  [[nodiscard]] std::string places() const { return wal.empty() ? member : member + " and everything in " + wal; }
};

// What the directory holds after all entries of its WAL, committed or not.
struct DirectorySurvey {
  std::uint64_t cluster_id = 0;
  std::uint64_t member_id = 0;  // the member that owns the directory
  std::vector<Member> members = {};
  raft::Position last = {};        // the last position of etcd's log
  raft::Index committed = {};      // the commit index that this member knows
  std::uint64_t store_bytes = 0;   // of keys, values, leases and history, as the quota counts them
  std::uint64_t store_memory = 0;  // the part of them that an import holds in memory
  bool has_corruption = false;     // etcd has the alarm CORRUPT, for another member or for none in particular
  bool lacks_space = false;        // etcd has the alarm NOSPACE
  bool may_have_logins = false;    // etcd's authentication
  int minor_version = 0;           // of the cluster, for example 5 for 3.5; 0: unknown
};

// Returns a text that changes whenever etcd has run on the directory, but not when the files are copied. Returns
// nothing if the directory has no file of etcd. The call is quick. Errors: busy (etcd runs), corrupt, io.
[[nodiscard]] Result<std::optional<std::string>> fingerprint_of(const DataDirectory& directory);

[[nodiscard]] bool is_in_use(const DataDirectory& directory);  // by a running etcd

// True if etcd has written to the directory since it had this fingerprint, and has keys or leases there. Without a
// database it has none. A defragmentation does not count. Errors: busy (etcd runs), io.
[[nodiscard]] Result<bool> has_run_since(const DataDirectory& directory, std::string_view fingerprint);

// Needs little memory. Errors: busy (etcd runs), conflict (it has the alarm CORRUPT for this member), corrupt,
// unsupported, io; the text names the commands to run next.
[[nodiscard]] Result<DirectorySurvey> survey(const DataDirectory& directory, const LogSink& log);

struct TrialImport {
  std::int64_t revision = 0;  // of the database
  // The members whose hash at this revision could be compared, and whether it is that of the imported store.
  std::map<std::string, bool> is_same_as = {};
  std::uint64_t database_bytes = 0;  // what counts against a quota of etcd
  Duration import_time = {};         // without the comparison
};
// Returns, for each running member that answers, its JSON for GET /members/hashkv at this revision.
using AskForHashes = std::function<std::map<std::string, std::string>(std::int64_t revision)>;
// Builds the store as import_member() does, compares it with etcd's, and drops it. Errors: as survey(), and
// cancelled.
[[nodiscard]] Result<TrialImport> try_import(const DataDirectory& directory, const AskForHashes& ask,
                                             const std::function<bool()>& is_stopped);

// An import writes the state that survey() describes into the snapshot directory of a host: keys, revisions, history
// and leases. Large values go from file to file. An import logs its progress. Nothing remains of one that fails or is
// killed. Errors: as survey(), cancelled, no_space, and those of the host.
struct Import {
  DataDirectory from = {};
  std::string snapshot_dir = {};
  std::function<bool()> is_stopped = nullptr;  // is asked regularly
  LogSink log = nullptr;
};

// Starts the first member of a new group on `host`. The group has the latest version, and its terms follow those of
// etcd. Requires: `peer` has the backend `memory-counted`.
[[nodiscard]] Result<> import_member(const Import& import, host::EmbeddedHost& host, const net::RestorePeer& peer);

// For a node that will join the group: its member then fetches only the parts that differ from the first member's.
[[nodiscard]] Result<> stage_import(const Import& import, const std::string& group);
// Removes what stage_import() has written, unless a member has taken it over.
void remove_staged_import(const Import& import, const std::string& group);

}  // namespace zraft::etcd
