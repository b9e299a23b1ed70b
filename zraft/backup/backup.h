// SPDX-License-Identifier: Apache-2.0
//
// Backup and restore of a group, and the import of a state that no group has yet. A backup is one file with the state
// of a group at one position in its log (docs/backup_format.md). All functions block, and are thread-safe.
//
//   const auto backup = take_backup({.hosts = {"127.0.0.1:7101"}, .group = "kv", .file = "kv.bak"});
//   if (!backup) ...   // backup.error().text says what to do
//   const auto copy = restore_backup({.file = "kv.bak", .group = "copy", .peers = {"n1@127.0.0.1:7101"}});
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/client/members.h"
#include "zraft/net/tls_files.h"
#include "zraft/node/state_machine.h"
#include "zraft/raft/membership.h"
#include "zraft/raft/numbers.h"

namespace zraft::backup {

// Describes a backup whose file was read completely and verified.
struct Backup {
  std::string file = {};             // path
  std::uint64_t bytes = 0;           // size of the file
  std::string group = {};            // name of the group
  raft::GroupId group_id = {};       // of the original group
  std::string backend = {};          // name of its state machine
  raft::Term term = {};              // of the last log entry that the state contains
  raft::Index index = {};            // of that entry
  ClusterTime time = {};             // when it was proposed, in cluster time
  raft::Membership membership = {};  // at that entry
  std::uint64_t state_files = 0;     // number of files that contain the state
  std::uint64_t state_bytes = 0;     // their size
  std::string peer = {};             // the member that delivered the state; empty: unknown
  // From take_backup_of_disk(): it may lack acknowledged writes, and have others that were never acknowledged.
  bool is_unconfirmed = false;
  std::string rival =
      {};  // from take_backup(): a member of another group with this name, whose data is not in the file
};

// Options of take_backup().
struct BackupOptions {
  std::vector<std::string> hosts = {};      // "host:port"; one that runs is enough
  std::string group = "kv";                 // name of the group
  std::string file = {};                    // must not exist
  std::uint64_t bytes_per_second = 0;       // limit of the transfer; 0: unlimited
  Duration timeout = Duration::seconds(5);  // to find the members and their leader
  client::Progress progress = nullptr;      // called on the caller's thread, several times a second; may be null
  net::TlsFiles tls = {};                   // needed if the hosts use TLS
};

// Makes a member write a snapshot with every write that was acknowledged before the call, and fetches it into `file`.
// Starts with the member that has applied the most entries, and tries the others if it fails. After an error there is
// no file. Errors: bad_request, already_present, not_found (the directory or the group), not_leader (the group has no
// leader), conflict (two groups with this name have one), all_failed, timeout, no_space, io, and those of the last
// member.
[[nodiscard]] Result<Backup> take_backup(BackupOptions options);

// Options of take_backup_of_disk().
struct DiskBackupOptions {
  std::string data_dir = {};      // of a node that does not run
  std::string log_dir = {};       // empty: the same as `data_dir`
  std::string snapshot_dir = {};  // empty: the same as `data_dir`
  std::string group = "kv";       // name of the group
  std::string file = {};          // must not exist
  // Returns a new state machine of this backend. If it needs files, it keeps them in `directory`, which is temporary.
  std::function<Result<std::unique_ptr<node::StateMachine>>(const std::string& backend, const std::string& directory)>
      make_machine = nullptr;
};

// For a group without a majority: saves all that one node has of it, and changes nothing there. Needs the memory of a
// member, and space for one snapshot in $TMPDIR. Errors: busy (the node runs), not_found, corrupt, unsupported (a
// DiskStateMachine), already_present, no_space, io, and those of the state machine.
[[nodiscard]] Result<Backup> take_backup_of_disk(const DiskBackupOptions& options);

// Describes a backup from its header alone, without its size. Errors: those of verify_backup().
[[nodiscard]] Result<Backup> describe_backup(const std::string& file);

// Reads a backup completely and verifies its checksums. Errors: not_found, corrupt, unsupported, io.
[[nodiscard]] Result<Backup> verify_backup(const std::string& file);

// Restores the state in `file` to `machine`, as a member does, and so finds more than checksums can. Requires:
// `machine` is new, and of the backend that the backup names. Errors: those of verify_backup() and of the state
// machine.
[[nodiscard]] Result<> try_restore(const std::string& file, std::unique_ptr<node::StateMachine> machine);

// Options of restore_backup().
struct RestoreOptions {
  std::string file = {};                    // a backup
  std::string group = {};                   // name of the new group
  std::vector<std::string> peers = {};      // its members, "name@host:port"
  std::uint64_t bytes_per_second = 0;       // limit of the transfer to the first peer; 0: unlimited
  Duration timeout = Duration::seconds(5);  // for everything but this transfer
  bool is_dry_run = false;                  // verify the file, and ask the hosts whether they can create the peers
  client::Progress progress = nullptr;      // as in BackupOptions
  net::TlsFiles tls = {};                   // as in BackupOptions
  std::uint32_t digest = 0;                 // for Restoration::has_made(); 0: that of the state
};

// The result of restore_backup().
struct Restoration {
  // A member of the new group.
  struct Peer {
    std::string name = {};  // "name@host:port"
    Error problem = {};     // after a dry run: why its host cannot create it; code ok: no problem
  };
  Backup backup = {};            // its verified contents
  std::string group = {};        // name of the new group
  raft::GroupId group_id = {};   // of the new group; 0: this was a dry run
  std::vector<Peer> peers = {};  // the first one receives the state from the file, the others fetch it from the first
  std::uint32_t digest = 0;      // of the state in the file

  // True if the group with this id was made from the same state.
  [[nodiscard]] bool has_made(raft::GroupId id) const { return id.value >> 32U == digest; }
};

// Creates a group with the state in `file`. It has an id of its own, so the original group is not affected. Returns
// when the first peer runs with the state, and the others have started. After an error there is no group, unless the
// error names hosts that could not be reached. Errors: corrupt, unsupported, and those of Client::create_group().
[[nodiscard]] Result<Restoration> restore_backup(const RestoreOptions& options);

// Options of import_group().
struct ImportOptions {
  client::NewGroup group = {};  // its nodes must run, and must not have created it
  // Where the files are kept until they are sent. On the disk of the database, they can be hard links. Empty: $TMPDIR.
  std::string directory = {};
  std::uint32_t program_version = 0;        // that the state needs; see Options::program_version
  Duration timeout = Duration::seconds(5);  // for everything but the transfer
  client::Progress progress = nullptr;      // as in BackupOptions
  net::TlsFiles tls = {};                   // as in BackupOptions
  std::uint64_t last_index = 0;             // if the data holds indexes of an earlier log: all new ones are above this
};

// Creates a group that begins with existing data. `write` runs once, on this thread, and writes the files that
// restore() of the state machine reads: for example a checkpoint of the database. They need no bookmark. Returns like
// restore_backup(). Errors: those of `write` and of restore(), and those of Client::create_group().
[[nodiscard]] Result<> import_group(const ImportOptions& options, node::SnapshotTask write);

}  // namespace zraft::backup
