// SPDX-License-Identifier: Apache-2.0
//
// A session of a client, opened by Client::open_session. session.h describes the guarantees.
//
//   auto session = client->open_session({.timeout = Duration::seconds(10)});
//   if (!session) ...                                                     // session.error().text says what to do
//   Result<Bytes> answer = (*session)->write(command, true, Duration::seconds(5));   // ephemeral, exactly once
//
// All functions are thread-safe. Callbacks run on the client's thread. They must not block, must not call a blocking
// function, and must not destroy the session. No function throws.
#pragma once

#include <cstdint>
#include <future>
#include <memory>
#include <optional>
#include <stop_token>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/client/outcome.h"
#include "zraft/client/session.h"
#include "zraft/client/watch.h"
#include "zraft/net/read_choice.h"

namespace zraft::client {

class Client;

class ClientSession {
 public:
  // Returns at once; Client::open_session() waits until the session is open. Requires: the client outlives the session.
  ClientSession(Client& client, SessionOptions options, OnSessionState on_state = nullptr);
  // Requests in progress end with `stopped`; their callbacks must not retry. No callback runs after this returns. The
  // group keeps the session until its timeout, so that another process can resume it. To end it at once, call close().
  ~ClientSession();
  ClientSession(const ClientSession&) = delete;
  ClientSession& operator=(const ClientSession&) = delete;

  // --- requests ---

  // Sends a command to the state machine, and returns its answer. Blocks. Data written with `is_ephemeral` is deleted
  // when the session ends. Errors: those of Client::propose(), and session_expired (not applied; the session has
  // ended).
  [[nodiscard]] Result<Bytes> write(Bytes command, bool is_ephemeral, Duration timeout, std::stop_token stop = {});
  // The same, without blocking: the future receives the answer.
  [[nodiscard]] std::future<Result<Bytes>> begin_write(Bytes command, bool is_ephemeral, Duration timeout,
                                                       std::stop_token stop = {});
  // The same, without blocking: `done` receives the answer, on the client's thread.
  void write(Bytes command, bool is_ephemeral, Duration timeout, Done done, std::stop_token stop = {});

  // See Client::query() and Client::begin_query().
  [[nodiscard]] Result<Bytes> query(Bytes query, Duration timeout, net::ReadChoice choice = {},
                                    std::stop_token stop = {});
  [[nodiscard]] std::future<Result<Bytes>> begin_query(Bytes query, Duration timeout, net::ReadChoice choice = {},
                                                       std::stop_token stop = {});
  void query(Bytes query, net::ReadChoice choice, Duration timeout, Done done, std::stop_token stop = {});

  // --- writes that another process can repeat ---

  // To know after a crash which writes were applied: reserve a sequence number, store it with known() and the command,
  // then write. After the crash, open a session with SessionOptions::resume, list the unanswered sequence numbers
  // there, and repeat these writes. Each is applied once, and returns its first answer or timeout_unknown_outcome.
  [[nodiscard]] std::uint64_t reserve();  // 0: the session has ended, or too many writes are in flight
  // Errors: those of write(); bad_request (the sequence number was not reserved); timeout_unknown_outcome (it was
  // used).
  [[nodiscard]] Result<Bytes> write_as(std::uint64_t sequence, Bytes command, bool is_ephemeral, Duration timeout);
  // Ends the session and deletes its ephemeral data. On failure, the group ends the session after its timeout.
  [[nodiscard]] Result<> close(Duration timeout);

  // --- these functions wait only for the client's thread, not for a host ---

  // Like Client::watch(), but the watch ends with the session.
  WatchNumber watch(WatchOptions options, Duration timeout, OnEvent on_event);
  void cancel(WatchNumber watch);  // no event follows after this returns
  // See Client::position().
  [[nodiscard]] std::optional<WatchPosition> position(WatchNumber watch);
  // Returns the current state.
  [[nodiscard]] SessionState state();
  // Returns the time, by this machine's clock, during which the group certainly does not end the session. 0: the
  // session may have ended. A program that holds a lock through this session must then stop using the protected
  // resource.
  [[nodiscard]] Duration safe_for();
  [[nodiscard]] SessionOptions::Known known();  // for SessionOptions::resume

 private:
  struct State;

  Client& client_;
  std::shared_ptr<State> state_;  // shared with the requests in progress
};

}  // namespace zraft::client
