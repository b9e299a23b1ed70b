// SPDX-License-Identifier: Apache-2.0
//
// Parses the command line and environment of `zraft`, and checks everything that can be checked without a cluster.
// docs/commands.md describes the commands, and docs/cli.md the exit codes.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/client/members.h"
#include "zraft/kv/messages.h"
#include "zraft/kv/revisions.h"
#include "zraft/net/tls.h"
#include "zraft/net/wire.h"

namespace zraft::cli {

// Scripts rely on these numbers: never change or reuse one.
enum class Exit : int {
  done = 0,
  none = 1,         // the key does not exist, a condition does not hold, or a group is not healthy
  usage = 2,        // invalid usage
  unreachable = 3,  // no node or leader found in time, or a change of members is not complete
  unknown = 4,      // no answer to a write: it may or may not have been applied
  refused = 5,      // refused or failed, with the reason
  damaged = 6,      // the inspected data is damaged: nothing was changed
};

struct Create {
  client::NewGroup group;
};
struct Put {
  Bytes key;
  Bytes value;
};
struct Get {
  Bytes key;
  net::ReadChoice reading{};
};
struct Delete {
  Bytes key;
};
struct Compare {
  Bytes key;
  std::optional<Bytes> expected;
  Bytes value;
};
struct Txn {
  kv::Transaction transaction;
};
struct Scan {
  Bytes prefix;
  std::uint64_t limit = 0;  // 0: no limit
  net::ReadChoice reading{};
};
struct Count {
  Bytes prefix;
  net::ReadChoice reading{};
};
struct Status {};
struct Groups {};
struct Members {};
struct Health {};
// Prints the spares, after pausing or resuming them.
struct Spares {
  std::optional<bool> is_paused = {};  // no value: only print
};
struct Top {
  bool is_once = false;  // print one frame and exit
};
struct Why {};
struct Change {
  client::MemberChange change;
};
struct Transfer {
  std::string peer;  // empty: the most suitable member
};
struct Destroy {
  std::optional<std::string> at = {};  // no value: on all members
  std::optional<raft::GroupId> id = {};
};

// Raises the version of the group.
struct Upgrade {};

// Prints the state of a store, after changing the settings that have a value.
struct ConfigureStore {
  kv::Configure wanted;
};

// Makes members write a snapshot.
struct Take {
  std::string at;  // empty: all members
};

// Offline: works on the data directories of stopped nodes.
struct Recover {
  std::vector<std::string> data;
  std::vector<std::string> log_dirs;       // one for each of `data`; empty: the same as `data`
  std::vector<std::string> snapshot_dirs;  // one for each of `data`; empty: the same as `data`
  std::string peer;                        // empty: the member with the newest copy
  bool applies = false;                    // false: a dry run
};

// Offline and read-only: works on the data directory of a stopped node.
struct Inspect {
  enum class What { log_dump, log_verify, snapshot_ls, snapshot_verify };
  What what = What::log_dump;
  std::string data;
  std::string apart;  // its log_dir or snapshot_dir; empty: the same as `data`
  bool with_payloads = false;
};

// Writes a backup to a new file.
struct Backup {
  std::string file;
  std::uint64_t bytes_per_second = 0;  // maximum rate of the transfer; 0: no limit
  bool is_tried = false;               // also restore it for trial
  // The directories of a stopped node, whose copy is saved instead. Empty: none.
  std::string data = {};
  std::string log_dir = {};
  std::string snapshot_dir = {};
};
// Writes a backup of every group to a directory.
struct BackupAll {
  std::string directory;
  std::uint64_t bytes_per_second = 0;  // maximum rate of each transfer; 0: no limit
  Duration every;                      // 0: only once
  std::uint32_t keep = 0;              // number of backups of each group; older ones are removed; 0: all
};
// Archives every write of every group.
struct Archive {
  std::string place = {};  // a directory or the URL of a bucket
  std::uint64_t bytes_per_second = 0;
  Duration interval = Duration::seconds(1);
  Duration full_every = {};  // 0: the default
  Duration keep_for = {};    // 0: for ever
  std::string metrics_listen = {};
};
// Verifies backup files, or one archive. Offline.
struct BackupInspect {
  std::vector<std::string> files;
  bool is_quick = false;
};

// Creates a new group from a backup file or an archive.
struct Restore {
  std::string file;
  std::vector<std::string> peers;
  std::uint64_t bytes_per_second = 0;  // maximum rate of the transfer; 0: no limit
  bool is_dry_run = false;             // check everything, but change nothing
  // Of an archive: at most one of these three, and otherwise its newest state.
  std::string at = {};
  std::optional<std::uint64_t> index = {};
  std::optional<std::uint64_t> revision = {};
  std::string from = {};  // the group in the archive; empty: that with the name of the new one, or the only one
  std::optional<raft::GroupId> id = {};
  std::string etcd_snapshot = {};  // a file to write, instead of a new group
};

// Makes certificates for TLS. Offline.
struct CreateCertificates {
  std::string directory;
  std::vector<std::string> nodes;
  std::vector<std::string> clients;
  std::vector<std::string> addresses;  // of the nodes
  int days = 1'825;
};

// Prints or changes the roles of clients.
struct ChangeRole {
  enum class What { list, set, remove };
  What what = What::list;
  std::string client;
  std::vector<std::string> rules;
};

struct Bench {
  enum class Op { put, get, mixed, sessions, watch };
  std::uint32_t clients = 64;
  std::uint32_t connections = 8;
  std::uint32_t value_bytes = 256;
  std::uint32_t keys = 10'000;
  Duration length = Duration::seconds(10);
  Op op = Op::put;
  bool exactly_once = false;  // write with sessions
};

// --- commands that run until they are stopped ---

struct Watch {
  Bytes key;
  bool is_prefix = false;
  bool is_once = false;  // exit after the first change
};
struct Session {
  Duration timeout = Duration::seconds(10);
};
// `command` gets ZRAFT_LOCK and ZRAFT_TOKEN in its environment.
struct Lock {
  std::string name;
  std::vector<std::string> command;
  Duration session_timeout = Duration::seconds(10);
  std::optional<Duration> wait;  // maximum time to wait for the lock; none: no limit
};
struct Elect {
  std::string name;
  Bytes value;
  Duration session_timeout = Duration::seconds(10);
};

using Action =
    std::variant<Create, Put, Get, Delete, Compare, Txn, Scan, Count, Status, Groups, Members, Health, Top, Why, Change,
                 Transfer, Destroy, Upgrade, Take, Recover, Inspect, Backup, BackupAll, BackupInspect, Restore,
                 CreateCertificates, ChangeRole, Bench, Watch, Session, Lock, Elect, ConfigureStore, Spares, Archive>;

template <class... Kinds>
[[nodiscard]] bool is_any(const Action& action) {
  return (std::holds_alternative<Kinds>(action) || ...);
}

// What the certificate of a node must show.
enum class TlsIdentity : std::uint8_t { node, address, none };

enum class Format { table, json };

struct Command {
  std::vector<std::string> hosts;
  std::string group = "kv";
  Duration timeout = Duration::seconds(5);
  net::TlsFiles tls;
  TlsIdentity tls_identity = TlsIdentity::node;
  std::shared_ptr<net::TlsContext> loaded_tls;  // set by run()
  Format format = Format::table;
  // Only the commands that have these flags set them.
  bool is_forced = false;
  bool is_only_if_needed = false;
  bool is_dry_run = false;
  Action action;
};

// Printed instead of running a command, with the exit status.
struct Instead {
  std::string text;
  Exit status = Exit::done;  // done: help or version was requested
};

// `read_stdin` supplies the value if it is given as "-". If it fails, the command must not run.
[[nodiscard]] std::variant<Command, Instead> parse(std::vector<std::string> arguments, const std::string& version,
                                                   Result<Bytes> (*read_stdin)());

}  // namespace zraft::cli
