// SPDX-License-Identifier: Apache-2.0
//
// A client of one group with any state machine. It finds the leader, follows it when it changes, and retries.
//
//   auto client = Client::connect({.hosts = {"127.0.0.1:7101", "127.0.0.1:7102"}, .group = "kv"});
//   if (!client) ...                                                  // client.error().text says what to do
//   Result<Bytes> answer = (*client)->propose(command, Duration::seconds(5));
//   if (!answer && answer.error().code == Code::timeout_unknown_outcome) ...   // it may have been applied
//
// All functions are thread-safe. Callbacks run on the client's own thread. They must not block: a blocking function of
// the same client would wait for itself there, and fails with bad_request. An exception of a callback is reported on
// stderr. The thread does not exist in a child of fork(): there, all requests fail with `stopped`, so connect after
// fork(). No function throws. Outcome (outcome.h) lists the errors of requests.
#pragma once

#include <future>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/client/admin.h"
#include "zraft/client/client_inside.h"
#include "zraft/client/client_session.h"
#include "zraft/client/members.h"
#include "zraft/client/outcome.h"
#include "zraft/client/settings.h"
#include "zraft/client/watch.h"
#include "zraft/net/read_choice.h"

namespace zraft::client {

class Client : public ClientInside {
 public:
  // Starts the client's thread and returns at once. The client connects to a host when the first request needs it.
  // Errors: bad_request (no hosts, one that is not "host:port", or unusable certificates), io (the thread cannot be
  // started).
  static Result<std::unique_ptr<Client>> connect(Settings settings);
  // Requests in progress end with `stopped`; their writes may have been applied. Their callbacks must not retry,
  // because each retry ends in the same way. Requires: the client's sessions are destroyed.
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // --- requests; they end at most 10 ms after their timeout ---

  // Sends a command to the state machine, and returns its answer. Blocks. Any thread can cancel the request with
  // `stop`: it then ends with `cancelled`, or with timeout_unknown_outcome if the command was sent already.
  [[nodiscard]] Result<Bytes> propose(Bytes command, Duration timeout, std::stop_token stop = {});
  // The same, without blocking: the future receives the answer.
  [[nodiscard]] std::future<Result<Bytes>> begin_propose(Bytes command, Duration timeout, std::stop_token stop = {});
  // The same, without blocking: `done` receives the answer, on the client's thread.
  void propose(Bytes command, Duration timeout, Done done, std::stop_token stop = {});

  // Reads the state of the state machine, and returns its answer. Blocks. `stop` cancels the request.
  [[nodiscard]] Result<Bytes> query(Bytes query, Duration timeout, net::ReadChoice choice = {},
                                    std::stop_token stop = {});
  // The same, without blocking: the future receives the answer.
  [[nodiscard]] std::future<Result<Bytes>> begin_query(Bytes query, Duration timeout, net::ReadChoice choice = {},
                                                       std::stop_token stop = {});
  // The same, without blocking: `done` receives the answer, on the client's thread.
  void query(Bytes query, net::ReadChoice choice, Duration timeout, Done done, std::stop_token stop = {});

  // --- sessions (session.h) and watches (watch.h) ---

  // Opens a session. Blocks until it is open or has failed. `on_state` may be null. If the call is cancelled, the group
  // may have opened the session already; it then ends after its timeout. Errors: timeout_unknown_outcome, all_failed,
  // session_expired, cancelled, ...
  [[nodiscard]] Result<std::unique_ptr<ClientSession>> open_session(SessionOptions options = {},
                                                                    OnSessionState on_state = nullptr,
                                                                    std::stop_token stop = {});
  // Sets a watch without a session, and returns at once. `timeout` limits the time to set it. Errors are reported as
  // the event `closed`. `on_event` may cancel the watch.
  WatchNumber watch(WatchOptions options, Duration timeout, OnEvent on_event);
  // No event follows after this returns. Does nothing if the watch has ended.
  void cancel(WatchNumber watch);
  // Returns the position from which another watch can continue. No value: the watch is not set yet, or has ended.
  [[nodiscard]] std::optional<WatchPosition> position(WatchNumber watch);

  // --- administration; these functions block ---

  // Creates a group at all its peers. Retries hosts that are busy or unreachable for half of the timeout. If a peer
  // fails, the others are deleted again, except those that took part in an election; the error says what remains.
  // Errors, each naming the peer: bad_request (a peer is not "name@host:port" or is listed twice, or the backend is
  // unknown), already_present, wrong_owner (the hosts belong to different clusters), all_failed (a host is
  // unreachable).
  [[nodiscard]] Result<> create_group(const NewGroup& group, Duration timeout);
  // Lets the nodes of the peers form the group unless it exists, and waits until it has a leader. A peer that has lost
  // its disk joins again. Processes that start at the same time with the same arguments get the same group, and so does
  // each later start. Errors: those of create_group(), and timeout (the group has no leader yet).
  [[nodiscard]] Result<> ensure_group(const NewGroup& group, Duration timeout);
  // Returns the status of all members of the client's group, or of all groups if Settings::group is empty.
  [[nodiscard]] std::vector<MemberStatus> status(Duration timeout);
  // The same, but it waits for a silent node until the timeout, and not only for about a second.
  [[nodiscard]] std::vector<MemberStatus> patient_status(Duration timeout);
  // Changes the members of a group; see members.h. Retries until the timeout. `progress` runs on the client's thread
  // and may be null. Errors: bad_request (the peer to remove does not exist, no voter would remain, or a peer is not
  // "name@host:port"), peers_changed, already_present (a host has another peer of this group), wrong_owner (a new host
  // belongs to another cluster), not_found (no such group), conflict (two groups with this name have leaders, or the
  // group needs the data that would be deleted), timeout (the change may still complete), all_failed.
  [[nodiscard]] Result<> change_members(const MemberChange& change, Progress progress, Duration timeout);
  // Makes `peer` the leader, or the most suitable member if `peer` is empty. Returns the new leader. Errors:
  // bad_request (not a member, or not a voter), not_found (no such group), timeout.
  [[nodiscard]] Result<std::string> transfer_leadership(const std::string& group, const std::string& peer,
                                                        Duration timeout);
  // Raises the version of the client's group to the latest that all members support (docs/versions.md). Older versions
  // of zraft then cannot run its members. Errors: unsupported (a member supports only the current version), timeout.
  [[nodiscard]] Result<> upgrade_group(Duration timeout);
  // Stops members and deletes their data, and returns their peers. A repeated call succeeds, and returns none. Errors:
  // bad_request (an empty name or peer), not_found (no node has or remembers such a member), conflict (the group has no
  // majority without Destruction::peer), all_failed, loading (a node has not started in time). If the text names an
  // unreachable host, call this again when the host is back.
  [[nodiscard]] Result<std::vector<std::string>> destroy(const Destruction& wanted, Duration timeout);
  // An older form of destroy(), in which an empty `at` means all members.
  [[nodiscard]] Result<> destroy_group(const std::string& group, const std::string& at, Duration timeout);

 private:
  [[nodiscard]] std::vector<MemberStatus> gather(Duration timeout, bool is_patient);
  explicit Client(std::unique_ptr<World> world);
};

}  // namespace zraft::client
