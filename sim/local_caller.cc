// SPDX-License-Identifier: Apache-2.0
//
// See local_caller.h.
#include "sim/local_caller.h"

#include "zraft/host/local/handle.h"

namespace zraft::sim {

LocalCaller::~LocalCaller() {
  if (const auto open = handle_.lock()) open->close("the handle was destroyed");
}

std::shared_ptr<host::LocalMember::State> LocalCaller::handle() {
  if (!own_host_.is_up() || own_host_.has_died()) return nullptr;
  if (handle_.expired()) {
    handle_ = own_host_.open_handle(group_);
    handle_number_ = ledger_.add_handle();
    unanswered_ = std::make_shared<std::set<std::uint64_t>>();
  }
  return handle_.lock();
}

void LocalCaller::send_write(Duration timeout, std::optional<Duration> answer_limit) {
  const auto open = handle();
  if (open == nullptr) return;
  const host::MemberHub::View view = open->view();
  const bool is_for_term = mixes_ && view->leads && random_.below(3) == 0;
  using Errors = host::LocalMember::State::Errors;
  const Errors errors = mixes_ && random_.below(3) == 0 ? Errors::at_once : Errors::in_order;
  const std::uint64_t write = ledger_.add_write(handle_number_, is_for_term);
  auto [command, done] = prepare(write, answer_limit);
  unanswered_->insert(write);
  auto tell = [&ledger = ledger_, write, errors, unanswered = unanswered_,
               done = std::move(done)](Result<host::Proposed> result) mutable {
    const bool is_first = *unanswered->begin() == write;
    unanswered->erase(write);
    if (!is_first && (result || (errors == Errors::in_order && result.error().code != Code::busy))) {
      ledger.broken("I89", write, "ends before an earlier write of its handle");
    }
    done(result ? client::Outcome{.error = {}, .data = std::move(result->result)}
                : client::Outcome{.error = result.error(), .data = {}});
  };
  open->propose(std::move(command), timeout, std::move(tell), errors,
                is_for_term ? std::make_unique<node::Binding>(view->term, nullptr, view->group_id) : nullptr);
}

void LocalCaller::send_read(Duration timeout) {
  const auto open = handle();
  if (open == nullptr) return;
  host::LocalMember::Done<Bytes> tell = [done = prepare_read()](const Result<Bytes>& result) mutable {
    done(client::Outcome{.error = result ? Error{} : result.error(), .data = {}});
  };
  open->accept("the callback of query()", 0, std::move(tell), &host::MemberRequests::query, Bytes(),
               open->deadline_of(timeout));
}

}  // namespace zraft::sim
