// SPDX-License-Identifier: Apache-2.0
//
// Runs a zraft host inside your own process, with its threads, files and sockets. zraftd is built on this class. For a
// single group, Replica (replica.h) is shorter.
//
//   auto host = EmbeddedHost::start({.host = {.name = "n1", .listen = "127.0.0.1:7101"}, .data_dir = "data/n1"},
//                                   {{"counter", [] { return std::make_unique<Counter>(); }}});
//
// All functions are thread-safe. Callbacks and state machines run on the threads of the host, so a call that blocks
// there would wait for itself: it fails with bad_request. An exception of a callback is logged. The log sink is called
// by one thread at a time.
//
// The host changes nothing in the process, unless you set `catch_signals`. Its threads inherit the signal mask, like
// threads of your own. So a program that uses sigwait(3) or signalfd(2) must block its signals before the start.
//
// The threads do not exist in a child of fork(). There, all calls fail with `stopped`, and the destructor does nothing.
// The child keeps the port and the data directory in use until it ends or calls exec(3).
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/base/log_sink.h"
#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/host/embed_inside.h"
#include "zraft/host/local_member.h"
#include "zraft/host/options.h"
#include "zraft/net/tls_files.h"

namespace zraft::host {

// Options of EmbeddedHost::start().
struct EmbedOptions {
  Options host = {};              // `seed` is ignored: start() draws a random one
  std::string data_dir = {};      // created if it does not exist
  std::string log_dir = {};       // of the log, for example on a separate disk; empty: data_dir
  std::string snapshot_dir = {};  // of the snapshots; empty: data_dir
  net::TlsFiles tls = {};         // the certificate must be for Options::name; empty: no TLS, anyone can connect
  // Number of threads that each shard always has for blocking state machines, and again for snapshots. While all are
  // held up, it starts more, up to 256, so that a slow group delays no other.
  std::size_t worker_threads = 2;
  // Number of threads that run groups, 1 to 64. Each has its own log, and a group always stays on the same thread. The
  // number can be increased at any start. It can be decreased only if the removed shards have no groups.
  std::size_t shards = 1;
  // Maximum memory for all incoming connections of a shard: incomplete requests, and answers that were not read yet.
  // Above it, the connection that uses the most memory is closed.
  std::size_t inbound_bytes_max = std::size_t{256} << 20;
  // true: SIGTERM and SIGINT make wait() return, and do not end the process. start() then returns as well, although
  // members may not run yet. When the host has stopped, the program's earlier handlers are back.
  bool catch_signals = false;
  // How long start() waits for a data directory that is in use, for example by a process that was just killed.
  Duration busy_patience = Duration::seconds(2);
  std::vector<std::string> listen_also = {};  // further addresses that serve like Options::listen
  // true: the "host:port" of each host is the name of a Unix socket in the working directory.
  bool uses_unix_sockets = false;
  net::TlsRules tls_rules = {};
};

// Returns a sink that writes the messages from this level on to stderr, each as one line.
[[nodiscard]] LogSink log_to_stderr(LogLevel least = LogLevel::warning);

class EmbeddedHost : public HostInside {
 public:
  // Opens the port, reads the data directory, and returns when each member of this host runs or has failed. Errors:
  // bad_request (an invalid option), busy (another node uses the directory), wrong_owner (the directory belongs to
  // another host), corrupt, unsupported, no_space, io (for example: the address is in use).
  static Result<std::unique_ptr<EmbeddedHost>> start(EmbedOptions options, Backends backends,
                                                     LogSink log_sink = log_to_stderr());
  // Calls stop(). In a callback of Options or in a state machine, it logs an error, and another thread stops the host.
  ~EmbeddedHost();
  EmbeddedHost(const EmbeddedHost&) = delete;
  EmbeddedHost& operator=(const EmbeddedHost&) = delete;

  [[nodiscard]] const std::string& address() const;  // "host:port", with the actual port if `listen` has port 0

  // Returns a handle for the member of a group on this host: it writes, reads, shows the group and changes it.
  // Errors: bad_request (the name is empty), stopped, io (no thread can be started).
  [[nodiscard]] Result<std::unique_ptr<LocalMember>> member(const std::string& group, MemberCallbacks callbacks = {});

  // Returns the metrics of this node and of all its members, as one page in the text format of Prometheus. Blocks.
  // Errors: stopped.
  [[nodiscard]] Result<std::string> metrics();

  // Blocks until a signal arrives (catch_signals) or another thread calls stop(). Returns an error if the disk fails:
  // the host then acknowledges no more writes, and the process should end. Also returns the error of a member that has
  // stopped for good or cannot start, if no other member runs here, and the program has no callback that could tell it:
  // no handle with on_change, and none of the older forms.
  Result<> wait();

  // Prepares stop(), and cannot be undone. The handles refuse new proposals with `stopped`, and those in progress get
  // their results. Then the members that lead hand over, so that the others need no election. Blocks for at most the
  // timeout and two election timeouts. Errors: timeout (some proposals are still in progress).
  Result<> drain(Duration timeout);

  // Ends the requests of all handles and waits for their callbacks. Closes all connections, waits for disk writes in
  // progress, and releases the directories. Not needed for durability: acknowledged writes are on disk already. A
  // second call waits until the first has returned. In a callback, this only makes wait() return, and the thread that
  // waits there should then stop the host.
  void stop();

  // --- older forms of LocalMember::propose(), LocalMember::query() and drain() ---

  // A command or a query for a group that this host leads. They block, and neither forward nor retry. Errors:
  // not_leader (not applied), timeout_unknown_outcome (it may still be applied), busy, ...
  [[nodiscard]] Result<Bytes> propose(const std::string& group, Bytes command, Duration timeout);
  [[nodiscard]] Result<Bytes> query(const std::string& group, Bytes query, Duration timeout);
  void hand_over();  // the second half of drain()

 private:
  explicit EmbeddedHost(std::unique_ptr<World> world);
};

}  // namespace zraft::host
