// SPDX-License-Identifier: Apache-2.0
//
// See http_session.h.
#include "zraft/http/http_session.h"

#include <algorithm>
#include <chrono>

namespace zraft::http {
namespace {

constexpr Duration ahead_max = Duration::seconds(86'400);

Result<> result_of(const client::Repeated& answer) {
  if (answer.reply.error.code != Code::ok) return std::unexpected(answer.reply.error);
  return {};
}

Result<Bytes> data_of(client::Repeated answer) {
  Error& error = answer.reply.error;
  if (error.code == Code::ok) {
    if (auto* data = std::get_if<net::Data>(&answer.reply.body)) return std::move(data->data);
    error = {Code::timeout_unknown_outcome, answer.host + " sent an invalid answer to a write"};
  }
  // The error concerns only the last attempt. An earlier attempt may have applied the write.
  if (answer.is_outcome_unknown && error.code != Code::timeout_unknown_outcome) {
    return fail(Code::timeout_unknown_outcome, "the write may have been applied; the last answer was: " + error.text);
  }
  return std::unexpected(std::move(error));
}

}  // namespace

std::uint64_t WriteNumbers::begin(Duration ahead) {
  const auto now = std::chrono::system_clock::now().time_since_epoch() + std::chrono::nanoseconds(ahead.ns);
  last_ = std::max(last_ + 1, static_cast<std::uint64_t>(std::chrono::nanoseconds(now).count()));
  in_progress_.insert(last_);
  return last_;
}

void HttpSession::keep_alive(GroupRequests::Then<Result<>> then) const {
  group_->repeat(requesters_, session_,
                 [then = std::move(then)](const client::Repeated& answer) mutable { then(result_of(answer)); });
}

void HttpSession::close(GroupRequests::Then<Result<>> then) const {
  group_->repeat(requesters_, net::CloseSession{session_.group, session_.session, session_.client},
                 [then = std::move(then)](const client::Repeated& answer) mutable { then(result_of(answer)); });
}

void HttpSession::commit(const kv::Transaction& transaction, GroupRequests::Then<Result<client::Committed>> then,
                         const CallPtr& caller) const {
  if (const Result<> good = kv::check(transaction); !good) return then(fail(good));
  group_->check_store([self = *this, caller, command = kv::encode(kv::Command(transaction)),
                       then = std::move(then)](const Result<>& store) mutable {
    if (!store) return then(fail(store));
    self.write(std::move(command), {}, std::move(then), caller);
  });
}

// Sends a write in the session. The sequence number is this node's clock time plus `ahead`. That number can be too low
// if the session has also written through a node whose clock is ahead. The group then refuses the write as bad_request,
// and this function retries with a larger `ahead`.
void HttpSession::write(Bytes command, Duration ahead, GroupRequests::Then<Result<client::Committed>> then,
                        const CallPtr& caller) const {
  const std::uint64_t number = numbers_->begin(ahead);
  net::SessionWrite request{.group = session_.group,
                            .session = session_.session,
                            .sequence = number,
                            .is_ephemeral = true,
                            .data = piece_of(command),
                            .client = session_.client};
  auto end = [self = *this, command = std::move(command), ahead, number, caller,
              then = std::move(then)](client::Repeated answered) mutable {
    self.numbers_->end(number);
    Result<Bytes> answer = data_of(std::move(answered));
    const bool is_old = !answer && answer.error().code == Code::bad_request && ahead < ahead_max;
    if (!is_old) return then(client::committed_of(std::move(answer)));
    self.write(std::move(command), ahead * 2 + Duration::seconds(1), std::move(then), caller);
  };
  group_->repeat(
      requesters_, std::move(request), std::move(end),
      [numbers = numbers_](net::RequestBody& body) {
        std::get<net::SessionWrite>(body).acknowledged = numbers->acknowledged();
      },
      caller);
}

}  // namespace zraft::http
