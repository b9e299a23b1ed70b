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
  std::string member = {};  // the path of etcd's folder `member`, which contains `snap`
  std::string wal = {};     // the path of etcd's WAL folder; empty: the folder `wal` in `member`
  // True if etcd may be running. The reader then takes no lock, and fails with `busy` if etcd replaces data during the
  // read.
  bool may_be_in_use = false;
  // Called before each read with its size. An error aborts the work, so the callback can limit memory use. May be null.
  std::function<Result<>(std::size_t bytes)> may_read = nullptr;
  std::size_t learners_max = 1;  // the learner limit with which etcd ran

  [[nodiscard]] std::string wal_folder() const { return wal.empty() ? member + "/wal" : wal; }
  // Returns the paths that an operator must move away to wipe the member, as a phrase for error messages.
  [[nodiscard]] std::string places() const { return wal.empty() ? member : member + " and everything in " + wal; }
};

// A summary of etcd's data directory, as it would be after applying the whole WAL, including uncommitted entries.
struct DirectorySurvey {
  std::uint64_t cluster_id = 0;
  std::uint64_t member_id = 0;  // the member that owns the directory
  std::vector<Member> members = {};
  raft::Position last = {};        // the last position of etcd's log
  raft::Index committed = {};      // the commit index that this member knows
  std::uint64_t store_bytes = 0;   // size of keys, values, leases and history, as the quota counts it
  std::uint64_t store_memory = 0;  // the part of `store_bytes` that an import holds in memory
  // True if etcd has raised the alarm CORRUPT for another member, or without naming a member.
  bool has_corruption = false;
  bool lacks_space = false;      // etcd has the alarm NOSPACE
  bool may_have_logins = false;  // etcd's authentication may be on
  int minor_version = 0;         // the cluster's version, for example 5 for 3.5; 0: unknown
};

// Returns a text that changes whenever etcd has run on the directory, but not when the files are copied. Returns
// nothing if the directory has no file of etcd. The call is quick. Errors: busy (etcd runs), corrupt, io.
[[nodiscard]] Result<std::optional<std::string>> fingerprint_of(const DataDirectory& directory);

[[nodiscard]] bool is_in_use(const DataDirectory& directory);  // true if a running etcd uses the directory

// True if etcd has written to the directory since `fingerprint` was taken, and the directory has keys or leases. False
// if there is no database. A defragmentation does not count as a write. Errors: busy (etcd runs), io.
[[nodiscard]] Result<bool> has_run_since(const DataDirectory& directory, std::string_view fingerprint);

// Reads the directory and summarizes its contents, using little memory. Errors: busy (etcd runs), conflict (etcd has
// the alarm CORRUPT for this member), corrupt, unsupported, io; the error text names the commands to run next.
[[nodiscard]] Result<DirectorySurvey> survey(const DataDirectory& directory, const LogSink& log);

struct TrialImport {
  std::int64_t revision = 0;  // the revision of etcd's database
  // By member name: whether the member's hash at `revision` equals that of the imported store. Members whose hash could
  // not be compared are left out.
  std::map<std::string, bool> is_same_as = {};
  std::uint64_t database_bytes = 0;  // the imported store's size by the rules of etcd's quota
  Duration import_time = {};         // how long the import took, without the comparison of the hashes
};
// Returns, for each running member that answers, its JSON for GET /members/hashkv at this revision.
using AskForHashes = std::function<std::map<std::string, std::string>(std::int64_t revision)>;
// Makes a dry run of import_member(): builds the store, compares its hash with the hashes that `ask` gets from the
// running etcd members, and discards the store. Errors: those of survey(), and cancelled.
[[nodiscard]] Result<TrialImport> try_import(const DataDirectory& directory, const AskForHashes& ask,
                                             const std::function<bool()>& is_stopped);

// The parameters of an import. An import writes etcd's keys, revisions, history and leases into a host's snapshot
// directory. Like survey(), it applies the whole WAL. Large values are copied from file to file. An import logs its
// progress, and leaves nothing behind if it fails or is killed.
// Errors: as survey(), cancelled, no_space, and those of the host.
struct Import {
  DataDirectory from = {};
  std::string snapshot_dir = {};
  std::function<bool()> is_stopped = nullptr;  // polled regularly; true cancels the import
  LogSink log = nullptr;
};

// Imports etcd's data, and starts the first member of a new group with it on `host`. The group has the latest version,
// and its terms continue from etcd's. Requires: `peer` has the backend `memory-counted`.
[[nodiscard]] Result<> import_member(const Import& import, host::EmbeddedHost& host, const net::RestorePeer& peer);

// Writes the import to the snapshot directory without starting a member. When this node later joins the group, its
// member fetches only the snapshot parts that differ from the first member's.
[[nodiscard]] Result<> stage_import(const Import& import, const std::string& group);
// Removes what stage_import() has written, unless a member has taken it over.
void remove_staged_import(const Import& import, const std::string& group);

}  // namespace zraft::etcd
