// SPDX-License-Identifier: Apache-2.0
//
// See paged_reads.h.
#include "zraft/etcd/calls/paged_reads.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "zraft/etcd/group/operations.h"
#include "zraft/etcd/group/statuses.h"

namespace zraft::etcd {
namespace {

constexpr std::size_t pages_in_flight_max = 4;
constexpr Duration room_pause = Duration::milliseconds(10);  // minimum time between retries of waiting pages

std::expected<kv::TxnResult, Status> page_of(std::expected<kv::RevisionAnswer, Status> answer) {
  if (!answer) return std::unexpected(std::move(answer.error()));
  if (const auto* refusal = std::get_if<kv::Refusal>(&*answer)) return std::unexpected(status_of(*refusal));
  return std::get<kv::TxnResult>(std::move(*answer));
}

}  // namespace

void continue_after(const kv::RangeResult& page, kv::RangeOperation& range) {
  range.keys.key = page.items.back().key + '\0';
  if (range.revision == 0) range.revision = page.revision;
  if (range.limit > 0) range.limit -= std::ssize(page.items);
  range.without_count = true;
}

PagedReads::PagedReads(GroupClient& group, std::uint32_t page_bytes)
    : group_(group), page_bytes_(page_bytes), waiter_(group.loop(), room_pause, [this] { resume(); }) {}

void PagedReads::read(std::shared_ptr<const Answers> caller, kv::RangeOperation range, bool is_stale, Take take,
                      Then<kv::Revision> then, Pace pace) {
  range.revision = std::max<kv::Revision>(range.revision, 0);
  if (is_in_key_order(range)) range.page_bytes = page_bytes_;
  const auto held = std::make_shared<HeldState>(group_);
  auto read = std::make_unique<Read>(Read{.caller = std::move(caller),
                                          .held = held,
                                          .range = std::move(range),
                                          .pace = pace,
                                          .take = std::move(take),
                                          .then = std::move(then)});
  held->keep([this, life = lifetime_.watch(), read = std::move(read), is_stale]() mutable {
    if (!life.is_over()) read_first(std::move(read), is_stale);
  });
}

void PagedReads::read_held(std::shared_ptr<const Answers> caller, std::shared_ptr<HeldState> held,
                           kv::RangeOperation range, Take take, Then<kv::Revision> then, Pace pace) {
  if (is_in_key_order(range)) range.page_bytes = page_bytes_;
  read_rest(std::make_unique<Read>(Read{.caller = std::move(caller),
                                        .held = std::move(held),
                                        .range = std::move(range),
                                        .pace = pace,
                                        .take = std::move(take),
                                        .then = std::move(then),
                                        .is_allowed = true}));
}

void PagedReads::read_first(std::unique_ptr<Read> read, bool is_stale) {
  if (is_stale) return read_rest(std::move(read));
  // The first page is not queued in `waiting_`. Its read is linearizable and may wait for a leader, which would hold up
  // the queued reads of other calls.
  const Read& first = *read;
  group_.read(first.caller.get(), only(first.range),
              [this, life = lifetime_.watch(), read = std::move(read)](auto answer) mutable {
                if (!life.is_over()) take_page(std::move(read), page_of(std::move(answer)));
              });
}

void PagedReads::read_rest(std::unique_ptr<Read> read) {
  const Read& rest = *read;
  read_page(rest.caller, rest.is_allowed ? rest.held : nullptr, only(rest.range), rest.pace,
            [this, read = std::move(read)](auto result) mutable { take_page(std::move(read), std::move(result)); });
}

void PagedReads::take_page(std::unique_ptr<Read> read, std::expected<kv::TxnResult, Status> result) {
  if (!result) return read->then(std::unexpected(std::move(result.error())));
  auto& page = std::get<kv::RangeResult>(result->results.at(0).what);
  if (read->revision == 0) read->revision = page.revision;
  const bool is_cut = page.is_cut;
  if (is_cut) continue_after(page, read->range);
  read->take(std::move(page));
  if (!is_cut) return read->then(read->revision);
  if (std::exchange(read->is_allowed, true)) return read_rest(std::move(read));
  HeldState& held = *read->held;
  held.freeze([this, life = lifetime_.watch(), read = std::move(read)]() mutable {
    if (!life.is_over()) read_rest(std::move(read));
  });
}

void PagedReads::read_page(std::shared_ptr<const Answers> caller, std::shared_ptr<HeldState> held, kv::Txn page,
                           Pace pace, Then<kv::TxnResult> then) {
  waiting_.push_back({.caller = std::move(caller),
                      .held = std::move(held),
                      .page = std::move(page),
                      .pace = pace,
                      .then = std::move(then)});
  resume();
}

void PagedReads::await_client(std::shared_ptr<const Answers> caller, node::Task then) {
  read_page(std::move(caller), nullptr, {}, Pace::of_client, [then = std::move(then)](const auto& turn) mutable {
    if (turn) then();
  });
}

// A callback may add to `waiting_`, so all ready pages are removed from that list before any of them starts.
void PagedReads::resume() {
  std::list<QueuedRead> ready;
  for (auto next = waiting_.begin(); next != waiting_.end() && in_flight_ < pages_in_flight_max;) {
    const auto at = next++;
    const Answers& caller = *at->caller;
    const bool must_wait = at->pace == Pace::of_client && !caller.has_call_ended() &&
                           (caller.queued_bytes() >= page_bytes_ || !caller.has_room());
    if (must_wait) {
      waiter_.wait(caller.room());
      continue;
    }
    ready.splice(ready.end(), waiting_, at);
    ++in_flight_;
  }
  for (QueuedRead& waiting : ready) start(std::move(waiting));
}

void PagedReads::start(QueuedRead waiting) {
  Then<kv::RevisionAnswer> then = [this, life = lifetime_.watch(),
                                   done = std::move(waiting.then)](auto answer) mutable {
    if (life.is_over()) return;
    --in_flight_;
    done(page_of(std::move(answer)));
    resume();
  };
  const bool has_ended = waiting.caller->has_call_ended();
  if (!has_ended && !waiting.page.then.empty()) {
    if (waiting.held != nullptr) return waiting.held->read(std::move(waiting.page), std::move(then));
    return group_.read_here(waiting.caller.get(), std::move(waiting.page), std::move(then));
  }
  group_.loop().post([has_ended, then = std::move(then)]() mutable {
    if (!has_ended) return then(kv::TxnResult{});
    then(std::unexpected(Status{.code = Status::Code::cancelled, .text = "the client has left"}));
  });
}

}  // namespace zraft::etcd
